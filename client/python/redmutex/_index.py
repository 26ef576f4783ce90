# SPDX-License-Identifier: MIT
"""Finds the locks that share a key, without looking at any others."""

from __future__ import annotations

from typing import Hashable, Protocol, TypeVar


class Member(Protocol):
    @property
    def gone(self) -> object:
        """True before the member is discarded for the last time."""


M = TypeVar("M", bound=Member)


class Index(dict[Hashable, dict[M, None]]):
    """The members of each key. A key without members is removed.

    This takes no mutex. A finalizer could interrupt its holder, and wait for a connection whose reader needs it.
    """

    __slots__ = ()

    def members(self, key: Hashable) -> list[M]:
        """A copy, oldest first."""
        return [*self.get(key, ())]

    def count(self, key: Hashable) -> int:
        return len(self.get(key, ()))

    def add(self, key: Hashable, member: M) -> None:
        while member not in self.get(key, ()):  # discard() may drop the key at the same time
            self.setdefault(key, {member: None})[member] = None

    def discard(self, key: Hashable, member: M) -> None:
        group = self.get(key, {})
        if group.pop(member, True) is None and not group:
            for added_meanwhile in [*self.pop(key, ())]:
                self.add(key, added_meanwhile)
                if added_meanwhile.gone:
                    self.discard(key, added_meanwhile)
