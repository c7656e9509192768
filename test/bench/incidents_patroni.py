"""Patroni with its default timing, one etcd, and HAProxy."""
import json
import subprocess
from typing import Any

from incidents_setup import (HBA, NODES, PARAMETERS, STALL_TIMEOUT, Setup,
                             require)

PATRONI, PATRONICTL = "/usr/bin/patroni", "/usr/bin/patronictl"
SCOPE = "bench"
STOP_TIMEOUT = 30  # TimeoutSec of Debian's patroni.service
# Patroni's example haproxy.cfg, without its statistics page.
HAPROXY = """
global
    maxconn 100
defaults
    log global
    mode tcp
    retries 2
    timeout client 30m
    timeout connect 4s
    timeout server 30m
    timeout check 5s
listen primary
    bind 127.0.0.1:{port}
    option httpchk OPTIONS /primary
    http-check expect status 200
    default-server inter 3s fall 3 rise 2 on-marked-down shutdown-sessions
"""


class Patroni(Setup):
    name = "patroni"

    def __init__(self, folder: str, port: int, stall_timeout: bool) -> None:
        super().__init__(folder, port, stall_timeout)
        *self.api_ports, self.etcd_port, self.peer_port = self.other_ports[:5]
        self.agents: dict[int, subprocess.Popen[bytes]] = {}

    def configuration(self, node: int) -> dict[str, Any]:
        machine = self.machines[node]
        api = f"127.0.0.1:{self.api_ports[node]}"
        server = f"127.0.0.1:{self.ports[node]}"
        shared = {
            "ttl": 30, "loop_wait": 10, "retry_timeout": 10,
            "synchronous_mode": True,
            "postgresql": {
                "use_pg_rewind": True, "use_slots": True,
                # Debian's configuration template turns these two on.
                "remove_data_directory_on_rewind_failure": True,
                "remove_data_directory_on_diverged_timelines": True,
                "parameters": PARAMETERS}}
        if self.stall_timeout:
            shared["primary_stop_timeout"] = STALL_TIMEOUT
        return {
            "scope": SCOPE, "name": f"node{node}",
            "restapi": {"listen": api, "connect_address": api},
            "etcd3": {"host": f"127.0.0.1:{self.etcd_port}"},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": shared,
                          "initdb": ["no-sync", {"encoding": "UTF8"}]},
            "postgresql": {
                "listen": server, "connect_address": server,
                "data_dir": machine.data, "bin_dir": self.bin,
                "pgpass": f"{machine.folder}/pgpass", "pg_hba": HBA,
                "basebackup": [{"checkpoint": "fast"}],
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator"}}}}

    def start_etcd(self) -> None:
        clients = f"http://127.0.0.1:{self.etcd_port}"
        peers = f"http://127.0.0.1:{self.peer_port}"
        self.proxy.spawn(
            "etcd.log", "etcd", f"--data-dir={self.proxy.folder}/etcd",
            f"--listen-client-urls={clients}", f"--listen-peer-urls={peers}",
            f"--advertise-client-urls={clients}",
            f"--initial-advertise-peer-urls={peers}",
            f"--initial-cluster=default={peers}")

    def start_haproxy(self) -> None:
        text = HAPROXY.format(port=self.proxy_port) + "".join(
            f"    server node{node} 127.0.0.1:{self.ports[node]} maxconn 100"
            f" check port {self.api_ports[node]}\n" for node in NODES)
        self.proxy.spawn("haproxy.log", "haproxy", "-db", "-f",
                         self.proxy.write("haproxy.cfg", text))

    def create(self) -> None:
        self.start_etcd()
        for node in NODES:
            # JSON is valid YAML.
            self.machines[node].write("patroni.yml",
                                      json.dumps(self.configuration(node)))
        self.start_service(0)
        require("Patroni's first leader", lambda: self.value(
            0, "SELECT 1 FROM pg_roles WHERE rolname = 'replicator'"))
        for node in NODES[1:]:
            self.start_service(node)
        self.start_haproxy()

    def start_service(self, node: int) -> None:
        machine = self.machines[node]
        self.agents[node] = machine.spawn("patroni.log", PATRONI,
                                          f"{machine.folder}/patroni.yml")

    def stop_service(self, node: int) -> None:
        agent = self.agents[node]
        agent.terminate()
        try:
            agent.wait(STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            self.log(f"the agent of node {node} did not stop, and is killed")
            agent.kill()
            agent.wait()

    def control(self, command: str, *arguments: str) -> None:
        output = self.proxy.run(
            PATRONICTL, "-c", f"{self.machines[0].folder}/patroni.yml",
            command, SCOPE, *arguments, "--force")
        self.log(f"patronictl {command} {' '.join(arguments)}\n{output}")

    def candidate(self) -> int:
        return int(self.synchronous_standbys()[0].removeprefix("node"))

    def set_max_connections(self, value: int) -> None:
        self.control("edit-config", "--quiet", "--pg",
                     f"max_connections={value}")
        require("Patroni to apply the change", lambda: all(
            self.value(node, "SELECT bool_or(pending_restart)"
                       " FROM pg_settings") for node in NODES))

    def restart(self, node: int) -> None:
        self.control("restart", f"node{node}")

    def promote(self, node: int) -> None:
        self.control("failover", "--candidate", f"node{node}")

    def rebuild(self, node: int) -> None:
        self.control("reinit", f"node{node}")
