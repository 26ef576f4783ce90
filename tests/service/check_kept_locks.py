# SPDX-License-Identifier: MIT
"""A lock that a restart has kept ends when its holder is done, and no sooner."""

import os
import signal

import world
from connection import Connection

from restart_case import KINDS, RestartCase, ask

REDIS_KINDS = {name: options for name, options in KINDS.items() if not name.startswith("local-")}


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

    def test_silent_client_gets_only_a_second(self) -> None:
        self.connect()
        latecomer = self.connect()
        self.begin_stop(signal.SIGUSR1)
        self.assertRegex(latecomer.ask("ACQUIRE another"), "^ERR shutting_down")
        self.clock.advance(1)
        self.assert_ends_and_keeps_the_lock()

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
