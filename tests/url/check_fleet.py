#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""What one URL daemon may cost the application's Redis, since a fleet has hundreds of them."""

from __future__ import annotations

from url_case import PORT, URL, Peer, UrlCase, key_of, main, world

from mocks import Proxy  # url_case has added its directory to the path

PATIENT_URL = f"{URL}?command_timeout_ms=30000"


class Budgets(UrlCase):
    def n_connections(self, db: int) -> int:
        return int(self.redis.ask("CLIENT", "LIST").count(f" db={db} ".encode()))

    def test_spare_connections_are_opened_only_on_request_or_for_replicas(self) -> None:
        peers = [Peer(f"{URL}/1"), Peer(f"{URL}/2?wait_replicas=1"), Peer(f"{URL}/3?pool_size=20")]
        world.until("the spares", lambda: self.n_connections(2) == 2 and self.n_connections(3) == 20)
        self.assertEqual(self.n_connections(1), 1)
        self.assertRegex(peers[0].ask("ACQUIRE a wait=forever"), "^OK")

    def test_command_that_is_lost_with_the_only_connection_is_repeated(self) -> None:
        proxy = Proxy(self.redis)
        peer = Peer(f"redis://127.0.0.1:{proxy.port}")
        proxy.loses = key_of("a").encode()
        token = peer.ask("ACQUIRE a wait=forever").split()[1]
        self.assertEqual((proxy.loses, self.redis.ask("GET", key_of("a"))), (b"", token.encode()))

    def test_few_of_many_new_names_leave_a_lasting_counter(self) -> None:
        peer = Peer(PATIENT_URL)
        peer.BATCH = 10
        peer.acquire_many(range(500), "wait=0", release=True)
        ttls_s = [self.redis.ask("TTL", key) for key in self.redis.ask("KEYS", "*:fence")]
        self.assertIn(sum(ttl_s > 300 for ttl_s in ttls_s), range(100, 130))
        self.assertIn(sum(20 < ttl_s <= 300 for ttl_s in ttls_s), range(100, 150))

    def test_server_without_free_connections_is_named_as_the_cause(self) -> None:
        self.holder().lock("a")
        self.redis.ask("CONFIG", "SET", "maxclients", 1)
        for url in (f"{URL}/0", f"redis://127.0.0.1:{PORT}"):
            message = self.command("ping", url=url, status=69).stderr
            self.assertRegex(message, "hint: .*maxclients")
            self.assertNotIn("connect_timeout_ms", message)

    def test_lock_with_a_new_name_takes_eleven_commands(self) -> None:
        peer = Peer(PATIENT_URL)
        peer.acquire_many(range(1), "wait=0", release=True)
        for number, wait in enumerate(("0", "forever"), 1):
            self.redis.ask("CONFIG", "RESETSTAT")
            peer.acquire_many(range(number, number + 1), f"wait={wait} renew=yes", release=True)
            self.assertIn(b"total_commands_processed:12\r", self.redis.ask("INFO", "stats"))  # with RESETSTAT


class ShortCounter(UrlCase):
    COUNTER = f"{{{key_of('a')}}}:fence"

    def test_it_outlasts_the_latest_fence(self) -> None:
        self.command("run", "a", "--", "true")
        self.redis.ask("EXPIRE", self.COUNTER, 9)
        self.assertRegex(Peer(PATIENT_URL).ask("ACQUIRE a wait=forever"), "^OK")
        self.assertGreater(self.redis.ask("TTL", self.COUNTER), 9)

    def test_renewals_keep_it(self) -> None:
        peer = Peer(PATIENT_URL)
        self.assertRegex(peer.ask("ACQUIRE a wait=forever ttl=6000 renew=yes"), "^OK")
        self.redis.ask("EXPIRE", self.COUNTER, 20)
        world.until("a renewal", lambda: self.redis.ask("TTL", self.COUNTER) > 60)


if __name__ == "__main__":
    main()
