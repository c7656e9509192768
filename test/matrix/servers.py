"""A primary and two standbys, and what their logs say about the clients."""
import os
import re
import shutil
import signal
from collections import namedtuple
from contextlib import contextmanager, suppress
from pathlib import Path

import psycopg

from machine import HOST, PASSWORD, ROOT, wait_for

DATABASE = "shop"
SETTINGS = f"""
listen_addresses = '{HOST}'
unix_socket_directories = ''
max_connections = 200
shared_buffers = 16MB
wal_log_hints = on
wal_keep_size = 128MB
fsync = off
log_line_prefix = '%n [%p] <%a> '
"""
STATEMENT = re.compile(r"^([\d.]+) \[(\d+)\] <(.*?)> LOG:  "
                       r"(?:statement|execute [^:]*): (.*)", re.MULTILINE)

Statement = namedtuple("Statement", "time node pid client sql")


def send_signal(pids, number):
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, number)


def process_file(pid, name):
    """Returns a file of /proc, or nothing once the process is gone."""
    try:
        return Path(f"/proc/{pid}/{name}").read_text()
    except OSError:
        return ""


def is_dead(pid):
    """A killed process keeps its sockets open until it is a zombie."""
    return process_file(pid, "stat").rpartition(") ")[2][:1] in ("", "Z", "X")


def wait_for_exit(pids):
    wait_for("processes to exit",
             lambda: not any(process_file(pid, "stat") for pid in pids))


class Server:
    def __init__(self, machine, node, port):
        self.machine, self.node, self.port = machine, node, port
        self.data = machine.folder / f"node{node}"
        self.log = machine.folder / f"node{node}.log"
        self._statements = []
        self._log_offset = 0

    def configure(self):
        with open(self.data / "postgresql.conf", "a") as file:
            file.write(f"{SETTINGS}port = {self.port}\n"
                       f"cluster_name = 'node{self.node}'\n"
                       # The log stays here when "pgweir rejoin" starts it.
                       "logging_collector = on\nlog_rotation_size = 0\n"
                       f"log_directory = '{self.log.parent}'\n"
                       f"log_filename = '{self.log.name}'\n")

    def start(self):
        self.machine.run("pg_ctl", "start", "-D", self.data,
                         "-l", f"{self.data}.start")

    def stop(self):
        self.machine.run("pg_ctl", "stop", "-D", self.data, "-m", "fast")

    def kill(self):
        """Ends all processes at once, as a power failure does."""
        send_signal([self.postmaster()], signal.SIGSTOP)
        pids = [self.postmaster(), *self._children()]
        # The logger exits by itself, after it has written what it received.
        victims = [pid for pid in pids
                   if "logger" not in process_file(pid, "cmdline")]
        send_signal(victims, signal.SIGSTOP)
        send_signal(victims, signal.SIGKILL)
        wait_for("the server to die", lambda: all(map(is_dead, victims)))
        return pids

    def crash(self, pid):
        """Kills one process, so that the postmaster ends all sessions."""
        sessions = self._sessions()
        send_signal([pid], signal.SIGKILL)
        wait_for_exit(sessions)

    def follow(self, upstream):
        self.sql("ALTER SYSTEM SET primary_conninfo = "
                 f"'host={HOST} port={upstream.port} user=postgres'")
        self.sql("SELECT pg_reload_conf()")
        wait_for(f"node {self.node} to stream", lambda: self.sql(
            "SELECT 1 FROM pg_stat_wal_receiver WHERE status = 'streaming' "
            f"AND sender_port = {upstream.port}"))

    def copy_from(self, primary):
        self.machine.run("pg_basebackup", "-D", self.data, "-R", "-p",
                         primary.port, "-c", "fast", "--no-sync")

    def rebuild(self, primary):
        shutil.rmtree(self.data)
        self.copy_from(primary)
        self.configure()
        self.start()

    def discard(self):
        with suppress(RuntimeError):  # it is not running
            self.machine.run("pg_ctl", "stop", "-D", self.data, "-mimmediate")

    def postmaster(self):
        return int((self.data / "postmaster.pid").read_text().split()[0])

    def _children(self):
        parent = str(self.postmaster())
        stats = {int(name): process_file(name, "stat").rpartition(")")[2]
                 for name in os.listdir("/proc") if name.isdigit()}
        return [pid for pid, stat in stats.items()
                if stat.split()[1:2] == [parent]]

    def _sessions(self):
        titles = {pid: process_file(pid, "cmdline")
                  for pid in self._children()}
        return [pid for pid, title in titles.items()
                if f"{HOST}(" in title and "walsender" not in title]

    @contextmanager
    def stalled_logins(self):
        postmaster = [self.postmaster()]
        try:
            send_signal(postmaster, signal.SIGSTOP)
            yield
        finally:
            send_signal(postmaster, signal.SIGCONT)

    @contextmanager
    def stalled_replies(self):
        """No session gets an answer, but replication continues."""
        with self.stalled_logins():
            sessions = self._sessions()
            try:
                send_signal(sessions, signal.SIGSTOP)
                yield
            finally:
                send_signal(sessions, signal.SIGCONT)

    @contextmanager
    def stalled_replay(self):
        self.sql("SELECT pg_wal_replay_pause()")
        yield
        self.sql("SELECT pg_wal_replay_resume()")

    def sql(self, sql, database="postgres"):
        """Runs directly on the server as a superuser, and returns the rows."""
        with psycopg.connect(host=HOST, port=self.port, dbname=database,
                             user="postgres", password=PASSWORD,
                             application_name="matrix",
                             options="-c search_path=public",
                             autocommit=True) as connection:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else []

    def is_primary(self):
        try:
            return self.sql("SELECT NOT pg_is_in_recovery()")[0][0]
        except psycopg.OperationalError:
            return False

    def statements(self, since):
        """Returns what the clients' database has begun to run since then."""
        with open(self.log, "rb") as file:
            file.seek(self._log_offset)
            lines, newline, _ = file.read().rpartition(b"\n")
        self._log_offset += len(lines + newline)
        self._statements += [
            Statement(float(time), self.node, int(pid), client, sql)
            for time, pid, client, sql
            in STATEMENT.findall(lines.decode(errors="replace"))]
        # The log truncates times to milliseconds.
        return [one for one in self._statements if one.time >= since - 0.001]


class Cluster:
    def __init__(self, machine):
        self.machine = machine
        self.servers = [Server(machine, node, port) for node, port
                        in enumerate((machine.primary, *machine.standbys))]
        self.primary = self.servers[0]
        self.search_path = "public"

    @property
    def standbys(self):
        return [one for one in self.servers if one is not self.primary]

    def start(self):
        machine = self.machine
        machine.write(machine.folder / "password", PASSWORD)
        machine.run("initdb", "-D", self.primary.data, "-U", "postgres",
                    "--no-sync", "--auth=scram-sha-256", "--pwfile=password",
                    "-E", "UTF8", "--wal-segsize=1")
        for server in self.servers:
            if server is not self.primary:
                server.copy_from(self.primary)
            server.configure()
            machine.callback(server.discard)
            server.start()
        self.primary.sql(f"CREATE DATABASE {DATABASE}")
        self.primary.sql(
            f"ALTER DATABASE {DATABASE} SET log_statement = 'all'")

    def set_traps(self):
        """Covers the clients' database, and the one of pgweir's checks."""
        self.search_path = "trap, pg_catalog, public"
        for database in (DATABASE, "postgres"):
            self.primary.sql((ROOT / "test/support/traps.sql").read_text(),
                             database)
            self.primary.sql(f"ALTER DATABASE {database} "
                             f"SET search_path = {self.search_path}")

    def wait_for_replay(self):
        (position,), = self.primary.sql("SELECT pg_current_wal_flush_lsn()")
        query = f"SELECT pg_last_wal_replay_lsn() >= '{position}'"
        for standby in self.standbys:
            wait_for(f"node {standby.node} to replay",
                     lambda: standby.sql(query)[0][0])
