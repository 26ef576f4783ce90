# SPDX-License-Identifier: MIT
"""The limits of the daemons. Root is exempt from most of them, so the client is another user."""

from url_case import LIBRARIES, OTHER_HOST, URL, Peer, UrlCase, for_clients, key_of, url_only, world

HOLD = "renew=yes hold=86400000"


@for_clients(LIBRARIES)
class Release(UrlCase):
    def test_holder_releases_its_lock_at_every_limit(self) -> None:
        self.drop_root()
        self.redis.ask("SET", key_of("busy"), "other")
        waiters = "max_pending_per_client=1&max_waiters=1&max_waiters_per_user=1"
        holder = self.holder(f"{URL}?{waiters}&max_locks_per_client=2&max_locks_per_user=2")
        holder.lock("a")
        holder.ask("queue busy")
        world.until("the waiter", lambda: self.command("queue", "busy", url=OTHER_HOST).stdout)
        holder.release()
        self.assertFalse(self.is_held("a"))


@for_clients(["c_loop", "aio", "node"])
class Crowd(UrlCase):
    @url_only("other daemons allow a connection 1,024 locks")
    def test_2000_callers_wait_for_different_locks(self) -> None:
        self.drop_root()
        holder = self.holder()
        holder.ask("ping")
        with self.paused(self.redis.process.pid):
            holder.send("crowd 2000")
            world.until("all requests", lambda: '"acquire"} 2000' in self.command("stats").stdout.lower())
        self.assertEqual(holder.reply(), "ok 2000")


class Limits(UrlCase):
    def peer(self, parameters: str = "") -> Peer:
        self.require_root()
        return Peer(f"{URL}?{parameters}", as_root=False)

    def test_more_locks_than_the_service_allows(self) -> None:
        peer = self.peer()
        peer.acquire_many(range(2000), "owner=none")
        peer.acquire_many(range(2000, 10_500), "")
        self.assertTrue(self.is_held("n10499"))

    def test_url_sets_the_limits(self) -> None:
        for key in ("max_locks_per_user", "max_locks_per_client"):
            peer = self.peer(f"{key}=3&key={key}:{{name}}")
            peer.acquire_many(range(3), "")
            self.assertRegex(peer.ask("ACQUIRE more"), f"^ERR limit {key}")
        for key in ("max_waiters", "max_waiters_per_user", "max_pending_per_client"):
            peer = self.peer(f"{key}=1")
            peer.ask(f"ACQUIRE {key}")
            self.assertRegex(peer.ask(f"@1 ACQUIRE {key} wait=forever\n@2 ACQUIRE {key} wait=1"), "^@2 ERR limit")

    def test_only_requests_for_held_locks_pass_the_limit_on_pending_requests(self) -> None:
        peer = self.peer("max_pending_per_client=1")
        token = peer.ask("ACQUIRE a").split()[1]
        self.assertRegex(peer.ask(f"@1 ACQUIRE a wait=forever\n@2 RELEASE b {token}"), "^@2 ERR limit")
        with self.paused(self.redis.process.pid):
            self.assertRegex(peer.ask(f"@2 EXTEND a {token}\n@3 EXTEND a {token}"), "^@3 ERR limit")
        self.assertRegex(peer.hear(), "^@2 OK")

    def test_invalid_limit_is_a_mistake_in_the_url(self) -> None:
        done = self.command("ping", url=f"{URL}?max_locks_per_user=many", status=64)
        self.assertIn("max_locks_per_user", done.stderr)

    def test_cooldowns_are_not_counted_and_outlast_the_daemons_memory(self) -> None:
        peer = self.peer("max_locks_per_user=1000")
        peer.acquire_many(range(5000), HOLD, release=True)
        self.assertRegex(peer.ask("ACQUIRE n0"), "^ERR already_locked")
