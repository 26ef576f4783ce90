// SPDX-License-Identifier: MIT
// Named, fair locks between processes. All times are in milliseconds. A name is any text of up to 255 bytes without
// control characters.
//
// The module's functions use the daemon that REDMUTEX_URL or REDMUTEX_SOCKET selects, or else the system service. If
// the variables change, new calls go to the new daemon, and held locks stay where they are.
//
// The package also runs in Bun, Deno and jsdom. Its times always pass in real time, even under the fake timers of Jest
// and Vitest. With Sinon or node:test, import it before you enable fake timers.

declare global {
    interface SymbolConstructor {
        readonly asyncDispose: unique symbol;
    }
}

/** An unknown option is an error. */
export interface LockOptions {
    /**
     * How long to wait for the lock; 0 tries once. Default: Infinity.
     * A call also waits through a drain or an outage of Redis, and warns of an outage after 30 seconds.
     */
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
    /** Block others for at least this long, even after a release or a failure. `release({ rest: false })` ends that. */
    hold?: number | undefined;
    /**
     * For lock(): if the callback succeeds, calls with `once` fail with "already_done" for this long from the grant,
     * and for at least 5 seconds. After an error or an early release(), the next caller does the work.
     * This cannot be used with `hold`, `shared`, slots or a generator. If you nest two such calls, catch the inner
     * call's "already_done" inside the outer callback.
     */
    once?: number | undefined;
    /** Keep the lock after the process ends, until `ttl` is over or any process releases it by its token. */
    detached?: boolean | undefined;
    /** Replace an earlier waiter that also set `newest`. That waiter fails with the code "superseded". */
    newest?: boolean | undefined;
    /**
     * Reuse the lock of a parent `redmutex run`. Default: true with the user daemon, unless `wait` is 0.
     * NESTED LOCKS in redmutex(1) has the rules. Nesting relies on environment variables, so with Turborepo, add
     * `"globalPassThroughEnv": ["REDMUTEX_*"]` to turbo.json.
     *
     * A callback does not pass its lock on to the programs that it starts. They wait for the callback, unless they use
     * this option or `redmutex run --nested`.
     */
    nested?: boolean | undefined;
    /** A description of the holder, which `redmutex info` shows. */
    note?: string | undefined;
    /**
     * Called shortly before the lease ends (5 seconds or a third of it, whichever is less). Use it to finish a step
     * during an outage, or to extend a `ttl`: `onExpiring: (held) => held.extend()`. If that extension fails, the
     * client emits a RedmutexWarning, and does not try again.
     */
    onExpiring?: ((lock: Lock, left: number) => unknown) | undefined;
}

export interface ReleaseOptions {
    /** With false, the lock is free at once, without the cooldown of `hold`. Default: true. */
    rest?: boolean | undefined;
}

export interface Lock {
    readonly name: string;
    /**
     * Aborts when the lock is lost. Its reason is a RedmutexError with the code "lost".
     *
     * The client notices the end of a lease even if the daemon hangs. After the machine has slept or the event loop was
     * blocked, that can take up to two seconds. After a wait of nearly a whole lease, a lock counts as expired if the
     * daemon stalls just after the grant.
     *
     * The client emits a RedmutexWarning if the callback's error hides a loss. It also does so if nothing listens to
     * the signal of a lock that is not detached, and no call has reported the loss within ten seconds.
     */
    readonly signal: AbortSignal;
    /**
     * A fencing token, or undefined if fences are disabled. It grows with each exclusive lock, but can repeat or fall
     * if the store loses data. CAVEATS in redmutex(1) shows how to use it safely. In JSON, write `String(fence)`.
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
 *
 * Locks are not reentrant. If a call has waited ten seconds for a lock that its own process holds, it emits a
 * RedmutexWarning; `node --trace-warnings` shows where the call was made.
 *
 * Any number of calls can wait for one name. The client sends the first 768 to the daemon, and keeps the rest in its
 * own queue, in order. Other processes can overtake the calls in that queue. With the system service, all Node.js
 * processes of a user can together hold or wait for `max_locks_per_client` locks, 1,024 by default, not counting that
 * queue. Further calls fail with "limit".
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
 * `wait` limits the total time. A repeated name is locked only once. Each lock's `ttl` runs from its own grant, also
 * while the call waits for the other locks.
 *
 * ```js
 * import { lockAll } from "redmutex";
 *
 * await lockAll(["bob", "alice"], { wait: 5000 }, ({ signal, locks }) => transfer({ signal, fence: locks[0].fence }));
 * ```
 */
export function lockAll<T>(names: readonly string[], callback: LockAllCallback<T>): Promise<T>;
export function lockAll<T>(
    names: readonly string[], options: LockOptions | undefined, callback: LockAllCallback<T>,
): Promise<T>;

/**
 * Takes a lock, which lasts until it is released or the process ends. It does not keep the process alive.
 *
 * ```js
 * import { acquire } from "redmutex";
 *
 * await using held = await acquire("report", { signal: AbortSignal.timeout(30_000) });
 * console.log(held.fence);
 * ```
 *
 * `await using` releases the lock at the end of the block. If the block throws a loss, the release throws it too, and
 * the caller gets a SuppressedError without `code`. So to handle a loss, use lock(), or release in `finally`.
 */
export function acquire(name: string, options?: LockOptions): Promise<Lock>;

/**
 * Releases a lock that any process has taken. Rejects with the code "unlock_fail" if the lock has already ended, and
 * with "timed_out" if no daemon answers within the client's `timeout`. If the daemon crashes during the call,
 * "unlock_fail" can also mean that the call has released the lock.
 *
 * ```js
 * import { acquire, release } from "redmutex";
 *
 * const { token } = await acquire("export-42", { detached: true, ttl: 600_000, wait: 0 }); // in the web process
 * await release("export-42", token); // in the worker
 * ```
 *
 * Also use this for a detached lock after close(), when the lock's own release() rejects with "lost".
 */
export function release(name: string, token: string): Promise<void>;

/** Resolves to true if the lock is held, or if all its slots are. */
export function exists(name: string): Promise<boolean>;

/**
 * Sets how many callers can hold a lock at once (1 to 64). Requires the user daemon; other daemons take `slots` from
 * their configuration.
 *
 * ```js
 * import { lock, setSlots } from "redmutex";
 *
 * await setSlots("database", 4);
 * await lock("database", ({ slot }) => console.log(`using test_db_${slot}`));
 * ```
 */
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
 * `allHosts` requires `announce = yes`, which is the default with a URL. The waiters of other hosts have no `place`,
 * and are ordered by `waited`.
 */
export function queue(name: string, options?: HostOptions): Promise<Info[]>;

/**
 * Each attempt ends as "acquired", "busy" (also for "already_done") or "failed", and each acquired lock as "released"
 * or "lost". The end of a detached lock causes an event only if this client releases it.
 */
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
 * The listener's exceptions become warnings; with node:diagnostics_channel itself, they would be uncaught.
 * Returns a function that unsubscribes.
 *
 * ```js
 * import { Counter, Histogram } from "prom-client";
 * import { subscribe } from "redmutex";
 *
 * const events = new Counter({ name: "lock_events_total", help: "Lock events", labelNames: ["type"] });
 * const waits = new Histogram({ name: "lock_wait_seconds", help: "Time waited for a lock" });
 * const holds = new Histogram({ name: "lock_hold_seconds", help: "Time a lock was held" });
 * subscribe(({ type, waited, held }) => {
 *     events.inc({ type });
 *     if (held === undefined) waits.observe(waited / 1000);
 *     else holds.observe(held / 1000);
 * });
 * ```
 */
export function subscribe(listener: (event: LockEvent) => unknown): () => void;

/** Closes the connections of the module-level functions. The next call opens a new one. */
export function close(): Promise<void>;

export interface ClientOptions {
    /**
     * The path of a daemon's socket, or "user" for the user daemon. Node.js cannot use the user daemon's abstract
     * socket, so if the program has its own /tmp, as with `PrivateTmp=`, mount /tmp/redmutexd-UID into its sandbox.
     */
    socket?: string | undefined;
    /** Instead of a socket: the URL of a Redis server, or "memory://" for locks inside this process. */
    url?: string | undefined;
    /** How long to wait for a reply, on top of a request's own `wait`. Default: 10000. */
    timeout?: number | undefined;
    /**
     * How long calls wait for a restarting daemon. Default: 5000. With 0, the client never reconnects, and reports its
     * locks as lost when the daemon exits. They stay for up to a lease, unless you release them.
     */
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

/**
 * A connection to one daemon, opened on first use. The module-level functions share one client. A wait or a running
 * callback keeps the process alive, but an idle connection does not.
 *
 * If the system service or the user daemon stops, restarts or crashes, a lock stays, and the client reconnects. While
 * no daemon runs, the lock is lost when its lease ends, or after a minute if you use its `signal`. Holding a lock does
 * not start a stopped service, but any call does, including the release.
 *
 * For that, the client ties its locks to its process, since Node.js cannot receive the file descriptor that the other
 * clients use. In a worker thread, or in another pid namespace than the daemon, a lock is tied to the connection
 * instead. If the daemon then restarts while the event loop is blocked, the lock is kept for one more lease.
 *
 * With a URL, let a worker thread finish before its container exits, or its lock stays until the lease ends.
 */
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

/**
 * An error code. Most come from the daemon, and PROTOCOL.md describes them. The client raises the last five: its
 * connection has ended, the daemon cannot be reached or started, an argument is invalid, the lock was lost, or the
 * daemon did not answer.
 */
export type ErrorCode =
    | "already_done" | "already_locked" | "cancelled" | "deadlock" | "denied" | "internal" | "limit" | "line_too_long"
    | "shutting_down" | "superseded" | "syntax" | "unavailable" | "unknown_command" | "unknown_mutex"
    | "unlock_fail" | "unsupported"
    | "closed" | "connect" | "invalid" | "lost" | "timed_out";

export class RedmutexError extends Error {
    constructor(code: ErrorCode, message: string, details?: { reason?: string; cause?: unknown });
    readonly code: ErrorCode;
    /**
     * True for the code "unavailable", and for "connect" if the first login with a URL has failed. Since that may be
     * due to a wrong password, the client also emits a RedmutexWarning with the cause.
     */
    readonly isUnavailable?: boolean;
    /** For the code "already_done": the lock whose work is done. */
    readonly lockName?: string;
    /** Why a lock was lost, such as "expired", "unavailable", "broken", "disconnected", "closed" or "unknown". */
    readonly reason?: string;
}
