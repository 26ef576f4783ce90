# SPDX-License-Identifier: MIT
"""A holder whose lease runs out gets time to stop. tests/core/check_margin.c has the exact times."""

from __future__ import annotations

from url_case import LIBRARIES, OTHER_HOST, URL, Peer, UrlCase, daemons, for_clients, key_of, not_with, url_only, world

LEASE_MS, MARGIN_MS = 60_000, 5_000
SHORT_LEASE = f"{URL}?host_timeout_seconds=6"  # with a margin of 2 s
QUORUM_PORTS = (7002, 7003, 7004)


@for_clients()
class Key(UrlCase):
    def test_key_of_a_library_outlasts_its_lease_and_that_of_a_job_does_not(self) -> None:
        self.holder().lock("a")
        margin_ms = 0 if self.client == "command" else MARGIN_MS
        self.assertIn(self.left_ms("a") - margin_ms, range(LEASE_MS - MARGIN_MS + 1, LEASE_MS + 1))


@for_clients(LIBRARIES)
class Loss(UrlCase):
    def assert_next_holder_waits(self) -> None:
        self.command("run", "-n", "a", "true", url=OTHER_HOST, status=1)
        self.command("run", "a", "true", url=OTHER_HOST)

    @url_only("the daemons that read a file run the same core")
    def test_hung_daemon_that_continues_leaves_the_key(self) -> None:
        holder = self.holder(SHORT_LEASE)
        holder.lock("a")
        (daemon,) = daemons()
        self.command("ping", url=OTHER_HOST)
        with self.paused(daemon):
            self.assertEqual(holder.ask("lost"), "lost")
        self.assert_next_holder_waits()

    @url_only("the daemons that read a file run the same core")
    def test_key_stays_if_redis_returns_just_after_the_loss(self) -> None:
        holder = self.holder(SHORT_LEASE)
        holder.lock("a")
        self.command("ping", url=OTHER_HOST)
        self.redis.ask("CONFIG", "SET", "min-replicas-to-write", 1)
        self.assertEqual(holder.ask("lost"), "lost")
        self.redis.ask("CONFIG", "SET", "min-replicas-to-write", 0)
        self.assert_next_holder_waits()

    @not_with("url", "sidecar", "user", because="the test restarts the service")
    def test_crashed_daemon_that_returns_just_after_the_loss_leaves_the_key(self) -> None:
        holder = self.holder(SHORT_LEASE)
        holder.lock("a")
        self.command("ping", url=OTHER_HOST)
        service = getattr(self.file_daemon, "server")
        service.kill()
        self.assertEqual(holder.ask("lost"), "lost")
        service.start()
        self.assert_next_holder_waits()


class Kinds(UrlCase):
    def assert_margin(self, url: str, options: str = "") -> None:
        peer = Peer(url)
        self.addCleanup(peer.close)
        peer.ok(f"ACQUIRE a renew=yes {options}".strip())
        world.until("the key", lambda: self.redis.ask("EXISTS", key_of("a")))
        self.assertGreater(self.left_ms("a"), LEASE_MS + 500)

    def test_shared_lock(self) -> None:
        self.assert_margin(URL, "mode=shared")

    def test_slots(self) -> None:
        self.assert_margin(f"{URL}?slots.a=2")

    def test_quorum(self) -> None:
        *_, self.redis = (self.server(port) for port in QUORUM_PORTS)
        self.assert_margin(" ".join(f"redis://127.0.0.1:{port}" for port in QUORUM_PORTS))
