"""Runs each client in a thread, and records its writes and its failures."""
import itertools
import threading
import time
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass

from clients import FRIENDLY_USERS, qualified
from drivers import DatabaseError
from machine import wait_for

PAUSE = 0.25  # seconds between a client's requests


class WrongResult(Exception):
    pass


@dataclass
class Failure:
    session: "Session"
    statement: str
    error: Exception
    # When the request began, or the connection if it keeps state.
    open_since: float
    sent: float
    failed: float


class Load:
    """What all sessions share."""

    def __init__(self, causal_reads, passwords):
        self.causal_reads, self.passwords = causal_reads, passwords
        self.sessions = []
        self.failures = []
        self.acknowledged = {}  # the name of the client, by row
        self.latest_rows = {}  # by Session.visibility_scope()
        # The edition that search_path selects, and when all must use it.
        self.edition, self.edition_due = 1, 0.0
        self.row_numbers = itertools.count(1)
        self.may_continue = threading.Event()
        self.may_continue.set()

    @property
    def long_lived(self):
        return [one for one in self.sessions if one.client.is_long_lived]

    def add(self, name, client, connect, port, pause=PAUSE):
        session = Session(self, name, client, connect, port, pause)
        self.sessions.append(session)
        session.start()
        return session

    def remove(self, session):
        session.stopping.set()
        session.join(60)
        self.sessions.remove(session)

    def stop(self):
        for session in self.sessions:
            session.stopping.set()

    def take_failures(self):
        count = len(self.failures)
        return [self.failures.pop(0) for _ in range(count)]

    @contextmanager
    def open_transactions(self):
        """Keeps each client that can wait in the middle of a transaction."""
        holders = [one for one in self.sessions if one.client.holds]
        wait_for("the clients to continue",
                 lambda: not any(one.is_held for one in holders))
        self.may_continue.clear()
        try:
            wait_for("the clients to open their transactions",
                     lambda: all(one.is_held for one in holders))
            yield
        finally:
            self.may_continue.set()

    @contextmanager
    def between_requests(self, sessions):
        with ExitStack() as paused:
            for session in sessions:
                if not session.request_lock.acquire(timeout=60):
                    raise TimeoutError(f"{session.name} still waits for "
                                       f"{session.statement}")
                paused.callback(session.request_lock.release)
            yield

    @contextmanager
    def no_logins(self):
        sessions = list(self.sessions)
        for session in sessions:
            session.login_lock.acquire()
        try:
            yield
        finally:
            for session in sessions:
                session.login_lock.release()


class Session(threading.Thread):
    """One client. After an error it goes on to its next request."""

    def __init__(self, load, name, client, connect, port, pause):
        super().__init__(name=name, daemon=True)
        self.load, self.client = load, client
        self.connect, self.port, self.pause = connect, port, pause
        self.stopping = threading.Event()
        self.login_lock = threading.Lock()
        self.request_lock = threading.Lock()
        self.connection = None
        self.editions = []  # one for each request that used one
        self.turn = self.turn_on_connection = 0
        self.is_held = False
        self.statement = ""
        self.connected = self.began = self.sent = 0.0
        self.last_success = 0.0  # when that request began
        self._reported_turn = 0

    def run(self):
        while not self.stopping.is_set():
            with self.request_lock:
                self.turn += 1
                self.began = time.time()
                try:
                    self._request()
                except Exception as error:  # a thread has no caller
                    self.report(error)
                    self._roll_back()
            self.stopping.wait(self.pause)
        self.disconnect()

    def _request(self):
        if self.connection is None:
            with self.login_lock:
                self.statement, self.sent = "login", time.time()
                self.connected, self.turn_on_connection = self.sent, 0
                user = self.client.user
                self.connection = self.connect(
                    self.port, user, self.load.passwords[user], self.name)
        self.turn_on_connection += 1
        self.client.request(self)
        if self._reported_turn != self.turn:
            self.last_success = self.began

    def _roll_back(self):
        """Keeps a connection that still works, as a client-side pool does."""
        with suppress(DatabaseError):
            if self.connection and not self.client.pin:
                self.connection.rollback()
                self.connection.query("SELECT 1")
                return
        # Many pools keep every connection that is still open.
        if (not self.client.is_long_lived or not self.connection
                or self.connection.closed()):
            self.disconnect()

    def disconnect(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def call(self, method, *arguments):
        if arguments and self.client.user not in FRIENDLY_USERS:
            arguments = (qualified(arguments[0]), *arguments[1:])
        self.statement = " ".join(map(str, (method, *arguments)))
        self.sent = time.time()
        return getattr(self.connection, method)(*arguments)

    def expect(self, values, method, *arguments):
        result = self.call(method, *arguments)
        if result != values:
            raise WrongResult(f"got {result} instead of {values}")

    def note_editions(self, editions):
        """Checks what the statements of one transaction have returned."""
        if len(set(editions)) != 1:
            raise WrongResult(f"one transaction used the schemas {editions}")
        self.editions.append(editions[0])
        if (editions[0] != self.load.edition
                and self.began > self.load.edition_due):
            raise WrongResult("it still has the earlier search_path")

    def report(self, error):
        """Records a request's first error. Later ones follow from it."""
        if self._reported_turn == self.turn and isinstance(error,
                                                           DatabaseError):
            return
        self._reported_turn = self.turn
        self.load.failures.append(Failure(
            self, self.statement, error,
            self.connected if self.client.keeps_state else self.began,
            self.sent, time.time()))

    def midpoint(self):
        """Waits if an event needs open transactions. Returns if it did."""
        if self.load.may_continue.is_set():
            return False
        self.is_held = True
        self.load.may_continue.wait()
        self.is_held = False
        return True

    def new_row(self):
        return next(self.load.row_numbers)

    def visibility_scope(self):
        """Sessions with the same scope must see each other's writes."""
        return {"session": (self.name, self.connected), "global": self.port,
                "strict": None}[self.load.causal_reads]

    def acknowledge(self, *rows):
        for row in rows:
            self.load.acknowledged[row] = self.name
            self.load.latest_rows[self.visibility_scope()] = row

    def latest_visible_row(self):
        return self.load.latest_rows.get(self.visibility_scope())
