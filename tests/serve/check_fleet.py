#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Hosts in network namespaces that are far from their store, or die."""

import os
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
import network
import world
from check_host_queue import Client


class Fleet(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)

    def host(self, link: network.Link, url: str, settings: str = "") -> world.Daemon:
        return world.Daemon(f"[mutex job]\nurl = {url}\nkey = job\n{settings}\n", before=link.before)

    def client(self, host: world.Daemon) -> Client:
        client = Client(host.path)
        self.addCleanup(client.close)
        return client


class Distance(Fleet):
    def test_a_host_400_ms_away_works_with_default_timeouts(self) -> None:
        urls = [network.start_store(kind).url for kind in network.STORES]
        [link] = network.Network([400]).links
        clients = [self.client(self.host(link, url)) for url in urls]
        for client in clients:
            client.say("ACQUIRE job wait=30000")
        for client in clients:
            client.granted()


if __name__ == "__main__":
    network.enter()
    unittest.main()
