# SPDX-License-Identifier: MIT
"""A lock that a restart has kept ends when its holder is done, and no sooner."""

import os
import signal

import world
from connection import Connection
from holders import Holder

from restart_case import BUSY_HOLDER, REDIS_KINDS, RestartCase, ask


class LaterStop(RestartCase):
    def take_with_proof(self, name: str) -> Connection:
        connection = self.connect()
        connection.ok("HELLO resume=yes")
        connection.ok(f"ACQUIRE {name}")
        return connection

    def check_stop(self, number: signal.Signals) -> None:
        clock = self.control_clock()
        ended, working = self.take_each_kind("-ended"), self.take_each_kind("-working")
        resumable, _ = self.take_with_proof("resumable-ended"), self.take_with_proof("resumable-working")
        self.restart()
        clock.stop()  # so no regular check finds the holders that have ended
        self.assert_kept(*ended, *working, "resumable-ended")
        for client in (*ended.values(), resumable):
            client.close()
        self.host.signal(number)
        self.assertEqual(self.host.wait(), 0)
        for name in (*REDIS_KINDS, "resumable"):
            self.assertRegex(ask(self.other, f"ACQUIRE {name}-ended"), "^OK", name)
            self.assertRegex(ask(self.other, f"ACQUIRE {name}-working"), "^ERR already_locked", name)

    def test_stop_releases_only_the_locks_of_ended_holders(self) -> None:
        self.check_stop(signal.SIGTERM)

    def test_restart_releases_only_the_locks_of_ended_holders(self) -> None:
        self.check_stop(signal.SIGUSR1)


class ReleaseOnNewConnection(RestartCase):
    def setUp(self) -> None:
        super().setUp()
        self.clock = self.control_clock()
        token = ask(self.host, f"ACQUIRE job owner=pid:{os.getpid()}").split()[1]
        self.release = f"RELEASE job {token}"

    def begin_stop(self, number: signal.Signals) -> None:
        """The grace lasts until the test advances the clock."""
        ask(self.host, "PING")  # so the daemon has accepted the earlier connections
        self.clock.stop()
        self.host.signal(number)
        world.until("the stop", lambda: not os.path.exists(self.host.path))

    def check_release(self, n_early_bytes: int) -> None:
        connection = self.connect()
        connection.socket.sendall(self.release[:n_early_bytes].encode())
        self.begin_stop(signal.SIGUSR1)
        self.assertEqual(connection.ask(self.release[n_early_bytes:]), "OK")
        self.assertEqual(self.host.wait(), 0)
        self.assertRegex(ask(self.other, "ACQUIRE job"), "^OK")

    def assert_ends_and_keeps_the_lock(self) -> None:
        self.assertEqual(self.host.wait(), 0)
        self.assertRegex(ask(self.other, "ACQUIRE job"), "^ERR already_locked")

    def test_restart_waits_for_the_first_request(self) -> None:
        self.check_release(0)

    def test_restart_waits_for_the_rest_of_a_line(self) -> None:
        self.check_release(10)

    def test_silent_client_gets_only_a_tenth_of_a_second(self) -> None:
        silent, latecomer = self.connect(), self.connect()
        self.begin_stop(signal.SIGUSR1)
        self.clock.advance(0.09)
        self.assertRegex(latecomer.ask("ACQUIRE another"), "^ERR shutting_down")
        self.clock.advance(0.02)
        self.assert_ends_and_keeps_the_lock()
        self.assertRaises(BrokenPipeError, silent.say, self.release)

    def test_half_a_line_gets_only_a_tenth_of_a_second(self) -> None:
        self.connect().socket.sendall(b"RELEASE ")
        self.begin_stop(signal.SIGUSR1)
        self.clock.advance(0.11)
        self.assert_ends_and_keeps_the_lock()

    def test_plain_holder_still_gets_a_second(self) -> None:
        holder, observer = self.take("plain"), self.connect()
        self.begin_stop(signal.SIGUSR1)
        self.clock.advance(0.9)
        for _ in range(2):  # so a whole tick has seen the new time
            observer.ok("PING")
        self.assertEqual(observer.ask(f"RELEASE plain {holder.token}"), "OK")
        self.assert_ends_and_keeps_the_lock()
        self.assert_freed("plain")

    def test_served_client_does_not_delay_a_restart(self) -> None:
        self.connect().ok("PING")
        self.begin_stop(signal.SIGUSR1)
        self.assert_ends_and_keeps_the_lock()

    def test_silent_client_does_not_delay_a_stop(self) -> None:
        self.connect()
        self.begin_stop(signal.SIGTERM)
        self.assert_ends_and_keeps_the_lock()

    def test_after_epipe_a_read_or_a_repeat_frees_the_lock(self) -> None:
        clients = {name: self.take(name) for name in ("read", "repeated")}
        self.restart()
        for name, client in clients.items():
            self.assertRaises(BrokenPipeError, client.say, f"RELEASE {name} {client.token}")
        self.assert_kept(*clients)
        clients["read"].read()
        self.assertEqual(ask(self.host, f"RELEASE repeated {clients['repeated'].token}"), "OK")
        self.assert_freed(*clients)


class FlushedRelease(RestartCase):
    def start_holders(self, *names: str) -> dict[str, Holder]:
        """A lock's name lists the traits of its holder."""
        return {name: self.start_holder(BUSY_HOLDER, name, *name.split("+")) for name in names}

    def take_step(self, programs: dict[str, Holder], result: str) -> None:
        for name, program in programs.items():
            self.assertEqual(program.ask(""), result, name)

    def test_flush_after_a_restart_releases_the_last_lock(self) -> None:
        programs = self.start_holders("default", "resuming", "resuming+pid")
        self.restart()
        self.assert_kept(*programs)
        self.take_step(programs, "flushed")
        self.assert_freed(*programs)

    def test_flush_between_two_daemons_releases_the_last_lock(self) -> None:
        programs = self.start_holders("default", "resuming")
        self.stop_for_restart()
        self.take_step(programs, "flushed")
        self.host.start()
        self.assert_freed(*programs)

    def test_flush_after_a_stop_or_a_crash_still_succeeds(self) -> None:
        for end in (self.host.stop, self.host.kill):
            programs = self.start_holders(f"default+{end.__name__}", f"resuming+{end.__name__}")
            end()
            self.take_step(programs, "flushed")
            self.host.start()
            self.assert_freed(*programs)

    def test_flush_fails_if_a_process_keeps_its_lock(self) -> None:
        programs = self.start_holders("pid", "resuming+pid")
        self.stop_for_restart()
        self.take_step(programs, "closed")
        self.host.start()
        self.assert_kept(*programs)
        self.take_step(programs, "called")
        self.assert_freed("resuming+pid")

    def test_next_call_repeats_a_release_that_a_forked_child_delays(self) -> None:
        programs = self.start_holders("resuming+forked")
        self.stop_for_restart()
        self.take_step(programs, "flushed")
        self.host.start()
        self.assert_kept(*programs)
        self.take_step(programs, "called")
        self.assert_freed(*programs)

    def assert_options_took_effect(self) -> None:
        self.assertRegex(ask(self.other, "ACQUIRE resuming+done once=600000 wait=forever"), "^ERR already_done")
        self.assert_freed("resuming+no-rest")

    def test_release_with_options_is_left_to_the_next_call(self) -> None:
        programs = self.start_holders("resuming+done", "resuming+no-rest")
        self.stop_for_restart()
        self.take_step(programs, "closed")
        self.host.start()
        self.assert_kept(*programs)
        self.take_step(programs, "called")
        self.assert_options_took_effect()

    def test_flush_after_a_restart_sends_a_release_with_its_options(self) -> None:
        programs = self.start_holders("resuming+done", "resuming+no-rest")
        self.restart()
        self.take_step(programs, "flushed")
        self.assert_options_took_effect()

    def test_callbacks_wait_for_the_next_blocking_call(self) -> None:
        uneven = world.Daemon(f"[mutex *]\nurl = {self.redis.url}\nkey = lock:{{name}}\nslots = 2\nannounce = yes\n")
        self.addCleanup(uneven.end)
        self.assertRegex(ask(uneven, "ACQUIRE uneven owner=none wait=forever"), "^OK")
        programs = self.start_holders("on-warning", "open-request")
        self.restart()
        self.take_step(programs, "flushed")
        self.assert_kept(*programs)
        self.take_step(programs, "callback")
        self.assert_freed(*programs)

    def test_next_call_repeats_the_release_and_resumes_another_lock(self) -> None:
        programs = self.start_holders("second-lock", "on-failure")
        self.restart()
        self.take_step(programs, "flushed")
        self.assert_kept(*programs)
        self.take_step(programs, "called")
        self.assert_freed(*programs)
        self.assert_kept("second")


class RepeatedRequest(RestartCase):
    def test_repeated_acquire_gets_the_lock_whose_reply_was_lost(self) -> None:
        for end in (self.host.kill, self.host.stop, self.stop_for_restart):
            request = f"{end.__name__} owner=pid:{os.getpid()}"
            first = self.take(f"{request} id=17")
            end()
            self.host.start()
            self.assertRegex(ask(self.host, f"ACQUIRE {request} id=18 since=1"), "^ERR already_locked")
            self.assertEqual(self.take(f"{request} id=17 since=1").token, first.token)
