# SPDX-License-Identifier: MIT
"""A program that is busy, or whose callbacks do real work, keeps its lock or hears of the loss by its next check.

Each library has an impolite holder: `impolite STYLE NAME PACE HABIT GATE`. It takes the renewed lock NAME in a block,
prints "working", and answers each line with one line:

    check     held or lost; in Node.js, after one whole turn of the event loop
    queue     ok; a second request now waits for the lock "taken"
    side      ok; it has also taken NAME-side, which has the same callbacks, and a lease of 15 s that is not renewed
    extend    ok; it has asked to extend NAME-side to 600 s
    ping      ok, after a reply from the daemon
    end       the result of the block: ok, lost, or `error NAME`; it then exits

At the PACE "busy", the wait for a line is a step of the work, which blocks the event loop. At "idle", the loop runs.

HABIT is what the callbacks for a loss and for an expiry do. They also log lines such as "lost begins" and "lost ends".

    none      there are no callbacks
    log       nothing else
    block     wait for the end of the pipe GATE
    call      extend an expiring lock to 600 s; release a lost one, and ping
    close     close the connection
    fail      raise an error; in C, make a call that fails

The daemons and the holders are on the test clock.
"""

from __future__ import annotations

import contextlib
import glob
import os
import re
import shutil
import signal
from typing import Iterator

from url_case import PYTHON, TOOLS, URL, Holder, Peer, for_clients, key_of, not_with, own_machine, world

from bad_days import RESTART, BadDayCase
from connection import Connection
from daemon_clock import CLIENT_VARIABLES, DaemonClock

# It reads the test clock by itself. Its bytecode goes to TOOLS, and saves much time.
IN_PYTHON = ["env", "-u", "LD_PRELOAD", "-u", "PYTHONDONTWRITEBYTECODE", PYTHON, f"{TOOLS}/impolite.py"]
IMPOLITE = {
    "c": [f"{TOOLS}/impolite", "block"],
    "c_loop": [f"{TOOLS}/impolite", "loop"],
    "c_thread": [f"{TOOLS}/impolite", "thread"],
    "python": [*IN_PYTHON, "sync"],
    "aio": [*IN_PYTHON, "aio"],
    "node": ["node", f"{TOOLS}/impolite.js", "loop"],
}
LEASE_S = 100
STEP_S = 55  # over half a lease, but less than the daemon's timeouts
SIDE_TTL_S = 15
NOTICE_S = 3  # what is left of a lease when the test awaits the callback for its expiry
RECONNECT_S = 2  # skips the daemon's pause between two attempts to reach Redis
RETRY_S = 0.2  # skips the pause of Node.js before it repeats a request
LEASE = f"{URL}?host_timeout_seconds={LEASE_S}"

can_restart = not_with("url", because="its locks end with the daemon")
can_stop = not_with("url", "user", because="they keep their locks after SIGTERM")
service_only = not_with("url", "user", "sidecar", because="only the client's behaviour is in question")
others_with_test_all = (lambda rows: rows) if world.TEST_ALL else service_only


def setUpModule() -> None:
    for path in (f"{world.BUILD}/tests/table/impolite", *glob.glob(f"{world.SRCDIR}/tests/table/impolite.*")):
        os.chmod(shutil.copy(path, TOOLS), 0o755)


class ImpoliteCase(BadDayCase):
    def setUp(self) -> None:
        super().setUp()
        self.clock = DaemonClock(self)
        self.start_daemon(LEASE)
        self.socket_path = self.find_socket()
        self.redis.ask("SET", key_of("taken"), "other", "EX", 3600)
        self.programs: dict[str, Holder] = {}  # by the name of the lock
        self.idle: list[Holder] = []
        self.gate, opener = os.pipe()
        self.addCleanup(os.close, self.gate)
        self.open_gate = open(opener, "wb").close
        self.addCleanup(self.open_gate)

    def launch(self, name: str, pace: str, habit: str) -> Holder:
        variables = self.client_environment(LEASE, MALLOC_PERTURB_="165", **CLIENT_VARIABLES)  # spoils freed memory
        argv = [*IMPOLITE[self.client], name, pace, habit, str(self.gate)]
        holder = Holder(argv, variables, pass_fds=[self.gate], start_new_session=True)
        self.holders.append(holder)
        self.programs[name] = holder
        if pace == "idle":
            self.idle.append(holder)
        return holder

    def await_work(self, holder: Holder, queues: bool = True) -> None:
        holder.expect("working")
        if queues:
            n_waiters = self.info("taken", "waiters")
            self.assertEqual(holder.ask("queue"), "ok")
            world.until("the second request", lambda: self.info("taken", "waiters") > n_waiters)

    def impolite(self, name: str, pace: str, habit: str, queues: bool = True) -> Holder:
        holder = self.launch(name, pace, habit)
        self.await_work(holder, queues)
        return holder

    def find_socket(self) -> str:
        if self.daemon_kind == "url":
            peer = Peer(LEASE)
            self.addCleanup(peer.close)
            return str(peer.socket.getpeername())
        if self.daemon_kind == "user":
            return glob.glob("/tmp/redmutexd-*/redmutexd.sock")[0]
        return str(self.service.path)

    def ask(self, request: str) -> str:
        """Each request has a new connection, so that the daemon may restart."""
        with Connection(self.socket_path, skips_events=True) as connection:
            return connection.ask(request)

    def info(self, name: str, key: str) -> int:
        found = re.search(rf" {key}=(\d+)", self.ask(f"INFO {name}"))
        return int(found[1]) if found else 0

    def lease_left_s(self, name: str) -> float:
        """By the daemon's clock."""
        return self.info(name, "ttl") / 1000

    def pass_time(self, seconds: float) -> None:
        self.clock.advance(seconds)
        self.ask("PING")  # wakes the daemon

    def pass_step(self) -> None:
        self.pass_time(STEP_S)
        for name in self.programs:
            world.until(f"the renewal of {name}", lambda: not 0 < self.lease_left_s(name) <= LEASE_S - STEP_S)

    @contextlib.contextmanager
    def stopped_clock(self) -> Iterator[None]:
        self.clock.stop()
        yield
        self.clock.times.offset_ns += self.clock.now_ns() - self.clock.running_ns()
        self.clock.times.stopped_ns = 0

    def await_log(self, holder: Holder, line: str) -> None:
        world.until(repr(line), lambda: line in holder.errors() or holder.process.poll() is not None)
        self.assertIn(line, holder.errors())

    def take_side_locks(self, *holders: Holder) -> None:
        for holder in holders:
            self.assertEqual(holder.ask("side"), "ok")

    def begin_expiry_callbacks(self, *holders: Holder) -> None:
        self.pass_time(SIDE_TTL_S - NOTICE_S)
        for holder in holders:
            self.await_log(holder, "expiring begins")

    def stop_daemon(self) -> None:
        """Afterwards, start the next one for the rivals."""
        (daemon,) = own_machine.daemons()
        os.kill(daemon, signal.SIGTERM)
        self.service.wait()
        self.service.start()

    def rival_gets(self, name: str) -> bool:
        reply = self.ask(f"ACQUIRE {name} wait=0")
        self.assertRegex(reply, "^(OK|ERR already_locked)")
        return reply.startswith("OK")

    def await_reconnect(self) -> None:
        self.pass_time(RECONNECT_S)
        world.until("the reconnect", lambda: self.ask("ACQUIRE other wait=0").startswith("OK"))

    def assert_checks(self, expected: str) -> None:
        """A blocked callback returns only after the check has begun."""
        for holder in self.programs.values():
            self.await_sleep(holder)
            holder.send("check")
        for holder in self.programs.values():
            self.await_sleep(holder)
        self.open_gate()
        self.assert_replies(expected)

    @staticmethod
    def await_sleep(holder: Holder) -> None:
        """A thread that reads in the background needs the processor to pass on what it has read."""
        tasks = f"/proc/{holder.process.pid}/task"
        world.until("the holder's sleep", lambda: all(world.state_of(int(each)) != "R" for each in os.listdir(tasks)))

    def assert_replies(self, expected: str) -> None:
        replies = {name: holder.reply() for name, holder in self.programs.items()}
        errors = "".join(f"\n{name}: {self.programs[name].errors()}" for name in replies if replies[name] != expected)
        self.assertEqual(replies, dict.fromkeys(replies, expected), errors)

    def assert_blocks_end(self, expected: str) -> None:
        for holder in self.programs.values():
            holder.send("end")
        self.assert_replies(expected)
        for holder in self.programs.values():
            holder.exit()

    def assert_rivals_get(self, expected: bool) -> None:
        self.assertEqual(
            {name: self.rival_gets(name) for name in self.programs}, dict.fromkeys(self.programs, expected)
        )

    def let_loops_run(self) -> None:
        """In real time, an idle holder would talk to its daemon during a step. A jump of the clock leaves no time."""
        for holder in self.idle:
            for _ in range(2):  # a question about the lease may be sent just after the first ping
                self.assertEqual(holder.ask("ping"), "ok")

    def assert_kept(self, n_steps: int = 3) -> None:
        for _ in range(n_steps):
            self.pass_step()
            self.assert_rivals_get(False)
            self.assert_checks("held")
            self.let_loops_run()
        self.assert_blocks_end("ok")
        self.assert_rivals_get(True)

    def assert_lost(self) -> None:
        self.assert_rivals_get(True)
        self.assert_checks("lost")
        self.assert_blocks_end("lost")


@others_with_test_all
class Faults(ImpoliteCase):
    """The rows for each kind of holder, which a subclass starts. Without TEST_ALL=1, they run only with the service."""

    def test_lock_is_kept_without_a_fault(self) -> None:
        self.assert_kept(12)

    def test_break_is_noticed(self) -> None:
        self.pass_step()
        for name in self.programs:
            self.assertRegex(self.ask(f"BREAK {name}"), "^OK")
        self.assert_lost()

    def test_lock_outlasts_a_brief_outage(self) -> None:
        with self.outage():
            self.pass_time(STEP_S)
        self.await_reconnect()
        for name in self.programs:
            world.until("the renewal", lambda: self.lease_left_s(name) > STEP_S)
        self.assert_checks("held")
        self.let_loops_run()
        self.assert_kept(1)

    def test_lasting_outage_is_noticed(self) -> None:
        with self.outage():
            self.pass_time(STEP_S)
            self.pass_time(STEP_S)
            self.redis.ask("DEL", *map(key_of, self.programs))  # Redis is not on the test clock
        self.await_reconnect()
        self.assert_lost()

    @can_restart
    def test_lock_outlasts_a_restart(self) -> None:
        self.replace_daemon(RESTART)
        self.assert_kept_by_next_daemon()

    @can_stop
    def test_stop_ends_only_a_job(self) -> None:
        self.stop_daemon()
        if self.client == "command":
            self.assert_lost()
        else:
            self.assert_kept_by_next_daemon()

    def assert_kept_by_next_daemon(self) -> None:
        if self.client == "python":  # it resumes its lock in a background thread, which runs during a step
            self.idle = list(self.programs.values())
        self.assert_kept()


@for_clients(list(IMPOLITE))
class Busy(Faults):
    def setUp(self) -> None:
        super().setUp()
        alone = self.launch("alone", "busy", "none")
        self.impolite("queued", "busy", "none")
        self.await_work(alone, queues=False)

    def assert_kept_by_next_daemon(self) -> None:
        if (self.client, self.daemon_kind) != ("node", "sidecar"):
            super().assert_kept_by_next_daemon()
            return
        # It has no proof of life, and cannot resume while its event loop is blocked. So it gets one more lease.
        self.pass_time(STEP_S)
        self.assert_rivals_get(False)
        self.pass_time(STEP_S)
        for name, holder in self.programs.items():
            world.until("the end of the lease", lambda: not self.is_held(name))
            world.until("the answer to RESUME", lambda: holder.ask("check") == "lost")  # it takes several turns
        self.assert_lost()


@for_clients(list(IMPOLITE))
class Callbacks(Faults):
    """The side locks are expiring when the fault comes, so one callback is blocked throughout."""

    def setUp(self) -> None:
        super().setUp()
        holders = [self.launch(habit, "idle", habit) for habit in ("block", "call", "fail")]
        if self.client != "c_thread":  # a connection must not be closed while another thread uses it
            self.launch("close", "idle", "close")
        for holder in self.programs.values():
            self.await_work(holder)
        with self.stopped_clock():
            self.take_side_locks(*holders)
            self.begin_expiry_callbacks(*holders)
        self.await_log(self.programs["call"], "expiring ends")

    def let_loops_run(self) -> None:
        super().let_loops_run()
        if (self.client, self.daemon_kind) == ("node", "sidecar"):
            # It has no proof of life, so it must have repeated its RESUME before the next step.
            self.pass_time(RETRY_S)
            super().let_loops_run()


@for_clients(["command"])
class Job(Faults):
    """The job ignores SIGTERM and makes no checks, so only the exit status reports a loss."""

    def setUp(self) -> None:
        super().setUp()
        self.programs["a"] = self.holder(LEASE, **CLIENT_VARIABLES)
        self.programs["a"].lock("a")

    def assert_checks(self, expected: str) -> None:
        pass

    def pass_step(self) -> None:
        """The clock must not jump while the job waits for an answer about its lease, since it waits only briefly."""
        family = world.family_of(self.programs["a"].process.pid)
        for _ in range(2):
            world.until("the job's sleep", lambda: all(world.state_of(pid) != "R" for pid in family))
            self.ask("PING")
        super().pass_step()

    def assert_kept_by_next_daemon(self) -> None:
        """The steps take no real time, so its lease could end during the job's pause between two attempts."""
        job_and_ours = "redmutexd_clients 2\n"
        world.until("the job's reconnect", lambda: job_and_ours in self.command("stats").stdout)
        self.assert_kept()


@for_clients(list(IMPOLITE))
@service_only
class Program(ImpoliteCase):
    def test_block_that_ends_after_a_stop_succeeds(self) -> None:
        self.impolite("a", "busy", "log", queues=False)
        self.stop_daemon()
        self.assert_rivals_get(False)
        self.assert_blocks_end("ok")
        self.assert_rivals_get(True)

    def test_expiry_callback_extends_its_lock(self) -> None:
        holder = self.impolite("a", "idle", "call")
        with self.stopped_clock():
            self.take_side_locks(holder)
            self.begin_expiry_callbacks(holder)
            self.await_log(holder, "expiring ends")
        self.pass_step()
        self.assertFalse(self.rival_gets("a-side"))
        self.assertNotIn("lost begins", holder.errors())

    def test_expiry_callback_may_extend_in_an_outage(self) -> None:
        holder = self.impolite("a", "idle", "call")
        with contextlib.ExitStack() as outage:
            with self.stopped_clock():
                self.take_side_locks(holder)
                outage.enter_context(self.outage())
                self.begin_expiry_callbacks(holder)
            self.await_log(holder, "expiring ends")
            self.pass_time(NOTICE_S)
            self.await_log(holder, "lost ends")
        self.assert_checks("held")
        self.assert_blocks_end("ok")

    def test_extension_is_sent_before_the_next_step(self) -> None:
        holder = self.impolite("a", "busy", "none")
        with self.stopped_clock():
            self.take_side_locks(holder)
            self.assertEqual(holder.ask("extend"), "ok")
            world.until("the extension", lambda: self.lease_left_s("a-side") > SIDE_TTL_S)
        self.assert_kept(1)


@for_clients([client for client in IMPOLITE if client != "c_thread"])
@service_only
class Close(ImpoliteCase):
    def test_loss_callback_may_close_inside_a_block(self) -> None:
        holder = self.impolite("a", "idle", "close")
        self.command("break", "a")
        self.await_log(holder, "lost ends")
        self.assert_lost()

    def test_expiry_callback_may_close_inside_a_block(self) -> None:
        holder = self.impolite("a", "idle", "close")
        with self.stopped_clock():
            self.take_side_locks(holder)
            self.begin_expiry_callbacks(holder)
        self.await_log(holder, "expiring ends")
        world.until("the release", lambda: self.rival_gets("a"))
        self.assert_checks("lost")
        self.assert_blocks_end("ok" if self.client in ("python", "aio") else "lost")  # to Python, it is a release


del Faults  # only its subclasses have holders
