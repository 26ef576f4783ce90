// SPDX-License-Identifier: MIT
// node.md: if an extension fails in `onExpiring`, the client emits a warning, and the lock is lost when its lease ends.
import { once } from "node:events";
import { lock } from "redmutex";

const warning = once(process, "warning");
try {
    await lock("job", { ttl: 3000, onExpiring: (held) => held.extend(0) }, ({ signal }) => once(signal, "abort"));
} catch (error) {
    console.log(error.code, error.reason);
}
console.log((await warning)[0].name);
