"""The load and the assertions that all applications share."""
import http.client
import re
import signal
import sys
from abc import ABC, abstractmethod
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from deployment import HOST, ROOT, TIMEOUT, Deployment, wait_for

PACKAGES = ROOT / "build/applications"  # filled by install.sh
USERS = (1, 2, 3)
STEPS = 100  # for each user
STEPS_PER_WRITE = 7
STEPS_PER_DDL = 25
NEIGHBOR_DDL = """CREATE SCHEMA tenant; CREATE TABLE tenant.item (id int);
                  DROP SCHEMA tenant CASCADE"""
# The markers of test/support/pgweir.cc.
CRASH = re.compile(r"Sanitizer|runtime error:|check failed|PANIC"
                   r"| by signal ([4-8]|11|31) \(")


class WrongReply(Exception):
    pass


class Application(ABC):
    name: str  # also of its database and its role
    tables: str  # a regular expression; a SELECT that matches is a read
    minimum_share: float  # of the reads, on standbys

    def __init__(self, deployment):
        self.deployment = deployment
        self.port = deployment.reserve_port()

    @abstractmethod
    def start(self):
        """Installs the application through pgweir, and starts it."""

    @abstractmethod
    def read(self, user, step):
        """Makes a request that only reads, and checks the reply."""

    @abstractmethod
    def write(self, user, value):
        """Replaces the user's value."""

    @abstractmethod
    def read_back(self, user):
        """Returns the user's value."""

    def request(self, method, path, body, headers):
        with closing(http.client.HTTPConnection(
                HOST, self.port, timeout=TIMEOUT)) as connection:
            connection.request(method, path, body, headers)
            reply = connection.getresponse()
            text = reply.read().decode()
        if reply.status >= 300:
            raise WrongReply(f"{method} {path}: {reply.status} {text[:300]}")
        return text


def expect_equal(actual, expected):
    if actual != expected:
        raise WrongReply(f"expected {expected!r}, got {actual!r}")


def require(path):
    """Skips the test if the file is missing."""
    if not path.exists():
        print(f"skipped: {path} is missing; run test/applications/install.sh")
        sys.exit(77)


def drive(application, user, upgrades):
    """Runs one user's steps, and returns the errors and stale reads."""
    failures = []
    for step in range(STEPS):
        if user == USERS[0] and step % STEPS_PER_DDL == 0:
            application.deployment.sql(NEIGHBOR_DDL, "neighbor")
        if upgrades and user == USERS[1] and step == STEPS // 2:
            print(application.deployment.upgrade())
        label = f"user {user} step {step}"
        try:
            if (step + user) % STEPS_PER_WRITE:
                application.read(user, step)
                continue
            application.write(user, label)
            if (value := application.read_back(user)) != label:
                failures.append(f"{label}: stale read of {value!r}")
        except WrongReply as error:
            failures.append(f"{label}: {error}")
    return failures


def count_reads(application, port):
    return int(application.deployment.sql(rf"""
        SELECT coalesce(sum(calls), 0)
        FROM pg_stat_statements JOIN pg_database d ON d.oid = dbid
        WHERE datname = '{application.name}' AND query ~* '^\s*select\M'
          AND query ~ '\m({application.tables})\M'""", port=port))


def warm_up(application):
    """Waits until pgweir has looked up the newly installed objects."""
    def primary_serves_no_read():
        before = count_reads(application, application.deployment.primary)
        for step in range(STEPS_PER_WRITE):
            application.read(USERS[0], step)
        application.read_back(USERS[0])
        return before == count_reads(application,
                                     application.deployment.primary)

    try:
        # Transactions read an altered table on the primary for a minute.
        wait_for("reads on standbys", primary_serves_no_read, seconds=90)
    except TimeoutError as error:
        print(f"warm-up: {error}")  # the share decides the result


def run_load(application, upgrades):
    with ThreadPoolExecutor(len(USERS)) as pool:
        return sum(pool.map(
            lambda user: drive(application, user, upgrades), USERS), [])


def measure(application):
    """Runs the load, and returns a message for each failed assertion."""
    deployment = application.deployment
    nodes = (deployment.primary, *deployment.standbys)
    failures = run_load(application, upgrades=True)
    warm_up(application)
    deployment.console("RESET STATEMENTS")
    for port in nodes:
        deployment.sql("SELECT pg_stat_statements_reset()", port=port)
    failures += run_load(application, upgrades=False)

    reads = [count_reads(application, port) for port in nodes]
    share = sum(reads[1:]) / max(sum(reads), 1)
    steps = STEPS * len(USERS)  # of each load
    print(f"{application.name}: {len(failures)} steps failed; "
          f"{share:.0%} of {sum(reads)} reads ran on standbys")
    if sum(reads) < steps:
        failures.append("fewer reads than steps were counted")
    if share < application.minimum_share:
        print(deployment.console("SHOW ADVICE"))
        failures.append(f"the standbys' share of reads is {share:.0%}; "
                        f"the minimum is {application.minimum_share:.0%}")
    log = (deployment.folder / "pgweir.log").read_text(errors="replace")
    return failures + list(filter(CRASH.search, log.splitlines()))


def main(application_type):
    # The default action would leave the servers running.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with Deployment() as deployment:
        try:
            deployment.start()
            deployment.create_database("neighbor")
            deployment.create_database(application_type.name)
            application = application_type(deployment)
            application.start()
            if failures := measure(application):
                raise AssertionError("\n".join(failures))
        except Exception:
            for log in sorted(deployment.folder.glob("*.log")):
                lines = log.read_text(errors="replace").splitlines()
                print(f"== {log.name}", *lines[-10:], sep="\n", flush=True)
            raise
