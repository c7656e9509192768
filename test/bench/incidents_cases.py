"""The incidents, the clients that write during them, and their figures."""
import itertools
import random
import signal
import threading
import time
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial
from typing import Callable

from incidents_setup import (NODES, PASSWORD, ROLE, Session, Setup,
                             in_parallel, require, send_signal, sleep,
                             wait_until)
from servers import Failure

CLIENTS = 4
# All of these are in seconds.
THINK_TIME = 0.25  # on average, after each insert or error of a client
CYCLE = 10  # of Patroni's loop and of pgweir's checks
STALL = 60
REACTION = 15  # from the start of a stall to the operator's command
PATIENCE = 120  # from the end of an incident to the operator's repair
STABLE = 15  # A cluster must stay whole for this long.


class Load:
    """Clients that insert unique rows, and reconnect after any error."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.keys = itertools.count()
        self.acknowledged: list[tuple[float, int]] = []  # time and key
        self.stopped = threading.Event()

    def start(self) -> None:
        for _ in range(CLIENTS):
            threading.Thread(target=self.write, daemon=True).start()

    def think(self) -> None:
        self.stopped.wait(random.uniform(0, 2 * THINK_TIME))

    def write(self) -> None:
        while not self.stopped.is_set():
            self.think()
            with suppress(Failure), closing(Session(self.port, ROLE)) as link:
                while not self.stopped.is_set():
                    key = next(self.keys)
                    link.query(f"INSERT INTO written VALUES ({key})")
                    self.acknowledged.append((time.monotonic(), key))
                    self.think()

    def wrote_since(self, start: float) -> bool:
        return bool(self.acknowledged) and self.acknowledged[-1][0] > start

    def longest_pause(self, start: float) -> float:
        """Returns the longest time in which no client had a commit."""
        times = sorted(when for when, _ in self.acknowledged if when > start)
        times = [start, *times, time.monotonic()]
        return max(b - a for a, b in zip(times, times[1:]))


@dataclass
class Result:
    pause: float
    acknowledged: int
    lost: int | None  # None without a single primary
    commands: list[str]
    whole_after: float | None  # from the incident's end; None for never
    replaced: bool  # Another server is the primary at the end.


class Trial:
    """One incident on one new cluster."""

    def __init__(self, setup: Setup) -> None:
        self.setup = setup
        self.load = Load(setup.proxy_port)
        self.began = 0.0
        self.commands: list[str] = []
        self.last_defect = ""

    def prepare(self) -> None:
        setup = self.setup
        setup.create()
        require("the cluster", lambda: not setup.defect())
        require("a synchronous standby", setup.synchronous_standbys)
        setup.sql(0, f"CREATE ROLE {ROLE} LOGIN PASSWORD '{PASSWORD}';"
                  " CREATE TABLE written (key bigint PRIMARY KEY);"
                  f" GRANT INSERT ON written TO {ROLE}")
        self.load.start()
        require("the first write", lambda: self.load.acknowledged)
        self.settle(CYCLE)

    def settle(self, seconds: float) -> None:
        """Waits, and ends at a random point of the product's cycle."""
        sleep(seconds + random.uniform(0, CYCLE))

    def begin(self, what: str) -> None:
        self.setup.log(what)
        self.began = time.monotonic()

    def sleep_until(self, seconds: float) -> None:
        sleep(self.began + seconds - time.monotonic())

    def operate(self, name: str, command: Callable[[], object]) -> None:
        """Counts a command of the operator, even if it fails."""
        self.commands.append(name)
        self.setup.log(f"operator: {name}")
        try:
            command()
        except Failure as failure:
            self.setup.log(f"the command failed: {failure}")

    def is_whole(self) -> bool:
        defect = self.setup.defect()
        if not defect and not self.load.wrote_since(time.monotonic() - 1):
            defect = "the clients cannot write"
        if defect != self.last_defect:
            self.setup.log(defect or "the cluster is whole")
            self.last_defect = defect
        return not defect

    def wait_whole(self) -> float | None:
        """Returns the time since which the cluster has been whole."""
        deadline = time.monotonic() + PATIENCE
        while wait_until(self.is_whole, deadline - time.monotonic()):
            since = time.monotonic()
            if not wait_until(lambda: not self.is_whole(), STABLE):
                return since
        return None

    def primary_of_clients(self) -> int | None:
        """Returns the server that gets the writes, even among two writable."""
        setup = self.setup
        if not self.load.wrote_since(time.monotonic() - 1):
            return setup.primary()
        with closing(Session(setup.proxy_port, ROLE)) as session:
            return setup.ports.index(session.query(
                f"INSERT INTO written VALUES ({next(self.load.keys)})"
                " RETURNING inet_server_port()")[0])

    def repair(self) -> None:
        setup = self.setup
        primary = self.primary_of_clients()
        if primary is None:
            return
        for node in setup.broken_nodes(primary):
            if setup.needs_restart(node, primary):
                self.operate("restart", partial(setup.restart, node))
            else:
                self.operate("rebuild", partial(setup.rebuild, node))

    def finish(self) -> Result:
        ended = time.monotonic()
        self.setup.log("the incident has ended")
        whole = self.wait_whole()
        if whole is None:
            self.repair()
            whole = self.wait_whole()
        pause = self.load.longest_pause(self.began)
        keys = {key for _, key in list(self.load.acknowledged)}
        primary, lost = self.setup.primary(), None
        if primary is not None:
            stored = self.setup.sql(primary, "SELECT key FROM written")
            lost = len(keys.difference(stored))
        return Result(pause, len(keys), lost, self.commands,
                      None if whole is None else whole - ended,
                      primary not in (0, None))


def other_standby(node: int) -> int:
    return next(other for other in NODES[1:] if other != node)


def forget_restart(trial: Trial, of_candidate: bool) -> None:
    """Raises max_connections but for one standby, and kills the primary."""
    setup = trial.setup
    restarted = setup.candidate()
    if of_candidate:
        restarted = other_standby(restarted)
    setup.set_max_connections(200)
    for node in (restarted, 0):
        setup.restart(node)
        trial.settle(CYCLE)
    trial.settle(CYCLE)
    if setup.primary() != 0:
        raise Failure("the planned restart has replaced the primary")
    trial.begin(f"node 0 is killed; node {other_standby(restarted)} was not"
                f" restarted; synchronous: {setup.synchronous_standbys()}")
    setup.machines[0].power_off()
    killed = time.monotonic()
    wait_until(lambda: trial.load.wrote_since(killed + 1), PATIENCE)
    sleep(5)
    setup.machines[0].resume()
    setup.start_service(0)


def hold_wal_lock(trial: Trial, holder: Session) -> int:
    """Stops a backend that holds the WAL write lock, and returns its PID.

    A backend holds that lock during its commit_delay. If it is stopped there,
    all commits wait, as they do for a disk that does not answer.
    """
    def commit() -> None:
        with suppress(Failure):
            holder.query("SELECT pg_logical_emit_message(true, 'stall', '')")

    pid = int(holder.query(
        "SET commit_delay = 100000; SET commit_siblings = 0;"
        " SET synchronous_commit = local; SELECT pg_backend_pid()")[0])
    for _ in range(20):
        thread = threading.Thread(target=commit, daemon=True)
        thread.start()
        sleep(0.05)
        send_signal([pid], signal.SIGSTOP)
        trial.begin("the primary's storage stalls")
        sleep(1)
        if not trial.load.wrote_since(trial.began + 0.5) and trial.setup.value(
                0, "SELECT bool_or(wait_event = 'WALWrite')"
                " FROM pg_stat_activity"):
            return pid
        send_signal([pid], signal.SIGCONT)
        thread.join()
    raise Failure("no backend could be stopped with the WAL write lock")


def stall_storage(trial: Trial, with_operator: bool) -> None:
    setup = trial.setup
    candidate = setup.candidate()
    pid = hold_wal_lock(trial, Session(setup.ports[0]))
    automatic = setup.stall_timeout and setup.stall_timeout_promotes
    if with_operator and not automatic:
        trial.sleep_until(REACTION)
        if wait_until(setup.accepts_promotion, STALL - REACTION - 1):
            # The command may last longer than the stall.
            threading.Thread(
                target=trial.operate, daemon=True,
                args=("promote", partial(setup.promote, candidate))).start()
    trial.sleep_until(STALL)
    if pid in setup.machines[0].processes():
        send_signal([pid], signal.SIGCONT)
    else:
        setup.log("the stalled backend was killed before the end of the stall")


def restart_all(trial: Trial) -> None:
    def start(node: int) -> None:
        sleep(9 if node == 0 else 8)
        trial.setup.start_service(node)

    trial.begin("all services stop")
    in_parallel(trial.setup.stop_service, NODES)
    trial.setup.log("all services have stopped")
    in_parallel(start, NODES)


def freeze_primary(trial: Trial, seconds: int) -> None:
    trial.begin("node 0 is frozen")
    trial.setup.machines[0].freeze()
    sleep(seconds)
    trial.setup.machines[0].resume()


def lose_slot(trial: Trial) -> None:
    setup = trial.setup
    node = other_standby(setup.candidate())
    trial.begin(f"node {node} stops")
    setup.stop_service(node)
    needed: str = setup.sql(
        0, "SELECT pg_walfile_name(pg_current_wal_lsn())")[0]

    def wal_is_removed() -> bool:
        for statement in ("SELECT pg_switch_wal()", "CHECKPOINT"):
            setup.sql(0, statement)
        sleep(2)
        return needed < str(setup.sql(
            0, "SELECT min(name) FROM pg_ls_waldir() WHERE length(name) = 24"
        )[0])

    require("the removal of the standby's WAL", wal_is_removed)
    setup.start_service(node)


@dataclass
class Incident:
    action: Callable[[Trial], None]
    description: str
    stall_timeout: bool = False


INCIDENTS = {
    "parameter": Incident(
        partial(forget_restart, of_candidate=True),
        "max_connections is raised, the standby that was first in line for"
        " promotion is not restarted, and the primary is killed"),
    "parameter-other": Incident(
        partial(forget_restart, of_candidate=False),
        "the same, but the other standby is not restarted"),
    "stall": Incident(
        partial(stall_storage, with_operator=False),
        f"the primary's storage stalls for {STALL} s"),
    "stall-command": Incident(
        partial(stall_storage, with_operator=True),
        f"the same, with PROMOTE NODE or patronictl failover at {REACTION} s"),
    "stall-timeout": Incident(
        partial(stall_storage, with_operator=True),
        "the same, with promote_stall_timeout and no command, or with"
        " primary_stop_timeout and patronictl failover", stall_timeout=True),
    "restart-all": Incident(
        restart_all, "all services stop, and start 8 s later, standbys first"),
    "freeze-9": Incident(partial(freeze_primary, seconds=9),
                         "the primary's machine is frozen for 9 s"),
    "freeze-45": Incident(partial(freeze_primary, seconds=45),
                          "the primary's machine is frozen for 45 s"),
    "lost-slot": Incident(
        lose_slot, "a standby is stopped until the primary lacks its WAL"),
}
