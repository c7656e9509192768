"""Clients that write and read all the time, and record each request."""
import threading
import time
import uuid
from dataclasses import dataclass

import psycopg2

PERIOD = 0.2
SERVER = "current_setting('test.server')"
WRITE = f"INSERT INTO items VALUES (%(id)s) RETURNING {SERVER}"
READ = f"SELECT {SERVER}, count(*) FROM items"


@dataclass
class Request:
    id: str
    began: float
    ended: float
    server: str  # the address of the pod that ran it
    error: str


def connect(host, port, user="app", password="app-secret"):
    # A deleted pod sends no reset, so only these timeouts end a connection.
    connection = psycopg2.connect(
        host=host, port=port, dbname="app", user=user, password=password,
        connect_timeout=5, tcp_user_timeout=5000, keepalives_idle=2,
        keepalives_interval=1)
    connection.autocommit = True
    return connection


class Client(threading.Thread):
    """Repeats a statement. After an error it connects again."""

    def __init__(self, address, statement, stays_connected):
        super().__init__(daemon=True)
        self.address = address
        self.statement = statement
        self.stays_connected = stays_connected
        self.requests = []
        self.stopping = threading.Event()
        self.start()

    def run(self):
        connection = None
        while not self.stopping.wait(PERIOD):
            id, began, server, error = uuid.uuid4().hex, time.time(), "", ""
            try:
                connection = connection or connect(*self.address)
                cursor = connection.cursor()
                cursor.execute(self.statement, {"id": id})
                server = cursor.fetchone()[0]
            except psycopg2.Error as failure:
                error = f"{failure.pgcode} {' '.join(str(failure).split())}"
            self.requests.append(
                Request(id, began, time.time(), server, error))
            if connection and (error or not self.stays_connected):
                connection.close()
                connection = None
        if connection:
            connection.close()

    def successes(self, since=0):
        return [one for one in self.requests
                if not one.error and one.began >= since]

    def errors(self):
        return [one.error for one in self.requests if one.error]

    def longest_pause(self):
        times = [one.ended for one in self.successes()]
        return max(b - a for a, b in zip(times, times[1:]))


class Application:
    """The four clients of one way to the database.

    `writes` and `reads` are a host and a port each. With pgweir, `reader` uses
    the port of the writes, and `port_reader` the reader port. Without it, both
    use the standbys' Service, which `reader` follows with new connections.
    """

    def __init__(self, writes, reads, direct=False):
        self.new_writer = Client(writes, WRITE, stays_connected=False)
        self.open_writer = Client(writes, WRITE, stays_connected=True)
        self.reader = Client(reads if direct else writes, READ,
                             stays_connected=not direct)
        self.port_reader = Client(reads, READ, stays_connected=True)
        self.clients = {
            "new_writer": self.new_writer, "open_writer": self.open_writer,
            "reader": self.reader, "port_reader": self.port_reader}

    def writes(self):
        """Returns those that were acknowledged."""
        return self.new_writer.successes() + self.open_writer.successes()

    def has_succeeded(self, times, since=0):
        return all(len(client.successes(since)) >= times
                   for client in self.clients.values())

    def stop(self):
        for client in self.clients.values():
            client.stopping.set()
