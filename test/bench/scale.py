"""Measures many clients, many pools, many children and a long run.

  scale.py clients|pools|children|tls
  scale.py soak [MINUTES]

Run ./bench --quick once before it. See doc/internals/benchmarks.md.
"""

import os
import resource
import selectors
import shutil
import signal
import socket
import statistics
import struct
import sys
import time

import bench
import peers
import process_tree
import servers
import small_pool
import workloads

ROUNDS = 3
READY = b"Z\0\0\0\5I"
TEMP_TABLE = """CREATE TEMP TABLE t (a int);
INSERT INTO t VALUES (1);
SELECT * FROM t;
DROP TABLE t;
"""


def send_select(client):
    client.sendall(b"Q" + struct.pack("!i", 13) + b"SELECT 1\0")


def await_ready(client):
    reply = b""
    while not reply.endswith(READY):
        part = client.recv(4096)
        if not part or (not reply and part.startswith(b"E")):
            raise servers.Failure(f"a client failed: {reply + part!r}")
        reply += part


def connect(peer, user=servers.ROLE):
    """A client that has run one query."""
    client = socket.create_connection(("127.0.0.1", peer.port), timeout=60)
    body = f"user\0{user}\0database\0{servers.DATABASE}\0\0".encode()
    client.sendall(struct.pack("!ii", len(body) + 8, 3 << 16) + body)
    await_ready(client)
    send_select(client)
    await_ready(client)
    return client


def footprint(peer):
    """The peer's anonymous and shared memory in kB, and its descriptors."""
    memory = descriptors = 0
    for pid in process_tree.tree(process_tree.snapshot(), peer.process.pid):
        with open(f"/proc/{pid}/smaps_rollup") as file:
            memory += sum(
                int(line.split()[1])
                for line in file
                if line.startswith(("Pss_Anon:", "Pss_Shmem:"))
            )
        descriptors += len(os.listdir(f"/proc/{pid}/fd"))
    return memory, descriptors


def report(name, samples):
    print(
        name,
        *(f"{statistics.median(column):.2f}" for column in zip(*samples)),
        sep="\t",
        flush=True,
    )


def among_idle(
    run: bench.Bench, peer: peers.Peer, idle_count: int
) -> tuple[float, float, float, float]:
    """One round of many_clients() for one peer."""
    peer.max_clients = 25_000
    peer.start(16)
    run.pgbench(peer, "simple", 16, "-T", "1")
    few = run.timed(peer, "simple", 16)
    before = footprint(peer)[0]
    idle = [connect(peer) for _ in range(idle_count)]
    bytes_each = (footprint(peer)[0] - before) * 1024 / idle_count
    run.pgbench(peer, "simple", 1000, "-t", "3")
    many = run.timed(peer, "simple", 1000)
    for client in idle:
        client.close()
    peer.stop()
    return few[1], many[1], many[3], bytes_each


def many_clients(run):
    idle_count = min(
        20_000, resource.getrlimit(resource.RLIMIT_NOFILE)[0] - 1500
    )
    print(
        f"{idle_count} idle clients; columns: CPU us with 16 clients, "
        "with 1,000 active ones, p99 ms, bytes per idle client"
    )
    # The machine's speed drifts, so each round measures every peer.
    samples = {peer.name: [] for peer in run.peers}
    for number in range(ROUNDS):
        for peer in reversed(run.peers) if number % 2 else run.peers:
            samples[peer.name].append(among_idle(run, peer, idle_count))
    for name, rounds in samples.items():
        report(name, rounds)


def take_turns(peer, clients, count):
    """The peer's CPU microseconds per query, with 16 active at a time."""
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client, selectors.EVENT_READ)
        cpu, sent, done = peer.cpu_ns(), 0, 0
        while done < count:
            while sent < min(done + 16, count):
                send_select(clients[sent % len(clients)])
                sent += 1
            for key, _ in selector.select():
                await_ready(key.fileobj)
                done += 1
    return (peer.cpu_ns() - cpu) / 1000 / count


def many_pools(run):
    users = [f"user{i}" for i in range(1000)]
    run.cluster.sql(
        run.cluster.port,
        ";".join(f"CREATE ROLE {user} LOGIN" for user in users),
    )
    run.cluster.settle()
    print("1,000 clients; columns: CPU us with one pool, with 1,000 pools")
    for peer in run.peers:
        peer.users, peer.max_clients = [servers.ROLE, *users], 5000
        peer.start(16)
        groups = [connect(peer) for _ in users], [
            connect(peer, user) for user in users
        ]
        samples = [
            [take_turns(peer, clients, 20_000) for clients in groups]
            for _ in range(ROUNDS + 1)
        ]
        report(peer.name, samples[1:])
        for client in groups[0] + groups[1]:
            client.close()
        peer.stop()


def many_children(run):
    """Rates with Pgpool-II's default sizes and with two children."""
    print(
        "columns: tps in the first second, in the second, later, "
        "and of the temporary table loop as a share of direct"
    )
    peer = run.peers[1]  # this build; PgBouncer comes first
    samples = {}
    for _ in range(ROUNDS):
        direct = run.pgbench(run.cluster, "temp", 20, "-T", "3")[1]
        for peer.mode in ("session", "transaction"):
            for peer.children, peer.max_pool in ((2, 100), (32, 4)):
                peer.start(20)
                rates = [
                    run.pgbench(peer, "simple", 20, "-T", seconds)[1]
                    for seconds in "113"
                ]
                rates.append(
                    run.pgbench(peer, "temp", 20, "-T", "3")[1] / direct
                )
                samples.setdefault(
                    f"{peer.mode}, {peer.children} children", []
                ).append(rates)
                peer.stop()
    for name, rates in samples.items():
        report(name, rates)


def soak(run, minutes="60"):
    """Any failed transaction or lost client ends it with an error."""
    peer = run.peers[1]  # this build; PgBouncer comes first
    peer.start(16)
    idle = [connect(peer) for _ in range(200)]
    print("minute\ttransactions\tmemory kB\tdescriptors", flush=True)
    count = 0
    for minute in range(1, int(minutes) + 1):
        end = time.monotonic() + 60
        for workload in (
            "simple",
            "extended",
            "prepared",
            "tagged",
            "orm",
            "tpcb",
            "temp",
            "connect",
        ):
            arguments = [
                f"{run.cluster.bin}/pgbench",
                "-n",
                *workloads.arguments(workload, run.runner.folder),
                "-c",
                "8",
                "-R",
                "100",
                "-T",
                "7",
                "-h",
                "127.0.0.1",
                "-p",
                str(peer.port),
                "-U",
                servers.ROLE,
                servers.DATABASE,
            ]
            load = run.runner.start(arguments, f"{run.runner.folder}/load")
            time.sleep(3)
            peer.process.send_signal(signal.SIGHUP)
            status = load.wait()
            with open(f"{run.runner.folder}/load", "r+") as file:
                said = file.read()
                file.truncate(0)
            if status != 0:
                raise servers.Failure(said)
            count += workloads.parse_report(said)[0]
        take_turns(peer, idle, len(idle))
        time.sleep(max(end - time.monotonic(), 0))
        print(minute, count, *footprint(peer), sep="\t", flush=True)


def main(arguments):
    cases = {
        "clients": many_clients,
        "pools": many_pools,
        "children": many_children,
        "tls": small_pool.measure,
        "soak": soak,
    }
    if not arguments or arguments[0] not in cases:
        sys.exit(__doc__)
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder = bench.make_folder()
    builds = ",".join(build.name for build in peers.builds().values())
    run = bench.Bench(
        bench.parse_options(["--peers", builds, "--seconds", "5"]), folder
    )
    run.cluster.connections = 1300
    workloads.WORKLOADS["temp"] = (
        ["-f", "{temp.sql}"],
        [20],
        False,
        "a temporary table",
    )
    try:
        for name, text in {
            **workloads.SCRIPTS,
            "temp.sql": TEMP_TABLE,
        }.items():
            run.runner.write(f"{folder}/{name}", text)
        run.cluster.start()
        cases[arguments[0]](run, *arguments[1:])
    finally:
        run.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main(sys.argv[1:])
