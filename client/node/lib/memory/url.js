// SPDX-License-Identifier: MIT
// memory://. All such URLs in a thread lead to the same broker.
"use strict";

const { isMainThread } = require("../builtins.js").workerThreads;
const { shared } = require("../shared.js");
const { warn } = require("../warning.js");
const { Broker } = require("./broker.js");
const { Settings } = require("./settings.js");

// Jest and Vitest run each test file in a worker, whose locks are meant to be its own.
const isTestFile = () => Symbol.for("$$jest-matchers-object") in globalThis;

/** @param {string} url */
function connectToMemory(url) {
    const settings = new Settings(url);
    if (!shared.broker && (!isMainThread || process.send) && !isTestFile()) {
        warn(`memory:// locks are not shared: this ${isMainThread ? "child process" : "worker thread"} has its own\n` +
            "hint: to share locks, use the URL of a Redis server, or REDMUTEX_SOCKET=user instead of a URL");
    }
    return (shared.broker ??= new Broker()).connect(settings);
}

module.exports = { connectToMemory };
