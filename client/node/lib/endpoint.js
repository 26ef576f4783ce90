// SPDX-License-Identifier: MIT
// Chooses where a client gets its locks.
"use strict";

const { Connection } = require("./connection.js");
const { RedmutexError } = require("./protocol.js");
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
 * @property {"socket" | "url"} kind
 * @property {string} address A path, "user", or a URL, which may contain a password.
 * @property {(attempt: Attempt) => Promise<Connection>} open
 */

const SERVICE_SOCKET = "/run/redmutexd/redmutexd.sock";

let hasWarnedOfUrl = false;

function requireLinux() {
    if (process.platform !== "linux") {
        throw new RedmutexError("unsupported", `redmutex runs only on Linux, not on ${process.platform}`);
    }
}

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
        return socket === "user" ? connectToUserDaemon(reconnecting) : Connection.open(socket);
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
    const path = socket || process.env.REDMUTEX_SOCKET || SERVICE_SOCKET;
    const isUrl = url !== undefined || path.includes("://");
    return isUrl ? urlEndpoint(url ?? path) : socketEndpoint(path, !socket && "url" in options);
}

module.exports = { chooseEndpoint };
