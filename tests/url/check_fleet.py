# SPDX-License-Identifier: MIT
"""What one URL daemon may cost the application's Redis, since a fleet has hundreds of them."""

from __future__ import annotations

import re
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from url_case import OTHER_HOST, PASSWORD, PORT, URL, Peer, UrlCase, environment, key_of, world

from certificates import TlsRedis, make_certificate
from mocks import Proxy
import releases
from timeouts import default_timeouts
from versions import has_node


def crowd(case: UrlCase, port: int = PORT) -> None:
    """Give the server many clients, as a fleet would."""
    for _ in range(300):
        case.addCleanup(socket.create_connection(("127.0.0.1", port)).close)


def statistic(server: world.Redis, pattern: str) -> int:
    """Return the number after this pattern in INFO, or 0."""
    return sum(map(int, re.findall(rf"{pattern}(\d+)", server.ask("INFO", "all").decode())))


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
        peer = Peer(URL)
        peer.BATCH = 10
        peer.acquire_many(range(500), "wait=0", release=True)
        ttls_s = [self.redis.ask("TTL", key) for key in self.redis.ask("KEYS", "*:fence")]
        self.assertIn(sum(ttl_s > 300 for ttl_s in ttls_s), range(100, 130))
        self.assertIn(sum(20 < ttl_s <= 300 for ttl_s in ttls_s), range(100, 150))

    @default_timeouts
    def test_server_without_free_connections_is_named_as_the_cause(self) -> None:
        self.holder().lock("a")
        self.redis.ask("CONFIG", "SET", "maxclients", 1)
        for url in (f"{URL}/0", f"redis://127.0.0.1:{PORT}"):
            message = self.command("ping", url=url, status=69).stderr
            self.assertRegex(message, "hint: .*maxclients")
            self.assertNotIn("connect_timeout_ms", message)

    def test_lock_with_a_new_name_takes_eleven_commands(self) -> None:
        peer = Peer(URL)
        peer.acquire_many(range(1), "wait=0", release=True)
        for number, wait in enumerate(("0", "forever"), 1):
            self.redis.ask("CONFIG", "RESETSTAT")
            peer.acquire_many(range(number, number + 1), f"wait={wait} renew=yes", release=True)
            self.assertIn(b"total_commands_processed:12\r", self.redis.ask("INFO", "stats"))  # with RESETSTAT


class ShortCounter(UrlCase):
    COUNTER = f"{{{key_of('a')}}}:fence"

    def test_counter_outlasts_the_latest_fence(self) -> None:
        self.command("run", "a", "--", "true")
        self.redis.ask("EXPIRE", self.COUNTER, 9)
        self.assertRegex(Peer(OTHER_HOST).ask("ACQUIRE a wait=forever"), "^OK")
        self.assertGreater(self.redis.ask("TTL", self.COUNTER), 9)

    def test_renewals_keep_the_counter(self) -> None:
        peer = Peer(URL)
        self.assertRegex(peer.ask("ACQUIRE a wait=forever ttl=6000 renew=yes"), "^OK")
        self.redis.ask("EXPIRE", self.COUNTER, 20)
        world.until("a renewal", lambda: self.redis.ask("TTL", self.COUNTER) > 60)


class Cluster(UrlCase):
    """The first of two nodes has all locks."""

    URL = f"redis://app:{PASSWORD}@127.0.0.1:{PORT + 1}?slots.gpu=2"

    def setUp(self) -> None:
        super().setUp()
        self.node, self.other = (self.server(PORT + n, "--cluster-enabled", "yes") for n in (1, 2))
        self.node.ask("CLUSTER", "ADDSLOTS", *range(1, 16384))
        self.other.ask("CLUSTER", "ADDSLOTS", 0)
        self.other.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 1)
        for node in (self.node, self.other):
            world.until("the cluster", lambda: b"cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        self.peer = Peer(self.URL)

    def lock(self, request: str) -> str:
        return self.peer.ask(f"ACQUIRE {request} wait=forever").split()[1]

    def is_published(self, release: str) -> bool:
        self.node.ask("CONFIG", "RESETSTAT")
        self.assertRegex(self.peer.ask(f"RELEASE {release}"), "^OK")
        return b"cmdstat_publish" in self.node.ask("INFO", "commandstats")

    def test_release_is_published_only_if_somebody_waits(self) -> None:
        self.assertFalse(self.is_published(f"a {self.lock('a')}"))
        self.assertFalse(self.is_published(f"a {self.lock('a mode=shared')}"))
        self.assertFalse(self.is_published(f"gpu {self.lock('gpu')}"))
        self.assertFalse(self.is_published(f"job {self.lock('job once=60000')} done=yes"))
        # Behind a proxy, a waiter may be subscribed to another node.
        token = self.lock("a")
        self.node.ask("ZADD", f"{{{key_of('a')}}}:host-queue", 1, "elsewhere")
        self.assertTrue(self.is_published(f"a {token}"))

    def test_crowded_node_gets_few_connections_while_another_is_down(self) -> None:
        crowd(self, PORT + 1)
        self.node.ask("CLIENT", "KILL", "USER", "app")
        self.lock("a")
        self.node.ask("CONFIG", "RESETSTAT")
        self.other.kill()
        world.until("six maps", lambda: statistic(self.node, r"cmdstat_cluster\S*?:calls=") >= 6)
        self.assertLess(statistic(self.node, "cmdstat_auth:calls="), 4)

    def test_waiters_of_the_last_release_are_woken(self) -> None:
        old = releases.prefix(releases.last())
        for verb, name, *rest in (["wait", "a"], ["run", "b", "--", "true"]):
            token = self.lock(name)
            waiter = subprocess.Popen([f"{old}/bin/redmutex", verb, name, *rest], env=environment(self.URL))
            world.until("the waiter", lambda: self.node.ask("PUBSUB", "NUMSUB", f"{{{key_of(name)}}}:free")[1])
            self.assertTrue(self.is_published(f"{name} {token}"))
            self.assertEqual(waiter.wait(world.WAIT_S), 0)


class RefusedTry(UrlCase):
    def test_refusal_describes_the_lock(self) -> None:
        peer = Peer(URL)
        other = Peer(f"{URL}?fence=yes")
        peer.ask("ACQUIRE here wait=forever note=mine")
        other.ask("ACQUIRE there wait=forever note=theirs")
        self.command("run", "--hold", "1h", "resting", "--", "true", url=OTHER_HOST)
        self.redis.ask("SET", key_of("foreign"), "token", "EX", 600)
        for name, description in {
            "here": "holder=here .*note=mine",
            "there": "holder=elsewhere .*host=.*note=theirs.* held=",
            "resting": "holder=none .*resting=",
            "foreign": "holder=elsewhere waiters=0 ttl=",
        }.items():
            self.assertRegex(peer.ask(f"@1 ACQUIRE {name} wait=0"), f"^EVENT BUSY {name} locked=true {description}")
            self.assertRegex(peer.hear(), "^@1 ERR already_locked")
            self.assertRegex(peer.ask(f"ACQUIRE {name} wait=0"), "^ERR already_locked")

    def test_libraries_name_the_holder_with_seven_commands(self) -> None:
        self.command("acquire", "--detach", "--note", "theirs", "a")
        for client in ["python", "aio", *(["node"] if has_node() else [])]:
            holder = self.holder(OTHER_HOST, client=client)
            self.assertEqual(holder.ask("ping"), "ok")
            self.redis.ask("CONFIG", "RESETSTAT")
            self.assertEqual(holder.ask("lock a 0"), "error 1")
            self.assertIn(b"total_commands_processed:8\r", self.redis.ask("INFO", "stats"))  # with RESETSTAT
            self.assertIn("theirs", holder.errors())


class SlowServer(UrlCase):
    """Each reply takes longer than connect_timeout_ms."""

    def setUp(self) -> None:
        super().setUp()
        self.delay_s = 0.0
        self.url = f"redis://127.0.0.1:{Proxy(self.redis, rewrite=self.delay).port}?connect_timeout_ms=50"

    def delay(self, reply: bytes) -> bytes:
        time.sleep(self.delay_s)
        return reply

    def test_first_login_is_not_abandoned(self) -> None:
        self.delay_s = 0.2
        self.command("ping", "--wait", "30", url=self.url)
        self.assertEqual(statistic(self.redis, "cmdstat_multi:calls="), 1)

    def test_crowded_server_gets_more_time_after_a_timeout(self) -> None:
        crowd(self)
        peer = Peer(self.url)
        self.delay_s = 0.2
        self.redis.ask("CLIENT", "KILL", "TYPE", "normal")
        self.assertRegex(peer.ask("ACQUIRE a wait=forever"), "^OK")

    def test_holder_gets_several_attempts_within_its_lease(self) -> None:
        crowd(self)
        peer = Peer(f"{self.url}&listen_for_loss=no")
        self.assertRegex(peer.ask("ACQUIRE a wait=forever ttl=3000 renew=yes"), "^OK")
        n_pings = statistic(self.redis, "cmdstat_ping:calls=")
        self.delay_s = 30
        self.redis.ask("CLIENT", "KILL", "TYPE", "normal")
        while "EVENT LOST" not in peer.hear():
            pass
        self.assertGreater(statistic(self.redis, "cmdstat_(?:multi|ping):calls=") - n_pings, 5)


class Restart(UrlCase):
    """After a restart, the server is busy with the handshakes of the whole fleet."""

    def test_first_tls_handshake_is_not_abandoned(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        certificate = make_certificate(Path(directory.name), "server")
        server = TlsRedis(certificate, "--port", str(PORT + 1))
        crowd(self, PORT + 1)
        peer = Peer(f"rediss://{server.address}?tls_verify=no&connect_timeout_ms=500")
        with socket.create_connection(("127.0.0.1", PORT + 1)) as admin:
            admin.sendall(b"CONFIG RESETSTAT\r\nCLIENT KILL TYPE normal\r\nCLIENT PAUSE 2000\r\n")
            admin.recv(1024)
        world.until("the connection", lambda: peer.ask("EXISTS a").startswith("OK"))
        self.assertEqual(statistic(server, "total_connections_received:"), 2)  # with the one that asks

    def test_subscription_waits_in_proportion_to_a_slow_handshake(self) -> None:
        def delay_handshake(reply: bytes) -> bytes:
            if b"run_id:" in reply:
                time.sleep(delay_s)
            return reply

        delay_s = 0.0
        port = Proxy(self.redis, rewrite=delay_handshake).port
        begun = time.monotonic()
        peer = Peer(f"redis://127.0.0.1:{port}")
        delay_s = time.monotonic() - begun + 0.4
        self.redis.kill()
        begun = time.monotonic()
        self.redis.start()
        self.redis.ask("SET", key_of("a"), "token", "EX", 600)
        peer.ask("@1 ACQUIRE a wait=forever\n@2 PING")
        world.until("the subscription", lambda: self.redis.ask("PUBSUB", "NUMSUB", f"{{{key_of('a')}}}:free")[1])
        self.assertGreater(time.monotonic() - begun, delay_s + 1.9)
