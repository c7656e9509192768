"""The commands that build a pair, and the removal, on machines with systemd.

    pair_test.py ROOT [UNITTEST-ARGUMENT...]    ROOT is from build_root.sh
"""
import re
import select
import subprocess
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress

import psycopg2

from installation import OBJECTS, PSQL, Server, commands_of
from machines import Machine, run_isolated, wait_for

PAGE = "high-availability.md"
# What the cluster has before pgweir is installed.
HBA = """hostssl postgres postgres 10.0.0.2/32 scram-sha-256
host replication replicator samenet scram-sha-256
"""
TLS = """listen_addresses = '*'
shared_buffers = 32MB
max_slot_wal_keep_size = 2GB
ssl = on
ssl_cert_file = '/etc/postgresql/server.crt'
ssl_key_file = '/etc/postgresql/server.key'
"""
CERTIFICATE = ("openssl req -x509 -newkey ec -noenc -days 365 "
               "-pkeyopt ec_paramgen_curve:prime256v1 -keyout - -out - "
               "-addext subjectAltName=IP:10.0.0.10,IP:10.0.0.11,IP:10.0.0.12,"
               "IP:10.0.0.100")


def new_identity(name):
    """A key, and a certificate that is its own CA."""
    pem = subprocess.run([*CERTIFICATE.split(), "-subj", f"/CN={name}"],
                         text=True, check=True, capture_output=True).stdout
    return re.findall(r"-----BEGIN.*?END.*?\n", pem, re.S)


def install_identity(server, key, certificate):
    for name, text in ("crt", certificate), ("key", key):
        server.must("install -m 600 -o postgres /dev/stdin "
                    f"/etc/postgresql/server.{name}", text)


class SecurePairTest(unittest.TestCase):
    root = scratch = None

    def setUp(self):
        self.proxies = [Machine(self.root, self.scratch, f"proxy{n}",
                                f"10.0.0.{n + 2}") for n in range(3)]
        self.servers = [Server(self.root, self.scratch, f"db{n}",
                               f"10.0.0.1{n}") for n in range(3)]
        self.by_address = {}
        for machine in self.proxies + self.servers:
            self.addCleanup(machine.remove)
            self.by_address[machine.address] = machine
            machine.power_on()
        self.ca = self.proxies[0].root / "etc/pgweir/pgweir-ca.crt"
        key, certificate = new_identity("db")
        self.proxies[0].must("cat > servers-ca.crt", certificate)
        for server in self.servers:
            install_identity(server, key, certificate)
            server.create_cluster(TLS, HBA)
        self.servers[0].systemctl("start")
        self.servers[0].must(PSQL, OBJECTS)
        self.servers[1].copy_from(self.servers[0])
        self.servers[1].systemctl("start")

    def tearDown(self):
        for proxy in self.proxies:
            log = proxy.root / "var/log/pgweir/pgweir.log"
            print(f"--- {proxy.name}\n{log.exists() and log.read_text()}")

    def type(self, command):
        """On the first proxy. The machines have no sshd and no mirror."""
        text = ""
        for part in command.split(" | "):
            machine = self.proxies[0]
            if remote := re.fullmatch(r"ssh root@(\S+) (.*)", part):
                machine, part = self.by_address[remote[1]], remote[2]
                part = part.strip("'").replace("15", self.servers[0].version)
            if part.startswith("apt install"):
                part = "dpkg --install /srv/pgweir.deb"
            text = machine.must(part.replace("SECRET", "secret"), text)
        print(f"# {command}\n{text}")
        return text

    def connect(self, host="10.0.0.100"):
        connection = psycopg2.connect(
            f"host={host} port=9999 user=app password=app dbname=app "
            f"sslmode=verify-full sslrootcert={self.ca} keepalives=0 "
            "connect_timeout=3")
        connection.autocommit = True
        return connection

    def write(self):
        try:
            with closing(self.connect()) as connection:
                connection.cursor().execute("INSERT INTO written VALUES ('x')")
        except psycopg2.Error:
            return False
        self.rows += 1
        return True

    @contextmanager
    def under_load(self):
        """One client writes and reads all the time, and gets no error."""
        def work(cursor):
            while not done.wait(0.05):
                cursor.execute("INSERT INTO written VALUES ('x')")
                self.rows += 1
                expected = self.rows
                cursor.execute("SELECT count(*) FROM written")
                self.assertGreaterEqual(cursor.fetchone()[0], expected)

        done = threading.Event()
        with closing(self.connect()) as client, ThreadPoolExecutor() as pool:
            load = pool.submit(work, client.cursor())
            try:
                yield
            finally:
                done.set()
            load.result()

    def console(self, command):
        return self.proxies[0].run(f"pgweir console --csv {command}").stdout

    def holder(self):
        return next(proxy for proxy in self.proxies if proxy.runtime
                    and "10.0.0.100" in proxy.must("ip address"))

    def expect_healthy(self):
        wait_for("a write", self.write)
        wait_for("a lossless failover", lambda: re.search(
            r"armed,.*,none", self.console("SHOW POOL_FAILOVER")))

    def test_the_manual(self):
        self.rows = 0
        commands = commands_of("Set it up", PAGE)
        self.assertLessEqual(len(commands), 12)
        for command in commands:
            self.type(command)
        self.expect_healthy()
        self.assertNotIn("PROBLEM", self.type("pgweir doctor"))
        self.the_holder_hands_over_and_then_loses_power()
        self.systemd_restarts_a_killed_holder()
        self.the_primary_fails_and_rejoins()
        with self.under_load():
            self.a_standby_is_added_and_removed()
        self.a_dead_proxy_is_replaced()
        with self.under_load():
            self.the_certificate_for_clients_changes()
            self.the_passwords_change()
            self.the_servers_ca_changes()
        self.wd_authkey_changes()
        self.a_renamed_log_is_reopened()
        self.pgweir_is_removed()
        self.assertGreaterEqual(int(self.servers[1].sql(
            "SELECT count(*) FROM written", "app")), self.rows)

    def the_holder_hands_over_and_then_loses_power(self):
        first = self.holder()
        self.type("pgweir console HANDOVER")
        second = self.holder()
        self.assertIsNot(first, second)
        with closing(self.connect()) as listener:
            listener.cursor().execute("LISTEN news")
            self.assertFalse(select.select([listener], [], [], 1)[0])
            began = time.monotonic()
            second.power_off()
            self.assertTrue(select.select([listener], [], [], 60)[0])
            print(f"error after {time.monotonic() - began:.1f} s",
                  file=sys.__stdout__)
        second.power_on()
        self.expect_healthy()

    def systemd_restarts_a_killed_holder(self):
        """Its address stays for a moment, and must attract no client."""
        def work(until):
            while time.monotonic() < until:
                with suppress(psycopg2.Error), closing(self.connect()) as one:
                    while time.monotonic() < until:
                        one.cursor().execute("SELECT pg_sleep(0.2)")
                time.sleep(0.02)

        for _ in range(3):
            clients = [threading.Thread(target=work, daemon=True,
                                        args=[time.monotonic() + 5])
                       for _ in range(4)]
            self.holder().must("systemctl kill --kill-who=main -s KILL pgweir")
            for client in clients:
                client.start()
            for client in clients:
                client.join(20)
                self.assertFalse(client.is_alive())
            self.expect_healthy()

    def the_primary_fails_and_rejoins(self):
        old = self.servers[0]
        old.power_off()
        wait_for("a write", self.write)
        old.power_on()
        self.assertEqual(wait_for("the old primary", lambda: old.sql(
            "SELECT pg_is_in_recovery()")), "t")
        self.assertRegex(old.must("journalctl -b -u 'postgresql*'"),
                         "method: (pg_rewind|no copy)")
        self.expect_healthy()
        self.assertEqual(self.servers[1].sql(
            "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)"
        ), "t")

    def a_standby_is_added_and_removed(self):
        self.type("ssh root@10.0.0.12 apt install")
        for command in commands_of("Add a standby", PAGE):
            self.type(command)
        wait_for("the new node", lambda: re.search(
            r"10.0.0.12,5432,up,up,.*,standby,standby",
            self.console("SHOW POOL_NODES")))
        self.expect_healthy()
        removal = commands_of("Remove a standby", PAGE)
        for_primary = removal[0].replace("2", "1")
        self.assertIn("SWITCHOVER", self.proxies[0].run(for_primary).stdout)
        self.assertTrue(self.write())
        for command in removal:
            self.type(command)
        self.assertNotIn("10.0.0.12", self.console("SHOW POOL_NODES"))
        self.expect_healthy()
        self.servers[2].systemctl("stop")

    def a_dead_proxy_is_replaced(self):
        self.proxies[1].power_off()
        wait_for("a write", self.write)
        wait_for("the loss",
                 lambda: "LOST" in self.console("SHOW POOL_WATCHDOG"))
        with self.under_load():
            for command in commands_of("Replace a proxy", PAGE):
                self.type(command)
            self.expect_healthy()
        self.connect("10.0.0.4").close()
        self.assertNotIn("to replace node", self.proxies[2].must(
            "cat /var/log/pgweir/pgweir.log"))

    def distribute(self, steps=slice(None), verb="reload"):
        for command in commands_of("Change the configuration", PAGE)[steps]:
            self.type(command.replace("10.0.0.3", "10.0.0.4")
                      .replace("reload", verb))

    def expect_new_connections(self):
        """Both proxies and the standby have to log in again."""
        self.servers[1].sql(
            "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity "
            "WHERE usename ~ '^pgweir'")
        wait_for("the standby to log in", lambda: self.servers[1].sql(
            "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'"))
        self.console("RECONNECT")
        for proxy in self.proxies[0], self.proxies[2]:
            self.assertNotIn("PROBLEM", proxy.run("pgweir doctor").stdout)
        self.expect_healthy()

    def the_certificate_for_clients_changes(self):
        key, certificate = new_identity("proxy")
        self.proxies[0].must("cat > /etc/pgweir/pgweir.key", key)
        self.proxies[0].must("cat > /etc/pgweir/pgweir.crt", certificate)
        self.distribute()
        self.ca = self.proxies[0].root / "etc/pgweir/pgweir.crt"
        self.expect_healthy()

    def the_passwords_change(self):
        for role in "pgweir", "pgweir_auth":
            self.type(f"sed -i 's/^{role}:.*/{role}:changed/' "
                      "/etc/pgweir/pool_passwd")
            self.distribute(slice(1))
            self.servers[1].must(PSQL, f"ALTER ROLE {role} PASSWORD 'changed'")
            self.distribute(slice(1, None))
        self.expect_new_connections()

    def the_servers_ca_changes(self):
        key, certificate = new_identity("renewed")
        self.proxies[0].must("cat >> /etc/pgweir/servers-ca.crt", certificate)
        self.distribute()
        for server in self.servers[:2]:
            self.type(f"pgweir export --server | ssh root@{server.address} "
                      "pgweir prepare --overwrite")
        for server in self.servers[:2]:
            install_identity(server, key, certificate)
            server.systemctl("reload")
        self.expect_new_connections()

    def wd_authkey_changes(self):
        self.type("sed -i \"s/^wd_authkey = '/&changed/\" "
                  "/etc/pgweir/pgweir.conf")
        self.assertIn("wd_authkey = 'changed",
                      self.proxies[0].must("cat /etc/pgweir/pgweir.conf"))
        self.distribute(verb="restart")
        self.expect_healthy()

    def a_renamed_log_is_reopened(self):
        log = self.proxies[0].root / "var/log/pgweir/pgweir.log"
        log.rename(log.with_suffix(".1"))
        wait_for("a new log", log.exists)

    def pgweir_is_removed(self):
        standby, primary = self.servers[:2]
        prerm = "/var/lib/dpkg/info/pgweir.prerm remove"
        for machine in primary, self.proxies[2]:
            self.assertIn("commits hang", machine.must(prerm))
        commands = commands_of("Remove it", "installation.md")
        self.assertEqual(self.proxies[0].run(commands[-1].replace(
            "SECRET", "secret")).returncode, 1)
        # A server sends no keepalives while a reply is unacknowledged.
        for server in standby, primary:
            server.sql("SELECT pg_terminate_backend(pid) "
                       "FROM pg_stat_activity WHERE client_addr = '10.0.0.3' "
                       "AND application_name <> 'pgweir service'")
        for command in commands:
            self.type(command.replace("10.0.0.3", "10.0.0.4"))
        for server in standby, primary:
            self.assertNotIn("WARNING", server.must("dpkg --purge pgweir"))
            server.systemctl("stop")
        primary.systemctl("start")
        primary.sql("INSERT INTO written VALUES ('last')", "app")
        standby.systemctl("start")
        wait_for("replication", lambda: standby.sql(
            "SELECT 1 FROM written w WHERE w::text ~ 'last'", "app"))
        self.assertEqual(primary.sql("SELECT rolname FROM pg_roles "
                                     "WHERE rolname ~ 'pgweir'"),
                         "pgweir_rejoin")


if __name__ == "__main__":
    run_isolated(SecurePairTest)
