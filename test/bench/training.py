"""Runs common requests through an instrumented pgweir, for ./package.

The compiler optimizes code for size if no request here reaches it, and for
speed by how often they do. So every shape runs briefly, and the common ones
run longer.
"""
import argparse
from contextlib import closing
from functools import partial
from pathlib import Path

import instructions
import peers
import servers
import shapes
from shapes import KEY, POINT, Script
from wire_load import Workers

# A script, its clients, and their login. 64 clients share connections.
COMMON = (
    *((Script(protocol, POINT), clients, "trust")
      for protocol in ("simple", "extended", "prepared")
      for clients in (2, 64)),
    *((Script(protocol, instructions.SHAPES["orm"].text.replace(
        "SET LOCAL app.tenant = :a", "SET LOCAL app.tenant = 7")), 8, "trust")
      for protocol in ("extended", "prepared")),
    *((instructions.SHAPES[name], 8, "trust") for name in (
        "orm", "savepoint", "local-tenant", "new-shape-each-time")),
    (Script("extended", POINT), 8, "tls"),
)
LOGINS = ("trust", "scram", "tls")


class Training(shapes.Shapes):
    def __init__(self, options: argparse.Namespace, folder: str) -> None:
        super().__init__(options, folder)
        self.peers = [kind(self.runner, self.cluster, self.peers[0].port)
                      for kind in (shapes.OneNode, peers.PgweirTransaction,
                                   peers.Pgweir)]
        self.runner.environment["LLVM_PROFILE_FILE"] = f"{folder}/%c%m.profraw"

    def pgbench(self, peer: peers.Peer, shape: Script, *options: str) -> None:
        script = f"{self.runner.folder}/script"
        self.runner.write(script, KEY + shape.text)
        self.runner.run([
            f"{self.cluster.bin}/pgbench", "-n", f"-f{script}", *options,
            f"-M{shape.protocol}", "-h127.0.0.1", f"-p{peer.port}",
            f"-U{servers.ROLE}", servers.DATABASE])

    def run_common(self, peer: peers.Peer, login: str) -> None:
        self.pgbench(peer, Script("simple", POINT), "-C", "-c4", "-t200")
        for shape, clients, its_login in COMMON:
            if its_login == login:
                self.pgbench(peer, shape, f"-c{clients}",
                             f"-t{4000 // clients}")

    def run_every_shape(self, peer: peers.Peer) -> None:
        self.cluster.sql(  # a shape divides by it, in order to fail
            self.cluster.port, "UPDATE pgbench_accounts SET abalance = 0"
            " WHERE abalance <> 0", database=servers.DATABASE)
        for shape in shapes.SHAPES.values():
            if isinstance(shape, Script):
                self.pgbench(peer, shape, "-c2", "-t10")
            elif shape.databases is not shapes.TENANTS:
                with closing(Workers(shape, peer.port, False, 2)) as workers:
                    workers.run(.1)

    def run(self) -> None:
        for peer in self.peers:
            for login in LOGINS:
                peer.start(peers.CLIENTS, login)
                if login == "trust":
                    self.run_every_shape(peer)
                self.run_common(peer, login)
                peer.stop()
        (counters,) = Path(self.runner.folder).glob("*.profraw")
        self.options.output.write_bytes(counters.read_bytes())


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path, help="a file for llvm-profdata")
    parser.set_defaults(split=False)
    shapes.run_all(partial(Training, parser.parse_args()))
