# SPDX-License-Identifier: MIT
"""Runs the examples in the documentation and in all manual pages.

They use the daemon and the command line of this build. Programs in C use the installed library, with the
flags of pkg-config. Only names that depend on the machine are replaced: paths below /tmp, /etc and /run,
hosts of Redis servers, and users and groups.

The kind of an example is the word behind the three backticks of its block, or shows at its beginning: sh,
cron, console, session, ini, make, c, py or acl. Other examples are for other products, or in NOT_RUN.
"""

import contextlib
import functools
import grp
import os
import pwd
import re
import shutil
import socket
import subprocess
import sys
import time
import unittest
from typing import Iterator

import installed
import own_machine
import world
from installed import CC
from pages import examples_of
from world import BUILD, SRCDIR


WAIT_S = 30
PAGES = [
    "README.md",
    "doc/c.md",
    "doc/coming-from.md",
    "doc/jobs.md",
    "doc/monitoring.md",
    "doc/scheduled-jobs.md",
    "doc/service.md",
    "doc/troubleshooting.md",
    "examples/systemd/README.md",
    "doc/man/redmutex.1.md",
    "doc/man/libredmutex.3.md",
    "doc/man/redmutexd.ini.5.md",
    "doc/man/redmutexd.8.md",
    "doc/man/redmutex-protocol.7.md",
]
# Examples for other products, and ours that other tests run: check_python.py, check_monitoring.py,
# check_fences.py and client/node/test/user.test.mjs.
FOREIGN = ("text", "python", "js", "java", "yaml", "sql")
# Examples that build the tree, or need root, a terminal or an installation. tests/systemd/install.sh runs README's.
NOT_RUN = ("sudo ", "$ sudo ", "scripts/", "cc ", "$ redmutex run deploy -- sleep 30 &")
DEFAULT_INI = "[defaults]\nurl = local:\n[mutex *]\nrenew = no\n"

tmp = "/tmp/rmx-examples"
redis_processes = []  # they end with the namespace
servers = {}


# ---------------------------------------------------------------------- the reader's machine


def redis_server(host):
    """Starts a Redis server for each host that an example names. Return: the path of its socket"""
    if host not in servers:
        path = os.path.join(tmp, f"{len(servers)}.redis")
        command = ["redis-server", "--port", "0", "--unixsocket", path, "--save", "", "--dir", tmp]
        redis_processes.append(subprocess.Popen(command, stdout=subprocess.DEVNULL))
        ping = ["redis-cli", "-s", path, "ping"]
        world.until(path, lambda: subprocess.run(ping, capture_output=True, check=False).returncode == 0, WAIT_S)
        servers[host] = path
    return servers[host]


def set_password(word):
    """Sets the password of all servers; "": none."""
    for path in servers.values():
        command = ["redis-cli", "-s", path, "-a", PASSWORD, "config", "set", "requirepass", word]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def require_password(password_file):
    """Gives all servers a password, and writes it to the file that a match has found. None: no password."""
    if password_file:
        path = os.path.expanduser(password_file.group(1))
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(PASSWORD + "\n")
        os.chmod(path, 0o600)
    set_password(PASSWORD if password_file else "")


@contextlib.contextmanager
def password_of_url(text: str) -> Iterator[None]:
    """The servers require a password meanwhile, if a URL in the text has a password_file."""
    password_file = re.search(r"password_file=(\S+)", text)
    if password_file:
        require_password(password_file)
    yield
    if password_file:
        require_password(None)


def put_in_place(text):
    def here(match):
        word = match.group()
        if match.group("host"):
            return "unix://" + redis_server(match.group("host"))
        if word == "/run/redmutexd/redmutexd.sock":
            return SOCKET
        if word.startswith("/"):
            return tmp + word
        if word[0].isdigit():
            return os.path.join(tmp, "metrics")
        key = match.group("key")
        if key.startswith("allow_users"):
            return key + pwd.getpwuid(os.getuid()).pw_name
        return key + grp.getgrgid(os.getgid()).gr_name

    return re.sub(
        r"(redis:/|unix:)/(?P<host>localhost|cache(?!\.)|[\w-]+(\.[\w-]+)+|/run/redis/redis-server.sock)(:\d+)?"
        r"|/run/redmutexd/redmutexd.sock|/(etc|tmp|run/user/1000)/"
        r"|(?m:^)(?P<key>(allow_users|allow_groups|socket_group|admin_group) *= *)\S.*"
        r"|(?<=metrics_listen = )[\d.:]+",
        here,
        text,
    )


class Machine:
    """A daemon with the configuration that was shown last."""

    def __init__(self):
        self.process = None
        self.path = os.path.join(tmp, "etc", "redmutexd.ini")

    def configure(self, text):
        self.stop()
        require_password(re.search(r"^password_file = ([/~].*\.password)$", text, re.MULTILINE))
        if "[redmutexd]" in text:
            text = text.replace("[redmutexd]", f"[redmutexd]\nsocket = {SOCKET}", 1)
        else:
            text = f"[redmutexd]\nsocket = {SOCKET}\n" + text
        with open(self.path, "w", encoding="utf-8") as file:
            file.write(text)
        subprocess.run([DAEMON, "-t", "-c", self.path], check=True)
        self.log = open(os.path.join(tmp, "log"), "w", encoding="utf-8")
        self.process = subprocess.Popen([DAEMON, "-c", self.path], stderr=self.log)
        world.until("the daemon", lambda: world.accepts(SOCKET), WAIT_S)

    def stop(self):
        if self.process:
            self.process.terminate()
            self.process.wait(WAIT_S)
            self.process = None
            self.log.close()


def executable(path, text):
    with open(path, "w", encoding="utf-8") as file:
        file.write("#!/bin/sh\n" + text)
    os.chmod(path, 0o755)


def furnish():
    for directory in ("bin", "etc", "run/user/1000", "tmp", "work"):
        os.makedirs(os.path.join(tmp, directory), mode=0o700)
    os.environ["XDG_RUNTIME_DIR"] = os.environ["HOME"] = os.path.join(tmp, "run/user/1000")
    os.symlink(os.path.join(BUILD, "client", "redmutex"), os.path.join(tmp, "bin", "redmutex"))
    os.symlink(DAEMON, os.path.join(tmp, "bin", "redmutexd"))
    # What the examples run, and whose effects are not of interest here.
    for name in ("systemctl", "usermod"):
        executable(os.path.join(tmp, "bin", name), "exit 0\n")
    executable(os.path.join(tmp, "bin", "report"), "echo report\n")
    executable(os.path.join(tmp, "work", "deploy.sh"), 'test -n "$REDMUTEX_FENCE"\n')
    executable(os.path.join(tmp, "work", "import.sh"), 'test -n "$REDMUTEX_SLOT"\n')
    for name in ("backup.sh", "deploy", "dump", "load", "report", "train"):
        executable(os.path.join(tmp, "work", name), "exit 0\n")
    with open(os.path.join(tmp, "work", "Makefile"), "w", encoding="utf-8") as file:
        file.write("test:\n")
    os.environ["PATH"] = os.path.join(tmp, "bin") + ":" + os.environ["PATH"]
    os.environ["REDMUTEX_SOCKET"] = SOCKET
    os.environ["PYTHONPATH"] = os.path.join(SRCDIR, "client", "python")
    os.environ["SHELL"] = "/bin/sh"
    os.environ.pop("MAKEFLAGS", None)
    os.environ.pop("MAKELEVEL", None)


# ---------------------------------------------------------------------- running them

LOCK = re.compile(r"(?<![\w+/])[A-Za-z0-9+/]{43}=")


def plain(line):
    """A line of output without the parts that differ in each run."""
    line = LOCK.sub("<lock>", line.rstrip())
    line = re.sub(r"\b(ttl|fence|pid|uid|held|version)=\S+", r"\1=", line)
    return re.sub(r"\b\d{16,}\b", "<fence>", line)


def run_sh(example, _machine):
    script = os.path.join(tmp, "example.sh")
    text = put_in_place(example.text)
    executable(script, text)
    with password_of_url(text):
        run_text(["bash", "-eu", script], "")


def zone_at_3() -> str:
    """A time zone in which it is 03:00, the time of the nightly jobs."""
    return time.strftime("TEST+%H:%M:%S", time.gmtime(time.time() - 3 * 3600))


def run_cron(example, _machine):
    """Runs the line of a crontab as ten hosts would. One of them runs the job, and all succeed."""
    *settings, line = re.sub("@reboot.*\n", "", example.text).rstrip("\n").split("\n")
    assert all(re.fullmatch(r"\w+=\S+", setting) for setting in settings), settings
    fields, command = re.fullmatch(r"((?:\S+ +){5})(.*)", line).groups()
    schedule = re.search(r"--once-per '(.*?)'", command)
    assert not schedule or schedule.group(1).split() == fields.split(), "the line has two schedules"
    command = re.sub(r"dump > [\w.]+", "report", put_in_place(command).replace("/srv", tmp))
    env = {**os.environ, **dict(put_in_place(setting).split("=", 1) for setting in settings)}
    env.update(PATH=os.environ["PATH"], TZ=zone_at_3())
    if "--url" in command:
        del env["REDMUTEX_SOCKET"]
    with password_of_url(put_in_place(example.text)):
        jobs = [
            subprocess.Popen(["/bin/sh", "-c", command], env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            for _ in range(10)
        ]
        ends = [(job.wait(WAIT_S), job.communicate()[0]) for job in jobs]
    assert sorted(ends) == 9 * [(0, b"")] + [(0, b"report\n")], ends


def run_make(example, _machine):
    """Runs the first target of a Makefile, whose target run-tests needs the lock."""
    with open(os.path.join(tmp, "Makefile"), "w", encoding="utf-8") as file:
        file.write(example.text + 'run-tests:\n\ttest -n "$$REDMUTEX_NAME"\n')
    run_text(["make", "-C", tmp], "")
    if "command -v redmutex" in example.text:
        with open(os.path.join(tmp, "Makefile"), "w", encoding="utf-8") as file:
            file.write(example.text + 'run-tests:\n\techo "ran under [$$REDMUTEX_NAME]"\n')
        printed = run_text(["env", "PATH=/nonexistent", shutil.which("make"), "-s", "-C", tmp], "")
        assert "ran under []" in printed, f"without redmutex: {printed}"


def run_py(example, _machine):
    run_text([sys.executable, "-"], put_in_place(example.text))


def run_text(command, text):
    done = subprocess.run(
        command,
        input=text,
        cwd=os.path.join(tmp, "work"),
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=WAIT_S,
    )
    assert done.returncode == 0, f"status {done.returncode}: {done.stdout}"
    return done.stdout


def run_console(example, machine):
    """Runs commands that follow a prompt, and compares the output that follows each of them."""
    commands = []
    for line in example.text.rstrip("\n").split("\n"):
        if line.startswith(("$ ", "# ")):
            commands.append((line[2:], []))
        else:
            commands[-1][1].append(re.sub(r"\s+#.*$", "", line))
    script = []
    expected = []
    for number, (command, output) in enumerate(commands):
        shown = re.match(r"cat (\S+\.ini)$", command)
        if shown and shown.group(1).startswith("/etc/"):
            machine.configure(put_in_place("\n".join(output) + "\n"))
            continue
        if shown:
            with open(os.path.join(tmp, "work", shown.group(1)), "w", encoding="utf-8") as file:
                file.write(put_in_place("\n".join(output) + "\n"))
        # The path of the default configuration is compiled in.
        command = put_in_place(command).replace("redmutexd -t &&", f"redmutexd -t -c {machine.path} &&")
        script += [f"echo '=== {number}'", command]
        expected += [f"=== {number}"] + [plain(put_in_place(line)) for line in output]
    printed = run_text(["bash"], "\n".join(script) + "\n")
    got = [plain(line) for line in printed.rstrip("\n").split("\n")]
    assert got == expected, f"expected {expected}, got {got}"


def run_session(example, _machine):
    """Sends lines to the daemon and compares its replies. Tokens stand for the real ones."""
    locks = {}
    begun = time.monotonic()
    with socket.socket(socket.AF_UNIX) as peer:
        peer.settimeout(WAIT_S)
        peer.connect(SOCKET)
        replies = peer.makefile("r")
        for line in example.text.rstrip("\n").split("\n"):
            if line.startswith("$ "):
                continue
            received = line.startswith("< ") or re.match(r"(OK|ERR|ITEM|EVENT)\b", line)
            line = re.sub("^[<>] ", "", line)
            if not received:
                peer.sendall(LOCK.sub(lambda m: locks[m.group()], line).encode() + b"\n")
                continue
            reply = replies.readline()
            assert plain(reply) == plain(line), f"expected {line}, got {reply}"
            for shown, real in zip(LOCK.findall(line), LOCK.findall(reply)):
                locks[shown] = real
    assert time.monotonic() - begun < WAIT_S


def run_ini(example, machine):
    machine.configure(put_in_place(example.text))


def run_acl(example, _machine):
    """Checks that the ACL rule permits all commands of the daemon."""
    path = redis_server("acl")
    words = example.text.split()
    done = subprocess.run(["redis-cli", "-s", path] + words, stdout=subprocess.PIPE, text=True)
    assert done.stdout == "OK\n", done.stdout
    secret = os.path.join(tmp, "secret")
    with open(secret, "w", encoding="utf-8") as file:
        file.write("secret\n")
    os.chmod(secret, 0o600)
    own = Machine()
    own.configure(
        f"[mutex order-*]\nkey = orders:{{name}}\nurl = unix://{path}\n"
        f"username = locker\npassword_file = {secret}\nannounce = yes\n"
    )
    run_text(
        ["bash", "-eu"],
        "lock=$(redmutex acquire --detach order-1)\n"
        'redmutex extend order-1 "$lock"\n'
        "redmutex exists order-1\nredmutex info order-1\n"
        'redmutex release order-1 "$lock"\n',
    )
    own.stop()
    with open(os.path.join(tmp, "log"), encoding="utf-8") as file:
        log = file.read()
    assert "NOPERM" not in log and "no permission" not in log.lower(), log


@functools.cache
def library():
    return installed.Library(os.path.join(tmp, "root"))


def build(source, compiler):
    return library().build(source, os.path.join(tmp, "program"), compiler)


def run_c(example, _machine):
    """Runs a program as it is printed. tests/recipes/check_c_recipes.py disturbs its work."""
    source = os.path.join(tmp, "example.c")
    with open(source, "w", encoding="utf-8") as file:
        file.write(example.text)
    run_text([build(source, CC)], "")


def run_order(machine):
    """Runs examples/order.c, as C and as C++."""
    machine.configure(DEFAULT_INI)
    source = os.path.join(SRCDIR, "examples", "order.c")
    for compiler in (CC, CXX + ["-x", "c++"], CC + ["-std=c11", "-pedantic"]):
        program = build(source, compiler)
        printed = run_text([program, "order-7"], "")
        assert [line.split()[0] for line in printed.split("\n")[:3]] == ["pack", "charge", "ship"]


RUN = {
    "sh": run_sh,
    "cron": run_cron,
    "make": run_make,
    "py": run_py,
    "console": run_console,
    "session": run_session,
    "ini": run_ini,
    "acl": run_acl,
    "c": run_c,
}

CXX = os.environ.get("CXX", "c++").split()
SOCKET = os.path.join(tmp, "d.sock")
PASSWORD = "SECRET"
DAEMON = os.path.join(BUILD, "daemon", "redmutexd")


class Examples(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        own_machine.require()  # examples use `redmutex --user`
        for tool in ("redis-server", "redis-cli", "pkg-config", "flock"):
            if not shutil.which(tool):
                raise unittest.SkipTest(f"{tool} is not installed")
        os.mkdir(tmp)
        furnish()
        cls.machine = Machine()
        cls.addClassCleanup(cls.machine.stop)

    def check_page(self, page):
        examples = examples_of(page)
        examples = [one for one in examples if one.kind not in FOREIGN and not one.text.startswith(NOT_RUN)]
        self.assertTrue(examples, "the page has no example that could be run")
        self.machine.configure(DEFAULT_INI)
        for path in servers.values():
            # Each page starts without the cooldowns and successes of the previous one.
            subprocess.run(["redis-cli", "-s", path, "flushall"], check=True, stdout=subprocess.DEVNULL)
        for example in examples:
            with self.subTest(f"{example}: {example.kind}"):
                self.assertIn(example.kind, RUN, example.text)
                if example.kind == "acl":
                    self.machine.stop()
                RUN[example.kind](example, self.machine)
            if example.kind == "acl":
                self.machine.configure(DEFAULT_INI)

    def test_pages(self):
        for page in PAGES:
            with self.subTest(page):
                self.check_page(page)

    def test_program_for_orders(self):
        run_order(self.machine)
