// SPDX-License-Identifier: MIT
// One connection to the daemon. Requests carry tags, so any number of them can be open at once.
"use strict";

const { once } = require("node:events");
const net = require("node:net");
const { setTimeout: sleep } = require("node:timers/promises");
const { MAX_REQUEST_BYTES, RedmutexError, parseError, parseLine } = require("./protocol.js");
const { now } = require("./time.js");

/** @import { Line, Reply } from "../index.js" */
/** @typedef {Reply & { connection: Connection, sentAt: number }} Answer */
/** @typedef {{ items: Line[], resolve: (reply: Reply) => void, reject: (error: unknown) => void }} Request */

const MAX_REPLY_BYTES = 4096;
const BACKLOG_RETRY_MS = 50;

class Connection {
    #socket;
    #input = "";
    #output = "";
    #nextTag = 1;
    /** @type {Map<string, Request>} */
    #requests = new Map();
    /** @type {RedmutexError | undefined} Why the connection has ended. */
    #error;
    /** @type {Map<string, { onLost: (reason: string) => void, onClose: () => void }>} Listeners, by token. */
    locks = new Map();

    /**
     * @param {string} path
     * @returns {Promise<Connection>}
     */
    static async open(path, attemptsLeft = 200) {
        const socket = net.connect({ path });
        try {
            await once(socket, "connect");
        } catch (cause) {
            const { code } = /** @type {NodeJS.ErrnoException} */ (cause);
            if (code === "EAGAIN" && attemptsLeft > 0) {
                await sleep(BACKLOG_RETRY_MS); // the daemon's backlog is full
                return Connection.open(path, attemptsLeft - 1);
            }
            if (code === "ENOENT" || code === "ECONNREFUSED") {
                const hint = "start the service, or set REDMUTEX_SOCKET=user for per-user locks";
                throw new RedmutexError("connect", `redmutexd is not running at ${path}\nhint: ${hint}`, { cause });
            }
            const denied = code === "EACCES" || code === "EPERM";
            const message = `cannot connect to ${path}: ${denied ? "permission denied" : code}`;
            throw new RedmutexError(denied ? "denied" : "connect", message, { cause });
        }
        return new Connection(socket);
    }

    /** @param {net.Socket} socket */
    constructor(socket) {
        this.#socket = socket.setEncoding("latin1").unref();
        socket.on("data", (/** @type {string} */ text) => this.#read(text));
        socket.on("error", () => this.close());
        socket.on("end", () => this.close());
    }

    get closed() {
        return this.#error !== undefined;
    }

    /**
     * Sends a request, and resolves to accept(answer). accept() runs before the next line is read, so that a new lock
     * is known before any event about it. The signal sends CANCEL; a request that has succeeded still resolves.
     * @template T
     * @param {string} line
     * @param {(answer: Answer) => T} accept
     * @param {AbortSignal} [signal]
     * @returns {Promise<T>}
     */
    async request(line, accept, signal) {
        if (this.#error) {
            throw this.#error;
        }
        if (line.length > MAX_REQUEST_BYTES) {
            throw new RedmutexError("invalid", "request too long; use a shorter name or note");
        }
        const tag = String(this.#nextTag++);
        const sentAt = now();
        const cancel = () => this.#write(`@c${tag} CANCEL ${tag}\n`);
        signal?.addEventListener("abort", cancel);
        try {
            this.#write(`@${tag} ${line}\n`);
            return await new Promise((resolve, reject) => {
                this.#requests.set(`@${tag}`, {
                    items: [],
                    resolve: (reply) => resolve(accept({ ...reply, connection: this, sentAt })),
                    reject,
                });
            });
        } finally {
            signal?.removeEventListener("abort", cancel);
        }
    }

    /** Disconnects, fails the open requests and notifies the locks. */
    close(error = new RedmutexError("closed", "the connection to redmutexd was closed")) {
        if (this.#error) {
            return;
        }
        this.#error = error;
        this.#socket.destroy();
        this.locks.forEach((lock) => lock.onClose());
        this.#requests.forEach((request) => request.reject(error));
        this.#requests.clear();
    }

    /** @param {string} text */
    #write(text) {
        if (this.#output !== "") {
            this.#output += text;
        } else if (this.#requests.size === 0) {
            this.#socket.write(text);
        } else {
            // If the daemon has exited, a write makes Node.js discard unread replies, and one of them may be a grant.
            // So read first: the event loop polls between two immediates.
            this.#output = text;
            setImmediate(setImmediate, () => {
                this.#socket.write(this.#output);
                this.#output = "";
            });
        }
    }

    /** @param {string} text */
    #read(text) {
        const lines = (this.#input + text).split("\n");
        this.#input = lines.pop() ?? "";
        for (const line of lines) {
            this.#dispatch(line.trim().split(/ +/));
        }
        if (this.#input.length > MAX_REPLY_BYTES) {
            this.close(new RedmutexError("internal", "unexpected reply from redmutexd: line too long"));
        }
    }

    /** @param {string[]} words */
    #dispatch([first = "", kind = "", ...rest]) {
        const request = this.#requests.get(first);
        if (first === "EVENT" && kind === "LOST") {
            const [, token = "", reason = "unknown"] = rest;
            this.locks.get(token)?.onLost(reason);
        } else if (first === "ERR") {
            this.close(parseError([kind, ...rest])); // the daemon has refused the connection
        } else if (request && kind === "ITEM") {
            request.items.push(parseLine(rest));
        } else if (request) {
            this.#requests.delete(first);
            if (kind === "OK") {
                request.resolve({ ...parseLine(rest), items: request.items });
            } else {
                request.reject(parseError(rest));
            }
        }
    }
}

module.exports = { Connection };
