// SPDX-License-Identifier: MIT
// node.md: error.lockName, and work that has not run when its callback returns.
import { execSync } from "node:child_process";
import { info, lock } from "redmutex";

const once = 3_600_000;

await lock("step", { once }, () => execSync("machine upgrade"));
await lock("job", { once }, () =>
    lock("step", { once }, () => console.log("twice")).catch((error) => console.log(error.code, error.lockName)));
console.log((await info("job")).done);

function* later() {}
for (const [name, work] of [["generator", () => later()], ["array", () => []]]) {
    const outcome = await lock(name, { once }, work).then(() => "returned", (error) => error.name);
    console.log(name, outcome, Boolean((await info(name)).done));
}
