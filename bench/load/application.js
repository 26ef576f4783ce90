// SPDX-License-Identifier: MIT
// The same as application.py, for Node.js. The peer is node-redlock. CLIENT_DIRECTORY names the package to measure.
//
// The work "callbacks" calls a client's lock() instead of acquire(), and "functions" calls the module's lock(). The peer
// calls using() for both.
const { readFileSync } = require("node:fs");
const { createInterface } = require("node:readline");
const { setTimeout: sleep } = require("node:timers/promises");

const WORK_MS = 2;
const PAUSE_MS = 10;
const LEASE_MS = 60_000;
const [library, work, callers, address, caFile] = process.argv.slice(2);
let number = 0;

function connect() {
    if (library === "redmutex") {
        const redmutex = require(process.env.CLIENT_DIRECTORY);
        process.env.REDMUTEX_URL = `rediss://${address}?tls_ca=${caFile}`;
        return work === "functions" ? redmutex : new redmutex.Client();
    }
    const [Redis, { default: Redlock }] = [require("ioredis"), require("redlock")];
    const redis = new Redis(`rediss://${address}`, { tls: { ca: readFileSync(caFile) } });
    const polling = library === "eager-peer" ? { retryDelay: 1, retryJitter: 0 } : {};
    const redlock = new Redlock([redis], { retryCount: -1, ...polling });
    return {
        acquire: (name) => redlock.acquire([name], LEASE_MS),
        lock: (name, callback) => redlock.using([name], LEASE_MS, callback),
    };
}

async function taskWithCallbacks(client, endMs, waitsMs) {
    for (let askedMs; (askedMs = performance.now()) < endMs; ) {
        await client.lock(`order-${number++}`, async () => waitsMs.push(performance.now() - askedMs));
    }
}

async function taskWithAcquire(client, endMs, waitsMs) {
    const contends = work === "contend";
    for (let askedMs; (askedMs = performance.now()) < endMs; ) {
        const lock = await client.acquire(contends ? "stock" : `order-${number++}`);
        waitsMs.push(performance.now() - askedMs);
        if (contends) await sleep(WORK_MS);
        await lock.release();
        if (contends) await sleep(PAUSE_MS);
    }
}

async function main() {
    const client = connect();
    const task = ["callbacks", "functions"].includes(work) ? taskWithCallbacks : taskWithAcquire;
    for await (const seconds of createInterface({ input: process.stdin })) {
        const [endMs, waitsMs] = [performance.now() + seconds * 1000, []];
        await Promise.all(Array.from({ length: Number(callers) }, () => task(client, endMs, waitsMs)));
        console.log(JSON.stringify(waitsMs));
    }
    process.exit();
}

main();
