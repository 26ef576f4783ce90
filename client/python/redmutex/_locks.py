# SPDX-License-Identifier: MIT
"""Acquired locks, alone or in groups: checking, extending and releasing them."""

from __future__ import annotations

import copy
import functools
import os
import threading
from typing import TYPE_CHECKING, Any, Callable, Optional, Sequence, TypeVar

from ._callers import Caller, caller
from ._connection import BaseConnection
from ._errors import Closed, ConnectFailed, Error, LockLost, TimedOut, Unavailable, UnlockFail
from ._session import BaseLock, Call, now_ns, released
from ._verbs import extend_string, release_string
from ._wire import Wish

if TYPE_CHECKING:
    from ._base_client import AnyClient


def class_name(thing: object) -> str:
    """The name of the class as users write it."""
    return f"{type(thing).__module__}.{type(thing).__name__}".replace("._client", "")


class Held:
    """One lock, or several that were acquired together."""

    def _all(self) -> Sequence[ClientLock]:
        raise NotImplementedError

    @property
    def held(self) -> bool:
        """The lock was neither released nor lost, and its lease is not over."""
        return all(lock._is_held() for lock in self._all())

    @property
    def left(self) -> float:
        """Seconds that are left of the lease as far as it is known; 0 for a lock that is not held.

        Counted from before the request was sent, on a clock that goes on while the machine sleeps.
        """
        return min(lock._left() for lock in self._all())

    def _loss(self) -> Optional[LockLost]:
        """The loss of the first lock that was lost."""
        losses = (lock._gone for lock in self._all() if isinstance(lock._gone, LockLost))
        return copy.copy(next(losses, None))

    def _reason(self) -> str:
        loss = self._loss()
        return loss.reason if loss else ""


class BaseLost:
    """Whether a lock was lost: an event that only the lock itself sets."""

    def __init__(self, locks: Held) -> None:
        self._locks = locks

    @property
    def reason(self) -> str:
        """Why, in the protocol's word; empty while it was not lost."""
        for lock in self._locks._all():
            lock._is_held()
        return self._locks._reason()

    def is_set(self) -> bool:
        return self.reason != ""

    __bool__ = is_set

    def __repr__(self) -> str:
        return f"<lost: {self.reason}>" if self else "<not lost>"


_by_name: dict[str, dict[str, ClientLock]] = {}  # all locks that this process holds, by name and string
_by_name_mutex = threading.Lock()


def _after_fork_in_child() -> None:
    global _by_name_mutex
    _by_name_mutex = threading.Lock()
    _by_name.clear()


os.register_at_fork(after_in_child=_after_fork_in_child)


class ClientLock(BaseLock, Held):
    """A lock that a client acquired. It lives in `_by_name` until it is released or lost."""

    def __init__(self, client: AnyClient, connection: BaseConnection, since: Caller, wish: Wish, call: Call) -> None:
        super().__init__(wish, call)
        self._client = client
        self._connection = connection
        self._n_ended = connection.session.n_ended  # differs once the socket of the grant has ended
        self._since = since
        self._in_block = False
        self._interrupt: Optional[Callable[[], object]] = None  # cancels the block, at a loss
        with _by_name_mutex:
            _by_name.setdefault(self.name, {})[self.string] = self

    def __repr__(self) -> str:
        self._left()
        state = str(self._gone).partition(": ")[2] if self._gone else f"held since {self._since.line}"
        more = [f" {key}={value}" for key in ("fence", "slot") if (value := getattr(self, key)) is not None]
        return f"<{class_name(self)} {self.name}{''.join(more)}: {state}>"

    def _all(self) -> Sequence[ClientLock]:
        return (self,)

    def _end(self, error: Error) -> None:
        super()._end(error)
        with _by_name_mutex:
            if _by_name.get(self.name, {}).pop(self.string, None) and not _by_name[self.name]:
                del _by_name[self.name]
        if isinstance(error, LockLost):
            if self._interrupt is not None:
                self._connection.call_back(self._interrupt)
            if self._wish.on_lost is not None:
                self._connection.call_back(self._wish.on_lost, self)

    def _expiring(self, left: float) -> None:
        if self._wish.on_expiring is not None:
            self._connection.call_back(self._wish.on_expiring, self, left)

    def _disconnected(self) -> None:
        if not self._connection.rejoining:
            self._connection.rejoining = True
            self._connection.in_background(functools.partial(self._client._rejoin, self._connection))

    def _is_held(self) -> bool:
        return self._left() > 0

    def _left(self) -> float:
        if self._gone is None and self._connection.pid != os.getpid():
            self._connection.leave_to_parent()  # a fork that Python does not know of
        if self._gone is None:
            self._connection.look(self)
        if self._gone is not None or self._releasing:
            return 0.0
        return max(0, self._until_ns - now_ns()) / 1e9


def enter(locks: Held) -> None:
    """The beginning of a with block."""
    for lock in locks._all():
        lock._since, lock._in_block = caller(), True


async def check(locks: Held) -> float:
    """Raises `LockLost` if a lock was lost.

    Call it between the steps of the work. It is cheap: it waits for the daemon only if the known lease
    is over.

    Returns: seconds that are left of the lease.
    """
    for lock in locks._all():
        if lock._left() <= 0:
            await lock._connection.refresh(lock)
            lock._raise_if_gone()
    return locks.left


async def extend(locks: Held, ttl: Optional[float] = None) -> float:
    """Makes the lease last `ttl` seconds from now; default: as long as the last time.

    Returns: seconds that are left.
    """
    left = []
    for lock in locks._all():
        lock._left()
        lock._raise_if_gone()
        try:
            left.append(await extend_string(lock._client, lock.name, lock.string, ttl))
        except UnlockFail as error:
            lock._raise_if_gone()
            raise LockLost(lock.name, "expired") from error
    return min(left)


async def release(locks: Held, rest: bool = True) -> None:
    """Releases the lock, and returns when that has happened.

    rest=False: a lock with `hold=` does not keep others out until the hold is over.

    Raises `LockLost` if the lock was lost before. Raises `Unavailable` if the store does not answer;
    the daemon then releases the lock as soon as it can.
    """
    for error in await _release_each(locks._all(), rest):
        raise error


async def leave(locks: Held, failed: bool) -> None:
    """The end of a with block. failed: the block has raised an exception, so raise no other."""
    for lock in locks._all():
        lock._in_block = False
        lock._left()
    # Skip locks that were released inside the block, and those of the parent process.
    held = [lock for lock in locks._all() if lock._gone is None or isinstance(lock._gone, LockLost)]
    for error in await _release_each(held, rest=True):
        if not failed and not isinstance(error, (Unavailable, TimedOut)):  # the daemon releases it later
            raise error


async def _release_each(locks: Sequence[ClientLock], rest: bool) -> list[Error]:
    """Return: the errors. If the wait is interrupted, the remaining locks are released without waiting."""
    errors = []
    try:
        for lock in reversed(locks):
            try:
                await _release_one(lock, rest)
            except Error as error:
                errors.append(error)
    except BaseException:
        for lock in locks:
            _give_up(lock, rest)
        raise
    return errors


def _give_up(lock: ClientLock, rest: bool) -> None:
    if lock._gone is None:
        with lock._connection.mutex:
            lock._connection.session.give_up(lock, released(lock), rest)
            lock._connection.flush()


async def _release_one(lock: ClientLock, rest: bool) -> None:
    was_held = lock._is_held()
    session = lock._connection.session
    n_ended = session.n_ended
    # A daemon that stops keeps others out for another second, so a block that ends by then was protected.
    if not (lock._reason() == "shutdown" and lock._n_ended == n_ended):
        lock._raise_if_gone()
    lock._releasing = True
    try:
        await release_string(lock._client, lock.name, lock.string, rest=rest,
                             over=lock._connection if lock._bound else None)  # fmt: skip
    except UnlockFail as error:
        # It is no loss if the lease ended while the daemon hung, or if the request had to be repeated.
        if session.n_ended == n_ended and not (was_held and lock._until_ns < now_ns()):
            lock._gone = LockLost(lock.name, "expired")
            raise LockLost(lock.name, "expired") from error
    except (Closed, ConnectFailed):
        if not lock._bound:  # otherwise the lock has ended with the socket
            raise
    finally:
        if lock._releasing:  # the daemon has not refused
            _give_up(lock, rest)


L = TypeVar("L", bound=ClientLock)


class ClientLocks(Held, Sequence[L]):
    """Several locks that are held together, in the order of their names' bytes."""

    def __init__(self, locks: Sequence[L]) -> None:
        self._locks = [*locks]

    def _all(self) -> Sequence[L]:
        return self._locks

    def __getitem__(self, index: Any) -> Any:
        """By index, or by name."""
        return {lock.name: lock for lock in self._locks}[index] if isinstance(index, str) else self._locks[index]

    def __len__(self) -> int:
        return len(self._locks)

    @property
    def fences(self) -> dict[str, Optional[int]]:
        return {lock.name: lock.fence for lock in self._locks}
