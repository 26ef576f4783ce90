// SPDX-License-Identifier: MIT
// Tells subscribers what happens to the locks of this thread, for their metrics.
"use strict";

const { diagnosticsChannel, util } = require("./builtins.js");
const { RedmutexError } = require("./protocol.js");
const { warn } = require("./warning.js");

/** @import { LockEvent } from "../index.js" */

const NAME = "redmutex:lock";

/** @type {{ readonly hasSubscribers: boolean, publish(event: LockEvent): void }} */
const channel = diagnosticsChannel.channel(NAME);

/**
 * Node.js treats the exception of a channel's subscriber as uncaught, which would end the process and its locks.
 * @type {typeof import("../index.js").subscribe}
 */
function subscribe(listener) {
    if (typeof listener !== "function") {
        throw new RedmutexError("invalid", "subscribe() requires a function");
    }
    /** @param {unknown} event */
    const guarded = async (event) => {
        try {
            await listener(/** @type {LockEvent} */ (event));
        } catch (error) {
            warn(`a listener for lock events has failed: ${util.inspect(error)}`);
        }
    };
    diagnosticsChannel.subscribe(NAME, guarded);
    return () => void diagnosticsChannel.unsubscribe(NAME, guarded);
}

module.exports = { channel, subscribe };
