# SPDX-License-Identifier: MIT
"""The base of the tests of URLs, and of the table of situations: see for_clients(). They have a machine of their own.

Each client has a *holder*, a program that takes its URL from an argument or the environment. It ignores SIGTERM and
SIGHUP, and exits at the end of its input without releasing anything. It answers each line with one line:

    lock NAME WAIT_MS    ok TOKEN; HOLD_MS may follow WAIT_MS
    release              ok
    lost                 lost, once the lock is lost
    list                 ok NAME...
    ping, close          ok

The holders of the libraries also take these:

    check                ok, unless the lock is lost
    queue NAME           ok; a thread or task waits for the lock, and reports its result on standard error
    crowd N              ok N_GRANTED, after asking for n0, n1 and so on at once; not in blocking Python
    fork                 ok, after a child has exited normally
    daemonize            ok, from a child that has taken over while its parent exits; only in C
    exit                 exits, even with a waiter
    linger               exiting, from the last exit handler, which then waits for the end of the input

A failure is answered with `error STATUS`, after its text has gone to standard error.
"""

from __future__ import annotations

import contextlib
import glob
import itertools
import os
import re
import shutil
import string
import subprocess
import sys
import unittest
import warnings
import zlib
from pathlib import Path
from typing import Any, Callable, Iterator, Optional, Sequence, TypeVar

import own_machine
import world
from connection import Connection
from holders import WAIT_MS, Holder  # noqa: F401
from table_daemons import Service, Sidecar, UserDaemon
from timeouts import patient_url
from versions import NO_NODE, all_permissions, has_node

world.limit(900)  # each test runs once for each client

# Where every user can read the programs, and a new /tmp does not hide them.
TOOLS = "/mnt/url"
DAEMON = f"{TOOLS}/bin/redmutexd"
PYTHON = shutil.which("python3", path="/usr/bin") or sys.executable  # the latter may be in a home
PASSWORD = "s3cr+t"
PORT = 7001
URL = f"redis://app:{PASSWORD}@127.0.0.1:{PORT}"
OTHER_HOST = f"{URL}/0"  # the same locks, always through a URL daemon of their own
CONTAINER = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
# What pid 1 of a container may be.
INITS = {"none": [], "sh": ["sh", "-c", '"$@"; exit', "-"], "tini": ["tini", "--"], "dumb-init": ["dumb-init"]}
ANY_UID = 45066
AS_ANY_USER = ["setpriv", f"--reuid={ANY_UID}", f"--regid={ANY_UID}", "--clear-groups", "env", "-u", "HOME"]

HOLDERS = {
    "command": ["sh", f"{TOOLS}/holder.sh"],
    "c": [f"{TOOLS}/holder", "block"],
    "c_loop": [f"{TOOLS}/holder", "loop"],
    "python": [PYTHON, f"{TOOLS}/holder.py", "sync"],
    "aio": [PYTHON, f"{TOOLS}/holder.py", "aio"],
    "node": ["node", f"{TOOLS}/holder.js"],
}
LIBRARIES = [name for name in HOLDERS if name != "command"]
DAEMONS = ("url", "service", "sidecar", "user")

Rows = TypeVar("Rows")  # a test, or a class of tests


def configured_sbindir() -> str:
    makefile = Path(world.BUILD, "Makefile").read_text(encoding="utf-8")
    variables = dict(re.findall(r"^(prefix|exec_prefix|sbindir) = (.*)$", makefile, re.MULTILINE))
    path = variables["sbindir"]
    while "$" in path:
        path = string.Template(path).substitute(variables)
    return path


def install() -> None:
    os.makedirs(f"{TOOLS}/bin")
    for program in ("client/redmutex", "daemon/redmutexd"):
        shutil.copy(f"{world.BUILD}/{program}", f"{TOOLS}/bin")
    # The C library prefers an installed daemon to the one in PATH.
    if os.path.exists(installed := f"{configured_sbindir()}/redmutexd"):
        own_machine.mount("--bind", f"{TOOLS}/bin/redmutexd", installed)
    for path in [f"{world.BUILD}/tests/table/holder", *glob.glob(f"{world.SRCDIR}/tests/table/holder.*")]:
        shutil.copy(path, TOOLS)
    shutil.copy(f"{world.SRCDIR}/tests/client/confine.py", TOOLS)
    shutil.copytree(f"{world.SRCDIR}/client/python/redmutex", f"{TOOLS}/redmutex")
    unused = shutil.ignore_patterns("node_modules", "test")
    shutil.copytree(f"{world.SRCDIR}/client/node", f"{TOOLS}/node_modules/redmutex", ignore=unused)
    subprocess.run(["chmod", "-R", "a+rX,u+w", TOOLS], check=True)
    for name in [name for name in os.environ if name.startswith(("REDMUTEX_", "SSL_CERT_", "XDG_", "TMPDIR"))]:
        if not re.fullmatch(r"REDMUTEX(_\d+)+", name):  # the prefix of a release
            del os.environ[name]
    os.environ.update(PATH=f"{TOOLS}/bin:{os.environ['PATH']}", PYTHONPATH=TOOLS, NODE_PATH=f"{TOOLS}/node_modules")
    os.chdir("/")


if own_machine.is_inside():  # tests/run first imports a test outside
    install()


def daemons() -> list[int]:
    """The pids of the URL daemons."""
    found = []
    for pid in own_machine.daemons():
        with contextlib.suppress(OSError), open(f"/proc/{pid}/cmdline", "rb") as arguments:
            if b"--private" in arguments.read():
                found.append(pid)
    return found


def start_server(port: int, *arguments: str) -> Any:
    user = ["--user", "app", "on", f">{PASSWORD}", *all_permissions()]
    return world.Redis("--port", str(port), "--bind", "127.0.0.1", *user, *arguments)


def key_of(name: str) -> str:
    return f"red_mutex_lock:{name}"


def environment(url: Optional[str], **variables: str) -> dict[str, str]:
    return {**os.environ, **({} if url is None else {"REDMUTEX_URL": patient_url(url)}), **variables}


class Peer(Connection):
    """A connection to the daemon of a URL."""

    BATCH = 500

    def __init__(self, url: str, as_root: bool = True) -> None:
        changes_user = not as_root and os.environ["OWN_MACHINE_UID"] == "0"
        starter = [*(AS_ANY_USER if changes_user else []), "redmutex", "url-socket"]
        path = subprocess.check_output(starter, input=patient_url(url), text=True).split()[-1]
        super().__init__(path, ANY_UID if changes_user else 0)

    def acquire_many(self, numbers: range, options: str, release: bool = False) -> None:
        """The names are n0, n1 and so on."""
        for first in range(0, len(numbers), self.BATCH):
            grants = self.ok_all([f"@n{i} ACQUIRE n{i} {options}" for i in numbers[first : first + self.BATCH]])
            if release:
                self.ok_all([f"{tag} RELEASE {tag[1:]} {token}" for tag, _, token, *_ in grants])


class UrlCase(unittest.TestCase):
    """Each test has a server with a user for URL. All processes and sockets end with the test."""

    client = "command"  # of holder()
    daemon_kind = "url"  # which of DAEMONS serves URL for holder() and command()

    def setUp(self) -> None:
        if world.REDIS is None:
            self.skipTest("redis-server is not installed")
        if self.client == "node" and not has_node():
            self.skipTest(NO_NODE)
        warnings.simplefilter("ignore", ResourceWarning)  # end_all() reaps the processes
        self.holders: list[Holder] = []
        self.as_user: list[str] = []
        self.file_daemon: Service | UserDaemon | None = None
        self.addCleanup(self.end_all)
        self.redis = self.server(PORT)

    def end_all(self) -> None:
        own_machine.end_all()
        for holder in self.holders:
            holder.close()
        world.clean_up()
        own_machine.remove("/tmp/redmutex-url-*", "/dev/shm/redmutex-url-*")
        if self.daemon_kind == "user":
            own_machine.remove("/tmp/redmutexd-*", "/dev/shm/redmutexd-*", f"{own_machine.HOMES}/*/.*")

    server = staticmethod(start_server)

    def drop_root(self) -> None:
        """Run this test's clients as an ordinary user, since root is exempt from most limits."""
        self.require_root()
        self.as_user = ["setpriv", f"--reuid={own_machine.ALICE}", f"--regid={own_machine.ALICE}", "--clear-groups"]

    def start_daemon(self, url: str = URL, before: Sequence[str] = ()) -> None:
        """Start the service or the user daemon, with the URL's parameters. Otherwise the first client does that."""
        self.configured_url = url
        if self.daemon_kind == "user":
            self.file_daemon = UserDaemon(url, [*self.as_user, *before], "alice" if self.as_user else "me")
        elif self.daemon_kind == "service":
            self.file_daemon = Service(url, before, DAEMON)
        elif self.daemon_kind == "sidecar":
            self.file_daemon = Sidecar(url, [*CONTAINER, *before], DAEMON)

    def client_environment(self, url: Optional[str] = URL, **variables: str) -> dict[str, str]:
        """URL, with any parameters, selects this test's kind of daemon. Any other URL gets a URL daemon."""
        if self.daemon_kind == "url" or url is None or url.partition("?")[0] != URL:
            return environment(url, **variables)
        if self.file_daemon is None:
            self.start_daemon(url)
        assert self.file_daemon is not None
        self.assertIn(url, (URL, self.configured_url), "the daemon has started with other parameters")
        return environment(None, **{**self.file_daemon.variables, **variables})

    def end_pod_if_finished(self) -> None:
        if isinstance(self.file_daemon, Sidecar) and all(each.process.poll() is not None for each in self.holders):
            self.file_daemon.end_pod()

    def holder(
        self,
        url: Optional[str] = URL,
        *,
        client: str = "",
        before: Sequence[str] = (),
        argument: Optional[str] = None,
        cwd: Optional[str] = None,
        **variables: str,
    ) -> Holder:
        """url: for REDMUTEX_URL. before: a command that runs the holder. argument: a URL to pass in the call."""
        argv = [*before, *self.as_user, *HOLDERS[client or self.client]]
        if argument is not None:
            argv.append(patient_url(argument))
        holder = Holder(argv, self.client_environment(url, **variables), cwd=cwd, start_new_session=True)
        holder.after_exit = self.end_pod_if_finished
        self.holders.append(holder)
        return holder

    def command(
        self, *words: str, url: Optional[str] = URL, status: int = 0, before: Sequence[str] = (), **variables: str
    ) -> subprocess.CompletedProcess[str]:
        """Run redmutex(1), and check its exit status."""
        done = subprocess.run(
            [*before, *self.as_user, "redmutex", *words],
            env=self.client_environment(url, **variables),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=world.WAIT_S,
            check=False,
        )
        self.assertEqual(done.returncode, status, done.stderr)
        return done

    def is_held(self, name: str) -> bool:
        return bool(self.redis.ask("EXISTS", key_of(name)))

    def left_ms(self, name: str) -> int:
        """Negative if the lock is free."""
        return int(self.redis.ask("PTTL", key_of(name)))

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        if self.redis.ask("CONFIG", "SET", "port", 0) != b"OK":
            self.skipTest("this server cannot close its port")
        self.redis.ask("CLIENT", "KILL", "LADDR", f"127.0.0.1:{PORT}")  # also those that have yet to log in
        yield
        self.redis.ask("CONFIG", "SET", "port", PORT)

    paused = staticmethod(world.paused)

    def require_root(self) -> None:
        if os.environ["OWN_MACHINE_UID"] != "0":
            self.skipTest("only root can play other users")


def not_with(*kinds: str, because: str) -> Callable[[Rows], Rows]:
    """Keep a test, or a class below for_clients(), from running with some of DAEMONS."""
    assert because and set(kinds) < set(DAEMONS)

    def mark(rows: Rows) -> Rows:
        setattr(rows, "excluded_daemons", {*kinds, *getattr(rows, "excluded_daemons", ())})
        return rows

    return mark


def url_only(because: str) -> Callable[[Rows], Rows]:
    return not_with("service", "sidecar", "user", because=because)


def clients_of_row(tests: type, row: str, kind: str, clients: Sequence[str]) -> Sequence[str]:
    excluded = {name for each in (tests, getattr(tests, row)) for name in getattr(each, "excluded_daemons", ())}
    if kind in excluded:
        return []
    if world.TEST_EXHAUSTIVE:
        return clients
    first = zlib.crc32(row.encode())
    if world.TEST_ALL:
        kinds = [each for each in DAEMONS if each not in excluded]
        turns = range(kinds.index(kind), max(len(clients), len(kinds)), len(kinds))
        return [clients[(first + turn) % len(clients)] for turn in turns]
    position = first + DAEMONS.index(kind)
    positions = (position, position - 1) if kind == "url" else (position,)
    return [clients[each % len(clients)] for each in positions]


def for_clients(clients: Sequence[str] = tuple(HOLDERS)) -> Callable[[type], None]:
    """Replace a class of tests by one for each client and each of DAEMONS, such as Exit_python_service.

    Each test is a row of the table, and runs with every daemon, unless not_with() or url_only() says why not.
    It runs with two fixed clients of the URL daemon, and with one of each other daemon. With TEST_ALL=1, the daemons
    share all clients between them. With TEST_EXHAUSTIVE=1, each daemon gets all clients.
    """

    def define(tests: type) -> None:
        rows = [name for name in dir(tests) if name.startswith("test")]
        for client, kind in itertools.product(clients, DAEMONS):
            omitted = {row: None for row in rows if client not in clients_of_row(tests, row, kind, clients)}
            if len(omitted) < len(rows):
                name = f"{tests.__name__}_{client}_{kind}"
                members = {"__module__": tests.__module__, "client": client, "daemon_kind": kind, **omitted}
                setattr(sys.modules[tests.__module__], name, type(name, (tests,), members))

    return define
