"""pgweir as `pgweir init --auto-promote` configures it.

Threads and commands take the place of the systemd timer and the drop-in.
"""
import csv
import random
import threading
import urllib.request
from contextlib import suppress

from incidents_setup import (HBA, NODES, PARAMETERS, STALL_TIMEOUT, Setup,
                             require)
from servers import Failure

TIMER = 10  # seconds from the end of one `rejoin --auto` to the next


class Pgweir(Setup):
    name = "pgweir"
    stall_timeout_promotes = True
    binary = ""  # a copy that the user postgres may run

    def __init__(self, folder: str, port: int, stall_timeout: bool) -> None:
        super().__init__(folder, port, stall_timeout)
        self.config = f"{self.proxy.folder}/pgweir.conf"
        self.http_port = self.other_ports[0]
        self.destroyed = threading.Event()

    def append_settings(self, node: int, settings: dict[str, str]) -> None:
        with open(f"{self.machines[node].data}/postgresql.conf", "a") as file:
            for name, value in settings.items():
                print(f"{name} = '{value}'", file=file)

    def pg_ctl(self, node: int, *arguments: str) -> None:
        machine = self.machines[node]
        machine.run(f"{self.bin}/pg_ctl", "-s", "-w", "-D", machine.data,
                    "-l", f"{machine.folder}/postgresql.log", *arguments)

    def create_servers(self) -> None:
        first = self.machines[0]
        first.run(f"{self.bin}/initdb", "-D", first.data, "-E", "UTF8",
                  "--no-sync")
        first.write("data/pg_hba.conf", "\n".join(HBA) + "\n")
        self.append_settings(0, {**PARAMETERS, "port": str(self.ports[0]),
                                 "listen_addresses": "127.0.0.1"})
        self.pg_ctl(0, "start")
        for node in NODES[1:]:
            machine = self.machines[node]
            machine.run(f"{self.bin}/pg_basebackup", "-D", machine.data,
                        "-d", f"host=127.0.0.1 port={self.ports[0]}"
                        f" application_name=node{node}", "-R", "-c", "fast",
                        "-C", "-S", f"node{node}")
            self.append_settings(node, {"port": str(self.ports[node])})
            self.pg_ctl(node, "start")
        require("the standbys", lambda: not self.broken_nodes(0))

    def create(self) -> None:
        self.create_servers()
        folder = self.proxy.folder
        self.proxy.run(
            self.binary, "-f", self.config, "init", "--auto-promote",
            "--apply", "user=postgres dbname=postgres"
            f" host={','.join('127.0.0.1' for _ in NODES)}"
            f" port={','.join(map(str, self.ports))}")
        with open(self.config, "a") as file:
            file.write(f"port = {self.proxy_port}\n"
                       f"http_port = {self.http_port}\n"
                       "pcp_listen_addresses = ''\npcp_socket_dir = ''\n"
                       f"work_dir = '{folder}'\n"
                       f"pid_file_name = '{folder}/pid'\n"
                       f"unix_socket_directories = '{folder}'\n")
            if self.stall_timeout:
                file.write(f"promote_stall_timeout = {STALL_TIMEOUT}\n")
        require("the roles on the standbys", lambda: all(self.value(
            node, "SELECT 1 FROM pg_roles WHERE rolname = 'pgweir_rejoin'")
            for node in NODES))
        self.proxy.spawn("stderr.log", self.binary, "-n", "-f", self.config)
        for node in NODES:
            threading.Thread(target=self.run_timer, args=(node,),
                             daemon=True).start()

    def rejoin(self, node: int, *options: str) -> int:
        machine = self.machines[node]
        status = machine.spawn(
            "rejoin.log", self.binary, "rejoin", *options, "-D", machine.data,
            "--servers-file", f"{self.proxy.folder}/rejoin.conf").wait()
        if status != 0 and not self.destroyed.is_set():
            self.log(f"node {node}: rejoin {' '.join(options)} has exit"
                     f" status {status}")
        return status

    def run_timer(self, node: int) -> None:
        delay = random.uniform(0, TIMER)
        while not self.destroyed.wait(delay):
            delay = TIMER
            with suppress(Failure):  # The machine is frozen or powered off.
                self.rejoin(node, "--auto", "--quiet")

    def destroy(self) -> None:
        self.destroyed.set()
        super().destroy()

    def start_service(self, node: int) -> None:
        # As under systemd, the server stays down if the drop-in fails.
        if self.rejoin(node, "--before-start") == 0:
            self.pg_ctl(node, "start")

    def stop_service(self, node: int) -> None:
        self.pg_ctl(node, "-m", "fast", "stop")

    def console(self, command: str) -> str:
        done = self.proxy.runner.run(
            [self.binary, "console", "-f", self.config, "--csv", command],
            check=False)
        if not command.startswith("SHOW"):
            self.log(f"{command}\n{done.stdout}{done.stderr}")
        if done.returncode != 0:
            raise Failure(f"{command}: {done.stderr.strip()}")
        return str(done.stdout or done.stderr)

    def defect(self) -> str:
        if defect := super().defect():
            return defect
        try:
            lines = self.console("SHOW POOL_FAILOVER").splitlines()
        except Failure as failure:
            return str(failure)
        status = next(csv.DictReader(lines))
        if status["automatic_promotion"] == "armed":
            return ""
        return f"{status['automatic_promotion']}: {status['detail']}"

    def candidate(self) -> int:
        # Among standbys with the same WAL, pgweir prefers the first.
        return 1

    def set_max_connections(self, value: int) -> None:
        for node in NODES:
            self.append_settings(node, {"max_connections": str(value)})

    def restart(self, node: int) -> None:
        self.console(f"DRAIN NODE {node}")
        self.stop_service(node)
        self.start_service(node)
        self.console(f"ATTACH NODE {node}")

    def accepts_promotion(self) -> bool:
        url = f"http://127.0.0.1:{self.http_port}/metrics"
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(url, timeout=5) as response:
            return b"commits_blocked 1\n" in response.read()

    def promote(self, node: int) -> None:
        self.console(f"PROMOTE NODE {node}")

    def rebuild(self, node: int) -> None:
        self.rejoin(node)
