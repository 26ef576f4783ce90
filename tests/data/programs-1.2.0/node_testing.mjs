// SPDX-License-Identifier: MIT
// app-testing.md: the test broker, and memory://.
import { createRequire } from "node:module";
import { Client, lock } from "redmutex";

const { broker } = createRequire(import.meta.url)("redmutex/testing");
const runReport = (work = () => "done") => lock("nightly", { wait: 0, hold: 600_000 }, work)
    .catch((error) => (error.code === "lost" ? `lost: ${error.reason}` : error.code));

let locks = broker();
const other = locks.hold("nightly");
console.log(await runReport());
other.release();
console.log(await runReport(), await runReport());
locks.close();

locks = broker({ slots: { api: 10 } });
console.log((await new Client({ url: "redis://127.0.0.1:1" }).info("api")).slots);
locks.setAvailable(false);
console.log(await runReport());
locks.setAvailable(true);
console.log(await runReport(() => locks.lose("nightly")));
locks.close();
console.log("with the daemon:", await runReport());

const client = new Client({ url: "memory://?slots.api=2" });
const fence = () => client.lock("nightly", { wait: 0 }, (held) => held.fence);
console.log("fences grow:", await fence() < await fence());
const slot = () => client.acquire("api", { wait: 0 }).then((held) => held.slot, (error) => error.code);
console.log([await slot(), await slot()].sort().join(), await slot());
await client.close();
