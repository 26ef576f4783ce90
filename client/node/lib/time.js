// SPDX-License-Identifier: MIT
// Alarms on the clock of leases. They share one timer, which keeps the process running only after ref().
"use strict";

const { now } = require("./clock.js");
const { List } = require("./list.js");
// Not the globals: test runners replace those with fake timers, and jsdom with a browser's.
const { clearTimeout, setImmediate, setTimeout } = require("./builtins.js").timers;

const TICK_MS = 1000; // timers stop while the machine sleeps, so alarms check the clock this often
const LATE_MS = 100; // a timer that is this late was held up by a blocked event loop, or by sleep

/** @type {List<{ time: number, callback: () => void, postponeMs: number }>} */
const alarms = new List();
/** @type {NodeJS.Timeout | undefined} It is left running when an alarm is cancelled, so the next alarm can use it. */
let timer;
let timerDue = Infinity;
let nKeepingAlive = 0;

/** @param {number} time When ring() must run at the latest. */
function startTimer(time) {
    if (timer && timerDue <= time) {
        return;
    }
    const start = now();
    clearTimeout(timer);
    timerDue = Math.min(time, start + TICK_MS);
    timer = setTimeout(ring, Math.max(1, timerDue - start));
    if (nKeepingAlive === 0) {
        timer.unref();
    }
}

function ring() {
    const time = now();
    let next = Infinity;
    for (const entry of alarms.entries()) {
        const due = entry.value;
        if (due.postponeMs > 0 && time > due.time + LATE_MS) {
            due.time = time + due.postponeMs;
            due.postponeMs = 0;
        }
        if (time < due.time) {
            next = Math.min(next, due.time);
        } else {
            setImmediate(() => entry.remove() && due.callback());
        }
    }
    timer = undefined;
    if (!alarms.isEmpty || nKeepingAlive > 0) {
        startTimer(next);
    }
}

/**
 * Calls back at a time of now(), after pending input has been read. Returns a function that cancels the alarm.
 * @param {number} time
 * @param {() => void} callback
 * @param {number} postponeMs If the alarm is late, postpone it once by this much: the daemon had no chance to answer.
 */
function alarm(time, callback, postponeMs = 0) {
    const entry = alarms.add({ time, callback, postponeMs });
    startTimer(time);
    return () => void entry.remove();
}

/**
 * Does not keep the process running.
 * @param {number} ms
 * @returns {Promise<void>}
 */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms).unref());

/** @param {() => void} callback */
const soon = (callback) => void setImmediate(callback);

/**
 * Calls back once pending input has been read: the event loop polls between two immediates.
 * @param {() => void} callback
 */
const afterInput = (callback) => soon(() => soon(callback));

/** Keeps the process running until unref(). */
function ref() {
    if (nKeepingAlive++ === 0) {
        startTimer(Infinity);
        timer?.ref();
    }
}

function unref() {
    if (--nKeepingAlive === 0) {
        timer?.unref();
    }
}

/**
 * Keeps the process running until a promise settles.
 * @template T
 * @param {T | PromiseLike<T>} promise
 * @returns {Promise<T>}
 */
async function keepAlive(promise) {
    ref();
    try {
        return await promise;
    } finally {
        unref();
    }
}

module.exports = { TICK_MS, afterInput, alarm, keepAlive, ref, sleep, soon, unref };
