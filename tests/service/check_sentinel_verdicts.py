# SPDX-License-Identifier: MIT
"""Locks do without a replica only while the sentinels vouch for the master, whatever those remember or have missed.

Each test has the system service, a URL daemon and a user daemon.
"""

from __future__ import annotations

import os
import time
from collections.abc import Sequence
from typing import Any

import stores
import world
from holders import REDMUTEX, WAIT_MS, Holder
from sentinel_case import JOB, NOT_CONFIRMED, AnyHost, Relay, SentinelCase, empty, hosts_of_each_kind, restart, url_of

CONTAINER = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
SLOW_REPLY = "redmutex: no reply from redmutexd or its store; waiting up to 10s\n"  # a busy machine causes that


class VerdictCase(SentinelCase):
    def hosts(self, url: str = "") -> list[AnyHost]:
        hosts = hosts_of_each_kind(self.network, url or self.store.url)
        self.assert_grants_soon(*hosts)
        return hosts

    def split(self, *side: Any, resets: bool) -> None:
        """Separate these processes and the master from all others."""
        self.store.slow_down_hellos()
        self.network.split_off(*self.machines_of(self.master, *side), resets=resets)

    def add_two_sentinels(self) -> None:
        self.sentinels += [stores.Sentinel(self.network.new_machine(), self.master) for _ in range(2)]
        self.store.until_sentinels_have_met()
        self.store.until_sentinels_see(self.replica)

    def replace_all_sentinels(self) -> None:
        for index in range(3):
            self.store.replace_sentinel(index)
        self.store.until_sentinels_see(self.replica)

    def kill_replica(self, hosts: Sequence[AnyHost]) -> None:
        self.replica.kill()
        self.assert_grants_soon(*hosts)

    def assert_grants_end(self, hosts: Sequence[AnyHost]) -> None:
        """The hosts stay busy until their verdicts have expired."""
        end = time.monotonic() + stores.UNVOUCHED_S
        while time.monotonic() < end:
            for host in hosts:
                host.ask(f"ACQUIRE {next(self.names)} wait=0")
            time.sleep(0.2)
        self.assert_grants_nothing(*hosts, wait_s=2)

    def check_restart_beyond_a_split(self, *loyal: stores.Server) -> None:
        hosts = self.hosts()
        self.kill_replica(hosts)
        tokens = [host.lock(f"job-{n}", JOB) for n, host in enumerate(hosts)]
        self.split(self.sentinels[0], *loyal, *hosts, resets=False)
        self.store.restart_replica(self.replica, self.master)
        self.assert_grants_end(hosts)
        self.promote_replica(self.sentinels[1:])
        for n, host in enumerate(hosts):
            self.assertRegex(host.ask(f"EXTEND job-{n} {tokens[n]}"), NOT_CONFIRMED)


class Splits(VerdictCase):
    def test_firewall_that_resets_connections_lets_no_lock_through(self) -> None:
        hosts = [*self.hosts(), self.host(url_of(self.sentinels[0]))]
        for _ in range(5):
            self.until_in_step()
            self.store.until_sentinels_see(self.replica)
            self.assert_grants_soon(*hosts)
            self.split(self.sentinels[0], *hosts, resets=True)
            self.assert_grants_nothing(*hosts, wait_s=4)
            self.assertIn(b"connected_slaves:0", self.master.replication())
            self.network.heal()

    def test_replica_that_reconnects_just_before_a_split_counts(self) -> None:
        hosts = self.hosts()
        self.kill_replica(hosts)
        self.store.restart_replica(self.replica, self.master)
        world.until("its report", lambda: [self.next_lock(one) for one in hosts] and self.master.has_replica_report())
        self.assert_grants_soon(*hosts)
        self.split(self.sentinels[0], *hosts, resets=True)
        self.assert_grants_nothing(*hosts, wait_s=4)

    def test_replica_that_only_the_master_had_before_a_split_counts(self) -> None:
        """If a split heals only for a moment, the sentinel may regain its peers, but not the replica."""
        near = self.sentinels[0]
        hosts = self.hosts(url_of(near))

        def silence_ms() -> int:
            (replica,) = near.ask("SENTINEL", "REPLICAS", "mymaster")
            return int(replica[replica.index(b"last-ok-ping-reply") + 1])

        self.store.slow_down_hellos()
        self.cut([near], [self.replica], resets=True)
        world.until("the sentinel's loss of the replica", lambda: silence_ms() > 4000)
        self.assert_grants_soon(*hosts)
        self.network.split_off(*self.machines_of(self.master, near, *hosts), resets=True)
        self.assert_grants_nothing(*hosts, wait_s=4)
        self.assertIn(b"connected_slaves:0", self.master.replication())

    def test_old_side_stops_if_the_replica_restarts_beyond_the_split(self) -> None:
        self.check_restart_beyond_a_split()

    def test_one_of_five_sentinels_may_be_emptied_in_a_split(self) -> None:
        self.add_two_sentinels()
        near = self.sentinels[:2]
        hosts = [*self.hosts(), self.host(url_of(*self.sentinels[:3]))]
        self.split(*near, *hosts, resets=True)
        empty(near[0], self.master)
        world.until("its neighbour", lambda: self.store.about(near[0])[b"num-other-sentinels"] == b"1")
        self.assert_grants_nothing(*hosts, self.host(machine=hosts[0].machine), wait_s=6)

    def test_daemon_behind_a_load_balancer_does_not_settle_for_an_emptied_sentinel(self) -> None:
        self.add_two_sentinels()
        emptied, informed, *far = self.sentinels
        balancer = Relay(informed)
        host = self.host(url_of(balancer), f"connect_timeout_ms = {WAIT_MS}")
        self.next_lock(host)
        self.cut([self.master, emptied, informed], [self.replica, *far], resets=True)
        empty(emptied, self.master)
        world.until("its neighbour", lambda: self.store.about(emptied)[b"num-other-sentinels"] == b"1")
        balancer.use_for_new_connections(emptied)
        while "it knows too few other sentinels" not in host.log_text():
            self.assert_grants_nothing(host)
        self.assert_grants_nothing(host, wait_s=16)  # a search without steps ends after 10 s


class TwoReplicas(VerdictCase):
    N_REPLICAS = 2

    def test_old_side_stops_although_a_replica_stays_with_it(self) -> None:
        self.check_restart_beyond_a_split(self.store.servers[2])

    def test_new_daemon_distrusts_an_emptied_sentinel_that_knows_one_replica(self) -> None:
        near, machine = self.sentinels[0], self.network.new_machine()
        self.network.split_off(*self.machines_of(self.master, near, self.store.servers[2]), machine, resets=True)
        world.until("the replica's departure", lambda: b"connected_slaves:1" in self.master.replication())
        empty(near, self.master)
        world.until("the other replica", lambda: self.store.about(near)[b"num-slaves"] == b"1")
        self.assert_grants_nothing(self.host(machine=machine))

    def test_replica_that_stays_with_the_former_master_holds_up_nothing(self) -> None:
        """A leader that remembers replaced replicas tells the others only when it has given up on those."""
        hosts, other = self.hosts(), self.store.servers[2]
        self.store.forbid_failovers()
        self.replica.ask("CONFIG", "SET", "replica-priority", 1)
        for server in (other, self.master):
            server.ask("ACL", "SETUSER", "default", "-slaveof", "-replicaof")
        self.store.order_failover()
        world.until("the promotion", lambda: self.store.only_master() is self.replica)
        self.assert_grants_soon(*hosts, self.host())
        self.assertTrue(other.follows(self.master))


class Outages(VerdictCase):
    def test_locks_work_while_one_of_the_replaced_pods_is_away(self) -> None:
        self.replace_all_sentinels()
        hosts = self.hosts()
        self.sentinels[0].kill()
        self.kill_replica(hosts)

    def test_daemon_behind_a_load_balancer_finds_a_younger_sentinel(self) -> None:
        self.replace_all_sentinels()
        oldest, younger, youngest = self.sentinels
        balancer = Relay(oldest)
        hosts = self.hosts(url_of(balancer))
        youngest.kill()
        balancer.use_for_new_connections(younger)
        self.kill_replica(hosts)

    def test_one_address_is_enough_to_do_without_a_killed_replica(self) -> None:
        self.kill_replica(self.hosts(url_of(self.sentinels[0])))

    def test_status_names_the_dead_replica_before_it_stops_the_locks(self) -> None:
        warning = "the sentinels remember 1 missing replica, so locks will stop if most sentinels are down"
        hosts = self.hosts()
        self.assertNotIn("remember", hosts[0].status())
        self.kill_replica(hosts)
        for host in hosts:
            self.assertRegex(host.status(), f"{warning}.* replaced ones hint: .*SENTINEL RESET")
        for sentinel in self.sentinels[1:]:
            sentinel.kill()
        self.assert_grants_end(hosts)
        for sentinel in self.sentinels[1:]:
            restart(sentinel)
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "RESET", "mymaster")
            self.store.until_sentinels_have_met()
        self.assert_grants_soon(*hosts)
        for host in hosts:
            world.until("the end of the warning", lambda: "remember" not in host.status())

    def test_new_replica_causes_no_warning_on_an_idle_host(self) -> None:
        host = self.host()
        self.next_lock(host)
        newcomer = self.store.add_server("--replicaof", self.master.host, str(self.master.port))
        self.store.until_sentinels_see(newcomer)
        world.until("the daemon's next question", lambda: "waits for 2" in host.status())
        self.assertNotIn("remember", host.status())


class Exits(VerdictCase):
    """Each job has a container, whose URL daemon is killed as soon as the job has ended."""

    def job(self, name: str, url: str = "", parameters: str = "") -> Holder:
        self.master.until_settled()
        path = f"{os.path.dirname(world.DAEMON)}:{os.environ['PATH']}"
        argv = [*CONTAINER, "sh", "-c", '"$@"; exit', "-", REDMUTEX, "run", name, "--", "sh", "-c", "echo held; cat"]
        job = Holder(argv, {"PATH": path, "REDMUTEX_URL": f"{url or self.store.url}?key={{name}}{parameters}"})
        self.addCleanup(job.close)
        job.expect("held")
        return job

    def end_jobs(self, *jobs: Holder) -> None:
        errors_of_starts = [job.errors() for job in jobs]
        for job in jobs:
            job.process.stdin.close()
        for job, earlier in zip(jobs, errors_of_starts):
            self.assertEqual(job.process.wait(world.WAIT_S), 0, job.errors())
            self.assertIn(job.errors().removeprefix(earlier), ("", SLOW_REPLY))

    def test_no_lock_returns_after_a_planned_failover(self) -> None:
        names = [next(self.names) for _ in range(4)]
        jobs = [self.job(name) for name in names]
        self.store.order_failover()
        world.until("the promotion", self.replica.is_master)
        self.end_jobs(*jobs)
        self.assertEqual(self.replica.ask("EXISTS", *names), 0)

    def test_silent_replica_causes_no_warning(self) -> None:
        job = self.job("job")
        with world.paused(self.replica.process.pid):
            self.end_jobs(job)
        self.assertEqual(self.master.ask("EXISTS", "job"), 0)

    def test_exit_takes_one_more_wait_but_not_with_a_plain_url(self) -> None:
        # Without a number, the first WAIT ends after 100 ms, and a replica that is slower gets a second one.
        patient = f"&wait_replicas=1&command_timeout_ms={WAIT_MS}"
        for url, parameters, n_waits in ((self.store.url, patient, 1), (f"redis://{self.master.address}", "", 0)):
            job = self.job(next(self.names), url, parameters)
            self.master.ask("CONFIG", "RESETSTAT")
            self.end_jobs(job)
            self.assertEqual(self.master.n_calls("wait"), n_waits, url)
