// SPDX-License-Identifier: MIT
// Warns of a long wait behind a lock of the same process, as when a callback asks for its own lock.
// That is no error, since the callback need not await the request.
"use strict";

const { now } = require("./clock.js");
const { Table } = require("./table.js");
const { alarm } = require("./time.js");

const LONG_WAIT_MS = 10_000;

/** @type {Table<string, Set<{ number: number, warned: boolean }>>} The locks of all clients, by keyOf(). */
const held = new Table();
let lastNumber = 0;

/**
 * @param {string} socket
 * @param {string} name
 */
const keyOf = (socket, name) => `${socket}\0${name}`;

/**
 * Records a lock. Returns a function to call when it has ended.
 * @param {string} socket
 * @param {string} name
 */
function addHeldLock(socket, name) {
    const key = keyOf(socket, name);
    const lock = { number: ++lastNumber, warned: false };
    const locks = held.get(key) ?? new Set();
    held.set(key, locks.add(lock));
    return () => {
        if (locks.delete(lock) && locks.size === 0) {
            held.delete(key);
        }
    };
}

/**
 * Watches a request that starts to wait, if this process holds its name. Returns a function to call when it has ended.
 * @param {string} socket
 * @param {string} name
 */
function watchForDeadlock(socket, name) {
    const locks = held.get(keyOf(socket, name));
    if (!locks) {
        return undefined;
    }
    const newestNumber = lastNumber;
    // Created now, so that --trace-warnings shows the caller.
    const warning = new Error(
        `possible deadlock: waited ${LONG_WAIT_MS / 1000}s for lock '${name}', which this process holds\n` +
        "hint: locks are not re-entrant, so a callback must not await its own lock",
    );
    warning.name = "RedmutexWarning";
    return alarm(now() + LONG_WAIT_MS, () => {
        const [oldest] = locks;
        if (oldest && oldest.number <= newestNumber && !oldest.warned) {
            oldest.warned = true;
            process.emitWarning(warning);
        }
    });
}

module.exports = { addHeldLock, watchForDeadlock };
