# SPDX-License-Identifier: MIT
"""PROTOCOL.md: forgotten locks, of a plain client and of one that has sent HELLO outlast=yes."""

import os
import subprocess

from peer import Peer, members


def elsewhere(option, name):
    return subprocess.call(["redmutex", "--url", "redis://127.0.0.1", "run", option, name, "true"])


os.system("machine stop; sh start-redis 6379; machine start")
peers = {"plain": Peer(), "promised": Peer()}
print(peers["promised"].ask("HELLO outlast=yes")[0])
tokens = {
    "plain": peers["plain"].ask("ACQUIRE plain wait=30000")[1],
    "promised": peers["promised"].ask("@1 ACQUIRE promised wait=30000 renew=yes")[1],
}
os.system("machine upgrade; sh restart-redis plain promised")
for name, peer in peers.items():
    print(name, members(peer.ask(f"INFO {name}"))["lost"], elsewhere("-n", name))
    print(peer.ask(f"EXTEND {name} {tokens[name]}")[:2], peer.ask(f"RELEASE {name} {tokens[name]}")[:2])
    print(elsewhere("-w30", name))
