# SPDX-License-Identifier: MIT
"""Processes that hold a lock through `redmutex run`, the C library or Python, behind one interface."""

import os
import select
import subprocess
import sys

import world

KINDS = ("run", "c", "python")
REDMUTEX = os.path.join(world.BUILD, "client", "redmutex")
C_HOLDER = os.path.join(world.BUILD, "tests", "client", "resuming_holder")

# Speaks the same lines as resuming_holder.c.
PYTHON_HOLDER = """
import sys, redmutex
client = redmutex.Client(reconnect=3600)
while sys.stdin.readline():
    with client.lock(sys.argv[1], shared=sys.argv[2] == "shared") as lock:
        print("held", lock.slot or 0, flush=True)
        sys.stdin.readline()
        lock.check()
    print("released", flush=True)
"""
JOB = 'echo "held ${REDMUTEX_SLOT:-0}"; read -r line'


class Holder:
    """ask(), await_grant() and release() can be repeated. `run` is started anew for each lock."""

    def __init__(self, kind, socket, name, shared=False, before=(), redmutex=REDMUTEX):
        """socket: a path, or "user". before: a command that starts the holder, such as unshare(1)."""
        self.kind = kind
        self.name = name
        self.shared = shared
        mode = "shared" if shared else "exclusive"
        self.argv = [
            *before,
            *{
                "run": [redmutex, "run", *(["-s"] if shared else []), name, "--", "sh", "-c", JOB],
                "c": [C_HOLDER, name, mode],
                "python": [sys.executable, "-c", PYTHON_HOLDER, name, mode],
            }[kind],
        ]
        self.env = {
            **os.environ,
            "REDMUTEX_SOCKET": socket,
            "PYTHONPATH": os.path.join(world.SRCDIR, "client", "python"),
            "PATH": f"{world.BUILD}/client:{world.BUILD}/daemon:{os.environ['PATH']}",
        }
        self.process = None

    def __repr__(self):
        return f"the {self.kind} holder of {self.name}"

    def ask(self):
        if self.process is None:
            self.process = subprocess.Popen(
                self.argv,
                env=self.env,
                bufsize=0,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.PIPE,
            )
        if self.kind != "run":
            self.send_line()
        return self

    def send_line(self):
        """A holder exits when it loses its lock. Report its reason then, instead of a broken pipe."""
        try:
            assert self.process.poll() is None
            self.process.stdin.write(b"\n")
        except (AssertionError, BrokenPipeError):
            raise AssertionError(f"{self} has exited: {self.end()}") from None

    def has_output(self, seconds=0):
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def expect(self, word):
        """Return: the rest of the next line, which has to begin with the word."""
        assert self.has_output(world.WAIT_S), f"{self} does not print {word!r}"
        line = self.process.stdout.readline().decode()
        assert line.startswith(word), f"{self} does not print {word!r}: {line} {self.end()}"
        return line[len(word) :].strip()

    def await_grant(self):
        """Return: the slot; 0 for a lock without slots."""
        return int(self.expect("held"))

    def hold(self):
        self.ask().await_grant()
        return self

    def release(self):
        """Fails unless the lock has lasted until now."""
        if self.kind != "run":
            self.send_line()
            self.expect("released")
            return
        self.send_line()
        self.process.wait(world.WAIT_S)
        status, errors = self.end()
        assert status == 0, f"{self} exits {status}: {errors}"

    def end(self):
        """Kills the process if it still runs. Return: its status and its standard error."""
        process = self.process
        self.process = None
        if process is None:
            return None
        process.kill()
        errors = process.communicate(timeout=world.WAIT_S)[1]
        return process.returncode, errors.decode()
