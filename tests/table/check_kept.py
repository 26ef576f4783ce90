# SPDX-License-Identifier: MIT
"""After a crash of Redis, a block keeps its lock until it is left. Any other holder keeps it until it releases the
lock, learns of the loss, or asks for the lock again.
"""

from __future__ import annotations

import contextlib

from url_case import OTHER_HOST, Holder, for_clients, not_with, world

import resp
from bad_days import CRASH
from keeper_case import INSTALLED, KEEPERS, KeeperCase

SLOW_STOP = "was lost 10s ago"

service_only = not_with("url", "user", "sidecar", because="only the client's behaviour is in question")


class KeptCase(KeeperCase):
    def block_forms(self) -> list[str]:
        forms = ["block", "listening_block"]
        forms += [] if self.client == "c" else ["using", "listening_using"]
        return forms + (["copied_block"] if self.client == "node" else [])

    def crash_redis(self) -> None:
        self.redis.kill()
        with contextlib.suppress(resp.ServerError):  # it is loading its data
            self.redis.start()

    def lost(self, *forms: str) -> dict[str, Holder]:
        """The daemon has written each key again, and its client has read of the loss without telling the program."""
        keepers = self.keepers(*forms)
        self.crash_redis()
        for name, keeper in keepers.items():
            world.until(f"the restored key of {name}", lambda: self.is_held(name))
            self.assertEqual(keeper.ask("ping"), "ok")
        return keepers

    def assert_kept(self, name: str) -> None:
        self.command("run", "-n", name, "true", url=OTHER_HOST, status=1)

    def assert_freed(self, name: str) -> None:
        world.until(f"the release of {name}", lambda: not self.is_held(name))


@for_clients(list(KEEPERS))
class Holders(KeptCase):
    def test_others_stay_out_until_the_release(self) -> None:
        keeper = self.lost("plain")["plain"]
        self.assert_kept("plain")
        self.assertEqual(keeper.ask("end"), "lost")
        self.assert_freed("plain")

    @service_only
    def test_others_stay_out_of_a_block_that_knows_of_its_loss(self) -> None:
        for name, keeper in self.lost(*self.block_forms()).items():
            self.assertEqual(
                [keeper.ask(line) for line in ("check", "extend", "other")], ["lost", "lost", "busy"], name
            )
            self.assert_kept(name)
            self.assertEqual(keeper.ask("end"), "lost")
            self.assert_freed(name)

    @not_with("sidecar", "url", because="a sidecar restarts like the service, and a URL daemon has no successor")
    def test_lock_ends_with_its_holder_although_the_daemon_has_crashed(self) -> None:
        keepers = self.lost("plain", "told_plain", "block")
        self.replace_daemon(CRASH)
        for name, keeper in keepers.items():
            self.assertEqual(keeper.ask("check" if name == "told_plain" else "end"), "lost")
            self.assert_freed(name)

    @not_with("sidecar", "url", because="a sidecar restarts like the service, and a URL daemon has no successor")
    def test_lock_that_the_next_daemon_has_lost_ends_when_its_holder_is_told(self) -> None:
        keeper = self.keepers("plain")["plain"]
        with self.paused(keeper.process.pid):
            self.replace_daemon(CRASH)
            self.command("run", "other", "true")  # it has to know the server, to see so short an outage
            self.crash_redis()
            world.until("the restored key", lambda: self.is_held("plain"))
        world.until("the loss", lambda: keeper.ask("check") == "lost")
        self.assert_freed("plain")


@for_clients(list(KEEPERS))
@service_only
class Ends(KeptCase):
    def test_lock_ends_when_its_holder_learns_of_the_loss(self) -> None:
        verbs = ["check", "extend", *(["poll"] if self.client in ("python", "aio") else [])]
        for name, keeper in self.lost(*(f"{verb}_plain" for verb in verbs)).items():
            self.assertTrue(self.is_held(name))
            self.assertEqual(keeper.ask(name.removesuffix("_plain")), "lost")
            self.assert_freed(name)

    def test_lock_ends_when_an_extension_has_crossed_the_loss(self) -> None:
        keeper = self.keepers("plain")["plain"]
        with self.paused(keeper.process.pid):
            keeper.send("extend")
            self.crash_redis()
            world.until("the restored key", lambda: self.is_held("plain"))
        keeper.expect("lost")
        self.assert_freed("plain")

    def test_lock_ends_when_a_callback_is_told_of_the_loss(self) -> None:
        forms = ["listening_plain", *(["copied_plain"] if self.client == "node" else [])]
        self.keepers(*forms)
        self.crash_redis()
        for name in forms:
            self.command("run", name, "true", url=OTHER_HOST)

    def test_holder_that_asks_again_does_not_wait_for_itself(self) -> None:
        for name, keeper in self.lost("plain", *self.block_forms()).items():
            self.assertEqual((keeper.ask("again"), keeper.ask("end")), ("ok", "lost"), name)


@for_clients(["c", "python"])
@service_only
class Threads(KeptCase):
    def test_holder_can_ask_again_before_it_has_read_of_the_loss(self) -> None:
        keeper = self.keepers("plain")["plain"]
        self.crash_redis()
        world.until("the restored key", lambda: self.is_held("plain"))
        self.assertEqual(keeper.ask("again"), "ok")


@for_clients(["c", "python", "aio"])
@service_only
class Callers(KeptCase):
    def test_another_thread_or_task_stays_out(self) -> None:
        self.assertEqual(self.lost("plain")["plain"].ask("other"), "busy")

    def test_holder_can_ask_again_before_the_daemon_has_noticed_the_loss(self) -> None:
        keeper = self.keepers("plain")["plain"]
        keeper.send("again")
        self.await_waiter("plain")
        self.crash_redis()
        keeper.expect("ok")


@for_clients(["python", "aio", "node"])
@not_with("url", "sidecar", because="as with the service, the connection owns the lock")
class Closing(KeptCase):
    def test_lock_ends_with_its_client(self) -> None:
        self.assertEqual(self.lost("plain")["plain"].ask("close"), "ok")
        self.assert_freed("plain")


class SlowStops(KeptCase):
    def test_block_that_stays_is_logged_once(self) -> None:
        forms = ("left_block", "plain", "listening_block")
        keepers = self.lost(*(f"{client}:{form}" for client in INSTALLED for form in forms))
        for client in INSTALLED:
            self.assertEqual(keepers[f"{client}:left_block"].ask("end"), "lost")
        for client in INSTALLED:
            left, plain, staying = (keepers[f"{client}:{form}"] for form in forms)
            world.until(f"the warning of {client}", lambda: SLOW_STOP in staying.errors())
            self.assertEqual((staying.ask("check"), plain.ask("ping"), staying.ask("end")), ("lost", "ok", "lost"))
            self.assertEqual([keeper.errors().count(SLOW_STOP) for keeper in (left, plain, staying)], [0, 0, 1], client)
