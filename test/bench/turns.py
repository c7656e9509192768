"""Compares the throughput of proxies that take short turns on busy servers.

The machine's speed drifts within seconds, so runs that follow each other do
not repeat. Here all loads stay connected, and all but one are stopped.
"""
import bisect
import signal
import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path

SETTLE = 0.2  # seconds of a turn in which the previous load's requests end
COUNTED = 0.4


@dataclass
class Rival:
    loads: list  # pgbench processes
    log_prefix: Path
    starts: list = field(default_factory=list)  # of its turns' counted parts
    throttled: list = field(default_factory=list)  # by turn and server

    def send(self, number):
        for load in self.loads:
            load.send_signal(number)

    def take_turn(self, quotas):
        self.send(signal.SIGCONT)
        time.sleep(SETTLE)
        before = [quota.throttled_seconds() for quota in quotas]
        self.starts.append(time.time())
        time.sleep(COUNTED)
        self.throttled.append([(quota.throttled_seconds() - old) / COUNTED
                               for quota, old in zip(quotas, before)])
        self.send(signal.SIGSTOP)

    def busy_percent(self):
        """For each server, the part of the time with its quota used up."""
        return [100 * statistics.mean(one) for one in zip(*self.throttled)]

    def counts(self):
        """The transactions that ended in each turn. Removes the logs."""
        counts = [0] * len(self.starts)
        for log in self.log_prefix.parent.glob(f"{self.log_prefix.name}.*"):
            # The last line of a killed pgbench is incomplete.
            for fields in map(str.split, log.read_text().splitlines()[:-1]):
                end = int(fields[4]) + int(fields[5]) / 1e6
                turn = bisect.bisect(self.starts, end) - 1
                if turn >= 0 and end - self.starts[turn] < COUNTED:
                    counts[turn] += 1
            log.unlink()
        return counts


def alternate(rivals, quotas, turns):
    """Every second round runs in reverse order, so no rival always follows
    the same one. All loads run afterwards, which flushes their logs."""
    for rival in rivals:
        rival.send(signal.SIGSTOP)
    for turn in range(turns):
        for rival in rivals if turn % 2 else rivals[::-1]:
            rival.take_turn(quotas)
    for rival in rivals:
        rival.send(signal.SIGCONT)
        time.sleep(1)
