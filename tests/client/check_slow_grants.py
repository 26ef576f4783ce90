# SPDX-License-Identifier: MIT
"""`redmutex run` deducts the time that a grant takes from its lease, and from the wait for the next lock."""

import os
import re
import socketserver
import subprocess
import tempfile
import threading
import time
import unittest

import world

DELAY_MS = 500


class SlowDaemon(socketserver.StreamRequestHandler):
    """Grants each lock after a delay. If it is asked about a token, that lock has expired."""

    def handle(self) -> None:
        for line in self.rfile:
            tag, request = line.decode().split(maxsplit=1)
            self.server.requests.append(request)
            self.wfile.write(f"{tag} {self.reply(*request.split())}\n".encode())

    def reply(self, verb: str, *words: str) -> str:
        if verb == "ACQUIRE":
            time.sleep(DELAY_MS / 1000)
            return f"OK {words[0]:A<43}= ttl={self.server.ttl_ms}"
        if verb == "INFO":
            return "ERR unlock_fail not held" if len(words) > 1 else "OK locked=false"
        return "OK redmutexd protocol=1" if verb == "HELLO" else "OK"


class SlowGrants(unittest.TestCase):
    def run_job(self, ttl_ms: int, *words: str, command: str = "true") -> tuple[int, str]:
        """Returns the exit status, and the requests."""
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        path = os.path.join(directory.name, "sock")
        with socketserver.UnixStreamServer(path, SlowDaemon) as server:
            server.ttl_ms = ttl_ms
            server.requests = []
            threading.Thread(target=server.handle_request, daemon=True).start()
            argv = [f"{world.BUILD}/client/redmutex", "-s", path, "run", *words, "--", command]
            return subprocess.run(argv, timeout=world.WAIT_S).returncode, "".join(server.requests)

    def test_lease_counts_from_the_request_not_from_the_reply(self) -> None:
        status, requests = self.run_job(DELAY_MS, "a")
        self.assertEqual(status, 76, requests)

    def test_command_does_not_start_if_the_lease_is_already_over(self) -> None:
        """A missing command shows any attempt to start it, with status 127."""
        self.assertEqual(self.run_job(3_600_000, "a", command="/missing")[0], 127)
        self.assertEqual(self.run_job(DELAY_MS, "a", command="/missing")[0], 76)

    def test_several_locks_share_one_timeout(self) -> None:
        status, requests = self.run_job(3_600_000, "-w", "400", "a,b")
        self.assertEqual(status, 0, requests)
        (wait_ms,) = re.findall(r"ACQUIRE b .*wait=(\d+)", requests)
        self.assertLessEqual(int(wait_ms), 400_000 - DELAY_MS)
        self.assertGreater(int(wait_ms), 400_000 - 1000 * world.WAIT_S)
