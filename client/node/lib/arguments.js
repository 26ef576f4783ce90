// SPDX-License-Identifier: MIT
// Checks the arguments of the public calls.
"use strict";

const { RedmutexError } = require("./protocol.js");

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

module.exports = { FLAG, LOCK_RULES, TEXT, TIME, checkOptions };
