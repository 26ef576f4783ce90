# SPDX-License-Identifier: MIT
"""Clients in their own namespaces, as in containers. unshare(1) makes the namespaces."""

import os
import shutil
import signal
import subprocess
import sys
import unittest

import world
from world import SRCDIR, WAIT_S, until

import redmutex

CONTAINER = ["unshare", "--user", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount", "--mount-proc"]
SECTIONS = "[mutex *]\nurl = local:\nkey = containers:{name}\n"
HOLDER = "import redmutex, sys; redmutex.acquire('a'); print('held', flush=True); sys.stdin.read()"


def possible():
    return (
        shutil.which("unshare") is not None
        and subprocess.run([*CONTAINER, "true"], stderr=subprocess.DEVNULL).returncode == 0
    )


def setUpModule() -> None:
    if not possible():
        raise unittest.SkipTest("cannot create namespaces")


class Containers(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.daemon = world.Daemon(SECTIONS)
        os.environ["REDMUTEX_SOCKET"] = cls.daemon.path
        os.environ["PYTHONPATH"] = os.path.join(SRCDIR, "client", "python")

    @classmethod
    def tearDownClass(cls):
        redmutex.client().close()
        cls.daemon.end()

    def python(self, program, *before):
        done = subprocess.run(
            [*CONTAINER, *before, sys.executable, "-c", program],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            timeout=WAIT_S,
        )
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return done.stdout

    def holder(self):
        process = subprocess.Popen(
            [*CONTAINER, sys.executable, "-c", HOLDER],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(process.stdin.close)
        self.assertEqual(process.stdout.readline(), "held\n")
        return process

    def test_client_in_a_container_holds_and_is_excluded(self):
        program = (
            "import os, redmutex\n"
            "with redmutex.lock('b') as lock:\n"
            "    print(os.getpid() < 10, os.getuid(), redmutex.exists('b'))\n"
            "try:\n"
            "    redmutex.acquire('a', wait=0)\n"
            "except redmutex.AlreadyLocked as error:\n"
            "    print(error.code)\n"
        )
        with redmutex.lock("a"):
            self.assertEqual(self.python(program), "True 0 True\nalready_locked\n")

    def test_root_of_a_container_is_the_user_it_is_mapped_to(self):
        self.holder()
        self.assertEqual(redmutex.info("a").uid, os.getuid())

    def test_end_of_a_container_releases_its_locks(self):
        process = self.holder()
        process.kill()
        until("the release", lambda: not redmutex.exists("a"))

    def test_pid_of_another_namespace_is_refused(self):
        """In the daemon's namespace, the number belongs to another process."""
        program = (
            "import socket, os\n"
            "with socket.socket(socket.AF_UNIX) as peer:\n"
            "    peer.connect(os.environ['REDMUTEX_SOCKET'])\n"
            "    peer.sendall(b'ACQUIRE c owner=pid:1\\n')\n"
            "    print(peer.recv(99).decode()[:10])\n"
        )
        self.assertEqual(self.python(program), "ERR denied\n")
        self.assertFalse(redmutex.exists("c"))

    def test_command_line_names_a_process_of_its_own_namespace(self):
        """The daemon refuses the number, so redmutex(1) sends a pidfd."""
        script = 'lock=$(redmutex acquire -n --pid $$ d) && echo "$lock" && read -r line'
        path = os.path.join(world.BUILD, "client") + ":" + os.environ["PATH"]
        process = subprocess.Popen(
            [*CONTAINER, "env", f"PATH={path}", "sh", "-c", script],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self.assertEqual(len(process.stdout.readline()), 45)
        self.assertTrue(redmutex.info("d").owner.startswith("pid"))
        process.communicate("\n", WAIT_S)
        until("the release", lambda: not redmutex.exists("d"))

    def test_daemon_in_a_container_learns_of_processes_outside(self):
        """Processes outside have no number in the daemon's namespace."""
        daemon = world.Daemon(SECTIONS, before=CONTAINER)
        self.addCleanup(daemon.end)
        with redmutex.Client(daemon.path) as client:
            process = subprocess.Popen(["sleep", "600"])
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            client.acquire("e", owner=process.pid)
            command = [os.path.join(world.BUILD, "client", "redmutex"), "acquire", "-n", "--pid", str(process.pid)]
            subprocess.run([*command, "f"], check=True, env={"REDMUTEX_SOCKET": daemon.path}, stdout=subprocess.DEVNULL)
            process.kill()
            until("the releases", lambda: not client.exists("e") and not client.exists("f"))

    def restarted_below(self, mounted):
        """Mounts the socket or its directory, restarts the daemon, and connects."""
        place = os.path.join(self.daemon.directory, "place")
        what = self.daemon.directory if mounted == "directory" else self.daemon.path
        if mounted == "directory":
            os.makedirs(place, exist_ok=True)
            seen = os.path.join(place, os.path.basename(self.daemon.path))
        else:
            seen = place + ".sock"
            with open(seen, "w", encoding="utf-8"):
                pass
        target = place if mounted == "directory" else seen
        script = (
            f"mount --bind {what} {target} && echo mounted && read line && "
            f"REDMUTEX_SOCKET={seen} exec {sys.executable} -c "
            "'import redmutex\n"
            "try: redmutex.ping(); print(0)\n"
            "except redmutex.ConnectFailed: print(1)'"
        )
        process = subprocess.Popen(
            [*CONTAINER, "sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        try:
            self.assertEqual(process.stdout.readline(), "mounted\n")
            self.daemon.signal(signal.SIGTERM)
            self.daemon.wait()
            self.daemon.start()
            return process.communicate("\n", WAIT_S)[0]
        finally:
            process.kill()
            process.wait()

    def test_mounted_directory_has_the_socket_of_a_restarted_daemon(self):
        self.assertEqual(self.restarted_below("directory"), "0\n")

    def test_mounted_socket_file_is_stale_after_a_restart(self):
        self.assertEqual(self.restarted_below("file"), "1\n")
