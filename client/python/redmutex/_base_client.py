# SPDX-License-Identifier: MIT
"""What the blocking client and the asyncio client share: acquiring, retrying and reconnecting."""

from __future__ import annotations

import functools
import inspect
import os
import sys
import time
from typing import (
    TYPE_CHECKING, Any, Callable, ClassVar, Generic, Mapping, NamedTuple, Optional, Sequence, TypeVar, Union, cast,
)  # fmt: skip

from ._callers import Caller, is_stuck
from ._connection import BaseConnection
from ._errors import AlreadyLocked, Closed, ConnectFailed, Deadlock, Error, ShuttingDown, TimedOut
from ._locks import ClientLock, L, _by_name, _release_each
from ._session import Call, now_ns
from ._sockets import RETRY, owner_descriptor
from ._verbs import info
from ._wire import Wish, checked_names, checked_wait, socket_name, wait_option

if TYPE_CHECKING:
    from typing_extensions import Concatenate, ParamSpec

    P = ParamSpec("P")

R = TypeVar("R")

CONNECT_TIMEOUT = 10.0
ANSWER_TIMEOUT = 10.0
RECONNECT = 5.0
RECONNECT_LEAST = 1.0  # for a call that does not wait for a lock: a restart takes less
RETRY_MAX = 0.2  # between two tries to connect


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
