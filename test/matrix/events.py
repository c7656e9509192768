"""The events. Each function applies one to a Stage, and undoes it."""
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from datetime import datetime
from functools import partial
from typing import Callable, Optional

from clients import CLIENTS, LONG_LIVED_USER
from drivers import DatabaseError, Libpq
from long_events import (direct_migration, locking_workers, long_reboot,
                         reports)
from machine import wait_for
from servers import DATABASE, send_signal, wait_for_exit
from stage import EventFailed

HEALTH_CHECK_PERIOD = 10  # seconds, with every file
DEFAULTS_DELAY = 15  # seconds until all sessions must have a changed default
IDLE_TIMEOUT = "idle_in_transaction_session_timeout"
ROLE = f"ROLE {LONG_LIVED_USER}"


def reload(stage):
    for proxy in stage.proxies:
        stage.amid_transactions(proxy.console, "RELOAD")


def upgrade(stage):
    for proxy in stage.proxies:
        stage.amid_transactions(proxy.upgrade, seconds=0.5)


def switchover(stage):
    stage.amid_transactions(stage.console,
                            f"SWITCHOVER TO {stage.standby.node}")
    stage.rejoin(stage.wait_for_promotion())


def drained_restart(stage, server):
    stage.amid_transactions(stage.console, f"DRAIN NODE {server.node}")
    server.stop()
    stage.last(1)
    server.start()
    stage.console(f"ATTACH NODE {server.node}")


def detach_and_attach(stage):
    """Takes the standbys in turn, so that every client is on one of them."""
    pcp = stage.proxies[0].pcp
    for server in stage.cluster.standbys:
        stage.amid_transactions(pcp, "pcp_detach_node", server.node)
        stage.last(2)
        pcp("pcp_attach_node", server.node)


def statements(*sql, **options):
    """Returns an event that runs these while transactions are open."""
    return lambda stage: stage.amid_transactions(
        stage.sql, *sql, seconds=1, **options)


def failing_migrations(stage):
    statements("ALTER TABLE item ADD price int", fails_with="42701")(stage)
    statements("TRUNCATE item", user="app", fails_with="42501")(stage)
    with stage.load.open_transactions():  # one of them has written the table
        stage.sql("SET lock_timeout = 100", "ALTER TABLE entry ADD late int",
                  fails_with="55P03")


def changed_default(stage, target, setting, value):
    """Changes a default of a role or database, for new server connections."""
    def apply(change):
        stage.primary.sql(f"ALTER {target} {change}")
        stage.cluster.wait_for_replay()
        for proxy in stage.proxies:
            proxy.console("RECONNECT")
    apply(f"SET {setting} = '{value}'")
    stage.afterwards.append(partial(apply, f"RESET {setting}"))


def server_idle_timeout(stage):
    """A transaction that is never idle reads for longer than the limit."""
    def apply(change):
        for server in stage.cluster.servers:
            server.sql(f"ALTER SYSTEM {change}")
            server.sql("SELECT pg_reload_conf()")
    read = "SELECT id FROM item, pg_sleep({})"
    with stage.connect("owner") as connection:
        if stage.splits_transactions:
            stage.repeat_until_split(connection, "BEGIN", read.format(0),
                                     "COMMIT")
        apply(f"SET {IDLE_TIMEOUT} = '5s'")
        stage.afterwards.append(partial(apply, f"RESET {IDLE_TIMEOUT}"))
        stage.last(2)
    stage.sql("BEGIN", *[read.format(1)] * 6,
              "UPDATE item SET price = price WHERE id = 1", "COMMIT")


def changed_password(stage):
    """Connected clients stay, and later logins use the new password."""
    def apply(password, stored):
        with stage.load.no_logins():
            stage.sql(f"ALTER ROLE app PASSWORD '{stored}'", user="app")
            stage.load.passwords["app"] = password
            for proxy in stage.proxies if stage.file.passwords else []:
                proxy.write_passwords(stage.load.passwords)
                proxy.console("RELOAD")
    (verifier,), = stage.primary.sql(
        "SELECT rolpassword FROM pg_authid WHERE rolname = 'app'")
    stage.afterwards.append(
        partial(apply, stage.load.passwords["app"], verifier))
    apply("changed", "changed")
    stage.last(3)


def directly(stage, sql):
    stage.primary.sql(sql)


def through_pgweir(stage, sql):
    """Another user runs it, so that the long-lived user does not log in."""
    stage.sql(sql, user="admin")


def same_password(stage, run):
    """The salt changes, so the keys of earlier logins no longer work."""
    password = stage.load.passwords[LONG_LIVED_USER]
    run(stage, f"ALTER {ROLE} PASSWORD '{password}'")
    stage.cluster.wait_for_replay()


def changed_path(stage, run, target, replaces=True):
    """Moves the long-lived user to the second schema, and back.

    Each time, only some servers get new connections. A split transaction can
    then find an old and a new one.
    """
    load = stage.load

    def change(clause, edition, servers):
        load.edition_due = float("inf")
        load.edition = edition
        stage.amid_transactions(run, stage, f"ALTER {target} {clause}")
        stage.cluster.wait_for_replay()
        stage.replace_connections(servers if replaces else [])
        if stage.file.pools_sessions:
            # As on a direct connection, a session keeps its defaults for as
            # long as it has its server connection.
            turns = {one: one.turn for one in load.long_lived}
            wait_for("some transactions", lambda: all(
                one.turn > turn + 4 for one, turn in turns.items()))
            stage.replace_connections(stage.cluster.servers)
        load.edition_due = time.time() + DEFAULTS_DELAY
        # One of three transactions writes. A late client reports itself.
        wait_for("the new search_path", lambda: all(
            one.editions[-4:] == [edition] * 4
            or one.began > load.edition_due + 1 for one in load.long_lived))

    path = stage.cluster.search_path
    change(f"SET search_path = second, {path}", 2, [stage.primary])
    change("RESET search_path" if target.startswith("ROLE")
           else f"SET search_path = {path}", 1, stage.cluster.standbys)


def audited_burst(stage):
    """At any moment, pgweir is querying the state of some session."""
    client = replace(CLIENTS["audited"], user="analyst")
    with ExitStack() as burst:
        for number in range(8):
            burst.callback(stage.load.remove, stage.load.add(
                f"burst{number}", client, Libpq, stage.ports[0], pause=0))
        stage.last(5)


def stall(stage, what, where, seconds):
    servers = (stage.cluster.standbys if where == "standbys"
               else [getattr(stage, where)])
    with ExitStack() as stalls:
        for server in servers:
            stalls.enter_context(getattr(server, f"stalled_{what}")())
        stage.last(seconds)


def slow_logins(stage, where, seconds):
    """Begins just before a health check logs in, so that it is slow too."""
    for proxy in stage.proxies[:1]:
        node = getattr(stage, where).node
        stats = proxy.console("SHOW POOL_HEALTH_CHECK_STATS")[node]
        last = datetime.fromisoformat(stats["last_health_check"]).timestamp()
        time.sleep((last - 0.5 - time.time()) % HEALTH_CHECK_PERIOD)
    stall(stage, "logins", where, seconds)


def full_pool(stage, where, seconds):
    """More transactions of the clients' user take all its connections."""
    begin, hint = (("BEGIN", "primary") if where == "primary" else
                   ("BEGIN READ ONLY", f"node={stage.standby.node}"))
    served, may_end = [], threading.Event()

    def occupy():
        with stage.connect("app") as connection:
            connection.query(begin)
            connection.query(f"/*pgweir: {hint}*/ SELECT count(*) FROM item")
            served.append(connection)
            may_end.wait()
            connection.query("COMMIT")

    def is_full():
        server = getattr(stage, where)
        return len(served) == size or size <= sum(
            row["user"] == "app" and int(row["port"]) == server.port
            and row["state"] == "active"
            for row in stage.console("SHOW SERVERS"))

    size = stage.file.pool_size
    with ThreadPoolExecutor(size) as pool:
        results = [pool.submit(occupy) for _ in range(size)]
        try:
            wait_for("a full pool", is_full)
            stage.last(seconds)
        finally:
            may_end.set()
    for result in results:
        result.result()


def sessions(stage, condition):
    """Returns the server and the process of each such session."""
    return [(server, pid) for server in stage.cluster.servers
            for pid, in server.sql("SELECT pid FROM pg_stat_activity "
                                   f"WHERE datname = 'shop' AND {condition}")]


def lost_process(stage, *clients):
    """Terminates the processes that have these clients' transactions."""
    for client in clients:
        with stage.load.open_transactions():
            victims = sessions(stage, f"application_name = '{client}' AND "
                                      "state = 'idle in transaction'")
            if not victims:
                raise EventFailed(f"no server has a transaction of {client}")
            for server, pid in victims:
                with stage.losing(server, pid):
                    send_signal([pid], signal.SIGTERM)
                    wait_for_exit([pid])
            stage.first_login()


def crashing_read(stage):
    """Kills each process that runs one read, as the OOM killer would."""
    sql = "SELECT count(*) AS crash FROM item, pg_sleep(60)"
    crashed = []
    with stage.connect("analyst") as connection, ThreadPoolExecutor() as pool:
        def crash():
            for server in stage.cluster.servers:
                for one in server.statements(began):
                    if one.sql == sql and one not in crashed:
                        crashed.append(one)
                        with stage.losing(server):
                            server.crash(one.pid)
            return read.done()

        def runs():
            return [one for server in stage.cluster.servers
                    for one in server.statements(began) if one.sql == sql]

        def starts_on_standby():
            """Any read may start on the primary, as when the standbys lag."""
            nonlocal began, read
            began = time.time()
            read = pool.submit(connection.query, sql)
            wait_for("the read to start", runs)
            first = runs()[0]
            if first.node != stage.primary.node:
                return True
            stage.primary.sql(f"SELECT pg_cancel_backend({first.pid})")
            read.exception()
            return False

        began = read = None
        wait_for("the read to start on a standby", starts_on_standby)
        stage.first_login()
        wait_for("the read to fail", crash)
    nodes = [one.node for one in crashed]
    if (len(nodes) > 2 or stage.primary.node in nodes
            or not isinstance(read.exception(), DatabaseError)):
        raise EventFailed(f"one read crashed the nodes {nodes}, and the "
                          f"primary is node {stage.primary.node}")


def lost_standby(stage):
    server = stage.standby
    with stage.load.open_transactions():
        stage.kill(server)
    stage.first_login()
    stage.wait_for_node(server, "down")
    server.start()


def lost_primary(stage):
    with stage.load.open_transactions():
        stage.kill(stage.primary)
    stage.first_login()
    stage.rejoin(stage.wait_for_promotion())


def beside(circumstance, event):
    """Returns an event that happens within that context."""
    def apply(stage):
        with circumstance(stage):
            event(stage)
    return apply


def moved_from_writable(stage):
    """The reader's server is promoted, and the old primary keeps running."""
    old, new, other = stage.primary, *stage.cluster.standbys
    other.follow(new)
    with stage.losing(old), stage.losing(new):
        stage.promote(new)
        stage.services.lead_to(new, other)
        stage.first_login()
        wait_for("the old primary to lose its clients",
                 lambda: not stage.services.writer.connections_to(old))
    old.kill()
    old.rebuild(new)


def moved_from_demoted(stage):
    """The old primary is a standby again before the writer's address moves."""
    old, new, other = stage.primary, *stage.cluster.standbys
    other.follow(new)
    with stage.losing(old), stage.losing(new):
        old.stop()
        stage.promote(new)
        (old.data / "standby.signal").touch()
        old.start()
        old.follow(new)
        wait_for("pgweir to connect to the old primary",
                 lambda: stage.services.writer.connections_to(old))
        # The new user reads on a standby that the WAL sampler does not see.
        stage.services.lead_to(new, old)
        stage.first_login()
        wait_for("the old primary to lose its clients",
                 lambda: not stage.services.writer.connections_to(old))


@dataclass(frozen=True)
class Event:
    apply: Callable
    # "direct" or "primary" (route = primary). None if it needs split reads.
    control: Optional[str] = "direct"
    # The clients that fail once in the control too. --control verifies that.
    breaks: tuple[str, ...] = ()
    # Each long-lived client may be disconnected once, and log in again.
    outdates_logins: bool = False
    short: bool = False  # part of the short form
    needs_pcp: bool = False
    moves_services: bool = False  # only these run with that file


EVENTS = {
    "reload": Event(reload, "primary"),
    "upgrade": Event(upgrade, "primary"),
    "workers_upgrade": Event(beside(locking_workers, upgrade), "primary"),
    "restart_primary": Event(lambda s: drained_restart(s, s.primary),
                             "primary", breaks=("listen",), short=True),
    "restart_standby": Event(lambda s: drained_restart(s, s.standby),
                             "primary", short=True),
    "restart_other_standby": Event(
        lambda s: drained_restart(s, s.cluster.standbys[1]), "primary"),
    "switchover": Event(switchover, "primary", breaks=("listen",), short=True),
    "long_reboot": Event(long_reboot, "primary", breaks=("listen",)),
    "reports_switchover": Event(beside(reports, switchover), "primary",
                                breaks=("listen",)),
    "workers_switchover": Event(beside(locking_workers, switchover), "primary",
                                breaks=("listen",)),
    "direct_migration": Event(direct_migration, None),
    "detach": Event(detach_and_attach, "primary", needs_pcp=True),
    "migration": Event(statements(
        "ALTER TABLE item ADD note text",
        "ALTER TABLE item ADD IF NOT EXISTS note text",
        "CREATE TABLE sale (item int)",
        "ALTER TABLE sale ADD FOREIGN KEY (item) REFERENCES item NOT VALID",
        "CREATE INDEX CONCURRENTLY ON item (price)"), short=True),
    "waiting_migration": Event(statements("ALTER TABLE entry ADD note text")),
    "failing_migration": Event(failing_migrations, short=True),
    "truncate": Event(statements("TRUNCATE basket")),
    "refresh": Event(statements("REFRESH MATERIALIZED VIEW total")),
    "vacuum": Event(statements("UPDATE item SET price = price",
                               "VACUUM ANALYZE item, entry",
                               "VACUUM FULL item")),
    "temporary_tables": Event(statements(
        "BEGIN", "CREATE TEMP TABLE t (a int) ON COMMIT DROP",
        "CREATE INDEX ON t (a)", "COMMIT", "DROP TABLE IF EXISTS t",
        "CREATE TEMP TABLE t (a int)", "INSERT INTO t VALUES (1)",
        "DROP TABLE t", user="app")),
    "role_idle_timeout": Event(
        lambda s: changed_default(s, "ROLE app", IDLE_TIMEOUT, "10min"),
        short=True),
    "server_idle_timeout": Event(server_idle_timeout),
    "statement_timeout": Event(lambda s: changed_default(
        s, "DATABASE shop", "statement_timeout", "10min")),
    "password": Event(changed_password),
    "role_path": Event(lambda s: changed_path(s, through_pgweir, ROLE), None),
    "direct_role_path": Event(lambda s: changed_path(s, directly, ROLE), None,
                              short=True),
    "direct_database_path": Event(
        lambda s: changed_path(s, directly, f"DATABASE {DATABASE}"), None),
    "quiet_role_path": Event(
        lambda s: changed_path(s, through_pgweir, ROLE, replaces=False), None),
    "quiet_direct_role_path": Event(
        lambda s: changed_path(s, directly, ROLE, replaces=False), None),
    "same_password": Event(lambda s: same_password(s, through_pgweir),
                           outdates_logins=True),
    "direct_same_password": Event(lambda s: same_password(s, directly),
                                  outdates_logins=True, short=True),
    "audited_burst": Event(audited_burst),
    "slow_logins_primary_1s": Event(
        lambda s: stall(s, "logins", "primary", 1), short=True),
    "slow_logins_primary_5s": Event(
        lambda s: slow_logins(s, "primary", 5), short=True),
    "slow_logins_standby_1s": Event(
        lambda s: stall(s, "logins", "standby", 1)),
    "slow_logins_standby_5s": Event(lambda s: slow_logins(s, "standby", 5)),
    **{f"slow_{what}_{where}_{seconds}s": Event(
        partial(stall, what=what, where=where, seconds=seconds),
        short=(where, seconds) == ("standbys", 1))
       for what, where in (("replies", "primary"), ("replies", "standby"),
                           ("replay", "standby"), ("replay", "standbys"))
       for seconds in (1, 5)},
    "full_pool_primary": Event(lambda s: full_pool(s, "primary", 5),
                               "primary"),
    "full_pool_standby": Event(lambda s: full_pool(s, "standby", 5),
                               control=None),
    "lost_process": Event(
        lambda s: lost_process(s, "savepoints", "sometimes_writing", "cursor"),
        short=True),
    "lost_standby": Event(lost_standby, "primary", short=True),
    "lost_primary": Event(lost_primary, "primary", short=True),
    "reports_lost_primary": Event(beside(reports, lost_primary), "primary"),
    "crashing_read": Event(crashing_read, control=None),
    **{event.__name__: Event(event, None, ("listen",), moves_services=True)
       for event in (moved_from_writable, moved_from_demoted)},
}
# The short form judges each pair once, which saves a return to normal. The
# first event of a pair must break no client.
PAIRS = [("migration", "failing_migration"),
         ("direct_role_path", "direct_same_password")]


def joined(events):
    """Turns each of PAIRS into one event, which is named FIRST+SECOND."""
    def both(first, second, stage):
        first.apply(stage)
        second.apply(stage)

    events, names = dict(events), {}
    for first, second in PAIRS:
        if first in events and second in events:
            names[second] = f"{first}+{second}"
            events[second] = replace(events[second], apply=partial(
                both, events.pop(first), events[second]))
    return {names.get(name, name): event for name, event in events.items()}
