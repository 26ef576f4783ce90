// SPDX-License-Identifier: MIT
// Chooses where a client gets its locks.
"use strict";

const { now } = require("./clock.js");
const { Connection } = require("./connection.js");
const { RedmutexError, hasCode } = require("./protocol.js");
const { sleep } = require("./time.js");
const { connectToUrlDaemon } = require("./url.js");
const { connectToUserDaemon } = require("./user.js");
const { warn } = require("./warning.js");

/**
 * @typedef {object} Attempt
 * @property {boolean} reconnecting
 * @property {number} deadline Until when the caller is willing to wait for its lock.
 * @property {AbortSignal} signal
 */
/**
 * @typedef {object} Endpoint
 * @property {"socket" | "url" | "memory"} kind
 * @property {string} address A path, "user", or a URL, which may contain a password.
 * @property {(attempt: Attempt) => Promise<Connection>} open
 */

const SERVICE_SOCKET = "/run/redmutexd/redmutexd.sock";
const NEW_SOCKET_MS = 1000;
const RETRY_MS = 50;

let hasWarnedOfUrl = false;

function requireLinux() {
    if (process.platform !== "linux") {
        const hint = "for tests and development, set REDMUTEX_URL=memory://; for real locks, use WSL or a container";
        throw new RedmutexError("unsupported", `real locks require Linux, not ${process.platform}\nhint: ${hint}`);
    }
}

/**
 * @param {() => import("./connection.js").Stream} connect
 * @returns {Endpoint}
 */
const memoryEndpoint = (connect) =>
    ({ kind: "memory", address: "memory://", open: async () => new Connection(connect()) });

/**
 * @param {string} url
 * @returns {Endpoint}
 */
const urlEndpoint = (url) => ({
    kind: "url",
    address: url,
    async open(attempt) {
        requireLinux();
        return connectToUrlDaemon(url, attempt);
    },
});

/**
 * A new socket denies its clients until it has got its group.
 * @param {string} socket
 */
async function reopen(socket) {
    const end = now() + NEW_SOCKET_MS;
    for (;;) {
        try {
            return await Connection.open(socket);
        } catch (error) {
            if (!hasCode(error, "denied") || now() >= end) {
                throw error;
            }
        }
        await sleep(RETRY_MS);
    }
}

/**
 * @param {string} socket
 * @param {boolean} lacksUrl True if the program has passed an undefined `url`, as from an unset variable.
 * @returns {Endpoint}
 */
const socketEndpoint = (socket, lacksUrl) => ({
    kind: "socket",
    address: socket,
    async open({ reconnecting }) {
        requireLinux();
        if (lacksUrl && !hasWarnedOfUrl) {
            hasWarnedOfUrl = true;
            warn(`option 'url' is undefined, so this client uses ${socket === "user" ? "the user daemon" : socket}, ` +
                "whose locks other hosts may not share\nhint: check for an unset variable, or leave the option out");
        }
        if (socket === "user") {
            return connectToUserDaemon(reconnecting);
        }
        return reconnecting ? reopen(socket) : Connection.open(socket);
    },
});

/**
 * The options come first, then REDMUTEX_URL, then REDMUTEX_SOCKET.
 * @param {string | undefined} socket
 * @param {import("../index.js").ClientOptions} options
 */
function chooseEndpoint(socket, options) {
    if (socket && options.url !== undefined) {
        throw new RedmutexError("invalid", "a socket and a url cannot be used together");
    }
    const url = options.url ?? (socket ? undefined : process.env.REDMUTEX_URL);
    const address = url ?? (socket || process.env.REDMUTEX_SOCKET || SERVICE_SOCKET);
    const unquoted = address.trim().replace(/^(["'])(.*)\1$/, "$2"); // as from Docker's --env-file
    if (/^memory:\/\//i.test(unquoted)) {
        return memoryEndpoint(() => require("./memory/url.js").connectToMemory(unquoted));
    }
    const isUrl = url !== undefined || address.includes("://");
    return isUrl ? urlEndpoint(address) : socketEndpoint(address, !socket && "url" in options);
}

module.exports = { chooseEndpoint, memoryEndpoint };
