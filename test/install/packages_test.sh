#!/bin/bash
# Installs the packages of ./package in throwaway Debian roots, and runs split.sh with each. Needs root on x86-64.
#   test/install/packages_test.sh CASE      CASE: debian12, debian13, rpm, glibc2.34 or arm64
# The roots stay in build/package-roots. Environment: WEIR_DEBIAN_MIRROR (debootstrap's default).
set -euo pipefail
cd "$(dirname "$0")/../.."
name=$1
skip() { echo "skipped: this needs $*"; exit 77; }
[ "$(id -u)" = 0 ] || skip root
[ "$(uname -m)" = x86_64 ] || skip "an x86-64 machine"
command -v debootstrap >/dev/null || skip debootstrap
[ "$name" != glibc2.34 ] || command -v micromamba >/dev/null || skip "micromamba, which Debian does not package"
# All mounts and processes end with the test.
[ $$ = 1 ] || exec unshare --mount --pid --fork --kill-child --mount-proc test/install/packages_test.sh "$name"

release=bookworm
[ "$name" != debian13 ] || release=trixie
base=$PWD/build/package-roots/$release
root=$base
environment=(env -i DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8 PATH=/srv/bin:/usr/local/bin:/usr/sbin:/usr/bin)
inside() { chroot "$root" "${environment[@]}" sh -ec "$1"; }
install='apt-get install -y -qq --no-install-recommends >/dev/null'

create_base() {
  rm -rf --one-file-system "$base"
  debootstrap --variant=minbase "$release" "$base" ${WEIR_DEBIAN_MIRROR:+"$WEIR_DEBIAN_MIRROR"} >/dev/null
  cp /etc/hosts /etc/resolv.conf "$base/etc/"
  # Packages must not start their services: the root shares this machine's network.
  printf '#!/bin/sh\nexit 101\n' >"$base/usr/sbin/policy-rc.d"
  chmod 755 "$base/usr/sbin/policy-rc.d"
  mkdir -p "$base/etc/postgresql-common/createcluster.d"
  echo 'create_main_cluster = false' >"$base/etc/postgresql-common/createcluster.d/test.conf"
  inside "$install postgresql curl iproute2 xz-utils"
  touch "$base/srv/base-is-complete"
}

# run_through COMMAND: "pgweir" now means COMMAND.
run_through() {
  printf '#!/bin/sh\nexec %s "$@"\n' "$1" >"$root/srv/bin/pgweir"
  chmod 755 "$root/srv/bin/pgweir"
}

mkdir -p "${base%/*}"
{ flock 9; [ -e "$base/srv/base-is-complete" ] || create_base; } 9>"$base.lock"
layer=$PWD/build/package-roots/layer
mkdir -p "$layer"
mount -t tmpfs tmpfs "$layer"
mkdir "$layer"/{root,upper,work}
root=$layer/root
mount -t overlay overlay -o "lowerdir=$base,upperdir=$layer/upper,workdir=$layer/work" "$root"
mount -t proc proc "$root/proc"
mount --rbind /dev "$root/dev"
mkdir "$root/srv/bin"
cp build/packages/pgweir* test/install/split.sh "$root/srv/"
inside 'apt-get update -qq'

case $name in
  debian12 | debian13)
    inside "$install /srv/pgweir_*_amd64.deb" ;;
  rpm) # rpm does not know of Debian's packages, so it cannot check the requirements
    inside "$install rpm systemd-standalone-sysusers systemd-standalone-tmpfiles; rpm -i --nodeps /srv/pgweir-*.x86_64.rpm" ;;
  glibc2.34) # the tarball, with the library versions of RHEL 9
    inside "$install systemd-standalone-sysusers systemd-standalone-tmpfiles
      tar -xf /srv/pgweir-*-x86_64.tar.xz -C /usr/local --strip-components=1
      systemd-sysusers pgweir.conf; systemd-tmpfiles --create pgweir.conf"
    from_conda() { micromamba create --yes --override-channels --channel conda-forge --prefix "$root/srv/$1" "${@:2}" >/dev/null; }
    from_conda old sysroot_linux-64=2.34 libgcc-ng=11
    from_conda libraries libpq=13 libsystemd0
    glibc=/srv/old/x86_64-conda-linux-gnu/sysroot/lib64
    loader="$glibc/ld-linux-x86-64.so.2 --library-path $glibc:/srv/old/lib:/srv/libraries/lib:/usr/lib/x86_64-linux-gnu"
    for library in libc.so libpq; do
      inside "$loader --list /usr/local/bin/pgweir | grep '$library.* => /srv/'"
    done
    run_through "$loader /usr/local/bin/pgweir" ;;
  arm64) # the emulator reports pages of 64 kB
    inside "dpkg --add-architecture arm64; apt-get update -qq
      $install qemu-user systemd; $install /srv/pgweir_*_arm64.deb
      $install rpm2cpio cpio; cd /srv
      tar -xOf pgweir-*-aarch64.tar.xz --wildcards '*/bin/pgweir' | cmp - /usr/bin/pgweir
      rpm2cpio pgweir-*.aarch64.rpm | cpio -i --quiet --to-stdout ./usr/bin/pgweir | cmp - /usr/bin/pgweir"
    run_through 'qemu-aarch64 -p 65536 /usr/bin/pgweir' ;;
  *) echo "unknown case: $name" >&2; exit 2 ;;
esac

unshare --net chroot "$root" "${environment[@]}" sh -ec 'ip link set lo up; pgweir --version; bash /srv/split.sh'
case $name in
  rpm) inside 'rpm -e pgweir; test ! -e /usr/bin/pgweir' ;;
  debian*) inside 'dpkg --purge pgweir >/dev/null; test ! -e /usr/bin/pgweir' ;;
esac
