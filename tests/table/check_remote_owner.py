# SPDX-License-Identifier: MIT
"""Other hosts show the owner of a lock of `redmutex acquire`, and not the command, which has exited."""

from __future__ import annotations

import json
from typing import Any

from url_case import DAEMON, URL, Holder, for_clients, key_of, not_with, own_machine, world

from bad_days import CRASH, RESTART, UPGRADE, BadDayCase
from table_daemons import Service
import releases

SCRIPT = 'redmutex acquire --pid $$ a >/dev/null & echo "command $!"; wait $! && echo held && read -r line'


class OwnerCase(BadDayCase):
    def start_script(self, **variables: str) -> tuple[Holder, int]:
        """Return the script, and the pid of its command."""
        script = self.start("sh", "-c", SCRIPT, **variables)
        return script, int(script.expect("command"))

    def holding_script(self, **variables: str) -> tuple[Holder, int]:
        script, command_pid = self.start_script(**variables)
        script.expect("held")
        return script, command_pid

    def start_other_host(self, program: str = DAEMON) -> None:
        self.other = Service(URL, (), program).server

    def shown(self, line: str, status: int = 0) -> str:
        done = self.command("-s", self.other.path, *line.split(), status=status)
        return done.stdout + done.stderr

    def shown_json(self, line: str) -> Any:
        return json.loads(self.shown(f"{line} --json"))

    def assert_holder_is_shown_as(self, pid: int) -> None:
        self.assertRegex(self.shown("info a"), rf"\bpid {pid}\b")
        self.assertRegex(self.shown("list --all-hosts"), rf"me@\S+ +{pid} ")
        self.assertRegex(self.shown("run -n --verbose a -- true", status=1), rf"\bpid {pid}\b")

    def announcement(self) -> str:
        return str(self.redis.ask("GET", f"{{{key_of('a')}}}:holder").decode())


@for_clients(["command"])
@not_with("sidecar", because="it cannot see the pids of its clients")
class Script(OwnerCase):
    def test_holder_is_the_script(self) -> None:
        script, command_pid = self.holding_script()
        self.start_other_host()
        self.assert_holder_is_shown_as(script.process.pid)
        for lock in self.shown_json("info a"), *self.shown_json("list --all-hosts a"):
            self.assertEqual((lock["pid"], lock["owner"]), (command_pid, f"pid:{script.process.pid}"))

    def test_waiter_is_the_running_command_until_it_gets_the_lock(self) -> None:
        self.start_other_host()
        token = self.shown("acquire --detach a").split()[0]
        script, command_pid = self.start_script()
        world.until("the waiter", lambda: "me@" in self.shown("queue a"))
        self.assertRegex(self.shown("queue a"), rf"me@\S+ +{command_pid} ")
        [waiter] = self.shown_json("queue a")
        self.assertEqual(waiter["pid"], command_pid)
        self.shown(f"release a {token}")
        script.expect("held")
        self.assert_holder_is_shown_as(script.process.pid)

    def test_holder_enters_the_history_only_after_a_loss(self) -> None:
        self.holding_script()
        self.start_other_host()
        self.command("run", "later", "--", "true")
        world.until("the later job", lambda: self.shown_json("log --all-hosts later"))
        self.assertEqual(self.shown_json("log --all-hosts a"), [])
        self.command("break", "a")
        [entry] = world.until("the entry", lambda: self.shown_json("log --all-hosts a"))
        self.assertEqual(entry["result"], "broken")

    @not_with("url", because="the locks of a URL daemon end with it")
    def test_owner_is_still_shown_by_the_next_daemon(self) -> None:
        script, _ = self.holding_script()
        for how in (UPGRADE, RESTART, CRASH):
            self.replace_daemon(how)
        self.start_other_host()
        self.assert_holder_is_shown_as(script.process.pid)

    def test_name_of_another_users_process_is_not_published(self) -> None:
        self.require_root()
        rename = "printf payroll >/proc/$$/comm && echo named && read -r line"
        owner = self.start("setpriv", f"--reuid={own_machine.ALICE}", "sh", "-c", rename)
        owner.expect("named")
        self.command("acquire", "--pid", str(owner.process.pid), "a")
        self.assertIn(f"owner=pid:{owner.process.pid}", self.announcement().split())
        self.assertNotRegex(self.announcement(), "payroll|alice")


@for_clients(["command"])
class Detached(OwnerCase):
    def reserve(self) -> None:
        self.command("acquire", "--detach", "-t", "2h", "--note", "change freeze", "a")

    def test_lock_is_shown_as_reserved(self) -> None:
        self.reserve()
        self.start_other_host()
        self.assertRegex(self.shown("list --all-hosts"), r"\na +reserved +0 +me@\S+ +1h59m left +change freeze\n")
        self.assertRegex(self.shown("info a"), r"^a: reserved elsewhere\n(.*\n)+ +Holder: me@[^,]+\n")
        for line in ("run -n --verbose a -- true", "run -w 0.5 --verbose a -- true"):
            errors = self.shown(line, status=1)
            self.assertRegex(errors, r"'a' is reserved by me@\S+ for another 1h59m: change freeze\n")
            self.assertNotRegex(errors, "held|pid")
        for lock in self.shown_json("info a"), *self.shown_json("list --all-hosts a"):
            self.assertEqual((lock["holder"], lock["owner"]), ("elsewhere", "none"))

    def test_the_last_release_still_shows_the_holder(self) -> None:
        self.reserve()
        self.start_other_host(f"{releases.prefix(releases.last())}/sbin/redmutexd")
        lock = self.shown_json("info a")
        self.assertEqual((lock["holder"], lock["user"], lock["note"]), ("elsewhere", "me", "change freeze"))


@for_clients()
class OrdinaryLock(OwnerCase):
    def test_announcement_has_no_owner(self) -> None:
        self.holder().lock("a")
        self.assertNotIn("owner=", self.announcement())
