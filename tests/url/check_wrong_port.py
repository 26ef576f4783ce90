# SPDX-License-Identifier: MIT
"""A port that answers in another protocol fails a call without a time limit. One that may get better does not."""

from __future__ import annotations

import contextlib
import socket
import time
from pathlib import Path

from url_case import PASSWORD, PORT, URL, WAIT_MS, Holder, UrlCase, environment, for_clients, world

from mocks import Mock, NameServer, configure_resolver
from timeouts import default_timeouts

WRONG_PORT = PORT + 1
HTTP = b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"
PING = b"*1\r\n$4\r\nPING\r\n"
FOR_LONG = f"lock a {10 * WAIT_MS}"
IMPATIENT = "?connect_timeout_ms=100"
PATIENCE_S = 3  # with that timeout, for a proxy to find its Redis


class Port(Mock):
    """Answers the first bytes of each connection, and hangs up. With `is_busy`, it leaves TLS handshakes waiting."""

    def __init__(self, answer: bytes, address: tuple[str, int] = ("127.0.0.1", WRONG_PORT), is_busy: bool = False):
        self.answer = answer
        self.is_busy = is_busy
        self.start_of_handshake = b""
        self.received: list[bytes] = []
        self.waiting = contextlib.ExitStack()
        super().__init__(socket.create_server(address), self.accept)

    def accept(self) -> None:
        peer = self.waiting.enter_context(self.socket.accept()[0])
        with contextlib.suppress(OSError):
            data = peer.recv(1 << 20)
            if not (self.is_busy and data.startswith(b"\x16")):
                self.received.append(data)
                peer.sendall(self.answer)
                peer.close()
            else:
                peer.sendall(self.start_of_handshake)

    def outlast_patience(self, n_attempts: int) -> None:
        """Return after this many attempts that would fail a call if they were all that the daemon knew."""
        world.until("the first attempts", lambda: len(self.received) > 1)
        end = time.monotonic() + PATIENCE_S
        world.until("the end of the patience", lambda: time.monotonic() > end)
        n_early = len(self.received)
        world.until("several attempts", lambda: len(self.received) > n_early + n_attempts)

    def end(self) -> None:
        super().end()
        self.waiting.close()


class WrongPortCase(UrlCase):
    def require_tls(self) -> None:
        if "#define HAVE_TLS" not in Path(world.BUILD, "config.h").read_text("utf-8"):
            self.skipTest("this build has no TLS")

    def waiter(self, url: str) -> Holder:
        holder = self.holder(url)
        holder.send(FOR_LONG)
        return holder

    def assert_fails(self, holder: Holder, reason: str) -> None:
        holder.expect("error 69")
        self.assertRegex(holder.errors(), reason)


@for_clients()
class EachDaemon(WrongPortCase):
    def test_http_port_fails_the_call(self) -> None:
        self.redis.kill()
        Port(HTTP, ("127.0.0.1", PORT))
        self.assert_fails(self.waiter(URL + IMPATIENT), "not a Redis server")


class WrongPort(WrongPortCase):
    def test_each_kind_of_url_fails_at_an_http_port(self) -> None:
        configure_resolver(NameServer({"cache.test": ["127.0.0.1", "127.0.0.2"]}).line)
        addresses = [f"127.0.0.{number}:{WRONG_PORT}" for number in (1, 2, 3)]
        for number in (1, 2, 3):
            Port(HTTP, (f"127.0.0.{number}", WRONG_PORT))
        for url in (
            f"redis://cache.test:{WRONG_PORT}",
            f"redis-cluster://{','.join(addresses)}",
            f"redis-sentinel://{','.join(addresses)}/locks",
            f"redis-sentinel://cache.test:{WRONG_PORT}/locks",
            " ".join(f"redis://{address}" for address in addresses),
        ):
            self.assert_fails(self.waiter(url + IMPATIENT), "not a Redis server")

    @default_timeouts
    def test_tls_fails_at_a_plain_port(self) -> None:
        self.require_tls()
        Port(HTTP)
        self.server(PORT + 2).ask("CONFIG", "SET", "requirepass", PASSWORD)
        for port in PORT, WRONG_PORT, PORT + 2:
            self.assert_fails(self.waiter(f"rediss://127.0.0.1:{port}"), "replied without TLS\nhint: .*use redis://")

    @default_timeouts
    def test_service_fails_a_waiter_at_a_plain_port(self) -> None:
        self.require_tls()
        service = world.Daemon(f"[mutex *]\nurl = rediss://127.0.0.1:{PORT}\nkey = {{name}}\n")
        self.assertIn("without TLS", self.command("-s", service.path, "run", "a", "true", status=69).stderr)

    @default_timeouts
    def test_tls_port_that_is_busy_gets_one_ping_and_no_password(self) -> None:
        self.require_tls()
        for number, answer in enumerate((b"", b"-ERR this port needs TLS\r\n", HTTP), 1):
            port = Port(answer, (f"127.0.0.{number}", WRONG_PORT), is_busy=True)
            url = f"rediss://app:{PASSWORD}@127.0.0.{number}:{WRONG_PORT}"
            self.assertIn("no TLS handshake", self.command("ping", url=url, status=69).stderr)
            self.assertEqual(port.received, [PING])

    @default_timeouts
    def test_port_with_and_without_tls_may_stall_in_a_handshake(self) -> None:
        self.require_tls()
        port = Port(b"+PONG\r\n", is_busy=True)
        port.start_of_handshake = b"\x16\x03\x03"
        url = f"rediss://127.0.0.1:{WRONG_PORT}?connect_timeout_ms=3000"  # the port must begin to answer by then
        self.assertIn("no TLS handshake", self.command("ping", url=url, status=69).stderr)
        self.assertEqual(port.received, [])

    def assert_waits_for_redis_after(self, answer: bytes, parameters: str) -> None:
        port = Port(answer)
        holder = self.waiter(f"redis://127.0.0.1:{WRONG_PORT}{parameters}")
        world.until("several attempts", lambda: len(port.received) > 3)
        port.end()
        self.server(WRONG_PORT)
        holder.expect("ok")

    def test_proxy_that_hangs_up_is_a_late_redis(self) -> None:
        self.assert_waits_for_redis_after(b"", "")

    def test_proxy_may_answer_in_http_until_its_redis_has_started(self) -> None:
        self.assert_waits_for_redis_after(HTTP, f"?connect_timeout_ms={WAIT_MS}")

    def test_another_address_of_the_host_may_be_redis(self) -> None:
        Port(HTTP, ("127.0.0.2", PORT))
        hosts = {"a.test": ["127.0.0.2", "127.0.0.1"], "b.test": ["127.0.0.1", "127.0.0.2"]}
        configure_resolver(NameServer(hosts).line)
        for host in hosts:
            self.command("run", "a", "true", url=f"redis://{host}:{PORT}")

    def test_another_node_of_the_cluster_may_be_late(self) -> None:
        port = Port(HTTP)
        for nodes in (f"127.0.0.1:{WRONG_PORT},127.0.0.1:1", f"127.0.0.1:1,127.0.0.1:{WRONG_PORT}"):
            job = Holder(["redmutex", "run", "a", "true"], environment(f"redis-cluster://{nodes}{IMPATIENT}"))
            self.holders.append(job)
        port.outlast_patience(4)
        self.assertEqual([job.process.poll() for job in self.holders], [None, None])

    def test_another_sentinel_may_be_late(self) -> None:
        port = Port(HTTP)
        holder = self.waiter(f"redis-sentinel://127.0.0.1:{WRONG_PORT},127.0.0.1:26379/locks{IMPATIENT}")
        port.outlast_patience(2)
        world.Sentinel("port 26379", "bind 127.0.0.1", f"sentinel monitor locks 127.0.0.1 {PORT} 1")
        holder.expect("ok")

    def test_port_that_has_served_is_in_an_outage(self) -> None:
        holder = self.holder(URL + IMPATIENT, client="python")
        holder.lock("b")
        holder.release()
        self.redis.kill()
        port = Port(HTTP, ("127.0.0.1", PORT))
        holder.send(FOR_LONG)
        port.outlast_patience(2)
        port.end()
        self.redis.start()
        holder.expect("ok")
