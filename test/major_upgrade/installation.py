"""Five servers of one version, and the proxies in front of them."""
import os
import shutil
from pathlib import Path

from files import FILES
from judge import CRASH, PAST_PROBLEMS
from machine import ROOT, Machine, wait_for
from proxies import Proxy, install, member_settings, run_init
from servers import Server, wait_for_exit

BINARY = Path(os.environ.get("PGWEIR_TEST_BINARY",
                             ROOT / "build/release/pgweir"))


class Version(Machine):
    """The folder, ports and programs of one version's servers."""

    def __init__(self, programs):
        super().__init__()
        self.programs = programs
        self.environment["PATH"] = f"{programs}:{os.environ['PATH']}"
        self.standbys += [self.reserve_port(), self.reserve_port()]
        install(self, BINARY)

    def keep_logs(self, folder):
        folder.mkdir(parents=True, exist_ok=True)
        for log in self.folder.glob("*.log"):
            shutil.copy(log, folder)


class Installation:
    def __init__(self, cluster, topology):
        self.cluster, self.is_pair = cluster, topology == "pair"
        machine = cluster.machine
        init = run_init(machine, cluster)
        self.servers_file = init / "rejoin.conf"
        settings = {
            "single": [{}],
            # "A second proxy" in doc/installation.md
            "independent": [dict(causal_reads="strict"),
                            dict(causal_reads="strict", auto_promote="off",
                                 synchronous_mode="off")],
            "pair": [member_settings(machine, 2)] * 2,
        }[topology]
        self.proxies = [Proxy(machine, FILES["init"], number)
                        for number in range(len(settings))]
        # The members of a pair pass node commands on.
        self.consoles = self.proxies[:1] if self.is_pair else self.proxies
        for proxy, own in zip(self.proxies, settings):
            proxy.configure((init / "pgweir.conf").read_text(), own)
            machine.write(proxy.folder / "pool_passwd",
                          (init / "pool_passwd").read_text())
            if self.is_pair:
                machine.write(proxy.folder / "pgpool_node_id",
                              str(proxy.number))
            proxy.start()

    def leader(self):
        """Returns the proxy that promotes standbys."""
        if not self.is_pair:
            return self.proxies[0]
        rows = self.proxies[0].console("SHOW POOL_WATCHDOG")
        leader, = (proxy for proxy, row in zip(self.proxies, rows, strict=True)
                   if "LEADER" in row.values())
        return leader

    def on_every_proxy(self, command):
        for proxy in self.proxies:
            proxy.console(command)

    def node_command(self, verb, server):
        for proxy in self.consoles:
            proxy.console(f"{verb} NODE {server.node}")

    def rejoin(self, server):
        server.machine.run("./pgweir", "rejoin", "-D", server.data,
                           "--bindir", server.machine.programs,
                           "--port", server.port,
                           "--servers-file", self.servers_file)

    def fail_over(self):
        """Kills the primary, and brings it back as a standby."""
        cluster, former = self.cluster, self.cluster.primary
        wait_for_exit(former.kill())
        wait_for("a promotion",
                 lambda: any(map(Server.is_primary, cluster.standbys)))
        cluster.primary, = filter(Server.is_primary, cluster.standbys)
        self.rejoin(former)
        self.wait_until_healthy()

    def _faults(self, proxy):
        status = proxy.status()
        normal = dict(ready=True)
        if self.is_pair or proxy.number == 0:
            normal.update(failover="armed", failover_data_loss="none")
        for name, value in normal.items():
            if status[name] != value:
                yield f"{name} is {status[name]}"
        for node in status["nodes"]:
            is_primary = node["id"] == self.cluster.primary.node
            if (node["status"], node["primary"]) != ("up", is_primary):
                yield (f"node {node['id']} is {node['status']}, primary is "
                       f"{node['primary']}: {node['reason']}")
        for problem in status["problems"]:
            if problem["code"] not in PAST_PROBLEMS:
                yield f"{problem['code']}: {problem['message']}"

    def faults(self):
        return [f"proxy {proxy.number}: {fault}" for proxy in self.proxies
                for fault in self._faults(proxy)]

    def wait_for_nodes(self):
        expected = [(str(one.port), "up", one is self.cluster.primary)
                    for one in self.cluster.servers]
        wait_for("every proxy to show the nodes", lambda: all(
            [(row["port"], row["status"], row["role"] == "primary")
             for row in proxy.console("SHOW POOL_NODES")] == expected
            for proxy in self.proxies))

    def wait_until_healthy(self):
        wait_for("a healthy cluster", lambda: not self.faults())

    def wait_for_standby_reads(self):
        """Every proxy must send new reads to every standby."""
        def counts():
            return [int(row["select_cnt"]) for proxy in self.proxies
                    for row in proxy.console("SHOW POOL_NODES")
                    if int(row["node_id"]) != self.cluster.primary.node]
        before = counts()
        wait_for("reads on all standbys", lambda: all(
            now > then for now, then in zip(counts(), before, strict=True)))

    def check_logs(self):
        for proxy in self.proxies:
            for line in proxy.log.read_text().splitlines():
                assert not CRASH.match(line), line
