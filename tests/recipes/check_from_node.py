# SPDX-License-Identifier: MIT
"""The tables for users of node-redlock and proper-lockfile, beside those packages. originals.sh runs this file."""

from __future__ import annotations

import os
import time

from original_case import OriginalCase, Prompt, Row, rows
from url_case import OTHER_HOST, URL, key_of, own_machine, world

MODULES = f"{world.BUILD}/tests/originals/node_modules"
# Answers each expression with its value, or with its error's code or name. A constant becomes a global variable.
NODE_PROMPT = """
require("readline").createInterface({ input: process.stdin }).on("line", async (line) => {
    try {
        const value = await (0, eval)(`(async () => (${line.replace(/^const /, "")}))()`);
        console.log("ok", value instanceof Object ? typeof value : String(value));
    } catch (error) {
        globalThis.error = error;
        console.error(error);
        console.log("error", error.code ?? error.name);
    }
});
"""


class NodeCase(OriginalCase):
    client = "node"

    def node(self, setup: str, url: str = URL) -> Prompt:
        if not os.path.isdir(MODULES):
            self.skipTest("tests/recipes/originals.sh has not installed the packages")
        prompt = Prompt(self.start("node", "-e", NODE_PROMPT, url=url))
        prompt(setup)
        return prompt

    def new(self, url: str = URL) -> Prompt:
        return self.node("Object.assign(globalThis, require('redmutex'), { name: 'a' })", url)


class Redlock(NodeCase):
    heading = "Redlock"

    def old(self) -> Prompt:
        prompt = self.node(f"Redis = require('{MODULES}/ioredis'), library = require('{MODULES}/redlock')")
        prompt(f"redlock = new library.default([new Redis('{URL}', {{ maxRetriesPerRequest: 0 }})])")
        prompt(f"key = '{key_of('a')}', acquire = redlock.acquire.bind(redlock)")
        return prompt

    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test()

    @rows("`acquire(", "`lock = ", "`ExecutionError`", "`retryCount`")
    def test_each_side_gives_up_while_the_other_holds(self, take: Row, methods: Row, busy: Row, retry: Row) -> None:
        sides = (self.old(), self.new())
        self.assertEqual(sides[0](" * ".join(f"redlock.settings.{name}" for name in retry.old)), "2000")
        for holder, other in (0, 1), (1, 0):
            sides[holder](f"lock = await {take[holder][0]}")
            self.assertEqual(sides[other].error_of(take[other][0]), busy[other][0])
            extend, release = methods[holder]
            self.redis.ask("PEXPIRE", key_of("a"), 15_000)
            sides[holder](extend)
            self.assertIn(self.left_ms("a"), range(15_001, 30_001))
            sides[holder](release)
            self.assertFalse(self.is_held("a"))

    @rows("`acquire(", "`lock.value`")
    def test_another_process_releases_a_killed_holders_lock(self, take: Row, token: Row) -> None:
        attached = self.new()
        attached(take.new[0])
        attached.kill()
        for start, call, member, release in (
            (self.old, take.old[0], token.old[0], "new library.Lock(redlock, [key], token, [], 0).release()"),
            (self.new, take.new[0].replace("{", f"{{ {take.new[1]},"), *token.new),
        ):
            holder = start()
            value = holder(f"lock = await {call}, {member}")
            holder.kill()
            other = start()
            self.assertTrue(self.is_held("a"))
            other(f"token = '{value}', {release}")
            self.assertFalse(self.is_held("a"))

    @rows("`automaticExtension", "`signal.error`")
    def test_lock_is_renewed_until_it_is_lost(self, threshold: Row, reason: Row) -> None:
        work = "new Promise(() => granted(globalThis.signal = signal))"
        sides = (self.old(), self.new(f"{URL}?host_timeout_seconds=6"))
        calls = (
            f"redlock.using([key], 6000, {{ {threshold.old[0]}: 4000, retryCount: 0 }}, (signal) => {work})",
            f"lock(name, ({{ signal }}) => {work})",
        )
        for side, call, [member] in zip(sides, calls, reason):
            side(f"new Promise((granted) => {call}.catch(() => {{}}))")
            self.redis.ask("PERSIST", key_of("a"))
            world.until("a renewal", lambda: self.left_ms("a") > 0)
            self.redis.ask("DEL", key_of("a"))
            world.until("the loss", lambda: side(f"{member} instanceof Error") == "true")

    @rows("`driftFactor`")
    def test_both_allow_for_a_drift_of_one_percent(self, row: Row) -> None:
        self.assertEqual(self.old()(f"redlock.settings.{row.old[0]}"), "0.01")
        left_ms = float(self.new()("(await acquire(name, { ttl: 100_000 })).extend()"))
        self.assertTrue(90_000 < left_ms <= 99_000 - 2, left_ms)

    @rows("`acquire(", "`ExecutionError`")
    def test_outage_is_an_error(self, take: Row, failure: Row) -> None:
        old = self.old()
        new = self.new()
        new("exists(name)")
        with self.outage():
            self.assertEqual(old.error_of(take.old[0]), failure.old[0])
            new.error_of(take.new[0])
            self.assertEqual(new(failure.new[1]), "true")

    @rows("`acquire(", "`quit()`")
    def test_only_close_releases_the_locks(self, take: Row, end: Row) -> None:
        new = self.new()
        new("client = new Client()")
        for receiver, close in zip(("client.", ""), end.new):
            new(f"await {receiver}{take.new[0]}, {close}")
        old = self.old()
        old(f"await {take.old[0]}, redlock.{end.old[0]}")
        old.holder.exit()
        self.assertTrue(self.is_held("a"))
        self.assert_page_says("Closing releases")


class ProperLockfile(NodeCase):
    heading = "proper-lockfile"

    def old(self, _url: str = URL) -> Prompt:
        return self.node(f"lockfile = require('{MODULES}/proper-lockfile'), file = 'work'")

    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test()

    @rows("`const release", "`await release", "`lockfile.check", "`error.code", "`retries`")
    def test_busy_lock_is_refused_or_awaited(self, take: Row, free: Row, check: Row, busy: Row, retry: Row) -> None:
        waits = (f"lockfile.lock(file, {{ {retry.old[0]}: 6 }})", f"acquire(name, {{ {retry.new[0]}: 60_000 }})")
        for side, start in enumerate((self.old, self.new)):
            first = start(URL)
            second = start(OTHER_HOST)
            self.assertEqual(second(check[side][0]), "false")
            first(take[side][0])
            self.assertEqual(second(check[side][0]), "true")
            second.error_of(take[side][0])
            self.assertEqual(second(busy[side][0]), "true")
            second(f"void (waiting = {waits[side]})")
            first(free[side][0])
            second("waiting")
            self.assertEqual(first(check[side][0]), "true")

    @rows("`const release", "`stale`")
    def test_killed_holders_file_must_become_stale_first(self, take: Row, stale: Row) -> None:
        for holder, [call, *_] in zip((self.old(), self.new()), take):
            holder(call)
            holder.kill()
        world.until("the release", lambda: not self.is_held("a"))
        successor = self.old()
        attempt = f"lockfile.lock(file, {{ {stale.old[0]}: 600_000 }})"
        self.assertEqual(successor.error_of(attempt), "ELOCKED")
        os.utime(self.directory / "work.lock", (0, time.time() - 601))
        successor(attempt)

    @rows("`const release", "`onCompromised`")
    def test_holder_hears_of_a_loss(self, take: Row, loss: Row) -> None:
        old = self.old()
        old(f"isLost = false, lockfile.lock(file, {{ update: 1000, {loss.old[0]}: () => isLost = true }})")
        (self.directory / "work.lock").rmdir()
        new = self.new()
        new(take.new[0])
        own_machine.end_daemons()
        world.until("both losses", lambda: old("isLost") == new(f"{loss.new[0]}.aborted") == "true")

    @rows("`const release", "`realpath`")
    def test_link_has_the_lock_of_its_target(self, take: Row, path: Row) -> None:
        (self.directory / "link").symlink_to("work")
        for start, [call, *_] in zip((self.old, self.new), take):
            call = call.partition("=")[2].replace("name", path.new[0])
            start()(f"file = 'work', {call}")
            self.assertIn(start().error_of(f"file = 'link', {call}"), ("ELOCKED", "already_locked"))

    @rows("`lockSync()`")
    def test_run_locks_a_synchronous_program(self, row: Row) -> None:
        call = f"lockfile.{row.old[0].replace('()', '(file)')}"
        self.old()(call)
        self.assertEqual(self.old().error_of(call), "ELOCKED")
        self.await_work(self.shell(f"{row.new[0]} a ./work"))
        self.assertEqual(self.new().error_of("acquire(name, { wait: 0 })"), "already_locked")
