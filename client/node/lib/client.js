// SPDX-License-Identifier: MIT
// The public calls. index.d.ts documents them.
"use strict";

const { Backlog } = require("./backlog.js");
const { isMainThread } = require("./builtins.js").workerThreads;
const { now } = require("./clock.js");
const { addHeldLock, watchForDeadlock } = require("./deadlock.js");
const { describeBusy, mergeWaiters, toInfo, toInfos } = require("./info.js");
const { HeldLock } = require("./lock.js");
const { RedmutexError, addParents, formatOptions, formatRequest, hasCode } = require("./protocol.js");
const { Session } = require("./session.js");
const { keepAlive } = require("./time.js");

/** @import { Client as PublicClient, ClientOptions, Info, LockCallback, LockOptions } from "../index.js" */
/** @import { Options } from "./protocol.js" */

const SERVICE_SOCKET = "/run/redmutexd/redmutexd.sock";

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

/** The options that ACQUIRE can do without. */
const OPTIONAL = ["stoppable", "since", "id", "parent", "nest"];

/** @param {HeldLock} lock */
const undo = (lock) => lock.release({ rest: "no" });

/** @param {boolean} flag */
const yesOrNo = (flag) => (flag ? "yes" : "no");

/**
 * The options of ACQUIRE that stay the same when the request is repeated.
 * @param {LockOptions} options
 * @param {number} start When the program asked for the lock.
 * @returns {Options}
 */
function wireOptions({ shared, take, priority, ttl, renew = ttl === undefined, hold, newest, note }, start) {
    return {
        mode: shared ? "shared" : undefined,
        take: take === 1 ? undefined : take,
        priority: priority || undefined,
        ttl: ttl && Math.ceil(ttl),
        renew: yesOrNo(renew),
        hold: hold && Math.ceil(hold),
        newest: newest ? Math.round(start * 1000) : undefined,
        note: note || undefined,
    };
}

/**
 * The arguments come first, then REDMUTEX_URL, then REDMUTEX_SOCKET.
 * @param {string | undefined} socket
 * @param {string | undefined} url
 */
function chooseDaemon(socket, url) {
    if (socket && url !== undefined) {
        throw new RedmutexError("invalid", "a socket and a url cannot be used together");
    }
    url ??= socket ? undefined : process.env.REDMUTEX_URL;
    socket ||= process.env.REDMUTEX_SOCKET || SERVICE_SOCKET;
    return { socket: url ?? socket, isUrl: url !== undefined || socket.includes("://") };
}

// If the daemon ends between a grant and its reply, the repeated request finds its lock by its id.
let lastRequestId = Math.floor(Math.random() * 2 ** 52);

/** @implements {PublicClient} */
class Client {
    #session;
    #backlog = new Backlog();
    /** @type {Set<HeldLock>} */
    #locks = new Set();
    /** True if the process owns the locks, so that they survive a restart; false if the connection does. */
    #ownedByProcess;
    /** @type {RedmutexError | undefined} */
    #closed;
    /** When pid 1 exits, the kernel kills a private daemon before that could release the locks. */
    #releaseAtExit = () => {};

    /**
     * @param {string | ClientOptions} [socket]
     * @param {ClientOptions} [options]
     */
    constructor(socket, options) {
        if (typeof socket === "object" && socket !== null && options === undefined) {
            [socket, options] = [undefined, socket];
        }
        if (socket !== undefined && typeof socket !== "string") {
            throw new RedmutexError("invalid", 'the socket must be a path or "user"');
        }
        checkOptions(options === undefined ? {} : options, { url: TEXT, timeout: TIME, reconnect: TIME });
        const { url, timeout = 10_000, reconnect = 5000 } = options ?? {};
        this.#session = new Session(chooseDaemon(socket, url), timeout, reconnect);
        const { urlDaemon } = this.#session;
        if (urlDaemon && process.pid === 1) {
            this.#releaseAtExit = () => this.#locks.forEach((lock) => urlDaemon.releaseSync(lock.handle));
            process.on("exit", this.#releaseAtExit);
        }
        // A worker thread can end long before its process, and its locks must end with it.
        this.#ownedByProcess = isMainThread && reconnect > 0 && !urlDaemon;
    }

    /**
     * @template T
     * @param {string} name
     * @param {LockOptions | LockCallback<T> | undefined} options
     * @param {LockCallback<T>} [callback]
     * @returns {Promise<T>}
     */
    async lock(name, options, callback) {
        if (typeof options === "function") {
            if (callback !== undefined) {
                throw new RedmutexError("invalid", "the options must come before the callback");
            }
            return this.lock(name, undefined, options);
        }
        if (typeof callback !== "function") {
            throw new RedmutexError(
                "invalid",
                "lock() requires a callback\nhint: use acquire() to take a lock without one",
            );
        }
        const lock = await this.#acquire(name, options);
        let result;
        try {
            lock.throwIfLost();
            result = await keepAlive(callback(lock.handle));
        } catch (error) {
            await lock.release().catch(() => undefined);
            throw error;
        }
        await lock.release();
        return result;
    }

    /**
     * @param {string} name
     * @param {LockOptions} [options]
     */
    async acquire(name, options) {
        return (await this.#acquire(name, options)).handle;
    }

    /** @param {string} name */
    async exists(name) {
        const line = formatRequest("EXISTS", [name]);
        return this.#call(() => line, ({ words }) => words[0] === "true");
    }

    /**
     * @param {string} name
     * @param {number} slots
     */
    async setSlots(name, slots) {
        const line = formatRequest("SLOTS", [name], { slots: String(slots) });
        await this.#call(() => line, () => undefined);
    }

    /** @param {string} name */
    async info(name) {
        const line = formatRequest("INFO", [name]);
        const reply = await this.#call(() => line, (answer) => answer);
        return toInfo(name, reply, reply.items.map((slot) => toInfo(name, slot)));
    }

    /** @type {PublicClient["list"]} */
    async list(pattern = "*", options = {}) {
        checkOptions(options, { allHosts: FLAG });
        const line = formatRequest("LIST", [pattern], { hosts: this.#allHosts(options) ? "all" : undefined });
        return toInfos(await this.#call(() => line, ({ items }) => items));
    }

    /** @type {PublicClient["queue"]} */
    async queue(name, options = {}) {
        checkOptions(options, { allHosts: FLAG });
        /** @type {Info[]} */
        const here = [];
        /** @type {Info[]} */
        const elsewhere = [];
        for (;;) {
            const place = here.length + 1;
            const hosts = this.#allHosts(options) && place === 1 ? "all" : undefined;
            const line = formatRequest("QUEUE", [name], { place, hosts });
            const page = await this.#call(() => line, (answer) => answer);
            page.items.forEach((item) => ("place" in item.options ? here : elsewhere).push(toInfo(name, item)));
            if (here.length < place || here.length >= Number(page.options.waiters)) {
                return mergeWaiters(here, elsewhere);
            }
        }
    }

    /** @type {PublicClient["request"]} */
    async request(verb, words = [], options = {}) {
        const line = formatRequest(verb, words, options);
        const wait = options.wait === "forever" ? Infinity : Number(options.wait) || 0;
        // An unknown request may not be safe to repeat.
        const reply = await this.#call(() => line, (answer) => answer, { wait, patience: 0 });
        return { words: reply.words, options: reply.options, items: reply.items };
    }

    async close() {
        this.#closed ??= new RedmutexError("closed", "the client is closed");
        this.#session.abortCalls(this.#closed);
        await this.#session.flush(); // a grant may have crossed the cancellation
        await Promise.allSettled([...this.#locks].map((lock) => lock.revoke()));
        process.off("exit", this.#releaseAtExit);
        await this.#session.disconnect();
    }

    /**
     * The daemon of a URL serves only one container or unit, which is too narrow a default.
     * @param {import("../index.js").HostOptions} options
     */
    #allHosts({ allHosts = this.#session.urlDaemon !== undefined }) {
        return allHosts;
    }

    /** @type {Session["call"]} */
    #call(format, accept, options) {
        return this.#closed ? Promise.reject(this.#closed) : this.#session.call(format, accept, options);
    }

    /**
     * @param {string} name
     * @param {LockOptions} [options]
     */
    async #acquire(name, options = {}) {
        checkOptions(options, LOCK_RULES);
        const { wait = Infinity, signal, priority, newest } = options;
        const start = now();
        const stopWatching = wait > 0 ? watchForDeadlock(this.#session.socket, name) : undefined;
        try {
            const turn = this.#backlog.enter(name, start + wait, signal, wait > 0 && !priority && !newest);
            if (turn) {
                await turn;
            }
            const lock = await this.#requestLock(name, options, start).finally(() => this.#backlog.leave(name));
            await lock.confirmGrant();
            return lock;
        } finally {
            stopWatching?.();
        }
    }

    /**
     * The error for a lock that stayed busy. It names the holder, if the daemon still knows one.
     * @param {string} name
     * @param {Error} refusal
     * @param {AbortSignal | undefined} signal
     */
    async #busyError(name, refusal, signal) {
        const line = formatRequest("INFO", [name]);
        const reply = await this.#call(() => line, (answer) => answer, { signal, patience: 0 }).catch(() => undefined);
        const description = reply && describeBusy(toInfo(name, reply));
        return new RedmutexError("already_locked", description ?? `cannot lock '${name}': ${refusal.message}`);
    }

    /**
     * @param {string} name
     * @param {LockOptions} options
     * @param {number} start When the program asked for the lock.
     * @returns {Promise<HeldLock>}
     */
    async #requestLock(name, options, start) {
        const { wait = Infinity, nested, signal } = options;
        const fixed = formatRequest("ACQUIRE", [name], wireOptions(options, start));
        let ownedByProcess = this.#ownedByProcess;
        /** @type {unknown} */
        let firstConnection;
        const id = ++lastRequestId;

        /** @param {unknown} connection */
        const format = (connection) => {
            const left = wait > 0 ? Math.max(1, start + wait - now()) : 0;
            firstConnection ??= connection;
            return addParents(name, fixed + formatOptions({
                wait: left === Infinity ? "forever" : Math.ceil(left),
                owner: ownedByProcess ? `pid:${process.pid}` : undefined,
                stoppable: ownedByProcess ? "yes" : undefined,
                nest: nested === undefined ? undefined : yesOrNo(nested),
                id: ownedByProcess ? id : undefined,
                since: connection === firstConnection ? undefined : Math.round(start * 1000),
            }));
        };
        /** @param {import("./connection.js").Answer} grant */
        const accept = (grant) => {
            const lock = new HeldLock(this.#session, name, grant, ownedByProcess, options);
            this.#ownedByProcess &&= ownedByProcess;
            this.#locks.add(lock);
            lock.onEnd = addHeldLock(this.#session.socket, name);
            lock.onRelease = () => this.#locks.delete(lock);
            return lock;
        };

        for (;;) {
            try {
                return await this.#call(format, accept, { signal, wait, optional: OPTIONAL, undo });
            } catch (error) {
                if (hasCode(error, "denied") && ownedByProcess && firstConnection) {
                    ownedByProcess = false; // the daemon refuses pids from another pid namespace
                } else if (hasCode(error, "already_locked")) {
                    throw await this.#busyError(name, /** @type {Error} */ (error), signal);
                } else {
                    throw error;
                }
            }
        }
    }
}

module.exports = { Client };
