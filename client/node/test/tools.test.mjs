// SPDX-License-Identifier: MIT
// The examples that need other packages. tests/node/tools.sh installs those, and runs this file.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { text } from "node:stream/consumers";
import { createProject, examplesOf, filesOf } from "./examples.mjs";
import { COMMAND, enterOwnMachine, patientUrl, skipAll, start, startRedis, test } from "./harness.mjs";

const TOOLS = process.env.NODE_TOOLS;
const PORT = "7001";

if (TOOLS) {
    enterOwnMachine();
} else {
    skipAll("needs other packages; run tests/node/tools.sh");
}

/** Returns the output of a program that uses memory://. */
function run(files, ...args) {
    const env = { ...process.env, REDMUTEX_URL: "memory://", NO_COLOR: "1" };
    const options = { cwd: createProject(files, TOOLS), env, encoding: "utf8", timeout: 300_000 };
    const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
    assert.equal(status, 0, stdout + stderr);
    return stdout + stderr;
}

const jest = ["--experimental-vm-modules", `${TOOLS}/jest/bin/jest.js`, "-w2", "--testMatch", "**/*.test.mjs"];
for (const [name, module, api, args] of [
    ["Jest", "@jest/globals", "jest", jest],
    ["Vitest with processes", "vitest", "vi", [`${TOOLS}/vitest/vitest.mjs`, "run", "--pool=forks"]],
    ["Vitest with threads", "vitest", "vi", [`${TOOLS}/vitest/vitest.mjs`, "run", "--pool=threads"]],
]) {
    test(`${name} passes the example, and memory:// works under its fake timers`, () => {
        const files = filesOf("doc/app-testing.md");
        files["report.test.mjs"] = files["report.test.mjs"].replace("node:test", module);
        files["timers.test.mjs"] = `
            import { ${api}, expect, test } from "${module}";
            test("a wait and a lease end", async () => {
                ${api}.useFakeTimers({ now: 0 });
                const { lock } = await import("redmutex");
                await lock("a", { hold: 600_000 }, () => undefined);
                await expect(lock("a", { wait: 20 }, () => 0)).rejects.toMatchObject({ code: "already_locked" });
                await expect(lock("b", { ttl: 50 }, ({ signal }) => new Promise((end) => (signal.onabort = end))))
                    .rejects.toMatchObject({ reason: "expired" });
            });`;
        const output = run(files, ...args, "--testTimeout=60000");
        assert.match(output, /Tests:? +4 passed/);
        assert.doesNotMatch(output, /RedmutexWarning|did not exit|failed to exit/);
    });
}

test("prom-client counts the events", () => {
    const example = examplesOf("client/node/index.d.ts").find((code) => code.includes("prom-client"));
    const output = run({ "app.mjs": `${example}
        import { register } from "prom-client";
        import { lock } from "redmutex";
        await lock("a", () => lock("a", { wait: 0 }, () => 0).catch(() => 0));
        console.log(await register.metrics());` }, "app.mjs");
    assert.deepEqual(output.match(/^lock_\w+(total|count).*/gm), [
        'lock_events_total{type="acquired"} 1', 'lock_events_total{type="busy"} 1',
        'lock_events_total{type="released"} 1', "lock_wait_seconds_count 2", "lock_hold_seconds_count 1",
    ]);
});

test("code before and after a move from node-redlock shares its locks", async () => {
    const stub = 'const transfer = () => new Promise((end) => console.log("held") ?? process.stdin.once("data", end));';
    const [before, after] = examplesOf("doc/coming-from.md").filter((code) => code.includes("REDIS_URL"))
        .map((code) => `${stub}\n${code}\nprocess.exit();`);
    const project = createProject({ "before.mjs": before, "after.mjs": after }, TOOLS);
    await startRedis("--port", PORT, "--bind", "127.0.0.1");
    const env = { REDIS_URL: `redis://127.0.0.1:${PORT}`, REDMUTEX_PROGRAM: COMMAND };
    const begin = (name) => start([process.execPath, `${project}/${name}.mjs`], env, "pipe");
    for (const [first, second, error] of [["before", "after", /already_locked/], ["after", "before", /Execution/]]) {
        const holder = begin(first);
        assert.equal(await holder.readLine(), "held");
        assert.match(await text(begin(second).stderr), error);
        holder.stdin.write("\n");
        assert.equal(await holder.exited, 0);
    }
});

// V8 sometimes keeps a file, through a hidden class that Jest's own modules share. A leak would keep all of them.
test("after close(), Jest frees test files that have taken a lock", async () => {
    const env = { REDMUTEX_URL: patientUrl((await startRedis()).url), REDMUTEX_PROGRAM: COMMAND };
    const file = `
        const { close, lock } = require("redmutex");
        const BALLAST_BYTES = 100_000_000;
        Object.assign(process.env, ${JSON.stringify(env)});
        afterAll(close);
        test("earlier files are freed", async () => {
            while (process.memoryUsage().arrayBuffers >= 4 * BALLAST_BYTES) {
                gc();
                await new Promise((resolve) => setTimeout(resolve, 100));
            }
            globalThis.ballast = await lock("a", () => new ArrayBuffer(BALLAST_BYTES));
        }, 30_000);`;
    const files = Object.fromEntries([1, 2, 3, 4, 5].map((number) => [`${number}.test.js`, file]));
    const output = run(files, "--expose-gc", `${TOOLS}/jest/bin/jest.js`, "--runInBand", "--forceExit");
    assert.match(output, /Tests: +5 passed/);
});
