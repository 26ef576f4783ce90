// SPDX-License-Identifier: MIT
// The URL daemon, which `redmutex url-socket` finds or starts.
"use strict";

const { now } = require("./clock.js");
const { Connection } = require("./connection.js");
const { planGoodbye } = require("./goodbye.js");
const { runProgram } = require("./program.js");
const { RedmutexError, hasCode } = require("./protocol.js");
const { warn } = require("./warning.js");

/** @import { Attempt } from "./endpoint.js" */

const START_ATTEMPTS = 3; // an idle daemon may exit just after it was found
const LOGIN_FAILURES_MAX = 8;

/** @type {string[]} Those that were reported since the last login. */
let loginFailures = [];

/**
 * A program that checks `isUnavailable` would take a wrong password for an outage, and might never show it.
 * @param {string} message
 */
function reportLoginFailure(message) {
    if (!loginFailures.includes(message)) {
        loginFailures = [...loginFailures, message].slice(-LOGIN_FAILURES_MAX);
        warn(message);
    }
}

/**
 * The starter warns of a long login while that continues.
 * @param {string} line
 */
function forwardWarning(line) {
    if (line.startsWith("warning ")) {
        warn(line.slice("warning ".length).replace("; hint: ", "\nhint: "));
    }
}

/**
 * @param {string} url
 * @param {Attempt} attempt
 */
async function findSocket(url, { deadline, signal }) {
    const wait = deadline === Infinity ? -1 : Math.max(0, Math.ceil(deadline - now()));
    const env = { ...process.env, REDMUTEX_WAIT_MS: String(wait) };
    const outcome = await runProgram(["url-socket"], url, { env, signal }, forwardWarning);
    const { failure, program, status, stdout, stderr } = outcome;
    if (failure) {
        throw new RedmutexError("connect", `cannot start the URL daemon: ${failure}`);
    }
    for (const [, word, text = ""] of stdout.matchAll(/^(\w+) (.*)$/gm)) {
        if (word === "socket") {
            loginFailures = [];
            return text;
        } else if (word === "error") {
            const message = text.replace(/^\w+ /, "").replace("; hint: ", "\nhint: ");
            const code = text.startsWith("invalid ") ? "invalid" : "connect";
            const isUnavailable = text.startsWith("connect ");
            if (isUnavailable) {
                reportLoginFailure(message);
            }
            throw new RedmutexError(code, message, { isUnavailable });
        }
    }
    const why = stderr && `: ${stderr}`;
    throw new RedmutexError("connect", `'${program} url-socket' exited with status ${status}${why.trimEnd()}`);
}

/**
 * @param {string} url
 * @param {Attempt} attempt
 */
async function connectToUrlDaemon(url, attempt) {
    for (let attemptsLeft = START_ATTEMPTS; ; attemptsLeft--) {
        const path = await findSocket(url, attempt);
        try {
            const connection = await Connection.open(path);
            connection.sendsEarly = true; // a grant that is missed as this daemon exits could not be resumed anyway
            return planGoodbye(connection);
        } catch (error) {
            if (attemptsLeft === 1 || !hasCode(error, "connect")) {
                throw error;
            }
        }
    }
}

module.exports = { connectToUrlDaemon };
