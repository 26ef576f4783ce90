# SPDX-License-Identifier: MIT
"""Gives a test its own locks, which need no daemon or Redis.

    def test_skips_when_busy():
        with redmutex.testing.broker() as locks:
            locks.hold("nightly")  # as another host would
            assert run_report() == "skipped"
"""

from __future__ import annotations

import contextlib
from typing import Iterator, Mapping, Optional
from urllib.parse import quote

from ._address import Url, is_in_memory
from ._connection.base import all_connections
from ._errors import LOSS_CAUSES, AlreadyLocked, Invalid, UnlockFail, Unsupported
from ._memory.broker import Broker as Store
from ._memory.broker import Holder, Terms
from ._memory.settings import UrlSettings
from ._memory.transport import brokers
from ._process import ProcessState, process_state_for_test

__all__ = ["Broker", "OtherHolder", "broker"]


class OtherHolder:
    """A lock that another host holds. It lasts until `release()`, or until its `with` block or the test ends."""

    def __init__(self, store: Store, settings: UrlSettings, holder: Holder) -> None:
        self._store = store
        self._settings = settings
        self._holder = holder

    def release(self) -> None:
        """Let the next waiter in. Any thread may call this, and further calls do nothing."""
        with self._store.use(self._holder.name, self._settings) as mutex:
            if self._holder.token in mutex.holders:
                mutex.end(self._holder)

    def __enter__(self) -> OtherHolder:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Broker:
    """What `broker()` gives to a test."""

    def __init__(self, process: ProcessState, settings: UrlSettings) -> None:
        self._process = process
        self._settings = settings
        self._store = brokers[process]

    def hold(
        self, name: str, *, shared: bool = False, note: Optional[str] = None, skip_waits: bool = False
    ) -> OtherHolder:
        """Take a lock, or one of its slots, as another host would. Raises `AlreadyLocked` if it is not free.

        skip_waits: Until the release, a call that would wait for a limited time ends as if that time had passed.
        """
        terms = Terms(None, self._settings.ttl_ms, renew=True, shared=shared, note=note, skips_waits=skip_waits)
        with self._store.use(name, self._settings) as mutex:
            if shared and len(mutex.slots) > 1:
                raise Unsupported("a shared lock cannot have slots")
            holder = mutex.grant(terms)
        if holder is None:
            raise AlreadyLocked(f"cannot hold lock {name!r}: it is not free")
        return OtherHolder(self._store, self._settings, holder)

    def lose(self, name: str, reason: str = "replaced") -> None:
        """Take a lock away from the code under test, with this `LockLost.reason`.

        Raises `UnlockFail` if that code does not hold the lock.
        """
        if reason not in LOSS_CAUSES:
            raise Invalid(f"reason must be one of {', '.join(LOSS_CAUSES)}, not {reason!r}")
        with self._store.use(name, self._settings) as mutex:
            holders = mutex.local_holders()
            if not holders:
                raise UnlockFail(f"cannot lose lock {name!r}: the code under test does not hold it")
            for holder in holders:
                mutex.end(holder, reason, cools_down=False)
        for connection in all_connections(self._process):
            connection.call_from_any_thread(connection.tick)  # so that the holder's very next check() fails
            connection.run_deferred()

    def set_available(self, available: bool, *, skip_waits: bool = False) -> None:
        """Begin or end an outage of the store. Calls then raise `Unavailable`, but held locks stay held.

        skip_waits: During the outage, a call that would wait for a limited time ends as if that time had passed.
        """
        self._store.set_available(available, skip_waits)


@contextlib.contextmanager
def broker(*, slots: Optional[Mapping[str, int]] = None) -> Iterator[Broker]:
    """Within the block, all clients in this process use a new, empty broker, whatever their URL or socket is.

    slots: The number of slots for some names or patterns.

    Raises `Invalid` if the process holds or waits for a real lock.
    """
    for connection in all_connections():
        if not (is_in_memory(connection.address) or connection.close_if_obsolete()):
            for name in connection.names_in_use():
                raise Invalid(f"cannot switch to a test's broker while the real lock {name!r} is in use")
    url = Url("memory://?" + "&".join(f"slots.{quote(name)}={number}" for name, number in (slots or {}).items()))
    settings = UrlSettings(url)
    with process_state_for_test(url) as process:
        brokers[process] = Store()
        try:
            yield Broker(process, settings)
        finally:
            brokers.pop(process).close()
            for connection in all_connections(process):
                connection.closed = True
                connection.call_from_any_thread(connection.close_now, "the test's broker was closed")
