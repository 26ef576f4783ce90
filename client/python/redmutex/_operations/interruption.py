# SPDX-License-Identifier: MIT
"""The option `cancel`: a loss cancels the task, and the block turns that cancellation into LockLost.

The block must let CancelledError pass if the program has cancelled the task too. Like `asyncio.timeout()`, it tells
that from the task's count of cancellations. But async-timeout before 4.0.3, and TaskGroup before Python 3.13, leave
finished cancellations in that count. If the count may be stale, the exception has to show who has cancelled the task.

These limits remain:

- The cancellation can interrupt the block's cleanup if `owned()`, `release()`, `held`, `left` or `lost.wait()` finds
  the loss, or if two nested blocks lose their locks. So can a program's own `on_lost` that cancels the task.
- Before Python 3.11, if the program cancels the block during its cleanup after a loss, the block raises LockLost
  instead of CancelledError. A loop that retries after LockLost then continues.
- Since Python 3.11, LockLost can hide the program's own cancellation if the block has swallowed that, or if it comes
  just before the loss while the block awaits a busy task. With async-timeout before 4.0.3, or once a TaskGroup has
  failed, it can also come while a TaskGroup ends.
- Before Python 3.13, if the cleanup after a loss catches the failure of a TaskGroup, the block can raise CancelledError
  instead of LockLost. Python leaves no way to tell that from the program's own cancellation.
- Once a client has run such a block, a check of any of its locks lets other tasks run before it raises LockLost. Tasks
  that rely on that check can take a few more steps.
"""

from __future__ import annotations

import asyncio
import functools
import sys
import weakref
from typing import Any, Optional, Sequence

from .._log import logger
from .._protocol.lock_state import LockState
from . import held

SLOW_STOP = 10.0  # seconds until a cancelled block that is still running is logged
MESSAGE = "a lock was lost"  # of the CancelledError

_n_lost: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()  # each task's cancelled, unfinished blocks


class Interruption:
    """Cancels the current task when one of the locks of a block is lost."""

    def __init__(self, locks: Sequence[LockState]) -> None:
        self.task: Any = asyncio.current_task()
        self.n_lost_before = _n_lost.get(self.task, 0)
        self.n_others_before = self.count_others()
        self.n_others_at_loss = self.n_others_before
        self.is_merged: Optional[bool] = None  # one exception stands for this cancellation and for another
        self.is_over = False
        self.warning: Optional[asyncio.TimerHandle] = None  # set once it has cancelled the task
        for lock in locks:
            lock.interrupt_on_loss(functools.partial(self.cancel, lock.name))
        if lost := held.first_lost(locks):
            self.task.get_loop().call_soon(self.cancel, lost.name)

    def count_others(self) -> int:
        """The cancellations that no loss has caused. Python counts them since 3.11."""
        if not hasattr(self.task, "cancelling"):
            return 0
        return int(self.task.cancelling()) - _n_lost.get(self.task, 0)

    def cancel(self, name: str) -> None:
        """Cancel only once: another attempt could interrupt a cleanup, and wait_for() can swallow any number."""
        loop = self.task.get_loop()
        if self.is_over or self.warning is not None:
            return
        has_new_others = self.count_others() > self.n_others_at_loss
        self.n_others_at_loss = self.count_others()
        n_lost = _n_lost.get(self.task, 0)
        if has_new_others and n_lost == 0:  # let the task take a pending one first, or that would get our message
            loop.call_soon(self.cancel, name)
            return
        _n_lost[self.task] = n_lost + 1
        loop.call_soon(self.check_merge)  # ahead of the task's wakeup
        self.task.cancel(MESSAGE)
        self.warning = loop.call_later(SLOW_STOP, warn_of_slow_stop, name)

    def check_merge(self) -> None:
        if self.is_merged is None:
            self.is_merged = self.count_others() > self.n_others_at_loss

    def ended(self, error: Optional[BaseException]) -> bool:
        """Called at the end of the block. Return whether it was ended by this cancellation alone."""
        was_over, self.is_over = self.is_over, True
        if was_over or self.warning is None:
            return False
        self.warning.cancel()
        self.check_merge()
        _n_lost[self.task] -= 1
        if hasattr(self.task, "uncancel"):
            self.task.uncancel()
        is_outer_block_lost = _n_lost[self.task] > self.n_lost_before
        if not isinstance(error, asyncio.CancelledError) or is_outer_block_lost:
            return False
        if self.count_others() <= self.n_others_before:
            return True
        may_be_stale = self.n_others_at_loss > 0 or has_old_async_timeout()
        return may_be_stale and not self.is_merged and is_caused_by_loss_alone(error)


def has_old_async_timeout() -> bool:
    return getattr(sys.modules.get("async_timeout"), "__version__", "5") <= "4.0.2"


def is_caused_by_loss_alone(error: Optional[BaseException]) -> bool:
    """Whether no other cancellation is in progress. One that has become a TimeoutError is finished."""
    outer = None
    while error is not None:
        is_other = isinstance(error, asyncio.CancelledError) and error.args != (MESSAGE,)
        if is_other and not isinstance(outer, TimeoutError):
            return False
        outer, error = error, error.__context__
    return True


def warn_of_slow_stop(name: str) -> None:
    logger().warning(
        "lock %r was lost %gs ago, but its block has not ended\n"
        "hint: a cancellation can be swallowed, so call check() before each step of the work, "
        "and let its exception end the block",
        name,
        SLOW_STOP,
    )
