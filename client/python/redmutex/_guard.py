# SPDX-License-Identifier: MIT
"""The object that `lock()` returns. It acquires locks and remembers which caller holds which."""

from __future__ import annotations

import threading
from typing import Any, ClassVar, Generic, Optional, Sequence, TypeVar

from . import _held, _verbs
from ._acquire import How, acquire_all
from ._base_client import AnyClient
from ._callers import Caller, current_job
from ._errors import AlreadyLocked, Deadlock, Error, Invalid, UnlockFail
from ._locks import Held, class_name
from ._options import LockOptions, Seconds, checked_wait, in_seconds

T = TypeVar("T", bound=Held)


class Grant(Generic[T]):
    """The locks that one caller acquired, for a `with` block or with acquire()."""

    def __init__(self, caller: Caller, in_block: bool, locks: T) -> None:
        self.caller, self.in_block, self.locks = caller, in_block, locks
        self.states = locks._states


class BaseGuard(Generic[T]):
    _lock_class: ClassVar[type[Any]]
    _locks_class: ClassVar[type[Any]]

    def __init__(self, client: AnyClient, requests: Sequence[LockOptions], several: bool) -> None:
        self._client, self._requests, self._several = client, requests, several
        self._options = requests[0]  # the others differ only in their names
        self._grants: list[Grant[T]] = []
        self._failed: dict[object, object] = {}  # the callers whose last attempt failed, each with its job
        self._check_options()

    def _check_options(self) -> None:
        """Raise Invalid for an option that this kind of client cannot serve."""

    def __reduce__(self) -> tuple[Any, ...]:
        """Pickle the guard without its locks."""
        return type(self), (self._client, self._requests, self._several)

    def __repr__(self) -> str:
        lines = [grant.caller.line for grant in self._grants if grant.locks.held]
        state = f"acquired at {', '.join(lines)}" if lines else "not held"
        return f"<{class_name(self)} {self._names()}: {state}>"

    @property
    def left(self) -> float:
        """The remaining lease time in seconds of the lock that `release()` would release, or 0 if there is none."""
        try:
            return _held.left(self._current().states)
        except UnlockFail:
            return 0.0

    def _names(self) -> str:
        return ", ".join(request.name for request in self._requests)

    def _is_owned(self) -> bool:
        """Called by threading.Condition."""
        me = Caller()
        return any(grant.caller.is_same(me) for grant in self._grants)

    async def _locked(self) -> bool:
        for request in self._requests:
            if await _verbs.exists(self._client._channel(), request.name):
                return True
        return False

    async def _acquire_with(
        self, me: Caller, blocking: Optional[bool], timeout: Optional[Seconds], blocking_timeout: Optional[Seconds]
    ) -> Optional[T]:
        """Return None if the lock is busy and the caller passed any of the arguments."""
        if blocking_timeout is not None and (blocking is None or blocking):
            if timeout is not None:
                raise Invalid("timeout and blocking_timeout cannot be used together")
            timeout = blocking_timeout
        wait, how = self._options.time_limit, How.PLAIN if blocking is None else How.QUIET
        if blocking is not None and not blocking:
            if timeout not in (None, -1):
                raise Invalid("timeout cannot be used with blocking=False")
            wait = 0
        elif timeout is not None:
            if in_seconds(timeout, "timeout") > threading.TIMEOUT_MAX:
                raise OverflowError("timeout is too large")
            wait, how = None if timeout == -1 else checked_wait("timeout", timeout), How.TIMED
        try:
            return (await self._acquire(me, wait, how)).locks
        except AlreadyLocked as error:
            has_time_limit = how is How.TIMED and wait is not None
            if how is How.PLAIN or (isinstance(error, Deadlock) and not has_time_limit):
                raise
            return None

    async def _acquire(self, me: Caller, wait: Optional[float], how: How) -> Grant[T]:
        try:
            locks = await acquire_all(self._client._channel(), self._requests, wait, me, how, self._lock_class)
        except BaseException as error:
            self._failed[me.key(self._failed.pop)] = current_job()
            if isinstance(error, Error):
                # See run_blocking().
                raise error.with_traceback(None)
            raise
        if self._failed:
            self._failed.pop(me.key(), None)
        # Drop the grants that were released directly, and the caller's own lost ones.
        for grant in [*self._grants]:
            ended = all(lock.gone for lock in grant.states)
            if ended and not grant.in_block and (grant.caller.is_same(me) or not _held.first_lost(grant.states)):
                self._remove(grant)
        grant = Grant(me, how is How.BLOCK, self._locks_class(locks) if self._several else locks[0])
        self._grants.append(grant)
        return grant

    def _remove(self, grant: Grant[T]) -> bool:
        """Return False if another thread removed the grant first."""
        try:
            self._grants.remove(grant)
        except ValueError:
            return False
        return True

    def _is_cleaning_up_failure(self) -> bool:
        """Whether release() follows a failed acquire(), as in a `finally` clause. It must not free another's lock."""
        if not self._failed:
            return False
        me = Caller()
        return self._failed.pop(me.key(), None) == current_job() and not self._is_owned()

    def _current(self) -> Grant[T]:
        """The locks that release() would release."""
        me, grants = Caller(), self._grants[::-1]
        has_failed = bool(self._failed) and self._failed.get(me.key()) == current_job() and not self._is_owned()
        if has_failed or not grants:
            raise UnlockFail(f"lock {self._names()!r} was not acquired through this object, or is already released")
        return closest(grants, me, in_block=False)

    def _pop(self, in_block: bool) -> Optional[Grant[T]]:
        """Remove and return the locks to release: those of the same call, task or thread, or else the newest."""
        while grants := self._grants[::-1]:
            grant = grants[0] if len(grants) == 1 else closest(grants, Caller(), in_block)
            if self._remove(grant):
                return grant
        return None

    def _pop_to_release(self) -> Grant[T]:
        if self._is_cleaning_up_failure():
            raise UnlockFail(f"cannot release {self._names()!r}: the preceding acquire() failed")
        grant = self._pop(in_block=False)
        if grant is None:
            raise UnlockFail(f"cannot release {self._names()!r}: not acquired through this object, or already released")
        return grant


def closest(grants: Sequence[Grant[T]], me: Caller, in_block: bool) -> Grant[T]:
    def likeness(grant: Grant[T]) -> tuple[bool, ...]:
        return in_block and grant.caller.frame == me.frame, grant.caller.is_same(me), grant.in_block == in_block

    return max(grants, key=likeness)
