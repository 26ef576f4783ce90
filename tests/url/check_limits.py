# SPDX-License-Identifier: MIT
"""The limits of the URL daemon. Root is exempt from most of them, so the client is another user."""

from url_case import URL, WAIT_MS, Peer, UrlCase

PATIENT_URL = f"{URL}?command_timeout_ms={WAIT_MS}"
HOLD = "renew=yes hold=86400000"


class Limits(UrlCase):
    def peer(self, parameters: str = "") -> Peer:
        self.require_root()
        return Peer(f"{PATIENT_URL}&{parameters}", as_root=False)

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

    def test_invalid_limit_is_a_mistake_in_the_url(self) -> None:
        done = self.command("ping", url=f"{URL}?max_locks_per_user=many", status=64)
        self.assertIn("max_locks_per_user", done.stderr)

    def test_cooldowns_count_for_nothing_and_outlast_the_memory_of_them(self) -> None:
        peer = self.peer("max_locks_per_user=1000")
        peer.acquire_many(range(5000), HOLD, release=True)
        self.assertRegex(peer.ask("ACQUIRE n0"), "^ERR already_locked")
