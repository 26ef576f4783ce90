// SPDX-License-Identifier: MIT
// safety.md: after a crash of Redis, a callback's lock is lost, but keeps other hosts out until the callback ends.
import { exec } from "node:child_process";
import { once } from "node:events";
import { promisify } from "node:util";
import { info, lock } from "redmutex";

const shell = promisify(exec);
const codeOf = (promise) => promise.then(() => "succeeds", (error) => error.code);
const elsewhere = (option) => codeOf(shell(`redmutex --url redis://127.0.0.1 run ${option} work true`));

await shell("machine stop; sh start-redis 6379; machine start");
console.log(await codeOf(lock("work", { wait: 30_000 }, async ({ signal }) => {
    await Promise.all([once(signal, "abort"), shell("machine upgrade; sh restart-redis work")]);
    console.log(signal.reason.reason, (await info("work")).lost, await elsewhere("-n"));
})));
console.log(await elsewhere("-w30"));
