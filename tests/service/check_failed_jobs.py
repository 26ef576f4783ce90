# SPDX-License-Identifier: MIT
"""What becomes of the processes that a failed `--once-per` job leaves, while another host waits to repeat the job."""

from __future__ import annotations

import os
import shutil
import signal
import tempfile
from pathlib import Path
from typing import Any, Sequence

from once_per_case import OncePerCase
from url_case import URL, own_machine, world

# These work until the test opens the gate. `checkpoint` does so only after SIGTERM, and `stubborn` ignores that signal.
BEGIN = "#!/bin/sh\nexec 8<gate 9>>work\nflock -s 9\n"
FILES = {
    "step": BEGIN + "echo $$ >$1.pid; read -r _ <&8; : >$1.finished",
    "stubborn": BEGIN + "trap 'echo >>$1.signals' TERM; echo $$ >$1.pid; while :; do read -r _ <&8; done",
    "checkpoint": BEGIN
    + "trap 'echo >>$1.signals' TERM; echo $$ >$1.pid; until [ -e is-open ]; do read -r _ <&8; done; : >$1.finished",
    "server": "#!/bin/sh\necho $$ >$1.pid; exec sleep infinity",
    "reset": '#!/bin/sh\nexec env --default-signal "$@"',  # as Node.js does with its signals
    "master": """#!/usr/bin/env python3
import ctypes, os, subprocess, sys
# Like the master of ssh(1), this keeps pipes to a child that stays in the job's session.
stdout = subprocess.PIPE if sys.argv[1] == "proxy" else None
child = subprocess.Popen(sys.argv[2:], stdin=subprocess.PIPE, stdout=stdout)
ctypes.CDLL(None).daemon(1, 1)
os.read(os.pipe()[0], 1)
""",
    "Makefile": "all: a b\na b:\n\t@./step $@; true\n",
}
NEXT = ("sh", "-c", "if flock -n work true; then echo alone; else echo overlap; fi")
FAIL = "read -r _; exit 3"  # when the test sends a line
WAITS = "'a' has failed; waiting up to "


class FailedJobCase(OncePerCase):
    def setUp(self) -> None:
        super().setUp()
        directory = tempfile.mkdtemp()
        self.addCleanup(own_machine.remove, directory)
        self.addCleanup(os.chdir, "/")
        os.chdir(directory)
        for name, text in {**FILES, "work": ""}.items():
            Path(name).write_text(text)
        os.mkfifo("gate")
        for name in (".", *os.listdir()):
            os.chmod(name, 0o777)
        self.gate = os.open("gate", os.O_RDWR)
        self.addCleanup(os.close, self.gate)

    def start(self, script: str, *steps: str, options: Sequence[str] = (), daemon: Any = None, **more: Any) -> None:
        """Start the job, wait for its steps, and let the next host ask for the lock."""
        work = ["env", "-u", "LD_PRELOAD", "sh", "-c", script]
        self.first = self.job(daemon or self.host(), *options, work=work, **more)
        for step in steps:
            self.pid_of(step)
        self.next = self.job(self.host(), work=NEXT)
        self.await_waiting_hosts(1)

    @staticmethod
    def pid_of(step: str) -> int:
        path = Path(f"{step}.pid")
        return int(world.until(f"the step {step}", lambda: path.exists() and path.read_text()))

    def lives(self, step: str) -> bool:
        return not own_machine.has_exited(self.pid_of(step))

    def find(self, name: str) -> int:
        family = world.family_of(self.first.process.pid)
        return next(pid for pid in family if Path(f"/proc/{pid}/comm").read_text() == f"{name}\n")

    def time_out(self) -> None:
        timeout = self.find("timeout")
        world.until("the timer of timeout(1)", lambda: world.state_of(timeout) == "S")
        os.kill(timeout, signal.SIGALRM)  # as its timer would

    def open_gate(self) -> None:
        Path("is-open").touch()
        os.write(self.gate, b"\n" * 10)

    def pass_time(self, seconds: float) -> None:
        """Return once the guard has acted. It reads each SIGCHLD before it checks the time, hence the second one."""
        guard = self.find("rmx-guard")
        self.advance(seconds)
        for _ in range(2):
            os.kill(guard, signal.SIGCHLD)
            world.until("the guard", lambda: f"ShdPnd:\t{0:016}" in Path(f"/proc/{guard}/status").read_text())

    def assert_waits(self, time: str = "1m") -> None:
        world.until("the notice", lambda: WAITS in self.first.errors() or self.first.process.poll() is not None)
        self.assertIn(f"{WAITS}{time} for ", self.first.errors())
        self.assertFalse(self.next.has_output())

    def assert_next_runs_alone(self, status: int) -> None:
        self.assertEqual(self.next.reply(), "alone")
        self.assert_exits(self.first, status)

    def assert_finishes(self, step: str, status: int) -> None:
        """The step may take most of the minute."""
        self.assert_waits()
        self.pass_time(30)
        self.assertNotIn("stopping", self.first.errors())
        self.open_gate()
        self.assert_next_runs_alone(status)
        self.assertTrue(os.path.exists(f"{step}.finished"))

    def assert_is_stopped(self, status: int) -> None:
        self.assert_waits()
        self.advance(60)
        self.assert_next_runs_alone(status)
        self.assertRegex(self.first.errors(), r"stopping \S+ \(pid \d+\).*, so that 'a' can run again\nhint: ")

    def assert_is_stopped_early(self, status: int) -> None:
        self.assert_waits("1s")
        self.assert_next_runs_alone(status)

    def assert_spared(self, step: str, status: int) -> None:
        self.assert_exits(self.first, status)
        self.assertEqual(self.first.errors(), "")
        self.assertTrue(self.lives(step))

    @staticmethod
    def count_signals(step: str) -> int:
        return Path(f"{step}.signals").read_text().count("\n")


class Steps(FailedJobCase):
    def test_kill_reaches_the_step_of_the_guides_line(self) -> None:
        self.start("cd . && timeout -v -k 1m 4h ./checkpoint a > db.sql", "a")
        self.first.process.terminate()
        world.until("the signal", Path("a.signals").exists)
        self.assert_finishes("a", -signal.SIGTERM)

    def test_kill_ends_a_pipeline(self) -> None:
        self.start("./step a | ./step b", "a", "b")
        self.first.process.terminate()
        self.assert_next_runs_alone(-signal.SIGTERM)

    def test_make_leaves_the_steps_of_its_shells(self) -> None:
        self.start("exec env -u MAKEFLAGS make -s -j2", "a", "b")
        self.advance(1)
        self.first.process.terminate()
        self.assertEqual(self.next.reply(), "alone")

    def test_set_e_leaves_a_background_step(self) -> None:
        self.start("set -e; ./step a & read -r _; false; wait", "a")
        self.first.send("")
        self.assert_finishes("a", 1)

    def test_a_background_step_keeps_the_lock_of_a_url(self) -> None:
        self.start(f"./step a & {FAIL}", "a", daemon=URL, options=["--ttl", "1h"])
        self.first.send("")
        self.assert_finishes("a", 3)

    def test_status_0_after_an_interrupt_is_a_failure(self) -> None:
        self.start("trap 'exit 0' TERM; ./checkpoint a & wait", "a")
        self.first.process.terminate()
        self.assert_finishes("a", 128 + signal.SIGTERM)

    def test_a_checkpoint_gets_the_groups_signal_once(self) -> None:
        self.start("./checkpoint a; true", "a")
        os.killpg(self.first.process.pid, signal.SIGTERM)
        self.assert_finishes("a", -signal.SIGTERM)
        self.assertEqual(self.count_signals("a"), 1)

    def test_a_step_that_ignores_sigterm_is_killed_after_the_grace(self) -> None:
        self.start(f"./stubborn a & {FAIL}", "a", options=["--grace", "5m"])
        self.first.send("")
        self.assert_waits()
        self.advance(60)
        world.until("the signal", Path("a.signals").exists)
        self.pass_time(200)
        self.assertTrue(self.lives("a"))
        self.advance(100)
        self.assert_next_runs_alone(3)
        self.assertEqual(self.count_signals("a"), 1)

    def test_a_loss_ends_the_wait(self) -> None:
        self.start(f"./step a & {FAIL}", "a")
        self.first.send("")
        self.assert_waits()
        self.command("break", "a")
        self.assert_exits(self.first, 76)
        self.assertFalse(self.lives("a"))

    def test_ctrl_c_ends_the_wait(self) -> None:
        self.start(f"./step a & {FAIL}", "a")
        self.first.send("")
        self.assert_waits()
        os.killpg(self.first.process.pid, signal.SIGINT)
        self.assertEqual(self.next.process.wait(world.WAIT_S / 2), 0)
        self.assert_next_runs_alone(3)


class Interrupts(FailedJobCase):
    """The step of the clock makes the job's processes older than the interrupt."""

    def test_a_helper_that_missed_ctrl_c_gets_only_the_grace(self) -> None:
        self.start("./step a & ./step b", "a", "b")
        self.advance(1)
        os.killpg(self.first.process.pid, signal.SIGINT)
        self.assert_is_stopped_early(-signal.SIGINT)

    def test_the_step_below_an_exit_trap_gets_only_the_grace(self) -> None:
        self.start("exec bash -c 'trap : EXIT; ./step a'", "a")
        self.advance(1)
        self.first.process.terminate()
        self.assert_is_stopped_early(-signal.SIGTERM)

    def test_a_helper_stays_while_a_checkpoint_may_need_it(self) -> None:
        self.start("./step a & ./checkpoint b & trap 'kill $!; exit 3' INT; wait", "a", "b")
        self.advance(1)
        os.killpg(self.first.process.pid, signal.SIGINT)
        self.assert_finishes("a", 3)

    def test_a_handler_that_uninstalls_itself_may_finish(self) -> None:
        Path("once").write_text(BEGIN + "trap 'trap - TERM; exec ./step b' TERM; echo $$ >a.pid; read -r _ <&8")
        self.start("sh once & trap 'kill $!; read -r _; exit 3' TERM; wait", "a")
        self.advance(1)
        self.first.process.terminate()
        self.pid_of("b")
        self.first.send("")
        self.assert_finishes("b", 3)

    def test_a_cleanup_that_a_trap_starts_may_finish(self) -> None:
        self.start("trap './step b & exit 3' INT; ./step a", "a")
        os.killpg(self.first.process.pid, signal.SIGINT)
        self.pid_of("b")
        self.assert_finishes("b", 3)


class SuCase(FailedJobCase):
    def setUp(self) -> None:
        self.require_root()
        super().setUp()
        # The real machine's logins don't know our user.
        rules = "".join(f"{each} required pam_permit.so\n" for each in ("auth", "account", "session"))
        for program in ("su", "runuser"):
            own_machine.replace_in_etc(f"pam.d/{program}", rules)


class OtherUsers(SuCase):
    def test_timeout_before_su(self) -> None:
        self.start("timeout 4h su alice -c './step a; true'", "a")
        self.time_out()
        self.assert_is_stopped(124)

    def test_timeout_before_su_whose_shell_has_to_be_killed(self) -> None:
        self.start("""timeout 4h su alice -c 'trap "exit 1" TERM; ./step a & ./step b'""", "a", "b")
        self.time_out()
        self.assert_is_stopped(124)

    def test_kill_of_su_with_timeout_inside(self) -> None:
        self.start("su alice -c 'cd . && timeout 4h ./step a; true'", "a")
        self.first.process.terminate()
        self.assert_is_stopped(-signal.SIGTERM)

    def test_su_in_the_background(self) -> None:
        self.start(f"su alice -c './step a; true' & {FAIL}", "a")
        self.first.send("")
        self.assert_is_stopped(3)

    def test_the_servers_of_su_are_spared(self) -> None:
        killed = "timeout 4h su alice -c 'nohup ./server b & setsid -f ./server c; read -r _ <gate' 2>/dev/null"
        self.start(f"su alice -c './server a &'; {killed}", "a", "b", "c")
        self.time_out()
        for server in "abc":
            self.assert_spared(server, 124)

    def test_a_step_that_cannot_be_killed_keeps_the_lock(self) -> None:
        """As with `timeout sudo`: the job's user may become another one, but may not signal that one's processes."""
        self.drop_root()
        before = [*self.as_user, "--inh-caps=+setuid", "--ambient-caps=+setuid"]
        script = f"timeout 4h sh -c 'setpriv --reuid={own_machine.MALLORY} ./step a; true'"
        self.start(script, "a", daemon=URL, options=["--ttl", "1h"], before=before)
        self.time_out()
        self.assert_waits()
        self.pass_time(60)
        self.pass_time(60)
        self.assertIn("cannot kill step", self.first.errors())
        self.open_gate()
        self.assert_next_runs_alone(124)


class Servers(FailedJobCase):
    DATABASE = f"{world.REDIS} --port 0 --unixsocket sock --daemonize yes --pidfile $PWD/db.pid >/dev/null"

    def assert_survives(self, program: str, script: str, shell: str = "sh") -> None:
        """The script starts a server, and writes its pid to a.pid. One job fails, and a second one is killed."""
        if not shutil.which(program):
            self.skipTest(f"{program} is not installed")
        for status in (3, -signal.SIGTERM):
            home = f"export HOME=$PWD/home{status}; mkdir -m 700 $HOME"
            Path("job").write_text(f"{home}; {script}\necho started; {FAIL}")
            self.start(f"exec {shell} job", "a")
            self.first.expect("started")
            self.pass_time(1)  # a very young process is spared more readily
            if status == 3:
                self.first.send("")
            else:
                self.first.process.terminate()
            self.assert_exits(self.first, status)
            self.assertNotIn("stopping", self.first.errors())
            self.assertTrue(self.lives("a"))
            self.assert_exits(self.next, 0)
            self.command("break", "a")
            os.unlink("a.pid")

    def test_nohup(self) -> None:
        self.assert_survives("nohup", "nohup ./server a &")

    def test_setsid(self) -> None:
        self.assert_survives("setsid", "setsid -f ./server a")

    def test_setsid_in_the_background(self) -> None:
        self.assert_survives("setsid", "setsid ./server a &")

    def test_nohup_with_a_program_that_resets_its_signals(self) -> None:
        self.assert_survives("bash", "nohup ./reset ./server a &", shell="bash")

    def test_setsid_with_a_program_that_resets_its_signals(self) -> None:
        self.assert_survives("bash", "setsid ./reset ./server a &", shell="bash")

    def test_nohup_before_redmutex_spares_no_step(self) -> None:
        self.start(f"./step a & {FAIL}", "a", before=["env", "_=/usr/bin/nohup", "nohup"])
        self.first.send("")
        self.assert_finishes("a", 3)

    def test_nohup_below_a_subshell(self) -> None:
        """bash keeps one for `cd /srv && nohup ./server &`. It is stopped, since it might have more to do."""
        self.start(f"(nohup ./server a; true) & {FAIL}", "a")
        self.first.send("")
        self.assert_is_stopped(3)
        self.assertTrue(self.lives("a"))

    def test_the_readers_of_a_servers_output(self) -> None:
        self.assert_survives("nohup", "nohup sh -c 'echo; exec sleep infinity' | cat | (read -r _; exec ./server a) &")

    def test_the_proxy_of_an_ssh_master(self) -> None:
        self.assert_survives("python3", "./master proxy sh -c 'exec ./server a 4<&0 5>&1 </dev/null >/dev/null'")

    def test_a_step_that_reads_from_an_ssh_master_is_not_spared(self) -> None:
        self.start(f"./master output ./step a; {FAIL}", "a")
        self.first.send("")
        self.assert_finishes("a", 3)

    def test_a_step_that_shares_the_jobserver_of_make_with_a_server_is_not_spared(self) -> None:
        """make is killed, or it would wait for all holders of that pipe."""
        Path("Makefile").write_text("all:\n\t+@setsid -f ./server b; ./step a & kill -9 $$PPID\n")
        self.start(f"env -u MAKEFLAGS make -s -j2; {FAIL}", "a", "b")
        self.first.send("")
        self.assert_finishes("a", 3)

    def test_a_program_that_calls_daemon_as_an_ssh_master_does(self) -> None:
        program = "import ctypes, os; ctypes.CDLL(None).daemon(1, 1); os.execl('server', 'server', 'a')"
        self.assert_survives("python3", f'python3 -c "{program}"')

    def test_gpg_agent(self) -> None:
        ask = "gpg-connect-agent --homedir $HOME --quiet 'getinfo pid' /bye"
        self.assert_survives("gpg-agent", f"{ask} | sed -n 's/^D //p' >a.pid")

    def test_tmux(self) -> None:
        self.assert_survives("tmux", "tmux -S $HOME/socket new -d './server a'")

    def test_git_gc(self) -> None:
        """In the background, git runs `git repack` from GIT_EXEC_PATH."""
        Path("git").write_text(f'#!/bin/sh\n[ "$1" != repack ] || exec {os.getcwd()}/server {os.getcwd()}/a')
        os.chmod("git", 0o755)
        pack = "git -c user.name=a -c user.email=a@b commit -q --allow-empty -m a; git repack -q"
        collect = "GIT_EXEC_PATH=$OLDPWD git -c gc.autoPackLimit=1 gc --auto --quiet"
        self.assert_survives("git", f"cd $HOME; git init -q; {pack}; {pack}; {collect}")

    def test_a_trap_restarts_a_database(self) -> None:
        self.start(f"exec bash -c 'trap \"{self.DATABASE}\" EXIT; ./step a'", "a")
        os.killpg(self.first.process.pid, signal.SIGTERM)
        self.assert_next_runs_alone(-signal.SIGTERM)
        self.assertTrue(self.lives("db"))

    def test_a_step_restarts_a_database_when_it_is_stopped(self) -> None:
        step = f'trap "{self.DATABASE}" TERM; echo $$ >a.pid; while :; do read -r _ <gate; done'
        self.start(f"sh -c '{step}' & {FAIL}", "a", options=["--grace", "5m"])
        self.first.send("")
        self.assert_waits()
        self.advance(60)
        self.pid_of("db")
        self.advance(300)
        self.assert_next_runs_alone(3)
        self.assertEqual((self.lives("a"), self.lives("db")), (False, True))

    def test_an_application_in_the_background_is_stopped(self) -> None:
        self.start(f"./server a & {FAIL}", "a")
        self.first.send("")
        self.assert_is_stopped(3)
        self.assertFalse(self.lives("a"))

    def test_close_spares_it(self) -> None:
        self.start(f"./server a & {FAIL}", "a", options=["-o"])
        self.first.send("")
        self.assert_spared("a", 3)

    def test_a_success_spares_it(self) -> None:
        self.start("./server a & read -r _", "a")
        self.first.send("")
        self.assert_spared("a", 0)
        self.assert_skips(self.next)
