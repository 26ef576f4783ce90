# SPDX-License-Identifier: MIT
"""What hosted services do: they fail over, leave fields out of INFO, and refuse logins for a while."""

from __future__ import annotations

import subprocess
from typing import Any

from url_case import PORT, URL, WAIT_MS, UrlCase, key_of, world

from mocks import NameServer, Proxy, configure_resolver
from timeouts import default_timeouts

NODE = ("--cluster-enabled", "yes", "--cluster-announce-ip", "127.0.0.1", "--repl-diskless-sync-delay", "0")


def until_says(server: Any, text: bytes, *command: str) -> None:
    world.until(text.decode(), lambda: text in server.ask(*command))


class Failover(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.new_master = self.server(PORT, "--bind", "127.0.0.2")
        self.hosts = {"primary.test": ["127.0.0.1"]}
        configure_resolver(NameServer(self.hosts).line)

    def fail_over(self, *addresses: str) -> None:
        self.redis.ask("REPLICAOF", "127.0.0.2", PORT + 1)
        self.hosts["primary.test"] = list(addresses)

    def test_single_tries_of_idle_daemons_reach_the_new_master(self) -> None:
        tries = [
            ("", ["--hold", "10m"]),
            ("", ["--shared"]),
            ("slots=2", []),
            ("announce=no", []),
            ("pool_size=2", []),
            ("announce=no&fence=no", []),
        ]
        urls = [f"redis://primary.test:{PORT}/{db}?{keys}" for db, (keys, _) in enumerate(tries)]
        for url in urls:
            self.holder(url, client="c").lock("keeps the daemon")
            self.command("run", "a", "--", "true", url=url)
        world.until("the spare link", lambda: b"cmd=exec" in self.redis.ask("CLIENT", "LIST"))
        self.fail_over("127.0.0.2")
        for db, (url, (_, options)) in enumerate(zip(urls, tries)):
            exists = ["redis-cli", "-s", self.new_master.path, "-n", str(db), "EXISTS", key_of("a")]
            self.assertEqual(self.command("run", "-n", *options, "a", "--", *exists, url=url).stdout, "1\n")
        world.until("the end of all old links", lambda: b"redmutexd" not in self.redis.ask("CLIENT", "LIST"))

    def test_waiter_of_an_idle_daemon_queues_at_the_new_master(self) -> None:
        url = f"redis://primary.test:{PORT}?slots=2"
        waiter = self.holder(url, client="c")
        self.assertEqual(waiter.ask("ping"), "ok")
        holders = [self.holder(f"redis://127.0.0.2:{PORT}?slots=2", client="c") for _ in range(2)]
        for holder in holders:
            holder.lock("a")
        self.new_master.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        self.redis.ask("REPLICAOF", "127.0.0.2", PORT)
        until_says(self.redis, b"master_link_status:up", "INFO")
        self.hosts["primary.test"] = ["127.0.0.2"]
        waiter.send(f"lock a {WAIT_MS}")
        world.until("the waiter's host", lambda: self.new_master.ask("EXISTS", f"{{{key_of('a')}}}:host-queue"))
        holders[0].release()
        waiter.expect("ok")

    @default_timeouts
    def test_holder_with_one_connection_survives_a_hung_old_master(self) -> None:
        self.redis.ask("CONFIG", "SET", "repl-diskless-sync-delay", 0)
        holder = self.holder(f"redis://primary.test:{PORT}", client="c")
        holder.lock("a")
        self.new_master.ask("REPLICAOF", "127.0.0.1", PORT)
        until_says(self.new_master, b"master_link_status:up", "INFO")
        self.redis.ask("CLIENT", "PAUSE", 10 * WAIT_MS)
        self.new_master.ask("REPLICAOF", "NO", "ONE")
        self.hosts["primary.test"] = ["127.0.0.2"]
        self.holder(f"redis://primary.test:{PORT}", client="c").lock("b")
        holder.release()
        self.assertEqual([self.new_master.ask("EXISTS", key_of(name)) for name in "ab"], [0, 1])

    def test_check_alone_makes_idle_daemons_reach_the_new_master(self) -> None:
        url = f"redis://primary.test:{PORT}"
        self.assertEqual(self.holder(url, client="c").ask("ping"), "ok")
        service = world.Daemon(f"[mutex *]\nurl = {url}\n")

        def statuses() -> list[int]:
            checks = (["redmutex", *daemon, "check", "a"] for daemon in ([], ["-s", service.path]))
            return [
                subprocess.call(argv, env=self.client_environment(url), stdout=subprocess.DEVNULL) for argv in checks
            ]

        self.assertEqual(statuses(), [0, 0])
        self.fail_over("127.0.0.1")
        for _ in range(3):
            self.assertEqual(statuses(), [2, 2])
        self.fail_over("127.0.0.2")
        world.until("the end of the alarm", lambda: statuses() == [0, 0])

    def test_name_may_still_list_the_old_master_first(self) -> None:
        holder = self.holder(f"redis://primary.test:{PORT}", client="c")
        self.assertEqual(holder.ask("ping"), "ok")
        self.fail_over("127.0.0.1", "127.0.0.2")
        holder.lock("a", 0)
        self.assertEqual(self.new_master.ask("EXISTS", key_of("a")), 1)

    def test_without_a_new_master_the_try_fails_with_the_reason(self) -> None:
        holder = self.holder(f"redis://primary.test:{PORT}", client="c")
        self.assertEqual(holder.ask("ping"), "ok")
        self.fail_over("127.0.0.1")
        self.assertEqual(holder.ask("lock a 0"), "error 69")
        self.assertIn("replica", holder.errors())


class Cluster(UrlCase):
    def test_single_try_follows_the_failover_of_the_only_shard(self) -> None:
        old = self.server(PORT + 1, *NODE)
        new = self.server(PORT + 2, *NODE)
        old.ask("CLUSTER", "ADDSLOTS", *range(16384))
        new.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 1)
        for node in (old, new):
            until_says(node, b"cluster_state:ok", "CLUSTER", "INFO")
        new.ask("CLUSTER", "REPLICATE", old.ask("CLUSTER", "MYID").decode())
        until_says(new, b"master_link_status:up", "INFO")
        holder = self.holder(f"redis://127.0.0.1:{PORT + 1}", client="c")
        self.assertEqual(holder.ask("ping"), "ok")
        new.ask("CLUSTER", "FAILOVER", "TAKEOVER")
        until_says(old, b"master_link_status:up", "INFO")
        holder.lock("a", 0)
        self.assertEqual(new.ask("EXISTS", key_of("a")), 1)

    def test_first_call_needs_only_the_shard_of_its_lock(self) -> None:
        alive, dead = (self.server(PORT + n, *NODE, "--cluster-require-full-coverage", "no") for n in (1, 2))
        slot = alive.ask("CLUSTER", "KEYSLOT", key_of("a"))
        alive.ask("CLUSTER", "ADDSLOTS", slot)
        dead.ask("CLUSTER", "ADDSLOTS", *set(range(16384)) - {slot})
        alive.ask("CLUSTER", "MEET", "127.0.0.1", PORT + 2)
        until_says(alive, b"cluster_state:ok\r\ncluster_slots_assigned:16384", "CLUSTER", "INFO")
        dead.kill()
        for scheme in ("redis", "redis-cluster"):
            self.command("run", "-n", "a", "--", "true", url=f"{scheme}://127.0.0.1:{PORT + 1}")
            self.command("run", "-n", "b", "--", "true", url=f"{scheme}://127.0.0.1:{PORT + 1}", status=69)


class Eviction(UrlCase):
    def url_without(self, field: bytes) -> str:
        proxy = Proxy(self.redis, rewrite=lambda reply: reply.replace(field, b"x" * len(field)))
        return f"redis://127.0.0.1:{proxy.port}"

    def test_policy_counts_unless_there_is_known_to_be_no_limit(self) -> None:
        self.assertNotIn("evict", self.command("status", url=self.url_without(b"maxmemory:")).stdout)
        self.redis.ask("CONFIG", "SET", "maxmemory-policy", "volatile-lru")
        self.assertIn("can evict", self.command("ping", url=self.url_without(b"maxmemory:")).stderr)
        self.assertNotIn("evict", self.command("status").stdout)

    def test_only_status_says_that_the_policy_is_unknown(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", "-info")
        for url in (self.url_without(b"maxmemory"), URL):
            done = self.command("status", url=url)
            self.assertIn("eviction policy is unknown", done.stdout)
            self.assertEqual(done.stderr, "")


class Login(UrlCase):
    def test_waiter_outlasts_errors_that_are_to_be_retried(self) -> None:
        for error in (
            "ERR service is not available",
            "ERR IAM Authentication service is not available.",
            "ERR (ERR_IAM_EXHAUSTED) Memorystore IAM authentication backend quota exceeded.",
            "ERR (ERR_IAM_OTHER) Memorystore IAM authentication backend error.",
        ):
            proxy = Proxy(self.redis)
            holder = self.holder(URL.replace(str(PORT), str(proxy.port)), client="c")
            self.assertEqual(holder.ask("ping"), "ok")
            proxy.error = error
            self.redis.ask("CLIENT", "KILL", "USER", "app")
            holder.send(f"lock {proxy.port} {WAIT_MS}")
            world.until("three logins", lambda: proxy.n_refused >= 3)
            proxy.error = ""
            holder.expect("ok")
