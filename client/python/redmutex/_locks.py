# SPDX-License-Identifier: MIT
"""Acquired locks, alone or in groups: checking, extending and releasing them."""

from __future__ import annotations

import copy
import functools
import os
import threading
from typing import TYPE_CHECKING, Any, Callable, Optional, Sequence, TypeVar

from . import _verbs
from ._callers import Caller
from ._connection import BaseConnection
from ._deadlock import Block
from ._errors import Closed, ConnectFailed, Error, LockLost, TimedOut, Unavailable, UnlockFail
from ._options import LockOptions, Seconds
from ._session import BaseLock, Call, now_ns, released
from ._sockets import daemon_address

if TYPE_CHECKING:
    from ._base_client import AnyClient


def class_name(instance: object) -> str:
    """The public name of the object's class."""
    return f"{type(instance).__module__}.{type(instance).__name__}".replace("._client", "")


class Held:
    """One lock, or several that were acquired together."""

    def _all(self) -> Sequence[ClientLock]:
        raise NotImplementedError

    @property
    def held(self) -> bool:
        """True until the lock is released or lost, or its lease expires."""
        return all(lock._left() > 0 for lock in self._all())

    @property
    def left(self) -> float:
        """Remaining lease time in seconds, or 0 if the lock is not held.

        This is a lower bound. It is measured from before the request was sent, and accounts for system suspend.
        """
        return min(lock._left() for lock in self._all())

    def _loss(self) -> Optional[LockLost]:
        """The exception for the first lost lock, if there is one."""
        losses = (lock._gone for lock in self._all() if isinstance(lock._gone, LockLost))
        return copy.copy(next(losses, None))

    def _reason(self) -> str:
        loss = self._loss()
        return loss.reason if loss else ""


class BaseLost:
    """An event that is set when a lock is lost."""

    def __init__(self, locks: Held) -> None:
        self._locks = locks

    @property
    def reason(self) -> str:
        """Why the lock was lost, as in `LockLost.reason`; empty if it was not."""
        for lock in self._locks._all():
            lock._left()
        return self._locks._reason()

    def is_set(self) -> bool:
        """Return whether the lock was lost."""
        return self.reason != ""

    __bool__ = is_set

    def __repr__(self) -> str:
        return f"<lost: {self.reason}>" if self else "<not lost>"


_by_name: dict[str, dict[str, ClientLock]] = {}  # the locks that this process holds, by name and token
_by_name_mutex = threading.Lock()


def _after_fork_in_child() -> None:
    global _by_name_mutex
    _by_name_mutex = threading.Lock()
    _by_name.clear()


os.register_at_fork(after_in_child=_after_fork_in_child)


def held_by_process(name: str, socket: Optional[str]) -> list[ClientLock]:
    """The locks of this name that any client in this process holds at one daemon, oldest first."""
    if name not in _by_name:
        return []
    address = daemon_address(socket)
    return [lock for lock in [*_by_name.get(name, {}).values()] if lock._connection.address == address]


class ClientLock(BaseLock, Held):
    """A lock that a client acquired. `_by_name` keeps it alive until it is released or lost."""

    _block: Optional[Block] = None  # the `with` block that will release it
    _interrupt: Optional[Callable[[], object]] = None  # cancels the block when the lock is lost

    def __new__(cls, *arguments: Any, **_: Any) -> Any:
        if not arguments or not isinstance(arguments[-1], Call):
            module = cls.__module__.replace("._client", "")
            raise TypeError(f"{module}.Lock is a lock that has been acquired; use {module}.lock(name) to create one")
        return super().__new__(cls)

    def __init__(
        self, client: AnyClient, connection: BaseConnection, caller: Caller, options: LockOptions, call: Call
    ) -> None:
        super().__init__(options, call)
        self._client = client
        self._connection = connection
        self._caller = caller
        with _by_name_mutex:
            _by_name.setdefault(self.name, {})[self.token] = self

    def __repr__(self) -> str:
        self._left()
        if isinstance(self._gone, LockLost):
            state = f"lost ({self._gone.reason})"
        else:
            state = "not held" if self._gone else f"acquired at {self._caller.line}"
        details = [f" {key}={value}" for key in ("fence", "slot") if (value := getattr(self, key)) is not None]
        return f"<{class_name(self)} {self.name}{''.join(details)}: {state}>"

    def _all(self) -> Sequence[ClientLock]:
        return (self,)

    def _held_here(self) -> str:
        """The message for a caller that cannot get the lock because its own process holds it."""
        return f"lock {self.name!r} is already held by this process (acquired at {self._caller.line})"

    def _end(self, error: Error) -> None:
        self._gone = error
        with _by_name_mutex:
            if _by_name.get(self.name, {}).pop(self.token, None) and not _by_name[self.name]:
                del _by_name[self.name]
        if isinstance(error, LockLost):
            if self._interrupt is not None:
                self._connection.call_back(self._interrupt)
            if self._options.on_lost is not None:
                self._connection.call_back(self._options.on_lost, self)

    def _expiring(self, left: float) -> None:
        if self._options.on_expiring is not None:
            self._connection.call_back(self._options.on_expiring, self, left)

    def _disconnected(self) -> None:
        if not self._connection.reconnecting:
            self._connection.reconnecting = True
            self._connection.in_background(functools.partial(self._client._reconnect, self._connection))

    def _left(self) -> float:
        """Bring the lock up to date, and return the seconds left of its lease."""
        if self._gone is None and self._connection.pid != os.getpid():
            self._connection.leave_to_parent()  # after a fork that bypassed Python's hooks
        if self._gone is None:
            self._connection.update(self)
        if self._gone is not None or self._releasing:
            return 0.0
        return max(0, self._until_ns - now_ns()) / 1e9


def warn_if_still_held(locks: Sequence[ClientLock], seconds: float) -> None:
    """Report a long wait behind this process's own locks, which may be a deadlock that is_stuck() cannot prove."""
    import logging  # slow to import

    for lock in [lock for lock in locks if lock._gone is None][-1:]:
        logging.getLogger("redmutex").warning(
            "possible deadlock: waited %gs for lock %r, which this process acquired at %s",
            seconds, lock.name, lock._caller.line,
        )  # fmt: skip


L = TypeVar("L", bound=ClientLock)


class ClientLocks(Held, Sequence[L]):
    """Several locks that are held together, sorted by name."""

    def __init__(self, locks: Sequence[L]) -> None:
        self._locks = [*locks]

    def _all(self) -> Sequence[L]:
        return self._locks

    def __getitem__(self, index: Any) -> Any:
        """Return one of the locks, by index or by name."""
        return {lock.name: lock for lock in self._locks}[index] if isinstance(index, str) else self._locks[index]

    def __len__(self) -> int:
        return len(self._locks)

    @property
    def fences(self) -> dict[str, Optional[int]]:
        """The fence of each lock, by name."""
        return {lock.name: lock.fence for lock in self._locks}


# ---- the methods of Lock and Locks


async def check(locks: Held) -> float:
    """Return the remaining lease time in seconds, or raise `LockLost` if the lock was lost.

    This is cheap enough to call between the steps of a job. It blocks only if the lease appears to have expired.
    """
    for lock in locks._all():
        if lock._left() <= 0:
            await lock._connection.refresh(lock)
            lock._raise_if_gone()
    return locks.left


async def extend(locks: Held, ttl: Optional[Seconds] = None) -> float:
    """Extend the lease to `ttl` seconds from now (default: the previous ttl), and return the remaining time."""
    left = []
    for lock in locks._all():
        lock._left()
        lock._raise_if_gone()
        try:
            left.append(await _verbs.extend(lock._client, lock.name, lock.token, ttl))
        except UnlockFail as error:
            lock._raise_if_gone()
            raise LockLost(lock.name, "expired") from error
    return min(left)


async def release(locks: Held, rest: bool = True) -> None:
    """Release the lock and wait for the daemon to confirm it.

    With `rest=False`, a lock with `hold=` skips its cooldown.

    Raises `LockLost` if the lock was lost earlier. Raises `Unavailable` if the store is unreachable; the daemon then
    releases the lock as soon as it can.
    """
    for error in await release_each(locks._all(), rest):
        raise error


def enter_block(locks: Held, caller: Caller, block: Block) -> None:
    for lock in locks._all():
        lock._caller, lock._block = caller, block


async def leave_block(locks: Held, failed: bool) -> None:
    """Release at the end of a `with` block. If the block `failed` with an exception, raise no other."""
    for error in await release_each(locks._all(), rest=True, leaving=True):
        if not failed and not isinstance(error, (Unavailable, TimedOut)):  # the daemon releases it later
            raise error


async def release_each(locks: Sequence[ClientLock], rest: bool, leaving: bool = False) -> list[Error]:
    """Return the errors. If the wait is interrupted, release the remaining locks without waiting.

    leaving: skip the locks that were released inside their block, and those of the parent process.
    """
    errors = []
    try:
        for lock in reversed(locks):
            lock._block = None
            lock._connection.catch_up()
            was_held = lock._left() > 0
            if lock._gone is None or not leaving or isinstance(lock._gone, LockLost):
                try:
                    await _release_one(lock, was_held, rest)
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
            lock._connection.session.give_up(lock, released(lock.name), rest)
            lock._connection.flush()
            lock._connection.close_old_proofs()


async def _release_one(lock: ClientLock, was_held: bool, rest: bool) -> None:
    session = lock._connection.session
    # A stopping daemon keeps others out for one more second, so a block that ends by then was protected.
    if not was_held and not (lock._reason() == "shutdown" and lock._n_ended == session.n_ended):
        lock._raise_if_gone()
    # A blocked event loop has not kept up with the renewals. Then only the daemon's reply shows that the lock was held.
    is_overdue = not was_held and lock._gone is None
    lock._releasing = True
    over = lock._connection if lock._ends_with_socket() else None
    try:
        await _verbs.send_release(lock._client, lock.name, lock.token, rest, over)
    except UnlockFail:
        # The lock was not lost if its lease ended while the daemon hung, or if an earlier attempt released it.
        if is_overdue or not (lock._release_unanswered or (was_held and lock._until_ns < now_ns())):
            raise _lose(lock, "expired" if lock._n_ended == session.n_ended else "disconnected") from None
    except (Closed, ConnectFailed, TimedOut) as error:
        if is_overdue:
            _give_up(lock, rest)
            raise _lose(lock, "expired") from error
        if isinstance(error, TimedOut) or not lock._bound:  # a bound lock ends with the socket and its proof
            raise
        if over and was_held and not lock._release_unanswered and not over.closed:
            # A blocked event loop had not noticed that yet.
            raise _lose(lock, "disconnected") from None
    finally:
        if lock._releasing:  # the daemon has not refused
            _give_up(lock, rest)


def _lose(lock: ClientLock, reason: str) -> LockLost:
    """Record a loss that came to light during the release."""
    lock._gone = LockLost(lock.name, reason)
    return copy.copy(lock._gone)
