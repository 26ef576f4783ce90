#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""memory:// and redmutex.testing. This test needs no daemon, and runs on every system."""

import asyncio
import concurrent.futures
import importlib.util
import os
import pathlib
import subprocess
import sys
import threading
import time
import unittest
from collections.abc import Callable

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "client" / "python"))

import redmutex
import redmutex.aio
import redmutex.testing

WAIT_S = 60
NOWHERE = "unix:///nonexistent/redis"
# Python on macOS lacks these names, and Python on Windows lacks even more.
OTHER_SYSTEM = """
import asyncio, os, select, socket, sys, time
sys.platform = "darwin" if sys.platform == "linux" else sys.platform
for module, name in [(time, "CLOCK_BOOTTIME"), (socket, "SO_PEERCRED"), (socket, "MSG_CMSG_CLOEXEC"),
                     (socket, "MSG_NOSIGNAL"), (select, "POLLRDHUP"), (os, "pidfd_open")]:
    vars(module).pop(name, None)
"""


@redmutex.Client(url=NOWHERE).lock("nightly", wait=0, hold=600)
def nightly_job() -> str:
    return "done"


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.001)


def run(program: str, url: str = "memory://", python: str = sys.executable) -> str:
    env = dict(os.environ, PYTHONPATH=sys.path[0], REDMUTEX_URL=url)
    argv = [python, "-u", "-c", program]
    return subprocess.run(
        argv, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=WAIT_S
    ).stdout


class Url(unittest.TestCase):
    def test_other_system_imports_and_names_the_alternatives(self) -> None:
        program = OTHER_SYSTEM + "import redmutex.aio, redmutex.testing\nredmutex.lock('a')(print)('locked')"
        self.assertEqual(run(program), "locked\n")
        self.assertRegex(run(program, NOWHERE), r"ConnectFailed: .*Linux\nhint: .*memory://.*WSL.*container")

    def test_broker_is_loaded_only_when_it_is_used(self) -> None:
        self.assertNotIn("redmutex._memory", run("import sys, redmutex.aio; print(*sys.modules)"))

    def test_parameters_for_redis_are_ignored(self) -> None:
        url = "memory://:secret@cache:6380/2?key=app:{name}&tls_ca=/nonexistent&slots.gpu-*=3"
        with redmutex.Client(url=url) as client, client.lock("gpu-a") as lock:
            self.assertEqual((lock.slot, client.info("gpu-a").slots, client.info("a").url), (1, 3, "memory://"))
        self.assertRaisesRegex(redmutex.Invalid, "slots.a", redmutex.Client(url="memory://?slots.a=x").ping)

    def test_wrong_type_of_name_or_loop_is_explained(self) -> None:
        self.assertRaisesRegex(redmutex.Invalid, "expected a str, not bytes", redmutex.lock, b"a")
        self.assertRaisesRegex(RuntimeError, "trio", redmutex.aio.Client(url="memory://").ping().send, None)

    def test_missing_features_are_refused_by_name(self) -> None:
        with redmutex.Client(url="memory://") as client:
            for option, value in dict(newest=True, keep=1, take=2, owner=os.getpid()).items():
                with self.assertRaisesRegex(redmutex.Unsupported, f"memory:// does not support {option}="):
                    client.acquire("a", **{option: value})
            self.assertRaisesRegex(redmutex.Unsupported, "QUEUE", client.queue, "a")

    def test_threads_and_tasks_exclude_each_other(self) -> None:
        client = redmutex.Client(url="memory://")
        steps = []

        def thread() -> None:
            for _ in range(20):
                with client.lock("a", wait=WAIT_S) as lock:
                    steps.append(lock.fence)
                    time.sleep(0)
                    steps.append(lock.fence)

        async def task() -> None:
            for _ in range(20):
                async with redmutex.aio.Client(url="memory://?key=x") as own, own.lock("a", wait=WAIT_S) as lock:
                    steps.append(lock.fence)
                    await asyncio.sleep(0)
                    steps.append(lock.fence)

        async def main() -> None:
            await asyncio.gather(task(), task(), asyncio.to_thread(thread), asyncio.to_thread(thread))

        asyncio.run(main())
        self.assertEqual((steps, len(set(steps))), (sorted(steps), 80))

    def test_worker_has_its_own_locks_and_warns_once(self) -> None:
        work = "import redmutex; print(redmutex.exists('a'), redmutex.Client().exists('a'))"
        hold = "import redmutex; redmutex.acquire('a')"
        fork = f"import os; os.wait() if os.fork() else exec({work!r})"
        spawn = f"import multiprocessing as m; m.get_context('spawn').Process(target=exec, args=[{work!r}]).start()"
        cases = [(f"{hold}\n{spawn}", "memory://")]
        if sys.platform == "linux":
            in_test = f"import redmutex.testing\nwith redmutex.testing.broker(): {hold}; {fork}"
            cases += [(f"{hold}\n{fork}", "memory://"), (fork, "memory://"), (in_test, NOWHERE)]
        for program, url in cases:
            self.assertRegex(run(program, url), r"^memory:// locks are not shared.*\nFalse False\n$", program)

    def test_leases_and_waits_end_in_frozen_time(self) -> None:
        needs_other = sys.platform == "linux" and not importlib.util.find_spec("freezegun")
        python = "/usr/bin/python3" if needs_other else sys.executable
        if not os.path.exists(python) or run("import freezegun", python=python):
            self.skipTest("freezegun is not installed")
        program = """
import asyncio, freezegun
with freezegun.freeze_time("2001-01-01") as frozen:
    import redmutex.aio
    kept = redmutex.acquire("kept", ttl=600)
    frozen.tick(86400)
    print(kept.held, kept.lost.wait(0.01), redmutex.acquire("a", ttl=0.05, on_lost=id).lost.wait(60))
    print(redmutex.wait("kept", 0.01), asyncio.run(redmutex.aio.wait("kept", 0.01)))
kept.release()
"""
        for setup in ("", "import freezegun" + OTHER_SYSTEM):
            self.assertEqual(run(setup + program, python=python), "True False True\nFalse False\n")


class OwnBroker(unittest.TestCase):
    def test_decorator_from_import_time_gets_an_empty_broker_each_time(self) -> None:
        before = set(threading.enumerate())
        for _ in range(3):
            with redmutex.testing.broker():
                self.assertEqual(nightly_job(), "done")
                self.assertRaisesRegex(redmutex.AlreadyLocked, "cooling down", nightly_job)
                redmutex.ping()
        until(lambda: set(threading.enumerate()) <= before)
        self.assertEqual(len(redmutex.client()._pool.connections), 1)

    def test_other_host_holds_a_lock_until_it_releases_it(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool, redmutex.testing.broker() as locks:
            with locks.hold("nightly"):
                self.assertRaisesRegex(redmutex.AlreadyLocked, "on another host", nightly_job)
                self.assertRaises(redmutex.AlreadyLocked, locks.hold, "nightly")
                waiter = pool.submit(redmutex.acquire, "nightly")
                until(lambda: redmutex.info("nightly").waiters)
            self.assertTrue(waiter.result(WAIT_S).held)

    def test_higher_priority_is_served_first(self) -> None:
        def work(priority: int) -> int:
            with redmutex.lock("a", priority=priority) as lock:
                return lock.fence

        with concurrent.futures.ThreadPoolExecutor() as pool, redmutex.testing.broker() as locks:
            waiters = []
            with locks.hold("a"):
                for priority in (0, 5, 5):
                    waiters.append(pool.submit(work, priority))
                    until(lambda: redmutex.info("a").waiters == len(waiters))
            low, high, later_high = (waiter.result(WAIT_S) for waiter in waiters)
            self.assertTrue(high < later_high < low)

    def test_only_limited_waits_are_skipped(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool, redmutex.testing.broker() as locks:
            with locks.hold("a", note="backup", skip_waits=True):
                waiter = pool.submit(redmutex.acquire, "a")
                until(lambda: redmutex.info("a").waiters)
                self.assertFalse(pool.submit(redmutex.wait, "a", 3600).result(WAIT_S))
                task = pool.submit(asyncio.run, redmutex.aio.acquire("a", wait=3600))
                self.assertRaisesRegex(redmutex.AlreadyLocked, "backup", task.result, WAIT_S)
            self.assertTrue(waiter.result(WAIT_S).held)

    def test_lease_without_a_ttl_grows_to_the_hold(self) -> None:
        with redmutex.testing.broker():
            self.assertGreater(redmutex.acquire("a", hold=86400, renew=False).left, 80000)
            self.assertRaises(redmutex.Syntax, redmutex.acquire, "b", hold=86400, ttl=60)

    def test_other_host_holds_a_slot_or_a_share(self) -> None:
        with redmutex.testing.broker(slots={"a&b *": 2}) as locks:
            locks.hold("a&b 1")
            locks.hold("db", shared=True)
            self.assertEqual(redmutex.acquire("a&b 1", wait=0).slot, 2)
            self.assertFalse(redmutex.lock("db").acquire(False))
            self.assertTrue(redmutex.lock("db", shared=True).acquire(False))

    def test_loss_shows_at_once(self) -> None:
        async def main() -> None:
            lock = await redmutex.aio.acquire("a")
            locks.lose("a", "broken")
            await lock.check()

        with redmutex.testing.broker() as locks:
            self.assertRaises(redmutex.UnlockFail, locks.lose, "a")
            called = threading.Event()
            lock = redmutex.acquire("a", on_lost=lambda _: called.set())
            self.assertRaises(redmutex.Invalid, locks.lose, "a", "stolen")
            locks.lose("a")
            self.assertRaisesRegex(redmutex.LockLost, "replaced", lock.check)
            self.assertTrue(called.wait(WAIT_S))
            self.assertRaisesRegex(redmutex.LockLost, "broken", asyncio.run, main())

    def test_outage_fails_calls_but_not_holders_or_patient_waiters(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool, redmutex.testing.broker() as locks:
            with redmutex.lock("a") as lock:
                locks.set_available(False)
                self.assertRaises(redmutex.Unavailable, nightly_job)
                self.assertTrue(lock.held)
            waiter = pool.submit(redmutex.acquire, "a")
            until(lambda: redmutex.info("a").waiters)
            locks.set_available(True)
            self.assertTrue(waiter.result(WAIT_S).held)

    def test_end_of_the_test_ends_its_locks_and_waiters(self) -> None:
        with concurrent.futures.ThreadPoolExecutor() as pool, redmutex.testing.broker():
            outer = redmutex.acquire("a")
            with redmutex.testing.broker():
                lock = redmutex.acquire("a", wait=0)
                waiters = [pool.submit(redmutex.acquire, "a"), pool.submit(asyncio.run, redmutex.aio.acquire("a"))]
                until(lambda: redmutex.info("a").waiters == 2)
            for waiter in waiters:
                self.assertIsInstance(waiter.exception(WAIT_S), redmutex.Closed)
            self.assertFalse(lock.held or lock.lost)
            self.assertTrue(outer.held and redmutex.exists("a"))


if __name__ == "__main__":
    unittest.main(verbosity=2)
