# SPDX-License-Identifier: MIT
"""The first calls with a URL, while a stand-in for `redmutex url-socket` is slow to log in."""

import asyncio
import concurrent.futures
import os
import pathlib
import pickle
import signal
import sys
import threading
import traceback
import unittest
import unittest.mock

import world
from world import WAIT_S, until

import redmutex
import redmutex.aio

URL = "unix:///nonexistent/redis"
# Notes its wait, and answers once the test has written a file for that wait.
STARTER = """#!/bin/sh
cd "${0%/*}" && echo "$REDMUTEX_WAIT_MS" >>waits
[ ! -e early ] || cat early
while [ ! -s "answer$REDMUTEX_WAIT_MS" ] && [ -e waits ]; do sleep 0.02; done
cat "answer$REDMUTEX_WAIT_MS"
"""


def n_connecting_threads() -> int:
    stacks = map(traceback.extract_stack, sys._current_frames().values())
    return sum(any(frame.name == "share" for frame in stack) for stack in stacks)


class Login(unittest.TestCase):
    def setUp(self) -> None:
        self.pool = concurrent.futures.ThreadPoolExecutor(8)
        self.addCleanup(self.pool.shutdown)
        self.daemon = world.Daemon("[mutex *]\nurl = local:\n")
        self.addCleanup(self.daemon.end)
        self.directory = pathlib.Path(self.daemon.directory)
        (self.directory / "waits").touch()
        (self.directory / "redmutex").write_text(STARTER)
        (self.directory / "redmutex").chmod(0o755)
        os.environ["REDMUTEX_PROGRAM"] = str(self.directory / "redmutex")
        self.client = redmutex.Client(url=URL)
        self.addCleanup(self.client.close)

    def waits(self) -> list[int]:
        return [*map(int, (self.directory / "waits").read_text().split())]

    def answer(self, wait_ms: int, line: str = "error connect Redis is down") -> None:
        (self.directory / f"answer{wait_ms}").write_text(f"{line}\n")

    def test_long_login_is_reported_while_it_lasts(self) -> None:
        (self.directory / "early").write_text("warning still waiting for Redis: 100% down; hint: start it\n")
        with self.assertLogs("redmutex", "WARNING") as logs:
            waiter = self.pool.submit(self.client.acquire, "a", wait=None)
            until("the warning", lambda: logs.output)
            self.answer(-1, f"socket {self.daemon.path}")
            waiter.result(WAIT_S).release()
        self.assertEqual(logs.output, ["WARNING:redmutex:still waiting for Redis: 100% down\nhint: start it"])

    def test_outage_is_both_unavailable_and_connect_failed(self) -> None:
        self.answer(0)
        with self.assertRaises(redmutex.Unavailable) as caught:
            self.client.ping()
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertIs(type(error), type(caught.exception))
        self.assertIsInstance(error, redmutex.ConnectFailed)
        self.assertEqual((repr(error), error.code), ("ConnectFailed('Redis is down')", "connect"))

    def test_warning_of_the_starter_is_logged(self) -> None:
        self.answer(0, f"warning Redis may evict locks\nsocket {self.daemon.path}")
        with self.assertLogs("redmutex") as logs:
            self.client.ping()
        self.assertEqual(logs.output, ["WARNING:redmutex:Redis may evict locks"])

    def test_threads_share_one_attempt(self) -> None:
        calls = [self.pool.submit(self.client.acquire, "a", wait=0.5) for _ in range(8)]
        until("all threads", lambda: n_connecting_threads() == 8)
        (wait_ms,) = until("the starter", self.waits)
        self.answer(wait_ms)
        self.assertEqual([str(call.exception(WAIT_S)) for call in calls], ["Redis is down"] * 8)
        self.assertEqual(self.waits(), [wait_ms])
        self.assertGreater(wait_ms, 0, "the starter would advise how to wait longer")

    def test_tasks_share_one_attempt_even_if_the_first_is_cancelled(self) -> None:
        async def main() -> list[object]:
            client = redmutex.aio.Client(url=URL)
            first, *others = [asyncio.ensure_future(client.acquire("a")) for _ in range(8)]
            await asyncio.to_thread(until, "the starter", self.waits)
            first.cancel()
            self.answer(-1)
            return await asyncio.gather(*others, return_exceptions=True)

        self.assertEqual([*map(str, asyncio.run(main()))], ["Redis is down"] * 7)
        self.assertEqual(self.waits(), [-1])

    def test_each_caller_gets_its_own_wait(self) -> None:
        self.client.connect_timeout = 0.001
        patient = self.pool.submit(self.client.acquire, "a", wait=600)
        (wait_ms,) = until("the starter", self.waits)
        self.assertTrue(500_000 < wait_ms <= 600_000)
        self.answer(0)
        self.assertRaises(redmutex.ConnectFailed, self.client.ping)
        self.answer(wait_ms, f"socket {self.daemon.path}")
        self.assertTrue(patient.result(WAIT_S).held)

    def test_caller_that_joined_late_keeps_its_remaining_wait(self) -> None:
        with unittest.mock.patch("redmutex._connection.channel.monotonic", return_value=0) as clock:
            calls = []
            for clock.return_value in (0, 500):
                calls.append(self.pool.submit(self.client.wait, "a", 600))
                until("the caller", lambda: n_connecting_threads() == len(calls) and self.waits())
            clock.return_value = 600
            self.answer(500_000, f"socket {self.daemon.path}")
            self.answer(600_000)
            self.assertIsInstance(calls[0].exception(WAIT_S), redmutex.ConnectFailed)
            self.assertTrue(calls[1].result(WAIT_S))

    def test_caller_can_give_up_during_the_login(self) -> None:
        def interrupt() -> None:
            until("the starter", self.waits)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        signal.signal(signal.SIGUSR1, signal.default_int_handler)
        self.pool.submit(interrupt)
        self.assertRaises(KeyboardInterrupt, self.client.acquire, "a")
        with self.assertRaises(asyncio.TimeoutError):
            asyncio.run(asyncio.wait_for(redmutex.aio.Client(url=URL).acquire("a"), 0.05))
