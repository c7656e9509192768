"""The commands of doc/secure-pair.md, on four machines with systemd.

    pair_test.py ROOT [UNITTEST-ARGUMENT...]    ROOT is from build_root.sh
"""
import re
import select
import subprocess
import sys
import threading
import time
import unittest
from contextlib import closing, suppress
from pathlib import Path

import psycopg2

from installation import OBJECTS, PSQL, Server
from machines import Machine, run_isolated, wait_for

PAGE = Path(__file__).resolve().parents[2] / "doc/secure-pair.md"
# What the cluster has before pgweir is installed.
HBA = """hostssl postgres postgres 10.0.0.2/32 scram-sha-256
host replication replicator samenet scram-sha-256
"""
TLS = """listen_addresses = '*'
shared_buffers = 32MB
ssl = on
ssl_cert_file = '/etc/postgresql/server.crt'
ssl_key_file = '/etc/postgresql/server.key'
"""
CERTIFICATE = ("openssl req -x509 -newkey ec -noenc -days 365 -subj /CN=db "
               "-pkeyopt ec_paramgen_curve:prime256v1 -keyout - -out - "
               "-addext subjectAltName=IP:10.0.0.10,IP:10.0.0.11,IP:10.0.0.12")


def commands_of(heading):
    section = PAGE.read_text().split(f"## {heading}\n")[1].split("\n## ")[0]
    lines = re.findall(r"^    (.*)$", section.replace("\\\n", " "), re.M)
    return [line for line in lines if not line.startswith("#")]


class SecurePairTest(unittest.TestCase):
    root = scratch = None

    def setUp(self):
        self.proxies = [Machine(self.root, self.scratch, f"proxy{n}",
                                f"10.0.0.{n + 2}") for n in range(2)]
        self.servers = [Server(self.root, self.scratch, f"db{n}",
                               f"10.0.0.1{n}") for n in range(3)]
        self.by_address = {}
        for machine in self.proxies + self.servers:
            self.addCleanup(machine.remove)
            self.by_address[machine.address] = machine
            machine.power_on()
        pem = subprocess.run(CERTIFICATE.split(), text=True, check=True,
                             capture_output=True).stdout
        key, certificate = re.findall(r"-----BEGIN.*?END.*?\n", pem, re.S)
        self.proxies[0].must("cat > servers-ca.crt", certificate)
        for server in self.servers:
            for name, text in ("crt", certificate), ("key", key):
                server.must("install -m 600 -o postgres /dev/stdin "
                            f"/etc/postgresql/server.{name}", text)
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

    def connect(self):
        ca = self.proxies[0].root / "etc/pgweir/pgweir-ca.crt"
        connection = psycopg2.connect(
            "host=10.0.0.100 port=9999 user=app password=app dbname=app "
            f"sslmode=verify-full sslrootcert={ca} keepalives=0 "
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
        commands = commands_of("Set it up")
        self.assertLessEqual(len(commands), 12)
        for command in commands:
            self.type(command)
        self.expect_healthy()
        self.assertNotIn("PROBLEM", self.type("pgweir doctor"))
        self.the_holder_hands_over_and_then_loses_power()
        self.systemd_restarts_a_killed_holder()
        self.the_primary_fails_and_rejoins()
        self.a_standby_is_added_and_removed()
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
        wait_for("the old primary", lambda: old.sql("SELECT 1"))
        self.assertIn("pg_rewind", old.must("pgweir rejoin"))
        self.assertEqual(self.servers[1].sql(
            "SELECT ssl FROM pg_stat_replication JOIN pg_stat_ssl USING (pid)"
        ), "t")
        self.expect_healthy()

    def a_standby_is_added_and_removed(self):
        self.type("ssh root@10.0.0.12 apt install")
        for command in commands_of("Add a standby"):
            self.type(command)
        wait_for("the new node", lambda: re.search(
            r"10.0.0.12,5432,up,up,.*,standby,standby",
            self.console("SHOW POOL_NODES")))
        self.expect_healthy()
        for command in commands_of("Remove a standby"):
            self.type(command)
        self.assertNotIn("10.0.0.12", self.console("SHOW POOL_NODES"))
        self.expect_healthy()


if __name__ == "__main__":
    run_isolated(SecurePairTest)
