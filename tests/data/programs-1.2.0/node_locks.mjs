// SPDX-License-Identifier: MIT
// node.md: its examples, options and errors.
import { execSync } from "node:child_process";
import { once } from "node:events";
import { createRequire } from "node:module";
import { acquire, Client, exists, lock, RedmutexError } from "redmutex";

async function attempt(label, promise) {
    try {
        await promise;
        console.log(label, "succeeds");
    } catch (error) {
        console.log(label, error instanceof RedmutexError ? `${error.code} ${error.reason ?? ""}`.trim() : error.name);
    }
}

console.log("require:", typeof createRequire(import.meta.url)("redmutex").lock);
const result = await lock("deploy", { wait: 60_000, note: "release" }, async ({ signal, fence }) => {
    execSync("machine upgrade");
    console.log(typeof fence, signal.aborted, await exists("deploy"));
    await attempt("a single try", lock("deploy", { wait: 0 }, () => console.log("twice")));
    await attempt("a short wait", acquire("deploy", { wait: 50 }));
    await attempt("an aborted wait", acquire("deploy", { signal: AbortSignal.timeout(50) }));
    return 42;
});
console.log(result, await exists("deploy"));

const held = await acquire("report", { ttl: 600_000, signal: AbortSignal.timeout(60_000) });
await held.extend(900_000);
const older = attempt("an older waiter", acquire("report", { newest: true }));
const newer = acquire("report", { newest: true, priority: 5 });
await older;
await held.release();
await (await newer).release();

await lock("db", { shared: true }, () => lock("db", { shared: true, wait: 0 }, () => console.log("shared")));
await lock("pool", { take: "all" }, ({ slot, slots }) => console.log(slot, slots.join()));
await lock("nightly", { hold: 600_000 }, () => {});
await attempt("during the hold", acquire("nightly", { wait: 0 }));
await attempt("an unknown option", acquire("a", { timeout: 1 }));
await attempt("no daemon", new Client("/tmp/work/nowhere", { reconnect: 0 }).acquire("a"));
await attempt("a broken lock", lock("work", async ({ signal }) => {
    execSync("redmutex break work");
    await once(signal, "abort");
}));

const client = new Client("user", { timeout: 60_000, reconnect: 60_000 });
await client.setSlots("database", 4);
await client.lock("database", ({ slot }) => console.log(`using test_db_${slot}`));
const kept = await client.acquire("deploy");
execSync("machine crash");
await attempt("after a crash", new Client("user").acquire("deploy", { wait: 0 }));
await kept.release();
const { options } = await client.request("INFO", ["deploy"]);
console.log(options.locked, options.waiters);
await client.close();
await attempt("after close()", client.exists("deploy"));
