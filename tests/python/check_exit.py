# SPDX-License-Identifier: MIT
"""The ways in which a Python program with a URL can end. tests/table/check_goodbye.py has those of all clients."""

import subprocess
import sys

from url_case import CONTAINER, INITS, URL, UrlCase, environment, key_of, world


LOOP = "import asyncio, threading, redmutex.aio; loop = asyncio.new_event_loop()\n"


class Exit(UrlCase):
    def contained(self, program: str, python: tuple[str, ...] = (sys.executable, "-S"), **variables: str) -> str:
        """Return the output. Without -S, the installed packages might register exit handlers."""
        argv = [*CONTAINER, *python, "-c", program]
        return subprocess.check_output(
            argv, env=environment(URL, **variables), stderr=subprocess.STDOUT, text=True, timeout=world.WAIT_S
        )

    def test_lock_of_pid_1_gets_a_short_lease(self) -> None:
        for program in (
            "import logging, redmutex; redmutex.acquire('a')",
            "import atexit, redmutex; atexit.register(redmutex.acquire('a').check)",
            LOOP + "loop.run_until_complete(redmutex.aio.acquire('a'))",
            LOOP + "loop.run_until_complete(redmutex.aio.acquire('a')); loop.close()",
        ):
            self.assertEqual(self.contained(program), "", program)
            self.assertLessEqual(self.redis.ask("PTTL", key_of("a")), 5000, program)
            self.redis.ask("DEL", key_of("a"))

    def test_lock_of_a_running_thread_gets_a_short_lease(self) -> None:
        program = (
            LOOP
            + """
threading.Thread(target=loop.run_forever, daemon=True).start()
asyncio.run_coroutine_threadsafe(redmutex.aio.acquire("a"), loop).result()
redmutex.acquire("b")
"""
        )
        self.assertEqual(self.contained(program), "")
        for name in "ab":
            self.assertLessEqual(self.redis.ask("PTTL", key_of(name)), 5000)

    def test_later_exit_handler_has_the_full_lease(self) -> None:
        program = """
import atexit
atexit.register(lambda: print(lock.check() > 5, lock.release()))
import redmutex
lock = redmutex.acquire("a")
"""
        self.assertEqual((self.contained(program), self.is_held("a")), ("True None\n", False))

    def test_later_exit_handler_can_wait_for_a_waiter(self) -> None:
        program = """
import atexit, threading
atexit.register(lambda: (lock.release(), thread.join()))
import redmutex
lock = redmutex.acquire("a")
thread = threading.Thread(target=redmutex.lock("a")(print), args=["done"], daemon=True)
thread.start()
while not redmutex.info("a").waiters:
    pass
"""
        self.assertEqual(self.contained(program), "done\n")

    def test_lock_lasts_while_the_interpreter_finalizes(self) -> None:
        program = """
import os, redmutex
class File:
    def __del__(self, system=os.system):
        system("redmutex run -n a true 2>/dev/null; echo $?")
redmutex.acquire("a")
file = File()
"""
        self.assertEqual(self.contained(program, (*INITS["sh"], sys.executable, "-S")), "1\n")
        self.assertLessEqual(self.redis.ask("PTTL", key_of("a")), 5000)

    def test_waiting_greenlet_stays_silent(self) -> None:
        program = """
from gevent import monkey, spawn; monkey.patch_all()
import redmutex
redmutex.acquire("a")
spawn(lambda: print(redmutex.Client().acquire("a")))
while not redmutex.info("a").waiters:
    pass
"""
        self.assertEqual(self.contained(program, (world.python_with("gevent"),)), "")
        self.assertLessEqual(self.redis.ask("PTTL", key_of("a")), 5000)

    def test_daemon_that_does_not_reply_is_reported(self) -> None:
        program = """
import os, signal, redmutex
redmutex._connection.goodbye.WAIT_MAX = 0.1
redmutex.acquire("a")
daemon, _ = redmutex._transport.sockets.peer(redmutex.client()._pool.current().transport.sock)
os.kill(daemon, signal.SIGSTOP)
"""
        self.assertRegex(self.contained(program), "'a' may stay locked .* does not reply")

    def test_failed_release_of_a_dropped_client_is_reported(self) -> None:
        program = f"""
import gc, socket, redmutex
redmutex._connection.goodbye.WAIT_MAX = 0.1
with redmutex.Client().lock("a"), socket.socket(socket.AF_UNIX) as redis:
    redis.connect({self.redis.path!r})
    redis.sendall(b"SHUTDOWN\\n")
    redis.recv(1)
gc.collect()
"""
        self.assertIn("'a' may stay locked", self.contained(program))
