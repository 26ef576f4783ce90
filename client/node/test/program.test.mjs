// SPDX-License-Identifier: MIT
// What the client says if the redmutex program is broken.
import assert from "node:assert/strict";
import fs from "node:fs";
import { afterTest, collectWarnings, connect, startDaemon, temporaryDirectory, test } from "./harness.mjs";

const useUrl = () => connect({ url: "unix:///nonexistent" }).exists("a");

function nameProgram(path) {
    process.env.REDMUTEX_PROGRAM = path;
    afterTest(() => delete process.env.REDMUTEX_PROGRAM);
    return path;
}

const writeProgram = (text, mode = 0o755) =>
    fs.writeFileSync(nameProgram(`${temporaryDirectory()}/redmutex`), text, { mode });

const writeScript = (commands) => writeProgram(`#!/bin/sh\n${commands}`);

for (const [fault, prepare, message] of [
    ["does not exist", () => nameProgram("/nonexistent"), /ENOENT\nhint: REDMUTEX_PROGRAM must be/],
    ["is named without its directory", () => nameProgram("true"), /cannot run \.\/true: ENOENT/],
    ["is below a file", () => nameProgram("/dev/null/redmutex"), /ENOTDIR\nhint: REDMUTEX_PROGRAM must be/],
    ["is a directory", () => nameProgram(temporaryDirectory()), /hint: REDMUTEX_PROGRAM must be/],
    ["is not executable", () => writeProgram("", 0o644), /Permission denied\nhint: deploy it with mode 755/],
    ["has no loader", () => writeProgram("#!/nonexistent\n"), /loader is missing\nhint: it was built for another/],
    ["lacks a library", () => writeScript("echo no libssl >&2; exit 127"), /: no libssl\nhint: it was built/],
    ["needs a newer glibc", () => writeScript('echo "$0: no GLIBC_9" >&2; exit 1'), /: no GLIBC_9\nhint: it was built/],
    ["is killed", () => writeScript("kill -KILL $$"), /killed by signal SIGKILL$/],
    ["fails", () => writeScript("echo no memory >&2; exit 71"), /exited with status 71: no memory$/],
    ["keeps naming a dead socket", () => writeScript("echo socket /nonexistent"), /not running at \/nonexistent/],
]) {
    test(`a program that ${fault} is reported, and is no outage`, async () => {
        prepare();
        await assert.rejects(useUrl(), { code: "connect", isUnavailable: false, message });
    });
}

test("the program reruns after its daemon exits, and forwards warnings", async () => {
    const { socket } = await startDaemon();
    const warnings = collectWarnings();
    writeScript(`mkdir "$0.ran" && exec echo socket /nonexistent; echo warning no TLS; echo socket ${socket}`);
    assert.equal(await useUrl(), false);
    assert.deepEqual(warnings, ["no TLS"]);
});
