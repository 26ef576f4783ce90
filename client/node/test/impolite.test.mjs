// SPDX-License-Identifier: MIT
// Programs that keep their event loop busy, leave errors uncaught, or reuse their arguments.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { text } from "node:stream/consumers";
import { setImmediate } from "node:timers/promises";
import {
    COMMAND, TOKEN, blockEventLoop, collectWarnings, connect, node, noteProgress, scriptedDaemon, start, startDaemon,
    test, until, waiters, withClock,
} from "./harness.mjs";

const EXPIRING = `EVENT EXPIRING a ${TOKEN} 5000\n`;

async function setUp() {
    const daemon = await startDaemon();
    return { daemon, client: connect(daemon.socket, { reconnect: 60_000 }), other: connect(daemon.socket) };
}

/** Takes a lock from a scripted daemon, which then warns that the lease is about to end. */
async function expiringLock(onExpiring) {
    const daemon = await scriptedDaemon();
    const warnings = collectWarnings();
    const acquired = daemon.client.acquire("a", { ttl: 600_000, onExpiring });
    (await daemon.expect(/^ACQUIRE/))(`OK ${TOKEN} ttl=600000`);
    const lock = await acquired;
    await daemon.send(EXPIRING);
    return { daemon, lock, warnings };
}

function blockUntilExit({ pid }) {
    execFileSync("sh", ["-c", `until grep -q '^State:.Z' /proc/${pid}/status; do sleep 0.01; done`]);
}

async function release(daemon, lock) {
    const released = lock.release();
    (await daemon.expect(/^RELEASE/))("OK");
    await released;
}

test("an extension that fails in onExpiring is a warning", async () => {
    const { daemon, lock, warnings } = await expiringLock((held) => held.extend());
    (await daemon.expect(/^EXTEND/))("ERR unavailable Redis is down");
    await until(() => warnings.length);
    assert.deepEqual(warnings, ["lock 'a': onExpiring has failed: Redis is down"]);
    await release(daemon, lock);
});

test("a loss that only onExpiring has seen is reported", async () => {
    const { daemon, warnings } = await expiringLock(async (held) => {
        await daemon.send(`EVENT LOST a ${TOKEN} broken\n`);
        await until(() => held.signal.aborted);
        await held.extend();
    });
    await until(() => warnings.length);
    assert.deepEqual(warnings, ["lock 'a': onExpiring has failed: lock 'a' was lost (broken)"]);
});

test("a release that overtakes the extension of onExpiring is silent", async () => {
    const { daemon, lock, warnings } = await expiringLock((held) => held.extend());
    const answerExtend = await daemon.expect(/^EXTEND/);
    const released = lock.release();
    const answerRelease = await daemon.expect(/^RELEASE/);
    answerExtend("ERR unlock_fail not held");
    answerRelease("OK");
    await released;
    await setImmediate();
    assert.deepEqual(warnings, []);
});

test("a bug in onExpiring stays an unhandled rejection", async () => {
    const daemon = await scriptedDaemon();
    const script = 'await redmutex.lock("a", { onExpiring: () => JSON.parse("{") }, () => new Promise(() => {}));';
    const program = start(node(script), { REDMUTEX_SOCKET: daemon.socket }, "pipe");
    const errors = text(program.stderr);
    (await daemon.expect(/^ACQUIRE/))(`OK ${TOKEN} ttl=600000`);
    await daemon.send(EXPIRING);
    assert.equal(await program.exited, 1);
    assert.match(await errors, /SyntaxError/);
});

test("synchronous steps keep a renewed lock while another request is open", () => withClock(async (sleepFor) => {
    const daemon = await scriptedDaemon();
    const acquired = daemon.client.acquire("a");
    (await daemon.expect(/^ACQUIRE/))(`OK ${TOKEN} ttl=600000`);
    const lock = await acquired;
    daemon.client.acquire("b").catch(() => undefined);
    await daemon.expect(/^ACQUIRE/);

    const answered = daemon.expect(/^INFO/).then((answer) => answer("OK ttl=600000"));
    await setImmediate();
    sleepFor(700_000);
    for (let step = 0; step < 5; step++) {
        blockEventLoop(1200); // longer than the time that the daemon gets to confirm the lease
        await setImmediate();
    }
    assert.equal(lock.signal.reason, undefined);
    await answered;
    await release(daemon, lock);
}));

test("extend() reaches the daemon before the program yields", async () => {
    const { daemon, client, other } = await setUp();
    const lock = await client.acquire("a", { ttl: 100_000 });
    const waiting = client.lock("a", () => undefined);
    await waiters(other, "a", 1);
    const extended = lock.extend(900_000);
    const leaseLeft = () => JSON.parse(execFileSync(COMMAND, ["-s", daemon.socket, "info", "--json", "a"])).ttl_ms;
    for (const end = performance.now() + 30_000; leaseLeft() <= 100_000;) {
        assert.ok(performance.now() < end, "the lease was not extended");
    }
    await extended;
    await lock.release();
    await waiting;
});

test("a callback runs once if extend() discards its grant after a crash", async () => {
    const { daemon, client, other } = await setUp();
    const holder = await other.acquire("a");
    const lock = await client.acquire("b");
    let nRuns = 0;
    const waiting = client.lock("a", () => nRuns++);
    await waiters(other, "a", 1);
    execFileSync(COMMAND, ["-s", daemon.socket, "release", "a", holder.token]);
    execFileSync(COMMAND, ["-s", daemon.socket, "ping"]);
    daemon.process.kill("SIGKILL");
    blockUntilExit(daemon.process);
    const extended = lock.extend(); // writes to the dead connection, in which the grant is still unread
    await daemon.start();
    await Promise.all([extended, waiting]);
    assert.equal(nRuns, 1);
    assert.equal(await client.exists("a"), false);
    await lock.release();
});

test("lockAll() releases its locks although the caller empties its array", async () => {
    const { client, other } = await setUp();
    const names = ["b", "a"];
    const locked = client.lockAll(names, ({ locks }) => locks.map(({ name }) => name));
    names.length = 0;
    assert.deepEqual(await locked, ["b", "a"]);
    assert.deepEqual([await other.exists("a"), await other.exists("b")], [false, false]);
});

test("acquire() ignores later changes to its options", async () => {
    const { client, other } = await setUp();
    const options = { detached: true, ttl: 600_000 };
    const acquired = client.acquire("a", options);
    options.detached = false;
    await acquired;
    await client.close();
    assert.equal(await other.exists("a"), true);
});

test("acquire() honours inherited options", async () => {
    const { client, other } = await setUp();
    await other.acquire("a");
    await assert.rejects(client.acquire("a", Object.create({ wait: 0 })), { code: "already_locked" });
});

test("lockAll() and `once` honour inherited options", async () => {
    const { client, other } = await setUp();
    await other.acquire("a");
    const noWait = Object.create({ wait: 0 });
    await assert.rejects(client.lockAll(["a", "b"], noWait, assert.fail), { code: "already_locked" });
    const once = Object.create({ once: 60_000 });
    await client.lock("c", once, () => undefined);
    await assert.rejects(client.lock("c", once, assert.fail), { code: "already_done" });
});

test("the end of a callback that has released early frees no other lock", async () => {
    const { client, other } = await setUp();
    const next = await client.lock("a", async (held) => {
        await held.release();
        return client.acquire("a");
    });
    assert.equal(await other.exists("a"), true);
    await next.release();
});

for (const [style, wait] of [["yields", until], ["never yields", () => undefined]]) {
    test(`a callback that listens for a loss, ${style} and outlasts the daemon is rejected`, async () => {
        const daemon = await startDaemon();
        const locked = connect(daemon.socket, { reconnect: 0 }).lock("a", ({ signal }) => {
            signal.addEventListener("abort", () => undefined);
            daemon.process.kill("SIGTERM");
            blockUntilExit(daemon.process);
            return wait(() => signal.aborted);
        });
        await assert.rejects(locked, { code: "lost" });
    });
}

test("tries let no waiters past the limit, and the order holds", async () => {
    const { client, other } = await setUp();
    const holder = await other.acquire("a");
    const [ids, served] = [[...Array(800).keys()], []];
    const done = Promise.allSettled(ids.map((id) => client.lock("a", () => served.push(id)).then(noteProgress)));
    await waiters(other, "a", 768);
    for (let i = 0; i < 10; i++) {
        await assert.rejects(client.acquire("a", { wait: 0 }), { code: "already_locked" });
    }
    assert.equal((await client.info("a")).waiters, 768);
    await holder.release();
    await done;
    assert.deepEqual(served, ids);
});

test("waiters are served while other names exceed the limit", async () => {
    const { client, other } = await setUp();
    const names = Array.from({ length: 800 }, (_, i) => `name-${i}`);
    await Promise.all(names.map((name) => other.acquire(name)));
    names.forEach((name) => client.acquire(name).catch(() => undefined));
    const served = [];
    await Promise.all([1, 2, 3].map((id) => client.lock("a", () => served.push(id))));
    assert.deepEqual(served, [1, 2, 3]);
});

test("an abort passes on another lock's refusal unchanged", async () => {
    const { client, other } = await setUp();
    await client.lock("done", { once: 600_000 }, () => undefined);
    await other.acquire("busy");
    for (const [name, options] of [["done", { once: 600_000 }], ["busy", { wait: 0 }]]) {
        const controller = new AbortController();
        const sibling = client.acquire("busy", { signal: controller.signal }).catch((error) => error);
        const refusal = await client.lock(name, options, assert.fail).catch((error) => error);
        const { message, lockName } = refusal;
        controller.abort(refusal);
        assert.equal(await sibling, refusal);
        assert.deepEqual([refusal.message, refusal.lockName], [message, lockName]);
    }
});

test("an extension that is too short for any daemon leaves the lease as it is", () => withClock(async (sleep) => {
    const daemon = await scriptedDaemon();
    const acquired = daemon.client.acquire("a");
    (await daemon.expect(/^ACQUIRE /))(`OK ${TOKEN} ttl=600000`);
    const lock = await acquired;
    const refused = assert.rejects(lock.extend(0), { code: "syntax" });
    (await daemon.expect(/^EXTEND /))("ERR syntax ttl= takes milliseconds from 10");
    sleep(1000);
    await refused;
    const released = lock.release();
    (await daemon.expect(/^RELEASE /))("ERR unlock_fail the lock is not held");
    await assert.rejects(released, { code: "lost", reason: "unknown" }); // not "expired"
}));
