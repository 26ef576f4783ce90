// SPDX-License-Identifier: MIT
// Never run: tsc checks that the declarations accept correct programs and reject wrong ones.
import { Client, RedmutexError, acquire, exists, info, list, lock, queue, type Info, type Lock } from "redmutex";
import { lockAll, release, subscribe } from "redmutex";
import { broker } from "redmutex/testing";

export const result: number = await lock("a", () => 1);
export const fence: bigint | undefined = await lock("a", { wait: 60_000, shared: true }, async ({ fence }) => fence);
export const signal: AbortSignal = await new Client("user").lock("a", { take: "all" }, (held: Lock) => held.signal);
export const held: boolean = await exists("a");

export async function dispose(): Promise<number | undefined> {
    await using held = await acquire("a", { signal: AbortSignal.timeout(1000), priority: 5 });
    return held.slot;
}

export const state: Info = await info("a");
export const fences: (bigint | undefined)[] = (await list("a*", { allHosts: true })).map(({ fence }) => fence);
export const waited: number | undefined = (await queue("a"))[0]?.waited;
await acquire("a", { ttl: 30_000, onExpiring: (held, left) => held.extend(left + 30_000) });

export const names: string[] = await lockAll(["a", "b"], { wait: 0 }, ({ locks }) => locks.map(({ name }) => name));
await release("a", (await new Client({ socket: "user" }).acquire("a", { detached: true })).token);
export const unsubscribe: () => void = subscribe(({ type, held = 0 }) => type === "lost" && held > 0);

export async function test(): Promise<void> {
    using locks = broker({ slots: { a: 2 } });
    locks.hold("a").release();
    await locks.lose("a", "expired");
}

export const isBusy = (error: unknown) => error instanceof RedmutexError && error.code === "already_locked";

// @ts-expect-error The option is called wait.
await acquire("a", { timeout: 5 });
// @ts-expect-error The callback is missing.
await lock("a", { wait: 5 });
// @ts-expect-error A fence does not fit into a number.
export const imprecise: number | undefined = (await acquire("a")).fence;
// @ts-expect-error There is no such code.
export const isTypo = (error: RedmutexError) => error.code === "locked";
