# SPDX-License-Identifier: MIT
"""The Python package in special situations: forks, the end of the program, gevent, a busy daemon."""

import asyncio
import copy
import datetime
import decimal
import inspect
import os
import pathlib
import socket
import subprocess
import sys
import threading
import time
import typing
import unittest
import unittest.mock

import world
from world import SRCDIR, WAIT_S

import redmutex
import redmutex.aio
import redmutex.testing
from redmutex._index import Index

PACKAGE = os.path.join(SRCDIR, "client", "python")
# Python calls hooks before a fork in reverse order, and hooks after it in the order of registration.
COUNTS_THREADS = """
import os, warnings
def count(when):
    print(when, len(os.listdir("/proc/self/task")), flush=True)
warnings.simplefilter("always")
os.register_at_fork(before=lambda: count("before"))
import redmutex
os.register_at_fork(after_in_parent=lambda: count("after"))
"""


class Environment(unittest.TestCase):
    def test_replaced_environ_is_followed(self) -> None:
        with redmutex.Client(url="memory://") as other, other.lock("a"):
            with unittest.mock.patch("os.environ", {"REDMUTEX_URL": "memory://"}), redmutex.Client() as client:
                self.assertTrue(client.exists("a"))
                del os.environ["REDMUTEX_URL"]
                os.environ["REDMUTEX_SOCKET"] = os.path.join(SRCDIR, "missing.sock")
                with self.assertRaisesRegex(redmutex.ConnectFailed, "missing.sock"):
                    client.exists("a")

    def test_lock_survives_a_switch_to_another_daemon(self) -> None:
        first, second = daemons = [world.Daemon("[mutex *]\nurl = local:\n") for _ in range(2)]
        for daemon in daemons:
            self.addCleanup(daemon.end)
        with unittest.mock.patch.dict(os.environ, REDMUTEX_SOCKET=first.path), redmutex.Client() as client:
            with client.lock("a"), redmutex.Client(first.path) as witness:
                os.environ["REDMUTEX_SOCKET"] = second.path
                self.assertFalse(client.exists("a"))
                self.assertTrue(witness.exists("a"))


class Errors(unittest.TestCase):
    def test_subclass_in_a_program_keeps_its_module_and_inherits_the_code(self) -> None:
        class Busy(redmutex.AlreadyLocked):
            pass

        self.assertEqual((Busy.__module__, Busy.code), (__name__, "already_locked"))


class InterruptedIndex(unittest.TestCase):
    """Another thread can add a member between the removal of the last one and that of its key."""

    def members_after_race(self, late: object) -> list[object]:
        class Interrupted(Index):
            def pop(self, key: str, default: object) -> object:
                if newcomers:
                    self.add(key, newcomers.pop())
                return super().pop(key, default)

        index, first, newcomers = Interrupted(), unittest.mock.Mock(gone=True), [late]
        index.add("a", first)
        index.discard("a", first)
        self.assertEqual("a" in index, index.count("a") > 0)
        return list(index.members("a"))

    def test_new_member_stays(self) -> None:
        late = unittest.mock.Mock(gone=False)
        self.assertEqual(self.members_after_race(late), [late])

    def test_member_that_has_already_left_does_not_return(self) -> None:
        self.assertEqual(self.members_after_race(unittest.mock.Mock(gone=True)), [])


class Surroundings(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.daemon = world.Daemon("[mutex *]\nurl = local:\n")
        os.environ["REDMUTEX_SOCKET"] = cls.daemon.path

    @classmethod
    def tearDownClass(cls):
        cls.daemon.end()

    def run_program(self, program, python=sys.executable):
        done = subprocess.run(
            [python, "-c", program],
            env=dict(os.environ, PYTHONPATH=PACKAGE),
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            timeout=WAIT_S,
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout.split("\n")[:-1]

    def test_slow_modules_are_imported_only_on_demand(self):
        self.run_program(
            """
import sys
before = set(sys.modules)
import redmutex
with redmutex.lock("a"):
    assert not {"asyncio", "dataclasses", "inspect", "logging"} & (set(sys.modules) - before)
import dataclasses, inspect
assert dataclasses.asdict(redmutex.info("a"))["name"] == "a" and dataclasses.is_dataclass(redmutex.Info)
assert "Info" in dir(redmutex) and inspect.signature(redmutex.lock).parameters["take"].default == 1
"""
        )

    def test_queries_and_warnings_import_nothing_under_uwsgi(self):
        program = """
import sys, types
sys.modules["uwsgi"] = types.ModuleType("uwsgi")
import redmutex
before = set(sys.modules)
redmutex.info("a"), redmutex.list(), redmutex.queue("a"), redmutex.lock("a")(print), redmutex._log.logger()
print(set(sys.modules) - before)
"""
        self.assertEqual(self.run_program(program), ["set()"])

    def test_test_broker_is_refused_while_a_real_lock_is_held(self):
        with redmutex.Client() as client:
            with client.lock("real"), self.assertRaisesRegex(redmutex.Invalid, "'real'"), redmutex.testing.broker():
                pass
            with redmutex.testing.broker():
                self.assertEqual(client.info("real").url, "memory://")
            self.assertEqual(client.info("real").url, "local:")

    def test_times_can_be_timedeltas(self):
        minute = datetime.timedelta(minutes=1)
        moment = datetime.timedelta(milliseconds=1)
        with redmutex.Client(timeout=minute, connect_timeout=minute, reconnect=minute) as client:
            with client.lock("times", wait=minute, ttl=10 * minute, hold=moment, keep=moment) as lock:
                self.assertTrue(300 < lock.left <= 600)
                self.assertTrue(600 < lock.extend(20 * minute) <= 1200)
                self.assertFalse(lock.lost.wait(moment) or client.lock("times").acquire(timeout=moment))
            self.assertTrue(client.wait("times", minute))

    def test_times_can_be_decimals(self):
        minute = decimal.Decimal(60)
        with redmutex.Client(timeout=minute) as client, client.lock("times", wait=minute, ttl=10 * minute) as lock:
            self.assertTrue(300 < lock.left <= 600 < lock.extend(20 * minute))

    def test_lock_can_be_copied_and_faked(self):
        class Fake(redmutex.Lock):
            def __init__(self, name):
                self.name = name
                self.token = "token"
                self.fence = 7

        self.assertEqual(Fake("a").token, "token")
        with redmutex.Client() as client, client.lock("copied") as lock:
            copy.copy(lock).release()
            self.assertFalse(lock.held or client.exists("copied"))

    def test_fork_finds_no_thread_of_the_package(self):
        """Python 3.12 and later warn if there are threads at a fork, even if a hook has just started them."""
        printed = self.run_program(
            COUNTS_THREADS
            + """
def fork():
    pid = os.fork()
    if pid == 0:
        with redmutex.lock("child"):
            os._exit(0)
    assert os.waitpid(pid, 0)[1] == 0
fork()
with redmutex.lock("a") as lock, redmutex.lock_all("b", "c") as locks:
    fork()
    fork()
    assert lock.held and locks.held and not lock.lost
    redmutex.Client().break_("a")
    assert lock.lost.wait(60) and lock.lost.reason == "broken"
    os._exit(0)
"""
        )
        self.assertEqual(printed, ["before 1", "after 1"] * 3)

    def test_loss_that_came_after_a_fork_shows_at_once(self):
        self.run_program(
            """
import os, redmutex
with redmutex.Client() as other:
    locks = [redmutex.acquire(name) for name in "abcd"]
    if os.fork() == 0:
        for lock in locks:
            other.break_(lock.name)
        other.exists("a")  # the daemon may answer a BREAK before it writes to the holder
        os._exit(0)
    os.wait()
    assert not locks[0].held
    assert locks[1].lost
for look in (lambda lock: lock.check(), lambda lock: lock.release()) * 2:
    try:
        look(locks.pop())
    except redmutex.LockLost:
        continue
    raise SystemExit("the loss was not reported")
"""
        )

    def test_callbacks_come_after_a_fork_too(self):
        # Their thread has to continue, although Python 3.12 warns of it.
        self.run_program(
            """
import os, threading, warnings, redmutex
warnings.simplefilter("ignore")
notified = threading.Event()
redmutex.acquire("a", on_lost=lambda _: notified.set())
if os.fork() == 0:
    redmutex.break_("a")
    os._exit(0)
assert notified.wait(60)
"""
        )

    def test_daemon_that_hangs_does_not_stop_a_fork(self):
        with world.Daemon("[mutex *]\nurl = local:\n") as daemon:
            program = f"""
import os, signal, warnings, redmutex
warnings.simplefilter("ignore")
with redmutex.Client({daemon.path!r}) as client:
    client.ping()
    os.kill({daemon.process.pid}, signal.SIGSTOP)
    if os.fork() == 0:
        os._exit(0)
    os.wait()
    os.kill({daemon.process.pid}, signal.SIGCONT)
    client.ping()
"""
            self.run_program(program)

    def test_first_use_at_the_end_of_the_program(self):
        """From Python 3.12.1 on, no thread can be started then."""
        printed = self.run_program(
            """
import atexit, redmutex
def last():
    with redmutex.lock("a") as lock:
        print(redmutex.exists("a"), lock.held, redmutex.lock("a").acquire(False))
atexit.register(last)
"""
        )
        self.assertEqual(printed, ["True True False"])

    def run_greenlets(self, library, patch):
        before = "import redmutex; redmutex.acquire('a').release()"
        program = """
import threading, time, redmutex
def work(number):
    with redmutex.lock("a", wait=60):
        served.append(number)
served = []
lost = threading.Event()
threads = [threading.Thread(target=work, args=[number]) for number in range(5)]
lock = redmutex.acquire("a", on_lost=lambda _: lost.set())
for number, thread in enumerate(threads):
    thread.start()
    while redmutex.info("a").waiters <= number:
        time.sleep(0.001)
redmutex.break_("a")
for thread in threads:
    thread.join()
print(served, lost.wait(60))
"""
        python = world.python_with(library)
        for setup in (patch, f"{before}\n{patch}", f"import os; os.environ['REDMUTEX_URL'] = 'memory://'\n{patch}"):
            self.assertEqual(self.run_program(setup + program, python), ["[0, 1, 2, 3, 4] True"], setup)

    def test_gevent_can_patch_before_the_import_or_after_the_first_lock(self):
        self.run_greenlets("gevent", "from gevent import monkey; monkey.patch_all()")

    def test_eventlet_can_patch_before_the_import_or_after_the_first_lock(self):
        quiet = "import warnings; warnings.simplefilter('ignore')"  # eventlet says that it is deprecated
        self.run_greenlets("eventlet", f"{quiet}; import eventlet; eventlet.monkey_patch()")

    def test_mocks_and_type_hints_see_the_real_methods(self):
        for module in (redmutex, redmutex.aio):
            for cls, method in ((module.Client, "exists"), (module.Guard, "release"), (module.Lock, "check")):
                mock = getattr(unittest.mock.Mock(spec=cls), method)
                self.assertEqual(isinstance(mock, unittest.mock.AsyncMock), module is redmutex.aio)
                for _, thing in [("", cls), *inspect.getmembers(cls, inspect.isfunction)]:
                    typing.get_type_hints(thing)
            self.assertIs(typing.get_type_hints(module.info)["return"], redmutex.Info)

    def test_socket_can_be_a_path(self):
        with redmutex.Client(pathlib.Path(self.daemon.path)) as client:
            self.assertFalse(client.exists("path"))

    def test_connection_waits_for_its_turn_at_a_crowded_socket(self):
        process = world.Process()
        self.addCleanup(process.end)
        waits = threading.Event()

        async def sleep(seconds):
            waits.set()
            time.sleep(seconds)

        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(process.path)
            listener.listen(0)
            crowd = []
            with self.assertRaises(BlockingIOError):
                while True:
                    crowd.append(socket.socket(socket.AF_UNIX))
                    crowd[-1].setblocking(False)
                    crowd[-1].connect(process.path)
            with self.assertRaisesRegex(redmutex.TimedOut, "too many"):
                redmutex.Client(process.path, connect_timeout=0.01).ping()

            def serve():
                waits.wait(WAIT_S)
                for _ in crowd:
                    peer, _ = listener.accept()
                    with peer, peer.makefile() as lines:
                        for line in lines:
                            peer.sendall(line.split()[0].encode() + b" OK\n")

            threading.Thread(target=serve, daemon=True).start()
            for one in crowd:
                one.close()
            with redmutex.Client(process.path, connect_timeout=WAIT_S) as client:
                client._pool.current().sleep = sleep
                client.ping()

    def test_scan_that_reports_progress_outlasts_the_timeout(self):
        process = world.Process()
        self.addCleanup(process.end)

        def serve():
            peer, _ = listener.accept()
            with peer, peer.makefile() as lines:
                for line in lines:
                    tag, verb, *_ = line.split()
                    for _ in range(25 if verb == "LIST" else 0):
                        peer.sendall(b"EVENT SCANNING\n")
                        time.sleep(0.1)
                    peer.sendall(f"{tag} OK 0\n".encode())

        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(process.path)
            listener.listen()
            threading.Thread(target=serve, daemon=True).start()
            with redmutex.Client(process.path, timeout=2) as client:
                self.assertEqual(client.list(all_hosts=True), [])

    def test_task_that_is_cancelled_as_it_gets_the_lock_is_cancelled(self):
        """The wait_for() of Python 3.10 and 3.11 drops such a cancellation."""

        async def main():
            async with redmutex.aio.Client() as client:
                await client.ping()
                session = client._pool.current().session
                feed = session.feed

                def feed_and_cancel():
                    feed()
                    if session.locks:
                        task.cancel()

                session.feed = feed_and_cancel
                task = asyncio.ensure_future(client.acquire("a", wait=WAIT_S))
                with self.assertRaises(asyncio.CancelledError):
                    await task
                session.feed = feed
                while await client.exists("a"):
                    await asyncio.sleep(0)

        asyncio.run(asyncio.wait_for(main(), WAIT_S))
