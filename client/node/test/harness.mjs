// SPDX-License-Identifier: MIT
// Real daemons, scripted daemons and child processes for the tests.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import os from "node:os";
import path from "node:path";
import { createInterface } from "node:readline";
import nodeTest from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { Client } from "../index.js";
import { HeldLock } from "../lib/lock.js";
import { markDelivered } from "../lib/losses.js";

export const PACKAGE = fileURLToPath(new URL("..", import.meta.url));
export const TOP = path.resolve(PACKAGE, "../..");
const BUILD = path.resolve(fs.existsSync("config.status") ? "." : process.env.BUILD_DIR || `${TOP}/build`);
export const COMMAND = `${BUILD}/client/redmutex`;
export const DAEMON = `${BUILD}/daemon/redmutexd`;
export const TOKEN = `${"A".repeat(43)}=`;
const TIMEOUT_MS = 60_000;
const EXIT_SKIPPED = 77;

assert.ok([COMMAND, DAEMON].every(fs.existsSync), `nothing is built in ${BUILD}\nhint: run make, or set BUILD_DIR`);
for (const name of ["REDMUTEX_HELD", "REDMUTEX_PROGRAM", "REDMUTEX_SOCKET", "REDMUTEX_URL"]) {
    delete process.env[name];
}

/** Why the tests of this file cannot run, if they can't. */
let skip;

export const skipAll = (reason) => (skip = reason);

/** Runs a program of tests/ as `make check` would. */
export const runHelper = (program, args, options) =>
    spawnSync(`${TOP}/tests/${program}`, args, { cwd: BUILD, env: { ...process.env, srcdir: TOP }, ...options });

/** Runs this file again in namespaces that hide the real user daemon. Call it before the first test. */
export function enterOwnMachine() {
    if (process.env.OWN_MACHINE_UID && fs.existsSync("/mnt/own-machine")) {
        return;
    }
    const probe = runHelper("node/in_own_machine.py", ["true"], { encoding: "utf8" });
    if (probe.status === EXIT_SKIPPED) {
        skipAll(probe.stdout.replace("SKIP: ", "").trim());
        return;
    }
    const again = [process.execPath, ...process.execArgv, process.argv[1]];
    process.exit(runHelper("node/in_own_machine.py", again, { stdio: "inherit" }).status ?? 1);
}

/** Cleanup functions of the running test. Tests run one at a time. */
let cleanups = [];
/** Fails the running test if it makes no progress. */
let timer;

/** The locks that the running test has lost. If it ignores a loss, the warning would come during a later test. */
const lostLocks = [];
const { lose } = HeldLock.prototype;
HeldLock.prototype.lose = function (reason) {
    lostLocks.push(this.handle);
    lose.call(this, reason);
};

/** Restarts the timeout, for a test that has many steps. */
export const noteProgress = () => timer?.refresh();

export function test(name, body) {
    nodeTest(name, { skip }, async (context) => {
        // The timeout option of node:test would start the next test without these cleanups.
        const timeout = new Promise((_, reject) => (timer = setTimeout(reject, TIMEOUT_MS, new Error("timed out"))));
        try {
            await Promise.race([body(context), timeout]);
        } finally {
            clearTimeout(timer);
            timer = undefined;
            for (const cleanup of cleanups.reverse()) {
                await cleanup();
            }
            cleanups = [];
            for (const { signal } of lostLocks.splice(0)) {
                markDelivered(signal.reason);
            }
        }
    });
}

export const afterTest = (cleanup) => cleanups.push(cleanup);

/** Polls until the condition returns a true value, and returns it. */
export async function until(condition) {
    for (const end = performance.now() + TIMEOUT_MS; performance.now() < end; await sleep(5)) {
        const value = await condition();
        if (value) {
            return value;
        }
    }
    assert.fail(`timed out waiting for ${condition}`);
}

export const aborted = (signal) => until(() => signal.reason);

export function blockEventLoop(ms) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

/** Runs a function that can move the clock of leases forward, as a sleep of the machine does. */
export async function withClock(body) {
    const [uptime, wallClock] = [os.uptime, Date.now];
    let slept = 0;
    os.uptime = () => uptime() + slept / 1000;
    Date.now = () => wallClock() + slept;
    try {
        await body((ms) => (slept += ms));
    } finally {
        [os.uptime, Date.now] = [uptime, wallClock];
    }
}

/** Returns an array that collects the messages of this test's warnings. */
export function collectWarnings() {
    const [messages, { emitWarning }] = [[], process];
    process.emitWarning = (message) => messages.push(message);
    cleanups.push(() => (process.emitWarning = emitWarning));
    return messages;
}

export function connect(socket, options) {
    const client = new Client(socket, options);
    cleanups.push(() => client.close());
    return client;
}

export function temporaryDirectory() {
    const directory = fs.mkdtempSync(path.join(os.tmpdir(), "rmx"));
    cleanups.push(() => fs.rmSync(directory, { recursive: true }));
    return directory;
}

function lineReader(input) {
    const lines = createInterface({ input })[Symbol.asyncIterator]();
    return async () => (await lines.next()).value;
}

/** Starts a process. It has readLine(), and `exited`, a promise of its exit status or signal. */
export function start([program, ...args], env = {}, stderr = "inherit") {
    // With NODE_TEST_CONTEXT, a child that uses node:test would report in the runner's binary format.
    const inherited = { ...process.env, NODE_TEST_CONTEXT: undefined };
    const child = spawn(program, args, { env: { ...inherited, ...env }, stdio: ["pipe", "pipe", stderr] });
    child.readLine = lineReader(child.stdout);
    child.exited = once(child, "exit").then(([status, signal]) => status ?? signal);
    cleanups.push(() => child.kill("SIGKILL") && child.exited);
    if (process.env.NODE_V8_COVERAGE && program === process.execPath) {
        cleanups.push(() => Promise.race([child.exited, sleep(2000)])); // it saves its coverage when it exits
    }
    return child;
}

/** The command line that runs a script in which `redmutex` is this package. */
export const node = (script) =>
    [process.execPath, "-e", `const redmutex = require(${JSON.stringify(PACKAGE)}); (async () => { ${script} })()`];

async function accepts(socket) {
    const peer = net.connect(socket);
    return once(peer, "connect").then(() => true, () => false).finally(() => peer.destroy());
}

export async function startRedis(...options) {
    const directory = temporaryDirectory();
    const socket = `${directory}/redis`;
    const defaults = ["--port", "0", "--unixsocket", socket, "--save", "", "--dir", directory];
    const redis = start(["redis-server", ...defaults, ...options]);
    await until(() => accepts(socket));
    return { process: redis, url: `unix://${socket}` };
}

/** A busy machine can exceed the daemon's default timeouts for its store. A test may set shorter ones. */
const longTimeouts = (settings) =>
    ["connect_timeout_ms", "command_timeout_ms"]
        .filter((key) => !settings.includes(key))
        .map((key) => `${key}=${TIMEOUT_MS}`);

/** Adds long timeouts to a URL that has no parameters. */
export const patientUrl = (url) => `${url}?${longTimeouts(url).join("&")}`;

/** Starts a daemon with a state file, in which "gpu" has three slots. */
export async function startDaemon({ url = "local:", defaults = "", program = DAEMON } = {}) {
    const directory = temporaryDirectory();
    const socket = `${directory}/sock`;
    fs.writeFileSync(`${directory}/ini`, [
        "[redmutexd]", `socket = ${socket}`, `state_file = ${directory}/state`,
        "[defaults]", `url = ${url}`, defaults, ...longTimeouts(defaults),
        "[mutex *]", "[mutex gpu]", "slots = 3", "",
    ].join("\n"));
    const daemon = {
        socket,
        config: `${directory}/ini`,
        env: { REDMUTEX_SOCKET: socket },
        forgetLocks: () => fs.rmSync(`${directory}/state`),
        async start() {
            this.process = start([program, "-c", this.config], {}, "ignore");
            await until(() => accepts(socket));
            // Close the clients while their daemon still runs.
            cleanups.splice(position, 0, cleanups.pop());
        },
        async stop(signal) {
            this.process.kill(signal);
            await this.process.exited;
        },
    };
    const position = cleanups.length;
    await daemon.start();
    return daemon;
}

/** Resolves when the daemon has this many waiters for a name. */
export const waiters = (client, name, count) =>
    until(async () => Number((await client.request("INFO", [name])).options.waiters) === count);

/** Plays the daemon for one connection. expect() checks the next request, and returns a function that answers it. */
export async function scriptedDaemon() {
    const socket = `${temporaryDirectory()}/sock`;
    const server = net.createServer().listen(socket);
    const accepted = once(server, "connection").then(([peer]) => {
        peer.on("error", () => undefined); // the client may disconnect first
        return { peer, readLine: lineReader(peer) };
    });
    const client = connect(socket, { timeout: 5000, reconnect: 1 });
    cleanups.push(async () => {
        server.close();
        (await accepted).peer.destroy();
    });
    return {
        client,
        socket,
        send: async (text) => (await accepted).peer.write(text),
        async expect(pattern) {
            const { peer, readLine } = await accepted;
            let line;
            do {
                line = await readLine();
            } while (/^((@\w+ )?HELLO |@job JOB |$)/.test(line));
            const [, tag, request] = /^(\S+) (.*)/.exec(line);
            assert.match(request, pattern);
            return (reply) => peer.write(`${tag} ${reply}\n`);
        },
    };
}
