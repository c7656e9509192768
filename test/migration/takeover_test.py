"""The commands of the two migration pages, as printed and under load.

    takeover_test.py ROOT [UNITTEST-ARGUMENT...]    ROOT is from build_root.sh

It needs test/install in PYTHONPATH, and prints the longest time without an
acknowledged write in each step.
"""
import itertools
import re
import sys
import threading
import time
import unittest
import urllib.request
from contextlib import closing, contextmanager, suppress

import psycopg2

from installation import commands_of
from machines import run_isolated, wait_for
from sites import HOME, VIP, Site, on_all

PGPOOL_PAGE = "migrating-from-pgpool.md"
PGBOUNCER_PAGE = "migrating-from-pgbouncer.md"
DOCTOR = "sudo -u postgres pgweir -f /etc/pgpool2/pgpool.conf doctor"


class Load:
    """Two clients that write and read, and reconnect after an error."""

    def __init__(self, address):
        self.conninfo = (f"{address} user=app password=secret dbname=app "
                         "connect_timeout=2 tcp_user_timeout=2000 "
                         "keepalives_idle=1 keepalives_interval=1")
        self.ids = itertools.count()
        self.acknowledged = {}  # the time for each ID
        self.stopped = threading.Event()
        self.threads = [threading.Thread(target=self.work, daemon=True)
                        for _ in range(2)]
        for thread in self.threads:
            thread.start()

    def work(self):
        while not self.stopped.wait(0.05):
            with suppress(psycopg2.Error), closing(
                    psycopg2.connect(self.conninfo)) as connection:
                connection.autocommit = True
                cursor = connection.cursor()
                while not self.stopped.wait(0.02):
                    row = next(self.ids)
                    cursor.execute("INSERT INTO written VALUES (%s)", [row])
                    self.acknowledged[row] = time.monotonic()
                    cursor.execute("SELECT max(id) FROM written")

    def expect_writes(self):
        wanted = len(self.acknowledged) + 50
        wait_for("writes", lambda: len(self.acknowledged) > wanted)

    @contextmanager
    def timed(self, step):
        self.expect_writes()
        began = max(self.acknowledged.copy().values())
        yield
        self.expect_writes()
        times = sorted(one for one in self.acknowledged.copy().values()
                       if one >= began)
        pause = max(b - a for a, b in itertools.pairwise(times))
        print(f"{step}: {pause:.1f} s", file=sys.__stdout__, flush=True)

    def stop(self):
        self.stopped.set()
        for thread in self.threads:
            thread.join(30)


class TakeoverTest(unittest.TestCase):
    root = scratch = site = load = None

    def tearDown(self):
        for proxy in self.site.proxies if self.site else []:
            if proxy.runtime:
                print(f"--- {proxy.name}\n" + proxy.run(
                    "journalctl -o short-precise -u pgpool2 -u pgbouncer "
                    "| grep -Ev ' [+]+ |PCP|pcp worker|child process' "
                    "| tail -n 150").stdout)

    def start_load(self, address):
        self.load = Load(address)
        self.addCleanup(self.load.stop)

    def type(self, proxy, command):
        """The machines have no mirror, and already have etcd."""
        if command.startswith("sudo apt install"):
            command = "dpkg --install /srv/pgweir.deb"
        if not command.endswith(" doctor"):
            return proxy.must(command)
        files = f"find /etc {HOME} /var/log/postgresql -name '*pg*' | sort"
        before = proxy.must(files)
        report = proxy.must(command)
        print(report)
        self.assertEqual(proxy.must(files), before)
        self.assertIn("verdict: ready to replace", report)
        self.assertIn("the most dangerous first", report)
        return report

    def follow(self, heading, page):
        """Each command runs on all proxies before the next one."""
        commands = [line for line in commands_of(heading, page)
                    if line.startswith("sudo ")]
        self.assertLessEqual(len(commands), 5)
        for command in commands:
            if "systemctl stop" in command:
                self.stop_members(command)
            else:
                on_all(self.site.proxies,
                       lambda one, text=command: self.type(one, text))

    def stop_members(self, command):
        leader = self.site.holders()
        on_all([one for one in self.site.proxies if one not in leader],
               lambda one: one.must(command))
        on_all(leader, lambda one: one.must(command))

    def expect_program(self, unit, program):
        for proxy in self.site.proxies:
            wait_for(program,
                     lambda one=proxy: one.program_of(unit) == program)

    def expect_all_rows(self, primary):
        self.load.stop()
        stored = primary.sql("SELECT id FROM written").split()
        self.assertEqual(set(self.load.acknowledged) - set(map(int, stored)),
                         set())
        print(f"rows: {len(self.load.acknowledged)}", file=sys.__stdout__)

    def fail_over(self, program):
        """Returns the old primary, which runs again and is writable."""
        before = self.site.expect_nodes("[PS]{3}")
        old = before.index("P")
        with self.load.timed(f"failover with {program}"):
            self.site.servers[old].pg_ctl("stop -m immediate")
            wait_for("the follow command", lambda: (
                self.site.nodes() or "").count("S") == 1
                and (self.site.nodes() or "P" * 3)[old] == "-"
                and not any(one.runtime and one.run(
                    "pgrep -f '[f]ollow_primary.sh|[f]ailover.sh'").stdout
                    for one in self.site.proxies))
            self.site.expect_nodes(f"[PS]{{{old}}}-[PS]*")
        self.site.servers[old].pg_ctl("start")
        return old

    def lose_holder(self, program):
        with self.load.timed(f"loss of the VIP's holder with {program}"):
            [holder] = self.site.holders()
            holder.power_off()
        holder.power_on()
        wait_for("all members", lambda: re.match(
            "3 3 ", self.site.pcp("pcp_watchdog_info").stdout))

    def recover(self, node):
        self.site.servers[node].pg_ctl("stop -m immediate")
        result = self.site.pcp(f"pcp_recovery_node -n {node}")
        self.assertEqual(result.returncode, 0, result.stdout)
        return self.site.expect_nodes("[PS]{3}")

    @contextmanager
    def without_writes_on(self, node):
        count = "SELECT count(*) FROM written"
        before = self.site.servers[node].sql(count)
        yield
        self.assertEqual(self.site.servers[node].sql(count), before)
        self.site.expect_nodes(f"[PS]{{{node}}}-[PS]*")

    def upgrade_package(self, package, unit):
        proxy = self.site.proxies[0]
        proxy.must(f"dpkg --force-confold --install /srv/{package}_*.deb")
        self.expect_program(unit, "pgweir")
        refusal = proxy.run("dpkg --remove pgweir")
        self.assertIn(f"take-over --undo {unit}", refusal.stdout)
        self.load.expect_writes()

    def expect_problem(self, change, undo, text):
        proxy = self.site.proxies[0]
        proxy.must(change)
        report = proxy.run(DOCTOR)
        proxy.must(undo)
        self.assertRegex(report.stdout, f"PROBLEM .*{text}")
        self.assertIn("verdict: not ready", report.stdout)
        self.assertEqual(report.returncode, 1)

    def test_one_pgpool(self):
        self.site = Site(self, "scram-sha-256", servers=3, proxies=1)
        self.site.install_pgpool()
        proxy = self.site.proxies[0]
        self.start_load(f"host={proxy.address} port=9999")
        old = self.fail_over("Pgpool-II")

        self.type(proxy, "sudo apt install")
        self.assertIn("PROBLEM  Pgpool-II runs as postgres",
                      proxy.run(DOCTOR.replace("-u postgres", "")).stdout)
        for file, text in ((f"{HOME}/.pgpoolkey", "login as pgpool"),
                           ("/etc/pgpool2/failover.sh", "failover.sh"),
                           ("/var/log/postgresql/pgpool_status", "status")):
            self.expect_problem(f"mv {file} /srv/away", f"mv /srv/away {file}",
                                text)
        with self.without_writes_on(old), self.load.timed("takeover"):
            self.follow("Replace Pgpool-II", PGPOOL_PAGE)
        self.expect_program("pgpool2", "pgweir")
        proxy.as_postgres("psql -p 9999 -U app app -c 'SELECT 1'; killall -0 "
                          "pgpool; /usr/sbin/pgpool reload")
        self.recover(old)
        self.upgrade_package("pgpool2", "pgpool2")
        old = self.fail_over("pgweir")

        with self.without_writes_on(old), self.load.timed("going back"):
            self.follow("Go back", PGPOOL_PAGE)
        self.expect_program("pgpool2", "pgpool")
        self.expect_all_rows(self.site.servers[self.recover(old).index("P")])

    def test_three_pgpools(self):
        self.site = Site(self, "md5", servers=3, proxies=3)
        self.site.install_pgpool()
        self.start_load(f"host={VIP} port=9999")
        old = self.fail_over("Pgpool-II")

        self.type(self.site.proxies[0], "sudo apt install")
        rules = "/etc/sudoers.d/pgpool"
        self.expect_problem(f"sed -i.old 's|/ip,|/ip addr *,|' {rules}",
                            f"mv {rules}.old {rules}", "holds the virtual IP")
        with self.without_writes_on(old), self.load.timed("takeover"):
            self.follow("With the watchdog", PGPOOL_PAGE)
        self.expect_program("pgpool2", "pgweir")
        self.recover(old)
        self.lose_holder("pgweir")
        old = self.fail_over("pgweir")

        with self.without_writes_on(old), self.load.timed("going back"):
            undo, restart = commands_of("Go back", PGPOOL_PAGE)
            on_all(self.site.proxies, lambda one: one.must(undo))
            self.stop_members(restart.replace("restart", "stop"))
            on_all(self.site.proxies, lambda one: one.must(restart))
        self.expect_program("pgpool2", "pgpool")
        self.assertEqual(len(self.site.holders()), 1)
        self.expect_problem("true", "true", "left from an earlier takeover")
        self.lose_holder("Pgpool-II")
        self.expect_all_rows(self.site.servers[self.recover(old).index("P")])

    def exported_metrics(self):
        address = f"http://{self.site.proxies[0].address}:9127/metrics"
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with suppress(OSError), opener.open(address, timeout=5) as reply:
            return set(re.findall(r"^pgbouncer_\w+", reply.read().decode(),
                                  re.M))
        return set()

    def test_pgbouncer(self):
        self.site = Site(self, "scram-sha-256", servers=1, proxies=1)
        self.site.install_pgbouncer()
        self.start_load(f"host={self.site.proxies[0].address} port=6432 "
                        "sslmode=require")
        self.load.expect_writes()
        metrics = wait_for("the exporter", self.exported_metrics)
        with self.load.timed("takeover"):
            self.follow("Replace PgBouncer", PGBOUNCER_PAGE)
        self.expect_program("pgbouncer", "pgweir")
        self.assertEqual(wait_for("the exporter", self.exported_metrics),
                         metrics)
        self.site.proxies[0].must("killall -0 pgbouncer; systemctl reload "
                                  "pgbouncer; pgweir console SHOW POOLS")
        self.upgrade_package("pgbouncer", "pgbouncer")
        with self.load.timed("going back"):
            self.follow("Go back", PGBOUNCER_PAGE)
        self.expect_program("pgbouncer", "pgbouncer")
        self.expect_all_rows(self.site.servers[0])


if __name__ == "__main__":
    run_isolated(TakeoverTest)
