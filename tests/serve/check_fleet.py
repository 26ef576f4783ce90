# SPDX-License-Identifier: MIT
"""Hosts in network namespaces that are far from their store, or die."""

import os
import re
import select
import signal
import unittest

import network
import world
from check_host_queue import Client
from timeouts import default_timeouts


class Fleet(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)

    def host(self, link: network.Link, url: str, settings: str = "") -> world.Daemon:
        return world.Daemon(f"[mutex job]\nurl = {url}\nkey = job\n{settings}\n", before=link.before)

    def client(self, host: world.Process) -> Client:
        client = Client(host.path)
        self.addCleanup(client.close)
        return client


class Distance(Fleet):
    @default_timeouts
    def test_a_host_400_ms_away_works_with_default_timeouts(self) -> None:
        urls = [network.start_store(kind).url for kind in network.STORES]
        [link] = network.Network([400]).links
        clients = [self.client(self.host(link, url)) for url in urls]
        for client in clients:
            client.say("ACQUIRE job wait=30000")
        for client in clients:
            client.granted()

    @default_timeouts
    def test_lease_too_short_for_a_distant_quorum_blocks_nobody_else(self) -> None:
        url = network.start_store("quorum").url
        host = self.host(network.Network([60]).links[0], url)
        hasty = self.client(host)
        patient = self.client(host)
        patient.acquire()
        hasty.say("@short ACQUIRE job wait=500 ttl=30")
        hasty.ask("@queued PING")
        patient.ask(f"RELEASE job {patient.lock}")  # may fail together with the handoff
        patient.acquire()
        patient.release()
        hasty.hear()
        hasty.say("@short ACQUIRE job wait=500 ttl=30")  # now without a handoff
        hasty.ask("@queued PING")
        patient.acquire()

    def test_the_turn_of_a_distant_host_is_longer(self) -> None:
        store = network.start_store("one")
        near, far = (self.host(link, store.url) for link in network.Network([0, 200]).links)
        holder = self.client(near)
        monitor = self.client(store.servers[0])
        holder.acquire()
        self.client(far).say("ACQUIRE job wait=30000")
        world.until("the host in the queue", lambda: store.servers[0].ask("EXISTS", "{job}:host-queue"))
        monitor.ask("MONITOR")
        holder.release()
        while not (turn := re.search(r'"SET" "job" "~turn\.\w+" "PX" "(\d+)"', monitor.hear())):
            pass
        self.assertIn(int(turn[1]), range(500, 1001))


class Quorum(Fleet):
    def setUp(self) -> None:
        super().setUp()
        self.store = network.start_store("quorum")
        self.section = f"[mutex job]\nurl = {self.store.url}\nkey = job\n"
        self.clients = [self.client(world.Daemon(self.section)) for _ in range(4)]

    def queued(self, server: network.Server) -> list[bytes]:
        return [host for host in server.ask("ZRANGE", "{job}:host-queue", 0, -1) or [] if host != b"*"]

    def line_up(self) -> network.Server:
        """The first client gets the lock, and the others wait. Return: the server with their queue"""
        self.clients[0].acquire()
        for n, client in enumerate(self.clients[1:], 1):
            client.say("ACQUIRE job wait=600000")
            found = world.until("the queue", lambda: [s for s in self.store.servers if len(self.queued(s)) == n])
        return found[0]

    def serve_all(self) -> None:
        holder, *waiters = self.clients
        while waiters:
            holder.release()
            holder = select.select(waiters, [], [], world.WAIT_S)[0][0]
            holder.granted()
            waiters.remove(holder)
        holder.release()

    def test_one_server_gives_turns_in_a_key_of_its_own(self) -> None:
        advisor = self.line_up()
        monitor = self.client(advisor)
        monitor.ask("MONITOR")
        self.serve_all()
        while '"~turn.' not in (line := monitor.hear()):
            pass
        self.assertIn('"SET" "{job}:host-queue:turn" "~turn.', line)

    def test_another_server_takes_over_the_queue(self) -> None:
        advisor = self.line_up()
        advisor.kill()
        self.serve_all()
        self.assertIsNot(self.line_up(), advisor)

    @default_timeouts
    def test_locking_continues_while_the_server_with_the_queue_hangs(self) -> None:
        self.line_up().signal(signal.SIGSTOP)
        self.serve_all()

    def test_locking_continues_without_permission_for_the_queue(self) -> None:
        for server in self.store.servers:
            server.ask("ACL", "SETUSER", "default", "-zadd", "-zrevrange")
        self.clients[0].acquire()
        for client in self.clients[1:]:
            client.say("ACQUIRE job wait=600000")
        world.until("the waiters", lambda: self.store.servers[0].ask("PUBSUB", "NUMSUB", "{job}:free")[1] == 3)
        self.serve_all()


class HostTimeout(Fleet):
    def key_ttl_s(self, options: str, settings: str = "host_timeout_seconds = 60") -> int:
        """The expiry of the key of a new lock, rounded to ten seconds."""
        store = network.start_store("one")
        client = self.client(world.Daemon(f"[mutex job]\nurl = {store.url}\nkey = job\n{settings}\n"))
        client.acquire(options)
        return round(store.servers[0].ask("PTTL", "job") / 1000, -1)

    def test_only_renewed_stoppable_locks_without_ttl_get_the_host_timeout(self) -> None:
        pid = f"owner=pid:{os.getpid()}"
        for options, ttl_s in (
            ("renew=yes", 60),
            ("renew=yes mode=shared", 60),
            (f"renew=yes {pid} stoppable=yes", 60),
            ("renew=yes hold=7200000", 7200),
            ("renew=yes ttl=300000", 300),
            ("renew=yes stoppable=no", 3600),
            ("renew=yes stoppable=no hold=600000", 3600),
            ("renew=yes stoppable=no hold=7200000", 7200),
            (f"renew=yes {pid}", 3600),
            ("renew=no", 3600),
            ("renew=no hold=7200000", 7200),
            ("renew=no mode=shared", 3600),
        ):
            with self.subTest(options):
                self.assertAlmostEqual(self.key_ttl_s(options), ttl_s, delta=10)

    def test_other_settings(self) -> None:
        for settings, options, ttl_s in (
            ("", "renew=yes", 3600),
            ("", "renew=yes hold=7200000", 7200),
            ("host_timeout_seconds = 600\nexpiration_in_seconds = 100", "renew=yes", 100),
            ("host_timeout_seconds = 60\nhold_seconds = 600", "renew=yes", 600),
            ("host_timeout_seconds = 60\nrenew = yes", "owner=none stoppable=yes", 3600),
            ("host_timeout_seconds = 60\nrenew = yes", "renew=no", 3600),
            ("host_timeout_seconds = 60\nrenew = yes", "ttl=30000", 30),
        ):
            with self.subTest(settings, options=options):
                self.assertAlmostEqual(self.key_ttl_s(options, settings), ttl_s, delta=10)

    @default_timeouts
    def test_isolated_host_loses_its_lock_before_another_gets_it(self) -> None:
        urls = [network.start_store(kind).url for kind in network.STORES]
        links = network.Network([0, 0]).links
        pairs = [[self.client(self.host(link, url, "host_timeout_seconds = 2")) for link in links] for url in urls]
        for holder, waiter in pairs:
            holder.acquire("renew=yes")
            waiter.say("ACQUIRE job wait=30000")
        links[0].cut()
        for holder, waiter in pairs:
            waiter.granted()
            # The holder's daemon may still be waiting for a processor, but it must report the loss before it replies.
            holder.say("PING")
            events = "\n".join(iter(holder.read_line, "OK"))
            self.assertRegex(events, r"EVENT LOST job \S+ unavailable")
