"""The package on four machines with systemd, through changes of primary.

    cluster_test.py ROOT [UNITTEST-ARGUMENT...]    ROOT is from build_root.sh
"""
import sys
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from installation import PROXY, PSQL, Installation, Load, commands_of
from machines import run_isolated, wait_for

ENABLE_DROP_IN = """mkdir -p /etc/systemd/system/postgresql@.service.d
ln -s /usr/share/pgweir/postgresql-rejoin.conf \
  /etc/systemd/system/postgresql@.service.d/
systemctl daemon-reload"""


class InstalledTest(unittest.TestCase):
    root = scratch = None

    def setUp(self):
        self.site = Installation(self.root, self.scratch)
        for machine in self.site.machines:
            self.addCleanup(machine.remove)
        self.site.start_servers()
        self.site.follow_init()
        self.load = Load()
        self.addCleanup(self.load.stop)
        self.primary = self.site.wait_complete()

    def tearDown(self):
        """unittest shows this output only after a failure."""
        self.site.print_logs()

    def report(self, text):
        print(text, file=sys.__stdout__, flush=True)

    def wait_for_failover(self):
        wait_for("a new primary",
                 lambda: self.site.primary() not in (None, self.primary))
        written = len(self.load.acknowledged)
        wait_for("writes", lambda: len(self.load.acknowledged) > written + 20)

    def expect_complete(self):
        self.primary = self.site.wait_complete()
        self.assertEqual(self.load.errors, [])
        self.assertEqual(self.load.wrong_rows(self.primary), [])
        self.assertEqual(self.site.inactive_slots(), [])
        for server in self.site.servers:
            server.wait_started()  # it can stream before systemd knows its PID
            self.assertTrue(server.runs_in_its_unit(), server.name)

    def change_primary(self, kind):
        old, servers = self.primary, self.site.servers
        if kind == "switchover":
            self.site.console(
                f"SWITCHOVER TO {(servers.index(old) + 1) % len(servers)}")
        elif kind == "crash":
            old.systemctl("kill --signal=KILL")
        else:
            old.power_off()
        self.wait_for_failover()
        if kind == "power cut":
            old.power_on()
            old.wait_started()
            wait_for("the old primary", lambda: old.sql("SELECT 1"))

    def test_ten_changes_of_primary(self):
        self.assertNotRegex(self.site.doctor(), "(?m)^warning")
        for kind in (["crash", "switchover"] * 2 +
                     ["power cut", "switchover", "switchover", "crash",
                      "power cut", "switchover"]):
            old = self.primary
            self.load.take_longest()
            self.change_primary(kind)
            began = time.monotonic()
            output = old.must("pgweir rejoin")
            rejoined = time.monotonic()
            print(output)
            self.site.wait_complete()
            completed = time.monotonic()
            self.expect_complete()
            self.assertIsNot(self.primary, old)
            longest = self.load.take_longest()
            self.report(
                f"{kind:10} {old.name} to {self.primary.name}: longest write "
                f"{longest['write']:.1f} s, read {longest['read']:.1f} s; "
                f"rejoin {rejoined - began:.1f} s, complete "
                f"{completed - rejoined:.1f} s later")
        self.load.stop()
        for server in self.site.servers:
            wait_for(f"all rows on {server.name}",
                     lambda: not self.load.wrong_rows(server))
        self.assertNotRegex(self.site.doctor(), "(?m)^warning")
        self.report(f"{len(self.load.acknowledged)} rows acknowledged")

    def test_routine_work(self):
        self.a_standby_is_removed_and_added()
        self.rejoin_is_added_to_an_existing_installation()
        self.clients_wait_for_an_activated_socket()

    def type(self, heading, page):
        for command in commands_of(heading, page):
            print(self.site.proxy.must(
                command.replace("sudo ", "").replace("PRIMARY", "10.0.0.10")
                .replace("SECRET", "secret")
                .replace("psql", "PGPASSWORD=secret psql")))

    def a_standby_is_removed_and_added(self):
        self.type("Remove a standby", "operations.md")
        wait_for("two nodes", lambda: len(self.site.nodes()) == 2)
        self.type("Add a standby", "operations.md")
        wait_for("three nodes", lambda: len(self.site.nodes()) == 3)
        self.expect_complete()

    def rejoin_is_added_to_an_existing_installation(self):
        self.site.proxy.must("rm /etc/pgweir/rejoin.conf")
        self.primary.must(
            PSQL, "DROP OWNED BY pgweir_rejoin; DROP ROLE pgweir_rejoin")
        self.type("An existing installation", "installation.md")
        files = self.site.proxy.must("pgweir export --server")
        for server in self.site.servers:
            server.must("pgweir prepare --overwrite", files)
        self.assertNotRegex(self.site.doctor(), "(?m)^warning")
        old = self.primary
        self.change_primary("switchover")
        old.must("pgweir rejoin")
        self.expect_complete()

    def clients_wait_for_an_activated_socket(self):
        self.load.stop()
        self.type("systemd", "operations.md")
        login = "psql -XAtc 'SELECT 1' '%s'" % PROXY.replace(
            "10.0.0.2", "127.0.0.1")
        with ThreadPoolExecutor() as pool:
            restart = pool.submit(self.site.proxy.must,
                                  "systemctl restart pgweir")
            while not restart.done():
                self.assertNotIn("refused", self.site.proxy.run(login).stdout)
            restart.result()
        self.assertEqual(self.site.proxy.must(login), "1")

    def test_the_timer(self):
        files = self.site.proxy.must("pgweir export --server")
        for server in self.site.servers:
            server.must("pgweir prepare --auto-rejoin", files)
        for kind in "link loss", "power cut":
            old = self.primary
            old.plug(False) if kind == "link loss" else old.power_off()
            self.wait_for_failover()
            began = time.monotonic()
            old.plug(True) if kind == "link loss" else old.power_on()
            self.expect_complete()
            self.report(f"{kind}: complete {time.monotonic() - began:.1f} s "
                        "after the old primary's return")
            print(old.must("journalctl -u 'pgweir-rejoin@*'"))
        old.systemctl("stop")
        old.must("systemctl start pgweir-rejoin@$(systemd-escape --path "
                 f"{old.data}).service")
        self.assertIsNone(old.sql("SELECT 1"))
        old.systemctl("start")
        self.expect_complete()
        timers = "systemctl list-units --no-legend 'pgweir-rejoin@*.timer'"
        self.assertIn("active", old.must(timers))
        old.must("pgweir uninstall --server --apply")
        self.assertEqual(old.must(timers), "")

    def test_the_drop_in(self):
        servers = self.site.servers
        for server in servers:
            self.assertNotIn("rejoin", server.systemctl("cat"))
            server.must(ENABLE_DROP_IN)
        self.a_replaced_primary_returns_as_a_standby()
        self.every_server_restarts_in_its_unit()
        self.a_replaced_primary_that_cannot_rejoin_stays_down()
        self.all_machines_boot_at_once()
        self.the_primary_boots_alone()
        for server in servers:
            self.assertEqual(server.must(
                "systemctl show --value -p ActiveState pgweir"), "inactive")
        standby = next(s for s in servers if s is not self.primary)
        standby.must("dpkg --remove pgweir")
        standby.systemctl("restart")
        self.expect_complete()

    def a_replaced_primary_returns_as_a_standby(self):
        old = self.primary
        starts = old.writable_starts()
        old.power_off()
        self.wait_for_failover()
        began = time.monotonic()
        old.power_on()
        self.expect_complete()
        self.report(f"complete {time.monotonic() - began:.1f} s after boot")
        self.assertEqual(old.writable_starts(), starts)

    def every_server_restarts_in_its_unit(self):
        primary = self.primary
        self.site.console("PAUSE FAILOVER")
        for server in self.site.servers:
            began = time.monotonic()
            server.systemctl("restart")
            self.report(f"restart {time.monotonic() - began:.1f} s")
            self.site.wait_streaming(primary)
        self.site.console("RESUME FAILOVER")
        self.expect_complete()
        self.assertIs(self.primary, primary)

    def a_replaced_primary_that_cannot_rejoin_stays_down(self):
        old = self.primary
        starts = old.writable_starts()
        self.change_primary("crash")
        old.must("sed -i.good 's/password=/password=x/' "
                 "/etc/pgweir/rejoin.conf")
        self.assertNotEqual(
            old.run(f"systemctl start {old.unit}").returncode, 0)
        old.must("mv /etc/pgweir/rejoin.conf.good /etc/pgweir/rejoin.conf")
        old.systemctl("start")
        self.expect_complete()
        self.assertEqual(old.writable_starts(), starts)

    def cut_all_power(self):
        self.load.stop()
        self.assertEqual(self.load.errors, [])
        for machine in reversed(self.site.machines):
            machine.power_off()

    def expect_service_after_boot(self):
        primary = self.primary
        self.site.proxy.must("systemctl start pgweir")
        self.load.start()
        self.expect_complete()
        self.assertIs(self.primary, primary)

    def all_machines_boot_at_once(self):
        self.cut_all_power()
        began = time.monotonic()
        for machine in self.site.machines:
            machine.power_on(wait=False)
        for machine in self.site.machines:
            machine.wait_booted()
        self.expect_service_after_boot()
        self.report(f"all complete after {time.monotonic() - began:.1f} s")

    def the_primary_boots_alone(self):
        self.cut_all_power()
        began = time.monotonic()
        self.primary.power_on()
        self.primary.wait_started()
        wait_for("a writable primary", lambda: self.primary.sql(
            "SELECT pg_is_in_recovery()") == "f")
        self.report(f"alone, writable after {time.monotonic() - began:.1f} s")
        for machine in self.site.machines:
            if machine is not self.primary:
                machine.power_on()
        self.expect_service_after_boot()


if __name__ == "__main__":
    run_isolated(InstalledTest)
