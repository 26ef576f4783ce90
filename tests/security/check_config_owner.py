# SPDX-License-Identifier: MIT
"""The user daemon reads no configuration that another user could have placed."""

from __future__ import annotations

import os
import shutil
import subprocess

import own_machine
from url_case import URL, for_clients, url_only
from users_case import STRANGER, USER, UsersCase, as_user, make_directory, make_file
from timeouts import LONG_MS

SHARED = "/tmp/case"
HOME = "/mnt/case/home"
TEAM = "/mnt/case/team"
TEAM_GID = 45100
FILE = ".config/redmutexd.ini"
WITH_REDIS = f"[mutex *]\nurl = {URL}\nconnect_timeout_ms = {LONG_MS}\ncommand_timeout_ms = {LONG_MS}\n"
REASON = f"uid {STRANGER}"


def configure(home: str, uid: int, text: str = WITH_REDIS) -> None:
    make_directory(f"{home}/.config", uid)
    make_file(f"{home}/{FILE}", uid, text)


def make_link(path: str, uid: int, target: str) -> None:
    os.symlink(target, path)
    os.lchown(path, uid, uid)


def configure_team(mode: int) -> None:
    """A colleague's file in a directory of root and the team."""
    os.mkdir(TEAM)
    os.chown(TEAM, 0, TEAM_GID)
    os.chmod(TEAM, mode)
    make_file(f"{TEAM}/redmutexd.ini", STRANGER, WITH_REDIS)


@for_clients()
@url_only("the test starts the user daemon by itself")
class Clients(UsersCase):
    def assert_refused(self) -> None:
        holder = self.holder(None, before=as_user(USER), REDMUTEX_SOCKET="user", HOME=SHARED)
        self.assertEqual(holder.ask("lock a 0"), "error 69")
        self.assertIn(REASON, holder.errors())

    def test_strangers_file_is_refused_and_not_recorded(self) -> None:
        configure(SHARED, STRANGER)
        for _ in ("without a daemon", "with one"):
            self.assert_refused()
            self.command("--user", "run", "a", "--", "true", url=None, before=as_user(USER), HOME="/")
        self.assertEqual(self.redis.ask("DBSIZE"), 0)

    def test_teams_file_in_xdg_config_home_is_read(self) -> None:
        configure_team(0o2775)
        variables = {"REDMUTEX_SOCKET": "user", "HOME": "/", "XDG_CONFIG_HOME": TEAM}
        self.command("ping", url=None, before=as_user(USER), **variables)  # an event loop does not await a start
        self.holder(None, before=as_user(USER), **variables).lock("a")
        self.assertGreater(self.redis.ask("DBSIZE"), 0)


class FilesCase(UsersCase):
    def setUp(self) -> None:
        super().setUp()
        make_directory(HOME, USER)

    def run_job(self, home: str, status: int, *before: str) -> str:
        self.redis.ask("FLUSHALL")
        words = ("--user", "run", "a", "--", "true")
        return self.command(*words, url=None, status=status, before=[*as_user(USER), *before], HOME=home).stderr

    def assert_read(self, home: str, *before: str) -> None:
        self.run_job(home, 0, *before)
        self.assertGreater(self.redis.ask("DBSIZE"), 0)

    def assert_refused(self, home: str, *before: str, reason: str = REASON) -> None:
        self.assertIn(reason, self.run_job(home, os.EX_UNAVAILABLE, *before))
        self.assertEqual(self.redis.ask("DBSIZE"), 0)


class Files(FilesCase):
    def test_own_file_in_a_shared_directory_is_read(self) -> None:
        configure(SHARED, USER)
        self.assert_read(SHARED)

    def test_roots_file_in_a_shared_directory_is_read(self) -> None:
        configure(SHARED, 0)
        self.assert_read(SHARED)

    def test_own_home_inside_a_strangers_directory_is_read(self) -> None:
        make_directory(f"{SHARED}/ci", STRANGER)
        make_directory(f"{SHARED}/ci/job", USER)
        configure(f"{SHARED}/ci/job", USER)
        self.assert_read(f"{SHARED}/ci/job")

    def test_own_link_into_anybodys_dotfiles_is_followed(self) -> None:
        make_directory("/mnt/case/dotfiles", STRANGER, 0o775)
        configure("/mnt/case/dotfiles", STRANGER)
        make_link(f"{HOME}/.config", USER, "../dotfiles/.config")
        self.assert_read(HOME)

    def check_mount(self, name: str) -> None:
        configure(SHARED, STRANGER)
        configure(HOME, 0, "")
        for directory in (HOME, f"{HOME}/.config"):
            os.chmod(directory, 0o777)
        own_machine.mount("--bind", f"{SHARED}/{name}", f"{HOME}/{name}")
        self.addCleanup(subprocess.run, ["umount", "--lazy", f"{HOME}/{name}"], check=True)
        self.assert_read(HOME)

    def test_mounted_file_may_have_any_owner(self) -> None:
        self.check_mount(FILE)

    def test_mounted_directory_may_have_any_owner(self) -> None:
        self.check_mount(".config")

    def test_strangers_file_in_a_directory_of_a_group_is_refused(self) -> None:
        os.chmod(HOME, 0o775)
        configure(HOME, STRANGER)
        self.assert_refused(HOME)

    def test_strangers_symbolic_link_to_an_own_file_is_refused(self) -> None:
        configure(HOME, USER)
        make_link(f"{SHARED}/.config", STRANGER, f"{HOME}/.config")
        self.assert_refused(SHARED)

    def test_hard_link_in_a_strangers_directory_is_refused(self) -> None:
        make_file(f"{SHARED}/own", USER, WITH_REDIS)
        make_directory(f"{SHARED}/.config", STRANGER)
        os.link(f"{SHARED}/own", f"{SHARED}/{FILE}")
        self.assert_refused(SHARED)

    def test_own_link_to_a_strangers_file_is_refused(self) -> None:
        configure(SHARED, STRANGER)
        make_link(f"{HOME}/.config", USER, f"{SHARED}/.config")
        self.assert_refused(HOME)

    def test_strangers_included_file_is_refused(self) -> None:
        configure(HOME, USER, f"[redmutexd]\ninclude = {SHARED}/*.ini\n")
        make_file(f"{SHARED}/more.ini", STRANGER, WITH_REDIS)
        self.assert_refused(HOME)

    def test_user_namespace_hides_no_stranger(self) -> None:
        sandbox = ("unshare", "--map-current-user")
        if subprocess.call([*as_user(USER), *sandbox, "true"], stderr=subprocess.DEVNULL) != 0:
            self.skipTest("user namespaces are not allowed here")
        configure(SHARED, STRANGER)
        self.assert_refused(SHARED, *sandbox, reason="another user")
        configure(HOME, 0)
        self.assert_read(HOME, *sandbox)

    def check_recorded_link(self, parent_mode: int) -> None:
        os.chmod(os.path.dirname(HOME), parent_mode)
        configure(HOME, USER)
        self.assert_read(HOME)
        shutil.rmtree(HOME)
        make_directory(HOME, STRANGER)
        configure(HOME, STRANGER)
        self.assertIn(REASON, self.run_job("/", os.EX_UNAVAILABLE))
        own_machine.end_daemons()
        self.assert_refused("/")

    def test_recorded_link_to_a_strangers_file_is_refused(self) -> None:
        self.check_recorded_link(0o1777)

    def test_recorded_link_to_a_reassigned_home_is_refused(self) -> None:
        self.check_recorded_link(0o755)

    def test_strangers_file_in_the_working_directory_is_no_substitute(self) -> None:
        configure(HOME, USER, "[mutex *]\nurl = redis://127.0.0.1:7001\npassword_file = secret\n")
        make_file(f"{SHARED}/secret", STRANGER, "theirs\n")
        self.assertNotIn("from the working directory", self.run_job(HOME, os.EX_UNAVAILABLE, "env", "-C", SHARED))
        self.assertEqual(self.redis.ask("DBSIZE"), 0)

    def test_check_of_the_configuration_gives_the_reason(self) -> None:
        configure(SHARED, STRANGER)
        check = [*as_user(USER), "env", f"HOME={SHARED}", "redmutexd", "--user", "-t"]
        done = subprocess.run(check, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, os.EX_CONFIG)
        self.assertIn(REASON, done.stderr)
        subprocess.run([*check, "-c", f"{SHARED}/{FILE}"], capture_output=True, check=True)


class Named:
    """The ways in which a user names a colleague's file. Subclasses set the directory's mode, and the result."""

    def test_include(self) -> None:
        configure(HOME, USER, f"[redmutexd]\ninclude = {TEAM}/*.ini\n")
        self.check(HOME)

    def test_link_to_the_file(self) -> None:
        make_directory(f"{HOME}/.config", USER)
        make_link(f"{HOME}/{FILE}", USER, f"{TEAM}/redmutexd.ini")
        self.check(HOME)

    def test_link_to_the_directory(self) -> None:
        make_link(f"{HOME}/.config", USER, TEAM)
        self.check(HOME)

    def test_xdg_config_home(self) -> None:
        self.check(HOME, "env", f"XDG_CONFIG_HOME={TEAM}")


class NamedInPublicDirectoryIsRefused(Named, FilesCase):
    check = FilesCase.assert_refused

    def setUp(self) -> None:
        super().setUp()
        configure_team(0o3777)


class NamedInTeamsDirectoryIsRead(Named, FilesCase):
    check = FilesCase.assert_read

    def setUp(self) -> None:
        super().setUp()
        configure_team(0o2775)

    def test_next_daemon_needs_no_xdg_config_home(self) -> None:
        self.assert_read(HOME, "env", f"XDG_CONFIG_HOME={TEAM}")
        own_machine.end_daemons()
        self.assert_read(HOME)

    def test_home_names_nothing(self) -> None:
        configure(TEAM, STRANGER)
        make_link(f"{HOME}/team", USER, TEAM)
        self.assert_refused(TEAM)
        self.assert_refused(f"{HOME}/team")
        self.assert_refused(TEAM, "env", f"XDG_CONFIG_HOME={TEAM}/.config/")

    def test_colleagues_link_to_a_public_directory_is_refused(self) -> None:
        make_file(f"{SHARED}/more.ini", STRANGER, WITH_REDIS)
        make_link(f"{TEAM}/more.ini", STRANGER, f"{SHARED}/more.ini")
        configure(HOME, USER, f"[redmutexd]\ninclude = {TEAM}/more.ini\n")
        self.assert_refused(HOME)
