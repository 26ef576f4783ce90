# SPDX-License-Identifier: MIT
"""The default state file of the service, on a machine with its own /run and /var/lib."""

import json
import os
import shutil
import subprocess
import unittest

import own_machine
import world
from connection import Connection

SOCKET = "/run/redmutexd/redmutexd.sock"
BESIDE_SOCKET = f"{SOCKET}.held"
DISK = "/var/lib/redmutexd"


def setUpModule() -> None:
    if not world.REDIS:
        raise unittest.SkipTest("no redis-server")
    for path in ("/run", "/var/lib"):
        own_machine.mount("-t", "tmpfs", "-o", "mode=755", "none", path)


class Reboot(unittest.TestCase):
    def setUp(self) -> None:
        own_machine.require()
        self.addCleanup(world.clean_up)
        for directory in (os.path.dirname(SOCKET), DISK):
            shutil.rmtree(directory, ignore_errors=True)
        self.redis = world.Redis()
        self.daemon = world.Daemon("", start=False)
        self.daemon.path = SOCKET
        self.configure()

    def configure(self, settings: str = "") -> None:
        self.daemon.configure(f"[mutex job]\nurl = {self.redis.url}\nkey = job\n", settings)

    def crash_with_a_lock(self) -> None:
        self.daemon.start()
        with Connection(SOCKET, is_dead=True) as client:
            client.ok("ACQUIRE job wait=60000")
            self.daemon.kill()
        self.assertEqual(self.redis.ask("EXISTS", "job"), 1)

    def assert_next_start_frees_the_lock(self) -> None:
        self.daemon.start()
        world.until("the release", lambda: self.redis.ask("EXISTS", "job") == 0)

    def test_locks_are_released_although_run_was_emptied(self) -> None:
        os.mkdir(DISK)
        self.crash_with_a_lock()
        shutil.rmtree(os.path.dirname(SOCKET))
        self.assert_next_start_frees_the_lock()

    def test_a_file_beside_the_socket_is_used_until_it_is_empty(self) -> None:
        self.crash_with_a_lock()
        os.mkdir(DISK)
        self.assert_next_start_frees_the_lock()
        self.assertEqual(os.listdir(DISK), [])
        self.daemon.stop()
        self.daemon.start()
        self.assertIn("state", os.listdir(DISK))
        self.assertFalse(os.path.exists(BESIDE_SOCKET))

    def test_the_history_joins_the_state_file(self) -> None:
        os.mkdir(DISK)
        os.mkdir(os.path.dirname(SOCKET))
        for path, starts in (f"{DISK}/state.history", (1, 2, 4)), (f"{BESIDE_SOCKET}.history", (2, 3, 5)):
            with open(path, "w", encoding="ascii") as file:
                file.writelines(f"ITEM job start={start} uid=0 held=0 result=released\n" for start in starts)
            os.chmod(path, 0o600)
        self.daemon.start()
        log = subprocess.check_output([f"{own_machine.PROGRAMS}/client/redmutex", "-s", SOCKET, "log", "--json"])
        self.assertEqual([entry["start_ms"] for entry in json.loads(log)], [1, 2, 3, 4, 5])
        self.assertFalse(os.path.exists(f"{BESIDE_SOCKET}.history"))

    def test_a_configured_state_file_is_used(self) -> None:
        os.mkdir(DISK)
        self.configure(f"state_file = {BESIDE_SOCKET}")
        self.daemon.start()
        self.assertEqual(os.listdir(DISK), [])

    def test_a_daemon_with_another_socket_leaves_the_directory_alone(self) -> None:
        os.mkdir(DISK)
        world.Daemon("[mutex job]\nurl = local:\n")
        self.assertEqual(os.listdir(DISK), [])
