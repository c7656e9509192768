# The pgweir image; see doc/cloud.md.
#   podman build -t pgweir .
#   docker build -t pgweir -f Containerfile .
ARG BASE=debian:trixie-slim
ARG MICROMAMBA=mambaorg/micromamba

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS build
WORKDIR /src
COPY cmake/packages/install.sh cmake/packages/build.txt cmake/packages/
RUN bash -ec '. cmake/packages/install.sh; install_packages build; apt_install ca-certificates'
# Debian 13 has neither GCC 16 nor CMake 4.4. The programs use Debian's libraries, except that of C++, which is linked in.
COPY --from=micromamba /bin/micromamba /usr/local/bin/
RUN for package in gxx_impl_linux-$(uname -m | sed s/x86_//)=16 cmake=4.4; do \
      micromamba create --yes --quiet --prefix "/opt/${package%%[_=]*}" --override-channels --channel conda-forge "$package" || exit; \
    done
ENV PATH=$PATH:/opt/cmake/bin CXXFLAGS=--sysroot=/ LDFLAGS=-static-libstdc++
COPY . .
RUN CXX=$(echo /opt/gxx/bin/*-g++) cmake --preset release -DCMAKE_INSTALL_PREFIX=/usr \
 && cmake --build --preset release -j "$(nproc)" \
 && DESTDIR=/out cmake --install build/release --strip
# Lists the packages of the libraries that the programs are linked with. dpkg-shlibdeps needs a control file.
RUN mkdir debian && touch debian/control \
 && find /out/usr/bin /out/usr/lib/pgweir -type f -exec dpkg-shlibdeps -O {} + > /out/shlibs \
 && sed -n 's/^shlibs:Depends=//p' /out/shlibs > /out/depends

FROM ${BASE}
COPY --from=build /out/depends /tmp/depends
# Crunchy's operator reloads with pkill. CloudNativePG runs as 998:996, and its HBA file expects that user to be named pgbouncer.
RUN apt-get -qq update \
 && DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends satisfy "$(cat /tmp/depends)" ca-certificates procps \
 && apt-get clean && rm -rf /tmp/depends /var/lib/apt/lists/* \
 && groupadd --system --gid 996 pgbouncer \
 && useradd --system --uid 998 --gid 996 --home-dir /var/lib/pgweir --shell /usr/sbin/nologin pgbouncer \
 && install -d -o pgbouncer -g root -m 770 /var/lib/pgweir \
 && ln -s pgweir /usr/bin/pgbouncer
COPY --from=build /out/usr/bin/ /usr/bin/
COPY --from=build /out/usr/lib/pgweir/bin/ /usr/local/bin/
COPY --from=build /out/usr/share/pgweir/ /usr/share/pgweir/
COPY --from=build /out/usr/share/doc/pgweir/copyright /usr/share/doc/pgweir/
COPY --from=build /out/usr/share/doc/pgweir/licenses/ /usr/share/doc/pgweir/licenses/
COPY packaging/container/start-pgweir /usr/local/bin/
USER 998:996
EXPOSE 9999 9797
CMD ["start-pgweir"]
