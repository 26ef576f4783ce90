// SPDX-License-Identifier: MIT
// A Node.js host for bench/run other-services. For each line with a number of seconds, it locks and unlocks for that long, and
// prints the milliseconds that one pair took.
//
// usage: node peers_host.js redmutex SOCKET | bare SOCKET | redlock PORT
const { connect } = require("node:net");
const { createInterface } = require("node:readline");

const WARM_UP_PAIRS = 5000; // until the compiler has optimized the client
const name = `alone-${process.pid}`;

const clients = {
    redmutex(socket) {
        const client = new (require("../../client/node").Client)(socket);
        return () => client.acquire(name);
    },
    // The least that any Node.js client must do.
    bare(path) {
        const buffer = Buffer.alloc(4096);
        let onReply;
        const callback = (size) => onReply(buffer.toString("latin1", 0, size));
        const socket = connect({ path, onread: { buffer, callback } });
        const ask = (request) => new Promise((resolve, reject) => {
            onReply = (reply) => (reply.startsWith("OK") ? resolve(reply) : reject(new Error(reply)));
            socket.write(request, "latin1");
        });
        return async () => {
            const [, token] = (await ask(`ACQUIRE ${name} renew=yes\n`)).split(" ");
            return { release: () => ask(`RELEASE ${name} ${token}\n`) };
        };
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
