// SPDX-License-Identifier: MIT
// Finds and runs the redmutex program, which starts the user daemon and the URL daemon.
"use strict";

const { childProcess, fs, path } = require("./builtins.js");

const OWN_PROGRAM = ownPath();
const OTHER_SYSTEM = "hint: it was built for another system; the package of 'scripts/package npm' needs no libraries";
const LOADER_STATUS = 127;

/**
 * @typedef {object} Outcome
 * @property {string} [failure] Why the program could not be run, with a hint. The other members are empty then.
 * @property {string} program
 * @property {number} status
 * @property {string} stdout
 * @property {string} stderr
 */

/** File tracers, such as the one in Next.js, deploy the program only if they see this require() and these names. */
function ownPath() {
    try {
        const { join } = require("node:path");
        return {
            x64: join(__dirname, "../bin/redmutex-linux-x86_64"),
            arm64: join(__dirname, "../bin/redmutex-linux-aarch64"),
        }[String(process.arch)];
    } catch {
        return undefined; // an ES module bundle has neither require() nor __dirname
    }
}

/** @param {string} file */
function isExecutable(file) {
    try {
        fs.accessSync(file, fs.constants.X_OK);
        return fs.statSync(file).isFile();
    } catch {
        return false;
    }
}

/** The program in this package, if there is one. Zip files often lose its execute bits, so this restores them. */
function findOwnProgram() {
    if (!OWN_PROGRAM || !fs.existsSync(OWN_PROGRAM)) {
        return undefined;
    }
    try {
        const { mode } = fs.statSync(OWN_PROGRAM);
        if (!(mode & 0o111)) {
            fs.chmodSync(OWN_PROGRAM, (mode & 0o777) | ((mode & 0o444) >> 2));
        }
    } catch {
        // Only the file's owner can do that. Running the program reports the problem.
    }
    return OWN_PROGRAM;
}

/** The program that the user has named, or else the one in this package, or else the one in PATH. */
function findProgram() {
    const named = process.env.REDMUTEX_PROGRAM;
    if (named) {
        return named.includes("/") ? named : `./${named}`; // execFile() would search PATH
    }
    const own = findOwnProgram();
    const directories = [...(process.env.PATH ?? "").split(":").filter(path.isAbsolute), "/usr/local/bin", "/usr/bin"];
    return [...(own ? [own] : []), ...directories.map((each) => `${each}/redmutex`)].find(isExecutable) ?? own;
}

function explainMissingProgram() {
    const isInPackage = typeof __dirname !== "undefined" && fs.existsSync(`${__dirname}/program.js`);
    const advice = isInPackage
        ? `this copy of the package has no program for ${process.arch}; install it with its build script allowed`
        : "a bundle has no program; mark 'redmutex' as external (in Next.js, with serverExternalPackages)";
    return `'redmutex' is not in PATH\nhint: ${advice}, or set REDMUTEX_PROGRAM to the program`;
}

/**
 * Returns why the program could not run, or undefined if the error is its own exit status.
 * @param {string} program
 * @param {import("node:child_process").ExecFileException} error
 */
function explainError(program, { code, signal, message }, stderr = "") {
    const problem = `cannot run ${program}`;
    if (typeof code === "number") {
        // glibc's loader exits with 1 if a library is too old. Its messages begin with the program's path.
        const isFromLoader = code === LOADER_STATUS || stderr.startsWith(`${program}: `);
        const [reason] = stderr.replace(`${program}: `, "").split("\n");
        return isFromLoader ? `${problem}: ${reason}\n${OTHER_SYSTEM}` : undefined;
    } else if (signal) {
        return `${program} was killed by signal ${signal}`;
    } else if (!fs.existsSync(program) || !fs.statSync(program).isFile()) {
        return `${problem}: ${code}\nhint: REDMUTEX_PROGRAM must be the program's path`;
    } else if (code === "ENOENT") {
        return `${problem}: its dynamic loader is missing\n${OTHER_SYSTEM}`;
    } else if (code === "EACCES") {
        const hint = "deploy it with mode 755 (chmod +x), on a file system that is not mounted noexec";
        return `${problem}: Permission denied\nhint: ${hint}`;
    }
    return `${problem}: ${message}`;
}

/** @param {string} failure */
const failed = (failure) => ({ failure, program: "", status: -1, stdout: "", stderr: "" });

/**
 * @param {string[]} args
 * @param {string} input
 * @param {{ env?: NodeJS.ProcessEnv, signal?: AbortSignal }} options
 * @param {(line: string) => void} [onLine] Gets each line of the output as soon as it is complete.
 * @returns {Promise<Outcome>}
 */
async function runProgram(args, input = "", options = {}, onLine = () => {}) {
    const program = findProgram();
    if (!program) {
        return failed(explainMissingProgram());
    }
    return new Promise((resolve) => {
        const child = childProcess.execFile(program, args, options, (error, stdout, stderr) => {
            const failure = error && explainError(program, error, stderr);
            resolve(failure ? failed(failure) : { program, status: Number(error?.code ?? 0), stdout, stderr });
        });
        let partial = "";
        child.stdout?.on("data", (text) => {
            const lines = `${partial}${text}`.split("\n");
            partial = lines.pop() ?? "";
            lines.forEach((line) => onLine(line));
        });
        child.stdin?.on("error", () => undefined).end(input);
    }).catch((error) => failed(String(explainError(program, error)))); // execFile() throws the rarer errors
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

module.exports = { OWN_PROGRAM, runProgram, runProgramSync };
