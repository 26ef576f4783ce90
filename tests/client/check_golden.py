# SPDX-License-Identifier: MIT
"""The help, the errors and the screens of redmutex(1), compared with the transcripts in golden/.

A line that starts with "$ " is a shell command. Its output follows, and then its exit status in brackets
unless that is 0. To accept a change, run this test with REDMUTEX_RECORD=1, and review the diff.
"""

import contextlib
import difflib
import fcntl
import os
import pty
import re
import shlex
import socket
import struct
import subprocess
import termios
import threading
import unittest
from pathlib import Path

from world import BUILD, WAIT_S, Daemon, state_of, until

GOLDEN = Path(__file__).resolve().parent / "golden"
UPDATE = bool(os.environ.get("REDMUTEX_RECORD"))
SECTIONS = """
[defaults]
url = local:
key = {name}
[mutex build]
[mutex db*]
[mutex it*]
[mutex make]
[mutex sync]
[mutex gpu]
slots = 2
"""

# The commands for screens.txt, and the widths of their terminals.
SCREENS = {
    "list": (80, 120, 50),
    "list --all 'd*'": (80,),
    "list none": (80,),
    "list --names": (80,),
    "info build": (80,),
    "info gpu": (80,),
    "info rig": (80,),
    "info nightly": (80,),
    "info deploy": (80,),
    "info docs": (80,),
    "queue build": (80, 120),
    "queue": (80, 120),
    "queue docs": (80,),
    "top -n 1": (80, 120),
    "jobs": (80, 120, 50),
    "jobs 'r*'": (80,),
    "jobs 'none*'": (80,),
    "jobs --json 'r*'": (80,),
    "check": (80,),
    "check build": (80,),
    "check nightly": (80,),
    "check --max-held 1m 'd*'": (80,),
    "check --leader deploy": (80,),
    "run --verbose -w 60 deploy true": (120,),
}
# What the scripted daemon knows. No process has a pid above 4194303, so those jobs are seen as other users see them.
RUN = "holder=here uid={uid} user=alice comm=redmutex owner=connection"
LOCKS = {
    "rig": [
        "locked=true holder=here waiters=0 uid={uid} user=alice note=benchmarks%20until%20six held=60000 "
        "ttl=14340000 fence=1841444575399511041 owner=none"
    ],
    "build": [
        "locked=true holder=here waiters=3 pid={0} uid={uid} user=alice comm=sh held=0 ttl=2073600000 "
        "fence=1841444575399511040 owner=connection"
    ],
    "db": [f"locked=true waiters=0 {RUN} pid=4200001 note=report held=1000 mode=shared holders=2"],
    "deploy": [
        "locked=true holder=elsewhere waiters=0 host=web2 user=bob pid=812 comm=deploy.sh held=123000 "
        "ttl=3540000 note=don%E2%80%99t%20%C2%9B2J%9B%E2%80%AEstop"
    ],
    "docs": ["locked=false holder=none waiters=0"],
    "gpu": [
        "locked=false holder=here waiters=0 slots=4 taken=2",
        f"slot=1 locked=true {RUN} pid=4200002 note=eval held=5000",
        f"slot=3 locked=true {RUN} pid=4200003 note=train held=4320000",
    ],
    "job-*": ["family=yes members=0"],
    "nightly": ["locked=true holder=none waiters=0 resting=540000"],
    "/var/lib/jenkins/workspace/app@2": ["locked=true holder=elsewhere waiters=1 ttl=9120"],
    "%E6%97%A5%E6%9C%AC-e%CC%81": ["locked=unknown holder=none waiters=0"],
}
STORES = {
    "deploy": "url=rediss://cache.example:6380 key=red_mutex_lock:deploy",
    "docs": "failure=redis://old.example:6379:%20NOPERM;%20hint:%20see%20ACL url=redis://old.example:6379 key=docs",
}
QUEUES = {
    "build": [
        "place=1 pid={1} uid={uid} user=alice comm=sh waited=3000 priority=5",
        "place=2 uid={uid} user=alice note=make waited=93000 priority=0 away=540000",
        "place=3 pid=4200004 uid={uid} user=bob comm=redmutex note=cargo waited=1000 priority=0 mode=shared",
    ],
    "/var/lib/jenkins/workspace/app@2": ["place=1 pid=4200005 uid={uid} user=ci comm=java waited=41000 priority=0"],
}
JOBS = {
    "nightly": "result=ok due=2114906400000 deadline=2114992800000 succeeded=21600000",
    "report": "result=failed due=2114830800000 deadline=2114917200000 succeeded=97200000",
    "cleanup": "result=late due=2114823600000 deadline=2114910000000 succeeded=104400000",
    "import": "result=running due=2114841000000 deadline=2114841600000 succeeded=600000 held=41000",
    "rotate": "result=missed due=2114737200000 deadline=2114823600000",
    "sync%E2%80%AE": "result=overrunning due=2114834400000 deadline=2114838000000 succeeded=9000000 held=7200000",
}


def answer(verb: str, name: str) -> list[str]:
    """The reply of the scripted daemon, without tags."""
    if verb == "LIST":
        names = [known for known in LOCKS if re.fullmatch((name or "*").replace("*", ".*"), known)]
        return [*(f"ITEM {known} {item}" for known in names for item in LOCKS[known]), f"OK {len(names)}"]
    if verb == "QUEUE":
        waiters = QUEUES.get(name, [])
        return [*(f"ITEM {name} {waiter}" for waiter in waiters), f"OK {len(waiters)} waiters={len(waiters)}"]
    if verb == "JOBS":
        names = [known for known in JOBS if name in ("", "*", "%2A", known)]
        return [*(f"ITEM {known} {JOBS[known]}" for known in names), f"OK {len(names)}"]
    if verb == "INFO" and name not in LOCKS:
        return ["OK locked=false holder=none waiters=0 url=local:"]
    if verb == "INFO":
        return [f"OK {LOCKS[name][0]} {STORES.get(name, 'url=local:')}"]
    return [{"HELLO": "OK redmutexd version=9.0.0 protocol=1", "STATS": "OK 0"}.get(verb, "OK")]


def serve(listener: socket.socket, pids: list[int]) -> None:
    """Plays a daemon for one client after the other. An ACQUIRE is refused after the first INFO."""
    while True:
        try:
            peer = listener.accept()[0]
        except OSError:  # the listener has been shut down
            return
        with peer, peer.makefile("r", encoding="ascii") as requests:
            refusal = []
            for request in requests:
                tag, verb, name = [*request.split(), ""][:3]
                if verb == "ACQUIRE":
                    refusal = [f"{tag} ERR already_locked"]
                    continue
                lines = [f"{tag} {line.format(*pids, uid=os.geteuid())}" for line in answer(verb, name)]
                if verb == "INFO":
                    lines = lines + refusal
                    refusal = []
                peer.sendall("".join(f"{line}\n" for line in lines).encode())


def at_terminal(words: list[str], columns: int, env: dict[str, str]) -> str:
    """What the command prints on a terminal of that width."""
    master, slave = pty.openpty()
    fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 50, columns, 0, 0))
    output = b""
    with subprocess.Popen([f"{BUILD}/client/redmutex", *words], env=env, stdin=slave, stdout=slave, stderr=slave):
        os.close(slave)
        with open(master, "rb", buffering=0) as screen, contextlib.suppress(OSError):  # EIO at the end
            while chunk := screen.read(4096):
                output += chunk
    return output.decode().replace("\r\n", "\n")


class Golden(unittest.TestCase):
    def setUp(self) -> None:
        self.daemon = Daemon(SECTIONS)
        self.addCleanup(self.daemon.end)
        self.directory = os.path.dirname(self.daemon.path)

    def shell(self, command: str) -> str:
        """The output of a command, and its exit status."""
        env = {"PATH": f"{BUILD}/client:{self.directory}/bin:/usr/bin:/bin", "REDMUTEX_SOCKET": self.daemon.path}
        done = subprocess.run(
            ["sh", "-c", command],
            env=env,
            cwd=self.directory,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            timeout=WAIT_S,
        )
        return done.stdout + (f"[{done.returncode}]\n" if done.returncode else "")

    def compare(self, name: str, actual: str) -> None:
        path = GOLDEN / name
        if UPDATE:
            path.write_text(actual, encoding="utf-8")
        expected = path.read_text(encoding="utf-8")
        diff = difflib.unified_diff(expected.splitlines(True), actual.splitlines(True), str(path), "actual")
        self.assertTrue(
            actual == expected, "run this test with REDMUTEX_RECORD=1 if this is intended:\n" + "".join(diff)
        )

    def transcript(self, commands: list[str]) -> str:
        return "\n".join(f"$ {command}\n{self.shell(command)}" for command in commands)

    def test_errors(self) -> None:
        os.mkdir(f"{self.directory}/bin")
        os.symlink("/bin/true", f"{self.directory}/bin/make")
        commands = re.findall(r"^\$ (.*)", (GOLDEN / "errors.txt").read_text(encoding="utf-8"), re.MULTILINE)
        self.assertGreater(len(commands), 40)
        text = re.sub(r"\bpid \d+", "pid PID", self.transcript(commands))
        text = re.sub(r"\b(held|reserved) by [^ ]+", r"\1 by USER", text)
        self.compare("errors.txt", re.sub(r"\b(for|another) (\d+(ms|[dhms]))+\b", r"\1 TIME", text))

    def test_help(self) -> None:
        names = re.findall(r"^  ([a-z]+)  ", self.shell("redmutex --help"), re.MULTILINE)
        self.assertGreater(len(names), 12)
        self.compare("help.txt", self.transcript(["redmutex help", *(f"redmutex help {name}" for name in names)]))

    def start_job(self, directory: str, *argv: str) -> int:
        """Starts an idle process that shows as `argv` in ~/`directory`. Return: its pid."""
        cwd = Path(self.directory, directory)
        cwd.mkdir(parents=True, exist_ok=True)
        (cwd / argv[1]).write_text("echo; read line\n", encoding="utf-8")
        job = subprocess.Popen(argv, executable="/bin/sh", cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.addCleanup(job.communicate)
        assert job.stdout is not None
        job.stdout.readline()
        until("an idle job", lambda: state_of(job.pid) == "S")
        return job.pid

    def test_screens(self) -> None:
        pids = [self.start_job("src/app", "make", "test"), self.start_job("src/lib", "make", "lint")]
        path = f"{self.directory}/scripted"
        with socket.socket(socket.AF_UNIX) as listener:
            listener.bind(path)
            listener.listen()
            server = threading.Thread(target=serve, args=(listener, pids), daemon=True)
            server.start()
            env = {"HOME": os.path.realpath(self.directory), "REDMUTEX_SOCKET": path, "TERM": "dumb", "TZ": "UTC0"}
            text = "\n".join(
                f"$ redmutex {words}  # {columns} columns\n{at_terminal(shlex.split(words), columns, env)}"
                for words, widths in SCREENS.items()
                for columns in widths
            )
            listener.shutdown(socket.SHUT_RDWR)
            server.join(WAIT_S)
        for pid, shown in zip(pids, ("21490", "21533")):
            text = re.sub(rf"\bpid {pid}\b", f"pid {shown}", text).replace(f"  {pid:<7}  ", f"  {shown:<7}  ")
        self.compare("screens.txt", re.sub(r"\d\d:\d\d:\d\d", "11:54:40", text))
