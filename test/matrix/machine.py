"""The folder, ports and processes of one run."""
import fcntl
import os
import shutil
import socket
import sys
from contextlib import suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "applications"))
from deployment import HOST, PASSWORD, ROOT, Deployment, wait_for  # noqa: E402

__all__ = ["HOST", "PASSWORD", "ROOT", "Machine", "wait_for"]


class Machine(Deployment):
    """Runs programs as the servers' account. It starts nothing itself."""

    def __init__(self):
        super().__init__()
        # A standby would prefer this variable to its own password file.
        del self.environment["PGPASSWORD"]
        self.environment["PGPASSFILE"] = str(self.folder / ".pgpass")
        self.write(self.folder / ".pgpass", f"*:*:*:postgres:{PASSWORD}\n")

    def reserve_adjacent_ports(self):
        """Returns a port whose successor is reserved too."""
        while True:
            port = self.reserve_port()
            lock = f"/tmp/pgweir-test-ports-{os.getuid()}/{port + 1}"
            with suppress(OSError), socket.socket() as probe:
                fcntl.flock(self.enter_context(open(lock, "a")),
                            fcntl.LOCK_EX | fcntl.LOCK_NB)
                probe.bind((HOST, port + 1))
                return port

    def give(self, path):
        if self.account:
            shutil.chown(path, self.account["user"])

    def make_folder(self, name):
        (self.folder / name).mkdir()
        self.give(self.folder / name)
        return self.folder / name

    def write(self, path, text):
        path.write_text(text)
        path.chmod(0o600)
        self.give(path)
