#!/bin/bash
# The steps of fresh_root.sh inside the root. The argument is --check or empty.
set -euo pipefail
export DEBIAN_FRONTEND=noninteractive
step() { printf '\n#### %s (%d s)\n' "$*" $SECONDS; }

step "Clone and ./quickstart"
git clone --quiet file:///srv/pgweir.git /srv/pgweir
cd /srv/pgweir
./quickstart
./quickstart failover
./quickstart clean

step "Install the package beside pgbouncer and pgpool2"
(cd build/release && cpack)
apt-get -y -qq install pgbouncer pgpool2 curl ./build/release/pgweir_*.deb >/dev/null

check_status=0
if [ "$1" = --check ]; then
  step "./check"
  ./check || check_status=$?
fi
cd /
rm -rf /srv/pgweir /srv/pgweir.git

bash /srv/split.sh

step "Done; ./check ended with $check_status"
exit "$check_status"
