"""Three installations of the chart in front of the same database."""
import urllib.request

import node
from node import run, wait_for

CHART = node.HERE.parents[1] / "packaging/helm/pgweir"
WRITER_PORT, READER_PORT = 5432, 5433
USERS = {"pgweir": "check-secret", "app": "app-secret",
         "reports": "first-secret"}
ARGUMENTS = {
    # The command in doc/cloud.md, with a reader port.
    "names": ["--set", "backends={db-0.db,db-1.db,db-2.db}",
              "--set", "existingSecret=pgweir-users",
              "--set", f"service.readerPort={READER_PORT}",
              "--set", "parameters.standby_port_causal_reads=session"],
    "services": ["--values", CHART / "examples/two-services.yaml"],
    "discovery": ["--values", CHART / "examples/patroni.yaml"],
}
NAMES = list(ARGUMENTS)


def set_users(secret, **changes):
    node.set_secret(secret, {"users": "".join(
        f"{user}:{password}\n"
        for user, password in (USERS | changes).items())})


def pods(name):
    return node.objects("pods", f"app.kubernetes.io/instance={name}")


def is_ready(pod):
    return any(one["type"] == "Ready" and one["status"] == "True"
               for one in pod["status"].get("conditions", []))


def restarts(name):
    """Maps the names of the release's pods to their numbers of restarts."""
    return {pod["metadata"]["name"]: sum(
        one["restartCount"]
        for one in pod["status"].get("containerStatuses", []))
        for pod in pods(name)}


def save_routing(title):
    """Logs why each pod has sent statements to each node."""
    with open(node.LOGS / "routing.log", "a") as log:
        for pod in (pod for name in NAMES for pod in pods(name)):
            if not is_ready(pod):
                continue
            url = f"http://{pod['status']['podIP']}:9797/metrics"
            for line in urllib.request.urlopen(url).read().splitlines():
                if line.startswith(b"pgweir_route_decisions_total"):
                    print(title, pod["metadata"]["name"], line.decode(),
                          sep="\t", file=log)


def wait_until_rolled_out(name):
    run("kubectl", "rollout", "status", "--timeout=120s",
        f"deployment/{name}-pgweir")
    wait_for(f"two ready pods of {name}, and no other",
             lambda: [is_ready(pod) for pod in pods(name)] == [True, True])


def upgrade(name, value):
    run("helm", "upgrade", name, CHART, "--reuse-values", "--set", value)


def install():
    node.load_image("pgweir")
    set_users("pgweir-users")
    for name, arguments in ARGUMENTS.items():
        run("helm", "install", name, CHART, *arguments, "--set",
            "image.repository=localhost/pgweir,image.tag=test,"
            "image.pullPolicy=Never")
    for name in NAMES:
        wait_until_rolled_out(name)
