"""How much work a cluster does when its servers are the bottleneck.

A CPU quota on each server's client backends imitates separate machines. WAL
senders and replay are outside the quota. It needs root and the cpu cgroup.
For throughput, the proxies take short turns: see turns.py.
"""
import argparse
import contextlib
import os
import re
import shutil
import signal
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import bench
import peers
import servers
import turns

CORES = 0.75  # of all servers together
WARM_UP = 3  # seconds of each run that are not counted
READ = ("\\set a random(1, 95000)\nSELECT sum(abalance) FROM pgbench_accounts"
        " WHERE aid BETWEEN :a AND :a + 2000;\n")
WRITE = ("\\set a random(1, 100000)\n"
         "UPDATE pgbench_accounts SET abalance = abalance + 1"
         " WHERE aid = :a;\n")
AUDIT = "INSERT INTO pgbench_history (aid, delta) VALUES (1, 1);\n"
SCRIPTS = {"read": READ, "write": WRITE, "audit": AUDIT,
           "block": f"BEGIN;\n{READ * 3}COMMIT;\n",
           "order": f"BEGIN;\n{READ * 10}{WRITE}{AUDIT * 2}COMMIT;\n"}


@dataclass
class Case:
    mix: str
    lag_ms: int = 0
    load: float = 0  # offered, in units of one server's rate; 0: no limit
    last_speed: float = 1  # of the last standby, from the warm-up on


CASES = {
    "reads": Case("read"),
    "mixed": Case("read@9 write@1"),
    "mixed-20ms": Case("read@9 write@1", 20),
    "other-table-20ms": Case("read@9 audit@1", 20),
    "blocks-5ms": Case("block@3 write@1", 5),
    "read-then-write-8ms": Case("order", 8),
    "light-20ms": Case("read@9 write@1", 20, load=0.3),
    "busy-20ms": Case("read@9 write@1", 20, load=2),
    "slow-standby": Case("read", load=1.2, last_speed=0.1),
}


class Quota:
    """The cgroup of one server. Its future processes share `cores`."""

    def __init__(self, name, postmaster, cores):
        version_1 = Path("/sys/fs/cgroup/cpu")
        root = version_1 if version_1.exists() else version_1.parent
        self.folder, self.cores = root / name, cores
        self.folder.mkdir()
        (self.folder / "cgroup.procs").write_text(postmaster)

    def set_speed(self, speed):
        share = self.cores * speed
        quota = max(round(8000 * share), 1000)  # the kernel's minimum, in us
        self.period = period = round(quota / share)
        if (self.folder / "cpu.max").exists():
            (self.folder / "cpu.max").write_text(f"{quota} {period}")
        else:
            (self.folder / "cpu.cfs_period_us").write_text(str(period))
            (self.folder / "cpu.cfs_quota_us").write_text(str(quota))

    def throttled_seconds(self):
        """The length of all periods in which it has used up its quota."""
        text = (self.folder / "cpu.stat").read_text()
        periods = re.search(r"nr_throttled (\d+)", text)[1]
        return int(periods) * self.period / 1e6

    def remove(self):
        processes = self.folder / "cgroup.procs"
        servers.wait_for("a server to exit", lambda: not processes.read_text())
        self.folder.rmdir()


class ScaleOut:
    def __init__(self, options, folder):
        self.options, self.quotas = options, []
        self.proxy_count = 0
        self.runner = servers.Runner(folder)
        self.port = int(os.environ.get("PGWEIR_BENCH_PORT", "25432"))
        bench.refuse_used_ports(range(self.port, self.port + 60))
        self.cluster = servers.Cluster(self.runner, self.port, 1,
                                       options.standbys)
        self.cluster.more_settings = (
            "shared_preload_libraries = pg_stat_statements\n"
            "synchronous_commit = on\nhot_standby_feedback = on\n"
            "max_parallel_workers_per_gather = 0\n")

    def start(self):
        cluster = self.cluster
        for name, text in SCRIPTS.items():
            self.runner.write(f"{self.runner.folder}/{name}", text)
        cluster.start()
        cluster.sql(self.port, "CREATE EXTENSION pg_stat_statements")
        cluster.settle()
        for node in range(len(cluster.ports)):
            pid = Path(cluster.node(node), "postmaster.pid").read_text()
            self.quotas.append(Quota(f"pgweir-bench.{os.getpid()}.{node}",
                                     pid.split()[0],
                                     CORES / len(cluster.ports)))
            self.quotas[-1].set_speed(1)

    def stop(self):
        self.cluster.stop()
        for quota in self.quotas:
            quota.remove()

    def proxies(self, kind, count=1, settings=""):
        first, self.proxy_count = self.proxy_count, self.proxy_count + count
        made = [kind(self.runner, self.cluster, self.port + 10 + 2 * number)
                for number in range(first, self.proxy_count)]
        for proxy in made:
            proxy.folder += str(proxy.port)
            proxy.more_settings = settings
        return made

    def everywhere(self, *statements):
        return [self.cluster.sql(port, *statements)
                for port in self.cluster.ports]

    def command(self, proxy, clients, case, *arguments):
        return [
            f"{self.cluster.bin}/pgbench", "-n", f"-c{clients}", "-h127.0.0.1",
            f"-p{proxy.port}", f"-U{servers.ROLE}", *arguments,
            *(f"-f{script}" for script in case.mix.split()), servers.DATABASE]

    def pgbench(self, *arguments):
        self.runner.run(self.command(*arguments),
                        timeout=self.options.seconds + 300)

    def start_load(self, stack, proxies, case):
        clients = self.options.clients // len(proxies)
        rival = turns.Rival([], Path(self.runner.folder,
                                     f"turns{proxies[0].port}"))
        for proxy in proxies:
            load = self.runner.start(
                self.command(proxy, clients, case, "-T3600", "-l",
                             f"--log-prefix={rival.log_prefix}"),
                f"{self.runner.folder}/pgbench.log")
            stack.callback(load.wait)
            stack.callback(load.kill)
            rival.loads.append(load)
        return rival

    def idle_share(self, seconds=3):
        """The part of the quotas that the running proxies' checks take."""
        before = self.cluster.cpu_ns()
        time.sleep(seconds)
        return (self.cluster.cpu_ns() - before) / 1e9 / seconds / CORES

    def compare_throughput(self, rivals, name):
        options, case = self.options, CASES[name]
        per_round = round(options.seconds / turns.COUNTED)
        with contextlib.ExitStack() as stack:
            for proxies in rivals.values():
                for proxy in proxies:
                    proxy.start(options.clients // len(proxies))
                    stack.callback(proxy.stop)
            # Each rival must pay only for its own checks. Pgpool-II is first.
            checks = self.idle_share() / (len(rivals) - 1)
            running = [self.start_load(stack, proxies, case)
                       for proxies in rivals.values()]
            time.sleep(WARM_UP)
            turns.alternate(running, self.quotas, options.rounds * per_round)
            if any(load.poll() is not None
                   for rival in running for load in rival.loads):
                raise servers.Failure(f"the clients of {name} have failed")
        rates = []
        for place, rival in enumerate(running):
            others = len(running) - 1 - (place > 0)
            counts = rival.counts()
            rates.append([
                statistics.mean(counts[first:first + per_round])
                / turns.COUNTED / (1 - others * checks)
                for first in range(0, len(counts), per_round)])
        for label, rival, own in zip(rivals, running, rates):
            ratios = [rate / base for rate, base in zip(own, rates[0])]
            print(f"| {name} | {label} | {sum(own) / sum(rates[0]):.2f} | "
                  f"{min(ratios):.2f} to {max(ratios):.2f} | "
                  f"{statistics.mean(own):.0f} |",
                  "/".join(f"{n:.0f}" for n in rival.busy_percent()),
                  f"| {100 * checks * (label != 'Pgpool-II'):.1f} |",
                  flush=True)

    def apply_load(self, proxies, case, offered):
        """Returns the time at which the warm-up ended."""
        clients = self.options.clients // len(proxies)
        for proxy in proxies:
            proxy.start(clients)
            self.pgbench(proxy, clients, case, "-t3")
        self.everywhere("SELECT pg_stat_statements_reset()")
        rate = [f"-R{offered / len(proxies)}"] if offered else []
        began = time.time()
        with ThreadPoolExecutor(len(proxies)) as pool:
            runs = [pool.submit(self.pgbench, proxy, clients, case, *rate,
                                f"-T{WARM_UP + self.options.seconds}", "-l")
                    for proxy in proxies]
            time.sleep(WARM_UP - 1)
            self.quotas[-1].set_speed(case.last_speed)
            for run in runs:
                run.result()
        return began + WARM_UP

    def measure(self, proxies, case, offered=0):
        """Transactions a second, p50 and p99 in ms, % of reads by node."""
        try:
            start = self.apply_load(proxies, case, offered)
        finally:
            self.quotas[-1].set_speed(1)
            for proxy in proxies:
                proxy.stop()
        finished, times = 0, []
        for log in Path(self.runner.folder).glob("pgbench_log.*"):
            for fields in map(str.split, log.read_text().splitlines()):
                end = int(fields[4]) + int(fields[5]) / 1e6 - start
                if end > 0:
                    times.append(int(fields[2]) / 1000)
                    finished += end <= self.options.seconds
            log.unlink()
        reads = [int(count) for count in self.everywhere(
            "SELECT coalesce(sum(calls), 0) FROM pg_stat_statements"
            " WHERE query ^@ 'SELECT sum'")]
        percentiles = statistics.quantiles(times, n=100)
        return [finished / self.options.seconds, percentiles[49],
                percentiles[98], *(100 * n / sum(reads) for n in reads)]

    def run(self):
        options = self.options
        rivals = {"Pgpool-II": self.proxies(peers.Pgpool)}
        for settings in options.settings or [""]:
            for label, kind in peers.builds().items():
                rivals[f"{label} {settings}".strip()] = self.proxies(
                    kind, options.proxies,
                    "causal_reads = global\n" + settings.replace(";", "\n"))
        names = options.cases or CASES
        if unlimited := [name for name in names if not CASES[name].load]:
            print("| case | proxy | ratio | range of the rounds | a second "
                  "| busy by node, % | checks, % of the quotas |\n"
                  + "|---" * 7 + "|")
        for name in unlimited:
            self.set_lag(CASES[name])
            self.compare_throughput(rivals, name)
        if limited := [name for name in names if CASES[name].load]:
            self.compare_latency(rivals, limited)

    def set_lag(self, case):
        self.everywhere(
            f"ALTER SYSTEM SET recovery_min_apply_delay = {case.lag_ms}",
            "SELECT pg_reload_conf()")

    def compare_latency(self, rivals, names):
        one_server = self.measure(self.proxies(peers.PgBouncerTransaction),
                                  CASES["reads"])[0]
        print(f"\nOne server answers {one_server:.0f} reads a second.\n\n"
              "| case | proxy | served | a second | p50, ms | p99, ms "
              "| reads by node, % |\n" + "|---" * 7 + "|")
        for name in names:
            case, offered = CASES[name], CASES[name].load * one_server
            self.set_lag(case)
            rounds = [[self.measure(proxies, case, offered)
                       for proxies in rivals.values()]
                      for _ in range(self.options.rounds)]
            for place, rival in enumerate(rivals):
                rate, p50, p99, *shares = map(
                    statistics.median, zip(*(one[place] for one in rounds)))
                print(f"| {name} | {rival} | {rate / offered:.2f} | "
                      f"{rate:.0f} | {p50:.1f} | {p99:.1f} |",
                      "/".join(f"{n:.0f}" for n in shares), "|", flush=True)


def parse_options():
    parser = argparse.ArgumentParser(prog="bench --scale-out",
                                     description=__doc__)
    parser.add_argument("cases", nargs="*", help=" ".join(CASES))
    parser.add_argument("--rounds", type=bench.positive, default=3)
    parser.add_argument("--seconds", type=bench.positive, default=5)
    parser.add_argument("--clients", type=bench.positive, default=48)
    parser.add_argument("--standbys", type=int, choices=range(1, 9), default=2)
    parser.add_argument("--proxies", type=int, choices=range(1, 5), default=1)
    parser.add_argument("--settings", action="append", metavar="NAME=VALUE;..",
                        help="of pgweir; repeat it to compare several")
    options = parser.parse_args()
    for name in set(options.cases) - set(CASES):
        parser.error(f"no case '{name}': there are {', '.join(CASES)}")
    if os.geteuid() != 0:
        parser.error("the CPU quotas need root")
    return options


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder, run = bench.make_folder(), None
    try:
        run = ScaleOut(options, folder)
        run.start()
        run.run()
    except (servers.Failure, OSError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")
    finally:
        if run:
            run.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
