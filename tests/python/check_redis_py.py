# SPDX-License-Identifier: MIT
"""Code that comes from redis-py or django-redis, as doc/coming-from.md describes it."""

import asyncio
import concurrent.futures
import os
import re
import subprocess
import sys
import unittest
from pathlib import Path

import own_machine
import versions
import world
from world import SRCDIR, WAIT_S

import redmutex
import redmutex.aio
import redmutex.testing
from timeouts import patient_url

PACKAGE = os.path.join(SRCDIR, "client", "python")
# Runs each half of an example inside the other, where it must not get the lock.
SIDE_BY_SIDE = """
import sys, redis, redmutex
setup, server, before, after = sys.argv[1:]
exec(setup)
def ship(_):
    try:
        exec(inner.replace("=5", "=0.05"), {**globals(), "ship": sys.exit})
    except (redis.exceptions.LockError, redmutex.AlreadyLocked) as error:
        print(type(error).__name__)
for outer, inner in ((before, after), (after, before)):
    exec(outer)
"""
DJANGO = """
from django.conf import settings
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": server}})
from django.core.cache import cache
"""
# Prints, for a request that fails and one that succeeds, whether the lock is held at the commit and afterwards.
DJANGO_REQUESTS = """
import contextlib
from django.conf import settings
from django.core.handlers.base import BaseHandler
from django.db import transaction
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:", "ATOMIC_REQUESTS": True}
settings.configure(DATABASES={"default": database})
exec(recipe)
def add_to_balance(_):
    transaction.on_commit(lambda: print("commit", redmutex.exists("account-42")))
    assert succeeds
for succeeds in False, True:
    with contextlib.suppress(AssertionError):
        BaseHandler().make_view_atomic(deposit)(None)
    print("after", redmutex.exists("account-42"))
"""
# Sends more requests at once than FastAPI has threads.
FASTAPI_REQUESTS = """
import asyncio, fastapi, httpx, redmutex.aio
exec(recipe)
app = fastapi.FastAPI()
app.get("/", dependencies=[fastapi.Depends(locked)])(lambda: redmutex.exists("stock"))
async def main():
    async with httpx.AsyncClient(transport=httpx.ASGITransport(app=app)) as client:
        responses = await asyncio.gather(*(client.get("http://localhost/") for _ in range(100)))
    print(sum(response.json() for response in responses))
asyncio.run(main())
"""


def run_recipe(function: str, program: str, url: str, python: str = sys.executable) -> list[str]:
    """Run a program in which `recipe` is the example that defines the function. Return the words that it prints."""
    with open(f"{SRCDIR}/doc/coming-from.md", encoding="utf-8") as page:
        (recipe,) = [code for code in re.findall(r"(?s)```python\n(.*?)```", page.read()) if f"def {function}(" in code]
    env = {"PYTHONPATH": PACKAGE, "PATH": f"{world.BUILD}/client", "REDMUTEX_URL": patient_url(url)}
    argv = [python, "-c", f"import redmutex\nrecipe = {recipe!r}\n{program}"]
    return subprocess.check_output(argv, env=env, text=True, timeout=WAIT_S).split()


def setUpModule() -> None:
    own_machine.require()  # a client may start a user daemon


def run_shell(command: str, url: str) -> str:
    env = {"PATH": f"{world.BUILD}/client:{os.environ['PATH']}", "REDMUTEX_URL": patient_url(url)}
    return subprocess.check_output(command, shell=True, env=env, text=True, timeout=WAIT_S)


@unittest.skipIf(world.REDIS is None, "redis-server is not installed")
class Examples(unittest.TestCase):
    def assert_halves_exclude_each_other(self, module: str, receiver: str, setup: str) -> None:
        with open(f"{SRCDIR}/doc/coming-from.md", encoding="utf-8") as page:
            pattern = rf"(?s)# Before\n(with {receiver}\.lock.*?)# After.*?(\?key=.*?)'\n(.*?)```"
            ((before, query, after),) = re.findall(pattern, page.read())
        with world.Redis() as redis:
            env = {
                "PYTHONPATH": PACKAGE,
                "PATH": f"{world.BUILD}/client",
                "REDMUTEX_URL": patient_url(redis.url + query),
            }
            argv = [world.python_with(module), "-c", SIDE_BY_SIDE, setup, redis.url, before, after]
            printed = subprocess.check_output(argv, env=env, text=True, timeout=WAIT_S)
        self.assertEqual(printed.split(), ["AlreadyLocked", "LockError"])

    def test_redis_py(self) -> None:
        self.assert_halves_exclude_each_other("redis", "r", "r = redis.from_url(server)")

    def test_django_redis(self) -> None:
        self.assert_halves_exclude_each_other("django_redis", "cache", DJANGO)

    def test_lock_outside_the_transaction_covers_both_commit_and_rollback(self) -> None:
        with world.Redis() as redis:
            printed = run_recipe("deposit", DJANGO_REQUESTS, redis.url, world.python_with("django"))
        self.assertEqual(printed, ["after", "False", "commit", "True", "after", "False"])

    def test_a_lock_without_an_owner_outlives_its_process(self) -> None:
        with world.Redis() as redis:
            (token,) = run_recipe("enqueue", "exec(recipe); send_task = print; enqueue()", redis.url)
            self.assertEqual(redis.ask("EXISTS", "red_mutex_lock:import"), 1)
            run_recipe("finish", f"exec(recipe); finish({token!r})", redis.url)
            self.assertEqual(redis.ask("EXISTS", "red_mutex_lock:import"), 0)

    def test_a_dependency_of_fastapi_serves_more_requests_than_it_has_threads(self) -> None:
        with world.Redis() as redis:
            printed = run_recipe("locked", FASTAPI_REQUESTS, redis.url, world.python_with("fastapi", "httpx"))
        self.assertEqual(printed, ["100"])

    def test_the_check_of_the_key_finds_a_hidden_prefix(self) -> None:
        (check,) = re.findall(r"(?m)^redmutex exists order-42 .*", Path(SRCDIR, "doc/coming-from.md").read_text())
        with world.Redis() as redis:
            redis.ask("SET", "app:lock:order-42", "0f3a", "PX", 600_000)
            self.assertIn("NOT shared", run_shell(check, redis.url + "?key=lock:{name}"))
            self.assertEqual(run_shell(check, redis.url + "?key=app:lock:{name}"), "")

    def test_a_lock_survives_a_change_of_the_password_file(self) -> None:
        with world.Redis() as redis:
            file = Path(redis.directory, "password")
            file.touch(0o600)
            file.write_text("old")
            redis.ask("ACL", "SETUSER", "app", "on", ">old", *versions.all_permissions())
            admin = f"redis-cli -s {redis.path}"
            job = f"echo new >{file} && {admin} ACL SETUSER app resetpass '>new' && {admin} CLIENT KILL USER app"
            url = f"unix://app@{redis.path}?password_file={file}"
            printed = run_shell(f'redmutex run outer -c "{job} && redmutex run -w 30 inner echo locked"', url)
        self.assertRegex(printed, r"^OK\n[1-9]\nlocked\n$")


class LockObject(unittest.TestCase):
    def test_lock_object_has_the_methods_of_the_acquired_lock(self) -> None:
        lock = redmutex.lock("a", ttl=600)
        with redmutex.testing.broker() as locks:
            self.assertEqual(lock.left, 0)
            self.assertRaises(redmutex.UnlockFail, lock.extend)
            lock.acquire()
            self.assertGreater(lock.extend(lock.left + 600), 1000)
            self.assertGreater(lock.check(), 1000)
            locks.lose("a")
            self.assertRaises(redmutex.LockLost, lock.check)

    def test_asyncio_lock_object_has_the_same_methods(self) -> None:
        async def main() -> None:
            lock = redmutex.aio.lock("a", ttl=600)
            self.assertTrue(await lock.acquire(blocking_timeout=WAIT_S))
            self.assertGreater(min(await lock.extend(1200), await lock.check(), lock.left), 1000)

        with redmutex.testing.broker():
            asyncio.run(main())

    def test_thread_that_was_refused_does_not_see_the_lock_of_another(self) -> None:
        lock = redmutex.lock("a")
        with redmutex.testing.broker(), lock, concurrent.futures.ThreadPoolExecutor() as pool:
            refused = pool.submit(lambda: lock.acquire(blocking=False) or lock.check())
            self.assertIsInstance(refused.exception(WAIT_S), redmutex.UnlockFail)

    def test_blocking_timeout_limits_the_wait(self) -> None:
        with redmutex.testing.broker() as locks, locks.hold("a"):
            self.assertIs(redmutex.lock("a").acquire(blocking_timeout=0.01), False)
            self.assertIs(redmutex.lock("a").acquire(blocking=False, blocking_timeout=3600), False)
            self.assertRaises(redmutex.AlreadyLocked, redmutex.lock("a", blocking_timeout=0.01).acquire)
            self.assertRaises(redmutex.Invalid, redmutex.lock, "a", wait=1, blocking_timeout=2)
