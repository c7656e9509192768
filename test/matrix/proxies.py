"""Sets up pgweir with one of the files, and runs an operator's commands."""
import csv
import hashlib
import http.client
import json
import shutil
from contextlib import closing

from machine import HOST, PASSWORD


class Proxy:
    def __init__(self, machine, file, number):
        self.machine, self.file, self.number = machine, file, number
        self.folder = machine.make_folder(f"proxy{number}")
        self.config = self.folder / file.name
        self.log = machine.folder / f"proxy{number}.log"
        self.port, self.http_port, self.pcp_port = (
            machine.reserve_port() for _ in range(3))

    def _ports_and_paths(self):
        settings = dict(http_port=self.http_port, work_dir=self.folder)
        if self.config.suffix == ".ini":
            return settings | dict(
                listen_addr=HOST, listen_port=self.port,
                auth_file=self.folder / self.file.passwords[0],
                unix_socket_dir=self.folder, pidfile=self.folder / "pid")
        return settings | dict(
            port=self.port, unix_socket_directories=self.folder,
            pcp_port=self.pcp_port, pcp_socket_dir=self.folder,
            pid_file_name=self.folder / "pid", logfile="")

    def configure(self, text, settings):
        settings = self._ports_and_paths() | settings
        line = "{} = {}" if self.config.suffix == ".ini" else "{} = '{}'"
        lines = [one for one in text.splitlines()
                 if one.partition("=")[0].strip() not in settings]
        lines += [line.format(name, value) for name, value in settings.items()
                  if value is not None]
        self.machine.write(self.config, "\n".join(lines) + "\n")
        digest = hashlib.md5(PASSWORD.encode()).hexdigest()
        self.machine.write(self.folder / "pcp.conf", f"operator:{digest}\n")

    def write_passwords(self, passwords):
        name, line = self.file.passwords
        self.machine.write(self.folder / name, "".join(
            line.format(*entry) for entry in passwords.items()))

    def start(self):
        arguments = [] if self.config.suffix == ".ini" else ["-n", "-f"]
        self.machine.serve(self.log.stem, self.port,
                           ["./pgweir", *arguments, self.config],
                           **self.machine.account)

    def console(self, command):
        output = self.machine.run("./pgweir", "console", "-f", self.config,
                                  "--csv", command)
        return list(csv.DictReader(output.splitlines()))

    def upgrade(self):
        self.machine.run("./pgweir", "-f", self.config, "upgrade")

    def pcp(self, program, *arguments):
        self.machine.run(f"./{program}", "-h", self.folder, "-p",
                         self.pcp_port, "-U", "operator", "-w", *arguments)

    def status(self):
        with closing(http.client.HTTPConnection(
                "localhost", self.http_port, timeout=60)) as connection:
            connection.request("GET", "/api/v1/status")
            return json.load(connection.getresponse())


def install(machine, binary):
    """The servers' account may be unable to enter the build tree."""
    shutil.copy(binary, machine.folder / "pgweir")
    for name in ("pcp_attach_node", "pcp_detach_node"):
        if (binary.parent / name).exists():
            shutil.copy(binary.parent / name, machine.folder / name)
    machine.write(machine.folder / ".pcppass", f"*:*:operator:{PASSWORD}\n")


def run_init(machine, cluster):
    """Creates pgweir's roles, and returns the folder with init's files."""
    folder = machine.make_folder("init")
    hosts = ",".join(HOST for _ in cluster.servers)
    ports = ",".join(str(server.port) for server in cluster.servers)
    machine.run("./pgweir", "init", "--auto-promote", "--apply",
                "-f", folder / "pgweir.conf",
                f"host={hosts} port={ports} user=postgres dbname=postgres")
    cluster.wait_for_replay()
    return folder


def file_text(file, cluster, init):
    if file.text is None:
        return (init / "pgweir.conf").read_text()
    passwords = dict(line.split(":", 1) for line
                     in (init / "pool_passwd").read_text().splitlines()
                     if not line.startswith("#"))
    nodes = "\n".join(f"backend_hostname{server.node} = {HOST}\n"
                      f"backend_port{server.node} = {server.port}\n"
                      f"backend_weight{server.node} = 1"
                      for server in cluster.servers)
    return file.text.format(
        nodes=nodes, password=passwords["pgweir"].removeprefix("TEXT"))


def member_settings(machine, members):
    """What init adds for a pair, without the virtual IP and TLS."""
    settings = dict(use_watchdog="on",
                    wd_authkey=hashlib.sha256(PASSWORD.encode()).hexdigest())
    for number in range(members):
        settings[f"hostname{number}"] = HOST
        settings[f"wd_port{number}"] = machine.reserve_adjacent_ports()
    return settings


def start_proxies(machine, cluster, file, passwords, settings):
    init = run_init(machine, cluster)
    if file.members > 1:
        settings = member_settings(machine, file.members) | settings
    proxies = [Proxy(machine, file, number) for number in range(file.members)]
    for proxy in proxies:
        proxy.configure(file_text(file, cluster, init), settings)
        if file.passwords:
            proxy.write_passwords(passwords)
        else:
            machine.write(proxy.folder / "pool_passwd",
                          (init / "pool_passwd").read_text())
        if file.members > 1:
            machine.write(proxy.folder / "pgpool_node_id", str(proxy.number))
        proxy.start()
    return proxies
