# SPDX-License-Identifier: MIT
"""Each cell of "Which lock survives what" in safety.md. The expected results are read from that page."""

import os
import re
import resource
import signal
import sys
import unittest
from pathlib import Path

import holders
import world
from versions import NO_NODE, has_node

from restart_case import BUSY_HOLDER, RestartCase, ask

EXIT_LOST = 76
SOCKET_HOLDER = """
import os, signal, socket, sys
name, owner, habit = sys.argv[1:]
peer = socket.socket(socket.AF_UNIX)
peer.connect(os.environ["REDMUTEX_SOCKET"])
peer.sendall(f"ACQUIRE {name} owner={owner % {'pid': os.getpid()}}\\n".encode())
print("held" if peer.recv(4096).startswith(b"OK ") else "refused", flush=True)
while habit == "reads" and peer.recv(4096):
    pass
signal.pause()
"""
NODE_HOLDER = """
const { Client } = await import(process.argv[1]);
await new Client(JSON.parse(process.argv[3])).acquire(process.argv[2]);
console.log("held");
process.stdin.resume();
"""
SOCKET = [sys.executable, "-c", SOCKET_HOLDER, "NAME"]
NODE = ["node", "--input-type=module", "-e", NODE_HOLDER, f"{world.SRCDIR}/client/node/index.js", "NAME"]
# The start of each row's label, and the row's holders by the names of their locks.
ROWS = {
    "`redmutex run`": {
        "run": [holders.REDMUTEX, "run", "NAME", "--", "sh", "-c", "echo held; exec cat >/dev/null"],
    },
    "Node.js, or a lock that a process owns": {
        "socket-pid": [*SOCKET, "pid:%(pid)d", "reads"],
        "c-pid": [BUSY_HOLDER, "NAME", "pid"],
        "node": [*NODE, "{}"],
    },
    "Python, or C with `redmutex_simple_lock()` or `restart_wait_ms`": {
        "python": [sys.executable, "-c", holders.PYTHON_HOLDER, "NAME", "exclusive"],
        "c-simple": [BUSY_HOLDER, "NAME", "simple"],
        "c-resuming": [BUSY_HOLDER, "NAME", "resuming"],
    },
    "A plain client that does not read": {
        "socket": [*SOCKET, "connection", "sleeps"],
        "c-default": [BUSY_HOLDER, "NAME"],
    },
    "A plain client whose socket is read": {
        "socket-reader": [*SOCKET, "connection", "reads"],
        "c-thread": [BUSY_HOLDER, "NAME", "thread"],
        "node-connection": [*NODE, '{"reconnect": 0}'],
    },
}


def read_column(title: str) -> dict[str, str]:
    """Return what the column says about each holder."""
    section = Path(world.SRCDIR, "doc/safety.md").read_text("utf-8").partition("## Which lock survives what")[2]
    header, _, *rows = (line.strip("| ").split(" | ") for line in re.search(r"(?m)(^\|.*\n)+", section)[0].splitlines())
    assert len(rows) == len(ROWS) and all(row[0].startswith(label) for row, label in zip(rows, ROWS)), rows
    return {name: row[header.index(title)].strip("*") for row, names in zip(rows, ROWS.values()) for name in names}


@unittest.skipUnless(has_node(), NO_NODE)
class Survival(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.programs = {}
        for row in ROWS.values():
            for name, command in row.items():
                argv = [name if word == "NAME" else word for word in command]
                self.programs[name] = self.start_holder(*argv, PYTHONPATH=f"{world.SRCDIR}/client/python")
        world.until("the thread's request", lambda: " waiters=1" in ask(self.host, "INFO c-thread"))

    def check_column(self, title: str) -> None:
        cells = read_column(title)
        kept = [name for name, cell in cells.items() if cell.startswith("kept")]
        self.assert_freed(*(cells.keys() - kept))
        for name in kept:
            self.assertRegex(ask(self.other, f"ACQUIRE {name}"), "^ERR already_locked", name)
        for name, cell in cells.items():
            process = self.programs[name].process
            if cell == "the job is stopped":
                self.assertEqual(process.wait(world.WAIT_S), EXIT_LOST)
            else:
                self.assertIsNone(process.poll(), name)
        if self.host.process is None:
            self.host.start()
        self.assert_kept(*kept)
        for program in self.programs.values():
            program.process.terminate()
        self.assert_freed(*cells)

    def test_reload(self) -> None:
        self.host.signal(signal.SIGHUP)
        self.host.until_it_logs("reloaded")
        self.check_column("reload, or upgrade in place")

    def test_upgrade_in_place(self) -> None:
        self.host.signal(signal.SIGUSR2)
        self.host.until_it_logs("upgrade: from")
        self.check_column("reload, or upgrade in place")

    def test_restart(self) -> None:
        self.restart()
        self.check_column("restart")

    def test_crash(self) -> None:
        self.host.kill()
        self.host.start()
        self.check_column("crash, or killed by systemd's watchdog")

    def test_watchdog(self) -> None:
        resource.prlimit(self.host.process.pid, resource.RLIMIT_CORE, (0, 0))
        self.host.signal(signal.SIGABRT)
        self.host.wait()
        self.host.start()
        self.check_column("crash, or killed by systemd's watchdog")

    def test_stop(self) -> None:
        self.assertEqual(self.host.stop(), 0)
        self.check_column("stop, or the host's shutdown")

    def test_after_a_stop_the_lock_of_a_process_expires(self) -> None:
        self.take(f"job owner=pid:{os.getpid()} renew=yes ttl=2000")
        self.assertEqual(self.host.stop(), 0)
        self.assert_freed("job")
