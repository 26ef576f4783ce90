#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""On macOS or Windows: installs both libraries, and runs the tests of an application in other_system/ with them.

It installs from $INSTALL_FROM, or else from the git URL of this clone.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parent.parent
SOURCE = os.environ.get("INSTALL_FROM", f"git+{TOP.as_uri()}")


@unittest.skipIf(sys.platform == "linux", "this test is for other systems; check_windows.py runs it under Wine")
class OtherSystem(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.directory)
        shutil.copytree(HERE / "other_system", self.directory, dirs_exist_ok=True)

    def succeeds(self, program: str, *arguments: str) -> None:
        argv = [shutil.which(program) or program, *arguments]
        done = subprocess.run(argv, cwd=self.directory, input=b"", capture_output=True, timeout=600)
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode("ascii", "backslashreplace"))

    def test_python(self) -> None:
        python = str(self.directory / "venv" / ("Scripts" if os.name == "nt" else "bin") / "python")
        self.succeeds(sys.executable, "-m", "venv", "venv")
        self.succeeds(python, "-m", "pip", "install", "--no-index", SOURCE)
        self.succeeds(python, "application.py")
        self.succeeds(python, "-B", str(TOP / "tests/python/check_memory.py"))

    def test_node(self) -> None:
        (self.directory / "package.json").write_text("{}")
        self.succeeds("npm", "install", "--no-audit", "--install-links", "--allow-git=root", SOURCE)
        self.succeeds("node", "application.mjs")


if __name__ == "__main__":
    unittest.main(verbosity=2)
