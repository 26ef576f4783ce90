# SPDX-License-Identifier: MIT
"""A host tries for one of two slots, while a server of its quorum is down."""

import contextlib
import os
import socket
import unittest

import world
from connection import Connection
from shared_clock import SharedClock

N_ROUNDS = 20  # the daemon chooses a free slot at random


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class ServerDown(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        failing, *self.servers = (world.Redis() for _ in range(3))
        urls = " ".join(server.url for server in (failing, *self.servers))
        self.clock = SharedClock(failing.directory)
        daemon = world.Daemon(
            f"[mutex *]\nurl = {urls}\nkey = {{name}}\nslots = 2\npool_size = 1\n",
            before=["env", *map("=".join, self.clock.variables.items())],
        )
        self.client = Connection(daemon.path, skips_events=True)
        self.addCleanup(self.client.close)
        self.take_down(failing)
        self.client.ok("ACQUIRE first")

    def take_down(self, server: world.Redis) -> None:
        """Return when the daemon has failed to reconnect, and so knows of the outage."""
        server.kill()
        os.unlink(server.path)
        with socket.create_server(server.path, family=socket.AF_UNIX) as listener:
            listener.settimeout(world.WAIT_S)
            for _ in range(4):
                listener.accept()[0].close()

    def try_beside_a_rival(self, name: str) -> str:
        """The rival takes the first slot just after the daemon has seen that both are free."""
        with contextlib.ExitStack() as stack:
            rivals = [stack.enter_context(Connection(server.path)) for server in self.servers]
            for server, rival in zip(self.servers, rivals):
                rival.ask("PING")
                server.ask("PING")  # until Redis polls again, it would serve the rival ahead of the daemon
            with world.paused(*(server.process.pid for server in self.servers)):
                self.client.say(f"@try ACQUIRE {name}")
                self.client.ask("@sent PING")
                for rival in rivals:
                    rival.say(f"SET {name} rival NX PX 600000")
            return self.client.reply()

    def test_try_gets_the_other_slot_without_waiting_for_the_server(self) -> None:
        self.clock.stop()  # so the daemon does not try to reconnect
        for number in range(N_ROUNDS):
            self.assertRegex(self.try_beside_a_rival(f"job-{number}"), r"^@try OK .* slot=2\b")

    def test_try_is_refused_if_both_slots_are_held(self) -> None:
        self.client.ok("ACQUIRE first")
        self.assertRegex(self.client.ask("ACQUIRE first"), "^ERR already_locked")

    def test_try_fails_if_a_second_server_is_down(self) -> None:
        self.take_down(self.servers[0])
        self.assertRegex(self.client.ask("ACQUIRE job"), "^ERR unavailable")
