// SPDX-License-Identifier: MIT
// Finds the user's daemon, and starts it if necessary. Node.js can't reach its abstract socket, so this uses the file.
"use strict";

const { fs } = require("./builtins.js");
const { Connection } = require("./connection.js");
const { runProgram } = require("./program.js");
const { RedmutexError, hasCode } = require("./protocol.js");
const { warn } = require("./warning.js");

const EXIT_DENIED = 77;
const START_ATTEMPTS = 3; // an idle daemon may exit just after it was found

/**
 * Runs the command, which starts or upgrades the daemon and checks its owner and its configuration.
 * @returns {Promise<string | undefined>} Why the command could not be run. A running daemon can still be used then.
 */
async function ensureDaemon() {
    const { failure, program, status, stderr } = await runProgram(["--user", "ping"]);
    const text = stderr.trim().replace(/^redmutex: /, "");
    if (!failure && status !== 0) {
        const message = text || `${program} exited with status ${status}`;
        throw new RedmutexError(status === EXIT_DENIED ? "denied" : "connect", message);
    }
    if (text) {
        warn(text);
    }
    return failure;
}

/**
 * Translates a uid to the one outside of any user namespace, like user_socket_uid() in common/user_socket.c.
 * @param {number} uid
 */
function outerUid(uid) {
    try {
        let outer = 0;
        for (const row of fs.readFileSync("/proc/self/uid_map", "latin1").trim().split("\n")) {
            const [inside = 0, outside = 0, count = 0] = row.trim().split(/ +/).map(Number);
            if (uid >= inside && uid < inside + count) {
                outer = outside + uid - inside;
            }
        }
        return outer === 0 && fs.statSync("/proc").uid !== uid ? uid : outer;
    } catch {
        return uid;
    }
}

/**
 * Anybody can create a directory in /tmp, and Node.js can't ask who is listening. Only its owner and mode tell.
 * @param {string} directory
 * @param {number} uid
 */
function isPrivate(directory, uid) {
    const stat = fs.lstatSync(directory, { throwIfNoEntry: false });
    return stat !== undefined && stat.isDirectory() && stat.uid === uid && (stat.mode & 0o7777) === 0o700;
}

/**
 * Resolves to undefined if no daemon listens in the directory, or in the one that it uses if that name is taken.
 * @param {string} directory
 * @param {number} uid
 */
async function tryConnect(directory, uid) {
    const directories = [directory, directory.replace("redmutexd", "redmutexd2")];
    for (const each of directories.filter((each) => isPrivate(each, uid))) {
        try {
            return await Connection.open(`${each}/redmutexd.sock`);
        } catch (error) {
            if (!hasCode(error, "connect")) {
                throw error;
            }
        }
    }
    return undefined;
}

/** @param {boolean} reconnecting True skips the command's checks if a daemon runs: a holder must not be refused. */
async function connectToUserDaemon(reconnecting) {
    const uid = process.geteuid?.() ?? -1;
    const directory = `/tmp/redmutexd-${outerUid(uid)}`;
    let connection = reconnecting ? await tryConnect(directory, uid) : undefined;
    let failure;
    for (let attempt = 0; !connection && !failure && attempt < START_ATTEMPTS; attempt++) {
        failure = await ensureDaemon();
        connection = await tryConnect(directory, uid);
    }
    if (connection) {
        return connection;
    }
    if (fs.lstatSync(directory, { throwIfNoEntry: false }) && !isPrivate(directory, uid)) {
        const message = `refusing to use ${directory}: it must be a directory owned by you with mode 0700`;
        throw new RedmutexError("denied", message);
    }
    if (failure) {
        throw new RedmutexError("connect", `cannot start your redmutexd: ${failure}`);
    }
    const hint = "see 'redmutex --user status'";
    throw new RedmutexError("connect", `cannot reach your redmutexd at ${directory}/redmutexd.sock\nhint: ${hint}`);
}

module.exports = { connectToUserDaemon };
