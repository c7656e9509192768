#!/bin/bash
# The root of test/install/build_root.sh, with Debian's Pgpool-II and PgBouncer and what their installations use.
#   test/migration/build_root.sh FOLDER BUILD_TREE
set -euo pipefail
"$(dirname "$0")/../install/build_root.sh" "$1" "$2"
root=$(realpath "$1")
inside() { unshare --pid --fork --mount-proc --root="$root" env DEBIAN_FRONTEND=noninteractive LANG=C.UTF-8 "$@"; }

[ ! -e "$root/srv/rivals-are-complete" ] || exit 0
printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d"
chmod 755 "$root/usr/sbin/policy-rc.d"
inside apt-get install -y -qq --no-install-recommends pgpool2 "postgresql-$(inside ls /usr/lib/postgresql)-pgpool2" \
  pgbouncer prometheus-pgbouncer-exporter openssh-server sudo iputils-arping psmisc >/dev/null
inside systemctl disable --quiet pgpool2 pgbouncer pgbouncer.socket prometheus-pgbouncer-exporter
# The tests install them again, as an upgrade does.
inside sh -c 'cd /srv && apt-get download -qq -o APT::Sandbox::User=root pgpool2 pgbouncer'
rm "$root/usr/sbin/policy-rc.d"
touch "$root/srv/rivals-are-complete"
