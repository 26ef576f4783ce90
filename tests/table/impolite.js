// SPDX-License-Identifier: MIT
// The impolite holder for Node.js. See check_impolite.py.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const { setImmediate: nextTurn } = require("node:timers/promises");
const { promisify } = require("node:util");

os.uptime = () => Number(process.hrtime.bigint()) / 1e9; // /proc/uptime does not follow the test clock
const { Client } = require("redmutex");

const [name, pace, habit, gate] = process.argv.slice(3);
const SIDE_TTL_MS = 15_000;
const EXTENDED_MS = 600_000;
const PATIENCE_MS = 600_000;
const OWN_BUG = new Error("the program's own bug");
const client = new Client({ timeout: PATIENCE_MS, reconnect: PATIENCE_MS });
const ignore = () => undefined;
const say = (line) => fs.writeSync(1, `${line}\n`);

process.on("uncaughtException", (error) => {
    if (error !== OWN_BUG) {
        throw error;
    }
});

async function onEvent(kind, lock) {
    fs.writeSync(2, `${kind} begins\n`);
    try {
        if (habit === "block") {
            fs.readSync(Number(gate), Buffer.alloc(1));
        } else if (habit === "call" && kind === "expiring") {
            await lock.extend(EXTENDED_MS); // without a catch, as in the guide
        } else if (habit === "call") {
            await lock.release().catch(ignore);
            await client.request("PING").catch(ignore);
        } else if (habit === "close") {
            await client.close();
        } else if (habit === "fail") {
            throw OWN_BUG;
        }
    } finally {
        fs.writeSync(2, `${kind} ends\n`);
    }
}

const options = habit === "none" ? {} : { onExpiring: (lock) => onEvent("expiring", lock) };

function listen(lock) {
    if (habit !== "none") {
        lock.signal.addEventListener("abort", () => onEvent("lost", lock));
    }
    return lock;
}

async function nextLine() {
    const buffer = Buffer.alloc(16);
    let length;
    if (pace === "busy") {
        length = fs.readSync(0, buffer);
    } else {
        length = (await promisify(fs.read)(0, buffer, 0, buffer.length, null)).bytesRead;
        await nextTurn(); // ends the turn in which the line came, without reading more input
    }
    return buffer.toString("utf8", 0, length).trim() || "end";
}

async function work(lock) {
    let side;
    listen(lock);
    await nextTurn(); // from here on, each nextTurn() is one whole turn of the event loop
    say("working");
    for (let verb = await nextLine(); verb !== "end"; verb = await nextLine()) {
        if (verb === "check") {
            await nextTurn();
            say(lock.signal.aborted ? "lost" : "held");
            continue;
        }
        if (verb === "queue") {
            client.acquire("taken").catch(ignore);
            await client.request("PING"); // lets the request go out
            await nextTurn();
        } else if (verb === "side") {
            side = listen(await client.acquire(`${name}-side`, { ttl: SIDE_TTL_MS, ...options }));
            await nextTurn();
        } else if (verb === "ping") {
            await client.request("PING");
        } else {
            void side.extend(EXTENDED_MS);
        }
        say("ok");
    }
}

client.lock(name, options, work)
    .then(() => "ok", (error) => (error.code === "lost" ? "lost" : `error ${error.code}`))
    .then((result) => {
        say(result);
        return client.close();
    });
