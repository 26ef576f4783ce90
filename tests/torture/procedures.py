# SPDX-License-Identifier: MIT
"""An operator's routine work on a cluster, with Redis's own tools. Each procedure is an event for table.py.

Two hosts hold locks among the application's keys, and release half of them at the worst moment. The procedure must
succeed, and lose neither a lock nor data.
"""

import os
import re
import shutil
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from contest import LONG, Attempt, Contest
from events import Events
from nemesis import NAMES
from stores import CONTEST_TAG, Server

import world
from connection import Connection

N_LOCKS_PER_HOST = 24
DATA = {f"{CONTEST_TAG}data-{number}": b"%d" % number for number in range(100)}


def cli_program() -> str:
    """Return the redis-cli or valkey-cli that belongs to the server."""
    directory, name = os.path.split(world.REDIS)
    return shutil.which(os.path.join(directory, name.replace("-server", "-cli"))) or "redis-cli"


def server_version() -> tuple[str, int, int]:
    """Return the product, such as "Valkey", with its major and minor version."""
    if not world.REDIS:
        return "", 0, 0
    text = subprocess.check_output([world.REDIS, "--version"], text=True)
    product, major, minor = re.match(r"(\w+) .*?v=(\d+)\.(\d+)", text).groups()
    return product, int(major), int(minor)


class Operator:
    """Moves all hash slots away from `source`, the master that has the locks."""

    def __init__(self, events: Events) -> None:
        self.cluster = events.store
        self.source: Server = self.cluster.servers[0]
        self.other: Server = self.cluster.servers[1]
        self.slot = self.cluster.slot_of(CONTEST_TAG)
        self.log = os.path.join(events.directory, "cli.log")
        self.ending: list[Attempt] = []  # each of these locks is released as soon as its key has moved
        self.n_divided = 0  # of the releases, how many came before the lock's counter had moved

    def hold_locks(self, contest: Contest) -> None:
        """Some servers move the newest keys first. So each name is used twice, which makes its counter older."""
        for _ in range(N_LOCKS_PER_HOST):
            contest.take()
        for held in contest.held:
            held.end()
        contest.held = [Attempt(contest, contest.holder, held.grant.name, LONG, None) for held in contest.held]
        self.ending += contest.held[::2]

    def until_locks_are_old(self) -> None:
        """After a second, a daemon listens for the loss of its lock, and the release also writes the counter."""
        channels = [f"{held.key}:lost" for held in self.ending]
        world.until("the listeners", lambda: all(self.source.ask("PUBSUB", "NUMSUB", *channels)[1::2]))

    def keys(self) -> set[str]:
        return {key for server in self.cluster.servers for key in server.keys_in(self.slot)}

    def release_moved_locks(self) -> None:
        unmoved = self.source.keys_in(self.slot)
        moved = [held for held in self.ending if held.key not in unmoved]
        for held in moved:
            held.end()
            self.ending.remove(held)
            self.n_divided += f"{held.key}:fence" in unmoved
        if moved:
            world.until("the releases", lambda: self.keys().isdisjoint(held.key for held in moved))

    def until_nodes_agree(self) -> None:
        """redis-cli refuses to work on a cluster whose nodes disagree."""
        servers = self.cluster.servers

        def agree() -> bool:
            maps = [sorted(server.ask("CLUSTER", "SLOTS")) for server in servers]
            nodes = [server.ask("CLUSTER", "NODES").decode() for server in servers]
            know_all = all(self.cluster.ids[server] in text for server in servers for text in nodes)
            return know_all and "handshake" not in "".join(nodes) and all(one == maps[0] for one in maps)

        world.until("agreement among the nodes", agree)
        for server in servers:
            world.until("the cluster", lambda s=server: b"cluster_state:ok" in s.ask("CLUSTER", "INFO"))

    @contextmanager
    def cli(self, *arguments: str) -> Iterator[subprocess.Popen]:
        """Yields the process of `redis-cli --cluster`, and then waits for its success."""
        process = world.spawn([cli_program(), "--cluster", *arguments, "--cluster-yes"], self.log)
        try:
            yield process
            status = process.wait(world.WAIT_S)
        finally:
            process.kill()
            process.wait()
        assert status == 0, f"redis-cli --cluster {arguments[0]} has failed: {self.last_output()}"

    def last_output(self) -> str:
        with open(self.log, encoding="utf-8") as log:
            return log.read()[-700:]

    def run(self, *arguments: str) -> None:
        with self.cli(*arguments):
            pass

    def run_in_steps(self, *arguments: str) -> None:
        """Runs redis-cli and the source in turn, so that locks can be released after each batch of keys."""
        self.until_nodes_agree()
        source_pid = self.source.process.pid
        stop(source_pid)
        with self.cli(*arguments) as cli:
            while self.ending and cli.poll() is None:
                world.until("a command from redis-cli", lambda: world.state_of(cli.pid) in "SZ")
                with world.paused(cli.pid):
                    self.source.signal(signal.SIGCONT)
                    self.source.ask("PING")  # the source has read that command once it answers
                    self.release_moved_locks()
                    stop(source_pid)
            self.source.signal(signal.SIGCONT)
        # valkey-cli 9.1 exits with status 0 even if the move has failed.
        assert not self.cluster.has_slot(self.source, self.slot), f"the move has stopped: {self.last_output()}"
        assert self.n_divided > 0, "no lock was released while its keys were divided"

    def reshard(self, target: Server) -> None:
        nodes = ["--cluster-from", self.cluster.ids[self.source], "--cluster-to", self.cluster.ids[target]]
        n_slots = len(self.cluster.lock_slots())
        self.run_in_steps("reshard", self.other.address, *nodes, "--cluster-slots", str(n_slots))

    def has_moved_all(self) -> bool:
        owners = {self.cluster.owner(self.other, slot) for slot in self.cluster.lock_slots()}
        return owners.isdisjoint({self.cluster.ids[self.source], None})


def stop(pid: int) -> None:
    os.kill(pid, signal.SIGSTOP)
    world.until("the pause", lambda: world.state_of(pid) == "T")


@contextmanager
def busy_cluster(events: Events) -> Iterator[Operator]:
    """Takes the locks and writes the data before a procedure, and checks both afterwards."""
    operator = Operator(events)
    for key, value in DATA.items():
        operator.source.ask("SET", key, value)
    with events.contest(holder=-1, rival=0) as one, events.contest(holder=0, rival=-1) as other:
        operator.hold_locks(one)
        operator.hold_locks(other)
        operator.until_locks_are_old()
        operator.until_nodes_agree()
        yield operator
        world.until("the end of the move", operator.has_moved_all)
        operator.until_nodes_agree()
        operator.run("check", operator.other.address)
        one.challenge()
        other.challenge()
    master, _ = events.store.shard(CONTEST_TAG)
    assert master.ask("MGET", *DATA) == list(DATA.values()), "the application's data has changed"
    master.ask("DEL", *DATA)


def take_every_lock(events: Events) -> None:
    """The last check of a round, after all clients have ended."""
    for name in {*NAMES, *(grant.name for grant in events.grants)}:
        with Connection(events.nemesis.daemons[1].path, skips_events=True) as connection:
            world.until(f"the lock {name}", lambda n=name: connection.ask(f"ACQUIRE {n}").startswith("OK"))


def reshard(events: Events) -> None:
    with busy_cluster(events) as operator:
        operator.reshard(operator.other)


def rebalance(events: Events) -> None:
    with busy_cluster(events) as operator:
        weight = f"{events.store.ids[operator.source]}=0"
        operator.run_in_steps("rebalance", operator.other.address, "--cluster-weight", weight)


def add_node_and_del_node(events: Events) -> None:
    """Replaces the master with a node that the daemons have never heard of."""
    with busy_cluster(events) as operator:
        new = events.store.add_node()
        operator.run("add-node", new.address, operator.other.address)
        operator.reshard(new)
        operator.until_nodes_agree()
        operator.run("del-node", operator.other.address, events.store.ids[operator.source])
        events.store.servers.remove(operator.source)
        operator.source.end()


def atomic_slot_migration(events: Events) -> None:
    with busy_cluster(events) as operator:
        ranges = [bound for slot in events.store.lock_slots() for bound in (slot, slot)]
        if server_version()[0] == "Valkey":
            target_id = events.store.ids[operator.other]
            reply = operator.source.ask("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", *ranges, "NODE", target_id)
        else:
            reply = operator.other.ask("CLUSTER", "MIGRATION", "IMPORT", *ranges)
        assert not reply.startswith(b"ERR"), reply.decode()
        for held in operator.ending:
            held.end()


def replicas_know_of_moves() -> bool:
    """Valkey replicates CLUSTER SETSLOT, so a promoted replica continues to redirect to the new master."""
    product, major, _ = server_version()
    return product == "Valkey" and major >= 8


def available() -> list[Callable[[Events], None]]:
    """Return the procedures that the server supports."""
    procedures = [reshard, rebalance, add_node_and_del_node]
    product, major, minor = server_version()
    if (major, minor) >= ((9, 0) if product == "Valkey" else (8, 4)):
        procedures.append(atomic_slot_migration)
    return procedures
