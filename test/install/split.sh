#!/bin/bash
# Follows doc/installation.md with the pgweir in PATH, up to a read on a standby. It changes the system, so it is only
# for the throwaway roots of fresh_root.sh and packages_test.sh.
set -euo pipefail
step() { printf '\n#### %s (%d s)\n' "$*" $SECONDS; }
# expect WHAT WANTED ACTUAL
expect() { [ "$2" = "$3" ] || { echo "$1: expected '$2', got '$3'" >&2; exit 1; }; }
as() { runuser -u "$1" -- "${@:2}"; }
primary_port=25432 standby_port=25433

step "Create a primary and a standby"
version=$(basename /usr/lib/postgresql/*)
pg_createcluster --port $primary_port --start "$version" primary >/dev/null
as postgres psql -Xq -p $primary_port -c "ALTER ROLE postgres PASSWORD 'secret'" \
  -c "CREATE ROLE app LOGIN PASSWORD 'app'" -c 'CREATE DATABASE app OWNER app'
pg_createcluster --port $standby_port "$version" standby >/dev/null
rm -rf "/var/lib/postgresql/$version/standby"
as postgres env PGPASSWORD=secret pg_basebackup -h 127.0.0.1 -p $primary_port -R -c fast -D "/var/lib/postgresql/$version/standby"
pg_ctlcluster "$version" standby start
until [ "$(as postgres psql -XAt -p $primary_port -c 'SELECT state FROM pg_stat_replication')" = streaming ]; do sleep 0.1; done

step "init, doctor and start"
pgweir init --auto-promote "host=127.0.0.1,127.0.0.1 port=$standby_port,$primary_port user=postgres password=secret" >/tmp/roles.sql
PGPASSWORD=secret psql -Xq -v ON_ERROR_STOP=1 -h 127.0.0.1 -p $primary_port -U postgres -f /tmp/roles.sql
as pgweir pgweir doctor
as pgweir pgweir -n -f /etc/pgweir/pgweir.conf &
curl --silent --fail --retry 20 --retry-all-errors --retry-delay 1 http://localhost:9797/readyz

step "Read/write split"
app() { PGPASSWORD=app psql -XqAt -v ON_ERROR_STOP=1 -h localhost -p 9999 -U app app "$@"; }
app -c 'CREATE TABLE t (a int)'
expect "the write" f "$(app -c 'INSERT INTO t VALUES (1) RETURNING pg_is_in_recovery()')"
expect "the read" 1 "$(app -c 'SELECT a FROM t')"
# Reads are drawn by weight, and the first ones stay on the primary until the catalog is known.
for _ in $(seq 50); do app -c 'SELECT a FROM t' >/dev/null; done
standby_reads=$(app -c 'SHOW POOL_NODES' | awk -F'|' -v port=$standby_port '$3 == port { print $9 }')
[ "$standby_reads" -gt 0 ] || { echo "no read ran on the standby" >&2; exit 1; }
echo "$standby_reads of 51 reads ran on the standby"
as pgweir pgweir -f /etc/pgweir/pgweir.conf -m fast stop
