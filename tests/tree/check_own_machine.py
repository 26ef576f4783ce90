# SPDX-License-Identifier: MIT
"""The tests' helpers leave the real machine alone. Here, an outer set of namespaces plays that machine."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

import own_machine

SUPPORT = Path(__file__).resolve().parents[1] / "support"
CLEAN_UP = """
own_machine.enter()
os.makedirs("/tmp/rest/directory")
os.symlink(os.environ["srcdir"], "/tmp/rest/link")
own_machine.remove("/tmp/rest/link/*", "/tmp/r*/*", "/tmp/r*")
assert not os.path.exists("/tmp/rest")
"""


class Helpers(unittest.TestCase):
    def run_in_clone(self, clone: str, code: str, **variables: str) -> "subprocess.CompletedProcess[str]":
        own_machine.require()
        self.addCleanup(own_machine.remove, clone)
        os.makedirs(f"{clone}/build")
        for name in ("network.py", "own_machine.py", "releases.py", "world.py"):
            Path(clone, name).write_bytes((SUPPORT / name).read_bytes())
        program = Path(clone, "program.py")
        program.write_text(f"import os, network, own_machine\n{code}", "utf-8")
        before = set(Path(clone).iterdir())
        done = subprocess.run(
            [sys.executable, program],
            cwd=f"{clone}/build",
            env={"PATH": os.environ["PATH"], "srcdir": clone, "PYTHONDONTWRITEBYTECODE": "1", **variables},
            capture_output=True,
            text=True,
        )
        self.assertEqual(set(Path(clone).iterdir()), before)
        return done

    def test_clone_survives_the_clean_up(self) -> None:
        for clone in ("/tmp/redmutexd-clone", "/tmp/repositories/a clone", "/mnt/c/redmutexd-clone"):
            with self.subTest(clone):
                done = self.run_in_clone(clone, CLEAN_UP, OWN_MACHINE_UID=os.environ["OWN_MACHINE_UID"])
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_helpers_refuse_to_work_outside(self) -> None:
        calls = [
            "own_machine.remove('../*')",
            "own_machine.end_daemons()",
            "own_machine.mount('-t', 'tmpfs', 'none', '..')",
            "network.ip('link set lo up')",
            "network.open_tun('cable')",
        ]
        for number, call in enumerate(calls):
            with self.subTest(call):
                self.assertIn("refusing to run outside", self.run_in_clone(f"/tmp/outside{number}", call).stderr)
