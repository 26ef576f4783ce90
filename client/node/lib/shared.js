// SPDX-License-Identifier: MIT
// The state that all copies of this package in a thread share. Bundlers and test runners load it more than once.
"use strict";

/** @import { Broker } from "./memory/broker.js" */
/** @import { Stream } from "./connection.js" */
/** @typedef {{ connect(): Stream, outer?: TestBroker, isClosed?: boolean }} TestBroker */

const KEY = Symbol.for("redmutex.shared.1");

function create() {
    return {
        /** The broker of memory://, once it has been used. */
        broker: /** @type {Broker | undefined} */ (undefined),
        /** The broker of the running test, which replaces every daemon and URL. */
        testBroker: /** @type {TestBroker | undefined} */ (undefined),
        /** The locks of real daemons that are held or waited for. */
        nRealLocks: 0,
    };
}

if (!(KEY in globalThis)) {
    Object.defineProperty(globalThis, KEY, { value: create() });
}

module.exports = { shared: /** @type {ReturnType<typeof create>} */ (Reflect.get(globalThis, KEY)) };
