# SPDX-License-Identifier: MIT
"""A lock that a restart has kept ends when its holder is done, and no sooner."""

import signal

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
