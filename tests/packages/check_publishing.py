# SPDX-License-Identifier: MIT
"""Checks the workflows and the packages as far as possible without publishing. Run it like check_packages.py."""

from __future__ import annotations

import json
import os

import tools
import world
from project import PACKAGES, Project, commit_source

TOOLS = tools.from_conda("publishing", "actionlint", "twine") / "bin"


def setUpModule() -> None:
    world.limit(300)


class Publishing(Project):
    def setUp(self) -> None:
        super().setUp()
        self.output_of(f"git clone {commit_source()} clone")

    def test_actionlint_accepts_the_workflows(self) -> None:
        self.output_of(f"cd clone && {TOOLS}/actionlint")

    def test_twine_accepts_the_wheels_and_the_source_distribution(self) -> None:
        self.output_of("PACKAGE_DIR=. clone/scripts/package sdist")
        self.output_of(f"{TOOLS}/twine check --strict sdist/* {PACKAGES}/wheel/*")

    def test_npm_packs_every_entry_point(self) -> None:
        self.output_of(f"tar -xf {PACKAGES}/npm/redmutex-*.tgz")
        manifest = json.loads((self.directory / "package/package.json").read_text())
        [report] = json.loads(self.output_of("npm pack --dry-run --json ./package"))
        paths = [manifest["main"], manifest["types"], *manifest["bin"].values(), "README.md", "LICENSE"]
        for export in manifest["exports"].values():
            paths += export.values() if isinstance(export, dict) else [export]
        self.assertEqual(set(map(os.path.normpath, paths)) - {file["path"] for file in report["files"]}, set())
