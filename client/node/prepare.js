// SPDX-License-Identifier: MIT
// Builds the program when the package is installed from source. Other systems than Linux get only the library, and need
// neither a shell nor a compiler. Yarn runs this as "prepack", and the other installers as "prepare".
"use strict";

const { execFileSync, spawnSync } = require("node:child_process");
const { existsSync } = require("node:fs");
const { OWN_PROGRAM } = require("./lib/program.js");

const TOP = `${__dirname}/../..`;

/**
 * npm runs this script several times, so a program that is newer than all its sources is kept.
 * @param {string} program
 */
function isUpToDate(program) {
    const newerSources = ["proto", "common", "daemon", "client", "-type", "f", "-newer", program];
    return existsSync(program) && execFileSync("find", newerSources, { cwd: TOP }).length === 0;
}

if (process.platform === "linux" && OWN_PROGRAM && !isUpToDate(OWN_PROGRAM)) {
    const { error, status } = spawnSync("bash", ["scripts/program", OWN_PROGRAM], { cwd: TOP, stdio: "inherit" });
    if (error) {
        console.error(`redmutex: cannot build the program without bash: ${error.message}`);
    }
    process.exitCode = status ?? 1;
}
