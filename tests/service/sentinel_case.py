# SPDX-License-Identifier: MIT
"""The base of the tests with a master, a replica and three sentinels, each on a machine of its own.

The daemons have default settings. The sentinels replace the master only when a test asks them to.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import queue
import signal
import socket
import subprocess
import threading
import time
import unittest
from collections.abc import Sequence
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Optional
from unittest import mock

import machines
import own_machine
import stores
import world
from connection import Connection
from holders import REDMUTEX, WAIT_MS
from mocks import Mock
from timeouts import default_timeouts

NAME = "sentinels.test"
SOON_S = 18  # tells a gap of a few seconds from the patience of 25 s, even on a busy machine
NOT_CONFIRMED = "^ERR unavailable"
JOB = "ttl=60000 renew=yes"
IS_APART = own_machine.is_inside() and machines.live_apart()


class Relay(Mock):
    """Passes each connection to the next of its servers. Data takes `delay_s` in each direction."""

    def __init__(self, *servers: Any, delay_s: float = 0, address: tuple[str, int] = (machines.ROUTER, 0)) -> None:
        self.delay_s = delay_s
        self.clients: list[socket.socket] = []
        self.sent = bytearray()  # in both directions
        self.use(*servers)
        super().__init__(socket.create_server(address), self.accept)
        self.host, self.port = self.socket.getsockname()
        self.address = f"{self.host}:{self.port}"

    def use_for_new_connections(self, *servers: Any) -> None:
        self.servers = itertools.cycle(servers)

    def use(self, *servers: Any) -> None:
        self.use_for_new_connections(*servers)
        self.hang_up()

    def hang_up(self) -> None:
        clients, self.clients = self.clients, []
        for client in clients:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)

    def end(self) -> None:
        """Data that is still on the way is lost."""
        self.is_ending = True
        self.hang_up()
        super().end()

    def accept(self) -> None:
        client = self.socket.accept()[0]
        self.clients.append(client)
        threading.Thread(target=self.connect, args=[client, next(self.servers).path], daemon=True).start()

    def connect(self, client: socket.socket, path: str) -> None:
        with client, socket.socket(socket.AF_UNIX) as server, contextlib.suppress(OSError):
            server.connect(path)
            threading.Thread(target=self.carry, args=[server, client], daemon=True).start()
            self.carry(client, server)

    def carry(self, source: socket.socket, target: socket.socket) -> None:
        on_the_way: queue.Queue[tuple[float, bytes]] = queue.Queue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(1 << 16):
                    on_the_way.put((time.monotonic() + self.delay_s, data))
            on_the_way.put((0, b""))

        threading.Thread(target=receive, daemon=True).start()
        with contextlib.suppress(OSError):
            while (packet := on_the_way.get())[1]:
                time.sleep(max(0, packet[0] - time.monotonic()))
                target.sendall(packet[1])
                self.sent += packet[1]
            target.shutdown(socket.SHUT_RDWR)


class AnyHost:
    """A daemon on a machine of its own, with one client."""

    machine: machines.Machine
    client: Connection
    path: str

    def log_text(self) -> str:
        raise NotImplementedError

    def ask(self, request: str) -> str:
        return self.client.ask(request)

    def lock(self, name: str, options: str = "") -> str:
        """Wait for the lock. Return its token."""
        reply = self.ask(f"ACQUIRE {name} wait={WAIT_MS} {options}".strip())
        assert reply.startswith("OK"), f"{reply}\n{self.log_text()}"
        return reply.split()[1]

    def command(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        argv = [REDMUTEX, "-s", self.path, *arguments]
        return subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def status(self) -> str:
        """Return the output of `redmutex status`, as one line."""
        return " ".join(self.command("status").stdout.split())


class Host(world.Daemon, AnyHost):
    """With the system service."""

    def __init__(self, machine: machines.Machine, url: str, settings: str = "") -> None:
        self.machine = machine
        super().__init__(f"[mutex *]\nurl = {url}\nkey = {{name}}\n{settings}\n", before=machine.before)
        self.client = Connection(self.path, skips_events=True)

    def end(self) -> None:
        if hasattr(self, "client"):  # the daemon has started
            self.client.close()
        super().end()


class StartedHost(world.Process, AnyHost):
    """With a daemon that a client starts. kind: url or user; there can be only one user daemon"""

    def __init__(self, machine: machines.Machine, url: str, kind: str) -> None:
        super().__init__()
        self.machine = machine
        variables = {"PATH": f"{os.path.dirname(world.DAEMON)}:{os.environ['PATH']}"}
        if kind == "url":
            variables["REDMUTEX_URL"] = f"{url}?key={{name}}&log_file={self.log}"
        else:
            ini = Path(own_machine.HOMES, "me/.config/redmutexd.ini")
            ini.parent.mkdir(exist_ok=True)
            ini.write_text(f"[mutex *]\nurl = {url}\nkey = {{name}}\n")
            variables.update(REDMUTEX_SOCKET="user", HOME=f"{own_machine.HOMES}/me")
        Path(self.log).touch()
        subprocess.run([*machine.before, REDMUTEX, "ping"], env=variables, check=True, stdout=subprocess.DEVNULL)
        status = json.loads(subprocess.check_output([*machine.before, REDMUTEX, "status", "--json"], env=variables))
        self.path, self.pid = status["sockets"][-1], status["pid"]
        self.client = Connection(self.path, skips_events=True)

    def end(self) -> None:
        if hasattr(self, "client"):
            self.client.close()
            world.signal_all([self.pid], signal.SIGKILL)
            world.until("the daemon's end", lambda: own_machine.has_exited(self.pid))
        own_machine.remove("/tmp/redmutexd-*", "/dev/shm/redmutexd-*", f"{own_machine.HOMES}/*/.*")
        super().end()


def hosts_of_each_kind(network: machines.Network, url: str) -> list[AnyHost]:
    return [Host(network.new_machine(), url), *(StartedHost(network.new_machine(), url, k) for k in ("url", "user"))]


def url_of(*entries: Any) -> str:
    """entries: sentinels, relays or host names"""
    addresses = [f"{entry}:6379" if isinstance(entry, str) else entry.address for entry in entries]
    return f"redis-sentinel://{','.join(addresses)}/mymaster"


def give_name(*addresses: str) -> str:
    own_machine.replace_in_etc("host.conf", "multi on\n")
    own_machine.replace_in_etc("nsswitch.conf", "passwd: files\ngroup: files\nhosts: files\n")
    own_machine.replace_in_etc("hosts", "".join(f"{address} {NAME}\n" for address in addresses))
    return NAME


def restart(server: Any) -> None:
    if server.process:
        server.kill()
    os.unlink(server.path)
    server.start()


def restart_slowly(replica: stores.Server, master: stores.Server, tag: str = "") -> None:
    """The replica then loads its data for minutes. tag: a hash tag of the master"""
    interval = "loading-process-events-interval-bytes"
    if not replica.ask("CONFIG", "GET", interval):
        raise unittest.SkipTest("the server cannot be made to answer while it loads slowly")
    master.ask("MSET", *(word for n in range(3000) for word in (f"{tag}ballast-{n}", os.urandom(600).hex())))
    world.until("the ballast", lambda: replica.ask("DBSIZE") == master.ask("DBSIZE"))
    world.until("a snapshot", lambda: replica.ask("SAVE") == b"OK")
    replica.arguments += ("--appendonly", "no", "--key-load-delay", "100000", f"--{interval}", "1024")
    with mock.patch.object(replica, "until_ready"):
        restart(replica)
    replica.until_ready("the loading", lambda: b"loading:1" in (replica.ask("INFO", "persistence") or b""))


def empty(sentinel: stores.Sentinel, master: stores.Server) -> None:
    """Restart the sentinel with a new configuration file, as in a container without a volume."""
    if sentinel.process:
        sentinel.kill()
    os.unlink(sentinel.conf)
    sentinel.master = master
    restart(sentinel)


@default_timeouts
@unittest.skipUnless(IS_APART, "this needs network namespaces with veth devices")
class SentinelCase(unittest.TestCase):
    N_REPLICAS = 1

    def setUp(self) -> None:
        self.network = machines.Network(is_apart=True)
        self.addCleanup(self.network.end)
        self.addCleanup(world.clean_up)
        nemesis = SimpleNamespace(network=self.network, chance=None)
        self.store = stores.Replicated(nemesis, stores.Setup("sentinel", n_replicas=self.N_REPLICAS))
        self.master, self.replica = self.store.servers[:2]
        self.sentinels: list[stores.Sentinel] = self.store.sentinels
        self.until_in_step()
        self.names = (f"lock-{n}" for n in itertools.count())

    def until_in_step(self) -> None:
        """Until its first report, a replica looks as if it were still loading the data."""
        world.until_replicated(self.master, self.replica)
        world.until("the replica's report", self.master.has_replica_report)

    def host(self, url: str = "", settings: str = "", machine: Optional[machines.Machine] = None) -> Host:
        return Host(machine or self.network.new_machine(), url or self.store.url, settings)

    def name_of(self, sentinels: Sequence[stores.Sentinel]) -> str:
        return give_name(*(sentinel.host for sentinel in sentinels))

    def machines_of(self, *processes: Any) -> list[machines.Machine]:
        addresses = [one.machine.address if isinstance(one, AnyHost) else one.host for one in processes]
        return [machine for machine in self.network.machines if machine.address in addresses]

    def cut(self, these: Sequence[Any], those: Sequence[Any], resets: bool = False) -> None:
        self.network.cut(self.machines_of(*these), self.machines_of(*those), resets)

    def promote_replica(self, sentinels: Sequence[stores.Sentinel]) -> None:
        """Let these sentinels replace the master, which they must not reach."""
        self.store.sentinels = list(sentinels)
        self.store.give_up_after(stores.SOON_MS)
        world.until("the promotion", self.replica.is_master)
        world.until("the end of the failover", lambda: self.store.settled_master() is self.replica)
        self.store.give_up_after(stores.NEVER_MS)

    def server_of_next_lock(self, host: Host) -> stores.Server:
        name = next(self.names)
        host.lock(name)
        return next(one for one in self.store.servers if one.is_master() and one.ask("EXISTS", name) == 1)

    def next_lock(self, host: AnyHost) -> str:
        name = next(self.names)
        host.lock(name)
        return name

    def assert_grants_soon(self, *hosts: AnyHost) -> None:
        began = time.monotonic()
        for host in hosts:
            self.next_lock(host)
        self.assertLess(time.monotonic() - began, SOON_S)

    def assert_grants_nothing(self, *hosts: AnyHost, wait_s: int = 3) -> None:
        for host in hosts:
            host.client.say(f"ACQUIRE {next(self.names)} wait={wait_s * 1000}")
        for host in hosts:
            self.assertRegex(host.client.reply(), NOT_CONFIRMED, host.log_text())
