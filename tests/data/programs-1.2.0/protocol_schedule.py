# SPDX-License-Identifier: MIT
"""PROTOCOL.md: SCHEDULE and FORGET, refusals in LOG, and the phase of DRAIN."""

import os
import time

from peer import Peer, members

os.system("sh start-redis 6379")
peer = Peer()
now_ms = int(time.time()) * 1000
print(peer.ask("FORGET nightly")[:2], peer.ask("SCHEDULE nightly 3,2,1")[:2])
print(peer.ask(f"SCHEDULE nightly {now_ms},{now_ms + 3600000},{now_ms + 7200000}"), peer.ask("FORGET nightly"))

token = peer.ask("ACQUIRE report wait=30000")[1]
os.system("redmutex run -n report true; redmutex run -n report true; machine upgrade")
print(peer.ask("LOG report")[:2], peer.ask("LOG report refusals=yes")[:2])
for item in peer.items:
    print(item["result"], item["tries"], "cause" in item, int(item["first"]) <= int(item["start"]))

print(peer.ask("DRAIN start")[0], members(peer.ask("DRAIN status"))["phase"], [item["locked"] for item in peer.items])
print(peer.ask(f"RELEASE report {token}"))
while members(peer.ask("DRAIN status"))["phase"] != "done":
    time.sleep(0.05)
print(*peer.ask("ACQUIRE report wait=0")[:5])
