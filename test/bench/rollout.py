"""Counts the requests that fail when one of two replicas of a proxy stops.

A HikariCP pool connects through HAProxy. All rollouts run side by side, for
about 90 s, on 55 ports from PGWEIR_BENCH_PORT on. This needs PostgreSQL,
PgBouncer and the packages in cmake/packages/bench.txt.
"""
import argparse
import os
import shutil
import signal
import socket
import sys
import tempfile
import time
from collections import Counter
from contextlib import ExitStack
from pathlib import Path

import bench
import peers
import servers

ROUNDS = 3
PRE_STOP, DRAIN, GRACE = 5, 45, 60  # the Helm chart's defaults, in seconds
LOADS = {  # workers, pause in ms, maxLifetime in ms
    "two transactions a second": (2, 800, 1_800_000),
    "all connections busy": (10, 0, 1_800_000),
    "the same, with `maxLifetime` of 30 s": (10, 0, 30_000),
}
JARS = [f"/usr/share/java/{name}.jar"
        for name in ("HikariCP", "postgresql", "slf4j-api", "slf4j-nop")]


class Pgweir(peers.PgweirTransaction):
    drain_signal = signal.SIGTERM
    more_settings = f"shutdown_drain_time = {DRAIN}\n"


class PgBouncer(peers.PgBouncerTransaction):
    drain_signal = signal.SIGINT

    def command(self, clients: int) -> list[str]:
        command: list[str] = super().command(clients)
        with open(command[-1], "a") as ini:
            ini.write("ignore_startup_parameters = extra_float_digits\n")
        return command


class HAProxy(peers.Peer):
    package = "haproxy"

    def command(self, clients: int) -> list[str]:
        self.runner.write(f"{self.folder}/haproxy.cfg", f"""
global
  maxconn 100
  stats socket {self.folder}/admin level admin
listen proxies
  bind 127.0.0.1:{self.port}
  balance roundrobin
  timeout connect 5s
  timeout client 1h
  timeout server 1h
  server old 127.0.0.1:{self.port + 1}
  server new 127.0.0.1:{self.port + 2}
""")
        return [self.program(), "-db", "-f", f"{self.folder}/haproxy.cfg"]

    def take_out(self) -> None:
        """Sends no new connections to the old replica. Open ones stay."""
        with socket.socket(socket.AF_UNIX) as admin:
            admin.connect(f"{self.folder}/admin")
            admin.sendall(b"disable server proxies/old\n")
            if error := admin.recv(1000).decode().strip():
                raise servers.Failure(f"HAProxy: {error}")


class Rollout:
    def __init__(self, cluster: servers.Cluster, proxy: type[peers.Peer],
                 load: str, port: int) -> None:
        self.runner, self.load = cluster.runner, load
        self.front = HAProxy(self.runner, cluster, port)
        self.old = proxy(self.runner, cluster, port + 1)
        self.new = proxy(self.runner, cluster, port + 2)
        self.log = Path(self.runner.folder, f"client{port}.log")

    def start_proxies(self, cleanup: ExitStack) -> None:
        for peer in (self.old, self.new, self.front):
            peer.folder = f"{self.runner.folder}/{peer.port}"
            cleanup.callback(peer.stop)
            peer.start(peers.CLIENTS)

    def start_client(self, cleanup: ExitStack) -> None:
        # PgBouncer before 1.21 cannot pool named prepared statements.
        url = (f"jdbc:postgresql://127.0.0.1:{self.front.port}/"
               f"{servers.DATABASE}?user={servers.ROLE}&sslmode=disable"
               "&prepareThreshold=0&socketTimeout=8")
        self.client = self.runner.start(
            ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx64m",
             "-XX:-UsePerfData", "-cp", ":".join([*JARS, "bin"]),
             "RolloutClient", url, *map(str, LOADS[self.load])], self.log)
        cleanup.callback(self.client.wait)
        cleanup.callback(self.client.kill)

    def is_ready(self) -> bool:
        if self.client.poll() is not None:
            raise servers.Failure(f"the client ended: {self.log.read_text()}")
        return "ready\n" in self.log.read_text()

    def outcomes(self) -> list[str]:
        if not self.is_ready() or self.old.process.poll() is None:
            raise servers.Failure(f"{self.old.name} did not stop in time")
        self.old.process = None
        return self.log.read_text().partition("ready\n")[2].split("\n")[:-1]


def report(rollouts: list[Rollout]) -> None:
    print("| load | proxy | failed | of which cut off | requests |\n"
          + "|---" * 5 + "|")
    cases: dict[str, Counter[str]] = {}
    for one in rollouts:
        name = f"{one.load} | {one.old.version_text()}"
        cases.setdefault(name, Counter()).update(one.outcomes())
    for name, lines in cases.items():
        total = sum(lines.values())
        cut = sum(n for line, n in lines.items() if line.startswith("cut "))
        print(f"| {name} | {total - lines.pop('ok', 0)} | {cut} | {total} |")
    for name, lines in cases.items():
        for line, count in lines.items():
            print(f"{name}: {count} times {line}")


def measure(pgweir: str, cleanup: ExitStack) -> None:
    folder = tempfile.mkdtemp(prefix="pgweir-bench.", dir=os.environ.get(
        "PGWEIR_BENCH_TMP", "/var/tmp"))
    cleanup.callback(shutil.rmtree, folder, ignore_errors=True)
    runner = servers.Runner(folder)
    if runner.user:
        shutil.chown(folder, runner.user, runner.user)
    runner.run(["mkdir", "bin"])
    shutil.copy(pgweir, f"{folder}/bin/pgweir")
    source = Path(__file__).with_name("RolloutClient.java")
    runner.write(f"{folder}/{source.name}", source.read_text())
    runner.run(["javac", "-d", "bin", source.name])
    cluster = servers.Cluster(runner, bench.first_port(), scale=1, standbys=0)
    cluster.connections = 400
    cases = [(proxy, load) for load in LOADS for proxy in (Pgweir, PgBouncer)]
    rollouts = [Rollout(cluster, proxy, load, cluster.port + 1 + 3 * i)
                for i, (proxy, load) in enumerate(cases * ROUNDS)]
    for peer in (rollouts[1].old, rollouts[1].front):
        if not peer.program():
            raise servers.Failure(f"{peer.package} is not installed")
    bench.refuse_used_ports(range(cluster.port, rollouts[-1].new.port + 1))
    cleanup.callback(cluster.stop)
    cluster.start()
    for one in rollouts:
        one.start_proxies(cleanup)
    for one in rollouts:
        one.start_client(cleanup)
    servers.wait_for("the pools", lambda: all(r.is_ready() for r in rollouts))
    bench.say(f"Taking out the old replicas; {GRACE} s remain")
    for one in rollouts:
        one.front.take_out()
    time.sleep(PRE_STOP)
    for one in rollouts:
        one.old.process.send_signal(one.old.drain_signal)
    time.sleep(GRACE - PRE_STOP)
    report(rollouts)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("pgweir", help="the binary to measure")
    options = parser.parse_args()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, bench.interrupt)
    try:
        with ExitStack() as cleanup:
            measure(options.pgweir, cleanup)
    except (servers.Failure, OSError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")


if __name__ == "__main__":
    main()
