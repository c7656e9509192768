"""Clients that keep one connection each, and end at their first error."""
import threading
import time
from contextlib import closing

from drivers import DatabaseError, Libpq
from machine import PASSWORD, wait_for
from servers import DATABASE

SCHEMA = f"""
CREATE ROLE app LOGIN PASSWORD '{PASSWORD}';
-- An insert fails if the sequence was not carried over.
CREATE TABLE entry (id serial PRIMARY KEY, client int, number int);
ALTER TABLE entry OWNER TO app;
"""
INSERT = "INSERT INTO entry (client, number) VALUES ($1, $2)"
COUNT = "SELECT count(*) FROM entry"
PACE = 0.1  # seconds between the rounds of a client


class Client(threading.Thread):
    def __init__(self, traffic, number, port, action):
        super().__init__(daemon=True, name=f"{action.__name__}_{number}")
        self.traffic, self.number = traffic, number
        self.port, self.action = port, action
        self.rounds, self.longest_wait = 0, 0.0
        self.error = None

    def run(self):
        try:
            with closing(Libpq(self.port, "app", PASSWORD, self.name)) as link:
                while not self.traffic.stopping.wait(PACE):
                    began = time.monotonic()
                    self.action(self, link)
                    self.longest_wait = max(self.longest_wait,
                                            time.monotonic() - began)
                    self.rounds += 1
        except (DatabaseError, AssertionError) as error:
            self.error = f"{self.name}: {error}"

    def write(self, link):
        link.prepared(INSERT, self.number, self.rounds)
        self.traffic.acknowledged.append((self.number, self.rounds))

    def read(self, link):
        """A read must see the earlier writes through every proxy."""
        expected = len(self.traffic.acknowledged)
        found, = link.prepared(COUNT)
        assert found >= expected, f"a read saw {found} of {expected} rows"

    def read_and_write(self, link):
        link.query("BEGIN")
        self.read(link)
        link.query(INSERT, self.number, self.rounds)
        link.query("COMMIT")
        self.traffic.acknowledged.append((self.number, self.rounds))


class Traffic:
    def __init__(self, proxies):
        self.acknowledged = []
        self.stopping = threading.Event()
        self.clients = []
        for proxy in proxies:
            for action in (Client.write, Client.read, Client.read_and_write):
                client = Client(self, len(self.clients), proxy.port, action)
                self.clients.append(client)
                client.start()

    def check_errors(self):
        errors = [one.error for one in self.clients if one.error]
        assert not errors, "\n".join(errors)

    def wait_for_progress(self, proxy=None):
        goals = {one: one.rounds + 10 for one in self.clients
                 if proxy is None or one.port == proxy.port}

        def reached():
            self.check_errors()
            return all(one.rounds >= goal for one, goal in goals.items())
        wait_for("the clients to make progress", reached)

    def stop(self):
        self.stopping.set()
        wait_for("the clients to end",
                 lambda: not any(one.is_alive() for one in self.clients))
        self.check_errors()

    def check_rows(self, server):
        rows = server.sql("SELECT client, number FROM entry", DATABASE)
        assert sorted(rows) == sorted(self.acknowledged), (
            f"node {server.node} has {len(rows)} rows instead of "
            f"{len(self.acknowledged)}, and lacks "
            f"{sorted(set(self.acknowledged) - set(rows))}")
