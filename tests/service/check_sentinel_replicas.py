# SPDX-License-Identifier: MIT
"""With Sentinel and default settings, no failover gives a second holder, and a missing replica costs little."""

from __future__ import annotations

import copy
import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import machines
import own_machine
import stores
import world
from holders import REDMUTEX
from sentinel_case import JOB, NOT_CONFIRMED, Host, Relay, SentinelCase, empty, restart, restart_slowly, url_of
from shared_clock import SharedClock

PATIENCE_S = 25  # after which a replica that the sentinels reach no longer counts
NEW_RULES = ("+sentinel|replicas", "+sentinel|sentinels")


class ReplicaCase(SentinelCase):
    def working_host(self, *arguments: Any) -> Host:
        host = self.host(*arguments)
        self.assertEqual(self.replica.ask("EXISTS", self.next_lock(host)), 1)
        return host

    def lag_s(self) -> int:
        return int(re.findall(rb"lag=(\d+)", self.master.replication())[0])

    def stall_replica(self) -> None:
        """The sentinels still reach both servers."""
        self.cut([self.master], [self.replica])

    def move_replica_away(self, round_trip_s: float) -> Relay:
        for sentinel in self.sentinels:  # or they would point the replica at the master again
            sentinel.ask("SENTINEL", "SET", "mymaster", "failover-timeout", stores.NEVER_MS)
        relay = Relay(self.master, delay_s=round_trip_s / 2)
        self.replica.ask("REPLICAOF", relay.host, relay.port)
        world.until("the replica", lambda: stores.has_data(self.replica) and relay.clients)
        self.until_in_step()
        return relay

    def lag_and_fail_over(self, host: Host) -> None:
        self.stall_replica()
        world.until("a lag", lambda: self.lag_s() >= 5)
        self.assert_grants_nothing(host)
        self.master.kill()
        self.promote_replica(self.sentinels)
        self.assert_grants_soon(host)

    def split(self, side: Sequence[Any], resets: bool = False) -> None:
        """Separate these processes and the master from the replica and the other sentinels."""
        near = [self.master, *side]
        far = [one for one in (self.replica, *self.sentinels) if one not in near]
        if not resets:
            self.cut(near, far)
            return
        pairs = [(a.address, b.address) for a in self.machines_of(*near) for b in self.machines_of(*far)]
        rules = [f"from {a} to {b} prohibit" for pair in pairs for a, b in (pair, pair[::-1])]
        with world.paused(*(one.process.pid for one in side)):
            for server in far:
                for kind in ("normal", "pubsub"):
                    server.ask("CLIENT", "KILL", "TYPE", kind)
            machines.ip(f"rule add {rule}" for rule in rules)
            self.addCleanup(machines.ip, [f"rule delete {rule}" for rule in rules])
            self.master.ask("CLIENT", "KILL", "TYPE", "replica")


class Failovers(ReplicaCase):
    def test_lagging_replica_is_not_promoted_without_a_granted_lock(self) -> None:
        self.lag_and_fail_over(self.working_host())

    def test_job_with_a_url_does_not_run_before_the_replica_has_its_lock(self) -> None:
        variables = {**os.environ, "REDMUTEX_URL": self.store.url}
        self.addCleanup(own_machine.end_daemons)
        self.stall_replica()
        job = [REDMUTEX, "run", "-w", "3", "job", "--", "echo", "ran"]
        refused = subprocess.run(job, env=variables, capture_output=True, text=True)
        self.assertEqual((refused.returncode, refused.stdout), (os.EX_UNAVAILABLE, ""), refused.stderr)
        self.network.heal()
        job[3] = str(world.WAIT_S)
        self.assertEqual(subprocess.check_output(job, env=variables, text=True), "ran\n")

    def test_hidden_replica_counts_while_it_lags(self) -> None:
        self.replica.ask("CONFIG", "SET", "replica-announced", "no")
        for sentinel in self.sentinels:
            world.until("a hidden replica", lambda: not sentinel.ask("SENTINEL", "REPLICAS", "mymaster"))
        self.lag_and_fail_over(self.working_host())

    def test_ordered_failover_loses_no_granted_lock(self) -> None:
        host = self.working_host()
        self.store.order_failover()
        granted = []
        while not self.replica.is_master() and len(granted) < 1000:
            granted.append(self.next_lock(host))
        world.until("the promotion", self.replica.is_master)
        granted += [self.next_lock(host) for _ in range(10)]
        self.assertEqual(self.replica.ask("EXISTS", *granted), len(granted))

    def test_job_lives_and_locks_work_after_the_only_replica_is_promoted(self) -> None:
        host, other = self.working_host(), self.working_host()
        token = host.lock("job", JOB)
        self.master.kill()
        self.promote_replica(self.sentinels)
        self.assert_grants_soon(host, other, self.host())
        self.assertRegex(host.ask(f"EXTEND job {token}"), "^OK")
        self.assertRegex(other.ask("ACQUIRE job wait=0"), "^ERR already_locked")

    def test_once_job_is_not_repeated_after_its_host_and_the_master_die(self) -> None:
        relay = self.move_replica_away(0.25)
        host = self.working_host()
        request = f"{JOB} once=3600000"
        self.assertRegex(host.ask(f"RELEASE job {host.lock('job', request)} done=yes"), "^OK")
        relay.end()
        host.kill()
        self.master.kill()
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "SET", "mymaster", "failover-timeout", 4000)
        self.promote_replica(self.sentinels)
        self.assertRegex(self.host().ask(f"ACQUIRE job wait=10000 {request}"), "^ERR already_done")


class DistantMaster(ReplicaCase):
    """The replica is much nearer to the master than the daemon is, so locks are written behind an unanswered WAIT."""

    def test_each_lock_in_flight_needs_the_replica(self) -> None:
        relay = Relay(self.master, delay_s=0.05)
        for sentinel in self.sentinels:
            empty(sentinel, relay)
            sentinel.ask("SENTINEL", "SET", "mymaster", "failover-timeout", stores.NEVER_MS)
        for sentinel in self.sentinels:
            world.until(
                "the replica", lambda: any(b"ok" in one for one in sentinel.ask("SENTINEL", "REPLICAS", "mymaster"))
            )
        host = self.working_host("", "command_timeout_ms = 10000")

        def ask_in_one_round_trip() -> list[str]:
            first, second = next(self.names), next(self.names)
            host.client.say(f"@first ACQUIRE {first}")
            world.until("the first key", lambda: self.master.ask("EXISTS", first) == 1)
            host.client.say(f"@second ACQUIRE {second}")
            return [host.client.hear().split(" ", 1)[1] for _ in range(2)]

        for reply in ask_in_one_round_trip():
            self.assertRegex(reply, "^OK")
        self.stall_replica()
        for reply in ask_in_one_round_trip():
            self.assertRegex(reply, NOT_CONFIRMED)


class WithoutLog(ReplicaCase):
    def host_on(self, clock: SharedClock) -> Host:
        machine = copy.copy(self.network.new_machine())
        machine.before = [*machine.before, "env", *(f"{name}={value}" for name, value in clock.variables.items())]
        return self.working_host("", "connect_timeout_ms = 60000\ncommand_timeout_ms = 60000", machine)

    def test_grants_are_3_s_late_after_a_failover(self) -> None:
        if os.path.samefile(REDMUTEX, world.DAEMON):  # the static file
            self.skipTest("the daemon is not on the test clock")
        for server in self.store.servers:
            self.assertEqual(server.ask("CONFIG", "SET", "appendonly", "no"), b"OK")
        clock = SharedClock(self.sentinels[0].directory)
        host = self.host_on(clock)
        # With a log, the counter of this lock would spare it the delay.
        host.client.ok(f"RELEASE a {host.lock('a')}")
        world.until_replicated(self.master, self.replica)
        host.client.skips_events = False

        def step_until_it_logs(text: str) -> None:
            def has_logged() -> bool:
                clock.advance(0.01)
                host.client.ok("PING")
                return text in host.log_text()

            world.until(text, has_logged)

        clock.stop()
        self.master.kill()
        step_until_it_logs("mymaster: Connection refused")
        with world.paused(host.process.pid):  # until a replica can confirm locks again
            self.promote_replica(self.sentinels)
            restart(self.master)
            self.store.gather(self.replica, [self.master])
            self.master, self.replica = self.replica, self.master
            self.until_in_step()
        step_until_it_logs("mymaster: connection restored")
        host.client.say("@a ACQUIRE a wait=forever")
        warning = host.client.hear().replace("%20", " ")
        self.assertRegex(warning, "^EVENT WARNING .*waiting 3s so that an earlier holder can stop")
        clock.advance(2.9)
        self.assertEqual(host.ask("@ping PING"), "@ping OK")
        self.assertRegex(host.ask("@info INFO a"), "^@info OK .*waiters=1")
        clock.advance(0.1)
        host.client.say("@ping PING")
        self.assertEqual(sorted(host.client.hear().split()[:2] for _ in range(2)), [["@a", "OK"], ["@ping", "OK"]])


class TwoReplicas(ReplicaCase):
    N_REPLICAS = 2

    def test_locks_work_before_the_other_replica_has_the_new_masters_data(self) -> None:
        other, leader = self.store.servers[2], self.sentinels[1]
        hosts = [self.host(), self.host(url_of(Relay(leader)))]
        self.store.forbid_failovers()
        self.replica.ask("CONFIG", "SET", "replica-priority", 1)
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "SET", "mymaster", "failover-timeout", stores.NEVER_MS)
        self.cut([self.replica], [other])
        self.master.kill()
        world.until("the order", lambda: self.store.ask_for_failover() == b"OK")
        world.until("the promotion", lambda: self.store.only_master() is self.replica)
        self.assert_grants_soon(*hosts, self.host())
        self.assertIn(b"failover_in_progress", self.store.about(leader)[b"flags"])


class Splits(ReplicaCase):
    def check_old_side(self, resets: bool) -> None:
        busy, idle = self.working_host(), self.working_host()
        token = busy.lock("job", JOB)
        self.split([self.sentinels[0], busy, idle], resets)
        self.assert_grants_nothing(busy, wait_s=1)
        self.promote_replica(self.sentinels[1:])
        self.assert_grants_nothing(busy, idle, self.host(machine=idle.machine), wait_s=6)
        self.assertRegex(busy.ask(f"EXTEND job {token}"), NOT_CONFIRMED)
        self.assert_grants_soon(self.host(url_of(*self.sentinels[1:])))

    def test_old_side_of_a_silent_split_grants_and_renews_nothing(self) -> None:
        self.check_old_side(resets=False)

    def test_old_side_of_a_resetting_split_grants_and_renews_nothing(self) -> None:
        self.check_old_side(resets=True)

    def test_sentinel_on_the_old_side_may_restart_be_emptied_or_have_two_addresses(self) -> None:
        near = self.sentinels[0]
        urls = [self.store.url, url_of(self.name_of(self.sentinels)), url_of(near, Relay(near), *self.sentinels[1:])]
        hosts = [self.working_host(url) for url in (*urls, url_of(Relay(near)))]
        self.split([near, *hosts], resets=True)
        self.assert_grants_nothing(*hosts)
        restart(near)
        self.assert_grants_nothing(*hosts)
        empty(near, self.master)
        new_hosts = [self.host(url, machine=hosts[0].machine) for url in urls]
        self.assert_grants_nothing(*hosts, *new_hosts, wait_s=5)


class NewReplicas(ReplicaCase):
    """The replica has just copied the master's data."""

    def begin_copy(self) -> None:
        self.replica.destroy()
        self.replica.start()
        self.replica.ask("REPLICAOF", self.master.host, self.master.port)

    def test_new_daemon_waits_for_a_replica_that_has_yet_to_report(self) -> None:
        self.master.ask("CONFIG", "SET", "repl-diskless-sync", "no")  # then the first report takes up to a second
        self.master.ask("CONFIG", "RESETSTAT")
        self.begin_copy()
        world.until("the copy", lambda: b"sync_full:1" in self.master.ask("INFO", "stats"))
        world.until("its end", lambda: b"state=online" in self.master.replication())
        self.next_lock(self.host())
        self.assertIn(b"cmdstat_wait:", self.master.ask("INFO", "commandstats"))

    def test_no_lock_is_granted_without_a_replica_that_has_just_reported(self) -> None:
        host = self.working_host()
        self.master.ask("CONFIG", "SET", "repl-diskless-sync", "yes")
        self.master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        self.begin_copy()
        world.until("the request for a copy", lambda: b"state=wait_bgsave" in self.master.replication())
        self.next_lock(host)
        self.master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        world.until("the report", lambda: self.next_lock(host) and self.master.has_replica_report())
        self.split([self.sentinels[0], host])
        self.assert_grants_nothing(host)


class Outages(ReplicaCase):
    def test_try_succeeds_while_the_replica_is_dead_or_copies(self) -> None:
        host = self.working_host("", "command_timeout_ms = 10000")  # for a busy machine
        self.replica.destroy()
        self.assertRegex(host.ask("ACQUIRE first wait=0"), "^OK")
        self.master.ask("CONFIG", "SET", "rdb-key-save-delay", 60_000_000)
        self.replica.start()
        self.replica.ask("REPLICAOF", self.master.host, self.master.port)
        world.until("the copy", lambda: b"rdb_bgsave_in_progress:1" in self.master.ask("INFO"))
        self.assertRegex(host.ask("ACQUIRE second wait=0"), "^OK")
        self.assertRegex(self.host("", "command_timeout_ms = 10000").ask("ACQUIRE third wait=0"), "^OK")

    def test_replica_that_restarts_slowly_gives_a_short_gap(self) -> None:
        host = self.working_host()
        self.replica.arguments += ("--replicaof", self.master.host, str(self.master.port))
        restart_slowly(self.replica, self.master)
        self.assert_grants_soon(host, self.host())

    def test_silent_replica_gives_a_short_gap_and_counts_again_when_it_returns(self) -> None:
        host = self.working_host()
        with world.paused(self.replica.process.pid):
            self.assert_grants_soon(host, self.host())
        world.until("a confirmed lock", lambda: self.master.ask("WAIT", 1, 100) == 1 and self.waits_again(host))
        self.split([self.sentinels[0], host], resets=True)
        self.assert_grants_nothing(host)

    def waits_again(self, host: Host) -> bool:
        self.master.ask("CONFIG", "RESETSTAT")
        self.next_lock(host)
        return b"cmdstat_wait:" in self.master.ask("INFO", "commandstats")

    def test_job_outlives_the_gap_of_a_cut_replication_link(self) -> None:
        host = self.working_host()
        token = host.lock("job", JOB)
        self.stall_replica()
        self.assert_grants_nothing(host, wait_s=PATIENCE_S // 2)
        self.next_lock(host)
        self.assertRegex(host.ask(f"EXTEND job {token}"), "^OK")

    def test_replica_that_the_sentinels_know_by_two_addresses_counts_once(self) -> None:
        relay = Relay(self.replica)
        self.replica.ask("CONFIG", "SET", "replica-announce-ip", relay.host)
        self.replica.ask("CONFIG", "SET", "replica-announce-port", relay.port)
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        for sentinel in self.sentinels:
            world.until(
                "both", lambda: sum(b"ok" in one for one in sentinel.ask("SENTINEL", "REPLICAS", "mymaster")) == 2
            )
        self.until_in_step()
        self.assert_grants_soon(self.host())

    def test_distant_replica_confirms_whatever_its_priority(self) -> None:
        self.store.forbid_failovers()
        self.move_replica_away(0.25)
        host = self.host()
        for _ in range(5):
            self.assertEqual(self.replica.ask("EXISTS", self.next_lock(host)), 1)

    def test_replica_that_is_always_late_is_named_and_then_left_out(self) -> None:
        self.move_replica_away(0.8)
        host = self.host()
        reply = host.ask("ACQUIRE job wait=3000")
        self.assertRegex(reply, f"{NOT_CONFIRMED}.*{self.replica.address}.*hint: ")
        self.next_lock(host)

    def test_locks_work_while_the_sentinels_are_down(self) -> None:
        host = self.working_host()
        for sentinel in self.sentinels:
            sentinel.kill()
        host.until_it_logs("Connection refused", 3)
        self.assert_grants_soon(host)

    def test_no_locks_while_most_sentinels_and_the_replica_are_down(self) -> None:
        host = self.working_host()
        for sentinel in self.sentinels[1:]:
            sentinel.kill()
        self.replica.kill()
        self.assert_grants_nothing(host)
        warning = "only 1 of 3 sentinels vouch"
        host.until_it_logs(warning)
        self.assertIn(warning, host.status())
        world.until("the reason in an error", lambda: warning in host.ask(f"ACQUIRE {next(self.names)} wait=0"))
        restart(self.sentinels[1])
        self.assert_grants_soon(host)
        self.assertNotIn(warning, host.status())

    def test_reset_of_the_sentinels_forgets_those_that_are_gone_for_good(self) -> None:
        gone = [stores.Sentinel(self.network.new_machine(), self.master) for _ in range(4)]
        for sentinel in self.sentinels:
            world.until("the newcomers", lambda: self.store.about(sentinel)[b"num-other-sentinels"] == b"6")
        for process in (*gone, self.replica):
            process.kill()
        host = self.host()
        self.assert_grants_nothing(host)
        host.until_it_logs("only 3 of 7 sentinels vouch")
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "RESET", "mymaster")
            world.until("the others", lambda: self.store.about(sentinel)[b"num-other-sentinels"] == b"2")
        self.assert_grants_soon(host)

    def test_idle_daemon_asks_only_for_the_master(self) -> None:
        relay = Relay(self.sentinels[0])
        self.working_host(url_of(relay))
        world.until("a usual question", lambda: relay.sent.count(b"GET-MASTER") > relay.sent.count(b"REPLICAS"))
        relay.sent.clear()
        world.until("two further questions", lambda: relay.sent.count(b"GET-MASTER") >= 2)
        self.assertNotIn(b"REPLICAS", relay.sent)


class AccessRules(ReplicaCase):
    def set_rule(self, *missing: str) -> None:
        """Enter the rule of the manual on each sentinel, without these words."""
        manual = Path(world.SRCDIR, "doc/man/redmutexd.8.md").read_text(encoding="utf-8")
        rule = re.findall(r"(?s)ACL SETUSER watcher.*?(?=```)", manual)[0].split()
        for sentinel in self.sentinels:
            self.assertEqual(sentinel.ask(*(word for word in rule if word not in missing)), b"OK")

    def restricted_host(self, *missing: str) -> Host:
        self.set_rule(*missing)
        return self.working_host(f"{self.store.url}?sentinel_password=secret", "sentinel_username = watcher")

    def test_rule_of_the_manual_is_enough(self) -> None:
        host = self.restricted_host()
        self.replica.kill()
        self.assert_grants_soon(host)
        self.assertEqual([sentinel.ask("ACL", "LOG") for sentinel in self.sentinels], [[]] * 3)

    def test_missing_rules_are_named_until_they_are_added(self) -> None:
        host = self.restricted_host(*NEW_RULES)
        hint = f"hint: add {' '.join(NEW_RULES)}"
        self.assertEqual(host.log_text().count(hint), 1)
        self.assertIn(" ".join(NEW_RULES), host.status())
        self.set_rule()
        world.until("the end of the warning", lambda: NEW_RULES[0] not in host.status())

    def test_lag_is_safe_without_the_rules(self) -> None:
        self.lag_and_fail_over(self.restricted_host(*NEW_RULES))

    def test_split_is_safe_without_the_rules(self) -> None:
        host = self.restricted_host(*NEW_RULES)
        self.split([self.sentinels[0], host], resets=True)
        self.assert_grants_nothing(host, wait_s=6)
