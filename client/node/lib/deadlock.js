// SPDX-License-Identifier: MIT
// Warns of a long wait behind a lock of the same process, as when a callback asks for its own lock.
// That is no error, since the callback need not await the request.
"use strict";

const { now } = require("./clock.js");
const { List } = require("./list.js");
const { Table } = require("./table.js");
const { alarm } = require("./time.js");

const LONG_WAIT_MS = 10_000;

/** @type {Table<string, List<{ socket: string, number: number, warned: boolean }>>} All clients' locks, by name. */
const held = new Table();
let lastNumber = 0;

/**
 * @param {string} socket
 * @param {string} name
 */
const oldestLock = (socket, name) => held.get(name)?.find((lock) => lock.socket === socket);

/**
 * Records a lock. Returns a function to call when it has ended.
 * @param {string} socket
 * @param {string} name
 */
function addHeldLock(socket, name) {
    const locks = held.get(name) ?? new List();
    const entry = locks.add({ socket, number: ++lastNumber, warned: false });
    held.set(name, locks);
    return () => {
        if (entry.remove() && locks.isEmpty) {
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
    if (!oldestLock(socket, name)) {
        return undefined;
    }
    const newestNumber = lastNumber;
    // Created now, so that --trace-warnings shows the caller.
    const warning = new Error(
        `possible deadlock: waited ${LONG_WAIT_MS / 1000}s for lock '${name}', which this process holds\n` +
        "hint: locks are not reentrant, so a callback must not await its own lock",
    );
    warning.name = "RedmutexWarning";
    return alarm(now() + LONG_WAIT_MS, () => {
        const oldest = oldestLock(socket, name);
        if (oldest && oldest.number <= newestNumber && !oldest.warned) {
            oldest.warned = true;
            process.emitWarning(warning);
        }
    });
}

module.exports = { addHeldLock, watchForDeadlock };
