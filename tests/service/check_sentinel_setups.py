# SPDX-License-Identifier: MIT
"""Locks stay safe and available with sentinels that lack a channel, and with replicas that change or have two names."""

from __future__ import annotations

import re
from pathlib import Path

import stores
import world
from sentinel_case import JOB, NOT_CONFIRMED, Relay, SentinelCase, empty, give_name, hosts_of_each_kind, restart, url_of


class WithoutChannels(SentinelCase):
    """The sentinels log in as a user without channels, so they never meet."""

    def setUp(self) -> None:
        super().setUp()
        for server in self.store.servers:
            self.assertEqual(server.ask("ACL", "SETUSER", "watcher", "on", ">pw", "resetchannels", "+@all"), b"OK")
        for sentinel in self.sentinels:
            sentinel.kill()
            sentinel.arguments = ("sentinel auth-user mymaster watcher", "sentinel auth-pass mymaster pw")
        for sentinel in self.sentinels:
            empty(sentinel, self.master)
        for sentinel in self.sentinels:
            world.until("the replica", lambda: self.store.about(sentinel)[b"num-slaves"] == b"1")

    def test_locks_work_through_restarts_and_a_dead_replica(self) -> None:
        hosts = [*hosts_of_each_kind(self.network, self.store.url), self.host(url_of(Relay(*self.sentinels)))]
        self.assert_grants_soon(*hosts)
        self.assertRegex(hosts[0].status(), "cannot replace the master hint: .*__sentinel__:hello")
        for sentinel in self.sentinels[1:]:
            sentinel.kill()
        world.until("the daemon to miss them", lambda: hosts[0].log_text().count("Connection refused") >= 2)
        hosts[0].ask(f"ACQUIRE {next(self.names)}")  # it may presume a replica now
        for sentinel in self.sentinels[1:]:
            restart(sentinel)
        self.assert_grants_soon(*hosts, self.host())
        self.replica.kill()
        self.assert_grants_soon(*hosts)

    def test_stalled_replica_counts_and_the_warning_ends_with_its_cause(self) -> None:
        host = self.host()
        self.next_lock(host)
        self.cut([self.master], [self.replica])
        self.assert_grants_nothing(host, wait_s=6)
        page = Path(world.SRCDIR, "doc/troubleshooting.md").read_text(encoding="utf-8")
        (rule,) = re.findall(r"`ACL SETUSER USER (\S*__sentinel__\S*)`", page)
        for server in self.store.servers:
            self.assertEqual(server.ask("ACL", "SETUSER", "watcher", rule), b"OK")
        world.until("the end of the warning", lambda: "__sentinel__:hello" not in host.status())


class EmptiedSentinels(SentinelCase):
    def test_three_of_seven_on_the_old_side_grant_nothing(self) -> None:
        self.sentinels += [stores.Sentinel(self.network.new_machine(), self.master) for _ in range(4)]
        near, machine = self.sentinels[:3], self.network.new_machine()
        self.network.split_off(*self.machines_of(self.master, *near), machine)
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        for sentinel in near:
            sentinel.kill()
        for sentinel in near:
            empty(sentinel, self.master)
        for sentinel in near:
            world.until("its neighbours", lambda: self.store.about(sentinel)[b"num-other-sentinels"] == b"2")
        self.assert_grants_nothing(self.host(machine=machine))

    def test_presumed_replica_is_not_called_missing(self) -> None:
        for sentinel in self.sentinels:
            sentinel.kill()
        self.replica.kill()
        empty(self.sentinels[0], self.master)
        host = self.host()
        world.until("the master", lambda: "waits for 1" in host.status())
        self.assertNotIn("remember", host.status())
        self.assertRegex(host.ask("ACQUIRE job wait=1000"), f"{NOT_CONFIRMED}.*a further replica may exist")

    def test_one_sentinel_with_two_of_six_addresses_is_not_doubted(self) -> None:
        relays = [Relay(sentinel) for sentinel in self.sentinels]
        for sentinel in self.sentinels[1:]:
            sentinel.kill()
        host, sent = self.host(url_of(*self.sentinels, *relays)), relays[0].sent
        world.until("two usual questions", lambda: sent.count(b"GET-MASTER") > sent.count(b"REPLICAS") + 1)
        self.assert_grants_soon(host)


class Newcomers(SentinelCase):
    def join(self, newcomer: stores.Server) -> None:
        newcomer.ask("REPLICAOF", self.master.host, self.master.port)
        line = f"ip={newcomer.host},port={newcomer.port},state=online,offset=[1-9]".encode()
        world.until("its report", lambda: re.search(line, self.master.replication()))

    def test_newcomer_does_not_stand_in_for_a_stalled_replica(self) -> None:
        newcomer = self.store.add_server()
        self.cut([newcomer], self.sentinels)  # as if they had yet to notice it
        self.join(newcomer)
        job = self.next_lock(self.host())
        self.cut([self.master], [self.replica])
        world.until("a lag", lambda: re.search(rb"lag=([4-9]|\d\d)", self.master.replication()))
        hosts = [self.host(), self.host(url_of(Relay(self.sentinels[0])))]
        self.assert_grants_nothing(*hosts)
        self.master.kill()
        self.promote_replica(self.sentinels)
        self.assertEqual(self.replica.ask("EXISTS", job, self.next_lock(hosts[0])), 2)

    def test_newcomer_does_not_revive_a_master_that_is_cut_off(self) -> None:
        newcomer, host = self.store.add_server(), self.host()
        token = host.lock("job", JOB)
        self.network.split_off(*self.machines_of(self.master, newcomer, host))
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        # A replacement within a second of the last census, with no lock in between, would go unseen.
        self.assertRegex(host.ask(f"ACQUIRE {next(self.names)}"), NOT_CONFIRMED)
        self.join(newcomer)
        self.assert_grants_nothing(host)
        self.assertRegex(host.ask(f"EXTEND job {token}"), f"{NOT_CONFIRMED}.*{self.replica.address} is not connected")

    def test_replacement_needs_the_sentinels_but_a_restart_does_not(self) -> None:
        hosts = [self.host(), self.host(url_of(Relay(*self.sentinels)))]
        self.assert_grants_soon(*hosts)
        for sentinel in self.sentinels:
            sentinel.kill()
        self.replica.kill()
        self.assert_grants_nothing(*hosts, wait_s=1)
        self.store.restart_replica(self.replica, self.master)
        self.assert_grants_soon(*hosts)
        self.replica.kill()
        self.assert_grants_nothing(*hosts, wait_s=1)
        self.join(self.store.add_server())
        self.assert_grants_nothing(*hosts, wait_s=1)
        for sentinel in self.sentinels:
            restart(sentinel)
        self.assert_grants_soon(*hosts)


class OtherAddresses(SentinelCase):
    """The master lists the replica by an address that the sentinels may not show."""

    def check_silent_replica(self, host: str, port: int) -> None:
        self.replica.ask("CONFIG", "SET", "replica-announce-ip", host)
        self.replica.ask("CONFIG", "SET", "replica-announce-port", port)
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        world.until("the new address", lambda: f"ip={host},port={port},".encode() in self.master.replication())
        self.until_in_step()
        hosts = [self.host(), self.host(url_of(Relay(*self.sentinels)))]
        self.assert_grants_soon(*hosts)
        with world.paused(self.replica.process.pid):
            self.assert_grants_soon(*hosts)

    def test_silent_replica_with_a_host_name_gives_a_short_gap(self) -> None:
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "CONFIG", "SET", "resolve-hostnames", "yes")
        self.check_silent_replica(give_name(self.replica.host), self.replica.port)

    def test_silent_replica_with_an_ipv6_address_gives_a_short_gap(self) -> None:
        self.check_silent_replica(f"::ffff:{self.replica.host}", self.replica.port)

    def test_silent_replica_behind_a_nat_gives_a_short_gap(self) -> None:
        relay = Relay(self.replica)
        self.check_silent_replica(relay.host, relay.port)
