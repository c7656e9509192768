#!/bin/bash
# Creates FOLDER/root, a Debian 13 with Kubernetes, Podman and Patroni, and a base image that needs no registry.
#   test/kubernetes/build_root.sh FOLDER
# Environment: WEIR_DEBIAN_MIRROR (debootstrap's default).
set -euo pipefail
cd "$(dirname "$0")/../.."
. test/kubernetes/root.sh

debian=(ca-certificates containerd containernetworking-plugins etcd-server iproute2 iptables openssl patroni podman
  postgresql-17 procps python3-psycopg2 python3-yaml runc)
conda=(kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm=4 coredns)
root=$folder/root
contents="${debian[*]} ${conda[*]}"
if [ "$(cat "$root/contents" 2>/dev/null)" = "$contents" ]; then exit; fi

rm -rf --one-file-system "$root" "$folder"/images/*
unshare --mount debootstrap --variant=minbase trixie "$root" ${WEIR_DEBIAN_MIRROR:+"$WEIR_DEBIAN_MIRROR"}
# Debian's slim image lacks these too.
rm -rf "$root"/usr/share/{doc,info,locale,man}/* "$root"/var/cache/apt/archives/*.deb "$root"/var/lib/apt/lists/*
printf '#!/bin/sh\nexit 101\n' | install -m 755 /dev/stdin "$root/usr/sbin/policy-rc.d"
tar -C "$root" --exclude='./dev/*' -cf "$folder/images/debian.tar" .

cp /etc/hosts /etc/resolv.conf "$root/etc/"
mkdir -p "$root/etc/postgresql-common"
echo 'create_main_cluster = false' >"$root/etc/postgresql-common/createcluster.conf"
in_root apt-get -qq update
in_root DEBIAN_FRONTEND=noninteractive apt-get -qq -y --no-install-recommends -o Dpkg::Options::=--force-unsafe-io \
  install "${debian[@]}"
in_root apt-get clean
micromamba create --quiet --yes --always-copy --prefix "$root/opt/kubernetes" \
  --override-channels --channel conda-forge "${conda[@]}"

# The image of Patroni's pods, and of each pod's sandbox.
in_root podman import --change 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin' \
  --change 'CMD ["sleep", "infinity"]' /images/debian.tar localhost/base:test
in_root podman save --quiet --output /images/base.tar localhost/base:test
rm "$folder/images/debian.tar"
echo "$contents" >"$root/contents"
