# SPDX-License-Identifier: MIT
"""The table for users of redis-py, beside redis-py. tests/python/check_redis_py.py runs the section's examples."""

from __future__ import annotations

from original_case import OriginalCase, Prompt, Row, rows
from url_case import OTHER_HOST, URL, key_of, world


class RedisPy(OriginalCase):
    """In each interpreter, make() returns an object for the lock `a`."""

    heading = "redis-py"

    def setUp(self) -> None:
        super().setUp()
        self.old = self.python("redis")
        self.old("from redis.exceptions import *")
        self.old(f"make = lambda **options: redis.from_url({URL!r}).lock({key_of('a')!r}, **options)")
        self.new = self.python("redmutex")
        self.new("from redmutex import AlreadyLocked, LockLost")
        self.new("make = lambda **options: redmutex.lock('a', **options)")

    def take(self, side: Prompt, options: str = "") -> None:
        side(f"lock = make({options}); assert lock.acquire()")

    def assert_left(self, seconds: int) -> None:
        self.assertTrue(seconds - 15 < self.left_ms("a") / 1000 <= seconds + 1, self.left_ms("a"))

    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test()

    @rows("`timeout=3600`")
    def test_only_redis_py_keeps_a_killed_holders_lock(self, row: Row) -> None:
        self.take(self.new)
        self.new.kill()
        self.take(self.old, row.old[0])
        self.old.kill()
        self.assert_left(3600)
        self.assert_page_says("A lock ends with its process")

    @rows("`timeout=30`")
    def test_holder_that_hangs_is_evicted(self, row: Row) -> None:
        for side, [option] in zip((self.old, self.new), row):
            self.take(side, option.replace("30", "1"))
            self.command("run", "a", "true", url=OTHER_HOST)

    @rows("`lock(blocking", "`acquire(blocking", "`except")
    def test_busy_lock_returns_false_or_raises(self, options: Row, calls: Row, handler: Row) -> None:
        self.await_work(self.shell("redmutex run a ./work", OTHER_HOST))
        # redis-py 4.3 has `blocking` only in the constructor.
        self.old(f"lock = lambda **options: redis.lock.Lock(make().redis, {key_of('a')!r}, **options)")
        for old, new in zip(options.old, options.new):
            self.assertEqual(self.old(f"{old}.acquire()".replace("5", "0.1")), "False")
            self.assertIn(self.new.error_of(f"make({new}).acquire()".replace("5", "0.1")), options.new)
        for side, [clause] in zip((self.old, self.new), handler):
            for call in calls.old:
                self.assertEqual(side(f"make().{call}".replace("5", "0.1")), calls.new[0])
            side.error_of("with make(blocking_timeout=0.1): pass")
            side(f"assert isinstance(error, {clause.removeprefix('except')})")

    @rows("`sleep=")
    def test_each_side_waits_for_the_other(self, row: Row) -> None:
        self.take(self.old, row.old[0])
        self.new.holder.send("lock = make(); lock.acquire()")
        self.await_waiter("a")
        self.old("lock.release()")
        self.new.holder.expect("ok")
        self.redis.ask("CONFIG", "RESETSTAT")
        self.old.holder.send("lock.acquire()")
        world.until("a try", lambda: b"cmdstat_set:" in self.redis.ask("INFO", "commandstats"))
        self.new("lock.release()")
        self.old.holder.expect("ok True")

    @rows("`timeout=30`", "`acquire()`", "`extend(30)`", "`extend(30, ")
    def test_methods_leave_the_same_lease(self, lease: Row, methods: Row, add: Row, replace: Row) -> None:
        acquire, release, locked, reacquire = (f"lock.{call}" for call in methods.old)
        for side, [option], [adding], [replacing] in zip((self.old, self.new), lease, add, replace):
            side(f"lock = make({option}); extend = lock.extend")
            reacquired_s = 30 if side is self.old else 60
            for call, left_s in (acquire, 30), (adding, 60), (reacquire, reacquired_s), (replacing, 30):
                with self.subTest(f"{option}: {call}"):
                    side(f"assert {call}")
                    self.assert_left(left_s)
            self.assertEqual([self.old("make().locked()"), self.new("make().locked()")], ["True", "True"])
            side(release)
            self.assertEqual(side(locked), "False")
        self.assert_page_says("after `extend(N)`, `reacquire()` renews for N seconds")

    @rows("`owned()`", "`LockNotOwnedError`", "`except")
    def test_lost_lock_raises_at_the_end(self, owned: Row, lost: Row, handler: Row) -> None:
        for side, [error, *_], [clause] in zip((self.old, self.new), lost, handler):
            for end in "lock.__exit__(None, None, None)", "lock.release()":
                side("lock = make(); lock.__enter__()")
                self.assertEqual(side(f"lock.{owned.old[0]}"), "True")
                self.command("break", "a")
                world.until("the loss", lambda: side(f"lock.{owned.old[0]}") == "False")
                self.assertEqual(side.error_of(end), error)
                side(f"assert isinstance(error, {clause.removeprefix('except')})")

    @rows("`ConnectionError`")
    def test_outage_raises(self, row: Row) -> None:
        self.new("with make(): pass")
        with self.outage():
            self.assertEqual(self.old.error_of("make().acquire()"), row.old[0])
            self.new.error_of("make(wait=0.1).acquire()")
            self.new(f"assert isinstance(error, redmutex.{row.new[0]})")
            self.new.holder.send("with make(): pass")
            self.assertFalse(self.new.holder.has_output(0.5))
        self.new.holder.expect("ok")

    @rows("`redis.asyncio`")
    def test_locks_of_asyncio_exclude_each_other(self, row: Row) -> None:
        calls = (f"from_url({URL!r}).lock({key_of('a')!r})", "lock('a')")
        for side, [module], call in zip((self.old, self.new), row, calls):
            side(f"import asyncio, {module}; run = asyncio.new_event_loop().run_until_complete; lock = {module}.{call}")
        for holder, other in (self.old, self.new), (self.new, self.old):
            holder("assert run(lock.acquire())")
            self.assertEqual(other("run(lock.acquire(blocking=False))"), "False")
            holder("run(lock.release())")
