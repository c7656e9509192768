"""pgweir in front of a primary and two delayed standbys, on 127.0.0.1."""
import fcntl
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
HOST = "127.0.0.1"
PASSWORD = "application-test"
TIMEOUT = 120  # seconds; only a failing test waits that long
SERVER_SETTINGS = f"""
listen_addresses = '{HOST}'
unix_socket_directories = ''
shared_preload_libraries = 'pg_stat_statements'
# Longer than an application takes to read back what it wrote.
recovery_min_apply_delay = '50ms'
hot_standby_feedback = on
wal_keep_size = 128MB
fsync = off
jit = off
"""


def wait_for(what, condition, seconds=TIMEOUT):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"timed out waiting for {what}")
        time.sleep(0.05)


def is_listening(port):
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0


def server_programs():
    if "PGWEIR_TEST_PG_BIN" in os.environ:
        return Path(os.environ["PGWEIR_TEST_PG_BIN"])
    servers = Path("/usr/lib/postgresql").glob("*/bin/postgres")
    return max(servers, key=lambda path: float(path.parts[-3])).parent


def stop(process):
    """Stops the process and its children. SIGINT is a fast shutdown."""
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGINT)
        process.wait(20)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


class Deployment(ExitStack):
    """Leaving the context stops all processes and removes their files."""

    def __init__(self):
        super().__init__()
        parent = Path(os.environ.get("PGWEIR_TEST_DIR", "/tmp"))
        parent.mkdir(parents=True, exist_ok=True)
        self.folder = Path(self.enter_context(
            tempfile.TemporaryDirectory(prefix="pgweir-app-", dir=parent)))
        self.account = {}
        if os.geteuid() == 0:  # PostgreSQL does not run as root
            shutil.chown(self.folder, "postgres")
            self.account = dict(user="postgres", group="postgres",
                                extra_groups=[])
        self.environment = {
            "PATH": f"{server_programs()}:{os.environ['PATH']}",
            "HOME": str(self.folder), "LC_ALL": "C",
            "PGHOST": HOST, "PGUSER": "postgres", "PGPASSWORD": PASSWORD}
        self.port, self.primary, *self.standbys = (
            self.reserve_port() for _ in range(4))

    def reserve_port(self):
        """Uses the range and the lock files of test/support/ports.cc."""
        locks = Path(f"/tmp/pgweir-test-ports-{os.getuid()}")
        locks.mkdir(exist_ok=True)
        for port in random.sample(range(21000, 30000), 1000):
            with suppress(OSError), ExitStack() as attempt:
                lock = attempt.enter_context(open(locks / str(port), "a"))
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                with socket.socket() as probe:
                    probe.bind((HOST, port))
                self.push(attempt.pop_all())
                return port
        raise RuntimeError("no free port")

    def run(self, *command, stdin=""):
        done = subprocess.run(
            list(map(str, command)), input=stdin, capture_output=True,
            text=True, timeout=TIMEOUT, cwd=self.folder,
            env=self.environment, **self.account)
        if done.returncode != 0:
            raise RuntimeError(
                f"{command[0]} failed: {done.stderr or done.stdout}")
        return done.stdout.strip()

    def serve(self, name, port, command, environment=None, **options):
        """Starts a program that logs to NAME.log, and waits for its port."""
        with open(self.folder / f"{name}.log", "w") as log:
            process = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True, cwd=self.folder,
                env=self.environment | (environment or {}), **options)
        self.callback(stop, process)
        wait_for(name,
                 lambda: process.poll() is not None or is_listening(port))
        if process.returncode is not None:
            raise RuntimeError(f"{name} exited with {process.returncode}")

    def sql(self, script, database="postgres", port=None):
        """Runs a script as the database's owner, by default through pgweir."""
        return self.run("psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-p",
                        port or self.port, "-U", database, database,
                        stdin=script)

    def console(self, command):
        return self.run("./pgweir", "console", "-f", "pgweir.conf", command)

    def upgrade(self):
        return self.run("./pgweir", "-f", "pgweir.conf", "upgrade")

    def create_database(self, name):
        """Creates a database, and an ordinary role of that name to own it."""
        self.sql(f"CREATE ROLE {name} LOGIN PASSWORD '{PASSWORD}';"
                 f"CREATE DATABASE {name} OWNER {name}", port=self.primary)
        self.wait_for_replay()

    def wait_for_replay(self):
        position = self.sql("SELECT pg_current_wal_flush_lsn()",
                            port=self.primary)
        query = f"SELECT pg_last_wal_replay_lsn() >= '{position}'"
        wait_for("the standbys", lambda: all(
            self.sql(query, port=port) == "t" for port in self.standbys))

    def start(self):
        (self.folder / "password").write_text(PASSWORD)
        self.run("initdb", "-D", "primary", "-U", "postgres", "--no-sync",
                 "--auth=scram-sha-256", "--pwfile=password", "-E", "UTF8")
        with open(self.folder / "primary/postgresql.conf", "a") as file:
            file.write(SERVER_SETTINGS)
        self._start_server("primary", self.primary)
        self.sql("CREATE EXTENSION pg_stat_statements", port=self.primary)
        for number, port in enumerate(self.standbys, 1):
            self.run("pg_basebackup", "-D", f"standby{number}", "-R", "-p",
                     self.primary, "--checkpoint=fast", "--no-sync")
            self._start_server(f"standby{number}", port)
        self._start_pgweir()

    def _start_server(self, name, port):
        self.run("pg_ctl", "start", "-D", name, "-l", f"{name}.log",
                 "-o", f"-p {port}")
        self.callback(self.run, "pg_ctl", "stop", "-D", name, "-mimmediate")

    def _start_pgweir(self):
        # The servers' account may be unable to enter the build tree.
        shutil.copy(os.environ.get("PGWEIR_TEST_BINARY",
                                   ROOT / "build/release/pgweir"),
                    self.folder / "pgweir")
        file = self.folder / "pgweir.conf"
        ports = [str(port) for port in (self.primary, *self.standbys)]
        self.run("./pgweir", "init", "--apply", "-f", file,
                 f"host={','.join([HOST] * len(ports))} "
                 f"port={','.join(ports)} user=postgres dbname=postgres")
        settings = dict(
            pool_mode="transaction", causal_reads="global",
            causal_reads_timeout="2s", primary_weight=0,
            # The result must not depend on the machine's size or load.
            num_init_children=2, health_check_timeout=30,
            listen_addresses=HOST, port=self.port,
            pcp_listen_addresses=HOST, pcp_port=self.reserve_port(),
            http_listen_addresses=HOST, http_port=self.reserve_port(),
            unix_socket_directories=self.folder, pcp_socket_dir=self.folder,
            work_dir=self.folder, pid_file_name=self.folder / "pgweir.pid",
            logfile="")
        lines = [f"{name} = '{value}'" for name, value in settings.items()]
        lines += [line for line in file.read_text().splitlines()
                  if line.partition("=")[0].strip() not in settings]
        file.write_text("\n".join(lines) + "\n")
        self.wait_for_replay()  # of the roles that init has created
        self.serve("pgweir", self.port, ["./pgweir", "-n", "-f", file],
                   **self.account)
