# SPDX-License-Identifier: MIT
"""A program gives up its first wait for a Redis that is not there. No thread or process may continue that wait."""

from __future__ import annotations

import signal

from url_case import PORT, PYTHON, Holder, UrlCase, daemons, environment, world

from versions import NO_NODE, has_node

ABSENT = f"redis://127.0.0.1:{PORT + 1}"
# Each waits without a limit, gives up at its first line of input, prints the outcome, and exits at the second line.
THREAD = """
import concurrent.futures, redmutex
client = redmutex.Client()
waiters = [concurrent.futures.ThreadPoolExecutor().submit(client.acquire, "a", wait=wait) for wait in (None, None, 900)]
input()
client.close()
print(*{waiter.exception().code for waiter in waiters}, flush=True)
input()
"""
HANDLER = """
import os, signal, threading, redmutex
signal.signal(signal.SIGUSR1, lambda *_: redmutex.client().close())
threading.Thread(target=lambda: (input(), signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1))).start()
try:
    redmutex.acquire("a")
except redmutex.Error as error:
    print(error.code, flush=True)
input()
"""
TASK = """
import asyncio, redmutex.aio
async def main():
    waiter = asyncio.ensure_future(redmutex.aio.acquire("a"))
    await asyncio.to_thread(input)
    %s
    (error,) = await asyncio.gather(waiter, return_exceptions=True)
    print(getattr(error, "code", "cancelled"), flush=True)
asyncio.run(main())
input()
"""
NODE = """
const redmutex = require("redmutex");
const waiter = redmutex.acquire("a").catch((error) => error.code);
process.stdin.once("data", async () => {
    await redmutex.close();
    console.log(await waiter);
    process.stdin.once("data", () => process.exit());
});
"""


class AbandonedLogin(UrlCase):
    def start(self, *argv: str) -> Holder:
        if argv[0] == "node" and not has_node():
            self.skipTest(NO_NODE)
        program = Holder(argv, environment(ABSENT), start_new_session=True)
        self.holders.append(program)
        return program

    def assert_gives_up(self, program: Holder, outcome: str) -> None:
        world.until("the login", daemons)
        program.send("")
        program.expect(outcome)
        self.assert_login_ends()
        program.send("")
        program.exit()
        self.assertNotIn("Traceback", program.errors())

    def assert_login_ends(self) -> None:
        world.until("the end of the daemon, which follows its last starter", lambda: not daemons())

    def test_close_ends_the_wait_of_other_threads(self) -> None:
        self.assert_gives_up(self.start(PYTHON, "-c", THREAD), "closed")

    def test_close_in_a_signal_handler_ends_the_interrupted_wait(self) -> None:
        self.assert_gives_up(self.start(PYTHON, "-c", HANDLER), "closed")

    def test_close_ends_the_wait_of_another_task(self) -> None:
        self.assert_gives_up(self.start(PYTHON, "-c", TASK % "await redmutex.aio.client().close()"), "closed")

    def test_login_of_a_cancelled_task_ends_with_its_loop(self) -> None:
        self.assert_gives_up(self.start(PYTHON, "-c", TASK % "waiter.cancel()"), "cancelled")

    def test_close_ends_the_wait_in_node(self) -> None:
        self.assert_gives_up(self.start("node", "-e", NODE), "closed")

    def assert_starter_ends_with(self, *argv: str) -> None:
        """The starter warns only once, so no later write tells it that its reader is gone."""
        program = self.start(*argv)
        world.until("the warning", lambda: "still waiting for" in program.errors())
        program.process.send_signal(signal.SIGKILL)
        self.assert_login_ends()

    def test_starter_ends_with_a_killed_program_in_python(self) -> None:
        self.assert_starter_ends_with(PYTHON, "-c", "import redmutex; redmutex.acquire('a')")

    def test_starter_ends_with_a_killed_program_in_node(self) -> None:
        self.assert_starter_ends_with("node", "-e", NODE)
