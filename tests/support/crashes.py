# SPDX-License-Identifier: MIT
"""Notes on the processes that have crashed during a test. world.py adds them to the test's failure."""

import os
import signal
import sys
from pathlib import Path

SIGNALS = (signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL, signal.SIGSEGV)
LOG_END_LINES = 20
notes: dict[int, str] = {}  # by pid


def peek_status(pid: int) -> int:
    """Return the status as Popen.returncode would, but 0 for a process that is running or gone.

    A dying process closes its sockets before wait(2) has its status. /proc has the status by then.
    """
    try:
        status = int(Path(f"/proc/{pid}/stat").read_bytes().split()[-1])
    except (OSError, IndexError):
        return 0
    return -os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)


def read_lines(path: str) -> list[str]:
    try:
        return Path(path).read_text("utf-8", "replace").splitlines()
    except OSError:
        return []


def check_server(pid: int, status: int, log: str) -> None:
    """Make a note if the status indicates a crash. A sanitizer exits instead, and its report needs the whole log."""
    if -status in SIGNALS:
        cause = signal.strsignal(-status)
        lines = read_lines(log)[-LOG_END_LINES:]
    elif status > 0:
        cause = "a sanitizer found an error"
        lines = read_lines(log)
        if not any("Sanitizer:" in line or ": runtime error:" in line for line in lines):
            return
    else:
        return
    notes[pid] = "\n    ".join([f"the server (pid {pid}) died: {cause}\n  end of {log}:", *lines])


def check_process(pid: int) -> None:
    """The same for a process without a log, such as a daemon that a client has started."""
    status = peek_status(pid)
    if -status in SIGNALS:
        name = "".join(read_lines(f"/proc/{pid}/comm"))
        notes.setdefault(pid, f"{name} (pid {pid}) died: {signal.strsignal(-status)}")


def take_notes() -> str:
    text = "".join(f"\n{note}\n" for note in notes.values())
    notes.clear()
    return text


def print_notes() -> None:
    if notes:
        print(take_notes(), file=sys.stderr)
