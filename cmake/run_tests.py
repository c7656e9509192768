#!/usr/bin/env python3
"""Runs ctest for ./check, and reports the slowest and the skipped tests.

The output ends with ctest's summary and the first failed assertion of each
test. If the environment variable CI is set, a skip that
test/expected_skips.txt does not list is a failure.
"""
import argparse
import os
import re
import subprocess
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parent.parent
EXPECTED_SKIPS = ROOT / "test/expected_skips.txt"
SLOWEST_SHOWN = 20
SUMMARY_START = re.compile(r"\d+% tests passed")
# GoogleTest's report, up to the next report or result.
ASSERTION = re.compile(r"([^/\s]+:\d+): Failure\n(.*?)(?=^[-/\[]|\Z)",
                       re.DOTALL | re.MULTILINE)
ASSERTION_WIDTH = 300


@dataclass
class Result:
    name: str
    seconds: float
    skipped: bool
    failed_assertion: str


def read_patterns(file: Path) -> list[str]:
    lines = (line.strip() for line in file.read_text().splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def first_assertion(output: str) -> str:
    found = ASSERTION.search(output)
    if not found:
        return ""
    return " ".join([found[1], *found[2].split()])[:ASSERTION_WIDTH]


def read_results(junit: str) -> list[Result]:
    return [Result(case.get("name", ""), float(case.get("time", "0")),
                   case.find("skipped") is not None,
                   first_assertion(case.findtext("system-out", ""))
                   if case.find("failure") is not None else "")
            for case in ElementTree.fromstring(junit).iter("testcase")]


def unexpected_skips(results: list[Result], patterns: list[str]) -> list[str]:
    return [result.name for result in results if result.skipped
            and not any(re.search(one, result.name) for one in patterns)]


def run_ctest(command: list[str]) -> tuple[int, str]:
    """Prints the progress. Returns the exit status and the summary."""
    summary = ""
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True,
                          errors="replace") as ctest:
        for line in ctest.stdout or []:
            if summary or SUMMARY_START.match(line):
                summary += line
            else:
                print(line, end="", flush=True)
    return ctest.returncode, summary


def print_times(results: list[Result], phases: list[tuple[str, int]]) -> None:
    print("== Slowest tests")
    by_time = sorted(results, key=lambda result: -result.seconds)
    for result in by_time[:SLOWEST_SHOWN]:
        print(f"{result.seconds:6.0f} s  {result.name}")
    print("\n== Phases")
    total = ("total", sum(seconds for _, seconds in phases))
    for name, seconds in [*phases, total]:
        print(f"{seconds // 60:3}:{seconds % 60:02}  {name}")
    print()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--phase", nargs=2, action="append", default=[],
                        metavar=("NAME", "SECONDS"), help="an earlier phase")
    parser.add_argument("folder", type=Path)
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    args = parser.parse_args()

    junit = args.folder.resolve() / "results.xml"
    junit.unlink(missing_ok=True)
    began = time.monotonic()
    status, summary = run_ctest([
        "ctest", "--test-dir", str(args.folder), "--output-junit", str(junit),
        *args.arguments])
    if not junit.exists():  # ctest only listed the tests, or found none
        print(summary, end="")
        return status

    results = read_results(junit.read_text(errors="replace"))
    phases = [(name, int(seconds)) for name, seconds in args.phase]
    print_times(results, [*phases, ("tests", int(time.monotonic() - began))])
    skips = unexpected_skips(results, read_patterns(EXPECTED_SKIPS))
    for name in skips:
        print(f"Skipped, and not in test/expected_skips.txt: {name}")
    print(summary, end="")
    for result in results:
        if result.failed_assertion:
            print(f"{result.name}: {result.failed_assertion}")
    return status or int(bool(skips and os.environ.get("CI")))


if __name__ == "__main__":
    sys.exit(main())
