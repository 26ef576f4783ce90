# SPDX-License-Identifier: MIT
"""Each client releases its lock after a reload has taken its user out of allow_users."""

from __future__ import annotations

import os
import signal
import unittest

import own_machine  # noqa: F401
import world
from connection import Connection
from holders import Holder
from url_case import ANY_UID, AS_ANY_USER, HOLDERS
from versions import NO_NODE, has_node


class LostAccess(unittest.TestCase):
    def setUp(self) -> None:
        if os.environ["OWN_MACHINE_UID"] != "0":
            self.skipTest("only root can play other users")
        self.addCleanup(world.clean_up)
        self.daemon = world.Daemon("", start=False)
        os.chmod(self.daemon.directory, 0o755)
        self.allow(ANY_UID)
        self.daemon.start()

    def allow(self, uid: int) -> None:
        self.daemon.configure(f"[mutex a]\nurl = local:\nallow_users = {uid}\n", "socket_mode = 0666")

    def check_release(self, client: str) -> None:
        holder = Holder([*AS_ANY_USER, *HOLDERS[client]], {**os.environ, "REDMUTEX_SOCKET": self.daemon.path})
        self.addCleanup(holder.close)
        holder.lock("a")
        self.allow(0)
        self.daemon.signal(signal.SIGHUP)
        self.daemon.until_it_logs("reloaded")
        holder.release()
        with Connection(self.daemon.path) as root:
            root.ok(f"ACQUIRE a wait={world.WAIT_S * 500}")
        self.assertEqual(holder.ask("lock a 0"), "error 77")
        holder.exit()

    def test_run_releases(self) -> None:
        self.check_release("command")

    def test_c_releases(self) -> None:
        self.check_release("c")

    def test_python_releases(self) -> None:
        self.check_release("python")

    def test_asyncio_releases(self) -> None:
        self.check_release("aio")

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_node_releases(self) -> None:
        self.check_release("node")
