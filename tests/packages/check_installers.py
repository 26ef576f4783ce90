# SPDX-License-Identifier: MIT
"""Each installer in the table of doc/install.md installs the whole product from source, and a lock then works.

Each installation builds the program, so `.ci/run all` runs this test, and `make check` does not.
"""

from __future__ import annotations

import tools
import world
from project import PATH, Project, commit_source, documented

UV = tools.from_conda("uv", "uv")
NODE = tools.separate_node() / "bin"
MODULES = tools.from_npm("node-installers", "npm@12", "@yarnpkg/cli-dist@4", "pnpm@12", "bun@1")


def from_table(words: str, url: str = "") -> str:
    return documented(words).replace("URL", url or commit_source())


def setUpModule() -> None:
    world.limit(1800)


class Installers(Project):
    def setUp(self) -> None:
        super().setUp()
        # The default compiler of this PATH is Debian's, so the build has to find clang-22.
        self.environment.update(
            PATH=f"/usr/lib/ccache:{self.directory}/.venv/bin:{MODULES}/.bin:{NODE}:{UV}/bin:/usr/bin:/bin",
            CCACHE_DIR=f"{tools.CACHE}/ccache",
            CFLAGS="-O0",
            URL=commit_source(),
            UV_PYTHON="/usr/bin/python3",
            YARN_ENABLE_TELEMETRY="0",
        )

    def create_venv(self) -> None:
        self.output_of(f"{world.python_with('ensurepip')} -m venv .venv")

    def assert_command_works(self, command: str) -> None:
        self.assert_locks_work(f"{command} run build -- sh -c '{command} exists build && echo true'")
        self.assertIn("OpenSSL", self.output_of(f"{command} --version"))

    def assert_python_works(self) -> None:
        self.assert_locks_work(f"PATH={PATH} .venv/bin/python main.py")
        self.assert_command_works(".venv/bin/redmutex")

    def assert_node_works(self, runtime: str = "node") -> None:
        self.assert_locks_work(f"{runtime} main.mjs")
        self.assert_command_works("node_modules/.bin/redmutex")
        self.assertEqual(self.output_of("ls node_modules"), "redmutex\n")

    def test_pip(self) -> None:
        self.create_venv()
        self.output_of(from_table("pip install git+URL"))
        self.assert_python_works()

    def test_pip_with_the_source_distribution(self) -> None:
        self.create_venv()
        self.output_of("git clone $URL clone && PACKAGE_DIR=. clone/scripts/package sdist && pip install sdist/*")
        self.assert_python_works()

    def test_uv(self) -> None:
        self.output_of(f"uv init --bare --name app && {from_table('uv add git+URL')}")
        self.assert_python_works()

    def test_uv_with_a_clone(self) -> None:
        self.output_of(f"uv init --bare --name app && git clone $URL && {from_table('uv add ./redmutexd')}")
        self.assert_python_works()

    def test_npm_12(self) -> None:
        self.output_of(from_table("npm install --allow-git=root git+URL"))
        self.assert_node_works()

    def test_npm_of_this_system(self) -> None:
        self.output_of(from_table("npm install --allow-git=root git+URL"), PATH=f"/usr/lib/ccache:{PATH}")
        self.assert_node_works()

    def test_npm_globally(self) -> None:
        install = from_table("npm install -g --install-links --allow-git=root git+URL")
        self.output_of(install, npm_config_prefix=str(self.directory))
        self.assert_command_works("bin/redmutex")

    def test_yarn(self) -> None:
        url = "https://localhost/redmutexd.git"
        self.output_of(f"git config --global url.$URL.insteadOf {url}")
        self.write("package.json", '{"type": "module"}')
        self.write(".yarnrc.yml", f"{documented('approvedGitRepositories')}: ['{url}']")
        self.output_of(from_table("yarn add redmutex@git+URL", url))
        self.assert_locks_work("yarn node main.mjs")
        self.assert_command_works("yarn redmutex")

    def test_pnpm(self) -> None:
        self.output_of(from_table("pnpm add --allow-build=redmutex@git+URL git+URL"))
        self.assert_node_works()

    def test_bun(self) -> None:
        self.output_of(from_table("bun add --trust git+URL"))
        self.assert_node_works("bun")

    def test_missing_libraries_are_named_in_one_line_that_installs_them(self) -> None:
        self.create_venv()
        for install in ("pip install --no-cache-dir", "npm install --cache=cache --allow-git=root"):
            with self.subTest(install):
                error = self.error_of(f"{install} git+$URL", PKG_CONFIG_LIBDIR="/nonexistent")
                self.assertEqual(error.count("apt-get install"), 1, error)
                self.assertIn("apt-get install libevent-dev libhiredis-dev libinih-dev libssl-dev\n", error)
                self.assertNotIn("Traceback", error)
