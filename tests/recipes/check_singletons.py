# SPDX-License-Identifier: MIT
"""Each sentence of doc/singletons.md."""

from __future__ import annotations

import os
import re
import shutil
import signal
from pathlib import Path

from url_case import CONTAINER, DAEMON, INITS, OTHER_HOST, PYTHON, TOOLS, URL, Holder, daemons, environment, world

from bad_days import BadDayCase
from recipes import REDIS_SETTING, UNITS_INI

PROGRAM = f"{TOOLS}/simple_holder"
LOCK = "lock leader -1"


def setUpModule() -> None:
    os.chmod(shutil.copy(f"{world.BUILD}/tests/table/simple_holder", PROGRAM), 0o755)


class Signals(BadDayCase):
    def standby(self, *lines: str, before: tuple[str, ...] = ()) -> Holder:
        self.leader = self.start(PROGRAM)
        self.leader.lock("leader")
        standby = self.start(*before, PROGRAM)
        for line in lines:
            self.assertRegex(standby.ask(line), "^ok")
        standby.send(LOCK)
        self.await_waiter("leader")
        return standby

    def test_handler_does_not_end_the_wait(self) -> None:
        standby = self.standby("on sigterm continue")
        standby.process.terminate()
        standby.expect("sigterm")
        self.leader.release()
        standby.expect("ok")

    def test_standby_without_a_handler_stops_at_once(self) -> None:
        standby = self.standby()
        standby.process.terminate()
        self.assertEqual(standby.process.wait(world.WAIT_S), -signal.SIGTERM)

    def test_handler_after_the_call_lets_the_leader_unlock(self) -> None:
        standby = self.standby()
        self.assertRegex(self.leader.ask("on sigterm continue"), "^ok")
        self.leader.process.terminate()
        self.leader.expect("sigterm")
        self.leader.release()
        standby.expect("ok")

    def test_pid_1_ignores_a_signal_without_a_handler(self) -> None:
        standby = self.standby(before=tuple(CONTAINER))
        os.kill(world.children_of(standby.process.pid)[0], signal.SIGTERM)
        self.leader.release()
        standby.expect("ok")

    def test_handler_that_exits_stops_a_standby_as_pid_1(self) -> None:
        standby = self.standby("on sigterm exit", before=tuple(CONTAINER))
        os.kill(world.children_of(standby.process.pid)[0], signal.SIGTERM)
        self.assertEqual(standby.process.wait(world.WAIT_S), 0)


class Readiness(BadDayCase):
    daemon_kind = "url"

    def replica(self, name: str) -> tuple[Holder, Path]:
        """Return it, and the file that its readiness probe looks for."""
        ready = Path(self.redis.directory, name)
        return self.start("redmutex", "run", "leader", "--", "sh", "-c", f": >{ready}; exec cat"), ready

    def test_standby_is_ready_only_after_the_leader_has_stopped(self) -> None:
        old, old_ready = self.replica("old")
        world.until("the old replica", old_ready.exists)
        _, new_ready = self.replica("new")
        self.await_waiter("leader")
        self.assertFalse(new_ready.exists())
        old.process.terminate()
        world.until("the new replica", new_ready.exists)


class Children(BadDayCase):
    daemon_kind = "url"
    SUPERVISOR = """if True:
        import contextlib, os, redmutex, sys
        with redmutex.lock("leader"):
            worker = os.posix_spawnp("true", ["true"], {})
            with contextlib.suppress(ChildProcessError):
                while os.waitpid(worker if sys.argv[1] == "by pid" else -1, 0):
                    print("reaped", flush=True)"""

    def supervisor(self, waits: str, init: str = "none") -> Holder:
        supervisor = self.start(*CONTAINER, *INITS[init], PYTHON, "-c", self.SUPERVISOR, waits)
        supervisor.expect("reaped")
        return supervisor

    def assert_ends(self, supervisor: Holder) -> None:
        supervisor.exit()
        self.assertFalse(self.is_held("leader"))

    def test_pid_1_that_waits_for_all_children_keeps_its_lock(self) -> None:
        (pid_1,) = world.children_of(self.supervisor("for all").process.pid)
        world.until("the daemon as the only child", lambda: world.children_of(pid_1) == daemons())
        self.assert_held_for(1, "leader")

    def test_pid_1_that_waits_by_pid_ends(self) -> None:
        self.assert_ends(self.supervisor("by pid"))

    def test_program_under_an_init_may_wait_for_all_children(self) -> None:
        self.assert_ends(self.supervisor("for all", init="sh"))


class Info(BadDayCase):
    LEADER = ["redmutex", "run", "--note", "the-leader", "leader", "--", "sh", "-c", "echo ok; exec cat"]

    def info_on_another_host(self, ini: str) -> str:
        hosts = [world.Daemon(re.sub(REDIS_SETTING, f"url = {URL}", ini), program=DAEMON) for _ in range(2)]
        self.holders.append(Holder(self.LEADER, environment(None, REDMUTEX_SOCKET=hosts[0].path)))
        self.holders[-1].expect("ok")
        return self.command("info", "leader", url=None, REDMUTEX_SOCKET=hosts[1].path).stdout

    def test_configuration_of_the_units_names_the_leader(self) -> None:
        self.assertIn("the-leader", self.info_on_another_host(UNITS_INI))

    def test_info_names_nobody_without_announce(self) -> None:
        shown = self.info_on_another_host(UNITS_INI.replace("announce = yes", ""))
        self.assertIn("held", shown)
        self.assertNotIn("the-leader", shown)

    def test_url_announces_by_default(self) -> None:
        self.start(*self.LEADER, url=OTHER_HOST).expect("ok")
        self.assertIn("the-leader", self.command("info", "leader").stdout)
