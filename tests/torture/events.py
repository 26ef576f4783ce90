# SPDX-License-Identifier: MIT
"""The events of doc/safety.md. Each is a fault that the rules don't forgive, with a contest at its worst moments.

A holder that hears of its loss in time never overlaps the next one. So the holder's host is always the last to hear.
"""

import itertools
import signal
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Optional
from urllib.parse import unquote

from contest import LONG, PREFIX, RENEWED, TOO_FEW_REPLICAS, Attempt, Contest
from history import Grant
from nemesis import LONGEST_S, NAMES, Nemesis
from stores import CONTEST_TAG, SOON_MS, UNVOUCHED_S, Sentinel, Server

import world
from connection import Connection

RANDOM_S = 3
# A rival's first request may be refused because its daemon has not yet connected to a new server.
UNTIL_CONNECTED_MS = 30000
# After this time, a master shows that a silent replica is late, and the judges have been asked about it.
OUT_OF_STEP_S = 6
# A cluster gives a master another replica after it has had none for this long.
REPLICA_MIGRATION_DELAY_S = 5


class Events:
    def __init__(self, nemesis: Nemesis, directory: str) -> None:
        self.nemesis = nemesis
        self.store = nemesis.store
        self.network = nemesis.network
        self.directory = directory
        self.grants: list[Grant] = []

    def contest(self, holder: int = -1, rival: int = 0) -> Contest:
        return Contest(self.nemesis.daemons, self.directory, self.grants, holder, rival)

    def until_all_hosts_are_served(self) -> None:
        for daemon in range(len(self.nemesis.daemons)):
            self.contest().until_served(daemon)

    # ---- crashes and pauses

    def crashes(self) -> None:
        """All masters crash at once. Then servers, daemons and clients crash and pause at random."""
        with self.contest() as contest:
            contest.take()
            self.network.split_off(contest.host)
            masters = self.store.masters()
            for master in masters:
                master.kill()
            for master in masters:
                master.start()
            contest.challenge()
        self.network.heal()
        self.nemesis.run(RANDOM_S, self.nemesis.crashes_and_pauses())

    # ---- servers without replicas

    @contextmanager
    def lost_server(self) -> Iterator[tuple[Contest, Server]]:
        """The smallest majority has the holder's lock, and one server of it is destroyed."""
        minority = self.store.minority()
        lost = self.store.servers[-1]
        with self.contest() as contest:
            self.network.cut([contest.host], [server.machine for server in minority])
            contest.take()
            self.network.split_off(contest.host)
            lost.destroy()
            yield contest, lost
        self.network.heal()

    def server_replaced_at_once(self) -> None:
        with self.lost_server() as (contest, lost):
            lost.start()
            contest.challenge(UNTIL_CONNECTED_MS)

    def server_replaced_after_leases(self) -> None:
        with self.lost_server() as (contest, lost):
            contest.challenge()
        time.sleep(LONGEST_S)
        lost.start()

    @contextmanager
    def split_servers(self) -> Iterator[Contest]:
        """The holder reaches only a minority of the servers."""
        with self.contest() as contest:
            contest.take(LONG)
            contest.take(RENEWED)
            self.network.split_off(contest.host, *(server.machine for server in self.store.minority()))
            yield contest
            contest.challenge()

    def host_split_off(self) -> None:
        with self.split_servers():
            pass

    def host_split_off_and_keys_expire_early(self) -> None:
        """As if the servers' clocks stepped forward."""
        with self.split_servers() as contest:
            for server in self.store.servers:
                for held in contest.held:
                    server.ask("PEXPIREAT", held.key, 1)

    # ---- servers with replicas

    def take_from_old_master(self, contest: Contest, n_replicas: int) -> None:
        """n_replicas: how many the master still reaches."""
        setup = self.store.setup
        if setup.wait_replicas is not None:
            contest.take(refusal=None if n_replicas >= setup.wait_replicas else TOO_FEW_REPLICAS)
            return
        # The daemon would lower its number only after a while, when the missing replicas are no longer in step.
        end = time.monotonic() + OUT_OF_STEP_S
        while time.monotonic() < end:
            contest.take(refusal=TOO_FEW_REPLICAS)

    def fail_over(self, contest: Contest, successor: Server, followers: Sequence[Server]) -> None:
        """Promotes the successor. followers: the replicas that it can reach."""
        self.store.promote(successor, followers)
        if len(followers) >= (self.store.setup.wait_replicas or 0):
            contest.challenge()
        else:
            contest.expect_too_few_replicas()

    def fail_over_to_freshest(self, contest: Contest, replicas: Sequence[Server]) -> None:
        successor, *followers = sorted(replicas, key=Server.offset, reverse=True)
        self.fail_over(contest, successor, followers)

    @contextmanager
    def shard(self) -> Iterator[tuple[Contest, Server, list[Server]]]:
        """Yields the master of the contest's locks, and its replicas. Afterwards the master returns as a replica."""
        master, replicas = self.store.shard(CONTEST_TAG)
        self.store.forbid_failovers()
        with self.contest() as contest:
            contest.take()
            yield contest, master, replicas
            self.network.split_off(contest.host)
            self.network.heal(but=contest.host)
            if master.process is None:
                master.start()
            self.store.reunite()
            contest.challenge()

    def die_behind(self, contest: Contest, master: Server, lagging: Sequence[Server]) -> None:
        """These replicas miss the master's last writes."""
        self.network.cut([master.machine], [replica.machine for replica in lagging])
        self.take_from_old_master(contest, self.store.setup.n_replicas - len(lagging))
        self.network.split_off(contest.host, master.machine)
        master.kill()

    def master_dies(self) -> None:
        with self.shard() as (contest, master, replicas):
            self.die_behind(contest, master, replicas)
            self.fail_over_to_freshest(contest, replicas)

    def stale_replica_promoted(self) -> None:
        with self.shard() as (contest, master, (stale, *others)):
            self.die_behind(contest, master, [stale])
            self.fail_over(contest, stale, others)

    def split_shard(self, contest: Contest, side: Sequence[Server]) -> None:
        contest.take(RENEWED)
        self.network.split_off(contest.host, *(server.machine for server in side))
        self.take_from_old_master(contest, len(side) - 1)

    def master_split_off(self) -> None:
        with self.shard() as (contest, master, replicas):
            self.split_shard(contest, [master])
            self.fail_over_to_freshest(contest, replicas)
            if self.store.setup.store == "sentinel":  # unlike a cluster's, its old master never stops by itself
                self.take_from_old_master(contest, 0)

    def master_split_off_with_a_replica(self) -> None:
        with self.shard() as (contest, master, (loyal, *others)):
            self.split_shard(contest, [master, loyal])
            self.fail_over_to_freshest(contest, others)

    # ---- a split that leaves a sentinel with the master

    def split_with_sentinel(self, contest: Contest, master: Server, resets: bool) -> Sentinel:
        """Return the sentinel. It is the youngest, which remembers the fewest others."""
        near = self.store.sentinels[-1]
        self.store.slow_down_hellos()
        self.network.split_off(contest.host, master.machine, near.machine, resets=resets)
        return near

    def promote_beyond(self, contest: Contest, near: Sentinel, replica: Server) -> None:
        self.take_from_old_master(contest, 0)
        with self.store.without(near):
            self.fail_over(contest, replica, [])

    def firewall_resets_connections(self) -> None:
        with self.shard() as (contest, master, (replica,)):
            contest.take(RENEWED)
            self.promote_beyond(contest, self.split_with_sentinel(contest, master, resets=True), replica)

    def replica_reconnects_before_a_split(self) -> None:
        with self.shard() as (contest, master, (replica,)):
            replica.kill()
            contest.take(RENEWED)
            self.store.restart_replica(replica, master)
            world.until("its report", lambda: contest.until_served(contest.holder) or master.has_replica_report())
            contest.take()
            self.promote_beyond(contest, self.split_with_sentinel(contest, master, resets=True), replica)

    def replica_restarts_beyond_a_split(self) -> None:
        with self.shard() as (contest, master, (replica,)):
            replica.kill()
            contest.take(RENEWED)
            near = self.split_with_sentinel(contest, master, resets=False)
            self.store.restart_replica(replica, master)
            time.sleep(UNVOUCHED_S)  # safety.md makes no claim for the locks of this time
            self.promote_beyond(contest, near, replica)

    def pods_replaced_before_a_split(self) -> None:
        """In between, locks must work while a pod with a sentinel and the replica is away."""
        for index in range(len(self.store.sentinels)):
            self.store.replace_sentinel(index)
        self.announce_url(self.nemesis.daemons)
        master, (replica,) = self.store.shard(CONTEST_TAG)
        self.until_all_hosts_are_served()
        for process in (replica, self.store.sentinels[0]):
            process.kill()
        self.until_all_hosts_are_served()
        self.store.sentinels[0].start()
        self.store.restart_replica(replica, master)
        self.store.until_sentinels_see(replica)
        self.store.until_it_follows(replica)
        self.firewall_resets_connections()

    # ---- clusters

    def master_dies_while_a_hash_slot_moves(self) -> None:
        """The replica has deleted the keys that have moved, but may not know that another master has them."""
        slot = self.store.slot_of(CONTEST_TAG)
        with self.shard() as (contest, master, (replica,)):
            self.network.split_off(contest.host)
            target = next(other for other in self.store.masters() if other is not master)
            self.store.move_keys(slot, master, target)
            world.until("the deletions at the replica", lambda: not replica.keys_in(slot))
            master.kill()
            self.store.promote(replica, [])
            master.start()
            # If the target is the first to tell it of the failover, it remains a master without hash slots.
            self.store.make_replica(master, replica)

    @contextmanager
    def replicas_down(self) -> Iterator[Server]:
        """Yields a master, while the whole cluster knows that its replicas are down. Afterwards they return."""
        master, replicas = self.store.shard(CONTEST_TAG)
        others = [server for server in self.store.servers if server not in replicas]

        def sees(server: Server, replica: Server, flags: str) -> bool:
            nodes = [line.split() for line in server.ask("CLUSTER", "NODES").decode().splitlines()]
            return any(words[0] == self.store.ids[replica] and words[2] == flags for words in nodes)

        def until_all_see(flags: str) -> None:
            pairs = list(itertools.product(others, replicas))
            world.until(f"the flags {flags}", lambda: all(sees(*pair, flags) for pair in pairs))

        self.store.forbid_failovers()
        self.store.give_up_after(3 * SOON_MS)
        until_all_see("slave,nofailover")
        for replica in replicas:
            replica.kill()
        until_all_see("slave,fail,nofailover")
        yield master
        for replica in replicas:
            replica.start()
        self.store.forbid_failovers()
        self.store.until_it_is_well()

    def grants_locks(self, master: Server, refusal: Optional[str] = None) -> bool:
        """Asks for a new lock on this master, until it is granted or gets the refusal."""
        names = (f"store-{number}" for number in itertools.count())
        name = next(name for name in names if self.store.has_slot(master, self.store.slot_of(name)))
        attempt = Attempt(self.contest(), 0, name, LONG, refusal)
        attempt.end()
        return attempt.grant is not None

    def replicas_return(self) -> None:
        with self.replicas_down():
            time.sleep(REPLICA_MIGRATION_DELAY_S + 2)  # no event shows that the other replicas stay
        assert all(map(self.grants_locks, self.store.masters()))

    def replicas_return_after_another_migrated(self) -> None:
        """With the default setting, another master loses a replica, and grants no locks until an operator acts."""
        servers = self.store.servers
        homes = {replica: master for master in self.store.masters() for replica in servers if replica.follows(master)}
        with self.replicas_down() as orphan:
            for replica in homes:
                replica.ask("CONFIG", "SET", "cluster-allow-replica-migration", "yes")
            migrant = world.until("a migration", lambda: next((one for one in homes if one.follows(orphan)), None))
        assert not self.grants_locks(homes[migrant], TOO_FEW_REPLICAS), "a master that lacks a replica grants locks"
        for replica, master in homes.items():
            if not replica.follows(master):
                self.store.make_replica(replica, master)

    # ---- changing the servers

    def until_moved(self, daemon: world.Daemon, name: str) -> None:
        """Waits until `redmutex info` would show the store's present URL for the mutex."""
        with Connection(daemon.path) as connection:

            def has_moved() -> bool:
                return f"url={self.store.url}" in map(unquote, connection.ask(f"INFO {name}").split())

            world.until(f"the new URL of {name}", has_moved)

    def reload(self, daemons: Sequence[world.Daemon], servers: Sequence[Server]) -> None:
        self.store.use(servers)
        self.announce_url(daemons)

    def announce_url(self, daemons: Sequence[world.Daemon]) -> None:
        for daemon in daemons:
            self.nemesis.configure(daemon)
            daemon.signal(signal.SIGHUP)
            self.until_moved(daemon, f"{PREFIX}unused")

    def roll_out(self, servers: Sequence[Server]) -> None:
        """One host changes first, and competes with the last host in both directions."""
        first, *others = self.nemesis.daemons
        self.reload([first], servers)
        for holder, rival in ((-1, 0), (0, -1)):
            with self.contest(holder, rival) as contest:
                contest.take()
                contest.challenge()
        self.reload(others, servers)
        for daemon, name in itertools.product(self.nemesis.daemons, NAMES):
            self.until_moved(daemon, name)

    def add_servers(self, n: int) -> list[Server]:
        return [self.store.add_server() for _ in range(n)]

    def servers_changed_one_by_one(self) -> None:
        (a,) = self.store.servers
        b, c = self.add_servers(2)
        for servers in ([a, b], [a, b, c], [b, c], [c]):
            self.roll_out(servers)

    def two_servers_added_at_once(self) -> None:
        self.add_servers(2)
        self.reload(self.nemesis.daemons[:1], self.store.servers)
        with self.contest() as contest:
            contest.take()
            contest.challenge(UNTIL_CONNECTED_MS)

    def two_servers_added_during_one_lock(self) -> None:
        self.add_servers(2)
        with self.contest() as contest:
            contest.take()
            for n_servers in (2, 3):
                self.reload(self.nemesis.daemons, self.store.servers[:n_servers])
            contest.challenge(UNTIL_CONNECTED_MS)

    def servers_changed_without_a_pause(self) -> None:
        self.reload(self.nemesis.daemons[:1], self.add_servers(3))
        with self.contest() as contest:
            contest.take()
            contest.challenge()

    def servers_changed_in_a_pause(self) -> None:
        self.store.use(self.add_servers(3))
        for daemon in self.nemesis.daemons:
            daemon.stop()
        time.sleep(LONGEST_S)  # stands for stopping the jobs
        for daemon in self.nemesis.daemons:
            self.nemesis.configure(daemon)
            daemon.start()
