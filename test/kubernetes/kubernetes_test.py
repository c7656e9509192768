"""Compares clients of the chart with direct ones, in events of Kubernetes.

run.sh starts it. The tests share one cluster.
"""
import subprocess
import time
import unittest
from collections import Counter
from contextlib import contextmanager

import psycopg2

import clients
import database
import node
import outcome
import releases
from node import run, wait_for

# The goals, in seconds. See Outcome for the times from which they count.
WRITES_MOVE = 5
READS_RETURN = 10
# Discovery adopts another cluster only after its own was silent for this long.
ADOPTION_DELAY = 20
# Each client's number of requests after those times have passed.
SETTLED_REQUESTS = 25
# Unlike a direct read, a causal read runs on the primary if replay takes
# longer than causal_reads_timeout, which happens on a busy machine.
LEAST_SHARE = 0.8


def setUpModule():
    node.start()
    unittest.addModuleCleanup(node.save_state)
    database.start()
    releases.install()


def start_applications():
    address = node.service_address
    started = {"direct": clients.Application(
        (address("db-rw"), 5432), (address("db-ro"), 5432), direct=True)}
    for name in releases.NAMES:
        host = address(f"{name}-pgweir")
        started[name] = clients.Application((host, releases.WRITER_PORT),
                                            (host, releases.READER_PORT))
    return started


def save_requests(title, applications):
    with open(node.LOGS / "requests.log", "a") as log:
        for name, application in applications.items():
            for kind, client in application.clients.items():
                for one in client.requests:
                    began = time.strftime("%T", time.gmtime(one.began))
                    print(title, name, kind, began,
                          f"{one.ended - one.began:.3f}",
                          one.error or one.server, sep="\t", file=log)


def can_log_in(pod, password):
    try:
        clients.connect(pod["status"]["podIP"], 9999, "reports",
                        password).close()
    except psycopg2.OperationalError:
        return False
    return True


class KubernetesTest(unittest.TestCase):
    def wait_for_requests(self, times, since):
        for name, application in self.applications.items():
            wait_for(f"successful requests of all clients of {name}",
                     lambda: application.has_succeeded(times, since))

    @contextmanager
    def event(self, title, new_leader=False, discovery_delay=0):
        """Runs the clients during the block, and until the goals are due."""
        database.wait_until_complete()
        self.applications = start_applications()
        try:
            self.wait_for_requests(5, since=0)
            began = time.time()
            yield
            followed = max(began, min(wait_for("a standby that follows",
                                               database.following)))
            leader = database.leader()[1]
            self.moved = None
            if new_leader:
                direct = self.applications["direct"].new_writer
                self.moved = wait_for(
                    "a direct write on the new leader",
                    lambda: outcome.first_write_on(leader, direct))
            due = max(followed + READS_RETURN, (self.moved or 0) + WRITES_MOVE)
            settled = max(time.time(), due + discovery_delay)
            self.wait_for_requests(SETTLED_REQUESTS, since=settled)
        finally:
            for application in self.applications.values():
                application.stop()
            save_requests(title, self.applications)
        for application in self.applications.values():
            for client in application.clients.values():
                wait_for("a client's last request",
                         lambda: not client.is_alive())
        releases.save_routing(title)
        stored = Counter(id for id, in database.query("SELECT id FROM items"))
        standbys = database.addresses("replica").values()
        self.outcomes = {
            name: outcome.measure(application, stored, leader, standbys,
                                  self.moved, followed, settled)
            for name, application in self.applications.items()}
        outcome.print_table(title, self.outcomes)
        for name in releases.NAMES:
            with self.subTest(title, release=name):
                self.check_goals(
                    name, discovery_delay if name == "discovery" else 0)

    def check_goals(self, name, delay):
        result = self.outcomes[name]
        self.assertEqual(result.duplicated, 0)
        if self.moved:
            self.assertLessEqual(result.writes_left, WRITES_MOVE)
            self.assertLessEqual(result.writes_arrived, WRITES_MOVE + delay)
        self.assertLessEqual(result.reads_returned, READS_RETURN + delay)
        self.assertGreaterEqual(result.share, LEAST_SHARE)
        self.assertEqual(set(releases.restarts(name).values()), {0})

    def assert_no_lost_row(self):
        for name in releases.NAMES:
            self.assertEqual(self.outcomes[name].lost, [], name)

    def assert_no_error(self, *kinds):
        """By default, of any client."""
        for name in releases.NAMES:
            for kind, client in self.applications[name].clients.items():
                if not kinds or kind in kinds:
                    self.assertEqual(client.errors(), [], f"{name} {kind}")

    def assert_reader_port_answers(self):
        for name in releases.NAMES:
            with self.subTest("reader port", release=name):
                self.assertLess(self.outcomes[name].port_pause, READS_RETURN)

    def test_a_switchover(self):
        # One of the two is the standby that a connection to db-ro has reached.
        for candidate in database.addresses("replica"):
            with self.event(f"switchover to {candidate}", new_leader=True):
                database.switch_over(candidate)
            self.assert_no_lost_row()
            self.assert_reader_port_answers()

    def lose_leader(self, title, postgresql_survives):
        name, address = database.leader()
        self.addCleanup(database.replace_pod, name)
        with self.event(title, new_leader=True):
            database.lose_leader(postgresql_survives)
        # Replication is asynchronous, so the old leader can take rows with it.
        for name in releases.NAMES:
            self.assertLessEqual(
                {one.server for one in self.outcomes[name].lost}, {address})
        self.assert_reader_port_answers()

    def test_a_crashed_leader(self):
        self.lose_leader("crashed leader", postgresql_survives=False)

    def test_a_replaced_leader_that_stays_writable(self):
        self.lose_leader("writable old leader", postgresql_survives=True)
        # Without pgweir, an open connection never leaves the old server.
        self.assertGreater(self.outcomes["direct"].writes_left, WRITES_MOVE)

    def test_a_rollout(self):
        before = {name: releases.restarts(name) for name in releases.NAMES}
        with self.event("rollout"):
            for name in releases.NAMES:
                releases.upgrade(name, "parameters.default_pool_size=21")
            for name in releases.NAMES:
                releases.wait_until_rolled_out(name)
        for name, pods in before.items():
            self.assertFalse(pods.keys() & releases.restarts(name).keys())
        self.assert_no_lost_row()
        self.assert_no_error("new_writer")  # the drain disconnects the others

    def test_a_changed_secret(self):
        pods = [pod for name in releases.NAMES for pod in releases.pods(name)]
        with self.event("changed Secret"):
            for pod in pods:
                self.assertTrue(can_log_in(pod, "first-secret"))
            database.query("ALTER ROLE reports PASSWORD 'second-secret'")
            releases.set_users("pgweir-users", reports="second-secret")
            for pod in pods:
                wait_for(f"the new password in {pod['metadata']['name']}",
                         lambda: can_log_in(pod, "second-secret"))
                self.assertFalse(can_log_in(pod, "first-secret"))
        self.assert_no_lost_row()
        self.assert_no_error()

    def assert_rollout_stalls(self, name, old_pods, reason):
        def new_pods():
            return [pod for pod in releases.pods(name)
                    if pod["metadata"]["name"] not in old_pods
                    and any(one.get("started") for one
                            in pod["status"].get("containerStatuses", []))]

        [pod] = wait_for(f"a new pod of {name}", new_pods)
        pod = pod["metadata"]["name"]
        wait_for(f'"{reason}" in the log of {pod}',
                 lambda: reason in run("kubectl", "logs", pod))
        # This time covers three of the readiness probes.
        ready = subprocess.run(
            ["kubectl", "wait", "--for=condition=Ready", "--timeout=16s",
             f"pod/{pod}"], capture_output=True, text=True)
        self.assertIn("timed out", ready.stderr, f"{pod} became ready")

    def test_a_wrong_value(self):
        releases.set_users("wrong-users", pgweir="wrong")
        cases = {
            "names": ("serverCaSecret=db-ca", "does not match host name"),
            "services": ("existingSecret=wrong-users",
                         "password authentication failed"),
            "discovery": ("parameters.sr_check_user=postgres",
                          "no password supplied"),
        }
        before = {name: releases.restarts(name) for name in cases}
        with self.event("wrong value"):
            for name, (value, _) in cases.items():
                releases.upgrade(name, value)
                self.addCleanup(releases.wait_until_rolled_out, name)
                self.addCleanup(run, "helm", "rollback", name)
            for name, (_, reason) in cases.items():
                self.assert_rollout_stalls(name, before[name], reason)
        for name in cases:
            self.assertEqual(
                {pod["metadata"]["name"] for pod in releases.pods(name)
                 if releases.is_ready(pod)
                 and "deletionTimestamp" not in pod["metadata"]},
                before[name].keys())
        self.assert_no_lost_row()
        self.assert_no_error()

    def test_the_cluster_is_recreated(self):
        with self.event("recreated cluster", new_leader=True,
                        discovery_delay=ADOPTION_DELAY):
            database.recreate()


if __name__ == "__main__":
    unittest.main(verbosity=2)
