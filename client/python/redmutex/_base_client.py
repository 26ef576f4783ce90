# SPDX-License-Identifier: MIT
"""What the blocking client and the asyncio client share: acquiring, retrying and reconnecting."""

from __future__ import annotations

import contextlib
import functools
import os
import sys
import time
from typing import Any, Callable, ClassVar, Generic, Mapping, NamedTuple, Optional, Sequence, TypeVar, Union

from . import _backlog, _verbs
from ._callers import Caller
from ._connection import BaseConnection
from ._deadlock import is_stuck
from ._errors import AlreadyLocked, Closed, ConnectFailed, Deadlock, Error, Invalid, ShuttingDown, Syntax, TimedOut
from ._fields import with_fields_of
from ._guard import How
from ._locks import ClientLock, L, held_by_process, release_each, warn_if_still_held
from ._nesting import add_parents
from ._options import LockOptions, Seconds, checked_names, in_seconds, lock_options, to_ms
from ._session import Call, now_ns
from ._sockets import RETRY, Url, connected_socket, daemon_address, has_pidfds, open_pidfd, was_stopped

R = TypeVar("R")
One = TypeVar("One")
All = TypeVar("All")

CONNECT_TIMEOUT = 10.0
REPLY_TIMEOUT = 30.0
RECONNECT_MAX = 5.0  # how long a call waits for a restarting daemon
RECONNECT_MIN = 1.0  # the same for a call that does not wait for a lock
RETRY_MAX = 0.05  # the longest pause between two attempts to connect; a new daemon waits 250 ms for its waiters
OUTAGE = 15.0  # after this long without a daemon, the background attempts slow down
OUTAGE_RETRY = 1.0
WAIT_MIN = 0.001  # a wait of 0 would be a single try, which does not nest

# Options that a request can do without. Daemons before 0.5.0 reject them, and 0.5.0 rejects "id".
HINTS = frozenset({"id", "nest", "parent", "reclaim", "since", "stoppable"})


class Classes(NamedTuple):
    """The classes that one kind of client uses."""

    lock: Callable[..., Any]
    locks: Callable[..., Any]
    guard: Callable[..., Any]
    connection: Callable[[], BaseConnection]


class BaseClient(Generic[L, One, All]):
    """`One` and `All` are the types that `lock()` and `lock_all()` return."""

    _classes: ClassVar[Classes]
    _blocks_thread: ClassVar[bool]  #: whether a waiting call also stops the thread's other tasks

    def __init__(
        self,
        socket: Optional[str] = None,
        *,
        url: Optional[str] = None,
        timeout: Seconds = REPLY_TIMEOUT,
        connect_timeout: Seconds = CONNECT_TIMEOUT,
        reconnect: Optional[Seconds] = None,
    ) -> None:
        if socket and url is not None:
            raise Invalid("socket and url cannot be used together")
        self.socket = socket if url is None else Url(url)
        self.timeout = in_seconds(timeout, "timeout")
        self.connect_timeout = in_seconds(connect_timeout, "connect_timeout")
        self.reconnect = None if reconnect is None else in_seconds(reconnect, "reconnect")
        self._connections: dict[Any, BaseConnection] = {}
        self._was_connected = False  # if so, forked children and later event loops also wait for a restart

    def __reduce__(self) -> Union[str, tuple[Any, ...]]:
        """Pickle the client without its connections."""
        if self is getattr(sys.modules[type(self).__module__], "_shared", None):
            return "_shared"
        times = {"timeout": self.timeout, "connect_timeout": self.connect_timeout, "reconnect": self.reconnect}
        return functools.partial(type(self), self.socket, **times), ()

    # ---- acquiring

    @with_fields_of(LockOptions)
    def lock(self, name: str, **options: Any) -> One:
        """Return a lock object for use in a `with` statement. This does not acquire the lock yet.

        All times are in seconds, or a `datetime.timedelta`.

        wait: Raise `AlreadyLocked` after waiting this long. 0 tries once. The default is no limit.
        ttl: The lease duration. The lock expires after this time unless it is extended or renewed.
        renew: Whether the daemon renews the lease while the owner is alive. Defaults to True if `ttl` is not set,
            and to the configured value otherwise.
        shared: Take a shared lock instead of an exclusive one.
        take: How many slots to hold, or "all". They are granted together, and listed in the lock's `slots`.
        hold: Block others for at least this long after acquiring the lock, even if it is released earlier.
        newest: Replace an earlier waiter on this host that passed `newest=True`. That waiter gets `Superseded`.
        priority: 0 to 100. Among this user's waiters, the highest priority is served first.
        keep: If the lock is not acquired, keep the queue position for this long.
        ticket: Identifies a kept position, so that a later request with `keep` and the same ticket can reclaim it.
        nested: Reuse the lock if a parent `redmutex run` holds it. This is the default with a per-user daemon, unless
            `wait=0`. If True, a lock held by any parent process is reused as well.
        owner: What the lock's lifetime is tied to: "connection", a process ID, or "none" (held until it is released or
            expires). The default is this client.
        owner_pidfd: The owner as a pidfd, for a process in any pid namespace.
        note: A description of the holder, shown by `info()`.
        on_lost: Called with the lock when it is lost.
        on_expiring: Called with the lock and the remaining seconds shortly before the lease expires (5 seconds or a
            third of the lease, whichever is less), in time to call `extend()`.
        cancel: In `redmutex.aio`, cancel the `async with` block when the lock is lost.

        If the lock is lost, leaving the block raises `LockLost`, unless the block raised an exception of its own.
        """
        guard: One = self._classes.guard(self, [lock_options(name, options)], False)
        return guard

    def lock_all(self, *names: str, **options: Any) -> All:
        """Return a lock object that acquires all of the names or none. It takes the same options as `lock()`.

        The locks are acquired in sorted order, so two such calls cannot deadlock. `wait` limits the total time; when it
        runs out, the locks acquired so far are released.
        """
        guard: All = self._classes.guard(self, [lock_options(name, options) for name in checked_names(names)], True)
        return guard

    async def _acquire(self, requests: Sequence[LockOptions], wait: Optional[float], me: Caller, how: How) -> list[L]:
        deadline = None if wait is None else time.monotonic() + wait
        locks: list[L] = []
        try:
            for request in requests:
                left = None if deadline is None else wait and max(WAIT_MIN, deadline - time.monotonic())
                locks.append(await self._acquire_one(request, left, me, how))
            for lock in locks[:-1]:
                lock._raise_if_gone()
        except BaseException:
            await release_each(locks, rest=False)
            raise
        return locks

    async def _acquire_one(self, request: LockOptions, wait: Optional[float], me: Caller, how: How) -> L:
        own = None
        if how is not How.TIMED and wait != 0 and held_by_process(request.name, self.socket):
            own = await self._own_lock(request.name, me, request.take)
        options = {**request.encoded, "newest": str(now_ns() // 1000)} if request.newest else request.encoded
        if own and own._is_nested:
            options = {"nest": "yes", **options}  # a single try would not nest by default
        connection = self._connection
        if _backlog.may_be_needed(connection) and wait != 0 and not own and request.keeps_order:
            wait = await self._await_turn(connection, request.name, wait)
        try:
            # Try once even with a lock of the caller's own, because both may be shared.
            call = await self._call("ACQUIRE", [request.name], options, wait=0 if own else wait, request=request, me=me)
        except Deadlock:
            raise
        except AlreadyLocked as error:
            if own:
                raise Deadlock(own._held_here()) from None
            if how in (How.BLOCK, How.PLAIN):  # otherwise nobody sees the message
                error.args = (await self._describe_holder(request.name) or str(error),)
            raise
        finally:
            if connection.backlog:
                _backlog.pass_turn(connection, request.name)
        return call.lock  # type: ignore[return-value]

    async def _await_turn(self, connection: BaseConnection, name: str, wait: Optional[float]) -> Optional[float]:
        """Wait in the client while the connection has too many open requests. Return what is left of `wait`."""
        start = time.monotonic()
        if connection.session.ended is not None:  # the tasks that wait for the connection must not all pass at once
            await self._ensure_connected(connection, RECONNECT_MAX if wait is None else wait)
        await _backlog.await_turn(connection, name, wait)
        return wait and max(WAIT_MIN, start + wait - time.monotonic())

    async def _describe_holder(self, name: str) -> Optional[str]:
        if here := held_by_process(name, self.socket):
            return here[-1]._held_here()
        from ._info import describe_busy, info_of

        try:
            return describe_busy(info_of(name, (await self._call("INFO", [name], over=self._connection)).reply))
        except Error:
            return None

    async def _own_lock(self, name: str, me: Caller, take: Union[int, str] = 1) -> Optional[ClientLock]:
        """Return a lock of the caller's that cannot end while the caller waits for the same name."""
        own = [
            lock
            for lock in held_by_process(name, self.socket)
            if is_stuck(lock._caller, lock._block, me, self._blocks_thread) and lock.held
        ]
        if own and own[0].slots and not own[0]._is_nested and isinstance(take, int):
            slots = (await _verbs.info(self, name)).slots
            if slots is None or sum(len(lock.slots) for lock in own) + take <= slots:
                return None  # enough slots are free, or others may release them
        return own[-1] if own else None

    # ---- requests

    async def _call(
        self,
        verb: str,
        words: Sequence[str] = (),
        options: Mapping[str, str] = {},
        *,
        repeat: bool = True,
        over: Optional[BaseConnection] = None,
        wait: Optional[float] = 0,
        request: Optional[LockOptions] = None,
        me: Optional[Caller] = None,
    ) -> Call:
        """Send a request and return the answered call, or raise its error.

        repeat: If the daemon restarts before it replies, send the request again, even if it may have been carried out.
        over: Use only the current socket of this connection.
        wait: How long ACQUIRE or WAIT may wait.
        request, me: What ACQUIRE asks for, and for whom.
        """
        deadline = None if wait is None else time.monotonic() + wait
        waits = verb in ("ACQUIRE", "WAIT")
        repeated = without_hints = False
        since_ns = 0  # when the request was first sent
        request_id = ""
        while True:
            connection = over or self._connection
            session = connection.session
            if session.ended is not None and not over:
                await self._ensure_connected(connection, wait if waits and wait is not None else RECONNECT_MAX)
            if repeated and session.resuming:
                # The last daemon may have granted this request. That lock ends when the old proof is closed.
                await connection.wait(lambda: not session.resuming, self.timeout)
            n_ended = session.n_ended
            left = None if deadline is None else wait and max(WAIT_MIN, deadline - time.monotonic())
            if repeated and wait and left == WAIT_MIN:
                raise AlreadyLocked(f"timed out waiting for lock {words[0]!r} while the daemon was restarting")
            call, pidfd = Call(verb, words, options), None
            since_ns = since_ns or call.sent_ns
            try:
                if request is not None:
                    call.wants_proof = self.reconnect != 0
                    if repeated and wait != 0 and session.had_proof:
                        call.options = {**options, "since": str(since_ns // 1000)}
                    call.new_lock = functools.partial(self._classes.lock, self, connection, me, request)
                    pidfd = self._set_owner(call, request, connection)
                    # After a crash, the lock may be granted already. One with reclaim= is found without an id.
                    if not request_id and "owner" in call.options and "reclaim" not in call.options:
                        request_id = str(int.from_bytes(os.urandom(7), "big") + 1)
                    if request_id and not session.rejects_ids:
                        since = {"since": str(since_ns // 1000)} if repeated else {}
                        call.options = {**call.options, "id": request_id, **since}
                if waits:
                    self._set_wait(call, left)
                    if without_hints or session.rejects_hints:
                        call.options = {key: value for key, value in call.options.items() if key not in HINTS}
                descriptor = request.owner_pidfd if request and pidfd is None else pidfd
                await connection.ask(call, None if left is None else left + self.timeout, descriptor)
                if without_hints and not isinstance(call.error, (Syntax, Closed)):
                    session.rejects_hints = True
                if call.error is not None:
                    raise call.error
                return call
            except Syntax as error:
                if HINTS.isdisjoint(call.options) or not error._is_about_unknown_option():
                    raise
                if "id" in call.options:
                    session.rejects_ids = True
                else:
                    without_hints = True
            except (Closed, ShuttingDown):
                if (call.is_written and not repeat) or over or connection.closed or self.reconnect == 0:
                    raise
                # A stopping daemon closes the connection before the next one can start.
                if not await connection.wait(lambda: session.n_ended > n_ended or session.ended, self.timeout):
                    raise
                repeated, without_hints = True, False
                await self._pause(RETRY)
            finally:
                if pidfd is not None:
                    os.close(pidfd)

    def _set_wait(self, call: Call, left: Optional[float]) -> None:
        call.options = {**call.options, "wait": "forever" if left is None else str(to_ms(left))}
        add_parents(call)
        if left != 0 and (here := held_by_process(call.words[0], self.socket)):
            call.on_long_wait = functools.partial(warn_if_still_held, here)

    def _set_owner(self, call: Call, request: LockOptions, connection: BaseConnection) -> Optional[int]:
        """Set the owner= that suits this daemon. Return a new pidfd to send with the request, if it needs one."""
        pid = request.owner
        if pid is None and request.ends_with_client and connection.address == "user" and self.reconnect != 0:
            if connection.needs_pidfd and not has_pidfds():
                return None  # the connection owns the lock
            pid = connection.pid  # with the user's daemon, a lock survives os.exec*()
            call.options = {**call.options, "stoppable": "yes"}
            # The new program reclaims it. That must never hit a lock that only lacks a connection at the moment.
            others = held_by_process(request.name, self.socket)
            if all(lock._connection is connection and lock._resumable for lock in others):
                call.options = {**call.options, "reclaim": "yes"}
        if not isinstance(pid, int):
            return None
        call.options = {**call.options, "owner": "pidfd" if connection.needs_pidfd else f"pid:{pid}"}
        return open_pidfd(pid) if connection.needs_pidfd else None

    # ---- connections

    @property
    def _connection(self) -> BaseConnection:
        scope = self._scope()
        return self._connections.get(scope) or self._connections.setdefault(scope, self._classes.connection())

    async def _ensure_connected(self, connection: BaseConnection, wait: float) -> None:
        """Connect, with retries, for a call that would wait `wait` seconds for a lock."""
        if self.reconnect is not None:
            patience = self.reconnect
        else:
            patience = min(max(wait, RECONNECT_MIN), RECONNECT_MAX) if self._was_connected else 0
        deadline, pause = time.monotonic() + patience, RETRY
        while connection.session.ended is not None:
            if connection.closed or (self.reconnect == 0 and connection.session.n_ended > 0):
                raise Closed("the client was closed" if connection.closed else "")
            try:
                await self._connect(connection)
                return
            except (ConnectFailed, TimedOut):
                left = deadline - time.monotonic()
                if left <= 0:
                    raise
            await self._pause(min(pause, left))
            pause = min(2 * pause, RETRY_MAX)

    async def _reconnect(self, connection: BaseConnection) -> None:
        """Reconnect for the locks that have outlived a socket, even if the program makes no calls."""
        session, outage = connection.session, time.monotonic() + OUTAGE
        while True:
            await self._pause(RETRY)
            with connection.mutex:
                needed = session.ended is not None and (session.locks or session.unreleased)
                connection.reconnecting = bool(needed) and not connection.closed and self.reconnect != 0
                if not connection.reconnecting:
                    return
            if was_stopped(connection.address):
                await self._pause(OUTAGE_RETRY)
                continue
            try:
                await self._connect(connection)
                await connection.wait(lambda: not session.resuming, self.timeout)
            except Error:
                # If clients start the daemon, each attempt has run a program that could not start it.
                starts_daemon = connection.address == "user" or isinstance(connection.address, Url)
                is_outage = starts_daemon or time.monotonic() > outage
                await self._pause(OUTAGE_RETRY if is_outage else RETRY_MAX)

    async def _open(self, connection: BaseConnection) -> None:
        """Try once to connect, unless another thread or task already has. Called with `connection.connecting`."""
        if connection.session.ended is not None:
            address = daemon_address(self.socket)
            connection.open(await connected_socket(self, address), address)
            self._was_connected = True

    # ---- implemented by each client

    def _scope(self) -> object:
        """Identifies what needs a connection of its own: a process, or an event loop in a process."""
        raise NotImplementedError

    async def _connect(self, connection: BaseConnection) -> None:
        """Call _open() with `connection.connecting` held."""
        raise NotImplementedError

    async def _pause(self, seconds: float) -> None:
        raise NotImplementedError

    async def _in_thread(self, function: Callable[[], R]) -> R:
        """Call a blocking function without stopping an event loop."""
        return function()


AnyClient = BaseClient[Any, Any, Any]


async def connect(client: AnyClient) -> None:
    """Connect now, without retrying. Optional: the client otherwise connects on first use."""
    client._connection.closed = False
    await client._connect(client._connection)


async def close(client: AnyClient) -> None:
    """Close the connection and release its locks, except those acquired with a different `owner`."""
    connection = client._connection
    if connection.session.locks:
        connection.tick()
        if connection.session.ended is not None and connection.session.locks and client.reconnect != 0:
            with contextlib.suppress(Error):
                await client._connect(connection)  # the daemon was restarted, and the next one has the locks
    connection.closed = True
    await connection.close("the client was closed")
