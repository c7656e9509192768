"""The case `tls` of scale.py: latency of a pool smaller than the children."""

import re
import statistics

import peers
import servers

ROUNDS = 3
INI = """
[databases]
{database} = host=127.0.0.1 port={server_port} pool_size={pool_size}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = {port}
unix_socket_dir =
auth_type = trust
auth_file = {folder}/users
pool_mode = transaction
server_tls_sslmode = require
client_tls_sslmode = require
client_tls_cert_file = {certificate}
client_tls_key_file = {key}
"""


class Pooler(peers.Peer):
    """Runs another peer's program with the pgbouncer.ini above."""

    pool_size = 1

    def __init__(self, peer):
        self.name, self.path = peer.name, peer.program()
        super().__init__(peer.runner, peer.cluster, peer.port)

    def command(self, clients):
        self.write_users()
        certificate, key = self.certificate()
        text = INI.format(database=servers.DATABASE, port=self.port,
                          server_port=self.cluster.port, folder=self.folder,
                          pool_size=self.pool_size, certificate=certificate,
                          key=key)
        if self.name.startswith("pgweir"):
            text += "num_init_children = 8\n"
        self.runner.write(f"{self.folder}/pgbouncer.ini", text)
        return [self.path, f"{self.folder}/pgbouncer.ini"]


def mean_latency_ms(run, pooler):
    pooler.start(16, "tls")
    try:
        report = run.runner.run([
            f"{run.cluster.bin}/pgbench", "-nS", "-c16", "-R100", "-T5",
            "-h", "127.0.0.1", "-p", str(pooler.port), "-U", servers.ROLE,
            servers.DATABASE]).stdout
    finally:
        pooler.stop()
    return float(re.search(r"latency average = ([0-9.]+)", report)[1])


def measure(run):
    poolers = [Pooler(peer) for peer in run.peers]
    run.runner.run(["mkdir", "-p", poolers[0].folder])
    files = (f"{run.runner.folder}/db.crt", f"{run.runner.folder}/db.key")
    for source, target in zip(poolers[0].certificate(), files):
        run.runner.run(["cp", source, target])
    run.cluster.sql(run.cluster.port,
                    f"ALTER SYSTEM SET ssl_cert_file = '{files[0]}'",
                    f"ALTER SYSTEM SET ssl_key_file = '{files[1]}'",
                    "ALTER SYSTEM SET ssl = on", "SELECT pg_reload_conf()")
    print("mean latency in ms; pool size", *(one.name for one in poolers),
          sep="\t")
    for Pooler.pool_size in (1, 2, 4, 7):
        rounds = [[mean_latency_ms(run, pooler) for pooler in poolers]
                  for _ in range(ROUNDS)]
        print(Pooler.pool_size,
              *(f"{statistics.median(one):.2f}" for one in zip(*rounds)),
              sep="\t", flush=True)
