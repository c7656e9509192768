#!/bin/bash
# Builds the root that the machines of machines.py boot: this machine's Debian release with systemd, PostgreSQL and the
# pgweir package of a build tree. Needs root.
#   test/install/build_root.sh FOLDER BUILD_TREE
# Leaves the root in FOLDER, and reuses it. Environment: WEIR_DEBIAN_MIRROR (debootstrap's default).
set -euo pipefail
if [ "$(id -u)" != 0 ] || ! type debootstrap systemd-nspawn >/dev/null 2>&1; then
  echo "skipped: this needs root, and debootstrap and systemd-container, which ./check --long containers installs"
  exit 77
fi
root=$(realpath -m "$1")
inside() { unshare --pid --fork --mount-proc --root="$root" env DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8 "$@"; }
add_packages() { inside apt-get install -y -qq --no-install-recommends "$@" >/dev/null; }

if [ ! -e "$root/srv/base-is-complete" ]; then
  rm -rf --one-file-system "$root"
  debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,iproute2,procps \
    "$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)" "$root" ${WEIR_DEBIAN_MIRROR:+"$WEIR_DEBIAN_MIRROR"}
  touch "$root/srv/base-is-complete"
fi
cp /etc/hosts /etc/resolv.conf "$root/etc/"
# Packages must not start their services here: the root shares this machine's network.
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
mkdir -p "$root/etc/postgresql-common/createcluster.d"
echo 'create_main_cluster = false' >"$root/etc/postgresql-common/createcluster.d/test.conf"

rm -rf "$root/srv/package"
(cd "$2" && cpack -B "$root/srv/package" -D CPACK_DEBIAN_COMPRESSION_TYPE=zstd >/dev/null)
mv "$root"/srv/package/pgweir_*.deb "$root/srv/pgweir.deb"
rm -rf "$root/srv/package"
# Only the dependencies stay. Each machine installs the package itself, under its own systemd.
inside apt-get update -qq
add_packages postgresql etcd-server /srv/pgweir.deb
inside dpkg --purge pgweir >/dev/null
inside systemctl disable --quiet etcd
rm "$root/usr/sbin/policy-rc.d"
: >"$root/etc/machine-id"
