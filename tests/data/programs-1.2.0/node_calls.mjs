// SPDX-License-Identifier: MIT
// node.md: lockAll(), detached locks, events, the choice of the daemon, and an outage at the end of a callback.
import { execFileSync, execSync } from "node:child_process";
import diagnostics from "node:diagnostics_channel";
import { once } from "node:events";
import { Client, info, lock, lockAll, release, subscribe } from "redmutex";

const codeOf = (promise) => promise.then(() => "succeeds", (error) => error.code);
const isLocked = async (name) => (await info(name)).locked;
const outputOf = (code, variables) => execFileSync(process.execPath, ["-e", code], {
    env: { ...process.env, ...variables }, encoding: "utf8",
}).trim();

const token = outputOf(`require("redmutex").acquire("rig", { detached: true, ttl: 600_000 })
    .then(({ token }) => console.log(token))`);
console.log(await lockAll(["stock", "order-17"], async ({ locks, signal }) => {
    execSync("machine upgrade");
    return [...locks.map(({ name }) => name), signal.aborted, await isLocked("stock")].join();
}));
console.log("all or none:", await codeOf(lockAll(["a", "rig"], { wait: 0 }, () => {})), await isLocked("a"));

const events = [];
let published = 0;
const unsubscribe = subscribe((event) => events.push(event));
diagnostics.subscribe("redmutex:lock", () => published++);
await lock("a", () => {});
await codeOf(lock("rig", { wait: 0 }, () => {}));
await codeOf(lock("b", async ({ signal }) => {
    execSync("redmutex break b");
    await once(signal, "abort");
}));
await codeOf(new Client("/nowhere").acquire("c"));
unsubscribe();
await lock("a", () => {});
for (const { type, name, waited, held, reason, error } of events)
    console.log(type, name, typeof waited, typeof held, reason, error?.code);
console.log("on the channel:", published);
console.log("by token:", await codeOf(release("rig", token)), await codeOf(release("rig", token)));

const attempt = `(async () => require("redmutex").lock("x", () => "granted"))().catch(({ code }) => code).then(console.log)`;
for (const variables of [
    { REDMUTEX_URL: "" },
    { REDIS_URL: "redis://127.0.0.1:1" },
    { REDMUTEX_SOCKET: "user", REDMUTEX_PROGRAM: "/nowhere" },
    { REDMUTEX_SOCKET: "user", REDMUTEX_PROGRAM: "/tmp/prefix/bin/redmutex" },
]) console.log(JSON.stringify(variables), outputOf(attempt, variables));

const start = "sh start-redis 6379 --appendonly yes";
execSync(start);
const client = new Client({ url: "redis://127.0.0.1" });
console.log("the end in an outage:", await codeOf(client.lock("work", () => execSync("redis-cli shutdown"))));
console.log("a try:", await codeOf(client.acquire("other", { wait: 0 })));
execSync(start);
console.log("afterwards:", await codeOf(client.lock("work", { wait: 40_000 }, () => {})));
