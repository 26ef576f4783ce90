// SPDX-License-Identifier: MIT
// The first login and the goodbye, with a fake program. tests/url has the tests with a real URL daemon.
import assert from "node:assert/strict";
import fs from "node:fs";
import net from "node:net";
import { text } from "node:stream/consumers";
import { now } from "../lib/clock.js";
import { alarm } from "../lib/time.js";
import {
    COMMAND, TOKEN, afterTest, collectWarnings, connect, node, scriptedDaemon, start, startDaemon, temporaryDirectory,
    test, until, withClock,
} from "./harness.mjs";

const URL = "unix:///nonexistent";

/** Replaces `redmutex url-socket` by a script that prints what the test passes to answer(). */
function fakeProgram() {
    const program = `${temporaryDirectory()}/redmutex`;
    fs.writeFileSync(`${program}.log`, "");
    fs.writeFileSync(program, `#!/bin/sh
        echo "$$ $1 $REDMUTEX_WAIT_MS" >>"$0.log"
        [ "$1" = url-socket ] || exec "${COMMAND}" "$@"
        [ ! -e "$0.early" ] || cat "$0.early"
        until [ -s "$0.out" ] || [ ! -e "$0" ]; do sleep 0.02; done
        cat "$0.out" && rm "$0.out"`, { mode: 0o755 });
    process.env.REDMUTEX_PROGRAM = program;
    afterTest(() => delete process.env.REDMUTEX_PROGRAM);
    const runs = () => [...fs.readFileSync(`${program}.log`, "utf8").matchAll(/(\d+) (\S+) (.*)\n/g)]
        .map(([, pid, , wait]) => ({ pid, wait: Number(wait) }));
    const writer = (suffix) => (line) => fs.writeFileSync(`${program}.${suffix}`, `${line}\n`);
    return { runs, printFirst: writer("early"), answer: writer("out") };
}

/** Resolves when the alarms that are due have rung. */
const alarmsRung = () => new Promise((resolve) => alarm(now(), resolve));

test("a long login outlasts the timeout and repeats for longer waits", () => withClock(async (add) => {
    const [daemon, program, client] = [await startDaemon(), fakeProgram(), connect({ url: URL })];
    const tried = assert.rejects(client.acquire("a", { wait: 0 }), { code: "connect", message: "loading" });
    const waiting = Promise.all([client.acquire("a"), client.acquire("b")]);
    for (let i = 0; i < 3; i++) {
        add(20_000);
        await alarmsRung();
    }
    program.answer("error connect loading");
    await tried;
    program.answer(`socket ${daemon.socket}`);
    await waiting;
    assert.deepEqual(program.runs().map(({ wait }) => wait), [0, -1]);
}));

test("the warning of a long login comes once, while it lasts", async () => {
    const [daemon, program, client] = [await startDaemon(), fakeProgram(), connect({ url: URL })];
    const warnings = collectWarnings();
    program.printFirst("warning still waiting for Redis; hint: start it");
    const waiting = Promise.all([client.acquire("a"), client.acquire("b")]);
    await until(() => warnings.length);
    program.answer(`socket ${daemon.socket}`);
    await waiting;
    assert.deepEqual(warnings, ["still waiting for Redis\nhint: start it"]);
});

test("a try does not wait for another call's login", () => withClock(async (add) => {
    const [program, client, controller] = [fakeProgram(), connect({ url: URL }), new AbortController()];
    const waiting = assert.rejects(client.acquire("a", { wait: 600_000, signal: controller.signal }), RangeError);
    const tried = assert.rejects(client.acquire("a", { wait: 0 }), { code: "connect", isUnavailable: true });
    const { pid, wait } = await until(() => program.runs()[0]);
    assert.ok(wait > 500_000 && wait <= 600_000);
    add(6000);
    await tried;
    controller.abort(new RangeError());
    await waiting;
    await until(() => !fs.existsSync(`/proc/${pid}`));
}));

test("an undefined url warns once, unless something else was chosen", async () => {
    const [{ socket }, warnings] = [await startDaemon(), collectWarnings()];
    process.env.REDMUTEX_SOCKET = socket;
    afterTest(() => delete process.env.REDMUTEX_SOCKET);
    const url = undefined;
    for (const [options, count] of [[{}, 0], [{ socket, url }, 0], [{ url }, 1], [{ url }, 1]]) {
        await connect(options).exists("a");
        assert.equal(warnings.filter((message) => message.includes("'url' is undefined")).length, count);
    }
});

/** Runs a script that has the lock `held` from a scripted URL daemon. */
async function startHolder(script) {
    const [daemon, program] = [await scriptedDaemon(), fakeProgram()];
    program.answer(`socket ${daemon.socket}`);
    const begin = 'const client = new redmutex.Client(), held = await client.acquire("a");';
    const child = start(node(begin + script), { REDMUTEX_URL: URL }, "pipe");
    const ended = Promise.all([child.exited, text(child.stderr)]);
    (await daemon.expect(/^ACQUIRE/))(`OK ${TOKEN} ttl=600000`);
    return { daemon, program, child, ended };
}

test("the goodbye releases no lock that may still be in use", async () => {
    const { daemon, program, ended } = await startHolder("");
    (await daemon.expect(/^GOODBYE wait=\d+ release=no$/))("OK");
    assert.deepEqual([await ended, program.runs().length], [[0, ""], 1]);
});

test("there is no goodbye if everything is settled", async () => {
    const { daemon, ended } = await startHolder("await held.release();");
    (await daemon.expect(/^RELEASE/))("OK");
    assert.deepEqual(await ended, [0, ""]);
});

for (const [end, script] of [["the exit", ""], ["close()", "await client.close();"]]) {
    test(`after a failed release, ${end} passes the daemon's warning on`, async () => {
        const { daemon, ended } = await startHolder(`await held.release(); process.exitCode = 3; ${script}`);
        (await daemon.expect(/^RELEASE/))("ERR unavailable no answer");
        if (script) {
            (await daemon.expect(/^PING/))("OK");
        }
        (await daemon.expect(/^GOODBYE/))("ERR unavailable 'a' may stay");
        const [status, errors] = await ended;
        assert.deepEqual([status, errors.match(/RedmutexWarning.*/g)], [3, ["RedmutexWarning: 'a' may stay"]]);
    });
}

test("a grant during the exit leaves no cooldown", async () => {
    const script = 'client.acquire("b", { hold: 600000 }); process.stdin.on("data", () => process.exit());';
    const { daemon, child, ended } = await startHolder(script);
    const grant = await daemon.expect(/^ACQUIRE b/);
    child.stdin.write("\n");
    await daemon.expect(/^CANCEL/);
    grant(`OK ${TOKEN} ttl=600000`);
    (await daemon.expect(/^PING/))("OK");
    await daemon.expect(/^RELEASE b \S+ rest=no$/);
    (await daemon.expect(/^GOODBYE/))("OK");
    assert.deepEqual(await ended, [0, ""]);
});

test("without the descriptor, the command runs only for held locks", async () => {
    const [daemon, program] = [await startDaemon(), fakeProgram()];
    program.answer(`socket ${daemon.socket}`);
    const child = start(node(`
        await Promise.all([redmutex.acquire("a,b"), redmutex.acquire("c", { detached: true })]);
        await redmutex.lock("d", () => undefined);
        require("fs").writeSync = () => { throw new Error("EBADF"); };`), { REDMUTEX_URL: URL }, "pipe");
    assert.deepEqual([await text(child.stderr), await child.exited, program.runs().length], ["", 0, 2]);
    assert.equal(await connect(daemon.socket).exists("c"), true);
});

test("a failed login is an outage, unlike configuration errors", async () => {
    const program = fakeProgram();
    for (const [code, isUnavailable] of [["connect", true], ["invalid", false]]) {
        program.answer(`error ${code} text`);
        await assert.rejects(connect({ url: URL }).exists("a"), { code, isUnavailable });
    }
    await assert.rejects(connect("/nonexistent").exists("a"), { code: "connect", isUnavailable: false });
});

test("concurrent requests go out in order, in a few batches", async () => {
    fakeProgram().answer(`socket ${(await startDaemon()).socket}`);
    const client = connect({ url: URL });
    await client.exists("a");
    const numbers = [...Array(64).keys()];
    const order = [];
    const { write } = net.Socket.prototype;
    let nWrites = 0;
    net.Socket.prototype.write = function (...args) {
        nWrites++;
        return write.apply(this, args);
    };
    const calls = numbers.map((number) => client.lock("a", () => order.push(number)));
    delete net.Socket.prototype.write;
    await Promise.all(calls);
    assert.deepEqual(order, numbers);
    assert.ok(nWrites > 2 && nWrites < 8, `${nWrites} writes`);
});

test("an ignored goodbye delays the exit briefly, with a warning", async () => {
    const { daemon, ended } = await startHolder("");
    await daemon.expect(/^GOODBYE/);
    const [status, errors] = await ended;
    assert.equal(status, 0);
    assert.match(errors, /the URL daemon does not reply/);
});

test("without the descriptor, the command shortens a lock still in use", async () => {
    const script = 'require("fs").writeSync = () => { throw new Error("EBADF"); };';
    const daemon = await startDaemon();
    const program = fakeProgram();
    program.answer(`socket ${daemon.socket}`);
    const child = start(node(`await redmutex.acquire("a", { ttl: 600000 }); ${script}
        process.on("exit", () => require("fs").readFileSync(0));`), { REDMUTEX_URL: URL });
    const other = connect(daemon.socket);
    await until(async () => (await other.info("a")).ttl <= 5000);
    child.stdin.end();
    assert.equal(await child.exited, 0);
});
