#!/usr/bin/env python3
"""Checks that programs are hardened, and optionally that they are portable.

A portable program needs only what RHEL 9, Ubuntu 22.04 and Debian 12 all have.
"""
import argparse
import os
import re
import subprocess
import sys

LIBRARIES = {
    "ld-linux-aarch64.so.1", "ld-linux-x86-64.so.2", "libc.so.6", "libm.so.6",
    "libgcc_s.so.1", "libcrypto.so.3", "libssl.so.3", "libpam.so.0",
    "libpq.so.5", "libsystemd.so.0"}
NEWEST_VERSIONS = {
    "GLIBC": "2.34", "GCC": "7.0.0", "OPENSSL": "3.0.0", "LIBPAM": "1.4",
    "LIBSYSTEMD": "249"}
# libpq's symbols have no versions. These came after 13, the version of RHEL 9.
NEWER_LIBPQ = re.compile(
    r"\bPQ(\w*[Pp]ipeline\w*|cancel[A-Z]\w+|\w*[Cc]lose(Prepared|Portal)"
    r"|changePassword|sendFlushRequest|setChunkedRowsMode|setTraceFlags"
    r"|socketPoll|getCurrentTimeUSec|fullProtocolVersion|\w+AuthDataHook)\b")
PROTECTIONS = {
    "position-independent code": r"\(FLAGS_1\).* PIE",
    "immediate binding": r"\(FLAGS_1\).* NOW",
    "read-only relocations": r"GNU_RELRO",
    "a stack that is not executable": r"GNU_STACK.* RW ",
    "a stack protector": r"__stack_chk_fail"}
LARGEST_PAGE = 65536


def numbers(version: str) -> list[int]:
    return [int(part) for part in re.findall(r"\d+", version)]


def hardening_problems(elf: str) -> list[str]:
    return [f"lacks {name}" for name, pattern in PROTECTIONS.items()
            if not re.search(pattern, elf)]


def portability_problems(elf: str) -> list[str]:
    problems = [f"needs the library {name}"
                for name in re.findall(r"\(NEEDED\).*\[(.*)\]", elf)
                if name not in LIBRARIES]
    for symbol, version in re.findall(r" UND (\S+)@(\S+)", elf):
        family, _, number = version.rpartition("_")
        newest = NEWEST_VERSIONS.get(family)
        if newest is None or numbers(number) > numbers(newest):
            problems.append(f"needs {symbol} of {version}")
    required = re.sub(r".* WEAK .*", "", elf)
    problems += [f"needs PQ{name} of a libpq after 13"
                 for name, _ in NEWER_LIBPQ.findall(required)]
    if re.search(r"\((RPATH|RUNPATH)\)", elf):
        problems.append("has a library search path")
    if any(int(alignment, 16) < LARGEST_PAGE for alignment
           in re.findall(r"^ *LOAD .* (0x\w+)$", elf, re.MULTILINE)):
        problems.append("does not load with pages of 64 kB")
    return problems


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--portable", action="store_true")
    parser.add_argument("programs", nargs="+")
    arguments = parser.parse_args()
    status = 0
    for program in arguments.programs:
        elf = subprocess.check_output(
            ["readelf", "--wide", "--dynamic", "--dyn-syms", "--segments",
             program], text=True, env={**os.environ, "LC_ALL": "C"})
        problems = hardening_problems(elf)
        # The small tools call no function that has a checked variant.
        if os.path.basename(program) == "pgweir" and "_chk@" not in elf:
            problems.append("lacks _FORTIFY_SOURCE")
        if arguments.portable:
            problems += portability_problems(elf)
        for problem in problems:
            print(f"{program} {problem}", file=sys.stderr)
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main())
