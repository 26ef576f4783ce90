# SPDX-License-Identifier: MIT
"""The messages of the Python package's exceptions."""

import asyncio
import errno
import os
import pwd
import subprocess
import sys
import unittest
import unittest.mock

import world
from world import SRCDIR, WAIT_S

import redmutex
import redmutex.aio
from redmutex import _wire
from redmutex._operations.acquire import describe_busy
from redmutex._transport.program import explain_exec_error

PACKAGE = os.path.join(SRCDIR, "client", "python")


def setUpModule():
    sections = "[mutex *]\nurl = local:\n[mutex gpu]\nurl = local:\nslots = 2\n"
    os.environ["REDMUTEX_SOCKET"] = world.Daemon(sections).path


class UnusableProgram(unittest.TestCase):
    def message(self, number: int) -> str:
        return explain_exec_error("/bin/sh", OSError(number, "the reason"))

    def test_program_for_another_processor_names_the_right_wheel(self) -> None:
        self.assertIn(f"hint: install the wheel for {os.uname().machine}", self.message(errno.ENOEXEC))

    def test_other_errors_have_no_hint(self) -> None:
        self.assertEqual(self.message(errno.ENOMEM), "cannot run /bin/sh: the reason")


class BusyLock(unittest.TestCase):
    def hold(self, name, **options):
        """Leave a lock with the daemon that this process does not count as its own."""
        with redmutex.Client() as client:
            self.addCleanup(redmutex.release, name, client.acquire(name, owner="none", **options).token, rest=False)

    def message(self, name):
        with self.assertRaises(redmutex.AlreadyLocked) as raised:
            with redmutex.lock(name, wait=0):
                pass
        return str(raised.exception)

    def test_holder_is_named(self):
        self.hold("a", note="make test")
        user = pwd.getpwuid(os.getuid()).pw_name
        expected = rf"^lock 'a' has been held by {user} \(make test, pid {os.getpid()}\) for \d+s$"
        self.assertRegex(self.message("a"), expected)
        with self.assertRaisesRegex(redmutex.AlreadyLocked, expected):
            asyncio.run(redmutex.aio.acquire("a", wait=0.01))

    def test_holder_that_comes_with_the_refusal_is_used_once(self):
        self.hold("a", note="from INFO")
        redmutex.acquire("b").release()
        redmutex.client()._pool.current().session.received.append((b"EVENT BUSY a holder=elsewhere host=web1\n", ()))
        self.assertEqual(self.message("a"), "lock 'a' is held on web1")
        self.assertIn("from INFO", self.message("a"))

    def test_note_cannot_control_a_terminal(self):
        self.hold("a", note="\x1b[2J\x9b\u202e\n")
        self.assertIn(r"(\x1b[2J\x9b\u202e\n, pid", self.message("a"))

    def test_slots(self):
        self.hold("gpu")
        self.hold("gpu")
        self.assertEqual(self.message("gpu"), "lock 'gpu' has 2 of 2 slots in use")

    def test_cooldown(self):
        redmutex.acquire("nightly", hold=600).release()
        self.assertRegex(self.message("nightly"), r"^lock 'nightly' is cooling down for another \d+m\d+s$")

    def test_holder_on_another_host(self):
        for details, expected in (
            ("", "lock 'a' is held on another host"),
            ("host=web1 user=bob held=90000000", "lock 'a' has been held by bob on web1 for 1d1h"),
        ):
            self.assertEqual(describe_busy("a", _wire.Reply(f"OK holder=elsewhere {details}")), expected)


class Mistakes(unittest.TestCase):
    def test_unknown_argument_names_the_right_one(self):
        for function in (redmutex.lock, redmutex.acquire, redmutex.lock_all, redmutex.aio.lock):
            with self.assertRaisesRegex(TypeError, "unexpected keyword argument 'timeout'; use wait="):
                function("a", timeout=5)
        with self.assertRaisesRegex(TypeError, "'priority_level'; did you mean 'priority'"):
            redmutex.lock("a", priority_level=5)
        with self.assertRaisesRegex(TypeError, "argument 'xyz'$"):
            redmutex.lock("a", xyz=5)

    def test_lock_class_points_to_the_function(self):
        for module in (redmutex, redmutex.aio):
            for call in (lambda: module.Lock("a"), lambda: module.Lock(name="a"), lambda: module.Lock(object(), "a")):
                with self.assertRaisesRegex(TypeError, rf"use {module.__name__}\.lock\(name\)"):
                    call()

    def test_async_with_points_to_the_asyncio_module(self):
        async def main():
            async with redmutex.lock("a"):
                pass

        with self.assertRaisesRegex(TypeError, r"use 'async with redmutex\.aio\.lock"):
            asyncio.run(main())

    def test_time_of_another_type_is_named(self):
        for argument in ("wait", "ttl", "hold", "keep"):
            for value in ("5", [5]):
                with self.assertRaisesRegex(TypeError, f"^{argument} must be a number of seconds or a timedelta"):
                    redmutex.lock("a", **{argument: value})

    def test_missing_daemon_gives_a_short_traceback_and_a_remedy(self):
        for program in ("import redmutex\nwith redmutex.lock('a'): pass", "import redmutex\nredmutex.exists('a')"):
            env = dict(os.environ, PYTHONPATH=PACKAGE, REDMUTEX_SOCKET=os.environ["REDMUTEX_SOCKET"] + "-missing")
            done = subprocess.run(
                [sys.executable, "-c", program], env=env, capture_output=True, text=True, timeout=WAIT_S
            )
            self.assertEqual(done.stderr.count('  File "'), 3, done.stderr)
            self.assertNotIn("#", done.stderr)
            self.assertRegex(
                done.stderr,
                r"\nredmutex.ConnectFailed: redmutexd is not running "
                r"\(no socket at .*-missing\)\n"
                r"hint: if this host has no system service to start, set REDMUTEX_URL .* REDMUTEX_SOCKET=user",
            )
