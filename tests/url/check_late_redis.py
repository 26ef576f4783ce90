# SPDX-License-Identifier: MIT
"""A Redis that is not there at the first call, for each client. The clients of a test all run at once."""

from __future__ import annotations

import fcntl
import os
import pty
import re
import signal
import socket
import termios
import time
from typing import Any

from url_case import HOLDERS, PASSWORD, PORT, TOOLS, URL, WAIT_MS, Holder, UrlCase, daemons, environment, world

from mocks import Mock, NameServer, Proxy, configure_resolver
from shared_clock import SharedClock
from timeouts import default_timeouts
from versions import has_node

LATE_PORT = PORT + 1
LATE_URL = f"redis://127.0.0.1:{LATE_PORT}"
WARNING = "still waiting for "
LONG_MS = 10 * WAIT_MS
SIMPLE = [f"{world.BUILD}/tests/table/simple_holder"]
CLIENTS = [SIMPLE, *(argv for client, argv in HOLDERS.items() if client != "node" or has_node())]
# Each waits without a limit, and prints the error as its last act.
UNLIMITED = [
    ["redmutex", "run", "a", "true"],
    ["sh", "-c", f"echo lock a -1 | {SIMPLE[0]} >&2"],
    ["sh", "-c", f"echo lock a -1 | {TOOLS}/holder loop"],
    [HOLDERS["python"][0], "-c", "import redmutex; redmutex.acquire('a')"],
    *([["node", "-e", "require('redmutex').acquire('a')"]] if has_node() else []),
]


@default_timeouts
class LateRedis(UrlCase):
    def start(self, argv: list[str], variables: dict[str, str], **options: Any) -> Holder:
        holder = Holder(argv, variables, start_new_session=True, **options)
        self.holders.append(holder)
        return holder

    def waiter(self, argv: list[str], url: str, wait_ms: int, **options: Any) -> Holder:
        holder = self.start(argv, environment(url), **options)
        holder.send(f"lock lock-{len(self.holders)} {wait_ms}")
        return holder

    def await_warning(self, holder: Holder, cause: str) -> None:
        world.until("the warning", lambda: re.search(f"{WARNING}redis://.*{cause}", holder.errors()))
        self.assertNotIn("to wait longer", holder.errors())

    def test_job_runs_after_one_warning_if_the_server_or_its_name_is_late(self) -> None:
        names = NameServer({})
        configure_resolver(names.line)
        causes = {LATE_URL: "refused", f"redis://cache.test:{PORT}": "cache.test"}
        waiters = {self.waiter(argv, url, LONG_MS): cause for argv in CLIENTS for url, cause in causes.items()}
        for holder, cause in waiters.items():
            self.await_warning(holder, cause)
        self.server(LATE_PORT)
        names.hosts["cache.test"] = ["127.0.0.1"]
        for holder in waiters:
            holder.expect("ok")
            self.assertEqual(holder.errors().count(WARNING), 1, holder.errors())

    def test_wrong_password_ends_a_long_wait_without_that_warning(self) -> None:
        for holder in [self.waiter(argv, URL.replace(PASSWORD, "wrong"), LONG_MS) for argv in CLIENTS]:
            self.assertRegex(holder.expect("error") + holder.errors(), "WRONGPASS")
            self.assertNotIn(WARNING, holder.errors())

    def test_wait_that_ends_first_gives_the_cause_and_warns_only_on_a_terminal(self) -> None:
        waiters = {self.waiter(argv, LATE_URL, 9000): False for argv in CLIENTS}
        waiters.update({self.waiter(argv, LATE_URL, 9000, preexec_fn=self.terminal()): True for argv in CLIENTS})
        for holder, is_warned in waiters.items():
            text = holder.expect("error") + holder.errors()
            self.assertIn("refused", text)
            self.assertNotIn("connect_timeout_ms", text)
            self.assertEqual(WARNING in text, is_warned, text)
        world.until("the end of the daemon", lambda: not daemons())

    def terminal(self) -> Any:
        """Return a function that gives a new session a controlling terminal."""
        ends = pty.openpty()
        for fd in ends:
            self.addCleanup(os.close, fd)
        return lambda: fcntl.ioctl(ends[1], termios.TIOCSCTTY, 0)

    def await_notices(self) -> None:
        """A call without a wait fails only after the daemon has sent each starter many notices."""
        self.command("ping", url=LATE_URL, status=69)

    def new_clock(self) -> SharedClock:
        if os.path.samefile(f"{world.BUILD}/client/redmutex", world.DAEMON):  # the static file
            self.skipTest("the command is not on the test clock")
        return SharedClock(self.redis.directory)

    def jump(self, clock: SharedClock, seconds: int) -> None:
        """Unless a notice is waiting for it, a starter would take the jump for a daemon that hangs."""
        for holder in self.holders:
            os.killpg(holder.process.pid, signal.SIGSTOP)
        self.await_notices()
        clock.advance(seconds)
        for holder in self.holders:
            os.killpg(holder.process.pid, signal.SIGCONT)

    def test_unlimited_wait_ends_after_five_minutes_unless_the_server_is_loading(self) -> None:
        clock = self.new_clock()
        proxy = Proxy(self.redis, "LOADING Redis is loading the dataset in memory")
        absent, loading = (
            [self.start(argv, environment(url, **clock.variables), preexec_fn=self.terminal()) for argv in UNLIMITED]
            for url in (LATE_URL, f"redis://127.0.0.1:{proxy.port}")
        )
        for holder in absent + loading:
            self.await_warning(holder, "")
        self.jump(clock, 200)
        self.await_notices()
        self.assertEqual([holder.process.poll() for holder in absent], [None] * len(absent))
        self.jump(clock, 100)
        for holder in absent:
            holder.process.wait(world.WAIT_S)
            self.assertGreater(holder.errors().count("refused"), 1, holder.errors())
        self.assertEqual([holder.process.poll() for holder in loading], [None] * len(loading))

    def test_unlimited_wait_ends_after_five_minutes_at_a_port_that_only_hangs_up_late(self) -> None:
        """A proxy without a backend does that, and must not pass for a slow server."""
        listener = socket.create_server(("127.0.0.1", 0))

        def hang_up() -> None:
            with listener.accept()[0]:
                time.sleep(0.2)

        Mock(listener, hang_up)
        clock = self.new_clock()
        url = f"rediss://127.0.0.1:{listener.getsockname()[1]}?connect_timeout_ms=50"
        holder = self.start(UNLIMITED[0], environment(url, **clock.variables), preexec_fn=self.terminal())
        world.until("the warning", lambda: WARNING in holder.errors())
        self.jump(clock, 300)
        self.assertEqual(holder.process.wait(world.WAIT_S), os.EX_UNAVAILABLE)
        self.assertIn("TLS connection", holder.errors().splitlines()[1])
