"""Lints and renders the Helm chart, and runs pgweir on its configuration.

Usage: chart_test.py PGWEIR
"""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm/pgweir"
REQUIRED = {"image": {"tag": "1"}, "backends": ["db-0", "db-1:5433"],
            "existingSecret": "users"}


def find_helm():
    if found := shutil.which("helm"):
        return found
    prefix = ROOT / "build/helm"
    if not (prefix / "bin/helm").exists():
        if not shutil.which("micromamba"):
            print("skipped: neither helm nor micromamba is installed")
            sys.exit(77)
        subprocess.run(["micromamba", "create", "-q", "-y", "-p", prefix,
                        "-c", "conda-forge", "kubernetes-helm"], check=True)
    return prefix / "bin/helm"


def helm(arguments, values):
    return subprocess.run([HELM, *arguments, CHART, "-f", "-"], text=True,
                          input=yaml.dump(values), capture_output=True)


class ChartTest(unittest.TestCase):
    def render(self, **values):
        """Returns the objects by kind and name, and the pod's container."""
        values = REQUIRED | values
        lint = helm(["lint", "--strict"], values)
        self.assertEqual(lint.returncode, 0, lint.stdout + lint.stderr)
        rendered = helm(["template", "shop"], values)
        self.assertEqual(rendered.returncode, 0, rendered.stderr)
        self.objects = {(one["kind"], one["metadata"]["name"]): one
                        for one in yaml.safe_load_all(rendered.stdout)}
        self.pod = self.objects["Deployment", "shop-pgweir"]["spec"][
            "template"]
        self.container = self.pod["spec"]["containers"][0]

    def pgweir(self, option):
        """Runs it on the rendered file, with the mounts in a folder."""
        text = self.objects["ConfigMap", "shop-pgweir"]["data"]["pgweir.conf"]
        env = {one["name"]: one["value"] for one in self.container["env"]}
        with tempfile.TemporaryDirectory() as folder:
            for mount in self.container["volumeMounts"]:
                Path(folder + mount["mountPath"]).mkdir(parents=True)
            etc = Path(folder, "etc/pgweir")
            (etc / "secret/users").write_text("pgweir:one\napp:two\n")
            for mount, name in ("tls", "tls"), ("server-ca", "ca"):
                if (etc / mount).exists():
                    subprocess.run(
                        "openssl req -x509 -newkey ed25519 -nodes -subj /CN=db"
                        f" -keyout {name}.key -out {name}.crt".split(),
                        cwd=etc / mount, check=True, capture_output=True)
            file = Path(folder + self.container["args"][-1])
            file.write_text(text.replace("/etc/pgweir", str(etc)))
            result = subprocess.run([PGWEIR, option, file], env=env,
                                    capture_output=True, text=True)
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        return result.stdout

    def test_defaults(self):
        self.render()
        self.assertEqual({kind for kind, _ in self.objects},
                         {"ConfigMap", "Deployment", "PodDisruptionBudget",
                          "Service"})
        self.pgweir("--check-config")
        shown = self.pgweir("--show-config")
        self.assertRegex(shown, r"\nbackend_port1 = '?5433")
        self.assertRegex(shown, r"\nnum_init_children = '?2\b")
        self.assertRegex(shown, r"\nserver_tls_sslmode = '?prefer")
        self.assertIn("memory", self.container["resources"]["requests"])
        ports = {one["name"]: one["containerPort"]
                 for one in self.container["ports"]}
        service = self.objects["Service", "shop-pgweir"]["spec"]
        self.assertEqual(service["selector"].items()
                         - self.pod["metadata"]["labels"].items(), set())
        target = ports[service["ports"][0]["targetPort"]]
        self.assertRegex(shown, rf"\nport = '?{target}\b")
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            port = ports[self.container[probe]["httpGet"]["port"]]
            self.assertRegex(shown, rf"\nhttp_port = '?{port}\b")

    def test_all_options(self):
        self.render(
            tlsSecret="tls", extraConfig="[databases]\nshop = pool_size=5\n",
            serviceMonitor={"enabled": True, "labels": {"release": "p"}},
            podAnnotations={"a": "b"},
            extraEnv=[{"name": "PGWEIR_MAX_POOL", "value": "77"}],
            extraVolumes=[{"name": "ca", "secret": {"secretName": "ca"}}],
            extraVolumeMounts=[{"name": "ca", "mountPath": "/ca"}],
            parameters={"max_packet_size": 5000000, "auto_promote": None,
                        "admin_users": ["ann", "bob"],
                        "login_notify_message": "it's a\\b # c"})
        self.pgweir("--check-config")
        shown = self.pgweir("--show-config")
        for line in ("max_pool = '?77", "auto_promote = 'off' +# default",
                     "admin_users = 'ann, ?bob'",
                     r"login_notify_message = 'it.?'s a\\\\b # c'"):
            self.assertRegex(shown, "\n" + line)
        monitor = self.objects["ServiceMonitor", "shop-pgweir"]["spec"]
        wanted = monitor["selector"]["matchLabels"].items()
        self.assertEqual(
            [name for (kind, name), one in self.objects.items()
             if kind == "Service"
             and wanted <= one["metadata"]["labels"].items()],
            ["shop-pgweir-metrics"])

    def test_replicas_find_each_other_and_drain_in_time(self):
        self.render()
        peers = self.objects["Service", "shop-pgweir-peers"]["spec"]
        self.assertEqual(peers["clusterIP"], "None")
        self.assertTrue(peers["publishNotReadyAddresses"])
        for line in ("peer_host = 'shop-pgweir-peers.default.svc'",
                     "reload_security_files = '?on",
                     "shutdown_drain_time = '?45"):
            self.assertRegex(self.pgweir("--show-config"), "\n" + line)
        self.render(parameters={"shutdown_drain_time": 7})
        self.assertRegex(self.pgweir("--show-config"),
                         "\nshutdown_drain_time = '?7")

    def test_readiness_requires_a_login_unless_it_is_turned_off(self):
        self.render()
        self.assertRegex(self.pgweir("--show-config"),
                         "\nreadiness_requires_login = '?on")
        # An older image would refuse the parameter in the file.
        self.assertNotIn("readiness_requires_login", self.objects[
            "ConfigMap", "shop-pgweir"]["data"]["pgweir.conf"])
        self.render(parameters={"readiness_requires_login": False})
        self.assertNotRegex(self.pgweir("--show-config"),
                            "\nreadiness_requires_login = '?on")

    def test_the_examples(self):
        for name, discovery, mode in (("cloudnative-pg", "dns", "verify-ca"),
                                      ("patroni", "dns", "verify-ca"),
                                      ("two-services", "off", "verify-full")):
            text = (CHART / f"examples/{name}.yaml").read_text()
            self.render(**{"backends": []} | yaml.safe_load(text))
            self.pgweir("--check-config")
            service = self.objects["Service", "shop-pgweir"]["spec"]
            [port] = [one["containerPort"] for one in self.container["ports"]
                      if one["name"] == service["ports"][1]["targetPort"]]
            for line in (f"backend_discovery = '?{discovery}",
                         f"server_tls_sslmode = '?{mode}",
                         f"standby_port = '?{port}"):
                self.assertRegex(self.pgweir("--show-config"), "\n" + line)

    def test_a_cpu_limit_decides_the_number_of_children(self):
        self.render(resources={"limits": {"cpu": 4}})
        self.assertNotIn("num_init_children", self.objects[
            "ConfigMap", "shop-pgweir"]["data"]["pgweir.conf"])

    def test_the_default_tls_mode_does_not_weaken_the_systems_cas(self):
        variable = {"name": "PGWEIR_SERVER_TLS_CA_FILE", "value": "system"}
        for values in ({"parameters": {"server_tls_ca_file": "system"}},
                       {"extraEnv": [variable]}):
            self.render(**values)
            self.assertNotRegex(self.pgweir("--show-config"),
                                r"\nserver_tls_sslmode = '?prefer")

    def test_several_replicas_read_strictly_unless_a_mode_is_set(self):
        variable = {"name": "PGWEIR_CAUSAL_READS", "value": "session"}
        for values, mode in (
                ({}, "strict"),
                ({"replicas": 1}, "strict"),
                ({"replicas": None}, "strict"),
                ({"parameters": {"causal_reads": "auto"}}, "strict"),
                ({"parameters": {"causal_reads": "global"}}, "global"),
                ({"parameters": {"causal_reads": None}}, "strict"),
                ({"parameters": {"causal_reads": "strict"}, "replicas": 1},
                 "strict"),
                ({"extraConfig": "causal_reads = off"}, "off"),
                ({"extraEnv": [variable]}, "session")):
            with self.subTest(values):
                self.render(**values)
                self.assertRegex(self.pgweir("--show-config"),
                                 f"\ncausal_reads = '?{mode}")

    def test_scheduling(self):
        self.render(serviceAccountName="iam", priorityClassName="high",
                    podLabels={"use": True, "team": "db",
                               "app.kubernetes.io/name": "other"})
        spec, labels = self.pod["spec"], self.pod["metadata"]["labels"]
        self.assertEqual(spec["serviceAccountName"], "iam")
        self.assertEqual(spec["priorityClassName"], "high")
        self.assertEqual((labels["use"], labels["team"]), ("true", "db"))
        [spread] = spec["topologySpreadConstraints"]
        self.assertEqual(spread["whenUnsatisfiable"], "ScheduleAnyway")
        budget = self.objects["PodDisruptionBudget", "shop-pgweir"]["spec"]
        for selector in (spread["labelSelector"], budget["selector"]):
            self.assertLessEqual(selector["matchLabels"].items(),
                                 labels.items())
        self.render(replicas=1)
        self.assertNotIn(("PodDisruptionBudget", "shop-pgweir"), self.objects)
        self.assertNotIn("topologySpreadConstraints", self.pod["spec"])

    def test_a_value_that_cannot_work_is_refused(self):
        for values, message in (
                ({"image": {"tag": 20261227}}, "image.tag must be a string"),
                ({"parameters": {"port": 6432}}, "parameters.port cannot"),
                ({"parameters": {"http_port": 0}}, "parameters.http_port")):
            self.assertIn(message,
                          helm(["template", "shop"], REQUIRED | values).stderr)
        self.assertIn('"pgweir:20261227"', helm(
            ["template", "shop", "--set", "image.tag=20261227"],
            REQUIRED).stdout)

    def test_a_missing_value_is_named(self):
        for name in REQUIRED:
            values = {k: v for k, v in REQUIRED.items() if k != name}
            self.assertRegex(helm(["template", "shop"], values).stderr,
                             f"{name}(.tag)? is required")


if __name__ == "__main__":
    PGWEIR = os.environ.get("PGWEIR_TEST_BINARY", sys.argv[1])
    HELM = find_helm()
    unittest.main(argv=sys.argv[:1])
