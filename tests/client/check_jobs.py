#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""A machine full of jobs: who holds a mutex, who waits for it, and in which order they get it."""

import glob
import json
import os
import shutil
import subprocess
import sys
import unittest
from typing import Any, Optional

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import own_machine
from own_machine import ALICE, HOMES, MALLORY, PROGRAMS, end_all
from world import WAIT_S, Daemon, until

REDMUTEX = f"{PROGRAMS}/client/redmutex"
HOME = f"{HOMES}/me"
IS_ROOT = os.environ.get("OWN_MACHINE_UID") == "0"
needs_root = unittest.skipUnless(IS_ROOT, "only root can play other users")


class Jobs(unittest.TestCase):
    """The commands use the user's own daemon, unless a test calls system_daemon()."""

    def setUp(self) -> None:
        self.socket = "user"
        self.addCleanup(self.clean_up)

    def clean_up(self) -> None:
        end_all()
        for path in glob.glob("/tmp/redmutexd-*") + glob.glob(f"{HOMES}/*/.*"):
            shutil.rmtree(path)

    def system_daemon(self, keys: str = "") -> Daemon:
        daemon = Daemon(f"[mutex build]\nurl = local:\n{keys}\n", "socket_mode = 0666")
        self.addCleanup(daemon.end)
        os.chmod(daemon.folder, 0o755)
        self.socket = daemon.path
        return daemon

    def start(self, *argv: str, uid: Optional[int] = None, cwd: str = "/") -> "subprocess.Popen[str]":
        process = subprocess.Popen(
            [REDMUTEX, *argv], env={"PATH": "/usr/bin:/bin", "HOME": HOME, "REDMUTEX_SOCKET": self.socket},
            cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
            user=uid, group=uid, extra_groups=None if uid is None else [],
        )  # fmt: skip
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def says(self, *argv: str, status: int = 0, **how: Any) -> str:
        process = self.start(*argv, **how)
        out = process.communicate(timeout=WAIT_S)[0]
        self.assertEqual(process.returncode, status, (argv, out))
        return out

    def info(self, **how: Any) -> Any:
        return json.loads(self.says("info", "--json", "build", **how))

    def hold(self, *argv: str, **how: Any) -> "subprocess.Popen[str]":
        """By default, the job ends with its standard input."""
        job = self.start("run", *(argv or ("build", "--", "cat")), **how)
        until("the lock of a job", lambda: self.info()["holder"] == "here")
        return job


class Holder(Jobs):
    def test_its_user_sees_the_command_and_the_directory(self) -> None:
        self.hold("--note", "a text", "build", "--", "sh", "-c", "cat; : 'it' \033[2J", cwd="/usr/share")
        until("an idle job", lambda: self.info().get("idle"))
        info = self.info()
        self.assertEqual(info["command"], "sh -c 'cat; : '\\''it'\\'' \033[2J'")
        self.assertEqual(info["directory"], "/usr/share")
        self.assertEqual(json.loads(self.says("list", "--json"))[0]["command"], info["command"])
        job = r"since \d\d:\d\d:\d\d, idle now: sh -c 'cat; .*<U\+001B>\[2J' \(in /usr/share\)\n"
        self.assertRegex(self.says("info", "build"), rf"'s sh \(pid \d+\) for .*: a text\n  {job}")
        self.assertRegex(self.says("list"), rf"\nbuild .*; {job}")

    def test_a_job_is_busy_while_a_descendant_computes(self) -> None:
        self.hold("build", "--", "sh", "-c", "sh -c 'while :; do :; done'; true")
        self.assertIs(self.info()["idle"], False)
        self.assertIn(", busy now: ", self.says("info", "build"))

    def test_the_job_of_acquire_is_its_process(self) -> None:
        with subprocess.Popen(["cat", "-u"], stdin=subprocess.PIPE, cwd="/usr") as process:
            self.says("acquire", "--pid", str(process.pid), "build")
            until("the end of the connection", lambda: "comm" not in self.info())
            self.assertIn(" now: cat -u (in /usr)\n", self.says("info", "build"))

    @needs_root
    def test_other_users_see_the_program_only(self) -> None:
        self.system_daemon("slots = 2")
        self.hold("build", "--", "sh", "-c", "cat # secret", uid=ALICE)
        for argv in (("info", "build"), ("info", "--json", "build"), ("list",), ("list", "--json")):
            self.assertNotIn("secret", self.says(*argv, uid=MALLORY))
            self.assertIn("secret", self.says(*argv, uid=ALICE))
            self.assertIn("secret", self.says(*argv))
        self.assertIn("alice's sh", self.says("info", "build", uid=MALLORY))


if __name__ == "__main__":
    own_machine.enter()
    unittest.main()
