# SPDX-License-Identifier: MIT
"""Closes connections, and says goodbye to a URL daemon then and when the program exits.

Such a daemon dies with its container, so it must finish our releases while this process is still running.
"""

from __future__ import annotations

import atexit
import os
from collections import deque
from typing import Any, Callable, Coroutine, Mapping

from .._address import Url, is_in_memory
from .._clock import MS_NS, monotonic
from .._errors import Closed, Unavailable
from .._log import logger
from .._options import to_ms
from .._protocol.lock_state import unreported
from .._protocol.session import Call
from .._wire import percent_decode
from .._threads import wait_for_starts
from .base import Connection, all_connections
from .threads import run_blocking

WAIT_MAX = 5.0  # for the store to confirm the releases of one process
WAIT_MIN = 0.1
REPLY_TIMEOUT = 1.0  # in addition
LEASE_NS = 5000 * MS_NS  # of the locks that a goodbye does not release
CLOSE_TIMEOUT = 1.0  # how long close() waits for the replies to cancelled requests

Wait = Callable[[Callable[[], object], float, Call], Coroutine[Any, Any, bool]]

_kept: deque[Connection] = deque(maxlen=8)
_outage_end = 0.0  # until then, goodbyes are short, because an earlier one has waited in vain


def is_expected(connection: Connection) -> bool:
    session = connection.session
    address = connection.address
    return session.ended is None and session.has_used_locks and isinstance(address, Url) and not is_in_memory(address)


def keep_until_exit(connection: Connection) -> None:
    """The daemon has to clean up after a request. Say goodbye even if the program drops the client."""
    if is_expected(connection) and not is_kept(connection):
        _kept.append(connection)


def is_kept(connection: Connection) -> bool:
    return connection.session.ended is None and connection in _kept.copy()


async def ask(connection: Connection, wait: Wait, verb: str, options: Mapping[str, str], timeout: float) -> Call:
    call = Call(verb, (), options)
    with connection.mutex:
        if connection.session.ended is not None:
            connection.session.fail(call, Closed())
        else:
            connection.session.send(call)
            connection.flush()
    await wait(lambda: call.done, timeout, call)
    return call


async def say_goodbye(connection: Connection, wait: Wait, reason: str, deadline: float, release: bool) -> None:
    global _outage_end
    names = [lock.name for lock in [*connection.session.locks.values()] if lock.is_bound]
    if release:
        connection.forget_locks(reason)
    else:
        with connection.mutex:
            connection.session.shorten_leases(LEASE_NS)
    left = WAIT_MIN if monotonic() < _outage_end else max(WAIT_MIN, deadline - monotonic())
    options = {"wait": str(to_ms(left)), "release": "yes" if release else "no"}
    call = await ask(connection, wait, "GOODBYE", options, left + REPLY_TIMEOUT)
    if isinstance(call.error, Unavailable) or not call.done:
        _outage_end = monotonic() + WAIT_MAX
        if call.done:
            logger().warning("%s", percent_decode(str(call.error)))
        elif names:
            logger().warning("%r may stay locked until its lease ends: redmutexd does not reply", names[0])


async def close(connection: Connection, reason: str) -> None:
    """End a connection, its waiters and its locks at the program's request."""
    session = connection.session
    waiters = connection.withdraw_waiters()
    for login in connection.logins.copy():
        login.abandon()
    try:
        # A lock that is granted to a cancelled request must be released, if it would outlive the connection.
        await connection.wait(lambda: all("owner" not in call.options for call in [*session.abandoned]), CLOSE_TIMEOUT)
        if is_expected(connection):
            await say_goodbye(connection, connection.wait, reason, monotonic() + WAIT_MAX, release=True)
    finally:
        with connection.mutex:
            connection.close_now(reason)
            for call in waiters:
                session.fail(call, Closed(reason))
    if connection.spare is not None:
        await close(connection.spare, reason)


# ---- the exit


def own_connections() -> list[Connection]:
    return [connection for connection in all_connections() if connection.process.pid == os.getpid()]


def log_losses() -> None:
    for connection in own_connections():
        if connection.session.locks:
            connection.read_events()
    for lock in unreported.copy():
        lock.log_loss()


def say_last_goodbyes() -> None:
    parting = [*filter(is_expected, own_connections())]
    deadline = monotonic() + WAIT_MAX
    # The waiters go first, or they would get the locks of the other connections.
    for connection in parting:
        if connection.withdraw_waiters():
            run_blocking(ask(connection, connection.wait_at_exit, "PING", {}, REPLY_TIMEOUT))
    # Python flushes files and runs finalizers after this, so locks must last until their connection closes.
    for connection in parting:
        run_blocking(say_goodbye(connection, connection.wait_at_exit, "the program is exiting", deadline, False))


class ExitHandler:
    """Says goodbye after all other exit handlers, because CPython drops them only when the last one has returned.

    An interpreter that never drops it says no goodbye, and the locks end as they do after a crash.
    """

    is_exiting = False  # multiprocessing also drops the handlers in a new worker, without calling them

    def __call__(self) -> None:
        self.is_exiting = True
        log_losses()  # a later handler may close the log

    def __del__(self) -> None:
        if self.is_exiting:
            for connection in own_connections():
                connection.run_postponed()
            say_last_goodbyes()
            log_losses()
            wait_for_starts()


atexit.register(ExitHandler())
