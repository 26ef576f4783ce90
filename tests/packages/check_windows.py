# SPDX-License-Identifier: MIT
"""Runs check_other_system.py with Python and Node.js for Windows, under Wine. Run it like check_packages.py."""

from __future__ import annotations

import os

import tools
import world
from project import PACKAGES, Project, commit_source

tools.require("wine")
# Python 3.12 calls CopyFile2(), which the Wine of Debian 12 lacks.
WINDOWS = tools.from_conda("windows", "--platform=win-64", "python=3.11", "nodejs=26")


def setUpModule() -> None:
    world.limit(1200)


class Windows(Project):
    def setUp(self) -> None:
        super().setUp()
        self.environment.update(WINEDEBUG="-all", WINEPATH=f"Z:{WINDOWS}".replace("/", "\\"))
        self.output_of(f"git clone {commit_source()} clone && wine winecfg -v win10")

    def check_installation(self, *sources: os.PathLike[str]) -> None:
        arguments = " ".join(f"Z:{source}" for source in sources)
        self.output_of(f"wine {WINDOWS}/python.exe clone/tests/packages/check_other_system.py {arguments}")

    def test_the_source_installs_without_a_shell_or_a_compiler(self) -> None:
        self.check_installation(self.directory / "clone", self.directory / "clone")

    def test_the_pure_wheel_and_the_npm_package_install(self) -> None:
        self.check_installation(*PACKAGES.glob("wheel/*-any.whl"), *PACKAGES.glob("npm/*.tgz"))
