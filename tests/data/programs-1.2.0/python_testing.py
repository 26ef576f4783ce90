# SPDX-License-Identifier: MIT
"""app-testing.md: the test broker, and memory://."""

import os

import redmutex
import redmutex.testing


def run_report(work=lambda: "done"):
    try:
        with redmutex.lock("nightly", wait=0, hold=600):
            return work()
    except redmutex.AlreadyLocked:
        return "skipped"
    except redmutex.LockLost as error:
        return f"lost: {error.reason}"
    except redmutex.Unavailable:
        return "unavailable"


with redmutex.testing.broker() as locks:
    with locks.hold("nightly"):
        print(run_report())
    print(run_report(), run_report())
with redmutex.testing.broker() as locks:
    print(run_report(lambda: locks.lose("nightly")))
with redmutex.testing.broker(slots={"api": 10}) as locks:
    print(redmutex.Client(url="redis://127.0.0.1:1").info("api").slots)
    locks.set_available(False)
    print(run_report())
    locks.set_available(True)
    print(run_report(lambda: locks.lose("nightly", "broken")))
print("the daemon saw none of it:", not redmutex.exists("nightly"))

client = redmutex.Client(url="memory://?slots.api=2")
with client.lock("deploy") as first:
    print(client.exists("deploy"), [info.name for info in client.list() if info.locked])
    print("another process:", os.system("redmutex run -n deploy true"))
with client.lock("deploy") as second:
    print("fences grow:", second.fence > first.fence)
print(sorted(client.acquire("api").slot for _ in range(2)), client.lock("api").acquire(blocking=False))
reservation = client.acquire("rig", owner="none", ttl=60)
client.release("rig", reservation.token)
print(client.exists("rig"))
