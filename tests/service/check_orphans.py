# SPDX-License-Identifier: MIT
"""Promise 8 for connections without a proof of life at a crash, and for the ways in which a daemon stops."""

import os
import signal
import subprocess
import sys
import unittest

import world
from connection import Connection
from versions import NO_NODE, has_node

from restart_case import KINDS, RestartCase, ask

SHUTDOWN_LEASE_S = 300
MARGIN_S = 5
PLAIN_HOLDER = """
import os, socket, sys
peer = socket.socket(socket.AF_UNIX)
peer.connect(os.environ["REDMUTEX_SOCKET"])
peer.sendall(b"ACQUIRE job\\n")
print("held" if peer.recv(4096).startswith(b"OK ") else "refused", flush=True)
sys.stdin.read()
"""
# These take a lock at the first line, release it at the second, and stay.
PYTHON_HOLDER = """
import contextlib, redmutex
input()
with contextlib.suppress(redmutex.LockLost), redmutex.Client(reconnect=0).lock("job"):
    input("held\\n")
input("released\\n")
"""
NODE_HOLDER = """
const { Client } = await import(process.argv[1]);
const lines = (await import("node:readline")).createInterface({ input: process.stdin })[Symbol.asyncIterator]();
await lines.next();
const lock = await new Client({ reconnect: 0 }).acquire("job");
console.log("held");
await lines.next();
await lock.release().catch(() => undefined);
console.log("released");
"""


class Orphans(RestartCase):
    def crash(self) -> None:
        self.host.kill()
        self.host.start()

    def test_locks_stay_until_they_are_released_on_a_new_connection(self) -> None:
        clients = self.take_each_kind()
        for _ in range(2):
            self.crash()
            self.assert_kept(*clients)
        for name, client in clients.items():
            client.close()
            self.assert_kept(name)
            self.assertEqual(ask(self.host, f"RELEASE {name} {client.token}"), "OK")
        self.assert_freed(*clients)

    def test_lock_ends_with_its_process(self) -> None:
        holder = self.start_holder(sys.executable, "-c", PLAIN_HOLDER)
        self.crash()
        self.assert_kept("job")
        holder.process.kill()
        self.assert_freed("job")

    def test_process_that_started_after_the_grant_is_not_the_holder(self) -> None:
        """The stopped clock dates the grant before the start of its process, as if its pid had been reused."""
        clock = self.control_clock()
        clock.stop()
        clock.advance(-0.02)  # start times are rounded down to 10 ms
        self.start_holder(sys.executable, "-c", PLAIN_HOLDER)
        self.host.kill()
        self.host.before = []
        self.host.start()
        self.assertRegex(ask(self.other, "ACQUIRE job wait=30000"), "^OK")

    def test_lock_is_freed_if_only_a_relay_has_connected(self) -> None:
        with Connection(self.host.path, is_dead=True) as connection:
            connection.ok("ACQUIRE job")
            self.crash()
            self.assert_freed("job")

    def test_renewed_lock_gets_one_more_lease_through_any_further_crash(self) -> None:
        clock = self.control_clock()
        self.take("local-job renew=yes")
        for _ in range(2):
            self.crash()
            clock.advance(1790)
            self.assert_kept("local-job")
        clock.advance(30)
        self.assert_freed("local-job")

    def test_lease_that_ends_without_a_daemon_keeps_its_margin(self) -> None:
        clock = self.control_clock()
        clock.stop()
        for name, mode in (("writer", "exclusive"), ("readers", "shared")):
            self.take(f"{name} mode={mode} renew=yes ttl=100000")
        self.host.kill()
        clock.advance(99)  # a hundredth is taken off for drift
        self.host.start()
        clock.advance(MARGIN_S - 1)
        self.assert_kept("writer", "readers")
        clock.advance(2)
        self.assertEqual(ask(self.host, "PING"), "OK")
        self.assert_freed("writer", "readers")

    def test_margin_of_a_shared_lock_outlasts_its_other_holder(self) -> None:
        clock = self.control_clock()
        clock.stop()
        self.take("readers mode=shared renew=yes ttl=100000")
        token = self.take("readers mode=shared ttl=600000").token
        self.host.kill()
        clock.advance(99)
        self.host.start()
        self.assertEqual(ask(self.host, f"RELEASE readers {token}"), "OK")
        self.assertRegex(ask(self.other, "ACQUIRE readers"), "^ERR already_locked")
        clock.advance(MARGIN_S + 1)
        self.assertEqual(ask(self.host, "PING"), "OK")
        self.assert_freed("readers")

    def test_daemon_that_cannot_see_the_process_keeps_its_lock_for_a_lease(self) -> None:
        sandbox = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"]
        world.need_sandbox(sandbox)
        with Connection(self.host.path, is_dead=True) as connection:
            connection.ok("ACQUIRE job renew=yes ttl=4000")
            self.host.kill()
        self.host.before = sandbox
        self.host.start()
        self.host.until_it_logs("1 still held")
        self.assert_freed("job")

    def test_resume_takes_the_lock_back(self) -> None:
        token = self.take("job").token
        self.crash()
        with Connection(self.host.path) as connection:
            connection.ok(f"RESUME job {token}")
            self.assert_kept("job")
        self.assert_freed("job")

    def test_client_that_will_resume_is_not_told_and_delays_no_restart(self) -> None:
        clock = self.control_clock()
        connection = self.connect()
        connection.ok("HELLO resume=yes proof=no")
        connection.ok("ACQUIRE job")
        self.assertEqual(connection.proofs, [])
        clock.stop()
        self.restart()
        self.assertEqual(connection.socket.recv(1), b"")
        self.assert_kept("job")

    def check_library(self, *argv: str) -> None:
        holder = self.start_holder(*argv, PYTHONPATH=f"{world.SRCDIR}/client/python")
        self.crash()
        self.assert_kept("job")
        self.assertEqual(holder.ask(""), "released")
        self.assert_freed("job")
        self.assertIsNone(holder.process.poll())

    def test_python_that_does_not_reconnect_still_releases(self) -> None:
        self.check_library(sys.executable, "-c", PYTHON_HOLDER)

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_node_that_does_not_reconnect_still_releases(self) -> None:
        self.check_library("node", "--input-type=module", "-e", NODE_HOLDER, f"{world.SRCDIR}/client/node/index.js")


class Stops(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.clock = self.control_clock()

    def begin_stop(self, *numbers: signal.Signals) -> None:
        """The grace lasts until the test advances the clock."""
        self.clock.stop()
        with world.paused(self.host.process.pid):
            for number in numbers:
                self.host.signal(number)
        world.until("the stop", lambda: not os.path.exists(self.host.path))

    def end_finishing(self) -> None:
        self.clock.advance(5)
        self.assertEqual(self.host.wait(), 0)

    def take_with_proof(self, request: str) -> Connection:
        connection = self.connect()
        connection.ok("HELLO resume=yes")
        connection.ok(f"ACQUIRE {request}")
        return connection

    def test_only_a_job_is_told_and_learns_how_long_it_has(self) -> None:
        job, library = self.take_with_proof("job job=yes"), self.take_with_proof("library")
        self.begin_stop(signal.SIGTERM)
        self.assertRegex(job.read_line(), r"^EVENT LOST job \S+ shutdown ttl=5000$")
        self.assertEqual(library.ask("PING"), "OK")
        self.assertIn(" holder=here ", library.ask("INFO job"))

    def test_shutdown_ends_with_its_last_holder(self) -> None:
        holders = [*self.take_each_kind().values(), self.take_with_proof("library")]
        process = world.spawn(["sleep", "600"], os.devnull)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        observer = self.connect()
        observer.ok(f"ACQUIRE process owner=pid:{process.pid}")
        self.begin_stop(signal.SIGPWR)
        for holder in holders:
            holder.close()
        world.until("the releases", lambda: observer.ask("EXISTS library") == "OK false")
        process.kill()
        self.assertEqual(self.host.wait(), 0)
        for name in (*KINDS, "library", "process"):
            self.assertEqual(self.redis.ask("EXISTS", f"lock:{name}"), 0, name)

    def test_shutdown_leaves_a_lock_for_five_minutes_at_most(self) -> None:
        library = self.take_with_proof("library")
        parent = self.take("parent")
        self.take(f"parent nest=yes parent={parent.token}")
        for request in ("plain", "shared mode=shared", "handoff-one", "short ttl=60000 renew=yes"):
            self.take(request)
        self.begin_stop(signal.SIGPWR, signal.SIGTERM)  # as systemd sends them
        self.assertRegex(library.read_line(), "^EVENT LOST library .* shutdown$")
        self.end_finishing()
        keys = dict.fromkeys(("lock:library", "lock:plain", "lock:parent", "lock:shared"), SHUTDOWN_LEASE_S)
        for key, lease_s in {**keys, "handoff:handoff-one": SHUTDOWN_LEASE_S, "lock:short": 60}.items():
            self.assertIn(self.redis.ask("TTL", key), range(lease_s - 30, lease_s + MARGIN_S + 1), key)

    def test_new_daemon_waits_for_the_stopping_one(self) -> None:
        self.take("job")
        self.begin_stop(signal.SIGTERM)
        successor = subprocess.Popen([world.DAEMON, "-c", self.host.ini], stderr=subprocess.PIPE, text=True)
        self.addCleanup(successor.communicate)
        self.addCleanup(successor.kill)
        next(line for line in successor.stderr if "waiting for the previous daemon" in line)
        self.end_finishing()
        world.until("the new daemon", lambda: world.accepts(self.host.path))
        self.assert_kept("job")
