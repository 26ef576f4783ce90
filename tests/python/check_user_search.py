# SPDX-License-Identifier: MIT
"""The command, Python and Node.js find the same user daemon in each situation."""

import os
import shutil
import subprocess
import unittest
from collections.abc import Sequence

import own_machine
import world
from own_machine import ALICE, HOMES, MALLORY, PROGRAMS, daemons, end_daemons
from versions import NO_NODE, has_node

ENV = {
    "PATH": f"{PROGRAMS}/client:/mnt/bin:/usr/bin:/bin",
    "HOME": f"{HOMES}/alice",
    "PYTHONPATH": "/mnt/client/python",
    "PYTHONPYCACHEPREFIX": "/tmp/bytecode",
    "REDMUTEX_SOCKET": "user",
    "ASAN_OPTIONS": "verify_asan_link_order=0",  # for the library that fakeroot preloads
}
# Each exits with 0 if the lock is held.
CLIENTS = {
    "command": ["redmutex", "exists", "a"],
    "python": ["python3", "-c", "import redmutex; exit(not redmutex.exists('a'))"],
    "node": ["node", "-e", "require('/mnt/client/node').exists('a').then((held) => process.exit(held ? 0 : 1))"],
}
NO_NETWORK = ["unshare", "--map-current-user", "--net"]  # hides the abstract socket
SITUATIONS = {
    "login": [],
    "other environment": ["env", "HOME=/nonexistent", "TMPDIR=/dev/shm", "XDG_RUNTIME_DIR=/run/user/7"],
    "fakeroot": ["fakeroot"],
    "root of a user namespace": ["unshare", "--map-root-user"],
    "no network": NO_NETWORK,
    "fakeroot without network": [*NO_NETWORK, "fakeroot"],
}


def as_alice(command: Sequence[str]) -> tuple[int, str]:
    done = subprocess.run(
        ["env", *command],
        env=ENV,
        user=ALICE,
        group=ALICE,
        cwd="/",
        capture_output=True,
        text=True,
        timeout=world.WAIT_S,
    )
    return done.returncode, done.stderr


class Search(unittest.TestCase):
    @classmethod
    def setUpClass(cls) -> None:
        if os.environ["OWN_MACHINE_UID"] != "0":
            raise unittest.SkipTest("this needs root, to play other users")
        # Alice may have no access to the source tree, or to a Node.js in somebody's home.
        own_machine.mount("--bind", "--mkdir", f"{world.SRCDIR}/client", "/mnt/client")
        if node := shutil.which("node"):
            directory = os.path.dirname(os.path.realpath(node))
            own_machine.mount("--bind", "--mkdir", directory, "/mnt/bin")

    def tearDown(self) -> None:
        end_daemons()
        own_machine.remove(f"/tmp/redmutexd*-{ALICE}", f"{HOMES}/alice/.local")

    def assert_all_find_the_daemon(self) -> None:
        self.assertEqual(as_alice(["redmutex", "acquire", "--detach", "a"])[0], 0)
        started = daemons()
        for situation, before in SITUATIONS.items():
            for client, command in CLIENTS.items():
                with self.subTest(f"{client}, {situation}"):
                    if client == "node" and not has_node():
                        self.skipTest(NO_NODE)
                    if as_alice([*before, command[0], "--version"])[0] != 0:
                        self.skipTest(f"cannot run {' '.join([*before, command[0]])}")
                    self.assertEqual(as_alice([*before, *command]), (0, ""))
                    self.assertEqual(daemons(), started)

    def test_usual_directory(self) -> None:
        self.assert_all_find_the_daemon()

    def test_directory_that_another_user_has_taken(self) -> None:
        os.mkdir(f"/tmp/redmutexd-{ALICE}")
        os.chown(f"/tmp/redmutexd-{ALICE}", MALLORY, MALLORY)
        self.assert_all_find_the_daemon()
