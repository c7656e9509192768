"""Faults of earlier releases, which show that the matrix can find faults."""
import re
from collections import namedtuple

from generous import VALUES

# The client and the text are regular expressions. The event None is any event.
Known = namedtuple("Known", "event rule client text")
# An omitted client would fail in every event, and hide the other faults.
Release = namedtuple("Release", "faults omitted_clients settings has_traps",
                     defaults=[(), (), {}, True])

NO_PRIMARY = "the transaction cannot continue on the primary"
NO_SPLIT = r"^\d of \d\d+ reads ran on standbys"
# A release would refuse the generous values of parameters that came later.
TIMEOUTS = {name: VALUES[name]
            for name in ("query_timeout", "query_wait_notify")}

RELEASES = {
    # It reads on the primary after DEALLOCATE ALL.
    "b4f89c3a": Release([
        Known("restart_primary", "errors", "sometimes_writing", NO_PRIMARY),
        Known("slow_logins_primary_5s", "errors", ".*", NO_PRIMARY),
        Known("role_idle_timeout", "normal", "read_write", NO_SPLIT),
        Known("server_idle_timeout", "errors", "event", "UPDATE"),
        Known("crashing_read", "errors", "event", "crashed the nodes"),
        Known("migration", "data", "savepoints", "stored 0 times"),
    ], omitted_clients=["housekeeping"], has_traps=False),
    # Its state probe springs a trap, which pins the client with the trigger.
    "fd0d0737": Release([
        Known(None, "traps", "pgweir service", "pg_postmaster_start_time"),
        Known("audited_burst", "errors", r"burst\d", "query timeout"),
        Known("direct_role_path", "data", "long_lived", "used the schemas"),
        Known("role_path", "data", "long_lived", "used the schemas"),
        Known("long_reboot", "errors", "event", "abandoned a transaction"),
        Known("direct_migration", "errors", "event", "waited for replay"),
        # This one is last, because the user does not recover.
        Known("direct_same_password", "normal", "long_lived", "no request"),
    ], omitted_clients=["audited"], settings=TIMEOUTS),
}


def missed_faults(release, faults):
    faults = faults | {None: sum(faults.values(), [])}
    return [f"Not found: {known}" for known in RELEASES[release].faults
            if not any(fault.rule == known.rule
                       and re.fullmatch(known.client, fault.client)
                       and re.search(known.text, fault.text)
                       for fault in faults.get(known.event, []))]
