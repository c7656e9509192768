"""The rules that hold after every event.

data:   Every acknowledged write exists once, and no read is wrong or stale.
errors: Nothing fails that succeeds in the control, except what was open on
        a lost server.
normal: The clients' reads, the pins, the connections and the status return
        to normal by themselves.
traps:  No statement uses an object that a database's owner could define.
"""
import re
import time
from collections import Counter, namedtuple
from statistics import mean

from clients import CLIENTS, PROBE
from drivers import DatabaseError
from load import WrongResult
from servers import DATABASE

# A client needs 4 reads, and standbys must have run most of its last 8. The
# primary rightly takes a read whenever the standbys are a moment behind.
LEAST_PROBES, LAST_PROBES, LEAST_SHARE = 4, 8, 0.75
# These describe the last minute, and not the present.
PAST_PROBLEMS = {"node_errors", "node_slow"}
# The markers of test/support/pgweir.cc.
CRASH = re.compile(r"(?m)^.*(?:Sanitizer|runtime error:|check failed|PANIC"
                   r"| by signal (?:[4-8]|11|31) \().*")
# The error of test/support/traps.sql, and the start of its statement.
TRAP = re.compile(r"<(.*?)> ERROR:  (.*is only a shell.*)"
                  r"(?:(?s:.*?)STATEMENT:  (.{,200}))?")

Fault = namedtuple("Fault", "rule client text time", defaults=[None])


def was_open(failure, loss):
    """Whether the failed request was using the lost server or process."""
    if failure.open_since > loss.ended or failure.failed < loss.began:
        return False
    # A write that was on its way is not in the log, and cannot be repeated.
    if loss.was_primary and loss.pid is None and failure.sent <= loss.ended:
        return True
    return any(one.client == failure.session.name and one.time <= loss.ended
               and loss.pid in (None, one.pid)
               for one in loss.server.statements(failure.open_since))


def met_two_crashes(failure, losses):
    """Whether pgweir rightly took the request for a possible cause of both.

    A dying server does not log a statement that it has not read yet.
    """
    met = [one for one in losses
           if failure.sent <= one.ended and one.began <= failure.failed]
    return len(met) > 1 and "request had no effect" in str(failure.error)


class Judge:
    def __init__(self, stage, patience):
        self.stage, self.load, self.patience = stage, stage.load, patience
        self.wrong_rows = set()  # each is reported once
        self.crashes, self.sprung_traps = set(), set()
        self.excused = 0  # failures that the last event explains

    def verdict(self, breaks=(), outdates_logins=False):
        """Returns the faults since the last verdict."""
        faults = self.wait_until_normal()
        return [*self.check_failures(breaks, outdates_logins),
                *self.check_writes(), *self.check_logs(), *self.check_traps(),
                *faults]

    def check_writes(self):
        acknowledged = self.load.acknowledged.copy()
        stored = Counter(row for row, in self.stage.primary.sql(
            "SELECT id FROM entry", DATABASE))
        wrong = {row for row in {*acknowledged, *stored} if stored[row] != 1}
        for row in sorted(wrong - self.wrong_rows):
            yield Fault("data", acknowledged.get(row, "unacknowledged"),
                        f"row {row} is stored {stored[row]} times")
        self.wrong_rows |= wrong

    def check_failures(self, breaks, outdates_logins):
        # With the password in a file, pgweir can derive the new keys itself.
        outdated = set(self.load.long_lived if outdates_logins
                       and self.stage.proxies
                       and not self.stage.file.passwords else ())
        expected = {one for one in self.load.sessions
                    if any(one.client is CLIENTS[name] for name in breaks)}
        losses = self.stage.losses
        self.excused = 0
        for failure in self.load.take_failures():
            session, error = failure.session, failure.error
            if isinstance(error, DatabaseError) and (
                    session in expected or met_two_crashes(failure, losses)
                    or any(was_open(failure, one) for one in losses)):
                expected.discard(session)
                self.excused += 1
                continue
            if (isinstance(error, DatabaseError) and session in outdated
                    and session.connected > failure.failed):
                outdated.discard(session)
                self.excused += 1
                continue
            rule = "data" if isinstance(error, WrongResult) else "errors"
            yield Fault(rule, session.name, f"{failure.statement}: {error}",
                        failure.failed)
        for session in expected if self.stage.control else ():
            yield Fault("errors", session.name,
                        "is excused, but does not fail in the control")

    def check_logs(self):
        for proxy in self.stage.proxies:
            lines = set(CRASH.findall(proxy.log.read_text(errors="replace")))
            for line in lines - self.crashes:
                yield Fault("errors", "pgweir", line)
            self.crashes |= lines

    def check_traps(self):
        logs = (one.log.read_bytes() for one in self.stage.cluster.servers)
        # TRAP is slow on a large log, and the clients wait meanwhile.
        sprung = {one for log in logs if b"is only a shell" in log
                  for one in TRAP.findall(log.decode(errors="replace"))}
        for client, error, statement in sorted(sprung - self.sprung_traps):
            yield Fault("traps", client, f"{error}: {statement}")
        self.sprung_traps |= sprung

    def wait_until_normal(self):
        """Returns what is still not normal when the patience has run out."""
        since = time.time()
        checks = (self.check_progress, self.check_reads, self.check_status,
                  self.check_pins, self.check_connections)
        while any(next(check(since), None) for check in checks):
            if time.time() > since + self.patience:
                return [Fault("normal", *fault)
                        for check in checks for fault in check(since)]
            time.sleep(0.2)
        return []

    def check_progress(self, since):
        for session in self.load.sessions:
            if session.last_success < since:
                yield session.name, ("no request succeeds; the last "
                                     f"statement is {session.statement}")

    def check_reads(self, since):
        if self.stage.control:
            return
        cluster = self.stage.cluster
        probes = sorted(one for server in cluster.servers
                        for one in server.statements(since)
                        if PROBE in one.sql)
        for session in self.load.sessions:
            on_standby = [one.node != cluster.primary.node
                          for one in probes if one.client == session.name]
            splits = session.client.splits and (
                self.stage.splits_transactions or not session.client.may_write)
            if splits and (len(on_standby) < LEAST_PROBES
                           or mean(on_standby[-LAST_PROBES:]) < LEAST_SHARE):
                yield session.name, (f"{sum(on_standby)} of {len(on_standby)} "
                                     "reads ran on standbys")
        # Behind one address, any of the standbys may serve the reads.
        for standby in () if self.stage.services else cluster.standbys:
            if not any(one.node == standby.node for one in probes):
                yield "reads", f"node {standby.node} gets none"

    def check_status(self, _since):
        for proxy in self.stage.proxies:
            status = proxy.status()
            nodes = status["nodes"]
            normal = dict(ready=True, failover="armed",
                          failover_data_loss="none")
            if self.stage.services:  # pgweir promotes nothing
                normal = dict(ready=True, failover="off")
            for name, value in normal.items():
                if status[name] != value:
                    yield "status", f"{name} is {status[name]}"
            for node in nodes:
                is_primary = node["id"] == (0 if self.stage.services
                                            else self.stage.primary.node)
                if (node["status"], node["primary"]) != ("up", is_primary):
                    yield "status", (
                        f"node {node['id']} is {node['status']}, primary is "
                        f"{node['primary']}: {node['reason']}")
            for problem in status["problems"]:
                if problem["code"] not in PAST_PROBLEMS:
                    yield problem["code"], problem["message"]

    def sessions_of(self, proxy):
        return [one for one in self.load.sessions if one.port == proxy.port]

    def check_pins(self, _since):
        for proxy in self.stage.proxies:
            normal = Counter(one.client.pin for one in self.sessions_of(proxy))
            for row in proxy.console("SHOW PINS"):
                if (row["reason"] != "transaction"
                        and int(row["clients"]) > normal[row["reason"]]):
                    yield "pins", f"{row['clients']} for {row['reason']}"

    def check_connections(self, since):
        known = Counter()
        for proxy in self.stage.proxies:
            pools = [pool for pool in proxy.status()["pools"]
                     if pool["database"] == DATABASE]
            clients = sum(pool["clients"] for pool in pools)
            if clients > len(self.sessions_of(proxy)):
                yield "connections", f"pgweir still counts {clients} clients"
            if any(pool["waiting_clients"] for pool in pools):
                yield "connections", "clients wait for a server connection"
            known.update(int(row["port"])
                         for row in proxy.console("SHOW SERVERS")
                         if row["database"] == DATABASE)
        if self.stage.services:
            known = self.stage.services.by_server_port(
                known, self.stage.cluster.servers)
        users = ", ".join(f"'{user}'" for user in self.load.passwords)
        for server in self.stage.cluster.servers:
            rows = server.sql(
                f"SELECT application_name, xact_start < to_timestamp({since}) "
                f"FROM pg_stat_activity WHERE usename IN ({users}) "
                "AND application_name <> 'pgweir service'")
            if self.stage.proxies and len(rows) > known[server.port]:
                yield "connections", (
                    f"node {server.node} has {len(rows)}, and pgweir lists "
                    f"{known[server.port]}")
            for client, is_old in rows:
                if is_old:
                    yield client, ("an earlier transaction is still open on "
                                   f"node {server.node}")
