# SPDX-License-Identifier: MIT
"""A Python program takes a lock that an enclosing `redmutex run` holds."""

import os
import subprocess
import sys
import unittest

import world
from own_machine import HOMES, PROGRAMS, end_daemons
from world import SRCDIR, WAIT_S

REDMUTEX = f"{PROGRAMS}/client/redmutex"
PYTHON = [sys.executable, "-W", "error", "-c"]
NESTS = """
import os, redmutex
with redmutex.lock({name!r}{options}) as lock:
    print(lock.fence == redmutex.info({name!r}).fence)
print(redmutex.exists({name!r}))
"""


def nests(name="a", options=""):
    return [*PYTHON, NESTS.format(name=name, options=options)]


class Base(unittest.TestCase):
    socket = "user"

    def environment(self):
        return {
            "PATH": f"{PROGRAMS}/client:/usr/bin:/bin",
            "HOME": f"{HOMES}/me",
            "PYTHONPATH": os.path.join(SRCDIR, "client", "python"),
            "PYTHONDONTWRITEBYTECODE": "1",
            "REDMUTEX_SOCKET": self.socket,
        }

    def output(self, *command):
        done = subprocess.run(command, env=self.environment(), capture_output=True, text=True, timeout=WAIT_S)
        return done.stdout + done.stderr

    def under_run(self, *command, options=()):
        return self.output(REDMUTEX, "run", *options, "a", "--", *command)


class UserDaemon(Base):
    @classmethod
    def tearDownClass(cls):
        end_daemons()

    def test_lock_nests(self):
        self.assertEqual(self.under_run(*nests()), "True\nTrue\n")

    def test_lock_nests_although_connecting_has_used_up_the_wait(self):
        self.assertEqual(self.under_run(*nests(options=", wait=1e-6")), "True\nTrue\n")

    def test_lock_nests_behind_env_i(self):
        variables = [f"{key}={value}" for key, value in self.environment().items()]
        self.assertEqual(self.under_run("env", "-i", *variables, *nests()), "True\nTrue\n")

    def test_lock_nests_inside_bubblewrap(self):
        sandbox = ["bwrap", "--dev-bind", "/", "/", "--unshare-pid", "--proc", "/proc"]
        world.need_sandbox(sandbox)
        self.assertEqual(self.under_run(*sandbox, *nests()), "True\nTrue\n")
        self.assertEqual(self.output(*sandbox, REDMUTEX, "run", "a", "--", *nests()), "True\nTrue\n")

    def test_a_process_that_is_not_a_descendant_nests_only_on_request(self):
        """A tmux server starts its commands in this way."""
        name = "Build = 100 % ü"
        command = [REDMUTEX, "run", name, "--", "sh", "-c", 'echo "$REDMUTEX_HELD"; cat']
        with subprocess.Popen(
            command, env=self.environment(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        ) as job:
            held = job.stdout.readline().strip()
            inherit = ("env", f"REDMUTEX_HELD=junk {held}")
            self.assertEqual(self.output(*inherit, *nests(name, ", nested=True")), "True\nTrue\n")
            self.assertIn("AlreadyLocked", self.output(*inherit, *nests(name, ", wait=0.1")))
            self.assertIn("AlreadyLocked", self.output(*nests(name, ", wait=0.1, nested=True")))

    def test_task_nests(self):
        program = """
import asyncio, redmutex.aio
async def main():
    print((await redmutex.aio.acquire("a")).name)
asyncio.run(main())
"""
        self.assertEqual(self.under_run(*PYTHON, program), "a\n")

    def test_threads_take_turns_and_shared_blocks_nest(self):
        program = """
import concurrent.futures, redmutex
with redmutex.lock("a"), concurrent.futures.ThreadPoolExecutor() as pool:
    print(pool.submit(redmutex.lock("a").acquire, timeout=0.1).result())
with redmutex.lock("a", shared=True), redmutex.lock("a", shared=True):
    print("shared")
with redmutex.lock("a"), redmutex.lock("a"):
    pass
"""
        self.assertRegex(self.under_run(*PYTHON, program), "(?s)^False\nshared\n.*Deadlock: .* this process")

    def test_exclusive_inside_shared_is_a_deadlock(self):
        self.assertIn("redmutex.Deadlock: a: ", self.under_run(*nests(), options=["-s"]))

    def test_nested_false_is_a_deadlock(self):
        self.assertIn("redmutex.Deadlock: a: ", self.under_run(*nests(options=", nested=False")))

    def test_single_try_does_not_nest(self):
        self.assertIn("redmutex.AlreadyLocked: ", self.under_run(*nests(options=", wait=0")))

    def test_nested_lock_survives_a_crash_of_the_daemon(self):
        program = """
import os, signal, redmutex, redmutex._transport.sockets
with redmutex.lock("a") as lock:
    os.kill(redmutex._transport.sockets.peer(lock._states[0].connection.transport.sock)[0], signal.SIGKILL)
    print(redmutex.exists("a"), lock.extend() > 0)
"""
        self.assertIn("True True\n", self.under_run(*PYTHON, program))


class Service(Base):
    @classmethod
    def setUpClass(cls):
        daemon = world.Daemon("[mutex *]\nurl = local:\n")
        cls.addClassCleanup(daemon.end)
        cls.socket = daemon.path

    def test_lock_is_a_deadlock_unless_nesting_is_requested(self):
        self.assertIn("redmutex.Deadlock: a: ", self.under_run(*nests()))
        self.assertEqual(self.under_run(*nests(options=", nested=True")), "True\nTrue\n")

    def test_calls_with_a_timeout_return_false(self):
        program = "import redmutex; print(redmutex.lock('a').acquire(timeout=0.1), redmutex.wait('a', 0.1))"
        self.assertEqual(self.under_run(*PYTHON, program), "False False\n")

    def test_wait_without_a_timeout_is_a_deadlock(self):
        self.assertIn("redmutex.Deadlock: a: ", self.under_run(*PYTHON, "import redmutex; redmutex.wait('a')"))
