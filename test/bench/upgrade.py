"""Measures how long clients wait in "pgweir upgrade".

It needs build/release, and ./bench --quick once before it.
"""

import resource
import shutil
import signal
import socket
import ssl
import statistics
import struct
import time
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack

import bench
import peers
import scale
import servers

ROUNDS = 5
HOLDERS = 4  # processes with clients; one might lack the descriptors
held: list[socket.socket] = []  # of this holder


def connect(port: int, context: ssl.SSLContext | None) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", port), timeout=60)
    client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    if context:
        client.sendall(struct.pack("!ii", 8, 80877103))
        client.recv(1)
        client = context.wrap_socket(client)
    body = f"user\0{servers.ROLE}\0database\0{servers.DATABASE}\0\0".encode()
    client.sendall(struct.pack("!ii", len(body) + 8, 3 << 16) + body)
    scale.await_ready(client)
    return client


def replace_clients(port: int, uses_tls: bool, count: int) -> None:
    """Only new TLS clients cost the work of setting up a relay."""
    while held:
        held.pop().close()
    context = ssl._create_unverified_context() if uses_tls else None
    held.extend(connect(port, context) for _ in range(count))
    query_all()


def query_all() -> None:
    for client in held:
        scale.send_select(client)
        scale.await_ready(client)


def longest_wait(run: bench.Bench, peer: peers.Peer) -> float:
    """Upgrades while one client queries without a pause. In seconds."""
    command = [peer.program(), "-f", f"{peer.folder}/pgweir.conf", "upgrade"]
    replace_clients(peer.port, peer.login == "tls", 1)
    longest = 0.0
    with ThreadPoolExecutor() as pool:
        upgrade = pool.submit(run.runner.run, command)
        while not upgrade.done():
            began = time.monotonic()
            query_all()
            longest = max(longest, time.monotonic() - began)
    upgrade.result()
    return longest


def measure(run: bench.Bench, login: str, count: int) -> list[float]:
    peer = run.peers[1]  # this build; PgBouncer comes first
    peer.max_clients, peer.children = 25_000, 4
    waits = []
    with ExitStack() as stack:
        peer.start(16, login)
        stack.callback(peer.stop)
        holders = [stack.enter_context(ProcessPoolExecutor(1))
                   for _ in range(HOLDERS)]
        # The handshakes of so many clients take minutes.
        for _ in range(1 if login == "tls" and count > 1000 else ROUNDS):
            for job in [one.submit(replace_clients, peer.port, login == "tls",
                                   count // HOLDERS) for one in holders]:
                job.result()
            waits.append(longest_wait(run, peer))
            for job in [one.submit(query_all) for one in holders]:
                job.result()
    return waits


def main() -> None:
    most_files = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder = bench.make_folder()
    run = bench.Bench(bench.parse_options([]), folder)
    try:
        run.cluster.start()
        print("clients\tlogin\tmedian s\tlongest s")
        for count in (1000, 20_000):
            for login in ("trust", "tls"):
                waits = measure(run, login, count)
                print(f"{count}\t{login}\t{statistics.median(waits):.2f}"
                      f"\t{max(waits):.2f}", flush=True)
    finally:
        run.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
