# SPDX-License-Identifier: MIT
"""redmutex(1) at an interactive prompt: job control, the message while it waits, and the live screen."""

import os
import pwd
import signal
import sys
import time
import unittest
from pathlib import Path

import terminal
from terminal import Terminal, redmutex
from world import state_of, until

PROMPT = r"READY> $"
ESCAPE = "\033"
# What sudo(8) does on a terminal, apart from changing the user.
SUDO = f"""#!{sys.executable}
import os, subprocess, sys
if os.fork() == 0:
    os.setsid()
    os.environ["SUDO_COMMAND"] = " ".join(sys.argv[1:])
    subprocess.run(sys.argv[1:], preexec_fn=os.setpgrp)
else:
    os.wait()
"""


def locked():
    return redmutex("exists", "m").returncode == 0


def see_status(shell, status):
    shell.type("echo status=$?.\n")
    shell.see(rf"\nstatus={status}\.")
    shell.see(PROMPT)


def start_job(shell):
    """Starts a command under the lock. Return: its pid."""
    shell.type("redmutex run m -- sh -c 'echo job=$$.; exec sleep 600'\n")
    pid = int(shell.see(r"\njob=(\d+)\.").group(1))
    # The command is in the process group of `run`, which the shell has made.
    until("the foreground", lambda: shell.foreground() == os.getpgid(pid))
    return pid


def stop_job(shell, pid):
    shell.type("\x1a")
    shell.see("Stopped")
    shell.see(PROMPT)
    until("the shell's turn", lambda: shell.foreground() != os.getpgid(pid))
    until("the stop", lambda: state_of(pid) == "T")
    assert locked(), "the lock is kept while the command is stopped"


def setUpModule():
    terminal.start_daemon("[defaults]\nurl = local:\n[mutex m]\nkey = m\n[mutex other]\nkey = o\n")


class AtTerminal(unittest.TestCase):
    def prompt(self):
        """A shell with job control."""
        shell = Terminal("bash", "--norc", "--noprofile", "--noediting", "-i")
        self.addCleanup(shell.end)
        shell.type("PS1='REA''DY> '\n")
        shell.see(PROMPT)
        return shell

    def test_job_can_be_stopped_continued_and_interrupted(self):
        shell = self.prompt()
        pid = start_job(shell)
        for _ in range(2):
            stop_job(shell, pid)
            shell.type("fg\n")
            until("the foreground", lambda: shell.foreground() == os.getpgid(pid) and state_of(pid) != "T")
        shell.type("\x03")
        shell.see(PROMPT)
        see_status(shell, 130)
        assert not locked()

    def test_job_continues_in_the_background(self):
        shell = self.prompt()
        pid = start_job(shell)
        stop_job(shell, pid)
        shell.type("bg\n")
        shell.see(PROMPT)
        until("the command to resume", lambda: state_of(pid) != "T")
        assert shell.foreground() != os.getpgid(pid) and locked()
        shell.type("kill %1; wait %1\n")
        shell.see(PROMPT)
        see_status(shell, 143)
        until("the release", lambda: not locked())

    def test_a_terminal_that_hangs_up_ends_the_command(self):
        shell = self.prompt()
        pid = start_job(shell)
        shell.hang_up()
        until("the release", lambda: not locked())
        assert not os.path.exists(f"/proc/{pid}")

    def run_with_sudo(self, shell: Terminal, script: str, wrapper: str = "$SUDO") -> int:
        """The script starts $WORK. Return its pid."""
        sudo, pid = Path(terminal.directory, "sudo"), Path(terminal.directory, "pid")
        sudo.write_text(SUDO)
        sudo.chmod(0o755)
        pid.write_text("")
        Path(terminal.directory, "work").write_text(f"echo $$ >{pid}; exec sleep 600")
        variables = f"export SUDO={sudo} SUDO_COMMAND=/bin/bash WORK='sh {terminal.directory}/work'"
        shell.type(f"{variables}; redmutex run m -- {wrapper} sh -c '{script}'\n")
        work = int(until("the work", pid.read_text))
        self.addCleanup(until, "the release", lambda: not locked())
        self.addCleanup(os.kill, work, signal.SIGKILL)
        shell.see(PROMPT)
        return work

    def test_background_work_of_sudo_keeps_the_lock(self) -> None:
        for script in ("$WORK &", "($WORK &); sleep 1"):
            shell = self.prompt()
            self.run_with_sudo(shell, script)
            self.assertIn("'m' stays locked until", shell.seen)
            shell.hang_up()
            until("the end of the shell", lambda: state_of(shell.pid) in "ZX")
            self.assertEqual(redmutex("run", "-w1", "m", "true").returncode, 1)
            self.doCleanups()

    def test_servers_of_sudo_keep_no_lock(self) -> None:
        for script in ("setsid -f $WORK", 'setsid sh -c "$WORK &"', "nohup $WORK >/dev/null &"):
            self.run_with_sudo(self.prompt(), script)
            until("the release", lambda: not locked())
            self.doCleanups()

    def test_a_server_below_su_and_timeout_keeps_no_lock(self) -> None:
        """Like `su -c`, setsid(1) starts a session. timeout(1) makes a group in it, as sudo would."""
        self.run_with_sudo(self.prompt(), 'timeout 1h sh -c "$WORK &"; true', wrapper="setsid -fw")
        until("the release", lambda: not locked())

    def test_a_wait_is_shown_and_can_be_interrupted(self):
        shell = self.prompt()
        lock = redmutex("acquire", "--detach", "m").stdout.strip()
        me = pwd.getpwuid(os.getuid()).pw_name
        for command in ("redmutex run m true", "redmutex acquire --pid $$ m"):
            shell.type(command + "\n")
            shell.see(rf"\rwaiting for m \(1 of 1, \w+\): reserved by {me}")
            shell.type("\x03")
            shell.see(r"\r\033\[K")
            shell.see(PROMPT)
            see_status(shell, 130)
        redmutex("release", "m", lock)

    def test_waiting_line_is_updated_and_then_removed(self):
        shell = self.prompt()
        lock = redmutex("acquire", "--detach", "m").stdout.strip()
        first = Terminal("client/redmutex", "run", "m", "true")
        first.see("1 of 1, ")
        shell.type("redmutex run m echo d''one\n")
        shell.see("2 of 2, ")
        waited = int(shell.see(r"2 of 2, (\d+)s").group(1))
        shell.see(rf"2 of 2, ({waited + 1}|{waited + 2})s")
        # A waiter that gives up does not delay the others.
        first.end()
        shell.see("1 of 1, ")
        # The message never needs a second line.
        shell.resize(24, 30)
        shell.seen = ""
        shell.see(r"\rwaiting for m \(1 of 1, [^\r]{4,5}…\033\[K")
        # In the background, there is no message.
        shell.type("\x1a")
        shell.see(r"\r\033\[K")
        shell.see(PROMPT)
        shell.type("bg; sleep 1.5; echo no''thing\n")
        shell.see("nothing")
        assert "waiting for" not in shell.seen, shell.seen
        shell.see(PROMPT)
        shell.type("fg\n")
        shell.see("waiting for m")
        shell.seen = ""
        assert redmutex("release", "m", lock).returncode == 0
        shell.see(r"\r\033\[Kdone")
        shell.see(PROMPT)

    def test_a_wait_is_shown_to_a_person_only(self):
        shell = self.prompt()
        lock = redmutex("acquire", "--detach", "m").stdout.strip()
        log = f"{terminal.directory}/wait"
        shell.type(f"redmutex run -w 1.5 m true 2>{log}; redmutex run --quiet -w 1.5 m true\n")
        shell.see("true\r\n" + PROMPT)
        with open(log, encoding="utf-8") as file:
            assert "waiting for" not in file.read()
        redmutex("release", "m", lock)

    def test_the_wait_takes_whole_lines_where_others_write_too(self):
        shell = self.prompt()
        lock = redmutex("acquire", "--detach", "m").stdout.strip()
        for command in ("TERM=dumb redmutex run m true", "sh -c 'redmutex run m true; exit'"):
            shell.type(command + "\n")
            shell.see(r"\nredmutex: waiting for m \(1 of 1, \w+\): reserved by [^\r]*\r\n")
            assert ESCAPE not in shell.seen, shell.seen
            shell.type("\x03")
            shell.see(PROMPT)
            until("the empty queue", lambda: "Waiting" not in redmutex("info", "m").stdout)
        redmutex("release", "m", lock)

    def test_the_first_job_of_a_session_is_not_stopped(self):
        """As with `ssh -t` and `docker run -it`: no shell could continue it."""
        job = Terminal("client/redmutex", "run", "m", "sh", "-c", "echo begun; read word; echo got=$word.")
        job.see("begun")
        job.type("\x1a")
        job.see(r"\^Z")
        job.type("word\n")
        job.see(r"got=word\.")
        until("the release", lambda: not locked())
        job.end()

    def test_stopped_process_in_a_sessions_first_job_gets_no_sighup(self):
        """As under cron or in a service. The kernel sends it when such a group loses its last parent in the session."""
        for command in ("true", "sh -c 'nohup sleep 1 >/dev/null 2>&1 & sleep 0.2'"):
            script = f"""sleep 600 & kill -STOP $!; until grep -q stopped /proc/$!/status; do :; done
                redmutex run m {command}; kill -KILL $!; wait $!; echo status=$?."""
            job = Terminal("sh", "-c", script)
            job.see(r"status=137\.")
            job.end()

    def test_top_is_live_and_restores_the_terminal(self):
        shell = self.prompt()
        shell.type("redmutex top -d 0.1\n")
        shell.see(r"\[\?1049h[^~]*Locks: 0 in use")
        lock = redmutex("acquire", "--detach", "m").stdout.strip()
        shell.see(r"1 in use, 0 waiting")
        shell.see(r"/s granted, .*/s handed over, .*/s released")
        shell.see(r"m  +reserved +0 +\S+ +\w+ left")
        redmutex("release", "m", lock)
        shell.type("\x1a")
        shell.see(r"\[\?1049l")
        shell.see("Stopped")
        shell.see(PROMPT)
        shell.type("fg\n")
        shell.see(r"\[\?1049h[^~]*0 in use")
        shell.type("q")
        shell.see(r"\[\?25h.*\[\?1049l")
        shell.see(PROMPT)
        see_status(shell, 0)
        shell.type("redmutex top\n")
        shell.see("0 in use")
        shell.type("\x03")
        shell.see(r"\[\?1049l")
        shell.see(PROMPT)
        see_status(shell, 130)
        shell.type("stty -a\n")
        shell.see(r"[^-]icanon")
        shell.see(r"[^-]echo ")

    def test_top_does_not_wait_for_a_key_the_shell_read(self):
        """While the daemon is stopped, a key and a stop signal come, and top then finds both at once."""
        shell = self.prompt()
        shell.type("redmutex top -d 0.1\n")
        shell.see("0 in use")
        os.kill(terminal.children[0], signal.SIGSTOP)
        time.sleep(0.3)  # if top has not asked the daemon by then, this test only proves less
        shell.type("#")
        os.killpg(shell.foreground(), signal.SIGTSTP)
        os.kill(terminal.children[0], signal.SIGCONT)
        shell.see("Stopped")
        shell.see(PROMPT)
        shell.type("\nfg\n")
        shell.see(r"\[\?1049h[^~]*0 in use")
        shell.type("q")
        shell.see(r"\[\?1049l")
        shell.see(PROMPT)  # a hangup during the leak check at exit can make LeakSanitizer spin for ever

    def test_top_continues_after_a_restart(self):
        shell = self.prompt()
        shell.type("redmutex top -d 0.1\n")
        shell.see("0 in use")
        terminal.restart_daemon()
        shell.see("reconnecting")
        shell.see(r"reconnecting[^~]*Locks: 0 in use")
        shell.type("q")
        shell.see(PROMPT)
        see_status(shell, 0)

    def test_colours_are_for_terminals(self):
        shell = self.prompt()
        shell.see(PROMPT)
        shell.type("redmutex list --all\n")
        shell.see(r"\033\[1mNAME")
        shell.see(PROMPT)
        shell.type("NO_COLOR=1 redmutex list --all\n")
        shell.see("other")
        shell.see(PROMPT)
        assert ESCAPE + "[1m" not in shell.seen
        for words in (("list",), ("top",), ("top", "-n", "2", "-d", "0.1"), ("info", "m")):
            assert ESCAPE not in redmutex(*words).stdout, words
