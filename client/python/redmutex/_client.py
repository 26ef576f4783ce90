# SPDX-License-Identifier: MIT
"""The blocking client, for programs with or without threads."""

from __future__ import annotations

import functools
import sys
from typing import TYPE_CHECKING, Any, Callable, List, Literal, Optional, TypeVar, Union, cast, overload

from ._base import BaseClient, BaseGuard, BaseLock, BaseLocks, BaseLost, Held, T
from ._callers import Block, Caller, with_statement
from ._connection.threads import ThreadConnection, run_blocking
from ._errors import Invalid
from ._operations import held, verbs
from ._operations.acquire import How, wait_until_free
from ._options import LockOptions, Seconds, in_seconds, is_async, with_fields_of

# Annotations name `Info` through the package, which imports it on demand.
if TYPE_CHECKING:
    import redmutex
else:
    redmutex = sys.modules[__package__]

F = TypeVar("F", bound=Callable[..., Any])


class Lost(BaseLost):
    """A read-only `threading.Event` that is set when a lock is lost."""

    def wait(self, timeout: Optional[Seconds] = None) -> bool:
        """Wait until the lock is lost. Return False if `timeout` seconds pass first."""
        seconds = None if timeout is None else in_seconds(timeout, "timeout")
        return run_blocking(held.await_loss(self._states, seconds))


class Blocks(Held):
    """The methods that `Lock` and `Locks` share."""

    @property
    def lost(self) -> Lost:
        """An event that is set when the lock is lost. It has `is_set()`, `wait()` and `reason`."""
        return Lost(self._states)

    def check(self) -> float:
        """Return the remaining lease time in seconds, or raise `LockLost` if the lock was lost.

        This is cheap enough to call between the steps of a job. It blocks only if the lease appears to have expired.
        It does not ask Redis, so it misses a deleted key until the daemon notices that; `reacquire()` does ask.
        """
        return run_blocking(held.check(self._states))

    def extend(self, ttl: Optional[Seconds] = None) -> float:
        """Extend the lease to `ttl` seconds from now (default: the previous ttl), and return the remaining time."""
        return run_blocking(held.extend(self._states, ttl))

    def owned(self) -> bool:
        """Return whether the lock is still held, as far as the daemon has reported. This does not ask the store."""
        return run_blocking(held.is_owned(self._states))

    def reacquire(self) -> bool:
        """Like `extend()` without an argument, but return True, as redis-py does."""
        self.extend()
        return True

    def release(self, rest: bool = True) -> None:
        """Release the lock and wait for the daemon to confirm it.

        With `rest=False`, a lock with `hold=` skips its cooldown.

        Raises `LockLost` if the lock was lost earlier. Raises `Unavailable` if the store is unreachable; the daemon
        then releases the lock as soon as it can.
        """
        run_blocking(held.release(self._states, rest))

    def __enter__(self: T) -> T:
        held.enter_block(self._states, Caller(), Block(sys._getframe().f_back))
        return self

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
        run_blocking(held.leave_block(self._states, kind if error is None else error))


class Lock(Blocks, BaseLock):
    """An acquired lock. Call `release()`, or use it in a `with` statement, which releases it.

    Its attributes are `name`, `token`, `fence`, `slot`, `slots` and `shared`. In JSON, write the fence as a string,
    because it needs more than 53 bits. Don't log the token: anyone who knows it can release the lock. A lock stays held
    if its object is garbage-collected.

    Once the lock is lost, `check()`, `extend()` and `release()` raise `LockLost`. If neither an exception nor `on_lost`
    has reported a loss, the package logs it to the logger "redmutex" when the lock is released or dropped, or when the
    program exits.
    """


class Locks(Blocks, BaseLocks[Lock]):
    """A group of acquired locks, sorted by name. Supports indexing by position or by name."""


class Guard(BaseGuard[T]):
    """The reusable lock object that `lock()` returns. Each `with` block acquires and releases the lock.

    It also has `acquire()`, `release()` and `locked()`, like a `threading.Lock`, and works in a
    `threading.Condition`. It can be shared between threads, pickled for another process, and used as a decorator.

        lock = redmutex.lock("nightly")
        if lock.acquire(timeout=5):
            try:
                work()
            finally:
                lock.release()

    `held = lock.acquire()` and `with lock as held` give you a second object, the acquired `Lock`. Only `held` has the
    `fence`, and only `lock` has `locked()`. To release early inside the block, call `held.release()`.

    Locks are not reentrant. A thread or task that asks for a lock inside its own `with` block for that name gets
    `Deadlock`, with the file and line that took the lock. So does a test whose pytest fixture holds the lock in a
    `with` block, and a second `acquire()` at the interactive prompt. Otherwise, if the first lock came from
    `acquire()`, the second request waits, because another thread might still release that lock. Outside asyncio, it
    also waits if a generator holds the lock. After ten seconds, it logs a warning that says where the lock was taken.
    """

    _lock_class = Lock
    _locks_class = Locks

    def _check_options(self) -> None:
        options = self._options
        if options.cancel:
            raise Invalid("cancel=True requires redmutex.aio.lock()")
        if options.has_callbacks and (is_async(options.on_lost) or is_async(options.on_expiring)):
            raise Invalid("an async callback requires redmutex.aio.lock()")

    @overload
    def acquire(self) -> T:
        ...

    @overload
    def acquire(
        self,
        blocking: Optional[bool] = ...,
        timeout: Optional[Seconds] = ...,
        *,
        blocking_timeout: Optional[Seconds] = ...,
    ) -> Union[T, Literal[False]]:
        ...

    def acquire(
        self,
        blocking: Optional[bool] = None,
        timeout: Optional[Seconds] = None,
        *,
        blocking_timeout: Optional[Seconds] = None,
    ) -> Any:
        """Acquire the lock and return it. Call `release()` on this object or on the result.

        blocking: If False, do not wait.
        timeout: How many seconds to wait. -1 means no limit.
        blocking_timeout: redis-py's name for `timeout`.

        With any argument, this returns False if the lock is busy, like `threading.Lock.acquire()`. With none, it
        uses the `wait` passed to `lock()`, and raises `AlreadyLocked` on timeout.
        """
        return run_blocking(self._acquire_with(Caller(), blocking, timeout, blocking_timeout)) or False

    def release(self, rest: bool = True) -> None:
        """Release a lock that was acquired through this object. With `rest=False`, it skips the cooldown of `hold=`.

        The first rule that applies decides:

        1. If the caller holds a lock, that lock is released. Of several, the newest is released, but one from
           `acquire()` comes before one from `with`.
        2. If the caller's `acquire()` has just failed, `UnlockFail` is raised. So a `finally` clause cannot release
           another thread's lock by accident.
        3. If another thread or task holds a lock, that lock is released, as with a `threading.Semaphore`.
        4. Otherwise, `UnlockFail` is raised.

        If you call this inside `with lock:`, and any thread or task then calls `lock.acquire()`, the end of the block
        releases that new lock. A `threading.Condition` relies on that. `lock.__enter__()` cannot replace `acquire()`
        there, since it looks like the start of another block.
        """
        run_blocking(held.release(self._pop_to_release().states, rest))

    def check(self) -> float:
        """Call `Lock.check()` on the lock that `release()` would release. Raises `UnlockFail` if there is none."""
        return run_blocking(held.check(self._current().states))

    def extend(self, ttl: Optional[Seconds] = None) -> float:
        """Call `Lock.extend()` on the lock that `release()` would release. Raises `UnlockFail` if there is none."""
        return run_blocking(held.extend(self._current().states, ttl))

    def owned(self) -> bool:
        """Return whether this thread has acquired the lock through this object, and `Lock.owned()` is true."""
        return run_blocking(held.is_owned(self._states_for_owned()))

    def reacquire(self) -> bool:
        """Like `extend()` without an argument, but return True, as redis-py does."""
        self.extend()
        return True

    def locked(self) -> bool:
        """Return whether the lock (or any lock in the group) is held on any host."""
        return run_blocking(self._locked())

    def __enter__(self) -> T:
        me = Caller()
        grant = run_blocking(self._acquire(me, self._options.time_limit, How.BLOCK))
        grant.statement = with_statement(sys._getframe())
        held.enter_block(grant.states, me, Block(sys._getframe().f_back))
        return grant.locks

    def __exit__(self, kind: Optional[type[BaseException]], error: object, trace: object) -> None:
        grant = self._pop(sys._getframe())
        if grant is not None:
            run_blocking(held.leave_block(grant.states, kind if error is None else error))

    if not TYPE_CHECKING:  # type checkers report the mistake themselves

        def __aenter__(self, *_):
            raise TypeError("redmutex.lock() would block the event loop; use 'async with redmutex.aio.lock(...)'")

        __aexit__ = __aenter__

    def __call__(self, function: F) -> F:
        """Decorate a function so that each call holds the lock. A generator holds it until it finishes.

        The function must finish its work before it returns, because the lock is released then:

        - Put this decorator below all others, directly above `def`. Another decorator in between can hide that the
          function is a coroutine or a generator. With `once`, the call then raises `TypeError`. Without `once`, a
          hidden coroutine causes a warning.
        - Return a list instead of a generator such as `Path.glob()`, which also raises `TypeError` with `once`.
        - Wait for a Future or Task inside the function. With `once`, an unfinished one counts as a success, and causes
          a warning.
        """
        import inspect  # slow to import

        if inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{function.__name__}() is an async function; use @redmutex.aio.lock(...)")

        def generate(*args: Any, **options: Any) -> Any:
            with self:
                return (yield from function(*args, **options))

        def call(*args: Any, **options: Any) -> Any:
            with self:
                result = function(*args, **options)
                self._check_result(function, result)
                return result

        wrapper = generate if inspect.isgeneratorfunction(function) else call
        return cast(F, functools.update_wrapper(wrapper, function))


class Client(BaseClient[Guard[Lock], Guard[Locks]]):
    """A client of redmutexd. It connects on first use, and reconnects when the connection is lost.

    socket: The daemon's socket, or "user" for the user daemon.
    url: Instead of a socket, the URL of a Redis server, as in "rediss://:SECRET@cache.example.org:6380". The client
        starts a URL daemon for it. Without either argument, the client uses $REDMUTEX_URL if that is set, then
        $REDMUTEX_SOCKET, and then /run/redmutexd/redmutexd.sock.
    timeout: Seconds to wait for a reply, in addition to any `wait`. An unreachable store raises `Unavailable` sooner.
    connect_timeout: Seconds to wait while the daemon has too many pending connections.
    reconnect: Seconds to keep retrying a connection. With 0, a lost connection stays closed until
        `connect()`. By default, the initial connection is not retried, and later ones are retried for the call's
        `wait`, clamped to between 1 and 5 seconds, or for 15 seconds to record a success with `once`. Unanswered
        requests are resent, except `break_()` and `dequeue()`.

    Locks survive a stop or crash of a daemon that has a state file. Otherwise, or with `reconnect=0`, a dropped
    connection loses its locks (reason `disconnected`), unless they have a different `owner`. Release them all the same,
    or they can stay for another lease.

    Any number of threads can share a client. A forked child gets its own connection, and holds none of the parent's
    locks.
    """

    _guard_class = Guard
    _connection_class = ThreadConnection

    # ---- connections

    def connect(self) -> None:
        """Connect now, without retrying. Optional: the client otherwise connects on first use."""
        run_blocking(self._channel().connect())

    def close(self) -> None:
        """Close the connection and release its locks, except those acquired with a different `owner`."""
        run_blocking(self._channel().close())

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    # ---- calls

    @with_fields_of(LockOptions)
    def acquire(self, name: str, **options: Any) -> Lock:
        """Acquire a lock now and return it. The caller must release it. See `lock()` for the options."""
        return self.lock(name, **options).acquire()

    def acquire_all(self, *names: str, **options: Any) -> Locks:
        """Acquire several locks now and return them. The caller must release them. See `lock_all()`."""
        return self.lock_all(*names, **options).acquire()

    def release(self, name: str, string: str, *, rest: bool = True) -> None:
        """Release a lock, even if another client acquired it. Pass its `Lock.token` as `string`."""
        run_blocking(verbs.release(self._channel(), name, string, rest))

    def extend(self, name: str, string: str, ttl: Optional[Seconds] = None) -> float:
        """Extend a lock to `ttl` seconds from now, and return the remaining time. Pass its `Lock.token` as `string`."""
        return run_blocking(verbs.extend(self._channel(), name, string, ttl))

    def exists(self, name: str) -> bool:
        """Return whether the lock is held on any host."""
        return run_blocking(verbs.exists(self._channel(), name))

    def wait(self, name: str, timeout: Optional[Seconds] = None) -> bool:
        """Wait until the lock is free, without acquiring it. Return False if `timeout` seconds pass first.

        Another client may have acquired the lock by the time this returns.
        """
        return run_blocking(wait_until_free(self._channel(), name, timeout))

    def info(self, name: str) -> redmutex.Info:
        """Return the state of a lock and its holder."""
        return run_blocking(verbs.info(self._channel(), name))

    def list(self, pattern: Optional[str] = None, *, all_hosts: Optional[bool] = None) -> List[redmutex.Info]:
        """List the configured and active locks that this user can access. In `pattern`, * matches any text.

        The list also has the patterns of the configuration, such as "*". Their `family` is True.

        all_hosts: Include locks used only on other hosts. This scans all keys in each store. It is the default with a
            URL.
        """
        return run_blocking(verbs.list_locks(self._channel(), pattern, all_hosts))

    def stats(self) -> dict[str, float]:
        """Return the daemon's metrics, by name."""
        return run_blocking(verbs.stats(self._channel()))

    def break_(self, name: str, slot: Optional[int] = None) -> None:
        """Forcibly release a lock. Only root, the daemon's user and members of `admin_group` may do this."""
        run_blocking(verbs.break_(self._channel(), name, slot))

    def queue(self, name: str, *, all_hosts: Optional[bool] = None) -> List[redmutex.Info]:
        """List a lock's waiters on this host, in the order in which they will be served.

        all_hosts: Include waiters on other hosts, ordered by wait time. Their `place` is None. This requires
            `announce = yes`. It is the default with a URL.
        """
        return run_blocking(verbs.queue(self._channel(), name, all_hosts))

    def dequeue(self, name: str, place: int) -> redmutex.Info:
        """Remove and return the waiter at the given position in `queue()` (1-based). The waiter gets `Cancelled`.

        Only an administrator can remove another user's waiter.
        """
        return run_blocking(verbs.dequeue(self._channel(), name, place))

    def set_slots(self, name: str, slots: int) -> None:
        """Set how many callers can hold a lock at once. This requires the user daemon, which saves the setting."""
        run_blocking(verbs.set_slots(self._channel(), name, slots))

    def ping(self) -> None:
        """Check that the daemon responds, and raise an exception if it does not."""
        run_blocking(verbs.ping(self._channel()))


_shared = Client()
