// SPDX-License-Identifier: MIT
// A callback's lock is released even if it is lost. So after a crash of Redis, the daemon can keep others out until the
// callback has ended. The client promises that release with HELLO outlast=yes.
"use strict";

const { asyncHooks } = require("./builtins.js");

/** @import { HeldLock } from "./lock.js" */

/** @type {import("node:async_hooks").AsyncLocalStorage<HeldLock[]>} The locks of the callbacks around the caller. */
const enclosing = new asyncHooks.AsyncLocalStorage();
let isForCallback = false;

/**
 * Marks the request that `acquire` starts at once. An option would show up in subclasses and mocks of acquire().
 * @template T
 * @param {() => T} acquire
 */
function forCallback(acquire) {
    isForCallback = true;
    try {
        return acquire();
    } finally {
        isForCallback = false;
    }
}

/** True for the first request inside forCallback(). */
function takeCallbackMark() {
    const wasMarked = isForCallback;
    isForCallback = false;
    return wasMarked;
}

/**
 * @template T
 * @param {HeldLock[]} locks
 * @param {() => T} callback
 */
function runEnclosed(locks, callback) {
    const outer = enclosing.getStore()?.filter((lock) => !lock.isReleased) ?? [];
    return enclosing.run([...outer, ...locks], callback);
}

/**
 * A callback that asks for its lost lock again would otherwise wait for its own end.
 * @param {string} name
 */
function releaseOwnLostLock(name) {
    for (const lock of enclosing.getStore() ?? []) {
        if (lock.handle.name === name && lock.isLost) {
            void lock.release();
        }
    }
}

module.exports = { forCallback, releaseOwnLostLock, runEnclosed, takeCallbackMark };
