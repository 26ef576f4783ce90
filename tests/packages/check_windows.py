# SPDX-License-Identifier: MIT
"""Runs check_other_system.py with Python for Windows, under Wine. Run it like check_packages.py.

Only the hosted workflow tests Node.js on Windows, since not every mirror of conda-forge has version 26 for it.
"""

from __future__ import annotations

from pathlib import Path

import tools
import world
from project import PACKAGES, Project, commit_source

tools.require("wine")
# Python 3.12 calls CopyFile2(), which the Wine of Debian 12 lacks.
WINDOWS = tools.from_conda("windows", "--platform=win-64", "python=3.11")


def setUpModule() -> None:
    world.limit(1200)


class Windows(Project):
    def setUp(self) -> None:
        super().setUp()
        self.environment.update(WINEDEBUG="-all", WINEPATH=f"Z:{WINDOWS}".replace("/", "\\"))
        self.output_of(f"git clone {commit_source()} clone && wine winecfg -v win10")

    def check_installation(self, source: Path) -> None:
        test = "clone/tests/packages/check_other_system.py OtherSystem.test_python"
        self.output_of(f"wine {WINDOWS}/python.exe {test}", INSTALL_FROM=f"Z:{source}")

    def test_the_source_installs_without_a_shell_or_a_compiler(self) -> None:
        self.check_installation(self.directory / "clone")

    def test_the_pure_wheel_installs(self) -> None:
        self.check_installation(*PACKAGES.glob("wheel/*-any.whl"))
