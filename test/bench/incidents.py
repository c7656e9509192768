"""Puts incidents through pgweir, and through Patroni with HAProxy.

Each incident gets a new cluster of three servers with synchronous replication.
The table shows the longest pause of writes, the acknowledged rows that are
lost, the operator's commands, and the time from the end of the incident until
the cluster is whole. It is whole when clients can write to the only primary,
two standbys stream and replay, and pgweir's failover is armed.
The script needs root, and runs all servers as the user postgres.
"""
import argparse
import glob
import os
import queue
import shutil
import signal
import subprocess
import sys
import tempfile
import textwrap
from concurrent.futures import ThreadPoolExecutor
from typing import Callable

import bench
import servers
from incidents_cases import INCIDENTS, PATIENCE, Result, Trial
from incidents_patroni import PATRONI, Patroni
from incidents_pgweir import Pgweir
from incidents_setup import PORTS, Setup, interrupted, sleep

SETUPS: dict[str, type[Setup]] = {"pgweir": Pgweir, "patroni": Patroni}
STAGGER = 3  # seconds between the first clusters, whose creation needs CPU
COLUMNS: dict[str, Callable[[Result], str]] = {
    "longest pause, s": lambda r: f"{r.pause:.1f}",
    "rows lost": lambda r: "unknown" if r.lost is None else str(r.lost),
    "rows acknowledged": lambda r: str(r.acknowledged),
    "commands": lambda r: str(len(r.commands)) + (
        f" ({', '.join(r.commands)})" if r.commands else ""),
    "whole after, s": lambda r: (
        "never" if r.whole_after is None else f"{r.whole_after:.0f}"),
    "new primary": lambda r: "yes" if r.replaced else "no",
}


def keep_logs(folder: str, target: str) -> None:
    for path in glob.glob("**/*.log", root_dir=folder, recursive=True):
        os.makedirs(target, exist_ok=True)
        shutil.copy(f"{folder}/{path}", f"{target}/{path.replace('/', '-')}")


class Benchmark:
    def __init__(self, options: argparse.Namespace, folder: str) -> None:
        self.options, self.folder = options, folder
        first = int(os.environ.get("PGWEIR_BENCH_PORT", "25432"))
        ports = range(first, first + options.jobs * PORTS)
        bench.refuse_used_ports(ports)
        # The first port of a cluster, and the delay before it is created.
        self.free: queue.Queue[tuple[int, int]] = queue.Queue()
        for job, port in enumerate(ports[::PORTS]):
            self.free.put((port, job * STAGGER))

    def run_trial(self, incident: str, product: str, label: str,
                  port: int) -> Result:
        folder = f"{self.folder}/{label}"
        os.mkdir(folder)
        shutil.chown(folder, "postgres", "postgres")
        setup = SETUPS[product](folder, port,
                                INCIDENTS[incident].stall_timeout)
        trial = Trial(setup)
        try:
            trial.prepare()
            INCIDENTS[incident].action(trial)
            return trial.finish()
        finally:
            trial.load.stopped.set()
            setup.destroy()
            if self.options.logs:
                keep_logs(folder, f"{self.options.logs}/{label}")
            shutil.rmtree(folder, ignore_errors=True)

    def measure(self, incident: str, product: str,
                number: int) -> Result | None:
        label = f"{incident}.{product}.{number}"
        port, delay = self.free.get()
        try:
            sleep(delay)
            result = self.run_trial(incident, product, label, port)
        except (servers.Failure, OSError, subprocess.TimeoutExpired) as error:
            if not interrupted.is_set():
                print(f"{label} failed: {error}", file=sys.stderr)
            return None
        finally:
            self.free.put((port, 0))
        print(f"{label}:", "; ".join(f"{name}: {show(result)}" for name, show
                                     in COLUMNS.items()), file=sys.stderr)
        return result

    def run(self) -> bool:
        """Prints the table. Returns whether every trial has a result."""
        rows: dict[tuple[str, str], list[Result | None]] = {
            (incident, product): []
            for incident in self.options.incidents or INCIDENTS
            for product in SETUPS if self.options.only in (None, product)}
        with ThreadPoolExecutor(self.options.jobs) as pool:
            trials = [(row, pool.submit(self.measure, *row, number + 1))
                      for number in range(self.options.rounds) for row in rows]
            for row, trial in trials:
                rows[row].append(trial.result())
        if interrupted.is_set():
            raise servers.Failure("interrupted")
        print("| incident | product |", " | ".join(COLUMNS), "|")
        print("|---" * (2 + len(COLUMNS)) + "|")
        for row, results in rows.items():
            cells = [" / ".join(show(r) if r else "failed" for r in results)
                     for show in COLUMNS.values()]
            print("|", " | ".join([*row, *cells]), "|")
        print(f"\nThe operator waits {PATIENCE} s before a restart or a"
              " rebuild. The time until the cluster is whole includes that.")
        return all(all(results) for results in rows.values())


def print_versions() -> None:
    for program, option in (
            (Pgweir.binary, "--version"), (PATRONI, "--version"),
            (f"{servers.find_bin()}/postgres", "--version"),
            ("/usr/sbin/haproxy", "-v"), ("etcd", "--version")):
        done = subprocess.run([program, option], capture_output=True,
                              text=True)
        print(done.stdout.partition("\n")[0])
    print(flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="bench --incidents", description=__doc__, allow_abbrev=False,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="incidents:\n" + "\n".join(
            textwrap.fill(f"  {name:17}{incident.description}", 79,
                          subsequent_indent=" " * 19)
            for name, incident in INCIDENTS.items()))
    parser.add_argument("incidents", nargs="*", help="default: all")
    parser.add_argument("--binary", metavar="PATH",
                        default=f"{bench.ROOT}/build/release/pgweir",
                        help="measure this pgweir, and build nothing")
    parser.add_argument("--only", choices=SETUPS, help="measure one product")
    parser.add_argument("--rounds", type=bench.positive, default=1,
                        help="the table shows each round; default: 1")
    parser.add_argument("--jobs", type=bench.positive, default=6,
                        help=f"clusters at a time, each on {PORTS} ports from"
                        " PGWEIR_BENCH_PORT on; default: 6")
    parser.add_argument("--logs", metavar="FOLDER", help="keep the logs here")
    options = parser.parse_args()
    for name in set(options.incidents) - set(INCIDENTS):
        parser.error(f"no incident '{name}': there are {', '.join(INCIDENTS)}")
    if os.geteuid() != 0:
        parser.error("running the servers as postgres needs root")
    return options


def main() -> None:
    options = parse_options()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: interrupted.set())
    folder = tempfile.mkdtemp(
        prefix="pgweir-bench.",
        dir=os.environ.get("PGWEIR_BENCH_TMP", "/var/tmp"))
    try:
        shutil.chown(folder, "postgres", "postgres")
        Pgweir.binary = shutil.copy(options.binary, f"{folder}/pgweir")
        os.chmod(Pgweir.binary, 0o755)
        print_versions()
        sys.exit(0 if Benchmark(options, folder).run() else 1)
    except (servers.Failure, OSError) as error:
        sys.exit(f"bench: {error}")
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
