// SPDX-License-Identifier: MIT
// The holder for Node.js: `holder.js [URL]`. See url_case.py.
"use strict";

const { spawnSync } = require("node:child_process");
const { once } = require("node:events");
const fs = require("node:fs");
const readline = require("node:readline");
const { Client } = require("redmutex");

const STATUSES = {
    already_locked: 1, deadlock: 64, invalid: 64, connect: 69, unavailable: 69, lost: 76, denied: 77, unsupported: 70,
};
const client = new Client(process.argv.length > 2 ? { url: process.argv[2] } : {});
let lock;

function linger() {
    fs.writeSync(1, "exiting\n");
    spawnSync("cat", { stdio: "inherit" });
}

const verbs = {
    lock: async (name, wait, hold) => {
        lock = await client.acquire(name, { wait: Number(wait), hold: hold && Number(hold) });
        return `ok ${lock.token}`;
    },
    crowd: async (length) => {
        const results = await Promise.allSettled(Array.from({ length }, (_, i) => client.acquire(`n${i}`)));
        return `ok ${results.filter(({ status }) => status === "fulfilled").length}`;
    },
    release: () => lock.release(),
    check: () => lock.signal.throwIfAborted(),
    lost: async () => (lock.signal.aborted || (await once(lock.signal, "abort"))) && "lost",
    list: async () => ["ok", ...(await client.list()).filter((info) => info.locked).map((info) => info.name)].join(" "),
    ping: async () => void (await client.request("PING")),
    close: () => client.close(),
    queue: (name) => void client.acquire(name, { wait: Infinity }).then(console.error, console.error),
    fork: () => void spawnSync(process.execPath, [__filename], { input: "lock child 0\n" }),
    exit: () => process.exit(),
    linger: () => {
        process.prependListener("exit", () => Promise.resolve().then(linger)); // it continues after all listeners
        process.stdin.unref();
        return new Promise(() => undefined);
    },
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
