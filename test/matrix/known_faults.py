"""Faults of earlier releases, which show that the matrix can find faults."""
import re
from collections import namedtuple

# The client and the text are regular expressions.
Known = namedtuple("Known", "event rule client text")

NO_PRIMARY = "the transaction cannot continue on the primary"
NO_SPLIT = r"^\d of \d\d+ reads ran on standbys"

KNOWN_FAULTS = {
    "b4f89c3a": [
        Known("restart_primary", "errors", "sometimes_writing", NO_PRIMARY),
        Known("slow_logins_primary_1s", "normal", "first_login", NO_SPLIT),
        Known("slow_logins_primary_5s", "errors", ".*", NO_PRIMARY),
        Known("role_idle_timeout", "normal", "read_write", NO_SPLIT),
        Known("server_idle_timeout", "errors", "event", "UPDATE"),
        Known("crashing_read", "errors", "event", "crashed the nodes"),
        Known("migration", "data", "savepoints", "stored 0 times"),
    ],
}
# The release fails these clients without any event, which would end the run
# before its first event. b4f89c3a reads on the primary after DEALLOCATE ALL.
OMITTED_CLIENTS = {"b4f89c3a": ("housekeeping",)}


def missed_faults(release, faults):
    return [f"Not found: {known}" for known in KNOWN_FAULTS[release]
            if not any(fault.rule == known.rule
                       and re.fullmatch(known.client, fault.client)
                       and re.search(known.text, fault.text)
                       for fault in faults.get(known.event, []))]
