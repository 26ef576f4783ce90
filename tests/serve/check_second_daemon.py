# SPDX-License-Identifier: MIT
"""How long a daemon waits for another one that has its state file."""

import fcntl
import os
import struct
import unittest

import world
from shared_clock import SharedClock

SECTIONS = "[mutex *]\nurl = local:\n"
IN_USE = "is in use by another daemon"


class SecondDaemon(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.first = world.Daemon(SECTIONS)
        self.state_file = f"{self.first.path}.held"
        self.second = world.Daemon(SECTIONS, f"state_file = {self.state_file}", start=False)

    def start_second(self, *before: str) -> None:
        self.second.process = world.spawn([*before, world.DAEMON, "-c", self.second.ini], self.second.log)

    def pretend_to_stop(self) -> None:
        """Set the mark of a stopping daemon, which a real one would keep only for a few seconds."""
        fd = os.open(self.state_file, os.O_RDONLY)
        self.addCleanup(os.close, fd)
        fcntl.fcntl(fd, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_RDLCK, os.SEEK_SET, 0, 1, 0))

    def test_running_daemon_is_reported_after_one_round_of_attempts(self) -> None:
        self.start_second()
        usage = os.wait4(self.second.process.pid, 0)[2]
        self.assertIn(IN_USE, self.second.log_text())
        self.assertLess(usage.ru_nvcsw, 300, "a round has 50 pauses")

    def test_stopping_daemon_is_replaced(self) -> None:
        self.pretend_to_stop()
        self.start_second()
        self.second.until_it_logs("waiting for the previous daemon")
        self.first.stop()
        self.second.until_it_listens()

    def test_daemon_that_hangs_in_its_stop_gets_ten_seconds(self) -> None:
        clock = SharedClock(self.first.directory)
        self.pretend_to_stop()
        self.start_second("env", *map("=".join, clock.variables.items()))
        self.second.until_it_logs("waiting for the previous daemon")
        clock.advance(10)
        self.assertNotEqual(self.second.wait(), 0)
        self.assertIn(IN_USE, self.second.log_text())
