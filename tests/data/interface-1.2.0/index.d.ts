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
    /** Let the daemon renew the lease. Default: true, unless `ttl` or `detached` is set. */
    renew?: boolean | undefined;
    /** Block others for at least this long, even if the lock is released earlier. */
    hold?: number | undefined;
    /** For lock(): if the callback succeeds, calls with `once` fail with "already_done" for this long. */
    once?: number | undefined;
    /** Keep the lock after the process ends, until `ttl` is over or any process releases it by its token. */
    detached?: boolean | undefined;
    /** Replace an earlier waiter that also set `newest`. That waiter fails with the code "superseded". */
    newest?: boolean | undefined;
    /** Reuse the lock of a parent `redmutex run`. Default: true with the user daemon, unless `wait` is 0. */
    nested?: boolean | undefined;
    /** A description of the holder, which `redmutex info` shows. */
    note?: string | undefined;
    /** Called shortly before the lease ends (5 seconds or a third of it, whichever is less), in time to extend it. */
    onExpiring?: ((lock: Lock, left: number) => unknown) | undefined;
}

export interface ReleaseOptions {
    /** With false, the lock is free at once, without the cooldown of `hold`. Default: true. */
    rest?: boolean | undefined;
}

export interface Lock {
    readonly name: string;
    /** Aborts when the lock is lost. Its reason is a RedmutexError with the code "lost". */
    readonly signal: AbortSignal;
    /**
     * A fencing token, or undefined if fences are disabled. It grows with each exclusive lock, but can repeat or fall
     * if the store loses data. CAVEATS in redmutex(1) shows how to use it safely.
     */
    readonly fence: bigint | undefined;
    /** The lowest of `slots`. */
    readonly slot: number | undefined;
    /** The slot numbers held (1-based). Empty for a lock without slots. */
    readonly slots: readonly number[];
    /** Identifies the lock to release(). Don't log it: anybody who knows it can release the lock. */
    readonly token: string;
    /** Extends the lease to `ttl` from now (default: the previous ttl). Resolves to the remaining time. */
    extend(ttl?: number): Promise<number>;
    /** Like release(), with options. */
    // eslint-disable-next-line @typescript-eslint/unified-signatures -- without a parameter, it fits any callback
    release(options: ReleaseOptions): Promise<void>;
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

export interface Locks {
    /** Aborts when any of the locks is lost. */
    readonly signal: AbortSignal;
    /** In the order of the names. */
    readonly locks: readonly Lock[];
}

export type LockAllCallback<T> = (held: Locks) => T | PromiseLike<T>;

/**
 * Like lock(), for all of the names or none. They are taken in sorted order, so two such calls cannot deadlock.
 * `wait` limits the total time.
 */
export function lockAll<T>(names: readonly string[], callback: LockAllCallback<T>): Promise<T>;
export function lockAll<T>(
    names: readonly string[], options: LockOptions | undefined, callback: LockAllCallback<T>,
): Promise<T>;

/** Takes a lock, which lasts until it is released or the process ends. */
export function acquire(name: string, options?: LockOptions): Promise<Lock>;

/** Releases a lock that any process has taken. Rejects with the code "unlock_fail" if the lock has already ended. */
export function release(name: string, token: string): Promise<void>;

/** Resolves to true if the lock is held, or if all its slots are. */
export function exists(name: string): Promise<boolean>;

/** Sets how many callers can hold a lock at once (1 to 64). Requires the user daemon. */
export function setSlots(name: string, slots: number): Promise<void>;

/** The state of a lock, of one of its slots, or of a waiter. Members that are unknown or don't apply are missing. */
export interface Info {
    name: string;
    /** Undefined if the store is unreachable. With slots, true means that none is free. */
    locked?: boolean | undefined;
    /** "here" for a client of this daemon, "elsewhere" for anybody else. */
    holder?: "here" | "elsewhere" | "none";
    /** The number of waiters on this host. */
    waiters?: number;
    /** The number of waiters on other hosts, with `announce = yes`. */
    waitersElsewhere?: number;
    /** The time until the cooldown ends. */
    resting?: number;
    /** True if that cooldown follows a success with `once`. */
    done?: boolean;
    /** True if Redis has lost the lock, which is kept until its holder ends. */
    lost?: boolean;
    /** Whether `name` is a pattern from the configuration. */
    family: boolean;
    /** The number of names in use that match the pattern. */
    members?: number;

    /** The store's URL without its password, or "local:". */
    url?: string;
    /** The lock's key in Redis. */
    key?: string;
    /** Why the store is not accepting new locks, such as "full". */
    store?: string;
    /** The store's error, while it is failing. */
    failure?: string;

    /** The process of the holder or waiter. */
    pid?: number;
    uid?: number;
    /** That process's name. */
    comm?: string;
    note?: string;
    /** The host and the user name of a holder or waiter on another host. */
    host?: string;
    user?: string;
    /** The command line and its directory. Only their own user and root see them. */
    command?: string;
    dir?: string;
    shared: boolean;
    /** The number of shared holders on this host. */
    holders?: number;
    /** "connection", "none", "pid:N" or "pidfd". */
    owner?: string;
    fence?: bigint;
    /** The time since the lock was granted. */
    held?: number;
    /** The time for which the holder's command usually holds this lock. */
    usual?: number;
    /** The time until the lease ends. */
    ttl?: number;
    /** The time since the holder's host last renewed the lock, if it has stopped doing so. */
    silent?: number;
    /** The number of locks that enclose this one, and that are nested in it. */
    depth?: number;
    children?: number;

    /** The number of slots, and how many are in use. */
    slots?: number;
    taken?: number;
    /** The slots that are held or cooling down. */
    places: Info[];
    /** The slot's number, for an entry of `places`. */
    slot?: number;
    /** How many slots the holder has or the waiter wants, if more than one. */
    take?: number;
    /** All slots of a holder that has several. */
    slotList?: number[];

    /** A waiter's position in the queue, from 1. For info(), that of this client's own waiting call. */
    place?: number;
    /** How many waiters on other hosts arrived before that call. */
    aheadElsewhere?: number;
    /** What that call is waiting for, if not simply the holder: see INFO in the protocol. */
    blocker?: string;
    priority?: number;
    /** The time since a waiter joined the queue. */
    waited?: number;
    /** The time until an absent waiter's kept position expires. */
    away?: number;
}

export interface HostOptions {
    /** Include other hosts. Default: true with a URL, otherwise false. */
    allHosts?: boolean | undefined;
}

/** Resolves to the state of a lock and its holder. */
export function info(name: string): Promise<Info>;

/**
 * Lists the configured and active locks that this user can access. In the pattern, * matches any text.
 * `allHosts` scans all keys in each store.
 */
export function list(pattern?: string, options?: HostOptions): Promise<Info[]>;

/**
 * Lists a lock's waiters in the order in which they will be served.
 * `allHosts` requires `announce = yes`. The waiters of other hosts have no `place`, and are ordered by `waited`.
 */
export function queue(name: string, options?: HostOptions): Promise<Info[]>;

/** Each attempt ends as "acquired", "busy" or "failed", and each acquired lock as "released" or "lost". */
export interface LockEvent {
    readonly type: "acquired" | "busy" | "failed" | "released" | "lost";
    readonly name: string;
    /** The time from the call until the lock was acquired, or until the attempt ended. */
    readonly waited: number;
    /** For "released" and "lost": how long the lock was held. */
    readonly held?: number | undefined;
    /** For "released" and "lost": whether the callback had thrown by then. */
    readonly failed?: boolean | undefined;
    /** For "lost": the error's `reason`. */
    readonly reason?: string | undefined;
    /** For "busy", "failed" and "lost". */
    readonly error?: unknown;
}

/**
 * Listens to the diagnostics channel "redmutex:lock", which has the events of all clients in this thread.
 * The listener's exceptions become warnings. Returns a function that unsubscribes.
 */
export function subscribe(listener: (event: LockEvent) => unknown): () => void;

/** Closes the connections of the module-level functions. The next call opens a new one. */
export function close(): Promise<void>;

export interface ClientOptions {
    /** The path of a daemon's socket, or "user" for the user daemon. */
    socket?: string | undefined;
    /** Instead of a socket: the URL of a Redis server, or "memory://" for locks inside this process. */
    url?: string | undefined;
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

/** A connection to one daemon, opened on first use. The module-level functions share one client. */
export class Client {
    /** Without `socket` or `url`, this uses REDMUTEX_URL, then REDMUTEX_SOCKET, and then the system service. */
    constructor(options?: ClientOptions);
    /** @param socket A path, or "user" for the user daemon. */
    constructor(socket?: string, options?: ClientOptions);
    lock<T>(name: string, callback: LockCallback<T>): Promise<T>;
    lock<T>(name: string, options: LockOptions | undefined, callback: LockCallback<T>): Promise<T>;
    lockAll<T>(names: readonly string[], callback: LockAllCallback<T>): Promise<T>;
    lockAll<T>(names: readonly string[], options: LockOptions | undefined, callback: LockAllCallback<T>): Promise<T>;
    acquire(name: string, options?: LockOptions): Promise<Lock>;
    release(name: string, token: string): Promise<void>;
    exists(name: string): Promise<boolean>;
    setSlots(name: string, slots: number): Promise<void>;
    info(name: string): Promise<Info>;
    list(pattern?: string, options?: HostOptions): Promise<Info[]>;
    queue(name: string, options?: HostOptions): Promise<Info[]>;
    /** Sends a raw protocol request, such as `request("INFO", ["build"])`. The first argument is the lock name. */
    request(verb: string, words?: readonly string[], options?: Record<string, string | number>): Promise<Reply>;
    /** Cancels pending waits, aborts all signals, releases the locks that are not detached, and disconnects. */
    close(): Promise<void>;
}

/** An error code. The last five are raised by the client; the others come from the daemon. */
export type ErrorCode =
    | "already_done" | "already_locked" | "cancelled" | "deadlock" | "denied" | "internal" | "limit" | "line_too_long"
    | "shutting_down" | "superseded" | "syntax" | "unavailable" | "unknown_command" | "unknown_mutex"
    | "unlock_fail" | "unsupported"
    | "closed" | "connect" | "invalid" | "lost" | "timed_out";

export class RedmutexError extends Error {
    constructor(code: ErrorCode, message: string, details?: { reason?: string; cause?: unknown });
    readonly code: ErrorCode;
    /** True for the code "unavailable", and for "connect" if the first login with a URL has failed. */
    readonly isUnavailable?: boolean;
    /** For the code "already_done": the lock whose work is done. */
    readonly lockName?: string;
    /** Why a lock was lost, such as "expired", "unavailable", "broken" or "disconnected". */
    readonly reason?: string;
}
