# SPDX-License-Identifier: MIT
"""The base of the tests of `redmutex run --once-per`, whose commands and services share the clock of test_clock.h."""

from __future__ import annotations

import os
import shutil
import subprocess
from datetime import datetime
from pathlib import Path
from typing import Any, Sequence

from once_case import WORK, OnceCase, host
from url_case import TOOLS, URL, Holder, UrlCase, environment, key_of, own_machine, world
from connection import Connection
from shared_clock import BUILT_PRELOAD, PRELOAD, SECOND_NS, SharedClock

ZONE = "CET-1CEST,M3.5.0,M10.5.0/3"
HOUR, DAY = 3600, 86400
OTHER_SUCCESS = "by a success that does not count for"


def unix_ns(date: str) -> int:
    """date: in the winter time of ZONE, unless it has an offset."""
    return round(datetime.fromisoformat(date if "+" in date else f"{date}+01:00").timestamp() * 1000) * 10**6


class OncePerCase(OnceCase):
    """The lock is `a`. Where a method takes a daemon, a URL stands for the URL daemon."""

    period = "day+3h"
    zone = ZONE  # the hosts' TZ

    def setUp(self) -> None:
        super().setUp()
        if not os.path.exists(BUILT_PRELOAD):
            self.skipTest(f"tests/{PRELOAD} is not built")
        preload = shutil.copy(BUILT_PRELOAD, TOOLS)
        os.chmod(preload, 0o755)
        self.clock = SharedClock(TOOLS, preload)
        self.with_clock = ["env", "--default-signal", *map("=".join, self.clock.variables.items())]
        if not self.command_has_clock():
            self.skipTest("the command is not on the test clock")
        self.hosts: list[Any] = []
        self.begin_at("2037-01-05 03:00")

    outage = UrlCase.outage

    def command_has_clock(self) -> bool:
        """A static program ignores LD_PRELOAD, but tests/redmutex-clocked has the clock inside."""
        if b"REDMUTEXD_TEST_CLOCK" in Path(TOOLS, "bin/redmutex").read_bytes():
            return True
        probe = [*self.with_clock, "LD_TRACE_LOADED_OBJECTS=1", "redmutex", "--version"]
        return PRELOAD in subprocess.check_output(probe, text=True)

    def begin_at(self, date: str) -> None:
        self.booted_ns = unix_ns(date) - self.clock.now_ns()

    def advance(self, seconds: float) -> None:
        """Let time pass for commands, for services, and for the lock's key in Redis."""
        with world.paused(*own_machine.daemons()):  # or one could get the lock, and lose it to the step
            if self.redis.process and (left_ms := self.left_ms("a")) > 0:
                self.redis.ask("PEXPIRE", key_of("a"), left_ms - int(seconds * 1000))
            self.clock.advance(seconds)
        for daemon in self.hosts:
            if daemon.process:
                with Connection(daemon.path) as connection:
                    connection.ok("PING")

    def advance_to(self, date: str) -> None:
        self.advance((unix_ns(date) - self.booted_ns - self.clock.now_ns()) / SECOND_NS)

    def host(self, url: str = URL, settings: str = "") -> Any:
        """A service whose leases and commands outlast a step of a few minutes."""
        patient = "" if url == "local:" else "expiration_in_seconds = 3600\ncommand_timeout_ms = 600000\n"
        self.hosts.append(host(url, patient + settings, before=self.with_clock))
        return self.hosts[-1]

    def job(
        self, daemon: Any, *options: str, skew: float = 0, work: Sequence[str] = WORK, before: Sequence[str] = ()
    ) -> Holder:
        """skew: by how many seconds this host's time of day is ahead."""
        variables = environment(daemon) if isinstance(daemon, str) else environment(None, REDMUTEX_SOCKET=daemon.path)
        variables.update(TZ=self.zone, REDMUTEXD_TEST_BOOTED_NS=str(self.booted_ns + round(skew * SECOND_NS)))
        argv = [*before, *self.with_clock, "redmutex", "run", "--once-per", self.period, *options, "a", "--", *work]
        self.holders.append(Holder(argv, variables, start_new_session=True))
        return self.holders[-1]

    def await_waiters(self, daemon: Any, count: int) -> None:
        with Connection(daemon.path) as connection:
            world.until(f"{count} waiters", lambda: f"waiters={count}" in connection.ok("INFO a").split())

    def await_message(self, job: Holder, text: str) -> None:
        """The clock runs twenty times as fast meanwhile."""

        def has_come() -> bool:
            self.advance(0.1)
            return text in job.errors() or job.process.poll() is not None

        world.until(repr(text), has_come)
        self.assertIn(text, job.errors())

    def await_exit(self, job: Holder) -> None:
        """The clock runs faster meanwhile."""

        def has_exited() -> bool:
            self.advance(0.1)
            return job.process.poll() is not None

        world.until("the job's end", has_exited)

    def assert_blocked(self, job: Holder) -> None:
        """The call gives up, since a success of another period stays."""
        self.await_exit(job)
        self.assert_fails(job, 1, OTHER_SUCCESS)

    def assert_runs(self, job: Holder) -> None:
        job.expect("started")
        self.finish(job)
        self.assertEqual(job.errors(), "")

    def assert_ticks(self, period: str, *ticks: tuple[str, bool]) -> None:
        """Each tick has a date, and says whether the job runs then. The service and a URL take turns."""
        self.period = period
        self.begin_at(ticks[0][0])
        daemons = [self.host(), URL]
        for i, (date, runs) in enumerate(ticks):
            self.advance_to(date)
            (self.assert_runs if runs else self.assert_skips)(self.job(daemons[i % 2]))
        self.command("break", "a")

    def assert_fails(self, job: Holder, status: int, text: str) -> None:
        self.assertEqual(job.reply(), "")
        self.assert_exits(job, status)
        self.assertIn(text, job.errors())
