// SPDX-License-Identifier: MIT
// What the daemon reports about a lock, a slot or a waiter. index.d.ts documents the members.
"use strict";

const { fs } = require("./builtins.js");

/** @import { Info, Line } from "../index.js" */

/** @type {Record<string, (value: string) => unknown>} How to read each member of a reply. */
const MEMBERS = {
    ahead_elsewhere: Number,
    away: Number,
    blocker: String,
    children: Number,
    comm: String,
    command: String,
    depth: Number,
    dir: String,
    done: (value) => value === "yes",
    lost: (value) => value === "yes",
    failure: String,
    fence: BigInt,
    held: Number,
    holder: String,
    holders: Number,
    host: String,
    key: String,
    locked: (value) => (value === "unknown" ? undefined : value === "true"),
    members: Number,
    note: String,
    owner: String,
    pid: Number,
    place: Number,
    priority: Number,
    resting: Number,
    silent: Number,
    slot: Number,
    slot_list: (value) => value.split(",").map(Number),
    slots: Number,
    store: String,
    take: Number,
    taken: Number,
    ttl: Number,
    uid: Number,
    url: String,
    user: String,
    usual: Number,
    waited: Number,
    waiters: Number,
    waiters_elsewhere: Number,
};

/** @param {string} key */
const camelCase = (key) => key.replace(/_(.)/g, (_, letter) => letter.toUpperCase());

/**
 * @param {string} name
 * @param {Line} line
 * @param {Info[]} places
 * @returns {Info}
 */
function toInfo(name, { options }, places = []) {
    const known = Object.entries(options).filter(([key]) => Object.hasOwn(MEMBERS, key));
    const members = Object.fromEntries(known.map(([key, value]) => [camelCase(key), MEMBERS[key]?.(value)]));
    return { name, ...members, shared: options.mode === "shared", family: options.family === "yes", places };
}

/**
 * Converts the items of LIST, where each lock is followed by its slots.
 * @param {Line[]} items
 */
function toInfos(items) {
    /** @type {Info[]} */
    const locks = [];
    for (const item of items) {
        const info = toInfo(item.words[0] ?? "", item);
        const previous = locks.at(-1);
        (info.slot !== undefined && previous?.name === info.name ? previous.places : locks).push(info);
    }
    return locks;
}

/**
 * Inserts the waiters of other hosts by how long they have waited. The local waiters keep their order.
 * @param {Info[]} here
 * @param {Info[]} elsewhere
 */
function mergeWaiters(here, elsewhere) {
    const merged = [...here];
    for (const waiter of elsewhere) {
        const index = merged.findIndex(({ waited = 0 }) => waited < (waiter.waited ?? 0));
        merged.splice(index < 0 ? merged.length : index, 0, waiter);
    }
    return merged;
}

/**
 * Formats a time in its two largest units, such as 3h59m.
 * @param {number} ms
 */
function duration(ms) {
    const seconds = Math.floor(ms / 1000);
    const parts = [
        `${Math.floor(seconds / 86400)}d`, `${Math.floor(seconds / 3600) % 24}h`, `${Math.floor(seconds / 60) % 60}m`,
        `${seconds % 60}s`,
    ];
    const first = parts.findIndex((part) => !part.startsWith("0"));
    return first < 0 ? "0s" : parts.slice(first, first + 2).join("");
}

/**
 * Node.js has no getpwuid(), so users of a directory service are shown by their ID.
 * @param {number} uid
 */
function userName(uid) {
    try {
        const entries = fs.readFileSync("/etc/passwd", "utf8").split("\n").map((entry) => entry.split(":"));
        return entries.find((fields) => fields[2] === String(uid))?.[0] ?? `uid ${uid}`;
    } catch {
        return `uid ${uid}`;
    }
}

/**
 * Says why a lock is not available. Returns undefined if the daemon does not know, or if the lock has become free.
 * @param {Info} info
 */
function describeBusy(info) {
    const lock = `lock '${info.name}'`;
    if (info.slots !== undefined) {
        return info.taken ? `${lock} has ${info.taken} of ${info.slots} slots in use` : undefined;
    }
    if (info.resting !== undefined) {
        return `${lock} is cooling down for another ${duration(info.resting)}`;
    }
    if (info.holder !== "here" && info.holder !== "elsewhere") {
        return undefined;
    }
    const user = info.user ?? (info.uid === undefined ? undefined : userName(info.uid));
    const details = [info.note ?? info.comm, info.pid && `pid ${info.pid}`].filter(Boolean).join(", ");
    const text = [
        `${lock} ${info.held === undefined ? "is" : "has been"} held`,
        user && ` by ${user}`,
        info.holder === "elsewhere" && ` on ${info.host ?? "another host"}`,
        details && ` (${details})`,
        info.held !== undefined && ` for ${duration(info.held)}`,
        info.silent !== undefined && `, but its host has not renewed it for ${duration(info.silent)}`,
        (info.holders ?? 0) > 1 && `, shared by ${info.holders} holders`,
    ].filter(Boolean).join("");
    // Another user chose the note, and the message may end up in a terminal.
    return text.replace(/[\p{C}\p{Zl}\p{Zp}]/gu, (char) => `\\u{${char.codePointAt(0)?.toString(16)}}`);
}

module.exports = { describeBusy, mergeWaiters, toInfo, toInfos };
