// SPDX-License-Identifier: MIT
// Clocks and timers. Only keepAlive() keeps the process running.
"use strict";

const os = require("node:os");

const RESOLUTION_MS = 10; // of now()
const TICK_MS = 1000; // timers stop while the machine sleeps, so alarms check the clock this often
const LATE_MS = 100; // a timer that is this late was held up by a blocked event loop, or by sleep

/** Milliseconds on CLOCK_BOOTTIME, the clock of leases. Unlike performance.now(), it includes sleep. */
const now = () => Math.round(os.uptime() * 1000);

/**
 * Calls back at a time on that clock, after pending input has been read. Returns a function that cancels the alarm.
 * @param {number} time
 * @param {() => void} callback
 * @param {number} grace If the alarm is late, postpone it once by this much: the daemon had no chance to answer.
 */
function alarm(time, callback, grace = 0) {
    /** @type {NodeJS.Timeout | undefined} */
    let timer;
    /** @type {NodeJS.Immediate | undefined} */
    let immediate;
    const arm = () => {
        timer = setTimeout(ring, Math.max(1, Math.min(time - now(), TICK_MS))).unref();
    };
    const ring = () => {
        if (grace > 0 && now() > time + LATE_MS) {
            time = now() + grace;
            grace = 0;
        }
        if (now() < time) {
            arm();
        } else {
            immediate = setImmediate(callback);
        }
    };
    arm();
    return () => {
        clearTimeout(timer);
        clearImmediate(immediate);
    };
}

/**
 * Keeps the process running until a promise settles.
 * @template T
 * @param {T | PromiseLike<T>} promise
 * @returns {Promise<T>}
 */
async function keepAlive(promise) {
    const timer = setInterval(() => undefined, 2 ** 30);
    try {
        return await promise;
    } finally {
        clearInterval(timer);
    }
}

module.exports = { RESOLUTION_MS, TICK_MS, alarm, keepAlive, now };
