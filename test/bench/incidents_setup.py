"""What both setups of --incidents share: machines, servers and checks."""
import os
import pwd
import signal
import subprocess
import threading
import time
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any, Callable, Iterable, Optional

import process_tree
import servers
from servers import Failure

NODES = (0, 1, 2)
PORTS = 10  # for each cluster
ROLE = PASSWORD = "app"
HBA = ["host all all 127.0.0.1/32 trust",
       "host replication all 127.0.0.1/32 trust"]
# wal_keep_size is Patroni's default. A slot is lost only beyond both limits.
PARAMETERS = {"fsync": "on", "wal_log_hints": "on", "shared_buffers": "32MB",
              "max_connections": "100", "wal_keep_size": "128MB",
              "max_slot_wal_keep_size": "64MB", "unix_socket_directories": ""}
STALL_TIMEOUT = 15  # promote_stall_timeout and primary_stop_timeout

interrupted = threading.Event()


def sleep(seconds: float) -> None:
    if interrupted.wait(max(seconds, 0)):
        raise Failure("interrupted")


def wait_until(condition: Callable[[], object], seconds: float) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        sleep(0.5)
    return True


def require(what: str, condition: Callable[[], object]) -> None:
    if not wait_until(condition, 120):
        raise Failure(f"timed out waiting for {what}")


def in_parallel(action: Callable[[int], None], nodes: Iterable[int]) -> None:
    with ThreadPoolExecutor() as pool:
        list(pool.map(action, nodes))


def send_signal(pids: Iterable[int], number: int) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


class Session:
    """A connection in autocommit mode. Every error is a Failure."""

    def __init__(self, port: int, user: str = "postgres") -> None:
        # Imported late, so that --help works before the installation.
        import psycopg2
        self.error = psycopg2.Error
        try:
            self.connection = psycopg2.connect(
                host="127.0.0.1", port=port, user=user, password=PASSWORD,
                dbname="postgres", sslmode="disable", connect_timeout=3)
        except self.error as error:
            raise Failure(str(error).strip()) from error
        self.connection.autocommit = True

    def query(self, statement: str) -> list[Any]:
        """Returns the first column of the result."""
        try:
            with self.connection.cursor() as cursor:
                cursor.execute(statement)
                return [row[0] for row in cursor] if cursor.description else []
        except self.error as error:
            raise Failure(str(error).strip()) from error

    def is_alive(self) -> bool:
        try:
            return bool(self.query("SELECT true"))
        except Failure:
            return False

    def close(self) -> None:
        self.connection.close()


class Machine:
    """A folder, and the processes that were started in it."""

    def __init__(self, folder: str) -> None:
        self.folder, self.data = folder, f"{folder}/data"
        self.owner = pwd.getpwnam("postgres")
        os.mkdir(folder)
        os.chown(folder, self.owner.pw_uid, self.owner.pw_gid)
        self.runner = servers.Runner(folder)
        del self.runner.environment["PGPASSWORD"]
        self.children: list[subprocess.Popen[bytes]] = []
        self.lock = threading.Lock()
        self.running = True  # neither frozen nor powered off

    def write(self, name: str, text: str) -> str:
        path = f"{self.folder}/{name}"
        self.runner.write(path, text)
        return path

    def run(self, *command: str) -> str:
        return str(self.runner.run(command).stdout)

    def spawn(self, log: str, *command: str) -> "subprocess.Popen[bytes]":
        with self.lock:
            if not self.running:
                raise Failure(f"{self.folder} is frozen or powered off")
            self.children = [c for c in self.children if c.poll() is None]
            self.children.append(
                self.runner.start(command, f"{self.folder}/{log}"))
            return self.children[-1]

    def has_daemon(self, pid: int) -> bool:
        """PostgreSQL leaves its parent, but stays in its data directory."""
        try:
            return (os.readlink(f"/proc/{pid}/cwd").startswith(self.data)
                    and os.stat(f"/proc/{pid}").st_uid == self.owner.pw_uid)
        except OSError:
            return False

    def processes(self) -> set[int]:
        snapshot = process_tree.snapshot()
        roots = [c.pid for c in self.children if c.poll() is None]
        roots += filter(self.has_daemon, snapshot)
        return {pid for root in roots
                for pid in process_tree.tree(snapshot, root)}

    def freeze(self) -> set[int]:
        with self.lock:
            self.running = False
        stopped: set[int] = set()
        # A process may fork between the listing and the signal.
        while pids := self.processes() - stopped:
            send_signal(pids, signal.SIGSTOP)
            stopped |= pids
        return stopped

    def resume(self) -> None:
        send_signal(self.processes(), signal.SIGCONT)
        self.running = True

    def power_off(self) -> None:
        send_signal(self.freeze(), signal.SIGKILL)
        for child in self.children:
            child.wait()


class Setup(ABC):
    """Three servers behind a proxy. Node 0 is the first primary."""

    name = ""
    # Whether the product's timeout for a stall replaces the operator.
    stall_timeout_promotes = False

    def __init__(self, folder: str, port: int, stall_timeout: bool) -> None:
        self.folder, self.stall_timeout = folder, stall_timeout
        self.bin = str(servers.find_bin())
        self.ports = [port + node for node in NODES]
        self.proxy_port = port + len(NODES)
        self.other_ports = range(self.proxy_port + 1, port + PORTS)
        self.machines = [Machine(f"{folder}/node{node}") for node in NODES]
        self.proxy = Machine(f"{folder}/proxy")
        self.sessions: dict[int, Session] = {}

    def log(self, text: str) -> None:
        with open(f"{self.folder}/events.log", "a") as file:
            print(time.strftime("%T"), text.strip(), file=file)

    def sql(self, node: int, statement: str) -> list[Any]:
        """Reuses its connections, because a new backend costs CPU time."""
        session = self.sessions.get(node)
        if not (session and session.is_alive()):
            session = self.sessions[node] = Session(self.ports[node])
            session.query("SET statement_timeout = '30s'")
        return session.query(statement)

    def value(self, node: int, statement: str) -> Any:
        """Returns the first value, or None after an error."""
        try:
            return next(iter(self.sql(node, statement)), None)
        except Failure:
            return None

    def primary(self) -> Optional[int]:
        """Returns the server outside recovery, if there is exactly one."""
        found = [node for node in NODES
                 if self.value(node, "SELECT NOT pg_is_in_recovery()")]
        return found[0] if len(found) == 1 else None

    def streams(self, node: int, primary: int) -> bool:
        return bool(self.value(
            node, "SELECT status = 'streaming' AND NOT"
            " pg_is_wal_replay_paused() FROM pg_stat_wal_receiver"
            f" WHERE sender_port = {self.ports[primary]}"))

    def broken_nodes(self, primary: int) -> list[int]:
        return [node for node in NODES
                if node != primary and not self.streams(node, primary)]

    def defect(self) -> str:
        """Returns why the cluster is not whole, or an empty string."""
        primary = self.primary()
        if primary is None:
            return "there is not exactly one primary"
        if broken := self.broken_nodes(primary):
            return f"nodes {broken} do not stream from node {primary}"
        return ""

    def synchronous_standbys(self) -> list[str]:
        return self.sql(0, "SELECT application_name FROM pg_stat_replication"
                        " WHERE sync_state IN ('sync', 'quorum') ORDER BY 1")

    def needs_restart(self, node: int, primary: int) -> bool:
        """Whether a standby runs with too low a max_connections."""
        own, needed = (self.value(n, "SHOW max_connections")
                       for n in (node, primary))
        return bool(own and needed and int(own) < int(needed))

    def accepts_promotion(self) -> bool:
        """Whether the operator may replace a stalled primary yet."""
        return True

    def destroy(self) -> None:
        for machine in (self.proxy, *self.machines):
            machine.power_off()
        # A killed server leaves its System V shared memory segment behind.
        for machine in self.machines:
            with suppress(OSError, IndexError):
                with open(f"{machine.data}/postmaster.pid") as file:
                    segment = file.readlines()[6].split()[1]
                machine.runner.run(["ipcrm", "-m", segment], check=False)

    @abstractmethod
    def create(self) -> None:
        """Starts the servers and the proxy."""

    @abstractmethod
    def start_service(self, node: int) -> None:
        """Does what `systemctl start` does."""

    @abstractmethod
    def stop_service(self, node: int) -> None:
        """Does what `systemctl stop` does."""

    @abstractmethod
    def candidate(self) -> int:
        """Returns the standby that would replace node 0."""

    @abstractmethod
    def set_max_connections(self, value: int) -> None:
        """Changes the configuration of all servers, and restarts none."""

    @abstractmethod
    def restart(self, node: int) -> None:
        """Restarts a server as the product's manual describes."""

    @abstractmethod
    def promote(self, node: int) -> None:
        """Replaces a stalled primary."""

    @abstractmethod
    def rebuild(self, node: int) -> None:
        """Runs the command that repairs a standby."""
