"""A primary, a standby, and containers of the image in front of them.

Everything runs in the caller's own network namespace, so ports are fixed.
"""
import glob
import json
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

PRIMARY, STANDBY = 5433, 5434
HBA = """local all all trust
local replication all trust
hostssl all cnpg_pooler_pgbouncer 127.0.0.0/8 cert
host all all 127.0.0.0/8 scram-sha-256
"""
OBJECTS = """
CREATE ROLE app LOGIN PASSWORD 'app secret';
CREATE ROLE pgweir LOGIN PASSWORD 'check secret' IN ROLE pg_monitor;
ALTER ROLE postgres PASSWORD 'super secret';
CREATE ROLE cnpg_pooler_pgbouncer LOGIN;
CREATE FUNCTION public.user_search(name text) RETURNS TABLE (u name, p text)
  SECURITY DEFINER LANGUAGE sql
  AS 'SELECT usename, passwd FROM pg_catalog.pg_shadow WHERE usename = $1';
CREATE DATABASE app OWNER app;
\\c app
SET ROLE app;
CREATE TABLE items (id serial);
"""


def wait_for(what, condition, seconds=30):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.05)
    return result


class Servers:
    """`folder` gets ca.crt, and a key pair for "server" and for "pooler"."""

    def __init__(self, folder):
        self.folder = Path(folder)
        self.bin = max(glob.glob("/usr/lib/postgresql/*/bin"))
        self.running = []
        shutil.chown(folder, "postgres")

    def run(self, command, **options):
        subprocess.run(command.split(), cwd=self.folder, user="postgres",
                       check=True, stdout=subprocess.DEVNULL, text=True,
                       env={"PATH": f"{self.bin}:/usr/bin",
                            "PGHOST": str(self.folder),
                            "PGPORT": str(PRIMARY)}, **options)

    def issue(self, name, subject, issuer="-CA ca.crt -CAkey ca.key"):
        self.run(f"openssl req -x509 -newkey rsa:2048 -nodes {issuer} -subj "
                 f"/CN={subject} -keyout {name}.key -out {name}.crt",
                 stderr=subprocess.DEVNULL)

    def start(self):
        self.issue("ca", "ca", issuer="")
        self.issue("server", "db-rw")
        self.issue("pooler", "cnpg_pooler_pgbouncer")
        self.run("initdb --no-sync -A trust primary")
        (self.folder / "primary/pg_hba.conf").write_text(HBA)
        with open(self.folder / "primary/postgresql.conf", "a") as conf:
            conf.write(f"unix_socket_directories = '{self.folder}'\n"
                       "listen_addresses = '127.0.0.1'\nfsync = off\n"
                       "log_statement = all\n"
                       "ssl = on\nssl_ca_file = '../ca.crt'\n"
                       "ssl_cert_file = '../server.crt'\n"
                       "ssl_key_file = '../server.key'\n")
        self.launch("primary", PRIMARY)
        self.run("psql -v ON_ERROR_STOP=1", input=OBJECTS)
        self.run("pg_basebackup --no-sync -c fast -R -D standby")
        self.launch("standby", STANDBY)

    def launch(self, name, port):
        self.run(f"pg_ctl start -D {name} -l {name}.log -o -p{port}")
        self.running.append(name)

    def stop(self):
        for name in self.running:
            self.run(f"pg_ctl stop -m immediate -D {name}")


class Container:
    """Runs `command` as PID 1 without capabilities, on a read-only root.

    `mounts` maps paths in the container to files or folders. They are
    read-only, except those in `writable`.
    """

    def __init__(self, image, scratch, user, command=None, env=None,
                 mounts=None, writable=()):
        config = json.loads((image / "image.json").read_text())["OCIv1"][
            "config"]
        self.log_file = scratch / "log"
        (scratch / "empty").mkdir()
        (scratch / "hosts").write_text("127.0.0.1 localhost db-rw db-ro\n")
        mounts = {"/tmp": scratch / "empty", "/etc/hosts": scratch / "hosts",
                  **(mounts or {})}
        for path, source in mounts.items():
            target = image / "rootfs" / path[1:]
            target.mkdir(exist_ok=True) if source.is_dir() else target.touch()
        variables = config["Env"] + [f"{k}={v}" for k, v in env.items()]
        uid, gid = (user or config["User"]).split(":")
        with open(self.log_file, "w") as log:
            self.runtime = subprocess.Popen(
                ["systemd-nspawn", "--quiet", "--directory", image / "rootfs",
                 f"--machine=pgweir-test-{os.getpid()}", "--read-only",
                 "--register=no", "--keep-unit", "--console=pipe",
                 "--resolv-conf=off", "--timezone=off", "--link-journal=no",
                 *(f"--bind{'' if path in writable else '-ro'}={source}:{path}"
                   for path, source in mounts.items()),
                 "setpriv", "--reuid", uid, "--regid", gid, "--clear-groups",
                 "--bounding-set=-all", "--no-new-privs",
                 "env", "-i", *variables, *(command or config["Cmd"])],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def log(self):
        return self.log_file.read_text()

    def pid(self):
        """PID 1 of the container, as this namespace numbers it."""
        return int(subprocess.check_output(
            ["pgrep", "--parent", str(self.runtime.pid)]))

    def exec(self, script):
        """Runs bash as the container's user, as `kubectl exec` does."""
        pid = self.pid()
        owner = os.stat(f"/proc/{pid}")
        return subprocess.check_output(
            ["nsenter", f"--target={pid}", "--mount", "--pid",
             f"--setuid={owner.st_uid}", f"--setgid={owner.st_gid}",
             "/usr/bin/bash", "-ec", script],
            env={"PATH": "/usr/local/bin:/usr/bin"}, text=True).strip()

    def signal(self, number):
        os.kill(self.pid(), number)

    def wait(self):
        return self.runtime.wait(30)

    def remove(self):
        if self.runtime.poll() is None:
            self.signal(signal.SIGKILL)
            self.wait()
