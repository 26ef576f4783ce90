# SPDX-License-Identifier: MIT
"""The command `redmutex drain`, and how a drain survives its daemon. check_drain_jobs.py has the jobs."""

from __future__ import annotations

import json
import os
import re
import shutil
import signal
from pathlib import Path
from typing import Any

from drain_case import DONE, QUIET_S, REASON, SECTIONS, DrainCase
from once_case import crash, section, upgrade
from url_case import DAEMON, TOOLS, own_machine, world
from terminal import Terminal
import releases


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
    n_earlier = daemon.log_text().count("reloaded")
    daemon.signal(signal.SIGHUP)
    daemon.until_it_logs("reloaded", n_earlier + 1)


class Command(DrainCase):
    def test_an_idle_host_is_drained_at_once(self) -> None:
        self.assertRegex(self.drain().stdout, f"^{DONE}\nThe drain ends in (1h|59m)")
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
        self.assert_succeeds(command)
        command.expect(DONE)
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
        self.assertEqual((state["drained"], state["done"], state["phase"], state["held"]), (True, False, "waiting", 1))
        self.assertEqual([(lock["name"], lock["awaited"]) for lock in state["locks"]], [("a", True)])
        waiter = self.queue("a", 1)
        state = self.unfinished()
        self.assertGreaterEqual(state["waiters"][0]["waited_ms"], QUIET_S * 1000)
        waiter.process.terminate()
        self.await_queue("a", 0)
        self.clock.stop()
        job.exit()
        state = json.loads(self.drain("--json", "-w", "0", status=1).stdout)
        self.assertEqual((state["locks"], state["waiters"], state["released"][0]["name"]), ([], [], "a"))
        self.advance(QUIET_S)
        state = json.loads(self.drain("--json").stdout)
        self.assertEqual((state["done"], state["phase"], state["held"], state["locks"]), (True, "done", 0, []))
        self.assertEqual(json.loads(self.drain("--undo", "--json").stdout), {"drained": False})

    def test_a_terminal_shows_progress_until_ctrl_c(self) -> None:
        first, _ = self.hold(self.here, "a"), self.hold(self.here, "b")
        terminal = Terminal("env", "TERM=xterm", "redmutex", "-s", self.here.path, "drain")
        self.addCleanup(terminal.hang_up)
        terminal.see(r"waiting for 2 locks \(\w+\): a, b")
        first.exit()
        terminal.see(r"waiting for 1 lock \(\w+\): b")
        terminal.type("\x03")
        terminal.see("the drain continues")
        self.assertEqual(os.waitstatus_to_exitcode(os.waitpid(terminal.pid, 0)[1]), -signal.SIGINT)
        self.assertEqual(self.phase(), "waiting")

    def test_the_drain_outlasts_a_wait_that_ends_first(self) -> None:
        self.hold(self.here, "a")
        self.assertIn("gave up waiting for 1 lock", self.drain("-w", "50ms", status=1).stderr)
        command = self.start_drain()
        command.process.terminate()
        self.assertIn(command.process.wait(world.WAIT_S), (128 + signal.SIGTERM, -signal.SIGTERM))
        self.assertEqual(self.phase(), "waiting")

    def test_a_drain_that_ends_first_is_no_success(self) -> None:
        self.hold(self.here, "a")
        self.assertIn("the drain has ended before", self.drain("-t", "300ms", status=1).stderr)
        command = self.start_drain()
        self.drain("--undo")
        self.assert_exits(command, 1)

    def test_detached_locks_are_listed_and_not_waited_for(self) -> None:
        self.at(self.here, "acquire", "--detach", "-t", "2h", "freeze")
        self.assertRegex(self.drain().stdout, rf"\nfreeze +reserved +\w+ +1h59m left *\n{DONE}")
        self.assertTrue(self.is_held("freeze"))

    def test_it_does_not_wait_for_the_lock_that_it_runs_under(self) -> None:
        done = self.at(self.here, "run", "reboot", "--", "redmutex", "-s", self.here.path, "drain")
        self.assertRegex(done.stdout, rf"\nreboot +enclosing .*\n{DONE}")

    def test_a_second_drain_is_shortened_only_on_request(self) -> None:
        self.drain("-t", "4h")
        self.assertGreater(json.loads(self.drain("--json").stdout)["left_ms"], 3 * 3600_000)
        self.assertLessEqual(json.loads(self.drain("--json", "-t", "5m").stdout)["left_ms"], 300_000)

    def assert_shown(self, phase: str, field: str, remark: str) -> None:
        self.assertEqual(self.phase(), phase)
        self.assertRegex(self.at(self.here, "status").stdout, f"Drained: {field}")
        self.assertGreater(json.loads(self.at(self.here, "status", "--json").stdout)["drained_ms"], 10**7)
        for name in ("b", "local-b"):
            line = self.at(self.here, "check", name, status=1).stdout
            self.assertRegex(line, f"^WARNING: .*; a drain of this host lasts another (3h|2h59m){remark}$")
        metrics = self.at(self.here, "stats").stdout
        self.assertRegex(metrics, r"redmutexd_drain_remaining_seconds 10\d\d\d\b")
        self.assertIn(f"redmutexd_drain_waiting {int(phase == 'waiting')}\n", metrics)

    def test_status_check_and_the_metrics_show_both_phases(self) -> None:
        self.assertNotRegex(self.at(self.here, "status").stdout + self.at(self.here, "check", "a").stdout, "[Dd]rain")
        self.assertIn("redmutexd_drain_remaining_seconds 0\n", self.at(self.here, "stats").stdout)
        job = self.hold(self.here, "a")
        command = self.start_drain("-t", "3h")
        self.assert_shown("waiting", "not yet", ", and is still waiting for jobs")
        job.exit()
        self.assert_succeeds(command)
        self.assert_shown("done", "no new locks in Redis for another (3h|2h59m)", "")

    def test_a_user_who_may_not_break_may_not_drain(self) -> None:
        os.chmod(self.here.directory, 0o755)
        self.drop_root()
        self.at(self.here, "ping")
        self.assertIn("admin_group", self.drain(status=77).stderr)
        self.assertEqual(self.phase(), "none")
        self.ask("DRAIN start")
        self.drain("--undo", status=77)
        self.assertNotEqual(self.phase(), "none")

    def test_a_url_is_refused(self) -> None:
        self.assertIn("cannot drain with a URL", self.command("drain", status=64).stderr)
        holder = self.holder()
        holder.lock("a")
        path = json.loads(self.command("status", "--json").stdout)["sockets"][0]
        self.assertIn("cannot be drained", self.command("-s", path, "drain", url=None, status=70).stderr)


class Survival(DrainCase):
    def assert_survives(self, event: Any) -> None:
        job, rival = self.hold(self.here, "local-a"), self.hold(self.other, "b")
        awaited = self.queue("b", 1)
        command = self.start_drain()
        event(self.here)
        self.assertEqual(self.phase(), "waiting")
        self.at(self.here, "run", "-n", "c", "--", "true")
        self.assert_awaits("locks", "local-a")
        job.exit()
        self.await_queue("b", 1)
        event(self.here)
        self.assertEqual(self.phase(), "waiting")
        self.await_queue("b", 1)
        self.assert_awaits("waiters", "b")
        rival.exit()
        awaited.expect("started")
        awaited.exit()
        self.assert_succeeds(command)

        parked = self.queue("b", 1)
        event(self.here)
        self.assertTrue(self.is_drained())
        self.await_queue("b", 1)
        self.assertFalse(parked.has_output())
        self.drain("--undo")
        parked.expect("started")
        crash(self.here)
        self.assertEqual(self.phase(), "none")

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
    def start_old_daemon(self) -> None:
        """It runs from a path at which the test can install the new program."""
        self.program = Path(TOOLS, "upgraded-redmutexd")
        self.install(old_program("sbin/redmutexd"))
        self.here = world.Daemon(SECTIONS, program=str(self.program))

    def install(self, program: str) -> None:
        self.program.unlink(missing_ok=True)
        shutil.copy(program, self.program)

    def assert_keeps_waiting(self, event: Any) -> None:
        self.start_old_daemon()
        job = self.hold(self.here, "a")
        self.drain("-w", "0", status=1)
        self.install(DAEMON)
        event(self.here)
        self.assertEqual(self.phase(), "waiting")
        self.assertEqual(job.ask("redmutex run b -- true"), "status 0", job.errors())
        command = self.start_drain()
        job.exit()
        self.assert_exits(command, 0)
        self.assertTrue(self.is_drained())

    def test_a_drain_of_the_last_release_continues_after_an_upgrade(self) -> None:
        self.assert_keeps_waiting(upgrade)

    def test_a_drain_of_the_last_release_continues_after_a_crash(self) -> None:
        self.assert_keeps_waiting(crash)

    def test_an_older_command_drains_and_is_held_back(self) -> None:
        program = old_program("bin/redmutex")
        job = self.hold(self.here, "local-a")
        self.assert_exits(self.start(self.here, "drain", "-w", "0", program=program), 1)
        job.exit()
        self.assert_succeeds(self.start(self.here, "drain", program=program))
        self.assert_exits(self.start(self.here, "run", "-n", "a", "--", "true", program=program), 75)
        waiter = self.start(self.here, "run", "a", "--", "true", program=program)
        world.until("the warning", lambda: REASON in waiter.errors())
        self.drain("--undo")
        self.assert_exits(waiter, 0)

    def test_an_older_daemon_opens_a_waiting_drain(self) -> None:
        self.at(self.here, "acquire", "--pid", str(self.hold(self.other, "b").process.pid), "local-a")
        self.drain("-w", "0", status=1)
        self.here.program = old_program("sbin/redmutexd")
        restart(self.here)
        self.assertEqual(self.ask("EXISTS local-a"), "OK true")
        self.assertEqual(self.phase(), "waiting")
