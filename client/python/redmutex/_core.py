# SPDX-License-Identifier: MIT
"""The calls of both kinds of clients, written once, as coroutines.

`redmutex.aio` awaits them. In the blocking client, each wait blocks the thread instead of suspending
the coroutine, so `blocking()` can make a plain function of one. `_client.py` and `aio.py` contain
only what differs: how to wait, and how to call back.
"""

from __future__ import annotations

import contextlib
import copy
import functools
import inspect
import os
import sys
import threading
import time
from typing import (
    TYPE_CHECKING, Any, Callable, ClassVar, Coroutine, Generic, Mapping, NamedTuple, Optional, Sequence, TypeVar,
    Union, cast,
)  # fmt: skip

from ._callers import Caller, caller, is_stuck
from ._connection import BaseConnection
from ._errors import (
    AlreadyLocked, Closed, ConnectFailed, Deadlock, Error, Invalid, LockLost, ShuttingDown, Syntax,
    TimedOut, Unavailable, UnlockFail,
)  # fmt: skip
from ._session import BaseLock, Call, now_ns, released
from ._sockets import RETRY, owner_descriptor
from ._wire import (
    TTL_MIN_MS, Info, Wish, checked_lock, checked_name, checked_names, checked_wait, info_of, infos_of_list,
    milliseconds, socket_name, wait_option,
)  # fmt: skip

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

R = TypeVar("R")
S = TypeVar("S")

CONNECT_TIMEOUT = 10.0
ANSWER_TIMEOUT = 10.0
RECONNECT = 5.0
RECONNECT_LEAST = 1.0  # for a call that does not wait for a lock: a restart takes less
RETRY_MAX = 0.2  # between two tries to connect


def run_blocking(coroutine: Coroutine[Any, Any, R]) -> R:
    """Runs a coroutine of a blocking client, which never pauses."""
    try:
        coroutine.send(None)
    except StopIteration as end:
        return cast(R, end.value)
    raise RuntimeError("a blocking client does not pause")


def blocking(
    function: Callable[Concatenate[S, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[S, P], R]:
    """Makes a blocking method of a coroutine of this module, with the same docstring."""

    @functools.wraps(function)
    def method(self: S, /, *args: Any, **options: Any) -> R:
        return run_blocking(function(self, *args, **options))

    return method


def with_fields_of(model: Callable[P, Any]) -> Callable[[Callable[..., R]], Callable[Concatenate[Any, P], R]]:
    """For type checkers and help(): a method takes the fields of a class, all but the first as **options."""

    def decorate(function: Callable[..., R]) -> Callable[Concatenate[Any, P], R]:
        signature = inspect.signature(function)
        *own, _ = signature.parameters.values()
        _, *fields = inspect.signature(model).parameters.values()
        keywords = [field.replace(kind=field.KEYWORD_ONLY) for field in fields]
        function.__signature__ = signature.replace(parameters=own + keywords)  # type: ignore[attr-defined]
        return function

    return decorate


def class_name(thing: object) -> str:
    """The name of the class as users write it."""
    return f"{type(thing).__module__}.{type(thing).__name__}".replace("._client", "")


# ---------------------------------------------------------------------- locks that were acquired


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


# ---------------------------------------------------------------------- the results of lock()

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


# ---------------------------------------------------------------------- a client


class Kinds(NamedTuple):
    """The classes of one kind of client."""

    lock: Callable[..., Any]
    locks: Callable[..., Any]
    guard: Callable[..., Any]
    connection: Callable[[], BaseConnection]


One = TypeVar("One")
All = TypeVar("All")


class BaseClient(Generic[L, One, All]):
    """One and All are the results of `lock()` and `lock_all()`."""

    _kinds: ClassVar[Kinds]
    _blocks_thread: ClassVar[bool]  #: no other task of the thread runs while a call waits

    def __init__(self, socket: Optional[str] = None, *, timeout: float = ANSWER_TIMEOUT,
                 connect_timeout: float = CONNECT_TIMEOUT,
                 reconnect: Optional[float] = None) -> None:  # fmt: skip
        self.socket = socket
        self.timeout = timeout
        self.connect_timeout = connect_timeout
        self.reconnect = reconnect
        self._connections: dict[Any, BaseConnection] = {}
        self._has_met_daemon = False  # forked children and later event loops wait for a restart, too

    def __reduce__(self) -> Union[str, tuple[Any, ...]]:
        """Another process gets a client with connections of its own."""
        if self is getattr(sys.modules[type(self).__module__], "_shared", None):
            return "_shared"
        times = {"timeout": self.timeout, "connect_timeout": self.connect_timeout, "reconnect": self.reconnect}
        return functools.partial(type(self), self.socket, **times), ()

    @with_fields_of(Wish)
    def lock(self, name: str, **options: Any) -> One:
        """A lock for `with`. Nothing is asked of the daemon yet.

        wait: for how many seconds; 0: one try; default: for as long as it takes, first come, first
            served. When it is over, `AlreadyLocked` is raised.
        ttl: the lease in seconds; default: `expiration_in_seconds` of the mutex.
        renew: True: the daemon renews the lease for as long as the owner lives; False: its end is
            final; default: True, or with `ttl=` as the mutex is configured.
        shared: any number may share it, while nobody holds it alone.
        hold: keep others out for at least this many seconds, also after the release.
        newest: of the callers that wait with it on this host, only the latest goes on waiting; the
            others get `Superseded`. For work that newer work outdates, such as a deployment.
        priority: 0 to 100: among the waiters of this user, the highest is served first.
        keep: if the wait ends without the lock, keep the place in the queue for this many seconds.
        ticket: a caller of this user with `keep=` and the same number gets the kept place.
        owner: the lock ends with it: "connection", a process id, or "none": only by release or expiry.
            Default: the connection. With the user's own daemon, the lock also outlives that daemon.
        owner_pidfd: the owner as a pidfd, for a process in any namespace.
        note: a text about the holder, which `info()` shows.
        on_lost: called with the lock as soon as it is lost.
        on_expiring: called with the lock and the seconds that are left, when a third of the lease or
            5 s is left and nothing has prolonged it. `extend()` may still help.
        cancel: of `redmutex.aio`: the loss cancels the `async with` block, which raises `LockLost`.

        The end of the with block raises `LockLost` if the lock was lost meanwhile and the block did
        not raise itself.
        """
        return cast(One, self._kinds.guard(self, [Wish(name, **options)], False))

    def lock_all(self, *names: str, **options: Any) -> All:
        """Several locks, all or none; the arguments are those of `lock()`.

        They are acquired one after the other in the order of their bytes, so that no two such calls
        wait for each other. The wait is for all of them together; when it is over, the locks acquired
        so far are released.
        """
        return cast(All, self._kinds.guard(self, [Wish(name, **options) for name in checked_names(names)], True))

    async def _acquire(self, wishes: Sequence[Wish], wait: Optional[float], me: Caller, patient: bool) -> Sequence[L]:
        """patient: wait also for the caller's own locks: another thread may release them."""
        deadline = None if wait is None else time.monotonic() + wait
        had: list[L] = []
        try:
            for wish in wishes:
                left = None if deadline is None else max(0.0, deadline - time.monotonic())
                had.append(await self._acquire_one(wish, left, me, patient))
            for lock in had[:-1]:
                lock._raise_if_gone()
        except BaseException:
            await _release_each(had, rest=False)
            raise
        return had

    async def _acquire_one(self, wish: Wish, wait: Optional[float], me: Caller, patient: bool) -> L:
        name, wait = wish.name, checked_wait("wait", wait)
        stuck = None if patient or wait == 0 else await self._own_lock(name, me)
        options = wish.options()
        if wish.owner is None and wish.ends_with_client and self.reconnect != 0 and socket_name(self.socket) == "user":
            # That daemon may end with any login or job. The next one adopts the locks of processes.
            options["owner"] = f"pid:{os.getpid()}"
        if wish.newest:
            options["newest"] = str(now_ns() // 1000)
        try:
            call = await self._call("ACQUIRE", [name], options, wait=0 if stuck else wait, wish=wish, me=me)
            return cast(L, call.lock)
        except AlreadyLocked:
            holders = [stuck] if stuck else self._locks_here(name)
            if not holders:
                raise
            kind = Deadlock if stuck else AlreadyLocked
            raise kind(f"{name}: this process holds it itself, since {holders[-1]._since.line}") from None

    def _locks_here(self, name: str) -> list[ClientLock]:
        daemon = socket_name(self.socket)
        return [lock for lock in [*_by_name.get(name, {}).values()] if socket_name(lock._client.socket) == daemon]

    async def _own_lock(self, name: str, me: Caller) -> Optional[ClientLock]:
        """A lock of the caller's own that can't end while the caller waits for another of that name."""
        here = [
            lock
            for lock in self._locks_here(name)
            if is_stuck(lock._since, lock._in_block, me, self._blocks_thread) and lock._is_held()
        ]
        if here and here[0].slot is not None:
            slots = (await info(self, name)).slots
            if slots is None or len(here) < slots:
                return None  # one is free, or somebody else may release it
        return here[-1] if here else None

    async def _call(self, verb: str, words: Sequence[str] = (), options: Mapping[str, str] = {}, *,
                    again: bool = True, wait: Optional[float] = 0, wish: Optional[Wish] = None,
                    me: Optional[Caller] = None, over: Optional[BaseConnection] = None) -> Call:  # fmt: skip
        """Sends a request, and repeats it over a new connection if the daemon was restarted meanwhile.

        again: False: the request is not repeated.
        wait: how long ACQUIRE and WAIT may wait.
        over: use only the present socket of this connection.
        """
        give_up = None if wait is None else time.monotonic() + wait
        waits = verb in ("ACQUIRE", "WAIT")
        longest = wait if waits and wait is not None else RECONNECT
        repeated = False
        while True:
            connection = over or await self._connected(self._patience(longest))
            session, n_ended = connection.session, connection.session.n_ended
            left = None if give_up is None else max(0.0, give_up - time.monotonic())
            if repeated and wait and left == 0:
                raise AlreadyLocked(f"{words[0]}: the connection was lost, and the wait is over")
            pidfd = owner_descriptor(options, connection.sock)
            call = Call(verb, words, {**options, **(wait_option(left) if waits else {}),
                                      **({} if pidfd is None else {"owner": "pidfd"})})  # fmt: skip
            if wish is not None:
                call.new_lock = functools.partial(self._kinds.lock, self, connection, me, wish)
            try:
                await connection.ask(call, None if left is None else left + self.timeout,
                                     wish.owner_pidfd if wish and pidfd is None else pidfd)  # fmt: skip
                if call.error is not None:
                    raise call.error
                return call
            except (Closed, ShuttingDown):
                if not again or over or connection.closed or self.reconnect == 0:
                    raise
                # A daemon that stops closes the connection before the next one can start.
                if not await connection.wait(lambda: session.n_ended > n_ended or session.ended, self.timeout):
                    raise
            finally:
                if pidfd is not None:
                    os.close(pidfd)
            repeated = True
            await self._pause(RETRY)

    # ---- connections

    def _place(self) -> object:
        """Each place has its own connection: a process, or an event loop in it."""
        raise NotImplementedError

    @property
    def _connection(self) -> BaseConnection:
        place = self._place()
        return self._connections.get(place) or self._connections.setdefault(place, self._kinds.connection())

    async def _connected(self, patience: float) -> BaseConnection:
        """The connection, with a socket. Tries to connect for `patience` seconds."""
        connection, deadline, pause = self._connection, time.monotonic() + patience, RETRY
        while connection.session.ended is not None:
            if connection.closed or (self.reconnect == 0 and connection.session.n_ended > 0):
                raise Closed("the client was closed" if connection.closed else "")
            try:
                await self._connect(connection)
                break
            except (ConnectFailed, TimedOut):
                left = deadline - time.monotonic()
                if left <= 0:
                    raise
            await self._pause(min(pause, left))
            pause = min(2 * pause, RETRY_MAX)
        self._has_met_daemon = True
        return connection

    def _patience(self, wait: float) -> float:
        """How long a call tries to connect, if it would wait for a lock for `wait` seconds."""
        if self.reconnect is not None:
            return self.reconnect
        return min(max(wait, RECONNECT_LEAST), RECONNECT) if self._has_met_daemon else 0

    async def _rejoin(self, connection: BaseConnection) -> None:
        """Connects again for the locks that have outlived a socket, even if the program makes no call."""
        session = connection.session
        while True:
            await self._pause(RETRY)
            with connection.mutex:
                needed = session.ended is not None and (session.locks or session.unreleased)
                connection.rejoining = bool(needed) and not connection.closed and self.reconnect != 0
                if not connection.rejoining:
                    return
            try:
                await self._connect(connection)
            except Error:
                await self._pause(RETRY_MAX)

    async def _connect(self, connection: BaseConnection) -> None:
        """Tries once to connect, unless another thread or task has done it meanwhile."""
        raise NotImplementedError

    async def _pause(self, seconds: float) -> None:
        raise NotImplementedError

    async def _apart(self, function: Callable[[], R]) -> R:
        """Calls a function that may block, without stopping an event loop."""
        return function()


AnyClient = BaseClient[Any, Any, Any]


async def connect(client: AnyClient) -> None:
    """Tries once to connect, if there is no connection. Otherwise the first call connects."""
    client._connection.closed = False
    await client._connect(client._connection)
    client._has_met_daemon = True


async def close(client: AnyClient) -> None:
    """Ends the connection of this process or event loop, and the locks that end with it."""
    client._connection.closed = True
    await client._connection.close("the client was closed")


async def release_string(client: AnyClient, name: str, string: str, *, rest: bool = True,
                         over: Optional[BaseConnection] = None) -> None:  # fmt: skip
    """Releases a lock by its string, whichever connection to the daemon has acquired it."""
    words = [checked_name(name), checked_lock(string)]
    try:
        await client._call("RELEASE", words, {} if rest else {"rest": "no"}, over=over)
    except Syntax:
        if rest:
            raise
        # Daemon 0.1.0 knows no rest=, and has no rests.
        await client._call("RELEASE", words, over=over)


async def extend_string(client: AnyClient, name: str, string: str, ttl: Optional[float] = None) -> float:
    """Gives a lock a new lease by its string. Returns: seconds that are left."""
    options = {} if ttl is None else {"ttl": str(milliseconds("ttl", ttl, TTL_MIN_MS))}
    call = await client._call("EXTEND", [checked_name(name), checked_lock(string)], options)
    return call.reply.seconds("ttl") or 0.0


async def exists(client: AnyClient, name: str) -> bool:
    """Does anybody on any host hold the mutex?"""
    return (await client._call("EXISTS", [checked_name(name)])).reply.words[:1] == ["true"]


async def wait(client: AnyClient, name: str, timeout: Optional[float] = None) -> bool:
    """Waits until the mutex is free, without acquiring it: somebody else may have the lock on return.

    timeout: for how many seconds; default: as long as it takes. Returns: whether it is free.
    """
    timeout = checked_wait("timeout", timeout)
    stuck = None if timeout == 0 else await client._own_lock(name, caller())
    if stuck and await exists(client, name):
        raise Deadlock(f"{name}: this process holds it itself, since {stuck._since.line}")
    try:
        await client._call("WAIT", [checked_name(name)], wait=timeout)
        return True
    except AlreadyLocked:
        return False


async def info(client: AnyClient, name: str) -> Info:
    """The state of a mutex and its holder."""
    reply = (await client._call("INFO", [checked_name(name)])).reply
    return info_of(name, reply, [info_of(name, slot) for slot in reply.items])


async def list_mutexes(client: AnyClient, pattern: Optional[str] = None) -> list[Info]:
    """The mutexes that are configured or in use and that this user may use."""
    words = [] if pattern is None else [checked_name(pattern, "pattern")]
    return infos_of_list((await client._call("LIST", words)).reply)


async def queue(client: AnyClient, name: str) -> list[Info]:
    """The waiters of a mutex on this host, in the order in which they will be served."""
    waiters: list[Info] = []
    while True:
        reply = (await client._call("QUEUE", [checked_name(name)], {"place": str(len(waiters) + 1)})).reply
        waiters += [info_of(name, item) for item in reply.items]
        if not reply.items or len(waiters) >= (reply.number("waiters") or 0):
            return waiters


async def set_slots(client: AnyClient, name: str, slots: int) -> None:
    """Lets this number of callers hold a mutex of the user's own daemon at once. The number persists."""
    await client._call("SLOTS", [checked_name(name)], {"slots": str(int(slots))})


async def stats(client: AnyClient) -> dict[str, float]:
    """Numbers about the daemon since it started."""
    items = (await client._call("STATS")).reply.items
    return {item.words[0]: float(item.words[1]) for item in items if len(item.words) > 1}


async def break_(client: AnyClient, name: str, slot: Optional[int] = None) -> None:
    """Takes the lock away from its holder; for root, the daemon's own user and its admin_group."""
    options = {} if slot is None else {"slot": str(slot)}
    await client._call("BREAK", [checked_name(name)], options, again=False)


async def ping(client: AnyClient) -> None:
    """Raises an error if the daemon does not answer."""
    await client._call("PING")
