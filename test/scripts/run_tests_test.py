"""Runs cmake/run_tests.py on a few made-up tests."""
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

RUNNER = Path(__file__).resolve().parents[2] / "cmake/run_tests.py"
PASSES = "add_test(quick true)\n"


def skip(name):
    return (f'add_test({name} sh -c "exit 77")\n'
            f"set_tests_properties({name} PROPERTIES SKIP_RETURN_CODE 77)\n")


def run(tests, *, ci=""):
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "CTestTestfile.cmake").write_text(tests)
        return subprocess.run(
            [RUNNER, "--phase", "build", "61", folder],
            env={**os.environ, "CI": ci}, stdout=subprocess.PIPE, text=True)


class RunTestsTest(unittest.TestCase):
    def test_the_phases_come_before_the_summary(self):
        result = run(PASSES)
        self.assertEqual(result.returncode, 0)
        self.assertRegex(result.stdout,
                         r"(?s) 1:01  build\n.*total\n.*100% tests passed")

    def test_the_first_failed_assertion_follows_the_summary(self):
        report = (r"/src/a_test.cc:7: Failure\\nExpected: 1\\n  Actual: 2\\n"
                  r"/src/a_test.cc:9: Failure\\nlater\\n")
        result = run(f"""add_test(bad sh -c "printf '{report}'; false")\n""")
        self.assertEqual(result.stdout.splitlines()[-1],
                         "bad: a_test.cc:7 Expected: 1 Actual: 2")

    def test_ci_fails_on_a_skip_that_is_not_listed(self):
        tests = PASSES + skip("surprise")
        self.assertEqual(run(tests).returncode, 0)
        result = run(tests, ci="true")
        self.assertEqual(result.returncode, 1)
        self.assertIn("expected_skips.txt: surprise", result.stdout)
        listed = PASSES + skip("integration.clients.psql_bind")
        self.assertEqual(run(listed, ci="true").returncode, 0)


if __name__ == "__main__":
    unittest.main()
