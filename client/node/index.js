// SPDX-License-Identifier: MIT
// The package's entry point, for both require and import. index.d.ts documents the interface.
"use strict";

const { Client } = require("./lib/client.js");
const { closeDefaultClients, defaultClient: client } = require("./lib/default-client.js");
const { subscribe } = require("./lib/events.js");
const { RedmutexError } = require("./lib/protocol.js");

/**
 * @template T
 * @param {string} name
 * @param {import("./index.js").LockOptions | import("./index.js").LockCallback<T> | undefined} options
 * @param {import("./index.js").LockCallback<T>} [callback]
 */
const lock = (name, options, callback) => client().lock(name, options, callback);

/**
 * @template T
 * @param {readonly string[]} names
 * @param {import("./index.js").LockOptions | import("./index.js").LockAllCallback<T> | undefined} options
 * @param {import("./index.js").LockAllCallback<T>} [callback]
 */
const lockAll = (names, options, callback) => client().lockAll(names, options, callback);

/** @type {typeof import("./index.js").acquire} */
const acquire = (name, options) => client().acquire(name, options);

/** @type {typeof import("./index.js").release} */
const release = (name, token) => client(token).release(name, token);

/** @type {typeof import("./index.js").exists} */
const exists = (name) => client().exists(name);

/** @type {typeof import("./index.js").setSlots} */
const setSlots = (name, slots) => client().setSlots(name, slots);

/** @type {typeof import("./index.js").info} */
const info = (name) => client().info(name);

/** @type {typeof import("./index.js").list} */
const list = (pattern, options) => client().list(pattern, options);

/** @type {typeof import("./index.js").queue} */
const queue = (name, options) => client().queue(name, options);

/** @type {typeof import("./index.js").close} */
const close = () => closeDefaultClients();

module.exports = {
    lock, lockAll, acquire, release, exists, setSlots, info, list, queue, subscribe, close, Client, RedmutexError,
};
