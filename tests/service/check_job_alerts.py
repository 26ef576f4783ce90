# SPDX-License-Identifier: MIT
"""The alerts about jobs and leaders in etc/redmutexd-alerts.yml.

Real services run a real job, which is due each hour. They are scraped each minute of the test clock, and promtool
evaluates the rules on these series. PROMTOOL is the path of that program.
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
from pathlib import Path
from typing import Any

from jobs_case import JobsCase
from once_case import crash
from once_per_case import DAY, unix_ns
from url_case import PASSWORD, URL, key_of, world
from connection import Connection

PROMTOOL = os.environ.get("PROMTOOL") or shutil.which("promtool")
RULES = Path(world.SRCDIR, "etc/redmutexd-alerts.yml").resolve()
METRICS = ("redmutexd_job", "redmutexd_leader", "redmutexd_longest_held", "redmutexd_longest_wait")
FIRING = 'ALERTS{alertstate="firing",alertname!="RedmutexdDown"}'
LEADER = f"[mutex leader]\nurl = {URL}\nkey = {key_of('leader')}\nleader = yes\n"
FOR_YEARS = "ttl=315360000000"
# Over an hour can pass while a command sleeps. It would find its lease over, and a step would use up its time to ask.
LONG_LEASE = ("--ttl", "1d", "--renew")

MISSED = ("RedmutexdJobMissed", "a")
FAILED = ("RedmutexdJobFailed", "a")
NO_LEADER = ("RedmutexdNoLeader", "leader")
HUNG = ("RedmutexdHeldTooLong", "a")
STUCK = (("RedmutexdHeldTooLong", "*"), ("RedmutexdWaitsTooLong", "*"))


class AlertCase(JobsCase):
    """Minute 0 is 02:00, and the job is first due at minute 60."""

    def setUp(self) -> None:
        if not PROMTOOL:
            self.skipTest("Prometheus is not installed")
        super().setUp()
        self.begin_at("2037-01-05 03:00:01")
        self.zero_s = unix_ns("2037-01-05 02:00") // 10**9
        self.minute = 60
        self.samples: dict[str, dict[int, float]] = {}
        self.checks: list[dict[str, Any]] = []
        self.checked_minute = 0

    def fleet(self, n_hosts: int, settings: str = "") -> list[Any]:
        return [self.host(settings=settings) for _ in range(n_hosts)]

    def record(self, number: int, daemon: Any) -> None:
        scrape = self.scrape(daemon) if daemon.process else {}
        wanted = {key: value for key, value in scrape.items() if key.startswith(METRICS)}
        for key, value in {"up": float(bool(scrape)), **wanted}.items():
            name, _, labels = key.partition("{")
            series = f'{name}{{job="redmutexd",instance="host{number}",{labels or "}"}'
            is_time = name.endswith("_timestamp_seconds") and value > 0
            self.samples.setdefault(series, {})[self.minute] = value - self.zero_s if is_time else value

    def until(self, minute: int) -> None:
        """Let time pass until a second after that minute has begun."""
        while self.minute < minute:
            self.minute += 1
            self.advance(self.zero_s + self.minute * 60 + 1 - (self.booted_ns + self.clock.now_ns()) / 10**9)
            for number, daemon in enumerate(self.hosts):
                self.record(number, daemon)

    def check(self, query: str, alerts: tuple[tuple[str, str], ...]) -> None:
        samples = [{"labels": f'{{alertname="{name}",mutex="{mutex}"}}', "value": 1} for name, mutex in alerts]
        query = f"group by (alertname, mutex) ({query})"
        self.checks.append({"expr": query, "eval_time": f"{self.minute}m", "exp_samples": samples})
        self.checked_minute = self.minute

    def quiet_until(self, minute: int) -> None:
        """No alert may fire between the last check and that minute."""
        self.until(minute)
        self.check(f"max_over_time({FIRING}[{(minute - self.checked_minute) * 60 - 1}s])", ())

    def firing_at(self, minute: int, *alerts: tuple[str, str]) -> None:
        """Each alert has its name and its label `mutex`."""
        self.until(minute)
        self.check(FIRING, alerts)

    def evaluate(self) -> None:
        series = [
            {"series": name, "values": " ".join(str(values.get(minute, "stale")) for minute in range(self.minute + 1))}
            for name, values in self.samples.items()
        ]
        test = {"interval": "1m", "input_series": series, "promql_expr_test": self.checks}
        directory = self.hosts[0].directory
        path = Path(directory, "tests.json")
        path.write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test]}))
        environment = {**os.environ, "TMPDIR": directory}
        done = subprocess.run([str(PROMTOOL), "test", "rules", path], capture_output=True, text=True, env=environment)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def tick(self, runner: Any) -> None:
        """The job succeeds on one host, and the others skip it."""
        self.run_job(runner)
        for daemon in self.hosts:
            if daemon is not runner and daemon.process:
                self.assert_skips(self.job(daemon, "--quiet"))


class NoAlert(AlertCase):
    def test_job_succeeds_on_whichever_of_ten_hosts(self) -> None:
        hosts = self.fleet(10)
        for hour, runner in enumerate(hosts[:3], 1):
            self.until(60 * hour)
            self.run_job(runner)
            for daemon in hosts[:-1]:  # the last host does not have the job
                self.assert_skips(self.job(daemon))
        self.quiet_until(269)
        self.evaluate()

    def test_job_is_still_running_after_its_period(self) -> None:
        first, second = self.fleet(2)
        self.period = "0 */2 * * *"
        self.until(120)
        job = self.job(first, *LONG_LEASE)
        job.expect("started")
        waiter = self.job(second)
        self.await_waiters(second, 1)
        self.until(265)
        self.assert_exits(waiter, 1)
        self.finish(job)
        self.quiet_until(270)
        self.evaluate()

    def test_another_host_takes_over(self) -> None:
        first, second = self.fleet(2)
        self.run_job(first, 1)
        job = self.job(second)
        job.expect("started")
        self.until(90)
        self.finish(job)
        self.quiet_until(149)
        self.evaluate()

    def test_host_that_is_called_later_takes_over(self) -> None:
        first, second = self.fleet(2)
        self.run_job(first)
        ticks = ",".join(str((self.zero_s + 3600 * hour) * 1000) for hour in (1, 2, 3))
        with Connection(second.path) as client:
            client.ok(f"SCHEDULE a {ticks} cron=yes late=1800000")
        self.until(120)
        self.run_job(first, 1)
        self.until(150)
        self.run_job(second)
        self.quiet_until(200)
        self.evaluate()

    def test_only_host_that_knows_of_the_success_dies(self) -> None:
        first, second = self.fleet(2)
        self.run_job(first, 1)
        self.run_job(second)
        self.until(75)
        second.kill()
        self.quiet_until(149)
        self.firing_at(152, FAILED)
        self.evaluate()

    def test_host_that_is_cut_off_from_redis(self) -> None:
        first, second = self.fleet(2)
        self.tick(first)
        self.until(62)
        self.configure(second, URL.replace(PASSWORD, "wrong"))
        crash(second)
        for hour in 2, 3:
            self.until(60 * hour)
            self.run_job(first)
        self.quiet_until(200)
        self.evaluate()

    def test_hosts_reboot(self) -> None:
        hosts = self.fleet(2)
        self.tick(hosts[0])
        self.until(115)
        for daemon in hosts:
            daemon.stop()
        self.until(125)
        for daemon in hosts:
            daemon.start()
        self.quiet_until(145)
        self.tick(hosts[1])
        self.quiet_until(209)
        self.evaluate()

    def test_job_of_each_minute(self) -> None:
        self.period = "* * * * *"
        daemon = self.host("local:")
        for minute in range(61, 76):
            self.run_job(daemon)
            self.until(minute)
        self.quiet_until(77)
        self.firing_at(81, MISSED)
        self.evaluate()


class Missed(AlertCase):
    def test_job_fails_on_all_ten_hosts(self) -> None:
        hosts = self.fleet(10)
        self.tick(hosts[0])
        self.quiet_until(120)
        for daemon in hosts:
            self.run_job(daemon, 1)
        self.quiet_until(135)
        self.firing_at(137, FAILED)
        self.firing_at(179, FAILED)
        self.firing_at(185, MISSED)
        self.until(195)
        self.tick(hosts[5])
        self.firing_at(196)
        self.evaluate()

    def test_new_job_never_succeeds_and_is_always_running(self) -> None:
        [daemon] = self.fleet(1)
        self.run_job(daemon, 1)
        self.firing_at(77, FAILED)
        self.until(120)
        self.job(daemon).expect("started")
        self.firing_at(125, MISSED)
        self.evaluate()

    def test_cron_no_longer_starts_the_job(self) -> None:
        self.tick(self.fleet(2)[0])
        self.quiet_until(150)
        self.firing_at(152, FAILED)
        self.firing_at(185, MISSED)
        self.firing_at(300, MISSED)
        self.evaluate()

    def test_next_success_does_not_hide_a_missed_period(self) -> None:
        self.period = "hour"
        first, second = self.fleet(2)
        self.tick(first)
        self.quiet_until(180)
        self.tick(second)
        self.firing_at(185, MISSED)
        self.firing_at(196)
        self.evaluate()

    def test_redis_is_down_for_the_whole_period(self) -> None:
        hosts = self.fleet(2)
        self.tick(hosts[0])
        self.until(119)
        self.redis.kill()
        self.until(120)
        for daemon in hosts:
            self.job(daemon)
            self.await_waiters(daemon, 1)
        self.firing_at(137, FAILED)
        self.firing_at(185, MISSED)
        self.evaluate()

    def test_job_hangs(self) -> None:
        self.period = "*/5 * * * *"
        self.job(self.fleet(2)[0], *LONG_LEASE).expect("started")
        self.quiet_until(95)
        self.firing_at(97, MISSED)
        self.evaluate()

    def test_success_on_another_server_with_the_same_url_does_not_count(self) -> None:
        production, staging = self.fleet(2)
        self.run_job(production, 1)
        self.until(61)
        production.stop()
        self.redis.ask("FLUSHALL")  # stands for the other server
        self.run_job(staging)
        self.until(62)
        self.redis.kill()
        production.start()
        self.firing_at(78, FAILED)
        self.evaluate()

    def test_success_in_staging_does_not_count_for_production(self) -> None:
        staging = self.host(settings=f"[mutex a]\nurl = {URL}\nkey = staging:a")
        self.run_job(self.host(), 1)
        self.run_job(staging)
        self.firing_at(77, FAILED)
        self.firing_at(125, MISSED)
        self.evaluate()

    def test_one_command_on_one_host_ends_the_alert(self) -> None:
        first, second = self.fleet(2)
        self.tick(first)
        self.firing_at(185, MISSED)
        self.at(second, "forget", "a")
        self.firing_at(186)
        self.until(200)
        second.stop()
        self.until(220)
        second.start()
        self.quiet_until(240)
        self.run_job(first)  # the job is back, but only once
        self.quiet_until(330)
        self.firing_at(365, MISSED)
        self.evaluate()

    def test_too_many_jobs(self) -> None:
        [daemon] = self.fleet(1)
        self.quiet_until(62)
        far_ms = (self.zero_s + DAY) * 1000
        with Connection(daemon.path) as client:
            for number in range(501):
                client.ok(f"SCHEDULE order-{number} 0,{far_ms},{far_ms + 1}")
        self.until(63)
        self.samples = {name: values for name, values in self.samples.items() if "order-" not in name}
        self.check(f'label_replace({FIRING}, "mutex", "any", "", "")', (("RedmutexdTooManyJobs", "any"),))
        self.evaluate()


class Leaders(AlertCase):
    def connect(self, daemon: Any, request: str) -> Connection:
        client = Connection(daemon.path)
        self.addCleanup(client.close)
        client.say(request)
        return client

    def test_no_host_holds_the_lock_for_five_minutes(self) -> None:
        first, second = self.fleet(2, LEADER)
        with self.connect(first, f"ACQUIRE leader {FOR_YEARS}") as leader:
            leader.hear()
            self.until(70)
        self.until(73)
        self.connect(second, f"ACQUIRE leader wait=forever {FOR_YEARS}").hear()
        self.until(80)
        second.kill()
        self.quiet_until(85)
        self.firing_at(87, NO_LEADER)
        self.evaluate()

    def test_leader_keeps_crashing(self) -> None:
        [daemon] = self.fleet(1, LEADER)
        for minute in range(61, 69):
            self.advance(30)
            with self.connect(daemon, f"ACQUIRE leader wait=forever {FOR_YEARS}") as leader:
                leader.hear()
                self.until(minute)
        self.firing_at(68, NO_LEADER)
        self.evaluate()

    def test_leader_has_lost_its_lock_and_keeps_it(self) -> None:
        first, second = self.fleet(2, LEADER + "announce = yes\n")
        leader = self.connect(first, "HELLO outlast=yes")
        leader.hear()
        leader.ok("ACQUIRE leader ttl=3600000 renew=yes")
        self.quiet_until(70)
        self.redis.kill()
        self.redis.start()
        with Connection(second.path) as client:
            world.until("the loss", lambda: self.advance(0.1) or " lost=yes" in client.ask("INFO leader"))
        self.firing_at(78, NO_LEADER)
        self.evaluate()

    def hang_beside_a_leader(self, settings: str) -> None:
        first, second = self.fleet(2, settings)
        self.connect(first, f"ACQUIRE leader {FOR_YEARS}").hear()
        self.connect(second, "ACQUIRE leader wait=forever")
        with Connection(second.path) as client:
            world.until("the standby", lambda: "waiters=1" in client.ok("INFO leader"))
        self.advance(21 * DAY)
        self.zero_s += 21 * DAY
        self.period = "day"
        self.job(first, *LONG_LEASE).expect("started")

    def test_job_hangs_beside_a_leader_with_a_section(self) -> None:
        self.hang_beside_a_leader(LEADER)
        self.quiet_until(300)
        self.firing_at(310, HUNG)
        self.evaluate()

    def test_job_hangs_beside_a_leader_under_the_pattern(self) -> None:
        """Nothing tells this leader from a lock that has been stuck for weeks."""
        self.hang_beside_a_leader("")
        self.firing_at(300, *STUCK)
        self.firing_at(310, HUNG, *STUCK)
        self.evaluate()

    def test_other_locks_of_a_pattern_are_held_and_awaited_too_long(self) -> None:
        [daemon] = self.fleet(1)
        self.connect(daemon, f"ACQUIRE order {FOR_YEARS}").hear()
        self.connect(daemon, "ACQUIRE order wait=forever")
        self.quiet_until(120)
        self.firing_at(310, *STUCK)
        self.evaluate()
