// SPDX-License-Identifier: MIT
// Checks the arguments of the public calls.
"use strict";

const { OUTCOME } = require("./once.js");
const { RedmutexError, encodeName } = require("./protocol.js");

/** @import { LockOptions } from "../index.js" */
/** @typedef {[expected: string, isValid: (value: unknown) => boolean]} Rule */
/** @type {Rule} */
const TIME = ["a number of milliseconds", (value) => typeof value === "number" && value >= 0];
/** @type {Rule} */
const FLAG = ["true or false", (value) => typeof value === "boolean"];
/** @type {Rule} */
const TEXT = ["a string", (value) => typeof value === "string"];

/** @type {Record<keyof LockOptions, Rule>} The daemon checks the ranges. */
const LOCK_RULES = {
    wait: TIME,
    signal: ["an AbortSignal", (value) => typeof Object(value).throwIfAborted === "function"],
    shared: FLAG,
    take: ['an integer or "all"', (value) => value === "all" || Number.isInteger(value)],
    priority: ["an integer", Number.isInteger],
    ttl: TIME,
    renew: FLAG,
    hold: TIME,
    once: ["a positive number of milliseconds", (value) => Number.isFinite(value) && Number(value) > 0],
    detached: FLAG,
    newest: FLAG,
    nested: FLAG,
    note: TEXT,
    onExpiring: ["a function", (value) => typeof value === "function"],
};

/**
 * Rejects unknown options too: a misspelled `wait` would otherwise mean waiting forever.
 * @param {unknown} options
 * @param {Record<string, Rule>} rules
 */
function checkOptions(options, rules) {
    if (typeof options !== "object" || options === null) {
        throw new RedmutexError("invalid", "the options must be an object");
    }
    for (const [key, value] of Object.entries(options)) {
        const rule = Object.hasOwn(rules, key) ? rules[key] : undefined;
        if (!rule) {
            throw new RedmutexError("invalid", `unknown option '${key}'\nhint: use ${Object.keys(rules).join(", ")}`);
        }
        if (value !== undefined && !rule[1](value)) {
            throw new RedmutexError("invalid", `option '${key}' must be ${rule[0]}`);
        }
    }
}

/**
 * The caller may change its object during the wait. A spread would miss the inherited options.
 * @param {import("./once.js").OnceOptions} options
 * @returns {LockOptions & Record<keyof import("./once.js").OnceOptions, unknown>}
 */
function copyLockOptions(options) {
    const { wait, signal, shared, take, priority, ttl, renew, hold, once } = options;
    const { detached, newest, nested, note, onExpiring, [OUTCOME]: outcome } = options;
    return {
        wait, signal, shared, take, priority, ttl, renew, hold, once,
        detached, newest, nested, note, onExpiring, [OUTCOME]: outcome,
    };
}

/**
 * Makes the inherited options own ones. It keeps any others, which a subclass's acquire() may understand.
 * @param {LockOptions} options
 * @returns {LockOptions}
 */
function withInherited(options) {
    const known = Object.entries(copyLockOptions(options)).filter(([, value]) => value !== undefined);
    return { ...options, ...Object.fromEntries(known) };
}

/** @param {unknown} names */
function checkNames(names) {
    if (!Array.isArray(names) || names.length === 0) {
        throw new RedmutexError("invalid", "lockAll() requires an array of one or more names");
    }
    names.forEach(encodeName);
}

/**
 * Sorts out the last arguments of a call whose options may be left out.
 * @template {(held: never) => unknown} F
 * @param {string} call
 * @param {LockOptions | F | undefined} first
 * @param {F | undefined} second
 * @returns {[LockOptions | undefined, F]}
 */
function optionsAndCallback(call, first, second) {
    if (typeof first === "function" && second !== undefined) {
        throw new RedmutexError("invalid", "the options must come before the callback");
    }
    if (typeof first === "function") {
        return [undefined, first];
    }
    if (typeof second !== "function") {
        const hint = "use acquire() to take a lock without one";
        throw new RedmutexError("invalid", `${call}() requires a callback\nhint: ${hint}`);
    }
    return [first, second];
}

module.exports = {
    FLAG, LOCK_RULES, TEXT, TIME, checkNames, checkOptions, copyLockOptions, optionsAndCallback, withInherited,
};
