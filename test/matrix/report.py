"""Prints an event's faults, and what pgweir and the servers logged."""
import re
from collections import defaultdict
from datetime import datetime

LOG_LINES = 40  # of each log
ROUTINE = re.compile(r"LOG:  (statement|execute )"
                     r"|DETAIL:  ([Pp]arameters|prepare)"
                     r"|entry_id_check|Failing row|STATEMENT:|^\s")


def print_faults(faults):
    """Faults of a client that differ only in their numbers share a line."""
    groups = defaultdict(list)
    for fault in faults:
        shape = re.sub(r"\d+", "", fault.text)
        groups[fault.rule, fault.client, shape].append(fault)
    for first, *others in groups.values():
        when = (f" at {datetime.fromtimestamp(first.time):%T.%f}"[:-3]
                if first.time else "")
        more = f" (and {len(others)} more)" if others else ""
        print(f"    [{first.rule}] {first.client}{when}: {first.text}{more}")


class LogExcerpts:
    """What the logs have gained since this object was made."""

    def __init__(self, stage):
        logs = [one.log for one in (*stage.proxies, *stage.cluster.servers)]
        self._offsets = {log: log.stat().st_size for log in logs}

    def print(self):
        for log, offset in self._offsets.items():
            text = log.read_bytes()[offset:].decode(errors="replace")
            lines = [line for line in text.splitlines()
                     if not ROUTINE.search(line)]
            if lines:
                print(f"    {log.name}, {len(lines)} lines:")
            for line in lines[:LOG_LINES]:
                print(f"      {line[:240]}")
