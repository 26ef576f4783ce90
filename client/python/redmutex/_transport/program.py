# SPDX-License-Identifier: MIT
"""Finds redmutex(1), and runs it to start a daemon."""

from __future__ import annotations

import contextlib
import errno
import functools
import os
import socket
import sys
from collections import deque
from typing import Iterable, Iterator, Mapping, Optional

from .._errors import Closed, ConnectFailed, Denied, Invalid, LoginFailed, Unsupported
from .._log import logger, warn_later
from .._threads import start_bare_thread
from . import Login

assert sys.platform == "linux"

BUNDLED = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "bin", "redmutex")
NO_PROGRAM = (
    "'redmutex' is not in PATH\n"
    "hint: this copy of the package has no program; install a wheel for Linux, or set REDMUTEX_PROGRAM to the program"
)
OTHER_SYSTEM = "hint: it was built for another system; the wheels of 'scripts/package wheel' need no libraries"
LOADER_STATUS = 127
STILL_WAITING = "warning still waiting for "  # the starter prints this line while its login continues
SIGKILL = 9  # `signal` is slow to import


# ---- finding the program


def is_executable(path: str) -> bool:
    return os.path.isfile(path) and os.access(path, os.X_OK)


def restore_mode() -> None:
    """Zip files often lose the execute bits. Only the file's owner can restore them."""
    with contextlib.suppress(OSError):
        mode = os.stat(BUNDLED).st_mode
        if not mode & 0o111:
            os.chmod(BUNDLED, mode & 0o777 | (mode & 0o444) >> 2)


def find_program() -> Optional[str]:
    """The program that the user has named, or else the one in this package, or else the one in PATH."""
    if named := os.environ.get("REDMUTEX_PROGRAM"):
        return named
    restore_mode()
    # An editable install has the program only in its environment, which need not be activated.
    directories = [*os.get_exec_path(), f"{sys.prefix}/bin", "/usr/local/bin", "/usr/bin"]
    # Relative entries of PATH would run a program from the current directory.
    candidates = [os.path.join(directory, "redmutex") for directory in directories if directory.startswith("/")]
    # Not shutil.which(): importing that module takes longer than starting a daemon.
    return next((path for path in [BUNDLED, *candidates] if is_executable(path)), None)


# ---- running it


def explain_exec_error(program: str, error: OSError) -> str:
    problem = f"cannot run {program}: {error.strerror}"
    if not os.path.isfile(program):
        return NO_PROGRAM if program == BUNDLED else f"{problem}\nhint: REDMUTEX_PROGRAM must be the program's path"
    if error.errno == errno.ENOENT:
        return f"cannot run {program}: its dynamic loader is missing\n{OTHER_SYSTEM}"
    if error.errno == errno.ENOEXEC:
        return f"{problem}\nhint: install the wheel for {os.uname().machine}"
    if error.errno == errno.EACCES:
        return f"{problem}\nhint: deploy it with mode 755 (chmod +x), on a file system that is not mounted noexec"
    return problem


def lines_through_answer(output: Iterable[bytes]) -> Iterator[str]:
    """Stop after the answer. The end of the output may never come, if another thread has forked meanwhile."""
    for line in output:
        yield os.fsdecode(line).rstrip("\n")
        if line.startswith((b"socket ", b"error ")):
            return


def warn_of_long_login(line: str) -> None:
    message = line.removeprefix("warning ").replace("; hint: ", "\nhint: ", 1)
    # Other callers wait for this thread, and a log handler may be one of them.
    start_bare_thread(lambda: logger().warning("%s", message))


def hang_up(sock: socket.socket) -> None:
    with contextlib.suppress(OSError):  # it is closed already
        sock.shutdown(socket.SHUT_RDWR)


def communicate(
    argv: list[str], request: Optional[str], variables: Mapping[str, str], login: Login
) -> tuple[int, list[str]]:
    """Return the exit status, and the lines of standard error and of the answer to a request.

    Importing subprocess would double the time.
    """
    lines = []
    status = 0
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(True)
        os.set_blocking(theirs.fileno(), True)  # gevent's sockets only pretend to block
        streams = [(os.POSIX_SPAWN_DUP2, theirs.fileno(), stream) for stream in (0, 1, 2)]
        discard = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)] if request is None else []
        pid = os.posix_spawn(argv[0], argv, {**os.environ, **variables}, file_actions=[*streams, *discard])
        try:
            theirs.close()
            login.wake = functools.partial(hang_up, ours)
            if login.is_abandoned:
                hang_up(ours)
            with contextlib.suppress(ConnectionError):  # the program may exit without reading
                ours.sendall(os.fsencode(request or ""), socket.MSG_NOSIGNAL)
            ours.shutdown(socket.SHUT_WR)
            with contextlib.suppress(ConnectionError), ours.makefile("rb") as output:
                for line in lines_through_answer(output):
                    if line.startswith(STILL_WAITING):
                        warn_of_long_login(line)
                    else:
                        lines.append(line)
            if login.is_abandoned:
                raise Closed("the client was closed")
        except BaseException:  # the caller was interrupted, and a login can take minutes
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, SIGKILL)
            raise
        finally:
            login.wake = None
            with contextlib.suppress(ChildProcessError):  # the application may reap all of its children
                status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    return status, lines


def run_program(
    daemon: str,
    arguments: list[str],
    request: Optional[str] = None,
    variables: Mapping[str, str] = {},
    login: Optional[Login] = None,
) -> tuple[str, int, list[str]]:
    """Return the program, its exit status and its output. Raise ConnectFailed if it could not run."""
    program = find_program() or BUNDLED  # then exec tells what is wrong with the package's program
    try:
        status, lines = communicate([program, *arguments], request, variables, login or Login())
    except OSError as error:
        raise ConnectFailed(f"cannot start {daemon}: {explain_exec_error(program, error)}") from None
    if status < 0:
        raise ConnectFailed(f"cannot start {daemon}: {program} was killed by signal {-status}")
    # glibc's loader exits with 1 if a library is too old. Its messages begin with the program's path.
    if status != 0 and lines and (status == LOADER_STATUS or lines[0].startswith(f"{program}: ")):
        reason = lines[0].removeprefix(f"{program}: ")
        raise ConnectFailed(f"cannot start {daemon}: cannot run {program}: {reason}\n{OTHER_SYSTEM}")
    return program, status, lines


def start_user_daemon() -> None:
    """Return when a suitable daemon is running. Raise the command's error otherwise."""
    program, status, lines = run_program("the user daemon", ["--user", "ping"])
    message = "\n".join(lines)
    if status != 0:
        kind = {Denied.exit_status: Denied, Unsupported.exit_status: Unsupported}.get(status, ConnectFailed)
        raise kind(message.removeprefix("redmutex: ") or f"'{program} --user ping' exited with status {status}")
    if message:
        warn_later("%s", message)


def user_daemon_sockets() -> list[str]:
    """The socket files of the user daemon, if the command finds one running."""
    sockets = []
    with contextlib.suppress(ConnectFailed, ValueError, LookupError):
        _, status, lines = run_program("the user daemon", ["--user", "status", "--json"], request="")
        if status == 0:
            import json

            sockets = json.loads("".join(lines))["sockets"]
    return [path for path in sockets if path.startswith("/")]


_login_failures: deque[str] = deque(maxlen=8)  # those that were logged since the last login


def log_login_failure(message: str) -> None:
    """A program that catches Unavailable would take a wrong password for an outage, and might never show it."""
    if message not in _login_failures.copy():
        _login_failures.append(message)
        warn_later("%s", message)


def start_url_daemon(url: str, wait: Optional[float], login: Login) -> str:
    """Return the path of the socket, once the daemon has logged in to the server."""
    wait_ms = -1 if wait is None else round(wait * 1000)
    variables = {"REDMUTEX_WAIT_MS": str(wait_ms)}
    program, status, lines = run_program("the URL daemon", ["url-socket"], url, variables, login)
    for line in lines:
        word, _, text = line.partition(" ")
        if word == "socket":
            _login_failures.clear()
            return text
        if word == "error":
            code, _, message = text.replace("; hint: ", "\nhint: ", 1).partition(" ")
            if code == "connect":
                log_login_failure(message)
            raise {"invalid": Invalid, "connect": LoginFailed}.get(code, ConnectFailed)(message)
        if word == "warning":
            warn_later("%s", text)
    raise ConnectFailed(": ".join([f"'{program} url-socket' exited with status {status}", *lines[:1]]))
