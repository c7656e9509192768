"""What read/write splitting costs a short request, and what it saves.

trips    One client repeats a request, with every server 10 ms away. The
         figure is its mean time in round trips.
relief   16 clients send 1,000 statements a second. The figure is the CPU time
         of the primary, as a ratio to that behind PgBouncer.
gain     The same load. max_saving_pct of SHOW GAIN under route = primary,
         beside the percentage of the primary's CPU time that the split saves.

The primary has weight 0, and another client inserts 20 rows a second into an
unrelated table.
"""
import argparse
import asyncio
import contextlib
import copy
import re
import shutil
import signal
import statistics
import sys
import threading
import time
from functools import partial
from pathlib import Path

import bench
import peers
import process_tree
import servers

ONE_WAY = 0.005  # seconds
READ = "SELECT abalance FROM pgbench_accounts WHERE aid = :id;\n"
WRITE = "UPDATE pgbench_accounts SET abalance = 1 WHERE aid = :id;\n"
OTHER_WRITE = "INSERT INTO pgbench_history (aid) VALUES (:id);\n"
TENANT = "SELECT set_config('app.tenant', :id::text, true);\n"
REQUESTS = {
    "read": READ,
    "write-then-read": WRITE + READ,
    "page": READ * 19 + WRITE,
    "transaction-1-read": f"BEGIN;\n{READ}COMMIT;\n",
    "transaction-5-reads": f"BEGIN;\n{READ * 5}COMMIT;\n",
    "read-only-5-reads": f"BEGIN READ ONLY;\n{READ * 5}COMMIT;\n",
    "tenant-transaction": f"BEGIN;\n{TENANT}{READ * 2}COMMIT;\n",
    "transaction-read-write": f"BEGIN;\n{READ}{WRITE}COMMIT;\n",
}


class SlowEnd(asyncio.Protocol):
    """One socket of a forwarded connection. Its peer gets its data late."""

    def __init__(self, peer=None, server_port=None):
        self.peer, self.server_port = peer, server_port
        self.transport = self.connecting = None

    def connection_made(self, transport):
        self.transport = transport
        if self.peer is None:
            transport.pause_reading()
            self.connecting = asyncio.ensure_future(self.connect())

    async def connect(self):
        try:
            _, self.peer = await asyncio.get_running_loop().create_connection(
                partial(SlowEnd, self), "127.0.0.1", self.server_port)
        except OSError:
            self.transport.close()
        else:
            self.transport.resume_reading()

    def data_received(self, data):
        asyncio.get_running_loop().call_later(
            ONE_WAY, self.peer.transport.write, data)

    def connection_lost(self, _):
        if self.peer is not None:
            asyncio.get_running_loop().call_later(
                ONE_WAY, self.peer.transport.close)


def move_away(cluster, first_port):
    """Returns the cluster as seen through ports that delay all data."""
    distant = copy.copy(cluster)
    distant.port = first_port
    distant.ports = list(range(first_port, first_port + len(cluster.ports)))
    loop = asyncio.new_event_loop()
    for near, far in zip(cluster.ports, distant.ports, strict=True):
        loop.run_until_complete(loop.create_server(
            partial(SlowEnd, server_port=near), "127.0.0.1", far))
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return distant


class SplitCosts:
    def __init__(self, options, folder):
        self.options, self.runner = options, servers.Runner(folder)
        self.port = bench.first_port()
        bench.refuse_used_ports(range(self.port, self.port + 26))
        self.cluster = servers.Cluster(self.runner, self.port, 1)
        self.cluster.more_settings = "synchronous_commit = on\n"
        for name, text in (REQUESTS | {"other": OTHER_WRITE}).items():
            self.runner.write(f"{folder}/{name}",
                              "\\set id random(1, 100000)\n" + text)

    def pgbench(self, port, request, *arguments):
        return [f"{self.cluster.bin}/pgbench", "-n", "-Mextended",
                "-h127.0.0.1", f"-p{port}", f"-U{servers.ROLE}",
                f"-f{request}", *arguments, servers.DATABASE]

    @contextlib.contextmanager
    def in_background(self, port, request, *arguments):
        load = self.runner.start(
            self.pgbench(port, request, "-T3600", *arguments),
            f"{self.runner.folder}/pgbench.log")
        try:
            yield
            if load.poll() is not None:
                raise servers.Failure(f"the clients of {request} have failed")
        finally:
            load.kill()
            load.wait()

    def latency(self, port, request):
        self.runner.run(self.pgbench(port, request, "-c8", "-T1"))
        report = self.runner.run(self.pgbench(
            port, request, f"-T{self.options.seconds}")).stdout
        return float(re.search(r"latency average = ([\d.]+)", report)[1])

    def primary_time(self, port, request):
        pid_file = Path(self.cluster.node(0), "postmaster.pid")
        postmaster = int(pid_file.read_text().split()[0])
        rate = 1000 / REQUESTS[request].count(";")
        with self.in_background(port, request, "-c16", f"-R{rate}"):
            time.sleep(1.5)  # pools and caches fill
            before = process_tree.cpu_ns(postmaster)
            time.sleep(self.options.seconds)
            return process_tree.cpu_ns(postmaster) - before

    def measure(self, proxy, figure):
        proxy.start(16)
        try:
            with self.in_background(proxy.port, "other", "-R20"):
                return {request: figure(proxy.port, request)
                        for request in self.options.requests or REQUESTS}
        finally:
            proxy.stop()

    def bound_and_time(self, port, request):
        console = partial(self.cluster.sql, port, database="pgweir")
        console("RESET STATEMENTS")
        cpu = self.primary_time(port, request)
        rows = [row.split("|") for row in console("SHOW GAIN").splitlines()]
        return next(float(row[-1]) for row in rows
                    if row[0] == servers.DATABASE), cpu

    def compare_gain(self):
        def measure(route):
            proxy = peers.PgweirTransaction(self.runner, self.cluster,
                                            self.port + 12)
            proxy.more_settings = (
                f"primary_weight = 0\ncausal_reads = global\nroute = {route}\n"
                f"admin_users = '{servers.ROLE}'\n")
            return self.measure(proxy, self.bound_and_time)

        rounds = [(measure("primary"), measure("split"))
                  for _ in range(self.options.rounds)]
        print("| request | max_saving_pct | saved, % |\n|---|---:|---:|")
        for request in rounds[0][0]:
            bound = statistics.median(old[request][0] for old, _ in rounds)
            saved = statistics.median(
                100 - 100 * new[request][1] / old[request][1]
                for old, new in rounds)
            print(f"| {request} | {bound:.0f} | {saved:.0f} |")

    def run(self):
        self.cluster.start()
        if self.options.kind == "gain":
            return self.compare_gain()
        cluster, figure, round_trip = self.cluster, self.primary_time, None
        if self.options.kind == "trips":
            cluster, figure = move_away(cluster, self.port + 5), self.latency
            round_trip = self.latency(cluster.port, "read")
        proxies = {"PgBouncer": peers.PgBouncerTransaction(
            self.runner, cluster, self.port + 10)}
        for mode in ("global", "strict"):
            for label, kind in peers.builds().items():
                proxy = kind(self.runner, cluster, self.port + 12)
                proxy.more_settings = (
                    f"primary_weight = 0\ncausal_reads = {mode}\n")
                proxies[f"{label} {mode}"] = proxy
        rounds = [{name: self.measure(proxy, figure)
                   for name, proxy in proxies.items()}
                  for _ in range(self.options.rounds)]
        print("| request |", " | ".join(proxies), "|")
        print("|---|" + "---:|" * len(proxies))
        for request in rounds[0]["PgBouncer"]:
            medians = [statistics.median(
                one[name][request] / (round_trip or one["PgBouncer"][request])
                for one in rounds) for name in proxies]
            print(f"| {request} |", *(f"{m:.2f} |" for m in medians))


def parse_options():
    parser = argparse.ArgumentParser(
        prog="bench --costs", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kind", choices=["trips", "relief", "gain"])
    parser.add_argument("requests", nargs="*", help=" ".join(REQUESTS))
    parser.add_argument("--rounds", type=bench.positive, default=3)
    parser.add_argument("--seconds", type=bench.positive, default=2)
    options = parser.parse_args()
    for name in set(options.requests) - set(REQUESTS):
        parser.error(f"no request '{name}': there are {', '.join(REQUESTS)}")
    return options


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder, run = bench.make_folder(), None
    try:
        run = SplitCosts(options, folder)
        run.run()
    except (servers.Failure, OSError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")
    finally:
        if run:
            run.cluster.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
