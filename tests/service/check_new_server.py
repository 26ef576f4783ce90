# SPDX-License-Identifier: MIT
"""A Redis on another machine that has only just started may have replaced one with locks."""

from __future__ import annotations

import unittest

import machines
import own_machine  # noqa: F401
import world
from connection import Connection
from sentinel_case import IS_APART


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
@unittest.skipUnless(IS_APART, "this needs network namespaces with veth devices")
class NewServer(unittest.TestCase):
    def setUp(self) -> None:
        network = machines.Network(is_apart=True)
        self.addCleanup(network.end)
        self.addCleanup(world.clean_up)
        self.machine = network.new_machine()
        self.redis = world.Redis("--port", "6379", "--protected-mode", "no", before=self.machine.before)

    def new_host(self) -> Connection:
        daemon = world.Daemon(f"[mutex *]\nurl = redis://{self.machine.address}\nkey = {{name}}\n")
        connection = Connection(daemon.path)
        self.addCleanup(connection.close)
        return connection

    def test_first_lock_waits_and_no_restart_is_claimed(self) -> None:
        host = self.new_host()
        host.say("@a ACQUIRE a")
        warning = host.hear().replace("%20", " ")
        self.assertRegex(warning, "^EVENT WARNING .*Redis has just started")
        self.assertNotIn("restart", warning)
        self.assertRegex(host.hear(), "^@a OK")

    def test_older_server_delays_no_new_daemon(self) -> None:
        self.redis.until_settled()
        self.assertRegex(self.new_host().ask("@a ACQUIRE a"), "^@a OK")

    def test_holder_hears_first_if_the_machine_is_replaced_in_silence(self) -> None:
        self.redis.until_settled()
        holder = self.new_host()
        holder.ok("ACQUIRE a renew=yes")
        world.until("the armed counter", lambda: self.redis.ask("GET", "{a}:fence").startswith(b"00"))
        self.machine.unplug()
        self.redis.kill()
        self.machine.plug_in()
        self.redis.before = self.machine.before
        self.redis.start()
        self.new_host().ok("ACQUIRE a")
        holder.say("@p PING")
        self.assertRegex(holder.hear(), "^EVENT CAUSE a")
        self.assertRegex(holder.hear(), "^EVENT LOST a")
