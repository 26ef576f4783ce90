// SPDX-License-Identifier: MIT
// Uses the installed package on macOS or Windows.
import assert from "node:assert/strict";
import test from "node:test";
import { Client, acquire, exists, lock } from "redmutex";
import { broker } from "redmutex/testing";

test("a real lock names the alternatives", async () => {
    for (const client of [new Client(), new Client("user"), new Client({ url: "redis://127.0.0.1" })]) {
        await assert.rejects(client.acquire("a"), { code: "unsupported", message: /memory:\/\/.*WSL/ });
    }
});

test("with memory://, a waiter gets the lock when a lease ends", async () => {
    const client = new Client({ url: "memory://" });
    const first = await client.acquire("a", { ttl: 500 });
    await client.lock("a", { wait: 60_000 }, async ({ fence }) => {
        assert.ok(first.signal.aborted && fence > first.fence);
        assert.deepEqual((await client.list("a")).map(({ name }) => name), ["a"]);
    });
    await client.close();
});

test("a test broker holds a lock, loses one, and becomes unavailable", async () => {
    const locks = broker();
    const other = locks.hold("a");
    await assert.rejects(acquire("a", { wait: 10 }), { code: "already_locked" });
    other.release();
    assert.equal(await lock("a", () => exists("a")), true);

    const held = await acquire("b");
    await locks.lose("b");
    assert.ok(held.signal.aborted);

    locks.setAvailable(false);
    await assert.rejects(acquire("c", { wait: 0 }), { code: "unavailable" });
    locks.close();
});
