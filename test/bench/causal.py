"""Measures the modes of causal_reads on a primary and two standbys.

The cases and the columns are explained in doc/reference/benchmarks.md.
"""

import argparse
import contextlib
import glob
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from typing import Callable, Collection, Iterator, NamedTuple

import bench
import causal_cases
import peers
import servers
import workloads
from causal_cases import CASES, MODES, PROXY_MODES, Case, Figures, Results

# pg_stat_statements counts at once, unlike the cumulative statistics.
SERVER_SETTINGS = """synchronous_commit = on
shared_preload_libraries = 'pg_stat_statements'
"""
CALLS = ("SELECT coalesce(sum(calls), 0) FROM pg_stat_statements "
         "WHERE query LIKE '{}'")
READS = CALLS.format("SELECT abalance FROM pgbench_accounts%")
WRITES = CALLS.format("UPDATE pgbench_accounts%")
SAMPLES = CALLS.format("%pg_current_wal%")
SERVICE_BACKENDS = ("SELECT pid FROM pg_stat_activity "
                    "WHERE application_name LIKE 'pgweir%'")
OUTSIDE = f"dbname={servers.DATABASE} application_name=outside"
OUTSIDE_BACKEND = "FROM pg_stat_activity WHERE application_name = 'outside'"
FULL_PAGES_ARE_FLUSHED = (
    "SELECT pg_current_wal_insert_lsn() - pg_current_wal_flush_lsn() "
    "< current_setting('wal_block_size')::int")
WARM_UP_READS = 1600


class Counters(NamedTuple):
    time: float
    reads: list[int]  # by node
    writes: int
    samples: int
    service_ns: dict[str, int]  # by process ID


def cpu_ns_by_process(pids: list[str]) -> dict[str, int]:
    found = {}
    for pid in pids:
        with contextlib.suppress(OSError):  # the backend has just exited
            with open(f"/proc/{pid}/schedstat") as file:
                found[pid] = int(file.read().split()[0])
    return found


def figures(latencies_us: list[int], rate: float, before: Counters,
            after: Counters) -> Figures:
    def percentile_ms(percent: int) -> float:
        return latencies_us[(len(latencies_us) - 1) * percent // 100] / 1000

    # The writer runs all the time, but samples are taken only during reads.
    write_seconds = after.time - before.time
    read_seconds = len(latencies_us) / rate
    reads = [new - old for new, old in zip(after.reads, before.reads)]
    service_ns = sum(used - before.service_ns.get(pid, 0)
                     for pid, used in after.service_ns.items())
    return Figures(
        percentile_ms(50), percentile_ms(99), percentile_ms(100), rate,
        tuple(count / max(sum(reads), 1) for count in reads),
        (after.writes - before.writes) / write_seconds,
        (after.samples - before.samples) / read_seconds,
        service_ns / 1e9 / read_seconds)


class CausalBench:
    def __init__(self, options: argparse.Namespace, folder: str) -> None:
        self.options, self.folder = options, folder
        self.runner = servers.Runner(folder)
        port = int(os.environ.get("PGWEIR_BENCH_PORT", "25432"))
        self.cluster = servers.Cluster(self.runner, port, scale=1)
        self.cluster.more_settings = SERVER_SETTINGS + (
            "fsync = on\n" if options.fsync else "")
        self.proxy = peers.PgweirTransaction(
            self.runner, self.cluster, port + 10)
        bench.refuse_used_ports([*self.cluster.ports, self.proxy.port])

    def on_primary(self, *statements: str) -> str:
        return str(self.cluster.sql(self.cluster.port, *statements))

    def write(self, *statements: str) -> None:
        self.cluster.sql(self.cluster.port, *statements,
                         database=servers.DATABASE)

    def client(self, program: str, port: int, *arguments: str) -> list[str]:
        return [f"{self.cluster.bin}/{program}", "-h", "127.0.0.1",
                "-p", str(port), "-U", servers.ROLE, *arguments]

    def run(self) -> Results:
        self.runner.write(f"{self.folder}/select1.sql", "SELECT 1;\n")
        self.runner.write(f"{self.folder}/update.sql",
                          causal_cases.UPDATE_SCRIPT)
        bench.say("Starting a primary and two standbys")
        self.cluster.start()
        self.on_primary("CREATE EXTENSION pg_stat_statements")
        self.write("CREATE TABLE scratch (filler text)")
        results: Results = {}
        for number in range(1, self.options.rounds + 1):
            for name in self.options.cases:
                bench.say(f"round {number}, {name}")
                case = CASES[name]
                modes = [m for m in case.modes if m in self.options.modes]
                # Alternating the order cancels a drift within the rounds.
                for mode in modes if number % 2 else reversed(modes):
                    measured = self.measure(case, mode)
                    results.setdefault((name, mode), []).append(measured)
        return results

    def measure(self, case: Case, mode: str) -> Figures:
        """Each measurement has a new proxy, and no other proxy runs."""
        self.write("TRUNCATE scratch")
        self.cluster.settle()
        port = self.cluster.port
        if mode in PROXY_MODES:
            self.proxy.more_settings = PROXY_MODES[mode]
            self.proxy.start(case.clients)
            port = self.proxy.port
        script = (["-f", "select1.sql"] if mode == causal_cases.ROUND_TRIP
                  else ["-S"])
        pgbench = self.client(
            "pgbench", port, "-n", *script, "-c", str(case.clients),
            "-j", str(min(case.clients, 2)), servers.DATABASE)
        self.runner.run(pgbench + ["-t", str(WARM_UP_READS // case.clients)])
        with self.outside_session(case):
            before = self.counters()
            report = self.runner.run(
                pgbench + ["-T", str(self.options.seconds), "-l"],
                timeout=self.options.seconds + 60).stdout
            after = self.counters()
        self.proxy.stop()
        rate = workloads.parse_report(report)[1]
        return figures(self.take_latencies(), rate, before, after)

    def counters(self) -> Counters:
        standbys = self.cluster.ports[1:]
        reads = [int(self.cluster.sql(port, READS)) for port in standbys]
        own_reads, writes, samples, *pids = self.on_primary(
            READS, WRITES, SAMPLES, SERVICE_BACKENDS).split()
        return Counters(time.monotonic(), [int(own_reads), *reads],
                        int(writes), int(samples), cpu_ns_by_process(pids))

    def take_latencies(self) -> list[int]:
        """Reads and removes pgbench's logs. The result is sorted."""
        latencies: list[int] = []
        for path in glob.glob(f"{self.folder}/pgbench_log.*"):
            with open(path) as file:
                latencies.extend(int(line.split()[2]) for line in file)
            os.remove(path)
        return sorted(latencies)

    @contextlib.contextmanager
    def outside_session(self, case: Case) -> Iterator[None]:
        """Runs the case's writer, connected directly to the primary."""
        if case.commits:
            command = self.client(
                "pgbench", self.cluster.port, "-n", "-f", "update.sql", "-R",
                str(causal_cases.WRITES_PER_SECOND), "-T", "86400", OUTSIDE)
            started = "query LIKE 'UPDATE%'"
        elif case.open_transaction:
            # An asynchronous commit wakes a WAL writer that hibernates.
            self.write("SET synchronous_commit = off",
                       causal_cases.INSERT.format(1))
            command = self.client(
                "psql", self.cluster.port, "-X", "-cBEGIN",
                *(f"-c{sql}" for sql in case.open_transaction), OUTSIDE)
            started = "wait_event = 'PgSleep'"
        else:
            yield
            return
        writer = self.runner.start(command, f"{self.folder}/outside.log")
        try:
            self.await_true(f"SELECT true {OUTSIDE_BACKEND} AND {started}")
            if causal_cases.STAY_OPEN in case.open_transaction:
                self.await_true(FULL_PAGES_ARE_FLUSHED)
            yield
            if writer.poll() is not None:
                raise servers.Failure("the outside writer exited early")
            self.on_primary(
                f"SELECT pg_terminate_backend(pid) {OUTSIDE_BACKEND}")
        finally:
            writer.terminate()
            writer.wait()

    def await_true(self, query: str) -> None:
        servers.wait_for(query, lambda: self.on_primary(query) == "t")

    def stop(self) -> None:
        self.proxy.stop()
        self.cluster.stop()


def list_of(known: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        names = list(dict.fromkeys(text.split(",")))
        for name in names:
            if name not in known:
                raise argparse.ArgumentTypeError(
                    f"'{name}' is not one of {', '.join(known)}")
        return names

    return parse


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("pgweir", help="the binary to measure")
    parser.add_argument("--rounds", type=bench.positive, default=3,
                        help="default: %(default)s")
    parser.add_argument("--seconds", type=bench.positive, default=1,
                        help="of each measurement; default: %(default)s")
    for option, known in (("--cases", list(CASES)), ("--modes", list(MODES))):
        parser.add_argument(option, type=list_of(known), default=known,
                            help="default: " + ",".join(known))
    parser.add_argument("--fsync", action="store_true",
                        help="run the servers with fsync = on")
    return parser.parse_args()


def measure_binary(options: argparse.Namespace) -> Results:
    with tempfile.TemporaryDirectory(
            prefix="pgweir-bench.",
            dir=os.environ.get("PGWEIR_BENCH_TMP", "/var/tmp")) as folder:
        # The servers' user may have no access to the original binary.
        os.mkdir(f"{folder}/bin")
        os.chmod(f"{folder}/bin", 0o755)
        shutil.copy(options.pgweir, f"{folder}/bin/pgweir")
        if os.geteuid() == 0:
            shutil.chown(folder, "postgres", "postgres")
        run = CausalBench(options, folder)
        try:
            return run.run()
        finally:
            run.stop()


def main() -> int:
    options = parse_options()
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, bench.interrupt)
    try:
        print(causal_cases.table(measure_binary(options)))
    except (servers.Failure, subprocess.TimeoutExpired, OSError,
            ValueError) as error:
        bench.say(f"causal.py: {error}")
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
