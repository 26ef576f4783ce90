// SPDX-License-Identifier: MIT
// Describes this program for the daemon's history.
"use strict";

const { encode } = require("./protocol.js");

const MAX_TEXT_BYTES = 400; // of each option of JOB, after encoding
const SPACE = encode(" ");

/** @param {string} word */
const quote = (word) => (/^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/**
 * Returns the first words, as many as fit with a space after each.
 * @param {string[]} words
 * @param {number} room
 */
function fitting(words, room) {
    let used = 0;
    return words.filter((word) => (used += word.length + SPACE.length) <= room);
}

/**
 * Quotes and encodes a command line. If it is too long, leaves out words in the middle.
 * @param {string[]} argv
 */
function encodeCommand(argv) {
    const words = argv.map((word) => encode(quote(word)));
    if (fitting(words, MAX_TEXT_BYTES).length === words.length) {
        return words.join(SPACE);
    }
    const head = [...fitting(words, MAX_TEXT_BYTES / 2), "..."];
    const tail = fitting([...words].reverse(), MAX_TEXT_BYTES - head.join(SPACE).length).reverse();
    // The daemon masks a secret by the option before it, so a value must not lose its option.
    const isValue = !/^-|=/.test(tail[0] ?? "");
    return [...head, ...tail.slice(isValue ? 1 : 0)].join(SPACE);
}

function encodeDirectory() {
    try {
        return encode(process.cwd());
    } catch {
        return ""; // it was removed
    }
}

/** Formats JOB without its tag. */
function formatJob() {
    const command = encodeCommand([process.argv0, ...process.execArgv, ...process.argv.slice(1)]);
    const directory = encodeDirectory();
    const hasDirectory = directory !== "" && directory.length <= MAX_TEXT_BYTES;
    return `JOB command=${command} brief=no${hasDirectory ? ` dir=${directory}` : ""}`;
}

module.exports = { formatJob };
