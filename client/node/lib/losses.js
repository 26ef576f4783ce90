// SPDX-License-Identifier: MIT
// Makes sure that each lost lock reaches the program: as an exception, through its signal, or else as a warning.
"use strict";

const { now } = require("./clock.js");
const { alarm } = require("./time.js");
const { warn, warnAtExit } = require("./warning.js");

const DELIVERY_MS = 10_000; // how long a program has to learn of a loss from release() or extend()

/** @type {WeakSet<Error>} */
const delivered = new WeakSet();
/** @type {Map<Error, () => void>} The losses that nothing has delivered yet, and how to cancel their alarms. */
const pending = new Map();

const reportPending = () => pending.forEach((_, loss) => warnAtExit(loss.message));

/**
 * Reports a loss after a while, or when the process exits, unless it has been delivered by then.
 * @param {Error} loss
 */
function expectDelivery(loss) {
    if (pending.size === 0) {
        process.prependListener("exit", reportPending);
    }
    pending.set(loss, alarm(now() + DELIVERY_MS, () => reportLoss(loss)));
}

/** @param {Error} loss */
function markDelivered(loss) {
    delivered.add(loss);
    pending.get(loss)?.();
    if (pending.delete(loss) && pending.size === 0) {
        process.off("exit", reportPending);
    }
}

/** @param {Error | undefined} loss */
const isDelivered = (loss) => loss !== undefined && delivered.has(loss);

/** @param {Error} loss */
function reportLoss(loss) {
    markDelivered(loss);
    warn(loss.message);
}

module.exports = { expectDelivery, isDelivered, markDelivered, reportLoss };
