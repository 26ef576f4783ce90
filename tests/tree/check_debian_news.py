# SPDX-License-Identifier: MIT
"""debian/NEWS has the upgrade steps of NEWS.md, in the format of a Debian changelog."""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from world import SRCDIR

MAKE_NEWS = Path(SRCDIR, "debian/make-news")
TRAILER = " -- Somebody <somebody@example.org>  Mon, 0{} Feb 2027 12:00:00 +0000"
NEWS = """# News

## 3.0.0 (not released)

### Upgrading

### Fixed

- A fix.

## 2.0.0 (2027-02-01)

### Upgrading

Read this
first.

- **Everybody:** [restart
  it](doc/upgrading.md#going-back).
  - A detail.

### Added

- A feature.

## 1.0.0 (2027-01-01)
"""
EXPECTED = f"""redmutexd (2.0.0-1) unstable; urgency=medium

  Read this first.

  - Everybody: restart it (see doc/upgrading.md).

    - A detail.

  NEWS.md and the other pages are in /usr/share/doc/redmutexd.

{TRAILER.format(1)}
"""


def changelog_of(*versions: str) -> str:
    """The newest version comes first."""
    entry = "redmutexd ({}) unstable; urgency=medium\n\n  * New release.\n\n{}\n"
    return "\n".join(entry.format(version, TRAILER.format(len(versions) - i)) for i, version in enumerate(versions))


def make_news(news: str, changelog: str) -> "subprocess.CompletedProcess[str]":
    with tempfile.TemporaryDirectory() as work:
        Path(work, "news").write_text(news, "utf-8")
        Path(work, "changelog").write_text(changelog, "utf-8")
        argv = [sys.executable, str(MAKE_NEWS.resolve()), "news", "changelog"]
        return subprocess.run(argv, cwd=work, capture_output=True, encoding="utf-8")


@unittest.skipUnless(MAKE_NEWS.exists(), "a tarball has no debian/")
class DebianNews(unittest.TestCase):
    def test_only_upgrade_steps_appear_under_the_first_revision(self) -> None:
        self.assertEqual(make_news(NEWS, changelog_of("3.0.0", "2.0.0-2", "2.0.0-1")).stdout, EXPECTED)

    def test_release_that_the_changelog_lacks_is_an_error(self) -> None:
        done = make_news(NEWS, changelog_of("3.0.0", "2.0.01"))
        self.assertEqual((done.returncode, done.stdout), (1, ""))
        self.assertIn("no entry for 2.0.0", done.stderr)

    @unittest.skipUnless(shutil.which("dpkg-parsechangelog"), "dpkg-dev is not installed")
    def test_dpkg_finds_each_step_of_this_tree(self) -> None:
        news, changelog = (Path(SRCDIR, name).read_text("utf-8") for name in ("NEWS.md", "debian/changelog"))
        argv = ["dpkg-parsechangelog", "--all", "--file", "-", "--show-field", "Changes"]
        parsed = subprocess.run(argv, input=make_news(news, changelog).stdout, capture_output=True, encoding="utf-8")
        self.assertEqual((parsed.returncode, parsed.stderr), (0, ""))
        steps = "".join(re.findall(r"^### Upgrading\n(.*?)^##", news, re.MULTILINE | re.DOTALL))
        self.assertIn("- ", steps)
        self.assertEqual(*(len(re.findall(r"^ *- ", text, re.MULTILINE)) for text in (parsed.stdout, steps)))
