"""Three Debian servers and a proxy, set up as doc/installation.md says."""
import itertools
import re
import threading
import time
from collections import Counter
from contextlib import closing
from pathlib import Path

import psycopg2

from machines import Machine, wait_for

DOC = Path(__file__).resolve().parents[2] / "doc"
PROXY = "host=10.0.0.2 port=9999 user=app password=app dbname=app"
PSQL = "runuser -u postgres -- psql -XqAt -v ON_ERROR_STOP=1"
SETTINGS = """listen_addresses = '*'
synchronous_standby_names = 'ANY 1 (db0, db1, db2)'
shared_buffers = 32MB
max_slot_wal_keep_size = 2GB
"""
HBA = """host postgres postgres,pgweir,pgweir_auth 10.0.0.2/32 scram-sha-256
host app app,pgweir 10.0.0.2/32 scram-sha-256
host replication replicator samenet scram-sha-256
"""
# For doctor, which tests that login from the proxy.
REJOIN_TEST_HBA = ("host replication,postgres pgweir_rejoin 10.0.0.2/32 "
                   "scram-sha-256\n")
OBJECTS = """SET synchronous_commit = local;
ALTER ROLE postgres PASSWORD 'secret';
CREATE ROLE replicator LOGIN REPLICATION PASSWORD 'replica';
CREATE ROLE app LOGIN PASSWORD 'app';
CREATE DATABASE app OWNER app;
\\c app
SET synchronous_commit = local;
SET ROLE app;
CREATE TABLE written (id text);
CREATE INDEX ON written (id);
"""


def commands_of(heading, page):
    """The lines of the code blocks up to the next heading."""
    section = (DOC / page).read_text().split(f"# {heading}\n")[1]
    section = section.split("\n#")[0].replace("\\\n", " ")
    lines = re.findall(r"^    (.*)$", section, re.M)
    return [line for line in lines if not line.startswith("#")]


class Server(Machine):
    def create_cluster(self, settings=SETTINGS, hba=HBA):
        self.version = self.must("ls /usr/lib/postgresql")
        self.unit = f"postgresql@{self.version}-main"
        self.data = f"/var/lib/postgresql/{self.version}/main"
        self.must(f"pg_createcluster {self.version} main -- --no-sync")
        self.append("postgresql.conf", settings)
        self.append("pg_hba.conf", hba)

    def append(self, file, text):
        self.must(f"cat >> /etc/postgresql/{self.version}/main/{file}", text)

    def copy_from(self, primary):
        self.must(
            f"rm -r {self.data}; runuser -u postgres -- pg_basebackup -R -N "
            f"-c fast -C -S {self.name} -D {self.data} -d 'user=replicator "
            f"password=replica host={primary.address} "
            f"application_name={self.name}'")

    def systemctl(self, command):
        return self.must(f"systemctl {command} {self.unit}")

    def wait_started(self):
        """Use it before sql() after a power cut. pg_ctlcluster would take a
        psql that gets the process ID in postmaster.pid for the server."""
        wait_for(f"{self.unit} on {self.name}", lambda: self.run(
            f"systemctl is-active {self.unit}").returncode == 0)

    def sql(self, text, database="postgres"):
        """None while the server does not answer."""
        result = self.run(f"{PSQL} {database}", text)
        return result.stdout.strip() if result.returncode == 0 else None

    def log(self):
        return (self.root / "var/log/postgresql" /
                f"postgresql-{self.version}-main.log").read_text()

    def writable_starts(self):
        return self.log().count("system is ready to accept connections")

    def runs_in_its_unit(self):
        pid = self.must(f"head -1 {self.data}/postmaster.pid")
        return (self.systemctl("show --value -p MainPID") == pid
                and self.unit in self.must(f"cat /proc/{pid}/cgroup"))


class Installation:
    def __init__(self, root, scratch):
        self.servers = [Server(root, scratch, f"db{n}", f"10.0.0.1{n}")
                        for n in range(3)]
        self.proxy = Machine(root, scratch, "proxy", "10.0.0.2")
        self.machines = [*self.servers, self.proxy]

    def start_servers(self):
        for machine in self.machines:
            machine.power_on()
            machine.must("dpkg --install /srv/pgweir.deb")
        first = self.servers[0]
        for server in self.servers:
            server.create_cluster()
            if server is not first:
                server.copy_from(first)
            server.systemctl("start")
            if server is first:
                first.must(PSQL, OBJECTS)
        self.wait_streaming(first)

    def follow_init(self):
        """Runs init, and the steps that it prints."""
        self.proxy.must(
            "pgweir init --auto-promote "
            "'host=10.0.0.10 user=postgres password=secret' > roles.sql")
        self.proxy.must(
            "PGPASSWORD=secret psql -h 10.0.0.10 -U postgres -f roles.sql")
        files = self.proxy.must("pgweir export --server")
        for server in self.servers:
            server.append("pg_hba.conf", REJOIN_TEST_HBA)
            server.must("pgweir prepare --restart", files)
        self.wait_streaming(self.servers[0])
        self.proxy.must("cat >> /etc/pgweir/pgweir.conf",
                        "listen_addresses = '*'\n")
        self.proxy.must("systemctl enable --now pgweir")

    def doctor(self):
        return self.proxy.must("runuser -u pgweir -- pgweir doctor")

    def console(self, command):
        return self.proxy.must(
            "runuser -u pgweir -- psql -XAt -v ON_ERROR_STOP=1 "
            "-h /run/pgweir -p 9999 pgweir", command)

    def nodes(self):
        rows = [line.split("|")
                for line in self.console("SHOW POOL_NODES").splitlines()]
        return [{"status": row[3], "role": row[6], "reads": int(row[8])}
                for row in rows]

    def primary(self):
        """The server to which pgweir sends writes, or None."""
        for server, node in zip(self.servers, self.nodes()):
            if node["role"] == "primary" and node["status"] == "up":
                return server
        return None

    def wait_streaming(self, primary):
        others = " ".join(s.name for s in self.servers if s is not primary)
        wait_for("two synchronous standbys", lambda: others == primary.sql(
            "SELECT string_agg(application_name, ' ' ORDER BY "
            "application_name) FROM pg_stat_replication "
            "WHERE state = 'streaming' AND sync_state = 'quorum'"))

    def wait_complete(self):
        """Needs a load. Returns the primary."""
        primary = wait_for("a primary", self.primary)
        self.wait_streaming(primary)
        wait_for("three nodes", lambda: all(
            node["status"] == "up" for node in self.nodes()))
        before = self.nodes()
        wait_for("reads on both standbys", lambda: all(
            new["reads"] >= old["reads"] + 10 or new["role"] == "primary"
            for old, new in zip(before, self.nodes())))
        wait_for("armed failover",
                 lambda: "armed" in self.console("SHOW POOL_FAILOVER"))
        return primary

    def inactive_slots(self):
        return [f"{server.name}: {slot}" for server in self.servers
                for slot in server.sql("SELECT slot_name FROM "
                                       "pg_replication_slots "
                                       "WHERE NOT active AND "
                                       "restart_lsn IS NOT NULL").split()]

    def print_logs(self):
        print((self.proxy.root / "var/log/pgweir/pgweir.log").read_text())
        for server in self.servers:
            print(f"--- {server.name}\n{server.log()[-3000:]}")
            if server.runtime:
                print(server.run(f"journalctl -n 40 -u {server.unit}").stdout)


def messages(connection, error):
    """After a FATAL error, psycopg2 may raise only the closed socket."""
    return f"{error} {connection.info.error_message} {connection.notices}"


class Load:
    """Four clients that write each row once, and four that read rows back."""

    def __init__(self):
        self.acknowledged, self.refused, self.errors = [], [], []
        self.longest = Counter()  # seconds for one write or read
        self.ids = itertools.count()
        self.start()

    def start(self):
        self.stopping = False
        self.threads = [
            threading.Thread(target=self.work, args=(step, n), daemon=True)
            for step in (self.write, self.read) for n in range(4)]
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping = True
        for thread in self.threads:
            thread.join(150)

    def take_longest(self):
        longest, self.longest = self.longest, Counter()
        return longest

    def work(self, step, client):
        """Connects again after a lost server. Any other error is final."""
        try:
            while not self.stopping:
                with closing(psycopg2.connect(PROXY)) as connection:
                    connection.autocommit = True
                    while not self.stopping and not connection.closed:
                        self.run(step, connection, client)
        except psycopg2.Error as error:
            self.errors.append(f"{step.__name__}: {error.pgcode} {error}")

    def run(self, step, connection, client):
        began = time.monotonic()
        try:
            step(connection.cursor(), client)
        except psycopg2.Error as error:
            if "server connection was lost" not in messages(connection, error):
                raise
            connection.close()
        self.longest[step.__name__] = max(self.longest[step.__name__],
                                          time.monotonic() - began)
        time.sleep(0.02)

    def write(self, cursor, client):
        row, in_transaction = str(next(self.ids)), client % 2 == 1
        try:
            if in_transaction:
                cursor.execute("BEGIN")
            cursor.execute("INSERT INTO written VALUES (%s)", [row])
            if in_transaction:
                cursor.execute("COMMIT")
            self.acknowledged.append(row)
        except psycopg2.Error as error:
            if "Retry the transaction" in messages(cursor.connection, error):
                self.refused.append(row)
            raise

    def read(self, cursor, client):
        for row in self.acknowledged[-1:]:
            cursor.execute("SELECT id FROM written WHERE id = %s", [row])
            if cursor.rowcount != 1:
                self.errors.append(f"read {row} {cursor.rowcount} times")

    def wrong_rows(self, server):
        """Those that are lost, duplicated, or present though refused."""
        acknowledged, refused = self.acknowledged[:], self.refused[:]
        found = Counter(server.sql("SELECT id FROM written", "app").split())
        return ([row for row in acknowledged if found[row] == 0] +
                [row for row in refused if found[row] > 0] +
                [row for row, count in found.items() if count > 1])
