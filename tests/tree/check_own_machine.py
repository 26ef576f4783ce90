# SPDX-License-Identifier: MIT
"""The tests' helpers leave the real machine alone. Here, an outer set of namespaces plays that machine."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

import own_machine
import world

SUPPORT = Path(__file__).resolve().parents[1] / "support"
CLEAN_UP = """
own_machine.enter()
os.makedirs("/tmp/rest/directory")
os.symlink(os.environ["srcdir"], "/tmp/rest/link")
own_machine.remove("/tmp/rest/link/*", "/tmp/r*/*", "/tmp/r*")
assert not os.path.exists("/tmp/rest")
"""
# The child stays outside, and replaces the file once its parent is inside.
ADD_USER = """
import pwd, socket
if os.getpid() != 1:
    inside, outside = socket.socketpair()
    if os.fork() == 0:
        inside.close()
        outside.recv(1)
        own_machine.replace_in_etc("passwd", "me:x:0:0::/real-home:/bin/sh\\n")
        outside.send(b"!")
        os._exit(0)
    os.dup2(inside.fileno(), 0)
own_machine.enter()
os.write(0, b"?")
assert os.read(0, 1) == b"!"
print(pwd.getpwuid(0).pw_dir)
"""
END_FIRST_THREAD = """
import ctypes, signal, threading
threading.Thread(target=signal.pause).start()
ctypes.CDLL(None).pthread_exit(None)
"""


class Helpers(unittest.TestCase):
    def run_in_clone(self, clone: str, code: str, **variables: str) -> "subprocess.CompletedProcess[str]":
        own_machine.require()
        self.addCleanup(own_machine.remove, clone)
        os.makedirs(f"{clone}/build")
        for name in ("crashes.py", "network.py", "own_machine.py", "releases.py", "resp.py", "timeouts.py", "world.py"):
            Path(clone, name).write_bytes((SUPPORT / name).read_bytes())
        program = Path(clone, "program.py")
        program.write_text(f"import os, network, own_machine\n{code}", "utf-8")
        before = set(Path(clone).iterdir())
        done = subprocess.run(
            [sys.executable, program],
            cwd=f"{clone}/build",
            env={"PATH": os.environ["PATH"], "srcdir": clone, "PYTHONDONTWRITEBYTECODE": "1", **variables},
            capture_output=True,
            text=True,
        )
        self.assertEqual(set(Path(clone).iterdir()), before)
        return done

    def test_clone_survives_the_clean_up(self) -> None:
        for clone in ("/tmp/redmutexd-clone", "/tmp/repositories/a clone", "/mnt/c/redmutexd-clone"):
            with self.subTest(clone):
                done = self.run_in_clone(clone, CLEAN_UP, OWN_MACHINE_UID=os.environ["OWN_MACHINE_UID"])
                self.assertEqual(done.returncode, 0, done.stderr)

    def test_home_stays_when_the_host_adds_a_user(self) -> None:
        self.addCleanup(own_machine.replace_in_etc, "passwd", Path("/etc/passwd").read_text("utf-8"))
        done = self.run_in_clone("/tmp/clone", ADD_USER, OWN_MACHINE_UID=os.environ["OWN_MACHINE_UID"])
        self.assertEqual(done.stdout, f"{own_machine.HOMES}/me\n", done.stderr)

    def test_process_has_exited_only_with_its_last_thread(self) -> None:
        process = subprocess.Popen([sys.executable, "-c", END_FIRST_THREAD])
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        world.until("the end of the first thread", lambda: world.state_of(process.pid) == "Z")
        self.assertFalse(own_machine.has_exited(process.pid))
        process.kill()
        world.until("the exit", lambda: own_machine.has_exited(process.pid))

    def test_helpers_refuse_to_work_outside(self) -> None:
        calls = [
            "own_machine.remove('../*')",
            "own_machine.replace_in_etc('hosts', '')",
            "own_machine.end_daemons()",
            "own_machine.mount('-t', 'tmpfs', 'none', '..')",
            "network.ip('link set lo up')",
            "network.open_tun('cable')",
        ]
        for number, call in enumerate(calls):
            with self.subTest(call):
                self.assertIn("refusing to run outside", self.run_in_clone(f"/tmp/outside{number}", call).stderr)
