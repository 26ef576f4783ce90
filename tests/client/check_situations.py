# SPDX-License-Identifier: MIT
"""Plays the cells of situations.py with real processes at a terminal, and their twins with flock(1).

By default, it plays each pair of event, work and holder once. SITUATIONS=all plays all cells, and SITUATIONS='WORD ...'
the cells whose names have all these words.

Each cell that has passed is printed with its outcome. Failures come last, where a reader of a log looks.
"""

import fcntl
import itertools
import os
import re
import shutil
import signal
import subprocess
import tempfile
import termios
import time
import traceback
import unittest
from pathlib import Path
from typing import Dict, Iterator, List, Optional, TextIO, Tuple

import own_machine
import world
from connection import Connection
from situations import (
    EVENTS,
    FLOCKS,
    HOLDERS,
    MAY_NOT_END,
    RELEASED,
    RUNS_OUT,
    STAYS_LOCKED,
    WORKS,
    Step,
    difference,
    exists,
    outcome,
)
from world import until

Names = Tuple[str, str, str]
AT_ONCE = 8 * int(subprocess.check_output([f"{world.SRCDIR}/scripts/jobs"]))  # most cells wait more than they work
LEASES = {"the lease ends": "--no-renew", "the store dies": "--renew", "the daemon hangs": "--renew"}

# Arguments: the name; the pipe whose end lets it finish, "soon" or "later"; whether it catches SIGTERM.
STEP = """
[ -z "$3" ] || trap 'echo >>signals' TERM
pipe=${2-soon}
exec 8<$pipe
echo $$ >$1.pid
until [ -e $pipe.status ]; do read -r status <&8; done
: >$1.finished
read -r status <$pipe.status
exit $status
"""
MAKEFILE = "all: a b\na b:\n\t@exec sh step $@\n"
# In place of sudo(8): the holder may change its user, but not see or signal the processes of another one.
AS_ALICE = [
    "unshare",
    "--mount",
    "sh",
    "-c",
    'mount -t proc -o hidepid=2 proc /proc && exec "$@"',
    "-",
    "setpriv",
    "--clear-groups",
    f"--reuid={own_machine.ALICE}",
    f"--regid={own_machine.ALICE}",
    "--inh-caps=+setuid",
    "--ambient-caps=+setuid",
]


class TooSlow(Exception):
    """The lease has ended before all steps ran."""


def status_line(pid: int, key: str) -> str:
    """From /proc/PID/status; "": there is no such process."""
    try:
        found = re.search(rf"^{key}:\t(\S+)", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
    except OSError:
        return ""
    return found.group(1) if found else ""


class Cell:
    """To be played in a process that leads a session: it is the shell of the terminal."""

    def __init__(self, names: Names, terminal: Tuple[int, int], lease_s: int) -> None:
        self.event_name = names[0]
        self.event = EVENTS[names[0]]
        self.work = WORKS[names[1]]
        self.holder = {**HOLDERS, **FLOCKS}[names[2]]
        self.expected = outcome(names[0], self.work, self.holder)
        self.keyboard, self.tty = terminal
        self.lease_s = lease_s
        self.pids: Dict[str, int] = {}
        self.guard = 0

        os.chdir(tempfile.mkdtemp())
        os.chmod(".", 0o777)
        Path("step").write_text(STEP)
        Path("Makefile").write_text(MAKEFILE)
        self.pipes = {}
        for pipe in ("soon", "later"):
            os.mkfifo(pipe)
            self.pipes[pipe] = os.open(pipe, os.O_RDWR)
        if self.holder not in FLOCKS.values():
            self.start_daemon()

    def start_daemon(self) -> None:
        url = "local:"
        if LEASES.get(self.event_name) == "--renew":
            self.redis = world.Redis()
            url = self.redis.url
        state = os.path.join(tempfile.mkdtemp(), "state")
        self.daemon = world.Daemon(f"[mutex m]\nurl = {url}\nkey = m\n", f"socket_mode = 0666\nstate_file = {state}")
        os.chmod(self.daemon.directory, 0o755)
        os.environ["REDMUTEX_SOCKET"] = self.daemon.path

    def ask(self, request: str) -> str:
        with Connection(self.daemon.path) as peer:
            peer.say(request)
            return peer.hear()

    def is_locked(self) -> bool:
        if self.holder not in FLOCKS.values():
            return "holder=here" in self.ask("INFO m")
        with open("file", encoding="utf-8") as file:
            try:
                fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    def lives(self, name: str) -> bool:
        return status_line(self.pids[name], "State") not in ("", "Z", "X")

    # ---- the beginning ----

    def start(self) -> None:
        def become_job() -> None:
            os.setpgid(0, 0)
            os.tcsetpgrp(self.tty, os.getpid())
            for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGHUP, signal.SIGTSTP, signal.SIGTTOU):
                signal.signal(number, signal.SIG_DFL)

        argv = ["sh", "-c", self.holder.text, "-", "sh", "-c", f"echo $$ >command.pid; {self.work.text}"]
        if any(step.is_foreign for step in self.work.steps):
            argv = AS_ALICE + argv
        if self.event_name == "timeout(1) expires":
            argv = ["timeout", "600", *argv]
        if self.event_name in LEASES:
            os.environ["LEASE"] = f"-t {self.lease_s} {LEASES[self.event_name]}"
        with open("said", "a", encoding="utf-8") as said:
            self.job = subprocess.Popen(argv, stdin=self.tty, stdout=said, stderr=said, preexec_fn=become_job)
        for name in ("command", *(step.name for step in self.work.steps)):
            self.pids[name] = int(until(f"the start of {name}", lambda: self.read_pid(name)))
        # timeout(1) passes no signal on before it has returned from fork(2).
        for pid in (self.job.pid, self.pids["command"]):
            until("the rest of timeout(1)", lambda: status_line(pid, "State") != "R")
        if self.holder.kind == "guarded" and self.event_name != "the lease ends":
            self.await_guard()

    def check_start(self) -> None:
        has_ended = self.job.poll() is not None
        if self.event_name in LEASES and re.search(RUNS_OUT, Path("said").read_text()):
            raise TooSlow()
        assert not has_ended, "the job has ended"

    def read_pid(self, name: str) -> str:
        self.check_start()
        return Path(f"{name}.pid").read_text() if os.path.exists(f"{name}.pid") else ""

    def await_guard(self) -> None:
        def has_witness() -> bool:
            self.check_start()
            return any(
                status_line(pid, "Name") == "rmx-guard" and status_line(pid, "NSpgid") == str(self.job.pid)
                for pid in world.children_of(self.guard)
            )

        def wakeups() -> int:
            return int(status_line(self.guard, "voluntary_ctxt_switches"))

        self.guard = int(status_line(self.pids["command"], "PPid"))
        until("the witness", has_witness)
        if self.event.target and any(step.group == "own" and not step.detached for step in self.work.steps):
            time.sleep(0.6)  # after that, the guard's next look tells the worker from a detached process
            before = wakeups()
            until("a look of the guard", lambda: wakeups() > before)

    # ---- the event ----

    def finish(self, pipe: str, status: int = 0) -> None:
        if pipe in self.pipes:
            Path("status").write_text(f"{status}\n")
            os.rename("status", f"{pipe}.status")
            os.close(self.pipes.pop(pipe))

    def stop_and_continue(self) -> None:
        os.write(self.keyboard, b"\x1a")
        stopped = [self.job.pid] + [self.pids[step.name] for step in self.work.steps if step.group == "job"]
        until("the stop", lambda: all(status_line(pid, "State") == "T" for pid in stopped))
        assert self.is_locked(), "a stopped job has lost its lock"
        os.killpg(self.job.pid, signal.SIGCONT)

    def disturb_daemon(self) -> None:
        if self.event_name == "break":
            assert self.ask("BREAK m") == "OK"
        elif self.event_name == "the store dies":
            self.redis.kill()
        elif self.event_name == "the daemon hangs":
            self.daemon.signal(signal.SIGSTOP)
            until("the end of the lease", lambda: self.redis.ask("EXISTS", "m") == 0)
            self.await_ends()
            self.daemon.signal(signal.SIGCONT)
        elif self.event_name == "the daemon stops":
            assert self.daemon.stop() == 0
            self.daemon.start()
        elif self.event_name == "the daemon is upgraded":
            self.daemon.signal(signal.SIGUSR2)
            self.daemon.until_it_logs("upgrade: from")
            assert self.is_locked(), "the upgrade has lost the lock"

    def happen(self) -> None:
        if self.event.needs_daemon:
            self.disturb_daemon()
        elif self.event_name == "Ctrl-C":
            os.write(self.keyboard, b"\x03")
        elif self.event_name == "Ctrl-Z, fg":
            self.stop_and_continue()
        elif self.event_name == "timeout(1) expires":
            self.job.send_signal(signal.SIGALRM)
        elif self.event.target:
            pids = {"first": self.job.pid, "group": -self.job.pid, "guard": self.guard, **self.pids}
            os.kill(pids[self.event.target], signal.Signals["SIG" + self.event.kind])
        if self.event.kind == "finish":
            self.finish("soon", 3 if self.event_name == "it fails" else 0)

    # ---- the outcome ----

    def ended_steps(self) -> List[Step]:
        return [step for step in self.work.steps if step not in self.expected.living]

    def await_ends(self) -> None:
        for step in self.ended_steps():
            until(f"the end of {step.name}", lambda: not self.lives(step.name))
        if not self.expected.goes_on:
            until("the end of the command", lambda: not self.lives("command"))

    def check_status(self) -> None:
        status = self.job.wait(world.WAIT_S)
        if self.work.may_fail and self.event.kind in ("INT", "TERM") and status == self.work.failure:
            return
        assert (status if status >= 0 else 128 - status) == self.expected.status, f"the status is {status}"

    def messages(self) -> List[str]:
        said = re.findall(r"^redmutex: (.*)", Path("said").read_text(), re.MULTILINE)
        optional = ["no reply from redmutexd or its store.*"] if self.event_name in LEASES else []
        if any(step.detached for step in self.work.steps):
            optional.append(RELEASED)
        if any(not step.is_command for step in self.ended_steps()):  # on a busy machine, that may take a while
            optional += [pattern for pattern in (STAYS_LOCKED, MAY_NOT_END) if pattern not in self.expected.says]
        return [line for line in said if not any(re.fullmatch(pattern, line) for pattern in optional)]

    def check_lock(self) -> None:
        if self.expected.locked:
            assert self.is_locked(), "the lock is free"
            return
        until("the free lock", lambda: not self.is_locked())
        if self.holder.kind == "guarded" and self.event.kind == "KILL" and self.event.target != "command":
            # If its parent dies first, what nohup(1) has started is detached, and nobody waits for its end.
            work = [step for step in self.ended_steps() if not (step.detached and self.event.target == "group")]
            assert not any(self.lives(step.name) for step in work), "work outlives its lock"

    def play(self) -> None:
        expected = self.expected
        self.start()
        if not (self.is_locked() and self.lives("command")):
            assert self.event_name in LEASES, "the job does not run under its lock"
            raise TooSlow()
        self.happen()
        if not expected.waits:
            self.check_status()
        self.check_lock()
        self.await_ends()
        if any(step.catches for step in expected.living) and self.event.kind == "TERM" and expected.waits:
            # A shell puts off its trap if the signal comes just before it reads: let it read a line.
            until("the signal", lambda: os.write(self.pipes["soon"], b"\n") and os.path.exists("signals"))
        until("the messages", lambda: len(self.messages()) >= len(expected.says) - (self.event.target == "guard"))
        assert not expected.waits or self.job.poll() is None, "the job has ended"
        self.check_lock()

        self.finish("soon")
        self.finish("later")
        for step in expected.living:
            until(f"the end of {step.name}", lambda: not self.lives(step.name))
            assert os.path.exists(f"{step.name}.finished"), f"{step.name} was ended"
        self.check_status()
        until("the end of the command", lambda: not self.lives("command"))
        until("the free lock at the end", lambda: not self.is_locked())
        assert os.path.exists("next") == (self.work.has_next and expected.goes_on), "the next step"
        if os.path.exists("signals") and self.event_name != "timeout(1) expires":  # that sends two
            assert Path("signals").read_text() == "\n", "SIGTERM came twice"
        said = self.messages()
        assert len(said) == len(expected.says) and all(map(re.fullmatch, expected.says, said)), "the messages"


def play(names: Names, failures: TextIO) -> bool:
    os.setsid()
    os.umask(0o022)
    terminal = os.openpty()
    fcntl.ioctl(terminal[1], termios.TIOCSCTTY, 0)
    signal.signal(signal.SIGTTOU, signal.SIG_IGN)
    lease_s = 2
    while True:
        cell = Cell(names, terminal, lease_s)
        try:
            cell.play()
            break
        except TooSlow:
            lease_s *= 2
            cell.finish("soon")
            cell.finish("later")
        except Exception:
            print(
                f"FAILED: {' / '.join(names)}\n{cell.expected}\n{traceback.format_exc(-2)}"
                f"It said:\n{Path('said').read_text()}",
                file=failures,
                flush=True,
            )
            return False
    living = " ".join(step.name for step in cell.expected.living) or "nothing"
    print(
        f"{' / '.join(names)}: {living} lives, {'locked' if cell.expected.locked else 'free'}, "
        f"status {cell.expected.status}{' after that' if cell.expected.waits else ''}",
        flush=True,
    )
    return True


def play_all(cells: List[Names], failures: TextIO) -> int:
    """Return: how many have failed. As process 1, this process also reaps all orphans."""
    players = set()
    failed = 0
    while cells or players:
        if cells and len(players) < AT_ONCE:
            names = cells.pop()
            pid = os.fork()
            if pid == 0:
                try:
                    os._exit(0 if play(names, failures) else 1)
                finally:
                    print(f"FAILED: {' / '.join(names)}\n{traceback.format_exc()}", file=failures, flush=True)
                    os._exit(1)
            players.add(pid)
            continue
        pid, status = os.wait()
        failed += pid in players and status != 0
        players.discard(pid)
    return failed


def each_pair_once(cells: List[Names]) -> Iterator[Names]:
    """Chooses cells until each pair of event, work and holder is in one of them."""
    missing = {pair for names in cells for pair in itertools.combinations(names, 2)}
    while missing:
        best = max(cells, key=lambda names: len(missing.intersection(itertools.combinations(names, 2))))
        missing.difference_update(itertools.combinations(best, 2))
        yield best


def twin_of(names: Names) -> Optional[Names]:
    twin = HOLDERS[names[2]].twin
    return (names[0], names[1], twin) if twin and exists(EVENTS[names[0]], FLOCKS[twin]) else None


def check_differences(cells: List[Names]) -> None:
    """Each difference to flock(1) is wanted, and listed."""
    page = Path(world.SRCDIR, "doc/coming-from.md").read_text(encoding="utf-8")
    for names in filter(twin_of, cells):
        work = WORKS[names[1]]
        holder = HOLDERS[names[2]]
        if outcome(names[0], work, holder) != outcome(names[0], work, FLOCKS[holder.twin]):
            row = difference(EVENTS[names[0]], work, holder)
            assert row and f"\n| {row}" in page, f"{names} differs from flock(1), and no row says so: {row}"


def is_playable(names: Names) -> bool:
    if names[1] == "sudo" and os.environ["OWN_MACHINE_UID"] != "0":
        return False
    if LEASES.get(names[0]) == "--renew" and world.REDIS is None:
        return False
    return names[2] not in FLOCKS or shutil.which("flock") is not None


def setUpModule() -> None:
    os.environ.update(
        PATH=f"{own_machine.PROGRAMS}/client:/usr/bin:/bin",
        BECOME=f"setpriv --reuid={own_machine.MALLORY}",
        MAKEFLAGS="",
        LEASE="",
    )


class Situations(unittest.TestCase):
    cells = [cell for cell in itertools.product(EVENTS, WORKS, HOLDERS) if exists(EVENTS[cell[0]], HOLDERS[cell[2]])]

    def test_differences_to_flock_are_documented(self) -> None:
        check_differences(self.cells)

    def test_cells(self) -> None:
        words = os.environ.get("SITUATIONS", "").split()
        cells = list(self.cells if words else each_pair_once(self.cells))
        cells += filter(None, [twin_of(names) for names in cells])
        if words != ["all"]:
            cells = [names for names in cells if all(word in " / ".join(names) for word in words)]
        playable = sorted(filter(is_playable, cells), key=lambda names: names[1])
        self.assertTrue(playable, "no cell matches")
        if len(playable) < len(cells):
            with self.subTest("other cells"):
                self.skipTest(f"{len(cells) - len(playable)} cells need root, Redis or flock(1)")
        world.limit(300 + len(playable))
        with tempfile.TemporaryFile("w+") as failures:
            n_failed = play_all(playable, failures)
            failures.seek(0)
            self.assertEqual(n_failed, 0, failures.read())
