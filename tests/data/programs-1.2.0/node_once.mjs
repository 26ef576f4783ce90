// SPDX-License-Identifier: MIT
// node.md and app-testing.md: once, failed callbacks, close(), skipping a cooldown, and the test broker.
import { execSync } from "node:child_process";
import { createRequire } from "node:module";
import { Client, acquire, close, info, lock, subscribe } from "redmutex";

const { broker } = createRequire(import.meta.url)("redmutex/testing");
const codeOf = (promise) => promise.then(() => "ran", (error) => error.code ?? "threw");
const once = 3_600_000;
const fail = () => Promise.reject(new Error("no paper"));
const succeed = () => {};

execSync("sh start-redis 6379");
for (const options of [{}, { url: "redis://127.0.0.1" }, { url: "memory://" }]) {
    const client = new Client(options);
    const results = [];
    for (const work of [fail, (held) => held.release(), () => execSync("machine upgrade"), succeed])
        results.push(await codeOf(client.lock("event-17", { once }, work)));
    console.log(results.join(), (await client.info("event-17")).done);
    await client.close();
}

const unsubscribe = subscribe(({ type, failed }) => console.log(type, failed));
for (const work of [fail, succeed, succeed]) await codeOf(lock("watched", { once }, work));
unsubscribe();

const held = await acquire("report", { hold: 600_000 });
await held.release({ rest: false });
await close();
console.log("without a cooldown, after close():", (await info("report")).locked);

await new Client({ url: "redis://:wrong@127.0.0.1" }).acquire("a")
    .catch((error) => console.log("a failed first login:", error.code, error.isUnavailable));

const locks = broker();
locks.hold("nightly", { note: "elsewhere", skipWaits: true });
console.log((await info("nightly")).note, await codeOf(lock("nightly", { wait: once }, succeed)));
const inner = broker();
console.log("an inner broker:", await codeOf(lock("nightly", { wait: 0, priority: 1 }, succeed)));
inner.close();
locks.setAvailable(false, { skipWaits: true });
await lock("other", { wait: once }, succeed).catch((error) => console.log(error.code, error.isUnavailable));
locks.close();
