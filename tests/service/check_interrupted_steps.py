# SPDX-License-Identifier: MIT
"""A step in a session of its own keeps the lock of a plain `run` when its parent is killed, and a server does not."""

from __future__ import annotations

import os
import signal
from pathlib import Path
from typing import Callable, Sequence

from check_failed_jobs import NEXT, SuCase
from url_case import URL, Holder, environment, world

STEP = "alice -c './step a; true'"
DETACH_S = 1.1  # a younger process may have meant to detach itself


class PlainRun(SuCase):
    def run_job(self, *command: str, steps: Sequence[str] = "a") -> None:
        self.first = Holder(["redmutex", "run", "a", *command], environment(URL), start_new_session=True)
        self.holders.append(self.first)
        for step in steps:
            self.pid_of(step)

    def await_searches(self, seconds: float = DETACH_S) -> None:
        """The guard has to have looked at its children after this time. It wakes up for nothing else."""
        guard = self.find("rmx-guard")

        def n_wakeups() -> int:
            with open(f"/proc/{guard}/status", encoding="ascii") as status:
                return next(int(line.split()[1]) for line in status if line.startswith("voluntary"))

        before = n_wakeups()
        world.until("the guard's searches", lambda: n_wakeups() >= before + 2 * seconds + 1)

    def assert_step_keeps_the_lock(self, status: int) -> None:
        self.assert_exits(self.first, status)
        self.assertRegex(self.first.errors(), r"'a' stays locked until \S+ \(pid")
        self.assertIn("held", self.command("list", "--json").stdout)
        self.command("run", "-n", "a", "true", status=1)
        self.open_gate()
        self.assertEqual(self.command("run", "a", *NEXT).stdout, "alone\n")

    def test_timeout_before_su(self) -> None:
        self.run_job("-c", f"timeout 4h su {STEP}")
        self.time_out()
        self.assert_step_keeps_the_lock(124)

    def test_timeout_before_runuser_in_a_script_that_continues(self) -> None:
        self.run_job("-c", f"timeout 4h /usr/sbin/runuser {STEP}; true")
        self.time_out()
        self.assert_step_keeps_the_lock(0)

    def test_kill_of_run(self) -> None:
        self.run_job("su", "alice", "-c", "./step a; true")
        self.first.process.terminate()
        self.assert_step_keeps_the_lock(-signal.SIGTERM)

    def test_ctrl_c(self) -> None:
        self.run_job("su", "alice", "-c", "./step a; true")
        os.killpg(self.first.process.pid, signal.SIGINT)
        self.assert_step_keeps_the_lock(-signal.SIGINT)

    def test_shell_that_exits_from_a_trap(self) -> None:
        self.run_job("-c", """timeout 4h su alice -c 'trap "exit 1" TERM; ./step a & wait'""")
        self.time_out()
        self.assert_step_keeps_the_lock(124)

    def test_sigkill_to_su_below_a_shell(self) -> None:
        self.run_job("-c", f"su {STEP}; exit")
        self.await_searches()
        os.kill(self.find("su"), signal.SIGKILL)
        self.assert_step_keeps_the_lock(137)

    def kill_and_continue(self, script: str, kill: Callable[[], None], steps: str = "a") -> None:
        """The guard looks at the orphans before the job ends, and the job's status tells nothing."""
        self.run_job("-c", f"{script}\nread -r _; true", steps=steps)
        self.await_searches()
        kill()
        self.await_searches()
        self.first.send("")
        self.assert_step_keeps_the_lock(0)

    def kill_shell(self) -> None:
        os.kill(os.getsid(self.pid_of("a")), signal.SIGKILL)

    def test_timeout_kills_su_in_a_script_that_continues(self) -> None:
        self.kill_and_continue(f"timeout -s KILL 4h su {STEP}", self.time_out)

    def test_sigkill_to_su_in_the_background(self) -> None:
        self.kill_and_continue(f"su {STEP} &", lambda: os.kill(self.find("su"), signal.SIGKILL))

    def test_sigkill_to_the_shell_of_su(self) -> None:
        self.kill_and_continue("su alice -c './server b & true | ./step a; true'", self.kill_shell, steps="ab")
        self.assertTrue(self.lives("b"))

    def test_watchdog_kills_the_shell_of_su(self) -> None:
        os.mkfifo("alarm")
        os.chmod("alarm", 0o666)
        script = "su alice -c '{ read -r _ <alarm; kill $$; } & ./step a; true'"
        self.kill_and_continue(script, lambda: Path("alarm").write_text("\n"))

    def test_shell_of_su_is_killed_just_after_reaping_another_child(self) -> None:
        """That child is usually the watchdog, which can exit before the shell has run again."""

        def kill() -> None:
            sibling = self.pid_of("b")
            os.kill(sibling, signal.SIGKILL)
            world.until("the shell's wait", lambda: not os.path.exists(f"/proc/{sibling}"))
            self.kill_shell()

        self.kill_and_continue("su alice -c './server b & ./step a; true'", kill, steps="ab")

    def test_sigkill_to_a_script_below_the_shell_of_su(self) -> None:
        Path("script").write_text("echo $$ >script.pid; ./step a; true")
        self.kill_and_continue("su alice -c 'sh script; true'", lambda: os.kill(self.pid_of("script"), signal.SIGKILL))

    def test_plain_background_job_keeps_the_lock_if_the_shell_of_su_has_waited(self) -> None:
        """From outside, this looks like the shell that its watchdog has killed."""
        script = "./server b & other=$!; ./step a & wait $other"
        self.run_job("-c", f"su -s /bin/bash alice -c '{script}'; true", steps="ab")
        self.await_searches()
        os.kill(self.pid_of("b"), signal.SIGKILL)
        self.assert_step_keeps_the_lock(0)

    def test_server_is_spared_if_the_shell_of_su_has_waited_for_another_child(self) -> None:
        script = "./step a & step=$!; nohup ./server b & wait $step"
        self.run_job("-c", f"su -s /bin/bash alice -c '{script}'; true", steps="ab")
        self.await_searches()
        self.open_gate()
        self.assert_exits(self.first, 0)
        self.assertEqual((self.is_held("a"), self.lives("b")), (False, True))

    def start_server_that_signals(self, launcher: str, rest: str) -> None:
        """The shell of su waits until the server reports that it is ready, as Xvfb does."""
        Path("ready").write_text("kill -USR1 $1; exec ./server b")
        script = f"trap : USR1; {{ ./step a; exec {launcher} sh ready $$; }} & wait; {rest}"
        self.run_job("-c", f"su -s /bin/bash alice -c '{script}'; true")
        self.await_searches()
        os.write(self.gate, b"\n")
        self.pid_of("b")

    def test_server_is_spared_if_it_makes_a_session_while_its_parent_waits(self) -> None:
        self.start_server_that_signals("setsid", "true")
        self.assert_exits(self.first, 0)
        self.assertEqual((self.is_held("a"), self.lives("b")), (False, True))

    def test_server_is_spared_if_its_parent_continues_after_a_wait(self) -> None:
        self.start_server_that_signals("", "./step c; true")
        self.pid_of("c")
        self.await_searches()
        self.open_gate()
        self.assert_exits(self.first, 0)
        self.assertEqual((self.is_held("a"), self.lives("b")), (False, True))

    def test_sigkill_to_a_launcher_below_a_shell(self) -> None:
        self.run_job("-c", "timeout 4h setsid -fw ./step a; exit")
        self.await_searches()
        os.killpg(self.find("timeout"), signal.SIGKILL)
        self.assert_step_keeps_the_lock(137)

    def test_inner_job(self) -> None:
        self.run_job("redmutex", "run", "b", "-c", f"timeout 4h su {STEP}")
        self.time_out()
        self.assert_exits(self.first, 124)
        self.assertEqual((self.is_held("a"), self.is_held("b")), (True, True))
        self.open_gate()
        world.until("both releases", lambda: not self.is_held("a") and not self.is_held("b"))

    def test_step_is_stopped_when_a_later_part_of_the_job_loses_the_lock(self) -> None:
        self.run_job("-c", f"timeout 4h su {STEP}; ./step b")
        self.time_out()
        self.pid_of("b")
        self.command("break", "a")
        self.assert_exits(self.first, 76)
        self.assertFalse(self.lives("a"))

    def test_close_releases_at_once(self) -> None:
        self.first = Holder(["redmutex", "run", "-o", "a", "-c", f"timeout 4h su {STEP}"], environment(URL))
        self.holders.append(self.first)
        self.pid_of("a")
        self.time_out()
        self.assert_exits(self.first, 124)
        self.assertEqual((self.is_held("a"), self.lives("a")), (False, True))
        os.kill(self.pid_of("a"), signal.SIGKILL)  # or it would write a file during the cleanup

    def test_servers_are_spared(self) -> None:
        servers = (
            "nohup ./server c & setsid -f ./server d; setsid ./server e & (./server f &); nohup ./reset ./server g & "
            'nohup sh -c "echo; exec sleep infinity" | (read -r _; exec ./server h) &'
        )
        script = f"su alice -c './server b &'; timeout 4h su -s /bin/bash alice -c '{servers} ./step a; true'"
        self.run_job("-c", script, steps="abcdefgh")
        self.await_searches()
        self.time_out()
        self.assert_step_keeps_the_lock(124)
        self.assertEqual([server for server in "bcdefgh" if not self.lives(server)], [])

    def test_servers_are_spared_when_the_job_ends_with_the_status_of_a_signal(self) -> None:
        script = "su alice -c './server a &'; nohup ./server b & setsid -f ./server c; read -r _; exit 137"
        self.run_job("-c", script, steps="abc")
        self.await_searches()
        self.first.send("")
        self.assert_exits(self.first, 137)
        self.assertFalse(self.is_held("a"))

    def test_server_of_a_script_is_spared_when_its_last_step_is_killed(self) -> None:
        for shell, start, server in (("sh", "setsid", "a"), ("bash", "setsid ./reset", "b")):
            self.run_job(shell, "-c", f"{start} ./server {server} & read -r _; sh -c 'kill $$'; exit", steps=server)
            self.await_searches()
            self.first.send("")
            self.assert_exits(self.first, 143)
            self.assertEqual((self.is_held("a"), self.lives(server)), (False, True))

    def test_server_that_resets_its_signals_is_spared_below_two_shells(self) -> None:
        Path("script").write_text("setsid ./reset ./server a & read -r _; exit 137")
        self.run_job("sh", "-c", "sh script; exit")
        self.await_searches()
        self.first.send("")
        self.assert_exits(self.first, 137)
        self.assertEqual((self.is_held("a"), self.lives("a")), (False, True))

    def test_server_is_spared_if_the_command_exits_with_the_status_of_a_signal(self) -> None:
        """A Java program, such as the client of a build server, answers SIGTERM like that."""
        for server, call in ("a", "start()"), (
            "b",
            "thread = threading.Thread(target=start); thread.start(); thread.join()",
        ):
            start = f"def start(): subprocess.Popen(['./server', '{server}'], start_new_session=True); input()"
            self.run_job("python3", "-c", f"import subprocess, threading\n{start}\n{call}; exit(143)", steps=server)
            self.await_searches()
            self.first.send("")
            self.assert_exits(self.first, 143)
            self.assertEqual((self.is_held("a"), self.lives(server)), (False, True))

    def test_worker_keeps_the_lock_if_its_launcher_did_not_wait_all_the_time(self) -> None:
        Path("launcher").write_text(
            "import signal, subprocess\n"
            "signal.signal(signal.SIGTERM, lambda *_: (print('cleaning up', flush=True), input(), exit(143)))\n"
            "worker = subprocess.Popen(['./step', 'a'], start_new_session=True)\n"
            "input(); print('waiting', flush=True); worker.wait()"
        )
        self.run_job("python3", "launcher")
        self.await_searches()
        self.assertEqual(self.first.ask(""), "waiting")
        self.await_searches()
        self.first.process.terminate()
        self.first.expect("cleaning up")
        self.await_searches()
        self.first.send("")
        self.assert_step_keeps_the_lock(143)
