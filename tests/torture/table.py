# SPDX-License-Identifier: MIT
"""The claims of doc/safety.md, each as a round that forgives nothing.

A cell with one holder has a twin with two, which lacks a setting or a precaution. That shows the condition of the
claim, and that the round can fail.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple, Optional

import procedures
import rules
from contest import PREFIX
from events import Events
from history import History
from stores import Setup


class Claim(NamedTuple):
    setup: Setup
    event: Callable[[Events], None]
    n_holders: int

    @property
    def name(self) -> str:
        return f"{self.setup}:{self.event.__name__}".replace("_", "-")

    def evidence(self, history: History) -> History:
        """The part of the history that decides the claim. Random clients may or may not meet a second holder."""
        if self.n_holders == 1:
            return history
        return History(grant for grant in history.grants if grant.name.startswith(PREFIX))

    def judge(self, history: History, slots: dict[str, int]) -> list[str]:
        """Return: what contradicts the claim."""
        if self.n_holders == 1:
            return rules.safety(history, slots)
        missing = [] if rules.overlaps(self.evidence(history)) else ["no lock had two holders"]
        return missing + rules.lost_updates(history)


class Row(NamedTuple):
    crashes: list[Claim]
    failover: list[Claim]
    split: list[Claim]


Case = tuple[Callable[[Events], None], int]  # an event, and the number of holders that it gives


def row(setups: Sequence[Setup], failover: Sequence[Case], split: Sequence[Case]) -> Row:
    cells = ([(Events.crashes, 1)], failover, split)
    return Row(*([Claim(setup, *case) for setup in setups for case in cases] for cases in cells))


def replicated(n_replicas: int, wait_replicas: Optional[int] = None) -> list[Setup]:
    return [Setup(store, n_replicas=n_replicas, wait_replicas=wait_replicas) for store in ("sentinel", "cluster")]


def replicated_row(store: str, *splits: Callable[[Events], None]) -> Row:
    """With default settings. Some events need a second replica."""
    one, two = (Setup(store, n_replicas=n) for n in (1, 2))
    return Row(
        crashes=[Claim(two, Events.crashes, 1)],
        failover=[Claim(one, Events.master_dies, 1), Claim(two, Events.stale_replica_promoted, 1)],
        split=[
            Claim(one, Events.master_split_off, 1),
            Claim(two, Events.master_split_off_with_a_replica, 1),
            *(Claim(one, split, 1) for split in splits),
        ],
    )


ONE = Setup("one")
THREE = Setup("quorum", n_servers=3)

# The first table under "Several servers", by the text of its first column.
ROWS = {
    "One server": row([ONE], failover=[(Events.server_replaced_at_once, 2)], split=[(Events.host_split_off, 1)]),
    "Three independent servers": row(
        [THREE],
        failover=[(Events.server_replaced_after_leases, 1), (Events.server_replaced_at_once, 2)],
        split=[(Events.host_split_off, 1)],
    ),
    "Sentinel": replicated_row(
        "sentinel",
        Events.firewall_resets_connections,
        Events.replica_reconnects_before_a_split,
        Events.replica_restarts_beyond_a_split,
        Events.pods_replaced_before_a_split,
    ),
    "A cluster": replicated_row("cluster"),
}
CELLS = [claim for cells in ROWS.values() for claims in cells for claim in claims]

CHANGES_OF_SERVERS = [
    Claim(ONE, Events.servers_changed_one_by_one, 1),
    Claim(ONE, Events.servers_changed_in_a_pause, 1),
    Claim(ONE, Events.two_servers_added_at_once, 2),
    Claim(ONE, Events.two_servers_added_during_one_lock, 2),
    Claim(ONE, Events.servers_changed_without_a_pause, 2),
]

# What redmutexd.ini(5) says of a number in wait_replicas: it is safe only if it covers all replicas.
NUMBERS = [
    *(Claim(setup, Events.master_split_off, 1) for setup in replicated(1, wait_replicas=1)),
    *(Claim(setup, Events.stale_replica_promoted, 2) for setup in replicated(2, wait_replicas=1)),
    *(Claim(setup, Events.stale_replica_promoted, 1) for setup in replicated(2, wait_replicas=2)),
    # If replicas migrate, locks are not lost, but refused.
    Claim(Setup("cluster", n_replicas=2, wait_replicas=2), Events.replicas_return, 1),
    Claim(Setup("cluster", n_replicas=2, wait_replicas=2), Events.replicas_return_after_another_migrated, 1),
]

RESHARDING = [
    Claim(
        Setup("cluster", n_replicas=1),
        Events.master_dies_while_a_hash_slot_moves,
        1 if procedures.replicas_know_of_moves() else 2,
    )
]

PROCEDURES = [Claim(Setup("stock-cluster"), procedure, 1) for procedure in procedures.available()]

# The twins that are not in a cell of their own.
TWINS = [
    *(Claim(replace(one.setup, is_durable=False), one.event, 2) for one in CELLS if one.event is Events.crashes),
    *(Claim(setup, Events.host_split_off_and_keys_expire_early, 2) for setup in (ONE, THREE)),
    *(
        Claim(replace(one.setup, wait_replicas=0), one.event, 2)
        for one in CELLS
        if one.setup.n_replicas and one.event is not Events.crashes
    ),
]

CLAIMS = {claim.name: claim for claim in CELLS + CHANGES_OF_SERVERS + NUMBERS + RESHARDING + PROCEDURES + TWINS}
