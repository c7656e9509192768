"""packaging/release.sh, in a repository with mocks of its long steps."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PACKAGE = "mkdir -p build/packages; echo new > build/packages/pgweir.deb"


class Release(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in "packaging/release.sh", "cmake/packages/install.sh":
            (self.tree / name).parent.mkdir(parents=True)
            shutil.copy(ROOT / name, self.tree / name)
        self.shell("git init -q; git config user.name test;"
                   "git config user.email test@pgweir.example")
        self.commit({
            ".gitignore": "build\n",
            "CMakeLists.txt": "project(pgweir VERSION 1.2.3 LANGUAGES CXX)\n",
            "NEWS.md": "## 1.2.3\n\n2027-01-04.\n",
            ".ci/run": "true", "check": "true", "package": PACKAGE,
            "test/install/fresh_root.sh": "true", "test/fuzz/run.sh": "true"})

    def shell(self, command):
        return subprocess.run(command, shell=True, cwd=self.tree, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def commit(self, files):
        for name, text in files.items():
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(text)
            (self.tree / name).chmod(0o755)
        self.shell("git add -A; git commit -m Change").check_returncode()

    def expect_refusal(self, cause):
        tags = self.shell("git tag -n9").stdout
        result = self.shell("packaging/release.sh")
        self.assertNotEqual(result.returncode, 0)
        self.assertIn(cause, result.stdout)
        self.assertEqual(self.shell("git tag -n9").stdout, tags)

    def test_the_tag_has_the_checksums_of_new_files(self):
        self.shell("mkdir -p build/packages; touch build/packages/pgweir.old")
        self.shell("packaging/release.sh").check_returncode()
        self.assertEqual(
            sorted(self.shell("cd build/packages; sha256sum -c SHA256SUMS")
                   .stdout.splitlines()),
            ["pgweir-1.2.3-source.tar.gz: OK", "pgweir.deb: OK"])
        self.assertIn((self.tree / "build/packages/SHA256SUMS").read_text(),
                      self.shell("git cat-file tag v1.2.3").stdout)
        self.expect_refusal("the tag v1.2.3 exists")

    def test_a_failed_test(self):
        self.commit({"check": "echo a test failed; exit 8"})
        self.expect_refusal("a test failed")

    def test_a_file_that_changes_during_the_tests(self):
        self.commit({"check": "echo >> NEWS.md"})
        self.expect_refusal("the files differ")

    def test_news_without_a_date(self):
        self.commit({"NEWS.md": "## 1.2.3\n\nNot yet released.\n"})
        self.expect_refusal("must begin with the date")


if __name__ == "__main__":
    unittest.main()
