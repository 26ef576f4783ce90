// SPDX-License-Identifier: MIT
// The holder for Node.js: `holder.js [URL]`. See url_case.py.
"use strict";

const { once } = require("node:events");
const readline = require("node:readline");
const { Client } = require("redmutex");

const STATUSES = { already_locked: 1, deadlock: 64, invalid: 64, connect: 69, unavailable: 69, lost: 76 };
const client = new Client({ url: process.argv[2] });
let lock;

const verbs = {
    lock: async (name, wait) => `ok ${(lock = await client.acquire(name, { wait: Number(wait) })).token}`,
    release: () => lock.release(),
    lost: async () => (lock.signal.aborted || (await once(lock.signal, "abort"))) && "lost",
    list: async () => ["ok", ...(await client.list()).filter((info) => info.locked).map((info) => info.name)].join(" "),
    ping: async () => void (await client.request("PING")),
    close: () => client.close(),
};

process.on("SIGTERM", () => undefined).on("SIGHUP", () => undefined);
(async () => {
    for await (const line of readline.createInterface({ input: process.stdin })) {
        const [verb, ...words] = line.split(" ");
        try {
            console.log((await verbs[verb](...words)) ?? "ok");
        } catch (error) {
            console.error(error.message);
            console.log(`error ${STATUSES[error.code] ?? error.code}`);
        }
    }
})();
