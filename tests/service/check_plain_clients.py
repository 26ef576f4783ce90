# SPDX-License-Identifier: MIT
"""Promise 8 for clients without a proof of life: their locks stay while they may be at work."""

import os
import shutil
import signal
import sys
import unittest
from pathlib import Path

import holders
import releases
import world
from connection import Connection
from versions import NO_NODE, has_node

from restart_case import KINDS, RestartCase, ask

# These speak the lines of resuming_holder.c, but stay after a loss.
PYTHON_HOLDER = """
import sys, redmutex
input()
lock = redmutex.Client(reconnect=0).acquire(sys.argv[1])
print("held", flush=True)
input()
try:
    lock.check()
except redmutex.LockLost as error:
    print("error", error.reason, flush=True)
input()
"""
NODE_HOLDER = """
import { readSync, writeSync } from "node:fs";
const { Client } = await import(process.argv[1]);
const block = () => readSync(0, Buffer.alloc(1));
block();
const lock = await new Client({ reconnect: 0 }).acquire("node");
lock.signal.onabort = () => writeSync(1, "error\\n");
writeSync(1, "held\\n");
block();
process.stdin.resume();
"""


def results_in_log(daemon: world.Daemon, request: str) -> list[str]:
    with Connection(daemon.path, skips_events=True) as connection:
        connection.ok(request)
        return [item.partition(" result=")[2].split()[0] for item in connection.items]


class PlainClients(RestartCase):
    def test_locks_stay_until_their_clients_read_or_close(self) -> None:
        readers, closers = self.take_each_kind("-read"), self.take_each_kind("-closed")
        for _ in range(2):
            self.restart()
            self.assert_kept(*readers, *closers)
        for name, client in readers.items():
            self.assertEqual(client.read(), f"EVENT LOST {name} {client.token} shutdown")
        for client in closers.values():
            client.close()
        self.assert_freed(*readers, *closers)

    def test_client_keeps_each_of_its_locks(self) -> None:
        client = self.take("first")
        for name, options in KINDS.items():
            client.say(f"ACQUIRE {name} {options}")
            client.read_grant()
        self.restart()
        self.assert_kept("first", *KINDS)
        client.close()
        self.assert_freed("first", *KINDS)

    def test_first_request_after_closing_finds_the_lock_free(self) -> None:
        replies = {
            "ACQUIRE {name}": "^OK ",
            "EXISTS {name}": "^OK false",
            "INFO {name}": "^OK locked=false",
            "WAIT {name}": "^OK",
            "RELEASE {name} {token} done=yes": "^ERR unlock_fail",
        }
        clients = {request: self.take_each_kind(f"-{request.split()[0]}") for request in replies}
        self.restart()
        for request, expected in replies.items():
            for name, client in clients[request].items():
                self.assert_kept(name)
                client.close()
                self.assertRegex(ask(self.host, request.format(name=name, token=client.token)), expected, name)

    def test_each_slot_and_each_share_stays_for_its_own_client(self) -> None:
        slots = [self.take("slots-two") for _ in range(2)]
        shares = [self.take("shared mode=shared") for _ in range(3)]
        self.restart()
        self.assert_kept("slots-two", "shared")
        for client in (slots[1], shares[0], shares[2]):
            client.close()
        self.take("slots-two")
        self.assert_kept("slots-two", "shared")
        shares[1].close()
        self.take("shared")

    def test_reading_only_the_grant_keeps_the_lock(self) -> None:
        client = self.request("job")
        client.await_input()
        self.restart()
        client.read_grant()
        self.assert_kept("job")
        self.assertEqual(client.read(), f"EVENT LOST job {client.token} shutdown")
        self.assert_freed("job")

    def test_client_that_reads_at_once_keeps_its_lock_until_it_releases(self) -> None:
        clock = self.control_clock()
        releaser, reader = self.take("released"), self.take("read")
        clock.stop()
        self.host.signal(signal.SIGUSR1)
        self.assertEqual(releaser.read(), f"EVENT LOST released {releaser.token} shutdown")
        releaser.say(f"RELEASE released {releaser.token}")
        self.assertRegex(reader.read(), "^EVENT LOST read ")
        self.assertEqual(releaser.read(), "OK")
        clock.advance(1)
        self.assertEqual(self.host.wait(), 0)
        self.assertEqual(self.redis.ask("KEYS", "lock:re*"), [b"lock:read"])
        self.host.before = []
        self.host.start()
        reader.close()
        self.assert_kept("read")
        self.assertEqual(results_in_log(self.host, "LOG"), ["shutdown"])
        self.assertEqual(ask(self.host, f"RELEASE read {reader.token}"), "OK")
        self.assert_freed("read")

    def test_lock_is_renewed_only_if_it_was_before(self) -> None:
        self.take("renewed ttl=8000 renew=yes")
        self.take("plain ttl=8500")
        self.restart()
        self.assert_freed("plain")
        self.assert_kept("renewed")

    def test_without_a_next_daemon_the_lock_stays_for_its_lease(self) -> None:
        client = self.take("long")
        self.take("short ttl=2000 renew=yes")
        self.stop_for_restart()
        client.close()
        self.assert_freed("short")
        self.assertRegex(ask(self.other, "ACQUIRE long"), "^ERR already_locked")

    def test_nested_lock_keeps_its_siblings_and_its_parent(self) -> None:
        parent = self.take("job")
        sibling = f"job nest=yes parent={parent.token}"
        child = self.take(sibling)
        self.restart()
        self.assertRegex(ask(self.host, f"ACQUIRE {sibling}"), "^ERR already_locked")
        child.close()
        child = self.take(sibling)
        parent.close()
        self.restart()
        self.assert_kept("job")
        child.close()
        self.assert_freed("job")

    def test_hold_continues_and_no_work_counts_as_done(self) -> None:
        clients = self.take("held hold=600000"), self.take("once once=600000")
        self.restart()
        self.assert_kept("held", "once")
        for client in clients:
            client.close()
        self.assertRegex(ask(self.other, "ACQUIRE once once=600000 wait=forever"), "^OK")
        world.until("the cooldown", lambda: "resting" in ask(self.other, "INFO held"))

    def test_break_frees_the_lock(self) -> None:
        self.take("job")
        self.restart()
        self.assert_kept("job")
        self.assertRegex(ask(self.host, "BREAK job"), "^OK")
        self.assert_freed("job")

    def test_reports_name_the_holder_and_one_end(self) -> None:
        client = self.take("job hold=1")
        self.restart()
        self.assertRegex(self.host.log_text(), f"job: .*{os.getpid()}.* keeps its locks")
        self.assertIn(f" pid={os.getpid()} ", ask(self.host, "INFO job"))
        self.assertEqual(results_in_log(self.host, "LOG job"), [])
        client.close()
        self.assertRegex(ask(self.other, "WAIT job wait=forever"), "^OK")
        self.assertEqual(results_in_log(self.host, "LOG job"), ["owner_ended"])
        world.until("the shared entry", lambda: results_in_log(self.other, "LOG job hosts=all") == ["owner_ended"])

    def test_stop_keeps_the_locks_of_busy_clients(self) -> None:
        parent = self.take("job")
        clients = {**self.take_each_kind(), "job": self.take(f"job nest=yes parent={parent.token}")}
        self.assertEqual(self.host.stop(), 0)
        parent.close()
        self.host.start()
        self.assert_kept(*clients)
        for client in clients.values():
            client.close()
        self.assert_freed(*clients)

    def test_without_a_proof_the_client_is_an_orphan(self) -> None:
        client = self.take("job")
        proofs = Path(f"{self.host.path}.held.alive")
        proofs.chmod(0o777)  # so the daemon does not trust it
        self.restart()
        self.assertEqual(client.read(), f"EVENT LOST job {client.token} shutdown")
        self.assert_kept("job")
        self.assertIn("stay for only one more lease", self.host.log_text())

    def test_locks_stay_through_upgrades_and_a_later_crash(self) -> None:
        clients = self.take_each_kind()
        for n_upgrades, end in enumerate((self.stop_for_restart, self.host.kill), 1):
            self.host.signal(signal.SIGUSR2)
            self.host.until_it_logs("upgrade: from", n_upgrades)
            end()
            self.host.start()
            self.assert_kept(*clients)

    def test_locks_of_the_last_release_stay_through_an_upgrade_and_a_crash(self) -> None:
        program = f"{self.host.directory}/redmutexd"
        shutil.copy(f"{releases.prefix(releases.last())}/sbin/redmutexd", program)
        self.restart(program)
        clients = {**self.take_each_kind(), "local-shared": self.take("local-shared mode=shared")}
        os.unlink(program)
        shutil.copy(world.DAEMON, program)
        self.host.signal(signal.SIGUSR2)
        self.host.until_it_logs("upgrade: from")
        self.assert_kept(*clients)
        self.host.kill()
        self.host.start()
        for name, client in clients.items():
            self.assertEqual(ask(self.host, f"RELEASE {name} {client.token}"), "OK", name)
        self.assert_freed(*clients)

    def test_last_release_keeps_the_locks_too(self) -> None:
        clients = self.take_each_kind()
        for _ in range(2):
            self.restart(f"{releases.prefix(releases.last())}/sbin/redmutexd")
            self.assert_kept(*clients)
        for client in clients.values():
            client.close()
        self.assert_freed(*clients)

    def check_library(self, name: str, holder: holders.Holder) -> None:
        self.restart()
        self.assert_kept(name)
        holder.send("")
        holder.expect("error")
        self.assert_freed(name)

    def test_python_that_does_not_reconnect(self) -> None:
        package = f"{world.SRCDIR}/client/python"
        self.check_library("py", self.start_holder(sys.executable, "-c", PYTHON_HOLDER, "py", PYTHONPATH=package))

    @unittest.skipUnless(has_node(), NO_NODE)
    def test_node_that_does_not_reconnect(self) -> None:
        package = f"{world.SRCDIR}/client/node/index.js"
        self.check_library("node", self.start_holder("node", "--input-type=module", "-e", NODE_HOLDER, package))

    def test_client_that_keeps_descriptors_does_not_get_the_proof(self) -> None:
        """Like the C and Python libraries of all releases, a Connection has room for one descriptor."""
        with Connection(self.host.path) as connection:
            connection.ok("ACQUIRE job")
            self.restart()
            self.assert_kept("job")
            self.assertRegex(connection.read_line(), "^EVENT LOST job ")
            self.assertEqual(len(connection.proofs), 1)
            self.assert_freed("job")

    def check_killed(self, *before: str) -> None:
        holder = self.start_holder(*before, holders.C_HOLDER, "job", "exclusive", "plain")
        self.restart()
        self.assert_kept("job")
        holder.process.kill()
        self.assert_freed("job")

    def test_killed_client_frees_the_lock(self) -> None:
        self.check_killed()

    def test_killed_client_in_another_pid_namespace_frees_the_lock(self) -> None:
        sandbox = ["unshare", "--map-root-user", "--pid", "--kill-child"]
        world.need_sandbox(sandbox)
        self.check_killed(*sandbox)
