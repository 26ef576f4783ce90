# SPDX-License-Identifier: MIT
"""A daemon that knows a password dumps no core.

The kernel ignores RLIMIT_CORE if core_pattern is a pipe. These tests get the same effect by lifting the limit.
"""

import os
import resource
import signal
from pathlib import Path

from url_case import PASSWORD, PORT, URL, UrlCase, own_machine, world

NO_PASSWORD = f"[mutex *]\nurl = redis://127.0.0.1:{PORT}\n"
UNLIMITED = (resource.RLIM_INFINITY, resource.RLIM_INFINITY)
# A daemon dumps core into /. So it gets a root directory that vanishes with it.
NEW_ROOT = """
root=$(mktemp -d) && mount -t tmpfs -o mode=755 --make-unbindable none "$root" || exit
for top in /*/; do mkdir "$root$top" && mount --rbind "$top" "$root$top"; done
exec chroot "$root" "$@"
"""
OWN_ROOT = ["unshare", "--mount", "env", "--default-signal", "sh", "-c", NEW_ROOT, "-"]
# ASan would catch these signals, and exit with 1.
KEEP_FATAL_SIGNALS = ["env", "ASAN_OPTIONS=handle_segv=0:handle_sigbus=0"]


class CoreCase(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.require_root()
        if resource.getrlimit(resource.RLIMIT_CORE)[1] != resource.RLIM_INFINITY:
            self.skipTest("core dumps are limited")

    def dumps_core(self, number: int = signal.SIGABRT) -> bool:
        """Crash the only daemon."""
        (pid,) = own_machine.daemons()
        resource.prlimit(pid, resource.RLIMIT_CORE, UNLIMITED)
        os.kill(pid, number)
        result = os.waitid(os.P_PID, pid, os.WEXITED)
        assert result is not None
        self.assertEqual(result.si_status, number)
        return result.si_code == os.CLD_DUMPED


class Service(CoreCase):
    def start(self, sections: str) -> world.Daemon:
        return world.Daemon(sections, before=OWN_ROOT + KEEP_FATAL_SIGNALS)

    def test_no_signal_dumps_a_password(self) -> None:
        for number in (signal.SIGABRT, signal.SIGBUS, signal.SIGSEGV, signal.SIGQUIT):
            with self.subTest(number):
                self.command("-s", self.start(f"[mutex *]\nurl = {URL}\n").path, "run", "a", "true", url=None)
                self.assertFalse(self.dumps_core(number))

    def test_a_reload_may_add_the_password(self) -> None:
        daemon = self.start(NO_PASSWORD)
        self.command("-s", daemon.path, "ping", url=None)
        Path(daemon.directory, "password").write_text(PASSWORD)
        daemon.configure(f"{NO_PASSWORD}username = app\npassword_file = {daemon.directory}/password\n")
        daemon.signal(signal.SIGHUP)
        daemon.until_it_logs("reloaded")
        self.assertFalse(self.dumps_core())

    def test_an_upgrade_keeps_the_protection(self) -> None:
        daemon = self.start(f"[mutex *]\nurl = {URL}\n")
        daemon.signal(signal.SIGUSR2)
        daemon.until_it_logs("took over")
        self.assertFalse(self.dumps_core())

    def test_a_daemon_without_a_password_dumps_core(self) -> None:
        if not Path("/proc/sys/kernel/core_pattern").read_text("utf-8").startswith("core"):
            self.skipTest("core dumps are collected")
        self.start(NO_PASSWORD)
        self.assertTrue(self.dumps_core())


class StartedByClient(CoreCase):
    def test_url_daemon(self) -> None:
        self.holder(before=OWN_ROOT).lock("a")
        self.assertFalse(self.dumps_core())

    def test_user_daemon(self) -> None:
        self.daemon_kind = "user"
        self.start_daemon(before=OWN_ROOT)
        self.assertFalse(self.dumps_core())
