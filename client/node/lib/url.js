// SPDX-License-Identifier: MIT
// The private daemon for a URL, which `redmutex url-socket` finds or starts.
"use strict";

const { Connection } = require("./connection.js");
const { runProgram, runProgramSync } = require("./program.js");
const { RedmutexError, hasCode } = require("./protocol.js");
const { warn } = require("./warning.js");

const EXIT_USAGE = 64;
const START_ATTEMPTS = 3; // an idle daemon may exit just after it was found
const RELEASE_TIMEOUT_MS = 5000;

class UrlDaemon {
    #url;
    #path = "";

    /** @param {string} url */
    constructor(url) {
        this.#url = url;
    }

    /** @returns {Promise<Connection>} */
    async connect(attemptsLeft = START_ATTEMPTS) {
        this.#path = await this.#findSocket();
        return Connection.open(this.#path).catch((error) =>
            attemptsLeft > 1 && hasCode(error, "connect") ? this.connect(attemptsLeft - 1) : Promise.reject(error));
    }

    /**
     * Releases a lock without the event loop, which no longer runs when the process exits.
     * @param {{ name: string, token: string }} lock
     */
    releaseSync({ name, token }) {
        const words = ["-s", this.#path, "release", "--", name.replaceAll(",", "\\,"), "-"];
        runProgramSync(words, { input: token, timeout: RELEASE_TIMEOUT_MS });
    }

    async #findSocket() {
        const { failure, program, status, stdout, stderr } = await runProgram(["url-socket"], this.#url);
        if (failure) {
            throw new RedmutexError("connect", `cannot start a daemon for the URL: ${failure}`);
        }
        for (const [, word, text = ""] of stdout.matchAll(/^(\w+) (.*)$/gm)) {
            if (word === "socket") {
                return text;
            } else if (word === "error") {
                const message = text.replace(/^\w+ /, "").replace("; hint: ", "\nhint: ");
                throw new RedmutexError(text.startsWith("invalid ") ? "invalid" : "connect", message);
            }
            warn(text);
        }
        const why = status === EXIT_USAGE ? "\nhint: a URL requires redmutex 0.6.0 or later" : stderr && `: ${stderr}`;
        throw new RedmutexError("connect", `'${program} url-socket' exited with status ${status}${why.trimEnd()}`);
    }
}

module.exports = { UrlDaemon };
