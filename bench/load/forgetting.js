// SPDX-License-Identifier: MIT
// The jobs of bench/forgetting under node-redlock's locks.
//
// usage: node forgetting.js SOCKET NAME...
const { setTimeout: sleep } = require("node:timers/promises");
const Redis = require("ioredis");
const { default: Redlock } = require("redlock");

const [LEASE_MS, POLL_MS, STOP_MS] = [10_000, 100, 200];
const redis = new Redis(process.argv[2]).on("error", () => {});
// using() would retry a failed renewal until the lease is over, and so report the loss later.
const redlock = new Redlock([redis], { retryCount: 0, retryDelay: POLL_MS });

async function runJob(name) {
    const report = (event) => console.log(event, name, Date.now() / 1000);
    report("asks");
    let lock = await redlock.acquire([name], LEASE_MS, { retryCount: -1 });
    report("began");
    while (lock) {
        await sleep(LEASE_MS / 3);
        lock = await lock.extend(LEASE_MS).catch(() => null);
    }
    report("told");
    await sleep(STOP_MS);
    report("ended");
}

process.argv.slice(3).forEach(runJob);
