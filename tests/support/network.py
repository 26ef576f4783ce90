# SPDX-License-Identifier: MIT
"""Hosts in network namespaces, each at its own distance from the Redis servers.

A relay process delays every IP packet between two tun devices, so TCP's handshake and slow start take as long as on
a real network. It needs no netem.
"""

import contextlib
import ctypes
import fcntl
import heapq
import itertools
import os
import select
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple, Optional

import world

SERVERS = "10.77.0.1"  # the address of all servers
TUNSETIFF = 0x400454CA
IFF_TUN_NO_PI = 0x1001
PR_SET_TIMERSLACK = 29
STORES = ("one", "sentinel", "cluster", "quorum")
UNSHARE = ["unshare", "--net", *(["--map-root-user"] if os.getuid() != 0 else [])]
ports = itertools.count(7000)


def is_inside() -> bool:
    current = os.readlink("/proc/self/ns/net")
    return os.environ.get("OUTER_NETWORK", current) != current


def require() -> None:
    if not is_inside():
        raise RuntimeError("refusing to run outside the test's own network namespace")


def why_unavailable() -> Optional[str]:
    probe = [*UNSHARE, "sh", "-c", "ip tuntap add mode tun && command -v nsenter"]
    if not world.REDIS or subprocess.run(probe, capture_output=True).returncode != 0:
        return "this needs redis-server, ip, nsenter, network namespaces and /dev/net/tun"
    return None


def enter() -> None:
    """Runs this program again in a network namespace of its own, or exits as skipped. To be called first."""
    if is_inside():
        ip("link set lo up", f"address add {SERVERS}/32 dev lo")
        return
    if reason := why_unavailable():
        print(f"SKIP: {reason}")
        sys.exit(world.SKIPPED)
    os.environ["OUTER_NETWORK"] = os.readlink("/proc/self/ns/net")
    os.execvp("unshare", [*UNSHARE, sys.executable, os.path.abspath(sys.argv[0]), *sys.argv[1:]])


def ip(*commands: str, before: Sequence[str] = ()) -> None:
    require()
    subprocess.run([*before, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def open_tun(name: str) -> int:
    require()
    fd = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(fd, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN_NO_PI))
    return fd


class Link:
    """The namespace of one host, and the two ends of its cable. `before` runs a command on the host."""

    numbers = itertools.count()

    def __init__(self, round_trip_ms: float) -> None:
        number = next(self.numbers) % 60000
        self.delay_s = round_trip_ms / 2000
        self.name = f"to{number}"
        address = f"10.78.{number // 250}.{number % 250 + 1}"
        self.keeper = world.spawn(["unshare", "--net", "sleep", "infinity"], os.devnull)
        namespace = f"/proc/{self.keeper.pid}/ns/net"
        world.until("a namespace", lambda: os.readlink(namespace) != os.readlink("/proc/self/ns/net"))
        self.before = ["nsenter", f"--net={namespace}"]
        self.ends = open_tun(self.name), open_tun("cable")
        ip(f"link set cable netns {self.keeper.pid}", f"link set {self.name} up")
        ip(f"route add {address} dev {self.name}")
        ip(f"address add {address}/32 dev cable", "link set cable up", before=self.before)
        ip("route add default dev cable", before=self.before)

    def cut(self) -> None:
        """From now on, all packets of the host are lost in silence."""
        ip(f"link set {self.name} down")


class Network:
    """One link for each round trip time. world.clean_up() ends it."""

    def __init__(self, round_trips_ms: Sequence[float]) -> None:
        self.links = [Link(ms) for ms in round_trips_ms]
        self.relay = os.fork()
        if self.relay == 0:
            try:
                self.forward()
            finally:
                os._exit(1)
        world.living.append(self)

    def forward(self) -> None:
        world.libc.prctl(world.PR_SET_PDEATHSIG, signal.SIGKILL)
        world.libc.prctl(PR_SET_TIMERSLACK, ctypes.c_ulong(1))
        routes = {link.ends[i]: (link.ends[1 - i], link.delay_s) for link in self.links for i in (0, 1)}
        packets: list[tuple[float, int, int, bytes]] = []
        order = itertools.count()
        while True:
            timeout_s = max(0.0, packets[0][0] - time.monotonic()) if packets else None
            for fd in select.select(routes, [], [], timeout_s)[0]:
                to, delay_s = routes[fd]
                with contextlib.suppress(OSError):
                    heapq.heappush(packets, (time.monotonic() + delay_s, next(order), to, os.read(fd, 65536)))
            while packets and packets[0][0] <= time.monotonic():
                with contextlib.suppress(OSError):  # the link is cut
                    os.write(*heapq.heappop(packets)[2:])

    def end(self) -> None:
        os.kill(self.relay, signal.SIGKILL)
        os.waitpid(self.relay, 0)
        for link in self.links:
            for fd in link.ends:
                os.close(fd)
            link.keeper.kill()
            link.keeper.wait()
        world.living.remove(self)


class Server(world.Redis):
    def __init__(self, *arguments: str) -> None:
        require()
        self.port = next(ports)
        self.address = f"{SERVERS}:{self.port}"
        super().__init__("--port", str(self.port), "--bind", SERVERS, "--protected-mode", "no", *arguments)


class Sentinel(world.Sentinel):
    def __init__(self, master: Server) -> None:
        port = next(ports)
        self.address = f"{SERVERS}:{port}"
        watch = f"sentinel monitor locks {SERVERS} {master.port} 1"
        super().__init__(f"port {port}", f"bind {SERVERS}", "protected-mode no", watch)


class Store(NamedTuple):
    url: str
    servers: list[Server]


def start_store(kind: str) -> Store:
    """kind: one of STORES"""
    if kind == "cluster":
        nodes = [Server("--cluster-enabled", "yes", "--cluster-announce-ip", SERVERS) for _ in range(2)]
        for i, node in enumerate(nodes):
            node.ask("CLUSTER", "ADDSLOTS", *range(8192 * i, 8192 * (i + 1)))
        nodes[0].ask("CLUSTER", "MEET", SERVERS, nodes[1].port)
        world.until("the cluster", lambda: all(b"cluster_state:ok" in node.ask("CLUSTER", "INFO") for node in nodes))
        return Store(f"redis-cluster://{nodes[0].address}", nodes)
    servers = [Server() for _ in range(3 if kind == "quorum" else 1)]
    if kind == "sentinel":
        return Store(f"redis-sentinel://{Sentinel(servers[0]).address}/locks", servers)
    return Store(" ".join(f"redis://{server.address}" for server in servers), servers)
