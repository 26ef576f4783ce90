// SPDX-License-Identifier: MIT
// Locks for an application's tests. They stay inside the process, and work on every system.

declare global {
    interface SymbolConstructor {
        readonly dispose: unique symbol;
    }
}

export interface BrokerOptions {
    /** The number of slots for each name or pattern, such as `{ "gpu-*": 4 }`. Default: 1 for all names. */
    slots?: Readonly<Record<string, number>> | undefined;
}

export interface WaitOptions {
    /** Meanwhile, a call that has a `wait` fails at once instead of waiting, as if that time had passed. */
    skipWaits?: boolean | undefined;
}

export interface HoldOptions extends WaitOptions {
    shared?: boolean | undefined;
    note?: string | undefined;
}

export interface TestBroker {
    /** Holds a lock, or one of its slots, as another host would. Throws if the lock is not free. */
    hold(name: string, options?: HoldOptions): { release(): void };
    /** Takes a lock away from the program, and resolves when its signal has aborted. Default reason: "replaced". */
    lose(name: string, reason?: string): Promise<void>;
    /** With false, calls fail with the code "unavailable" once their `wait` is over. Held locks stay. */
    setAvailable(isAvailable: boolean, options?: WaitOptions): void;
    /** Ends the broker's locks and waits, and lets the clients use their own daemons again. */
    close(): void;
    /** Calls close(), for `using`. */
    [Symbol.dispose](): void;
}

/**
 * Opens an empty broker. Until it is closed, every client in this thread uses it, whatever its URL or socket.
 * A broker that is already open is hidden for that time. Throws if a real lock is held or waited for.
 */
export function broker(options?: BrokerOptions): TestBroker;
