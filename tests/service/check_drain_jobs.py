# SPDX-License-Identifier: MIT
"""What a drain waits for, and what becomes of each kind of job (promise 13)."""

from __future__ import annotations

import json
import signal

from drain_case import DONE, JOB, LOCAL, QUIET_S, REASON, DrainCase
from once_case import section, upgrade
from once_per_case import OncePerCase
from url_case import PORT, URL, Holder, for_clients, key_of, not_with, world


class Waiting(DrainCase):
    def test_a_queue_of_local_jobs_finishes(self) -> None:
        first = self.hold(self.here, "local-a")
        queued = [self.queue("local-a", count) for count in (1, 2)]
        command = self.start_drain()
        self.assert_awaits("waiters", "local-a", "local-a")
        first.exit()
        for job in queued:
            job.expect("started")
            self.assert_awaits("locks", "local-a")
            job.exit()
        self.assert_succeeds(command)

    def test_a_script_gets_to_its_next_step(self) -> None:
        steps = f"redmutex run a -- sh -c '{JOB}' && echo between && read -r _ && redmutex run b -- sh -c '{JOB}'"
        script = self.start(self.here, "-c", steps, program="sh")
        script.expect("started")
        command = self.start_drain()
        self.clock.stop()
        script.send("exit")
        script.expect("between")
        self.advance(QUIET_S - 0.001)
        self.assertIn("has just released 'a'", self.drain("-w", "0", status=1).stderr)
        script.send("")
        script.expect("started")
        self.assert_awaits("locks", "b")
        script.exit()
        self.assert_succeeds(command)

    def test_a_script_gets_to_its_next_step_after_a_slow_release(self) -> None:
        job = self.hold(self.here, "a")
        self.drain("-w", "0", status=1)
        self.clock.stop()
        with self.paused(self.redis.process.pid):
            job.send("exit")
            world.until("the release", lambda: " locks=0 " in self.ask("DRAIN status"))
            self.clock.advance(QUIET_S)
        self.assert_exits(job, 0)
        self.assertIn("has just released 'a'", self.drain("-w", "0", status=1).stderr)
        self.advance(QUIET_S)
        self.drain("-w", "0")

    def test_a_script_that_pauses_for_longer_is_cut(self) -> None:
        self.at(self.here, "run", "a", "--", "true")
        self.advance(QUIET_S)
        self.drain("-w", "0")
        self.assertTrue(self.is_drained())

    def test_a_deployment_that_waits_for_another_host_finishes(self) -> None:
        rival = self.hold(self.other, "deploy")
        job = self.queue("deploy", 1)
        command = self.start_drain()
        self.assert_awaits("waiters", "deploy")
        rival.exit()
        job.expect("started")
        job.exit()
        self.assert_succeeds(command)

    def test_a_waiter_beside_a_reserved_slot_finishes(self) -> None:
        self.at(self.here, "acquire", "--detach", "-t", "1h", "pair")
        rival = self.hold(self.other, "pair")
        job = self.queue("pair", 1)
        command = self.start_drain()
        self.assert_awaits("waiters", "pair")
        rival.exit()
        job.expect("started")
        job.exit()
        self.assert_succeeds(command)

    def test_a_waiter_behind_a_detached_lock_is_only_listed(self) -> None:
        self.at(self.here, "acquire", "--detach", "-t", "2h", "freeze")
        job = self.queue("freeze", 1)
        self.assertRegex(self.drain().stdout, r"not waited for these:\n.*\nfreeze +reserved .*\nfreeze +held back ")
        world.until("the warning", lambda: f"warning: 'freeze': {REASON}" in job.errors())

    def test_detached_locks_do_not_hide_a_waiter(self) -> None:
        for i in range(200):
            self.assertRegex(self.ask(f"ACQUIRE local-{i} owner=none"), "^OK")
        self.hold(self.other, "deploy")
        self.queue("deploy", 1)
        done = self.drain("-w", "0", status=1)
        self.assertIn("waits for 'deploy'", done.stderr)
        self.assertIn("\nand 1 more lock\n", done.stdout)

    def test_a_holder_gets_the_help_of_an_unrelated_process(self) -> None:
        """As when a deployment starts a unit with a lock, and waits for it."""
        deployment = self.hold(self.here, "deploy")
        command = self.start_drain()
        self.at(self.here, "run", "migrate", "--", "true")
        deployment.exit()
        self.assert_succeeds(command)

    def test_a_holder_gets_a_lock_behind_a_local_one(self) -> None:
        helper, job = self.hold(self.here, "local-a"), self.hold(self.here, "a")
        command = self.start_drain()
        job.send("redmutex run local-a -- true")
        self.await_queue("local-a", 1)
        self.assertEqual(helper.ask("redmutex run b -- true"), "status 0")
        helper.exit()
        job.expect("status 0")
        job.exit()
        self.assert_succeeds(command)

    def test_a_nested_lock_that_outlives_its_parent_finishes(self) -> None:
        job = self.hold(self.here, "a")
        command = self.start_drain()
        script = self.start(self.here, "-c", JOB, program="sh")
        script.expect("started")
        self.assertEqual(job.ask(f"redmutex acquire --nested --pid {script.process.pid} a >/dev/null"), "status 0")
        job.exit()
        self.assert_awaits("locks", "a")
        script.exit()
        self.assert_succeeds(command)

    def test_a_lock_is_still_renewed(self) -> None:
        job = self.hold(self.here, "a", "--renew", "-t", "6s")
        self.drain("-w", "0", status=1)
        world.until("the lease to run down", lambda: self.left_ms("a") < 5500)
        world.until("a renewal", lambda: self.left_ms("a") > 5500)
        job.exit()

    def test_a_lingering_key_is_released(self) -> None:
        self.here = self.host(settings="linger_ms = 1000")
        job = self.hold(self.here, "a")
        self.clock.stop()
        job.exit()
        self.drain("-w", "0", status=1)
        world.until("the release", lambda: not self.is_held("a"))

    def test_it_becomes_done_without_the_command(self) -> None:
        job = self.hold(self.here, "a")
        self.drain("-w", "0", status=1)
        job.exit()
        self.advance(QUIET_S)
        self.here.until_it_logs("the drain is done")
        self.assertTrue(self.is_drained())

    def test_an_upgrade_keeps_the_quiet_time(self) -> None:
        job = self.hold(self.here, "a")
        self.clock.stop()
        job.exit()
        upgrade(self.here)
        self.advance(1)
        self.drain("-w", "0", status=1)


class Obstacles(DrainCase):
    def test_a_leader_is_named(self) -> None:
        leader = self.hold(self.here, "leader")
        command = self.start_drain()
        self.await_message(command, "if it is a service that never finishes, stop it")
        self.assertRegex(command.errors(), rf"\(sh, pid {leader.process.pid}\).* holds 'leader'")
        leader.exit()
        self.assert_succeeds(command)

    def test_a_standby_is_named(self) -> None:
        self.hold(self.other, "leader")
        standby = self.queue("leader", 1)
        errors = self.drain("-w", "0", status=1).stderr
        self.assertRegex(errors, rf"pid {standby.process.pid}\).* waits for 'leader'; .*\n.*yet to get their lock")
        standby.process.terminate()
        self.drain()

    def test_two_jobs_that_drain_name_each_other(self) -> None:
        jobs = {name: self.hold(self.here, name) for name in "ab"}
        for job, other in zip(jobs.values(), "ba"):
            self.assertEqual(job.ask("redmutex drain -w 0 >/dev/null"), "status 1")
            self.assertIn(f"holds '{other}'", job.errors())

    def test_it_waits_until_redis_has_confirmed_a_release(self) -> None:
        job = self.hold(self.here, "a")
        with self.outage():
            job.process.kill()
            world.until("the release", lambda: " locks=0 " in self.ask("DRAIN start") + self.ask("DRAIN status"))
            self.assertEqual(self.unfinished()["pending"], 1)
        self.drain()
        self.assertFalse(self.is_held("a"))

    def test_it_blames_redis_after_a_minute(self) -> None:
        with self.outage():
            self.queue("a", 1)
            world.until("the failure", lambda: "failure" in self.unfinished()["waiters"][0])
            began_s = self.clock.now_ns() / 1e9
            command = self.start_drain()

            def has_exited() -> bool:
                self.advance(0.5)
                return command.process.poll() is not None

            world.until("the end of the wait", has_exited)
            self.assertGreater(self.clock.now_ns() / 1e9 - began_s, 59)
            self.assert_exits(command, 1)
            self.assertIn("gave up waiting for Redis to confirm the last requests; the drain", command.errors())
            self.assertEqual(self.phase(), "waiting")

    def test_a_dead_redis_that_a_reload_has_replaced_is_not_awaited(self) -> None:
        job = self.hold(self.here, "a")
        self.server(PORT + 1)
        with self.outage():
            job.process.kill()
            self.here.configure(LOCAL + section(URL.replace(str(PORT), str(PORT + 1))))
            self.here.signal(signal.SIGHUP)
            self.here.until_it_logs("reloaded")
            self.drain()


class Done(DrainCase):
    def test_a_try_fails_and_is_never_busy(self) -> None:
        self.drain("-t", "5h")
        self.advance(7)
        for options in (("-n",), ("-n", "-E", "0"), ("-w", "50ms", "-E", "0"), ("-n", "--once", "1h")):
            errors = self.at(self.here, "run", *options, "a", "--", "true", status=75).stderr
            self.assertEqual(errors.splitlines()[-1], f"redmutex: 'a': {REASON} 5h")

    def test_a_waiter_is_told_why_it_waits(self) -> None:
        self.drain()
        job = self.queue("a", 1, "--verbose")
        world.until("the warning", lambda: f"warning: 'a': {REASON}" in job.errors())
        self.await_message(job, "): this host is drained")

    def test_list_and_info_explain_a_free_lock_with_a_waiter(self) -> None:
        self.drain()
        self.queue("a", 1)
        self.assertRegex(self.at(self.here, "list").stdout, r"\na +free +1 .*a drain holds the waiters back")
        self.assertIn("Drain: a drain holds the waiters back", self.at(self.here, "info", "a").stdout)

    def test_waiters_delay_no_other_host(self) -> None:
        holder = self.hold(self.other, "a")
        self.drain()
        waiter = self.queue("a", 1)
        self.assertFalse(self.redis.ask("ZCARD", f"{{{key_of('a')}}}:host-queue"))
        holder.exit()
        self.at(self.other, "run", "-n", "a", "--", "true")
        self.assertFalse(waiter.has_output())

    def test_waiters_continue_in_their_order(self) -> None:
        self.drain()
        waiters = [self.queue("a", count) for count in (1, 2, 3)]
        self.assertEqual(
            [waiter["awaited"] for waiter in json.loads(self.drain("--json").stdout)["waiters"]], [False] * 3
        )
        self.drain("--undo")
        for waiter in waiters:
            waiter.expect("started")
            waiter.exit()

    def test_a_forgotten_drain_ends_by_itself(self) -> None:
        self.drain("-t", "5m")
        waiter = self.queue("a", 1)
        self.advance(300)
        waiter.expect("started")
        self.here.until_it_logs("the drain has expired")

    def test_a_job_that_drains_under_a_lock_in_redis_gets_more_locks(self) -> None:
        job = self.hold(self.here, "reboot")
        self.assertEqual(job.ask("redmutex drain >/dev/null"), "status 0")
        parked = self.queue("b", 1)
        for command in ("run --nested reboot -- true", "run b -- true", "run -n b -- redmutex run c -- true"):
            self.assertEqual(job.ask(f"redmutex {command}"), "status 0", job.errors())
        self.assertEqual(job.errors(), "")
        self.assertFalse(parked.has_output())

    def test_a_local_lock_is_granted_and_exempts_nobody(self) -> None:
        self.drain()
        job = self.hold(self.here, "local-a")
        self.assertEqual(job.ask("redmutex run -n a -- true"), "status 75")

    def test_a_second_drain_waits_for_a_local_job(self) -> None:
        self.drain()
        job = self.hold(self.here, "local-a")
        command = self.start_drain()
        state = self.unfinished()
        self.assertEqual((state["phase"], state["done"], state["held"]), ("done", False, 1))
        job.exit()
        self.assert_succeeds(command)

    def test_a_second_drain_only_lists_a_local_job_that_is_parked(self) -> None:
        self.drain()
        self.hold(self.here, "local-a").send("redmutex run a -- true")
        self.await_queue("a", 1)
        self.queue("local-a", 1)
        listed = rf"\nlocal-a +held back .*\na +held back .*\nlocal-a +held back .*\n{DONE}"
        self.assertRegex(self.drain().stdout, listed)
        upgrade(self.here)
        self.advance(QUIET_S)
        self.assertRegex(self.drain().stdout, listed)

    def test_a_second_drain_only_lists_a_chain_of_local_jobs_that_is_parked(self) -> None:
        self.drain()
        for held, wanted in ("local-a", "a"), ("local-b", "local-a"), ("local-c", "local-b"):
            self.hold(self.here, held).send(f"redmutex run {wanted} -- true")
            self.await_queue(wanted, 1)
        job = self.hold(self.here, "local-d")
        self.assertEqual(self.unfinished()["held"], 1)
        command = self.start_drain()
        job.exit()
        self.assert_succeeds(command)

    def test_a_second_drain_only_lists_a_job_that_has_some_of_its_locks(self) -> None:
        self.drain()
        for held, wanted in ("local-b", "z"), ("local-a", "local-b"):
            self.shell(self.here, f"{held},{wanted}")
            self.await_queue(wanted, 1)
        self.advance(QUIET_S)
        self.assertEqual(json.loads(self.drain("--json", "-w", "0").stdout)["enclosing"], 2)


class Schedules(DrainCase):
    def fall_due(self) -> Holder:
        job = self.job(self.here)
        self.await_queue("a", 1)
        return job

    def await_start(self, *jobs: Holder) -> Holder:
        """Return the first job that starts."""

        def has_started() -> bool:
            self.advance(0.1)
            return any(job.has_output() for job in jobs)

        world.until("the job", has_started)
        return next(job for job in jobs if job.has_output())

    def test_another_host_gets_a_head_start(self) -> None:
        self.hold(self.here, "long")
        self.start_drain()
        self.clock.stop()
        waiter = self.fall_due()
        self.advance(2.9)
        self.assert_runs(self.job(self.other))
        self.await_start(waiter)
        self.assert_skips(waiter)

    def test_a_job_that_only_this_host_has_runs(self) -> None:
        long = self.hold(self.here, "long")
        command = self.start_drain()
        job = self.fall_due()
        long.exit()
        self.assert_runs(self.await_start(job))
        self.assert_succeeds(command)

    def test_a_job_runs_once_while_both_hosts_wait(self) -> None:
        for daemon in self.hosts:
            self.hold(daemon, "local-long")
            self.at(daemon, "drain", "-w", "0", status=1)
        jobs = [self.job(daemon) for daemon in self.hosts]
        first = self.await_start(*jobs)
        self.assert_runs(first)
        jobs.remove(first)
        self.assert_skips(jobs[0])

    def test_a_job_that_runs_elsewhere_is_only_listed(self) -> None:
        job = self.running(self.other)
        waiter = self.fall_due()
        self.assertRegex(self.drain().stdout, r"\na +held back ")
        self.finish(job)
        self.assert_skips(waiter)

    def test_a_drained_host_leaves_the_job_to_another(self) -> None:
        self.drain()
        waiter = self.fall_due()
        self.advance(60)
        self.assert_runs(self.job(self.other))
        self.assert_skips(waiter)

    def test_a_job_that_nobody_has_run_runs_after_the_drain(self) -> None:
        self.drain("-t", "5m")
        waiter = self.fall_due()
        self.advance(200)
        self.assertFalse(waiter.has_output())
        self.advance(101)
        self.assert_runs(waiter)


@for_clients()
@not_with("url", because="the daemon of a URL cannot be drained")
class Clients(OncePerCase):
    def setUp(self) -> None:
        super().setUp()
        self.start_daemon(before=self.with_clock)

    def test_a_worker_does_all_its_tasks_while_the_drain_waits(self) -> None:
        holder, worker = self.holder(), self.holder()
        holder.lock("a")
        self.command("drain", "-w", "0", status=1)
        for task in range(40):
            worker.lock(f"task-{task}", wait_ms=0)
            worker.release()
        holder.release()
        self.clock.advance(QUIET_S)
        self.assertIn(DONE, self.command("drain").stdout)

    @not_with("user", because="its starter does not pass the test's clock on")
    def test_a_batch_that_pauses_between_its_locks_finishes(self) -> None:
        batch = self.holder()
        batch.lock("a")
        self.clock.stop()
        for step in range(3):
            batch.release()
            self.clock.advance(QUIET_S - 0.001)
            self.assertIn("has just released", self.command("drain", "-w", "0", status=1).stderr)
            batch.lock(f"step-{step}", wait_ms=0)
        batch.release()
        self.clock.advance(QUIET_S)
        self.command("drain", "-w", "0")

    def test_a_drained_host_fails_a_try_and_parks_a_waiter(self) -> None:
        worker = self.holder()
        self.command("drain")
        for wait_ms in (0, 50):
            self.assertEqual(worker.ask(f"lock b {wait_ms}"), "error limit" if self.client == "node" else "error 75")
        self.assertIn(REASON, worker.errors())
        worker.send("lock b 60000")
        world.until("the waiter", lambda: json.loads(self.command("drain", "--json").stdout)["waiters"])
        self.assertFalse(self.is_held("b"))
        self.command("drain", "--undo")
        worker.expect("ok")
