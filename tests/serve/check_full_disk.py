# SPDX-License-Identifier: MIT
"""The daemon keeps serving when its mapped state file is truncated or its file system is full."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
import unittest

import world
from connection import Connection

SECTIONS = "[mutex *]\nurl = local:\nkey = disk:{name}\n"
HEADER_SIZE = 65536
NOT_RECORDING = "cannot record locks"


def ask(daemon, line):
    with contextlib.closing(Connection(daemon.path)) as peer:
        return peer.ask(line)


class Case(unittest.TestCase):
    def acquire(self, daemon, name):
        reply = ask(daemon, f"ACQUIRE {name} owner=none")
        self.assertRegex(reply, "^OK ", daemon.log_text())
        return reply.split()[1]

    def assert_serves(self, daemon):
        token = self.acquire(daemon, "probe")
        self.assertRegex(ask(daemon, "ACQUIRE probe"), "^ERR already_locked")
        self.assertEqual(ask(daemon, f"RELEASE probe {token}"), "OK")


class Truncated(Case):
    def test_daemon_keeps_its_locks_and_logs_once(self):
        for size in (0, 100, HEADER_SIZE, HEADER_SIZE + 400):
            with self.subTest(size=size), world.Daemon(SECTIONS) as daemon:
                tokens = {name: self.acquire(daemon, name) for name in map(str, range(20))}
                os.truncate(daemon.path + ".held", size)
                self.assert_serves(daemon)
                for name, token in tokens.items():
                    self.assertRegex(ask(daemon, f"EXTEND {name} {token}"), "^OK ")
                    self.assertEqual(ask(daemon, f"RELEASE {name} {token}"), "OK")
                self.assertEqual(daemon.log_text().count(NOT_RECORDING), 1)
                self.assertEqual(daemon.stop(), 0)

    def test_upgrade_records_the_locks_in_a_new_file(self):
        for is_noticed in (False, True):
            with self.subTest(is_noticed=is_noticed), world.Daemon(SECTIONS) as daemon:
                token = self.acquire(daemon, "before")
                self.acquire(daemon, "still-held")
                os.truncate(daemon.path + ".held", 0)
                if is_noticed:
                    self.assert_serves(daemon)
                daemon.signal(signal.SIGUSR2)
                world.until("the upgrade", lambda: upgrades(daemon) == 1)
                self.assertEqual(ask(daemon, f"RELEASE before {token}"), "OK")
                self.acquire(daemon, "after")
                daemon.kill()
                daemon.start()
                for name in ("still-held", "after"):
                    self.assertEqual(ask(daemon, f"EXISTS {name}"), "OK true")

    def test_other_bus_errors_still_kill_the_daemon(self):
        with world.Daemon(SECTIONS, before=("prlimit", "--core=0")) as daemon:
            self.assert_serves(daemon)
            daemon.signal(signal.SIGBUS)
            self.assertNotEqual(daemon.wait(), 0)


def upgrades(daemon):
    with contextlib.closing(Connection(daemon.path)) as peer:
        peer.ask("STATS")
        return next(int(item.split()[1]) for item in peer.items if "upgrades_total" in item)


class FullDisk(Case):
    """The file system is mounted in a namespace that ends with the test."""

    def mount(self, kind: str) -> None:
        if os.getuid() != 0 or not shutil.which(f"mkfs.{kind}"):
            self.skipTest(f"needs root and mkfs.{kind}")
        directory = tempfile.mkdtemp(prefix="rmx")
        self.addCleanup(shutil.rmtree, directory)
        image = f"{directory}/image"
        self.disk = f"{directory}/disk"
        os.mkdir(self.disk)
        with open(image, "wb") as file:
            file.truncate(120 << 20)
        subprocess.run([f"mkfs.{kind}", "-q", image], check=True, capture_output=True)
        clone_newns = 0x20000
        if (
            world.libc.unshare(clone_newns) != 0
            or subprocess.run(["mount", "--make-rprivate", "/"], capture_output=True).returncode != 0
            or subprocess.run(["mount", "-o", "loop", image, self.disk], capture_output=True).returncode != 0
        ):
            self.skipTest(f"cannot mount {kind}")
        self.addCleanup(subprocess.run, ["umount", self.disk])

    def fill(self):
        """Syncs first: only a page that has been written to the disk needs new space when it changes."""
        with open(f"{self.disk}/state", "rb") as state:
            os.fsync(state.fileno())
        with open(f"{self.disk}/filler", "wb", buffering=0) as filler:
            for size in (1 << 20, 4096, 4096):
                with contextlib.suppress(OSError):
                    while True:
                        filler.write(bytes(size))
                os.fsync(filler.fileno())

    def test_daemons_serve_and_record_again_when_space_is_free(self):
        self.mount("btrfs")
        with world.Daemon(SECTIONS, f"state_file = {self.disk}/state") as daemon:
            self.acquire(daemon, "before")
            self.fill()
            self.assert_serves(daemon)
            self.assertIn(NOT_RECORDING, daemon.log_text())
            daemon.kill()

            daemon.start()
            self.assertEqual(ask(daemon, "EXISTS before"), "OK true")
            self.acquire(daemon, "while-full")
            os.unlink(f"{self.disk}/filler")
            self.assertEqual(daemon.stop(), 0)
            self.assertIn("recording locks in", daemon.log_text())

            daemon.start()
            self.assertEqual(ask(daemon, "EXISTS while-full"), "OK true")

    def check_restart(self, daemon: world.Daemon) -> None:
        with Connection(daemon.path) as holder:
            holder.ok("ACQUIRE job")
            self.fill()
            with self.assertRaises(OSError):
                for number in range(1000):  # ext4 leaves a few blocks for directories
                    os.mkdir(f"{self.disk}/{number}")
            daemon.signal(signal.SIGUSR1)
            self.assertEqual(daemon.wait(), 0)
            daemon.start()
            self.assertRegex(ask(daemon, "ACQUIRE job"), "^ERR already_locked", daemon.log_text())
        self.acquire(daemon, "job")

    def test_first_restart_keeps_the_lock_of_a_plain_client(self) -> None:
        self.mount("ext4")
        with world.Daemon(SECTIONS, f"state_file = {self.disk}/state") as daemon:
            self.check_restart(daemon)
