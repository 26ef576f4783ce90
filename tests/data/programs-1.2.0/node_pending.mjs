// SPDX-License-Identifier: MIT
// node.md: with `once`, returning an array of pending promises counts as a success.
import { execSync } from "node:child_process";
import { exists, info, lock } from "redmutex";

const results = await lock("job", { once: 3_600_000 }, () => {
    execSync("machine upgrade");
    return [new Promise(() => {})];
});
console.log(results.length, (await info("job")).done);
console.log("the other spelling:", await lock("caf\u00e9", () => exists("cafe\u0301")));
