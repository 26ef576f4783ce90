# SPDX-License-Identifier: MIT
"""A failing C test names its own line and the cause."""

import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

import world


@unittest.skipUnless(shutil.which("addr2line"), "addr2line is not installed")
class Failures(unittest.TestCase):
    def assert_fails_as_marked(self, program: str) -> str:
        """Return the program's output."""
        if not os.path.exists(program):
            self.skipTest("the tests in C are not built")
        variables = {name: value for name, value in os.environ.items() if not name.startswith("CK_")}
        done = subprocess.run([program], env=variables, capture_output=True, text=True, check=False)
        for directory in re.findall(r"(?m)^directory: (.*)", done.stdout):
            shutil.rmtree(directory, ignore_errors=True)

        expected = []
        for number, line in enumerate(Path(world.SRCDIR, f"{program}.c").read_text().splitlines(), 1):
            if mark := re.search(r"FAILS: (.*) \*/", line):
                expected.append((f"{program}.c:{number + 1}", mark[1]))
        self.assertEqual(done.returncode, 1)
        self.assertEqual(re.findall(r"(tests/\w+/\w+\.c:\d+):F:\w+:\w+:0: (.*)", done.stdout), expected)
        return done.stdout

    def test_harness_reports_the_line_the_death_and_the_log(self) -> None:
        output = self.assert_fails_as_marked("tests/serve/failing_tests")
        self.assertRegex(output, r'"OK true"\n  end of \S+/log:\n    \S')
        self.assertRegex(output, r"status 78\n  end of \S+/log:(\n    .*)+colour")

    def test_core_fixture_reports_the_line_and_names(self) -> None:
        self.assert_fails_as_marked("tests/core/failing_tests")
