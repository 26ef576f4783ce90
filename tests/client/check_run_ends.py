# SPDX-License-Identifier: MIT
"""When the locks of `run` and its work end: with -F, signals in quick succession, and an outage.

The daemon and `run` follow the test's clock.
"""

import json
import os
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

import world
from shared_clock import SharedClock
from world import state_of, until

REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
# Outlasts SIGTERM, and exits when it reads a line.
STUBBORN = ("sh", "-c", "trap ': >signalled' TERM; echo $PPID >pids; until read -r _; do :; done")


class Base(unittest.TestCase):
    def serve(self, keys: str) -> None:
        temporary = tempfile.TemporaryDirectory(prefix="rmx")
        self.addCleanup(temporary.cleanup)
        self.directory = Path(temporary.name)
        self.clock = SharedClock(temporary.name)
        with_clock = ["env", *(f"{name}={value}" for name, value in self.clock.variables.items())]
        self.daemon = world.Daemon(f"[mutex *]\n{keys}\n", before=with_clock)
        self.addCleanup(self.daemon.end)
        self.env = {**os.environ, **self.clock.variables, "REDMUTEX_SOCKET": self.daemon.path}
        self.clock.stop()

    def call(self, *words: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([REDMUTEX, *words], env=self.env, capture_output=True, text=True, timeout=world.WAIT_S)

    def ask(self, *words: str) -> Any:
        return json.loads(self.call(*words, "--json").stdout)

    def is_busy(self, name: str) -> bool:
        return bool(self.ask("exists", name)["exists"])

    def spawn(self, *words: str) -> "subprocess.Popen[bytes]":
        with open(self.directory / "stderr", "wb") as stderr:
            job = subprocess.Popen(
                [REDMUTEX, "run", *words],
                env=self.env,
                cwd=self.directory,
                stdin=subprocess.PIPE,
                stderr=stderr,
                start_new_session=True,
            )
        self.addCleanup(job.communicate)
        self.addCleanup(job.kill)
        return job

    def start(self, *words: str) -> "subprocess.Popen[bytes]":
        """Starts a job that writes the pid of its guard to the file pids, and ends with its input."""
        pids = self.directory / "pids"
        pids.write_text("")
        job = self.spawn(*words)
        self.guard = int(until("the job", pids.read_text))
        self.addCleanup(self.end_guard)
        return job

    def end_guard(self) -> None:
        """The guard would outlive the test if it waited for its daemon on a clock that stands still."""
        if state_of(self.guard) not in "ZX":
            world.signal_all(world.family_of(self.guard), signal.SIGKILL)

    def stderr(self) -> str:
        return (self.directory / "stderr").read_text()

    def has(self, name: str) -> bool:
        return (self.directory / name).exists()

    def wake_guard(self) -> None:
        """Lets the guard notice the clock. It reads SIGCHLD only after it has checked the leases."""
        status = Path(f"/proc/{self.guard}/status")

        def is_done() -> bool:
            try:
                text = status.read_text()
            except OSError:
                return True
            return "(zombie)" in text or f"ShdPnd:\t{0:016}" in text

        world.signal_all([self.guard], signal.SIGCHLD)
        until("the guard", is_done)

    def pass_time(self, seconds: float) -> None:
        """Advances the clock in steps of 50 ms, at each of which the daemon and the guard can act."""
        for _ in range(round(seconds * 20)):
            self.clock.advance(0.05)
            self.call("ping")
            self.wake_guard()


class Local(Base):
    def setUp(self) -> None:
        self.serve("url = local:")

    def wait_without_guard(self, *words: str) -> "subprocess.Popen[bytes]":
        """Return: a `run -F` that holds the lock a, and waits for the lock b."""
        self.token = self.ask("acquire", "--detach", "b")["lock"]
        job = self.spawn("-F", *words, "a,b", "touch", "ran")
        until("the waiter", lambda: self.ask("info", "b")["waiters"] == 1)
        return job

    def assert_result(self, job: "subprocess.Popen[bytes]", status: int) -> None:
        self.ask("release", "b", self.token)
        self.assertEqual((job.wait(world.WAIT_S), self.has("ran")), (status, status == 0), self.stderr())

    def test_no_fork_starts_nothing_after_its_first_lock_expired(self) -> None:
        job = self.wait_without_guard("-t", "10s", "--hold", "10s")
        self.clock.advance(11)
        self.assert_result(job, 76)
        self.assertFalse(self.is_busy("b"))

    def test_no_fork_starts_nothing_after_its_first_lock_was_broken(self) -> None:
        job = self.wait_without_guard()
        self.ask("break", "a")
        self.assert_result(job, 76)

    def test_no_fork_can_ignore_the_loss_of_its_first_lock(self) -> None:
        job = self.wait_without_guard("--on-lost=ignore")
        self.ask("break", "a")
        self.assert_result(job, 0)

    def test_no_fork_keeps_its_first_lock_through_a_crash(self) -> None:
        job = self.wait_without_guard()
        self.clock.times.stopped_ns = 0  # the client reconnects after a pause
        self.daemon.kill()
        self.daemon.start()
        self.assert_result(job, 0)

    def test_no_fork_leaves_no_cooldown_if_the_command_is_missing(self) -> None:
        self.assertEqual(self.call("run", "-F", "--hold", "10m", "m", "./missing").returncode, 127)
        until("the entry in the history", lambda: self.ask("log"))
        self.assertFalse(self.is_busy("m"))

    def test_no_fork_leaves_no_cooldown_after_a_failed_wait(self) -> None:
        job = self.wait_without_guard("--hold", "10m")
        job.terminate()
        self.assertEqual(job.wait(world.WAIT_S), 128 + signal.SIGTERM)
        self.assertFalse(self.is_busy("a"))
        self.assertEqual(self.call("run", "-F", "-n", "--hold", "10m", "a,b", "true").returncode, 1)
        self.assertFalse(self.is_busy("a"))

    def test_a_background_job_resumes_through_a_relative_socket(self) -> None:
        self.clock.times.stopped_ns = 0  # the client reconnects after a pause
        (self.directory / "link").symlink_to(self.daemon.path)
        job = self.start("--socket", "link", "m", "sh", "-c", "exec 3<&0; cat <&3 & echo $PPID >pids; exit 7")
        self.assertEqual(job.wait(world.WAIT_S), 7)
        self.daemon.kill()
        self.daemon.start()
        os.kill(world.children_of(self.guard)[0], signal.SIGTERM)
        [entry] = until("the entry in the history", lambda: self.ask("log"))
        self.assertEqual(entry["status"], 7)

    def test_a_long_grace_ends_with_the_lease_of_another_lock(self) -> None:
        job = self.start("-t", "1m", "--grace", "1h", "a,b", *STUBBORN)
        self.ask("break", "a")
        until("SIGTERM", lambda: self.has("signalled"))
        self.clock.advance(54)
        self.pass_time(5)
        self.assertIsNone(job.poll())
        self.pass_time(0.95)
        self.assertEqual(job.wait(world.WAIT_S), 76)

    def test_a_condition_keeps_the_status_for_a_busy_lock(self) -> None:
        self.ask("acquire", "--detach", "m")
        self.assertEqual(self.call("wait", "--condition", "-n", "-E", "69", "m").returncode, 69)
        self.daemon.stop()
        self.assertEqual(self.call("wait", "--condition", "-n", "-E", "69", "m").returncode, 255)

    def test_a_signal_to_run_is_forwarded_after_two_to_its_group(self) -> None:
        """The clock stands still, so the signals to the group come at the same time."""
        traps = "trap 'printf 1 >>got' USR1; trap 'printf 2 >>got' USR2"
        wait = "exec 3<&0; (trap '' USR1; echo $PPID >pids; exec cat) <&3 & until wait; do :; done"
        got = self.directory / "got"
        got.write_text("")
        job = self.start("m", "sh", "-c", f"{traps}; {wait}")
        for n in 1, 2:
            os.killpg(job.pid, signal.SIGUSR1)
            until("SIGUSR1", lambda: got.read_text() == "12" * (n - 1) + "1")
            job.send_signal(signal.SIGUSR2)  # arrives once the guard has handled SIGUSR1
            until("SIGUSR2", lambda: got.read_text() == "12" * n)
        self.clock.advance(1)
        job.send_signal(signal.SIGUSR1)
        until("the forwarded signal", lambda: got.read_text() == "12121")


class Stop(Base):
    def setUp(self) -> None:
        self.serve("url = local:")

    def stop_during(self, *options: str) -> "subprocess.Popen[bytes]":
        job = self.start(*options, "m", *STUBBORN)
        self.daemon.signal(signal.SIGTERM)
        until("SIGTERM", lambda: self.has("signalled"))
        return job

    def assert_killed_after(self, job: "subprocess.Popen[bytes]", seconds: float) -> None:
        [command, *_] = world.children_of(self.guard)
        self.clock.advance(seconds - 0.05)
        self.wake_guard()
        self.assertEqual(until("the command", lambda: state_of(command).strip("R")), "S")
        self.clock.advance(0.1)
        self.wake_guard()
        self.assertEqual(job.wait(world.WAIT_S), 76)
        self.assertEqual(self.daemon.wait(), 0)

    def test_a_job_gets_its_grace(self) -> None:
        self.assert_killed_after(self.stop_during(), 1)

    def test_a_long_grace_ends_before_the_stop_does(self) -> None:
        self.assert_killed_after(self.stop_during("--grace", "1h"), 4.5)

    def test_a_long_grace_ends_before_the_lease_does(self) -> None:
        self.assert_killed_after(self.stop_during("--grace", "1h", "-t", "2s"), 1.5)

    def assert_keeps_lock_until_its_end(self, job: "subprocess.Popen[bytes]") -> None:
        self.daemon.stop()
        self.daemon.start()
        self.clock.advance(2 * 3600)  # outlasts the lease of an orphan
        self.assertEqual(self.call("run", "-w1", "m", "true").returncode, 1)
        job.communicate()
        until("the release", lambda: not self.is_busy("m"))

    def test_background_work_keeps_its_lock(self) -> None:
        self.clock.times.stopped_ns = 0
        job = self.start("m", "sh", "-c", "exec 3<&0; cat <&3 & echo $PPID >pids")
        job.wait(world.WAIT_S)
        self.assert_keeps_lock_until_its_end(job)

    def test_a_job_that_ignores_the_loss_keeps_its_lock(self) -> None:
        self.clock.times.stopped_ns = 0
        job = self.start("--on-lost=ignore", "m", "sh", "-c", "echo $PPID >pids; exec cat")
        self.assert_keeps_lock_until_its_end(job)


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Outage(Base):
    def test_a_job_with_a_long_lease_is_offered_no_shorter_one(self) -> None:
        redis = world.Redis()
        self.addCleanup(redis.end)
        self.serve(f"url = {redis.url}\nkey = {{name}}")
        self.start("-t", "1h", "--renew", "m", "sh", "-c", "echo $PPID >pids; exec cat")
        left_s = self.ask("info", "m")["ttl_ms"] / 1000
        redis.ask("CONFIG", "SET", "min-replicas-to-write", 1)
        self.clock.advance(left_s - 30)
        until("the failure", lambda: self.ask("info", "m").get("failure"))
        self.clock.advance(24)
        self.pass_time(2)
        until("the message", lambda: "stopping the command" in self.stderr())
        self.assertRegex(self.stderr(), r"not be renewed.*replicas.*\n\Z")
