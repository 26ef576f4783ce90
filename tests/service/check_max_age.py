# SPDX-License-Identifier: MIT
"""redmutex check --max-age: the alert for a job that has not succeeded."""

from __future__ import annotations

import signal
import time
from pathlib import Path

from url_case import CONTAINER, PORT, URL, key_of, world
from check_log import ACL, ACL_URL, READER, Client, LogCase
from timeouts import default_timeouts

SUCCESSES = "{red_mutex_lock:\x1f}:successes"
OK = 0
CRITICAL = 2
UNKNOWN = 3


class Shared(LogCase):
    def check(self, status: int, name: str = "a", age: str = "26h", url: str = READER) -> str:
        return self.command("check", "--max-age", age, name, url=url, status=status).stdout

    def backdate(self, name: str, hours: int) -> None:
        self.redis.ask("ZINCRBY", SUCCESSES, -hours * 3600_000, name)

    def test_job_that_never_ran_failed_or_was_skipped(self) -> None:
        self.assertEqual(self.check(CRITICAL), "CRITICAL: a: no success recorded\n")
        self.command("run", "--hold", "1m", "a", "-c", "redmutex run a -- true && exit 4", status=4)
        self.command("run", "-n", "-E", "0", "a", "--", "true")
        self.check(CRITICAL)

    def test_loss_that_only_the_release_finds_is_no_success(self) -> None:
        job = self.start_job("a")
        self.redis.ask("DEL", key_of("a"))
        job.communicate()
        self.check(CRITICAL)

    def test_success_outlasts_failures_and_other_locks_until_it_is_too_old(self) -> None:
        self.command("run", "a", "--", "true", before=CONTAINER)
        client = self.connect()
        client.send("JOB command=false status=1")
        for _ in range(50):
            client.cycle(["a"], "job=yes")
        library = self.connect()
        for batch in range(30):
            library.cycle([f"event-{batch}-{n}" for n in range(50)], "hold=1")
        self.assertRegex(self.check(OK, url=URL), r"^OK: a: last success \S+ ago\n$")
        self.assertEqual(self.redis.ask("ZCARD", SUCCESSES), 1)
        self.backdate("a", 51)
        self.assertEqual(self.check(CRITICAL), "CRITICAL: a: last success 2d3h ago\n")

    def test_success_in_the_future_is_unknown_until_the_next_one(self) -> None:
        self.command("run", "a", "--", "true", before=CONTAINER)
        self.redis.ask("ZINCRBY", SUCCESSES, 30_000, "a")
        self.check(OK)
        self.backdate("a", -1000)
        self.assertIn("in the future", self.check(UNKNOWN))
        self.command("run", "a", "--", "true", before=CONTAINER)
        self.check(OK)

    def test_every_kind_of_job_counts(self) -> None:
        url = f"{URL}?slots.slot=2"
        for words in "-n try", "--shared shared", "--hold 1m hold", "slot", "one,two", "-o -t 1m fixed":
            self.command("run", *words.split(), "--", "true", url=url, before=CONTAINER)
            for name in words.split()[-1].split(","):
                self.check(OK, name)

    def test_background_child_that_dies_with_the_container(self) -> None:
        service = world.Daemon(f"[mutex *]\nurl = {URL}\nshared_history = yes\n[mutex local]\nurl = local:\n")
        for name, words in ("a", []), ("b", ["-s", service.path]), ("local", ["-s", service.path]):
            self.command(*words, "run", name, "-c", "sleep 600 &", before=CONTAINER)
            self.command("-s", service.path, "check", "--max-age", "1h", name)

    def test_success_counts_if_another_connection_releases_the_lock(self) -> None:
        job = self.connect()
        token = job.send("JOB command=true status=0", "ACQUIRE a job=yes")[1].split()[1]
        self.command("release", "a", token)
        self.check(OK, url=URL)

    def test_once_counts_the_run_but_not_a_skip(self) -> None:
        self.command("run", "--once", "1h", "a", "--", "true")
        self.check(OK)
        self.backdate("a", 27)
        self.command("run", "--once", "1h", "a", "--", "true")
        self.check(CRITICAL)

    def test_job_of_every_other_month(self) -> None:
        self.assertIn("no success recorded", self.check(CRITICAL, age="63d"))
        self.command("run", "a", "--", "true", before=CONTAINER)
        self.redis.ask("EXPIRE", SUCCESSES, 40 * 86400)  # as 1.2.0 leaves it
        self.backdate("a", 62 * 24)
        self.check(OK, age="63d")
        self.assertGreater(self.redis.ask("TTL", SUCCESSES), 366 * 86400)
        self.backdate("a", 2 * 24)
        self.check(CRITICAL, age="63d")

    def test_record_that_may_have_been_displaced_or_expired(self) -> None:
        self.check(UNKNOWN, age="401d")
        self.command("run", "a", "--", "true")
        client = self.connect()
        client.send("JOB command=true status=0")
        for batch in range(2):
            client.cycle([f"job-{batch}-{n}" for n in range(500)], "job=yes")
        self.check(OK, "job-1-499", url=URL)
        self.assertIn("the history goes back no further", self.check(UNKNOWN))
        self.assertEqual(self.redis.ask("ZCARD", SUCCESSES), 1000)
        self.assertEqual(round(self.redis.ask("TTL", SUCCESSES) / 86400), 400)
        self.backdate("job-0-0", 27)
        self.check(CRITICAL)

    def test_history_that_is_off_or_cannot_be_written(self) -> None:
        self.assertIn("turned off", self.check(UNKNOWN, url=f"{URL}?shared_history=no"))
        self.redis.ask("ACL", "SETUSER", "locker", *ACL)
        self.command("run", "a", "--", "true", url=ACL_URL)
        self.check(OK, url=ACL_URL)
        self.redis.ask("ACL", "SETUSER", "locker", "-zadd")
        self.assertIn("cannot write the shared history", self.check(UNKNOWN, url=ACL_URL))

    def test_any_name_is_found_and_other_limits_still_apply(self) -> None:
        name = "a=b %é"
        self.command("run", name, "--", "true")
        self.start_job(name)
        self.check(OK, name)
        done = self.command("check", "--max-age", "1h", "--max-held", "0", name, status=CRITICAL)
        self.assertRegex(done.stdout, "last success .* held longer than")

    def test_success_in_an_outage_keeps_its_time(self) -> None:
        client = self.connect()
        token = client.send("JOB command=true status=0", "ACQUIRE a job=yes")[1].split()[1]
        self.redis.kill()
        self.assertRegex(client.send(f"RELEASE a {token}")[0], "^ERR unavailable")
        self.check(CRITICAL, url=URL)
        self.redis.start()
        back_ms = time.time() * 1000
        world.until("the success", lambda: self.redis.ask("EXISTS", SUCCESSES))
        self.assertLess(float(self.redis.ask("ZSCORE", SUCCESSES, "a")), back_ms)

    @default_timeouts
    def test_quorum_with_changing_majorities(self) -> None:
        third = [self.server(port) for port in (7002, 7003)][1]
        url = " ".join(f"redis://127.0.0.1:{port}" for port in (PORT, 7002, 7003))
        third.kill()
        self.command("run", "a", "--", "true", url=url, before=CONTAINER)
        third.start()
        self.redis.signal(signal.SIGSTOP)
        self.check(OK, url=f"{url}/0")


class Local(LogCase):
    def setUp(self) -> None:
        super().setUp()
        self.daemon = world.Daemon(f"[mutex *]\nurl = local:\n[mutex remote]\nurl = {URL}\n")

    def run_job(self, name: str, script: str, status: int = 0) -> None:
        self.command("run", name, "-c", script, status=status, url=None, REDMUTEX_SOCKET=self.daemon.path)

    def check(self, status: int, name: str = "a", age: str = "26h") -> str:
        return self.command("-s", self.daemon.path, "check", "--max-age", age, name, status=status).stdout

    def test_only_the_outer_job_counts_and_a_restart_keeps_it(self) -> None:
        self.run_job("a", "redmutex run --nested a -- true && exit 4", status=4)
        self.check(CRITICAL)
        self.run_job("a", "true")
        self.run_job("a", "false", status=1)
        self.daemon.stop()
        self.daemon.start()
        self.check(OK)
        self.check(CRITICAL, age="0")

    def test_success_in_the_future_is_unknown_until_the_next_one(self) -> None:
        self.run_job("a", "true")
        self.daemon.stop()
        [file] = Path(self.daemon.directory).glob("*.history")
        file.write_text(file.read_text().replace(" start=", " start=1"))
        self.daemon.start()
        self.assertIn("in the future", self.check(UNKNOWN))
        self.run_job("a", "true")
        self.check(OK)
        self.check(CRITICAL, age="0")

    def flood(self, names: list[str]) -> None:
        """Add successes of about a kilobyte each."""
        client = Client(self.daemon.path)
        client.send(f"JOB command={'c' * 400} dir={'d' * 400} status=0")
        for first in range(0, len(names), 100):
            client.cycle(names[first : first + 100], f"job=yes note={'x' * 200}")

    def test_success_outlasts_its_entry_and_a_restart(self) -> None:
        self.run_job("a", "true")
        self.flood([f"job-{n % 100}" for n in range(2500)])
        for _ in range(2):
            self.assertIn("may be missing", self.command("-s", self.daemon.path, "log", "a").stderr)
            self.check(OK)
            self.check(CRITICAL, age="1ms")
            self.check(CRITICAL, "never")
            self.daemon.stop()
            self.daemon.start()

    def test_record_that_may_have_been_displaced(self) -> None:
        self.run_job("a", "true")
        self.flood([f"job-{n:028}" for n in range(5000)])
        self.check(OK, f"job-{2000:028}")
        self.check(UNKNOWN)

    def test_lock_in_redis_needs_the_shared_history(self) -> None:
        self.run_job("remote", "true")
        self.assertIn("shared_history = yes", self.check(UNKNOWN, "remote"))
