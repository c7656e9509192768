#!/usr/bin/python3 -B
"""Runs every kind of client at once through one event after another."""
import argparse
import os
import re
import shutil
import signal
import sys
import time
from pathlib import Path
from subprocess import TimeoutExpired

import generous
from drivers import DRIVERS, DatabaseError
from events import EVENTS, joined
from files import FILES
from judge import Fault, Judge
from machine import ROOT, Machine
from proxies import install
from report import LogExcerpts, print_faults
from stage import EventFailed, Stage


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("events", nargs="*", metavar="EVENT",
        help="a regular expression for whole names; the default is all")
    add("--short", action="store_true", help="only the short form's events")
    add("--list", action="store_true", help="only print the selected events")
    add("--binary", type=Path, default=os.environ.get(
        "PGWEIR_TEST_BINARY", ROOT / "build/release/pgweir"))
    add("--file", choices=FILES, default="init")
    add("--driver", choices=DRIVERS, default="libpq")
    add("--generous", action=argparse.BooleanOptionalAction,
        help="add the settings of generous.py; the short form does by default")
    add("--no-traps", dest="traps", action="store_false",
        help="leave the databases' search_path as it is")
    add("--control", choices=("direct", "primary"),
        help="run the events with that control: no pgweir, or route = primary")
    add("--set", action="append", default=[], metavar="NAME=VALUE",
        help="add a parameter to the file")
    add("--patience", type=float, default=60, metavar="SECONDS",
        help="how long the return to normal may take")
    add("--keep-going", action="store_true",
        help="run the events even if the clients fail before the first")
    add("--keep-logs", type=Path, metavar="FOLDER")
    options = parser.parse_args()
    if options.generous is None:
        options.generous = options.short
    if options.generous and generous.mismatches():
        sys.exit("\n".join(generous.mismatches()))
    for pattern in options.events:
        if not any(re.fullmatch(pattern, name) for name in EVENTS):
            parser.error(f"no event matches {pattern}")
    return options


def selected_events(options):
    names = [name for pattern in options.events or [".*"]
             for name in EVENTS if re.fullmatch(pattern, name)]
    return {name: event for name in names for event in [EVENTS[name]]
            if (event.short or not options.short)
            and event.moves_services == FILES[options.file].has_services
            and options.control in (None, event.control)
            and (FILES[options.file].has_pcp or not event.needs_pcp)}


def apply_event(stage, judge, event):
    """Returns the event's faults."""
    faults = []
    try:
        event.apply(stage)
        stage.first_login()
        stage.replace_connections(stage.cluster.servers)
    except (EventFailed, DatabaseError, RuntimeError, TimeoutError,
            TimeoutExpired) as error:
        faults.append(Fault("errors", "event", str(error)))
    stage.first_login()
    faults += judge.verdict(event.breaks, event.outdates_logins)
    while stage.afterwards:
        stage.afterwards.pop()()
        faults += judge.verdict()
    return faults


def run_step(name, stage, judge, step):
    began, logs = time.monotonic(), LogExcerpts(stage)
    requests = -sum(one.turn for one in stage.load.sessions)
    faults = step()
    requests += sum(one.turn for one in stage.load.sessions)
    print(f"{'FAILED' if faults else 'ok':6} {name:38}"
          f"{time.monotonic() - began:5.1f} s {requests:5} requests, "
          f"{judge.excused} excused")
    if faults:
        print_faults(faults)
        logs.print()
    stage.end_event()
    return faults


def run(machine, options, events):
    """Returns the faults by event."""
    if options.control != "direct":
        install(machine, options.binary)
    stage = Stage(machine, FILES[options.file], options.control, len(events))
    settings = {**(generous.VALUES if options.generous else {}),
                **dict(one.split("=", 1) for one in options.set)}
    stage.start(DRIVERS[options.driver](machine), settings, options.traps)
    judge = Judge(stage, options.patience)
    faults = {"start": run_step("start", stage, judge, judge.verdict)}
    if faults["start"] and not options.keep_going:
        return faults
    for name, event in events.items():
        faults[name] = run_step(name, stage, judge,
                                lambda: apply_event(stage, judge, event))
        if any(fault.client == "status" for fault in faults[name]):
            print("The remaining events need a healthy cluster.")
            break
    return faults


def keep_logs(machine, folder):
    folder.mkdir(parents=True, exist_ok=True)
    for log in machine.folder.glob("*.log"):
        shutil.copy(log, folder)


def main():
    options = parse_arguments()
    events = selected_events(options)
    if options.short:
        events = joined(events)
    if options.list:
        print(*events, sep="\n")
        return 0
    sys.stdout.reconfigure(line_buffering=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("terminated"))
    for name in list(os.environ):  # libpq would send some at the login
        if re.fullmatch("PG(?!WEIR).*", name):
            del os.environ[name]
    with Machine() as machine:
        if options.keep_logs:
            machine.callback(keep_logs, machine, options.keep_logs)
        faults = run(machine, options, events)
    failed = [name for name in faults if faults[name]]
    print(f"Failed: {' '.join(failed)}" if failed else "All events passed.")
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
