// SPDX-License-Identifier: MIT
// rebooting.md: on a drained host, a try fails with "limit" instead of finding the lock busy.
import { execSync } from "node:child_process";
import { lock } from "redmutex";

execSync("sh start-redis 6379; redmutex drain; machine upgrade");
for (const [name, wait] of [["task", 0], ["task", 100], ["local-task", 0]])
    console.log(await lock(name, { wait }, () => "succeeds").catch((error) => error.code));
