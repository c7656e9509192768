"""The cases of causal.py, and the table that compares them with the goals."""

import statistics
from typing import Callable, NamedTuple

# Lines of pgweir.conf. Only "per-statement" gives the primary a weight.
PROXY_MODES = {
    "session": "causal_reads = session\nprimary_weight = 0\n",
    "global": "causal_reads = global\nprimary_weight = 0\n",
    "strict": "causal_reads = strict\nprimary_weight = 0\n",
    "per-statement": "causal_reads = session\n"
                     "statement_level_load_balance = on\n",
}
# Without a proxy, on the primary: the same read, and SELECT 1.
DIRECT, ROUND_TRIP = "direct", "select1"
MODES = (*PROXY_MODES, DIRECT, ROUND_TRIP)

WRITES_PER_SECOND = 200
UPDATE_SCRIPT = """\\set id random(1, 100000)
UPDATE pgbench_accounts SET abalance = abalance + 1 WHERE aid = :id;
"""
INSERT = ("INSERT INTO scratch SELECT repeat('x', 100) "
          "FROM generate_series(1, {})")
STAY_OPEN = "SELECT pg_sleep(86400)"
KEEP_WRITING = (f"DO $$ BEGIN LOOP {INSERT.format(20)}; "
                "PERFORM pg_sleep(0.005); END LOOP; END $$")


class Case(NamedTuple):
    clients: int
    modes: tuple[str, ...]
    # What another session does on the primary during the measurement.
    commits: bool = False
    open_transaction: tuple[str, ...] = ()


BARRIER = ("global", "strict")
CASES = {
    "quiet-1": Case(1, ("session", *BARRIER, DIRECT, ROUND_TRIP)),
    "quiet-16": Case(16, ("session", *BARRIER)),
    "writes-1": Case(1, tuple(PROXY_MODES), commits=True),
    "writes-16": Case(16, tuple(PROXY_MODES), commits=True),
    "open-small": Case(
        1, BARRIER, open_transaction=(INSERT.format(1), STAY_OPEN)),
    # The WAL writer flushes whole pages, so the flush position then stays
    # inside a record, which no standby can replay.
    "open-large": Case(
        1, BARRIER, open_transaction=(INSERT.format(5000), STAY_OPEN)),
    "open-writing": Case(1, BARRIER, open_transaction=(KEEP_WRITING,)),
}


class Figures(NamedTuple):
    """One mode in one case and round."""

    median_ms: float
    p99_ms: float
    max_ms: float
    reads_per_second: float
    shares: tuple[float, ...]  # of the reads, by node; the primary is first
    writes_per_second: float
    samples_per_second: float
    service_cores: float


# The figures of each round, by case and mode.
Results = dict[tuple[str, str], list[Figures]]


def median_figures(rounds: list[Figures]) -> Figures:
    """Medians, except for the maximum and the shares, which are means."""
    def median(field: str) -> float:
        return float(statistics.median(getattr(r, field) for r in rounds))

    shares = zip(*(one.shares for one in rounds))
    return Figures(
        median("median_ms"), median("p99_ms"),
        max(one.max_ms for one in rounds), median("reads_per_second"),
        tuple(statistics.mean(node) for node in shares),
        median("writes_per_second"), median("samples_per_second"),
        median("service_cores"))


def against_global(results: Results, case: str, form: str,
                   compare: Callable[[Figures, Figures], float]) -> str:
    """Compares strict with global in each round, and formats the median."""
    rounds = list(zip(results.get((case, "strict"), []),
                      results.get((case, "global"), [])))
    if not rounds:
        return "not measured"
    return form.format(statistics.median(compare(*pair) for pair in rounds))


def added_latency(results: Results, case: str) -> str:
    return against_global(results, case, "{:+.3f} ms",
                          lambda one, base: one.median_ms - base.median_ms)


def goal(results: Results, case: str) -> tuple[str, str]:
    """The result of strict against global, and its goal."""
    if case == "quiet-16":
        ratio = against_global(
            results, case, "{:.2f} of the throughput",
            lambda one, base: one.reads_per_second / base.reads_per_second)
        return ratio, "at least 0.8"
    if CASES[case].commits:
        target = "at most +3 ms; 90% on standbys"
    elif CASES[case].open_transaction:
        target = f"as in quiet-1 ({added_latency(results, 'quiet-1')})"
    else:
        target = "at most one round trip"
        if trips := results.get((case, ROUND_TRIP)):
            target += f" ({median_figures(trips).median_ms:.3f} ms)"
    return added_latency(results, case), target


def table(results: Results) -> str:
    """Markdown, with columns that also line up in a terminal."""
    rows = [["case", "mode", "median ms", "p99 ms", "max ms", "reads/s",
             "on standbys", "% by node", "writes/s", "samples/s",
             "service CPU (goal: 10%)", "against global", "goal"]]
    for (case, mode), rounds in results.items():
        one = median_figures(rounds)
        rows.append([
            case, mode, f"{one.median_ms:.3f}", f"{one.p99_ms:.3f}",
            f"{one.max_ms:.1f}", f"{one.reads_per_second:.0f}",
            f"{sum(one.shares[1:]):.1%}",
            ":".join(f"{100 * share:.0f}" for share in one.shares),
            f"{one.writes_per_second:.0f}", f"{one.samples_per_second:.0f}",
            f"{one.service_cores:.1%}",
            *(goal(results, case) if mode == "strict" else ("", ""))])
    widths = [max(map(len, column)) for column in zip(*rows)]
    rows.insert(1, ["-" * width for width in widths])
    return "\n".join(
        "| " + " | ".join(map(str.ljust, row, widths)) + " |" for row in rows)
