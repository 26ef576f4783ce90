# SPDX-License-Identifier: MIT
"""The queue of hosts (promise 7), with real daemons on one Redis. Each daemon stands for a host."""

import itertools
import os
import re
import select
import signal
import time
import unittest
from collections.abc import Callable

import stores
import world
from connection import Connection
from machines import Machine
from versions import need_channel_rules, version_of
from world import WAIT_S, until

QUEUE = "{job}:host-queue"
TURN_S = 0.1


def setUpModule() -> None:
    if not world.REDIS:
        raise unittest.SkipTest("redis-server is not installed")


class Client(Connection):
    def __init__(self, path: str) -> None:
        super().__init__(path, skips_events=True)
        self.lock = ""

    def granted(self) -> None:
        word, self.lock, *_ = self.hear().split()
        assert word == "OK", self.lock

    def acquire(self, options: str = "") -> None:
        self.say(f"ACQUIRE job wait=600000 {options}")
        self.granted()

    def release(self) -> None:
        assert self.ask(f"RELEASE job {self.lock}") == "OK"


class Hosts(unittest.TestCase):
    """Starts servers and daemons, and ends them after each test."""

    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.redis, self.url = self.start_store()

    def start_store(self) -> tuple[world.Redis, str]:
        redis = world.Redis()
        return redis, redis.url

    def hosts(self, n: int, settings: str = "") -> list[world.Daemon]:
        section = f"[mutex job]\nurl = {self.url}\nkey = job\n{settings}\n"
        return [world.Daemon(section) for _ in range(n)]

    def client(self, host: world.Process) -> Client:
        client = Client(host.path)
        self.addCleanup(client.close)
        return client

    def holder(self, host: world.Daemon, options: str = "") -> Client:
        client = self.client(host)
        client.acquire(options)
        return client

    def queued(self) -> list[bytes]:
        return [host for host in self.redis.ask("ZRANGE", QUEUE, 0, -1) if host != b"*"]

    def waiter(self, host: world.Daemon, options: str = "") -> Client:
        """A client whose host has entered the queue behind all others."""
        n_before = len(self.queued())
        client = self.client(host)
        client.say(f"ACQUIRE job wait=600000 {options}")
        until("the host in the queue", lambda: len(self.queued()) > n_before)
        return client

    def next_granted(self, clients: list[Client]) -> Client:
        ready = select.select(clients, [], [], WAIT_S)[0]
        ready[0].granted()
        return ready[0]

    def monitored(self, monitor: Client) -> list[str]:
        """The commands that a MONITOR has seen since the last call."""
        self.redis.ask("ECHO", "counted")
        lines = iter(monitor.hear, None)
        return list(itertools.takewhile(lambda line: not line.endswith('"counted"'), lines))

    def count_broadcasts(self, monitor: Client) -> int:
        """The messages to all hosts that a MONITOR has seen since the last call."""
        return sum('"PUBLISH" "{job}:free" ' in line for line in self.monitored(monitor))

    def assert_order(self, line_up: Callable[[], tuple[Client, list[Client]]]) -> None:
        """The waiters get the lock in their order.

        The round is repeated if a busy machine has cost a daemon its turn, or has made it look distant. A distant
        daemon dates its entry back by the time that its command needs, and asks for a longer turn.
        """
        for _ in range(20):
            holder, waiters = line_up()
            order = []
            slowest_s = 0.0
            any_distant = self.redis.ask("EXISTS", *(f"{QUEUE}:{host.decode()}" for host in self.queued()))
            while len(order) < len(waiters):
                begin_s = time.monotonic()
                holder.release()
                holder = self.next_granted([client for client in waiters if client not in order])
                slowest_s = max(slowest_s, time.monotonic() - begin_s)
                order.append(holder)
            holder.release()
            if order == waiters:
                return
            self.assertTrue(any_distant or slowest_s > TURN_S, [waiters.index(client) for client in order])
        self.fail("no round was in the order of arrival")


class Order(Hosts):
    def test_hosts_are_served_in_the_order_of_arrival(self) -> None:
        first, *others = self.hosts(6)
        self.assert_order(lambda: (self.holder(first), [self.waiter(host) for host in others]))


class OrderWithSentinel(Order):
    def start_store(self) -> tuple[world.Redis, str]:
        master = stores.Server(Machine(is_apart=False))
        return master, f"redis-sentinel://{stores.Sentinel(master.machine, master).address}/mymaster"


class OrderInACluster(Order):
    def start_store(self) -> tuple[world.Redis, str]:
        node = stores.Server(Machine(is_apart=False), "--cluster-enabled", "yes")
        node.ask("CLUSTER", "ADDSLOTS", *range(stores.N_SLOTS))
        until("the cluster", lambda: b"cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        return node, f"redis-cluster://{node.address}"

    def test_a_name_whose_keys_span_hash_slots_is_refused(self) -> None:
        client = self.client(world.Daemon(f"[mutex *]\nurl = {self.url}\n"))
        for name in ("a}b", "a{}b", "}{"):
            self.assertRegex(client.ask(f"ACQUIRE {name}"), "^ERR unknown_mutex .*hash tag")
        for name in ("job{42}", "a{b"):
            self.assertRegex(client.ask(f"ACQUIRE {name}"), "^OK")


class Permissions(Hosts):
    def setUp(self) -> None:
        super().setUp()
        need_channel_rules()

    def wait_for_tagged_name(self, without: str = "") -> world.Daemon:
        """Lets a client wait, with the ACL rule of the manual less one word."""
        with open(f"{world.SRCDIR}/doc/man/redmutexd.8.md", encoding="utf-8") as manual:
            rule = re.search(r"^ACL SETUSER locker .*?(?=^```)", manual.read(), re.M | re.S)[0]
        self.redis.ask(*(word for word in rule.split() if word != without))
        password = os.path.join(self.redis.directory, "password")
        with open(password, "w", encoding="utf-8") as file:
            file.write("secret")
        login = f"username = locker\npassword_file = {password}\n"
        host = world.Daemon(f"[mutex *]\nurl = {self.url}\nkey = orders:{{name}}\n{login}")
        self.redis.ask("SET", "orders:job{42}", "foreign", "PX", 600000)
        self.client(host).say("ACQUIRE job{42} wait=600000")
        return host

    def test_the_rule_of_the_manual_covers_names_with_a_hash_tag(self) -> None:
        self.wait_for_tagged_name()
        until("the host in the queue", lambda: self.redis.ask("EXISTS", "orders:job{42}:host-queue"))

    def test_a_refused_subscription_is_logged(self) -> None:
        self.wait_for_tagged_name(without="&orders:*").until_it_logs("a busy host can starve the others")


class Modes(Hosts):
    def test_a_slot_goes_to_the_host_that_came_first(self) -> None:
        keeper, first, *others = self.hosts(6, "slots = 2")
        self.holder(keeper)
        self.assert_order(lambda: (self.holder(first), [self.waiter(host) for host in others]))

    def test_order_is_kept_across_cooldowns(self) -> None:
        first, *others = self.hosts(4)
        self.assert_order(lambda: (self.holder(first, "hold=300"), [self.waiter(host) for host in others]))

    def test_readers_before_a_writer_share_and_later_readers_wait(self) -> None:
        hosts = self.hosts(5)
        holder = self.holder(hosts[0])
        readers = [self.waiter(host, "mode=shared") for host in hosts[1:3]]
        writer = self.waiter(hosts[3])
        late_reader = self.waiter(hosts[4], "mode=shared")
        for host in hosts[3:]:
            host.signal(signal.SIGSTOP)
        holder.release()
        for reader in readers:
            reader.granted()
        hosts[3].signal(signal.SIGCONT)
        until("the writer's wish", lambda: self.redis.ask("EXISTS", "{job}:wish"))
        hosts[4].signal(signal.SIGCONT)
        self.assertRegex(self.client(hosts[0]).ask("ACQUIRE job mode=shared"), "^ERR already_locked")
        for reader in readers:
            reader.release()
        for _ in range(2):
            self.next_granted([writer, late_reader]).release()

    def test_writers_host_enters_when_it_releases_its_share(self) -> None:
        """Its next command could come after the last reader's release, which gives the turn to the first host."""
        here, there = self.hosts(2)
        reader = self.holder(here, "mode=shared")
        last_reader = self.holder(there, "mode=shared")
        writer = self.client(here)
        writer.say("ACQUIRE job wait=600000")
        until("the subscription", lambda: self.redis.ask("PUBSUB", "NUMSUB", "{job}:free")[1])
        until("the writer's wish", lambda: self.redis.ask("EXISTS", "{job}:wish"))
        reader.ask("PING")  # now the daemon has read that it is subscribed
        monitor = self.client(self.redis)
        monitor.ask("MONITOR")
        reader.release()
        from_release = itertools.dropwhile(lambda line: '"ZREM" "{job}:shared"' not in line, self.monitored(monitor))
        in_same_script = itertools.takewhile(lambda line: " lua] " in line, from_release)
        self.assertIn(f'"ZADD" "{QUEUE}"', "\n".join(in_same_script))
        last_reader.release()
        writer.granted()

    def test_older_local_waiter_goes_first_beyond_the_handoff_limit(self) -> None:
        here, there = self.hosts(2, "handoff_limit = 1")

        def line_up() -> tuple[Client, list[Client]]:
            holder = self.holder(here)
            older = [self.client(here) for _ in range(4)]
            for n, client in enumerate(older, 1):
                client.say("ACQUIRE job wait=600000")
                until("the waiter", lambda: f"waiters={n}" in holder.ask("INFO job"))
            until("the subscription", lambda: self.redis.ask("PUBSUB", "NUMSUB", "{job}:free")[1])
            time.sleep(TURN_S)  # across hosts, arrivals are ordered only to within the delay of a command
            return holder, [*older, self.waiter(there)]

        self.assert_order(line_up)

    def test_a_release_is_not_published_to_all_hosts(self) -> None:
        first, *others = hosts = self.hosts(4)
        holder = self.holder(first)
        waiters = [self.waiter(host) for host in others]
        monitor = self.client(self.redis)
        monitor.ask("MONITOR")
        for _ in range(10 * len(hosts)):
            holder.release()
            holder.say("ACQUIRE job wait=600000")
            waiters.append(holder)
            holder = self.next_granted(waiters)
            waiters.remove(holder)
            until("all other hosts in the queue", lambda: len(self.queued()) == len(others))
        self.assertLess(self.count_broadcasts(monitor), 20)  # a busy machine may cause a few

    def test_a_request_that_does_not_wait_never_enters(self) -> None:
        here, there = self.hosts(2)
        self.holder(here)
        self.assertRegex(self.client(there).ask("ACQUIRE job"), "^ERR already_locked")
        self.assertEqual(self.queued(), [])

    def test_a_turn_counts_as_a_lock(self) -> None:
        for settings in ("", "slots = 2"):
            client = self.client(self.hosts(1, settings)[0])
            for key in ("job", "{job}:slot:2"):
                self.redis.ask("SET", key, "~turn.another", "PX", 600000)
            self.assertNotIn("rest", client.ask("ACQUIRE job"))
            self.assertRegex(client.ask("ACQUIRE job"), "^ERR already_locked")


class Mishaps(Hosts):
    def test_a_host_whose_waiter_gives_up_leaves_the_queue(self) -> None:
        here, there = self.hosts(2)
        self.holder(here)
        self.waiter(there).close()
        until("an empty queue", lambda: not self.queued())

    def test_a_host_that_has_ended_gets_no_turn(self) -> None:
        hosts = self.hosts(3)
        self.client(self.redis).ask("PSUBSCRIBE *")  # PUBLISH counts this subscriber, too
        holder = self.holder(hosts[0])
        _ = self.waiter(hosts[1])
        waiter = self.waiter(hosts[2])
        living = self.queued()[1]
        hosts[1].kill()
        until("one subscriber less", lambda: len(self.redis.ask("PUBSUB", "CHANNELS", "{job}:free:*")) == 1)
        monitor = self.client(self.redis)
        monitor.ask("MONITOR")
        holder.release()
        while '"SET" "job"' not in (line := monitor.hear()):
            pass
        self.assertIn(f"~turn.{living.decode()}", line)
        waiter.granted()

    def test_ended_hosts_do_not_hold_back_the_next_one(self) -> None:
        first, last = self.hosts(2)
        self.client(self.redis).ask("PSUBSCRIBE *")
        self.holder(first)
        self.redis.ask("ZADD", QUEUE, *(word for i in range(25) for word in (i + 1, f"{i:032x}")))
        self.client(last).say("ACQUIRE job wait=600000")
        until("only the host that lives in the queue", lambda: len(self.queued()) == 1)

    def test_silent_hosts_get_their_turns_one_after_the_other(self) -> None:
        first, *silent = self.hosts(5)
        holder = self.holder(first)
        for host in silent:
            self.waiter(host)
        for host in silent:
            host.signal(signal.SIGSTOP)
        queued = self.queued()
        monitor = self.client(self.redis)
        turns = []
        for distant in queued[::2]:
            self.redis.ask("SET", f"{QUEUE}:{distant.decode()}", 300)  # the length of its turn in ms
        monitor.ask("MONITOR")
        holder.release()
        while len(turns) < len(queued):
            if '"SET" "job" "~turn.' in (line := monitor.hear()):
                turns.append(line.split("~turn.")[1].split('"')[0].encode())
        self.assertEqual(turns, queued)

    def test_next_host_gets_the_lock_of_a_dead_host(self) -> None:
        hosts = self.hosts(3)
        holder = self.holder(hosts[0])
        second = self.waiter(hosts[1], "ttl=500")
        third = self.waiter(hosts[2], "ttl=500")
        holder.release()
        winner = self.next_granted([second, third])
        hosts[1 if winner is second else 2].kill()
        (third if winner is second else second).granted()

    def test_hosts_enter_a_queue_that_was_lost_in_their_old_order(self) -> None:
        first, *others = self.hosts(5)
        self.holder(first)
        for host in others:
            self.waiter(host)
            time.sleep(0.25)  # further apart than a busy machine delays a command
        queued = self.queued()
        self.redis.ask("DEL", QUEUE)
        until("all hosts in the queue", lambda: len(self.queued()) == len(queued))
        self.assertEqual(self.queued(), queued)

    def test_a_refused_attempt_leaves_no_fence_counter_without_expiry(self) -> None:
        client = self.holder(self.hosts(1)[0])
        client.release()
        self.redis.ask("DEL", "{job}:fence")
        self.redis.ask("SET", "job", "foreign", "PX", 600000)
        self.assertRegex(client.ask("ACQUIRE job"), "^ERR already_locked")
        self.assertNotEqual(self.redis.ask("PTTL", "{job}:fence"), -1)

    def test_a_program_that_polls_gets_the_lock_in_a_gap(self) -> None:
        hosts = self.hosts(3)
        holder = self.holder(hosts[0])
        waiters = [self.waiter(host) for host in hosts[1:]]
        end_s = time.monotonic() + WAIT_S
        while True:
            holder.release()
            if self.redis.ask("SET", "job", "poller", "NX", "PX", 50):
                break
            self.assertLess(time.monotonic(), end_s)
            holder.say("ACQUIRE job wait=600000")
            waiters.append(holder)
            holder = self.next_granted(waiters)
            waiters.remove(holder)
            until("two hosts in the queue", lambda: len(self.queued()) == 2)
        self.next_granted(waiters)

    def test_a_release_in_a_gap_is_published(self) -> None:
        hosts = self.hosts(3)
        holder = self.holder(hosts[0])
        waiters = [self.waiter(host) for host in hosts[1:]]
        monitor = self.client(self.redis)
        monitor.ask("MONITOR")
        holder.release()
        end_s = time.monotonic() + WAIT_S
        # On a busy machine, the gap may be over before the release: then again.
        while True:
            holder.say("ACQUIRE job wait=600000")
            waiters.append(holder)
            holder = self.next_granted(waiters)
            waiters.remove(holder)
            until("two hosts in the queue", lambda: len(self.queued()) == 2)
            self.count_broadcasts(monitor)
            now_s, now_us = map(int, self.redis.ask("TIME"))
            self.redis.ask("ZADD", QUEUE, -int((now_s + TURN_S) * 1e6 + now_us), "*")
            holder.release()
            if self.count_broadcasts(monitor):
                break
            self.assertLess(time.monotonic(), end_s)
        self.next_granted(waiters)

    def test_locks_pass_between_hosts_that_may_not_use_the_queue(self) -> None:
        keys = ["~job", "~{job}:fence", "~{job}:wish", "~{job}:shared", "~{job}:holder"]
        rules = [["-zadd"], ["-zrevrange"], ["-publish"], ["resetkeys", *keys]]
        if version_of(world.REDIS) >= (7, 0):  # in Redis 6, each lock needs ZREM
            rules.append(["-zrem"])
        for rule in rules:
            with self.subTest(rule=rule):
                self.redis.ask("ACL", "SETUSER", "default", "allkeys", "+@all", *rule)
                hosts = self.hosts(3)
                holder = self.holder(hosts[0])
                waiters = [self.client(host) for host in hosts[1:]]
                for waiter in waiters:
                    waiter.say("ACQUIRE job wait=600000")
                until("two subscribers", lambda: self.redis.ask("PUBSUB", "NUMSUB", "{job}:free")[1] == 2)
                while waiters:
                    holder.release()
                    holder = self.next_granted(waiters)
                    waiters.remove(holder)
                holder.release()
                for host in hosts:
                    host.end()
                self.redis.ask("FLUSHALL")
