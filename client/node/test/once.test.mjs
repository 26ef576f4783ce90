// SPDX-License-Identifier: MIT
// Work that must succeed once.
import assert from "node:assert/strict";
import { TOKEN, collectWarnings, connect, scriptedDaemon, startDaemon, test } from "./harness.mjs";

const ONCE = { once: 600_000 };

for (const [kind, open] of Object.entries({
    "a daemon": async () => connect((await startDaemon()).socket),
    "memory://": async () => connect({ url: "memory://" }),
})) {
    test(`with ${kind}, waiters take over after anything but a success`, async () => {
        const client = await open();
        const warnings = collectWarnings();
        const callbacks = [
            () => JSON.parse("{"),
            ({ release }) => release().then(() => "released"),
            () => client.request("BREAK", ["a"]),
            () => "done",
            assert.fail,
        ];
        const calls = callbacks.map((work) => client.lock("a", ONCE, work).catch(({ code, name }) => code ?? name));
        assert.deepEqual(await Promise.all(calls), ["SyntaxError", "released", "lost", "done", "already_done"]);
        assert.equal((await client.info("a")).done, true);
        await assert.rejects(client.acquire("a", { wait: 0 }), { code: "already_locked" });
        await client.request("BREAK", ["a"]);
        assert.equal(await client.lock("a", ONCE, () => "again"), "again");
        assert.deepEqual(warnings, []);
    });

    test(`with ${kind}, an unstarted generator is no success`, async () => {
        const client = await open();
        const steps = function* () {
            yield 1;
        };
        const asyncSteps = async function* () {
            yield 1;
        };
        for (const work of [steps, asyncSteps, async () => steps()]) {
            await assert.rejects(client.lock("steps", ONCE, work), { code: "invalid", message: /generator/ });
        }
        assert.deepEqual([...(await client.lock("steps", steps))], [1]);
        assert.deepEqual(await client.lock("steps", ONCE, () => [...steps()]), [1]);
    });

    test(`with ${kind}, returning pending promises succeeds with a warning`, async () => {
        const client = await open();
        const warnings = collectWarnings();
        await assert.rejects(client.lock("awaited", ONCE, () => new Promise(setImmediate).then(assert.fail)));
        await client.lock("awaited", ONCE, () => [Promise.resolve("{ <pending> }"), 7]);
        await client.lock("plain", () => [new Promise(() => {})]);
        await client.lock("pending", ONCE, () => [7, new Promise(() => {})]);
        assert.equal((await client.info("pending")).done, true);
        await new Promise(setImmediate);
        assert.equal(warnings.length, 1);
        assert.match(warnings.join(), /pending promises, so 'pending' is done/);
    });

    test(`with ${kind}, already_done names its lock and warns of interrupted work`, async () => {
        const client = await open();
        const warnings = collectWarnings();
        const step = () => client.lock("step", ONCE, () => "done");
        await step();
        for (const options of [{}, ONCE]) {
            await assert.rejects(client.lock("event", options, step), { code: "already_done", lockName: "step" });
        }
        assert.equal(await client.exists("event"), false);
        await new Promise(setImmediate);
        assert.equal(warnings.length, 1);
        assert.match(warnings.join(), /'event' is not done.*'step'/);
    });
}

test("once needs a callback, one name, and compatible options", async () => {
    const client = connect("/nonexistent");
    const refusal = { code: "invalid", message: /'once'/ };
    await assert.rejects(client.acquire("a", ONCE), refusal);
    await assert.rejects(client.lockAll(["a", "b"], ONCE, assert.fail), refusal);
    for (const options of [{ once: 0 }, { once: true }, { hold: 1 }, { shared: true }, { take: 2 }]) {
        await assert.rejects(client.lock("a", { ...ONCE, ...options }, assert.fail), refusal);
    }
});

test("an unrecorded success gives a warning, and the result", async () => {
    const daemon = await scriptedDaemon();
    const warnings = collectWarnings();
    const locked = daemon.client.lock("a", ONCE, () => "done");
    (await daemon.expect(/^ACQUIRE/))(`OK ${TOKEN} ttl=600000`);
    (await daemon.expect(/^RELEASE .* done=yes$/))("ERR unavailable no answer");
    assert.equal(await locked, "done");
    assert.match(warnings.join(), /may be repeated/);
});
