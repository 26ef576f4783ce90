# SPDX-License-Identifier: MIT
"""Random clients come and go while the daemon is reloaded and upgraded, and its store stalls.

The daemon must survive, and a bystander must keep its lock. CHURN_SEEDS=1-100 runs more seeds.
"""

import os
import random
import resource
import signal
import socket
import time
import unittest
from typing import List

import world
from connection import Connection

NAMES = ("a", "b", "slots", "elsewhere", "mine")
REQUESTS = (
    "ACQUIRE {}",
    "ACQUIRE {} wait=forever",
    "ACQUIRE {} wait=20",
    "ACQUIRE {} wait=forever mode=shared",
    "ACQUIRE {} wait=forever keep=100",
    "ACQUIRE {} wait=forever priority=5",
    "ACQUIRE {} ttl=30",
    "WAIT {} wait=forever",
    "INFO {}",
    "INFO {}",
    "EXISTS {}",
    "QUEUE {}",
    "LIST",
    "STATS",
    "CANCEL 1",
    "QUIT",
)


@unittest.skipUnless(world.REDIS, "redis-server is not installed")
class Churn(unittest.TestCase):
    def setUp(self) -> None:
        self.redis = world.Redis()
        self.addCleanup(self.redis.end)
        self.redis.ask("SET", "elsewhere", "another host")
        self.daemon = world.Daemon(
            f"[defaults]\nurl = {self.redis.url}\nkey = {{name}}\n"
            "[mutex *]\n[mutex slots]\nslots = 2\n[mutex local-*]\nurl = local:\n",
            "log_level = debug",
        )
        self.addCleanup(self.daemon.end)
        self.bystander = self.connect()
        self.token = self.ask("ACQUIRE mine wait=forever").split()[1]

    def connect(self) -> Connection:
        client = Connection(self.daemon.path)
        self.addCleanup(client.close)
        return client

    def ask(self, request: str) -> str:
        try:
            reply = self.bystander.ok(request)
        except (OSError, AssertionError) as error:
            self.fail(f"{error}\n{self.daemon.log_text()[-2000:]}")
        return "\n".join([*self.bystander.items, reply])

    def n_upgrades(self) -> int:
        return int(self.ask("STATS").partition("redmutexd_upgrades_total ")[2].split()[0])

    def finish_upgrade(self, n_before: int) -> None:
        self.redis.signal(signal.SIGCONT)
        world.until("the upgrade", lambda: self.n_upgrades() > n_before)
        self.ask(f"EXTEND mine {self.token}")

    def test_waiter_with_an_open_info_disconnects_during_an_upgrade(self) -> None:
        for n in range(5):
            waiter = self.connect()
            waiter.say("@w ACQUIRE mine wait=forever")
            world.until("the waiter", lambda: "waiters=1" in self.ask("INFO mine"))
            self.redis.signal(signal.SIGSTOP)
            waiter.say("@i INFO elsewhere\n@p PING")
            waiter.hear()
            self.daemon.signal(signal.SIGUSR2)
            self.daemon.until_it_logs("upgrade: from ", n + 1)
            waiter.close()
            self.finish_upgrade(n)

    def test_thousands_of_disconnects_delay_no_request_and_keep_no_lock(self) -> None:
        n_clients = 4000
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if limit < n_clients + 100:
            self.skipTest(f"needs {n_clients} file descriptors")
        resource.setrlimit(resource.RLIMIT_NOFILE, (limit, limit))
        clients = []
        for n in range(n_clients):
            clients.append(self.connect())
            clients[-1].ok(f"ACQUIRE local-{n}")
        self.daemon.signal(signal.SIGSTOP)
        for client in clients:
            client.close()
        requests = [f"@{n} ACQUIRE local-{n}\n" for n in (0, n_clients // 2, n_clients - 1)]
        self.bystander.say("".join(["@s STATS\n", *requests, "PING"]))
        self.daemon.signal(signal.SIGCONT)
        replies = "\n".join(iter(self.bystander.hear, "OK"))
        self.assertNotIn(" ERR ", replies)
        self.assertGreater(int(replies.partition("redmutexd_clients ")[2].split()[0]), 10)

    def act(self, chance: random.Random, clients: List[Connection]) -> None:
        """One random action of a client, of the store or of the administrator."""
        draw = chance.random()
        if draw < 0.15 or not clients:
            clients.append(self.connect())
        elif draw < 0.27:
            clients.pop(chance.randrange(len(clients))).close()
        elif draw < 0.29:
            chance.choice(clients).socket.shutdown(socket.SHUT_WR)
        elif draw < 0.35:
            self.redis.signal(chance.choice((signal.SIGSTOP, signal.SIGCONT)))
        elif draw < 0.37:
            self.daemon.signal(signal.SIGHUP)
        else:
            request = chance.choice(REQUESTS).format(chance.choice(NAMES))
            chance.choice(clients).say(f"@{chance.randrange(20)} {request}")

    def test_random_clients_with_reloads_and_upgrades(self) -> None:
        first, _, last = os.environ.get("CHURN_SEEDS", "1-12").partition("-")
        for n, seed in enumerate(range(int(first), int(last or first) + 1)):
            print(f"seed {seed}", flush=True)
            chance = random.Random(seed)
            clients: List[Connection] = []
            for step in range(400):
                if step == 200:
                    self.daemon.signal(signal.SIGUSR2)
                if step >= 200:
                    time.sleep(chance.random() / 500)  # spreads the actions over the upgrade
                try:
                    self.act(chance, clients)
                except (BrokenPipeError, ConnectionResetError):
                    pass  # this client has sent QUIT, or has shut down its socket
            self.finish_upgrade(n)
            for client in clients:
                client.close()
        self.bystander.close()
        self.assertEqual(self.daemon.stop(), 0, self.daemon.log_text()[-2000:])
