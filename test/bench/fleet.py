"""Many proxies in front of one server, or many databases behind one proxy.

proxies    Ten busy proxies share the budget of max_connections = 100.
sidecars   200 proxies with connect_on_demand share that server. 20 are busy at
           a time, with three clients each; one is replaced every 0.25 s.
databases  One proxy splits the reads of 10, 50 and 200 real databases.
"""
import argparse
import contextlib
import shutil
import signal
import statistics
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import bench
import peers
import process_tree
import scale
import servers
from wire_load import Client, Step, query

TRANSACTION = Step(query("BEGIN; SELECT txid_current(), pg_sleep(0.05); END"))
CONNECTIONS = ("SELECT count(*), count(*) FILTER (WHERE application_name !~ "
               "'^pgweir') FROM pg_stat_activity WHERE pid <> pg_backend_pid()"
               " AND backend_type = 'client backend'")


class Fleet(contextlib.ExitStack):
    def __init__(self, options, folder):
        super().__init__()
        self.options, self.runner = options, servers.Runner(folder)
        self.port = bench.first_port()
        bench.refuse_used_ports(range(self.port, self.port + 10))

    def start_cluster(self, standbys, connections):
        self.cluster = servers.Cluster(self.runner, self.port, 1, standbys)
        self.cluster.connections = connections
        self.callback(self.cluster.stop)
        self.cluster.start()

    def start_etcd(self):
        """Returns the settings that share the budget through it."""
        clients = f"http://127.0.0.1:{self.port + 5}"
        members = f"http://127.0.0.1:{self.port + 6}"
        etcd = self.runner.start(
            ["etcd", "--data-dir", "etcd", "--listen-client-urls", clients,
             "--advertise-client-urls", clients, "--listen-peer-urls",
             members], f"{self.runner.folder}/etcd.log")
        self.callback(etcd.wait)
        self.callback(etcd.kill)
        return f"budget_coordination = etcd\nwd_etcd_endpoints = '{clients}'\n"

    def start_proxies(self, stack, count, settings, kind, children=1):
        proxies = []
        for number in range(count):
            port = self.port + 10 + 2 * number
            proxy = kind(self.runner, self.cluster, port)
            proxy.folder += str(number)
            proxy.children, proxy.more_settings = children, settings
            self.runner.run(["mkdir", "-p", proxy.folder])
            proxy.process = self.runner.start(proxy.command(0),
                                              f"{proxy.folder}/log")
            stack.callback(proxy.stop)
            servers.wait_for("a proxy to start",
                             Path(proxy.folder, "pid").exists)
            proxies.append(proxy)
        return proxies

    @contextlib.contextmanager
    def sampled_connections(self):
        """Yields a growing list of all connections and the pooled ones."""
        samples = []
        # One session for all samples, because a full server refuses a login.
        script = Path(self.runner.folder, "watch.sql")
        output = Path(self.runner.folder, "watch.out")
        self.runner.write(script, f"{CONNECTIONS} \\watch 0.05\n")
        output.write_text("")
        psql = self.runner.start(
            [f"{self.cluster.bin}/psql", "-XqAt", "-h127.0.0.1",
             f"-p{self.port}", f"-U{servers.ROLE}", "-f", script,
             servers.SERVICE_DATABASE], output)
        try:
            servers.wait_for("a sample", output.read_text)
            yield samples
        finally:
            psql.kill()
            psql.wait()
        samples += [tuple(map(int, line.split("|")))
                    for line in output.read_text().split()[:-1]]

    def work(self, proxy, seconds):
        """Returns the times of the requests. The first includes the login."""
        began = time.monotonic()
        end, times = began + seconds, []
        client = Client(proxy.port, servers.DATABASE, False)
        while not times or began < end:
            client.run(TRANSACTION)
            times.append(time.monotonic() - began)
            began = time.monotonic()
        client.close()
        return times

    def proxies(self):
        self.start_cluster(2, 100)
        settings = self.start_etcd()
        for label, kind in peers.builds().items():
            with contextlib.ExitStack() as stack:
                pool = stack.enter_context(ThreadPoolExecutor(100))
                proxies = self.start_proxies(stack, 10, settings, kind)
                runs = [pool.submit(self.work, proxy, 12)
                        for proxy in proxies for _ in range(10)]
                time.sleep(7)
                with self.sampled_connections() as samples:
                    time.sleep(4)
                for run in runs:
                    run.result()
            every, pooled = zip(*samples)
            print(f"{label}: {min(pooled)} to {max(pooled)} pooled connections"
                  f" on the primary, and at most {max(every)} in all")

    def sidecars(self):
        self.start_cluster(0, 100)
        print("| budget | idle connections | peak | first request: median, "
              "longest, s | longest other, s | memory each, MB "
              "| idle CPU each, ms/s |\n" + "|---" * 7 + "|")
        for label in ("independent", "shared"):
            settings = "connect_on_demand = on\n" + (
                self.start_etcd() if label == "shared" else "")
            with contextlib.ExitStack() as stack:
                self.measure_sidecars(label, self.start_proxies(
                    stack, 200, settings, peers.PgweirTransaction))

    def measure_sidecars(self, label, proxies):
        busy, step = 20, 0.25
        with self.sampled_connections() as samples, ThreadPoolExecutor(
                600) as pool:
            runs = []
            for proxy in proxies:
                runs += [pool.submit(self.work, proxy, busy * step)
                         for _ in range(3)]
                time.sleep(step)
            times = [run.result() for run in runs]
        time.sleep(5)
        some = proxies[::20]
        cpu = -sum(proxy.cpu_ns() for proxy in some)
        began = time.monotonic()
        with self.sampled_connections() as idle:
            time.sleep(3)
        cpu += sum(proxy.cpu_ns() for proxy in some)
        cpu /= 1e6 * len(some) * (time.monotonic() - began)
        memory = statistics.mean(scale.footprint(one)[0] for one in some)
        first = [one[0] for one in times]
        print(f"| {label} | {max(idle)[0]} | {max(samples)[0]} | "
              f"{statistics.median(first):.2f}, {max(first):.2f} | "
              f"{max(max(one[1:], default=0) for one in times):.2f} | "
              f"{memory / 1024:.1f} | {cpu:.1f} |", flush=True)

    def databases(self):
        self.start_cluster(2, 700)
        sql = self.cluster.sql
        sql(self.port, "DO $$ BEGIN FOR i IN 1..20 LOOP EXECUTE format("
            "'CREATE TABLE t%s (id int PRIMARY KEY)', i); END LOOP; END $$",
            database="template1")
        names = [f"tenant{number}" for number in range(200)]
        sql(self.port, *(f"CREATE DATABASE {name} STRATEGY file_copy"
                         for name in names), timeout=600)
        self.cluster.settle()
        print("| databases | first read: median, longest, ms | all split "
              "after, s | memory, MB | idle primary, ms/s | in use, ms/s |\n"
              + "|---" * 6 + "|")
        for count in (10, 50, 200):
            with contextlib.ExitStack() as stack:
                proxy, = self.start_proxies(
                    stack, 1, "primary_weight = 0\ncausal_reads = global\n",
                    peers.PgweirTransaction, children=2)
                self.measure_databases(stack, proxy, names[:count])

    def primary_cpu(self, seconds):
        pid_file = Path(self.cluster.node(0), "postmaster.pid")
        postmaster = int(pid_file.read_text().split()[0])
        before = process_tree.cpu_ns(postmaster)
        time.sleep(seconds)
        return (process_tree.cpu_ns(postmaster) - before) / 1e6 / seconds

    def measure_databases(self, stack, proxy, names):
        read = Step(query("SELECT count(*) FROM t1"))
        servers.wait_for("the proxy", lambda: "up" in self.cluster.sql(
            proxy.port, "SHOW POOL_NODES", check=False))
        clients, first, began = [], [], time.monotonic()
        for name in names:
            clients.append(Client(proxy.port, name, False))
            stack.callback(clients[-1].close)
            sent = time.monotonic()
            clients[-1].run(read)
            first.append(1000 * (time.monotonic() - sent))

        def read_all():
            for client in clients:
                client.run(read)

        def primary_reads():
            row = self.cluster.sql(proxy.port, "SHOW POOL_NODES").split("|")
            return int(row[8])  # select_cnt of node 0

        def is_split():
            before = primary_reads()
            read_all()
            return primary_reads() == before

        servers.wait_for("the split of all databases", is_split)
        split = time.monotonic() - began
        done = threading.Event()

        def read_each_second():
            while not done.wait(1):
                read_all()

        with ThreadPoolExecutor(1) as pool:
            reader = pool.submit(read_each_second)
            in_use = self.primary_cpu(self.options.seconds)
            done.set()
            reader.result()
        time.sleep(4)  # the service connections close
        idle = self.primary_cpu(self.options.seconds)
        print(f"| {len(names)} | {statistics.median(first):.1f}, "
              f"{max(first):.0f} | {split:.1f} | "
              f"{scale.footprint(proxy)[0] / 1024:.0f} | {idle:.1f} | "
              f"{in_use:.1f} |", flush=True)


def main():
    parser = argparse.ArgumentParser(
        prog="bench --fleet", description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("kind", choices=["proxies", "sidecars", "databases"])
    parser.add_argument("--seconds", type=bench.positive, default=10,
                        help="of each CPU measurement with databases")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder = bench.make_folder()
    try:
        with Fleet(options, folder) as fleet:
            getattr(fleet, options.kind)()
    except (servers.Failure, OSError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
