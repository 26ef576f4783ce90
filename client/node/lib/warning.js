// SPDX-License-Identifier: MIT
// Process warnings, which Node.js prints unless the program handles them.
"use strict";

const NAME = "RedmutexWarning";

/** @param {string} message */
const warn = (message) => process.emitWarning(message, NAME);

/**
 * emitWarning() waits for the next tick, which never comes while the process exits.
 * @param {string} message
 */
const warnAtExit = (message) => void process.emit("warning", Object.assign(new Error(message), { name: NAME }));

module.exports = { warn, warnAtExit };
