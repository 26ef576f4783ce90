# SPDX-License-Identifier: MIT
"""redmutex --user while the last release is running, or after an earlier one has run."""

import os
import shutil
import signal
import socket
from pathlib import Path

import releases
from own_machine import ALICE, daemons, end_daemons
from user_case import CRON, LOGIN, PRIVATE_TMP, PYTHON, REDMUTEX, REDMUTEXD, STATE, UID, User
from world import SRCDIR, TEST_ALL, WAIT_S, until

INSTALLED = "/tmp/rmx/bin/redmutex"
SOCKET = f"/tmp/redmutexd-{UID}/redmutexd.sock"


class LastRelease(User):
    """That release is installed first."""

    def setUp(self):
        super().setUp()
        self.prefix = releases.prefix(releases.last())
        self.version = self.run_command(REDMUTEXD, "--version")[0].split()[1]
        self.install_old()

    def install_old(self):
        self.install(f"{self.prefix}/bin/redmutex", f"{self.prefix}/sbin/redmutexd")

    def installed(self, *argv, **how):
        return self.run_command(INSTALLED, "--user", *argv, **how)

    def hold_with_old(self, name="gpu", env=CRON):
        holder = self.popen("/bin/sleep", "600")
        self.installed("acquire", "--pid", str(holder.pid), name, env=env)
        return holder

    def assert_current(self):
        self.assertIn(f"redmutexd {self.version},", self.user("status")[0])
        self.assertEqual(len(daemons()), 1)

    def test_old_daemon_is_upgraded_in_place(self):
        job = self.popen(INSTALLED, "--user", "run", "gpu", "--", "sleep", "600")
        until("the job", lambda: self.popen(INSTALLED, "--user", "exists", "gpu").wait() == 0)
        before = daemons()
        self.install(REDMUTEX, REDMUTEXD)
        self.installed("run", "-n", "gpu", "--", "true", status=1)
        self.assert_current()
        self.assertEqual(daemons(), before)
        self.assertIsNone(job.poll())

    def test_upgraded_daemon_leaves_its_locks_to_the_next_one(self):
        self.user("acquire", "--detach", "earlier")
        end_daemons(signal.SIGTERM)
        self.run_command("/tmp/rmx/bin/redmutexd", "--user", "--background")
        self.installed("acquire", "--detach", "gpu")
        self.install(REDMUTEX, REDMUTEXD)
        self.installed("ping")
        self.assert_current()
        end_daemons(signal.SIGTERM)
        self.assert_busy("gpu")
        self.assert_busy("earlier")

    def test_daemon_of_another_installation_is_replaced_when_it_has_no_clients(self):
        self.hold_with_old()
        before = daemons()
        with socket.socket(socket.AF_UNIX) as other:
            other.connect(SOCKET)
            self.assert_busy("gpu")
            self.assertEqual(daemons(), before)
        self.assert_busy("gpu")
        self.assert_current()

    def test_old_state_is_adopted(self):
        holder = self.hold_with_old()
        end_daemons()
        self.assert_busy("gpu")
        end_daemons()
        self.assert_busy("gpu", before=PRIVATE_TMP)
        holder.kill()
        self.user("run", "gpu", "--", "true")

    def test_old_command_uses_the_new_daemon(self):
        for env in (LOGIN, CRON):
            job = self.hold("gpu", env=env)
            self.installed("run", "-n", "gpu", "--", "true", env=env, status=1)
            self.assert_current()
            self.end_job(job)

    def test_slots_can_be_set_after_an_upgrade_in_place(self):
        self.installed("ping")
        self.install(REDMUTEX, REDMUTEXD)
        self.installed("slots", "gpu", "4")
        end_daemons()
        self.assertEqual(self.user("slots", "gpu")[0], "4\n")


class FilesBesideSocket(User):
    """Releases 0.3.0 and 0.4.0 kept their files there. tests/compat reads the formats that they wrote."""

    def setUp(self) -> None:
        super().setUp()
        self.user("ping")
        end_daemons(signal.SIGTERM)

    def test_locks_are_adopted(self) -> None:
        holder = self.popen("/bin/sleep", "600")
        for name, directory in ("gpu", os.path.dirname(SOCKET)), ("db", f"{LOGIN['XDG_RUNTIME_DIR']}/redmutexd"):
            os.makedirs(directory, mode=0o700, exist_ok=True)
            self.write_conf(f"[redmutexd]\nstate_file = {directory}/redmutexd.sock.held\n[mutex *]\nurl = local:\n")
            self.user("acquire", "--pid", str(holder.pid), name)
            end_daemons()
            self.write_conf("[mutex *]\nurl = local:\n")
            self.assert_busy(name)
            self.assertFalse(os.path.exists(f"{directory}/redmutexd.sock.held"))
            end_daemons()
        self.assert_busy("gpu", before=PRIVATE_TMP)
        holder.kill()
        self.user("run", "gpu,db", "--", "true")

    def test_slots_are_kept(self) -> None:
        shutil.copy(f"{SRCDIR}/tests/data/stored-0.6.0/saved.slots", f"{SOCKET}.held.slots")
        self.assertEqual(self.user("slots", "gpu")[0], "3\n")


class FailedUpgrade(User):
    """The configuration includes a file that a stranger has taken over since the last release read it."""

    INCLUDED = "/tmp/rmx-included.ini"

    def setUp(self) -> None:
        super().setUp()
        self.need_root()
        prefix = releases.prefix(releases.last())
        self.install(f"{prefix}/bin/redmutex", f"{prefix}/sbin/redmutexd")
        self.write_conf(f"[redmutexd]\ninclude = {self.INCLUDED}\n")
        Path(self.INCLUDED).write_text("[mutex *]\nurl = local:\n", "utf-8")
        self.run_command(INSTALLED, "--user", "acquire", "--detach", "gpu")
        os.chown(self.INCLUDED, ALICE, ALICE)
        self.install(REDMUTEX, REDMUTEXD)

    def try_lock(self, *options: str) -> str:
        return self.user("run", "-n", *options, "gpu", "--", "true", status=1)[1]

    def test_each_command_gives_the_reason_until_it_is_fixed(self) -> None:
        for _ in range(2):
            self.assertRegex(self.try_lock(), "^redmutex: warning: cannot upgrade .* another user could have placed")
        self.assertEqual(self.try_lock("--quiet"), "")
        os.chown(self.INCLUDED, 0, 0)
        self.assertEqual(self.try_lock(), "")
        self.assertNotIn(releases.last(), self.user("status")[0])
        self.assertFalse(os.path.lexists(f"{STATE}/upgrade-failure"))

    def test_concurrent_commands_all_get_the_reason(self) -> None:
        for command in [self.popen(REDMUTEX, "--user", "ping") for _ in range(8)]:
            self.assertIn("another user could have placed", command.communicate(timeout=WAIT_S)[1])

    def test_python_logs_the_reason(self) -> None:
        env = {
            **LOGIN,
            "PYTHONPATH": f"{SRCDIR}/client/python",
            "REDMUTEX_PROGRAM": REDMUTEX,
            "REDMUTEX_SOCKET": "user",
        }
        complaint = self.run_command(PYTHON, "-B", "-c", "import redmutex; assert redmutex.exists('gpu')", env=env)[1]
        self.assertIn("another user could have placed", complaint)

    if TEST_ALL:  # the client gives up only after 7 s

        def test_program_that_gives_no_reason_is_reported_too(self) -> None:
            os.remove("/tmp/rmx/bin/redmutexd")
            os.symlink("/bin/false", "/tmp/rmx/bin/redmutexd")
            self.assertIn("has not taken over", self.try_lock())

        def test_daemon_that_freezes_in_its_upgrade_is_reported_as_soon(self) -> None:
            Path("/tmp/redmutexd").write_text("#!/bin/sh\nkill -STOP $PPID\n", "ascii")
            os.chmod("/tmp/redmutexd", 0o755)
            self.install("/tmp/redmutexd")
            os.remove("/tmp/redmutexd")
            self.assertIn("has not taken over", self.run_command(REDMUTEXD, "--user", status=1)[1])
