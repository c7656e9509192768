"""A Kubernetes cluster of one node, whose parts are plain processes.

It needs the namespaces of run.sh, so addresses and paths are fixed. All of
its state is in memory, and ends with the namespaces.
"""
import json
import os
import socket
import ssl
import subprocess
import time
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
LOGS = Path("/logs")
STATE = Path("/run/cluster")
ADDRESS = "10.0.0.1"
SERVICES = "10.96.0.0/16"
API = f"https://{ADDRESS}:6443"
KUBECONFIG = HERE / "node/kubeconfig.yaml"

SETUP = f"""
mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
for folder in /run /tmp /root /var/lib /var/log; do
  mount -t tmpfs -o mode=755 tmpfs $folder
done
mkdir {STATE} /var/log/pods {LOGS}/pods
mount --bind {LOGS}/pods /var/log/pods
printf '%s\\n' '127.0.0.1 localhost' '{ADDRESS} node' >{STATE}/hosts
mount --bind {STATE}/hosts /etc/hosts
echo 'nameserver {ADDRESS}' >{STATE}/resolv.conf
mount --bind {STATE}/resolv.conf /etc/resolv.conf
mount --make-rshared /
hostname node
ip link set lo up
ip link add cluster type bridge
ip address add {ADDRESS}/24 dev cluster
ip link set cluster up
ip route add {SERVICES} dev cluster
"""
PROGRAMS = {
    "etcd": "--data-dir=etcd --unsafe-no-fsync",
    "containerd": f"--config={HERE}/node/containerd.toml",
    "kube-apiserver": f"""
        --etcd-servers=http://127.0.0.1:2379 --advertise-address={ADDRESS}
        --service-cluster-ip-range={SERVICES} --authorization-mode=RBAC
        --client-ca-file=ca.crt
        --tls-cert-file=node.crt --tls-private-key-file=node.key
        --kubelet-client-certificate=node.crt --kubelet-client-key=node.key
        --service-account-issuer={API} --service-account-key-file=node.key
        --service-account-signing-key-file=node.key""",
}
API_CLIENTS = {
    "kube-controller-manager": f"""
        --kubeconfig={KUBECONFIG} --leader-elect=false --secure-port=0
        --root-ca-file=ca.crt --service-account-private-key-file=node.key""",
    "kube-scheduler": f"""
        --kubeconfig={KUBECONFIG} --leader-elect=false --secure-port=0""",
    "kubelet": f"""
        --kubeconfig={KUBECONFIG} --config={HERE}/node/kubelet.yaml
        --node-ip={ADDRESS}""",
    "kube-proxy": f"--config={HERE}/node/kube-proxy.yaml",
    "coredns": f"-conf {HERE}/node/Corefile",
}
processes = {}


def run(*command, **options):
    """Returns the command's output, or raises an error that contains it."""
    result = subprocess.run(command, capture_output=True, text=True, **options)
    if result.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} failed:\n"
                             f"{result.stdout}{result.stderr}")
    return result.stdout


def wait_for(what, condition, seconds=120):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        for name, process in processes.items():
            if process.poll() is not None:
                raise AssertionError(f"{name} has exited; see {name}.log")
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out waiting for {what}")
        time.sleep(0.2)
    return result


def issue(name, subject, *names):
    """Writes NAME.crt and NAME.key. "ca" signs itself and all others."""
    signer = [] if name == "ca" else [
        "-CA", "ca.crt", "-CAkey", "ca.key",
        "-addext", "basicConstraints=CA:FALSE",
        "-addext", "subjectAltName=" + ",".join(names)]
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", *signer,
        "-subj", subject, "-keyout", f"{name}.key", "-out", f"{name}.crt",
        cwd=STATE)


def get(path):
    """Reads from the API. kubectl takes too much CPU time for polling."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(STATE / "ca.crt")
    context.load_cert_chain(STATE / "node.crt", STATE / "node.key")
    with urllib.request.urlopen(API + path, context=context) as reply:
        return reply.read()


def objects(kind, selector=""):
    return json.loads(get(f"/api/v1/namespaces/default/{kind}"
                          f"?labelSelector={selector}"))["items"]


def service_address(name):
    [service] = [one for one in objects("services")
                 if one["metadata"]["name"] == name]
    return service["spec"]["clusterIP"]


def set_secret(name, files):
    run("kubectl", "apply", "-f", "-", input=json.dumps({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"name": name},
        "stringData": files}))


def launch(programs):
    for name, arguments in programs.items():
        with open(LOGS / f"{name}.log", "w") as log:
            processes[name] = subprocess.Popen(
                [name, *arguments.split()], cwd=STATE,
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def succeeds(function, *arguments):
    try:
        function(*arguments)
    except OSError:
        return False
    return True


def load_image(name):
    run("ctr", "--namespace=k8s.io", "images", "import", f"/images/{name}.tar")


def start():
    run("bash", "-ec", SETUP)
    os.environ["KUBECONFIG"] = str(KUBECONFIG)
    issue("ca", "/CN=ca")
    issue("node", "/O=system:masters/CN=node", "DNS:node", f"IP:{ADDRESS}",
          "IP:10.96.0.1")
    launch(PROGRAMS)
    wait_for("the API server", lambda: succeeds(get, "/readyz"))
    load_image("base")
    launch(API_CLIENTS)
    for name in "node/node", "serviceaccount/default":
        run("kubectl", "wait", "--for=create", "--timeout=120s", name)
    run("kubectl", "wait", "--for=condition=Ready", "--timeout=120s",
        "node/node")
    wait_for("CoreDNS", lambda: succeeds(
        socket.gethostbyname, "kubernetes.default.svc.cluster.local"))


def save_state():
    (LOGS / "objects.log").write_text(
        run("kubectl", "get", "pods,services,events", "--output=wide"))
