# SPDX-License-Identifier: MIT
"""After a flush, a restart, a deletion or a break, the next job starts only when the last one has stopped.

tests/core/check_loss.c has the exact times.
"""

from __future__ import annotations

import contextlib
import signal
import subprocess
import time
from pathlib import Path
from typing import Any
from unittest import mock

from url_case import LIBRARIES, OTHER_HOST, URL, Peer, UrlCase, environment, for_clients, key_of, world
from connection import Connection
from versions import all_permissions
import releases
import resp

KEY = key_of("a")
COUNTER = f"{{{KEY}}}:fence"
QUORUM_PORTS = (7002, 7003, 7004)
QUORUM = " ".join(f"redis://127.0.0.1:{port}" for port in QUORUM_PORTS)
NOTICE = "so that an earlier holder can stop"
LOST = 76
# Holds a file lock, and takes half a second to stop.
SLOW_JOB = 'exec 9<"$0"; flock -n -x 9 || exit 1; trap "sleep 0.5; exit" TERM; echo; while :; do sleep 0.05; done'


def service(settings: str = "", url: str = URL) -> Any:
    return world.Daemon(f"[mutex *]\nurl = {url}\nkey = {key_of('{name}')}\n{settings}\n")


def old_service() -> Any:
    with mock.patch.object(world, "DAEMON", next(Path(releases.prefix(releases.last())).glob("*bin/redmutexd"))):
        return service()


class GraceCase(UrlCase):
    def await_listener(self, count: int = 1) -> None:
        world.until("the listener", lambda: self.redis.ask("PUBSUB", "NUMSUB", f"{{{KEY}}}:lost")[1] == count)

    def await_armed(self) -> None:
        world.until("the armed counter", lambda: self.redis.ask("GET", COUNTER).startswith(b"00"))

    def start_job(self, url: str = URL, *options: str) -> subprocess.Popen[bytes]:
        argv = ["redmutex", "run", *options, "a", "--", "sh", "-c", SLOW_JOB, self.redis.directory]
        job = subprocess.Popen(argv, env=environment(url), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        assert job.stdout is not None
        self.assertEqual(job.stdout.readline(), b"\n")
        return job

    def assert_try_follows(self, job: subprocess.Popen[bytes], url: str = OTHER_HOST, *options: str) -> str:
        """The command of the try fails if the job still runs. Return what the try has printed."""
        done = self.command("run", "-n", *options, "a", "--", "flock", "-n", self.redis.directory, "true", url=url)
        self.assertEqual(job.wait(world.WAIT_S), LOST)
        self.assertNotIn("no reply", done.stderr)
        return done.stderr

    def assert_try_is_prompt(self, url: str = OTHER_HOST) -> None:
        self.assertEqual(self.command("run", "-n", "a", "true", url=url).stderr, "")

    def connect(self, daemon: Any) -> Connection:
        connection = Connection(daemon.path)
        self.addCleanup(connection.close)
        connection.ok("EXISTS other")
        return connection

    def ask_in_grace(self, connection: Connection, request: str = "ACQUIRE a") -> str:
        """Return the warning, once the request is granted."""
        connection.say(f"@a {request}")
        warning = connection.hear()
        self.assertIn(NOTICE, warning.replace("%20", " "))
        self.assertRegex(connection.hear(), "^@a OK")
        return str(warning)

    def start_quorum(self) -> list[Any]:
        servers = [self.server(port) for port in QUORUM_PORTS]
        self.redis = servers[0]
        return servers


class Flush(GraceCase):
    def test_try_waits_and_says_why(self) -> None:
        job = self.start_job()
        self.await_listener()
        self.redis.ask("FLUSHALL")
        self.assertRegex(self.assert_try_follows(job), f"'a': waiting 2s {NOTICE}: .*disappeared")

    def test_request_without_a_tag_gets_only_its_reply(self) -> None:
        holder, other = self.connect(service()), self.connect(service())
        holder.ok("ACQUIRE a")
        self.await_listener()
        self.redis.ask("FLUSHALL")
        other.ok("ACQUIRE a")
        self.assertRegex(holder.hear(), "^EVENT CAUSE a")

    def test_each_slot_waits(self) -> None:
        holder = self.connect(service("slots = 2"))
        holder.ok("ACQUIRE a")
        hosts = [self.connect(service("slots = 2")) for _ in range(2)]
        self.await_listener()
        self.redis.ask("FLUSHALL")
        for host in hosts:
            host.say("@a ACQUIRE a")
            self.assertRegex(host.hear(), "^EVENT WARNING")
        for host in hosts:
            self.assertRegex(host.hear(), "^@a OK")

    def test_reader_waits_for_a_writer(self) -> None:
        job = self.start_job()
        self.await_listener()
        self.redis.ask("FLUSHALL")
        self.assert_try_follows(job, OTHER_HOST, "-s")

    def test_writer_waits_for_a_reader(self) -> None:
        job = self.start_job(URL, "-s")
        self.await_listener()
        self.redis.ask("FLUSHALL")
        self.assert_try_follows(job)

    def test_quorum(self) -> None:
        servers = self.start_quorum()
        job = self.start_job(QUORUM)
        for self.redis in reversed(servers):
            self.await_listener()
        for server in servers:
            server.ask("FLUSHALL")
        self.assert_try_follows(job, f"{QUORUM}/0")

    def test_clients_that_give_up_early_do_not_prolong_the_grace_period(self) -> None:
        hung, daemon = service(), service()
        self.connect(hung).ok("ACQUIRE a")
        self.await_listener()
        hung.signal(signal.SIGSTOP)
        self.redis.ask("FLUSHALL")
        start = time.monotonic()

        def is_granted() -> bool:
            with contextlib.closing(Connection(daemon.path)) as impatient:
                impatient.say("@a ACQUIRE a wait=forever")
                return bool(impatient.hear().startswith("@a OK"))

        world.until("the grant", is_granted)
        self.assertGreater(time.monotonic() - start, 1.9)

    def test_holders_that_have_outlasted_their_counter_delay_nobody(self) -> None:
        for settings, request in ("slots = 2", "ACQUIRE a"), ("", "ACQUIRE a mode=shared"):
            with self.subTest(settings):
                self.await_listener(0)
                holder, other = self.connect(service(settings)), self.connect(service(settings))
                holder.ok(request)
                self.await_listener()
                self.redis.ask("DEL", COUNTER)
                other.say(f"@a {request}")
                self.assertRegex(other.hear(), "^@a OK")
                for connection in (holder, other):
                    connection.ok("QUIT")


class Deletion(GraceCase):
    def test_deleted_or_evicted_key(self) -> None:
        job = self.start_job()
        self.await_listener()
        self.redis.ask("DEL", KEY)
        self.assert_try_follows(job)

    def test_deleted_slot(self) -> None:
        job = self.start_job(f"{URL}?slots.a=2")
        self.await_listener()
        self.redis.ask("DEL", KEY)
        self.assert_try_follows(job, f"{OTHER_HOST}?slots.a=2")

    def test_deleted_key_that_is_not_announced(self) -> None:
        job = self.start_job(f"{URL}?announce=no")
        self.await_armed()
        self.redis.ask("DEL", KEY)
        self.assert_try_follows(job, f"{OTHER_HOST}?announce=no")

    def test_eviction_of_the_lock_and_its_announcement(self) -> None:
        job = self.start_job()
        self.await_armed()
        self.redis.ask("CONFIG", "SET", "maxmemory-policy", "volatile-ttl")
        self.redis.ask("CONFIG", "SET", "maxmemory-samples", 64)
        self.redis.ask("CONFIG", "SET", "maxmemory", 4 << 20)
        for i in range(4000):  # these keys outlive the lock, but not its counter
            self.redis.ask("SET", f"cache:{i}", "x" * 20000, "EX", 600)
            if not self.redis.ask("EXISTS", KEY, f"{{{KEY}}}:holder"):
                break
        self.redis.ask("CONFIG", "SET", "maxmemory", 0)
        self.assertTrue(self.redis.ask("EXISTS", COUNTER))
        self.assert_try_follows(job)

    def test_waiter_whose_attempt_is_a_bare_set(self) -> None:
        holder, other = self.connect(service()), self.connect(service())
        other.ok(f"RELEASE a {other.ok('ACQUIRE a').split()[1]}")
        holder.ok("ACQUIRE a")
        self.await_armed()
        self.redis.ask("DEL", KEY)
        self.ask_in_grace(other)

    def test_each_orderly_end_disarms_the_counter(self) -> None:
        holder, other = self.connect(service()), self.connect(service())
        for options, releaser in ("", holder), (" hold=60000", holder), ("", other):
            self.redis.ask("DEL", KEY)
            token = holder.ok(f"ACQUIRE a{options}").split()[1]
            self.await_armed()
            releaser.ok(f"RELEASE a {token}")
            self.assertRegex(self.redis.ask("GET", COUNTER), b"^[1-9]")
            self.assertGreater(self.redis.ask("PTTL", COUNTER), 0)
        self.assert_try_is_prompt()

    def test_key_of_a_hung_host_passes_on_after_a_grace_period(self) -> None:
        hung = service()
        self.connect(hung).ok("ACQUIRE a ttl=600000")
        self.await_armed()
        hung.signal(signal.SIGSTOP)
        self.redis.ask("PEXPIRE", KEY, 1)
        world.until("the expiry", lambda: not self.is_held("a"))
        self.ask_in_grace(self.connect(service()))

    def test_key_of_a_dead_daemon_delays_nobody(self) -> None:
        daemon = service()
        self.connect(daemon).ok("ACQUIRE a")
        self.await_armed()
        daemon.kill()
        self.await_listener(0)
        self.redis.ask("DEL", KEY)
        self.assert_try_is_prompt()


class Restart(GraceCase):
    """The jobs have no fences, because their locks would be restored otherwise: see check_forgotten.py."""

    def crash(self) -> None:
        self.redis.kill()
        with contextlib.suppress(resp.ServerError):  # it is loading its data
            self.redis.start()

    def test_empty_server_and_a_running_daemon(self) -> None:
        job = self.start_job(f"{URL}?fence=no")
        self.command("acquire", "--detach", "other", url=OTHER_HOST)  # keeps the daemon
        self.crash()
        self.assertRegex(self.assert_try_follows(job), f"{NOTICE}: Redis has just started.*hint: .*listen_for_loss=no")

    def test_snapshot_with_the_counter_and_a_new_daemon(self) -> None:
        if b"rdb_last_load_keys_loaded" not in self.redis.ask("INFO"):
            self.skipTest("this server does not tell whether it has loaded keys")
        self.command("run", "a", "true")
        self.redis.ask("SAVE")
        job = self.start_job(f"{URL}?fence=no")
        self.crash()
        self.assert_try_follows(job)

    def test_new_daemon_that_could_not_reach_the_server_at_first(self) -> None:
        self.redis.kill()
        daemon = service()
        daemon.until_it_logs("refused")
        self.redis.start()
        self.ask_in_grace(Connection(daemon.path), "ACQUIRE a wait=forever")

    def test_slots_shared_locks_and_locks_without_fences(self) -> None:
        cases = [("slots = 2", ""), ("", " mode=shared"), ("fence = no", "")]
        hosts = [self.connect(service(settings)) for settings, _ in cases]
        self.crash()
        for i, host in enumerate(hosts):
            host.say(f"@a ACQUIRE n{i} wait=forever{cases[i][1]}")
        for host in hosts:
            self.assertRegex(host.hear(), "^EVENT WARNING")

    def test_node_of_a_cluster(self) -> None:
        other, self.redis = (self.server(port, "--cluster-enabled", "yes") for port in (7002, 7003))
        other.ask("CLUSTER", "ADDSLOTS", 0)
        self.redis.ask("CLUSTER", "ADDSLOTS", *range(1, 16384))
        other.ask("CLUSTER", "MEET", "127.0.0.1", 7003)
        world.until("the cluster", lambda: all(b"state:ok" in n.ask("CLUSTER", "INFO") for n in (other, self.redis)))
        host = self.connect(service(url="redis://127.0.0.1:7002"))
        self.crash()
        start = time.monotonic()
        host.say("@a ACQUIRE a wait=forever")
        while not host.hear().startswith("@a OK"):
            pass
        self.assertGreater(time.monotonic() - start, 2.9)

    def test_quorum_waits_only_for_a_majority(self) -> None:
        servers = self.start_quorum()
        host = self.connect(service(url=QUORUM))
        self.crash()
        reply = host.ask("@a ACQUIRE b wait=forever")
        self.assertRegex(reply, "^@a OK")
        host.ok(f"RELEASE b {reply.split()[2]}")
        for server in servers:
            server.kill()
        for server in servers:
            server.start()
        host.say("@a ACQUIRE a wait=forever")
        # A server that returns later than the others prolongs the grace period, with another warning.
        warnings = []
        while (line := host.hear()).startswith("EVENT WARNING"):
            warnings.append(line)
        self.assertRegex(line, "^@a OK")
        self.assertEqual({NOTICE in warning.replace("%20", " ") for warning in warnings}, {True})

    def test_promoted_replica_behind_a_plain_url(self) -> None:
        """The new master has a log with the counter, but the lock may not have reached it."""
        replica = self.server(7002, "--appendonly", "yes", "--replicaof", "127.0.0.1", "7001")
        self.redis.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        host = self.connect(service())
        host.ok(f"RELEASE a {host.ok('ACQUIRE a').split()[1]}")
        world.until_replicated(self.redis, replica)
        self.redis.kill()
        replica.ask("REPLICAOF", "NO", "ONE")
        if replica.ask("CONFIG", "SET", "port", 7001) != b"OK":
            self.skipTest("this server cannot change its port")
        self.ask_in_grace(host, "ACQUIRE a wait=forever")

    def test_new_server_with_a_new_daemon_is_prompt(self) -> None:
        self.assert_try_is_prompt()

    def test_restart_with_a_log_is_prompt(self) -> None:
        self.redis = self.server(7002, "--appendonly", "yes", "--appendfsync", "always")
        host = self.connect(service(url="redis://127.0.0.1:7002"))
        host.ok(f"RELEASE a {host.ok('ACQUIRE a').split()[1]}")
        self.crash()
        host.say("@a ACQUIRE a wait=forever")
        self.assertRegex(host.hear(), "^@a OK")

    def test_setting_for_test_suites(self) -> None:
        peer = Peer(f"{URL}?listen_for_loss=no")
        self.crash()
        peer.say("@a ACQUIRE a wait=forever")
        self.assertRegex(peer.hear(), "^@a OK")


class WithoutInfo(GraceCase):
    """The daemon cannot see a restart, so it takes an outage for one."""

    def setUp(self) -> None:
        super().setUp()
        self.redis = self.server(7002, "--user", "locker", "on", ">secret", *all_permissions(), "-info")

    def service(self, settings: str = "") -> Any:
        return service(settings, "redis://locker:secret@127.0.0.1:7002")

    def crash(self, daemon: Any) -> None:
        """Keep the server away until an attempt of `daemon` has failed."""
        self.redis.kill()
        daemon.until_it_logs("refused")
        with contextlib.suppress(resp.ServerError):  # it is loading its data
            self.redis.start()

    def test_host_that_was_not_waiting_gives_a_grace_period(self) -> None:
        daemon = self.service()
        host = self.connect(daemon)
        self.crash(daemon)
        self.ask_in_grace(host, "ACQUIRE a wait=forever")

    def test_snapshot_with_the_counter(self) -> None:
        daemon = self.service()
        host = self.connect(daemon)
        host.ok(f"RELEASE a {host.ok('ACQUIRE a').split()[1]}")
        self.redis.ask("SAVE")
        self.crash(daemon)
        self.ask_in_grace(host, "ACQUIRE a wait=forever")

    def test_new_daemon_that_could_not_reach_the_server_at_first(self) -> None:
        self.redis.kill()
        daemon = self.service()
        daemon.until_it_logs("refused")
        self.redis.start()
        self.ask_in_grace(Connection(daemon.path), "ACQUIRE a wait=forever")

    def test_holder_gets_its_forgotten_key_back(self) -> None:
        slow, daemon = self.service(), self.service()
        holder, other = self.connect(slow), self.connect(daemon)
        holder.ok("ACQUIRE a")
        self.await_listener()
        slow.signal(signal.SIGSTOP)
        self.crash(daemon)
        world.until("the connection", lambda: other.ask("EXISTS a").startswith("OK"))
        self.assertRegex(other.ask("@a ACQUIRE a"), "^EVENT WARNING")
        slow.signal(signal.SIGCONT)
        self.assertRegex(other.hear(), "^@a ERR already_locked")

    def test_refused_spare_delays_nobody(self) -> None:
        daemon = self.service()
        host = self.connect(daemon)
        self.redis.ask("ACL", "SETUSER", "locker", "off")  # only for new connections; the spare comes after 2 s
        if self.redis.ask("CLIENT", "LIST").count(b"user=locker") > 1:
            self.skipTest("the spare has connected too early")
        daemon.until_it_logs("WRONGPASS")
        self.redis.ask("ACL", "SETUSER", "locker", "on")
        daemon.until_it_logs("connection restored")
        self.assertRegex(host.ask("@a ACQUIRE a"), "^@a OK")

    def test_closed_connection_delays_nobody(self) -> None:
        host = self.connect(self.service("pool_size = 1"))  # a spare could still be connecting
        self.assertRegex(host.ask("@a ACQUIRE a"), "^@a OK")
        self.assertGreater(self.redis.ask("CLIENT", "KILL", "USER", "locker"), 0)
        self.assertRegex(host.ask("@b ACQUIRE b wait=forever"), "^@b OK")


@for_clients(LIBRARIES)
class Clients(GraceCase):
    def test_try_waits_and_its_program_is_told_why(self) -> None:
        holder = self.holder()
        holder.lock("b")
        holder.release()
        self.redis.kill()
        self.redis.start()
        holder.lock("a")
        self.assertIn(NOTICE, holder.errors())


class Break(GraceCase):
    def test_live_job_through_another_daemon(self) -> None:
        job = self.start_job()
        self.await_listener()
        self.command("break", "a", url=OTHER_HOST)
        self.assert_try_follows(job)

    def test_live_job_through_its_own_daemon_with_a_silent_waiter(self) -> None:
        job = self.start_job()
        argv = ["redmutex", "run", "a", "--", "flock", "-n", self.redis.directory, "true"]
        waiter = subprocess.Popen(argv, env=environment(OTHER_HOST), stderr=subprocess.PIPE)
        world.until("the waiter", lambda: self.redis.ask("EXISTS", f"{{{KEY}}}:host-queue"))
        self.await_listener()
        self.command("break", "a")
        self.assertNotIn(NOTICE.encode(), waiter.communicate(timeout=world.WAIT_S)[1])
        self.assertEqual((job.wait(world.WAIT_S), waiter.returncode), (LOST, 0))

    def test_slots_shared_locks_and_quorums(self) -> None:
        servers = [self.redis, self.redis, self.start_quorum()[0]]
        cases = [("slots = 2", URL, ""), ("", f"{URL}/1", " mode=shared"), ("", QUORUM, "")]
        pairs = [[self.connect(service(settings, url)) for _ in range(2)] for settings, url, _ in cases]
        for (holder, _), (_, _, options) in zip(pairs, cases):
            holder.ok(f"ACQUIRE a{options}")
        for server, channel in zip(servers, ("lost", "lost:1", "lost")):
            world.until("the listener", lambda: server.ask("PUBSUB", "NUMSUB", f"{{{KEY}}}:{channel}")[1])
        time.sleep(0.2)  # for the other servers of the quorum
        for _, other in pairs:
            other.ok("BREAK a")
            other.say("@a ACQUIRE a")
            self.assertRegex(other.hear(), "^EVENT WARNING")

    def test_local_lock_among_many(self) -> None:
        daemon = world.Daemon("[mutex *]\nurl = local:\n")
        crowd, holder, other = (self.connect(daemon) for _ in range(3))
        for i in range(300):
            crowd.ok(f"ACQUIRE n{i} renew=yes")
        holder.ok("ACQUIRE a renew=yes")
        time.sleep(1)  # a younger lock gets no grace period
        other.ok("BREAK a")
        self.assertRegex(holder.hear(), "^EVENT LOST a .* broken")
        self.ask_in_grace(other)

    def test_fence_grows_although_the_clock_is_behind_the_counter(self) -> None:
        self.redis.ask("SET", COUNTER, int(time.time() + 3600) * 10**6)
        holder = self.connect(service())
        holder.ok("ACQUIRE a")
        last = int(self.redis.ask("GET", COUNTER))
        self.await_listener()
        other = self.connect(service())
        other.ok("BREAK a")
        self.ask_in_grace(other)
        self.assertRegex(self.redis.ask("GET", COUNTER), b"^[1-9]")
        self.assertGreater(int(self.redis.ask("GET", COUNTER)), last)

    def test_detached_lock_cooldown_and_dead_daemon_are_prompt(self) -> None:
        daemon = service()
        self.connect(daemon).ok("ACQUIRE a")
        self.await_listener()
        daemon.kill()
        self.await_listener(0)
        for words in ([], ["acquire", "--detach", "a"], ["run", "--hold", "10m", "a", "true"]):
            if words:
                self.command(*words)
            self.command("break", "a")
            self.assert_try_is_prompt()


class Mixed(GraceCase):
    def test_earlier_release_takes_a_higher_fence_from_a_flagged_counter(self) -> None:
        old, holder, breaker = self.connect(old_service()), self.connect(service()), self.connect(service())
        old.ok(f"RELEASE a {old.ok('ACQUIRE a').split()[1]}")  # its next attempt is a bare INCR
        holder.ok("ACQUIRE a")
        self.await_listener()
        breaker.ok("BREAK a")
        flagged = self.redis.ask("GET", COUNTER)
        self.assertRegex(flagged, b"^0")
        old.ok("ACQUIRE a")
        self.assertGreater(int(self.redis.ask("GET", COUNTER)), int(flagged))

    def test_earlier_release_takes_a_higher_fence_from_an_armed_counter(self) -> None:
        old, holder = self.connect(old_service()), self.connect(service())
        old.ok(f"RELEASE a {old.ok('ACQUIRE a').split()[1]}")
        holder.ok("ACQUIRE a")
        self.await_armed()
        armed = self.redis.ask("GET", COUNTER)
        self.assertRegex(old.ask("ACQUIRE a"), "^ERR already_locked")
        self.redis.ask("DEL", KEY)
        old.ok("ACQUIRE a")
        self.assertGreater(int(self.redis.ask("GET", COUNTER)), int(armed))

    def test_holder_of_an_earlier_release_gets_its_time(self) -> None:
        holder, other = self.connect(old_service()), self.connect(service())
        holder.ok("ACQUIRE a")
        self.await_listener()
        other.ok("BREAK a")
        self.ask_in_grace(other)
