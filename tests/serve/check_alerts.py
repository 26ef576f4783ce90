# SPDX-License-Identifier: MIT
"""Each critical alert of etc/redmutexd-alerts.yml fires while its cause lasts, and clears afterwards.

A real daemon with one job is scraped at steps of the test clock, and promtool evaluates the rules on these series.
Where the store is the cause, `redmutex check` has to agree. PROMTOOL is the path of that program.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import unittest
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, ContextManager, NamedTuple

import own_machine  # noqa: F401 (the servers have fixed ports)
import world
from connection import Connection
from shared_clock import SharedClock

PROMTOOL = os.environ.get("PROMTOOL") or shutil.which("promtool")
COMMAND = f"{world.BUILD}/client/redmutex"
RULES = Path(world.SRCDIR, "etc/redmutexd-alerts.yml")

STEP_S = 5  # the daemon retries at most once in a step, so failures are rarer than on a real clock
SCRAPE_S = 15
INTERVALS_S = (SCRAPE_S, 60)  # Debian's scrape_interval, and the default of Prometheus
OUTAGE_MINUTES = 9
RECOVERY_MINUTES = 12  # longer than the range of any critical rule

DOWN = "RedmutexdDown"
STORE_DOWN = "RedmutexdStoreDown"
MASTER_DOWN = "RedmutexdClusterMasterDown"
STORE_ERRORS = "RedmutexdStoreErrors"
UNAVAILABLE = "RedmutexdStoreUnavailable"
LOCKS_LOST = "RedmutexdLocksLost"
ABOUT_JOBS = {"RedmutexdJobMissed", "RedmutexdNoLeader"}  # their cases are in tests/service/check_job_alerts.py

CRITICAL = 'alertstate="firing",severity="critical"'
ports = itertools.count(7000)


class Expectation(NamedTuple):
    alerts: tuple[str, ...]  # all critical alerts that fire
    verdict: str  # a part of the line with which `redmutex check` says CRITICAL; "": it is not asked


Cause = Callable[[Any], Iterator[None]]
expectations: list[Expectation] = []


def raises(*alerts: str, verdict: str = "") -> Callable[[Cause], Callable[[AlertCase], None]]:
    """Make a test of a generator that starts a daemon, brings about a cause, yields, and ends the cause."""
    expected = Expectation(alerts, verdict)
    expectations.append(expected)
    return lambda cause: lambda test: test.fire_and_clear(contextlib.contextmanager(cause)(test), expected)


class Server(world.Redis):
    def __init__(self, *arguments: str) -> None:
        self.port = next(ports)
        super().__init__("--bind", "127.0.0.1", "--port", str(self.port), "--repl-diskless-sync-delay", "0", *arguments)
        self.url = f"redis://127.0.0.1:{self.port}"

    def until_it_says(self, text: str, *command: str) -> None:
        world.until(text, lambda: text.encode() in self.ask(*command))


def setUpModule() -> None:
    if not PROMTOOL:
        raise unittest.SkipTest("Prometheus is not installed")
    if not world.REDIS:
        raise unittest.SkipTest("redis-server is not installed")
    if os.path.samefile(COMMAND, world.DAEMON):  # the static file
        raise unittest.SkipTest("the daemon is not on the test clock")


class AlertCase(unittest.TestCase):
    def setUp(self) -> None:
        self.addCleanup(world.clean_up)
        self.directory = world.Process().directory
        self.clock = SharedClock(self.directory)
        self.clock.stop()
        self.scrapes: list[dict[str, str]] = []
        self.request = "ACQUIRE a wait=forever"  # of the job; "": there is no job
        self.on_step: Callable[[], None] = lambda: None

    def start(self, *servers: Server, url: str = "", keys: str = "") -> None:
        """Start the daemon, and record a healthy minute."""
        self.servers = servers
        url = url or " ".join(server.url for server in servers)
        self.daemon = world.Daemon(
            f"[mutex *]\nurl = {url}\nkey = {{name}}\n{keys}",
            f"metrics_listen = {self.directory}/metrics",
            before=["env", *(f"{name}={value}" for name, value in self.clock.variables.items())],
        )
        self.connect()
        self.await_verdict("OK")
        self.record(minutes=1)

    def start_one(self, keys: str = "") -> Server:
        redis = Server()
        self.start(redis, keys=keys)
        return redis

    def start_quorum(self) -> list[Server]:
        servers = [Server() for _ in range(3)]
        self.start(*servers)
        return servers

    def connect(self) -> None:
        self.control = Connection(self.daemon.path, skips_events=True)
        self.job = Connection(self.daemon.path)
        self.addCleanup(self.control.close)
        self.addCleanup(self.job.close)
        self.is_job_waiting = False
        self.n_grants = 0

    def settle(self) -> None:
        """Let the daemon run its timers, and let each server that runs answer."""
        for _ in range(3):
            self.control.ok("PING")
            for server in self.servers:
                if server.process and world.state_of(server.process.pid) != "T":
                    server.ask("ECHO", "")  # a server that cannot save refuses PING

    def step(self) -> None:
        self.clock.advance(STEP_S)
        self.on_step()
        if self.daemon.process:
            self.settle()

    def run_job(self) -> None:
        """The job releases its lock at once, and asks again after each answer."""
        while select.select([self.job], [], [], 0)[0]:
            words = self.job.read_line().split()
            if words[0] == "@job":
                self.is_job_waiting = False
            if words[:2] == ["@job", "OK"]:
                self.n_grants += 1
                self.job.say(f"@end RELEASE a {words[2]}")
        if self.request and not self.is_job_waiting:
            self.job.say(f"@job {self.request}")
            self.is_job_waiting = True

    def finish_job(self) -> None:
        """Run the job until it has had the lock, and leave the lock free."""
        request, self.request = self.request, ""

        def has_finished() -> bool:
            self.step()
            self.run_job()
            return not self.is_job_waiting

        world.until("the job's lock", has_finished)
        self.settle()
        self.request = request

    def scrape(self) -> dict[str, str]:
        with socket.socket(socket.AF_UNIX) as peer:
            try:
                peer.connect(f"{self.directory}/metrics")
            except OSError:
                return {"up": "0"}
            peer.sendall(b"GET /metrics HTTP/1.0\r\n\r\n")
            with peer.makefile(encoding="utf-8") as page:
                return {"up": "1", **dict(re.findall(r"(?m)^(redmutexd_\S+) (\S+)$", page.read()))}

    def record(self, minutes: int) -> None:
        for _ in range(minutes * 60 // SCRAPE_S):
            if self.daemon.process:
                self.run_job()
                self.settle()
            for _ in range(SCRAPE_S // STEP_S):
                self.step()
            self.scrapes.append(self.scrape())

    def check(self) -> str:
        """Return the line of `redmutex check`. The clock moves meanwhile, since the daemon may wait for a timeout."""
        argv = [COMMAND, "-s", self.daemon.path, "check", "a"]
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as check:
            world.until("the verdict", lambda: self.step() or check.poll() is not None)
            return check.communicate()[0]

    def await_verdict(self, word: str) -> None:
        world.until(f"the verdict {word}", lambda: self.check().startswith(word))

    def series(self, interval_s: int) -> list[dict[str, str]]:
        """Return the series that the rules use, as Prometheus would store them."""
        scrapes = self.scrapes[:: interval_s // SCRAPE_S]
        used = set(re.findall(r"\w+", RULES.read_text("utf-8")))
        result = []
        for sample in sorted(set().union(*scrapes)):
            name, _, labels = sample.rstrip("}").partition("{")
            if name in used:
                values = " ".join(scrape.get(sample, "stale") for scrape in scrapes)
                result.append({"series": f'{name}{{job="redmutexd",instance="host",{labels}}}', "values": values})
        return result

    def assert_alerts(self, *questions: tuple[str, int, tuple[str, ...]]) -> None:
        """Each question has a query for alerts, the index of a scrape, and the names that it must find then."""
        queries = [
            {
                "expr": f"group by (alertname) ({query})",
                "eval_time": f"{index * SCRAPE_S}s",
                "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names],
            }
            for query, index, names in questions
        ]
        tests = [
            {
                "name": f"scraped every {seconds} s",
                "interval": f"{seconds}s",
                "input_series": self.series(seconds),
                "promql_expr_test": queries,
            }
            for seconds in INTERVALS_S
        ]
        path = Path(self.directory, "tests.json")
        path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": f"{SCRAPE_S}s", "tests": tests}))
        environment = {**os.environ, "TMPDIR": self.directory}
        done = subprocess.run([str(PROMTOOL), "test", "rules", path], capture_output=True, text=True, env=environment)
        if done.returncode != 0:
            series = "\n".join(" ".join(one.values()) for one in self.series(60) if "_bucket" not in one["series"])
            self.fail(f"{done.stdout}{done.stderr}\n{series}\n{self.daemon.log_text()[-2000:]}")

    def assert_never_fired(self, labels: str = CRITICAL) -> None:
        self.assert_alerts((f"max_over_time(ALERTS{{{labels}}}[1d])", len(self.scrapes) - 1, ()))

    def fire_and_clear(self, cause: ContextManager[None], expected: Expectation) -> None:
        with cause:
            self.record(OUTAGE_MINUTES)
            last_of_outage = len(self.scrapes) - 1
            if expected.verdict:
                self.assertRegex(self.check(), f"^CRITICAL: .*{expected.verdict}")
        self.finish_job()
        self.await_verdict("OK")
        self.record(RECOVERY_MINUTES)
        firing = f"ALERTS{{{CRITICAL}}}"
        self.assert_alerts((firing, last_of_outage, expected.alerts), (firing, len(self.scrapes) - 1, ()))


class Daemon(AlertCase):
    @raises(DOWN)
    def test_killed(self) -> Iterator[None]:
        self.start_one()
        self.daemon.kill()
        yield
        self.servers[0].ask("FLUSHALL")
        self.daemon.start()
        self.connect()

    @raises(LOCKS_LOST)
    def test_key_of_a_lock_is_deleted(self) -> Iterator[None]:
        redis = self.start_one()
        self.control.ok("ACQUIRE b renew=yes ttl=60000")
        redis.ask("DEL", "b")
        yield


class OneServer(AlertCase):
    @raises(STORE_DOWN, verdict="cannot use")
    def test_down_without_a_job(self) -> Iterator[None]:
        self.request = ""
        redis = self.start_one()
        redis.kill()
        yield
        redis.start()

    @raises(STORE_DOWN, LOCKS_LOST, verdict="(cannot use|not responding)")
    def test_hangs_under_a_holder(self) -> Iterator[None]:
        redis = self.start_one()
        self.control.ok("ACQUIRE b renew=yes ttl=60000")
        with world.paused(redis.process.pid):
            yield

    @raises(STORE_DOWN, UNAVAILABLE, verdict="WRONGPASS")
    def test_refuses_the_login(self) -> Iterator[None]:
        redis = Server()
        redis.ask("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@all")
        self.start(redis, url=redis.url.replace("//", "//app:secret@"))
        redis.ask("ACL", "SETUSER", "app", "off")
        redis.ask("CLIENT", "KILL", "USER", "app")
        yield
        redis.ask("ACL", "SETUSER", "app", "on")

    @raises(UNAVAILABLE, verdict="NOPERM")
    def test_forbids_the_key(self) -> Iterator[None]:
        redis = self.start_one()
        self.finish_job()
        redis.ask("ACL", "SETUSER", "default", "resetkeys")
        yield
        redis.ask("ACL", "SETUSER", "default", "allkeys")

    @raises(STORE_ERRORS, verdict="is out of memory")
    def test_full(self) -> Iterator[None]:
        redis = self.start_one()
        redis.ask("CONFIG", "SET", "maxmemory", "1")
        yield
        redis.ask("CONFIG", "SET", "maxmemory", "0")

    @raises(UNAVAILABLE, verdict="is out of memory")
    def test_full_for_a_job_that_does_not_wait(self) -> Iterator[None]:
        self.request = "ACQUIRE a wait=0"
        redis = self.start_one()
        redis.ask("CONFIG", "SET", "maxmemory", "1")
        yield
        redis.ask("CONFIG", "SET", "maxmemory", "0")

    @raises(STORE_ERRORS, verdict="cannot write to its disk")
    def test_cannot_save(self) -> Iterator[None]:
        redis = self.start_one()
        Path(redis.directory, "dump.rdb").mkdir()
        redis.ask("CONFIG", "SET", "save", "3600 1")
        redis.ask("BGSAVE")
        redis.until_it_says("rdb_last_bgsave_status:err", "INFO")
        yield
        redis.ask("CONFIG", "SET", "save", "")

    @raises(STORE_ERRORS, verdict="has too few replicas")
    def test_lacks_min_replicas_to_write(self) -> Iterator[None]:
        redis = self.start_one()
        redis.ask("CONFIG", "SET", "min-replicas-to-write", "1")
        yield
        redis.ask("CONFIG", "SET", "min-replicas-to-write", "0")

    @raises(STORE_ERRORS, verdict="has too few replicas")
    def test_refuses_renewals_while_nobody_waits(self) -> Iterator[None]:
        self.request = ""
        redis = self.start_one()
        self.control.ok("ACQUIRE b renew=yes ttl=36000000")
        redis.ask("CONFIG", "SET", "min-replicas-to-write", "1")
        self.clock.advance(5 * 3600)
        yield
        redis.ask("CONFIG", "SET", "min-replicas-to-write", "0")

    @raises(STORE_ERRORS, verdict="replicas")
    def test_lacks_wait_replicas_and_fails_only_twice_a_minute(self) -> Iterator[None]:
        self.request = ""
        redis = self.start_one("wait_replicas = 1\ncommand_timeout_ms = 60000")
        self.request = "ACQUIRE a wait=forever"
        steps = itertools.count(1)

        def time_out_waits() -> None:
            """Redis is on real time, so its WAIT of 30 s has to be ended from outside."""
            if next(steps) * STEP_S % 30 == 0:
                for client_id in re.findall(r"(?m)^id=(\d+) .* cmd=wait\b", redis.ask("CLIENT", "LIST").decode()):
                    redis.ask("CLIENT", "UNBLOCK", client_id)

        self.on_step = time_out_waits
        yield
        replica = Server("--replicaof", "127.0.0.1", str(redis.port))
        replica.until_it_says("master_link_status:up", "INFO")
        world.until_replicated(redis, replica)
        self.servers += (replica,)

    @raises(STORE_DOWN, verdict="(is read-only|is a replica)")
    def test_has_become_a_replica(self) -> Iterator[None]:
        redis = self.start_one()
        redis.ask("REPLICAOF", "127.0.0.1", next(ports))
        yield
        redis.ask("REPLICAOF", "NO", "ONE")


class Quorum(AlertCase):
    @raises(STORE_ERRORS, verdict="cannot use")
    def test_majority_is_down(self) -> Iterator[None]:
        majority = self.start_quorum()[1:]
        for server in majority:
            server.kill()
        yield
        for server in majority:
            server.start()

    @raises(STORE_ERRORS, verdict="(cannot use|not responding)")
    def test_majority_hangs(self) -> Iterator[None]:
        majority = self.start_quorum()[1:]
        with world.paused(*(server.process.pid for server in majority)):
            yield

    @raises(STORE_ERRORS, verdict="is out of memory")
    def test_majority_is_full(self) -> Iterator[None]:
        majority = self.start_quorum()[1:]
        for server in majority:
            server.ask("CONFIG", "SET", "maxmemory", "1")
        yield
        for server in majority:
            server.ask("CONFIG", "SET", "maxmemory", "0")


class Cluster(AlertCase):
    def make_cluster(self, first_slots: range, second_slots: range) -> tuple[Server, Server]:
        nodes = Server("--cluster-enabled", "yes"), Server("--cluster-enabled", "yes")
        for epoch, (node, slots) in enumerate(zip(nodes, (first_slots, second_slots)), 1):
            node.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
            if slots:
                node.ask("CLUSTER", "ADDSLOTS", *slots)
        nodes[0].ask("CLUSTER", "MEET", "127.0.0.1", nodes[1].port)
        for node in nodes:
            node.until_it_says("cluster_state:ok", "CLUSTER", "INFO")
        return nodes

    def start_with_replica(self) -> tuple[Server, Server]:
        """Start a daemon without a job. Return the cluster's only master, and its replica."""
        self.request = ""
        master, replica = self.make_cluster(range(16384), range(0))
        replica.ask("CLUSTER", "REPLICATE", master.ask("CLUSTER", "MYID"))
        self.start(master, replica, url=f"redis-cluster://127.0.0.1:{master.port}")
        return master, replica

    def fail_over(self, master: Server, replica: Server) -> None:
        replica.until_it_says("master_link_status:up", "INFO")
        master.until_it_says("slave", "CLUSTER", "NODES")
        replica.ask("CLUSTER", "FAILOVER")
        master.until_it_says("role:slave", "INFO")
        self.await_verdict("OK")
        self.record(minutes=1)

    def restart(self, node: Server) -> None:
        node.start()
        node.until_it_says("cluster_state:ok", "CLUSTER", "INFO")

    @raises(MASTER_DOWN, verdict="(cannot use|not responding)")
    def test_master_of_the_key_is_down(self) -> Iterator[None]:
        other, master = self.make_cluster(range(8192), range(8192, 16384))  # the key "a" is in hash slot 15495
        self.start(other, master, url=f"redis-cluster://127.0.0.1:{other.port}")
        master.kill()
        yield
        self.restart(master)

    @raises(STORE_DOWN, MASTER_DOWN, verdict="(cannot use|not responding)")
    def test_down_after_a_planned_failover(self) -> Iterator[None]:
        former, master = self.start_with_replica()
        self.fail_over(former, master)
        master.kill()
        yield
        self.restart(master)

    def test_only_a_killed_master_counts_as_a_disconnect(self) -> None:
        def metric(name: str) -> int:
            [value] = [value for key, value in self.scrapes[-1].items() if key.startswith(f"redmutexd_store_{name}{{")]
            return int(value)

        first, second = self.start_with_replica()
        n_connections = metric("connections")
        for former, master in (first, second), (second, first):
            n_connects = metric("connects_total")
            self.fail_over(former, master)
            self.assertGreater(metric("connects_total"), n_connects)
            self.assertEqual((metric("connections"), metric("disconnects_total")), (n_connections, 0))
        first.kill()
        self.record(minutes=1)
        self.assertEqual((metric("connections"), metric("disconnects_total")), (0, n_connections))


class NoFalseAlarm(AlertCase):
    def test_healthy_daemon_raises_no_alert(self) -> None:
        redis = self.start_one()
        self.record(minutes=5)
        redis.ask("SCRIPT", "FLUSH")
        self.daemon.signal(signal.SIGHUP)
        self.daemon.until_it_logs("reloaded")
        self.record(minutes=5)
        self.assertGreater(self.n_grants, 10)
        self.finish_job()
        redis.ask("SET", "a", "another host's", "EX", 3600)
        self.record(minutes=15)
        self.assertTrue(self.is_job_waiting)
        # The steps of the clock distort the histograms of latency and lag.
        self.assert_never_fired('alertstate="firing",alertname!="RedmutexdStoreSlow",alertname!="RedmutexdLoopLag"')

    def test_two_short_outages_are_not_critical(self) -> None:
        redis = self.start_one()
        for _ in range(2):
            redis.ask("CONFIG", "SET", "maxmemory", "1")
            self.record(minutes=1)
            redis.ask("CONFIG", "SET", "maxmemory", "0")
            self.record(minutes=1)
        self.record(minutes=5)
        self.assert_never_fired()

    def assert_quorum_works(self) -> None:
        self.n_grants = 0
        self.record(minutes=15)
        self.assertGreater(self.n_grants, 10)
        self.assert_never_fired()

    def test_minority_that_is_down_is_not_critical(self) -> None:
        self.start_quorum()[0].kill()
        self.assert_quorum_works()

    def test_minority_that_hangs_is_not_critical(self) -> None:
        self.start_quorum()[0].signal(signal.SIGSTOP)
        self.assert_quorum_works()

    def test_minority_that_refuses_writes_is_not_critical(self) -> None:
        self.start_quorum()[0].ask("CONFIG", "SET", "min-replicas-to-write", "1")
        self.assert_quorum_works()


class Coverage(unittest.TestCase):
    def test_each_critical_rule_has_a_case(self) -> None:
        rules = RULES.read_text("utf-8").split("- alert: ")[1:]
        critical = {rule.split()[0] for rule in rules if re.search(r"severity: \W?critical", rule)}
        self.assertEqual(critical, {alert for expected in expectations for alert in expected.alerts} | ABOUT_JOBS)

    def test_each_refusal_that_check_knows_has_a_case(self) -> None:
        source = Path(world.SRCDIR, "client/cli/holder.c").read_text("utf-8")
        texts = re.findall(r'\{"\w+", "(.*)"\},', source.partition("refusals[][2] = {")[2].partition("};")[0])
        self.assertTrue(texts)
        for text in texts:
            self.assertTrue(any(text in expected.verdict for expected in expectations), text)
