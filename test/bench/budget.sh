#!/bin/bash
# Measures the connection budget: its use under excess demand, the return of a guarantee, and an API
# tenant's latency beside a batch flood. Run it as a user who may start PostgreSQL, not as root.
#   budget.sh PGWEIR PGBOUNCER
set -eu
pgweir=$(readlink -f "$1")
pgbouncer=$(readlink -f "$2")
PATH=$(pg_config --bindir):$PATH
folder=$(mktemp -d)
cd "$folder"
export PGHOST=127.0.0.1 PGDATABASE=postgres
port=26400
proxies=()

stop_proxies() {
  [ ${#proxies[@]} = 0 ] || { kill -QUIT "${proxies[@]}"; wait "${proxies[@]}" || true; }
  proxies=()
}
finish() {
  stop_proxies
  jobs -p | xargs -r kill 2>/dev/null || true
  pg_ctl -D data -m immediate -s stop
  rm -rf "$folder"
}
sql() { psql -XqAt -p $port -U postgres -c "$1"; }

start_pgweir() { # COUNT COORDINATION
  for n in $(seq "$1"); do
    mkdir -p "p$n"
    cat > "p$n/conf" <<CONF
port = $((port + n))
pcp_listen_addresses = ''
pcp_socket_dir = ''
unix_socket_directories = ''
pid_file_name = 'pid'
work_dir = '$folder/p$n'
num_init_children = 2
pool_mode = transaction
auto_promote = off
sr_check_user = 'postgres'
backend_hostname0 = '127.0.0.1'
backend_port0 = $port
connection_budget = 40
budget_coordination = $2
wd_etcd_endpoints = 'http://127.0.0.1:$((port + 20))'
[tenants]
web = user=web guarantee=20
batch = user=batch
CONF
    "$pgweir" -n -f "p$n/conf" 2> "p$n/log" &
    proxies+=($!)
  done
  for n in $(seq "$1"); do
    until psql -Xqt -p $((port + n)) -U web -c 'SELECT 1' > /dev/null 2>&1; do sleep 0.1; done
  done
}

start_pgbouncer() {
  printf '"web" ""\n"batch" ""\n' > users
  printf '%s\n' '[databases]' "postgres = host=127.0.0.1 port=$port" '[pgbouncer]' 'listen_addr = 127.0.0.1' "listen_port = $((port + 1))" \
    'auth_type = trust' 'auth_file = users' 'pool_mode = transaction' 'max_client_conn = 500' 'default_pool_size = 40' \
    'max_db_connections = 40' > pgbouncer.ini
  "$pgbouncer" -q pgbouncer.ini &
  proxies+=($!)
  until psql -Xqt -p $((port + 1)) -U web -c 'SELECT 1' > /dev/null 2>&1; do sleep 0.1; done
}

flood() { # PROXIES SECONDS
  floods=()
  for n in $(seq "$1"); do
    pgbench -n -f slow.sql -p $((port + n)) -U batch -c $((80 / $1)) -T "$2" > /dev/null &
    floods+=($!)
  done
  sleep 3
}

measure_pgweir() { # PROXIES COORDINATION
  start_pgweir "$1" "$2"
  flood "$1" 34
  echo "$1 proxies: in use (mean, most): $(sql "SELECT round(avg(n), 1), max(n) FROM (SELECT busy('batch') AS n FROM generate_series(1, 800)) s")"
  for _ in 1 2 3 4 5; do
    pgbench -n -f slow.sql -p $((port + $1)) -U web -c 20 -T 2 > /dev/null &
    echo "  guarantee restored after $(sql 'SELECT restored()') ms"
    wait $!
    sleep 2
  done
  wait "${floods[@]}"
}

measure_api() { # NAME PROXIES
  flood "$2" 16
  rm -f api.log.*
  pgbench -n -f fast.sql -p $((port + 1)) -U web -c 10 -R 200 -T 12 -l --log-prefix api.log > /dev/null 2> api.err
  echo "$1: API p50, p99 in ms: $(cut -d' ' -f3 api.log.* | sort -n | awk '{v[NR] = $1 / 1000} END {print v[int(NR / 2)], v[int(NR * 0.99)]}')"
  wait "${floods[@]}"
  stop_proxies
}

initdb -D data -U postgres -A trust --no-sync > /dev/null
pg_ctl -D data -o "-p $port -k $folder -c max_connections=200" -l server.log -w -s start
trap finish EXIT
sql "CREATE ROLE web LOGIN; CREATE ROLE batch LOGIN;
CREATE FUNCTION busy(who name) RETURNS bigint LANGUAGE sql AS \$\$
  SELECT pg_sleep(0.01), pg_stat_clear_snapshot(); SELECT count(*) FROM pg_stat_activity WHERE usename = who AND state = 'active' \$\$;
CREATE FUNCTION restored() RETURNS int LANGUAGE plpgsql AS \$\$ BEGIN
  WHILE busy('web') < 20 AND clock_timestamp() < now() + '3 s' LOOP END LOOP;
  RETURN extract(epoch FROM clock_timestamp() - now()) * 1000; END \$\$"
echo 'SELECT pg_sleep(0.2)' > slow.sql
echo 'SELECT 1' > fast.sql
etcd --data-dir etcd --listen-client-urls "http://127.0.0.1:$((port + 20))" --advertise-client-urls "http://127.0.0.1:$((port + 20))" \
  --listen-peer-urls "http://127.0.0.1:$((port + 21))" 2> etcd.log &

measure_pgweir 1 none
measure_api "1 proxy" 1
measure_pgweir 4 etcd
measure_api "4 proxies" 4
start_pgbouncer
measure_api PgBouncer 1
