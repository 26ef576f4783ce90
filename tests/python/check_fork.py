# SPDX-License-Identifier: MIT
"""A child that is forked while another thread connects does not keep its parent's locks alive."""

import os
import subprocess
import sys
import unittest

import world
from world import SRCDIR, WAIT_S

import redmutex

# The parent forks in the middle of connecting, just after the given function of the socket has returned.
PROGRAM = """
import os, signal, socket, sys, threading, redmutex

def fork():
    if os.fork() == 0:
        os.read(0, 1)
        os._exit(0)

def then_fork(*args):
    setattr(socket.socket, sys.argv[1], original)
    original(*args)
    thread = threading.Thread(target=fork)
    thread.start()
    thread.join()

original = getattr(socket.socket, sys.argv[1])
setattr(socket.socket, sys.argv[1], then_fork)
redmutex.acquire("a")
os.kill(os.getpid(), signal.SIGKILL)
"""


class WhileConnecting(unittest.TestCase):
    def test_lock_ends_with_the_parent(self) -> None:
        with world.Daemon("[mutex *]\nurl = local:\n") as daemon, redmutex.Client(daemon.path) as other:
            env = dict(os.environ, PYTHONPATH=f"{SRCDIR}/client/python", REDMUTEX_SOCKET=daemon.path)
            for function in ("__init__", "connect"):
                argv = [sys.executable, "-W", "ignore", "-c", PROGRAM, function]
                with self.subTest(function), subprocess.Popen(argv, env=env, stdin=subprocess.PIPE) as parent:
                    self.assertEqual(parent.wait(WAIT_S), -9)
                    self.assertTrue(other.wait("a", timeout=WAIT_S))
