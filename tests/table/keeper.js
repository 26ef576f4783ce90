// SPDX-License-Identifier: MIT
// The keeper for Node.js: `keeper.js FORM NAME`. See keeper_case.py.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const readline = require("node:readline");
const { Client } = require("redmutex");

class CopyingClient extends Client {
    async acquire(...parameters) {
        return { ...await super.acquire(...parameters) };
    }
}

const [form, name] = process.argv.slice(2);
const client = form.startsWith("copied") ? new CopyingClient() : new Client();
const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const outsideBlock = AsyncLocalStorage.snapshot();

const verbs = {
    check: (lock) => lock.signal.throwIfAborted(),
    extend: (lock) => lock.extend(),
    again: async () => (await client.acquire(name)).release(),
    other: () => outsideBlock(() => client.acquire(name, { wait: 0 })),
    ping: () => client.request("PING"),
    close: () => client.close(),
};

async function report(action) {
    try {
        await action();
        console.log("ok");
    } catch (error) {
        console.log({ already_locked: "busy", unlock_fail: "lost" }[error.code] ?? error.code);
    }
}

async function work(lock) {
    if (form.startsWith("listening")) {
        lock.signal.addEventListener("abort", () => undefined);
    }
    console.log("held");
    for (let verb; (verb = (await lines.next()).value ?? "end") !== "end";) {
        await report(() => verbs[verb](lock));
    }
}

async function hold() {
    if (form.endsWith("plain")) {
        const lock = await client.acquire(name);
        await work(lock);
        await lock.release();
    } else if (form.endsWith("using")) {
        await using lock = await client.acquire(name);
        await work(lock);
    } else {
        await client.lock(name, form === "once" ? { once: 3_600_000 } : {}, work);
    }
}

async function main() {
    do {
        await report(hold);
    } while (!(await lines.next()).done);
}

void main();
