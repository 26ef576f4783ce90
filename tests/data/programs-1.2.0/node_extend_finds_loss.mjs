// SPDX-License-Identifier: MIT
// NEWS.md: if extend() is the first to find a loss, its error has that loss as its `cause`.
import { execSync } from "node:child_process";
import { lock } from "redmutex";

try {
    await lock("job", { ttl: 600_000 }, async (held) => {
        execSync("machine upgrade");
        await held.extend();
        console.log("extended");
        execSync("redmutex break job", { stdio: "ignore" });
        await held.extend();
    });
} catch (error) {
    console.log(error.code, error.cause.code, error.cause.reason);
}
