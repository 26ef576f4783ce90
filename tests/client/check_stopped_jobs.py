# SPDX-License-Identifier: MIT
"""When `run` stops a job and when it does not, and what the user, the history, the log and the metrics learn."""

import json
import os
import signal
import subprocess
import unittest
from pathlib import Path
from typing import Any

import world

REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
# Exits with 0 on SIGTERM, and at the end of its input.
JOB = ("sh", "-c", "trap 'exit 0' TERM; echo $PPID >guard; exec 3<&0; cat <&3 & wait")


class Base(unittest.TestCase):
    def serve(self, keys: str) -> None:
        self.daemon = world.Daemon(f"[mutex *]\n{keys}\n", "log_level = info")
        self.addCleanup(self.daemon.end)
        self.directory = Path(self.daemon.directory)
        self.env = {**os.environ, "REDMUTEX_SOCKET": self.daemon.path}

    def ask(self, *words: str) -> Any:
        return json.loads(subprocess.check_output([REDMUTEX, *words, "--json"], env=self.env, timeout=world.WAIT_S))

    def start(self, *words: str) -> "subprocess.Popen[bytes]":
        """Return `run` once its job has written the file `guard`."""
        guard = self.directory / "guard"
        guard.write_text("")
        with open(self.directory / "stderr", "wb") as stderr:
            job = subprocess.Popen(
                [REDMUTEX, "run", *words], env=self.env, cwd=self.directory, stdin=subprocess.PIPE, stderr=stderr
            )
        self.addCleanup(job.communicate)
        self.addCleanup(job.kill)
        self.guard = int(world.until("the job", guard.read_text))
        return job

    def stderr(self) -> str:
        return (self.directory / "stderr").read_text()

    def finish(self, job: "subprocess.Popen[bytes]") -> None:
        job.communicate(timeout=world.WAIT_S)
        self.assertEqual(job.returncode, 0, self.stderr())

    def assert_stopped(self, job: "subprocess.Popen[bytes]", reason: str) -> None:
        self.assertEqual(job.wait(world.WAIT_S), 76)
        entry = self.ask("log")[-1]
        self.assertEqual((entry["result"], entry["status"]), (reason, 76))
        self.assertEqual(self.ask("stats")[f'redmutexd_lost_total{{reason="{reason}"}}'], 1)
        self.assertEqual(self.daemon.log_text().count(f"lost the lock: {reason}"), 1)


class Local(Base):
    def setUp(self) -> None:
        self.serve("url = local:")

    def test_a_job_that_reaches_its_time_limit_is_recorded_as_expired(self) -> None:
        self.assert_stopped(self.start("-t", "1s", "m", *JOB), "expired")

    def test_job_that_lost_one_lock_shows_its_status_in_all(self) -> None:
        job = self.start("a,b", *JOB)
        self.ask("break", "a")
        self.assertEqual(job.wait(world.WAIT_S), 76)
        self.assertEqual(
            [(entry["result"], entry.get("status")) for entry in self.ask("log")], [("broken", None), ("released", 76)]
        )

    def test_killing_the_outer_command_ends_inner_jobs_before_their_locks(self) -> None:
        """The inner guard is stopped, so that it can't win by being quick."""
        worker = 'setsid -f flock busy sh -c "echo $PPID >guard; exec sleep 600"'
        job = self.start("outer", "--", REDMUTEX, "run", "--children", "inner", "--", "sh", "-c", worker)
        with open(f"/proc/{self.guard}/stat", encoding="utf-8") as stat:
            os.kill(int(stat.read().split()[3]), signal.SIGSTOP)  # its front would continue it
        os.kill(self.guard, signal.SIGSTOP)
        job.kill()
        self.assertEqual(
            subprocess.call(
                [REDMUTEX, "run", "--quiet", "inner", "flock", "-n", "busy", "true"],
                env=self.env,
                cwd=self.directory,
                timeout=world.WAIT_S,
            ),
            0,
        )

    def test_command_that_cannot_start_has_its_status_in_the_history(self) -> None:
        for command, status in (("./missing", 127), ("/dev/null", 126)):
            done = subprocess.run([REDMUTEX, "run", "m", command], env=self.env, capture_output=True)
            self.assertEqual((done.returncode, self.ask("log")[-1]["status"]), (status, status))

    def test_no_secret_reaches_the_note_or_the_history(self) -> None:
        for words, note, command in (
            (["PGPASSWORD=a/b", "psql"], "PGPASSWORD", "PGPASSWORD=*** psql"),
            (["psql postgres://me:x@h/db"], "psql", "'psql postgres://me:***@h/db'"),
            (["sh", "-c", "TOKEN='a b' true x"], "sh", "sh -c 'TOKEN=*** true x'"),
            (["env", "TOKEN=a b", "true", "--password", "x"], "env", "env 'TOKEN=***' true --password ***"),
        ):
            subprocess.run([REDMUTEX, "run", "m", "--", *words], env=self.env, capture_output=True)
            entry = self.ask("log")[-1]
            self.assertEqual((entry["note"], entry["command"]), (note, command))

    def test_no_secret_appears_in_the_description_of_a_running_job(self) -> None:
        url = "redis://me:hunter2@h/0"
        for name, words in (("m", ["--", *JOB, url]), ("n", ["-c", f"TOKEN=hunter2 true {url}; {JOB[2]}"])):
            self.start(name, *words)
            for query in (["list", name], ["info", name], ["list", "--json", name], ["info", "--json", name]):
                output = subprocess.check_output([REDMUTEX, *query], env=self.env, text=True)
                self.assertIn("redis://me:***@h/0", output)
                self.assertNotIn("hunter2", output)

    def test_no_secret_appears_in_a_usage_error(self) -> None:
        for url in ("redis://:hunter2@h", "redis://h?password=hunter2"):
            for words in (
                [url, "ping"],
                ["ping", url],
                [f"--uri={url}", "ping"],
                ["run", "-w", url, "m", "true"],
                ["info", "m", url],
                ["slots", "m", url],
                ["run", url],
                ["release", "m", url],
                [f"REDMUTEX_URL={url}", "ping"],
                ["completion", url],
                ["log", "--since", url],
            ):
                done = subprocess.run([REDMUTEX, *words], env=self.env, capture_output=True, text=True)
                self.assertNotEqual(done.returncode, 0, words)
                self.assertNotIn("hunter2", done.stderr)

    def test_no_secret_appears_in_the_error_for_a_missing_command(self) -> None:
        for words in (
            ["m", "--", "PGPASSWORD=hunter2", "psql"],
            ["sync", "TOKEN=hunter2", "psql", "-l"],
            ["m", "psql postgres://me:hunter2@h/db"],
            ["-F", "m", "TOKEN=hunter2/x"],
        ):
            done = subprocess.run([REDMUTEX, "run", "--verbose", *words], env=self.env, capture_output=True, text=True)
            self.assertEqual(done.returncode, 127, done.stderr)
            self.assertIn("***", done.stderr)
            self.assertNotIn("hunter2", done.stderr)

    def test_no_secret_appears_in_a_hint_that_repeats_the_command(self) -> None:
        for words, hint in (
            (["m", "-w", "5", "psql", "--password", "hunter2"], "run -w 5 m -- psql --password ***"),
            (["m", "-n", "sh", "-c", "TOKEN=hunter2 true"], "run -n m -- sh -c 'TOKEN=*** true'"),
            (["m", "--token=hunter2"], "run --token=*** m"),
            (["true", "install", "TOKEN=hunter2"], "run NAME -- true install TOKEN=***"),
        ):
            done = subprocess.run([REDMUTEX, "run", *words], env=self.env, capture_output=True, text=True)
            self.assertEqual(done.returncode, 64, done.stderr)
            self.assertIn(f"hint: redmutex {hint}\n", done.stderr)
            self.assertNotIn("hunter2", done.stderr)


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Outage(Base):
    """The server refuses to renew while it lacks a replica, and keeps its data."""

    def setUp(self) -> None:
        self.redis = world.Redis()
        self.addCleanup(self.redis.end)
        self.serve(f"url = {self.redis.url}\nkey = {{name}}\nhost_timeout_seconds = 6")

    def set_failing(self, fails: bool) -> None:
        self.redis.ask("CONFIG", "SET", "min-replicas-to-write", int(fails))

    def until_left(self, is_right: Any) -> None:
        world.until("the lease", lambda: is_right(self.redis.ask("PTTL", "m")))

    def test_job_stopped_by_an_outage_is_recorded_with_the_reason(self) -> None:
        job = self.start("-t", "3s", "--renew", "m", *JOB)
        self.set_failing(True)
        self.assert_stopped(job, "unavailable")
        self.assertRegex(self.stderr(), f"not be renewed.*{self.redis.url}: .*replicas.*\nhint: .*-t 10m --renew")

    def test_outage_is_reported_on_a_terminal(self) -> None:
        job = self.start("--verbose", "m", *JOB)
        self.set_failing(True)
        world.until("the report", lambda: "cannot renew" in self.stderr())
        self.set_failing(False)
        world.until("the all-clear", lambda: "renewed again" in self.stderr())
        self.finish(job)
        self.assertRegex(
            self.stderr(),
            rf"\nredmutex: cannot renew lock 'm' \({self.redis.url}: .* left\n"
            r"redmutex: lock 'm' is being renewed again\n\Z",
        )

    def test_short_outage_under_cron_is_silent_and_stops_no_job(self) -> None:
        """The lease is renewed only after the library's own query, at half of it."""
        job = self.start("-t", "9s", "--renew", "m", *JOB)
        self.set_failing(True)
        self.until_left(lambda ms: ms < 4400)
        self.set_failing(False)
        self.until_left(lambda ms: ms > 8000)
        self.until_left(lambda ms: ms < 7000)
        self.finish(job)
        self.assertEqual(self.stderr(), "")

    def test_a_frozen_guard_asks_the_daemon_before_it_stops_the_job(self) -> None:
        job = self.start("-t", "9s", "--renew", "m", *JOB)
        for pid in job.pid, self.guard:
            os.kill(pid, signal.SIGSTOP)
        world.until("the margin of the first lease", lambda: self.ask("info", "m")["held_ms"] > 6000)
        self.daemon.signal(signal.SIGSTOP)
        for pid in self.guard, job.pid:
            os.kill(pid, signal.SIGCONT)
        world.until("the guard's query", lambda: world.state_of(self.guard) == "S")
        self.daemon.signal(signal.SIGCONT)
        world.until("the time after it", lambda: self.ask("info", "m").get("held_ms", 9999) > 7000)
        self.finish(job)

    def test_nested_job_gets_its_own_lease_after_its_parent_ends(self) -> None:
        inner = f"{REDMUTEX} run --nested -t 1h --renew m sh -c 'echo $PPID >guard; exec cat' <&3"
        outer = f"exec 3<&0; {inner} & until test -s guard; do sleep 0.02; done"
        job = self.start("-o", "-t", "6s", "m", "sh", "-c", outer)
        self.assertEqual(job.wait(world.WAIT_S), 0)
        self.until_left(lambda ms: ms > 600_000)

    def test_job_outlives_its_lease_in_an_outage_within_its_hold(self) -> None:
        job = self.start("--hold", "10m", "m", *JOB)
        self.set_failing(True)
        world.until("the end of the lease", lambda: self.ask("info", "m").get("held_ms", 9999) > 6500)
        self.finish(job)
