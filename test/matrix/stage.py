"""The servers, proxies and clients of one run, as the events use them."""
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from dataclasses import dataclass
from typing import Optional

from clients import (CLIENTS, FIRST_LOGIN, FRIENDLY_USERS, LONG_LIVED_USER,
                     SCHEMA, Client)
from drivers import DatabaseError, Libpq
from load import Load
from machine import PASSWORD, wait_for
from proxies import start_proxies
from servers import DATABASE, Cluster, Server, send_signal, wait_for_exit
from services import Services


class EventFailed(Exception):
    pass


@dataclass
class Loss:
    server: Server
    was_primary: bool
    pid: Optional[int]  # None if all sessions of the server are lost
    began: float
    ended: float = 0.0


class Stage:
    def __init__(self, machine, file, control, event_count):
        self.machine, self.file, self.control = machine, file, control
        self.cluster = Cluster(machine)
        self.proxies = []
        self.services = None
        self.losses = []  # of the current event
        self.newcomer = None
        self.afterwards = []  # these undo the event once it has been judged
        self.splits_transactions = False
        self._new_users = [f"user{number}" for number in range(event_count)]
        users = {*FRIENDLY_USERS, *(one.user for one in CLIENTS.values()),
                 *self._new_users}
        self.load = Load("strict" if control else file.causal_reads,
                         dict.fromkeys(users, PASSWORD))

    def start(self, connect, settings, has_traps):
        self.cluster.start()
        self.primary.sql("".join(
            f"CREATE ROLE {user} LOGIN PASSWORD '{password}';"
            for user, password in self.load.passwords.items()))
        self.primary.sql("ALTER ROLE admin CREATEROLE; "
                         f"GRANT {LONG_LIVED_USER} TO admin WITH ADMIN OPTION")
        self.primary.sql(SCHEMA, DATABASE)
        for user in FRIENDLY_USERS:
            self.primary.sql(f"ALTER ROLE {user} SET search_path = public")
        if has_traps:
            self.cluster.set_traps()
        self.splits_transactions = (
            not self.control
            and settings.get("transaction_routing") != "primary")
        if self.control == "primary":
            settings = settings | {"route": "primary"}
        if self.file.has_services:
            self.services = Services(self.machine, self.cluster)
            settings = self.services.settings() | settings
        if self.control != "direct":
            self.proxies = start_proxies(self.machine, self.cluster, self.file,
                                         self.load.passwords, settings)
        for proxy in self.proxies:
            wait_for("pgweir to be ready", lambda: proxy.status()["ready"])
        self.machine.callback(self.load.stop)
        for number, port in enumerate(self.ports):
            for name, client in CLIENTS.items():
                self.load.add(name + (f"_{number}" if number else ""),
                              client, connect, port)

    @property
    def ports(self):
        return [one.port for one in self.proxies or [self.primary]]

    @property
    def primary(self):
        return self.cluster.primary

    @property
    def standby(self):
        return self.cluster.standbys[0]

    def console(self, command):
        return self.proxies[0].console(command)

    def first_login(self):
        """Starts the event's new user, unless that has happened."""
        if self.newcomer is None:
            self.newcomer = self.load.add(
                "first_login", Client(FIRST_LOGIN, self._new_users.pop()),
                Libpq, self.ports[-1])

    def last(self, seconds):
        """Lets the present condition last, with a first login in it."""
        self.first_login()
        time.sleep(seconds)

    def replace_connections(self, servers):
        """Ends the long-lived user's idle server connections, as age would.

        RECONNECT would also reset what pgweir has cached about the user, and
        hide the faults of other users' connections.
        """
        def is_listed(server_pids):
            return any(int(row["remote_pid"]) in server_pids
                       for proxy in self.proxies
                       for row in proxy.console("SHOW SERVERS"))
        if not self.proxies:
            return
        with self.load.between_requests(self.load.long_lived):
            pids = [pid for server in servers for pid, in server.sql(
                "SELECT pid FROM pg_stat_activity WHERE state = 'idle' AND "
                f"usename = '{LONG_LIVED_USER}'")]
            send_signal(pids, signal.SIGTERM)
            # A request that is sent before that would rightly be lost.
            wait_for("pgweir to notice the closed connections",
                     lambda: not is_listed(pids))

    def end_event(self):
        if self.newcomer:
            self.load.remove(self.newcomer)
        self.newcomer, self.losses = None, []

    def connect(self, user):
        return closing(Libpq(self.ports[0], user, self.load.passwords[user],
                             "event"))

    def sql(self, *statements, user="owner", fails_with=None):
        """Runs statements as a client. Only the last one may fail."""
        with self.connect(user) as connection:
            for statement in statements:
                try:
                    connection.query(statement)
                except DatabaseError as error:
                    if (statement, error.sqlstate) == (statements[-1],
                                                       fails_with):
                        return
                    raise EventFailed(f"{statement}: {error}") from None
        if fails_with:
            raise EventFailed(f"{statements[-1]}: no error {fails_with}")

    def repeat_until_split(self, connection, *statements):
        """The first reads of a table run on the primary, during its lookup."""
        def ran_on_standby():
            began = time.time()
            for statement in statements:
                connection.query(statement)
            return any(one.client == "event" and "SELECT" in one.sql
                       for server in self.cluster.standbys
                       for one in server.statements(began))
        wait_for("a read to use a standby", ran_on_standby)

    def amid_transactions(self, action, *arguments, seconds=1.5, **options):
        """Runs an action that may wait for the clients' open transactions.

        They continue when it has ended, or after that many seconds.
        """
        with ThreadPoolExecutor() as pool, self.load.open_transactions():
            result = pool.submit(action, *arguments, **options)
            self.first_login()
            deadline = time.monotonic() + seconds
            wait_for("the action",
                     lambda: result.done() or time.monotonic() > deadline)
        result.result()

    @contextmanager
    def losing(self, server, pid=None):
        """Declares that the block ends a server's sessions, or one of them."""
        loss = Loss(server, server is self.primary, pid, time.time())
        self.losses.append(loss)
        yield
        loss.ended = time.time()

    def kill(self, server):
        with self.losing(server):
            pids = server.kill()
        wait_for_exit(pids)

    def wait_for_promotion(self):
        """Returns the former primary."""
        def promoted():
            return next(filter(Server.is_primary, self.cluster.standbys), None)
        wait_for("a promotion", promoted)
        former, self.cluster.primary = self.primary, promoted()
        return former

    def promote(self, server):
        """Promotes as a cluster manager does, without pgweir."""
        server.sql("SELECT pg_promote()")
        self.cluster.primary = server

    def rejoin(self, server):
        self.machine.run("./pgweir", "rejoin", "-D", server.data,
                         "--servers-file", "init/rejoin.conf")

    def wait_for_node(self, server, *statuses):
        wait_for(f"node {server.node} to be {' or '.join(statuses)}",
                 lambda: all(
                     proxy.status()["nodes"][server.node]["status"] in statuses
                     for proxy in self.proxies))
