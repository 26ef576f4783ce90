# SPDX-License-Identifier: MIT
"""Finalizers, signal handlers and log handlers run at any point of the package's code. Nothing may hang."""

import asyncio
import concurrent.futures
import contextlib
import faulthandler
import gc
import itertools
import logging
import os
import random
import signal
import subprocess
import sys
import threading
import unittest
import unittest.mock
from typing import Any, Callable, Iterator

import world
from world import SRCDIR, WAIT_S, until

import redmutex
import redmutex.aio

PACKAGE = os.path.join(SRCDIR, "client", "python")
SECTIONS = "[defaults]\nurl = local:\n[mutex *]\n[mutex gpu]\nslots = 2\n"
HANG_S = 300
SEEDS = range(int(os.environ.get("REDMUTEX_SEEDS", "3")))
N_THREADS = 4
N_OPERATIONS = 60  # for each thread and seed


@contextlib.contextmanager
def at_each_step(function: Callable[[], object]) -> Iterator[None]:
    """Call the function at each call and return in this thread."""
    sys.setprofile(lambda *_: function())
    try:
        yield
    finally:
        sys.setprofile(None)


def interrupt(call: Callable[[], object], n_steps: int, handler: Callable[[], object]) -> bool:
    """Run the handler after n_steps steps of the call, or when the call ends. Return whether it was interrupted."""
    steps = itertools.count()
    with at_each_step(lambda: next(steps) == n_steps and handler()):
        call()
    if next(steps) > n_steps:
        return True
    handler()
    return False


class Base(unittest.TestCase):
    def setUp(self) -> None:
        faulthandler.dump_traceback_later(HANG_S, exit=True)
        self.addCleanup(faulthandler.cancel_dump_traceback_later)
        self.stack = contextlib.ExitStack()
        self.addCleanup(self.stack.close)
        self.daemon = self.stack.enter_context(world.Daemon(SECTIONS))
        self.pool = self.stack.enter_context(concurrent.futures.ThreadPoolExecutor(4))
        self.client = self.stack.enter_context(redmutex.Client(self.daemon.path, timeout=WAIT_S))


class Logging(Base):
    def test_lock_can_be_formatted_while_another_thread_is_interrupted(self) -> None:
        guard = self.client.lock("a")
        texts = set()
        with guard as lock:
            with at_each_step(lambda: texts.add(self.pool.submit(repr, [guard, lock, lock.lost]).result(WAIT_S))):
                self.client.ping()
            self.assertEqual(texts, {repr([guard, lock, lock.lost])})


class Finalizers(Base):
    def finalize_at_every_step(self, stream: Callable[[], Iterator[None]]) -> None:
        for n_steps in itertools.count():
            generator = stream()
            next(generator)
            was_interrupted = interrupt(lambda: self.client.acquire("b").release(), n_steps, generator.close)
            self.assertTrue(self.client.wait("a", WAIT_S))
            if not was_interrupted:
                break
        self.assertGreater(n_steps, 100)

    def test_block_ends(self) -> None:
        for client in (self.client, self.stack.enter_context(redmutex.Client(self.daemon.path))):
            self.finalize_at_every_step(client.lock("a")(lambda: (yield)))

    def test_cleanup_makes_requests(self) -> None:
        def stream() -> Iterator[None]:
            lock = self.client.lock("a")
            lock.acquire()
            try:
                yield
            finally:
                self.assertTrue(lock.locked() and lock.owned() and lock.reacquire())
                with self.client.lock("c"):
                    lock.release()

        self.finalize_at_every_step(stream)

    def test_interrupted_call_never_holds_up_another_connection(self) -> None:
        other = self.stack.enter_context(redmutex.Client(self.daemon.path))
        held = self.client._pool.current().process.locks
        key = self.daemon.path, "a"

        def share() -> None:
            other.acquire("a", shared=True).release()

        def interrupted() -> None:
            with at_each_step(lambda: self.pool.submit(share).result(WAIT_S)):
                with self.client.lock("a", shared=True) as lock:
                    self.assertEqual([state.token for state in held.members(key)], [lock.token])

        self.pool.submit(interrupted).result()  # the main thread would leave its reading to another one
        self.assertNotIn(key, held)

    def test_exit_waits_for_a_thread_that_has_not_run_yet(self) -> None:
        program = """
import _thread, os, time, redmutex
redmutex._threads.START_MAX = 60
start = _thread.start_new_thread
_thread.start_new_thread = lambda run, _: start(lambda: (time.sleep(0.3), os.write(1, b"ran"), run()), ())
redmutex.Client("memory://").acquire("a", ttl=60)
"""
        printed = subprocess.check_output([sys.executable, "-Bc", program], env={"PYTHONPATH": PACKAGE})
        self.assertEqual(printed, b"ran")

    def test_release_after_python_has_stopped_the_other_threads(self) -> None:
        program = """
import os, threading, redmutex
class Job:
    def __del__(self):
        self.lock.release()
        os.write(1, b"released")
job = Job()
job.lock = redmutex.acquire("a", on_lost=id)
connection = redmutex.client()._pool.current()
while not connection.leader:
    pass
"""
        holds_mutex = "thread = threading.Thread(target=connection.mutex.acquire); thread.start(); thread.join()"
        env = dict(os.environ, PYTHONPATH=PACKAGE, REDMUTEX_SOCKET=self.daemon.path)
        for end in ("", f"import atexit; atexit._run_exitfuncs(); {holds_mutex}"):
            output = subprocess.check_output([sys.executable, "-c", program + end], env=env, timeout=WAIT_S)
            self.assertEqual(output, b"released")

    def test_finalizer_at_exit_keeps_its_lock_but_gets_no_other(self) -> None:
        program = """
import os, redmutex
class Job:
    def __del__(self):
        results = [self.guard.owned(), self.guard.check() > 0]
        for call in (self.guard.acquire, lambda: redmutex.acquire("b"), lambda: redmutex.wait("a")):
            try:
                call()
            except redmutex.Error as error:
                results.append(error.code)
        self.guard.release()
        os.write(1, repr([*results, self.guard.locked()]).encode())
job = Job()
job.guard = redmutex.lock("a")
job.guard.acquire()
"""
        for variables in ({"REDMUTEX_SOCKET": self.daemon.path}, {"REDMUTEX_URL": "memory://"}):
            env = dict(os.environ, PYTHONPATH=PACKAGE, **variables)
            output = subprocess.check_output([sys.executable, "-c", program], env=env, text=True, timeout=WAIT_S)
            self.assertEqual(output, repr([True, True, *["closed"] * 3, False]))

    def test_client_is_closed(self) -> None:
        self.client.acquire("a")
        with self.client._pool.current().mutex:
            self.client.acquire("b")
            self.client.close()
        with redmutex.Client(self.daemon.path) as other:
            self.assertTrue(other.wait("a", WAIT_S) and other.wait("b", WAIT_S))

    def test_wait_that_cannot_end_is_refused(self) -> None:
        with self.client.lock("a") as lock, self.client._pool.current().mutex:
            self.assertRaises(redmutex.Deadlock, lock.lost.wait)

    def test_coroutine_is_closed_in_another_thread(self) -> None:
        async def hold(lock: redmutex.aio.Lock) -> None:
            async with lock:
                await asyncio.sleep(0)

        async def main() -> None:
            client = redmutex.aio.Client(self.daemon.path)
            coroutine = hold(await client.acquire("a"))
            coroutine.send(None)
            await asyncio.to_thread(coroutine.close)
            self.assertTrue(await client.wait("a", WAIT_S))

        asyncio.run(main())


class SignalHandlers(Base):
    def lock_in_thread(self) -> None:
        self.pool.submit(lambda: self.client.acquire("b").release()).result(WAIT_S)

    def interrupt_wait(self, guard: redmutex.Guard[Any], name: str, handler: Callable[[], object]) -> None:
        """Run the handler while the guard waits. The name is busy until the handler has returned, or waits too."""

        def on_signal(*_: object) -> None:
            try:
                handler()
            finally:
                handled.set()

        def hold() -> None:
            with other.lock(name, take="all"):
                until("the wait", lambda: other.info(name).waiters == 1)
                signal.pthread_kill(main, signal.SIGUSR1)
                until("the handler", lambda: handled.is_set() or other.info(name).waiters == 2)

        main = threading.get_ident()
        handled = threading.Event()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, on_signal))
        with redmutex.Client(self.daemon.path) as other:
            holder = self.pool.submit(hold)
            until("the holder", lambda: self.client.exists(name))
            with guard:
                holder.result()
        self.assertFalse(self.client.exists(name))

    def test_handler_cannot_wait_behind_its_own_thread(self) -> None:
        guard = self.client.lock("a")
        second_client = self.stack.enter_context(redmutex.Client(self.daemon.path))
        for outer, busy, inner in (
            (guard, "a", guard.__enter__),
            (guard, "a", lambda: guard.acquire(timeout=-1)),
            (guard, "a", lambda: second_client.acquire("a", shared=True)),
            (guard, "a", lambda: asyncio.run(redmutex.aio.Client(self.daemon.path).acquire("a"))),
            (guard, "a", lambda: self.client.wait("a")),
            (self.client.lock_all("a", "b"), "b", guard.acquire),
            (self.client.lock("gpu", take=2), "gpu", self.client.lock("gpu").acquire),
        ):
            self.interrupt_wait(outer, busy, lambda: self.assertRaises(redmutex.Deadlock, inner))

    def test_handler_gets_a_lock_that_its_thread_leaves_room_for(self) -> None:
        shared = self.client.lock("a", shared=True)
        slot = self.client.lock("gpu")
        for outer, busy, inner in (
            (shared, "a", shared),
            (slot, "gpu", slot),
            (self.client.lock_all("a", "b"), "a", self.client.lock("b")),
        ):
            self.interrupt_wait(outer, busy, lambda: inner.acquire().release())

    def test_thread_proceeds_wherever_the_main_thread_stops_outside_the_mutex(self) -> None:
        self.lock_in_thread()
        mutex = self.client._pool.current().mutex
        for n_steps in itertools.count():
            if not interrupt(self.client.ping, n_steps, lambda: mutex._is_owned() or self.lock_in_thread()):
                break
        self.assertGreater(n_steps, 50)

    def test_handler_waits_for_a_busy_thread_during_a_long_wait(self) -> None:
        def handler(*_: object) -> None:
            self.lock_in_thread()
            handled.append(True)

        def work() -> None:
            try:
                until("the wait", lambda: sys._current_frames()[main].f_back.f_code.co_name == "sleep")
                for n in range(100):
                    sender = self.pool.submit(signal.pthread_kill, main, signal.SIGUSR1)
                    until("the handler", lambda: self.client.ping() or (sender.done() and len(handled) > n))
            finally:
                self.client.break_("a")

        main = threading.get_ident()
        self.addCleanup(signal.signal, signal.SIGUSR1, signal.signal(signal.SIGUSR1, handler))
        for wait in (lambda: lock.lost.wait(), lambda: self.client.wait("a")):
            handled: list[bool] = []
            lock = self.client.acquire("a", on_lost=id)
            worker = self.pool.submit(work)
            self.assertTrue(wait())
            worker.result()


class EventLoops(Base):
    def test_release_is_sent_before_another_task_blocks_the_loop(self) -> None:
        async def main() -> None:
            client = redmutex.aio.Client(self.daemon.path)
            lock = await client.acquire("a")
            answered = asyncio.create_task(client.ping())
            await asyncio.sleep(0)
            until("the reply", client._pool.current().transport.may_have_input)
            asyncio.get_running_loop().call_soon(lambda: was_freed.append(self.client.wait("a", WAIT_S)))
            await lock.release()
            await answered

        was_freed: list[bool] = []
        asyncio.run(main())
        self.assertEqual(was_freed, [True])


class Stress(Base):
    """A seed chooses each thread's operations and collections. The system still chooses how the threads interleave."""

    def setUp(self) -> None:
        super().setUp()
        self.losses: list[str] = []
        self.logged: list[str] = []
        self.unraisable = self.stack.enter_context(unittest.mock.patch("sys.unraisablehook"))
        self.log = logging.getLogger("redmutex")
        self.handler = logging.Handler()
        self.log.addHandler(self.handler)
        self.addCleanup(self.log.removeHandler, self.handler)
        gc.freeze()  # for fast collections
        self.addCleanup(gc.unfreeze)

    def stream(self, client: redmutex.Client, name: str, cleanup: Callable[[redmutex.Lock], object]) -> Iterator[None]:
        with client.lock(name) as lock:
            try:
                yield
            finally:
                cleanup(lock)

    def operate(self, chance: random.Random, name: str) -> None:
        client = chance.choice(self.clients)
        garbage: list[object] = []
        garbage.append(garbage)
        operation = chance.choice(["abandon", "abandon", "contend", "lose"])
        if operation == "abandon":
            generator = self.stream(client, name, chance.choice(self.cleanups))
            next(generator)
            garbage.append(generator)
        elif operation == "contend":
            with client.lock("contended", on_lost=chance.choice([None, id])) as lock:
                self.holder = name
                self.log.error("%s", lock)
                lock.extend()
                self.assertEqual(self.holder, name)
        else:
            garbage.append(client.acquire(name))
            self.losses.append(name)
            client.break_(name)

    def work(self, seed: str) -> None:
        operations = random.Random(seed)
        collections = random.Random(f"collections {seed}")
        with at_each_step(lambda: collections.random() < 0.005 and gc.collect()):
            for n in range(N_OPERATIONS):
                self.operate(operations, f"{seed}-{n}")

    def run_seeds(self, handler_uses_client: bool) -> None:
        def emit(record: logging.LogRecord) -> None:
            message = record.getMessage()
            if record.levelno == logging.WARNING:
                self.logged.append(message.partition(" (")[0])
            if handler_uses_client:
                self.clients[0].ping()

        def is_settled() -> bool:
            gc.collect()
            is_locked = [info.locked for client in self.clients for info in client.list()]
            return not any(is_locked) and len(self.logged) >= len(self.losses)

        self.handler.emit = emit
        self.cleanups = [redmutex.Lock.owned, redmutex.Lock.extend]
        if not handler_uses_client:  # otherwise the program itself would take two locks in opposite orders
            self.cleanups.append(lambda lock: self.log.error("%s", lock))
        for seed, address in itertools.product(SEEDS, [self.daemon.path, "memory://"]):
            with self.subTest(seed=seed, address=address), redmutex.Client(address) as a, redmutex.Client(address) as b:
                self.clients = [a, b]
                others = [self.pool.submit(self.work, f"{seed}-{n}") for n in range(1, N_THREADS)]
                self.work(f"{seed}-0")
                for other in others:
                    other.result()
                until("the releases and the messages", is_settled)
                self.assertCountEqual(self.logged, [f"lock {name!r} was lost: broken" for name in self.losses])
                self.unraisable.assert_not_called()

    def test_finalizers_that_log(self) -> None:
        self.run_seeds(handler_uses_client=False)

    def test_log_handler_that_uses_the_client(self) -> None:
        self.run_seeds(handler_uses_client=True)
