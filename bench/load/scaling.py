# SPDX-License-Identifier: MIT
"""The Python jobs of bench/scaling. `scaling.py JOB SIZE` does one, and prints its CPU seconds."""

import asyncio
import contextlib
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

import redmutex
import redmutex.aio


def names(n: int) -> list[str]:
    return [f"m{i}" for i in range(n)]


def one_after_another(n: int) -> None:
    for name in names(n):
        with redmutex.lock(name):
            pass


def hold_check_and_list(n: int) -> None:
    locks = [redmutex.acquire(name) for name in names(n)]
    assert len(redmutex.list("m*")) == n
    for lock in locks:
        lock.check()
        lock.release()


def lock_all(n: int) -> None:
    with redmutex.lock_all(*names(n)):
        pass


def threads_for_one_name(n: int) -> None:
    def work() -> None:
        with redmutex.lock("m"):
            pass

    threads = [threading.Thread(target=work) for _ in range(n)]
    with redmutex.lock("m"):
        for thread in threads:
            thread.start()
    for thread in threads:
        thread.join()


async def hold(name: str, body: Callable[[], Awaitable[object]] = lambda: asyncio.sleep(0), **options: Any) -> None:
    async with redmutex.aio.lock(name, **options):
        await body()


async def hold_together(each: list[str], **options: Any) -> None:
    """Each task keeps its lock until all have theirs."""
    all_hold = asyncio.Event()
    n_holding = 0

    async def body() -> None:
        nonlocal n_holding
        n_holding += 1
        if n_holding == len(each):
            all_hold.set()
        await all_hold.wait()

    await asyncio.gather(*(hold(name, body, **options) for name in each))


async def gather(holds: Iterable[Awaitable[None]]) -> None:
    await asyncio.gather(*holds)


async def waits_that_end(n: int) -> None:
    async with redmutex.aio.lock("m"):
        results = await asyncio.gather(*(hold("m", wait=0.1) for _ in range(n)), return_exceptions=True)
    assert all(isinstance(result, redmutex.AlreadyLocked) for result in results)


async def cancelled_waits(n: int) -> None:
    async with redmutex.aio.lock_all(*names(n)):
        tasks = [asyncio.create_task(hold(name)) for name in names(n)]
        await asyncio.sleep(0)
        await redmutex.aio.ping()
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


async def losses(n: int) -> None:
    async def lose(name: str) -> None:
        with contextlib.suppress(redmutex.LockLost):
            async with redmutex.aio.lock(name, ttl=0.5, renew=False) as lock:
                await lock.lost.wait()

    await gather(map(lose, names(n)))


JOBS: dict[str, tuple[int, Callable[[int], object]]] = {
    "one lock after another": (10_000, one_after_another),
    "hold, check and list": (10_000, hold_check_and_list),
    "lock_all()": (10_000, lock_all),
    "threads for one name": (1_000, threads_for_one_name),
    "a task for each name": (10_000, lambda n: asyncio.run(gather(map(hold, names(n))))),
    "tasks that hold at once": (10_000, lambda n: asyncio.run(hold_together(names(n), cancel=True))),
    "tasks for one name": (10_000, lambda n: asyncio.run(gather(map(hold, ["m"] * n)))),
    "tasks that share a lock": (7_000, lambda n: asyncio.run(hold_together(["m"] * n, shared=True))),
    "waits that end": (10_000, lambda n: asyncio.run(waits_that_end(n))),
    "cancelled waits": (10_000, lambda n: asyncio.run(cancelled_waits(n))),
    "losses": (10_000, lambda n: asyncio.run(losses(n))),
}
# These inspect what another client has set up, and return how many entries they have seen.
INSPECTIONS: dict[str, Callable[[int], int]] = {
    "list()": lambda _: len(redmutex.list("m*")),
    "queue()": lambda _: 1 + len(redmutex.queue("m")),
    "info()": lambda n: sum(bool(redmutex.info(name).locked) for name in names(n)),
}


def main() -> None:
    if len(sys.argv) == 1:
        print(*(f"{size} {name}" for name, (size, _) in JOBS.items()), sep="\n")
        return
    start = time.process_time()
    name, size = sys.argv[1], int(sys.argv[2])
    if name in INSPECTIONS:
        assert INSPECTIONS[name](size) == size
    else:
        JOBS[name][1](size)
    print(time.process_time() - start)


if __name__ == "__main__":
    main()
