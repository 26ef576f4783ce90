# SPDX-License-Identifier: MIT
"""python.md: its examples, options and errors."""

import os
import threading
import time

import redmutex


def attempt(label, call):
    try:
        call()
        print(label, "succeeds")
    except redmutex.Error as error:
        print(label, type(error).__name__, error.exit_status)


with redmutex.lock("nightly", wait=60, note="report") as lock:
    os.system("machine upgrade")
    print(lock.fence > 0, len(lock.token) > 0, lock.check() > 0, redmutex.exists("nightly"))
    info = redmutex.info("nightly")
    print(info.name, info.locked, info.holder, info.waiters, info.note, info.pid == os.getpid(), info.owner)
    print([one.name for one in redmutex.list("night*")])
    other = threading.Thread(target=attempt, args=("another thread", lambda: redmutex.acquire("nightly", wait=0)))
    other.start()
    other.join()
    attempt("the same thread", lambda: redmutex.lock("nightly").__enter__())
    if os.fork() == 0:
        try:
            lock.release()
        except redmutex.Forked:
            os._exit(0)
        os._exit(1)
    print("a forked child cannot release:", os.wait()[1] == 0)
redmutex.wait("nightly")

lock = redmutex.lock("nightly")
held = lock.acquire(timeout=5)
print(bool(held), lock.locked(), redmutex.lock("nightly").acquire(blocking=False))
held.extend(60)
print(held.check() > 0)
lock.release()
attempt("a second release", lock.release)


@redmutex.lock("report", wait=60)
def write_report():
    return redmutex.exists("report")


print("decorated:", write_report(), redmutex.exists("report"))
with redmutex.lock_all("stock", "order-17") as locks:
    print("all:", locks["stock"].fence > 0, redmutex.exists("order-17"))
with redmutex.lock("db", shared=True), redmutex.Client().lock("db", shared=True, wait=0):
    print("holders:", redmutex.info("db").holders)
print("slots:", [redmutex.acquire("pool", wait=0).slot for _ in range(2)])
redmutex.acquire("cron", hold=600).release()
attempt("during the hold", lambda: redmutex.acquire("cron", wait=0))
redmutex.release("rig", redmutex.acquire("rig", owner="none", ttl=30).token)
print("released by its string:", not redmutex.exists("rig"))

told = threading.Event()
try:
    with redmutex.lock("nightly", on_lost=lambda lock: told.set()) as lock:
        os.system("redmutex break nightly >/dev/null")
        print("lost:", lock.lost.wait(60), told.wait(60), lock.lost.reason)
        attempt("check", lock.check)
except redmutex.LockLost as error:
    print("the block ends with", error.reason, isinstance(error, RuntimeError))
lock = redmutex.acquire("brief", ttl=1)
time.sleep(1.1)
attempt("after the lease", lock.check)

attempt("no name", lambda: redmutex.acquire(""))
attempt("no daemon", lambda: redmutex.Client("/tmp/work/nowhere").acquire("a"))
print(issubclass(redmutex.Deadlock, redmutex.AlreadyLocked), issubclass(redmutex.LockLost, redmutex.UnlockFail))
with redmutex.Client("user") as client:
    client.set_slots("gpu", 4)
    with client.lock("gpu", take=2) as lock:
        print("user:", lock.slot, list(lock.slots), client.info("gpu").slots, client.queue("gpu"))
