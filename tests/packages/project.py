# SPDX-License-Identifier: MIT
"""An application's directory, in which a test installs and uses the packages."""

from __future__ import annotations

import functools
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Iterator

import own_machine
import world
from timeouts import patient_url

PACKAGES = Path(world.BUILD, "package")
PATH = f"{os.path.dirname(shutil.which('node') or '/usr/bin/node')}:/usr/bin:/bin"
ENVIRONMENT = {
    "HOME": f"{own_machine.HOMES}/me",
    "PATH": PATH,
    "PIP_CONFIG_FILE": "/dev/null",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    "PIP_NO_INDEX": "1",
    "npm_config_audit": "false",
    "npm_config_update_notifier": "false",
}
# Each prints "true".
PYTHON_PROGRAM = "import redmutex\nwith redmutex.lock('build'): print(str(redmutex.exists('build')).lower())"
NODE_PROGRAM = 'import { exists, lock } from "redmutex"; lock("build", () => exists("build")).then(console.log);'


def documented(words: str) -> str:
    """Return the words, after checking that the page on installation has them."""
    assert words in Path(world.SRCDIR, "doc/install.md").read_text(), f"doc/install.md lacks: {words}"
    return words


@functools.cache
def commit_source() -> str:
    """Commit the source tree, as it is, to a repository of its own, and return its URL."""
    repository = f"{tempfile.mkdtemp()}/redmutexd"
    git = ["git", f"--git-dir={repository}/.git", f"--work-tree={world.SRCDIR}"]
    subprocess.run(["git", "init", "--quiet", repository], check=True)
    subprocess.run([*git, "add", "--all"], check=True)
    subprocess.run([*git, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qmtest"], check=True)
    return f"file://{repository}"


class Project(unittest.TestCase):
    def setUp(self) -> None:
        own_machine.require()
        self.directory = Path(tempfile.mkdtemp())
        self.environment = dict(ENVIRONMENT)
        self.addCleanup(shutil.rmtree, self.directory)
        self.addCleanup(own_machine.end_daemons)
        self.write("main.py", PYTHON_PROGRAM)
        self.write("main.mjs", NODE_PROGRAM)
        self.write("package.json", '{"name": "app", "private": true}')

    def write(self, name: str, text: str) -> None:
        (self.directory / name).parent.mkdir(parents=True, exist_ok=True)
        (self.directory / name).write_text(text)

    def attempt(self, command: str, **variables: str) -> subprocess.CompletedProcess[str]:
        environment = {**self.environment, **variables}
        return subprocess.run(
            command, shell=True, cwd=self.directory, env=environment, input="", capture_output=True, text=True
        )

    def output_of(self, command: str, **variables: str) -> str:
        done = self.attempt(command, **variables)
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def error_of(self, command: str, **variables: str) -> str:
        done = self.attempt(command, **variables)
        self.assertNotEqual(done.returncode, 0, f"{command}\n{done.stdout}{done.stderr}")
        return done.stderr

    def each_daemon(self) -> Iterator[dict[str, str]]:
        """Yield the variables for the user daemon and for a URL daemon, neither of which is running."""
        with world.Redis() as redis:
            for variables in ({"REDMUTEX_SOCKET": "user"}, {"REDMUTEX_URL": patient_url(redis.url)}):
                own_machine.end_daemons()
                yield variables

    def assert_daemon_is_ours(self) -> None:
        [pid] = own_machine.daemons()
        self.assertIn(self.directory, Path(os.readlink(f"/proc/{pid}/exe")).parents)

    def assert_locks_work(self, command: str) -> None:
        for daemon in self.each_daemon():
            self.assertEqual(self.output_of(command, **daemon), "true\n")
            self.assert_daemon_is_ours()
