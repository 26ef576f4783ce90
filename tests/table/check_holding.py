# SPDX-License-Identifier: MIT
"""What becomes of a held lock when something happens to its holder, its daemon or Redis."""

from __future__ import annotations

import os
import signal

from url_case import URL, WAIT_MS, Holder, UrlCase, for_clients, key_of, not_with, own_machine, world

from table_daemons import Service

LONG_LEASE = f"{URL}?host_timeout_seconds=3600"  # so that no lock of a test expires
RESTART = signal.SIGUSR1
CRASH = signal.SIGKILL

needs_state_file = not_with("url", because="its locks end with the daemon")
needs_lasting_daemon = not_with("sidecar", because="it ends with its pod, so doc/containers.md advises against it")


class HoldingCase(UrlCase):
    def hold(self) -> Holder:
        holder = self.holder(LONG_LEASE)
        holder.lock("a")
        return holder

    def until_free(self) -> None:
        world.until("the release", lambda: not self.is_held("a"))

    def restart(self, how: int) -> None:
        own_machine.end_daemons(how)
        if isinstance(self.file_daemon, Service):  # clients start the others
            self.file_daemon.server.wait()
            self.file_daemon.server.start()

    def assert_kept(self, holder: Holder) -> None:
        self.command("run", "-n", "a", "--", "true", status=1)
        holder.release()
        self.assertFalse(self.is_held("a"))


@for_clients()
class Lock(HoldingCase):
    def test_lease_is_the_host_timeout(self) -> None:
        self.holder().lock("a")
        self.assertIn(self.left_ms("a"), range(1, 65_001), "the lease, and its margin")

    def test_killed_holder_frees_its_lock(self) -> None:
        os.killpg(self.hold().process.pid, signal.SIGKILL)
        self.until_free()

    def test_release_in_an_outage_takes_effect_afterwards(self) -> None:
        holder = self.hold()
        with self.outage():
            holder.send("release")
            world.until("the request", lambda: '"release"} 1' in self.command("stats", url=LONG_LEASE).stdout.lower())
        self.until_free()

    @needs_lasting_daemon
    def test_holder_that_dies_in_an_outage_frees_its_lock_afterwards(self) -> None:
        holder = self.hold()
        with self.outage():
            os.killpg(holder.process.pid, signal.SIGKILL)
            holder.process.wait()
            self.end_pod_if_finished()
        self.until_free()

    def test_waiter_outlasts_a_crash_of_the_daemon(self) -> None:
        self.redis.ask("SET", key_of("a"), "other", "PX", 10 * WAIT_MS)
        holder = self.holder()
        holder.send(f"lock a {WAIT_MS}")
        world.until("the waiter", lambda: self.command("queue", "a").stdout)
        self.restart(CRASH)
        self.redis.ask("DEL", key_of("a"))
        holder.expect("ok")

    @needs_state_file
    def test_lock_outlasts_a_restart_and_a_crash(self) -> None:
        holder = self.hold()
        self.restart(RESTART)
        self.command("exists", "a")
        self.restart(CRASH)
        self.assert_kept(holder)

    @needs_state_file
    def test_lock_of_a_holder_that_dies_with_the_daemon_is_freed(self) -> None:
        holder = self.hold()
        world.signal_all(own_machine.daemons(), signal.SIGSTOP)
        os.killpg(holder.process.pid, signal.SIGKILL)
        self.restart(CRASH)
        if (self.client, self.daemon_kind) == ("node", "sidecar"):  # no proof, and the daemon cannot see the process
            self.command("run", "-n", "a", "--", "true", status=1)
            self.assertIn(self.left_ms("a"), range(1, 3_605_001), "the lease, and its margin")
        else:
            self.command("wait", "a")

    @not_with("url", because="it is never upgraded")
    def test_lock_outlasts_an_upgrade(self) -> None:
        holder = self.hold()
        world.signal_all(own_machine.daemons(), signal.SIGUSR2)
        world.until("the upgrade", lambda: "upgrades_total 1" in self.command("stats").stdout)
        self.assert_kept(holder)
