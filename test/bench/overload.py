"""What the rest of an application gets while one statement misbehaves.

Requests arrive at a fixed rate, and fail if all application workers are busy.
The servers have the CPU quotas of --scale-out, so it needs root.
"""
import argparse
import asyncio
import os
import random
import re
import shutil
import signal
import statistics
import struct
import sys
import time
from dataclasses import dataclass, field
from typing import Any, Optional

import bench
import peers
import scale_out
import servers

CALM = 2  # seconds before the trouble begins
REACTION = 2  # seconds from then until the operator limits the statement
REFUSING = "primary_weight = 0\noverload_wait_timeout = 500ms\n"
RESERVE = "fair_pool_reserve = 10\n"
REPORT = "SELECT count(DISTINCT md5(aid::text)) FROM pgbench_accounts"
FIRST = "SELECT bbalance FROM pgbench_branches WHERE bid = 1"


def read(repeats: int = 0) -> str:
    """A short read. With `repeats`, another statement that is that long."""
    start = random.randint(1, 95000)
    text = ("SELECT sum(abalance) FROM pgbench_accounts WHERE aid"
            f" BETWEEN {start} AND {start + 2000}")
    if not repeats:
        return text
    return (f"SELECT sum(({text} + 0 * n)) FROM pgbench_tellers,"
            f" generate_series(1, {repeats}) n WHERE tid = 1")


class Client:
    """A connection with trust authentication and the simple protocol."""

    def __init__(self, reader: asyncio.StreamReader,
                 writer: asyncio.StreamWriter) -> None:
        self.reader, self.writer = reader, writer

    @staticmethod
    async def connect(port: int, database: str = servers.DATABASE) -> "Client":
        client = Client(*await asyncio.open_connection("127.0.0.1", port))
        body = f"user\0{servers.ROLE}\0database\0{database}\0\0".encode()
        client.writer.write(struct.pack("!ii", len(body) + 8, 196608) + body)
        if error := await client.reply():
            raise servers.Failure(f"login failed: {error}")
        return client

    async def reply(self) -> str:
        """Reads up to ReadyForQuery. Returns the error, if there was one."""
        error = ""
        while True:
            tag, size = struct.unpack("!ci", await self.reader.readexactly(5))
            body = await self.reader.readexactly(size - 4)
            if tag == b"E":
                error = body.decode().replace("\0", " ")
            if tag == b"Z" or "FATAL" in error:
                return error

    async def run(self, *statements: str) -> str:
        for text in statements:
            body = text.encode() + b"\0"
            self.writer.write(b"Q" + struct.pack("!i", len(body) + 4) + body)
            if error := await self.reply():
                if len(statements) > 1:
                    await self.run("ROLLBACK")
                return error
        return ""


@dataclass
class Case:
    trouble: str  # plan, lock, burst or reports
    load: float = 1  # in units of one server's rate
    workers: int = 200
    in_transactions: bool = False
    limit: Optional[int] = None


CASES = {
    "bad-plan": Case("plan"),
    "table-lock": Case("lock"),
    "second-statement": Case("plan", 0.7, in_transactions=True),
    "second-statement-limit": Case("plan", 0.7, in_transactions=True, limit=2),
    "burst": Case("burst", workers=1500),
    "reports": Case("reports", 0.5, workers=48),
}


@dataclass
class Application:
    case: Case
    port: int
    idle: "asyncio.Queue[Client]" = field(default_factory=asyncio.Queue)
    times: list[float] = field(default_factory=list)  # of counted requests
    refused: int = 0
    repeats: int = 1

    async def request(self, is_counted: bool) -> None:
        began = time.monotonic()
        is_suspect = self.case.trouble != "reports" and random.random() < 0.05
        place = len(self.times)
        is_counted &= not is_suspect
        if is_counted:
            self.times.append(float("inf"))
        if self.idle.empty() and self.case.trouble != "reports":
            return
        client = await self.idle.get()
        text = read(self.repeats if is_suspect else 0)
        error = await client.run(*(["BEGIN", FIRST, text, "COMMIT"]
                                   if self.case.in_transactions else [text]))
        self.idle.put_nowait(client)
        self.refused += bool(error)
        if is_counted and not error:
            self.times[place] = time.monotonic() - began

    async def repeat_report(self) -> None:
        client = await Client.connect(self.port)
        try:
            while True:
                self.refused += bool(await client.run(REPORT))
        finally:
            client.writer.close()


class Overload(scale_out.ScaleOut):
    slow_repeats = 100

    def calibrate(self, rate: float) -> None:
        """Makes the slow statement as long as 100 short reads."""
        began = time.monotonic()
        self.cluster.sql(self.port, read(1000), database=servers.DATABASE)
        self.slow_repeats = round(1e5 / rate / (time.monotonic() - began))

    async def limit_suspect(self, port: int, limit: int) -> None:
        await asyncio.sleep(REACTION)
        rows = await asyncio.to_thread(self.cluster.sql, port, "SHOW ACTIVITY",
                                       database="pgweir")
        found = re.search(r"\|([0-9a-f]{16})\|.*generate_series", rows)
        if not found:
            raise servers.Failure("SHOW ACTIVITY lacks the slow statement")
        await asyncio.to_thread(self.cluster.sql, port,
                                f"LIMIT STATEMENT {found[1]} TO {limit}",
                                f"CANCEL STATEMENT {found[1]}",
                                database="pgweir")

    async def drive(self, port: int, case: Case, rate: float) -> Application:
        app = Application(case, port)
        clients = [await Client.connect(port) for _ in range(case.workers)]
        for client in clients:
            app.idle.put_nowait(client)
        locker = await Client.connect(self.port)
        tasks: list[asyncio.Task[None]] = []

        async def offer(per_second: float, seconds: float,
                        is_counted: bool) -> None:
            due = time.monotonic()
            end = due + seconds
            while (due := due + random.expovariate(per_second)) < end:
                if due > time.monotonic():
                    await asyncio.sleep(due - time.monotonic())
                tasks.append(asyncio.create_task(app.request(is_counted)))

        # Under a quota, the lookups and the server logins take seconds.
        for _ in range(3):
            await asyncio.gather(*(app.request(False) for _ in clients[:80]))
        await offer(case.load * rate, CALM, False)
        if case.trouble == "plan":
            app.repeats = self.slow_repeats
        elif case.trouble == "lock":
            # The standbys get the lock when the WAL is flushed.
            await locker.run("BEGIN", "LOCK pgbench_tellers",
                             "SELECT pg_switch_wal()")
        elif case.trouble == "burst":
            await offer(3 * 2 * rate, 0.5, True)  # two standbys serve reads
        else:
            tasks += [asyncio.create_task(app.repeat_report())
                      for _ in range(80)]
        if case.limit is not None:
            await asyncio.gather(self.limit_suspect(port, case.limit),
                                 offer(case.load * rate, REACTION + 1, False))
        await offer(case.load * rate, self.options.seconds, True)
        await offer(case.load * rate, 2, False)  # the last ones get their time
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        for client in [*clients, locker]:
            client.writer.close()
        return app

    def measure_case(self, proxy: Any, case: Case, rate: float) -> list[float]:
        """% answered within 1 s, the p99 in ms, and the refusals."""
        proxy.max_clients = 2000
        proxy.start(case.workers + 80)
        try:
            app = asyncio.run(self.drive(proxy.port, case, rate))
        finally:
            proxy.stop()
        self.everywhere("SELECT pg_terminate_backend(pid, 10000)"
                        " FROM pg_stat_activity"
                        f" WHERE datname = '{servers.DATABASE}'")
        times = sorted(app.times)
        return [100 * sum(one < 1 for one in times) / len(times),
                1000 * times[len(times) * 99 // 100], app.refused]

    def rivals(self, case: Case) -> dict[str, Any]:
        def pgweir(settings: str, build: Any = peers.PgweirTransaction) -> Any:
            return self.proxies(build, 1,
                                f"admin_users = '{servers.ROLE}'\n"
                                f"causal_reads = global\n{settings}")[0]

        def each_build(title: str, settings: str) -> dict[str, Any]:
            return {f"{label}, {title}": pgweir(settings, build)
                    for label, build in peers.builds().items()}

        if case.trouble == "reports":
            return {"Pgpool-II": self.proxies(peers.Pgpool)[0],
                    **each_build("defaults", ""),
                    "pgweir, reserve 10": pgweir(RESERVE)}
        rivals = each_build("overload_wait_timeout", REFUSING)
        if case.limit is None:
            rivals["pgweir, the same and reserve 10"] = pgweir(
                REFUSING + RESERVE)
            rivals["pgweir, order of arrival"] = pgweir(
                "primary_weight = 0\nfair_pool_sharing = off\n")
        return rivals

    def run(self) -> None:
        rate = self.measure(self.proxies(peers.PgBouncerTransaction),
                            scale_out.CASES["reads"])[0]
        self.calibrate(rate)
        print(f"One server answers {rate:.0f} reads a second. The slow "
              f"statement repeats one {self.slow_repeats} times.\n\n"
              "| case | proxy | others within 1 s, % | their p99, ms "
              "| errors |\n" + "|---" * 5 + "|")
        for name in self.options.cases or CASES:
            rivals = self.rivals(CASES[name])
            # The rivals alternate, because the machine's speed drifts.
            rounds = [[self.measure_case(proxy, CASES[name], rate)
                       for proxy in rivals.values()]
                      for _ in range(self.options.rounds)]
            for rival, results in zip(rivals, zip(*rounds)):
                share, p99, errors = map(statistics.median, zip(*results))
                print(f"| {name} | {rival} | {share:.1f} | {p99:.0f} | "
                      f"{errors:.0f} |", flush=True)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench --overload",
                                     description=__doc__)
    parser.add_argument("cases", nargs="*", help=" ".join(CASES))
    parser.add_argument("--rounds", type=bench.positive, default=3)
    parser.add_argument("--seconds", type=bench.positive, default=10)
    parser.set_defaults(clients=48, standbys=2)
    options = parser.parse_args()
    for name in set(options.cases) - set(CASES):
        parser.error(f"no case '{name}': there are {', '.join(CASES)}")
    if os.geteuid() != 0:
        parser.error("the CPU quotas need root")
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, bench.interrupt)
    folder, run = bench.make_folder(), None
    try:
        run = Overload(options, folder)
        run.start()
        run.run()
    except (servers.Failure, OSError, KeyboardInterrupt) as error:
        sys.exit(f"bench: {str(error) or 'interrupted'}")
    finally:
        if run:
            run.stop()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
