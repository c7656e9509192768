#!/usr/bin/python3 -B
"""Counts pgweir's own statements while different drivers share one pool.

Each driver logs in with its own defaults, and the servers' logs give the
counts. Clients that take turns need only one connection, whose settings must
then change for each. --check keeps a connection for each client open, and
fails if a plain request causes any statement. The periodic check of the
catalog is not one, as long as it keeps to its period.
"""
import argparse
import os
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from drivers import DRIVERS
from files import FILES
from machine import PASSWORD, ROOT, Machine, wait_for
from proxies import install, start_proxies
from servers import DATABASE, Cluster

READ = "SELECT id FROM items WHERE id = $1"
WRITE = "UPDATE items SET id = id WHERE id = $1"
ROUNDS = 20
CATALOG_CHECK_PERIOD = 2  # seconds


def transaction(*statements, mode=""):
    def run(client):
        client.begin(mode)
        for sql in statements:
            client.query(sql, 1)
        client.commit()
    return run


PLAIN = {
    "a read": lambda client: client.query(READ, 1),
    "a prepared read": lambda client: client.prepared(READ, 1),
    "a write": lambda client: client.query(WRITE, 1),
}
# Each with the number of statements that the client sends.
TRANSACTIONS = {
    "a transaction that writes": (transaction(WRITE), 3),
    "a transaction with a read": (transaction(READ), 3),
    "the same with a write after it": (transaction(READ, WRITE), 4),
    "a READ ONLY transaction": (transaction(READ, mode="READ ONLY"), 3),
}


def run_rounds(cluster, clients, request, at_once):
    """Returns the statements that the pooled connections have run."""
    began = time.time() + 0.002
    time.sleep(0.004)  # the log has milliseconds
    with ThreadPoolExecutor(len(clients) if at_once else 1) as pool:
        for _ in range(ROUNDS):
            list(pool.map(request, clients))
    marker = f"SELECT {time.time_ns()}"
    for server in cluster.servers:
        server.sql(marker, DATABASE)
        wait_for("the log", lambda: any(
            one.sql == marker for one in server.statements(began)))
    return [one.sql for server in cluster.servers
            for one in server.statements(began)
            if one.client not in ("matrix", "pgweir service")]


def periodic_statements(cluster, statements, seconds):
    """Counts those of the catalog checks that were due in that time."""
    due = len(cluster.servers) * (seconds // CATALOG_CHECK_PERIOD + 1)
    checks = sum("pgweir_versions" in sql for sql in statements)
    return 2 * min(checks, due)  # each begins with its settings


def pools_are_full(cluster, clients):
    """A standby's pool begins with its first read."""
    for client in clients:
        client.query(READ, 1)
    return all(len(server.sql(
        "SELECT 1 FROM pg_stat_activity WHERE usename = 'app' "
        "AND state = 'idle' AND query <> ''")) >= len(clients)
        for server in cluster.servers)


def measure(machine, options):
    install(machine, options.binary)
    cluster = Cluster(machine)
    cluster.start()
    cluster.primary.sql(
        f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}';"
        "CREATE TABLE items (id int PRIMARY KEY);"
        "INSERT INTO items VALUES (1); GRANT ALL ON items TO app", DATABASE)
    settings = dict(one.split("=", 1) for one in options.set)
    if options.check:
        settings |= dict(num_init_children=1, min_pool_size=2 * len(DRIVERS))
    proxy, = start_proxies(machine, cluster, FILES["init"], {}, settings)
    wait_for("pgweir to be ready", lambda: proxy.status()["ready"])
    clients = []
    for name, driver in DRIVERS.items():
        connect = driver(machine)
        clients += [connect(proxy.port, "app", PASSWORD, name)
                    for _ in range(2)]
    requests = {name: (run, 1) for name, run in PLAIN.items()} | TRANSACTIONS
    if options.check:
        wait_for("the pools to fill", lambda: pools_are_full(cluster, clients))
    faults = 0
    for name, (request, sent) in requests.items():
        for _ in range(2):  # the pools and caches fill
            run_rounds(cluster, clients, request, options.at_once)
        began = time.monotonic()
        statements = run_rounds(cluster, clients, request, options.at_once)
        periodic = periodic_statements(cluster, statements,
                                       time.monotonic() - began)
        own = (len(statements) - periodic) / ROUNDS / len(clients) - sent
        print(f"{name}: {own:.2f} further statements for each request")
        is_fault = options.check and own > 0 and name in PLAIN
        if is_fault or options.verbose:
            for sql, count in Counter(statements).most_common(8):
                print(f"    {count:4} {sql[:150]}")
        faults += is_fault
    return faults


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=os.environ.get(
        "PGWEIR_TEST_BINARY", ROOT / "build/release/pgweir"))
    parser.add_argument("--set", action="append", default=[],
                        metavar="NAME=VALUE", help="a parameter of pgweir")
    parser.add_argument("--at-once", action="store_true",
                        help="all clients send their requests together")
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--verbose", action="store_true")
    options = parser.parse_args()
    with Machine() as machine:
        return int(measure(machine, options) > 0)


if __name__ == "__main__":
    sys.exit(main())
