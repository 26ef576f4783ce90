// SPDX-License-Identifier: MIT
// Finds and runs the redmutex program, which starts the user daemon and the URL daemon.
"use strict";

const { childProcess, fs, path } = require("./builtins.js");

const NO_PROGRAM = "'redmutex' is not in PATH\nhint: this package has no program; " +
    "npm builds it when it installs from the git URL of redmutexd, unless scripts are disabled";

/**
 * @typedef {object} Outcome
 * @property {string} [failure] Why the program could not be run, with a hint. The other members are empty then.
 * @property {string} program
 * @property {number} status
 * @property {string} stdout
 * @property {string} stderr
 */

/** The program that came with this package, or else the one in PATH. */
function findProgram() {
    const machine = { x64: "x86_64", arm64: "aarch64" }[String(process.arch)];
    const directories = [...(process.env.PATH ?? "").split(":").filter(path.isAbsolute), "/usr/local/bin", "/usr/bin"];
    // An ES module bundle has no __dirname.
    const bundled = typeof __dirname === "string" ? [`${__dirname}/../bin/redmutex-linux-${machine}`] : [];
    return [...bundled, ...directories.map((directory) => `${directory}/redmutex`)].find(fs.existsSync);
}

/** @param {string} failure */
const failed = (failure) => ({ failure, program: "", status: -1, stdout: "", stderr: "" });

/**
 * @param {string[]} args
 * @param {string} input
 * @returns {Promise<Outcome>}
 */
async function runProgram(args, input = "") {
    const program = findProgram();
    if (!program) {
        return failed(NO_PROGRAM);
    }
    return new Promise((resolve) => {
        const { stdin } = childProcess.execFile(program, args, (error, stdout, stderr) => {
            const status = error ? error.code : 0;
            resolve(typeof status === "number" ? { program, status, stdout, stderr } : failed(String(error?.message)));
        });
        stdin?.on("error", () => undefined).end(input);
    });
}

/**
 * Runs the program without the event loop, which has stopped when the process exits.
 * @param {string[]} args
 * @param {import("node:child_process").SpawnSyncOptions} options
 */
function runProgramSync(args, options) {
    const program = findProgram();
    return program ? childProcess.spawnSync(program, args, options) : undefined;
}

module.exports = { runProgram, runProgramSync };
