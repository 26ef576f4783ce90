# SPDX-License-Identifier: MIT
"""Groups that the system learns after the daemon has started, as from a company's directory."""

import os
import subprocess
import unittest

import world
from connection import Connection

UID = 20001
GID = 20002


def setUpModule() -> None:
    if os.getuid() != 0 or subprocess.run(["unshare", "--mount", "true"]).returncode != 0:
        raise unittest.SkipTest("only root can give the daemon other groups")


class Directory(unittest.TestCase):
    def answer_for_member(self, path: str) -> str:
        with Connection.as_member(path, UID, GID) as peer:
            return peer.ask("EXISTS staff")

    def test_large_group_becomes_known_without_a_reload(self) -> None:
        sections = "[mutex staff]\nurl = local:\nallow_groups = late\n"
        with world.Daemon(sections, "socket_mode = 0666", start=False) as daemon:
            os.chmod(daemon.directory, 0o755)
            groups = os.path.join(daemon.directory, "group")
            with open(groups, "w", encoding="ascii") as file:
                daemon.before = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/group && exec "$@"', groups]
                daemon.start()
                self.assertIn("ERR denied", self.answer_for_member(daemon.path))
                print(f"late:x:{GID}:" + ",".join(f"member{i}" for i in range(8000)), file=file)
            world.until("the group", lambda: self.answer_for_member(daemon.path) == "OK false")
