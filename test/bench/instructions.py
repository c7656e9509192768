"""Counts the instructions that a proxy runs for one request.

One client repeats a shape while the proxy runs under callgrind, so the
figures repeat on a busy machine. They leave out the kernel's work.
"""
import argparse
import re
import shutil
import time
from functools import partial
from pathlib import Path

import bench
import peers
import servers
import shapes
from shapes import KEY, POINT, Script

# pgweir checks a pooled connection after a pause. Without one before every
# request, chance would decide.
PAUSE = "\\sleep 400 us\n"
SHAPES = {
    "select": Script("simple", POINT),
    "select-extended": Script("extended", POINT),
    "orm": shapes.transaction(
        "simple", "SET LOCAL app.tenant = :a;\n", POINT,
        "SELECT bbalance FROM pgbench_branches WHERE bid = 1;\n",
        "UPDATE pgbench_accounts SET abalance = abalance + 1"
        " WHERE aid = :a;\n"),
    "connect": Script("simple", POINT),
    "scram-connect": Script("simple", POINT),
} | {name: shape for name, shape in shapes.SHAPES.items()
     if isinstance(shape, Script) and not name.startswith("tls-")}
USUAL = ("select", "orm", "savepoint", "local-tenant", "connect",
         "scram-connect", "new-shape-each-time", "insert-5000-rows")
HEAVY = ("result-200kB", "result-2MB", "in-list-20000", "insert-5000-rows")


def instructions_of_acceptor(profile: str) -> int | None:
    """None unless that process has accepted a client."""
    total = re.search(r"^totals: (\d+)", profile, re.MULTILINE)
    accepts = re.search(r"^cfn=accept4?(@|$)", profile, re.MULTILINE)
    return int(total[1]) if total and accepts else None


class Instructions(shapes.Shapes):
    def __init__(self, options: argparse.Namespace, folder: str) -> None:
        super().__init__(options, folder)
        self.profiles = Path(folder, "profiles")
        self.runner.run(["mkdir", str(self.profiles)])
        for peer in self.peers:
            if isinstance(peer, peers.Pgweir):
                peer.children = 1
            peer.wrapper = ("valgrind", "-q", "--tool=callgrind", "--vgdb=no",
                            "--trace-children=yes", "--compress-strings=no",
                            f"--callgrind-out-file={self.profiles}/%p")

    def count(self, name: str, peer: peers.Peer, requests: int) -> int:
        """Over the whole life of the process that serves the clients."""
        script = f"{self.runner.folder}/script"
        self.runner.write(script, PAUSE + KEY + SHAPES[name].text)
        load = [f"{self.cluster.bin}/pgbench", "-n", f"-f{script}",
                f"-M{SHAPES[name].protocol}", "-h127.0.0.1", f"-p{peer.port}",
                f"-U{servers.ROLE}", *["-C"] * name.endswith("connect")]
        peer.start(1, "scram" if name.startswith("scram") else "trust")
        try:
            self.runner.run([*load, "-t5", "--random-seed=1",
                             servers.DATABASE])
            time.sleep(1)  # for the catalog lookups
            self.runner.run([*load, f"-t{requests}", "--random-seed=2",
                             servers.DATABASE])
        finally:
            peer.stop()
        counts = []
        for profile in self.profiles.iterdir():
            text = profile.read_text(errors="replace")
            if count := instructions_of_acceptor(text):
                counts.append(count)
                if self.options.keep:
                    shutil.copy(profile, self.options.keep /
                                f"{name}.{peer.name}.{requests}")
            profile.unlink()
        if len(counts) != 1:
            raise servers.Failure(f"{peer.name} left {len(counts)} profiles")
        return counts[0]

    def per_request(self, name: str, peer: peers.Peer) -> float:
        requests: int = self.options.requests
        if name in HEAVY:
            requests = max(1, requests // 20)
        warm_up = requests // 4 + 1
        short = self.count(name, peer, warm_up)
        return (self.count(name, peer, warm_up + requests) - short) / requests

    def run(self) -> None:
        print(f"Thousands of instructions; {self.peers[0].version_text()}.\n")
        print("| shape |", *(f"{peer.name} |" for peer in self.peers))
        print("|---" * (1 + len(self.peers)) + "|")
        for name in self.options.shapes or USUAL:
            cells = ["" if peer.lacks(SHAPES[name].protocol)
                     else f"{self.per_request(name, peer) / 1000:.1f}"
                     for peer in self.peers]
            print(f"| {name} | {' | '.join(cells)} |", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench --instructions",
                                     description=__doc__)
    parser.add_argument("shapes", nargs="*", help=" ".join(SHAPES))
    parser.add_argument("--requests", type=bench.positive, default=1000,
                        help="large requests get a twentieth")
    parser.add_argument("--keep", type=Path, metavar="FOLDER",
                        help="save the profiles, for callgrind_annotate")
    parser.add_argument("--split", action="store_true",
                        help="also measure pgweir with two standbys")
    options = parser.parse_args()
    for name in set(options.shapes) - set(SHAPES):
        parser.error(f"no shape '{name}': there are {', '.join(SHAPES)}")
    if options.keep and not options.keep.is_dir():
        parser.error(f"{options.keep} is not a folder")
    return options


if __name__ == "__main__":
    shapes.run_all(partial(Instructions, parse_options()))
