// SPDX-License-Identifier: MIT
// node.md: a lock stays held while the service is stopped and started again.
import { exec } from "node:child_process";
import { promisify } from "node:util";
import { exists, lock } from "redmutex";

const result = await lock("deploy", async ({ signal }) => {
    await promisify(exec)("machine upgrade && machine stop && machine start >/dev/null 2>&1");
    return [await exists("deploy"), signal.aborted];
});
console.log(result, await exists("deploy"));
