// SPDX-License-Identifier: MIT
// Runs bin/redmutex with a shell, for package managers that ignore its #! line.
"use strict";

const { spawn } = require("node:child_process");
const { signals } = require("node:os").constants;

const child = spawn("/bin/sh", [`${__dirname}/../bin/redmutex`, ...process.argv.slice(2)], { stdio: "inherit" });
process.on("SIGTERM", () => child.kill("SIGTERM"));
process.on("SIGHUP", () => child.kill("SIGHUP"));
process.on("SIGINT", () => undefined); // the terminal sends it to the child too
child.on("exit", (status, signal) => process.exit(signal ? 128 + signals[signal] : status ?? 1));
