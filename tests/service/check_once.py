# SPDX-License-Identifier: MIT
"""`redmutex run --once` on several hosts. tests/core/check_once.c has the exact times."""

from __future__ import annotations

import json
import os
import signal
from typing import Any

from once_case import ONCE, WORK, OnceCase, crash, host, section, upgrade
from url_case import AS_ANY_USER, CONTAINER, URL, Holder, environment, key_of, world
import own_machine
import url_case

LOST = 76
PYTHON_JOB = """
import contextlib, redmutex, sys
with contextlib.suppress(redmutex.AlreadyDone), redmutex.lock("a", once=3600):
    print("started", flush=True)
    if status := int(input()):
        sys.exit(status)
"""
NODE_JOB = """
require("redmutex").lock("a", { once: 3_600_000 }, async () => {
    console.log("started");
    const status = Number(await require("events").once(process.stdin, "data"));
    if (status) throw status;
}).then(() => process.exit(), (error) => process.exit(error.code === "already_done" ? 0 : error));
"""


class Success(OnceCase):
    def assert_runs_once(self, hosts: list[Any]) -> None:
        self.assert_only_the_first_runs(hosts)
        self.assertIs(json.loads(self.at(hosts[-1], "info", "--json", "a").stdout)["done"], True)

    def test_thirty_hosts(self) -> None:
        self.assert_runs_once([host() for _ in range(30)])

    def test_a_quorum(self) -> None:
        url = " ".join(self.server(0).url for _ in range(3))
        self.assert_runs_once([host(url) for _ in range(4)])

    def test_a_quorum_without_its_first_server(self) -> None:
        servers = [self.server(0) for _ in range(3)]
        servers[0].end()
        self.assert_runs_once([host(" ".join(server.url for server in servers)) for _ in range(3)])

    def test_a_cluster(self) -> None:
        url = self.cluster()
        self.assert_runs_once([host(url) for _ in range(3)])

    def test_without_fences_and_announcements(self) -> None:
        self.assert_runs_once([host(settings="fence = no\nannounce = no\nhandoff = local") for _ in range(2)])

    def test_a_job_that_outlasts_its_time(self) -> None:
        job = self.running(host(), "--once", "1ms")
        waiters = [self.waiting(host(), *options.split()) for options in ("", "--keep 1m -w 1h", "--newest")]
        self.finish(job)
        for waiter in waiters:
            self.assert_skips(waiter)

    def test_without_messages(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", "-@pubsub")
        self.assert_runs_once([host() for _ in range(3)])

    def test_the_job_takes_other_locks_and_its_own(self) -> None:
        inner = ("redmutex", "run", "gpu", "--", "redmutex", "run", "--nested", "a", "--", "echo", "ran")
        runs = [self.command(*ONCE, "a", "--", *inner, url=f"{URL}?slots.gpu=2").stdout for _ in range(2)]
        self.assertEqual(runs, ["ran\n", ""])

    def test_a_retry_skips_the_steps_that_have_succeeded(self) -> None:
        steps = ("sh", "-c", 'redmutex run --once 1h step echo ran && exit "$0"')
        runs = [self.command(*ONCE, "a", *steps, str(status), status=status).stdout for status in (3, 0)]
        self.assertEqual(runs, ["ran\n", ""])

    def test_containers_of_any_user(self) -> None:
        self.require_root()
        runs = [self.command(*ONCE, "a", "echo", "ran", before=[*CONTAINER, *AS_ANY_USER]).stdout for _ in range(2)]
        self.assertEqual(runs, ["ran\n", ""])
        self.assertEqual(self.command("log", "a").stdout.count("exit 0"), 1)

    def test_a_background_process_delays_the_record(self) -> None:
        daemon = host()
        work = ("sh", "-c", 'sleep 600 >/dev/null 2>&1 & echo $!; exit "$0"')
        self.assertIn("stays locked", self.at(daemon, *ONCE, "failed", *work, "3", status=3).stderr)
        self.assertEqual(self.at(daemon, *ONCE, "-o", "closed", *work, "0").stderr, "")
        first = self.at(daemon, *ONCE, "a", *work, "0")
        self.assertRegex(first.stderr, "success of 'a' is not recorded yet.*\nhint: use -o")
        waiter = self.waiting(daemon)
        os.kill(int(first.stdout), signal.SIGKILL)
        self.assert_skips(waiter)

    def test_success_is_shown_until_break(self) -> None:
        daemon = host()
        self.finish(self.running(daemon))
        self.assertIn("a: done", self.at(daemon, "info", "a").stdout)
        self.assertRegex(self.at(daemon, "list").stdout, r"\na +done ")
        self.assertIn("already done", self.at(daemon, *ONCE, "--verbose", "a", "false").stderr)
        self.at(daemon, "break", "a")
        self.running(daemon)


class Clients(OnceCase):
    def container(self, argv: list[str]) -> Holder:
        self.holders.append(Holder([*CONTAINER, *AS_ANY_USER, *argv], environment(URL)))
        return self.holders[-1]

    def test_each_client_takes_over_from_another_and_succeeds_for_all(self) -> None:
        self.require_root()
        if not url_case.has_node():
            self.skipTest(url_case.NO_NODE)
        clients = [["redmutex", *ONCE, "a", *WORK], [url_case.PYTHON, "-c", PYTHON_JOB], ["node", "-e", NODE_JOB]]
        for i, client in enumerate(clients):
            first = self.container(clients[i - 1])
            first.expect("started")
            second = self.container(client)
            self.await_waiting_hosts(1)
            self.finish(first, 3)
            second.expect("started")
            waiters = [self.container(argv) for argv in clients]
            self.await_waiting_hosts(len(waiters))
            self.finish(second)
            for waiter in waiters:
                self.assert_skips(waiter)
            self.command("break", "a")


class Restarts(OnceCase):
    def test_a_job_and_its_waiters(self) -> None:
        hosts = [host(), host()]
        job = self.running(hosts[0])
        waiters = [self.waiting(daemon) for daemon in hosts]
        for daemon in hosts:
            upgrade(daemon)
            crash(daemon)
        self.finish(job)
        for waiter in waiters:
            self.assert_skips(waiter)

    def test_the_daemon_is_away_at_the_release(self) -> None:
        daemon = host()
        job = self.running(daemon)
        daemon.kill()
        job.send("0")
        job.expect("ending")
        daemon.start()
        self.assert_exits(job, 0)
        self.assert_skips(self.job(host()))

    def test_no_daemon_returns_for_the_release(self) -> None:
        daemon = host()
        job = self.running(daemon)
        daemon.kill()
        self.finish(job)
        self.assertIn("may be repeated", job.errors())
        daemon.start()
        self.running(daemon)

    def test_a_mark_that_waits_for_redis(self) -> None:
        for changes in ([upgrade], [crash], [crash, upgrade]):
            daemon = host()
            job = self.running(daemon)
            with self.outage():
                self.finish(job)
                for change in changes:
                    change(daemon)
            self.assert_skips(self.job(host()))
            self.redis.ask("DEL", key_of("a"))

    def test_the_user_daemon_without_root(self) -> None:
        self.require_root()
        user = ["setpriv", "--reuid=alice", f"--regid={own_machine.ALICE}", "--clear-groups", "env", "-u", "HOME"]
        for output in ("ran\n", ""):
            self.assertEqual(self.command("--user", *ONCE, "a", "echo", "ran", url=None, before=user).stdout, output)
            (pid,) = own_machine.daemons()
            os.kill(pid, signal.SIGKILL)
            world.until("the daemon's end", lambda: own_machine.has_exited(pid))

    def test_a_local_lock(self) -> None:
        daemon = host("local:")
        job = self.running(daemon)
        crash(daemon)
        self.finish(job)
        upgrade(daemon)
        self.assert_skips(self.job(daemon, "-n"))

        def exit_when_idle() -> None:
            daemon.stop()
            world.spawn([world.DAEMON, "-c", daemon.ini, "--exit-idle-time=1"], daemon.log).wait(world.WAIT_S)

        for end in (daemon.stop, daemon.kill, exit_when_idle):
            end()
            daemon.start()
            self.assert_skips(self.job(daemon, "-n"))
            self.assertRegex(self.at(daemon, "list").stdout, r"\na +done ")


class Failure(OnceCase):
    def test_each_caller_tries_once(self) -> None:
        job = self.running(host(settings="hold_seconds = 600"))
        for _ in range(2):
            waiter = self.waiting(host())
            self.finish(job, 3)
            waiter.expect("started")
            job = waiter
        self.finish(job, 3)
        self.assertFalse(self.is_held("a"))

    def test_a_signal_is_no_success(self) -> None:
        daemon = host()
        for kill in (os.kill, os.killpg):
            for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGKILL):
                job = self.running(daemon)
                kill(job.process.pid, number)
                self.assert_exits(job, -number if number == signal.SIGKILL else 128 + number)
        self.running(daemon)

    def test_a_lost_lock_is_no_success(self) -> None:
        daemon = host()
        job = self.running(daemon, "--on-lost=ignore")
        waiter = self.waiting(host())
        self.at(daemon, "break", "a")
        waiter.expect("started")
        job.send("0")
        self.assert_exits(job, LOST)

    def test_the_host_dies(self) -> None:
        daemon = host(settings="host_timeout_seconds = 2")
        self.running(daemon)
        daemon.kill()
        self.running(host())

    def test_a_wait_that_ends_is_busy(self) -> None:
        self.running(host())
        for option in ("-n", "-w0.1"):
            self.assert_exits(self.job(host(), option), 1)

    def test_redis_is_away_at_the_release(self) -> None:
        job = self.running(host())
        with self.outage():
            self.finish(job)
        self.assertIn("may be repeated", job.errors())
        self.assert_skips(self.job(host()))

    def test_redis_is_away_until_the_lease_is_over(self) -> None:
        job = self.running(host())
        with self.outage():
            self.finish(job)
            self.redis.ask("PEXPIRE", key_of("a"), 0)
        self.running(host())

    def test_only_the_release_finds_the_loss(self) -> None:
        job = self.running(host(), "--on-lost=ignore")
        self.redis.ask("DEL", key_of("a"))
        job.send("0")
        self.assert_exits(job, LOST)
        self.running(host())

    def test_redis_forgets(self) -> None:
        daemon = host()
        self.finish(self.running(daemon))
        self.redis.ask("FLUSHALL")
        self.running(daemon)

    def test_a_host_is_stopped_until_the_mark_has_expired(self) -> None:
        job = self.running(host())
        stopped = host()
        waiter = self.waiting(stopped)
        stopped.signal(signal.SIGSTOP)
        self.finish(job)
        self.redis.ask("PEXPIRE", key_of("a"), 0)
        stopped.signal(signal.SIGCONT)
        waiter.expect("started")

    def test_a_hold_only_delays_the_job(self) -> None:
        daemon = host()
        self.at(daemon, "run", "--hold", "500ms", "a", "true")
        self.running(daemon)


class Refusals(OnceCase):
    def test_other_options(self) -> None:
        for words in ("-E 0 a", "--hold 1m a", "--shared a", "--take 2 a", "-F a", "a,b"):
            self.assertIn("--once cannot", self.command(*ONCE, *words.split(), "true", status=64).stderr)
        self.command("acquire", "--once", "1h", "--detach", "a", status=64)

    def test_slots_and_nesting(self) -> None:
        self.command(*ONCE, "a", "true", url=f"{URL}?slots.a=2", status=70)
        self.command("run", "a", "--", "redmutex", *ONCE, "a", "true", status=70)

    def test_a_reload_adds_slots(self) -> None:
        self.running(host())
        daemon = host()
        waiter = self.waiting(daemon)
        daemon.configure(section(settings="slots = 2"))
        daemon.signal(signal.SIGHUP)
        self.assert_exits(waiter, 70)
