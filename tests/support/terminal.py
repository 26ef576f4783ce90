# SPDX-License-Identifier: MIT
"""A daemon, and programs at a terminal, for tests that type and read as a person does.

Tests wait for output, never for time. The timeout is long, for busy machines.
"""

import atexit
import fcntl
import os
import pty
import re
import select
import shutil
import signal
import struct
import subprocess
import tempfile
import termios
import time

import world

WAIT_S = world.WAIT_S
SRCDIR = world.SRCDIR
directory = tempfile.mkdtemp(prefix="rmx")
children = []


def clean_up():
    for pid in reversed(children):
        try:
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
        except (ProcessLookupError, ChildProcessError):
            pass
    shutil.rmtree(directory, ignore_errors=True)


atexit.register(clean_up)


def spawn_daemon():
    with open(os.path.join(directory, "log"), "a", encoding="utf-8") as log:
        return subprocess.Popen(["daemon/redmutexd", "-c", os.path.join(directory, "ini")], stderr=log).pid


def restart_daemon():
    """Kills the daemon, which is the first child, and starts it again."""
    os.kill(children[0], signal.SIGKILL)
    os.waitpid(children[0], 0)
    time.sleep(0.5)  # clients have to notice that it is down
    children[0] = spawn_daemon()


def start_daemon(sections):
    """Starts a daemon with these mutexes. Child processes find it, and `redmutex`, in their environment."""
    ini = os.path.join(directory, "ini")
    path = os.path.join(directory, "sock")
    with open(ini, "w", encoding="utf-8") as file:
        file.write(f"[redmutexd]\nsocket = {path}\n{sections}")
    children.append(spawn_daemon())
    os.environ["REDMUTEX_SOCKET"] = path
    os.environ["PATH"] = os.path.abspath("client") + ":" + os.environ["PATH"]
    os.environ["TERM"] = "xterm"
    os.environ.pop("NO_COLOR", None)
    world.until("the daemon", lambda: redmutex("ping").returncode == 0)


def redmutex(*words):
    return subprocess.run(["client/redmutex", *words], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


class Terminal:
    """A program at a terminal of 24 lines and 80 columns."""

    def __init__(self, *argv):
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            # Python ignores some signals, and a shell lets its background jobs ignore others.
            for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGPIPE, signal.SIGXFSZ):
                signal.signal(number, signal.SIG_DFL)
            os.execvp(argv[0], argv)
        children.append(self.pid)
        self.resize(24, 80)
        self.seen = self.all_seen = ""

    def resize(self, lines, columns):
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))

    def type(self, text):
        """Types the text. see() then looks at later output only."""
        self.seen = ""
        os.write(self.fd, text.encode())

    def see(self, pattern):
        """Waits until the output matches the pattern."""
        end = time.monotonic() + WAIT_S
        while not re.search(pattern, self.seen):
            ready, _, _ = select.select([self.fd], [], [], max(0, end - time.monotonic()))
            assert ready, f"{pattern} did not come in {WAIT_S} s: {self.seen!r}"
            try:
                text = os.read(self.fd, 65536).decode(errors="replace")
            except OSError as error:
                raise AssertionError(f"the program ended before {pattern}: {self.seen!r}") from error
            self.seen += text
            self.all_seen += text
        return re.search(pattern, self.seen)

    def foreground(self):
        """The process group in the foreground, which gets the signals of keys."""
        return os.tcgetpgrp(self.fd)

    def hang_up(self):
        """Closes the terminal, as a lost ssh connection does."""
        os.close(self.fd)
        self.fd = -1

    def end(self):
        os.kill(self.pid, signal.SIGKILL)
        if self.fd >= 0:
            os.close(self.fd)
