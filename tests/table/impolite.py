# SPDX-License-Identifier: MIT
"""The impolite holder for Python, in the styles sync and aio. See check_impolite.py."""

import asyncio
import contextlib
import os
import select
import struct
import sys
import threading
import time
from typing import Any, Callable, Iterator

STYLE, NAME, PACE, HABIT, GATE = sys.argv[1:]
SIDE_TTL_S = 15
EXTENDED_S = 600
PATIENCE_S = 600
CLOCK = os.open(os.environ["REDMUTEXD_TEST_CLOCK"], os.O_RDONLY)


def test_clock_ns(real_ns: Callable[[int], int] = time.clock_gettime_ns) -> int:
    stopped_ns = -1  # while the test is stopping the clock
    while stopped_ns < 0:
        stopped_ns, offset_ns = struct.unpack("qq", os.pread(CLOCK, 16, 0))
    return int(stopped_ns or real_ns(time.CLOCK_BOOTTIME) + offset_ns)


# LD_PRELOAD would also move the deadlines that the interpreter gives to the kernel, so its sleeps would not end.
vars(time).update(
    clock_gettime_ns=lambda _: test_clock_ns(),
    clock_gettime=lambda _: test_clock_ns() / 1e9,
    monotonic=lambda: test_clock_ns() / 1e9,
)

import redmutex  # noqa: E402
import redmutex.aio  # noqa: E402

client: Any = (redmutex.aio if STYLE == "aio" else redmutex).Client(timeout=PATIENCE_S, reconnect=PATIENCE_S)


def say(line: str) -> None:
    print(line, flush=True)


async def result_of(value: Any) -> Any:
    return await value if STYLE == "aio" else value


def run(coroutine: Any) -> Any:
    """In the style sync, a coroutine never suspends, and needs no event loop."""
    if STYLE == "aio":
        return coroutine
    with contextlib.suppress(StopIteration):
        coroutine.send(None)


@contextlib.contextmanager
def logged(kind: str) -> Iterator[None]:
    os.write(2, f"{kind} begins\n".encode())
    try:
        yield
    finally:
        os.write(2, f"{kind} ends\n".encode())


async def on_event(kind: str, lock: Any) -> None:
    with logged(kind):
        if HABIT == "block":
            select.select([int(GATE)], [], [])
        elif HABIT == "call" and kind == "expiring":
            await result_of(lock.extend(EXTENDED_S))
        elif HABIT == "call":
            with contextlib.suppress(redmutex.LockLost):
                await result_of(lock.release())
            await result_of(client.ping())
        elif HABIT == "close":
            await result_of(client.close())
        elif HABIT == "fail":
            raise RuntimeError("the program's own bug")


CALLBACKS = {
    "on_lost": lambda lock: run(on_event("lost", lock)),
    "on_expiring": lambda lock, _: run(on_event("expiring", lock)),
}
OPTIONS = {} if HABIT == "none" else CALLBACKS


async def wait_for_taken() -> None:
    with contextlib.suppress(redmutex.Error):
        await result_of(client.acquire("taken"))


async def next_line() -> str:
    if (STYLE, PACE) == ("aio", "idle"):
        return await asyncio.to_thread(input)
    return input()


async def work(lock: Any) -> None:
    say("working")
    while (verb := await next_line()) != "end":
        reply = "ok"
        if verb == "check":
            try:
                await result_of(lock.check())
                reply = "held"
            except (redmutex.LockLost, redmutex.Closed):
                reply = "lost"
        elif verb == "queue" and STYLE == "aio":
            asyncio.ensure_future(wait_for_taken())
            await client.ping()  # lets the task send its request
        elif verb == "queue":
            threading.Thread(target=run, args=[wait_for_taken()], daemon=True).start()
        elif verb == "side":
            side = await result_of(client.acquire(f"{NAME}-side", ttl=SIDE_TTL_S, **OPTIONS))
        elif verb == "ping":
            await result_of(client.ping())
        else:
            await result_of(side.extend(EXTENDED_S))
        say(reply)


async def hold_in_task() -> None:
    async with client.lock(NAME, **OPTIONS) as lock:
        await work(lock)


try:
    if STYLE == "aio":
        asyncio.run(hold_in_task())
    else:
        with client.lock(NAME, **OPTIONS) as held:
            run(work(held))
    say("ok")
except redmutex.LockLost:
    say("lost")
except redmutex.Error as error:
    say(f"error {type(error).__name__}")
