"""One interface to all drivers, so that one table of clients serves them.

Statements have the placeholders $1, $2, ... in that order, and integers as
parameters. A result is the list of the first column's values, as integers.
"""
import re
import socket
from contextlib import contextmanager
from pathlib import Path

import psycopg
from psycopg import pq

from machine import HOST, ROOT
from servers import DATABASE

HERE = Path(__file__).resolve().parent
# notifications() returns this for the warning that a shared listener was lost.
LISTENER_LOST = 0


class DatabaseError(Exception):
    def __init__(self, sqlstate, message):
        super().__init__(f"{sqlstate or '-'} {' '.join(message.split())}")
        self.sqlstate = sqlstate


@contextmanager
def translated_errors():
    try:
        yield
    except psycopg.Error as error:
        raise DatabaseError(error.sqlstate, str(error)) from None
    except MemoryError:  # psycopg.pq's name for libpq's null result
        raise DatabaseError(None, "the connection is closed") from None


def conninfo(port, user, password, name):
    return (f"host={HOST} port={port} dbname={DATABASE} user={user} "
            f"password={password} application_name={name}")


class Libpq:
    """Plain libpq. It sends no startup parameter but application_name."""

    def __init__(self, *login):
        self._connection = pq.PGconn.connect(conninfo(*login).encode())
        self._prepared = {}
        self._notifications = []
        self._connection.notice_handler = self._on_notice
        if self._connection.status != pq.ConnStatus.OK:
            message = self._connection.error_message.decode()
            self.close()
            raise DatabaseError(None, message)

    def _on_notice(self, notice):
        if notice.error_field(pq.DiagnosticField.SQLSTATE) == b"01000":
            self._notifications.append(LISTENER_LOST)

    def _values(self, result):
        if result.status == pq.ExecStatus.FATAL_ERROR:
            sqlstate = result.error_field(pq.DiagnosticField.SQLSTATE) or b""
            # Only the connection's message includes a FATAL before the end.
            message = self._connection.error_message or result.error_message
            raise DatabaseError(sqlstate.decode(), message.decode())
        values = (result.get_value(row, 0) for row in range(result.ntuples))
        return [int(value) for value in values]

    @staticmethod
    def _encode(parameters):
        return [str(value).encode() for value in parameters]

    @translated_errors()
    def query(self, sql, *parameters):
        if not parameters:
            return self._values(self._connection.exec_(sql.encode()))
        return self._values(self._connection.exec_params(
            sql.encode(), self._encode(parameters)))

    @translated_errors()
    def prepared(self, sql, *parameters):
        if sql not in self._prepared:
            name = f"s{len(self._prepared)}".encode()
            self._values(self._connection.prepare(name, sql.encode()))
            self._prepared[sql] = name
        return self._values(self._connection.exec_prepared(
            self._prepared[sql], self._encode(parameters)))

    @translated_errors()
    def pipeline(self, sql, *values):
        """Runs the statement for each value, with one Sync at the end."""
        connection = self._connection
        connection.enter_pipeline_mode()
        for value in values:
            connection.send_query_params(sql.encode(), self._encode([value]))
        connection.pipeline_sync()
        # A null follows each statement's result, and the Sync has one too.
        results = [connection.get_result() for _ in range(2 * len(values) + 1)]
        if connection.status == pq.ConnStatus.OK:
            connection.exit_pipeline_mode()
        for result in filter(None, results):
            self._values(result)
        if not results[-1]:
            raise DatabaseError(None, connection.error_message.decode())

    @translated_errors()
    def copy(self, sql, *values):
        self.query(sql)
        for value in values:
            self._connection.put_copy_data(f"{value}\n".encode())
        self._connection.put_copy_end()
        for result in list(iter(self._connection.get_result, None)):
            self._values(result)

    @translated_errors()
    def notifications(self):
        self._connection.consume_input()
        payloads = [int(one.extra)
                    for one in iter(self._connection.notifies, None)]
        warnings, self._notifications = self._notifications, []
        return warnings + payloads

    def begin(self, mode=""):
        self.query(f"BEGIN {mode}".strip())

    def commit(self):
        self.query("COMMIT")

    def rollback(self):
        self.query("ROLLBACK")

    def closed(self):
        return self._connection.status != pq.ConnStatus.OK

    def close(self):
        self._connection.finish()


class Psycopg:
    """psycopg 3, which prepares a statement at its sixth execution."""

    @translated_errors()
    def __init__(self, *login):
        self._connection = psycopg.connect(conninfo(*login), autocommit=True)
        self._notifications = []
        self._connection.add_notify_handler(
            lambda one: self._notifications.append(int(one.payload)))
        self._connection.add_notice_handler(self._on_notice)

    def _on_notice(self, notice):
        if notice.sqlstate == "01000":
            self._notifications.append(LISTENER_LOST)

    @staticmethod
    def _placeholders(sql):
        return re.sub(r"\$\d+", "%s", sql)

    @translated_errors()
    def query(self, sql, *parameters, prepare=None):
        cursor = self._connection.execute(
            self._placeholders(sql), parameters or None, prepare=prepare)
        return [int(row[0]) for row in cursor] if cursor.description else []

    def prepared(self, sql, *parameters):
        return self.query(sql, *parameters, prepare=True)

    @translated_errors()
    def pipeline(self, sql, *values):
        self._connection.cursor().executemany(
            self._placeholders(sql), [[value] for value in values])

    @translated_errors()
    def copy(self, sql, *values):
        with self._connection.cursor().copy(sql) as copy:
            for value in values:
                copy.write_row([value])

    def notifications(self):
        self.query("SELECT 1")
        received, self._notifications = self._notifications, []
        return received

    @translated_errors()
    def begin(self, mode=""):
        self._connection.autocommit = False
        if mode:  # psycopg 3.1 cannot unset it, and a client has one mode
            self._connection.read_only = mode == "READ ONLY"

    @translated_errors()
    def commit(self):
        self._connection.commit()
        self._connection.autocommit = True

    @translated_errors()
    def rollback(self):
        self._connection.rollback()
        self._connection.autocommit = True

    def closed(self):
        return self._connection.closed

    def close(self):
        self._connection.close()


class Remote:
    """A connection of a driver in another process, over a socket of its own.

    A request is one line: the method's name and its arguments, separated by
    tabs. The reply is "ok" and the values, or "error", SQLSTATE and message.
    The method "closed" returns one value for true, and none for false.
    """

    def __init__(self, driver_port, port, user, password, name):
        with socket.create_connection((HOST, driver_port)) as channel:
            self._stream = channel.makefile("rw")
        self._call("connect", HOST, port, DATABASE, user, password, name)

    def _call(self, *request):
        print(*request, sep="\t", file=self._stream, flush=True)
        status, *values = self._stream.readline().rstrip("\n").split("\t")
        if status == "error":
            raise DatabaseError(*values)
        if status != "ok":
            raise RuntimeError("the driver's program has ended")
        return [int(value) for value in values]

    def __getattr__(self, method):
        return lambda *arguments: self._call(method, *arguments)

    def close(self):
        self._stream.close()


def remote(machine, command, environment=None):
    port = machine.reserve_port()
    machine.serve("driver", port, [*command, port], environment)
    return lambda *login: Remote(port, *login)


# Each returns a function that connects with a port, user, password and name.
DRIVERS = {
    "libpq": lambda machine: Libpq,
    "psycopg": lambda machine: Psycopg,
    "jdbc": lambda machine: remote(machine, [
        "java", "-XX:TieredStopAtLevel=1", "-cp",
        "/usr/share/java/postgresql.jar", HERE / "MatrixDriver.java"]),
    "node": lambda machine: remote(
        machine, ["node", HERE / "matrix_driver.js"],
        {"NODE_PATH": f"{ROOT}/build/node/node_modules"}),
}
