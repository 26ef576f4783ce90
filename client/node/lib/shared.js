// SPDX-License-Identifier: MIT
// The state that all copies of this package in a thread share. Bundlers and test runners load it more than once.
"use strict";

const KEY = Symbol.for("redmutex.shared.1");

function create() {
    const state = {
        /** The worker threads that this thread has started, and that still run. */
        nWorkers: 0,
    };
    process.on("worker", (worker) => {
        state.nWorkers++;
        worker.once("exit", () => state.nWorkers--);
    });
    return state;
}

if (!(KEY in globalThis)) {
    Object.defineProperty(globalThis, KEY, { value: create() });
}

module.exports = { shared: /** @type {ReturnType<typeof create>} */ (Reflect.get(globalThis, KEY)) };
