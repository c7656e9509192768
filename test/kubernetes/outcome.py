"""Turns the requests of an application into figures, and prints them."""
from dataclasses import dataclass

# Reads have returned when this many in a row ran on a standby.
READS_IN_A_ROW = 10


@dataclass
class Outcome:
    """Times are in seconds. None means that a figure does not apply."""
    rows: int
    lost: list  # the acknowledged writes that the leader lacks
    duplicated: int
    errors: int
    write_pause: float
    read_pause: float
    port_pause: float
    # Until the last write on the old server and the first on the new one,
    # from the first direct write on the new one.
    writes_left: float | None
    writes_arrived: float | None
    # From the time at which the first standby followed the leader.
    reads_returned: float
    share: float

    def cells(self):
        def seconds(value):
            return "-" if value is None else f"{value:.1f} s"

        return [self.rows, len(self.lost), self.errors,
                *map(seconds, (self.write_pause, self.read_pause,
                               self.port_pause, self.writes_left,
                               self.writes_arrived, self.reads_returned)),
                f"{self.share:.0%}"]


def first_write_on(server, client):
    return next((one.ended for one in client.successes()
                 if one.server == server), None)


def return_of_reads(reads, standbys):
    for first in range(len(reads) - READS_IN_A_ROW + 1):
        if all(one.server in standbys
               for one in reads[first:first + READS_IN_A_ROW]):
            return reads[first].ended
    return float("inf")


def measure(application, stored, leader, standbys, moved, followed, settled):
    """`stored` counts the leader's rows by ID. The last three are times."""
    writes = application.writes()
    writers = application.new_writer, application.open_writer
    left = arrived = None
    if moved:
        left = max([moved] + [one.ended for one in writes
                              if one.server != leader]) - moved
        arrived = max(first_write_on(leader, client) or float("inf")
                      for client in writers) - moved
    late_reads = application.reader.successes(settled)
    return Outcome(
        rows=len(writes),
        lost=[one for one in writes if not stored[one.id]],
        duplicated=sum(stored[one.id] > 1 for client in writers
                       for one in client.requests),
        errors=sum(len(client.errors())
                   for client in application.clients.values()),
        write_pause=max(client.longest_pause() for client in writers),
        read_pause=application.reader.longest_pause(),
        port_pause=application.port_reader.longest_pause(),
        writes_left=left, writes_arrived=arrived,
        reads_returned=return_of_reads(
            application.reader.successes(followed), standbys) - followed,
        share=sum(one.server in standbys
                  for one in late_reads) / len(late_reads))


def print_table(title, outcomes):
    rows = [["", "rows", "", "", "write", "read", "reader", "writes",
             "writes", "reads", "standby"],
            ["", "written", "lost", "errors", "pause", "pause", "port",
             "left", "arrived", "returned", "share"],
            *([name, *one.cells()] for name, one in outcomes.items())]
    print(f"\n{title}")
    for name, *cells in rows:
        print(f"{name:10}" + "".join(f"{cell:>9}" for cell in cells))
