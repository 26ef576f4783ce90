# SPDX-License-Identifier: MIT
"""A program changes REDMUTEX_URL or REDMUTEX_SOCKET, as a test suite with a Redis for each test does."""

from __future__ import annotations

import json
from typing import Any

from url_case import PORT, PYTHON, URL, Holder, UrlCase, for_clients, key_of, world

from timeouts import patient_url

# These use the module's functions. Each line is a verb and its arguments in JSON, and gets `ok` or `error CODE`.
PYTHON_PROGRAM = """
import asyncio, inspect, json, os, sys, redmutex.aio
module = redmutex.aio if sys.argv[1] == "aio" else redmutex
locks = {}

def select(variables):
    os.environ.pop("REDMUTEX_URL", None)
    os.environ.update(variables)

async def result_of(value):
    return await value if inspect.isawaitable(value) else value

async def lock(name, wait=0):
    locks[name] = await result_of(module.acquire(name, wait=wait))

async def queue(name):
    work = lock(name, None) if module is redmutex.aio else asyncio.to_thread(asyncio.run, lock(name, None))
    locks["waiter"] = asyncio.ensure_future(work)

verbs = {
    "select": select, "lock": lock, "queue": queue, "join": lambda: locks["waiter"], "exists": module.exists,
    "extend": lambda name: locks[name].extend(), "release": lambda name: locks[name].release(),
    "release token": lambda name: module.release(name, locks[name].token), "close": module.client().close,
}

async def main():
    while line := await asyncio.to_thread(sys.stdin.readline):
        verb, *words = json.loads(line)
        try:
            await result_of(verbs[verb](*words))
            print("ok", flush=True)
        except redmutex.Error as error:
            print("error", error.code, flush=True)

asyncio.run(main())
"""
NODE_PROGRAM = """
const redmutex = require("redmutex");
const locks = {};
const lock = async (name, wait = 0) => (locks[name] = await redmutex.acquire(name, { wait }));
const verbs = {
    select: (variables) => delete process.env.REDMUTEX_URL && Object.assign(process.env, variables),
    lock, queue: (name) => void (locks.waiter = lock(name, Infinity)), join: () => locks.waiter,
    exists: redmutex.exists, extend: (name) => locks[name].extend(), release: (name) => locks[name].release(),
    "release token": (name) => redmutex.release(name, locks[name].token), close: redmutex.close,
};
(async () => {
    for await (const line of require("readline").createInterface({ input: process.stdin })) {
        const [verb, ...words] = JSON.parse(line);
        const call = async () => verbs[verb](...words);
        console.log(await call().then(() => "ok", (error) => `error ${error.code}`));
    }
})();
"""
PROGRAMS = {
    "python": [PYTHON, "-c", PYTHON_PROGRAM, "sync"],
    "aio": [PYTHON, "-c", PYTHON_PROGRAM, "aio"],
    "node": ["node", "-e", NODE_PROGRAM],
}


class TwoServers(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.second = self.server(PORT + 1)
        self.second_url = patient_url(f"redis://127.0.0.1:{PORT + 1}")

    def start(self, argv: list[str]) -> Holder:
        self.holders.append(Holder(argv, self.client_environment(), start_new_session=True))
        return self.holders[-1]

    def places(self, name: str) -> list[str]:
        servers = {"first": self.redis, "second": self.second}
        return [place for place, server in servers.items() if server.ask("EXISTS", key_of(name))]


@for_clients(list(PROGRAMS))
class Module(TwoServers):
    def setUp(self) -> None:
        super().setUp()
        self.program = self.start(PROGRAMS[self.client])

    def ask(self, *words: Any, reply: str = "ok") -> None:
        self.program.send(json.dumps(words))
        self.program.expect(reply)

    def select_second(self) -> None:
        self.ask("select", {"REDMUTEX_URL": self.second_url})

    def n_sockets(self) -> int:
        return sum(target.startswith("socket:") for target in world.open_files(self.program.process.pid))

    def test_new_locks_follow_the_variable_and_held_ones_stay(self) -> None:
        for name in "abc":
            self.ask("lock", name)
        self.select_second()
        self.ask("lock", "d")
        self.ask("extend", "a")
        self.assertEqual([*map(self.places, "ad")], [["first"], ["second"]])
        self.command("run", "-n", "d", "true", url=self.second_url, status=1)
        self.ask("release", "a")
        self.ask("release token", "b")
        self.assertEqual([*map(self.places, "abc")], [[], [], ["first"]])
        self.ask("lock", "c")
        self.ask("close")
        world.until("the releases", lambda: not self.places("c") + self.places("d"))

    def test_waiter_stays_in_its_queue(self) -> None:
        other = self.holder(client="command")
        other.lock("a")
        self.ask("queue", "a")
        world.until("the waiter", lambda: "place" in self.command("queue", "--json", "a").stdout)
        self.select_second()
        self.ask("exists", "a")
        other.release()
        self.ask("join")
        self.assertEqual(self.places("a"), ["first"])

    def test_unused_connections_are_closed(self) -> None:
        self.ask("lock", "a")
        n_sockets = self.n_sockets()
        for number in range(5):
            self.ask("select", {"REDMUTEX_URL": patient_url(f"redis://127.0.0.1:{PORT + 1}/{number}")})
            self.ask("lock", "b")
            self.ask("release", "b")
        self.ask("release", "a")
        self.ask("exists", "b")
        world.until("one connection", lambda: self.n_sockets() <= n_sockets)

    def test_socket_is_followed_and_a_missing_one_fails(self) -> None:
        self.ask("lock", "a")
        self.ask("select", {"REDMUTEX_SOCKET": "/nonexistent"})
        self.ask("lock", "b", reply="error connect")
        service = world.Daemon(f"[mutex *]\nurl = {self.second.url}\nkey = {key_of('{name}')}\n")
        self.ask("select", {"REDMUTEX_SOCKET": service.path})
        self.ask("lock", "b")
        self.assertEqual(self.places("b"), ["second"])

    def test_held_lock_survives_a_restart_of_its_own_daemon(self) -> None:
        service = world.Daemon(f"[mutex *]\nurl = {self.redis.url}\nkey = {key_of('{name}')}\n")
        self.ask("select", {"REDMUTEX_SOCKET": service.path})
        self.ask("lock", "a")
        self.select_second()
        service.kill()
        service.start()
        self.ask("extend", "a")
        self.ask("release", "a")
        self.assertEqual(self.places("a"), [])


class Others(TwoServers):
    def test_simple_lock_follows_the_variable(self) -> None:
        program = self.start([f"{world.BUILD}/tests/table/simple_holder"])
        program.lock("a")
        self.assertRegex(program.ask(f"setenv REDMUTEX_URL {self.second_url}"), "^ok")
        program.lock("b")
        self.assertEqual([*map(self.places, "ab")], [["first"], ["second"]])

    def test_closed_python_client_stays_closed(self) -> None:
        program = self.start(PROGRAMS["python"])
        for words in ["lock", "a"], ["close"], ["select", {"REDMUTEX_URL": URL + "/1"}]:
            self.assertEqual(program.ask(json.dumps(words)), "ok")
        self.assertEqual(program.ask(json.dumps(["lock", "a"])), "error closed")
