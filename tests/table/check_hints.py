# SPDX-License-Identifier: MIT
"""All clients give the same advice, and following a hint does no harm."""

from __future__ import annotations

import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from url_case import DAEMON, OTHER_HOST, UrlCase, daemons, for_clients, not_with, own_machine, world

from bad_days import UPGRADE, BadDayCase

LOCAL = "[defaults]\nurl = local:\nkey = {name}\n[mutex *]\n"


def hint_in(errors: str) -> str:
    [hint] = re.findall(r"hint: (.*)", errors)
    return str(hint)


def service_for_a_group() -> world.Daemon:
    own_machine.replace_in_etc("group", "root:x:0:\nredmutex:x:900:\n")
    service = world.Daemon(LOCAL, "socket_group = redmutex", program=DAEMON)
    os.chmod(service.directory, 0o755)
    return service


@for_clients()
@not_with("url", "sidecar", "user", because="the hints are about the service's socket")
class Connecting(UrlCase):
    def hint_for(self, service: world.Daemon, status: int) -> str:
        holder = self.holder(None, REDMUTEX_SOCKET=service.path)
        self.assertEqual(holder.ask("lock a 0"), f"error {status}")
        self.assertNotRegex(holder.errors(), "--user|REDMUTEX_", "these would be other locks")
        return hint_in(holder.errors())

    def test_refused_user_is_sent_to_the_group(self) -> None:
        self.drop_root()
        self.assertRegex(self.hint_for(service_for_a_group(), 77), "(usermod -aG|group, usually) redmutex")

    def test_socket_of_root_needs_a_group_first(self) -> None:
        self.drop_root()
        service = world.Daemon(LOCAL, program=DAEMON)
        os.chmod(service.directory, 0o755)
        self.assertIn("set socket_group in redmutexd.ini", self.hint_for(service, 77))

    def test_crashed_service_is_the_only_cure(self) -> None:
        service = world.Daemon(LOCAL, program=DAEMON)
        service.kill()
        self.assertEqual(self.hint_for(service, 69), "see 'systemctl status redmutexd'")


class PastingCase(BadDayCase):
    def paste(self, line: str) -> subprocess.CompletedProcess[str]:
        own_machine.require()
        variables = self.client_environment(USER=str(os.getuid()))
        return subprocess.run(line, shell=True, env=variables, capture_output=True, text=True, timeout=world.WAIT_S)


class WithService(PastingCase):
    def test_usermod_admits_the_jobs_user_whoever_pastes_it(self) -> None:
        self.require_root()
        if not shutil.which("usermod"):
            self.skipTest("usermod is not installed")
        ping = ["-s", service_for_a_group().path, "ping"]
        as_alice = ["setpriv", "--reuid=alice", f"--regid={own_machine.ALICE}", "--init-groups"]
        hint = hint_in(self.command(*ping, before=as_alice, status=77).stderr)
        self.paste(hint.split("'")[1].removeprefix("sudo "))
        self.command(*ping, before=as_alice)

    def test_only_units_outside_a_desktop_restart_their_manager(self) -> None:
        self.require_root()
        ping = ["-s", service_for_a_group().path, "ping"]
        own_machine.replace_in_etc("group", "root:x:0:\nredmutex:x:900:alice\n")
        from_old_login = ["setpriv", "--reuid=alice", f"--regid={own_machine.ALICE}", "--clear-groups"]
        in_unit = self.command(*ping, before=from_old_login, status=77, MANAGERPID="1")
        self.assertIn("systemctl restart user@", hint_in(in_unit.stderr))
        on_desktop = self.command(*ping, before=from_old_login, status=77, MANAGERPID="1", XDG_CURRENT_DESKTOP="GNOME")
        self.assertEqual(hint_in(on_desktop.stderr), "your desktop lacks group redmutex; log in again, or else reboot")

    def test_user_without_a_name_is_given_by_number(self) -> None:
        self.require_root()
        nameless = ["setpriv", "--reuid=4321", "--regid=4321", "--clear-groups"]
        refusal = self.command("-s", service_for_a_group().path, "ping", before=nameless, status=77)
        self.assertEqual(hint_in(refusal.stderr), "add uid 4321 to group redmutex")

    def test_slots_open_only_the_one_lock(self) -> None:
        service = world.Daemon(LOCAL, program=DAEMON)
        hint = hint_in(self.command("-s", service.path, "slots", "gpu", "2", status=70).stderr)
        [(setting, section)] = re.findall(r"'(slots = N)'.*(\[.*\])", hint)
        with Path(service.ini).open("a") as file:
            print(section.replace("NAME", "gpu"), setting.replace("N", "2"), sep="\n", file=file)
        service.signal(signal.SIGHUP)
        service.until_it_logs("reloaded")
        for name, status in ("gpu", 0), ("gpu", 0), ("deploy", 0), ("deploy", 1):
            self.command("-s", service.path, "acquire", "-n", "--detach", name, status=status)

    def corrected(self, *words: str, status: int = 64) -> str:
        return hint_in(self.command("run", *words, status=status).stderr)

    def test_call_with_a_name_added_still_runs_once(self) -> None:
        line = self.corrected("--once-per", "0 0 1 1 *", "echo", "test")
        self.assertEqual([self.paste(line).stdout for _ in range(2)], ["test\n", ""])

    def test_call_with_a_name_added_still_does_not_wait(self) -> None:
        self.holder().lock("NAME")
        self.assertEqual(self.paste(self.corrected("-nE9", "--", "echo", "test")).returncode, 9)

    def test_call_with_a_name_added_keeps_its_lease(self) -> None:
        line = self.corrected("-t", "2h", "redmutex", "list", "--json", status=127)
        self.assertRegex(self.paste(line).stdout, r'"ttl_ms":7\d{6}\b')


class WithUserDaemon(PastingCase):
    daemon_kind = "user"

    def assert_pkill_ends_only_the_user_daemon(self) -> None:
        jobs = [self.holder(), self.holder(OTHER_HOST)]
        for number, job in enumerate(jobs):
            job.lock(f"job-{number}")
        [user_daemon] = set(own_machine.daemons()) - set(daemons())
        service = world.Daemon(LOCAL, program=DAEMON)
        with self.paused(user_daemon):
            hint = hint_in(self.command("ping", status=69).stderr)
            self.paste(hint.partition("run: ")[2])
            world.until("the end of the user daemon", lambda: own_machine.has_exited(user_daemon))
        self.command("-s", service.path, "ping")
        for number, job in enumerate(jobs):
            self.command("run", "-n", f"job-{number}", "--", "true", status=1)
            job.release()

    def test_pkill_costs_no_lock(self) -> None:
        self.assert_pkill_ends_only_the_user_daemon()

    def test_pkill_as_root_spares_the_daemons_of_other_users(self) -> None:
        self.require_root()
        self.start_daemon()
        [own] = own_machine.daemons()
        as_alice = ["setpriv", "--reuid=alice", f"--regid={own_machine.ALICE}", "--init-groups"]
        self.command("--user", "start", url=None, before=as_alice, HOME=f"{own_machine.HOMES}/alice")
        [alices] = set(own_machine.daemons()) - {own}
        with self.paused(own):
            self.paste(hint_in(self.command("ping", status=69).stderr).partition("run: ")[2])
            world.until("the end of the user daemon", lambda: own_machine.has_exited(own))
        self.command("--user", "ping", url=None, before=as_alice, HOME=f"{own_machine.HOMES}/alice")
        self.assertFalse(own_machine.has_exited(alices), "alice's daemon was killed too")

    def test_pkill_finds_a_daemon_that_was_started_by_hand(self) -> None:
        self.command("stop")
        self.assertEqual(self.paste("redmutexd --background --user").returncode, 0)
        self.assert_pkill_ends_only_the_user_daemon()

    def test_pkill_costs_no_lock_after_an_upgrade(self) -> None:
        self.start_daemon()
        self.replace_daemon(UPGRADE)
        self.assert_pkill_ends_only_the_user_daemon()
