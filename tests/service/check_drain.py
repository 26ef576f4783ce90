# SPDX-License-Identifier: MIT
"""`redmutex drain` on a host whose locks another host can take (promise 13)."""

from __future__ import annotations

import json
import os
import re
import signal
from pathlib import Path
from typing import Any, Sequence

from once_case import OnceCase, crash, host, section, upgrade
from once_per_case import OncePerCase
from url_case import TOOLS, Holder, environment, for_clients, key_of, not_with, own_machine, world
from connection import Connection
from terminal import Terminal
import releases

JOB = 'echo started; while read -r line; do eval "$line"; echo "status $?"; done'
REASON = "this host is drained, and takes no new locks for another"
LOCAL = "[mutex local-*]\nurl = local:\nkey = local:{name}\n"


def old_program(path: str) -> str:
    return f"{releases.prefix(releases.last())}/{path}"


def restart(daemon: Any) -> None:
    daemon.signal(signal.SIGUSR1)
    daemon.wait()
    daemon.start()


def stop_and_start(daemon: Any) -> None:
    daemon.stop()
    daemon.start()


def reload(daemon: Any) -> None:
    daemon.signal(signal.SIGHUP)
    daemon.until_it_logs("reloaded")


class DrainCase(OnceCase):
    """The test holds no lock in Redis itself while it drains, or all its commands would be exempt."""

    def setUp(self) -> None:
        super().setUp()
        self.here = world.Daemon(LOCAL + section(settings="announce = yes"), "socket_mode = 0666")
        self.other = host(settings="announce = yes")

    def start(self, daemon: Any, *words: str, before: Sequence[str] = (), program: str = "redmutex") -> Holder:
        argv = [*before, "env", "--default-signal", program, *words]
        self.holders.append(Holder(argv, environment(None, REDMUTEX_SOCKET=daemon.path), start_new_session=True))
        return self.holders[-1]

    def shell(self, daemon: Any, name: str, *options: str) -> Holder:
        """A job that runs each line of its input."""
        return self.start(daemon, "run", *options, name, "--", "sh", "-c", JOB)

    def hold(self, daemon: Any, name: str, *options: str) -> Holder:
        job = self.shell(daemon, name, *options)
        job.expect("started")
        return job

    def queue(self, name: str, count: int, *options: str) -> Holder:
        job = self.shell(self.here, name, *options)
        self.await_waiters(name, count)
        return job

    def await_waiters(self, name: str, count: int) -> None:
        world.until(f"{count} waiters", lambda: f"waiters={count}" in self.ask(f"INFO {name}").split())

    def ask(self, request: str) -> str:
        with Connection(self.here.path, skips_events=True) as connection:
            return connection.ask(request)

    def drain(self, *options: str, status: int = 0) -> Any:
        return self.at(self.here, "drain", *options, status=status)

    def start_drain(self, *options: str) -> Holder:
        command = self.start(self.here, "drain", *options)
        command.expect("This host takes no new locks in Redis for")
        return command

    def is_drained(self) -> bool:
        return self.ask("ACQUIRE probe").startswith(f"ERR already_locked {REASON}")


class Command(DrainCase):
    def test_an_idle_host_is_drained_at_once(self) -> None:
        self.assertRegex(self.drain().stdout, "for 1h.\nNo locks are held. The drain ends in (1h|59m)")
        self.assertTrue(self.is_drained())
        self.assertIn("takes locks again", self.drain("--undo").stdout)
        self.assertFalse(self.is_drained())
        self.assertIn("is not drained", self.drain("--undo").stdout)

    def test_it_names_the_holders_and_waits_for_them(self) -> None:
        first, second = self.hold(self.here, "a"), self.hold(self.here, "b", "--shared")
        command = self.start_drain()
        self.assertRegex(command.reply(), "^NAME +STATE +USER +PID +(UNIT +)?TIME +COMMAND$")
        self.assertRegex(command.reply(), rf"^a +held +\w+ +{first.process.pid} .*\dm?s +sh$")
        self.assertRegex(command.reply(), rf"^b +shared +\w+ +{second.process.pid} ")
        first.exit()
        self.assertIn(" locks=1 ", self.ask("DRAIN status"))
        self.assertIsNone(command.process.poll())
        second.exit()
        command.expect("No locks are held.")
        self.assert_exits(command, 0)
        self.assertFalse(self.is_held("a") or self.is_held("b"))

    def test_it_names_the_unit_of_a_holder(self) -> None:
        self.hold(self.here, "a")
        pid = re.findall(r" pid=(\d+)", self.ask("INFO a"))[0]
        cgroup = Path(TOOLS, "cgroup")
        cgroup.write_text("0::/user.slice/user@0.service/app.slice/backup.service/worker\n", encoding="utf-8")
        own_machine.mount("--bind", str(cgroup), f"/proc/{pid}/cgroup")
        self.assertRegex(self.drain("-w", "0", status=1).stdout, r"UNIT .*\n.* backup\.service ")
        self.assertEqual(json.loads(self.drain("-w0", "--json", status=1).stdout)["locks"][0]["unit"], "backup.service")

    def test_json_describes_the_end_of_the_wait(self) -> None:
        job = self.hold(self.here, "a")
        state = json.loads(self.drain("--json", "-w", "0", status=1).stdout)
        self.assertEqual((state["drained"], state["done"], state["held"]), (True, False, 1))
        self.assertEqual([(lock["name"], lock["awaited"]) for lock in state["locks"]], [("a", True)])
        job.exit()
        state = json.loads(self.drain("--json").stdout)
        self.assertEqual((state["done"], state["held"], state["locks"]), (True, 0, []))
        self.assertEqual(json.loads(self.drain("--undo", "--json").stdout), {"drained": False})

    def test_a_terminal_shows_progress_until_ctrl_c(self) -> None:
        first, _ = self.hold(self.here, "a"), self.hold(self.here, "b")
        terminal = Terminal("env", "TERM=xterm", "redmutex", "-s", self.here.path, "drain")
        self.addCleanup(terminal.hang_up)
        terminal.see(r"waiting for 2 locks \(\w+\): a, b")
        first.exit()
        terminal.see(r"waiting for 1 lock \(\w+\): b")
        terminal.type("\x03")
        terminal.see("this host stays drained")
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(terminal.pid, 0)[1]), -signal.SIGINT)
        self.assertTrue(self.is_drained())

    def test_the_drain_outlasts_a_wait_that_ends_first(self) -> None:
        self.hold(self.here, "a")
        self.assertIn("gave up waiting for 1 lock", self.drain("-w", "50ms", status=1).stderr)
        command = self.start_drain()
        command.process.terminate()
        self.assertIn(command.process.wait(world.WAIT_S), (128 + signal.SIGTERM, -signal.SIGTERM))
        self.assertTrue(self.is_drained())

    def test_a_drain_that_ends_first_is_no_success(self) -> None:
        self.hold(self.here, "a")
        self.assertIn("the drain has ended before", self.drain("-t", "300ms", status=1).stderr)
        command = self.start_drain()
        self.drain("--undo")
        self.assert_exits(command, 1)

    def test_it_waits_until_redis_has_confirmed_the_releases(self) -> None:
        job = self.hold(self.here, "a")
        with self.outage():
            job.process.kill()
            world.until("the release", lambda: " locks=0 " in self.ask("DRAIN start") + self.ask("DRAIN status"))
            self.assertIn("waiting for Redis to confirm", self.drain("-w", "0", status=1).stderr)
        self.drain()
        self.assertFalse(self.is_held("a"))

    def test_detached_locks_are_listed_and_not_waited_for(self) -> None:
        self.at(self.here, "acquire", "--detach", "-t", "2h", "freeze")
        self.assertRegex(self.drain().stdout, r"\nfreeze +reserved +\w+ +1h59m left *\nNo other locks are held")
        self.assertTrue(self.is_held("freeze"))

    def test_it_does_not_wait_for_the_lock_that_it_runs_under(self) -> None:
        done = self.at(self.here, "run", "reboot", "--", "redmutex", "-s", self.here.path, "drain")
        self.assertRegex(done.stdout, r"\nreboot +enclosing .*\nNo other locks are held")

    def test_a_second_drain_is_shortened_only_on_request(self) -> None:
        self.drain("-t", "4h")
        self.assertGreater(json.loads(self.drain("--json").stdout)["left_ms"], 3 * 3600_000)
        self.assertLessEqual(json.loads(self.drain("--json", "-t", "5m").stdout)["left_ms"], 300_000)

    def test_status_check_and_the_metrics_show_it(self) -> None:
        self.assertNotRegex(self.at(self.here, "status").stdout + self.at(self.here, "check", "a").stdout, "[Dd]rained")
        self.assertIn("redmutexd_drain_remaining_seconds 0\n", self.at(self.here, "stats").stdout)
        self.drain("-t", "3h")
        self.assertIn("Drained: no new locks in Redis for another 2h59m", self.at(self.here, "status").stdout)
        self.assertGreater(json.loads(self.at(self.here, "status", "--json").stdout)["drained_ms"], 10**7)
        self.assertRegex(self.at(self.here, "check", "a").stdout, "^OK: .*; this host is drained for another 2h59m")
        self.assertNotIn("drained", self.at(self.here, "check", "local-a").stdout)
        self.assertRegex(self.at(self.here, "stats").stdout, r"redmutexd_drain_remaining_seconds 10\d\d\d\b")

    def test_a_user_who_may_not_break_may_not_drain(self) -> None:
        os.chmod(self.here.directory, 0o755)
        self.drop_root()
        self.at(self.here, "ping")
        self.assertIn("admin_group", self.drain(status=77).stderr)
        self.assertFalse(self.is_drained())
        self.ask("DRAIN start")
        self.drain("--undo", status=77)
        self.assertTrue(self.is_drained())

    def test_a_url_is_refused(self) -> None:
        self.assertIn("cannot drain with a URL", self.command("drain", status=64).stderr)
        holder = self.holder()
        holder.lock("a")
        path = json.loads(self.command("status", "--json").stdout)["sockets"][0]
        self.assertIn("cannot be drained", self.command("-s", path, "drain", url=None, status=70).stderr)


class Requests(DrainCase):
    def test_a_try_is_busy_with_the_reason(self) -> None:
        self.drain()
        errors = self.at(self.here, "run", "-n", "--verbose", "a", "--", "true", status=1).stderr
        self.assertRegex(errors, f"^redmutex: cannot lock 'a': {REASON} .*\nredmutex: nothing ran\n$")
        self.assertEqual(self.at(self.here, "run", "-n", "a", "--", "true", status=1).stderr, "")
        self.assertIn(REASON, self.at(self.here, "run", "-w", "50ms", "a", "--", "true", status=1).stderr)

    def test_local_locks_are_not_affected(self) -> None:
        job = self.hold(self.here, "local-a")
        self.assertNotIn("local-a", self.drain().stdout)
        self.at(self.here, "run", "-n", "local-b", "--", "true")
        self.assertEqual(job.ask("redmutex run -n a -- true"), "status 1")

    def test_a_waiter_is_told_why_it_waits(self) -> None:
        rival = self.hold(self.other, "a")
        early = self.queue("a", 1)
        self.drain()
        late = self.queue("a", 2, "--verbose")
        for job in (early, late):
            world.until("the warning", lambda: f"warning: 'a': {REASON}" in job.errors())
        world.until(
            "the line", lambda: re.search(r"waiting for a \(2 of 2, \w+\): this host is drained", late.errors())
        )
        rival.exit()

    def test_waiters_delay_no_other_host(self) -> None:
        holder = self.hold(self.other, "a")
        waiter = self.queue("a", 1)
        self.await_waiting_hosts(1)
        self.drain()
        world.until("the queue to empty", lambda: not self.redis.ask("ZCARD", f"{{{key_of('a')}}}:host-queue"))
        holder.exit()
        self.at(self.other, "run", "-n", "a", "--", "true")
        self.assertFalse(waiter.has_output())

    def test_waiters_continue_in_their_order(self) -> None:
        holder = self.hold(self.here, "a")
        waiters = [self.queue("a", 1)]
        self.drain("-w", "0", status=1)
        waiters += [self.queue("a", 2), self.queue("a", 3)]
        holder.exit()
        self.drain()
        self.assertEqual(len(json.loads(self.at(self.here, "queue", "--json", "a").stdout)), 3)
        self.drain("--undo")
        for waiter in waiters:
            waiter.expect("started")
            waiter.exit()

    def test_a_forgotten_drain_ends_by_itself(self) -> None:
        self.drain()
        waiter = self.queue("a", 1)
        self.ask("DRAIN start ttl=50")
        waiter.expect("started")
        self.here.until_it_logs("the drain has expired")

    def test_a_holders_descendant_gets_nested_and_second_locks(self) -> None:
        job = self.hold(self.here, "a")
        self.drain("-w", "0", status=1)
        parked = self.queue("b", 1)
        for command in ("run --nested a -- true", "run b -- true", "run -n b -- redmutex run c -- true"):
            self.assertEqual(job.ask(f"redmutex {command}"), "status 0", job.errors())
        self.assertEqual(job.errors(), "")
        self.assertFalse(parked.has_output())

    def test_a_script_gets_its_second_lock(self) -> None:
        script = self.start(self.here, "-c", JOB, program="sh")
        script.expect("started")
        self.assertEqual(script.ask("redmutex acquire --pid $$ a >/dev/null"), "status 0")
        self.drain("-w", "0", status=1)
        self.assertEqual(script.ask("redmutex acquire -n --pid $$ b >/dev/null"), "status 0")
        self.at(self.here, "acquire", "-n", "--pid", str(script.process.pid), "c")

    def test_a_holder_that_already_waits_gets_its_second_lock(self) -> None:
        rival = self.hold(self.other, "b")
        job = self.shell(self.here, "a,b")
        self.await_waiters("b", 1)
        command = self.start_drain()
        rival.exit()
        job.expect("started")
        job.exit()
        self.assert_exits(command, 0)

    def test_a_waiter_is_held_back_once_its_holder_has_ended(self) -> None:
        rival = self.hold(self.other, "b")
        script = self.start(self.here, "-c", JOB, program="sh")
        script.expect("started")
        script.ask("token=$(redmutex acquire --pid $$ a)")
        self.drain("-w", "0", status=1)
        script.ask("redmutex run b -- echo granted &")
        self.await_waiters("b", 1)
        script.ask('redmutex release a "$token"')
        self.drain()
        rival.exit()
        self.at(self.other, "run", "-n", "b", "--", "true")
        self.assertFalse(script.has_output())

    def test_a_lock_is_still_renewed(self) -> None:
        job = self.hold(self.here, "a", "--renew", "-t", "6s")
        self.drain("-w", "0", status=1)
        world.until("the lease to run down", lambda: self.left_ms("a") < 5500)
        world.until("a renewal", lambda: self.left_ms("a") > 5500)
        job.exit()

    def test_a_lingering_key_is_released(self) -> None:
        self.here = host(settings="linger_ms = 1000")
        self.at(self.here, "run", "a", "--", "true")
        self.drain()
        self.assertFalse(self.is_held("a"))

    def test_another_host_does_the_work_of_a_once_job(self) -> None:
        self.drain()
        waiter = self.waiting(self.here)
        self.finish(self.running(self.other))
        self.assert_skips(waiter)


class Schedules(OncePerCase):
    def test_another_host_runs_the_scheduled_job(self) -> None:
        here, other = self.host(), self.host()
        self.at(here, "drain")
        waiter = self.job(here)
        self.await_waiters(here, 1)
        self.assert_runs(self.job(other))
        self.assert_skips(waiter)

    def test_a_job_that_nobody_has_run_runs_after_the_drain(self) -> None:
        here = self.host()
        self.at(here, "drain", "-t", "5m")
        waiter = self.job(here)
        self.await_waiters(here, 1)
        self.advance(200)
        self.assertFalse(waiter.has_output())
        self.advance(101)
        self.assert_runs(waiter)


class Survival(DrainCase):
    def assert_survives(self, event: Any) -> None:
        job = self.hold(self.here, "a")
        command = self.start_drain()
        waiter = self.queue("b", 1)
        event(self.here)
        self.assertTrue(self.is_drained())
        self.await_waiters("b", 1)
        self.assertEqual(job.ask("redmutex run -n c -- true"), "status 0", job.errors())
        self.assertIsNone(command.process.poll(), command.errors())
        job.exit()
        self.assert_exits(command, 0)
        self.assertFalse(waiter.has_output())
        self.drain("--undo")
        waiter.expect("started")
        crash(self.here)
        self.assertFalse(self.is_drained())

    def test_a_reload(self) -> None:
        self.assert_survives(reload)

    def test_an_upgrade(self) -> None:
        self.assert_survives(upgrade)

    def test_a_restart(self) -> None:
        self.assert_survives(restart)

    def test_a_crash(self) -> None:
        self.assert_survives(crash)

    def test_a_stop(self) -> None:
        self.drain()
        stop_and_start(self.here)
        self.assertTrue(self.is_drained())

    def test_a_reboot_ends_it(self) -> None:
        self.drain()
        self.here.stop()
        boot_id = Path(TOOLS, "boot_id")
        boot_id.write_text("0123abcd-0123-4567-89ab-0123456789ab\n", encoding="utf-8")
        mount = f'mount --bind {boot_id} /proc/sys/kernel/random/boot_id && exec "$@"'
        self.here.before = ["unshare", "--mount", "sh", "-c", mount, "-"]
        self.here.start()
        self.assertFalse(self.is_drained())

    def test_a_shutdown_ends_it_even_if_the_boot_id_stays(self) -> None:
        self.drain()
        self.here.signal(signal.SIGPWR)
        self.assertEqual(self.here.wait(), 0)
        self.here.start()
        self.assertFalse(self.is_drained())

    def test_a_daemon_without_a_state_file_warns(self) -> None:
        self.here = world.Daemon(section(), "state_file = /proc/state")
        self.assertIn("a restart would end the drain", self.drain().stderr)
        upgrade(self.here)
        self.assertTrue(self.is_drained())


class Releases(DrainCase):
    def test_an_older_command_waits_or_finds_the_lock_busy(self) -> None:
        program = old_program("bin/redmutex")
        self.drain()
        self.assert_exits(self.start(self.here, "run", "-n", "a", "--", "true", program=program), 1)
        waiter = self.start(self.here, "run", "a", "--", "true", program=program)
        world.until("the warning", lambda: REASON in waiter.errors())
        self.drain("--undo")
        self.assert_exits(waiter, 0)

    def test_an_older_daemon_opens_the_state_file(self) -> None:
        program = old_program("sbin/redmutexd")
        self.at(self.here, "acquire", "--detach", "-t", "1h", "local-a")
        self.drain()
        self.here.program = program
        restart(self.here)
        self.assertEqual(self.ask("EXISTS local-a"), "OK true")


@for_clients()
@not_with("url", because="the daemon of a URL cannot be drained")
class Clients(OnceCase):
    def test_a_holder_finishes_and_the_next_one_waits(self) -> None:
        holder, waiter = self.holder(), self.holder()
        holder.lock("a")
        self.command("drain", "-w", "0", status=1)
        self.assertEqual(waiter.ask("lock b 0"), "error 1")
        waiter.send("lock b 60000")
        holder.release()
        self.command("drain")
        self.assertFalse(self.is_held("b"))
        self.command("drain", "--undo")
        waiter.expect("ok")
