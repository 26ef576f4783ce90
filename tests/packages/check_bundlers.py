# SPDX-License-Identifier: MIT
"""The recipes for bundlers in doc/install.md, with the real tools. Each application runs from its output alone.

Run it like check_packages.py.
"""

from __future__ import annotations

import http.client
import subprocess

import tools
import world
from project import PACKAGES, Project, documented

MODULES = tools.from_npm("bundlers", "next@16", "react@19", "react-dom@19", "webpack@5", "esbuild@0.28")
PYINSTALLER = tools.from_conda("pyinstaller", "python=3.12", "pyinstaller=6")

ROUTE = """
import { exists, lock } from "redmutex";
export async function GET() {
    return Response.json(await lock("build", () => exists("build")).catch(String));
}
"""
WEBPACK = """
const options = { mode: "production", target: "node", entry: "./main.mjs", %s };
require("webpack")(options, (error, stats) => {
    console.log(error ?? stats.toString());
    process.exitCode = Number(Boolean(error) || stats.hasErrors() || stats.hasWarnings());
});
"""
ESBUILD = f"{MODULES}/.bin/esbuild main.mjs --bundle --log-level=warning"
NEXT_PORT = 3000


def setUpModule() -> None:
    world.limit(900)


class Node(Project):
    def setUp(self) -> None:
        super().setUp()
        self.output_of(f"npm install --offline {PACKAGES}/npm/redmutex-*.tgz")

    def build_with_next(self, settings: str, options: str = "") -> None:
        self.write("app/route.js", ROUTE)
        self.write("next.config.js", f'module.exports = {{ output: "standalone", {settings} }};')
        self.output_of(f"cp -a {MODULES} .")
        output = self.output_of(f"node_modules/.bin/next build {options} 2>&1", NEXT_TELEMETRY_DISABLED="1")
        self.assertNotIn("warning", output.lower())
        self.output_of("mv .next/standalone dist && rm -r node_modules .next")
        self.assertFalse((self.directory / "dist/main.py").exists(), "the whole project was traced")

    def ask_next(self, **variables: str) -> str:
        environment = {**self.environment, "HOSTNAME": "127.0.0.1", "PORT": str(NEXT_PORT), **variables}
        with subprocess.Popen(
            ["node", "server.js"], cwd=self.directory / "dist", env=environment, stdout=subprocess.PIPE, text=True
        ) as server:
            connection = http.client.HTTPConnection("127.0.0.1", NEXT_PORT, timeout=world.WAIT_S)
            try:
                self.assertTrue(any("Ready" in line for line in server.stdout))
                connection.request("GET", "/")
                return connection.getresponse().read().decode()
            finally:
                connection.close()
                server.kill()

    def check_next(self, options: str) -> None:
        self.build_with_next(documented('serverExternalPackages: ["redmutex"]'), options)
        for daemon in self.each_daemon():
            self.assertEqual(self.ask_next(**daemon), "true")

    def build_with_webpack(self, settings: str = "") -> None:
        self.write("build.js", WEBPACK % settings)
        self.output_of("node build.js", NODE_PATH=str(MODULES))

    def check_with_copied_program(self, bundle: str) -> None:
        self.output_of(documented("cp node_modules/redmutex/bin/redmutex-linux-$(uname -m) dist/redmutex"))
        self.output_of("rm -r node_modules")
        self.assertRegex(self.error_of(f"node {bundle}", REDMUTEX_SOCKET="user"), "\nhint: a bundle has no program")
        self.assert_locks_work(f"REDMUTEX_PROGRAM=dist/redmutex node {bundle}")
        self.assertEqual(self.output_of(f"node {bundle}", REDMUTEX_URL="memory://"), "true\n")

    def test_next_with_turbopack(self) -> None:
        self.check_next("--turbopack")

    def test_next_with_webpack(self) -> None:
        self.check_next("--webpack")

    def test_next_without_the_setting_names_it(self) -> None:
        self.build_with_next("")
        self.assertIn("serverExternalPackages", self.ask_next(REDMUTEX_SOCKET="user"))

    def test_webpack_with_an_external_package(self) -> None:
        self.build_with_webpack(documented('externals: { redmutex: "commonjs redmutex" }'))
        self.assert_locks_work("node dist/main.js")

    def test_webpack_with_a_copied_program(self) -> None:
        self.build_with_webpack()
        self.check_with_copied_program("dist/main.js")

    def test_esbuild_with_an_external_package(self) -> None:
        self.output_of(f"{ESBUILD} --outfile=dist/main.js {documented('--platform=node --external:redmutex')}")
        self.assert_locks_work("node dist/main.js")

    def test_esbuild_with_a_copied_program_and_an_es_module(self) -> None:
        self.assertEqual(self.output_of(f"{ESBUILD} --outfile=dist/main.mjs --platform=node --format=esm 2>&1"), "")
        self.check_with_copied_program("dist/main.mjs")


class Python(Project):
    def setUp(self) -> None:
        super().setUp()
        self.environment["PATH"] = f"{PYINSTALLER}/bin:/usr/bin:/bin"
        self.output_of(f"pip install --find-links {PACKAGES}/wheel --target site redmutex")

    def test_pyinstaller(self) -> None:
        self.output_of("PYTHONPATH=site pyinstaller --onefile main.py && rm -r site")
        self.assert_locks_work("TMPDIR=$PWD dist/main")
        self.assertEqual(self.output_of("dist/main", REDMUTEX_URL="memory://"), "true\n")

    def test_an_unpacked_zip_file_without_modes(self) -> None:
        self.output_of("python -m zipfile -c app.zip main.py site/redmutex && rm -r site")
        self.output_of("python -m zipfile -e app.zip dist && test ! -x dist/redmutex/bin/redmutex")
        self.assert_locks_work("python dist/main.py")

    def test_zipapp(self) -> None:
        self.output_of("mv main.py site/__main__.py && mv site/bin . && python -m zipapp site && rm -r site")
        self.assertIn("REDMUTEX_PROGRAM", self.error_of("python site.pyz", REDMUTEX_SOCKET="user"))
        self.assert_locks_work("REDMUTEX_PROGRAM=bin/redmutex python site.pyz")
