# SPDX-License-Identifier: MIT
"""The network of the torture test, which can be split between any of its machines.

Each server and each daemon has a network namespace. The test's own namespace is the router between them, and drops
packets in silence, so connections stay half-open. Or it hands them to a firewall, which resets their connections. Unix
sockets in the file system reach every machine.
"""

import contextlib
import itertools
import os
import socket
import subprocess
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Optional

import world

CLONE_NEWNS = 0x20000
CLONE_NEWNET = 0x40000000
ROUTER = "10.79.0.1"
SET_UP = (
    "mount --make-rprivate / && ip link set lo up && "
    f"ip address add {ROUTER}/32 dev lo && echo 1 >/proc/sys/net/ipv4/ip_forward"
)
FIREWALL_TABLE = 7
numbers = itertools.count()


def live_apart() -> bool:
    """Enters new namespaces for the network and mounts. Return: whether that is allowed here."""
    trial = f"{SET_UP} && mount -t tmpfs none /tmp && ip link add type veth && ip rule add to 10.79.1.1 blackhole"
    try:
        if subprocess.run(["unshare", "-mn", "sh", "-c", trial], stderr=subprocess.DEVNULL).returncode != 0:
            return False
    except OSError:
        return False
    return world.libc.unshare(CLONE_NEWNS | CLONE_NEWNET) == 0 and os.system(SET_UP) == 0


def ip(commands: Iterable[str], before: Sequence[str] = ()) -> None:
    subprocess.run([*before, "ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


def change_rules(verb: str, rules: Sequence[str]) -> None:
    if rules:
        ip(f"rule {verb} priority 1 {rule}" for rule in rules)


@contextlib.contextmanager
def in_namespace(descriptor: Optional[int]) -> Iterator[None]:
    """Moves this thread to a network namespace for a while. descriptor: None: a new one"""
    with open("/proc/self/ns/net", "rb") as own:
        if (
            world.libc.unshare(CLONE_NEWNET) if descriptor is None else world.libc.setns(descriptor, CLONE_NEWNET)
        ) != 0:
            raise OSError("cannot enter a network namespace")
        try:
            yield
        finally:
            if world.libc.setns(own.fileno(), CLONE_NEWNET) != 0:
                raise OSError("cannot return to the router's network namespace")


def new_namespace() -> int:
    """Return: a descriptor that keeps a new network namespace alive."""
    with in_namespace(None):
        return os.open("/proc/self/ns/net", os.O_RDONLY)


class Machine:
    """`before` runs a command on the machine. Without namespaces, a machine is only an address of the loopback."""

    def __init__(self, is_apart: bool) -> None:
        number = next(numbers) % 250 + 1
        self.address = f"10.79.1.{number}" if is_apart else f"127.0.1.{number}"
        self.cable = f"to{number}"
        self.before: list[str] = []
        if is_apart:
            self.plug_in()

    def plug_in(self) -> None:
        self.namespace = new_namespace()
        path = f"/proc/{os.getpid()}/fd/{self.namespace}"
        self.before = ["nsenter", f"--net={path}"]
        at_machine = [
            "link set lo up",
            "link set cable up",
            f"address add {self.address}/32 dev cable",
            f"route add default via {ROUTER} dev cable onlink",
        ]
        ip([f"link add {self.cable} up type veth peer name cable netns {path}"])
        ip(at_machine, self.before)
        # The route comes last. An ARP request that the machine misses would hold up all packets for a second.
        world.until("the carrier", lambda: b"state UP" in subprocess.check_output(["ip", "link", "show", self.cable]))
        ip([f"route add {self.address} dev {self.cable}"])

    def listen(self) -> socket.socket:
        """Return a socket that listens on this machine, at a free port."""
        with in_namespace(self.namespace):
            return socket.create_server((self.address, 0))

    def unplug(self) -> None:
        ip([f"link delete {self.cable}"])
        os.close(self.namespace)


class Firewall(Machine):
    """Takes each packet for its own. It has no sockets, so it answers with a reset, in the receiver's name."""

    def __init__(self) -> None:
        super().__init__(is_apart=True)
        takes_all = ["route add local 10.79.1.0/24 dev lo", "rule add priority 1 iif cable lookup local"]
        ip([*takes_all, "rule delete priority 0"], self.before)
        ip([f"route add default via {self.address} dev {self.cable} onlink table {FIREWALL_TABLE}"])
        Path(f"/proc/sys/net/ipv4/conf/{self.cable}/rp_filter").write_text("0")
        Path("/proc/sys/net/ipv4/conf/all/rp_filter").write_text("0")


class Network:
    """is_apart: live_apart() has succeeded. Only then can the network be split."""

    def __init__(self, is_apart: bool) -> None:
        self.is_apart = is_apart
        self.machines: list[Machine] = []
        self.firewall: Optional[Firewall] = None
        self.rules: dict[str, tuple[str, str]] = {}  # of the router, with the addresses of sender and receiver

    def new_machine(self) -> Machine:
        self.machines.append(Machine(self.is_apart))
        return self.machines[-1]

    def cut(self, these: Sequence[Machine], those: Sequence[Machine], resets: bool = False) -> None:
        """Drops the packets between these machines and those, or answers them with resets, until heal()."""
        pairs = [pair for this in these for that in those for pair in ((this, that), (that, this))]
        if not resets:
            self.drop((sender.address, to.address) for sender, to in pairs)
            return
        self.require_own()
        self.firewall = self.firewall or Firewall()
        self.add_rules(
            {f"iif {one.cable} to {to.address} lookup {FIREWALL_TABLE}": (one.address, to.address) for one, to in pairs}
        )

    def split_off(self, *side: Machine, resets: bool = False) -> None:
        """These machines reach only each other, until heal(). Programs on the router don't reach them either."""
        self.cut(side, [machine for machine in self.machines if machine not in side], resets)
        self.drop([(ROUTER, machine.address) for machine in side])

    def drop(self, pairs: Iterable[tuple[str, str]]) -> None:
        self.add_rules({f"from {sender} to {to} blackhole": (sender, to) for sender, to in pairs})

    def require_own(self) -> None:
        if not self.is_apart:
            raise RuntimeError("refusing to change a network that is not the test's own")

    def add_rules(self, rules: dict[str, tuple[str, str]]) -> None:
        self.require_own()
        change_rules("add", [rule for rule in rules if rule not in self.rules])
        self.rules.update(rules)

    def heal(self, but: Optional[Machine] = None) -> None:
        """Ends all cuts, except those of this machine."""
        kept = {rule: pair for rule, pair in self.rules.items() if but and but.address in pair}
        change_rules("delete", [rule for rule in self.rules if rule not in kept])
        self.rules = kept

    def end(self) -> None:
        self.heal()
        for machine in filter(None, [*self.machines, self.firewall]) if self.is_apart else ():
            machine.unplug()
