# SPDX-License-Identifier: MIT
"""Compares `redmutex run` with flock(1): both have to show the same output and exit statuses.

TYPED, RUN and PRIVILEGED are ways in which people and scripts use flock(1). LOCK in their text becomes
`flock FILE` first, and then `redmutex run m --`. The results of those in DIFFERENT differ, which
redmutex(1) documents.
"""

import os
import re
import shutil
import subprocess
import unittest

import terminal
from terminal import Terminal
from world import until

PROMPT = "READY> "
LOCKS = (f"flock {terminal.directory}/file", "redmutex run m --")
C = "\x03"
Z = "\x1a"

# At a prompt: the text that is typed, and the output that has to appear before the next text.
TYPED = {
    "an exit status": [("LOCK sh -c 'exit 7'; echo st=$?.\n", r"st=7\.")],
    "Ctrl-C while it runs, in a list": [
        ("LOCK sh -c 'echo be''gun; exec sleep 60'; echo ne''xt $?.\n", "begun"),
        (C, PROMPT),
        ("echo st=$?.\n", r"st=130\."),
    ],
    "Ctrl-C while it runs, in a loop": [
        ("for i in 1 2; do LOCK sh -c 'echo be''gun; exec sleep 60'; done\n", "begun"),
        (C, PROMPT),
        ("echo st=$?.\n", r"st=130\."),
    ],
    "Ctrl-C in a script's loop": [
        ('sh -c \'for i in 1 2; do LOCK sh -c "echo be""gun; exec sleep 60"; done\'\n', "begun"),
        (C, PROMPT),
        ("echo st=$?.\n", r"st=130\."),
    ],
    "a command that makes something else of Ctrl-C": [
        ("LOCK sh -c 'trap \"exit 3\" INT; echo be''gun; while :; do sleep 0.1; done'; " "echo st=$?.\n", "begun"),
        (C, r"st=3\."),
    ],
    "Ctrl-\\\\ while it runs": [
        ("LOCK sh -c 'ulimit -c 0; echo be''gun; exec sleep 60'\n", "begun"),
        ("\x1c", PROMPT),
        ("echo st=$?.\n", r"st=131\."),
    ],
    # These wait at a FIFO: a job that has not stopped yet would read the `fg` from the terminal.
    "Ctrl-Z, fg": [
        ("LOCK sh -c 'echo be''gun; read a <$D/fifo; echo e''nd'\n", "begun"),
        (Z, "Stopped"),
        ("(echo >$D/fifo &); fg\n", "end"),
        ("echo st=$?.\n", r"st=0\."),
    ],
    "Ctrl-Z, bg": [
        ("LOCK sh -c 'echo be''gun; read a <$D/fifo; echo e''nd'\n", "begun"),
        (Z, "Stopped"),
        ("bg; echo >$D/fifo\n", "end"),
        ("wait; echo st=$?.\n", r"st=0\."),
    ],
    "Ctrl-Z once in a script": [
        ('sh -c \'LOCK sh -c "echo be""gun; read a <$D/fifo; echo e""nd"\'\n', "begun"),
        (Z, "Stopped"),
        ("(echo >$D/fifo &); fg\n", "end"),
    ],
    "a question on the terminal, input from a pipe": [
        ("echo d | LOCK sh -c 'read d; echo be''gun; read a </dev/tty; echo got=$d$a.'\n", "begun"),
        ("word\n", r"got=dword\."),
    ],
    "a question on the terminal, output into a pipe": [
        ("LOCK sh -c 'echo be''gun >/dev/tty; read a </dev/tty; echo got=$a.' | cat\n", "begun"),
        ("word\n", r"got=word\."),
    ],
    "a question on the terminal, no input": [
        ("LOCK sh -c 'echo be''gun; read a </dev/tty; echo got=$a.' </dev/null\n", "begun"),
        ("word\n", r"got=word\."),
    ],
    "reading the terminal in the background, then fg": [
        ("LOCK sh -c 'read a; echo got=$a.' &\n", PROMPT),
        ("until jobs >$D/jobs; grep Stopped $D/jobs; do sleep 0.01; done\n", "Stopped"),
        ("fg\n", "LOCKWORD"),
        ("word\n", r"got=word\."),
    ],
    "stty tostop and a pipe": [
        ("stty tostop; echo x | LOCK cat; stty -tostop\n", r"x\r"),
    ],
    "kill %1": [
        ("LOCK sh -c 'echo >$D/fifo; exec sleep 60' &\n", PROMPT),
        ("cat $D/fifo; kill %1; wait %1; echo st=$?.\n", r"st=143\."),
    ],
    "SIGKILL of it at a prompt": [
        ("LOCK sh -c 'kill -9 $PPID; sleep 0.2' 2>/dev/null; echo al''ive\n", "alive"),
    ],
    "nohup": [("nohup LOCK sh -c 'kill -HUP $$; echo al''ive' 2>/dev/null | cat\n", "alive")],
}
# Without a terminal: the command, and its exit status.
RUN = {
    "ssh-like: a session without a terminal, hung up": (
        "setsid -w sh -c 'LOCK sh -c \"echo begun; kill -HUP 0; exec sleep 60\"; echo st=$?'",
        None,
    ),
    "in a pipeline": ("printf 'b\\na\\n' | LOCK sort | head -1", 0),
    "in a subshell": ("(LOCK sh -c 'exit 3')", 3),
    "after exec": ("exec LOCK sh -c 'exit 3'", 3),
    "after exec, with a job of its own": ("sleep 0.2 & exec LOCK sh -c 'exit 3'", 3),
    "timeout, in time": ("timeout 9 LOCK sh -c 'exit 4'", 4),
    "timeout, too late": ("timeout 0.3 LOCK sleep 60", 124),
    "setsid": ("setsid -w LOCK sh -c 'exit 5'", 5),
    "xargs -P": ("seq 6 | xargs -P 3 -I N LOCK sh -c 'echo N' | sort | tr -d '\\n'", 0),
    "make -j": (
        "printf 'all: a b\\na b:\\n\\t@LOCK sh -c \"exit 0\" && echo $@\\n' >$D/mk; " "make -s -j2 -f $D/mk | sort",
        0,
    ),
    "make, a failure": (
        "printf 'a:\\n\\t@LOCK sh -c \"exit 6\"\\n' >$D/mk; make -s -f $D/mk 2>&1 " "| grep -c 'Error 6'",
        0,
    ),
    "cron-like: no terminal, no HOME": (
        "env -i PATH=$PATH REDMUTEX_SOCKET=$REDMUTEX_SOCKET " "sh -c 'LOCK sh -c \"echo ${HOME-none}\"' </dev/null",
        0,
    ),
    "signals ignored by its parent": ("trap '' INT; LOCK sh -c 'kill -INT $$; exit 3'", 3),
    "a signal of its own": ("LOCK sh -c 'kill -USR1 $$'", 138),
    "not found": ("LOCK nonexistent 2>/dev/null", None),
    "closed streams": ("LOCK true <&- >&- 2>&-", 0),
    "its input is the command's": ("echo in | LOCK cat", 0),
    "its group": ("LOCK sh -c 'test $(ps -o pgid= $$) = $(ps -o pgid= $PPID) || echo other'", 0),
}
AS_ROOT = "sudo -n sh -c" if shutil.which("sudo") else "su root -c"
PRIVILEGED = {
    "sudo around it": (f"{AS_ROOT} \"env PATH=$PATH REDMUTEX_SOCKET=$REDMUTEX_SOCKET LOCK sh -c 'exit 8'\"", 8),
    "sudo as its command": (f"LOCK {AS_ROOT} 'exit 9'", 9),
    "process 1 of a pid namespace": ("unshare -pf --mount-proc LOCK sh -c 'sleep 0.1 & exit 7'", 7),
    "without /proc": ("unshare -m sh -c 'mount -t tmpfs none /proc; LOCK true 2>/dev/null'", None),
    "a detached process started in it, the leader of the session outside of the pid namespace": (
        """unshare -pf --mount-proc sh -c 'LOCK sh -c "setsid sh -c \\"\\$DETACHED\\" &
        until test -s $D/detached; do sleep 0.01; done"
        kill -0 $(cat $D/detached) && echo works on; rm $D/detached'""",
        0,
    ),
}
# The reasons of different results.
DIFFERENT = {
    "without /proc": "what the command left could not be found: run says so, and does not start it",
    "not found": "127, as a shell has it, where flock(1) has 69",
    "its group": "the command's parent is the guard, which is in no process group of the terminal",
    "a command that makes something else of Ctrl-C": "flock(1) ends and leaves the command behind; " "run outlives it",
    "SIGKILL of it at a prompt": "the command does not go on without the lock",
    "process 1 of a pid namespace": "flock(1) ends without what is left behind, and so does run",
}


def lines_seen(text, lock):
    """The lines on the terminal, without names of the tool, pids and job numbers.

    When and how often a shell reports a job depends on timing. So this is a set, without jobs that are done.
    """
    text = re.sub(r"\x1b\[[0-9;?]*[a-zA-Z]", "", text).replace("\r", "")
    text = text.replace(lock, "LOCK").replace(PROMPT, "")
    text = re.sub(r"\[\d+\] \d+", "[N] PID", re.sub(r"[ \t]+", " ", text))
    lines = [line.strip() for line in text.split("\n")]
    return {line for line in lines if line and " Done " not in line}


def shell_argv(shell):
    if shell == "bash":
        return ("bash", "--norc", "--noprofile", "--noediting", "-i")
    return ("dash", "-i")


def turn_off_echo(person: Terminal) -> None:
    """The echo of typed text could appear in the middle of another line."""
    person.type("stty -echo; echo qu''iet\n")
    person.see(rf"quiet\s+{PROMPT}")


def typed(shell, lock, steps):
    person = Terminal(*shell_argv(shell))
    person.see(PROMPT)
    turn_off_echo(person)
    for text, pattern in steps:
        person.type(text.replace("LOCK", lock))
        person.see(pattern.replace("LOCKWORD", lock.split()[0]))
    person.type("echo th''ere\n")
    person.see("there")
    until("the lock", lambda: terminal.redmutex("run", "-n", "m", "true").returncode == 0)
    person.end()
    lines = lines_seen(person.all_seen, lock)
    # dash prints this line only if a killed job ends during its `wait`.
    return lines - {"Terminated"} if shell == "dash" else lines


def run(lock, text):
    process = subprocess.run(
        ["sh", "-c", text.replace("LOCK", lock)],
        stdout=subprocess.PIPE,
        stdin=subprocess.DEVNULL,
        text=True,
        timeout=60,
        check=False,
    )
    status = process.returncode
    return (128 - status if status < 0 else status), process.stdout


def setUpModule() -> None:
    if shutil.which("flock") is None:
        raise unittest.SkipTest("flock(1) is not installed")
    terminal.start_daemon("[defaults]\nurl = local:\n[mutex m]\nkey = m\n")
    os.mkfifo(f"{terminal.directory}/fifo")
    os.environ["D"] = terminal.directory
    os.environ["PS1"] = PROMPT
    os.environ["DETACHED"] = "echo $$ >$D/detached; exec sleep 9"


class LikeFlock(unittest.TestCase):
    def compare_typed(self, shell: str) -> None:
        for what, steps in TYPED.items():
            with self.subTest(what):
                with_redmutex = typed(shell, LOCKS[1], steps)
                if what not in DIFFERENT:
                    self.assertEqual(with_redmutex, typed(shell, LOCKS[0], steps))

    def compare_scripts(self, situations: dict) -> None:
        for what, (text, status) in situations.items():
            with self.subTest(what):
                with_flock, with_redmutex = (run(lock, text) for lock in LOCKS)
                if what not in DIFFERENT:
                    self.assertEqual(with_redmutex, with_flock)
                if status is not None:
                    self.assertEqual(with_redmutex[0], status)

    def test_at_the_prompt_of_bash(self) -> None:
        self.compare_typed("bash")

    @unittest.skipUnless(shutil.which("dash"), "dash is not installed")
    def test_at_the_prompt_of_dash(self) -> None:
        self.compare_typed("dash")

    def test_in_scripts(self) -> None:
        self.compare_scripts(RUN)

    def test_with_sudo_and_namespaces(self) -> None:
        # In a plain chroot, the root is not a mount point, and only --mount-proc fails.
        if os.geteuid() != 0 or subprocess.call(["unshare", "-pf", "--mount-proc", "true"]) != 0:
            self.skipTest("needs root, and unshare --mount-proc")
        self.compare_scripts(PRIVILEGED)
