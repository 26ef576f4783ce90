# SPDX-License-Identifier: MIT
"""Acquires locks or waits for them, unless the caller would wait for itself."""

from __future__ import annotations

import contextlib
import enum
import sys
import threading
from types import FrameType
from typing import Any, Callable, Optional, Sequence, Union

from .._callers import Caller, is_destroying_modules, is_stuck, running_frames, waiter_keys
from .._clock import monotonic
from .._connection.channel import Channel, Request, time_left
from .._errors import AlreadyDone, AlreadyLocked, Closed, Deadlock, Denied, Error
from .._events import Event, emit, listeners
from .._options import LockOptions, Seconds, checked_name, checked_wait
from .._protocol.lock_state import LockState
from .._wire import Reply
from . import held, verbs
from .waits import Acquire, Wait, await_turn, may_need_backlog, pass_turn

if sys.platform != "win32":
    import pwd

NO_LOCK = " instead of a lock"  # in the daemon's message, if the key holds the application's data


class How(enum.Enum):
    """The ways to acquire a lock."""

    BLOCK = enum.auto()  #: a `with` statement
    PLAIN = enum.auto()  #: acquire(), which raises AlreadyLocked
    QUIET = enum.auto()  #: acquire(blocking=...), which returns False instead
    TIMED = enum.auto()  #: acquire(timeout=...), which also waits for the caller's own locks, like a threading.Lock


class OpenRequests(threading.local):
    """What this thread's blocking calls have asked for so far. A signal handler or finalizer can interrupt them."""

    def __init__(self) -> None:
        self.by_frame: dict[FrameType, list[Acquire]] = {}


_open_requests = OpenRequests()


async def acquire_all(
    channel: Channel,
    wanted: Sequence[LockOptions],
    wait: Optional[float],
    me: Caller,
    how: How,
    new_handle: Callable[..., Any],
) -> list[Any]:
    """Acquire all of the locks or none, and return their handles."""
    if is_destroying_modules():  # a stopped thread may hold the lock, and the goodbye is over
        raise Closed(f"cannot acquire lock {wanted[0].name!r}: the program is exiting")
    if me.at_prompt and how in (How.PLAIN, How.QUIET) and wait != 0:
        # A notebook cell that runs again reuses the locks of its previous run.
        own = [await own_lock(channel, options.name, me, options.take) for options in wanted]
        reused = [lock.handle for lock in own if lock and lock.block is None]
        if len(reused) == len(wanted) and all(reused):
            return reused
    start = monotonic()
    locks = []
    handles = []
    requests: list[Acquire] = []
    try:
        if channel.connection.blocks_thread:
            _open_requests.by_frame[sys._getframe()] = requests
        for options in wanted:
            request = Acquire(channel, options, time_left(wait, start), me, new_handle)
            requests.append(request)
            await (acquire_and_announce if listeners else acquire)(channel, request, how)
            locks.append(request.lock)
            handles.append(request.handle)
        for lock in locks[:-1]:
            lock.raise_if_gone()
    except BaseException:
        for lock in locks:
            lock.mark_unused()
        await held.release(locks, rest=False, ignored=(Error,))
        raise
    finally:
        _open_requests.by_frame.pop(sys._getframe(), None)
    return handles


async def acquire_and_announce(channel: Channel, request: Acquire, how: How) -> None:
    start = monotonic()
    try:
        await acquire(channel, request, how)
    except BaseException as error:
        is_busy = isinstance(error, (AlreadyLocked, AlreadyDone)) and not isinstance(error, Deadlock)
        emit(Event("busy" if is_busy else "failed", request.wanted.name, monotonic() - start, error=error))
        raise
    try:
        request.lock.announce(monotonic() - start)
    except BaseException:  # such as KeyboardInterrupt; the caller will never see the lock
        channel.connection.give_up(request.lock, rest=False)
        raise


async def acquire(channel: Channel, request: Acquire, how: How) -> None:
    connection = channel.connection
    name = request.wanted.name
    own = None
    if how is not How.TIMED and request.wait != 0 and channel.is_held_by_process(name):
        own = await own_lock(channel, name, request.caller, request.wanted.take)
    release_own_lost_lock(channel, name, request.caller)
    if own:
        request.wait = 0  # still try once, because both locks may be shared
        if own.is_nested:
            request.options = {"nest": "yes", **request.options}  # a single try would not nest by default
    deadlock = own.held_here() if own else None
    is_bounded = request.wait == 0 or (how is How.TIMED and request.wait is not None)
    n_own_calls = 1 if connection.blocks_thread else 0
    if len(_open_requests.by_frame) > n_own_calls and not (own or is_bounded):
        if deadlock := await interrupted_wait(channel, name, request):
            request.wait = 0
    if may_need_backlog(connection) and request.wait != 0 and request.wanted.keeps_order:
        start = monotonic()
        await channel.ensure_connected(request, start)  # the tasks that wait for this must not all pass at once
        await await_turn(channel, name, time_left(request.wait, start))
        request.wait = time_left(request.wait, start)
    try:
        try:
            await channel.send(request)
        except Denied:
            if not request.names_process:
                raise
            request.may_name_process = False  # there are no pidfds under gVisor, some sandboxes, or Linux before 5.3
            await channel.send(request)
            connection.session.can_name_process = False
    except AlreadyDone as error:
        error.name = name
        error.args = (f"lock {name!r}: {error}",)
        raise
    except Deadlock:
        raise
    except AlreadyLocked as error:
        if deadlock:
            raise Deadlock(deadlock) from None
        if how in (How.BLOCK, How.PLAIN) and NO_LOCK not in str(error):  # the other ways show no message
            error.args = (await describe_holder(channel, name, request.info) or str(error),)
        raise
    finally:
        request.close()
        if connection.backlog:
            pass_turn(connection, name)


async def wait_until_free(channel: Channel, name: str, timeout: Optional[Seconds]) -> bool:
    name = checked_name(name)
    wait = checked_wait("timeout", timeout)
    if wait != 0 and is_destroying_modules():
        raise Closed(f"cannot wait for lock {name!r}: the program is exiting")
    own = None
    if wait != 0:
        me = Caller()
        own = await own_lock(channel, name, me)
        release_own_lost_lock(channel, name, me)
    deadlock = own.held_here() if own else None
    if wait is None and not own:
        deadlock = await interrupted_wait(channel, name)
    if deadlock and await verbs.exists(channel, name):
        raise Deadlock(deadlock)
    try:
        await channel.send(Wait(channel, name, wait))
        return True
    except AlreadyLocked as error:
        if isinstance(error, Deadlock) and wait is None:
            raise
        return False


def locks_that_may_be_stuck(channel: Channel, name: str, me: Caller) -> list[LockState]:
    """Oldest first. Thousands of other tasks or threads may share the lock, so this leaves out theirs."""
    if me.at_prompt:
        return channel.held_by_process(name)
    process = channel.connection.process
    lock_key = channel.address(), name
    keys = waiter_keys(me, channel.connection.blocks_thread)
    locks = [lock for key in keys for lock in process.other_blocks.members((lock_key, key))]
    if first := process.first_blocks.get(lock_key):
        locks.append(first)
    return sorted(locks, key=lambda lock: lock.granted_ns)


async def own_lock(channel: Channel, name: str, me: Caller, take: Union[int, str] = 1) -> Optional[LockState]:
    """Return a lock of the caller's that cannot end while the caller waits for the same name."""
    own = [
        lock
        for lock in locks_that_may_be_stuck(channel, name, me)
        if is_stuck(lock.caller, lock.block, me, channel.connection.blocks_thread) and lock.left() > 0
    ]
    if own and own[0].slots and not own[0].is_nested and isinstance(take, int):
        slots = (await channel.send(Request("INFO", [name]))).reply.number("slots")
        if slots is None or sum(len(lock.slots) for lock in own) + take <= slots:
            return None  # enough slots are free, or others may release them
    return own[-1] if own else None


def release_own_lost_lock(channel: Channel, name: str, me: Caller) -> None:
    """The caller must not wait for the end of its own work. Call this after own_lock(), which may find the loss."""
    connection = channel.connection
    if channel.is_held_by_process(name):
        connection.peek()  # the loss may be unread
    for lock in connection.process.kept.members((channel.address(), name)):
        if lock.is_asked_for_again(me, connection.blocks_thread):
            lock.connection.give_up(lock, rest=False)


async def interrupted_wait(channel: Channel, name: str, mine: Optional[Acquire] = None) -> Optional[str]:
    """Describe the deadlock, if the caller has interrupted a call that would get the lock first and keep it."""
    outer = [
        request
        for frame in running_frames()  # the thread's other requests belong to other greenlets
        for request in _open_requests.by_frame.get(frame, ())
        if request is not mine and request.wanted.name == name
        if request.channel.address() == channel.address()
    ]
    if not outer:
        return None
    if mine and all(request.wanted.shared for request in (mine, *outer)):
        return None
    slots = (await channel.send(Request("INFO", [name]))).reply.number("slots") or 1
    takes = [mine.wanted.take if mine else 1, *(request.wanted.take for request in outer)]
    if sum(take if isinstance(take, int) else slots for take in takes) <= slots:
        return None
    return f"cannot wait for lock {name!r}: this code has interrupted the wait for it at {outer[0].caller.line}"


async def describe_holder(channel: Channel, name: str, info: Optional[Reply]) -> Optional[str]:
    if here := channel.held_by_process(name):
        return here[-1].held_here()
    try:
        return describe_busy(name, info or (await channel.send(Request("INFO", [name]), reconnect=False)).reply)
    except Error:
        return None


# ---- the message of AlreadyLocked


def describe_busy(name: str, info: Reply) -> Optional[str]:
    """Say why a lock is not available. Return None if the reply to INFO does not tell, or if the lock is free again."""
    if (slots := info.number("slots")) is not None:
        taken = info.number("taken")
        return f"lock {name!r} has {taken} of {slots} slots in use" if taken else None
    if (resting := info.seconds("resting")) is not None:
        return f"lock {name!r} is cooling down for another {duration(resting)}"
    holder = info.decoded("holder")
    held = info.seconds("held")
    uid = info.number("uid")
    pid = info.number("pid")
    if holder not in ("here", "elsewhere"):
        return None
    text = f"lock {name!r} {'is' if held is None else 'has been'} held"
    if user := info.decoded("user") or (None if uid is None else user_name(uid)):
        text += f" by {user}"
    if holder == "elsewhere":
        text += f" on {info.decoded('host') or 'another host'}"
    if details := ", ".join(filter(None, [info.decoded("note") or info.decoded("comm"), f"pid {pid}" if pid else ""])):
        text += f" ({details})"
    if held is not None:
        text += f" for {duration(held)}"
    if (silent := info.seconds("silent")) is not None:
        text += f", but its host has not renewed it for {duration(silent)}"
    if (holders := info.number("holders") or 0) > 1:
        text += f", shared by {holders} holders"
    # Another user chose the note, and the message may end up in a terminal.
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def user_name(uid: int) -> str:
    if sys.platform != "win32":
        with contextlib.suppress(KeyError):
            return pwd.getpwuid(uid).pw_name
    return f"uid {uid}"


def duration(seconds: float) -> str:
    """Format a time in its two largest units, such as 3h59m."""
    minutes, seconds = divmod(int(seconds), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return f"{days}d{hours}h"
    if hours:
        return f"{hours}h{minutes}m"
    return f"{minutes}m{seconds}s" if minutes else f"{seconds}s"
