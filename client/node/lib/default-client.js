// SPDX-License-Identifier: MIT
// The client of the module's functions, which follows the environment. A former one stays while it is in use.
"use strict";

const { Client, holdersOf } = require("./client.js");
const { soon } = require("./time.js");

/** @type {Map<string, Client>} By what selects the daemon. */
const clients = new Map();
/** @type {Set<Promise<unknown>>} */
const closing = new Set();
let isSweepDue = false;

function selection() {
    const url = process.env.REDMUTEX_URL;
    return url === undefined ? `socket ${process.env.REDMUTEX_SOCKET ?? ""}` : `url ${url}`;
}

/**
 * @param {string} key
 * @param {Client} client
 */
function retire(key, client) {
    const closed = client.close().finally(() => closing.delete(closed));
    clients.delete(key);
    closing.add(closed);
}

function closeUnused() {
    isSweepDue = false;
    for (const [key, client] of clients) {
        if (key !== selection() && holdersOf(client).every((holder) => holder.isIdle)) {
            retire(key, client);
        }
    }
}

/** @param {string} [token] Prefer the client that holds this lock. */
function defaultClient(token) {
    const key = selection();
    const client = clients.get(key) ?? new Client();
    clients.set(key, client);
    if (clients.size === 1) {
        return client;
    }
    if (!isSweepDue) {
        isSweepDue = true;
        soon(closeUnused); // a call that makes several requests looks idle between two of its promises
    }
    const holdsLock = (/** @type {Client} */ each) => token && holdersOf(each).some((holder) => holder.has(token));
    return clients.values().find(holdsLock) ?? client;
}

async function closeDefaultClients() {
    clients.forEach((client, key) => retire(key, client));
    await Promise.all(closing);
}

module.exports = { closeDefaultClients, defaultClient };
