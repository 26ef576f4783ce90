# SPDX-License-Identifier: MIT
"""How long the first login may take, and who learns of its failure."""

from __future__ import annotations

import os
import shutil
import subprocess

from url_case import HOLDERS, PASSWORD, PORT, PYTHON, TOOLS, URL, WAIT_MS, Holder, UrlCase, daemons, environment, world

from mocks import NameServer, Proxy, configure_resolver
import releases
from timeouts import default_timeouts
from versions import NO_NODE, has_node

CLIENTS = [client for client in HOLDERS if client != "node" or has_node()]
LOADING = "LOADING Redis is loading the dataset in memory"
CLOSED_URL = f"redis://127.0.0.1:{PORT + 1}"
# Each takes two failures for an outage, and shows neither.
FORGIVING_PYTHON = """
import asyncio, contextlib, redmutex.aio
for _ in range(2):
    with contextlib.suppress(redmutex.Unavailable):
        %s
"""
FORGIVING_NODE = """
const attempt = () => require("redmutex").acquire("a").catch((error) => require("assert")(error.isUnavailable));
attempt().then(attempt);
"""


class CaughtFailure(UrlCase):
    def assert_warns_once(self, *argv: str) -> None:
        for url, cause in ((URL.replace(PASSWORD, "mistyped"), "WRONGPASS"), (f"{URL}/99", "out of range")):
            output = subprocess.check_output(argv, env=environment(url), stderr=subprocess.STDOUT, text=True)
            self.assertEqual(output.count(cause), 1, output)
            self.assertNotIn("mistyped", output)
            self.assertNotIn(PASSWORD, output)

    def test_python_logs_the_cause(self) -> None:
        for call in ("redmutex.acquire('a')", "asyncio.run(redmutex.aio.acquire('a'))"):
            self.assert_warns_once(PYTHON, "-c", FORGIVING_PYTHON % call)

    def test_node_warns_of_the_cause(self) -> None:
        if not has_node():
            self.skipTest(NO_NODE)
        self.assert_warns_once("node", "-e", FORGIVING_NODE)


@default_timeouts
class FirstLogin(UrlCase):
    """A call without a wait serves as the clock: it fails after the usual time."""

    def waiter(self, url: str, wait_ms: int, client: str = "c", **variables: str) -> Holder:
        holder = self.holder(url, client=client, **variables)
        holder.send(f"lock lock-{len(self.holders)} {wait_ms}")
        return holder

    def test_each_clients_wait_also_covers_a_loading_server(self) -> None:
        proxy = Proxy(self.redis, LOADING)
        url = f"redis://127.0.0.1:{proxy.port}"
        patient = [self.waiter(url, WAIT_MS, client) for client in CLIENTS]
        for holder in [self.waiter(url, wait_ms, client) for client in CLIENTS for wait_ms in (0, 5500)]:
            holder.expect("error 69")
            self.assertIn("LOADING", holder.errors())
        proxy.error = ""
        for holder in patient:
            holder.expect("ok")
        self.assertEqual(len(daemons()), 1)

    def test_waiter_outlasts_a_name_server_that_never_answers(self) -> None:
        dead = NameServer({}, delay_s=None)
        alive = NameServer({"cache.test": ["127.0.0.1"]}, "127.0.0.54")
        configure_resolver(dead.line, alive.line, "options timeout:5")
        self.command("run", "-w", "60", "a", "--", "true", url=f"redis://cache.test:{PORT}")

    def test_call_without_a_wait_can_be_given_more_time(self) -> None:
        by_url = self.waiter(f"{CLOSED_URL}?connect_timeout_ms={WAIT_MS}", 0)
        ping = subprocess.Popen(["redmutex", "--url", CLOSED_URL, "ping", "-w", "60"], stdout=subprocess.DEVNULL)
        world.until("both daemons", lambda: len(daemons()) == 2)
        self.waiter(CLOSED_URL, 0).expect("error 69")
        self.server(PORT + 1)
        by_url.expect("ok")
        self.assertEqual(ping.wait(world.WAIT_S), 0)

    def test_daemon_ends_with_its_last_starter(self) -> None:
        proxy = Proxy(self.redis, LOADING)
        holder = self.waiter(f"redis://127.0.0.1:{proxy.port}", 10 * WAIT_MS)
        world.until("the login", lambda: proxy.n_refused)
        holder.process.kill()
        world.until("the end of the daemon", lambda: not daemons())

    def test_starter_and_daemon_may_be_of_different_releases(self) -> None:
        old = releases.prefix(releases.last())
        pairs = [(f"{old}/bin/redmutex", f"{TOOLS}/bin/redmutexd")]
        if not os.path.samefile(f"{world.BUILD}/client/redmutex", world.DAEMON):  # the static file is its own daemon
            pairs.append((f"{TOOLS}/bin/redmutex", f"{old}/sbin/redmutexd"))
        failing = []
        for number, programs in enumerate(pairs):
            directory = f"{self.redis.directory}/{number}"
            os.mkdir(directory)
            for program in programs:
                shutil.copy(program, directory)
            path = f"{directory}:{os.environ['PATH']}"
            self.waiter(self.redis.url, WAIT_MS, "command", PATH=path).expect("ok")
            self.assertIn(f"{directory}/redmutexd", [os.readlink(f"/proc/{pid}/exe") for pid in daemons()])
            failing.append(self.waiter(CLOSED_URL, WAIT_MS, "command", PATH=path))
        for holder in failing:
            holder.expect("error 69")
            self.assertIn("refused", holder.errors())
