# SPDX-License-Identifier: MIT
"""What doc/containers.md says about stopping a container."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

from url_case import CONTAINER, URL, key_of, world

from bad_days import BadDayCase
from connection import Connection

PAGE = Path(world.SRCDIR, "doc/containers.md").read_text("utf-8")


class Shell(BadDayCase):
    daemon_kind = "url"

    def test_documented_command_frees_its_lock_at_a_stop(self) -> None:
        (command,) = re.findall(r"^CMD (.*) \./scheduler$", PAGE, re.MULTILINE)
        container = self.start(*CONTAINER, "sh", "-c", f"{command} sh -c 'echo started; exec cat'")
        container.expect("started")
        os.kill(world.children_of(container.process.pid)[0], signal.SIGTERM)
        container.process.wait(world.WAIT_S)
        self.assertFalse(self.is_held("scheduler"))


class Supervisor(BadDayCase):
    def test_documented_signal_shortens_the_lease_of_a_busy_client(self) -> None:
        (name,) = re.findall(r"stop the daemon with\s+\[(SIG\w+)\]", PAGE)
        self.start_daemon(URL)
        with Connection(self.service.path) as client:
            client.ok("ACQUIRE a wait=forever")
            self.assertGreater(self.redis.ask("TTL", key_of("a")), 3000)
            self.service.signal(signal.Signals[name])
            self.service.wait()
            self.assertIn(self.redis.ask("TTL", key_of("a")), range(200, 306))
