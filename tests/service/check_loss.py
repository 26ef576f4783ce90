# SPDX-License-Identifier: MIT
"""When Redis forgets or breaks a lock, its holder hears of it first. tests/core/check_loss.c has the exact times."""

from __future__ import annotations

import re
import select
import signal
import subprocess
import time
from pathlib import Path
from typing import Any
from unittest import mock

from url_case import PORT, URL, UrlCase, environment, for_clients, key_of, world
from versions import need_channel_rules
from connection import Connection
import releases
import resp

KEY = key_of("a")
COUNTER = f"{{{KEY}}}:fence"
SECOND = f"{URL}/0"  # the same locks through another daemon
THREE_SLOTS = f"{URL}?slots.a=3"
QUORUM_PORTS = (7002, 7003, 7004)
QUORUM = " ".join(f"redis://127.0.0.1:{port}" for port in QUORUM_PORTS)
GRACE_S = 2
AT_ONCE_S = 6  # without a message, a lock is compared with the store after 7 to 10 s


class Session(Connection):
    def __init__(self, daemon: Any) -> None:
        super().__init__(daemon.path)

    def expect(self, start: str, seconds: float = world.WAIT_S) -> str:
        self.socket.settimeout(seconds)
        while (line := self.hear()).startswith("EVENT CAUSE"):
            pass
        assert line.startswith(start), line
        return line

    def ask(self, request: str, start: str = "OK") -> str:
        self.say(request)
        return self.expect(start)

    def hold(self, options: str = "") -> str:
        """Return the token."""
        return self.ask(f"ACQUIRE a renew=yes {options}".strip()).split()[1]

    def expect_loss(self) -> None:
        self.expect("EVENT LOST a", AT_ONCE_S)

    def has_input(self) -> bool:
        return bool(select.select([self.socket], [], [], 0)[0])


def section(settings: str = "", url: str = URL) -> str:
    return f"[mutex *]\nurl = {url}\nkey = {key_of('{name}')}\n{settings}\n"


def service(settings: str = "", url: str = URL) -> Any:
    return world.Daemon(section(settings, url))


def old_service(settings: str = "") -> Any:
    with mock.patch.object(world, "DAEMON", next(Path(releases.prefix(releases.last())).glob("*bin/redmutexd"))):
        return service(settings)


def await_subscriber(server: Any, channel: str = "lost", count: int = 1) -> None:
    world.until("the subscription", lambda: server.ask("PUBSUB", "NUMSUB", f"{{{KEY}}}:{channel}")[1] == count)


def count_calls(server: Any, command: str) -> int:
    found = re.search(rf"cmdstat_{command}:calls=(\d+)", server.ask("INFO", "commandstats").decode())
    return int(found[1]) if found else 0


def restart_empty(server: Any) -> None:
    server.kill()
    server.start()


class LossCase(UrlCase):
    def listener(self, daemon: Any = None, options: str = "") -> Session:
        holder = Session(daemon or service())
        self.token = holder.hold(options)
        await_subscriber(self.redis)
        holder.ask("EXISTS other")  # the comparison after the subscription is over, too
        return holder

    def assert_no_delay(self, settings: str = "", url: str = URL) -> None:
        """After a grace period, the key would be written a second time."""
        # A spare connection's handshake would count too, and so would a command that has timed out.
        session = Session(service(f"{settings}\npool_size = 1", url))
        session.ask("EXISTS other")
        before = count_calls(self.redis, "evalsha")
        token = session.ask("ACQUIRE a wait=forever").split()[1]
        self.assertLessEqual(count_calls(self.redis, "evalsha") - before, 1)
        session.ask(f"RELEASE a {token}")  # a later release would count in the next call

    def assert_flush_is_heard_first(self, holder: Session, daemon: Any) -> None:
        waiter = Session(daemon)
        start = time.monotonic()
        self.redis.ask("FLUSHALL")
        waiter.say("ACQUIRE a wait=forever")
        holder.expect_loss()
        waiter.expect("OK")
        self.assertGreaterEqual(time.monotonic() - start, GRACE_S)


class Jobs(LossCase):
    def start_jobs(self, *options: str) -> None:
        """The second job fails if the first is still running."""

        def start(url: str, *words: str) -> subprocess.Popen[bytes]:
            return subprocess.Popen(["redmutex", "run", *words], env=environment(url), stderr=subprocess.PIPE)

        flock = ["a", "--", "flock", "-n", self.redis.directory]
        self.first = start(URL, *options, *flock, "sleep", "600")
        await_subscriber(self.redis)
        self.second = start(SECOND, *flock, "true")
        world.until("the waiter", lambda: self.redis.ask("EXISTS", f"{{{KEY}}}:host-queue"))

    def assert_no_overlap(self) -> None:
        self.assertEqual((self.first.wait(world.WAIT_S), self.second.wait(world.WAIT_S)), (76, 0))

    def test_flush_under_a_nested_job_with_a_hold(self) -> None:
        self.start_jobs("--hold", "10m", "a", "--", "redmutex", "run")
        self.redis.ask("FLUSHDB")
        self.assert_no_overlap()
        self.assertIn(b"its key has disappeared", self.first.communicate()[1])

    def test_empty_restart(self) -> None:
        self.start_jobs()
        restart_empty(self.redis)
        self.assert_no_overlap()


@for_clients(["c", "python", "node"])
class Clients(LossCase):
    def test_single_try_takes_a_forgotten_lock_and_notifies_its_holder(self) -> None:
        holder = self.holder()
        holder.lock("a")
        await_subscriber(self.redis)
        self.redis.ask("FLUSHDB")
        self.command("run", "-n", "a", "true", url=SECOND)
        holder.send("lost")
        self.assertTrue(select.select([holder.process.stdout], [], [], AT_ONCE_S)[0])
        holder.expect("lost")


class Flush(LossCase):
    def test_leaked_holder_on_the_same_daemon(self) -> None:
        daemon = service()
        self.assert_flush_is_heard_first(self.listener(daemon), daemon)

    def test_waiter_that_takes_its_fence_from_a_bare_incr(self) -> None:
        daemon = service()
        session = Session(daemon)
        session.ask(f"RELEASE a {session.hold()}")
        self.assert_flush_is_heard_first(self.listener(), daemon)

    def test_dead_listener_only_delays_the_lock(self) -> None:
        daemon = service()
        holder = self.listener(daemon)
        daemon.signal(signal.SIGSTOP)
        self.redis.ask("FLUSHDB")
        Session(service()).ask("ACQUIRE a wait=forever")
        self.assertFalse(holder.has_input())

    def test_documented_acl_in_another_database(self) -> None:
        need_channel_rules()
        manual = Path(world.SRCDIR, "doc/man/redmutexd.8.md").read_text(encoding="utf-8")
        rule = re.findall(r"^ACL SETUSER.*?(?=^```)", manual, re.M | re.S)[0]
        self.redis.ask(*rule.replace("orders:", key_of("")).split())
        url = f"redis://locker:secret@127.0.0.1:{PORT}/3"
        holder = Session(service(url=url))
        holder.hold()
        await_subscriber(self.redis, "lost:3")
        self.assert_no_delay()  # in database 0
        self.assert_flush_is_heard_first(holder, service(url=url))

    def test_cluster(self) -> None:
        other, self.redis = (self.server(port, "--cluster-enabled", "yes") for port in (7002, 7003))
        other.ask("CLUSTER", "ADDSLOTS", 0)
        self.redis.ask("CLUSTER", "ADDSLOTS", *range(1, 16384))
        other.ask("CLUSTER", "MEET", "127.0.0.1", 7003)
        world.until("the cluster", lambda: all(b"state:ok" in n.ask("CLUSTER", "INFO") for n in (other, self.redis)))
        url = "redis://127.0.0.1:7002"
        self.assert_flush_is_heard_first(self.listener(service(url=url)), service(url=url))

    def test_holder_listens_again_after_an_upgrade(self) -> None:
        daemon = service()
        holder = self.listener(daemon)
        daemon.signal(signal.SIGUSR2)
        world.until("the next subscription", lambda: count_calls(self.redis, "subscribe") == 2)
        self.assert_flush_is_heard_first(holder, service())

    def test_holder_listens_again_after_a_crash_of_its_daemon(self) -> None:
        daemon = world.Daemon(section(), f"state_file = {self.redis.directory}/state")
        job = subprocess.Popen(["redmutex", "-s", daemon.path, "run", "a", "sleep", "600"])
        await_subscriber(self.redis)
        daemon.kill()
        await_subscriber(self.redis, count=0)
        daemon.start()
        await_subscriber(self.redis)
        self.assertIsNone(job.poll())
        self.command("break", "a")
        self.assertEqual(job.wait(world.WAIT_S), 76)


class Restart(LossCase):
    def test_waiter_allows_for_a_slow_holder_that_has_outlasted_its_counter(self) -> None:
        daemon = service()
        waiter = Session(service())
        holder = self.listener(daemon)
        self.redis.ask("DEL", COUNTER)
        waiter.say("ACQUIRE a wait=forever")
        await_subscriber(self.redis, "free")
        daemon.signal(signal.SIGSTOP)
        start = time.monotonic()
        restart_empty(self.redis)
        waiter.expect("OK")
        self.assertGreaterEqual(time.monotonic() - start, GRACE_S)
        daemon.signal(signal.SIGCONT)
        holder.expect_loss()

    def test_rolling_restart_of_a_quorum_keeps_locks_and_their_leases(self) -> None:
        servers = [self.server(port) for port in QUORUM_PORTS]
        holder = Session(service(url=QUORUM))
        options = {"a": "renew=yes", "b": "ttl=600000", "c": "mode=shared"}
        tokens = {name: holder.ask(f"ACQUIRE {name} {words}").split()[1] for name, words in options.items()}
        end = time.monotonic() + 600
        time.sleep(1)  # a new lease would be longer by this time
        for server in servers:
            restart_empty(server)
            world.until("the locks", lambda: server.ask("EXISTS", *map(key_of, tokens)) == len(tokens), AT_ONCE_S)
            self.assertLess(time.monotonic() + server.ask("PTTL", key_of("b")) / 1000, end + 1)
        for name, token in tokens.items():
            holder.ask(f"RELEASE {name} {token}")


class NoDelay(LossCase):
    def test_first_use(self) -> None:
        self.assert_no_delay()

    def test_job_that_has_outlasted_its_counter(self) -> None:
        holder = self.listener()
        fence = self.redis.ask("GET", COUNTER).lstrip(b"0")
        self.redis.ask("DEL", COUNTER)
        holder.ask(f"RELEASE a {self.token}")
        self.assertEqual(self.redis.ask("GET", COUNTER), fence)
        self.assertGreater(self.redis.ask("PTTL", COUNTER), 0)

    def test_waiter_without_fences_or_pubsub_or_the_setting(self) -> None:
        self.redis.ask("ACL", "SETUSER", "deaf", "on", ">x", "~*", "+@all", "-@pubsub")
        daemon = service()
        holder = self.listener(daemon)
        daemon.signal(signal.SIGSTOP)
        for settings in ("fence = no", "listen_for_loss = no", ""):
            self.redis.ask("FLUSHDB")
            self.assert_no_delay(settings, URL if settings else f"redis://deaf:x@127.0.0.1:{PORT}")
        self.assertFalse(holder.has_input())


class Break(LossCase):
    def assert_is_heard(self, settings: str = "", options: str = "", url: str = URL) -> None:
        other = Session(service(settings, url))
        holder = self.listener(service(settings, url), options)
        other.ask("BREAK a")
        holder.expect_loss()

    def test_exclusive_lock_without_fences(self) -> None:
        self.assert_is_heard("fence = no")

    def test_slots(self) -> None:
        self.assert_is_heard("slots = 2")

    def test_shared_lock(self) -> None:
        self.assert_is_heard(options="mode=shared")

    def test_quorum(self) -> None:
        *_, self.redis = (self.server(port) for port in QUORUM_PORTS)
        self.assert_is_heard(url=QUORUM)

    def test_release_through_another_daemon(self) -> None:
        holder = self.listener()
        self.command("release", "a", self.token)
        holder.expect_loss()

    def test_try_after_the_release_of_a_detached_lock_elsewhere(self) -> None:
        here = service()
        there = Session(service())
        for _ in range(3):
            there.ask(f"RELEASE a {Session(here).ask('ACQUIRE a owner=none').split()[1]}")


class Slots(LossCase):
    def test_other_number_of_slots_is_reported_and_never_refused(self) -> None:
        Session(service("announce = yes")).ask("ACQUIRE a owner=none")
        for words in (["info", "a"], ["list"], ["run", "-n", "a", "true"]):
            self.assertIn("has slots=1, but this host has slots=3", self.command(*words, url=THREE_SLOTS).stderr)
        self.assertEqual(self.command("info", "a").stderr, "")

    def test_host_without_slots_is_warned_once(self) -> None:
        self.holder(THREE_SLOTS, client="c").lock("a")
        for words, status in (["info", "a"], 0), (["run", "-n", "a", "true"], 1), (["run", "-w", "1", "a", "true"], 1):
            self.assertEqual(self.command(*words, status=status).stderr.count("has slots=3"), 1)
        self.assertEqual(self.command("run", "a", "true", url=THREE_SLOTS).stderr, "")

    def test_last_release_reads_the_announcement(self) -> None:
        old = Session(old_service("announce = yes"))
        self.holder(client="c").lock("b")
        self.assertRegex(old.ask("INFO b"), "host=.* held=")


class Cost(LossCase):
    def test_listeners_are_limited_send_no_ping_and_are_no_waiters(self) -> None:
        holder = self.listener()
        for i in range(300):
            holder.ask(f"ACQUIRE {i} renew=yes")
        pings = count_calls(self.redis, "ping")
        time.sleep(8)  # a waiter's connection would have sent a PING by now
        self.assertEqual(count_calls(self.redis, "ping"), pings)
        self.assertEqual([name[-5:] for name in self.redis.ask("PUBSUB", "CHANNELS")], [b":lost"] * 256)

    def test_closed_connection_is_retried_silently_with_longer_pauses(self) -> None:
        daemon = service()
        holder = self.listener(daemon)
        log = daemon.log_text()
        for least_s in (0.2, 0.4, 0.8):
            start = time.monotonic()
            self.redis.ask("CLIENT", "KILL", "TYPE", "pubsub")
            await_subscriber(self.redis)
            self.assertGreater(time.monotonic() - start, least_s)
        holder.ask(f"RELEASE a {self.token}")
        self.assertEqual(daemon.log_text(), log)

    def test_refused_connection_is_retried_silently(self) -> None:
        daemon = service("pool_size = 1")
        holder = Session(daemon)
        admin = Session(self.redis)
        holder.ask("EXISTS a")
        admin.ask("CONFIG SET maxclients 2", "+OK")
        token = holder.hold()
        log = daemon.log_text()

        def was_refused() -> bool:
            admin.say("INFO stats")
            return b"rejected_connections:0" not in resp.read(admin.socket.makefile("rb"))

        world.until("the refusal", was_refused)
        admin.ask("CONFIG SET maxclients 100", "+OK")
        await_subscriber(self.redis)
        holder.ask(f"RELEASE a {token}")
        self.assertEqual(daemon.log_text(), log)
