# SPDX-License-Identifier: MIT
"""Promise 8: whatever happens to the daemon, a lock of each kind of client stays until its holder ends."""

import os
import resource
import signal
import sys
import time
import unittest

import holders
import world
from versions import NO_NODE, has_node

from restart_case import BUSY_HOLDER, RestartCase, ask

EXIT_LOST = 76
RECOVERY_S = 1.1  # by then, a new daemon has removed the locks that it has not adopted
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
NODE_THREAD = """
const { Worker } = await import("node:worker_threads");
new Worker(`
    const { Client } = require(${JSON.stringify(process.argv[1])});
    new Client().acquire(${JSON.stringify(process.argv[2])}).then(() => console.log("held"));
    setInterval(() => {}, 1000);
`, { eval: true, execArgv: [] });
process.stdin.resume();
"""
SOCKET = [sys.executable, "-c", SOCKET_HOLDER, "NAME"]
NODE = ["node", "--input-type=module", "-e"]
PACKAGE = f"{world.SRCDIR}/client/node/index.js"
# The holders, by the names of their locks.
HOLDERS = {
    "run": [holders.REDMUTEX, "run", "NAME", "--", "sh", "-c", "echo held; exec cat >/dev/null"],
    "socket": [*SOCKET, "connection", "sleeps"],
    "socket-reader": [*SOCKET, "connection", "reads"],
    "socket-pid": [*SOCKET, "pid:%(pid)d", "reads"],
    "c-default": [BUSY_HOLDER, "NAME"],
    "c-thread": [BUSY_HOLDER, "NAME", "thread"],
    "c-simple": [BUSY_HOLDER, "NAME", "simple"],
    "c-resuming": [BUSY_HOLDER, "NAME", "resuming"],
    "c-pid": [BUSY_HOLDER, "NAME", "pid"],
    "python": [sys.executable, "-c", holders.PYTHON_HOLDER, "NAME", "exclusive"],
    "node": [*NODE, NODE_HOLDER, PACKAGE, "NAME", "{}"],
    "node-connection": [*NODE, NODE_HOLDER, PACKAGE, "NAME", '{"reconnect": 0}'],
    "node-thread": [*NODE, NODE_THREAD, PACKAGE, "NAME"],
}


@unittest.skipUnless(has_node(), NO_NODE)
class Survival(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.programs = {}
        for name, command in HOLDERS.items():
            argv = [name if word == "NAME" else word for word in command]
            self.programs[name] = self.start_holder(*argv, PYTHONPATH=f"{world.SRCDIR}/client/python")
        world.until("the thread's request", lambda: " waiters=1" in ask(self.host, "INFO c-thread"))

    def assert_job_is_stopped(self) -> None:
        self.assertEqual(self.programs.pop("run").process.wait(world.WAIT_S), EXIT_LOST)
        self.assertRegex(ask(self.other, "ACQUIRE run"), "^OK")

    def assert_kept_until_the_holders_end(self) -> None:
        for name in self.programs:
            self.assertRegex(ask(self.other, f"ACQUIRE {name}"), "^ERR already_locked", name)
        if self.host.process is None:
            self.host.start()
        time.sleep(RECOVERY_S)
        self.assert_kept(*self.programs)
        for name, program in self.programs.items():
            self.assertIsNone(program.process.poll(), name)
            program.process.terminate()
        self.assert_freed(*self.programs)

    def test_reload(self) -> None:
        self.host.signal(signal.SIGHUP)
        self.host.until_it_logs("reloaded")
        self.assert_kept_until_the_holders_end()

    def test_upgrade_in_place(self) -> None:
        self.host.signal(signal.SIGUSR2)
        self.host.until_it_logs("upgrade: from")
        self.assert_kept_until_the_holders_end()

    def test_restart(self) -> None:
        self.restart()
        self.assert_kept_until_the_holders_end()

    def test_crash(self) -> None:
        self.host.kill()
        self.host.start()
        self.assert_kept_until_the_holders_end()

    def test_watchdog(self) -> None:
        resource.prlimit(self.host.process.pid, resource.RLIMIT_CORE, (0, 0))
        self.host.signal(signal.SIGABRT)
        self.host.wait()
        self.host.start()
        self.assert_kept_until_the_holders_end()

    def test_stop(self) -> None:
        self.assertEqual(self.host.stop(), 0)
        self.assert_job_is_stopped()
        self.assert_kept_until_the_holders_end()

    def test_shutdown_of_the_host(self) -> None:
        self.host.signal(signal.SIGPWR)
        self.assertEqual(self.host.wait(), 0)
        self.assert_job_is_stopped()
        for name in self.programs:
            self.assertIn(self.redis.ask("TTL", f"lock:{name}"), range(270, 306), name)

    def test_after_a_stop_the_lock_of_a_process_expires(self) -> None:
        self.take(f"job owner=pid:{os.getpid()} renew=yes ttl=2000")
        self.assertEqual(self.host.stop(), 0)
        self.assert_freed("job")
