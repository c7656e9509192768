"""Installations of Pgpool-II and PgBouncer, from their packages' samples.

The paths in the samples are those of RHEL, so they are adapted as a Debian
user would do it.
"""
import re
from concurrent.futures import ThreadPoolExecutor

from machines import Machine, wait_for

HOME = "/var/lib/postgresql"
DATA = f"{HOME}/data"
SAMPLES = "/usr/share/doc/pgpool2/examples"
VIP = "10.0.0.100"
# A standby that Pgpool-II promotes has every acknowledged row, because both
# it and this list prefer the lowest number.
SYNCHRONOUS = "synchronous_standby_names = 'FIRST 1 (db0, db1, db2)'\n"
SERVER_SETTINGS = """listen_addresses = '*'
shared_buffers = 32MB
wal_log_hints = on
wal_keep_size = 256MB
ssl = on
ssl_cert_file = '/etc/ssl/certs/ssl-cert-snakeoil.pem'
ssl_key_file = '/etc/ssl/private/ssl-cert-snakeoil.key'
"""
OBJECTS = """SET synchronous_commit = local;
ALTER ROLE postgres PASSWORD 'secret';
CREATE ROLE repl LOGIN REPLICATION PASSWORD 'secret';
CREATE ROLE pgpool LOGIN PASSWORD 'secret' IN ROLE pg_monitor;
CREATE ROLE app LOGIN PASSWORD 'secret';
CREATE DATABASE app OWNER app;
\\c template1
SET synchronous_commit = local;
CREATE EXTENSION pgpool_recovery;
\\c app
SET synchronous_commit = local;
CREATE FUNCTION lookup(name, OUT name, OUT text) SECURITY DEFINER LANGUAGE sql
  AS 'SELECT usename, passwd FROM pg_catalog.pg_shadow WHERE usename = $1';
SET ROLE app;
CREATE TABLE written (id int PRIMARY KEY);
"""
PGPOOL = """
listen_addresses = '*'
port = 9999
enable_pool_hba = on
sr_check_user = 'pgpool'
health_check_user = 'pgpool'
health_check_period = 5
health_check_timeout = 30
health_check_max_retries = 3
failover_command = '/etc/pgpool2/failover.sh {0}'
follow_primary_command = '/etc/pgpool2/follow_primary.sh {0}'
recovery_user = 'postgres'
recovery_1st_stage_command = 'recovery_1st_stage'
""".format("%d %h %p %D %m %H %M %P %r %R %N %S") + "".join(f"""
backend_hostname{n} = 'db{n}'
backend_port{n} = 5432
backend_weight{n} = 1
backend_data_directory{n} = '{DATA}'
backend_application_name{n} = 'db{n}'
""" for n in range(3))
WATCHDOG = f"""
use_watchdog = on
wd_authkey = 'a long secret of the three members'
delegate_IP = '{VIP}'
if_up_cmd = '/usr/bin/sudo /sbin/ip addr add $_IP_$/24 dev eth0 label eth0:0'
if_down_cmd = '/usr/bin/sudo /sbin/ip addr del $_IP_$/24 dev eth0'
arping_cmd = '/usr/bin/sudo /usr/bin/arping -U $_IP_$ -w 1 -I eth0'
wd_escalation_command = '/etc/pgpool2/escalation.sh'
recovery_password = 'secret'
""" + "".join(f"""
hostname{n} = 'proxy{n}'
wd_port{n} = 9000
pgpool_port{n} = 9999
heartbeat_hostname{n} = 'proxy{n}'
heartbeat_port{n} = 9694
""" for n in range(3))
PGBOUNCER = """[databases]
app = host=db0
[pgbouncer]
logfile = /var/log/postgresql/pgbouncer.log
listen_port = 6432
unix_socket_dir = /var/run/postgresql
pool_mode = transaction
auth_type = md5
auth_file = /etc/pgbouncer/userlist.txt
auth_user = pgpool
auth_query = SELECT * FROM public.lookup($1)
client_tls_sslmode = require
client_tls_ca_file = /etc/ssl/certs/ssl-cert-snakeoil.pem
client_tls_cert_file = /etc/ssl/certs/ssl-cert-snakeoil.pem
client_tls_key_file = /etc/ssl/private/ssl-cert-snakeoil.key
server_tls_sslmode = verify-ca
server_tls_ca_file = /etc/ssl/certs/ssl-cert-snakeoil.pem
query_timeout = 30
query_wait_timeout = 30
client_idle_timeout = 600
idle_transaction_timeout = 60
server_idle_timeout = 60
server_lifetime = 1800
"""


def on_all(machines, action):
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, machines))


class Host(Machine):
    def as_postgres(self, script, stdin=""):
        return self.must('cd; runuser -u postgres -- bash -ec "$(cat <<\'EOS\''
                         f'\ncd\n{script}\nEOS\n)"', stdin)

    def write(self, path, text, mode=600):
        self.must(f"install -m {mode} -o postgres /dev/stdin {path}", text)

    def bin(self):
        return self.must("echo /usr/lib/postgresql/*/bin")

    def copy_sample(self, name, directory):
        text = self.must(f"cat {SAMPLES}/{name}.sample")
        for variable, value in {"PGHOME": self.bin().removesuffix("/bin"),
                                "PGPOOL_PATH": "/usr/sbin", "VIP": VIP,
                                "PGPOOLS": "(proxy0 proxy1 proxy2)",
                                "DEVICE": "eth0"}.items():
            text = re.sub(f"(?m)^{variable}=.*", f"{variable}={value}", text)
        self.write(f"{directory}/{name}",
                   text.replace("/var/lib/pgsql", HOME), 755)

    def pg_ctl(self, action):
        self.as_postgres(f"{self.bin()}/pg_ctl -D {DATA} -l log {action}")

    def sql(self, text):
        """None while the server does not answer."""
        result = self.run("runuser -u postgres -- psql -XqAt app", text)
        return result.stdout.strip() if result.returncode == 0 else None

    def program_of(self, unit):
        return self.must("basename $(readlink /proc/$(systemctl show --value "
                         f"-p MainPID {unit})/exe)")


class Site:
    """`method` is how the servers store and check passwords."""

    def __init__(self, test, method, servers, proxies):
        self.method = method
        self.servers = [Host(test.root, test.scratch, f"db{n}", f"10.0.0.1{n}")
                        for n in range(servers)]
        self.proxies = [Host(test.root, test.scratch, f"proxy{n}",
                             f"10.0.0.{n + 2}") for n in range(proxies)]
        self.machines = self.servers + self.proxies
        names = "".join(f"{one.address} {one.name}\n" for one in self.machines)
        for machine in self.machines:
            test.addCleanup(machine.remove)
            (machine.root / "etc/hosts").write_text("127.0.0.1 localhost\n"
                                                    + names)
            machine.power_on(wait=False)
        self.servers[0].wait_booted()
        self.servers[0].must("ssh-keygen -q -N '' -t ed25519 -f /srv/key")
        key = self.servers[0].root / "srv/key"
        on_all(self.machines, lambda one: self.prepare(one, key))
        self.start_servers()

    @staticmethod
    def prepare(machine, key):
        machine.wait_booted()
        machine.as_postgres("mkdir -p .ssh archivedir")
        machine.write(f"{HOME}/.ssh/id_rsa_pgpool", key.read_text())
        machine.write(f"{HOME}/.ssh/authorized_keys",
                      key.with_suffix(".pub").read_text())
        machine.write(f"{HOME}/.pgpass",
                      "*:*:*:postgres:secret\n*:*:*:repl:secret\n")

    def start_servers(self):
        first, *standbys = self.servers
        first.as_postgres(f"{first.bin()}/initdb -N -A trust {DATA}")
        first.as_postgres(f"cat >> {DATA}/postgresql.conf", SERVER_SETTINGS
                          + f"password_encryption = '{self.method}'\n"
                          + (SYNCHRONOUS if standbys else ""))
        first.write(f"{DATA}/pg_hba.conf", "local all all trust\n"
                    f"host all,replication all samenet {self.method}\n")
        for name in "recovery_1st_stage", "pgpool_remote_start":
            first.copy_sample(name, DATA)
        first.pg_ctl("start")
        first.as_postgres("psql -Xq -v ON_ERROR_STOP=1", OBJECTS)
        for node, standby in enumerate(standbys, 1):
            first.as_postgres(f"{DATA}/recovery_1st_stage {DATA} db{node} "
                              f"{DATA} 5432 {node} 5432 db0")
            standby.pg_ctl("start")

    def install_pgpool(self):
        def install(proxy):
            has_watchdog = len(self.proxies) > 1
            proxy.must("cat >> /etc/pgpool2/pgpool.conf",
                       PGPOOL + (WATCHDOG if has_watchdog else ""))
            proxy.must("cat >> /etc/pgpool2/pool_hba.conf; chown postgres "
                       "/etc/pgpool2/pool_passwd; echo pgpool:$(pg_md5 secret)"
                       " >> /etc/pgpool2/pcp.conf",
                       f"host all all samenet {self.method}\n")
            proxy.write("/etc/pgpool2/pgpool_node_id", proxy.name[-1])
            proxy.write(f"{HOME}/.pgpoolkey", "the key\n")
            proxy.write(f"{HOME}/.pcppass", "localhost:9898:pgpool:secret\n")
            proxy.must("cat > /etc/sudoers.d/pgpool", "postgres ALL=NOPASSWD: "
                       "/sbin/ip, /usr/bin/arping\n")
            for name in "failover.sh", "follow_primary.sh", "escalation.sh":
                proxy.copy_sample(name, "/etc/pgpool2")
            tool = "pg_md5" if self.method == "md5" else "pg_enc"
            for user in "app", "pgpool", "postgres":
                proxy.as_postgres(f"/usr/sbin/{tool} -m -u {user} secret")
            proxy.must("systemctl enable --now pgpool2")

        on_all(self.proxies, install)

    def install_pgbouncer(self):
        proxy = self.proxies[0]
        proxy.write("/etc/pgbouncer/pgbouncer.ini", PGBOUNCER)
        proxy.write("/etc/pgbouncer/userlist.txt", '"pgpool" "secret"\n')
        # Debian 12's exporter reads a column that PgBouncer renamed in 1.8.
        proxy.must("sed -i s/total_requests/total_query_count/ /usr/lib/"
                   "python3/*/prometheus_pgbouncer_exporter/collectors.py")
        proxy.must("systemctl enable --now pgbouncer.socket; systemctl enable "
                   "prometheus-pgbouncer-exporter; systemctl start pgbouncer")

    def running_proxy(self):
        return next(one for one in self.proxies if one.runtime)

    def holders(self):
        return [one for one in self.proxies
                if one.runtime and f"{VIP}/" in one.must("ip address")]

    def pcp(self, command):
        """With the program of Pgpool-II's package, on the leader."""
        proxy = (self.holders() or [self.running_proxy()])[0]
        return proxy.run(f"cd {HOME}; runuser -u postgres -- /usr/sbin/"
                         f"{command} -w -h localhost -U pgpool")

    def nodes(self):
        """P for the primary, S for a standby in use, - for any other node."""
        def letter(fields):
            if fields[4] not in ("up", "waiting") or fields[5] != "up":
                return "-"
            return fields[6][0].upper()

        result = self.pcp("pcp_node_info")
        rows = [line.split() for line in result.stdout.splitlines()]
        # During its failover, Pgpool-II's program can print an incomplete row.
        is_complete = all(len(fields) > 6 for fields in rows)
        return (result.returncode == 0 and is_complete
                and "".join(map(letter, rows)))

    def expect_nodes(self, pattern):
        def streams(nodes):
            count = self.servers[nodes.index("P")].sql(
                "SELECT count(*) FROM pg_stat_replication "
                "WHERE state = 'streaming'")
            return count == str(nodes.count("S"))

        def matches():
            nodes = self.nodes() or ""
            return re.fullmatch(pattern, nodes) and streams(nodes) and nodes

        return wait_for(f"the nodes {pattern}", matches)
