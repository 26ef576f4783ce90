# SPDX-License-Identifier: MIT
"""Earlier releases read a long list in this release's dump, as they may have to after a downgrade."""

import re
import subprocess
import tempfile
import unittest

import releases
import world

IDS = [str(46000 + i) for i in range(40)]
NAMES = [f"team{i} of root" for i in range(20)]  # unknown, but their words include a known group


def dump_of_groups(program: str, entry: str) -> str:
    """Load a section with this entry, and return the lines of allow_groups in its dump."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as ini:
        ini.write(f"[mutex a]\nurl = local:\n{entry}\n")
        ini.flush()
        done = subprocess.run([program, "--dump-config", "-c", ini.name], capture_output=True, text=True)
    found = re.search(r"(?m)^allow_groups\b.*(\n\t.*)*", done.stdout)
    assert found, done.stderr
    return found[0]


def ids_in(entry: str) -> list[str]:
    items = entry.partition("=")[2].split(",")
    return [item.strip() for item in items if item.strip().isdigit()]


class LongLists(unittest.TestCase):
    def assert_admits_only_the_ids(self, groups: list[str], oldest: str) -> None:
        entry = dump_of_groups(world.DAEMON, f"allow_groups = {', '.join(groups)}")
        versions = releases.versions()
        for version in filter(releases.has, versions[versions.index(oldest) :]):
            with self.subTest(version):
                program = f"{releases.prefix(version)}/sbin/redmutexd"
                self.assertEqual(ids_in(dump_of_groups(program, entry)), IDS)

    def setUp(self) -> None:
        if not releases.prefixes():
            self.skipTest(releases.REASON)

    def test_numeric_ids_are_kept(self) -> None:
        self.assert_admits_only_the_ids(IDS, oldest="0.2.0")

    def test_names_with_spaces_admit_no_other_group(self) -> None:
        self.assert_admits_only_the_ids(IDS + NAMES, oldest="0.3.0")  # 0.2.0 refuses unknown names
