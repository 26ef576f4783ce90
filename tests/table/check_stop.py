# SPDX-License-Identifier: MIT
"""A library's lock outlasts a stop of its daemon, and ends when its holder is done."""

from __future__ import annotations

import glob
import os
import select
import signal
import socket
from pathlib import Path

from url_case import LIBRARIES, URL, Holder, for_clients, not_with, own_machine, url_only, world

from bad_days import BadDayCase
from shared_clock import SharedClock

LONG_LEASE = f"{URL}?host_timeout_seconds=3600"
NO_DAEMON = "no daemon is running, so the lock stays until one starts or its lease ends"


class StopCase(BadDayCase):
    def hold(self, **variables: str) -> Holder:
        holder = self.holder(LONG_LEASE, **variables)
        holder.lock("a")
        return holder

    def begin_stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        (daemon,) = own_machine.daemons()
        os.kill(daemon, number)
        return int(daemon)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        daemon = self.begin_stop(number)
        world.until("the daemon's exit", lambda: own_machine.has_exited(daemon))

    def until_free(self) -> None:
        world.until("the release", lambda: not self.is_held("a"))

    def play_systemd(self) -> socket.socket:
        """Leave the service as `systemctl stop` does. Return its socket, on which a connection would start it."""
        Path(f"{self.service.path}.stopped").touch()
        self.service.kill()
        os.unlink(self.service.path)
        listener = socket.socket(socket.AF_UNIX)
        self.addCleanup(listener.close)
        listener.bind(self.service.path)
        listener.listen()
        listener.settimeout(world.WAIT_S)
        return listener


@for_clients(LIBRARIES)
class Stop(StopCase):
    @not_with("url", "user", because="the unit of the service sends this signal")
    def test_holder_that_ends_during_a_shutdown_frees_its_lock(self) -> None:
        holder = self.hold()
        self.begin_stop(signal.SIGPWR)
        holder.ask("release")
        self.until_free()

    @url_only("no other daemon loses its locks in a crash")
    def test_key_stays_after_a_crash_until_the_lost_lock_is_released(self) -> None:
        holder = self.hold()
        self.stop(signal.SIGKILL)
        self.assertEqual(holder.ask("lost"), "lost")
        self.command("run", "-n", "a", "--", "true", status=1)
        holder.send("release")
        holder.expect("error")
        holder.lock("a")

    @not_with("url", because="it ignores SIGTERM while it has clients")
    def test_lock_stays_after_the_stop_until_it_is_released(self) -> None:
        holder = self.hold()
        self.stop()
        self.assertTrue(self.is_held("a"))
        if self.daemon_kind in ("service", "sidecar"):  # clients start the others
            self.service.wait()
            self.service.start()
        self.command("run", "-n", "a", "--", "true", status=1)
        holder.release()
        self.assertFalse(self.is_held("a"))


@for_clients(["c", "c_loop"])
@not_with("url", "service", "sidecar", because="only the user daemon takes a stop for a restart")
class Logout(StopCase):
    def test_holder_that_ends_just_after_its_daemon_frees_a_long_lock(self) -> None:
        holder = self.hold()
        with self.paused(holder.process.pid):  # so that it starts no daemon
            daemon = self.begin_stop()
            world.until("the stop", lambda: not glob.glob("/tmp/redmutexd-*/*.sock"))
            holder.process.kill()
        world.until("the daemon's exit", lambda: own_machine.has_exited(daemon))
        self.assertFalse(self.is_held("a"))


@for_clients(LIBRARIES)
@not_with("url", "user", "sidecar", because="clients start those daemons, or they end together")
class WithoutDaemon(StopCase):
    def hold_on_test_clock(self) -> tuple[Holder, SharedClock]:
        self.start_daemon(LONG_LEASE)
        clock = SharedClock(self.service.directory)
        holder = self.hold(**clock.variables)
        self.assertEqual(holder.ask("check"), "ok")
        return holder, clock

    def assert_check_fails(self, holder: Holder) -> None:
        """Node.js has no call that waits for the daemon, but aborts the signal a moment later."""
        if self.client == "node":
            self.assertEqual(holder.ask("lost"), "lost")
        self.assertRegex(holder.ask("check"), "^error")
        self.assertIn("lost", holder.errors())

    def test_checks_pass_for_a_minute_and_start_no_service(self) -> None:
        holder, clock = self.hold_on_test_clock()
        listener = self.play_systemd()
        for _ in range(2):
            self.assertEqual(holder.ask("check"), "ok")
            clock.advance(20)
        self.assertEqual(holder.ask("check"), "ok")
        clock.advance(21)
        self.assert_check_fails(holder)
        self.assertEqual(select.select([listener], [], [], 0)[0], [])

    def test_minute_counts_from_the_last_check_of_a_busy_holder(self) -> None:
        holder, clock = self.hold_on_test_clock()
        self.service.kill()
        if self.client == "node":  # its event loop runs while it waits for a line, and notices the crash at once
            self.assertEqual(holder.ask("check"), "ok")
        clock.advance(61)
        self.assert_check_fails(holder)

    def test_check_after_a_long_step_waits_for_a_slow_restart(self) -> None:
        holder, clock = self.hold_on_test_clock()
        clock.stop()
        clock.advance(61)
        self.service.kill()
        self.service.start()
        with world.paused(self.service.process.pid):
            holder.send("check")
            for _ in range(3):
                holder.has_output(1.1)  # it reads the clock at least once a second
                clock.advance(1.1)
        holder.expect("ok")
        self.assertNotIn("lost", holder.errors())

    def test_next_daemon_confirms_the_whole_lease(self) -> None:
        holder, clock = self.hold_on_test_clock()
        self.service.kill()
        self.assertEqual(holder.ask("check"), "ok")
        self.service.start()
        self.assertEqual(holder.ask("ping"), "ok")
        world.until("the resumed lock", lambda: holder.ask("check") == holder.ask("ping") == "ok")
        clock.advance(120)
        self.assertEqual(holder.ask("check"), "ok")
        holder.release()

    def test_release_starts_a_stopped_service(self) -> None:
        holder = self.hold()
        listener = self.play_systemd()
        holder.send("release")
        listener.accept()[0].close()
        listener.close()
        self.service.start()
        holder.expect("ok")
        self.until_free()

    def test_release_says_that_the_lock_stays(self) -> None:
        holder, clock = self.hold_on_test_clock()
        self.service.kill()
        holder.send("release")
        world.until("the reply", lambda: clock.advance(0.5) or holder.has_output(0.02))
        holder.expect("ok")
        world.until("the warning", lambda: NO_DAEMON in holder.errors())
        self.assertTrue(self.is_held("a"))
        self.service.start()
        self.until_free()

    def test_release_ends_although_a_shutdown_starts_no_daemon(self) -> None:
        holder, clock = self.hold_on_test_clock()
        listener = self.play_systemd()
        holder.send("release")
        while listener in select.select([listener, holder.process.stdout], [], [], world.WAIT_S)[0]:
            listener.accept()[0].close()
            clock.advance(1)
        holder.expect("ok")
