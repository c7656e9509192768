"""Loads that pgbench cannot produce, as prepared bytes of the protocol.

A client does not parse the replies, so it costs less than the proxy does.
"""
import socket
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import cycle
from typing import Iterator, Sequence

import servers

IDLE = b"Z\0\0\0\5I"


def message(tag: bytes, body: bytes = b"") -> bytes:
    return tag + struct.pack("!i", len(body) + 4) + body


def query(sql: str) -> bytes:
    return message(b"Q", sql.encode() + b"\0")


def bound(sql: str, value: bytes) -> bytes:
    """An unnamed statement with one parameter, up to its Sync."""
    bind = b"\0\0" + struct.pack("!hhi", 0, 1, len(value)) + value + b"\0\0"
    return (message(b"P", b"\0" + sql.encode() + b"\0\0\0")
            + message(b"B", bind) + message(b"D", b"P\0")
            + message(b"E", b"\0\0\0\0\0") + message(b"S"))


@dataclass(frozen=True)
class Step:
    request: bytes
    ending: bytes = IDLE  # of the reply
    fails: bool = False


class Client:
    def __init__(self, port: int, database: str, tls: bool) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), 60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket.sendall(struct.pack("!ii", 8, 80877103))
            self.socket.recv(1)
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
            self.socket = context.wrap_socket(self.socket)
        body = f"user\0{servers.ROLE}\0database\0{database}\0\0".encode()
        self.run(Step(struct.pack("!ii", len(body) + 8, 196608) + body))

    def run(self, step: Step) -> None:
        self.socket.sendall(step.request)
        tail = b""
        while not tail.endswith(step.ending):
            piece = self.socket.recv(1 << 18)
            if not piece:
                raise servers.Failure(f"disconnected after {tail!r}")
            tail = (tail + piece[-1000:])[-1000:]
        if (b"SERROR\0" in tail) != step.fails:
            raise servers.Failure(f"unexpected reply {tail!r}")

    def close(self) -> None:
        self.socket.sendall(message(b"X"))
        self.socket.close()


@dataclass(frozen=True)
class Load:
    """Each client repeats the requests in turn, and takes its databases in
    turn. A request is a list of steps."""
    requests: Sequence[Sequence[Step]]
    databases: Sequence[str] = (servers.DATABASE,)
    reconnects: bool = False  # for each request


class Workers:
    """Run a load. Their connections last from one run to the next."""

    def __init__(self, load: Load, port: int, tls: bool, count: int) -> None:
        self.load, self.port, self.tls = load, port, tls
        self.shares = [load.databases[i::count] or load.databases
                       for i in range(count)]
        self.clients: dict[tuple[int, str], Client] = {}

    def run(self, seconds: float) -> int:
        """Returns the number of requests. Each database gets at least one."""
        end = time.monotonic() + seconds
        with ThreadPoolExecutor(len(self.shares)) as pool:
            return sum(pool.map(lambda worker: self.repeat(worker, end),
                                range(len(self.shares))))

    def repeat(self, worker: int, end: float) -> int:
        databases = self.shares[worker]
        requests: Iterator[Sequence[Step]] = cycle(self.load.requests)
        count = 0
        while count < len(databases) or time.monotonic() < end:
            key = worker, databases[count % len(databases)]
            if key not in self.clients:
                self.clients[key] = Client(self.port, key[1], self.tls)
            for step in next(requests):
                self.clients[key].run(step)
            if self.load.reconnects:
                self.clients.pop(key).close()
            count += 1
        return count

    def close(self) -> None:
        while self.clients:
            self.clients.popitem()[1].close()
