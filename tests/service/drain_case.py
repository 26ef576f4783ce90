# SPDX-License-Identifier: MIT
"""The base of the tests of `redmutex drain`. It has two hosts, which share the clock of test_clock.h."""

from __future__ import annotations

import json
from typing import Any

from once_case import section
from once_per_case import OncePerCase
from url_case import Holder, environment, world
from connection import Connection

JOB = 'echo started; while read -r line; do eval "$line"; echo "status $?"; done'
REASON = "this host is drained, and takes no new locks for another"
DONE = "This host is drained, and takes no new locks in Redis."
LOCAL = "[mutex local-*]\nurl = local:\nkey = local:{name}\n"
SECTIONS = f"{LOCAL}[mutex pair]\n{section(settings='slots = 2').partition(']')[2]}{section(settings='announce = yes')}"
QUIET_S = 2


class DrainCase(OncePerCase):
    """The test drains the host `here`. It holds no lock itself, or that would enclose all its commands."""

    def setUp(self) -> None:
        super().setUp()
        self.hosts += [world.Daemon(SECTIONS, "socket_mode = 0666", before=self.with_clock) for _ in range(2)]
        self.here, self.other = self.hosts

    def start(self, daemon: Any, *words: str, program: str = "redmutex") -> Holder:
        argv = [*self.with_clock, program, *words]
        self.holders.append(Holder(argv, environment(None, REDMUTEX_SOCKET=daemon.path), start_new_session=True))
        return self.holders[-1]

    def shell(self, daemon: Any, name: str, *options: str) -> Holder:
        """A job that runs each line of its input."""
        return self.start(daemon, "run", *options, name, "--", "sh", "-c", JOB)

    def hold(self, daemon: Any, name: str, *options: str) -> Holder:
        job = self.shell(daemon, name, *options)
        job.expect("started")
        return job

    def queue(self, name: str, count: int, *options: str) -> Holder:
        job = self.shell(self.here, name, *options)
        self.await_queue(name, count)
        return job

    def await_queue(self, name: str, count: int) -> None:
        world.until(f"{count} waiters", lambda: f"waiters={count}" in self.ask(f"INFO {name}").split())

    def ask(self, request: str) -> str:
        with Connection(self.here.path, skips_events=True) as connection:
            return connection.ask(request)

    def drain(self, *options: str, status: int = 0) -> Any:
        return self.at(self.here, "drain", *options, status=status)

    def start_drain(self, *options: str) -> Holder:
        """Start a command that has to wait."""
        command = self.start(self.here, "drain", *options)
        command.expect("Waiting for the jobs on this host to finish:")
        return command

    def unfinished(self) -> Any:
        """The JSON of a drain that is not done, even after a quiet time."""
        self.advance(QUIET_S)
        return json.loads(self.drain("--json", "-w", "0", status=1).stdout)

    def assert_awaits(self, kind: str, *names: str) -> None:
        self.assertEqual([item["name"] for item in self.unfinished()[kind] if item["awaited"]], list(names))

    def assert_succeeds(self, command: Holder) -> None:
        self.advance(QUIET_S)
        self.assert_exits(command, 0)
        self.assertTrue(self.is_drained())

    def phase(self) -> str:
        return str(json.loads(self.at(self.here, "status", "--json").stdout).get("drain_phase", "none"))

    def is_drained(self) -> bool:
        return self.ask("ACQUIRE probe").startswith(f"ERR limit {REASON}")
