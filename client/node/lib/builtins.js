// SPDX-License-Identifier: MIT
// The built-in modules. An ES module bundle has no require(), and Node.js before 20.16 has no getBuiltinModule().
"use strict";

const { getBuiltinModule: get } = /** @type {{ getBuiltinModule?: (name: string) => never }} */ (process);

module.exports = {
    childProcess: get?.("node:child_process") ?? require("node:child_process"),
    diagnosticsChannel: get?.("node:diagnostics_channel") ?? require("node:diagnostics_channel"),
    events: get?.("node:events") ?? require("node:events"),
    fs: get?.("node:fs") ?? require("node:fs"),
    net: get?.("node:net") ?? require("node:net"),
    os: get?.("node:os") ?? require("node:os"),
    path: get?.("node:path") ?? require("node:path"),
    perfHooks: get?.("node:perf_hooks") ?? require("node:perf_hooks"),
    timers: get?.("node:timers") ?? require("node:timers"),
    util: get?.("node:util") ?? require("node:util"),
    workerThreads: get?.("node:worker_threads") ?? require("node:worker_threads"),
};
