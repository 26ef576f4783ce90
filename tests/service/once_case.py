# SPDX-License-Identifier: MIT
"""The base of the tests of work that must succeed once. Each host is a service."""

from __future__ import annotations

import contextlib
import signal
from typing import Any, Iterator, Sequence

from url_case import PORT, URL, Holder, UrlCase, environment, key_of, world
from connection import Connection

ONCE = ("run", "--once", "1h")
# Runs until it reads its exit status. A signal makes it exit with 0.
WORK = ("sh", "-c", 'trap "exit 0" TERM HUP INT QUIT; echo started; read status; echo ending; exit "$status"')


def section(url: str = URL, settings: str = "") -> str:
    return f"[mutex *]\nurl = {url}\nkey = {key_of('{name}')}\n{settings}\n"


def host(url: str = URL, settings: str = "", before: Sequence[str] = ()) -> Any:
    return world.Daemon(section(url, settings), before=before)


def crash(daemon: Any) -> None:
    daemon.kill()
    daemon.start()


def upgrade(daemon: Any) -> None:
    n_earlier = daemon.log_text().count("took over")
    daemon.signal(signal.SIGUSR2)
    daemon.until_it_logs("took over", n_earlier + 1)


class OnceCase(UrlCase):
    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        self.redis.ask("ACL", "SETUSER", "app", "off")
        self.redis.ask("CLIENT", "KILL", "USER", "app")
        yield
        self.redis.ask("ACL", "SETUSER", "app", "on")

    def cluster(self) -> str:
        node = self.server(PORT + 1, "--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1")
        self.cluster_node = node
        node.ask("CLUSTER", "ADDSLOTS", *range(16384))
        world.until("the cluster", lambda: b"cluster_state:ok" in node.ask("CLUSTER", "INFO"))
        return f"redis-cluster://127.0.0.1:{PORT + 1}"

    def at(self, daemon: Any, *words: str, status: int = 0) -> Any:
        return self.command("-s", daemon.path, *words, url=None, status=status)

    def job(self, daemon: Any, *options: str) -> Holder:
        argv = ["env", "--default-signal", "redmutex", "-s", daemon.path, *ONCE, *options, "a", "--", *WORK]
        self.holders.append(Holder(argv, environment(None), start_new_session=True))
        return self.holders[-1]

    def running(self, daemon: Any, *options: str) -> Holder:
        job = self.job(daemon, *options)
        job.expect("started")
        return job

    def waiting(self, daemon: Any, *options: str) -> Holder:
        job = self.job(daemon, *options)
        with Connection(daemon.path) as connection:
            world.until("the waiter", lambda: " waiters=1" in connection.ok("INFO a"))
        return job

    def await_waiting_hosts(self, count: int) -> None:
        def hosts() -> set[bytes]:
            entries = self.redis.ask("ZRANGE", f"{{{key_of('a')}}}:host-queue", 0, -1) or []
            return set(entries) - {b"*"}  # that is a gap for programs that poll

        world.until("the queue", lambda: len(hosts()) >= count)

    def assert_exits(self, job: Holder, status: int) -> None:
        self.assertEqual(job.process.wait(world.WAIT_S), status, job.errors())

    def finish(self, job: Holder, status: int = 0) -> None:
        job.send(str(status))
        self.assert_exits(job, status)

    def assert_skips(self, job: Holder) -> None:
        self.assertEqual(job.reply(), "")
        self.assert_exits(job, 0)
        self.assertEqual(job.errors(), "")

    def assert_only_the_first_runs(self, hosts: list[Any]) -> None:
        first = self.running(hosts[0])
        waiters = [self.waiting(daemon) for daemon in hosts]
        self.assertEqual({waiter.process.poll() for waiter in waiters}, {None})
        self.finish(first)
        for waiter in waiters:
            self.assert_skips(waiter)
        self.assert_skips(self.job(hosts[-1], "-n"))
