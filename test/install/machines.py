"""Machines that boot the root of build_root.sh under systemd-nspawn.

The caller runs in its own network, mount and PID namespaces, so addresses are
fixed and nothing outlives it. It is 10.0.0.1 on the machines' network.
"""
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path


def wait_for(what, condition, seconds=90):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.1)
    return result


def ip(*commands):
    for command in commands:
        subprocess.run(["ip", *command.split()], check=True)


def create_network():
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
    ip("link set lo up", "link add lan type bridge",
       "addr add 10.0.0.1/24 dev lan", "link set lan up")


def run_isolated(test):
    """Runs the calling script's tests, with `root` and `scratch` of `test`."""
    if sys.argv[1] != "--isolated":
        if not (Path(sys.argv[1], "srv/pgweir.deb").exists()
                and os.geteuid() == 0 and shutil.which("systemd-nspawn")):
            print("skipped: this needs root, systemd-nspawn and the root")
            sys.exit(77)
        os.execvp("unshare", [
            "unshare", "--net", "--pid", "--fork", "--kill-child",
            "--mount-proc", sys.executable, "-B", sys.argv[0], "--isolated",
            *sys.argv[1:]])
    create_network()
    test.root = Path(sys.argv[2]).resolve()
    with tempfile.TemporaryDirectory(prefix="pgweir-machines-") as scratch:
        test.scratch = Path(scratch)
        unittest.main(argv=[sys.argv[0], *sys.argv[3:]], buffer=True)


def own_control_groups():
    """The caller's groups in the hierarchies in which systemd tracks units."""
    paths = dict(line.split(":", 2)[1:] for line in
                 Path("/proc/self/cgroup").read_text().splitlines())
    top = "/sys/fs/cgroup"
    if "name=systemd" not in paths:
        return [Path(top + paths[""])]
    return [Path(f"{top}/systemd{paths['name=systemd']}"),
            Path(f"{top}/unified{paths['']}")]


class Machine:
    """Its files are a copy-on-write layer over `root`, and survive boots."""

    def __init__(self, root, scratch, name, address):
        self.name, self.address = name, address
        self.runtime = None
        folder = scratch / name
        self.root, self.console = folder / "root", folder / "console"
        for part in "root", "upper", "work":
            (folder / part).mkdir(parents=True)
        subprocess.run(["mount", "-t", "overlay", "overlay", self.root, "-o",
                        f"lowerdir={root},upperdir={folder}/upper,"
                        f"workdir={folder}/work"], check=True)
        (self.root / "etc/hostname").write_text(name + "\n")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost {name}\n")
        # Two instances of systemd cannot share a control group.
        self.groups = [group / f"{scratch.name}-{name}"
                       for group in own_control_groups()]
        ip(f"netns add {name}",
           f"link add {name} type veth peer name eth0 netns {name}",
           f"link set {name} master lan up",
           f"-n {name} addr add {address}/24 dev eth0",
           f"-n {name} link set eth0 up", f"-n {name} link set lo up")

    def plug(self, connected):
        ip(f"link set {self.name} {'up' if connected else 'down'}")

    def power_on(self, wait=True):
        def join_groups():
            for group in self.groups:
                group.mkdir()
                (group / "cgroup.procs").write_text("0")

        with open(self.console, "a") as console:
            self.runtime = subprocess.Popen(
                ["systemd-nspawn", "--boot", "--directory", self.root,
                 f"--machine={self.name}", "--register=no", "--keep-unit",
                 f"--network-namespace-path=/run/netns/{self.name}",
                 "--console=pipe", "--resolv-conf=off", "--timezone=off",
                 "--link-journal=no", "--capability=CAP_NET_ADMIN"],
                preexec_fn=join_groups,
                stdin=subprocess.DEVNULL, stdout=console, stderr=console)
        self.plug(True)
        if wait:
            self.wait_booted()

    def wait_booted(self):
        wait_for(f"systemd on {self.name}", lambda: self.pid() and self.run(
            "systemctl is-active basic.target").returncode == 0)

    def power_off(self):
        """A power cut: no process shuts down, and no connection is closed."""
        if self.runtime is None:
            return
        self.plug(False)
        if pid := self.pid():
            os.kill(pid, signal.SIGKILL)
        self.runtime.wait(60)
        self.runtime = None
        for group in self.groups:
            for folder, _, _ in os.walk(group, topdown=False):
                os.rmdir(folder)

    def remove(self):
        self.power_off()
        ip(f"link del {self.name}", f"netns del {self.name}")
        subprocess.run(["umount", self.root], check=True)
        shutil.rmtree(self.root.parent)

    def pid(self):
        """The machine's systemd, or 0."""
        return int(subprocess.run(
            ["pgrep", "--exact", "systemd", f"--parent={self.runtime.pid}"],
            stdout=subprocess.PIPE).stdout or 0)

    def run(self, script, stdin=""):
        """Runs bash as root."""
        return subprocess.run(
            ["nsenter", f"--target={self.pid()}", "--all", "--wdns=/tmp",
             "/bin/bash", "-ec", script], input=stdin, text=True, timeout=240,
            env={"PATH": "/usr/sbin:/usr/bin", "HOME": "/root",
                 "LANG": "C.UTF-8"},
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def must(self, script, stdin=""):
        result = self.run(script, stdin)
        if result.returncode != 0:
            raise AssertionError(f"{self.name}: {script}: status "
                                 f"{result.returncode}\n{result.stdout}")
        return result.stdout.strip()
