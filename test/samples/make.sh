#!/bin/bash
# Lets a release write the samples of its stored format into test/samples/formatN. It needs root.
#   test/samples/make.sh N PROGRAM
# Everything runs in private namespaces, so the samples show no path or address of the machine.
set -euo pipefail
format=$1
if [[ $UID = 0 && $$ != 1 ]]; then
  exec unshare --mount --net --uts --pid --fork --mount-proc --kill-child "$0" "$@"
fi

if [ "$UID" = 0 ]; then
  samples=$(realpath "$(dirname "$0")")/format$format
  mount -t tmpfs tmpfs /srv
  hostname db
  ip link set lo up
  for host in 2 10 11 12; do ip address add "10.0.0.$host/24" dev lo; done
  install "$2" /srv/pgweir
  install "$0" /srv/make.sh
  chown postgres /srv
  cd /srv
  setpriv --reuid postgres --regid postgres --init-groups env -i HOME=/srv \
    PATH="/srv:$(pg_config --bindir):/usr/bin:/usr/sbin" bash make.sh "$format" || { tail -n 20 /srv/*.log; exit 1; }
  mkdir -p "$samples"
  install -m 644 /srv/out/* "$samples"
  exit
fi

sql() { psql -XAtq -h "10.0.0.$1" -U postgres -d postgres -c "$2"; }
console() { psql -XAtq -h 127.0.0.2 -p 9999 -U postgres -d pgweir -c "$1"; }
await() {
  for _ in {1..150}; do "$@" >/dev/null 2>&1 && return; sleep 0.2; done
  echo "timed out: $*" >&2
  return 1
}
start_server() { pg_ctl -s -D "db$1" -l "db$1.log" -o "-h 10.0.0.1$1" start; }

start_servers() {
  mkdir socket{0,1,2}
  initdb -A trust -N -U postgres db0 >/dev/null
  printf 'host %s all samenet trust\n' all replication >>db0/pg_hba.conf
  printf '%s\n' "unix_socket_directories = '/srv/socket0'" 'wal_log_hints = on' 'wal_level = logical' >>db0/postgresql.conf
  start_server 0
  for node in 1 2; do
    pg_basebackup -d "host=10.0.0.10 user=postgres application_name=db$node" -D "db$node" -R -c fast
    sed -i "s,socket0,socket$node," "db$node/postgresql.conf"
    start_server $node
  done
}

sample_init() {
  local options=()
  mkdir etc
  ((format < 4)) || options=(--members '10.0.0.2,10.0.0.3' --vip 10.0.0.100)
  pgweir init --auto-promote "${options[@]}" -f etc/pgweir.conf \
    'host=10.0.0.10,10.0.0.11,10.0.0.12 user=postgres' 2>init.log | psql -Xq -h 10.0.0.10 -U postgres
  cp etc/pool_passwd out
  ((format < 3)) || cp etc/rejoin.conf out
  ((format >= 4)) || return 0
  pgweir export -f etc/pgweir.conf >out/export.json
  pgweir export -f etc/pgweir.conf --server >out/export_server.json
}

configure_members() {
  for id in 0 1 2; do
    mkdir "member$id"
    echo $id >"member$id/pgpool_node_id"
    {
      echo "listen_addresses = '127.0.0.$((id + 2))'"
      printf "%s = '/srv/member$id'\n" work_dir unix_socket_directories pcp_socket_dir
      printf "%s = 'postgres'\n" admin_users sr_check_user health_check_user recovery_user recovery_database
      printf '%s\n' "pid_file_name = 'pid'" "pcp_listen_addresses = ''" 'num_init_children = 1' 'auth_type = trust' \
        'health_check_period = 1' 'sr_check_period = 1' 'auto_promote = on' 'use_watchdog = on'
      ((format < 4)) || echo 'synchronous_mode = on'
      for n in 0 1 2; do
        printf '%s\n' "backend_hostname$n = '10.0.0.1$n'" "backend_port$n = 5432" "backend_application_name$n = 'db$n'" \
          "hostname$n = '127.0.0.$((n + 2))'" "wd_port$n = 9000" "pgpool_port$n = 9999"
      done
    } >"member$id/pgweir.conf"
  done
}

sample_single_proxy() {
  sql 10 "SELECT FROM pg_create_logical_replication_slot('orders', 'pgoutput')"
  sql 10 "ALTER SYSTEM SET synchronous_standby_names = 'FIRST 1 (db1, db2)'"
  sql 10 'SELECT FROM pg_reload_conf()'
  grep -v use_watchdog member0/pgweir.conf >member0/single.conf
  pgweir -n -f member0/single.conf 2>single.log &
  await grep '# primary:' member0/pgpool_status
  sleep 5
  pgweir -f member0/single.conf -m fast stop >/dev/null
  wait
  mv member0/pgpool_status out/pgpool_status.single
  sql 10 "SELECT FROM pg_drop_replication_slot('orders')"
  sql 10 'ALTER SYSTEM RESET ALL'
  sql 10 'SELECT FROM pg_reload_conf()'
}

start_members() {
  for id in 0 1 2; do pgweir -n -f "member$id/pgweir.conf" 2>"member$id.log" & done
  await console 'ATTACH NODE 2'
  sleep 5
}

sample_maintenance() {
  ((format < 3)) || console 'DRAIN NODE 2'
  console 'DETACH NODE 2'
  console 'PAUSE FAILOVER'
  sql 10 'CREATE TABLE orders ()'
  sleep 5
  cp member0/pgpool_status out/pgpool_status.paused
  console 'RESUME FAILOVER'
  sleep 3
}

sample_failover() {
  pg_ctl -s -D db0 -m immediate stop
  await sql 11 'SELECT pg_current_wal_lsn()'
  sleep 3
  start_server 0
  sleep 4
  pgweir -f member2/pgweir.conf -m fast stop >/dev/null
  sleep 2
  cp member0/pgpool_status out
  etcdctl --endpoints 127.0.0.2:9001 get --prefix / | paste - - >out/etcd_keys.tsv
}

# A wrapper of pg_basebackup lists the data directory as a crash at that moment would leave it.
sample_rejoin() {
  mkdir bin db0/pg_notes
  ln -s "$(dirname "$(command -v pg_ctl)")"/* bin
  rm bin/pg_basebackup
  cat >bin/pg_basebackup <<END
#!/bin/sh
find /srv/db0 -mindepth 1 -maxdepth 3 -printf '%y %P\n' | sort -k 2 >/srv/out/workspace.txt
exec $(command -v pg_basebackup) "\$@"
END
  chmod +x bin/pg_basebackup
  pgweir rejoin -D /srv/db0 --servers-file etc/rejoin.conf --bindir /srv/bin --unit none --full-copy --keep never \
    --node 0 >rejoin.log 2>&1
  cp db0/postgresql.auto.conf out
  ((format < 4)) || cp db0/pgweir_rejoin.pgpass out
}

mkdir out
start_servers
sample_init
configure_members
sample_single_proxy
start_members
sample_maintenance
sample_failover
((format >= 3)) || exit 0
sample_rejoin
sql 11 'SELECT slot_name FROM pg_replication_slots ORDER BY 1' >out/slots.txt
