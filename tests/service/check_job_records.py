# SPDX-License-Identifier: MIT
"""The records of scheduled jobs: what JOBS says with each kind of daemon and store, and what a record survives.

tests/util/check_job_record.c has the table of verdicts, and check_job_alerts.py the alerts.
"""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Callable

from daemon_clock import wrap_daemon
from jobs_case import PATIENT, JobsCase
from once_case import crash, section, upgrade
from once_per_case import unix_ns
from url_case import OTHER_HOST, PORT, URL, environment, key_of, own_machine, world
from connection import Connection
from timeouts import patient_ini, patient_url
import releases

RECORDS = "{" + key_of("\x1f") + "}:records"
RECORDS_MAX = 500
LONG_LEASE = ("--ttl", "1d", "--renew")  # outlasts a step of the clock


class RecordsCase(JobsCase):
    """The job is due each hour, and it is 03:00. A daemon is a service, a user daemon or a URL."""

    def setUp(self) -> None:
        super().setUp()
        wrap_daemon(self, {**self.clock.variables, "REDMUTEXD_TEST_BOOTED_NS": str(self.booted_ns)})

    def clocked(self, *argv: str, **options: Any) -> str:
        before = [*self.with_clock, f"REDMUTEXD_TEST_BOOTED_NS={self.booted_ns}"]
        return subprocess.check_output([*before, *argv], text=True, **options)

    def connect(self, daemon: Any) -> Connection:
        if not isinstance(daemon, str):
            return Connection(daemon.path)
        return Connection(self.clocked("redmutex", "url-socket", input=patient_url(daemon)).split()[-1])

    def user_daemon(self, url: str) -> Any:
        home = Path(own_machine.HOMES, "me")
        self.addCleanup(own_machine.remove, "/tmp/redmutexd-*", "/dev/shm/redmutexd-*", f"{home}/.*")
        self.addCleanup(own_machine.end_daemons)  # first, or the daemon writes its history again
        (home / ".config").mkdir(0o700, exist_ok=True)
        settings = "[redmutexd]\n" + section(url, "" if url == "local:" else PATIENT)
        (home / ".config/redmutexd.ini").touch(0o600)
        (home / ".config/redmutexd.ini").write_text(patient_ini(settings))
        self.clocked("redmutex", "--user", "ping", env=environment(None, HOME=str(home)))
        return SimpleNamespace(path=f"/tmp/redmutexd-{os.environ['OWN_MACHINE_UID']}/redmutexd.sock")

    def sentinel(self) -> str:
        world.Sentinel(f"port {PORT + 1}", "bind 127.0.0.1", f"sentinel monitor m 127.0.0.1 {PORT} 1")
        return f"redis-sentinel://127.0.0.1:{PORT + 1}/m"

    def quorum(self) -> str:
        self.members = [self.redis, self.server(PORT + 1), self.server(PORT + 2)]
        return " ".join(f"redis://127.0.0.1:{PORT + i}" for i in range(3))

    def states(self, daemon: Any) -> dict[str, str]:
        with self.connect(daemon) as client:
            client.ok("JOBS")
            return {item.split()[0]: item.split()[1].removeprefix("result=") for item in client.items}

    def assert_state(self, daemon: Any, state: str, time: str = "") -> None:
        """A host may still be writing what it has just seen."""
        if time:
            self.advance_to(f"2037-01-05 {time}")
        try:
            world.until(state, lambda: self.states(daemon).get("a", "none") == state)
        except AssertionError:
            self.fail(f"at {time}: {self.states(daemon)} instead of {state}")

    def expire_mark(self, daemon: Any) -> None:
        """The test clock does not move that of the servers."""
        with self.connect(daemon) as client:
            client.ask("BREAK a")

    def ticks(self) -> str:
        return ",".join(str(unix_ns(f"2037-01-05 0{hour}:00") // 10**6) for hour in (3, 4, 5))


class Verdicts(RecordsCase):
    def walk(self, first: Any, second: Any) -> None:
        self.assert_state(second, "none")
        self.run_job(first)
        self.assert_state(second, "ok", "04:29")
        self.assert_state(second, "late", "04:31")
        self.expire_mark(first)
        self.run_job(first, 1)
        self.run_job(second, 1)
        self.assert_state(first, "ok", "04:45")
        self.assert_state(first, "failed", "04:48")
        self.assert_state(first, "missed", "05:03")
        self.run_job(second)
        self.assert_state(first, "ok", "05:16")

        self.advance_to("2037-01-05 06:00")
        self.expire_mark(first)
        job = self.job(first, *LONG_LEASE)
        job.expect("started")
        self.assert_state(second, "running", "07:29")
        self.assert_state(second, "overrunning", "07:31")
        self.finish(job, 1)
        self.assert_state(second, "missed")
        with self.connect(second) as client:
            client.ok("FORGET a")
        self.assert_state(first, "none")


def add_walk(kind: str, store: str, make_url: Callable[[Verdicts], str]) -> None:
    def test(self: Verdicts) -> None:
        url = make_url(self)
        first = {"service": self.host, "user_daemon": self.user_daemon, "url": str}[kind](url)
        if url == "local:":
            self.walk(first, first)
        else:
            self.walk(first, self.host(url) if kind == "service" else url)

    setattr(Verdicts, f"test_{kind}_with_{store}", test)


for each in "service", "user_daemon", "url":
    add_walk(each, "one_server", lambda _: URL)
    add_walk(each, "sentinel", Verdicts.sentinel)
    add_walk(each, "a_cluster", Verdicts.cluster)
    add_walk(each, "a_quorum", Verdicts.quorum)
    if each != "url":
        add_walk(each, "local_locks", lambda _: "local:")


class Schedules(RecordsCase):
    def assert_silent(self, period: str, *calls: str) -> None:
        self.period = period
        daemon = self.host("local:")
        for call in calls:
            self.advance_to(f"2037-{call}")
            self.assertIn(self.states(daemon), ({}, {"a": "ok"}), call)
            self.run_job(daemon)
            self.assertEqual(self.states(daemon), {"a": "ok"}, call)

    def test_weekdays(self) -> None:
        self.assert_silent("0 3 * * 1-5", "01-08 03:00", "01-09 03:20", "01-12 03:20", "01-13 03:00")

    def test_first_of_each_month(self) -> None:
        self.assert_silent("0 3 1 * *", "02-01 03:00", "03-01 03:20", "04-01 03:20+02:00")

    def test_five_minutes(self) -> None:
        self.assert_silent("*/5 * * * *", "01-05 03:05", "01-05 03:10", "01-05 03:19", "01-05 03:20")

    def test_day_with_calls_at_any_time(self) -> None:
        self.assert_silent("day", "01-06 03:00", "01-07 23:50", "01-08 00:10")

    def test_summer_time_begins_and_ends(self) -> None:
        self.assert_silent("0 4 * * *", "03-28 04:00", "03-29 04:00+02:00", "03-30 04:00+02:00")
        self.assert_silent("0 4 * * *", "10-24 04:00+02:00", "10-25 04:00", "10-26 04:00")

    def test_slower_schedule_counts_from_its_first_call_that_is_done(self) -> None:
        self.run_job(URL)
        self.assert_state(URL, "missed", "05:20")
        self.period = "day"
        self.run_job(URL)
        self.assert_state(URL, "ok", "23:00")


class Hosts(RecordsCase):
    def test_host_dies_during_the_job(self) -> None:
        daemon = self.host()
        self.job(daemon).expect("started")
        self.assert_state(URL, "running")
        daemon.kill()
        self.redis.ask("DEL", key_of("a"))  # its lease ends
        self.assert_state(URL, "ok", "03:14")
        self.assert_state(URL, "failed", "03:17")

    def test_new_host_does_not_hide_a_missed_period(self) -> None:
        self.run_job(URL)
        self.advance_to("2037-01-05 05:20")
        self.run_job(self.host(), 1)
        self.assert_state(OTHER_HOST, "missed")

    def test_host_with_the_last_release_takes_over(self) -> None:
        new, old = self.host(), self.host()
        old.stop()
        old.program = f"{releases.prefix(releases.last())}/sbin/redmutexd"
        old.start()
        self.run_job(new, 1)
        self.run_job(old)
        self.assertGreater(sum("job_deadline" in name for name in self.scrape(old)), 0)
        self.assert_state(new, "ok", "03:30")
        self.assert_state(URL, "ok", "04:29")

    def test_periods_of_the_last_release_that_nobody_saw_are_not_missed(self) -> None:
        new, old = self.host(), self.host()
        old.stop()
        old.program = f"{releases.prefix(releases.last())}/sbin/redmutexd"
        old.start()
        self.run_job(new)
        for time in "04:00", "05:00":
            self.advance_to(f"2037-01-05 {time}")
            self.expire_mark(old)
            self.run_job(old)
        self.advance_to("2037-01-05 05:05")
        for daemon in URL, new, URL:
            self.assertEqual(self.states(daemon), {"a": "ok"})
        self.assert_state(new, "missed", "07:03")

    def test_host_that_was_down_learns_of_forget(self) -> None:
        daemon = self.host()
        self.run_job(daemon, 1)
        self.assert_state(URL, "failed", "03:20")
        daemon.stop()
        self.clocked("redmutex", "forget", "a", env=environment(URL))
        daemon.start()
        self.assert_state(daemon, "none")
        self.run_job(daemon, 1)
        self.assert_state(URL, "ok")

    def test_job_that_was_forgotten_with_the_last_release_stays_so(self) -> None:
        hosts = [self.host(), self.host()]
        program = hosts[0].program
        for daemon in hosts:
            daemon.stop()
            daemon.program = f"{releases.prefix(releases.last())}/sbin/redmutexd"
            daemon.start()
            self.run_job(daemon, 1)
        self.advance_to("2037-01-05 03:10")
        self.at(hosts[0], "forget", "a")
        self.advance_to("2037-01-05 06:00")
        for daemon in hosts:
            daemon.stop()
            daemon.program = program
            daemon.start()
        for daemon in 2 * hosts:
            self.assert_state(daemon, "none")
        for daemon in hosts:  # that release's alerts need this metric
            self.assertIn("redmutexd_job_forgotten_timestamp_seconds{", self.page(daemon))

    def test_clone_of_a_host_gets_another_id_in_another_store(self) -> None:
        production, staging = self.host(), self.host(f"{URL}/1")
        self.run_job(production)
        for daemon in production, staging:
            daemon.stop()
        shutil.copy(f"{production.path}.held.history", f"{staging.path}.held.history")
        for daemon in production, staging:
            daemon.start()
        ids = [set(re.findall(r'record="(\w+)"', self.page(daemon))) for daemon in (production, staging)]
        self.assertEqual([len(ids[0]), len(ids[1]), len(ids[0] | ids[1])], [1, 1, 2])


class Stores(RecordsCase):
    def test_service_restores_its_records_after_a_flush(self) -> None:
        daemon = self.host()
        self.run_job(daemon)
        self.assert_state(daemon, "ok")
        self.redis.ask("FLUSHALL")
        crash(daemon)
        self.assert_state(daemon, "late", "04:31")
        self.assert_state(URL, "late")

    def test_full_server_still_takes_records(self) -> None:
        daemon = self.host()
        self.redis.ask("CONFIG", "SET", "maxmemory", 1)
        with Connection(daemon.path) as client:
            client.ok(f"SCHEDULE a {self.ticks()}")
        self.assert_state(URL, "failed", "03:20")

    def test_host_that_may_not_use_the_records_sees_a_take_over(self) -> None:
        self.redis.ask("ACL", "SETUSER", "narrow", "on", ">secret", "+@all", f"~{key_of('a')}", f"~{{{key_of('a')}}}:*")
        hosts = [self.host(f"redis://narrow:secret@127.0.0.1:{PORT}") for _ in range(2)]
        self.run_job(hosts[0], 1)
        self.run_job(hosts[1])
        [warning_s] = (value for name, value in self.scrape(hosts[0]).items() if "job_warning" in name)
        self.assertEqual(warning_s, unix_ns("2037-01-05 04:30") // 10**9)
        self.assertIn("Access rules", self.at(hosts[0], "jobs", status=69).stderr)

    def test_locks_without_a_schedule_leave_no_record(self) -> None:
        daemon = self.host(settings=f"[mutex own]\nurl = {URL}\nkey = {key_of('{name}')}\n")
        for words in ("a",), ("own",), ("--once", "1h", "b"):
            self.at(daemon, "run", *words, "--", "true")
        self.redis.ask("CONFIG", "RESETSTAT")
        self.page(daemon)
        self.assertNotIn(b"cmdstat_eval:", self.redis.ask("INFO", "commandstats"))
        self.assertFalse(self.redis.ask("EXISTS", RECORDS))

    def test_server_that_hangs_holds_up_no_scrape_and_no_lock(self) -> None:
        daemon = self.host(settings="[mutex here]\nurl = local:\n")
        self.run_job(daemon)
        with world.paused(self.redis.process.pid), Connection(daemon.path) as client:
            client.say("@jobs JOBS")
            self.assertIn("redmutexd_job_warning_timestamp_seconds{", self.page(daemon))
            self.assertTrue(client.ask("@lock ACQUIRE here").startswith("@lock OK"))
            self.redis.signal(signal.SIGKILL)
            self.assertTrue(client.reply().startswith("@jobs ERR unavailable"))

    def test_upgrade_refuses_a_request_that_waits_for_the_store(self) -> None:
        daemon = self.host()
        self.assert_state(daemon, "none")
        with world.paused(self.redis.process.pid), Connection(daemon.path) as client:
            client.say("@jobs JOBS")
            client.ask("@ping PING")
            upgrade(daemon)
            self.assertTrue(client.reply().startswith("@jobs ERR unavailable"))

    def test_quorum_agrees_on_one_id(self) -> None:
        url = self.quorum()
        hosts = [self.host(url), self.host(url)]
        for daemon in hosts:  # each draws an id, since it finds none
            for server in self.members:
                server.ask("DEL", RECORDS)
            with Connection(daemon.path) as client:
                client.ok(f"SCHEDULE a {self.ticks()}")
            world.until("the record", lambda: all(server.ask("EXISTS", RECORDS) for server in self.members))
        self.members[0].ask("DEL", RECORDS)

        def has_one_record() -> bool:
            ids = {found for daemon in hosts for found in re.findall(r'record="(\w+)"', self.page(daemon))}
            lines = {line for server in self.members for line in server.ask("ZRANGE", RECORDS, 0, -1)}
            return len(ids) == len(lines) == 1

        world.until("agreement", has_one_record)

    def test_record_moves_with_its_hash_slot(self) -> None:
        url = self.cluster()
        source = self.cluster_node
        target = self.server(PORT + 2, "--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1")
        target.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 1)
        for node in source, target:
            world.until("both nodes", lambda: node.ask("CLUSTER", "NODES").count(b"master") == 2)
            world.until("the cluster", lambda: b"cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        source_id, target_id = (node.ask("CLUSTER", "MYID") for node in (source, target))
        slot = source.ask("CLUSTER", "KEYSLOT", RECORDS)
        daemon = self.host(url)
        self.run_job(url, 1)
        self.assert_state(daemon, "ok")

        target.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", source_id)
        source.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", target_id)
        self.assert_state(daemon, "failed", "03:20")
        self.run_job(url)
        self.assert_state(daemon, "ok")
        self.assertEqual(source.ask("MIGRATE", "127.0.0.1", PORT + 2, RECORDS, 0, 60000), b"OK")
        self.assert_state(daemon, "late", "04:31")
        self.expire_mark(daemon)
        self.run_job(url, 1)
        self.assert_state(daemon, "ok")
        for key in source.ask("CLUSTER", "GETKEYSINSLOT", slot, 10):  # the shared history
            source.ask("MIGRATE", "127.0.0.1", PORT + 2, key, 0, 60000)
        for node in target, source:
            node.ask("CLUSTER", "SETSLOT", slot, "NODE", target_id)
        self.assert_state(daemon, "failed", "04:50")

    def test_bound_is_shown_until_a_job_is_forgotten(self) -> None:
        hosts = [self.host(), self.host()]
        with Connection(hosts[0].path) as first, Connection(hosts[1].path) as second:
            for number in range(RECORDS_MAX):
                (first, second)[number % 2].ok(f"SCHEDULE job-{number} {self.ticks()}")
            first.ok("JOBS")
            self.assertEqual(second.ask("JOBS"), f"OK {RECORDS_MAX} full=yes")
            self.assertEqual(self.scrape(hosts[0])["redmutexd_jobs_full"], 1)
            second.ok("FORGET job-2")
            self.assertEqual(second.ask("JOBS"), f"OK {RECORDS_MAX - 1}")
            second.ok(f"SCHEDULE another {self.ticks()}")
            self.assertEqual(second.ask("JOBS"), f"OK {RECORDS_MAX} full=yes")
        self.assertEqual(self.redis.ask("ZCARD", RECORDS), RECORDS_MAX)

    def test_damaged_record_is_replaced(self) -> None:
        self.redis.ask("ZADD", RECORDS, 1, "a x,/,,/1//0,0", 1, "", 1, "% " + "9" * 400)
        self.run_job(URL, 1)
        self.assert_state(OTHER_HOST, "failed", "03:20")
