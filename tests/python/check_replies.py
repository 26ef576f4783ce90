# SPDX-License-Identifier: MIT
"""Replies that a real daemon sends only rarely. A scripted one sends them here."""

import asyncio
import os
import re
import socketserver
import tempfile
import threading
import time
import unittest

from world import WAIT_S

import redmutex
import redmutex.aio

TOKEN = "A" * 43 + "="
GRANT = f"@ OK {TOKEN} ttl=3600000"
DELAY_S = 0.1


class Handler(socketserver.StreamRequestHandler):
    """Replies with the server's next text for the verb, or else with OK. In a text, @ stands for the tag."""

    def handle(self) -> None:
        for line in self.rfile:
            tag, verb, *words = line.decode().split()
            self.server.requests.append(" ".join([verb, *words]))
            texts = self.server.script.get(verb)
            text = texts.pop(0) if texts else "@ OK"
            time.sleep(self.server.delay_s)
            self.wfile.write(f"{text.replace('@', tag)}\n".encode())


class Replies(unittest.TestCase):
    def connect(self, delay_s: float = 0, **script: list[str]) -> redmutex.Client:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.server = socketserver.UnixStreamServer(os.path.join(directory.name, "sock"), Handler)
        self.addCleanup(self.server.server_close)
        self.server.script = script
        self.server.delay_s = delay_s
        self.server.requests = []
        threading.Thread(target=self.server.handle_request, daemon=True).start()
        client = redmutex.Client(self.server.server_address, timeout=WAIT_S, reconnect=0)
        self.addCleanup(client.close)
        return client

    def test_grant_without_a_lease_is_an_error(self) -> None:
        client = self.connect(ACQUIRE=[f"@ OK {TOKEN}"])
        self.assertRaisesRegex(redmutex.Internal, "missing token or ttl", client.acquire, "a")

    def test_lease_counts_from_the_request_not_from_the_reply(self) -> None:
        client = self.connect(DELAY_S, ACQUIRE=[GRANT], EXTEND=["@ OK ttl=3600000", "@ OK ttl=600000"])
        with client.lock("a") as lock:
            self.assertLessEqual(lock.left, 3600 - DELAY_S)
            lock.extend()
            self.assertLessEqual(lock.left, 3600 - DELAY_S)
            lock.extend(600)
            self.assertLessEqual(lock.left, 600 - DELAY_S)

    def test_several_locks_share_one_timeout(self) -> None:
        client = self.connect(DELAY_S, ACQUIRE=[GRANT, GRANT.replace("A", "B", 1)])
        client.acquire_all("a", "b", wait=400).release()
        (wait_ms,) = re.findall(r"ACQUIRE b .*wait=(\d+)", "\n".join(self.server.requests))
        self.assertLessEqual(int(wait_ms), 1000 * (400 - DELAY_S))
        self.assertGreater(int(wait_ms), 1000 * (400 - WAIT_S))

    def test_empty_line_and_unreadable_notice_are_ignored(self) -> None:
        client = self.connect(ACQUIRE=[GRANT], EXISTS=[f"\nEVENT EXPIRING a {TOKEN} soon\n@ OK true"])
        with client.lock("a") as lock:
            self.assertTrue(client.exists("a"))
            self.assertGreater(lock.left, 3000)

    def test_warning_is_logged(self) -> None:
        client = self.connect(ACQUIRE=[f"EVENT WARNING a%20b slots%20differ\n{GRANT}"])
        with self.assertLogs("redmutex") as logs:
            client.acquire("a b").release()
        self.assertEqual(logs.output, ["WARNING:redmutex:lock 'a b': slots differ"])

    def test_denied_request_is_not_repeated(self) -> None:
        client = self.connect(ACQUIRE=["@ ERR denied not allowed", GRANT])
        self.assertRaises(redmutex.Denied, client.acquire, "a", owner="none")

    def test_refused_release_can_be_repeated(self) -> None:
        lock = self.connect(ACQUIRE=[GRANT], RELEASE=["@ ERR denied not now"]).acquire("a")
        self.assertRaises(redmutex.Denied, lock.release)
        self.assertTrue(lock.held)
        lock.release()
        self.assertFalse(lock.held)

    def test_extension_of_an_unknown_lock_is_a_loss(self) -> None:
        lock = self.connect(ACQUIRE=[GRANT], EXTEND=["@ ERR unlock_fail not held"]).acquire("a")
        self.assertRaises(redmutex.LockLost, lock.extend)

    def test_loss_that_comes_with_the_grant_cancels_the_block(self) -> None:
        async def main() -> None:
            async with redmutex.aio.Client(path) as client, client.lock("a", cancel=True):
                await asyncio.sleep(WAIT_S)
                self.fail("the block has continued")

        path = self.connect(ACQUIRE=[f"{GRANT}\nEVENT LOST a {TOKEN} broken"]).socket
        self.assertRaisesRegex(redmutex.LockLost, "broken", asyncio.run, main())

    def test_long_queue_is_read_in_batches(self) -> None:
        client = self.connect(QUEUE=[f"@ ITEM a place={place}\n@ OK waiters=2" for place in (1, 2)])
        self.assertEqual([waiter.place for waiter in client.queue("a")], [1, 2])
        self.assertEqual(self.server.requests[-1], "QUEUE a place=2")

    def test_busy_lock_is_described_as_far_as_it_is_known(self) -> None:
        for info, message in (
            ("ERR unavailable no store", "a: busy"),
            ("OK holder=none", "a: busy"),
            ("OK holder=here uid=45066 holders=3", "lock 'a' is held by uid 45066, shared by 3 holders"),
            ("OK holder=elsewhere silent=3720000", "but its host has not renewed it for 1h2m"),
        ):
            client = self.connect(ACQUIRE=["@ ERR already_locked busy"], INFO=[f"@ {info}"])
            self.assertRaisesRegex(redmutex.AlreadyLocked, f"{message}$", client.acquire, "a", wait=0)
