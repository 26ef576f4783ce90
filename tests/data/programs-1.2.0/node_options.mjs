// SPDX-License-Identifier: MIT
// node.md: the effect of each option and of its default, and the functions that inspect locks.
import { setTimeout as sleep } from "node:timers/promises";
import { acquire, Client, exists, info, list, lock, queue, setSlots } from "redmutex";

// The section `brief-*` has a lease of two seconds.
const service = new Client("/tmp/work/service.sock");
let warning;
const leases = {
    "by default": await service.acquire("brief-1"),
    "with ttl and renew": await service.acquire("brief-2", { ttl: 2000, renew: true }),
    "without renew": await service.acquire("brief-3", { renew: false }),
    "with ttl": await service.acquire("brief-4", { ttl: 2000, onExpiring: (held, left) => (warning = `${held.name} ${left < 2000}`) }),
};

process.env.REDMUTEX_SOCKET = "user";
await setSlots("database", 4);
await lock("database", { take: 2 }, async ({ slot, slots }) => {
    const { slots: all, taken, places } = await info("database");
    console.log(`using test_db_${slot}`, slots.join(), all, taken, places[0].slotList.join());
});

const held = await acquire("deploy", { note: "release" });
const state = await info("deploy");
console.log(held.name, typeof held.token, state.locked, state.pid === process.pid, state.note, typeof state.held);
console.log(state.fence === held.fence, state.url, state.shared, state.family);
const waiters = [0, 5].map((priority) => lock("deploy", { priority }, () => console.log("priority", priority)));
while ((await queue("deploy")).length < 2) await sleep(10);
for (const { name, waiters } of await list("dep*")) console.log(name, waiters);
for (const { place, pid, waited } of await queue("deploy")) console.log(place, pid === process.pid, typeof waited);
// This is what `await using` calls at the end of its block.
await Promise.all([held[Symbol.asyncDispose ?? Symbol.for("Symbol.asyncDispose")](), ...waiters]);
console.log("disposed:", await exists("deploy"));

await lock("report", () => Promise.reject(new RangeError())).catch((error) => console.log("the callback's", error.name));
await lock("report", { wait: 0, hold: 600_000 }, () => {});
console.log("hold:", (await info("report")).resting > 500_000);

while (await service.exists("brief-4")) await sleep(50);
console.log("onExpiring:", warning);
for (const [label, { name }] of Object.entries(leases)) console.log(`renewed ${label}:`, await service.exists(name));
await leases["with ttl"].release().catch((error) => console.log(error.code, error.reason));
