#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""pip and npm install the whole product from a git URL, and a lock then works outside the checkout.

Each installation builds the program, so .ci/run runs this test, and `make check` does not.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "support"))
import own_machine
import world

own_machine.enter()
world.limit(1800)

WORK = tempfile.mkdtemp()
URL = f"git+file://{WORK}/redmutexd"
ENVIRONMENT = {
    "HOME": f"{own_machine.HOMES}/me",
    "PATH": f"{os.path.dirname(shutil.which('node') or '/usr/bin/node')}:/usr/bin:/bin",
    "CFLAGS": "-O0",
    "PIP_CONFIG_FILE": "/dev/null",
    "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    "PIP_NO_INDEX": "1",
    "npm_config_audit": "false",
    "npm_config_update_notifier": "false",
}
PIP_INSTALL = ["venv/bin/pip", "install", "--no-cache-dir", URL]
NPM_INSTALL = ["npm", "install", URL]
PYTHON_PROGRAM = "import redmutex\nwith redmutex.lock('build'): print(redmutex.exists('build'))"
NODE_PROGRAM = """
import { exists, lock } from "redmutex";
console.log(await lock("build", () => exists("build")));
"""


def setUpModule() -> None:
    """Commit the source tree, as it is, to a repository of its own."""
    git = ["git", f"--git-dir={WORK}/redmutexd/.git", f"--work-tree={world.SRCDIR}"]
    subprocess.run(["git", "init", "--quiet", f"{WORK}/redmutexd"], check=True)
    subprocess.run([*git, "add", "--all"], check=True)
    subprocess.run([*git, "-c", "user.name=test", "-c", "user.email=test@example.org", "commit", "-qmtest"], check=True)


class GitInstall(unittest.TestCase):
    def setUp(self) -> None:
        self.project = tempfile.mkdtemp(dir=WORK)
        self.addCleanup(own_machine.end_daemons)

    def attempt(self, argv: list[str], **variables: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            argv, cwd=self.project, env={**ENVIRONMENT, **variables}, input="", capture_output=True, text=True
        )

    def output_of(self, argv: list[str], **variables: str) -> str:
        done = self.attempt(argv, **variables)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def prepare_pip(self) -> None:
        self.output_of([world.python_with("ensurepip"), "-m", "venv", "venv"])

    def prepare_npm(self) -> None:
        if not shutil.which("npm"):
            self.skipTest("npm is not installed")
        self.output_of(["npm", "init", "--yes"])

    def assert_locks_work(self, program: list[str], command: str) -> None:
        with world.Redis() as redis:
            for daemon in ({"REDMUTEX_SOCKET": "user"}, {"REDMUTEX_URL": redis.url}):
                with self.subTest(**daemon):
                    self.assertEqual(self.output_of(program, **daemon).lower(), "true\n")
                    self.output_of([command, "run", "build", "--", command, "exists", "build"], **daemon)
        for pid in own_machine.daemons():
            self.assertTrue(os.readlink(f"/proc/{pid}/exe").startswith(self.project))
        self.assertIn("OpenSSL", self.output_of([command, "--version"]))

    def test_pip_installs_the_package_the_command_and_the_daemon(self) -> None:
        self.prepare_pip()
        self.output_of(PIP_INSTALL)
        self.assert_locks_work(["venv/bin/python", "-c", PYTHON_PROGRAM], "venv/bin/redmutex")

    def test_npm_installs_the_package_the_command_and_the_daemon(self) -> None:
        self.prepare_npm()
        self.output_of(NPM_INSTALL)
        self.assertEqual([name for name in os.listdir(f"{self.project}/node_modules") if name[0] != "."], ["redmutex"])
        self.assert_locks_work(["node", "--input-type=module", "-e", NODE_PROGRAM], "node_modules/.bin/redmutex")

    def test_missing_libraries_are_named_in_one_line_that_installs_them(self) -> None:
        self.prepare_pip()
        self.prepare_npm()
        for install in (PIP_INSTALL, NPM_INSTALL):
            with self.subTest(install[0]):
                done = self.attempt(install, PKG_CONFIG_LIBDIR="/nonexistent")
                self.assertNotEqual(done.returncode, 0)
                self.assertEqual(done.stderr.count("apt-get install"), 1, done.stderr)
                self.assertIn("apt-get install libevent-dev libhiredis-dev libinih-dev libssl-dev\n", done.stderr)
                self.assertNotIn("Traceback", done.stderr)


if __name__ == "__main__":
    unittest.main(verbosity=2)
