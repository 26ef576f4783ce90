#!/usr/bin/env node
// SPDX-License-Identifier: MIT
// Serves the broker of memory:// on a socket: `memory-server.mjs SOCKET URL`. See tests/conformance/README.md.
import net from "node:net";
import { createInterface } from "node:readline";
import { Broker } from "../lib/memory/broker.js";
import { Settings } from "../lib/memory/settings.js";

const [path, url] = process.argv.slice(2);
const broker = new Broker();

net.createServer((socket) => {
    const stream = broker.connect(new Settings(url));
    stream.on("data", (text) => socket.write(text)).on("end", () => socket.end());
    socket.on("error", () => undefined).on("close", () => stream.destroy());
    createInterface({ input: socket }).on("error", () => undefined).on("line", (line) => stream.write(`${line}\n`));
}).listen(path);

process.on("SIGTERM", () => process.exit()); // which saves the coverage
