#!/usr/bin/env node
// SPDX-License-Identifier: MIT
// Runs the commands of the conformance transcripts with this client. See tests/conformance/README.md.
import { createInterface } from "node:readline";
import { Client, RedmutexError } from "../index.js";

let client = new Client(undefined, { reconnect: 0 });
const locks = new Map();

const time = (text) => (text === "forever" ? Infinity : text && Number(text));
const flag = (text) => text && text === "yes";

const commands = {
    features: () => "ok once no-resume",
    reconnect() {
        client = new Client(undefined, { reconnect: 60_000 });
    },
    inside([name, token]) {
        process.env.REDMUTEX_HELD = `${process.env.REDMUTEX_HELD ?? ""} ${token}:${name}`.trim();
    },
    async acquire([name], { wait = "0", ttl, hold, renew, note, mode, take, priority, newest, nest }) {
        const lock = await client.acquire(name, {
            wait: time(wait),
            ttl: time(ttl),
            hold: time(hold),
            renew: flag(renew),
            note,
            shared: mode === "shared",
            take: take === "all" ? take : Number(take ?? 1),
            priority: Number(priority ?? 0),
            newest: flag(newest),
            nested: flag(nest),
        });
        const reportLoss = () => console.log(`lost ${name} ${lock.token} ${lock.signal.reason.reason}`);
        if (lock.signal.aborted) {
            reportLoss();
        }
        lock.signal.addEventListener("abort", reportLoss);
        locks.set(lock.token, lock);
        return `ok ${lock.token} fence=${lock.fence ?? 0}${lock.slot ? ` slots=${lock.slots}` : ""}`;
    },
    async once([name, ms], { wait = "0", fail }) {
        const failure = new Error("the work has failed");
        await client.lock(name, { once: time(ms), wait: time(wait) }, () => fail && Promise.reject(failure))
            .catch((error) => error === failure || Promise.reject(error));
    },
    async release([name, token]) {
        const lock = locks.get(token);
        locks.delete(token);
        await (lock ? lock.release() : client.request("RELEASE", [name, token]));
    },
    extend: async ([, token], { ttl }) => `ok ttl=${await locks.get(token).extend(time(ttl))}`,
    exists: async ([name]) => `ok ${await client.exists(name)}`,
    holder: async (words) => `ok ${(await client.request("INFO", words)).options.holder}`,
    list: async () => `ok ${(await client.request("LIST")).items.length}`,
    check: ([token]) => locks.get(token).signal.throwIfAborted(),
    wait: async (words, options) => void (await client.request("WAIT", words, options)),
    ping: async () => void (await client.request("PING")),
};

for await (const line of createInterface({ input: process.stdin })) {
    const [command, ...parts] = line.split(" ");
    const words = parts.filter((part) => !part.includes("=") || part.length === 44);
    const options = Object.fromEntries(parts.filter((part) => !words.includes(part)).map((part) => part.split("=")));
    try {
        console.log((await commands[command](words, options)) ?? "ok");
    } catch (error) {
        if (!(error instanceof RedmutexError)) {
            throw error;
        }
        console.log(error.code === "lost" ? `err unlock_fail reason=${error.reason}` : `err ${error.code}`);
    }
}
