// SPDX-License-Identifier: MIT
// Runs tests/conformance/broker-cases.txt, which describes its format.
import assert from "node:assert/strict";
import fs from "node:fs";
import { RedmutexError } from "../index.js";
import { broker } from "../testing.js";
import { PACKAGE, afterTest, connect, test } from "./harness.mjs";

class Steps {
    #client = connect("/nonexistent");
    #brokers = [];
    #holds = new Map();
    #locks = new Map();

    open(_, slots) {
        const opened = broker({ slots });
        this.#brokers.push(opened);
        afterTest(() => opened.close());
    }

    close = () => this.#brokers.pop().close();
    hold = (name, options) => void this.#holds.set(name, this.#brokers.at(-1).hold(name, options));
    unhold = (name) => this.#holds.get(name).release();
    lose = (name, { reason }) => this.#brokers.at(-1).lose(name, reason);
    available = (flag, options) => this.#brokers.at(-1).setAvailable(flag === "yes", options);
    url = (url) => void (this.#client = connect({ url }));
    release = (name) => this.#locks.get(name).release();
    succeed = (name, options) => this.#client.lock(name, { wait: 0, ...options }, () => undefined);

    async acquire(name, options) {
        this.#locks.set(name, await this.#client.acquire(name, { wait: 0, ...options }));
    }

    async fail(name, options) {
        await assert.rejects(this.#client.lock(name, { wait: 0, ...options }, () => JSON.parse("{")), SyntaxError);
    }

    info = async (name, { member }) => (await this.#client.info(name))[member];
}

const parseValue = (text) => (/^\d+$/.test(text) ? Number(text) : { yes: true, no: false }[text] ?? text);

async function runStep(steps, command) {
    const [verb, word] = command.split(" ");
    const options = [...command.replace("skip_waits", "skipWaits").matchAll(/ (\S+)=(\S+)/g)]
        .map(([, key, value]) => [key, parseValue(value)]);
    try {
        return await steps[verb](word, Object.fromEntries(options)) ?? "ok";
    } catch (error) {
        assert.ok(error instanceof RedmutexError, error);
        return error.reason ? `${error.code}:${error.reason}` : error.code;
    }
}

const table = fs.readFileSync(`${PACKAGE}/../../tests/conformance/broker-cases.txt`, "utf8");
for (const [title, ...lines] of table.split(/^== /m).slice(1).map((text) => text.trim().split("\n"))) {
    test(title, async () => {
        const steps = new Steps();
        for (const [command, expected = "ok"] of lines.map((line) => line.split(" -> "))) {
            const result = await runStep(steps, command);
            const [min, max] = expected.split("..").map(parseValue);
            const matches = max === undefined ? result === min : result >= min && result <= max;
            assert.ok(matches, `${command}: expected ${expected}, got ${result}`);
        }
    });
}
