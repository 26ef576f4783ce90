# SPDX-License-Identifier: MIT
"""Real daemons and Redis servers for tests in Python, each in a temporary directory.

They end with the test's process, in whatever way that ends. Tests wait for events, never for time. The
timeout is long, for busy machines.
"""

import atexit
import contextlib
import ctypes
import faulthandler
import glob
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import crashes
import resp
import timeouts

WAIT_S = 60
SRCDIR = os.path.abspath(os.environ.get("srcdir", "."))
BUILD = os.getcwd()
DAEMON = os.environ.get("REDMUTEXD") or os.path.join(BUILD, "daemon", "redmutexd")
REDIS = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or shutil.which("valkey-server")
TEST_ALL = os.environ.get("TEST_ALL") == "1"  # run all seeds and most cases, as .ci/run does
TEST_EXHAUSTIVE = os.environ.get("TEST_EXHAUSTIVE") == "1"  # also each cell of a table, as `.ci/run all` does
SKIPPED = 77  # exit status of a test that can't run here
PR_SET_PDEATHSIG = 1
PR_SET_CHILD_SUBREAPER = 36
libc = ctypes.CDLL(None)
owner = os.getpid()
living = []


def clean_up():
    if os.getpid() == owner:
        note_crashes()
        for one in list(reversed(living)):
            one.end()


atexit.register(crashes.print_notes)  # runs after clean_up()
atexit.register(clean_up)
signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))


def limit(seconds):
    """Set the time after which a case prints where it hangs, and ends the program."""
    global case_limit_s
    case_limit_s = seconds
    begin_case()


def begin_case() -> None:
    """Give the next case the whole time limit. Cases of unittest get it by themselves."""
    faulthandler.dump_traceback_later(case_limit_s, exit=True)


def adopt_orphans() -> None:
    """Let note_crashes() see the daemons that clients start. A test on its own machine adopts them anyway."""
    libc.prctl(PR_SET_CHILD_SUBREAPER, 1)


def note_crashes() -> None:
    for one in living:
        if isinstance(one, Process):
            one.note_crash()
    for pid in family_of(os.getpid()):
        crashes.check_process(pid)


class Result(unittest.TextTestResult):
    """Gives each test its timeouts, and adds any crash to the text of a failure."""

    def startTest(self, test: unittest.TestCase) -> None:
        crashes.print_notes()  # from the fixtures of earlier tests
        begin_case()
        timeouts.choose_for(test)
        super().startTest(test)

    def stopTest(self, test: unittest.TestCase) -> None:
        super().stopTest(test)
        timeouts.choose_for(None)
        crashes.print_notes()

    def _exc_info_to_string(self, *arguments: Any) -> str:
        note_crashes()
        return super()._exc_info_to_string(*arguments) + crashes.take_notes()


unittest.TextTestRunner.resultclass = Result
limit(300 * int(os.environ.get("CK_TIMEOUT_MULTIPLIER", "1")))


def until(what, true, seconds=None):
    seconds = seconds or WAIT_S
    end = time.monotonic() + seconds
    while True:
        value = true()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"{what} did not come in {seconds} s")
        time.sleep(0.005)


def signal_all(pids: Iterable[int], number: int) -> None:
    """Send a signal to processes, any of which may have exited since it was listed."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def state_of(pid: int) -> str:
    """Return the letter of ps(1), which is X for a process that is gone."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as stat:
            return stat.read().rpartition(b") ")[2][:1].decode() or "X"
    except OSError:
        return "X"


def children_of(pid: int) -> list[int]:
    """A process that is gone has none."""
    children: list[int] = []
    for path in glob.glob(f"/proc/{pid}/task/*/children"):
        with contextlib.suppress(OSError), open(path, encoding="ascii") as file:
            children += map(int, file.read().split())
    return children


def family_of(pid: int) -> list[int]:
    """Return the process and its descendants, parents first."""
    family = [pid]
    for member in family:
        family += children_of(member)
    return family


def open_files(pid: int) -> list[str]:
    """Return what the descriptors of a process refer to. It may close some of them meanwhile."""
    targets = []
    for number in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(f"/proc/{pid}/fd/{number}"))
    return targets


@contextlib.contextmanager
def paused(*pids: int) -> Iterator[None]:
    """Keep processes from running, so that they see several steps as one event. Stopped ones stay stopped."""
    running = [pid for pid in pids if state_of(pid) != "T"]
    signal_all(running, signal.SIGSTOP)
    try:
        until("the pause", lambda: all(state_of(pid) in "TtZX" for pid in running))
        yield
    finally:
        signal_all(running, signal.SIGCONT)


def python_with(*modules: str) -> str:
    """Return a Python interpreter that can import all the modules, or skip the test."""
    program = f"import {', '.join(modules)}"
    for python in (sys.executable, "/usr/bin/python3"):
        if shutil.which(python) and subprocess.call([python, "-c", program], stderr=subprocess.DEVNULL) == 0:
            return python
    raise unittest.SkipTest(f"{' or '.join(modules)} is not installed")


def need_sandbox(argv: list[str], **options: object) -> None:
    """Skip the test unless a sandbox such as bwrap(1) can run a command. The options are for subprocess.run()."""
    if not shutil.which(argv[0]):
        raise unittest.SkipTest(f"{argv[0]} is not installed")
    done = subprocess.run([*argv, "true"], capture_output=True, text=True, **options)
    if done.returncode != 0:
        raise unittest.SkipTest(f"{argv[0]} does not work here ({' '.join(done.stderr.split())})")


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def accepts(path):
    try:
        with socket.socket(socket.AF_UNIX) as peer:
            peer.connect(path)
            return True
    except OSError:
        return False


def spawn(argv, log):
    def die_with_parent():
        libc.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
        for number in (signal.SIGPIPE, signal.SIGINT, signal.SIGHUP, signal.SIGTERM):
            signal.signal(number, signal.SIG_DFL)

    with open(log, "a", encoding="utf-8") as file:
        return subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=file, stderr=file, preexec_fn=die_with_parent)


class Process:
    """A server process with a temporary directory. It ends with the thread that started it."""

    def __init__(self):
        self.directory = tempfile.mkdtemp(prefix="rmx")
        self.path = os.path.join(self.directory, "sock")
        self.log = os.path.join(self.directory, "log")
        self.process = None
        living.append(self)

    def until_ready(self, what: str, is_ready: Callable[[], bool]) -> None:
        """Fails at once, with the log, if the process exits instead."""

        def check() -> bool:
            if self.process.poll() is not None:
                raise AssertionError(f"{what} has ended: {self.log_text()}")
            return is_ready()

        until(what, check)

    def signal(self, number):
        self.process.send_signal(number)

    def note_crash(self) -> None:
        if self.process is not None:
            status = self.process.returncode
            if status is None:
                status = crashes.peek_status(self.process.pid)
            crashes.check_server(self.process.pid, status, self.log)

    def wait(self):
        status = self.process.wait(WAIT_S)
        self.note_crash()
        self.process = None
        return status

    def kill(self):
        """Kills the process with SIGKILL. start() can start it again."""
        self.signal(signal.SIGKILL)
        self.wait()

    def cpu_s(self) -> float:
        """The CPU time of its main thread so far."""
        with open(f"/proc/{self.process.pid}/schedstat", encoding="ascii") as file:
            return int(file.read().split()[0]) / 1e9

    def log_text(self):
        with open(self.log, encoding="utf-8", errors="replace") as file:
            return file.read()

    def end(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.note_crash()
            self.process = None
        shutil.rmtree(self.directory, ignore_errors=True)
        if self in living:
            living.remove(self)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()


class Daemon(Process):
    def __init__(self, sections, settings="", start=True, before=(), program=None):
        """before: a command with arguments that starts the daemon, such as unshare(1)."""
        super().__init__()
        self.before = before
        self.program = program
        self.ini = os.path.join(self.directory, "ini")
        self.configure(sections, settings)
        if start:
            self.start()

    def configure(self, sections, settings=""):
        with open(self.ini, "w", encoding="utf-8") as file:
            file.write(timeouts.patient_ini(f"[redmutexd]\nsocket = {self.path}\n{settings}\n{sections}"))

    def start(self):
        self.process = spawn([*self.before, self.program or DAEMON, "-c", self.ini], self.log)
        self.until_it_listens()

    def until_it_listens(self):
        self.until_ready("the daemon", lambda: accepts(self.path))

    def until_it_logs(self, text, times=1):
        until(f"{text!r} in the log", lambda: self.log_text().count(text) >= times)

    def stop(self):
        """Ends the daemon with SIGTERM. Return: the exit status."""
        self.signal(signal.SIGTERM)
        return self.wait()


class Redis(Process):
    def __init__(self, *arguments, before=()):
        """before: a command with arguments that starts the server, such as nsenter(1)."""
        super().__init__()
        self.before = before
        self.arguments = arguments
        self.url = f"unix://{self.path}"
        self.start()

    def start(self):
        argv = [REDIS, "--port", "0", "--unixsocket", self.path, "--save", "", "--dir", self.directory]
        self.process = spawn([*self.before, *argv, *self.arguments], self.log)
        self.until_ready("redis-server", lambda: self.ask("PING") == b"PONG")

    def until_settled(self) -> None:
        """Wait until a new daemon on another machine no longer takes this server for one that has just restarted."""
        until("an uptime of 4 s", lambda: not re.search(rb"uptime_in_seconds:[0-3]\r", self.ask("INFO", "server")))

    def ask(self, *words):
        """Sends a command. Return: the answer, or None if it is nil or the server can't be reached."""
        try:
            with socket.socket(socket.AF_UNIX) as peer:
                peer.settimeout(WAIT_S)
                peer.connect(self.path)
                peer.sendall(resp.encode(*words))
                with peer.makefile("rb") as answer:
                    return resp.read(answer)
        except OSError:
            return None


class Sentinel(Redis):
    """The arguments are lines for its configuration file."""

    @property
    def conf(self) -> str:
        return os.path.join(self.directory, "conf")

    def configuration(self) -> list[str]:
        return [f"unixsocket {self.path}", *self.arguments]

    def is_ready(self) -> bool:
        return accepts(self.path)

    def start(self) -> None:
        if not os.path.exists(self.conf):  # the sentinel stores its state there
            with open(self.conf, "w", encoding="utf-8") as file:
                print(*self.configuration(), sep="\n", file=file)
        self.process = spawn([*self.before, REDIS, self.conf, "--sentinel"], self.log)
        self.until_ready("the sentinel", self.is_ready)


def until_replicated(master: Redis, replica: Redis) -> None:
    """Set the key "application", and wait until the replica has it, and as many keys as its master.

    After the first copy, Redis may hold back further writes for a second: many minutes on the test clock.
    """
    until("the replica", lambda: b"state=online" in master.ask("INFO", "replication"))
    master.ask("SET", "application", "data")
    until("the application's key", lambda: replica.ask("KEYS", "application"))  # a cluster redirects GET
    until("the other keys", lambda: replica.ask("DBSIZE") == master.ask("DBSIZE"))
