"""A writer's and a reader's address that move as Kubernetes Services do."""
import socket
import threading
from contextlib import suppress

from machine import HOST


class Service:
    """New connections go to `server`, and open ones stay where they are."""

    def __init__(self, machine, server):
        self.server = server
        self.port = machine.reserve_port()
        self._open = []  # the server of each connection
        self._listener = machine.enter_context(
            socket.create_server((HOST, self.port)))
        threading.Thread(target=self._accept, daemon=True).start()

    def connections_to(self, server):
        return self._open.count(server)

    def _accept(self):
        with suppress(OSError):  # the run has ended
            while True:
                client, _ = self._listener.accept()
                threading.Thread(target=self._forward, daemon=True,
                                 args=(client, self.server)).start()

    def _forward(self, client, server):
        with suppress(OSError), client, socket.create_connection(
                (HOST, server.port)) as upstream:
            self._open.append(server)
            replies = threading.Thread(target=copy, args=(upstream, client),
                                       daemon=True)
            replies.start()
            copy(client, upstream)
            self._open.remove(server)
            replies.join()


def copy(source, target):
    with suppress(OSError):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            target.sendall(data)
    with suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class Services:
    def __init__(self, machine, cluster):
        self.writer = Service(machine, cluster.primary)
        self.reader = Service(machine, cluster.standbys[0])
        # A replaced primary then acknowledges no commit.
        for server in cluster.servers:
            server.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
            server.sql("SELECT pg_reload_conf()")

    def lead_to(self, primary, standby):
        self.writer.server, self.reader.server = primary, standby

    def settings(self):
        """Replaces the nodes of init's file. None removes a line."""
        unused = ("hostname2", "port2", "weight2", "application_name2",
                  "application_name0", "application_name1")
        return dict(
            {f"backend_{name}": None for name in unused},
            backend_port0=self.writer.port, backend_port1=self.reader.port,
            backend_flag0="ALWAYS_PRIMARY|DISALLOW_TO_FAILOVER",
            backend_flag1="DISALLOW_TO_FAILOVER",
            auto_promote="off", synchronous_mode="off")

    def by_server_port(self, counts, servers):
        """Turns counts by a Service's port into upper bounds by server."""
        return {server.port: counts[self.reader.port]
                if server is not self.writer.server
                else counts[self.writer.port] for server in servers}
