# SPDX-License-Identifier: MIT
"""What redmutex(1) says and does without a terminal while it waits: for a lock, for another nested call,
for what its command has left, or for a daemon that hangs.
The cases run side by side, since the messages take up to 40 seconds."""

import os
import re
import shlex
import signal
import socket
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from connection import Connection
from world import BUILD, REDIS, WAIT_S, Daemon, Redis, until

SECTIONS = "[defaults]\nurl = local:\nkey = {name}\n[mutex m]\n[mutex n]\n[mutex two]\nslots = 2\n"
HOLDER = r"held for \w+ by \S+ \(cat, pid \d+\)"
NOTHING_RAN = "redmutex: nothing ran\n"
SILENCE = r"redmutex: no reply from redmutexd or its store; waiting up to 10s\n"


class Job:
    """A line of shell. Standard input is a pipe if `fed`: then `cat` holds a lock until end()."""

    def __init__(self, daemon: Daemon, text: str, fed: bool = False) -> None:
        self.process = subprocess.Popen(
            ["sh", "-c", text],
            stdin=subprocess.PIPE if fed else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            cwd=daemon.directory,
            env={**os.environ, "REDMUTEX_SOCKET": daemon.path, "PATH": f"{BUILD}/client:{os.environ['PATH']}"},
        )

    def says(self, pattern: str) -> None:
        assert self.process.stdout is not None
        line = self.process.stdout.readline()
        assert re.fullmatch(pattern, line), f"{line!r} is not {pattern!r}"

    def end(self, status: int = 0, pattern: str = "") -> str:
        assert self.process.stdout is not None
        if self.process.stdin is not None:
            self.process.stdin.close()
        rest = self.process.stdout.read()
        assert self.process.wait(WAIT_S) == status, f"{self.process.args}: {self.process.returncode}: {rest}"
        assert re.fullmatch(pattern, rest), f"{rest!r} is not {pattern!r}"
        return rest


def hold(daemon: Daemon, names: str = "m") -> Job:
    job = Job(daemon, f"exec redmutex run --note cat {names} sh -c 'echo held; exec cat'", fed=True)
    job.says("held\n")
    return job


def await_waiters(daemon: Daemon, number: int, name: str = "m") -> None:
    info = f"redmutex info --json {name}"
    until("the waiters", lambda: f'"waiters":{number},' in Job(daemon, info).end(0, "(?s).*"))


def a_log_is_told_after_ten_seconds_and_every_half_minute(daemon: Daemon) -> None:
    holder = hold(daemon)
    quiet = Job(daemon, "redmutex run --quiet m true")
    await_waiters(daemon, 1)
    waiter = Job(daemon, "redmutex run m echo ran")
    waiter.says(rf"redmutex: waiting for m \(2 of 2, [12]\ds\): {HOLDER}\n")
    waiter.says(rf"redmutex: waiting for m \(2 of 2, ([45]\ds|1m\w*)\): {HOLDER}\n")
    holder.end()
    waiter.end(0, r"redmutex: waited \w+ for 'm'\nran\n")
    quiet.end()


def the_place_is_that_of_the_daemon(daemon: Daemon) -> None:
    holder = hold(daemon)
    replaced = Job(daemon, "redmutex run --newest m true")
    await_waiters(daemon, 1)
    second = Job(daemon, "redmutex run --quiet m true")
    await_waiters(daemon, 2)
    newest = Job(daemon, "exec redmutex run --newest --verbose m true")
    newest.says(rf"redmutex: waiting for m \(1 of 2, \w+\): {HOLDER}\n")
    replaced.end(1, r"(?s).*superseded by a newer command waiting for 'm'\n")
    newest.process.terminate()
    newest.end(-signal.SIGTERM, "redmutex: stopped waiting for 'm': Terminated\n" + NOTHING_RAN)
    holder.end()
    second.end()


def a_holder_of_a_slot_is_named(daemon: Daemon) -> None:
    holders = [hold(daemon, "two"), hold(daemon, "two")]
    waiter = Job(daemon, "redmutex run --verbose two true")
    waiter.says(rf"redmutex: waiting for two \(1 of 1, \w+\): 2 slots, one {HOLDER}\n")
    for holder in holders:
        holder.end()
    waiter.end(0, "(?s).*executing true\n")


def a_refusal_says_that_nothing_ran(daemon: Daemon) -> None:
    holder = hold(daemon)
    Job(daemon, "redmutex run -w 0.1 m true").end(
        1, r"redmutex: 'm' has been held by \S+ \(cat, pid \d+\) for \w+\n" + NOTHING_RAN
    )
    Job(daemon, "redmutex -s none run m true").end(69, r"redmutex: redmutexd is not running .*\nhint: .*\n")
    for options, status in ("-n", 1), ("-w 0.1 -E 0", 0), ("-w 0.1 --quiet", 1):
        Job(daemon, f"redmutex run {options} m true").end(status)
    holder.end()
    Job(daemon, "redmutex run m false").end(1)


def nested_calls_exclude_each_other(daemon: Daemon) -> None:
    step = "redmutex run --quiet --nested m sh -c 'mkdir busy && sleep 0.1 && rmdir busy'"
    Job(daemon, f'redmutex run m sh -c "{step} & {step} & {step}; wait"').end()
    second = "redmutex run --nested --verbose -w 2 m true; echo status"
    outer = Job(
        daemon,
        f"""redmutex run m sh -c 'mkfifo begun
        (read line <begun; {second} $?) & redmutex run --nested m sh -c "echo >begun; exec cat"'""",
        fed=True,
    )
    outer.says(r"redmutex: waiting for m \(\w+\): another nested command is running\n")
    outer.says(r"redmutex: 'm' has been held .*\n")
    outer.says(NOTHING_RAN)
    outer.says("status 1\n")
    outer.end()


def a_nested_call_knows_the_slot(daemon: Daemon) -> None:
    Job(daemon, "redmutex run two redmutex run --nested two printenv REDMUTEX_SLOT").end(0, "[12]\n")


def a_program_that_holds_the_lock_may_release_it_for_its_child(daemon: Daemon) -> None:
    with Connection(daemon.path) as holder:
        holder.ok("ACQUIRE m")
        child = Job(daemon, "redmutex run --verbose m true")
        child.says(r"redmutex: waiting for m \(1 of 1, \w+\): held .*\n")
    child.end(0, "(?s).*executing true\n")


def its_own_new_lock_is_no_outer_one(daemon: Daemon) -> None:
    """The test plays a daemon that answers INFO with the grant before it answers ACQUIRE."""
    with socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{daemon.directory}/played")
        listener.listen()
        job = Job(daemon, "exec redmutex -s played run --verbose m true")
        with listener.accept()[0] as peer, peer.makefile("r") as requests:

            def refuse_until(verb: str) -> str:
                """Refuses other requests, and returns the tag of the next `verb`."""
                while (words := requests.readline().split())[1] != verb:
                    peer.sendall(f"{words[0]} ERR syntax unknown verb\n".encode())
                return words[0]

            peer.sendall(f"{refuse_until('HELLO')} OK redmutexd protocol=1\n".encode())
            acquire = refuse_until("ACQUIRE")
            info = refuse_until("INFO")
            holder = f"holder=here pid={job.process.pid} comm=redmutex owner=connection"
            peer.sendall(f"{info} OK locked=true {holder}\n".encode())
            job.says("redmutex: waiting for m .*\n")
            peer.sendall(f"{acquire} OK {'A' * 43}= ttl=600000\n".encode())
            peer.sendall(f"{refuse_until('RELEASE')} OK\n".encode())
            job.end(0, "(?s).*executing true\n")


def a_loss_that_is_ignored_is_told(daemon: Daemon) -> None:
    job = Job(daemon, "redmutex run --on-lost=ignore m sh -c 'redmutex break m; cat; exit 3'", fed=True)
    job.says(r"redmutex: lock 'm' was lost \(broken\); the command continues without it\n")
    job.end(3)


def an_expiry_that_is_ignored_is_told_once(daemon: Daemon) -> None:
    """The daemon, the library and the guard race to notice it, so there are several rounds."""
    expiry = r"redmutex: lock 'm' was lost \(expired\); .* without it\n"
    for _ in range(10):
        Job(daemon, "redmutex run --on-lost=ignore -t 0.3 m sh -c 'sleep 0.5; exit 3'").end(3, expiry)
    Job(daemon, "redmutex run --on-lost=ignore -t 1h m sh -c 'exit 3'").end(3)


def a_loss_before_the_start_stops_no_command(daemon: Daemon) -> None:
    for mode, consequence, status in (("kill", "not starting the command", 76), ("ignore", "continuing without it", 3)):
        holder = hold(daemon, "n")
        job = Job(daemon, f"redmutex run --quiet --on-lost={mode} m,n sh -c 'exit 3'")
        await_waiters(daemon, 1, "n")
        Job(daemon, "redmutex break m").end()
        job.says(rf"redmutex: lock 'm' was lost \(broken\); {consequence}\n")
        holder.end()
        job.end(status)


def work_in_the_background_can_ignore_a_loss(daemon: Daemon) -> None:
    script = "exec 9<&0; echo $PPID >guard; cat <&9 &"
    job = Job(daemon, f"redmutex run --on-lost=ignore m sh -c '{script}' && echo ended", fed=True)
    job.says("redmutex: 'm' stays locked until .*\n")
    job.says("ended\n")
    guard = Path("/proc", Path(daemon.directory, "guard").read_text().strip(), "exe")
    Job(daemon, "redmutex break m").end()
    until("the end of the guard", lambda: not guard.exists())
    assert job.process.stdin is not None
    job.process.stdin.write("goes on\n")
    job.end(0, "goes on\n")


def a_detached_process_that_is_left_behind_is_reported(daemon: Daemon) -> None:
    starter = """sh -c 'exec 9<&0; mkfifo up; setsid sh -c "echo >up; read line" <&9 & read line <up; rm up'"""
    job = Job(
        daemon,
        f"redmutex run m {starter}; redmutex run -o m {starter}; redmutex run --quiet m {starter}; "
        "redmutex exists m; echo status $?",
        fed=True,
    )
    job.says(r"redmutex: released 'm', but sh \(pid \d+\) is still running; use --children .*\n")
    job.says("status 1\n")
    job.end()


def an_interrupt_ends_the_sessions_that_children_waits_for(daemon: Daemon) -> None:
    starter = "setsid sh -c 'while kill -0 $0 2>/dev/null; do sleep 0.01; done; echo alone; exec sleep 600' $$ &"
    job = Job(daemon, f"exec env --default-signal=INT redmutex run --children m sh -c {shlex.quote(starter)}")
    job.says("alone\n")
    job.process.send_signal(signal.SIGINT)
    job.end()


def a_pause_of_the_daemon_is_waited_for(daemon: Daemon) -> None:
    Job(daemon, "redmutex acquire --detach m >lock").end()
    daemon.signal(signal.SIGSTOP)
    jobs = [Job(daemon, f"redmutex {words}") for words in ("release m - <lock", "run -n n true", "ping")]
    for job in jobs:
        job.says(SILENCE)
    daemon.signal(signal.SIGCONT)
    for job in jobs:
        job.end(0, "(redmutexd replied.*\n)?")
    Job(daemon, "redmutex exists m").end(1)


def a_daemon_that_hangs_is_given_up_and_releases_later(daemon: Daemon) -> None:
    Job(daemon, "redmutex acquire --detach m >lock").end()
    holder = hold(daemon, "n,two")
    daemon.signal(signal.SIGSTOP)
    begin = time.monotonic()
    jobs = [
        (Job(daemon, "redmutex release m - <lock"), 69, ".*will take effect once the daemon responds\nhint: .*\n"),
        (Job(daemon, "redmutex run -n m true"), 69, ".*\nhint: .*\n"),
        (Job(daemon, "redmutex acquire -w 0.1 --detach m"), 69, ".*\nhint: see 'systemctl status redmutexd'\n"),
        (Job(daemon, "redmutex check m"), 3, "UNKNOWN: m: .*\n"),
        (Job(daemon, "redmutex info m"), 69, ".*\nhint: .*\n"),
    ]
    patient = Job(daemon, "redmutex ping -w 1h")  # as under systemd, before the service has started
    patient.says(r"redmutex: no reply from redmutexd or its store; waiting up to 3\d\d\ds\n")
    holder.end(0, SILENCE)
    for job, status, pattern in jobs:
        job.end(status, SILENCE + pattern)
    assert 10 <= time.monotonic() - begin < 29  # the library alone would wait for 30 s
    daemon.signal(signal.SIGCONT)
    patient.end(0, "redmutexd replied.*\n")
    Job(daemon, f"redmutex run --quiet -w {WAIT_S} m,n true").end()


def a_waiting_ping_outlasts_the_replacement_of_a_daemon_that_hangs(daemon: Daemon) -> None:
    daemon.signal(signal.SIGSTOP)
    patient = Job(daemon, "redmutex ping -w 1h")
    patient.says(r"redmutex: no reply .*\n")
    daemon.kill()
    daemon.start()
    patient.end(0, r"(redmutex: no reply .*\n)?redmutexd replied.*\n")


def a_wait_for_a_daemon_that_hangs_is_told_and_can_be_ended(daemon: Daemon) -> None:
    daemon.signal(signal.SIGSTOP)
    waiter = Job(daemon, "exec redmutex run m true")
    waiter.says(r"redmutex: waiting for m \(\w+\): no reply from redmutexd or its store\n")
    waiter.process.terminate()
    waiter.end(-signal.SIGTERM, "redmutex: stopped waiting .*\n")


CASES = (
    a_log_is_told_after_ten_seconds_and_every_half_minute,
    the_place_is_that_of_the_daemon,
    a_holder_of_a_slot_is_named,
    a_refusal_says_that_nothing_ran,
    nested_calls_exclude_each_other,
    a_nested_call_knows_the_slot,
    a_program_that_holds_the_lock_may_release_it_for_its_child,
    its_own_new_lock_is_no_outer_one,
    a_loss_that_is_ignored_is_told,
    an_expiry_that_is_ignored_is_told_once,
    a_loss_before_the_start_stops_no_command,
    work_in_the_background_can_ignore_a_loss,
    a_detached_process_that_is_left_behind_is_reported,
    an_interrupt_ends_the_sessions_that_children_waits_for,
    a_pause_of_the_daemon_is_waited_for,
    a_daemon_that_hangs_is_given_up_and_releases_later,
    a_waiting_ping_outlasts_the_replacement_of_a_daemon_that_hangs,
    a_wait_for_a_daemon_that_hangs_is_told_and_can_be_ended,
)


class Waiting(unittest.TestCase):
    def test_all_cases(self) -> None:
        daemons = [Daemon(SECTIONS) for _ in CASES]
        with ThreadPoolExecutor(len(CASES)) as pool:
            for case, played in [(case, pool.submit(case, daemon)) for case, daemon in zip(CASES, daemons)]:
                with self.subTest(case.__name__):
                    played.result()


@unittest.skipUnless(REDIS, "redis-server is not installed")
class MissingCommand(unittest.TestCase):
    def test_slow_store_alone_causes_no_warning_about_a_busy_lock(self) -> None:
        with Redis() as redis, Daemon(f"[mutex a]\nurl = {redis.url}\nkey = a\n") as daemon:
            run = [f"{BUILD}/client/redmutex", "-s", daemon.path, "run", "a", "--"]
            subprocess.run([*run, "true"], check=True)
            redis.ask("CLIENT", "PAUSE", 300)
            self.assertNotIn(b"waiting anyway", subprocess.run([*run, "missing"], capture_output=True).stderr)
            redis.ask("SET", "a", "other")
            with subprocess.Popen([*run, "missing"], stderr=subprocess.PIPE) as waiter:
                line = waiter.stderr.readline()
                waiter.terminate()
            self.assertIn(b"waiting anyway", line)
