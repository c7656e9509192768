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

LISTS = Path(__file__).resolve().parent.parent / "test"
GUARANTEES = LISTS / "guarantee_tests.txt"
SLOWEST_SHOWN = 20
SUMMARY_START = re.compile(r"\d+% tests passed")
# GoogleTest's report, up to the next report or result.
ASSERTION = re.compile(r"([^/\s]+:\d+): Failure\n(.*?)(?=^[-/\[]|\Z)",
                       re.DOTALL | re.MULTILINE)
ASSERTION_WIDTH = 300
# The user selects tests with these, and gets them even if they are long.
SELECTORS = ("-R", "-L", "--tests-regex", "--label-regex", "--rerun-failed")


@dataclass
class Result:
    name: str
    seconds: float
    skipped: bool
    failed_assertion: str


def read_patterns(file: Path) -> list[str]:
    lines = (line.strip() for line in file.read_text().splitlines())
    return [line for line in lines if line and not line.startswith("#")]


def selection(scope: str, labels: str, arguments: list[str]) -> list[str]:
    """Returns the ctest arguments that leave out what should not run."""
    if any(argument in SELECTORS for argument in arguments):
        return []
    if scope == "long":
        return ["-E", "^lint$"]  # lint.all_checks includes it
    if scope == "guarantees":
        return ["-R", "|".join(read_patterns(GUARANTEES)), "-LE", "repeated"]
    return ["-E", "|".join(read_patterns(LISTS / "long_tests.txt")),
            "-LE", "repeated", *(["-L", labels] if labels else [])]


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


def unmatched(patterns: list[str], results: list[Result]) -> list[str]:
    return [pattern for pattern in patterns
            if not any(re.search(pattern, one.name) for one in results)]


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
    parser.add_argument("--scope", default="default",
                        choices=("default", "quick", "guarantees", "long"))
    parser.add_argument("--labels", default="",
                        help="run only the tests whose label matches")
    parser.add_argument("--phase", nargs=2, action="append", default=[],
                        metavar=("NAME", "SECONDS"), help="an earlier phase")
    parser.add_argument("folder", type=Path)
    parser.add_argument("arguments", nargs=argparse.REMAINDER)
    args = parser.parse_args()

    junit = args.folder.resolve() / "results.xml"
    junit.unlink(missing_ok=True)
    selected = selection(args.scope, args.labels, args.arguments)
    began = time.monotonic()
    status, summary = run_ctest([
        "ctest", "--test-dir", str(args.folder), "--output-junit", str(junit),
        *selected, *args.arguments])
    if not junit.exists():  # ctest only listed the tests, or found none
        print(summary, end="")
        return status

    results = read_results(junit.read_text(errors="replace"))
    phases = [(name, int(seconds)) for name, seconds in args.phase]
    print_times(results,
                [*phases, ("tests and lint", int(time.monotonic() - began))])
    skips = unexpected_skips(results,
                             read_patterns(LISTS / "expected_skips.txt"))
    for name in skips:
        print(f"Skipped, and not in test/expected_skips.txt: {name}")
    # A renamed test must not leave CI unnoticed.
    missing = (unmatched(read_patterns(GUARANTEES), results)
               if args.scope == "guarantees" and selected else [])
    for pattern in missing:
        print(f"No test matches, in test/guarantee_tests.txt: {pattern}")
    print(summary, end="")
    for result in results:
        if result.failed_assertion:
            print(f"{result.name}: {result.failed_assertion}")
    return status or int(bool(missing or (skips and os.environ.get("CI"))))


if __name__ == "__main__":
    sys.exit(main())
