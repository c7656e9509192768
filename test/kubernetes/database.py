"""Patroni's pods of database.yaml, and what can happen to them."""
import json
import urllib.request
from contextlib import closing

import psutil
import psycopg2

import node
from node import run, wait_for

PODS = "application=patroni"


def addresses(role):
    """Maps the names of the pods with this role to their addresses."""
    return {pod["metadata"]["name"]: pod["status"]["podIP"]
            for pod in node.objects("pods", f"{PODS},role={role}")}


def leader():
    """Returns its pod's name and address."""
    [found] = addresses("primary").items()
    return found


def query(statement, address=None):
    """Runs it as the superuser, by default on the leader."""
    with closing(psycopg2.connect(
            host=address or leader()[1], dbname="app", user="postgres",
            password="super-secret", connect_timeout=5)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def following():
    """Returns the time at which each streaming standby connected."""
    leaders = list(addresses("primary").values())
    if len(leaders) != 1:
        return []
    try:
        return [start.timestamp() for start, in query(
            "SELECT backend_start FROM pg_stat_replication"
            " WHERE state = 'streaming' AND NOT pg_is_in_recovery()",
            leaders[0])]
    except psycopg2.OperationalError:  # the server is still starting
        return []


def wait_until_complete():
    wait_for("a leader with two standbys", lambda: (
        len(following()) == 2 and len(addresses("replica")) == 2))


def start():
    # The certificate names only the Services, as CloudNativePG's does.
    node.issue("db", "/CN=db-rw", "DNS:db-rw", "DNS:db-ro")
    node.set_secret("db-tls", {
        f"tls.{kind}": (node.STATE / f"db.{kind}").read_text()
        for kind in ("crt", "key")})
    node.set_secret("db-ca", {"ca.crt": (node.STATE / "ca.crt").read_text()})
    run("kubectl", "apply", "-f", node.HERE / "database.yaml")
    wait_until_complete()


def switch_over(candidate):
    name, address = leader()
    request = json.dumps({"leader": name, "candidate": candidate}).encode()
    urllib.request.urlopen(f"http://{address}:8008/switchover", request).read()
    wait_for("the new leader", lambda: [*addresses("primary")] == [candidate])


def processes(name):
    """Returns the processes of Patroni and of PostgreSQL in a pod."""
    [pod] = node.objects("pods", f"statefulset.kubernetes.io/pod-name={name}")
    container = pod["status"]["containerStatuses"][0]["containerID"]
    tasks = run("ctr", "--namespace=k8s.io", "tasks", "list").split()
    first = int(tasks[tasks.index(container.split("/")[-1]) + 1])
    children = psutil.Process(first).children()
    [postmaster] = [one for one in children if one.name() == "postgres"]
    return [one for one in children if one != postmaster], postmaster


def lose_leader(postgresql_survives):
    """Stops its Patroni, and moves db-rw once another pod is the leader."""
    name, _ = leader()
    patroni, postmaster = processes(name)
    for process in patroni:
        process.suspend()
    if not postgresql_survives:
        postmaster.kill()  # its children exit when they notice
    wait_for("a new leader", lambda: addresses("primary").keys() - {name})
    run("kubectl", "label", "pod", name, "role-")


def replace_pod(name):
    """Its successor has a new address, and copies the leader's data."""
    run("kubectl", "delete", "pod", name)


def recreate():
    """Replaces the cluster by one with another system identifier."""
    run("kubectl", "scale", "statefulset/db", "--replicas=0")
    wait_for("the pods to end", lambda: not node.objects("pods", PODS))
    run("kubectl", "delete", "configmaps", "--selector", PODS)
    run("kubectl", "scale", "statefulset/db", "--replicas=3")
    wait_until_complete()
