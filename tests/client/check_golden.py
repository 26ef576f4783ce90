#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""The help, the errors and the screens of redmutex(1), compared with the transcripts in golden/.

A line that starts with "$ " is a shell command. Its output follows, and then its exit status in brackets
unless that is 0. To accept a change, run this test with --update, and review the diff.
"""

import difflib
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from world import BUILD, WAIT_S, Daemon  # noqa: E402

GOLDEN = Path(__file__).resolve().parent / "golden"
UPDATE = "--update" in sys.argv
SECTIONS = """
[defaults]
url = local:
key = {name}
[mutex build]
[mutex db*]
[mutex it*]
[mutex make]
[mutex sync]
[mutex gpu]
slots = 2
"""


class Golden(unittest.TestCase):
    def setUp(self) -> None:
        self.daemon = Daemon(SECTIONS)
        self.addCleanup(self.daemon.end)
        self.directory = os.path.dirname(self.daemon.path)

    def shell(self, command: str) -> str:
        """The output of a command, without what differs from run to run."""
        env = {"PATH": f"{BUILD}/client:{self.directory}/bin:/usr/bin:/bin", "REDMUTEX_SOCKET": self.daemon.path}
        done = subprocess.run(
            ["sh", "-c", command], env=env, cwd=self.directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, encoding="utf-8", timeout=WAIT_S,
        )  # fmt: skip
        text = re.sub(r"\bpid \d+", "pid PID", done.stdout)
        text = re.sub(r"\bheld by [^ ]+", "held by USER", text)
        text = re.sub(r"\b(for|another) (\d+(ms|[dhms]))+\b", r"\1 TIME", text)
        return text + (f"[{done.returncode}]\n" if done.returncode else "")

    def compare(self, name: str, actual: str) -> None:
        path = GOLDEN / name
        if UPDATE:
            path.write_text(actual, encoding="utf-8")
        expected = path.read_text(encoding="utf-8")
        diff = difflib.unified_diff(expected.splitlines(True), actual.splitlines(True), str(path), "actual")
        self.assertTrue(actual == expected, "run this test with --update if this is intended:\n" + "".join(diff))

    def transcript(self, commands: list[str]) -> str:
        return "\n".join(f"$ {command}\n{self.shell(command)}" for command in commands)

    def test_errors(self) -> None:
        os.mkdir(f"{self.directory}/bin")
        os.symlink("/bin/true", f"{self.directory}/bin/make")
        commands = re.findall(r"^\$ (.*)", (GOLDEN / "errors.txt").read_text(encoding="utf-8"), re.MULTILINE)
        self.assertGreater(len(commands), 40)
        self.compare("errors.txt", self.transcript(commands))


if __name__ == "__main__":
    unittest.main(argv=[word for word in sys.argv if word != "--update"])
