// SPDX-License-Identifier: MIT
// Finds the user's daemon, and starts it if necessary. Node.js can't reach its abstract socket, so this uses the file.
"use strict";

const { childProcess, fs, path, util } = require("./builtins.js");
const { Connection } = require("./connection.js");
const { RedmutexError, hasCode } = require("./protocol.js");

const EXIT_DENIED = 77;
const START_ATTEMPTS = 3; // an idle daemon may exit just after it was found
const NO_PROGRAM = "'redmutex' is not in PATH\nhint: this package has no program; " +
    "npm builds it when it installs from the git URL of redmutexd, unless scripts are disabled";

/** The program that came with this package, or else the one in PATH. */
function findProgram() {
    const machine = { x64: "x86_64", arm64: "aarch64" }[String(process.arch)];
    const directories = [...(process.env.PATH ?? "").split(":").filter(path.isAbsolute), "/usr/local/bin", "/usr/bin"];
    // An ES module bundle has no __dirname.
    const bundled = typeof __dirname === "string" ? [`${__dirname}/../bin/redmutex-linux-${machine}`] : [];
    return [...bundled, ...directories.map((directory) => `${directory}/redmutex`)].find(fs.existsSync);
}

/**
 * Runs the command, which starts or upgrades the daemon and checks its owner and its configuration.
 * @returns {Promise<string | undefined>} Why the command could not be run. A running daemon can still be used then.
 */
async function ensureDaemon() {
    const program = findProgram();
    if (!program) {
        return NO_PROGRAM;
    }
    /** @param {string} stderr */
    const text = (stderr) => stderr.trim().replace(/^redmutex: /, "");
    try {
        const { stderr } = await util.promisify(childProcess.execFile)(program, ["--user", "ping"]);
        if (stderr) {
            process.emitWarning(text(stderr), "RedmutexWarning");
        }
        return undefined;
    } catch (error) {
        const { code, stderr, message } = /** @type {Error & { code: unknown, stderr: string }} */ (error);
        if (typeof code !== "number") {
            return message;
        }
        throw new RedmutexError(code === EXIT_DENIED ? "denied" : "connect", text(stderr) || message);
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

module.exports = { NO_PROGRAM, connectToUserDaemon, findProgram };
