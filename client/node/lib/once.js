// SPDX-License-Identifier: MIT
// The option `once`: work that is repeated until it has succeeded.
"use strict";

const { util } = require("./builtins.js");
const { RedmutexError } = require("./protocol.js");

/** The key under which lock() passes the callback's outcome through acquire(), which a subclass may wrap. */
const OUTCOME = Symbol("outcome");

/** @typedef {import("../index.js").LockOptions & { [OUTCOME]?: { isDone: boolean } }} OnceOptions */

/** @param {OnceOptions} options */
function checkOnce({ once, hold, shared, take = 1, [OUTCOME]: outcome }) {
    if (once === undefined) {
        return;
    }
    if (!outcome) {
        throw new RedmutexError("invalid", "option 'once' requires a single name and a callback\nhint: use lock()");
    }
    if (hold || shared || take !== 1) {
        throw new RedmutexError("invalid", "option 'once' cannot be used with 'hold', 'shared' or 'take'");
    }
}

/**
 * Throws if the callback has only created a generator, whose code runs when the caller iterates it.
 * @param {string} name
 * @param {unknown} result
 */
function checkFinished(name, result) {
    if (util.types.isGeneratorObject(result)) {
        const problem = `the callback returned a generator, so ${util.inspect(name)} would be done before it has run`;
        throw new RedmutexError("invalid", `${problem}\nhint: iterate the generator inside the callback`);
    }
}

module.exports = { OUTCOME, checkFinished, checkOnce };
