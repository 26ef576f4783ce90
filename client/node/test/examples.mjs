// SPDX-License-Identifier: MIT
// The examples of the documentation, and a project in which they run.
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { TOP, temporaryDirectory } from "./harness.mjs";

/** The examples of a page, or of the comments in index.d.ts. */
export const examplesOf = (page) =>
    [...fs.readFileSync(`${TOP}/${page}`, "utf8").replace(/^ \* ?/gm, "").matchAll(/^```js\n(.*?)^```/gms)]
        .map(([, code]) => code);

/** The examples that begin with the name of their file. */
export const filesOf = (page) => Object.fromEntries(examplesOf(page).map((code) => [/\/\/ (\S+)/.exec(code)[1], code]));

/** Returns a directory with these files, a copy of this package, and links to the packages in `modules`. */
export function createProject(files, modules) {
    const project = temporaryDirectory();
    const copy = `${project}/node_modules/redmutex`;
    const sources = ["package.json", "client/node/index.js", "client/node/testing.js", "client/node/lib"];
    fs.mkdirSync(copy, { recursive: true });
    execFileSync("cp", ["-r", "--parents", "--no-preserve=mode", ...sources, copy], { cwd: TOP });
    for (const name of modules ? fs.readdirSync(modules) : []) {
        fs.symlinkSync(`${modules}/${name}`, `${project}/node_modules/${name}`);
    }
    for (const [name, text] of Object.entries({ "package.json": "{}", ...files })) {
        fs.writeFileSync(`${project}/${name}`, text);
    }
    return project;
}
