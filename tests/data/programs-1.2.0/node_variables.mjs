// SPDX-License-Identifier: MIT
// node.md: each call follows REDMUTEX_URL and REDMUTEX_SOCKET, so a program and its child use the same locks.
import { execSync, spawnSync } from "node:child_process";
import { info, lock } from "redmutex";

execSync("sh start-redis 6379");
for (const change of [{}, { REDMUTEX_SOCKET: "user" }, { REDMUTEX_SOCKET: "", REDMUTEX_URL: "redis://127.0.0.1" }]) {
    Object.assign(process.env, change);
    await lock("work", { wait: 30_000 }, async () => {
        console.log((await info("work")).url, spawnSync("redmutex", ["run", "-n", "work", "true"]).status);
    });
}
