"""Events and clients that outlast pgweir's own deadlines."""
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial

import psycopg

from clients import Client, insert
from drivers import Libpq
from load import Session
from machine import wait_for
from servers import DATABASE
from stage import EventFailed, Stage

# Longer than switchover_timeout and transaction_outage_timeout.
LONG = 32
# A read that waited for a standby's replay would take about 30 s.
LONGEST_READ = 15
READ = "SELECT count(*) FROM item"


def long_reboot(stage: Stage) -> None:
    """The drain waits long for an idle transaction, and so does the boot."""
    server = stage.primary
    with stage.connect("owner") as idle, ThreadPoolExecutor() as pool:
        if stage.splits_transactions:
            stage.repeat_until_split(idle, "BEGIN", READ, "COMMIT")
        idle.query("BEGIN")
        idle.query(READ)
        drain = pool.submit(stage.console, f"DRAIN NODE {server.node}")
        stage.last(LONG)
        has_returned = drain.done()
        idle.query("ROLLBACK" if has_returned else
                   "UPDATE item SET price = price WHERE id = 1; COMMIT")
        drain.result()
    server.stop()
    stage.last(LONG)
    server.start()
    stage.console(f"ATTACH NODE {server.node}")
    if has_returned:
        raise EventFailed("the drain has abandoned a transaction")


def direct_migration(stage: Stage) -> None:
    """Changes two databases at once, beside the idle transactions."""
    def migrate(database: str, sql: str) -> None:
        with suppress(psycopg.errors.LockNotAvailable):
            stage.primary.sql(f"SET lock_timeout = 500; {sql}", database)

    with (stage.connect("owner") as reader, ThreadPoolExecutor() as pool,
          stage.load.open_transactions()):
        list(pool.map(migrate, (DATABASE, "postgres"), (
            "ALTER TABLE item ADD direct int; UPDATE item SET direct = 0",
            "CREATE TABLE other AS SELECT 1; ALTER TABLE other ADD b int")))
        stage.first_login()
        for _ in range(12):
            began = time.monotonic()
            reader.query(READ)
            if time.monotonic() > began + LONGEST_READ:
                raise EventFailed("a read has waited for replay")
            time.sleep(0.25)


@contextmanager
def reports(stage: Stage) -> Iterator[None]:
    """Direct sessions block the replay of both standbys, without a limit."""
    def set_delay(change: str) -> None:
        for server in stage.cluster.servers:
            server.sql(f"ALTER SYSTEM {change}")
            server.sql("SELECT pg_reload_conf()")

    stage.primary.sql("CREATE TABLE IF NOT EXISTS history (); "
                      "GRANT SELECT ON history TO analyst", DATABASE)
    stage.cluster.wait_for_replay()
    set_delay("SET max_standby_streaming_delay = -1")
    stage.afterwards.append(
        partial(set_delay, "RESET max_standby_streaming_delay"))
    with ExitStack() as sessions:
        for standby in stage.cluster.standbys:
            report = sessions.enter_context(closing(Libpq(
                standby.port, "analyst", stage.load.passwords["analyst"],
                "direct_report")))
            report.query("BEGIN")
            report.query("SELECT count(*) FROM history")
        stage.primary.sql("TRUNCATE history", DATABASE)
        stage.last(2)
        yield


def take_turn(session: Session) -> None:
    session.call("query", "SELECT 1 FROM pg_advisory_lock(1)")
    time.sleep(0.05)
    session.acknowledge(insert(session))
    session.expect([1], "query", "SELECT pg_advisory_unlock(1)::int")


@contextmanager
def locking_workers(stage: Stage) -> Iterator[None]:
    """Three clients take turns on a session-level advisory lock."""
    client = Client(take_turn, "analyst", splits=False)
    with ExitStack() as stack:
        workers = [stage.load.add(f"worker{number}", client, Libpq,
                                  stage.ports[number % len(stage.ports)], 0)
                   for number in range(3)]
        for worker in workers:
            stack.callback(stage.load.remove, worker)
        wait_for("some turns", lambda: all(one.turn > 3 for one in workers))
        yield
