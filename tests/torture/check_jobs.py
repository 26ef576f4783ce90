#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The judge of tests/torture/jobs finds two holders, a hang, and a lock without a holder."""

import os
import subprocess
import sys
import unittest

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "support"))

import world  # noqa: E402


class Controls(unittest.TestCase):
    def assert_finds(self, text: str, *arguments: str) -> None:
        argv = [f"{HERE}/jobs", "--setup", "service", *arguments]
        done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode == world.SKIPPED:
            self.skipTest(done.stdout)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertIn(f"FAIL: {text}", done.stdout)

    def test_two_holders_are_found(self) -> None:
        self.assert_finds("two holders", "--control", "overlap", "--seconds", "200", "--round", "2", "--jobs", "6")

    def test_hang_is_found(self) -> None:
        self.assert_finds("progress of the jobs", "--control", "leak", "--round", "0.5", "--patience", "1")

    def test_lock_without_a_holder_is_found(self) -> None:
        self.assert_finds("the release of all", "--control", "leak", "--round", "0", "--patience", "1", "--jobs", "0")


if __name__ == "__main__":
    unittest.main(verbosity=2)
