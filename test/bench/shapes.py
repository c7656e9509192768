"""Finds the shapes of request on which pgweir is slower than PgBouncer.

Eight clients repeat one shape. The figures are medians of the rounds:
throughput and proxy CPU as ratios to PgBouncer, and the server logins in one
round, of which a warm pool needs none.
"""
import argparse
import random
import resource
import shutil
import signal
import statistics
import sys
import time
from collections.abc import Callable
from contextlib import closing
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import bench
import peers
import servers
import workloads
from wire_load import Load, Step, Workers, bound, message, query

CLIENTS = 8
KEY = "\\set a random(1, 70000)\n"
POINT = "SELECT abalance FROM pgbench_accounts WHERE aid = :a;\n"
TENANTS = [f"tenant{number}" for number in range(2000)]
SCHEMA = (
    "CREATE UNLOGGED TABLE sink (id int, body text)",
    "CREATE FUNCTION balance_of(k int) RETURNS int LANGUAGE plpgsql STABLE AS"
    " $$BEGIN RETURN (SELECT abalance FROM pgbench_accounts WHERE aid = k);"
    " END$$",
    "CREATE FUNCTION count_of(t text) RETURNS bigint LANGUAGE plpgsql AS"
    " $$DECLARE n bigint; BEGIN"
    " EXECUTE format('SELECT count(*) FROM %I', t) INTO n; RETURN n; END$$",
)


@dataclass(frozen=True)
class Script:
    """A load for pgbench."""
    protocol: str
    text: str


def rows(count: int, protocol: str = "simple") -> Script:
    return Script(protocol, "SELECT * FROM pgbench_accounts"
                  f" WHERE aid BETWEEN :a AND :a + {count};\n")


def in_list(count: int) -> Script:
    values = ", ".join(map(str, range(2, count)))
    return Script("simple", "SELECT count(*) FROM pgbench_branches"
                  f" WHERE bid IN (:a, {values});\n")


def insert(count: int) -> Script:
    row = ", (7, 'the text of one row of a bulk insert')"
    return Script("simple",
                  f"INSERT INTO sink VALUES (:a, 'first'){row * count};\n")


def transaction(protocol: str, *statements: str) -> Script:
    return Script(protocol, f"BEGIN;\n{''.join(statements)}COMMIT;\n")


def copy_in(count: int) -> Load:
    data = message(b"d", b"7\tthe text of one row of a bulk load\n" * 200)
    return Load([[Step(query("COPY sink FROM STDIN"), b"\0\2\0\0\0\0"),
                  Step(data * (count // 200) + message(b"c"))]])


def varying_inserts() -> Load:
    """Too many different statements of about 15 kB for any cache."""
    choose = random.Random(1).choice
    values = ("NULL", "'the text of a row'", "'a text'::text")
    return Load([[Step(query("INSERT INTO sink VALUES " + ", ".join(
        f"({row}, {choose(values)})" for row in range(600))))]
        for _ in range(2000)])


def failing(sql: str) -> Load:
    return Load([[Step(query(sql.format(key)), fails=True)]
                 for key in range(1, 1000)])


def tenants(reconnects: bool) -> Load:
    return Load([[Step(query(POINT.replace(":a", str(key))))]
                 for key in range(1, 1000)], TENANTS, reconnects)


SHAPES: dict[str, Script | Load] = {
    "result-2kB": rows(20),
    "result-20kB": rows(200),
    "result-200kB": rows(2000, "extended"),
    "result-2MB": rows(20000),
    "tls-result-200kB": rows(2000),
    "value-50kB": Script("prepared", "SELECT repeat('x', 50000 + :a % 100)"
                         " FROM pgbench_branches;\n"),
    "bound-1MB": Load([[Step(bound("SELECT octet_length($1::text)",
                                   b"x" * 1_000_000))]]),
    "copy-in": copy_in(5000),
    "copy-out": Load([[Step(query("COPY (SELECT * FROM pgbench_accounts"
                                  " WHERE aid <= 2000) TO STDOUT"))]]),
    "in-list-1000": in_list(1000),
    "in-list-20000": in_list(20000),
    "insert-500-rows": insert(500),
    "insert-5000-rows": insert(5000),
    "insert-varying-nulls": varying_inserts(),
    "new-shape-each-time": Script("simple", "SELECT abalance AS column_:a"
                                  " FROM pgbench_accounts WHERE aid = :a;\n"),
    "pipeline-20": Script("prepared",
                          f"\\startpipeline\n{POINT * 20}\\endpipeline\n"),
    "local-tenant": transaction(
        "extended", "SELECT set_config('app.tenant', :a, true);\n", POINT),
    "savepoint": transaction(
        "simple", "SAVEPOINT s_:a;\n", POINT, "RELEASE s_:a;\n"),
    "function": Script("prepared", "SELECT balance_of(:a);\n"),
    "dynamic-function": Script("prepared",
                               "SELECT count_of('pgbench_branches');\n"),
    "do-block": Script("simple", "DO $$BEGIN PERFORM 1; END$$;\n"),
    "temp-on-commit": transaction(
        "simple", "CREATE TEMP TABLE t (i int) ON COMMIT DROP;\n",
        "INSERT INTO t VALUES (1);\n"),
    "transaction-lock": transaction(
        "extended", "SELECT pg_advisory_xact_lock(:a);\n", POINT),
    "duplicate-key": failing("INSERT INTO pgbench_accounts (aid) VALUES ({})"),
    "failing-read": failing(
        "SELECT 1 / abalance FROM pgbench_accounts WHERE aid = {}"),
    "missing-table": failing("SELECT * FROM missing WHERE id = {}"),
    "syntax-error": failing("SELECT FROM pgbench_accounts WHERE aid = = {}"),
    "pools-2000": tenants(reconnects=False),
    "pools-2000-connect": tenants(reconnects=True),
}


class OneNode(peers.PgweirTransaction):
    name, node_count = "pgweir-one-node", 1


class PreviousOneNode(peers.PgweirPrevious):
    node_count = 1


class Cluster(servers.Cluster):
    connections = 2 * len(TENANTS) + 200
    more_settings = "log_connections = on\nlog_min_messages = log\n"

    def logins(self) -> int:
        line = (f"connection authorized: user={servers.ROLE}"
                f" database={servers.DATABASE}").encode()
        return sum(log.read_bytes().count(line)
                   for log in Path(self.runner.folder).glob("node*.log"))


class Shapes:
    def __init__(self, options: argparse.Namespace, folder: str) -> None:
        self.options = options
        self.runner = servers.Runner(folder)
        port = bench.first_port()
        bench.refuse_used_ports(range(port, port + 18))
        self.cluster = Cluster(self.runner, port, scale=1)
        kinds = [peers.PgBouncerTransaction, OneNode]
        if peers.PgweirPrevious.source:
            kinds.append(PreviousOneNode)
        if options.split:
            kinds.append(peers.PgweirTransaction)
        self.peers = [kind(self.runner, self.cluster, port + 10 + 2 * index)
                      for index, kind in enumerate(kinds)]

    def start(self) -> None:
        self.cluster.start()
        self.cluster.sql(self.cluster.port, *SCHEMA, database=servers.DATABASE)

    def stop(self) -> None:
        for peer in self.peers:
            peer.stop()
        self.cluster.stop()

    def run_script(self, shape: Script, peer: peers.Peer, seconds: int) -> int:
        script = f"{self.runner.folder}/script"
        self.runner.write(script, KEY + shape.text)
        report = self.runner.run([
            f"{self.cluster.bin}/pgbench", "-n", f"-c{CLIENTS}", f"-f{script}",
            f"-M{shape.protocol}", f"-T{seconds}" if seconds else "-t20",
            "-h127.0.0.1", f"-p{peer.port}", f"-U{servers.ROLE}",
            servers.DATABASE]).stdout
        return int(workloads.parse_report(report)[0])

    def measure(self, shape: Script | Load,
                peer: peers.Peer) -> tuple[float, float, int]:
        """Requests a second, the proxy's CPU time for each, and logins."""
        if isinstance(shape, Script):
            return self.timed(peer, lambda seconds: self.run_script(
                shape, peer, seconds))
        with closing(Workers(shape, peer.port, peer.login == "tls",
                             CLIENTS)) as workers:
            return self.timed(peer, lambda seconds: workers.run(seconds or .3))

    def timed(self, peer: peers.Peer,
              run: Callable[[int], int]) -> tuple[float, float, int]:
        """`run` takes seconds and returns the number of requests. With 0 it
        only warms the pool."""
        run(0)
        logins, cpu = self.cluster.logins(), peer.cpu_ns()
        began = time.monotonic()
        count = run(self.options.seconds)
        rate = count / (time.monotonic() - began)
        return (rate, (peer.cpu_ns() - cpu) / count,
                self.cluster.logins() - logins)

    def compare(self, name: str, peer: peers.Peer) -> str:
        """One line of the table."""
        shape, pair = SHAPES[name], (self.peers[0], peer)
        self.cluster.sql(self.cluster.port, "TRUNCATE sink",
                         database=servers.DATABASE)
        has_tenants = isinstance(shape, Load) and shape.databases is TENANTS
        try:
            for one in pair:
                one.aliases = TENANTS if has_tenants else ()
                one.max_clients = 2 * len(TENANTS)
                one.start(CLIENTS, "tls" if name[:4] == "tls-" else "trust")
            rounds = [[self.measure(shape, one) for one in pair]
                      for _ in range(self.options.rounds)]
        finally:
            for one in pair:
                one.stop()
        rate, cpu = (statistics.median(own[k] / base[k]
                                       for base, own in rounds)
                     for k in (0, 1))
        logins = statistics.median(own[2] for _, own in rounds)
        return (f"| {name} | {peer.name} | {rate:.2f} | {cpu:.2f} |"
                f" {logins:.0f} |")

    def run(self) -> None:
        base = self.peers[0]
        print(f"Ratios to {base.version_text()}.\n\n| shape | proxy |"
              " throughput | CPU | server logins |\n" + "|---" * 5 + "|")
        for name in self.options.shapes or SHAPES:
            shape = SHAPES[name]
            lack = isinstance(shape, Script) and base.lacks(shape.protocol)
            if lack:
                bench.say(f"{name} is left out: {lack}")
                continue
            for peer in self.peers[1:]:
                print(self.compare(name, peer), flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench --shapes",
                                     description=__doc__)
    parser.add_argument("shapes", nargs="*", help=" ".join(SHAPES))
    parser.add_argument("--rounds", type=bench.positive, default=3)
    parser.add_argument("--seconds", type=bench.positive, default=2)
    parser.add_argument("--split", action="store_true",
                        help="also measure pgweir with two standbys")
    options = parser.parse_args()
    for name in set(options.shapes) - set(SHAPES):
        parser.error(f"no shape '{name}': there are {', '.join(SHAPES)}")
    return options


def run_all(make: Callable[[str], Shapes]) -> None:
    """`make` takes the folder for the servers and the proxies."""
    signal.signal(signal.SIGTERM, bench.interrupt)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    folder, run = bench.make_folder(), None
    try:
        run = make(folder)
        run.start()
        run.run()
    except (servers.Failure, OSError, ValueError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")
    finally:
        if run:
            run.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    run_all(partial(Shapes, parse_options()))
