# SPDX-License-Identifier: MIT
"""Root runs the daemon by hand, on a machine whose service has a user and directories of its own."""

import itertools
import os
import shutil
import signal
import socket
import subprocess
import unittest
from pathlib import Path
from typing import Optional

import own_machine
import world
from connection import Connection

RUN = Path("/run/redmutexd")
DISK = Path("/var/lib/redmutexd")
SOCKET = f"{RUN}/redmutexd.sock"
SERVICE = own_machine.ALICE
PROGRAM = "/mnt/redmutexd"  # a copy that any user can run
CONFIGURED = f"state_file = {DISK}/state"
# Where the service keeps its state: the directories that it owns, and its settings.
LAYOUTS = {"default": ((RUN, DISK), ""), "configured": ((RUN, DISK), CONFIGURED), "beside the socket": ((RUN,), "")}
PASS_SOCKET = ["sh", "-c", 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@" 3<&0 </dev/null', "-"]


def setUpModule() -> None:
    if os.environ["OWN_MACHINE_UID"] != "0":
        raise unittest.SkipTest("only root can run daemons as several users")
    os.umask(0o022)
    for path in ("/run", "/var/lib"):
        own_machine.mount("-t", "tmpfs", "-o", "mode=755", "none", path)
    shutil.copy(world.DAEMON, PROGRAM)
    os.chmod(PROGRAM, 0o755)


def files() -> dict[Path, int]:
    return {path: path.lstat().st_ino for top in (RUN.parent, DISK) for path in top.rglob("*")}


class RootFiles(unittest.TestCase):
    def install(self, layout: str) -> None:
        own_machine.require()
        world.clean_up()
        self.addCleanup(world.clean_up)
        directories, self.settings = LAYOUTS[layout]
        for directory in (RUN, DISK):
            shutil.rmtree(directory, ignore_errors=True)
        for directory in directories:
            directory.mkdir()
            os.chown(directory, SERVICE, SERVICE)

    def socket_unit(self) -> socket.socket:
        """Listen as systemd does, which replaces any file."""
        unit = socket.socket(socket.AF_UNIX)
        self.addCleanup(unit.close)
        Path(SOCKET).unlink(missing_ok=True)
        unit.bind(SOCKET)
        unit.listen()
        return unit

    def spawn(self, uid: int, unit: Optional[socket.socket] = None) -> world.Daemon:
        daemon = world.Daemon("", start=False)
        daemon.path = SOCKET
        daemon.configure("[mutex *]\nurl = local:\n", self.settings)
        os.chmod(daemon.directory, 0o755)
        argv = [*(PASS_SOCKET if unit else ()), PROGRAM, "-c", daemon.ini]
        stdin = unit.fileno() if unit else subprocess.DEVNULL
        with open(daemon.log, "wb") as log:
            daemon.process = subprocess.Popen(argv, stdin=stdin, stderr=log, user=uid, group=uid, extra_groups=[])
        return daemon

    def start(self, uid: int, unit: Optional[socket.socket] = None) -> world.Daemon:
        daemon = self.spawn(uid, unit)
        daemon.until_ready("the daemon", lambda: " is listening on " in daemon.log_text())
        return daemon

    def run_job(self, name: str) -> None:
        """Leave a proof, and an entry in the history."""
        with Connection(SOCKET) as client:
            client.ok("HELLO resume=yes")
            client.ok("JOB command=true")
            token = client.ok(f"ACQUIRE {name} wait=60000").split()[1]
            client.ok(f"RELEASE {name} {token}")

    def assert_refused(self, uid: int) -> str:
        """Return the log."""
        before = files()
        daemon = self.spawn(uid)
        self.assertEqual(daemon.wait(), 1)
        self.assertEqual(files(), before)
        return daemon.log_text()

    def assert_service_keeps_its_state(self, unit: Optional[socket.socket]) -> None:
        service = self.start(SERVICE, unit)
        self.assertFalse(os.path.exists(f"{SOCKET}.stopped"))
        self.run_job("finished")
        with Connection(SOCKET) as client:
            client.ok(f"ACQUIRE held owner=pid:{os.getpid()}")
        service.signal(signal.SIGUSR1)
        self.assertEqual(service.wait(), 0)
        service = self.start(SERVICE, unit)
        with Connection(SOCKET) as client:
            self.assertEqual(client.ask("EXISTS held"), "OK true")
            self.assertEqual(client.ask("LOG finished"), "OK 1")
        self.assertNotRegex(service.log_text(), "to root|denied|ignoring")

    def test_a_refused_start_leaves_nothing(self) -> None:
        for layout in LAYOUTS:
            with self.subTest(layout):
                self.install(layout)
                unit = self.socket_unit()
                self.assert_refused(0)
                service = self.start(SERVICE, unit)
                self.assert_refused(0)
                self.assertEqual(service.stop(), 0)
                self.assert_refused(0)

    def test_a_refused_start_keeps_an_earlier_state_file(self) -> None:
        self.install("default")
        self.start(0).stop()
        self.socket_unit()
        self.assert_refused(0)

    def test_a_refused_start_removes_its_directory(self) -> None:
        self.install("configured")
        self.start(0)
        shutil.rmtree(RUN)
        self.assertIn("in use by another daemon", self.assert_refused(0))

    def test_the_service_works_after_root(self) -> None:
        ends = (signal.SIGTERM, True), (signal.SIGTERM, False), (signal.SIGKILL, True)
        for layout, (end, has_systemd) in itertools.product(LAYOUTS, ends):
            with self.subTest(layout, end=end, has_systemd=has_systemd):
                self.install(layout)
                daemon = self.start(0)
                self.run_job("roots")
                daemon.signal(end)
                daemon.wait()
                Path(f"{SOCKET}.stopped").touch()
                self.assert_service_keeps_its_state(self.socket_unit() if has_systemd else None)

    def test_roots_exit_leaves_the_socket_of_systemd(self) -> None:
        self.install("default")
        daemon = self.start(0)
        self.start(SERVICE, self.socket_unit())
        self.assertEqual(daemon.stop(), 0)
        self.run_job("job")

    def test_a_running_daemon_of_root_keeps_its_files(self) -> None:
        for layout, mode in itertools.product(LAYOUTS, (0o660, 0o666)):
            with self.subTest(layout, mode=oct(mode)):
                self.install(layout)
                self.start(0)
                os.chmod(SOCKET, mode)
                self.assert_refused(SERVICE)
                self.run_job("job")

    def test_a_socket_that_cannot_be_tested_gets_a_hint_that_works(self) -> None:
        self.install("default")
        self.start(0).kill()
        self.assertIn("remove the socket", self.assert_refused(SERVICE))
        os.unlink(SOCKET)
        self.assert_service_keeps_its_state(None)

    def test_other_files_are_neither_used_nor_renamed(self) -> None:
        stranger = own_machine.MALLORY
        rows = (stranger, 0o600, SERVICE), (stranger, 0o666, SERVICE), (0, 0o666, SERVICE), (0, 0o600, stranger)
        for owner, mode, directory_owner in rows:
            with self.subTest(owner=owner, mode=oct(mode), directory_owner=directory_owner):
                self.install("configured")
                state = DISK / "state"
                state.touch()
                state.chmod(mode)
                os.chown(state, owner, owner)
                DISK.chmod(0o777)
                os.chown(DISK, directory_owner, directory_owner)
                self.assertIn("running without a state file", self.start(SERVICE).log_text())
                self.assertEqual((os.listdir(DISK), state.read_bytes()), (["state"], b""))
