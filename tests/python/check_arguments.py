# SPDX-License-Identifier: MIT
"""Arguments that are wrong or rarely used."""

import asyncio
import contextlib
import errno
import functools
import os
import pickle
import subprocess
import unittest
import unittest.mock

import world

import redmutex
import redmutex.aio
import redmutex.testing
from redmutex._transport.sockets import pidfd_open


class InMemory(unittest.TestCase):
    def setUp(self) -> None:
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        self.locks = stack.enter_context(redmutex.testing.broker(slots={"gpu": 2}))

    def test_mistakes_are_named(self) -> None:
        for message, call in {
            "socket and url": lambda: redmutex.Client("/nonexistent", url="memory://"),
            "timeout and blocking_timeout": lambda: redmutex.lock("a").acquire(timeout=1, blocking_timeout=1),
            "requires redmutex.aio": lambda: redmutex.lock("a", cancel=True),
            "invalid lock token": lambda: redmutex.release("a", "x\nQUIT"),
        }.items():
            self.assertRaisesRegex(redmutex.Invalid, message, call)

    def test_other_host_cannot_share_a_lock_with_slots(self) -> None:
        self.assertRaises(redmutex.Unsupported, self.locks.hold, "gpu", shared=True)

    def test_other_hosts_lock_can_be_broken(self) -> None:
        with self.locks.hold("a"):
            redmutex.break_("a")
            self.assertFalse(redmutex.exists("a"))

    def test_listener_must_be_a_plain_function(self) -> None:
        for listener in (None, asyncio.sleep, functools.partial(asyncio.sleep, 0)):
            self.assertRaisesRegex(TypeError, "not async", redmutex.add_listener, listener)

    def test_listener_is_added_only_once(self) -> None:
        events: list[redmutex.Event] = []
        self.addCleanup(redmutex.remove_listener, redmutex.add_listener(events.append))
        redmutex.add_listener(events.append)
        redmutex.acquire("a").release()
        self.assertEqual([event.type for event in events], ["acquired", "released"])

    def test_interrupted_listener_leaves_no_lock(self) -> None:
        listener = unittest.mock.Mock(side_effect=[KeyboardInterrupt, None])
        self.addCleanup(redmutex.remove_listener, redmutex.add_listener(listener))
        self.assertRaises(KeyboardInterrupt, redmutex.acquire, "a", hold=600)
        self.assertFalse(redmutex.exists("a"))

    def test_lock_object_can_be_reacquired_only_while_it_is_held(self) -> None:
        async def main() -> None:
            lock = await redmutex.aio.acquire("b", ttl=600)
            self.assertTrue(await lock.reacquire() and await lock.owned())
            self.locks.lose("b")
            await lock.reacquire()

        with redmutex.lock("a", ttl=600) as lock:
            self.assertTrue(lock.reacquire())
        self.assertRaises(redmutex.UnlockFail, lock.reacquire)
        self.assertRaises(redmutex.LockLost, asyncio.run, main())

    def test_lost_lock_shows_the_reason(self) -> None:
        lock = redmutex.acquire("a")
        self.locks.lose("a", "broken")
        self.assertIn("lost (broken)", repr(lock))
        self.assertRaises(redmutex.LockLost, lock.release)

    def test_block_with_cancel_ends_once_after_two_losses(self) -> None:
        async def main() -> None:
            with self.assertRaises(redmutex.LockLost):
                async with redmutex.aio.lock_all("a", "b", cancel=True):
                    self.locks.lose("a")
                    self.locks.lose("b")
                    await asyncio.sleep(world.WAIT_S)
            await asyncio.sleep(0)  # a second cancellation would arrive here

        asyncio.run(main())


class Clients(unittest.TestCase):
    def test_url_is_hidden(self) -> None:
        self.assertNotIn("secret", repr(vars(redmutex.Client(url="memory://:secret@cache"))))

    def test_url_can_turn_fences_off(self) -> None:
        with redmutex.Client(url="memory://?fence=no") as client, client.lock("a") as lock:
            self.assertIsNone(lock.fence)

    def test_pickle_keeps_the_settings(self) -> None:
        for client in (redmutex.Client("/nonexistent", timeout=7), redmutex.aio.Client(url="memory://", timeout=7)):
            copy = pickle.loads(pickle.dumps(client))
            self.assertEqual((type(copy), type(copy.socket)), (type(client), type(client.socket)))
            self.assertEqual((copy.socket, copy.timeout), (client.socket, 7))

    def test_socket_that_cannot_be_used_is_explained(self) -> None:
        for number, kind, message in (
            (errno.EACCES, redmutex.Denied, "hint: .*the socket's group"),
            (errno.EPERM, redmutex.Denied, "hint: a sandbox"),
            (errno.EAFNOSUPPORT, redmutex.ConnectFailed, "hint: a sandbox"),
            (errno.ENOTDIR, redmutex.ConnectFailed, "/nonexistent: Not a directory$"),
        ):
            with unittest.mock.patch("socket.socket.connect", side_effect=OSError(number, os.strerror(number))):
                self.assertRaisesRegex(kind, message, redmutex.Client("/nonexistent").connect)

    def test_lock_ends_with_the_process_of_a_pidfd(self) -> None:
        with world.Daemon("[mutex a]\nurl = local:\n") as daemon, redmutex.Client(daemon.path) as client:
            with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as owner, redmutex.Client(daemon.path) as other:
                pidfd = pidfd_open(owner.pid)
                self.addCleanup(os.close, pidfd)
                other.acquire("a", owner_pidfd=pidfd)
                other.close()
                self.assertTrue(client.exists("a"))
            self.assertTrue(client.wait("a", world.WAIT_S))

    def test_task_can_use_the_token_of_a_detached_lock(self) -> None:
        async def main() -> None:
            async with redmutex.aio.Client(daemon.path) as client:
                await client.connect()
                self.assertGreater(await client.extend("a", token, 600), 500)
                self.assertEqual(await client.queue("a"), [])
                await client.release("a", token)
                self.assertFalse(await client.exists("a"))

        with world.Daemon("[mutex a]\nurl = local:\n") as daemon:
            with redmutex.Client(daemon.path) as first:
                token = first.acquire("a", owner="none", ttl=300).token
            asyncio.run(main())
