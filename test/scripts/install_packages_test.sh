#!/bin/bash
# An installation starts no service and leaves none enabled, also if it fails. It runs in a made-up root.
set -euo pipefail
cd "$(dirname "$0")/../.."
. cmake/packages/install.sh
system_root=$(mktemp -d)
trap 'rm -rf "$system_root"' EXIT
as_root() { "$@"; }
wants=$system_root/etc/systemd/system/multi-user.target.wants
policy=$system_root/usr/sbin/policy-rc.d
mkdir -p "$wants" "${policy%/*}"
enable_service() { ln -s "/lib/systemd/system/$1.service" "$wants"; }

# As a package's script does, it starts its service unless the policy forbids that.
install_slapd() {
  enable_service slapd
  if [ ! -x "$policy" ] || "$policy" slapd start; then touch "$system_root/started"; fi
  exit "$1"
}

enable_service postgresql
for status in 0 100; do
  result=0
  without_services install_slapd $status || result=$?
  [ $result = $status ] || die "the status is $result instead of $status"
  [ "$(enabled_services)" = postgresql ] || die "enabled: $(enabled_services)"
  [ ! -e "$system_root/started" ] || die "the service was started"
  [ ! -e "$policy" ] || die "the policy was left behind"
done

printf '#!/bin/sh\n' | install -m 755 /dev/stdin "$policy"
without_services install_slapd 0
[ -x "$policy" ] || die "the machine's own policy was removed"
