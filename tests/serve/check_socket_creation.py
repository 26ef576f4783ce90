# SPDX-License-Identifier: MIT
"""What clients meet between the creation of the daemon's socket and its first accept(2)."""

import os
import signal
import subprocess
import unittest

import world
from connection import Connection

SECTIONS = "[mutex *]\nurl = local:\n"
UID = 20001
GID = 20002
OTHER_GID = 20003


def setUpModule() -> None:
    if os.getuid() != 0:
        raise unittest.SkipTest("only root can connect as other users")
    world.need_sandbox(["strace", "-o", "/dev/null"])


def ping_as(gid: int, path: str) -> str:
    with Connection.as_member(path, UID, gid) as peer:
        return peer.ask("PING")


class SocketCreation(unittest.TestCase):
    def start_until_bound(self, settings: str) -> world.Daemon:
        """Return a daemon that has stopped right after bind(2). SIGCONT lets it continue."""
        daemon = world.Daemon(SECTIONS, settings, start=False)
        self.addCleanup(daemon.end)
        os.chmod(daemon.directory, 0o755)
        strace = ["strace", "-D", "-o", "/dev/null", "-e", "inject=bind:signal=STOP:when=1"]
        daemon.process = world.spawn([*strace, world.DAEMON, "-c", daemon.ini], daemon.log)
        daemon.until_ready("the socket", lambda: os.path.exists(daemon.path))
        return daemon

    def test_a_permitted_user_is_not_denied_meanwhile(self) -> None:
        daemon = self.start_until_bound("")
        self.assertRaises(ConnectionRefusedError, ping_as, 0, daemon.path)
        self.assertRaises(PermissionError, ping_as, OTHER_GID, daemon.path)
        daemon.signal(signal.SIGCONT)
        daemon.until_it_listens()
        self.assertEqual(ping_as(0, daemon.path), "OK")

    def test_daemons_own_group_never_gets_access_instead_of_socket_group(self) -> None:
        daemon = self.start_until_bound(f"socket_group = {GID}")
        self.assertRaises(PermissionError, ping_as, 0, daemon.path)
        daemon.signal(signal.SIGCONT)
        daemon.until_it_listens()
        self.assertRaises(PermissionError, ping_as, 0, daemon.path)
        self.assertEqual(ping_as(GID, daemon.path), "OK")


class WaitingPing(unittest.TestCase):
    def ping_with_denials(self, attempts: str) -> int:
        """Return the exit status of `ping --wait`. attempts: those that are denied, in strace's syntax."""
        with world.Daemon(SECTIONS) as daemon:
            strace = ["strace", "-e", "trace=connect", "-e", f"inject=connect:error=EACCES:when={attempts}"]
            ping = [f"{world.BUILD}/client/redmutex", "-s", daemon.path, "ping", "--wait", "1h"]
            environment = {"PATH": os.defpath, "ASAN_OPTIONS": "detect_leaks=0"}  # that check needs ptrace(2)
            done = subprocess.run(
                [*strace, *ping], env=environment, capture_output=True, text=True, timeout=world.WAIT_S
            )
            self.assertRegex(done.stderr, f"{daemon.path}.*INJECTED")
            return done.returncode

    def test_one_denial_does_not_end_the_wait(self) -> None:
        self.assertEqual(self.ping_with_denials("1"), 0)

    def test_a_lasting_denial_ends_the_wait_early(self) -> None:
        self.assertEqual(self.ping_with_denials("1+"), 77)
