// SPDX-License-Identifier: MIT
// The Node.js jobs of bench/scaling. `scaling.js JOB SIZE` does one, and prints its CPU seconds.
"use strict";

const assert = require("node:assert");
const { once } = require("node:events");
const redmutex = require("../../client/node/index.js");

const names = (n) => Array.from({ length: n }, (_, i) => `m${i}`);
const sameName = (n) => Array(n).fill("m");
const hold = (name, options) => redmutex.lock(name, options, () => undefined);

async function oneAfterAnother(n) {
    for (const name of names(n)) {
        await hold(name);
    }
}

async function holdTogether(each, options) {
    const locks = await Promise.all(each.map((name) => redmutex.acquire(name, options)));
    assert.strictEqual((await redmutex.list("m*")).length, new Set(each).size);
    await Promise.all(locks.map((lock) => lock.release()));
}

const waitsThatEnd = (n) => redmutex.lock("m", () =>
    Promise.all(sameName(n).map((name) => assert.rejects(hold(name, { wait: 100 }), { code: "already_locked" }))));

const abortedWaits = (n) => redmutex.lockAll(names(n), async () => {
    const controller = new AbortController();
    const waits = names(n).map((name) => assert.rejects(hold(name, { signal: controller.signal })));
    await redmutex.exists("m");
    controller.abort();
    await Promise.all(waits);
});

const lose = (name) => assert.rejects(redmutex.lock(name, { ttl: 500, renew: false }, ({ signal }) => once(signal, "abort")));

async function countLocked(n) {
    let nLocked = 0;
    for (const name of names(n)) {
        nLocked += Number((await redmutex.info(name)).locked);
    }
    return nLocked;
}

// These inspect what another client has set up.
const INSPECTIONS = {
    "list()": async (n) => assert.strictEqual((await redmutex.list("m*")).length, n),
    "queue()": async (n) => assert.strictEqual((await redmutex.queue("m")).length, n - 1),
    "info()": async (n) => assert.strictEqual(await countLocked(n), n),
};

const JOBS = {
    "one lock after another": oneAfterAnother,
    "lockAll()": (n) => redmutex.lockAll(names(n), () => undefined),
    "a task for each name": (n) => Promise.all(names(n).map((name) => hold(name))),
    "hold and list": (n) => holdTogether(names(n)),
    "tasks for one name": (n) => Promise.all(sameName(n).map((name) => hold(name))),
    "tasks that share a lock": (n) => holdTogether(sameName(n), { shared: true }),
    "waits that end": waitsThatEnd,
    "aborted waits": abortedWaits,
    "losses": (n) => Promise.all(names(n).map(lose)),
};

async function main(job, size) {
    if (job === undefined) {
        Object.keys(JOBS).forEach((name) => console.log("10000", name));
        return;
    }
    const start = process.cpuUsage();
    await (JOBS[job] ?? INSPECTIONS[job])(Number(size));
    const { user, system } = process.cpuUsage(start);
    console.log((user + system) / 1e6);
}

main(...process.argv.slice(2));
