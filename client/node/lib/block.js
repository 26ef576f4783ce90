// SPDX-License-Identifier: MIT
// Holds locks while a callback runs.
"use strict";

const { now } = require("./clock.js");
const { runEnclosed } = require("./kept.js");
const { HeldLock } = require("./lock.js");
const { reportLoss } = require("./losses.js");
const { OUTCOME, checkFinished, warnOfInnerDone } = require("./once.js");
const { hasCode } = require("./protocol.js");
const { ref, unref } = require("./time.js");

/** @import { Client, Lock, LockOptions, Locks } from "../index.js" */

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
    ref();
    try {
        locks.forEach(throwIfLost);
        result = await runEnclosed(locks.map(HeldLock.behindCopy).filter((lock) => lock !== undefined), work);
    } catch (error) {
        errors.push(error);
        locks.forEach((lock) => HeldLock.of(lock)?.markFailed());
    } finally {
        unref();
    }
    for (const released of locks.map((lock) => release(lock, errors))) {
        await released;
    }
    if (errors.length > 0) {
        throw errors[0];
    }
    return /** @type {T} */ (result);
}

/**
 * lock() with `once`.
 * @template T
 * @param {Client} client
 * @param {string} name
 * @param {LockOptions} options
 * @param {import("../index.js").LockCallback<T>} work
 */
async function runOnce(client, name, options, work) {
    const outcome = { isDone: false };
    const withOutcome = { ...options, [OUTCOME]: outcome };
    const lock = await client.acquire(name, withOutcome);
    return runBlock([lock], async () => {
        const result = await work(lock);
        checkFinished(name, result);
        outcome.isDone = true;
        return result;
    }).catch((error) => {
        warnOfInnerDone(name, error);
        throw error;
    });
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
    const wasDelivered = HeldLock.of(lock)?.isLossDelivered;
    try {
        await lock.release();
    } catch (error) {
        errors.push(error);
        if (error !== errors[0] && hasCode(error, "lost") && !wasDelivered) {
            reportLoss(/** @type {Error} */ (error));
        }
    }
}

/**
 * Takes all of the locks or none. Every client takes them in the order of their bytes, so none can deadlock another.
 * @param {Client} client
 * @param {readonly string[]} names
 * @param {LockOptions} options
 * @returns {Promise<Locks>}
 */
async function acquireAll(client, names, { wait = Infinity, ...options }) {
    const deadline = now() + wait;
    /** @type {Map<string, Lock>} */
    const held = new Map();
    try {
        for (const name of [...new Set(names)].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))) {
            const left = wait && Math.max(1, deadline - now());
            held.set(name, await client.acquire(name, { ...options, wait: left }));
        }
        held.forEach(throwIfLost);
    } catch (error) {
        await Promise.allSettled([...held.values()].map((lock) => HeldLock.of(lock)?.undo() ?? lock.release()));
        throw error;
    }
    const controller = new AbortController();
    held.forEach(({ signal }) => signal?.addEventListener("abort", () => controller.abort(signal.reason)));
    return { signal: controller.signal, locks: names.flatMap((name) => held.get(name) ?? []) };
}

module.exports = { acquireAll, runBlock, runOnce };
