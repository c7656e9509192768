"""Runs the image by itself, and in the way that two operators start it.

Usage: image_test.py FOLDER [TEST...]; build_image.sh has filled FOLDER.
"""
import contextlib
import http.client
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import psycopg
import yaml

from sandbox import PRIMARY, STANDBY, Container, Servers, wait_for

ROOT = Path(__file__).resolve().parents[2]
BACKENDS = {"PGWEIR_BACKENDS": f"db-rw:{PRIMARY},db-ro:{STANDBY}"}
SERVICE_LINKS = {"PGWEIR_PORT": "tcp://127.0.0.1:5432",
                 "PGWEIR_SERVICE_HOST": "127.0.0.1"}
CNPG_INI = f"""
[databases]
* = host=db-rw port={PRIMARY}

[pgbouncer]
pool_mode = transaction
auth_user = cnpg_pooler_pgbouncer
auth_query = SELECT u, p FROM public.user_search($1)
auth_dbname = postgres
admin_users = pgbouncer
auth_hba_file = /controller/configs/pg_hba.conf
auth_type = hba
client_tls_ca_file = /controller/configs/ca.crt
client_tls_cert_file = /controller/configs/server.crt
client_tls_key_file = /controller/configs/server.key
client_tls_sslmode = prefer
ignore_startup_parameters = extra_float_digits,options
listen_addr = *
listen_port = 5432
log_stats = 0
server_tls_ca_file = /controller/configs/ca.crt
server_tls_cert_file = /controller/configs/pooler.crt
server_tls_key_file = /controller/configs/pooler.key
server_tls_sslmode = verify-ca
unix_socket_dir = /controller/run
"""
CNPG_HBA = """local pgbouncer pgbouncer peer
host all all 0.0.0.0/0 md5
host all all ::/0 md5
"""
CRUNCHY_INI = f"""[pgbouncer]
%include /etc/pgbouncer/pgbouncer.ini

[pgbouncer]
auth_file = /etc/pgbouncer/users.txt
auth_query = SELECT u, p FROM public.user_search($1)
auth_dbname = postgres
auth_user = pgweir
client_tls_cert_file = /etc/pgbouncer/server.crt
client_tls_key_file = /etc/pgbouncer/server.key
client_tls_sslmode = require
conffile = /etc/pgbouncer/~postgres-operator.ini
listen_addr = *
listen_port = 5432
server_tls_ca_file = /etc/pgbouncer/ca.crt
server_tls_sslmode = verify-full
unix_socket_dir =

[databases]
* = host=db-rw port={PRIMARY}
"""


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def is_ready():
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1",
                                                       9797)) as probe:
        with contextlib.suppress(OSError):
            probe.request("GET", "/readyz")
            return probe.getresponse().status == 200
    return False


def value(client, sql):
    return client.execute(sql).fetchone()[0]


def console(folder, command):
    """Runs a command as CloudNativePG's manager does."""
    return subprocess.check_output(
        ["psql", "-XAt", "-h", folder, "-U", "pgbouncer", "-c", command],
        user=998, group=996, cwd="/", text=True, env={"PATH": "/usr/bin"})


class ImageTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = Servers(tempfile.mkdtemp())
        cls.addClassCleanup(shutil.rmtree, cls.servers.folder)
        cls.addClassCleanup(cls.servers.stop)
        cls.servers.start()

    def setUp(self):
        self.scratch = Path(tempfile.mkdtemp())
        self.scratch.chmod(0o755)
        self.addCleanup(shutil.rmtree, self.scratch)

    def volume(self, name, files, owner=0, group=0, mode=0o444):
        """Returns a folder with `files` and the certificates."""
        folder = self.scratch / name
        folder.mkdir(parents=True)
        for pattern in ("*.crt", "server.key", "pooler.key"):
            files |= {file.name: file.read_text()
                      for file in self.servers.folder.glob(pattern)}
        for file, text in files.items():
            (folder / file).write_text(text)
            (folder / file).chmod(mode)
            os.chown(folder / file, owner, group)
        os.chown(folder, owner, group)
        return folder

    def start(self, user, **options):
        container = Container(IMAGE, self.scratch, user, **options)
        self.addCleanup(lambda: print(self.id(), container.log(), sep="\n"))
        self.addCleanup(container.remove)
        return container

    def connect(self, port, password="app secret"):
        client = psycopg.connect(host="127.0.0.1", port=port, user="app",
                                 password=password, autocommit=True)
        self.addCleanup(client.close)
        return client

    def expect_split(self, port):
        with self.assertRaisesRegex(psycopg.OperationalError, "failed"):
            self.connect(port, "wrong")
        client = self.connect(port)
        new = value(client, "INSERT INTO items DEFAULT VALUES RETURNING id")
        read = f"SELECT id FROM items WHERE id = {new} AND true"

        def reads_on_the_standby():
            self.assertEqual(value(client, read), new)
            return read in (self.servers.folder / "standby.log").read_text()
        wait_for("a read on the standby", reads_on_the_standby)

    def expect_graceful_stop(self, container, port, number):
        self.connect(port)  # an idle client must not delay the stop
        busy = self.connect(port)
        busy.execute("BEGIN; INSERT INTO items DEFAULT VALUES")
        container.signal(number)
        wait_for("the port to close", lambda: not listens(port))
        self.assertEqual(busy.execute("COMMIT").statusmessage, "COMMIT")
        self.assertEqual(container.wait(), 0)

    def test_variables_alone_as_an_unknown_user(self):
        secrets = self.volume("secrets", {"check": "check secret\n"})
        container = self.start("12345:0", mounts={"/secrets": secrets}, env={
            **BACKENDS, **SERVICE_LINKS, "PGWEIR_USERS": "app:app secret",
            "PGWEIR_SR_CHECK_USER": "pgweir",
            "PGWEIR_SR_CHECK_PASSWORD_FILE": "/secrets/check"})
        wait_for("readiness", is_ready)
        self.assertEqual(container.exec("cat /proc/1/comm"), "pgweir")
        self.expect_split(9999)
        self.expect_graceful_stop(container, 9999, signal.SIGTERM)
        self.assertNotIn("ignored", container.log())

    def test_three_variables_and_orphans(self):
        container = self.start(None, env={
            **BACKENDS, "PGWEIR_SR_CHECK_USER": "postgres",
            "PGWEIR_SR_CHECK_PASSWORD": "super secret"})
        wait_for("readiness", is_ready)
        self.expect_split(9999)
        self.assertIn("pg_enc", container.exec("type pg_enc pcp_node_info"))
        # A shared library's own package has its notice.
        notices = container.exec(
            "cd /usr/share/doc; ls pgweir/licenses */copyright")
        for library in "boost", "cli11", "expected", "pg-query", "protozero":
            self.assertIn(library, notices)
        container.exec("set -m; (sleep 0.2 &); setsid -f sleep 0.2")
        wait_for("orphans to be reaped", lambda: "sleep"
                 not in container.exec("ps -e -o comm="))

    def test_without_any_configuration(self):
        container = self.start(None, env=SERVICE_LINKS)
        self.assertEqual(container.wait(), 1)
        self.assertIn("set PGWEIR_BACKENDS", container.log())

    def start_as_cloudnative_pg(self, env):
        self.volume("controller/configs", {"pgbouncer.ini": CNPG_INI,
                                           "pg_hba.conf": CNPG_HBA},
                    998, 996, 0o600)
        self.sockets = self.volume("controller/run", {}, 998, 996)
        container = self.start(
            "998:996", env=env, writable=["/controller"],
            mounts={"/controller": self.scratch / "controller"},
            command=["/usr/bin/pgbouncer",
                     "/controller/configs/pgbouncer.ini"])
        wait_for("the start", lambda: "process up" in container.log())
        return container

    def test_cloudnative_pg(self):
        container = self.start_as_cloudnative_pg(SERVICE_LINKS)
        self.assertRegex(container.exec("pgbouncer --version"), "^PgBouncer 1")
        self.assertEqual(value(self.connect(5432), "SELECT 1"), 1)
        for command in ("PAUSE", "RELOAD", "RESUME"):
            self.assertEqual(console(self.sockets, command).strip(), command)
        self.assertIn("app|app|", console(self.sockets, "SHOW POOLS"))
        self.expect_graceful_stop(container, 5432, signal.SIGINT)
        # The operator's manager parses the log.
        lines = [line for line in container.log().splitlines()
                 if "/run/systemd/nspawn" not in line]
        for line in lines:
            self.assertRegex(line, r"^.* \[[0-9]+\] [A-Z]+ .+$")

    def test_the_example_pooler_splits(self):
        pooler = yaml.safe_load(
            (ROOT / "packaging/container/cloudnative-pg-pooler.yaml")
            .read_text())
        env = pooler["spec"]["template"]["spec"]["containers"][0]["env"]
        self.start_as_cloudnative_pg({
            **{one["name"]: one["value"] for one in env},
            "PGWEIR_BACKEND_PORT0": PRIMARY, "PGWEIR_BACKEND_PORT1": STANDBY})
        self.expect_split(5432)

    def test_crunchy(self):
        main = "~postgres-operator.ini"
        files = self.volume("pgbouncer", {
            main: CRUNCHY_INI, "pgbouncer.ini": "",
            "users.txt": '"pgweir" "check secret"\n'}, 0, 26, 0o640)
        container = self.start(
            "2:26", env={}, mounts={"/etc/pgbouncer": files},
            command=["sh", "-c", f"exec pgbouncer '/etc/pgbouncer/{main}'"])
        wait_for("the start", lambda: "process up" in container.log())
        client = self.connect(5432)
        (files / "pgbouncer.ini").write_text("default_pool_size = 7\n")
        container.exec("type pkill stat; kill -HUP $(pgrep --exact pgbouncer)")
        wait_for("the reload",
                 lambda: 'default_pool_size changed to "7"' in container.log())
        self.assertEqual(value(client, "SELECT 1"), 1)


if __name__ == "__main__":
    if sys.argv[1] != "--isolated":
        is_built = Path(sys.argv[1], "image.json").exists()
        if not (is_built and os.geteuid() == 0
                and shutil.which("systemd-nspawn")):
            print("skipped: this needs root, systemd-nspawn and the image")
            sys.exit(77)
        os.execvp("unshare", ["unshare", "--net", sys.executable, "-B",
                              __file__, "--isolated", *sys.argv[1:]])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    IMAGE = Path(sys.argv[2]).resolve()
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]], buffer=True)
