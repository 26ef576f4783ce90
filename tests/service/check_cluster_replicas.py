# SPDX-License-Identifier: MIT
"""With default settings, a cluster's replicas confirm each lock, and locks go on when a replica fails."""

from __future__ import annotations

import itertools
import json
import re
import subprocess
import time
import unittest
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import machines
import stores
import world
from holders import REDMUTEX
from sentinel_case import IS_APART, AnyHost, Host, hosts_of_each_kind, restart, restart_slowly
from timeouts import default_timeouts

from mocks import KvrocksProxy

TAG = stores.CONTEST_TAG  # all locks of a test are on one master
KEY_OF_EACH_MASTER = ("a", "b", "c")
NOT_CONFIRMED = "^ERR unavailable .*replicas"
JOB = "ttl=60000 renew=yes"
# A try then has 5 s for the other masters' word, even on a busy machine.
PATIENT = "command_timeout_ms = 10000"


@default_timeouts
@unittest.skipUnless(IS_APART, "this needs network namespaces with veth devices")
class NetworkCase(unittest.TestCase):
    def setUp(self) -> None:
        self.network = machines.Network(is_apart=True)
        self.addCleanup(self.network.end)
        self.addCleanup(world.clean_up)
        self.names = (f"{TAG}{n}" for n in itertools.count())

    def assert_try_succeeds(self, host: Host) -> str:
        name = next(self.names)
        self.assertRegex(host.ask(f"ACQUIRE {name}"), "^OK", host.log_text())
        return name

    def assert_grants_soon(self, host: AnyHost) -> None:
        """The wait ends before the patience of 25 s does."""
        self.assertRegex(host.ask(f"ACQUIRE {next(self.names)} wait=15000"), "^OK", host.log_text())


class ClusterCase(NetworkCase):
    """Three masters with a replica each. A replica takes over only when a test says so."""

    def setUp(self) -> None:
        super().setUp()
        nemesis = SimpleNamespace(network=self.network, chance=None)
        self.store = stores.Cluster(nemesis, stores.Setup("cluster", n_replicas=1))
        self.master, (self.replica,) = self.store.shard(TAG)
        self.other_masters = [server for server in self.store.masters() if server is not self.master]
        self.store.forbid_failovers()
        self.until_in_step()

    def until_in_step(self) -> None:
        """This waits for the replicas of all masters, since `status` shows the lowest number."""
        masters = [self.master, *self.other_masters]
        for key in KEY_OF_EACH_MASTER:
            self.assertEqual(self.store.shard(key)[0].ask("SET", key, "data"), b"OK")
        for master in masters:
            world.until("the replica", master.has_replica_report)
        for master in masters:
            world.until("the map", lambda: all(len(one) == 4 for one in master.ask("CLUSTER", "SLOTS")))

    def host(self, settings: str = "") -> Host:
        url = "redis-cluster://" + ",".join(server.address for server in (self.master, *self.other_masters))
        return Host(self.network.new_machine(), url, settings)

    def working_host(self, settings: str = "") -> Host:
        host = self.host(settings)
        self.assert_confirmed_lock(host)
        return host

    def next_lock(self, host: AnyHost, options: str = "") -> str:
        name = next(self.names)
        host.lock(name, options)
        return name

    def assert_confirmed_lock(self, host: AnyHost) -> None:
        name = self.next_lock(host)
        self.assertEqual(self.replica.ask("KEYS", name), [name.encode()])

    def assert_grants_nothing(self, *hosts: AnyHost) -> None:
        for host in hosts:
            host.client.say(f"ACQUIRE {next(self.names)} wait=3000")
        for host in hosts:
            self.assertRegex(host.client.reply(), NOT_CONFIRMED, host.log_text())

    def until_late(self) -> None:
        world.until("a lag", lambda: int(re.findall(rb"lag=(\d+)", self.master.replication())[0]) >= 5)

    def n_confirming(self, host: Host) -> int:
        status = subprocess.check_output([REDMUTEX, "-s", host.path, "status", "--json"])  # without any notice
        return int(json.loads(status)["sections"][0]["wait_replicas"])


class Failovers(ClusterCase):
    def test_lagging_replica_is_named_and_the_job_outlives_its_promotion(self) -> None:
        host = self.working_host()
        job = next(self.names)
        token = host.lock(job, JOB)
        self.network.cut([self.master.machine], [self.replica.machine])
        self.until_late()
        self.assert_grants_nothing(host, self.host())
        named = rf"replica {self.replica.address} lags by \d+s and \d+ bytes"
        self.assertRegex(host.command("run", "-n", next(self.names), "true").stdout, f"{named}.*\nhint: ")
        self.assertRegex(host.command("status").stdout, f"warning: .*{named}")
        self.master.kill()
        self.store.promote(self.replica, [])
        self.next_lock(host)
        self.assertRegex(host.ask(f"EXTEND {job} {token}"), "^OK")
        self.assertRegex(self.host().ask(f"ACQUIRE {job} wait=1000"), "^ERR already_locked")

    def test_once_job_is_not_repeated_after_its_host_and_the_master_die(self) -> None:
        host = self.working_host()
        words = ("run", "-w", "30", "--once", "1h", next(self.names), "echo", "the job has run")
        self.master.ask("CONFIG", "RESETSTAT")
        self.assertIn("the job has run", host.command(*words).stdout)
        self.assertGreaterEqual(self.master.n_calls("wait"), 2)  # for the lock and for the mark
        host.kill()
        self.master.kill()
        self.store.promote(self.replica, [])
        again = self.host().command(*words)
        self.assertEqual((again.returncode, "the job has run" in again.stdout), (0, False), again.stdout)


class Splits(ClusterCase):
    def check_split(self, resets: bool) -> None:
        idle, busy = self.host(), self.working_host()
        job = next(self.names)
        token = busy.lock(job, JOB)
        world.until("the idle daemon", lambda: "discovered a cluster" in idle.log_text())
        new_machine = self.network.new_machine()
        self.network.split_off(self.master.machine, idle.machine, busy.machine, new_machine)
        if resets:
            self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        else:
            self.until_late()
        new = Host(new_machine, f"redis-cluster://{self.master.address}")
        self.assert_grants_nothing(idle, busy, new)
        self.assertRegex(busy.ask(f"EXTEND {job} {token}"), NOT_CONFIRMED)

    def test_old_side_of_a_silent_split_grants_and_renews_nothing(self) -> None:
        self.check_split(resets=False)

    def test_old_side_grants_and_renews_nothing_once_its_replica_is_disconnected(self) -> None:
        self.check_split(resets=True)


class Newcomers(ClusterCase):
    def join(self, newcomer: stores.Server) -> None:
        newcomer.ask("CLUSTER", "MEET", self.master.host, self.master.port)
        self.store.make_replica(newcomer, self.master)
        line = f"ip={newcomer.host},port={newcomer.port},state=online,offset=[1-9]".encode()
        world.until("its report", lambda: re.search(line, self.master.replication()))

    def test_newcomer_does_not_stand_in_for_a_stalled_replica(self) -> None:
        newcomer = self.store.add_node()
        self.network.cut([newcomer.machine], [one.machine for one in self.other_masters])  # they have yet to notice it
        self.join(newcomer)
        self.network.cut([self.master.machine], [self.replica.machine])
        self.until_late()
        self.assert_grants_nothing(self.host())

    def test_newcomer_does_not_revive_a_master_that_is_cut_off(self) -> None:
        newcomer, host = self.store.add_node(), self.working_host()
        self.network.split_off(self.master.machine, newcomer.machine, host.machine)
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        # A replacement within a second of the last census, with no lock in between, would go unseen.
        self.assertRegex(host.ask(f"ACQUIRE {next(self.names)}"), NOT_CONFIRMED)
        self.join(newcomer)
        self.assert_grants_nothing(host)

    def test_replica_with_a_new_address_fails_no_try_and_adds_no_lasting_cost(self) -> None:
        """The cluster keeps the old address, as behind a NAT."""
        host = self.working_host(PATIENT)
        self.replica.ask("CONFIG", "SET", "replica-announce-port", 7000)
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        world.until("the new address", lambda: b"port=7000,state=online" in self.master.replication())

        def locks_share_a_census() -> bool:
            self.master.ask("CONFIG", "RESETSTAT")
            for _ in range(10):
                self.assert_try_succeeds(host)
            return self.master.n_calls("info") < 5

        world.until("a verdict", lambda: self.assert_try_succeeds(host) and "wait for 1 instead" in host.log_text())
        world.until("the usual cost", locks_share_a_census)
        with world.paused(self.replica.process.pid):
            self.assert_grants_soon(host)


class Outages(ClusterCase):
    def test_try_succeeds_while_the_replica_is_dead_or_copies(self) -> None:
        host = self.working_host(PATIENT)
        for key in KEY_OF_EACH_MASTER:  # `status` shows the lowest number, so connect to all masters
            host.lock(f"{{{key}}}first")
        self.assertIn("waits for 1 replica\n", host.command("status").stdout)
        self.replica.kill()
        for one in (host, self.host(PATIENT)):
            self.assert_try_succeeds(one)
            self.assertEqual(self.n_confirming(one), 0)
        self.master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        self.master.ask("DEBUG", "CHANGE-REPL-ID")
        restart(self.replica)
        world.until("the copy", lambda: b"state=wait_bgsave" in self.master.replication())
        for one in (host, self.host(PATIENT)):
            self.assert_try_succeeds(one)

    def test_replica_that_restarts_slowly_gives_a_short_gap(self) -> None:
        host = self.working_host()
        restart_slowly(self.replica, self.master, TAG)
        for one in (host, self.host()):
            self.assertRegex(one.ask(f"ACQUIRE {next(self.names)} wait=20000"), "^OK")  # before the patience ends

    def test_silent_replica_gives_a_short_gap_and_counts_again_when_it_returns(self) -> None:
        host = self.working_host()
        with world.paused(self.replica.process.pid):
            self.assertRegex(host.ask(f"ACQUIRE {next(self.names)} wait=20000"), "^OK")  # before the patience ends
            self.assertEqual(self.n_confirming(host), 0)
        world.until("the idle daemon to notice", lambda: self.n_confirming(host) == 1)
        self.assert_confirmed_lock(host)

    def test_job_outlives_the_gap_of_a_cut_replication_link(self) -> None:
        host = self.working_host()
        job = next(self.names)
        token = host.lock(job, JOB)
        self.network.cut([self.master.machine], [self.replica.machine])
        began = time.monotonic()
        self.assertRegex(host.ask(f"ACQUIRE {next(self.names)} wait=45000"), "^OK")
        self.assertGreater(time.monotonic() - began, 20)
        self.assertRegex(host.ask(f"EXTEND {job} {token}"), "^OK")

    def test_replicas_that_cannot_log_in_fail_no_try(self) -> None:
        replicas = [self.replica, self.store.add_node(), self.store.add_node()]
        for replica in replicas[1:]:
            replica.ask("CLUSTER", "MEET", self.master.host, self.master.port)
            self.store.make_replica(replica, self.master)

        def n_replicas_known_to(server: Any) -> int:
            self.master.ask("PUBLISH", "any", "message")  # so that each replica has an offset to tell
            return max(len(one) for one in server.ask("CLUSTER", "SLOTS")) - 3

        for server in (self.master, *self.other_masters):
            world.until("the replicas in the map", lambda: n_replicas_known_to(server) == len(replicas))
        for replica in replicas:
            replica.ask("CONFIG", "SET", "masteruser", "nobody")
            replica.ask("CONFIG", "SET", "masterauth", "wrong")
        self.master.ask("CLIENT", "KILL", "TYPE", "replica")
        for replica in replicas:
            world.until("25 s", lambda: re.search(rb"down_since_seconds:(2[5-9]|[3-9]\d)", replica.replication()))
        for host in hosts_of_each_kind(self.network, self.store.url):
            self.assert_grants_soon(host)
        self.assert_try_succeeds(self.host(PATIENT))
        self.master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 600)
        self.master.ask("CONFIG", "SET", "repl-backlog-size", 16384)
        for _ in range(5):  # so that the replicas need a full copy
            self.master.ask("SET", TAG, "x" * 16384)
        self.replica.ask("CONFIG", "SET", "masteruser", "default")
        world.until("one of them to copy", lambda: b"state=wait_bgsave" in self.master.replication())
        self.assert_try_succeeds(self.host(PATIENT))

    def test_other_masters_are_needed_only_if_the_replica_is_down(self) -> None:
        host = self.working_host()
        self.network.cut([host.machine], [server.machine for server in self.other_masters])
        self.assert_confirmed_lock(host)
        self.replica.kill()
        self.assert_grants_nothing(host)
        reason = "too few other masters vouch"
        world.until("the reason in an error", lambda: reason in host.ask(f"ACQUIRE {next(self.names)} wait=0"))

    def test_missing_rule_is_named_and_a_lag_stays_safe(self) -> None:
        for server in self.store.servers:
            if server.ask("ACL", "SETUSER", "locker", "on", ">pw", "~*", "&*", "+@all", "-cluster|nodes") != b"OK":
                self.skipTest("the server cannot deny a subcommand")
        host = Host(self.network.new_machine(), f"redis-cluster://locker:pw@{self.master.address}")
        self.assert_confirmed_lock(host)
        self.network.cut([self.master.machine], [self.replica.machine])
        self.until_late()
        self.assert_grants_nothing(host)
        self.assertIn("hint: add +cluster|nodes", host.command("status").stdout)
        self.assertEqual(host.log_text().count("+cluster|nodes"), 1)


class WithoutGossip(ClusterCase):
    """A mock of Kvrocks: proxies rewrite each node's view, and its list of replicas, as that server shows them."""

    def setUp(self) -> None:
        super().setUp()
        self.is_replaced = False
        self.proxies = {
            server: KvrocksProxy(server, rewrite=self.rewrite, listener=server.machine.listen())
            for server in self.store.masters()
        }
        for server, proxy in self.proxies.items():
            server.ask("CONFIG", "SET", "cluster-announce-port", proxy.port)
        for server in self.store.masters():
            world.until("the proxies", lambda: all(one[2][1] != 6379 for one in server.ask("CLUSTER", "SLOTS")))
        link = rb"master_port:%d\s+master_link_status:up" % self.proxies[self.master].port
        world.until("the replica's new link", lambda: re.search(link, self.replica.replication()))
        world.until("its report", self.master.has_replica_report)

    def rewrite(self, data: bytes) -> bytes:
        if b"myself," not in data:
            return re.sub(rb"state=online,", b"x" * 12 + b",", data)
        lines = [line.split() for line in data.split(b"\r\n")[1].splitlines()]
        for words in lines:
            words[4:6], words[7] = (b"4999", b"5000"), b"connected"
            if self.is_replaced and words[0].decode() == self.store.ids[self.master]:
                del words[8:]
        view = b"".join(b" ".join(words) + b"\n" for words in lines)
        return b"$%d\r\n%s\r\n" % (len(view), view)

    def hosts(self) -> list[AnyHost]:
        ports = {one[2][0].decode(): one[2][1] for one in self.master.ask("CLUSTER", "SLOTS")}
        return hosts_of_each_kind(self.network, f"redis-cluster://{self.master.host}:{ports[self.master.host]}")

    def test_replica_confirms_each_lock_until_it_dies(self) -> None:
        hosts = self.hosts()
        self.master.ask("CONFIG", "RESETSTAT")
        for host in hosts:
            self.assert_confirmed_lock(host)
        self.assertGreaterEqual(self.master.n_calls("wait"), len(hosts))
        self.replica.kill()
        for host in hosts:
            self.assert_grants_soon(host)

    def test_master_that_was_replaced_grants_nothing(self) -> None:
        hosts = self.hosts()
        self.is_replaced = True
        self.replica.kill()
        self.assert_grants_nothing(*hosts)
        world.until("a probe of each host", lambda: self.proxies[self.master].n_refused >= len(hosts))
        self.assert_grants_nothing(*hosts)


class ManyMasters(NetworkCase):
    N_MASTERS = 30

    def describe_node(self, n: int, is_myself: bool) -> str:
        """A line of nodes.conf. Node 0 has most hash slots, with those of the test, and the only replica."""
        myself = "myself," if is_myself else ""
        head = f"{n + 1:040x} {machines.ROUTER}:{7000 + n}@{17000 + n} {myself}"
        if n == self.N_MASTERS:
            return f"{head}slave {1:040x} 0 0 1 connected"
        slots = str(n - 1) if n else f"{self.N_MASTERS - 1}-{stores.N_SLOTS - 1}"
        return f"{head}master - 0 0 {n + 1} connected {slots}"

    def start_cluster(self) -> None:
        """The nodes start with their configuration, since so many would take long to meet."""
        numbers = range(self.N_MASTERS + 1)
        directory = Path(world.Process().directory)
        options = ("--cluster-enabled", "yes", "--cluster-node-timeout", str(stores.NEVER_MS))
        options += ("--bind", machines.ROUTER, "--protected-mode", "no", "--repl-diskless-sync-delay", "0")
        nodes = []
        for n in numbers:
            lines = [self.describe_node(other, other == n) for other in numbers]
            path = directory / f"nodes-{n}.conf"
            path.write_text("\n".join([*lines, f"vars currentEpoch {self.N_MASTERS} lastVoteEpoch 0", ""]))
            nodes.append(world.Redis("--port", str(7000 + n), "--cluster-config-file", str(path), *options))
        master, *_, self.replica = nodes
        world.until("the cluster", lambda: all(b"cluster_state:ok" in node.ask("CLUSTER", "INFO") for node in nodes))
        world.until("the replica", lambda: b"state=online" in master.ask("INFO", "replication"))
        master.ask("SET", f"{TAG}application", "data")
        world.until("its offset", lambda: re.search(rb",offset=[1-9]", master.ask("INFO", "replication")))

        def has_replica_in_map() -> bool:
            self.replica.ask("PUBLISH", "any", "message")  # its header tells the other nodes the replica's offset
            return any(len(one) > 3 for one in master.ask("CLUSTER", "SLOTS"))

        world.until("the replica in the map", has_replica_in_map)

    def test_first_try_of_a_new_daemon_succeeds_without_the_dead_replica(self) -> None:
        self.start_cluster()
        self.replica.kill()
        host = Host(self.network.new_machine(), f"redis-cluster://{machines.ROUTER}:7000", PATIENT)
        self.assert_try_succeeds(host)
        self.assertIn("locks wait for 0 instead of 1", host.log_text())
