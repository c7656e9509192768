#!/bin/bash
# Follows the manual in a fresh Debian root: clone, ./quickstart, build and install the package, remove the checkout,
# then init, doctor and a read/write split with the installed program. Tests the committed HEAD. Needs root.
#   test/install/fresh_root.sh bookworm|trixie [--check]     --check also runs ./check in the root
# Environment: WEIR_ROOTS /var/tmp/pgweir-roots, WEIR_DEBIAN_MIRROR (debootstrap's default). A failed run keeps its root.
set -euo pipefail
cd "$(dirname "$0")/../.."
. cmake/packages/install.sh

case "$#:${1:-}:${2:-}" in
  1:bookworm: | 1:trixie: | 2:bookworm:--check | 2:trixie:--check) ;;
  *) sed -n '2,5s/^# \{0,1\}//p' test/install/fresh_root.sh; exit 2 ;;
esac
[ "$(id -u)" = 0 ] || die "debootstrap and chroot need root"
root=${WEIR_ROOTS:-/var/tmp/pgweir-roots}/$1
installed debootstrap || { apt_update; apt_install debootstrap; }

say "Creating $root"
rm -rf --one-file-system "$root"
mkdir -p "$root"
debootstrap --include=git "$1" "$root" ${WEIR_DEBIAN_MIRROR:+"$WEIR_DEBIAN_MIRROR"} >"$root.log" ||
  die "debootstrap failed: see $root.log"
cp /etc/hosts /etc/resolv.conf "$root/etc/"
# npm in the root trusts the same CAs as this machine, which may reach its registry through a proxy.
cp /etc/ssl/certs/ca-certificates.crt "$root/srv/"
# Packages must not start their services: the root shares this machine's network.
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
git clone --quiet --bare --no-hardlinks . "$root/srv/pgweir.git"
cp test/install/{as_new_user,split}.sh "$root/srv/"

# The namespaces take all mounts and processes with them when the script ends. `ip netns` needs / to be a mount point.
# shellcheck disable=SC2016 # expanded by the inner shell
unshare --mount --pid --fork --kill-child bash -ec '
  mount --bind "$1" "$1"
  mount -t proc proc "$1/proc"
  mount --rbind /dev "$1/dev"
  mount --rbind /sys "$1/sys"
  cd "$1"
  mkdir old-root
  pivot_root . old-root
  umount --lazy /old-root
  env -i HOME=~root LANG=C.UTF-8 PATH=/usr/sbin:/usr/bin NODE_EXTRA_CA_CERTS=/srv/ca-certificates.crt \
    bash /srv/as_new_user.sh "$2"
' - "$root" "${2:-}"
rm -rf --one-file-system "$root" "$root.log"
say "$1: passed"
