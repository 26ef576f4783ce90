# SPDX-License-Identifier: MIT
"""Outages, mostly of a replica with wait_replicas: no key stays without a holder, and the outage is reported."""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import time
from pathlib import Path
from typing import Any, ContextManager, Iterator, Sequence

import releases
from connection import Connection
from holders import Holder
from resp import ServerError
from url_case import DAEMON, PORT, WAIT_MS, Peer, UrlCase, environment, key_of, start_server, world

PLAIN_URL = f"redis://127.0.0.1:{PORT}"
QUORUM_URL = " ".join(f"redis://127.0.0.1:{PORT + n}" for n in range(3))
KEY = key_of("{name}")  # as with a URL
COMMAND_MS = 3000  # WAIT gets half of it
# Each lock is named after its kind. These are the options of its ACQUIRE.
KINDS = {"plain": "", "slots": "", "shared": "mode=shared", "once": "renew=yes once=60000"}
SETTINGS = {"wait_replicas": 1, "command_timeout_ms": COMMAND_MS, "pool_size": len(KINDS) + 1}
BUSY = 1  # the exit status
OUTAGE = "only 0 of 1 replicas confirmed"
RECOVERY = "the replicas are confirming locks again"


def add_replica(master: Any, port: int) -> Any:
    master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    replica = start_server(port + 100, "--replicaof", "127.0.0.1", str(port))
    world.until_replicated(master, replica)
    return replica


def begins_failover(sentinel: world.Sentinel) -> bool:
    """Sentinel refuses until it has heard from the replica."""
    try:
        return bool(sentinel.ask("SENTINEL", "FAILOVER", "m") == b"OK")
    except ServerError:
        return False


@contextlib.contextmanager
def down(*servers: Any) -> Iterator[None]:
    for server in servers:
        server.kill()
    yield
    for server in servers:
        server.start()


@contextlib.contextmanager
def changed(server: Any, command: str, undo: str) -> Iterator[None]:
    server.ask(*command.split())
    yield
    server.ask(*undo.split())


class OutageCase(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.replica = add_replica(self.redis, PORT)

    def replica_away(self) -> ContextManager[None]:
        return world.paused(self.replica.process.pid)

    def service(self, url: str = PLAIN_URL, program: str = DAEMON, **settings: int) -> Any:
        defaults = "".join(f"{key} = {value}\n" for key, value in {**SETTINGS, **settings}.items())
        sections = f"[defaults]\nurl = {url}\nkey = {KEY}\n{defaults}[mutex slots]\nslots = 2\n[mutex *]\n"
        service = world.Daemon(sections, program=program, start=False)
        service.configure(sections, f"state_file = {service.directory}/state")
        service.start()
        return service

    def connect(self, path: str) -> Connection:
        client = Connection(path, skips_events=True)
        self.addCleanup(client.close)
        return client

    def waiter(self, path: str, name: str, wait_ms: int = WAIT_MS) -> Connection:
        client = self.connect(path)
        client.say(f"ACQUIRE {name} wait={wait_ms} {KINDS.get(name, '')}".strip())
        return client

    def take(self, path: str, names: Sequence[str] = (*KINDS, "slots")) -> tuple[Connection, list[str]]:
        """Take the locks exclusively. Return their holder, and the requests that release them."""
        holder = self.connect(path)
        grants = holder.ok_all([f"@{i} ACQUIRE {name} wait={WAIT_MS}" for i, name in enumerate(names)])
        return holder, [f"{tag} RELEASE {names[int(tag[1:])]} {token}" for tag, _, token, *_ in grants]


class Locks(OutageCase):
    def url_daemon(self) -> str:
        query = "&".join(f"{key}={value}" for key, value in SETTINGS.items())
        peer = Peer(f"{PLAIN_URL}?{query}&slots.slots=2")
        self.addCleanup(peer.close)
        return str(peer.socket.getpeername())

    def last_release(self) -> str:
        return f"{releases.prefix(releases.last())}/sbin/redmutexd"

    def lock_keys(self) -> list[bytes]:
        keys = self.redis.ask("KEYS", "*")
        names = tuple(key_of(name).encode() for name in KINDS)
        return [key for key in keys if key.endswith((*names, b":slot:2", b":shared"))]

    def queue_behind_holder(self, path: str) -> tuple[Connection, list[Connection]]:
        holder, _ = self.take(path)
        waiters = [self.waiter(path, name) for name in KINDS]
        for name in KINDS:
            world.until("the waiter", lambda: "waiters=1" in holder.ok(f"INFO {name}"))
        return holder, waiters

    def until_all_fail(self, path: str) -> None:
        client = self.connect(path)
        for name in KINDS:
            world.until(f"the failure of {name}", lambda: "failure=" in client.ok(f"INFO {name}"))

    def assert_granted(self, waiters: list[Connection]) -> None:
        for waiter in waiters:
            self.assertRegex(waiter.hear(), "^OK")
            waiter.close()

    def assert_all_free(self, path: str) -> None:
        holder, releases = self.take(path)
        holder.ok_all(releases)
        world.until("the removal of all keys", lambda: not self.lock_keys())
        self.assertEqual(self.redis.ask("GET", "application"), b"data")

    def check_abandoned_handover(self, path: str) -> None:
        holder, waiters = self.queue_behind_holder(path)
        with self.replica_away():
            holder.close()
            self.until_all_fail(path)
            for waiter in waiters:
                waiter.close()
            world.until("the removal of all keys", lambda: not self.lock_keys())
        self.assert_all_free(path)

    def check_waiters_let_others_in(self, path: str, program: str = DAEMON) -> None:
        other = self.service(program=program, wait_replicas=0)
        with self.replica_away():
            waiters = [self.waiter(path, name) for name in KINDS]
            self.until_all_fail(path)
            holder, releases = self.take(other.path)
        for name in KINDS:
            self.assertRegex(self.waiter(path, name, wait_ms=0).hear(), "^ERR already_locked")
        holder.ok_all(releases)
        self.assert_granted(waiters)
        self.assert_all_free(other.path)

    def test_service_removes_an_abandoned_handover(self) -> None:
        self.check_abandoned_handover(self.service().path)

    def test_url_daemon_removes_an_abandoned_handover(self) -> None:
        self.check_abandoned_handover(self.url_daemon())

    def test_waiters_of_the_service_let_other_hosts_in(self) -> None:
        self.check_waiters_let_others_in(self.service().path)

    def test_waiters_of_a_url_daemon_let_other_hosts_in(self) -> None:
        self.check_waiters_let_others_in(self.url_daemon())

    def test_waiters_let_a_host_with_the_last_release_in(self) -> None:
        self.check_waiters_let_others_in(self.service().path, self.last_release())

    def test_older_waiters_on_several_hosts_let_another_host_in(self) -> None:
        services = [self.service() for _ in range(3)]
        other = self.service(wait_replicas=0)
        with self.replica_away():
            for service in services:
                self.waiter(service.path, "plain", wait_ms=10 * WAIT_MS)
            world.until("an attempt", lambda: self.is_held("plain"))
            self.take(other.path, ["plain"])

    def test_quorum_removes_an_abandoned_handover(self) -> None:
        replicas = [add_replica(self.server(port), port) for port in (PORT + 1, PORT + 2)]
        service = self.service(QUORUM_URL)
        holder, waiters = self.queue_behind_holder(service.path)
        with world.paused(*(replica.process.pid for replica in replicas)):
            holder.close()
            self.until_all_fail(service.path)
            for waiter in waiters:
                waiter.close()
            world.until("the removal of all keys", lambda: not self.lock_keys())
        self.assert_all_free(service.path)

    def test_stop_leaves_no_key(self) -> None:
        service = self.service(command_timeout_ms=1000)  # a stop does not wait for a longer WAIT
        holder, _ = self.queue_behind_holder(service.path)
        with self.replica_away():
            holder.close()
            self.until_all_fail(service.path)
            self.assertEqual(service.stop(), 0)
            self.assertEqual(self.lock_keys(), [])
            service.start()
        self.assert_all_free(service.path)

    def test_restart_after_a_crash_leaves_no_key(self) -> None:
        service = self.service()
        holder, _ = self.queue_behind_holder(service.path)
        with self.replica_away():
            holder.close()
            self.until_all_fail(service.path)
            world.until("an attempt", self.lock_keys)
            service.kill()
            service.start()
            world.until("the removal of all keys", lambda: not self.lock_keys())
        self.assert_all_free(service.path)

    def check_upgrade_from(self, program: str) -> None:
        installed = Path(world.Process().directory, "redmutexd")
        shutil.copy(program, installed)
        service, other = self.service(program=str(installed)), self.service(wait_replicas=0)
        holder, waiters = self.queue_behind_holder(service.path)
        with self.replica_away():
            holder.close()
            self.until_all_fail(service.path)
            installed.unlink()
            shutil.copy(DAEMON, installed)
            service.signal(signal.SIGUSR2)
            service.until_it_logs("took over")
            self.take(other.path)[0].close()
        self.assert_granted(waiters)
        self.assert_all_free(other.path)

    def test_upgrade_keeps_the_waiters(self) -> None:
        self.check_upgrade_from(DAEMON)

    def test_upgrade_from_the_last_release_keeps_the_waiters(self) -> None:
        self.check_upgrade_from(self.last_release())


class Answers(OutageCase):
    """Three hosts wait for each kind of lock. One must report an outage, and afterwards a held lock is busy for all."""

    def job(self, host: Any, name: str, wait_ms: int) -> Holder:
        distant_hour = (time.localtime().tm_hour + 12) % 24
        options = {"shared": ["--shared"], "once": ["--once-per", f"0 {distant_hour} * * *"]}.get(name, [])
        argv = ["redmutex", "-s", host.path, "run", "-w", f"{wait_ms}ms", *options, name, "true"]
        self.holders.append(Holder(argv, environment(None)))
        return self.holders[-1]

    def statuses(self, hosts: list[Any], wait_ms: int) -> dict[str, set[int]]:
        jobs = {name: [self.job(host, name, wait_ms) for host in hosts] for name in KINDS}
        return {name: {job.process.wait(world.WAIT_S) for job in jobs[name]} for name in KINDS}

    def until_all_can_lock(self, hosts: list[Any]) -> None:
        for host in hosts:
            holder, releases = self.take(host.path)
            holder.ok_all(releases)

    def check(self, outage: ContextManager[None], url: str = PLAIN_URL, wait_replicas: int = 0) -> None:
        hosts = [self.service(url, wait_replicas=wait_replicas) for _ in range(3)]
        self.until_all_can_lock(hosts)
        with outage:
            # Without replicas, the wait ends after one host's attempt has failed, and during the next host's.
            statuses = self.statuses(hosts, COMMAND_MS * 3 // 4)
        for name in KINDS:
            self.assertEqual(statuses[name] - {BUSY}, {os.EX_UNAVAILABLE}, statuses)
        self.until_all_can_lock(hosts)
        self.take(hosts[0].path)
        self.assertEqual(self.statuses(hosts, 100), {name: {BUSY} for name in KINDS})

    def test_server_that_is_down_is_reported(self) -> None:
        self.check(down(self.redis))

    def test_hung_server_is_reported(self) -> None:
        self.check(world.paused(self.redis.process.pid))

    def test_full_server_is_reported(self) -> None:
        self.check(changed(self.redis, "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0"))

    def test_read_only_server_is_reported(self) -> None:
        self.check(changed(self.redis, f"REPLICAOF 127.0.0.1 {PORT + 1}", "REPLICAOF NO ONE"))

    def test_missing_replica_is_reported(self) -> None:
        self.check(self.replica_away(), wait_replicas=1)

    def test_missing_majority_is_reported(self) -> None:
        self.check(down(self.server(PORT + 1), self.server(PORT + 2)), QUORUM_URL)


class Reports(OutageCase):
    def ask(self, service: Any, *words: str, status: int = 0) -> str:
        return str(self.command("-s", service.path, *words, url=None, status=status).stdout)

    def states(self, service: Any) -> set[str]:
        return {section["state"] for section in json.loads(self.ask(service, "status", "--json"))["sections"]}

    def see_outage(self, service: Any, name: str = "plain") -> None:
        self.ask(service, "run", "-n", name, "true", status=os.EX_UNAVAILABLE)
        service.until_it_logs(OUTAGE)

    def assert_outage(self, service: Any) -> None:
        self.assertIn("has too few replicas", self.ask(service, "check", "plain", status=2))
        self.assertRegex(self.ask(service, "status"), f"(?s)failing: .*too few replicas.*warning: .*{OUTAGE}")
        self.assertEqual(self.states(service), {"failing"})

    def assert_recovery(self, service: Any) -> None:
        service.until_it_logs(RECOVERY)
        self.ask(service, "check", "plain")
        self.assertEqual(self.states(service), {"connected"})
        self.assertNotIn(OUTAGE, self.ask(service, "status"))
        self.assertEqual([service.log_text().count(text) for text in (OUTAGE, RECOVERY)], [1, 1])

    def until_probed(self, master: Any) -> None:
        master.ask("CONFIG", "RESETSTAT")
        world.until("a probe", lambda: b"cmdstat_wait:" in (master.ask("INFO", "commandstats") or b""))

    def test_idle_daemon_reports_outage_and_recovery(self) -> None:
        service = self.service()
        with self.replica_away():
            self.see_outage(service)
            self.until_probed(self.redis)
            self.assert_outage(service)
        self.assert_recovery(service)

    def test_failed_renewal_is_reported(self) -> None:
        service = self.service()
        holder = self.waiter(service.path, "plain")
        token = holder.hear().split()[1]
        with self.replica_away():
            self.assertRegex(holder.ask(f"EXTEND plain {token}"), "^ERR unavailable")
            self.assert_outage(service)
        holder.ok(f"EXTEND plain {token}")
        self.ask(service, "check", "plain")
        self.assert_recovery(service)

    def test_url_daemon_reports_outage_and_recovery(self) -> None:
        url = f"{PLAIN_URL}?wait_replicas=1&command_timeout_ms={COMMAND_MS}"
        with Peer(url) as peer:
            with self.replica_away():
                self.command("run", "-n", "plain", "true", url=url, status=os.EX_UNAVAILABLE)
                self.command("check", "plain", url=url, status=2)
                self.assertIn("failing: ", self.command("status", url=url).stdout)
            world.until("the recovery", lambda: "store=" not in peer.ok("INFO plain"))
            self.command("check", "plain", url=url)

    def test_denied_wait_is_not_blamed_on_the_replicas(self) -> None:
        service = self.service()
        self.redis.ask("ACL", "SETUSER", "default", "-wait")
        self.ask(service, "run", "-n", "plain", "true", status=os.EX_UNAVAILABLE)
        self.assertNotIn("too few", self.ask(service, "check", "plain", status=2))
        self.assertIn("cannot wait for replicas: NOPERM", self.ask(service, "status"))
        self.redis.ask("ACL", "SETUSER", "default", "+wait")
        service.until_it_logs(RECOVERY)

    def test_unanswered_probe_closes_its_connection(self) -> None:
        service = self.service()
        self.replica.kill()
        self.see_outage(service)
        self.ask(service, "check", "plain", status=2)
        with world.paused(self.redis.process.pid):
            service.until_it_logs("no reply within")
        self.replica.start()
        self.assert_recovery(service)

    def test_report_follows_a_failover_by_sentinel(self) -> None:
        sentinel = world.Sentinel(f"port {PORT + 1}", f"sentinel monitor m 127.0.0.1 {PORT} 1")
        sentinel.until_ready("the sentinel", lambda: "+slave" in sentinel.log_text())
        service = self.service(f"redis-sentinel://127.0.0.1:{PORT + 1}/m")
        with self.replica_away():
            self.see_outage(service)
            self.redis.kill()
        world.until("the failover", lambda: begins_failover(sentinel))
        self.until_probed(self.replica)
        world.until("the new master", lambda: "too few replicas" in self.ask(service, "info", "plain"))
        self.assertNotIn(RECOVERY, service.log_text())
        add_replica(self.replica, PORT + 100)
        self.assert_recovery(service)

    def test_cluster_reports_only_the_shard_without_a_replica(self) -> None:
        options = ("--cluster-enabled", "yes", "--repl-diskless-sync-delay", "0")
        healthy, lonely, *replicas = nodes = [self.server(PORT + n, *options) for n in range(1, 5)]
        hash_slot = lonely.ask("CLUSTER", "KEYSLOT", key_of("plain"))
        lonely.ask("CLUSTER", "ADDSLOTS", hash_slot)
        healthy.ask("CLUSTER", "ADDSLOTS", *(n for n in range(16384) if n != hash_slot))
        for node in nodes[1:]:
            node.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 1)
        world.until("the cluster", lambda: all(b"cluster_state:ok" in node.ask("CLUSTER", "INFO") for node in nodes))
        replicas[0].ask("CLUSTER", "REPLICATE", healthy.ask("CLUSTER", "MYID"))
        world.until_replicated(healthy, replicas[0])
        service = self.service(f"redis://127.0.0.1:{PORT + 1}")
        self.assertRegex(self.waiter(service.path, "held").hear(), "^OK")
        self.see_outage(service)
        self.ask(service, "check", "plain", status=2)
        self.ask(service, "check", "held")
        self.assertRegex(self.ask(service, "status"), f"warning: .*{PORT + 2}.*: {OUTAGE}")
        replicas[1].ask("CLUSTER", "REPLICATE", lonely.ask("CLUSTER", "MYID"))
        self.assert_recovery(service)
