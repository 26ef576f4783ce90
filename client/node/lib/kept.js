// SPDX-License-Identifier: MIT
// After a crash of Redis, the daemon keeps a lost lock until it is released, so that others stay out while its holder
// is at work. The client promises that release with HELLO outlast=yes.
//
// A block, which is a callback or `await using`, keeps its lock until it is left. Any other holder keeps it until it
// releases the lock, learns of the loss, or asks for the lock again.
"use strict";

const { asyncHooks } = require("./builtins.js");

/** @import { HeldLock } from "./lock.js" */

/** @type {import("node:async_hooks").AsyncLocalStorage<HeldLock[]>} The locks of the blocks around the caller. */
const enclosing = new asyncHooks.AsyncLocalStorage();

/** @param {HeldLock[]} locks Those of a block that begins. */
function withOuterLocks(locks) {
    for (const lock of locks) {
        lock.isInBlock = true;
    }
    const outer = enclosing.getStore();
    return outer ? [...outer.filter((lock) => !lock.isReleased), ...locks] : locks;
}

/**
 * @template T
 * @param {HeldLock[]} locks
 * @param {() => T} callback
 */
const runEnclosed = (locks, callback) => enclosing.run(withOuterLocks(locks), callback);

/**
 * The rest of the calling function is a block.
 * @param {HeldLock} lock
 */
const encloseCaller = (lock) => enclosing.enterWith(withOuterLocks([lock]));

/** The kept locks of one client. */
class KeptLocks {
    /** @type {Map<string, Set<HeldLock>>} */
    #byName = new Map();

    get isEmpty() {
        return this.#byName.size === 0;
    }

    /** @param {HeldLock} lock */
    add(lock) {
        const { name } = lock.handle;
        this.#byName.set(name, (this.#byName.get(name) ?? new Set()).add(lock));
    }

    /** @param {HeldLock} lock */
    delete(lock) {
        const { name } = lock.handle;
        const locks = this.#byName.get(name);
        if (locks?.delete(lock) && locks.size === 0) {
            this.#byName.delete(name);
        }
    }

    /**
     * A holder that asks for its lost lock again would otherwise wait for itself. Outside a block, nothing tells the
     * holder from the client's other callers.
     * @param {string} name
     */
    releaseOwn(name) {
        for (const lock of enclosing.getStore() ?? []) {
            if (lock.isLost && lock.handle.name === name) {
                void lock.release();
            }
        }
        this.#byName.get(name)?.forEach((lock) => lock.releaseUnlessInBlock());
    }

    releaseOutsideBlocks() {
        this.#byName.forEach((locks) => locks.forEach((lock) => lock.releaseUnlessInBlock()));
    }
}

module.exports = { KeptLocks, encloseCaller, runEnclosed };
