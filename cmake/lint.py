#!/usr/bin/env python3
"""Lints the given files, or every file that lint_exempt.txt does not list.

C++ goes to clang-tidy, shell scripts to shellcheck, Python to flake8 and,
unless it is a test, to mypy. PHP and JavaScript get a syntax check, and Java
the compiler's warnings. No build tree is needed.
"""
import argparse
import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SKIPPED_FOLDERS = {".git", "build", "corpus", "node_modules"}
# With modules, which C++20 turns on, clang-tidy preprocesses everything twice.
CXX_FLAGS = ["-std=c++20", "-Xclang", "-fno-cxx-modules", "-w", f"-I{ROOT}",
             "-isystem", "/usr/include/postgresql",
             "-isystem", "/usr/include/pg_query"]
SLOW_CHECKS = (
    # It searches the whole batch again for each parameter that it finds, also
    # in exempt headers. That takes over a minute for the whole project.
    "performance-unnecessary-value-param",
    # These visit every expression, and overlap with compiler warnings.
    "bugprone-assert-side-effect",
    "bugprone-multiple-statement-macro",
    "bugprone-sizeof-expression",
    "bugprone-stringview-nullptr",
    "bugprone-suspicious-semicolon",
    "bugprone-suspicious-string-compare",
)
WITHOUT_SLOW_CHECKS = "--checks=-" + ",-".join(SLOW_CHECKS)


def project_files() -> list[Path]:
    """Returns the files that are not exempt, relative to ROOT."""
    exempt = set((ROOT / "cmake/lint_exempt.txt").read_text().splitlines())
    files: list[Path] = []
    for folder, subfolders, names in os.walk(ROOT):
        if "CMakeCache.txt" in names:
            subfolders.clear()
            continue
        subfolders[:] = set(subfolders) - SKIPPED_FOLDERS
        files += [Path(folder, name).relative_to(ROOT) for name in names]
    return sorted(f for f in files if str(f) not in exempt and f.is_file())


def language(file: Path) -> str:
    if file.suffix in (".cc", ".h"):
        return "c++"
    with file.open("rb") as stream:
        first_line = stream.readline(200)
    if file.suffix == ".py" or re.match(rb"#!.*\bpython", first_line):
        return "python"
    if file.suffix == ".sh" or re.match(rb"#!.*\b(ba|da)?sh\b", first_line):
        return "shell"
    return "other"


def inclusion(file: Path, scope: str, scratch: Path) -> str:
    """Returns C++ that includes FILE, with a test's own names in SCOPE."""
    text = file.read_text()
    before, after, path = "", "", ROOT / file
    if file.name.endswith("_fuzz.cc"):
        before = f"#define LLVMFuzzerTestOneInput {scope}_main // NOLINT\n"
    if file.name.endswith("_test.cc"):
        path = scratch / file
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(subprocess.check_output(
            ["sed", "-f", "cmake/isolate_test.sed", str(file)]))
        before = f"#define WEIR_TEST_FILE {scope}\n"
    elif file.name.endswith("_fuzz.cc") and "\nnamespace weir" not in text:
        before += "".join(re.findall(r"^#include .*\n", text, re.MULTILINE))
        before += f"namespace {scope} {{\n"
        after = "}\n"
    elif "\nint main(" in text:
        before, after = f"#define main {scope}_main\n", "#undef main\n"
    return f'{before}#include "{path}" // NOLINT\n{after}'


def clang_tidy(files: list[Path], options: list[str]) -> bool:
    """Checks FILES as one translation unit.

    clang-tidy spends most of its time in library headers, so a batch costs
    little more than one file. A batch whose names clash is split.
    """
    if not files:
        return True
    with tempfile.TemporaryDirectory() as scratch:
        batch = Path(scratch, "batch.cc")
        batch.write_text("".join(inclusion(file, f"file_{n}", Path(scratch))
                                 for n, file in enumerate(files)))
        names = "|".join(re.escape(str(file)) for file in files)
        result = subprocess.run(
            ["clang-tidy", "--quiet", "--config-file=.clang-tidy", *options,
             f"--header-filter=/({names})$", str(batch), "--", *CXX_FLAGS],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    clash = re.search(r"error: .*(redefinition|ambiguous|conflict|overloaded)"
                      r".*\[clang-diagnostic-error", result.stdout)
    if clash and len(files) > 1:
        print(f"Splitting a batch: {clash.group()}]", flush=True)
        half = len(files) // 2
        return all([clang_tidy(files[:half], options),
                    clang_tidy(files[half:], options)])
    if result.returncode != 0:
        print(result.stdout.replace(scratch, str(ROOT)), flush=True)
    return result.returncode == 0


def run(command: list[str], files: list[Path]) -> bool:
    return not files or subprocess.call([*command, *map(str, files)]) == 0


def check_syntax(command: list[str], files: list[Path]) -> bool:
    """Runs a checker that takes one file at a time."""
    return all([run(command, [file]) for file in files])


def javac(files: list[Path]) -> bool:
    with tempfile.TemporaryDirectory() as classes:
        return run(["javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all,-path",
                    "-Werror", "-cp", "/usr/share/java/postgresql.jar",
                    "-d", classes], files)


def lint(files: list[Path], tidy_options: list[str]) -> bool:
    cxx, shell, python = ([f for f in files if language(f) == name]
                          for name in ("c++", "shell", "python"))
    php, javascript, java = ([f for f in files if f.suffix == suffix]
                             for suffix in (".php", ".js", ".java"))
    tests = {file for file in files if file.parts[0] == "test"}
    # One after the other, these two would outlast all tests of ./check.
    with ThreadPoolExecutor() as pool:
        tidy = list(pool.map(clang_tidy,
                             ([file for file in cxx if file not in tests],
                              [file for file in cxx if file in tests]),
                             (tidy_options, tidy_options)))
    return all([
        *tidy,
        run(["shellcheck", "--external-sources"], shell),
        run(["flake8"], python),
        run(["mypy", "--strict", "--scripts-are-modules",
             "--cache-dir=/dev/null"], [f for f in python if f not in tests]),
        check_syntax(["php", "-l"], php),
        check_syntax(["node", "--check"], javascript),
        javac(java),
    ])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=Path)
    parser.add_argument("--quick", action="store_true",
                        help="leave out the slowest checks of clang-tidy")
    args = parser.parse_args()
    files = [file.resolve() for file in args.files]
    for file in files:
        if not file.is_file() or not file.is_relative_to(ROOT):
            parser.error(f"{file} is not a file in {ROOT}")
    os.chdir(ROOT)
    # Huge pages save clang-tidy many page faults.
    os.environ.setdefault("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")
    try:
        passed = lint([f.relative_to(ROOT) for f in files] or project_files(),
                      [WITHOUT_SLOW_CHECKS] if args.quick else [])
    except FileNotFoundError as error:
        sys.exit(f"{error.filename} is missing; ./check installs the linters")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
