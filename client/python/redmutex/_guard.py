# SPDX-License-Identifier: MIT
"""The object that `lock()` returns. It acquires locks and remembers which caller holds which."""

from __future__ import annotations

import contextlib
import threading
from typing import TYPE_CHECKING, Any, Generic, NamedTuple, Optional, Sequence, TypeVar, cast

from ._callers import Caller, caller
from ._errors import AlreadyLocked, Deadlock, Invalid, UnlockFail
from ._locks import Held, class_name, release
from ._verbs import exists
from ._wire import Wish, checked_wait

if TYPE_CHECKING:
    from ._base_client import AnyClient

T = TypeVar("T", bound=Held)


class Grant(NamedTuple):
    """The locks that a guard has acquired, for a block or by acquire()."""

    caller: Caller
    in_block: bool
    locks: Any


class BaseGuard(Generic[T]):
    def __init__(self, client: AnyClient, wishes: Sequence[Wish], several: bool) -> None:
        self._client, self._wishes, self._several = client, wishes, several
        self._names = [wish.name for wish in wishes]
        self._wish = wishes[0]  # the others differ only in their names
        self._grants: list[Grant] = []

    def __reduce__(self) -> tuple[Any, ...]:
        """Another process gets the guard, and none of the locks."""
        return type(self), (self._client, self._wishes, self._several)

    def __repr__(self) -> str:
        held = [grant.caller.line for grant in self._grants if grant.locks.held]
        state = f"held since {', '.join(held)}" if held else "not held"
        return f"<{class_name(self)} {', '.join(self._names)}: {state}>"

    def _is_owned(self) -> bool:
        """For threading.Condition."""
        me = caller()
        return any(grant.caller.is_same(me) for grant in self._grants)

    async def _enter(self, wait: Optional[float], in_block: bool, patient: bool = False) -> T:
        me = caller()
        locks: Sequence[Any] = []
        if me.at_prompt and not in_block and not patient and wait != 0:
            # A notebook cell that runs again reuses the locks of its last run.
            own = [await self._client._own_lock(name, me) for name in self._names]
            locks = own if all(lock and not lock._in_block for lock in own) else []
        locks = locks or await self._client._acquire(self._wishes, wait, me, patient)
        # Drop grants that were released without this guard, and the caller's own lost ones.
        for grant in [*self._grants]:
            ended = all(lock._gone for lock in grant.locks._all())
            if ended and not grant.in_block and (grant.caller.is_same(me) or not grant.locks._reason()):
                self._take(grant)
        acquired = self._client._kinds.locks(locks) if self._several else locks[0]
        self._grants.append(Grant(me, in_block, acquired))
        return cast(T, acquired)

    def _take(self, grant: Grant) -> bool:
        """Return: False: another thread has taken the grant out of the list."""
        with contextlib.suppress(ValueError):
            self._grants.remove(grant)
            return True
        return False

    def _leave(self, in_block: bool) -> Optional[T]:
        """Removes and returns the caller's grant: that of the same call, task or thread, else the newest."""
        me = caller()

        def likeness(grant: Grant) -> tuple[bool, ...]:
            theirs = grant.caller
            return in_block and theirs.frame == me.frame, theirs.is_same(me), grant.in_block == in_block

        while grants := self._grants[::-1]:
            grant = max(grants, key=likeness)
            if self._take(grant):
                return cast(T, grant.locks)
        return None


async def acquire(guard: BaseGuard[T], blocking: Optional[bool], timeout: Optional[float]) -> Optional[T]:
    """Return: None when somebody else holds the lock and the caller said how long to wait."""
    wait = guard._wish.wait
    if blocking is not None and not blocking:
        if timeout not in (None, -1):
            raise Invalid("blocking=False does not wait: it goes without timeout=")
        wait = 0
    elif timeout is not None:
        if timeout > threading.TIMEOUT_MAX:
            raise OverflowError("the timeout is too large")
        wait = None if timeout == -1 else checked_wait("timeout", timeout)
    try:
        return await guard._enter(wait, in_block=False, patient=timeout is not None)
    except AlreadyLocked as error:
        if isinstance(error, Deadlock) or (blocking is None and timeout is None):
            raise
        return None


async def release_last(guard: BaseGuard[T], rest: bool = True) -> None:
    """Releases the last lock of this thread or task, else the last lock of any other one."""
    locks = guard._leave(in_block=False)
    if locks is None:
        raise UnlockFail(f"{', '.join(guard._names)}: not acquired through this object, or released already")
    await release(locks, rest)


async def locked(guard: BaseGuard[T]) -> bool:
    """Does anybody on any host hold the mutex, or one of several?"""
    for name in guard._names:
        if await exists(guard._client, name):
            return True
    return False
