// SPDX-License-Identifier: MIT
// CLOCK_BOOTTIME, the clock of leases. Unlike performance.now(), it includes the time that the machine sleeps.
//
// Only os.uptime() reads that clock, and it is slow and coarse. So now() adds an offset to the monotonic clock. The
// offset changes only during a sleep, which shows as a jump of the wall clock.
"use strict";

const { os, perfHooks } = require("./builtins.js");

const RESOLUTION_MS = 10; // now() can miss a sleep that is shorter than this
const CHECK_MS = 1000; // the wall clock can be set, so the offset is checked this often even without a jump

// Fake timers must not stop this clock. They replace process.hrtime() and the global `performance`, which
// process.uptime() calls in Deno.
const processAge = process.uptime.bind(process);
const monotonic = process.versions.deno
    ? perfHooks.performance.now.bind(perfHooks.performance)
    : () => processAge() * 1000;

// In Node.js, hrtime() is CLOCK_MONOTONIC, so this is exact on a machine that has never slept.
let offset = Number(process.hrtime.bigint()) / 1e6 - monotonic();
let wallOffset = Date.now() - monotonic();
let checkedAt = -Infinity;

/** Compares the offset with os.uptime(), and corrects it if the two disagree. */
function checkOffset() {
    const before = monotonic();
    const uptime = os.uptime();
    const wall = Date.now();
    checkedAt = monotonic();

    // Bun, Deno, and Node.js without /proc/uptime report whole seconds. Windows counts in ticks of 16 ms.
    const tolerance = Number.isInteger(uptime) || process.platform !== "linux" ? 1000 : RESOLUTION_MS;
    const [lowest, highest] = [uptime * 1000 - checkedAt - tolerance, uptime * 1000 - before + tolerance];
    const jump = wall - checkedAt - wallOffset;
    const guesses = jump > RESOLUTION_MS ? [offset + jump, offset] : [offset];
    offset = guesses.find((guess) => guess >= lowest && guess <= highest) ?? uptime * 1000 - checkedAt;
    wallOffset = wall - checkedAt;
}

/** Milliseconds since the machine was started. */
function now() {
    const time = monotonic();
    if (time - checkedAt > CHECK_MS || Math.abs(Date.now() - time - wallOffset) > RESOLUTION_MS) {
        checkOffset();
    }
    return time + offset;
}

module.exports = { RESOLUTION_MS, now };
