# SPDX-License-Identifier: MIT
"""The parts of `Lock`, `Locks` and `Lost` that are the same with and without asyncio."""

from __future__ import annotations

from typing import Any, Optional, Sequence, TypeVar

from . import _held
from ._lock_state import LockState


def class_name(instance: object) -> str:
    """The public name of the object's class."""
    return f"{type(instance).__module__}.{type(instance).__name__}".replace("._client", "")


class Held:
    """One lock, or several that were acquired together."""

    _states: Sequence[LockState]

    @property
    def held(self) -> bool:
        """True until the lock is released or lost, or its lease expires."""
        return _held.left(self._states) > 0

    @property
    def left(self) -> float:
        """Remaining lease time in seconds, or 0 if the lock is not held.

        This is a lower bound. It is measured from before the request was sent, and accounts for system suspend.
        """
        return _held.left(self._states)


class BaseLost:
    """An event that is set when a lock is lost."""

    def __init__(self, locks: Sequence[LockState]) -> None:
        self._states = locks

    @property
    def reason(self) -> str:
        """Why the lock was lost, as in `LockLost.reason`; empty if it was not."""
        _held.left(self._states)
        return next((lock.loss.reason for lock in self._states if lock.loss), "")

    def is_set(self) -> bool:
        """Return whether the lock was lost."""
        return self.reason != ""

    __bool__ = is_set

    def __repr__(self) -> str:
        return f"<lost: {self.reason}>" if self else "<not lost>"


class BaseLock(Held):
    def __init__(self, *arguments: Any, **_: Any) -> None:
        state = arguments[0] if arguments else None
        if not isinstance(state, LockState):
            module = class_name(self).rpartition(".")[0]
            raise TypeError(f"{module}.Lock is a lock that has been acquired; use {module}.lock(name) to create one")
        self._states = (state,)
        #: The lock's name.
        self.name = state.name
        #: The lock's token. Anyone who knows it can release the lock, so don't log it.
        self.token = state.token
        #: A number that increases with every grant of this name; None with `fence = no`.
        self.fence = state.fence
        #: The numbers of the slots that are held, from 1; empty if the lock has no slots.
        self.slots = state.slots
        #: The first of `slots`, or None.
        self.slot = self.slots[0] if self.slots else None
        #: Whether the lock is held in shared mode.
        self.shared = state.options.shared

    @property
    def string(self) -> str:
        """An alias of `token`."""
        return self.token

    def __repr__(self) -> str:
        (state,) = self._states
        state.left()
        if state.loss:
            status = f"lost ({state.loss.reason})"
        else:
            status = "not held" if state.gone else f"acquired at {state.caller.line}"
        details = [f" {key}={value}" for key in ("fence", "slot") if (value := getattr(self, key)) is not None]
        return f"<{class_name(self)} {self.name}{''.join(details)}: {status}>"


L = TypeVar("L", bound=BaseLock)


class BaseLocks(Held, Sequence[L]):
    """Several locks that are held together, sorted by name."""

    def __init__(self, locks: Sequence[L]) -> None:
        self._locks = [*locks]
        self._states = [state for lock in locks for state in lock._states]

    def __getitem__(self, index: Any) -> Any:
        """Return one of the locks, by index or by name."""
        return {lock.name: lock for lock in self._locks}[index] if isinstance(index, str) else self._locks[index]

    def __len__(self) -> int:
        return len(self._locks)

    @property
    def fences(self) -> dict[str, Optional[int]]:
        """The fence of each lock, by name."""
        return {lock.name: lock.fence for lock in self._locks}
