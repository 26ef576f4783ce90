# SPDX-License-Identifier: MIT
"""A reload adds a section for a lock that a pattern has covered."""

import signal
from pathlib import Path

from restart_case import ask
from url_case import URL, UrlCase, key_of, own_machine, world

DEFAULTS = f"[defaults]\nurl = {URL}\n"
LEADER = "[mutex leader]\nleader = yes\n"
KEY = f"key = {key_of('{name}')}"


class Service(UrlCase):
    def start(self, sections: str) -> None:
        self.host = world.Daemon(sections)

    def is_reloaded(self, sections: str) -> bool:
        def n_logged() -> tuple[int, int]:
            log = self.host.log_text()
            return log.count("reloaded"), log.count("reload failed")

        before = n_logged()
        self.host.configure(sections)
        self.host.signal(signal.SIGHUP)
        world.until("the reload", lambda: n_logged() != before)
        return n_logged()[0] > before[0]

    def assert_demands(self, sections: str, added: str, lines: str) -> None:
        self.start(sections)
        self.assertFalse(self.is_reloaded(sections + added))
        self.assertIn(f"add {lines} to the section", self.host.log_text())

    def test_a_leader_keeps_its_key_on_all_hosts(self) -> None:
        self.holder().lock("leader")
        self.assert_demands(f"{DEFAULTS}[mutex *]\n", LEADER, f'"{KEY}"')
        self.assertRegex(ask(self.host, "ACQUIRE leader"), "^ERR already_locked")
        self.assertTrue(self.is_reloaded(f"{DEFAULTS}[mutex *]\n{LEADER}{KEY}\n"))
        self.assertRegex(ask(self.host, "ACQUIRE leader"), "^ERR already_locked")

    def test_the_error_names_what_is_missing(self) -> None:
        pattern = f"[mutex *]\nurl = {URL}\n"
        self.assert_demands(f"[defaults]\nurl = local:\n{KEY}\n{pattern}", LEADER, "the pattern's url")
        self.assert_demands(f"[defaults]\nurl = local:\n{pattern}", LEADER, f'the pattern\'s url and "{KEY}"')
        self.assert_demands(f"{DEFAULTS}[mutex *]\nkey = app:{{name}}\n", "[mutex db-*]\n", '"key = app:{name}"')
        self.assert_demands(pattern, f"{LEADER}url = {URL}/0\n", f'"{KEY}"')

    def test_harmless_and_deliberate_changes_are_accepted(self) -> None:
        pattern = f"{DEFAULTS}[mutex *]\n"
        for before, after in (
            (pattern, f"{pattern}[mutex db-*]\n"),
            (pattern, f"{pattern}{LEADER}key = elsewhere\n"),
            (pattern, f"{pattern}{LEADER}url = local:\n"),
            (pattern, f"[defaults]\nurl = {URL}/1\n{KEY}\n[mutex *]\n{LEADER}"),
            (f"{pattern}url = local:\n", f"{pattern}url = local:\n{LEADER}"),
            (f"{pattern}url = local:\n", f"{pattern}{LEADER}"),  # a new host gets the file of the others
            (f"{pattern}{LEADER}", f"{pattern}{LEADER}announce = yes\n"),
        ):
            with self.subTest(after):
                self.start(before)
                self.assertTrue(self.is_reloaded(after))


class UserDaemon(UrlCase):
    daemon_kind = "user"

    def test_clients_are_told_the_missing_line(self) -> None:
        file = Path(own_machine.HOMES, "me/.config/redmutexd.ini")
        self.command("ping")
        sections = f"{DEFAULTS}[mutex *]\n"
        file.write_text(sections + LEADER)
        self.assertIn(f'add "{KEY}"', self.command("run", "leader", "true", status=69).stderr)
        file.write_text(f"{sections}{LEADER}{KEY}\n")
        self.command("run", "leader", "true")
