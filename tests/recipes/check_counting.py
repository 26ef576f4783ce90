# SPDX-License-Identifier: MIT
"""Clients with owner=pid count in one file, and neither lose an update nor leave a lock.

The client is the PHP example, or the command in COUNTING_CLIENT. doc/own-client.md says what that has to do.
"""

import os
import select
import shlex
import shutil
import signal
import unittest
from pathlib import Path

import world
from holders import Holder

from relay import SHUTTING_DOWN, Relay
from restart_case import RestartCase, ask

OWN_CLIENT = shlex.split(os.environ.get("COUNTING_CLIENT", ""))
CLIENT = OWN_CLIENT or ["php", f"{world.SRCDIR}/tests/recipes/count.php"]


@unittest.skipUnless(OWN_CLIENT or shutil.which("php"), "php is not installed")
class Counting(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.file = Path(self.redis.directory, "counter")
        self.file.write_text("0")
        self.clients: list[Holder] = []

    def start_client(self, path: str) -> Holder:
        self.clients.append(self.start_program(*CLIENT, str(self.file), REDMUTEX_SOCKET=path))
        return self.clients[-1]

    def assert_clients_run(self) -> None:
        for client in self.clients:
            self.assertIsNone(client.process.poll(), f"a client has exited: {client.errors()}")

    def count(self) -> int:
        self.assert_clients_run()
        return int(self.file.read_text() or 0)  # it is empty while a client writes

    def assert_result(self, count: int) -> None:
        self.assertRegex(ask(self.other, "ACQUIRE counter wait=30000"), "^OK", "a lock is left")
        self.assertEqual(self.count(), count)

    def test_restarts_stops_and_crashes_on_two_hosts(self) -> None:
        n_rounds, n_clients, n_each = 20, 5, 10
        daemons, ends = (self.host, self.other), (signal.SIGUSR1, signal.SIGTERM, signal.SIGKILL)
        for number in range(n_clients):
            self.start_client(daemons[number % 2].path)
        for number in range(n_rounds):
            before = self.count()
            for client in self.clients:
                client.send(str(n_each))
            world.until("the first updates", lambda: self.count() >= before + n_each)
            daemon = daemons[number % 2]
            daemon.signal(ends[number % 3])
            daemon.wait()
            daemon.start()
            for client in self.clients:
                client.expect("done")
        self.assert_result(n_rounds * n_clients * n_each)

    def test_each_request_is_refused_and_then_loses_its_reply(self) -> None:
        """Real faults hit these moments only now and then."""
        relay = Relay(self.host)
        self.addCleanup(relay.close)
        client = self.start_client(relay.path)

        def has_request() -> bool:
            readable, _, _ = select.select([relay.listener, client.process.stdout], [], [], world.WAIT_S)
            return relay.listener in readable

        def forward_repeat(after: str) -> str:
            self.assertTrue(has_request(), f"no repeat after {after}: {client.errors()}")
            request = relay.receive()
            if request.startswith("ACQUIRE") and ask(self.host, "EXISTS counter") == "OK true":
                self.assertRegex(request, " since=[1-9]", "this request would wait for its own lock")
            return relay.forward(request)

        client.send("2")
        while has_request():
            relay.receive()
            relay.answer(SHUTTING_DOWN)
            forward_repeat("ERR shutting_down")
            relay.answer("")
            reply = forward_repeat("a lost reply")
            relay.answer(reply[: len(reply) // 2])
            reply = forward_repeat("half a reply")
            relay.answer(f"EVENT UNKNOWN counter\n{reply}")
        client.expect("done")
        self.assert_result(2)
