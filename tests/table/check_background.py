# SPDX-License-Identifier: MIT
"""Work that the command of `redmutex run` starts in the background."""

from __future__ import annotations

import os
import signal

from url_case import UrlCase, daemons, key_of, world

ONCE_PER = ("run", "--once-per", "0 0 1 1 *", "--quiet")
SERVER = "sleep 600 >/dev/null 2>&1"
NESTED = ("--", "redmutex", "run", "--quiet", "--grace=10ms", "--nested", "a")


class FinalAmpersand(UrlCase):
    def assert_done(self) -> None:
        self.assertEqual(self.command(*ONCE_PER, "a", "echo", "again").stdout, "")

    def test_the_status_of_the_work_counts(self) -> None:
        for text in ("exit 3 &", "exit 3&", "true && exit 3 >/dev/null 2>&1 & \n"):
            self.command(*ONCE_PER, "a", "-c", text, status=3)
        self.command(*ONCE_PER, "--children", "a", "-c", "exit 3 &", status=3)
        self.assertEqual(self.command(*ONCE_PER, "a", "-c", "echo ran &").stdout, "ran\n")
        self.assert_done()

    def test_servers_stay_in_the_background(self) -> None:
        for options, text in (([], f"nohup {SERVER} &"), ([], f"setsid {SERVER} &"), (["-o"], f"{SERVER} &")):
            self.command(*ONCE_PER, *options, "a", "-c", text)
            self.assert_done()
            self.command("break", "a")

    def test_other_ampersands_keep_their_meaning(self) -> None:
        self.command(*ONCE_PER, "a", "-c", "true &&", status=2, SHELL="/bin/sh")
        self.assertEqual(self.command(*ONCE_PER, "a", "-c", "echo '&' \\&").stdout, "& &\n")
        self.command("run", "b", "-c", "exit 3 &")


class LossCase(UrlCase):
    def leave(self, *options: str, text: str = SERVER) -> int:
        """Return the pid of a process that the command has left. It ignores SIGTERM."""
        script = f"trap '' TERM; {text} & echo $!"
        return int(self.command("run", "--quiet", "--grace=10ms", *options, "-c", script).stdout)

    def await_end(self, pid: int) -> None:
        world.until("the end of the process", lambda: world.state_of(pid) in "ZX")

    def assert_outlives_guard(self, pid: int) -> None:
        """This process adopts the orphans."""
        world.until("the end of the guard", lambda: pid in world.children_of(os.getpid()))
        self.assertNotIn(world.state_of(pid), "ZX")


class Loss(LossCase):
    def test_break_stops_the_work(self) -> None:
        for options in ([], ["-t", "1h"]):
            work = self.leave(*options, "a")
            self.command("break", "a")
            self.await_end(work)

    def test_other_locks_stay_until_the_work_has_ended(self) -> None:
        work = self.leave("--grace=1s", "a,b")
        self.command("break", "a")
        self.command("run", "b", "true")
        self.assertIn(world.state_of(work), "ZX")

    def test_a_deleted_key_stops_the_work(self) -> None:
        work = self.leave("a")
        self.redis.ask("DEL", key_of("a"))
        self.command("exists", "a", status=1)
        self.await_end(work)

    def test_a_detached_server_is_spared(self) -> None:
        server = self.leave("a", text=f"{SERVER} & trap '' HUP; {SERVER}")  # like nohup(1), but without a delay
        self.command("break", "a")
        self.assert_outlives_guard(server)


class LossWithService(Loss):
    daemon_kind = "service"


class LossWithUserDaemon(Loss):
    daemon_kind = "user"


class EndOfLease(LossCase):
    def test_an_outage_stops_the_work(self) -> None:
        work = self.leave("-t", "6s", "--renew", "a")
        self.redis.kill()
        self.await_end(work)

    def test_a_time_limit_spares_the_work(self) -> None:
        self.assert_outlives_guard(self.leave("-t", "6s", "a"))

    def test_the_time_limit_of_an_enclosing_lock_spares_the_work(self) -> None:
        # With --on-lost=ignore, the outer lock stays to its end, so the inner guard always meets the limit.
        self.assert_outlives_guard(self.leave("--on-lost=ignore", "-t", "4s", "a", *NESTED))

    def test_an_outage_stops_the_work_of_a_nested_lock(self) -> None:
        work = self.leave("--on-lost=ignore", "-t", "4s", "--renew", "a", *NESTED)
        self.redis.kill()
        self.await_end(work)

    def test_the_death_of_a_url_daemon_stops_the_work(self) -> None:
        work = self.leave("a")
        world.signal_all(daemons(), signal.SIGKILL)
        self.await_end(work)
