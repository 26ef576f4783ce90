// SPDX-License-Identifier: MIT
// Warns of a long wait behind a lock of the same process, as when a callback asks for its own lock.
// Telling that case from two independent callers would take AsyncLocalStorage, which slows down every promise.
"use strict";

const { now } = require("./clock.js");
const { Table } = require("./table.js");
const { alarm } = require("./time.js");

const LONG_WAIT_MS = 10_000;

/** @type {Table<string, Set<{ socket: string, warned: boolean }>>} The locks of all clients, by name. */
const held = new Table();

/**
 * Records a lock. Returns a function to call when it has ended.
 * @param {string} socket
 * @param {string} name
 */
function addHeldLock(socket, name) {
    const lock = { socket, warned: false };
    const locks = held.get(name) ?? new Set();
    held.set(name, locks.add(lock));
    return () => {
        if (locks.delete(lock) && locks.size === 0) {
            held.delete(name);
        }
    };
}

/**
 * Watches a request that starts to wait, if this process holds its name. Returns a function to call when it has ended.
 * @param {string} socket
 * @param {string} name
 */
function watchForDeadlock(socket, name) {
    const locks = held.get(name);
    const lock = locks && [...locks].filter((each) => each.socket === socket).at(-1);
    if (!lock) {
        return undefined;
    }
    // Created now, so that --trace-warnings shows the caller.
    const warning = new Error(
        `possible deadlock: waited ${LONG_WAIT_MS / 1000}s for lock '${name}', which this process holds\n` +
        "hint: locks are not re-entrant, so a callback must not await its own lock",
    );
    warning.name = "RedmutexWarning";
    return alarm(now() + LONG_WAIT_MS, () => {
        if (locks.has(lock) && !lock.warned) {
            lock.warned = true;
            process.emitWarning(warning);
        }
    });
}

module.exports = { addHeldLock, watchForDeadlock };
