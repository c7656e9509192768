#!/usr/bin/python3 -B
"""Follows doc/reference/major-upgrade.md under load.

run.sh provides both versions of PostgreSQL, and the modules of test/matrix.
"""
import argparse
import os
import re
import shutil
import signal
import sys
import time
from pathlib import Path

from installation import Installation, Version
from machine import HOST, PASSWORD, ROOT, wait_for
from servers import DATABASE, Cluster
from traffic import SCHEMA, Traffic


def step(text):
    print(time.strftime("%T"), text, flush=True)


def in_place(site, traffic, machine):
    old = site.cluster
    machine.primary, *machine.standbys = (one.port for one in old.servers)
    new = Cluster(machine)
    new.primary = new.servers[old.primary.node]
    for server in new.servers:
        machine.callback(server.discard)
    pg_upgrade = ["pg_upgrade", "-b", old.machine.programs,
                  "-d", old.primary.data, "-D", new.primary.data]

    step("1. Create and check the new data directory")
    machine.write(machine.folder / "password", PASSWORD)
    machine.run("initdb", "-D", new.primary.data, "-U", "postgres",
                "--pwfile=password", "--no-data-checksums", "--no-sync",
                "-E", "UTF8", "--wal-segsize=1")
    machine.run(*pg_upgrade, "--check", "-p", old.primary.port)
    step("2. Copy the settings")
    new.primary.configure()
    shutil.copy(old.primary.data / "pg_hba.conf", new.primary.data)
    step("3. Drain the primary")
    site.node_command("DRAIN", old.primary)
    step("4. Upgrade it")
    old.primary.stop()
    machine.run(*pg_upgrade, "--link")
    new.primary.start()
    step("5. Drain the old standbys")
    for server in old.standbys:
        site.node_command("DRAIN", server)
    step("6. Attach the primary")
    site.cluster = new
    # A proxy that the operator has not reached yet must not serve stale reads.
    for proxy in site.consoles:
        proxy.console(f"ATTACH NODE {new.primary.node}")
        traffic.wait_for_progress(proxy)
    traffic.wait_for_progress()
    for before, after in zip(old.standbys, new.standbys):
        step(f"7. Create node {after.node} again")
        before.stop()
        machine.make_folder(after.data.name)
        site.rejoin(after)
        site.node_command("ATTACH", after)


def cutover_scripts():
    """Returns the code blocks of the manual's section."""
    page = (ROOT / "doc/reference/major-upgrade.md").read_text()
    section = page.split("### Cut over to a logical replica")[1]
    return re.findall(r"(?m)(?:^ {7}.*\n)+", section.split("\n#")[0])


def advance_wal(server, beyond):
    """An old cluster has positions that the new one does not reach soon."""
    (goal,), = beyond.sql("SELECT pg_current_wal_lsn() + 16 * 1024 * 1024")
    wait_for("the WAL to advance", lambda: server.sql(
        f"SELECT pg_switch_wal() > '{goal}', pg_current_xact_id()")[0][0])


def cutover(site, traffic, machine):
    old, new = site.cluster, Cluster(machine)
    subscribe, finish = cutover_scripts()
    step("Create the new servers")
    new.start()
    new.primary.sql(f"DROP DATABASE {DATABASE}")
    advance_wal(old.primary, beyond=new.primary)
    for name, cluster in dict(OLD=old, NEW=new).items():
        machine.environment[name] = (
            f"host={HOST} port={cluster.primary.port} dbname={DATABASE} "
            "user=postgres")

    step("1. Subscribe")
    machine.run("bash", "-eo", "pipefail", "-c", subscribe)
    step("2. Wait for the copy")
    wait_for("the initial copy", lambda: new.primary.sql(
        "SELECT bool_and(srsubstate = 'r') FROM pg_subscription_rel",
        DATABASE)[0][0])
    new.primary.sql("ANALYZE", DATABASE)
    traffic.wait_for_progress()
    step("3. Pause the proxies")
    site.on_every_proxy("PAUSE TIMEOUT 30")
    step("4. Copy the last rows and the sequences")
    machine.run("bash", "-eo", "pipefail", "-c", finish)
    step("5. Stop the old servers")
    for server in (old.primary, *old.standbys):
        server.stop()
    step("6. Change the addresses")
    site.cluster = new
    first = site.leader()
    for proxy in sorted(site.proxies, key=lambda one: one is not first):
        proxy.configure(proxy.config.read_text(), {
            f"backend_port{one.node}": one.port for one in new.servers})
        proxy.console("RELOAD")
        if site.is_pair and proxy is first:  # an operator is this slow
            wait_for("the members to notice their different nodes", lambda:
                     any("node_lists_differ" in one for one in site.faults()))
    step("7. Resume")
    site.wait_for_nodes()
    site.on_every_proxy("RESUME")
    step("8. List the new servers in rejoin.conf")
    ports = ",".join(str(server.port) for server in new.servers)
    machine.write(site.servers_file, re.sub(
        r"\bport=\S+", f"port={ports}", site.servers_file.read_text()))


def start_old_cluster(machine):
    cluster = Cluster(machine)
    cluster.start()
    for server in cluster.servers:
        server.sql("ALTER SYSTEM SET wal_level = logical")
        # pg_upgrade --check connects to a running server's socket.
        server.sql("ALTER SYSTEM SET unix_socket_directories = "
                   f"'{machine.folder}'")
        server.stop()
        server.start()
    # With explicit names, strict reads continue while the primary is down.
    for server in cluster.standbys:
        (login,), = server.sql("SHOW primary_conninfo")
        server.sql("ALTER SYSTEM SET primary_conninfo = "
                   f"$${login} application_name=node{server.node}$$")
        server.sql("SELECT pg_reload_conf()")
    cluster.primary.sql(SCHEMA, DATABASE)
    return cluster


def run(site, procedure, new_machine):
    site.wait_until_healthy()
    step("Fail over, so that the cluster leaves timeline 1")
    site.fail_over()
    traffic = Traffic(site.proxies)
    traffic.wait_for_progress()
    leader = site.leader()

    procedure(site, traffic, new_machine)

    step("Check the result")
    traffic.wait_for_progress()
    site.wait_until_healthy()
    site.wait_for_standby_reads()
    traffic.stop()
    assert site.leader() is leader, "a virtual IP would have moved"
    step("Fail over on the new version")
    site.fail_over()
    site.cluster.wait_for_replay()
    for server in site.cluster.servers:
        traffic.check_rows(server)
    site.check_logs()
    longest = max(client.longest_wait for client in traffic.clients)
    step(f"Passed with {len(traffic.acknowledged)} rows. "
         f"The longest wait was {longest:.1f} s.")


def main():
    procedures = dict(in_place=in_place, cutover=cutover)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("procedure", choices=procedures)
    parser.add_argument("proxies", choices=("single", "independent", "pair"))
    parser.add_argument("--old", type=Path, required=True, metavar="BINDIR")
    parser.add_argument("--new", type=Path, required=True, metavar="BINDIR")
    parser.add_argument("--keep-logs", type=Path, metavar="FOLDER")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    for name in list(os.environ):  # libpq would send some at the login
        if re.fullmatch("PG(?!WEIR).*", name):
            del os.environ[name]
    with Version(options.new) as new, Version(options.old) as old:
        if options.keep_logs:
            old.callback(old.keep_logs, options.keep_logs / "old")
            new.callback(new.keep_logs, options.keep_logs / "new")
        step("Start the old servers and the proxies")
        site = Installation(start_old_cluster(old), options.proxies)
        try:
            run(site, procedures[options.procedure], new)
        except Exception:
            for proxy in site.proxies:
                print(f"--- the end of {proxy.log.name}",
                      *proxy.log.read_text().splitlines()[-30:], sep="\n")
            print("--- the status", *site.faults(), sep="\n", flush=True)
            raise


if __name__ == "__main__":
    main()
