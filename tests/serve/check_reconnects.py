# SPDX-License-Identifier: MIT
"""Daemons whose connections are accepted, but get no answer: because the server is busy, or because they are dead.

Also connections that are refused only after they were accepted.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import select
import signal
import socket
import subprocess
import threading
import time
import unittest
from pathlib import Path

import world
from certificates import TlsRedis, make_certificate
from connection import Connection
from mocks import Mock
from timeouts import LONG_MS
from versions import all_permissions

ports = itertools.count(7000)  # the test has a network namespace of its own
HANDSHAKE_FAILURE, INTERNAL_ERROR = 40, 80  # alerts of TLS


def pass_on(source: socket.socket, target: socket.socket) -> None:
    data = source.recv(1 << 16)
    if not data:
        raise EOFError
    target.sendall(data)


class Forwarder(Mock):
    """Passes data between clients and a server, in one thread.

    It serves the oldest connection first, because a daemon takes a connection for dead if a newer one overtakes it.
    """

    def __init__(self, server_port: int) -> None:
        self.server_port = server_port
        self.reply_s = 0.0
        self.pairs: list[tuple[socket.socket, socket.socket]] = []
        self.poller = select.epoll()
        self.mutex = threading.Lock()
        super().__init__(self.poller, self.forward_all)

    def add(self, client: socket.socket) -> None:
        pair = (client, socket.create_connection(("127.0.0.1", self.server_port)))
        with self.mutex:
            self.pairs.append(pair)
            for sock in pair:
                self.poller.register(sock, select.EPOLLIN)

    def forward_all(self) -> None:
        readable = {fd for fd, _ in self.poller.poll(0)}
        with self.mutex:
            self.pairs = [pair for pair in self.pairs if self.forward(*pair, readable)]

    def forward(self, client: socket.socket, server: socket.socket, readable: set[int]) -> bool:
        """Return whether the connection is still open."""
        try:
            if server.fileno() in readable:
                time.sleep(self.reply_s)
                pass_on(server, client)
            if client.fileno() in readable:
                pass_on(client, server)
        except (EOFError, OSError):
            self.close(client, server)
            return False
        return True

    def close(self, *sockets: socket.socket) -> None:
        for sock in sockets:
            self.poller.unregister(sock)
            sock.close()

    def end(self) -> None:
        super().end()
        for sock in itertools.chain(*self.pairs):
            sock.close()


class Relay(Mock):
    """Admits one connection after the other. Each takes `handshake_s`, even if it has been closed meanwhile."""

    def __init__(self, port: int) -> None:
        self.forwarder = Forwarder(port)
        self.handshake_s = 0.0
        self.is_dead = False  # the connections that arrive meanwhile stay silent for ever
        self.clients: list[socket.socket] = []
        super().__init__(socket.create_server(("127.0.0.1", 0), backlog=4096), self.admit)
        self.socket.setblocking(False)
        self.port = self.socket.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def admit(self) -> None:
        try:
            client = self.socket.accept()[0]
        except BlockingIOError:
            return  # restart() has taken it
        time.sleep(self.handshake_s)
        forwarded = None if self.is_dead else client.dup()
        self.clients.append(client)  # before its first reply, so that cut() finds it
        if forwarded:
            self.forwarder.add(forwarded)

    def cut(self) -> None:
        clients, self.clients = self.clients, []
        for client in clients:
            with client, contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def restart(self) -> None:
        """Also drop the connections that are still queued, as a server does when it exits."""
        with contextlib.suppress(BlockingIOError):
            while True:
                self.socket.accept()[0].close()
        self.cut()

    def end(self) -> None:
        super().end()
        self.cut()


class AlertingProxy(Mock):
    """Answers each TLS handshake with a fatal alert."""

    def __init__(self, alert: int) -> None:
        self.record = bytes([21, 3, 3, 0, 2, 2, alert])
        self.n_alerts = 0
        self.port = next(ports)
        self.url = f"rediss://127.0.0.1:{self.port}?tls_verify=no"
        super().__init__(socket.create_server(("127.0.0.1", self.port)), self.refuse)

    def refuse(self) -> None:
        with self.socket.accept()[0] as client, contextlib.suppress(OSError):
            client.recv(1 << 16)
            client.sendall(self.record)
            self.n_alerts += 1


class RelayCase(unittest.TestCase):
    """The methods of KINDS start a store behind self.relay, and return its URL."""

    KINDS = ("plain", "tls", "sentinel", "cluster")

    def setUp(self) -> None:
        self.addCleanup(world.clean_up)

    def start_redis(self, *arguments: str) -> int:
        port = next(ports)
        self.redis = world.Redis("--bind", "127.0.0.1", "--port", str(port), *arguments)
        return port

    def plain(self) -> str:
        self.relay = Relay(self.start_redis())
        return f"redis://{self.relay.address}"

    def tls(self) -> str:
        server = TlsRedis(make_certificate(Path(world.Process().directory), "server"))
        self.relay = Relay(int(server.address.split(":")[1]))
        return f"rediss://{self.relay.address}?tls_verify=no"

    def sentinel(self) -> str:
        master_port = self.start_redis()
        port = next(ports)
        world.Sentinel(f"port {port}", "bind 127.0.0.1", f"sentinel monitor m 127.0.0.1 {master_port} 1")
        self.relay = Relay(port)
        return f"redis-sentinel://{self.relay.address}/m"

    def cluster(self) -> str:
        self.relay = Relay(self.start_redis("--cluster-enabled", "yes"))
        self.redis.ask("CLUSTER", "ADDSLOTS", *range(16384))
        return f"redis-cluster://{self.relay.address}"

    def host(self, url: str, connect_timeout_ms: int, command_timeout_ms: int = LONG_MS) -> Connection:
        timeouts = f"connect_timeout_ms = {connect_timeout_ms}\ncommand_timeout_ms = {command_timeout_ms}"
        self.daemon = world.Daemon(f"[mutex *]\nurl = {url}\npool_size = 1\n{timeouts}\n")
        client = Connection(self.daemon.path, skips_events=True)
        self.addCleanup(client.close)
        return client

    def await_connections(self, what: str, n_total: int) -> None:
        try:
            world.until(what, lambda: len(self.relay.clients) >= n_total)
        except AssertionError as error:
            processes = subprocess.getoutput("ps -eo stat,args")
            self.fail(f"{error}, only {len(self.relay.clients)} connections\n{processes}\n{self.daemon.log_text()}")

    def lock_on_all(self, hosts: list[Connection], prefix: str = "job") -> None:
        for number, host in enumerate(hosts):
            host.say(f"@lock ACQUIRE {prefix}-{number} wait=50000")
        for host in hosts:
            self.assertRegex(host.hear(), "^@lock OK")


class BusyServer(RelayCase):
    def reconnect_40_daemons(self, url: str, handshake_s: float) -> None:
        hosts = [self.host(url, 1000) for _ in range(40)]
        self.lock_on_all(hosts, "before")
        self.relay.handshake_s = handshake_s
        self.relay.restart()
        self.lock_on_all(hosts, "after")

    def test_40_daemons_get_in_at_100_ms_each(self) -> None:
        self.reconnect_40_daemons(self.plain(), 0.1)

    def test_tls_handshakes_may_take_15_s_in_all(self) -> None:
        self.reconnect_40_daemons(self.tls(), 15 / 40)

    def test_each_kind_of_store_may_take_several_timeouts(self) -> None:
        hosts = []
        for kind in self.KINDS:
            url = getattr(self, kind)()
            self.relay.handshake_s = 0.3
            hosts.append(self.host(url, 100))
        self.lock_on_all(hosts)

    def test_no_command_is_sent_while_it_would_time_out(self) -> None:
        url = self.plain()
        self.relay.forwarder.reply_s = 0.4
        self.redis.ask("CONFIG", "RESETSTAT")
        host = self.host(url, LONG_MS, command_timeout_ms=300)
        host.say("ACQUIRE job wait=forever")
        world.until("a PING", lambda: b"cmdstat_ping" in self.redis.ask("INFO", "commandstats"))
        self.assertEqual((len(self.relay.clients), self.redis.ask("DBSIZE")), (1, 0))
        self.relay.forwarder.reply_s = 0
        self.assertRegex(host.hear(), "^OK")

    def test_subscription_outlasts_a_server_that_answers_nobody(self) -> None:
        def subscriber() -> list[bytes]:
            return list(self.redis.ask("CLIENT", "LIST", "TYPE", "pubsub").split()[:1])

        host = self.host(self.plain(), 1000, command_timeout_ms=1000)
        self.redis.ask("SET", "red_mutex_lock:job", "token", "EX", 600)
        host.say("@waiter ACQUIRE job wait=forever")
        before = world.until("the subscription", subscriber)
        self.redis.signal(signal.SIGSTOP)
        self.await_connections("nine probes", 12)
        self.redis.signal(signal.SIGCONT)
        self.lock_on_all([host])
        self.assertEqual(subscriber(), before)


class DeadConnection(RelayCase):
    def test_a_probe_finds_the_successor_after_a_failover(self) -> None:
        for kind in ("plain", "tls"):
            with self.subTest(kind):
                host = self.host(getattr(self, kind)(), 300)
                self.lock_on_all([host], "before")
                self.relay.is_dead = True
                self.relay.cut()
                self.await_connections("five probes", 6)
                self.relay.is_dead = False
                self.lock_on_all([host], "after")

    def test_each_kind_of_store_gets_past_a_dead_first_connection(self) -> None:
        hosts = []
        for kind in self.KINDS:
            url = getattr(self, kind)()
            self.relay.is_dead = True
            hosts.append(self.host(url, 100))
            self.await_connections("a probe", 3)
            self.relay.is_dead = False
        self.lock_on_all(hosts)

    def test_a_try_fails_with_the_reason_while_the_connection_is_kept(self) -> None:
        url = self.plain()
        self.relay.is_dead = True
        self.assertRegex(self.host(url, 100).ask("ACQUIRE job wait=0"), "^ERR .*no reply within 100 ms")
        self.await_connections("two probes", 3)
        errors = [client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for client in self.relay.clients[:2]]
        self.assertEqual(errors, [0, errno.ECONNRESET])


class Refusals(RelayCase):
    def test_replica_that_hides_its_role_is_not_stormed(self) -> None:
        rules = ("on", ">secret", *all_permissions(), "-info")
        self.relay = Relay(self.start_redis("--replicaof", "127.0.0.1", str(next(ports)), "--user", "locker", *rules))
        host = self.host(f"redis://locker:secret@{self.relay.address}", LONG_MS)
        began = time.monotonic()
        self.assertRegex(host.ask("ACQUIRE job wait=1500"), "^ERR .*READONLY")
        self.assertLess(len(self.relay.clients), 6 + 12 * (time.monotonic() - began))
        host.say("@lock ACQUIRE job wait=50000")
        self.redis.ask("REPLICAOF", "NO", "ONE")
        self.assertRegex(host.hear(), "^@lock OK")

    def test_waiter_outlasts_a_proxy_with_an_internal_tls_error(self) -> None:
        proxy = AlertingProxy(INTERNAL_ERROR)
        host = self.host(proxy.url, LONG_MS)
        host.say("@lock ACQUIRE job wait=50000")
        world.until("further attempts", lambda: proxy.n_alerts >= 4)
        proxy.end()
        TlsRedis(make_certificate(Path(world.Process().directory), "server"), "--tls-port", str(proxy.port))
        self.assertRegex(host.hear(), "^@lock OK")

    def test_tls_alert_that_refuses_the_client_ends_a_wait(self) -> None:
        host = self.host(AlertingProxy(HANDSHAKE_FAILURE).url, LONG_MS)
        self.assertRegex(host.ask(f"ACQUIRE job wait={2 * LONG_MS}"), "^ERR .*handshake failure")
