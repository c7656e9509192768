"""The configuration files that the matrix runs with."""
from dataclasses import dataclass
from typing import Optional


@dataclass(frozen=True)
class File:
    name: str
    causal_reads: str  # the mode that it results in
    # The text is formatted with the servers and the check user's password.
    # Without one, the file is what "pgweir init --auto-promote" writes.
    text: Optional[str] = None
    members: int = 1
    pool_size: int = 20
    # The name and the line format of a file with the clients' passwords.
    passwords: Optional[tuple[str, str]] = None
    has_pcp: bool = True
    pools_sessions: bool = False
    # The nodes are a writer's and a reader's address; see services.py.
    has_services: bool = False


# Both add what their migration guide asks for, and a failover without loss.
PGPOOL = """\
backend_clustering_mode = 'streaming_replication'
num_init_children = 2
max_pool = 0
default_pool_size = 30
load_balance_mode = on
enable_pool_hba = off
pool_passwd = 'pool_passwd'
sr_check_user = 'pgweir'
sr_check_password = '{password}'
health_check_period = 10
health_check_user = 'pgweir'
health_check_password = '{password}'
primary_weight = 0
auto_promote = on
synchronous_mode = on
{nodes}
"""
PGBOUNCER = """\
[databases]
shop =

[pgbouncer]
auth_type = scram-sha-256
pool_mode = transaction
default_pool_size = 20
num_init_children = 2
sr_check_user = pgweir
sr_check_password = {password}
primary_weight = 0
auto_promote = on
synchronous_mode = on
{nodes}
"""

FILES = {
    "init": File("pgweir.conf", "strict"),
    "pair": File("pgweir.conf", "strict", members=2),
    "services": File("pgweir.conf", "strict", has_services=True),
    "pgpool": File("pgpool.conf", "strict", PGPOOL, pool_size=30,
                   pools_sessions=True,
                   passwords=("pool_passwd", "{}:TEXT{}\n")),
    "pgbouncer": File("pgbouncer.ini", "strict", PGBOUNCER, has_pcp=False,
                      passwords=("userlist.txt", '"{}" "{}"\n')),
}
