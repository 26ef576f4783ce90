# SPDX-License-Identifier: MIT
"""The stores for the torture test: one server, Sentinel, Cluster, and a quorum.

Each has a url, addresses for programs without a daemon, and faults: methods whose names say what they do.
Servers write everything to a file in memory (appendonly), so a server that is killed and started again has
all of its data. Faults that lose data are recorded by `loses` of nemesis.py.
"""

import contextlib
import os
import random
import re
import shutil
import signal
import socket
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Optional

import world

N_SLOTS = 16384
CONTEST_TAG = "{contest}"  # the keys of all contests begin with this hash tag
BUSY = "for i = 1, 5000000 do end"
# The time after which a silent master is replaced. That loses locks, so it must not happen by itself.
NEVER_MS = 600000
SOON_MS = 1000
UNVOUCHED_S = 12  # the sentinels may vouch for 2 s after a split, and their verdict lasts for 10 s


@dataclass(frozen=True)
class Setup:
    store: str  # a key of FORMS
    n_servers: int = 1  # of a quorum
    n_replicas: int = 0  # of each master
    wait_replicas: Optional[int] = None  # None: the default, auto
    is_durable: bool = True  # False: the servers write no file
    uses_sockets: bool = False  # daemons may use the servers' Unix sockets, which no split of the network cuts

    def __str__(self) -> str:
        number = "auto" if self.wait_replicas is None else self.wait_replicas
        replicas = f"-{number}-of-{self.n_replicas}" if self.n_replicas else ""
        return self.store + replicas + ("" if self.is_durable else "-volatile")


def free_port(machine):
    """A free port that is low enough for the cluster bus, whose port is 10000 higher."""
    if machine.before:
        return 6379  # the server has the machine to itself
    while True:
        with socket.socket() as sock:
            port = random.randrange(20000, 32000)
            try:
                sock.bind((machine.address, port))
                return port
            except OSError:
                continue


def is_lock(key):
    """Fence counters and the queue of hosts may outlive all locks."""
    return not key.endswith(b":fence") and b":host-queue" not in key


class Server(world.Redis):
    """A redis-server on a machine of its own, which keeps its data after a kill."""

    def __init__(self, machine, *arguments):
        self.machine = machine
        self.host = machine.address
        self.port = free_port(machine)
        self.address = f"{self.host}:{self.port}"
        super().__init__(
            "--port",
            str(self.port),
            "--bind",
            self.host,
            "--protected-mode",
            "no",
            "--appendonly",
            "yes",
            "--appendfsync",
            "always",
            "--auto-aof-rewrite-percentage",
            "0",
            "--repl-diskless-sync-delay",
            "0",
            "--replica-announce-ip",
            self.host,
            "--cluster-announce-ip",
            self.host,
            *arguments,
            before=machine.before,
        )

    def ask(self, *words):
        try:
            return super().ask(*words)
        except AssertionError as error:
            return str(error).encode()  # the server is loading, or a replica

    def destroy(self) -> None:
        """start() can start an empty server in its place."""
        self.kill()
        shutil.rmtree(self.directory)
        os.mkdir(self.directory)

    def replication(self) -> bytes:
        return self.ask("INFO", "replication") or b""

    def n_calls(self, command: str) -> int:
        found = re.search(rf"cmdstat_{re.escape(command)}:calls=(\d+)", self.ask("INFO", "commandstats").decode())
        return int(found[1]) if found else 0

    def has_replica_report(self) -> bool:
        """Has a replica reported to this master that it has the data?"""
        return bool(re.search(rb"state=online,offset=[1-9]", self.replication()))

    def is_master(self) -> bool:
        return b"role:master" in self.replication()

    def follows(self, master: "Server") -> bool:
        return f"master_host:{master.host}\r".encode() in self.replication()

    def keys_in(self, slot: int) -> set[str]:
        """The keys that this node of a cluster has in a hash slot, even while the slot moves."""
        return {key.decode() for key in self.ask("CLUSTER", "GETKEYSINSLOT", slot, 100000)}

    def offset(self) -> int:
        """How much of its master's writes a replica has."""
        return int(re.search(rb"slave_repl_offset:(\d+)", self.replication())[1])


class Sentinel(world.Sentinel):
    def __init__(self, machine, master):
        self.machine = machine
        self.host = machine.address
        self.port = free_port(machine)
        self.address = f"{self.host}:{self.port}"
        self.master = master
        super().__init__(before=machine.before)

    def configuration(self) -> list[str]:
        return [
            *super().configuration(),
            f"port {self.port}",
            f"bind {self.host}",
            f"dir {self.directory}",
            "protected-mode no",
            f"sentinel announce-ip {self.host}",
            f"sentinel monitor mymaster {self.master.host} {self.master.port} 2",
            f"sentinel down-after-milliseconds mymaster {NEVER_MS}",
            "sentinel failover-timeout mymaster 4000",
        ]

    def is_ready(self) -> bool:
        return self.ask("PING") == b"PONG"

    def start(self) -> None:
        super().start()
        with contextlib.suppress(AssertionError):  # Redis 6 has no such command
            self.ask("SENTINEL", "DEBUG", "tilt-trigger", 600000, "info-period", 300, "publish-period", 100)


class Store:
    """nemesis: makes the random choices and records losses."""

    def __init__(self, nemesis, setup):
        self.nemesis = nemesis
        self.setup = setup
        self.servers = []
        self.chance = nemesis.chance
        self.network = nemesis.network

    def add_server(self, *arguments):
        durability = () if self.setup.is_durable else ("--appendonly", "no")
        self.servers.append(Server(self.network.new_machine(), *arguments, *durability))
        return self.servers[-1]

    def masters(self):
        return list(self.servers)

    # ---- for all stores

    def server(self):
        return self.chance.choice(self.masters())

    def server_paused(self):
        self.nemesis.pause(self.server().process, 0.8)

    def server_killed(self):
        server = self.server()
        server.kill()
        time.sleep(self.chance.choice([0, 0.05, 0.3]))
        os.unlink(server.path)
        server.start()

    def server_forgot_its_scripts(self):
        self.server().ask("SCRIPT", "FLUSH")

    def server_cut_its_clients(self):
        self.server().ask("CLIENT", "KILL", "TYPE", "normal")

    def server_cut_its_subscribers(self):
        self.server().ask("CLIENT", "KILL", "TYPE", "pubsub")

    def server_busy(self):
        self.server().ask("EVAL", BUSY, 0)

    def server_refused_writes(self):
        """The memory of the server is full."""
        server = self.server()
        server.ask("CONFIG", "SET", "maxmemory", "1")
        time.sleep(self.chance.uniform(0.05, 0.4))
        server.ask("CONFIG", "SET", "maxmemory", "0")

    def server_cut_off(self):
        """Nothing arrives at the server any more, and its connections stay half-open."""
        self.network.split_off(self.server().machine)
        time.sleep(self.chance.choice([0.1, 0.4, 1]))
        self.network.heal()

    def store_flushed(self):
        with self.nemesis.loses():
            for server in self.servers:
                server.ask("FLUSHALL")

    FAULTS = [
        server_paused,
        server_killed,
        server_forgot_its_scripts,
        server_cut_its_clients,
        server_cut_its_subscribers,
        server_busy,
        server_refused_writes,
    ]
    IN_NAMESPACE = [server_cut_off]  # faults that need a network namespace
    LOSSES = [store_flushed]

    def keys(self):
        """All locks in the store, with their ttl in milliseconds."""
        found = {}
        for server in self.masters():
            names = server.ask("KEYS", "*")
            for key in names if isinstance(names, list) else ():
                ttl_ms = server.ask("PTTL", key.decode())
                if is_lock(key) and isinstance(ttl_ms, int) and ttl_ms != -2:
                    found[key.decode()] = ttl_ms
        return sorted(found.items())

    def end(self):
        for server in self.servers:
            server.end()


class Independent(Store):
    """Servers without replicas."""

    def __init__(self, nemesis, setup):
        super().__init__(nemesis, setup)
        self.use([self.add_server() for _ in range(setup.n_servers)])

    def use(self, servers: Sequence[Server]) -> None:
        self.url = " ".join(self.url_of(server) for server in servers)
        self.foreign = " ".join(server.address for server in servers)

    def url_of(self, server: Server) -> str:
        """Only a Unix socket delivers commands after its connection ended."""
        if self.setup.uses_sockets and self.chance.random() < 0.5:
            return f"unix://{server.path}"
        return f"redis://{server.address}"

    def minority(self) -> list[Server]:
        return self.servers[: (len(self.servers) - 1) // 2]


class Quorum(Independent):
    def two_servers_paused(self):
        servers = self.chance.sample(self.servers, 2)
        for server in servers:
            server.signal(signal.SIGSTOP)
        time.sleep(self.chance.choice([0.1, 0.6, 2]))
        for server in servers:
            server.signal(signal.SIGCONT)

    def majority_killed(self):
        servers = self.chance.sample(self.servers, 3)
        for server in servers:
            server.kill()
        time.sleep(self.chance.choice([0, 0.3]))
        for server in servers:
            os.unlink(server.path)
            server.start()

    FAULTS = Store.FAULTS + [two_servers_paused, majority_killed]


def has_data(server):
    """Does the server have all data, in its file too?

    A replica writes its file anew after it has got the data of its master. If it becomes a master and is killed
    before the file is complete, it has forgotten its locks when it starts again.
    """
    info = server.ask("INFO") or b""
    return b"aof_rewrite_in_progress:0" in info and (b"role:master" in info or b"master_link_status:up" in info)


class Replicated(Store):
    """A master with its replicas, and three sentinels."""

    def __init__(self, nemesis, setup):
        super().__init__(nemesis, setup)
        for _ in range(1 + setup.n_replicas):
            self.add_server()
        for replica in self.servers[1:]:
            replica.ask("REPLICAOF", self.servers[0].host, self.servers[0].port)
        for replica in self.servers[1:]:
            self.until_it_follows(replica)
        self.sentinels = [Sentinel(self.network.new_machine(), self.servers[0]) for _ in range(3)]
        for sentinel in self.sentinels:
            world.until("the other sentinels", lambda s=sentinel: self.knows(s))
        self.foreign = f"sentinel:{self.sentinels[0].address}"

    @property
    def url(self) -> str:
        return f"redis-sentinel://{','.join(sentinel.address for sentinel in self.sentinels)}/mymaster"

    def replace_sentinel(self, index: int) -> None:
        """As on Kubernetes, the new one has another address and no file. The others remember the old one."""
        master = self.master()
        self.sentinels[index].end()
        self.sentinels[index] = Sentinel(self.network.new_machine(), master)
        self.until_sentinels_have_met()
        world.until("the replicas", lambda: self.knows(self.sentinels[index]))

    def restart_replica(self, replica: Server, master: Server) -> None:
        """Starts a replica that was killed. Only this start gets the option, since a failover may follow."""
        arguments = replica.arguments
        replica.arguments += ("--replicaof", master.host, str(master.port))
        replica.start()
        replica.arguments = arguments

    def until_sentinels_see(self, replica: Server) -> None:
        def sees(sentinel: Sentinel) -> bool:
            replicas = sentinel.ask("SENTINEL", "REPLICAS", "mymaster")
            return any({replica.address.encode(), b"ok", b"slave"} <= set(one) for one in replicas)

        for sentinel in self.sentinels:
            world.until("the replica's link", lambda: sees(sentinel))

    @contextlib.contextmanager
    def without(self, absent: Sentinel) -> Iterator[None]:
        """The other methods ignore this sentinel meanwhile."""
        everybody = self.sentinels
        self.sentinels = [sentinel for sentinel in everybody if sentinel is not absent]
        yield
        self.sentinels = everybody

    def until_it_follows(self, replica):
        world.until("a replica", lambda: has_data(replica))

    @staticmethod
    def about(sentinel):
        """What the sentinel knows of the master."""
        about = sentinel.ask("SENTINEL", "MASTER", "mymaster")
        return dict(zip(about[::2], about[1::2]))

    def knows(self, sentinel):
        about = self.about(sentinel)
        return int(about[b"num-other-sentinels"]) >= 2 and int(about[b"num-slaves"]) == self.setup.n_replicas

    def until_sentinels_have_met(self) -> None:
        """Each reaches all others, whatever former ones it remembers."""
        addresses = {sentinel.host.encode() for sentinel in self.sentinels}

        def reached_by(sentinel: Sentinel) -> set[bytes]:
            others = [dict(zip(one[::2], one[1::2])) for one in sentinel.ask("SENTINEL", "SENTINELS", "mymaster")]
            return {sentinel.host.encode(), *(one[b"ip"] for one in others if one[b"flags"] == b"sentinel")}

        for sentinel in self.sentinels:
            world.until("the other sentinels", lambda: addresses <= reached_by(sentinel))

    def only_master(self):
        """The master that the sentinels name; None while they disagree."""
        named = set()
        for sentinel in self.sentinels:
            answer = sentinel.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            if isinstance(answer, list):
                named.add(b":".join(answer).decode())
        masters = [server for server in self.servers if server.address in named]
        return masters[0] if len(masters) == 1 else None

    def master(self):
        return world.until("one master", self.only_master)

    def masters(self):
        """Faults of a single server hit the master. They are short, so it is not replaced."""
        return [self.master()]

    def give_up_after(self, ms):
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "SET", "mymaster", "down-after-milliseconds", ms)

    def settled_master(self):
        """The master that all sentinels name; None while one of them replaces it."""
        master = self.only_master()
        return None if any(b"failover" in self.about(s)[b"flags"] for s in self.sentinels) else master

    def until_replaced(self, old: Server) -> None:
        next_try = time.monotonic() + 3
        while self.only_master() in (None, old):
            if time.monotonic() > next_try:  # sentinels repeat a failed failover only after a long time
                self.ask_for_failover()
                next_try = time.monotonic() + 3
            time.sleep(0.01)
        self.give_up_after(NEVER_MS)

    def gather(self, master: Server, replicas: Sequence[Server]) -> None:
        for replica in replicas:
            replica.ask("REPLICAOF", master.host, master.port)  # sentinels do that late
            self.until_it_follows(replica)

    def reunite(self) -> None:
        """After a failover, waits until all servers follow the new master."""
        master = world.until("an end of failovers", self.settled_master)
        master.ask("REPLICAOF", "NO", "ONE")  # after two failovers, it may have got a late order to follow
        self.gather(master, [server for server in self.servers if server is not master])
        world.until("peace among sentinels", lambda: all(self.knows(s) for s in self.sentinels))

    def shard(self, key: str) -> tuple[Server, list[Server]]:
        """Return: the master that has the key, and its replicas."""
        master = self.master()
        return master, [server for server in self.servers if server is not master]

    def priorities(self) -> set[bytes]:
        """The values of replica-priority that the sentinels know."""
        replicas = [one for sentinel in self.sentinels for one in sentinel.ask("SENTINEL", "REPLICAS", "mymaster")]
        return {one[one.index(b"slave-priority") + 1] for one in replicas}

    def forbid_failovers(self) -> None:
        for server in self.servers:
            server.ask("CONFIG", "SET", "replica-priority", 0)
        world.until("the sentinels to know the priorities", lambda: self.priorities() == {b"0"})

    def promote(self, successor: Server, followers: Sequence[Server]) -> None:
        """After forbid_failovers(), lets the sentinels replace the unreachable master with this replica."""
        old = self.master()
        successor.ask("CONFIG", "SET", "replica-priority", 1)
        self.give_up_after(SOON_MS)
        self.until_replaced(old)
        self.gather(successor, followers)

    def fail_over(self, begin, finish):
        """Replaces the master. Until all servers follow the new one, what was not replicated is lost."""
        with self.nemesis.loses():
            old = self.master()
            begin(old)
            self.until_replaced(old)
            finish(old)
            self.reunite()
            # The new master may have locks whose release was not replicated.
            world.until("an empty master", lambda: self.master().ask("FLUSHALL") == b"OK")

    def master_failed_over(self):
        """An ordered failover. With a short timeout the sentinels would replace the new master at once, too."""
        self.fail_over(lambda _: world.until("a failover", lambda: self.ask_for_failover() == b"OK"), lambda old: None)

    def slow_down_hellos(self) -> None:
        """Restores the default. With frequent hellos, a sentinel notices all its reset connections at once."""
        for sentinel in self.sentinels:
            with contextlib.suppress(AssertionError):  # Redis 6 has no such command
                sentinel.ask("SENTINEL", "DEBUG", "publish-period", 2000)

    def order_failover(self) -> None:
        """On a busy machine, the sentinels would otherwise abandon or undo the promotion."""
        for sentinel in self.sentinels:
            sentinel.ask("SENTINEL", "SET", "mymaster", "failover-timeout", NEVER_MS)
        self.slow_down_hellos()
        world.until("the order", lambda: self.ask_for_failover() == b"OK")

    def ask_for_failover(self):
        try:
            return self.sentinels[1].ask("SENTINEL", "FAILOVER", "mymaster")
        except AssertionError:
            return None  # a failover is under way, or there is no good replica yet

    def master_died(self):
        def restart(old):
            os.unlink(old.path)
            old.start()

        self.fail_over(lambda old: (old.kill(), self.give_up_after(SOON_MS)), restart)

    def master_hung(self):
        """The old master comes back, and takes itself for the master until it is told otherwise."""
        self.fail_over(
            lambda old: (old.signal(signal.SIGSTOP), self.give_up_after(SOON_MS)),
            lambda old: old.signal(signal.SIGCONT),
        )

    def sentinel_killed(self):
        sentinel = self.chance.choice(self.sentinels)
        sentinel.kill()
        os.unlink(sentinel.path)
        sentinel.start()
        world.until("the other sentinels", lambda: self.knows(sentinel))

    FAULTS = Store.FAULTS + [sentinel_killed]
    LOSSES = Store.LOSSES + [master_failed_over, master_died, master_hung]

    def end(self):
        for sentinel in self.sentinels:
            sentinel.end()
        super().end()


class Cluster(Store):
    """Three masters with their replicas."""

    # A setting that a claim depends on must be in the documentation.
    SETTINGS = {
        "cluster-require-full-coverage": "no",  # redmutexd.ini(5)
        "cluster-allow-replica-migration": "no",  # redmutexd.ini(5), for a number in wait_replicas
        # With these two, the test decides when a failover happens, and may promote even a stale replica.
        "cluster-node-timeout": str(NEVER_MS),
        "cluster-replica-validity-factor": "0",
    }

    def __init__(self, nemesis, setup):
        super().__init__(nemesis, setup)
        self.ids: dict[Server, str] = {}
        n_nodes = 3 * (1 + setup.n_replicas)
        for _ in range(n_nodes):
            self.add_node()
        first = self.servers[0]
        for i, server in enumerate(self.servers):
            server.ask("CLUSTER", "SET-CONFIG-EPOCH", i + 1)
            if i < 3:
                server.ask("CLUSTER", "ADDSLOTS", *self.first_slots(i))
            for other in self.servers[:i]:
                server.ask("CLUSTER", "MEET", other.host, other.port)
        for server in self.servers:
            world.until("the nodes", lambda s=server: b"cluster_known_nodes:%d" % n_nodes in s.ask("CLUSTER", "INFO"))
            world.until("the slots", lambda s=server: b"cluster_slots_assigned:16384" in s.ask("CLUSTER", "INFO"))
        for i, server in enumerate(self.servers[3:]):
            self.make_replica(server, self.servers[i % 3])
        self.until_it_is_well()
        self.url = f"redis-cluster://{self.servers[1].address},{self.servers[2].address}"
        self.foreign = f"cluster:{first.address}"

    def add_node(self) -> Server:
        """Starts a node, which has yet to join the cluster."""
        settings = [word for name, value in self.SETTINGS.items() for word in (f"--{name}", value)]
        server = self.add_server("--cluster-enabled", "yes", *settings)
        self.ids[server] = server.ask("CLUSTER", "MYID").decode()
        return server

    def make_replica(self, server: Server, master: Server) -> None:
        """A node refuses until it knows the master, and has no hash slots of its own."""
        world.until("a replica", lambda: server.ask("CLUSTER", "REPLICATE", self.ids[master]) == b"OK")

    def first_slots(self, master_index: int) -> Sequence[int]:
        return range(N_SLOTS * master_index // 3, N_SLOTS * (master_index + 1) // 3)

    def slot_of(self, key: str) -> int:
        return self.servers[0].ask("CLUSTER", "KEYSLOT", key)

    def until_it_is_well(self):
        def is_well(server):
            return b"cluster_state:ok" in (server.ask("CLUSTER", "INFO") or b"") and has_data(server)

        world.until("the cluster", lambda: all(is_well(server) for server in self.servers))
        try:
            world.until("replicas", lambda: len(self.masters()) == 3)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.servers[0].ask('CLUSTER', 'NODES').decode()}") from error

    def masters(self):
        return [s for s in self.servers if s.is_master()]

    def give_up_after(self, ms):
        for server in self.servers:
            server.ask("CONFIG", "SET", "cluster-node-timeout", ms)

    def shard(self, key: str) -> tuple[Server, list[Server]]:
        """Return: the master that has the key, and its replicas."""
        slot = self.slot_of(key)
        master = next(server for server in self.masters() if self.has_slot(server, slot))
        return master, [server for server in self.servers if server.follows(master)]

    def forbid_failovers(self) -> None:
        for server in self.servers:
            server.ask("CONFIG", "SET", "cluster-replica-no-failover", "yes")

    def promote(self, successor: Server, followers: Sequence[Server]) -> None:
        """After forbid_failovers(), lets the cluster replace the unreachable master with this replica."""
        successor.ask("CONFIG", "SET", "cluster-replica-no-failover", "no")
        self.give_up_after(SOON_MS)
        world.until("a new master", successor.is_master)
        world.until("its replicas", lambda: all(one.follows(successor) and has_data(one) for one in followers))
        self.give_up_after(NEVER_MS)

    def reunite(self) -> None:
        """After a failover, waits until the old master is a replica."""
        world.until("three masters", lambda: len(self.masters()) == 3)
        self.until_it_is_well()

    def move_keys(self, slot: int, old: Server, new: Server) -> None:
        """Begins to move the hash slot, and moves all its keys. The slot still belongs to the old master."""
        new.ask("CLUSTER", "SETSLOT", slot, "IMPORTING", self.ids[old])
        old.ask("CLUSTER", "SETSLOT", slot, "MIGRATING", self.ids[new])
        time.sleep(self.chance.choice([0, 0.05, 0.3]))
        while True:
            keys = old.ask("CLUSTER", "GETKEYSINSLOT", slot, 1)
            if not keys:
                break
            reply = old.ask("MIGRATE", new.host, new.port, keys[0].decode(), 0, world.WAIT_S * 1000)
            assert b"BUSYKEY" not in (reply or b""), f"{keys[0].decode()} exists on both nodes"
            time.sleep(self.chance.choice([0, 0, 0.01]))

    def slot_moved(self):
        """Moves the hash slot of a mutex with its keys, as `redis-cli --cluster reshard` does."""
        slot = self.slot_of(self.chance.choice(self.nemesis.names))
        masters = self.masters()
        old = next(s for s in masters if self.has_slot(s, slot))
        new = self.chance.choice([s for s in masters if s is not old])
        self.move_keys(slot, old, new)
        for server in (new, old, *masters):
            server.ask("CLUSTER", "SETSLOT", slot, "NODE", self.ids[new])
        # A replica takes over the slots that it knows. Without this one, its master would stay a master.
        world.until("all to know of a slot", lambda: all(self.owner(s, slot) == self.ids[new] for s in self.servers))

    def has_slot(self, server, slot):
        return self.owner(server, slot) == self.ids[server]

    @staticmethod
    def owner(server, slot):
        """The id of the slot's master, as far as this server knows."""
        slots = server.ask("CLUSTER", "SLOTS")
        for begin, end, master, *_ in slots if isinstance(slots, list) else ():
            if begin <= slot <= end:
                return master[2].decode()
        return None

    def replica_took_over(self):
        """A replica replaces its master in agreement with it, so nothing is lost."""
        replica = self.chance.choice([s for s in self.servers if s not in self.masters()])
        self.give_up_after(4 * SOON_MS)  # masters vote only once in twice this time
        next_try = 0
        while replica not in self.masters():
            if time.monotonic() > next_try:
                replica.ask("CLUSTER", "FAILOVER")
                next_try = time.monotonic() + 5.5
            time.sleep(0.01)
        self.give_up_after(NEVER_MS)
        self.until_it_is_well()

    def master_died(self):
        with self.nemesis.loses():
            old = self.server()
            old.kill()
            self.give_up_after(SOON_MS)
            world.until("a new master", lambda: len(self.masters()) == 3)
            self.give_up_after(NEVER_MS)
            os.unlink(old.path)
            old.start()
            self.until_it_is_well()
            for master in self.masters():  # the last releases may not have been replicated
                master.ask("FLUSHALL")

    FAULTS = Store.FAULTS + [slot_moved, slot_moved, replica_took_over]
    LOSSES = Store.LOSSES + [master_died]


class StockCluster(Cluster):
    """Three masters with the default cluster settings, for an operator's procedures.

    The first master has the hash slots of the locks, and no others. So a short resharding moves every lock.
    """

    SETTINGS = {}

    def lock_slots(self) -> list[int]:
        return sorted({self.slot_of(key) for key in (*self.nemesis.names, CONTEST_TAG)})

    def first_slots(self, master_index: int) -> Sequence[int]:
        others = sorted(set(range(N_SLOTS)) - set(self.lock_slots()))
        half = len(others) // 2
        return (self.lock_slots(), others[:half], others[half:])[master_index]


FORMS = {
    "one": Independent,
    "sentinel": Replicated,
    "cluster": Cluster,
    "stock-cluster": StockCluster,
    "quorum": Quorum,
}
# For rounds with all kinds of faults.
USUAL = {
    "one": Setup("one", uses_sockets=True),
    "sentinel": Setup("sentinel", n_replicas=2),
    "cluster": Setup("cluster", n_replicas=1),
    "quorum": Setup("quorum", n_servers=5, uses_sockets=True),
}
