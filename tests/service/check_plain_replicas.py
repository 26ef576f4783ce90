# SPDX-License-Identifier: MIT
"""With a plain URL and default settings, a lock waits briefly for one replica, and never fails because of it."""

from __future__ import annotations

import json
import re
import shutil
import signal
import time
from pathlib import Path
from typing import Any

import releases
from connection import Connection
from url_case import DAEMON, PORT, URL, UrlCase, own_machine, start_server, world

from mocks import KvrocksProxy, Proxy
from timeouts import patient_ini

PLAIN_URL = f"redis://127.0.0.1:{PORT}"
N_LOCKS = 20
SLOW_S = 0.25  # over the 100 ms that a replica may take, and under the 400 ms for which a lock waits


class PlainCase(UrlCase):
    def add_replica(self, port: int = PORT + 100) -> Any:
        self.redis.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        replica = start_server(port, "--replicaof", "127.0.0.1", str(PORT))
        world.until_replicated(self.redis, replica)
        world.until("its report", lambda: b",offset=0," not in self.redis.ask("INFO", "replication"))
        return replica

    def service(self, settings: str = "", url: str = PLAIN_URL, program: str = DAEMON) -> Any:
        """Returns when the daemon has connected, and the server's counters are reset."""
        service = world.Daemon(f"[mutex *]\nurl = {url}\n{settings}\n", program=program)
        self.client = Connection(service.path, skips_events=True)
        self.addCleanup(self.client.close)
        self.client.ok("EXISTS a")
        self.redis.ask("CONFIG", "RESETSTAT")
        return service

    def n_calls(self, command: str) -> int:
        """Also counts the calls that the server has refused."""
        stats = self.redis.ask("INFO", "commandstats").decode()
        line = re.search(rf"cmdstat_{command}:.*", stats)
        return sum(map(int, re.findall(r"(?::|rejected_)calls=(\d+)", line[0]))) if line else 0

    def take_locks(self) -> None:
        for n in range(N_LOCKS):
            self.client.ok(f"RELEASE {n} " + self.client.ok(f"ACQUIRE {n}").split()[1])

    def section(self, service: Any) -> Any:
        return json.loads(self.command("-s", service.path, "status", "--json", url=None).stdout)["sections"][0]

    def replica_is_level(self) -> bool:
        offsets = re.findall(rb"(?:,offset=|master_repl_offset:)(\d+)", self.redis.ask("INFO", "replication"))
        return len(set(offsets)) == 1

    def assert_each_daemon_waits_and_warns(self, url: str) -> None:
        # Each ping is a write that the replica must report.
        self.redis.ask("CONFIG", "SET", "repl-ping-replica-period", 3600)
        ini = Path(own_machine.HOMES, "me/.config/redmutexd.ini")
        ini.parent.mkdir(exist_ok=True)
        ini.write_text(patient_ini(f"[mutex *]\nurl = {url}\n"))
        service = world.Daemon(f"[mutex *]\nurl = {url}\n", program=DAEMON)
        for words, variable in ((["-s", service.path], None), ([], url), (["--user"], None)):
            self.daemon_kind = "user" if words == ["--user"] else "url"
            world.until("the replica's report", self.replica_is_level)
            self.command(*words, "wait", "a", url=variable)
            self.assertIn("a failover can lose locks", self.command(*words, "status", url=variable).stdout, words)
            self.redis.ask("CONFIG", "RESETSTAT")
            self.command(*words, "run", "a", "true", url=variable)
            self.assertEqual(self.n_calls("wait"), 1, words)


class Waiting(PlainCase):
    def test_each_kind_of_daemon_waits_by_default(self) -> None:
        self.add_replica()
        self.assert_each_daemon_waits_and_warns(PLAIN_URL)

    def test_status_and_metrics_show_one_of_two_replicas(self) -> None:
        self.add_replica()
        self.add_replica(PORT + 101)
        service = self.service()
        self.assertEqual(self.section(service)["wait_replicas"], 1)
        stats = self.command("-s", service.path, "stats", url=None).stdout
        self.assertRegex(stats, r"(?m)^redmutexd_store_wait_replicas\S* 1$")

    def test_dead_replica_delays_at_most_one_lock(self) -> None:
        replica = self.add_replica()
        service = self.service()
        replica.kill()
        self.take_locks()
        self.assertEqual((self.n_calls("wait"), self.section(service)["wait_replicas"]), (1, 0))

    def test_silent_replica_delays_one_lock_and_counts_again_when_it_returns(self) -> None:
        replica = self.add_replica()
        service = self.service()
        with world.paused(replica.process.pid):
            self.take_locks()
            self.assertEqual(self.n_calls("wait"), 1)
        world.until("a quick replica", lambda: self.take_locks() or self.section(service)["wait_replicas"] == 1)

    def test_slow_replica_delays_one_lock(self) -> None:
        replica = self.add_replica()
        self.service()
        with world.paused(replica.process.pid):
            self.client.say("ACQUIRE slow")
            world.until("the WAIT", lambda: self.n_calls("wait") or b"flags=b" in self.redis.ask("CLIENT", "LIST"))
            time.sleep(SLOW_S)
        self.assertRegex(self.client.hear(), "^OK")
        self.take_locks()
        self.assertEqual(self.n_calls("wait"), 1)

    def test_held_lock_is_confirmed_after_an_upgrade_from_the_last_release(self) -> None:
        self.add_replica()
        installed = Path(world.Process().directory, "redmutexd")
        shutil.copy(f"{releases.prefix(releases.last())}/sbin/redmutexd", installed)
        service = self.service(program=str(installed))
        token = self.client.ok("ACQUIRE a").split()[1]
        installed.unlink()
        shutil.copy(DAEMON, installed)
        service.signal(signal.SIGUSR2)
        service.until_it_logs("took over")
        n_waits = self.n_calls("wait")
        self.client.ok(f"EXTEND a {token}")
        self.assertGreater(self.n_calls("wait"), n_waits)


class NoWaiting(PlainCase):
    def assert_no_waiting(self) -> None:
        self.take_locks()
        self.assertEqual((self.n_calls("info"), self.n_calls("wait")), (0, 0))

    def test_server_without_replicas_gets_no_further_commands(self) -> None:
        service = self.service("pool_size = 1")
        self.assert_no_waiting()
        self.assertNotIn("wait_replicas", self.section(service))

    def test_zero_turns_the_waiting_off(self) -> None:
        self.add_replica()
        self.service("pool_size = 1\nwait_replicas = 0")
        self.assert_no_waiting()

    def test_independent_servers_do_not_wait(self) -> None:
        self.add_replica()
        self.server(PORT + 1)
        self.service("pool_size = 1", url=f"{PLAIN_URL} redis://127.0.0.1:{PORT + 1}")
        self.assert_no_waiting()

    def test_refused_wait_fails_no_lock_and_is_not_repeated(self) -> None:
        self.add_replica()
        self.service("pool_size = 1")
        self.redis.ask("ACL", "SETUSER", "default", "-wait")
        self.take_locks()
        self.assertLessEqual(self.n_calls("wait"), 1)

    def test_server_without_replicas_and_info_delays_no_lock(self) -> None:
        self.redis.ask("ACL", "SETUSER", "default", "-info")
        service = self.service("pool_size = 1")
        self.take_locks()
        self.redis.ask("ACL", "SETUSER", "default", "+info")
        self.assertLess(self.n_calls("wait"), N_LOCKS / 2)  # those are for no replicas, and don't block
        self.assertNotIn("wait_replicas", self.section(service))


class HiddenReplicas(PlainCase):
    """The proxies are mocks of the replies to INFO. Behind them is Redis."""

    def proxy_url(self, line: bytes, kind: type[Proxy] = Proxy) -> str:
        def rewrite(data: bytes) -> bytes:
            return re.sub(rb"slave0:[^\r]*", lambda old: line.ljust(len(old[0])), data)

        return f"redis://127.0.0.1:{kind(self.redis, rewrite=rewrite).port}"

    def test_acl_without_info(self) -> None:
        self.add_replica()
        self.redis.ask("ACL", "SETUSER", "app", "-info")
        self.assert_each_daemon_waits_and_warns(URL)

    def test_first_lock_of_a_daemon_without_info_waits_too(self) -> None:
        self.add_replica()
        self.redis.ask("CONFIG", "SET", "repl-ping-replica-period", 3600)
        self.redis.ask("ACL", "SETUSER", "app", "-info")
        world.until("the replica's report", self.replica_is_level)
        self.redis.ask("CONFIG", "RESETSTAT")
        self.command("run", "a", "true", url=URL)
        self.assertEqual(self.n_calls("wait"), 2)  # one finds the replica, and one is for the lock

    def test_placeholder_as_of_azure(self) -> None:
        self.add_replica()
        self.assert_each_daemon_waits_and_warns(self.proxy_url(b"slave0:ip=0.0.0.0,port=0,state=online,offset=0,lag=0"))

    def test_replica_without_a_state_as_of_kvrocks(self) -> None:
        self.add_replica()
        line = b"slave0:ip=127.0.0.1,port=7101,offset=1,lag=500"
        self.assert_each_daemon_waits_and_warns(self.proxy_url(line, KvrocksProxy))
