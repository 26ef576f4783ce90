# SPDX-License-Identifier: MIT
"""Connections that die in silence, as when a NAT forgets them. This takes 30 s, so only `.ci/run shipped` runs it."""

import re
import subprocess

import own_machine
from url_case import UrlCase, world


def change_rule(words: str) -> None:
    own_machine.require()
    subprocess.run(["ip", "rule", *words.split()], check=True)


class SilentDeath(UrlCase):
    def client_ports(self) -> set[str]:
        return set(re.findall(r" addr=127\.0\.0\.1:(\d+)", self.redis.ask("CLIENT", "LIST").decode()))

    def test_idle_connection_is_replaced_before_the_next_call(self) -> None:
        holder = self.holder(client="c")
        self.assertEqual(holder.ask("ping"), "ok")
        dead = self.client_ports()
        # The rule for local addresses normally comes before all others.
        change_rule("add priority 2 table local")
        change_rule("delete priority 0")
        for port in dead:
            change_rule(f"add priority 1 ipproto tcp dport {port} blackhole")

        world.until("the end of the dead connections", lambda: not self.client_ports() & dead)
        holder.lock("a", wait_ms=0)
