# SPDX-License-Identifier: MIT
"""redmutex --user while an earlier release is running, has run, or comes back."""

import os
import signal
import socket
from pathlib import Path

import releases
from own_machine import ALICE, daemons, end_daemons
from user_case import CRON, LOGIN, PRIVATE_TMP, PYTHON, REDMUTEX, REDMUTEXD, STATE, UID, User
from world import SRCDIR, TEST_ALL, WAIT_S, until

INSTALLED = "/tmp/rmx/bin/redmutex"
UNUSUAL = {**LOGIN, "XDG_RUNTIME_DIR": "/tmp/runtime-me"}
SOCKET = f"/tmp/redmutexd-{UID}/redmutexd.sock"


class Release:
    """The cases that apply to every earlier release with --user. That release is installed first."""

    def setUp(self):
        super().setUp()
        self.prefix = releases.prefix(self.RELEASE)
        self.version = self.run_command(REDMUTEXD, "--version")[0].split()[1]
        os.mkdir(UNUSUAL["XDG_RUNTIME_DIR"], mode=0o700)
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
            self.assertIn("too old", self.user("stop", status=70)[1])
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
        for env in (LOGIN, UNUSUAL):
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

    def test_upgrade_keeps_the_file_in_xdg_config_home(self):
        env = {**LOGIN, "XDG_CONFIG_HOME": "/tmp/rmx/xdg"}
        self.write_conf("[mutex *]\nurl = local:\n")
        self.write_conf("[mutex *]\nurl = local:\nslots = 3\n", env["XDG_CONFIG_HOME"])
        self.installed("ping", env=env)
        self.install(REDMUTEX, REDMUTEXD)
        for _ in ("upgrades the daemon", "starts the next one"):
            self.assertEqual(self.installed("slots", "gpu", env=env)[0], "3\n")
            end_daemons()

    def test_old_release_works_again_after_stop(self):
        self.user("ping", env=UNUSUAL)
        self.user("stop")
        for env in (LOGIN, UNUSUAL):
            self.installed("run", "gpu", "--", "true", env=env)
            end_daemons()


class Release030(Release, User):
    RELEASE = "0.3.0"

    def setUp(self):
        if UID != 0:
            self.skipTest("needs root: release 0.3.0 takes the uid in the test's user namespace for the real one")
        super().setUp()

    def test_old_daemon_is_upgraded_even_without_a_reachable_socket(self):
        self.hold_with_old(env=UNUSUAL)
        self.install(REDMUTEX, REDMUTEXD)
        self.assert_busy("gpu")
        self.assert_busy("gpu", before=PRIVATE_TMP)
        self.assert_current()

    def test_old_command_finds_the_new_daemon_that_it_starts(self):
        self.hold("gpu")
        self.install(REDMUTEXD)
        self.installed("run", "-n", "gpu", "--", "true", env=UNUSUAL, status=1)

    def test_going_back_in_place_is_refused(self):
        self.install(REDMUTEXD)
        daemon = self.popen("/tmp/rmx/bin/redmutexd", "--user")
        self.assertIn("is listening", daemon.stderr.readline())
        self.user("acquire", "--detach", "gpu")
        self.install_old()
        daemon.send_signal(signal.SIGUSR2)
        refusal = next(line for line in daemon.stderr if not line.startswith("info: "))
        self.assertIn("cannot downgrade the user daemon below 0.4.0", refusal)
        self.installed("run", "-n", "gpu", "--", "true", status=1)

    def test_going_back_after_a_crash_is_refused(self):
        self.user("acquire", "--detach", "gpu", env=UNUSUAL)
        end_daemons()
        self.assertIn(f"{SOCKET}.start", self.installed("run", "-n", "gpu", "--", "true", status=69)[1])
        self.assertIn("0.3.0 cannot see", Path(f"{SOCKET}.start/README").read_text("utf-8"))
        self.installed("run", "-n", "gpu", "--", "true", env=UNUSUAL, status=69)
        self.assertEqual(daemons(), [])


class Release040(Release, User):
    RELEASE = "0.4.0"

    def test_going_back_in_place(self):
        self.install(REDMUTEX, REDMUTEXD)
        self.installed("acquire", "--detach", "gpu")
        self.install_old()
        os.kill(daemons()[0], signal.SIGUSR2)
        until("the downgrade", lambda: "redmutexd 0.4.0," in self.user("status")[0])
        self.installed("run", "-n", "gpu", "--", "true", status=1)

    def test_going_back_after_a_crash(self):
        self.user("acquire", "--detach", "gpu")
        end_daemons()
        self.installed("run", "-n", "gpu", "--", "true", status=1)


class Release050(User):
    RELEASE = "0.5.0"

    def test_a_job_survives_going_back_and_forth(self):
        prefix = releases.prefix(self.RELEASE)
        self.install(REDMUTEXD)
        self.run_command("/tmp/rmx/bin/redmutexd", "--user", "--background")
        job = self.hold("gpu")
        self.install(f"{prefix}/bin/redmutex", f"{prefix}/sbin/redmutexd")
        os.kill(daemons()[0], signal.SIGUSR2)
        until("the downgrade", lambda: self.RELEASE in self.run_command(INSTALLED, "--user", "status")[0])
        self.run_command(INSTALLED, "--user", "run", "-n", "gpu", "--", "true", status=1)
        self.install(REDMUTEX, REDMUTEXD)
        self.assert_busy("gpu")
        self.assertNotIn(self.RELEASE, self.user("status")[0])
        self.assertIsNone(job.poll())

    def test_going_back_after_a_crash(self):
        prefix = releases.prefix(self.RELEASE)
        self.user("acquire", "--detach", "gpu")
        end_daemons()
        self.run_command(f"{prefix}/bin/redmutex", "--user", "run", "-n", "gpu", "--", "true", status=1)


class LastRelease(Release050):
    """Its version may differ from this one only in the patch number."""

    RELEASE = releases.last()


class FailedUpgrade(User):
    """Release 0.8.0 includes a stranger's file from /tmp, which later releases refuse."""

    INCLUDED = "/tmp/rmx-included.ini"

    def setUp(self) -> None:
        super().setUp()
        self.need_root()
        prefix = releases.prefix("0.8.0")
        self.install(f"{prefix}/bin/redmutex", f"{prefix}/sbin/redmutexd")
        self.write_conf(f"[redmutexd]\ninclude = {self.INCLUDED}\n")
        Path(self.INCLUDED).write_text("[mutex *]\nurl = local:\n", "utf-8")
        os.chown(self.INCLUDED, ALICE, ALICE)
        self.run_command(INSTALLED, "--user", "acquire", "--detach", "gpu")
        self.install(REDMUTEX, REDMUTEXD)

    def try_lock(self, *options: str) -> str:
        return self.user("run", "-n", *options, "gpu", "--", "true", status=1)[1]

    def test_each_command_gives_the_reason_until_it_is_fixed(self) -> None:
        for _ in range(2):
            self.assertRegex(self.try_lock(), "^redmutex: warning: cannot upgrade .* another user could have placed")
        self.assertEqual(self.try_lock("--quiet"), "")
        os.chown(self.INCLUDED, 0, 0)
        self.assertEqual(self.try_lock(), "")
        self.assertNotIn("0.8.0", self.user("status")[0])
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
