// SPDX-License-Identifier: MIT
// Finds the user daemon, and starts it if necessary. Node.js can't reach its abstract socket, so this uses the file.
"use strict";

const { fs, path } = require("./builtins.js");
const { Connection } = require("./connection.js");
const { runProgram } = require("./program.js");
const { RedmutexError, hasCode } = require("./protocol.js");
const { warn } = require("./warning.js");

/** @type {Record<number, import("../index.js").ErrorCode | undefined>} By the command's exit status. */
const CODES = { 70: "unsupported", 77: "denied" };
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
        throw new RedmutexError(CODES[Number(status)] ?? "connect", message);
    }
    if (text) {
        warn(text);
    }
    return failure;
}

/** The daemon's socket files, as the command finds them. */
async function askForSockets() {
    const { stdout } = await runProgram(["--user", "status", "--json"]);
    try {
        return /** @type {string[]} */ (JSON.parse(stdout).sockets.filter(path.isAbsolute));
    } catch {
        return []; // the daemon has exited meanwhile
    }
}

/** The effective uid, as the kernel knows it. Under fakeroot(1), geteuid() returns 0. */
function kernelUid() {
    try {
        return Number(/^Uid:\s+\d+\s+(\d+)/m.exec(fs.readFileSync("/proc/self/status", "latin1"))?.[1]);
    } catch {
        return process.geteuid?.() ?? -1;
    }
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
 * Resolves to undefined if no daemon of this user listens on any of the sockets.
 * @param {string[]} sockets
 * @param {number} uid
 */
async function tryConnect(sockets, uid) {
    for (const socket of sockets.filter((each) => isPrivate(path.dirname(each), uid))) {
        try {
            return await Connection.open(socket);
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
    const uid = kernelUid();
    const directory = `/tmp/redmutexd-${outerUid(uid)}`;
    const usual = `${directory}/redmutexd.sock`;
    const find = async () => await tryConnect([usual], uid) ?? tryConnect(await askForSockets(), uid);
    let connection = reconnecting ? await find() : undefined;
    let failure;
    for (let attempt = 0; !connection && !failure && attempt < START_ATTEMPTS; attempt++) {
        failure = await ensureDaemon();
        connection = await find();
    }
    if (connection) {
        return connection;
    }
    if (fs.lstatSync(directory, { throwIfNoEntry: false }) && !isPrivate(directory, uid)) {
        const message = `refusing to use ${directory}: it must be a directory owned by you with mode 0700`;
        throw new RedmutexError("denied", message);
    }
    if (failure) {
        throw new RedmutexError("connect", `cannot start the user daemon: ${failure}`);
    }
    const hint = "see 'redmutex --user status'";
    throw new RedmutexError("connect", `cannot reach the user daemon at ${usual}\nhint: ${hint}`);
}

module.exports = { connectToUserDaemon };
