# SPDX-License-Identifier: MIT
"""Processes that hold locks for a test. url_case.py describes the programs in tests/table."""

import os
import select
import subprocess
import sys
import tempfile
from typing import Any, Callable, Optional, Sequence

import world

WAIT_MS = world.WAIT_S * 1000
LOGS = "/mnt" if "OWN_MACHINE_UID" in os.environ else None  # some tests fill or remove /tmp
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
    """A program that takes locks. A test talks to it in lines, and its standard error is kept."""

    def __init__(self, argv: Sequence[str], variables: dict[str, str], **options: Any) -> None:
        self.log = tempfile.TemporaryFile(dir=LOGS)
        self.after_exit: Callable[[], None] = lambda: None
        pipe = subprocess.PIPE
        self.process: Any = subprocess.Popen(
            argv, stdin=pipe, stdout=pipe, stderr=self.log, env=variables, bufsize=0, **options
        )

    def send(self, line: str) -> None:
        self.process.stdin.write(f"{line}\n".encode())

    def has_output(self, seconds: float = 0) -> bool:
        return bool(select.select([self.process.stdout], [], [], seconds)[0])

    def reply(self) -> str:
        if not self.has_output(2 * world.WAIT_S):
            raise AssertionError(f"the holder does not reply: {self.errors()}")
        return str(self.process.stdout.readline().decode().strip())

    def ask(self, line: str) -> str:
        self.send(line)
        return self.reply()

    def expect(self, word: str) -> str:
        """Return the rest of the next reply, which must begin with this."""
        reply = self.reply()
        if not reply.startswith(word):
            raise AssertionError(f"expected {word!r}, got {reply!r}: {self.errors()}")
        return reply[len(word) :].strip()

    def lock(self, name: str, wait_ms: int = WAIT_MS) -> str:
        """Return the token."""
        self.send(f"lock {name} {wait_ms}")
        return self.expect("ok")

    def release(self) -> None:
        self.send("release")
        self.expect("ok")

    def errors(self) -> str:
        # The process shares the file's offset. After a seek, it would overwrite its own messages.
        fd = self.log.fileno()
        return os.pread(fd, os.fstat(fd).st_size, 0).decode()

    def exit(self) -> None:
        self.process.stdin.close()
        status = self.process.wait(world.WAIT_S)
        if status != 0:
            raise AssertionError(f"the holder has exited with {status}: {self.errors()}")
        self.after_exit()

    def close(self) -> None:
        for stream in (self.process.stdin, self.process.stdout, self.log):
            stream.close()
        self.process.poll()


class Contender:
    """Takes one lock again and again, through one of KINDS, and makes no call while it holds the lock.

    `run` is started anew for each lock.
    """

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
        self.holder: Optional[Holder] = None

    def __repr__(self):
        return f"the {self.kind} holder of {self.name}"

    @property
    def process(self):
        return self.holder.process

    def ask(self):
        if self.holder is None:
            self.holder = Holder(self.argv, self.env)
        if self.kind != "run":
            self.proceed()
        return self

    def proceed(self):
        """A holder exits when it loses its lock. Report its reason then, instead of a broken pipe."""
        try:
            assert self.process.poll() is None
            self.holder.send("")
        except (AssertionError, BrokenPipeError):
            raise AssertionError(f"{self} has exited: {self.end()}") from None

    def expect(self, word):
        try:
            return self.holder.expect(word)
        except AssertionError as error:
            raise AssertionError(f"{self}: {error} {self.end()}") from None

    def await_grant(self):
        """Return: the slot; 0 for a lock without slots."""
        return int(self.expect("held"))

    def hold(self):
        self.ask().await_grant()
        return self

    def release(self):
        """Fails unless the lock has lasted until now."""
        self.proceed()
        if self.kind != "run":
            self.expect("released")
            return
        self.process.wait(world.WAIT_S)
        status, errors = self.end()
        assert status == 0, f"{self} exits {status}: {errors}"

    def end(self):
        """Kills the process if it still runs. Return: its status and its standard error."""
        holder, self.holder = self.holder, None
        if holder is None:
            return None
        holder.process.kill()
        holder.process.communicate(timeout=world.WAIT_S)
        errors = holder.errors()
        holder.close()
        return holder.process.returncode, errors
