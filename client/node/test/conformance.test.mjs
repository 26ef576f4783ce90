// SPDX-License-Identifier: MIT
// The tests of tests/conformance, which all clients share.
import assert from "node:assert/strict";
import test from "node:test";
import { PACKAGE, runHelper } from "./harness.mjs";

const ADAPTER = `${PACKAGE}/test/adapter.mjs`;
const BROKER = `${PACKAGE}/test/memory-server.mjs`;
const QUICK = process.env.TEST_ALL === "1" ? [] : ["--quick"];

function assertPasses(program, ...args) {
    const { status, stdout, stderr } = runHelper(`conformance/${program}`, args);
    assert.equal(status, 0, `${stdout}${stderr}`);
}

test("the client passes the transcripts", () => assertPasses("run", ...QUICK, "client", ADAPTER));

test("the broker in memory passes the transcripts", () => assertPasses("run", ...QUICK, "memory", BROKER));

test("the broker in memory answers random requests as the daemon does", () => assertPasses("compare", BROKER));
