// SPDX-License-Identifier: MIT
// Holds locks while a callback runs.
"use strict";

const { HeldLock } = require("./lock.js");
const { keepAlive } = require("./time.js");

/** @import { Lock } from "../index.js" */

/**
 * Runs the work, and then releases the locks. The work's error takes precedence over a loss.
 * @template T
 * @param {Lock[]} locks A subclass of Client may have wrapped or faked them.
 * @param {() => T | PromiseLike<T>} work
 */
async function runBlock(locks, work) {
    /** @type {unknown[]} */
    const errors = [];
    let result;
    try {
        locks.forEach(throwIfLost);
        result = await keepAlive(work());
    } catch (error) {
        errors.push(error);
    }
    await Promise.all(locks.map((lock) => release(lock, errors)));
    if (errors.length > 0) {
        throw errors[0];
    }
    return /** @type {T} */ (result);
}

/** @param {Lock} lock */
function throwIfLost(lock) {
    const state = HeldLock.of(lock);
    return state ? state.throwIfLost() : lock.signal?.throwIfAborted(); // creating a signal is slow
}

/**
 * @param {Lock} lock
 * @param {unknown[]} errors The first of them will be thrown.
 */
async function release(lock, errors) {
    try {
        await lock.release();
    } catch (error) {
        errors.push(error);
    }
}

module.exports = { runBlock };
