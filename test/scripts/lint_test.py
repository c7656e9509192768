"""Runs cmake/lint.py in a made-up project, with a fake clang-tidy."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# It reports the files of its batch that contain the word "bad".
FAKE_TIDY = """#!/bin/sh
for file in $(cut -d'"' -f2 "$4"); do
  if grep -q bad "$file"; then echo "$file:1:1: error: bad"; failed=1; fi
done
exit ${failed:-0}
"""


class LintCacheTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in "cmake", "bin":
            (self.root / folder).mkdir()
        shutil.copy(ROOT / "cmake/lint.py", self.root / "cmake")
        self.write("cmake/lint_exempt.txt",
                   "cmake/lint.py\nbin/clang-tidy-22\n")
        self.write("bin/clang-tidy-22", FAKE_TIDY).chmod(0o755)
        self.write("inner.h", "")
        self.write("outer.h", '#include "inner.h"\n')
        self.write("user.cc", '#include "outer.h"\n')
        self.write("other.cc", "")
        self.expect(checked=4)

    def write(self, name, text):
        (self.root / name).write_text(text)
        return self.root / name

    def expect(self, checked, status=0, cache="build"):
        result = subprocess.run(
            [self.root / "cmake/lint.py"], capture_output=True, text=True,
            env={"PATH": f"{self.root}/bin:{os.environ['PATH']}",
                 "XDG_CACHE_HOME": str(self.root / cache)})
        self.assertIn(f"clang-tidy: {checked} of 4 files", result.stdout)
        self.assertEqual(result.returncode, status, result.stderr)
        return result

    def test_unchanged_files_are_not_checked_again(self):
        self.expect(checked=0)

    def test_a_changed_header_checks_all_that_include_it(self):
        self.write("inner.h", "int x;\n")
        self.expect(checked=3)

    def test_changed_rules_check_everything(self):
        self.write(".clang-tidy", "Checks: '*'\n")
        self.expect(checked=4)

    def test_only_a_failed_file_is_checked_again(self):
        self.write("outer.h", "bad\n")
        self.expect(checked=2, status=1)
        self.expect(checked=1, status=1)

    def test_it_works_without_a_cache(self):
        result = self.expect(checked=4, cache="other.cc")
        self.assertIn("not cached", result.stderr)


if __name__ == "__main__":
    unittest.main()
