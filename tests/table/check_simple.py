# SPDX-License-Identifier: MIT
"""redmutex_simple_lock() and its companions, with each kind of daemon."""

import os
import shutil
import signal
from pathlib import Path

from url_case import OTHER_HOST, PYTHON, TOOLS, URL, Holder, for_clients, key_of, not_with, own_machine, world

from bad_days import CRASH, LEASE_S, RESTART, SHORT_LEASE, SHORT_TIMEOUT, UPGRADE, BadDayCase
from shared_clock import SharedClock
from mocks import Proxy
from timeouts import default_timeouts

PROGRAM = f"{TOOLS}/simple_holder"
FOREVER = -1
LOST = "^error unlock_fail a: the lock was lost: "

restarts = not_with("url", because="the locks of a URL daemon end with it")


def setUpModule() -> None:
    os.chmod(shutil.copy(f"{world.BUILD}/tests/table/simple_holder", PROGRAM), 0o755)


class SimpleCase(BadDayCase):
    def locked(self, url: str = URL) -> Holder:
        holder = self.start(PROGRAM, url=url)
        holder.lock("a")
        return holder

    def assert_lost(self, holder: Holder, cause: str) -> None:
        self.assertRegex(holder.ask("check"), LOST + cause)
        self.assertRegex(holder.ask("release"), LOST + cause)


@for_clients(["c"])
class Simple(SimpleCase):
    def test_holders_take_turns_with_growing_fences(self) -> None:
        first = self.start(PROGRAM)
        second = self.start(PROGRAM)
        fence = int(first.lock("a"))
        for wait_ms in (0, 300):
            self.assertRegex(second.ask(f"lock a {wait_ms}"), "^error already_locked a: ")
        second.send(f"lock a {FOREVER}")
        self.await_waiter("a")
        first.release()
        self.assertGreater(int(second.expect("ok")), fence)

    @restarts
    def test_lock_is_kept_without_a_call_for_two_leases(self) -> None:
        holder = self.locked(SHORT_LEASE)
        for how in (UPGRADE, RESTART, CRASH):
            self.replace_daemon(how)
        self.assert_held_for(2 * LEASE_S, "a")
        holder.release()
        self.assertFalse(self.is_held("a"))

    @restarts
    def test_waiter_survives_a_restart_and_a_crash(self) -> None:
        holder = self.locked()
        waiter = self.start(PROGRAM)
        waiter.send(f"lock a {FOREVER}")
        for how in (RESTART, CRASH):
            self.await_waiter("a")
            self.replace_daemon(how)
        holder.release()
        waiter.expect("ok")

    def test_dead_host_keeps_the_lock_only_for_the_host_timeout(self) -> None:
        holder = self.locked(SHORT_LEASE)
        own_machine.end_daemons()
        holder.process.kill()
        self.assertIn(self.left_ms("a"), range(1, LEASE_S * 1000 * 4 // 3 + 1), "the lease and its margin")

    def test_each_holder_of_a_pool_has_its_own_slot(self) -> None:
        first, second = (self.locked(f"{URL}?slots.a=2") for _ in range(2))
        slots = [first.ask("slot"), second.ask("slot")]
        self.assertCountEqual(slots, ["1", "2"])
        first.release()
        self.assertEqual(first.ask("slot"), "0")
        self.assertEqual(self.locked(f"{URL}?slots.a=2").ask("slot"), slots[0])
        first.lock("without-slots")
        self.assertEqual(first.ask("slot"), "0")

    def test_time_left_ends_before_the_key_and_is_0_without_the_lock(self) -> None:
        holder = self.locked()
        key_ms = self.left_ms("a")
        self.assertIn(int(holder.ask("left")), range(30_000, key_ms))
        self.command("break", "a")
        self.assertEqual(holder.ask("left"), "0")
        self.assert_lost(holder, "broken")
        self.assertEqual(holder.ask("left"), "0")

    def test_time_left_counts_the_renewals_since_the_last_call(self) -> None:
        clock = SharedClock(self.redis.directory)
        holder = self.start(PROGRAM, **clock.variables)
        holder.lock("a")
        clock.advance(45)  # only for the holder, so the daemon has a whole lease left
        self.assertGreater(int(holder.ask("left")), 30_000)

    def test_time_left_falls_while_the_daemon_hangs(self) -> None:
        clock = SharedClock(self.redis.directory)
        holder = self.start(PROGRAM, **clock.variables)
        holder.lock("a")
        with self.paused(*own_machine.daemons()):
            clock.advance(40)
            self.assertIn(int(holder.ask("left")), range(1, 20_000))
            clock.advance(20)
            self.assertEqual(holder.ask("left"), "0")

    def test_check_and_unlock_give_the_cause_of_a_loss(self) -> None:
        holder = self.locked()
        self.command("break", "a")
        self.assert_lost(holder, "broken")
        holder.lock("a")
        self.redis.ask("DEL", key_of("a"))
        self.assertRegex(holder.ask("release"), LOST + "replaced; .")

    @not_with("sidecar", "user", because="only the URL daemon differs from the service here")
    def test_outage_at_the_unlock_is_only_a_warning(self) -> None:
        holder = self.locked(SHORT_TIMEOUT)
        with self.outage():
            holder.send("release")
            world.until("the warning", lambda: "warning: a release is delayed: a: " in holder.errors())
        holder.expect("ok")
        world.until("the release", lambda: not self.is_held("a"))

    def test_unlock_without_a_lock_is_harmless(self) -> None:
        holder = self.locked()
        self.assertRegex(holder.ask("scope a"), "^error already_locked a: ")
        self.assertEqual([holder.ask(line) for line in ("release", "release", "scope a")], 3 * ["ok 0"])
        self.assertRegex(holder.ask("check"), "^error unlock_fail")
        self.assertFalse(self.is_held("a"))

    def test_forked_child_spares_the_lock(self) -> None:
        holder = self.locked()
        self.assertRegex(holder.ask("child unlocks"), "^error forked")
        self.assertRegex(holder.ask("child exits"), "^ok")
        self.assertGreater(self.left_ms("a"), 5000)  # a goodbye would cut the lease to this
        holder.release()

    def test_lock_inside_its_own_job_never_hangs(self) -> None:
        holder = self.start("redmutex", "run", "a", "--", PROGRAM)
        nests = self.daemon_kind in ("url", "user")
        self.assertRegex(holder.ask(f"lock a {FOREVER}"), "^ok" if nests else "^error deadlock")


class Service(SimpleCase):
    def test_invalid_arguments(self) -> None:
        holder = self.start(PROGRAM)
        for line in ("lock a -2", f"lock a {2**63 - 1}", "lock \x1b 0"):
            self.assertRegex(holder.ask(line), "^error invalid [ -~]+$")

    def test_missing_daemon_or_permission_ends_even_an_endless_wait(self) -> None:
        self.drop_root()
        holder = self.start(PROGRAM)
        os.chmod(self.service.path, 0o600)
        self.assertRegex(holder.ask(f"lock a {FOREVER}"), "^error denied .*Permission denied")
        self.service.stop()
        self.assertRegex(holder.ask(f"lock a {FOREVER}"), "^error connect .*No such file")

    def test_first_check_after_a_restart_finds_a_loss(self) -> None:
        holder = self.locked()
        self.replace_daemon(CRASH)
        self.command("break", "a")
        self.assert_lost(holder, "disconnected")

    def test_question_that_a_crash_left_unanswered_does_not_lose_the_lock(self) -> None:
        lease_s = 600
        clock = SharedClock(self.redis.directory)  # only for the holder, to which the lease then looks renewed
        holder = self.start(PROGRAM, url=f"{URL}?host_timeout_seconds={lease_s}", **clock.variables)
        for next_call in ("release", "check"):
            holder.lock("a")
            clock.advance(0.5 * lease_s)
            self.service.signal(signal.SIGSTOP)
            self.assertRegex(holder.ask("check"), "^ok")
            self.replace_daemon(CRASH)
            clock.advance(lease_s)
            self.assertRegex(holder.ask(next_call), "^ok")

    def test_setuid_after_the_lock_is_given_as_the_cause(self) -> None:
        self.require_root()
        holder = self.locked()
        self.assertRegex(holder.ask(f"setuid {own_machine.ALICE}"), "^ok")
        self.replace_daemon(RESTART)
        self.assert_lost(holder, "disconnected; .*setuid")
        holder.lock("b")  # the right order
        self.replace_daemon(RESTART)
        holder.release()

    def test_socket_outside_a_chroot_is_given_as_the_cause(self) -> None:
        holder = self.locked(SHORT_LEASE)
        self.assertRegex(holder.ask(f"chroot {TOOLS}"), "^ok")
        self.replace_daemon(RESTART)
        world.until("the loss", lambda: holder.ask("check").startswith("error"))
        self.assert_lost(holder, f"expired; cannot connect to {self.service.path}: No such file")

    def test_shutdown_of_the_host_is_a_loss(self) -> None:
        holder = self.locked()
        self.service.signal(signal.SIGPWR)
        self.service.wait()
        self.assert_lost(holder, "shutdown")

    def test_unlock_between_two_daemons_succeeds(self) -> None:
        holder = self.locked()
        self.service.kill()
        holder.release()
        self.service.start()
        world.until("the release", lambda: not self.is_held("a"))


class OtherLibraries(SimpleCase):
    """They give the same causes."""

    client = "node"
    IN_PYTHON = """if True:
        import os, redmutex, sys
        with redmutex.lock(sys.argv[1]) as lock:
            exec(sys.argv[1])
            print("ok", flush=True)
            lock.lost.wait()"""
    IN_NODE = """require("redmutex").lock("node", ({ signal }) => {
        process.setuid(1000);
        console.log("ok");
        process.stdin.resume();
        return require("events").once(signal, "abort");
    })"""

    def test_setuid_and_chroot_are_given_as_causes(self) -> None:
        self.require_root()
        self.start_daemon(SHORT_LEASE)
        causes = {
            self.start(PYTHON, "-c", self.IN_PYTHON, "os.setuid(1000)"): "before setuid",
            self.start(PYTHON, "-c", self.IN_PYTHON, f"import logging; os.chroot('{TOOLS}')"): self.service.path,
            self.start("node", "-e", self.IN_NODE): "before setuid",
        }
        for holder in causes:
            holder.expect("ok")
        self.replace_daemon(RESTART)
        for holder, cause in causes.items():
            self.assertNotEqual(holder.process.wait(world.WAIT_S), 0)
            self.assertIn(cause, holder.errors())


class User(SimpleCase):
    daemon_kind = "user"

    def test_waiter_starts_the_next_daemon_after_a_stop(self) -> None:
        waiter = self.start(PROGRAM)
        (daemon,) = own_machine.daemons()
        holder = self.locked(OTHER_HOST)
        waiter.send(f"lock a {FOREVER}")
        self.await_waiter("a")
        os.kill(daemon, signal.SIGTERM)
        world.until("the end of the daemon", lambda: own_machine.has_exited(daemon))
        holder.release()
        waiter.expect("ok")


class Url(SimpleCase):
    daemon_kind = "url"

    def test_failed_goodbye_does_not_hide_the_cause(self) -> None:
        holder = self.locked(SHORT_LEASE)
        with self.paused(*own_machine.daemons()):
            world.until("the end of the lease", lambda: not self.is_held("a"))
            self.assert_lost(holder, "expired")
        self.assertIn("may stay", holder.errors())

    @default_timeouts
    def test_long_first_login_is_not_silent(self) -> None:
        clock = SharedClock(self.redis.directory)
        proxy = Proxy(self.redis, "LOADING Redis is loading the dataset in memory")
        waiter = self.start(PROGRAM, url=f"redis://127.0.0.1:{proxy.port}", **clock.variables)
        waiter.send(f"lock a {FOREVER}")
        world.until("the login", lambda: proxy.n_refused)
        # Outside poll(2), the waiter would take the jump for a daemon that hangs.
        task = Path(f"/proc/{waiter.process.pid}/task/{waiter.process.pid}")
        world.until("the end of waitpid(2)", lambda: not (task / "children").read_text())
        with self.paused(*own_machine.daemons()):  # so that no notice wakes the waiter
            world.until("the wait", lambda: ") S " in (task / "stat").read_text())
            clock.advance(30)
        self.assertRegex(world.until("the warning", waiter.errors), "still waiting for .*LOADING .* memory$")
        proxy.error = ""
        waiter.expect("ok")
