#!/usr/bin/env python3
"""Lints the given files, or every file that lint_exempt.txt does not list.

C++ goes to clang-tidy, shell scripts to shellcheck, Python to flake8 and,
unless it is a test, to mypy. PHP and JavaScript get a syntax check, and Java
the compiler's warnings. No build tree is needed.

A file that has passed is not checked again until it, a header of the project
that it includes, the rules or the tool change.
"""
import argparse
import functools
import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SKIPPED_FOLDERS = {".git", "build", "corpus", "node_modules"}
CLANG_TIDY = "clang-tidy-22"
CXX_FLAGS = ["-std=c++23", "-w", f"-I{ROOT}",
             "-isystem", "/usr/include/postgresql",
             "-isystem", "/usr/include/pg_query"]
RULES = [Path("cmake/lint.py"), Path("cmake/isolate_test.sed"),
         Path(".clang-tidy")]
PROJECT_INCLUDE = re.compile(rb'^#include "([^"]+)"', re.MULTILINE)
# All checkouts share it. Each result is an empty file that is named by a hash.
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"),
             "pgweir", "lint")


@functools.cache
def content(file: Path) -> bytes:
    return file.read_bytes() if file.is_file() else b""


@functools.cache
def includes(file: Path) -> list[Path]:
    return [Path(os.fsdecode(name))
            for name in PROJECT_INCLUDE.findall(content(file))]


def with_includes(file: Path) -> set[Path]:
    found, unread = {file}, [file]
    while unread:
        new = set(includes(unread.pop())) - found
        found |= new
        unread += new
    return found


def result_file(tool: str, inputs: Iterable[Path]) -> Path:
    """Returns the file that exists if TOOL has passed these contents."""
    program = shutil.which(tool)
    if program is None:
        sys.exit(f"{tool} is missing; ./check --lint installs the linters")
    installed = os.stat(program)
    key = hashlib.sha256(
        f"{tool} {installed.st_size} {installed.st_mtime}".encode())
    for file in [*RULES, *sorted(inputs)]:
        key.update(f"\0{file}\0{len(content(file))}\0".encode())
        key.update(content(file))
    return CACHE / key.hexdigest()


def remember(result: Path) -> None:
    try:
        CACHE.mkdir(parents=True, exist_ok=True)
        result.touch()
    except OSError as error:
        print(f"The result is not cached: {error}", file=sys.stderr)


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


def gcc_folder() -> Path:
    """Selects the C++ library of g++, as cmake/clang.cmake does."""
    return Path(subprocess.check_output(
        ["g++", "-print-libgcc-file-name"], text=True)).parent


def clang_tidy(files: list[Path]) -> list[Path]:
    """Checks FILES as one translation unit, and returns those that pass.

    clang-tidy spends most of its time in library headers, so a batch costs
    little more than one file. A batch whose names clash is split.
    """
    if not files:
        return []
    with tempfile.TemporaryDirectory() as scratch:
        batch = Path(scratch, "batch.cc")
        batch.write_text("".join(inclusion(file, f"file_{n}", Path(scratch))
                                 for n, file in enumerate(files)))
        names = "|".join(re.escape(str(file)) for file in files)
        result = subprocess.run(
            [CLANG_TIDY, "--quiet", "--config-file=.clang-tidy",
             f"--header-filter=/({names})$", str(batch), "--", *CXX_FLAGS,
             f"--gcc-install-dir={gcc_folder()}"],
            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    clash = re.search(r"error: .*(redefinition|ambiguous|conflict|overloaded)"
                      r".*\[clang-diagnostic-error", result.stdout)
    if clash and len(files) > 1:
        print(f"Splitting a batch: {clash.group()}]", flush=True)
        half = len(files) // 2
        return clang_tidy(files[:half]) + clang_tidy(files[half:])
    if result.returncode == 0:
        return files
    print(result.stdout.replace(scratch, str(ROOT)), flush=True)
    # After a compiler error or a crash, not all files have been checked.
    if result.returncode < 0 or "clang-diagnostic-error" in result.stdout:
        return []
    passed = [file for file in files if f"/{file}:" not in result.stdout]
    return passed if len(passed) < len(files) else []


def lint_cxx(files: list[Path]) -> bool:
    results = {file: result_file(CLANG_TIDY, with_includes(file))
               for file in files}
    changed = [file for file in files if not results[file].exists()]
    print(f"clang-tidy: {len(changed)} of {len(files)} files", flush=True)
    # The two batches take about the same time.
    batches = ([file for file in changed if not is_test(file)],
               [file for file in changed if is_test(file)])
    with ThreadPoolExecutor() as pool:
        passed = [file for one in pool.map(clang_tidy, batches)
                  for file in one]
    for file in passed:
        remember(results[file])
    return len(passed) == len(changed)


def run(command: list[str], files: list[Path]) -> bool:
    return subprocess.call([*command, *map(str, files)]) == 0


def check_syntax(command: list[str], files: list[Path]) -> bool:
    """Runs a checker that takes one file at a time."""
    return all([run(command, [file]) for file in files])


def compile_java(command: list[str], files: list[Path]) -> bool:
    with tempfile.TemporaryDirectory() as classes:
        return run([*command, "-d", classes], files)


def cached(check: Callable[[list[str], list[Path]], bool], command: list[str],
           files: list[Path]) -> bool:
    """Scripts import each other, so a change of one checks all of them."""
    if not files:
        return True
    result = result_file(command[0], files)
    if not result.exists():
        if not check(command, files):
            return False
        remember(result)
    return True


def is_test(file: Path) -> bool:
    return file.parts[0] == "test"


def lint(files: list[Path]) -> bool:
    cxx, shell, python = ([f for f in files if language(f) == name]
                          for name in ("c++", "shell", "python"))
    php, javascript, java = ([f for f in files if f.suffix == suffix]
                             for suffix in (".php", ".js", ".java"))
    return all([
        cached(run, ["shellcheck", "--external-sources"], shell),
        cached(run, ["flake8"], python),
        cached(run, ["mypy", "--strict", "--scripts-are-modules",
                     "--cache-dir=/dev/null"],
               [file for file in python if not is_test(file)]),
        cached(check_syntax, ["php", "-l"], php),
        cached(check_syntax, ["node", "--check"], javascript),
        cached(compile_java,
               ["javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all,-path",
                "-Werror", "-cp", "/usr/share/java/postgresql.jar"], java),
        lint_cxx(cxx),
    ])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("files", nargs="*", type=Path)
    args = parser.parse_args()
    files = [file.resolve() for file in args.files]
    for file in files:
        if not file.is_file() or not file.is_relative_to(ROOT):
            parser.error(f"{file} is not a file in {ROOT}")
    os.chdir(ROOT)
    # Huge pages save clang-tidy many page faults.
    os.environ.setdefault("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1")
    passed = lint([f.relative_to(ROOT) for f in files] or project_files())
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
