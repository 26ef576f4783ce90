# SPDX-License-Identifier: MIT
"""Which master a daemon chooses while sentinels are stale, emptied, hung or rebuilt."""

from __future__ import annotations

import stores
import world
from holders import WAIT_MS
from sentinel_case import NAME, Host, Relay, SentinelCase, empty, url_of

N_STARTS = 15 if world.TEST_EXHAUSTIVE else 3
NO_WAIT = "wait_replicas = 0"  # so that only the choice of the master prevents a second holder


class OldMasterLives(SentinelCase):
    """The first sentinel has missed a failover, and names the old master. The daemons reach all servers."""

    def setUp(self) -> None:
        super().setUp()
        self.stale, *self.informed = self.sentinels
        self.cut([self.master, self.stale], [self.replica, *self.informed])
        self.promote_replica(self.informed)

    def test_new_daemon_is_not_misled_by_an_emptied_sentinel(self) -> None:
        empty(self.stale, self.master)
        self.replica.ask("SET", "job", "another holder")
        machine = self.network.new_machine()
        balancer = Relay()
        for entries in ([self.name_of(self.sentinels)], self.sentinels, [balancer]):
            for _ in range(N_STARTS):
                balancer.use(*self.sentinels)
                with self.host(url_of(*entries), NO_WAIT, machine) as host:
                    self.assertIs(self.server_of_next_lock(host), self.replica, host.log_text())
                    self.assertRegex(host.ask("ACQUIRE job wait=0"), "^ERR already_locked")

    def test_running_daemon_keeps_its_master_when_it_reconnects(self) -> None:
        for is_emptied in (False, True):
            balancer = Relay(*self.informed)
            host = self.host(url_of(balancer), NO_WAIT)
            self.assertIs(self.server_of_next_lock(host), self.replica)
            if is_emptied:
                empty(self.stale, self.master)
            balancer.use(self.stale)
            host.until_it_logs("it names another master, but seems cut off")
            balancer.use(*self.informed)
            host.until_it_logs("connection restored")
            self.assertIs(self.server_of_next_lock(host), self.replica)
            self.assertNotIn("moved", host.log_text())

    def test_sentinels_that_are_rebuilt_at_epoch_0_are_followed(self) -> None:
        direct = self.host(url_of(*self.sentinels), NO_WAIT)
        balanced = self.host(url_of(Relay(*self.informed)), NO_WAIT)
        for host in (direct, balanced):
            self.assertIs(self.server_of_next_lock(host), self.replica)
        self.network.heal()
        self.cut([self.replica], [self.master, *self.sentinels])
        for sentinel in self.sentinels:
            sentinel.kill()
        for sentinel in self.sentinels:
            empty(sentinel, self.master)
        for host in (direct, balanced):
            host.until_it_logs(f"moved to {self.master.address}")
            self.assertIs(self.server_of_next_lock(host), self.master)


class Following(SentinelCase):
    def assert_prompt_start(self, *sentinels: stores.Sentinel) -> None:
        host = self.host(url_of(*sentinels), f"connect_timeout_ms = {2 * WAIT_MS}")
        self.assertIs(self.server_of_next_lock(host), self.master)

    def test_failover_is_followed_by_name_list_and_load_balancer(self) -> None:
        forms = ([self.name_of(self.sentinels)], self.sentinels, [Relay(*self.sentinels)])
        hosts = [self.host(url_of(*entries)) for entries in forms]
        for host in hosts:
            self.assertIs(self.server_of_next_lock(host), self.master)
        self.master.kill()
        self.promote_replica(self.sentinels)
        for host in hosts:
            self.assertIs(self.server_of_next_lock(host), self.replica)

    def test_start_does_not_wait_until_two_hung_sentinels_time_out(self) -> None:
        with world.paused(*(sentinel.process.pid for sentinel in self.sentinels[:2])):
            self.assert_prompt_start(*self.sentinels)

    def test_single_sentinel_whose_quorum_is_2_is_enough(self) -> None:
        for sentinel in self.sentinels:
            sentinel.kill()
        empty(self.sentinels[0], self.master)
        self.assert_prompt_start(self.sentinels[0])

    def test_most_sentinels_decide_among_equal_epochs(self) -> None:
        host = self.host(settings=NO_WAIT)
        self.assertIs(self.server_of_next_lock(host), self.master)
        other = self.store.add_server()
        for sentinel in self.sentinels[1:]:
            empty(sentinel, other)
        host.until_it_logs(f"moved to {other.address}")
        self.assertIs(self.server_of_next_lock(host), other)


class Addresses(SentinelCase):
    def until_all_are_asked(self, sentinels: list[stores.Sentinel], host: Host) -> None:
        address = f"addr={host.machine.address}:".encode()
        for sentinel in sentinels:
            world.until("both connections", lambda: sentinel.ask("CLIENT", "LIST").count(address) == 2)

    def test_address_that_is_listed_twice_is_one_sentinel(self) -> None:
        host = self.host(url_of(self.name_of(self.sentinels * 2)))
        self.until_all_are_asked(self.sentinels, host)
        host.lock("job")
        self.assertNotIn(f"sentinel {NAME}", host.log_text())

    def test_address_that_a_name_has_lost_and_regained_is_asked_again(self) -> None:
        host = self.host(url_of(self.name_of(self.sentinels)))
        self.until_all_are_asked(self.sentinels, host)
        self.name_of(self.sentinels[1:])
        self.sentinels[0].ask("CLIENT", "KILL", "TYPE", "normal")
        address = f"addr={host.machine.address}:".encode()
        world.until("the end of the subscription", lambda: address not in self.sentinels[0].ask("CLIENT", "LIST"))
        self.name_of(self.sentinels)
        self.until_all_are_asked(self.sentinels, host)
        self.assertNotIn("no address", host.log_text())


class Loopback(SentinelCase):
    """A remote sentinel names 127.0.0.1, where it has its master."""

    def setUp(self) -> None:
        super().setUp()
        far = self.network.new_machine()
        self.far_master = world.Redis("--port", "7000", "--bind", "127.0.0.1", before=far.before)
        monitor = "sentinel monitor mymaster 127.0.0.1 7000 1"
        self.sentinel = world.Sentinel("port 6379", "protected-mode no", monitor, before=far.before)
        self.url = url_of(far.address)
        self.router = self.network.new_machine()
        self.router.before = []  # its daemons share the loopback of the test

    def until_the_sentinel_knows_the_id(self) -> None:
        world.until("the master's id", lambda: self.store.about(self.sentinel)[b"runid"])

    def test_own_redis_of_the_host_is_refused(self) -> None:
        self.until_the_sentinel_knows_the_id()
        own = world.Redis("--port", "7000", "--bind", "127.0.0.1")
        host = self.host(self.url, machine=self.router)
        host.until_it_logs("this host has another server")
        self.assertRegex(host.ask("ACQUIRE job wait=0"), "^ERR .*this host has another server; hint: in 'sentinel")
        self.assertEqual(own.ask("DBSIZE"), 0)

    def test_own_redis_is_left_once_the_sentinel_knows_its_master(self) -> None:
        world.Redis("--port", "7000", "--bind", "127.0.0.1")
        with world.paused(self.far_master.process.pid):
            self.sentinel.ask("SENTINEL", "RESET", "mymaster")
            host = self.host(self.url, machine=self.router)
            host.lock("before")
        host.until_it_logs("this host has another server")
        self.assertRegex(host.ask("ACQUIRE job wait=0"), "^ERR .*this host has another server")

    def test_tunnel_to_the_master_works(self) -> None:
        self.until_the_sentinel_knows_the_id()
        Relay(self.far_master, address=("127.0.0.1", 7000))
        self.host(self.url, machine=self.router).lock("job")
        self.assertEqual(self.far_master.ask("EXISTS", "job"), 1)
