# SPDX-License-Identifier: MIT
"""Locks survive a restart although the state file or the proofs of life were disturbed (promise 8)."""

import array
import fcntl
import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import own_machine
import releases
import world
from check_restart import CRASH, RESTART, Case, Peer
from world import until

SECTIONS = "[mutex *]\nurl = local:\n"


class StateCase(Case):
    def setUp(self) -> None:
        self.top = tempfile.mkdtemp()
        self.addCleanup(shutil.rmtree, self.top, ignore_errors=True)
        self.directory = f"{self.top}/lib/state"
        self.file = f"{self.directory}/file"
        os.makedirs(self.directory)

    def start(self, settings: str = "", **how: Any) -> None:
        self.daemon = world.Daemon(SECTIONS, f"state_file = {self.file}\n{settings}", **how)
        self.addCleanup(self.daemon.end)
        self.socket = self.daemon.path

    def end_daemon(self, how: int) -> None:
        self.daemon.signal(how)
        self.daemon.wait()

    def restart(self, how: int) -> None:
        self.end_daemon(how)
        self.daemon.start()

    def peer(self) -> Peer:
        peer = Peer(self.socket)
        self.addCleanup(peer.close)
        return peer

    def is_locked(self, name: str) -> bool:
        peer = Peer(self.socket)
        try:
            return peer.ask(f"EXISTS {name}") == "OK true"
        finally:
            peer.close()

    def mount(self, *arguments: str) -> None:
        own_machine.require()
        done = subprocess.run(["mount", *arguments], capture_output=True, text=True)
        if done.returncode != 0:
            self.skipTest(f"cannot mount: {done.stderr}")
        self.addCleanup(subprocess.run, ["umount", "-l", arguments[-1]], capture_output=True)


class RequestIds(StateCase):
    def test_id_survives_a_crash_and_needs_no_second_cell(self) -> None:
        self.start()
        peer = self.peer()
        peer.acquire("first")
        size = os.path.getsize(self.file)
        tokens = {n: peer.ask(f"ACQUIRE n{n} id={n}").split()[1] for n in range(1, 1000)}
        self.assertEqual(os.path.getsize(self.file), size)
        self.restart(CRASH)
        self.assertRegex(self.peer().ask("ACQUIRE n7 id=8 since=1"), "^ERR already_locked")
        self.assertEqual(self.peer().ask("ACQUIRE n7 id=7 since=1").split()[:2], ["OK", tokens[7]])


class RemovedState(StateCase):
    def remove_state(self) -> None:
        """Removes all of the state's directories in one step, as far as the daemon can see."""
        self.daemon.signal(signal.SIGSTOP)
        shutil.rmtree(f"{self.top}/lib")
        self.daemon.signal(signal.SIGCONT)

    def test_file_with_locks_is_written_again(self) -> None:
        self.start()
        job = self.holder("run", "a").hold()
        for n, how in enumerate((CRASH, RESTART), 1):
            self.remove_state()
            self.daemon.until_it_logs("written again", n)
            self.restart(how)
            self.assertTrue(self.is_locked("a"))
        job.release()
        self.assertFalse(self.is_locked("a"))

    def test_dead_reader_does_not_displace_a_living_one(self) -> None:
        """The entry of the dead reader stays for a second. Without its proof, it must not count as unseen."""
        self.start()
        dead = Peer(self.socket)
        other = dead.acquire("other")
        self.peer().ask("ACQUIRE a mode=shared renew=yes")
        dead.ask(f"RELEASE other {other}")  # frees the first cell, whose entry the recovery keeps
        dead.ask("ACQUIRE a mode=shared renew=yes wait=forever")
        self.end_daemon(CRASH)
        dead.close()
        self.daemon.start()
        living = self.peer()
        living.ask("HELLO resume=yes")
        token = living.ask("ACQUIRE a mode=shared renew=yes wait=forever").split()[1]
        self.end_daemon(CRASH)
        shutil.rmtree(f"{self.file}.alive")
        self.daemon.start()
        self.assertRegex(self.peer().ask(f"RESUME a {token}"), "^OK")

    def test_file_is_still_watched_after_it_was_written_again(self) -> None:
        self.start()
        self.peer().acquire("a")
        for n in (1, 2):
            self.remove_state()
            self.daemon.until_it_logs("written again", n)
        with open(self.file, encoding="ascii") as file, self.assertRaises(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def test_file_without_locks_returns_with_the_next_lock(self) -> None:
        self.start()
        peer = self.peer()
        peer.ask("HELLO resume=yes")
        self.remove_state()
        peer.ask("PING")
        self.assertFalse(os.path.exists(self.directory))
        self.assertIn("resume=yes", peer.ask("ACQUIRE a renew=yes"))
        self.restart(CRASH)
        self.assertTrue(self.is_locked("a"))

    def test_restart_finds_that_the_directory_was_renamed(self) -> None:
        self.start()
        job = self.holder("run", "a").hold()
        os.rename(f"{self.top}/lib", f"{self.top}/old")
        self.restart(RESTART)
        self.assertTrue(self.is_locked("a"))
        job.release()

    def test_no_lock_is_resumable_while_the_file_cannot_be_written(self) -> None:
        self.start()
        peer = self.peer()
        peer.ask("HELLO resume=yes")
        shutil.rmtree(f"{self.top}/lib")
        with open(f"{self.top}/lib", "w", encoding="ascii"):
            self.assertRegex(self.peer().ask("HELLO resume=yes"), "^ERR unsupported")
            self.assertRegex(peer.ask("ACQUIRE a renew=yes"), r"^OK \S+ ttl=\d+ fence=\d+$")
        self.daemon.signal(RESTART)
        self.assertRegex(peer.socket.recv(4096).decode(), "^EVENT LOST a .* shutdown")

    def test_file_of_another_running_daemon_is_left_alone(self) -> None:
        self.start()
        first = self.peer()
        self.remove_state()
        os.makedirs(self.directory)
        self.start()
        inode = os.stat(self.file).st_ino
        self.assertRegex(first.ask("HELLO resume=yes"), "^ERR unsupported")
        self.assertEqual(os.stat(self.file).st_ino, inode)


class Proofs(StateCase):
    def mount_overlay(self) -> None:
        layers = [f"{layer}dir={self.top}/layers/{layer}" for layer in ("lower", "upper", "work")]
        self.mount("-t", "overlay", "-o", ",".join(layers) + ",index=off", "overlay", self.directory)

    def start_on_overlay(self) -> None:
        os.mkdir(f"{self.top}/layers")
        self.mount("-t", "tmpfs", "none", f"{self.top}/layers")
        for layer in ("lower", "upper", "work"):
            os.mkdir(f"{self.top}/layers/{layer}")
        self.mount_overlay()
        self.start()

    def test_holder_is_not_presumed_dead_after_an_overlay_is_remounted(self) -> None:
        self.start_on_overlay()
        self.peer().acquire("a")
        self.end_daemon(CRASH)
        subprocess.run(["umount", "-l", self.directory], check=True)
        self.mount_overlay()
        self.daemon.start()
        self.assertTrue(self.is_locked("a"))

    def test_dead_holder_is_recognized_on_an_overlay_that_stayed(self) -> None:
        self.start_on_overlay()
        living = self.peer()
        dead = self.peer()
        living.acquire("a")
        dead.acquire("b")
        self.end_daemon(CRASH)
        dead.close()
        self.daemon.start()
        self.assertEqual((self.is_locked("a"), self.is_locked("b")), (True, False))

    def test_proofs_of_many_clients_are_spread_and_still_checked(self) -> None:
        self.start()
        peers = [self.peer() for _ in range(320)]
        for n, peer in enumerate(peers):
            peer.acquire(f"lock-{n}")
        self.assertGreater(len(os.listdir(f"{self.file}.alive")), 16)
        self.end_daemon(CRASH)
        for peer in peers[1::2]:
            peer.close()
        self.daemon.start()
        self.assertEqual([self.is_locked(f"lock-{n}") for n in range(len(peers))], [True, False] * (len(peers) // 2))

    def test_holder_is_not_presumed_dead_after_its_inode_is_reused(self) -> None:
        proofs = Path(f"{self.file}.alive")
        proofs.mkdir()
        self.mount("-t", "tmpfs", "-o", "mode=700", "old", str(proofs))
        self.start()
        self.peer().acquire("a")
        self.end_daemon(CRASH)
        (file,) = proofs.iterdir()
        old = file.stat()
        self.mount("-t", "tmpfs", "-o", "mode=700", "new", str(proofs))
        until("the next tick of the clock", lambda: file.touch() or file.stat().st_mtime_ns != old.st_mtime_ns)
        if file.stat().st_ino != old.st_ino:
            self.skipTest("before Linux 5.9, each tmpfs has other inode numbers")
        self.daemon.start()
        self.assertTrue(self.is_locked("a"))

    def test_holder_is_still_seen_after_its_file_was_touched(self) -> None:
        self.start(start=False)
        leases = "[mutex a]\nexpiration_in_seconds = 0.5\n[mutex b]\nexpiration_in_seconds = 1.5\n"
        self.daemon.configure(f"[defaults]\nurl = local:\nkey = {{name}}\n{leases}", f"state_file = {self.file}")
        self.daemon.start()
        touched = self.peer()
        self.peer().acquire("b")
        shutil.rmtree(f"{self.file}.alive")
        touched.acquire("a")
        self.end_daemon(CRASH)
        os.utime(touched.proofs[0], (1, 1))
        self.daemon.start()
        until("the end of the unseen holder's lock", lambda: not self.is_locked("b"))
        self.assertTrue(self.is_locked("a"))

    def test_proofs_of_the_last_release_are_valid(self) -> None:
        self.start(program=f"{releases.prefix(releases.last())}/sbin/redmutexd")
        living = self.peer()
        dead = self.peer()
        living.acquire("a")
        dead.acquire("b")
        self.end_daemon(CRASH)
        dead.close()
        self.daemon.program = world.DAEMON
        self.daemon.start()
        self.assertEqual((self.is_locked("a"), self.is_locked("b")), (True, False))
        living.close()
        until("the release", lambda: not self.is_locked("a"))


class UnreadProofs(StateCase):
    """Linux limits the descriptors that a process without privileges has in transit by its RLIMIT_NOFILE."""

    OPEN_FILES = 64

    def setUp(self) -> None:
        super().setUp()
        if os.environ["OWN_MACHINE_UID"] != "0":
            self.skipTest("needs root")
        unprivileged = [
            "setpriv",
            "--inh-caps=-all",
            "--bounding-set=-sys_resource,-sys_admin",
            "prlimit",
            f"--nofile={self.OPEN_FILES}",
        ]
        self.start("max_clients_per_user = 8\nsocket_mode = 0666", before=unprivileged)
        os.chmod(self.daemon.directory, 0o755)

    def other_users_peer(self, uid: int = own_machine.ALICE) -> Peer:
        os.seteuid(uid)
        try:
            return self.peer()
        finally:
            os.seteuid(0)

    def leave_proof_unread(self) -> Peer:
        peer = self.other_users_peer()
        try:
            peer.socket.sendall(b"HELLO resume=yes\nQUIT\n")
            peer.socket.recv(1, socket.MSG_PEEK)
        except OSError:
            pass  # the daemon has refused the connection
        return peer

    def test_unread_proofs_count_as_connections_of_their_user(self) -> None:
        peers = [self.leave_proof_unread() for _ in range(2 * self.OPEN_FILES)]
        peer = self.peer()
        peer.acquire("a")
        self.assertEqual(len(peer.proofs), 1)
        self.assertRegex(self.other_users_peer().socket.recv(4096).decode(), "^ERR limit")
        for peer in peers:
            peer.close()

        def is_served() -> bool:
            try:
                return self.other_users_peer().ask("PING") == "OK"
            except OSError:
                return False

        until("the end of the connections", is_served)

    def test_user_below_its_limits_leaves_descriptors_for_others(self) -> None:
        self.daemon.end()
        self.start("socket_mode = 0666", before=[*self.daemon.before[:-1], "--nofile=512"])
        os.chmod(self.daemon.directory, 0o755)
        for _ in range(550):
            self.leave_proof_unread()
        self.assertRegex(self.other_users_peer().socket.recv(4096).decode(), "^ERR limit RLIMIT_NOFILE")
        for number in range(30):
            peer = self.other_users_peer(own_machine.MALLORY)
            peer.acquire(f"lock-{number}")
            self.assertEqual(len(peer.proofs), 1)

    def test_proof_that_cannot_be_sent_is_refused_and_logged(self) -> None:
        left, right = socket.socketpair()
        with left, right:
            descriptors = array.array("i", [0] * 2 * self.OPEN_FILES)
            left.sendmsg([b"x"], [(socket.SOL_SOCKET, socket.SCM_RIGHTS, descriptors)])
            self.assertRegex(self.peer().ask("HELLO resume=yes"), "^ERR unsupported")
        self.assertIn("will not survive a restart", self.daemon.log_text())
