// SPDX-License-Identifier: MIT
// Named, fair locks between processes. All times are in milliseconds.

declare global {
    interface SymbolConstructor {
        readonly asyncDispose: unique symbol;
    }
}

export interface LockOptions {
    /** How long to wait for the lock; 0 tries once. Default: Infinity. */
    wait?: number | undefined;
    /** Cancels the wait, which then rejects with the signal's reason. It has no effect once the lock is held. */
    signal?: AbortSignal | undefined;
    /** Take a shared lock instead of an exclusive one. */
    shared?: boolean | undefined;
    /** How many of the lock's slots to take at once. Default: 1. */
    take?: number | "all" | undefined;
    /** 0 to 100. Among this user's waiters, the highest priority is served first. Default: 0. */
    priority?: number | undefined;
    /** Expire the lock after this time, unless it is extended or `renew` is set. */
    ttl?: number | undefined;
    /** Let the daemon renew the lease. Default: true, unless `ttl` is set. */
    renew?: boolean | undefined;
    /** Block others for at least this long, even if the lock is released earlier. */
    hold?: number | undefined;
    /** Replace an earlier waiter that also set `newest`. That waiter fails with the code "superseded". */
    newest?: boolean | undefined;
    /** Reuse the lock if a parent `redmutex run` holds it. Default: true with a per-user daemon. */
    nested?: boolean | undefined;
    /** A description of the holder, which `redmutex info` shows. */
    note?: string | undefined;
}

export interface Lock {
    readonly name: string;
    /** Aborts when the lock is lost. Its reason is a RedmutexError with the code "lost". */
    readonly signal: AbortSignal;
    /** A fencing token that increases with each new holder. Undefined if fences are disabled. */
    readonly fence: bigint | undefined;
    /** The lowest of `slots`. */
    readonly slot: number | undefined;
    /** The slot numbers held (1-based). Empty for a lock without slots. */
    readonly slots: readonly number[];
    /** Identifies the lock to `redmutex release`. Don't log it: anybody who knows it can release the lock. */
    readonly token: string;
    /** Extends the lease to `ttl` from now (default: the previous ttl). Resolves to the remaining time. */
    extend(ttl?: number): Promise<number>;
    /** Releases the lock, and rejects with the code "lost" if it was lost. Further calls have no effect. */
    release(): Promise<void>;
    /** Calls release(), for `await using`. */
    [Symbol.asyncDispose](): Promise<void>;
}

export type LockCallback<T> = (lock: Lock) => T | PromiseLike<T>;

/**
 * Holds a lock while the callback runs, and resolves to the callback's result.
 * Rejects with the callback's error, or else with the code "lost" if the lock was lost in the meantime.
 */
export function lock<T>(name: string, callback: LockCallback<T>): Promise<T>;
export function lock<T>(name: string, options: LockOptions | undefined, callback: LockCallback<T>): Promise<T>;

/** Takes a lock, which lasts until it is released or the process ends. */
export function acquire(name: string, options?: LockOptions): Promise<Lock>;

/** Resolves to true if the lock is held, or if all its slots are. */
export function exists(name: string): Promise<boolean>;

/** Sets how many callers can hold a lock at once (1 to 64). Requires a per-user daemon. */
export function setSlots(name: string, slots: number): Promise<void>;

export interface ClientOptions {
    /** How long to wait for a reply, on top of a request's own `wait`. Default: 10000. */
    timeout?: number | undefined;
    /** How long calls wait for a restarting daemon. With 0, the client never reconnects. Default: 5000. */
    reconnect?: number | undefined;
}

/** An OK or ITEM line of the protocol, with its options decoded. */
export interface Line {
    words: string[];
    options: Record<string, string>;
}

export interface Reply extends Line {
    items: Line[];
}

/** A connection to one daemon, opened on first use. The module-level functions share a client for REDMUTEX_SOCKET. */
export class Client {
    /** @param socket A path, or "user" for the per-user daemon. Default: REDMUTEX_SOCKET, or the system service. */
    constructor(socket?: string, options?: ClientOptions);
    lock<T>(name: string, callback: LockCallback<T>): Promise<T>;
    lock<T>(name: string, options: LockOptions | undefined, callback: LockCallback<T>): Promise<T>;
    acquire(name: string, options?: LockOptions): Promise<Lock>;
    exists(name: string): Promise<boolean>;
    setSlots(name: string, slots: number): Promise<void>;
    /** Sends a raw protocol request, such as `request("INFO", ["build"])`. The first argument is the lock name. */
    request(verb: string, words?: readonly string[], options?: Record<string, string | number>): Promise<Reply>;
    /** Cancels pending waits, releases all locks (aborting their signals), and disconnects. */
    close(): Promise<void>;
}

/** An error code. The last five are raised by the client; the others come from the daemon. */
export type ErrorCode =
    | "already_locked" | "cancelled" | "deadlock" | "denied" | "internal" | "limit" | "line_too_long"
    | "shutting_down" | "superseded" | "syntax" | "unavailable" | "unknown_command" | "unknown_mutex"
    | "unlock_fail" | "unsupported"
    | "closed" | "connect" | "invalid" | "lost" | "timed_out";

export class RedmutexError extends Error {
    constructor(code: ErrorCode, message: string, details?: { reason?: string; cause?: unknown });
    readonly code: ErrorCode;
    /** Why a lock was lost, such as "expired", "broken" or "disconnected". */
    readonly reason?: string;
}
