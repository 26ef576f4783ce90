// SPDX-License-Identifier: MIT
// url.md: its example and errors in Node.js.
import { execSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { Client, lock } from "redmutex";

const url = "redis://:SECRET@127.0.0.1:6379";
execSync("sh start-redis 6379 --requirepass SECRET");
process.env.REDMUTEX_URL = url;
const other = new Client({ url: `${url}?slots.api=10` });
const codeOf = (promise) => promise.then(() => "succeeds", (error) => error.code);

const first = await lock("deploy", async ({ signal, fence }) => {
    execSync("machine upgrade");
    const { locked, holder, key } = await other.info("deploy");
    console.log(signal.aborted, locked, holder, key, (await other.list("dep*")).map(({ name }) => name).join());
    console.log(await codeOf(other.acquire("deploy", { wait: 0 })));
    return fence;
});
await other.lock("deploy", ({ fence }) => console.log("fences grow:", fence > first));
console.log("slots:", (await other.info("api")).slots);
for (const wrong of [`${url}?frobnicate=1`, "redis://:wrong@127.0.0.1"])
    console.log(await codeOf(new Client({ url: wrong }).acquire("a")));

const take = ["-e", "require('redmutex').acquire('build', { wait: 30_000 })"];
console.log("nested:", spawnSync("redmutex", ["run", "build", process.execPath, ...take]).status);
console.log("an exit releases:", spawnSync(process.execPath, take).status, await codeOf(other.lock("build", { wait: 30_000 }, () => {})));
console.log("with its daemon:", await codeOf(lock("work", async ({ signal }) => {
    execSync("machine crash");
    await once(signal, "abort");
})));
console.log("a new daemon:", await codeOf(lock("next", () => {})));
