// SPDX-License-Identifier: MIT
// A Node.js host for bench/peers. For each line with a number of seconds, it locks and unlocks for that long, and
// prints the milliseconds that one pair took.
//
// usage: node peers_host.js redmutex SOCKET | redlock PORT
const { createInterface } = require("node:readline");

const WARM_UP_PAIRS = 5000; // until the compiler has optimized the client
const name = `alone-${process.pid}`;

const clients = {
    redmutex(socket) {
        const client = new (require("../client/node").Client)(socket);
        return () => client.acquire(name);
    },
    redlock(port) {
        const [Redis, { default: Redlock }] = [require("ioredis"), require("redlock")];
        const redlock = new Redlock([new Redis(Number(port), "127.0.0.1")]);
        return () => redlock.acquire([name], 60_000);
    },
};

async function main() {
    const acquire = clients[process.argv[2]](process.argv[3]);
    for (let i = 0; i < WARM_UP_PAIRS; i++) {
        await (await acquire()).release();
    }
    for await (const seconds of createInterface({ input: process.stdin })) {
        const began = performance.now();
        let pairs = 0;
        for (; performance.now() < began + seconds * 1000; pairs++) {
            await (await acquire()).release();
        }
        console.log((performance.now() - began) / pairs);
    }
    process.exit();
}

main();
