# SPDX-License-Identifier: MIT
"""Deploys from vendor/ as doc/application.md says, builds the example images with buildah, and takes locks in them.

It needs root, a network, and the packages that check_packages.py needs. No image is pulled: mmdebstrap makes the base.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import tools
import world

EXAMPLES = Path(world.SRCDIR, "examples")
PACKAGES = Path(world.BUILD, "package")
PYTHON_PROGRAM = "import redmutex\nwith redmutex.lock('build') as lock: print(lock.name)"
NODE_PROGRAM = 'import { lock } from "redmutex"; await lock("build", ({ name }) => console.log(name));'
NESTED_COMMANDS = ("redmutex", "run", "build", "--", "redmutex", "exists", "build")
# A daemon that the command starts ends with it.
IN_OWN_PID_NAMESPACE = ("unshare", "--pid", "--fork", "--kill-child", "--mount-proc")
# By default, newer versions of buildah raise these limits, which root may not do on every machine.
LIMITS = ("--ulimit=nproc=4096:4096", "--ulimit=nofile=4096:4096")

world.limit(2000)


def documented(words: str) -> str:
    assert words in Path(world.SRCDIR, "doc/application.md").read_text(), f"doc/application.md lacks: {words}"
    return words


def debian_archive() -> Path:
    archive = tools.CACHE / "bookworm.tar"
    if not archive.exists():
        partial = archive.with_suffix(".new.tar")
        subprocess.run(["mmdebstrap", "--quiet", "--variant=minbase", "bookworm", partial], check=True)
        partial.rename(archive)
    return archive


class WithVendor(unittest.TestCase):
    def setUp(self) -> None:
        self.project = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.project)
        (self.project / "vendor").mkdir()
        for package in [*PACKAGES.glob("wheel/*.whl"), *PACKAGES.glob("npm/*.tgz")]:
            shutil.copy(package, self.project / "vendor")

    def shell(self, command: str) -> None:
        subprocess.run(command, shell=True, cwd=self.project, check=True)


class Uv(WithVendor):
    def test_one_lock_file_has_all_platforms_and_moves_with_the_project(self) -> None:
        uv = f"PATH={tools.from_conda('uv', 'uv')}/bin:/usr/bin UV_OFFLINE=1 UV_NO_CACHE=1 uv"
        index = documented('index = [{url = "./vendor", format = "flat"}]')
        (self.project / "pyproject.toml").write_text(f'[project]\nname = "app"\nversion = "1"\n[tool.uv]\n{index}\n')
        self.shell(f"{uv} add redmutex && {uv} run --locked redmutex --version")
        lock_file = (self.project / "uv.lock").read_text()
        self.assertNotIn(str(self.project), lock_file)
        for wheel in PACKAGES.glob("wheel/*.whl"):
            self.assertIn(wheel.name, lock_file)


@unittest.skipUnless(os.getuid() == 0, "needs root")
class Images(WithVendor):
    @classmethod
    def setUpClass(cls) -> None:
        node = tools.separate_node()
        storage = tempfile.mkdtemp(dir="/var/tmp")
        cls.addClassCleanup(shutil.rmtree, storage)
        cls.command = [*IN_OWN_PID_NAMESPACE, "buildah", "--storage-driver=overlay"]
        cls.command += [f"--root={storage}/root", f"--runroot={storage}/run"]
        base = cls.buildah("from", "scratch")
        cls.buildah("add", base, debian_archive(), "/")
        cls.buildah("config", "--env=PATH=/usr/local/bin:/usr/sbin:/usr/bin", base)
        cls.buildah("commit", "--quiet", base, "debian:12-slim")
        cls.buildah("copy", base, node, "/usr/local")
        cls.buildah("config", "--env=OPENSSL_CONF=/dev/null", base)  # this Node.js looks for it in the cache
        cls.buildah("commit", "--quiet", "--rm", base, "node:26-slim")

    @classmethod
    def buildah(cls, *arguments: str | Path) -> str:
        done = subprocess.run([*cls.command, *arguments], input="", stdout=subprocess.PIPE, text=True)
        assert done.returncode == 0, f"buildah {arguments} failed:\n{done.stdout}"
        return done.stdout.strip()

    def build(self, *arguments: str | Path) -> str:
        """Return a container of the new image."""
        self.buildah("bud", "--isolation=chroot", "--pull-never", "--tag=example", *LIMITS, *arguments)
        return self.buildah("from", "--pull-never", *LIMITS, "example")

    def run_in(self, container: str, *command: str) -> str:
        """Run the command as the image's user, with the URL of a new Redis."""
        with world.Redis("--unixsocketperm", "666") as redis:
            options = [f"--volume={redis.path}:/redis"]
            options += [f"--env={name}=unix:///redis" for name in ("REDMUTEX_URL", "REDIS_URL")]
            return self.buildah("run", "--isolation=chroot", *options, container, "--", *command)

    def test_the_shop(self) -> None:
        shutil.copytree(EXAMPLES / "shop", self.project, dirs_exist_ok=True)
        shop = self.build(self.project)
        self.run_in(shop, "python3", "-m", "gunicorn", "--check-config", "shop:app")
        self.assertEqual(self.run_in(shop, "python3", "-c", PYTHON_PROGRAM), "build")
        self.run_in(shop, *NESTED_COMMANDS)

    def test_a_node_application(self) -> None:
        (self.project / "package.json").write_text('{"name": "app", "type": "module"}')
        (self.project / "index.js").write_text(NODE_PROGRAM)
        self.shell(documented("npm install ./vendor/redmutex-*.tgz") + " --offline && rm -r node_modules")
        app = self.build("--file", EXAMPLES / "containers/Containerfile.node", self.project)
        self.assertEqual(self.run_in(app, "node", "."), "build")
        self.run_in(app, *NESTED_COMMANDS)

    def test_the_worker_and_the_daemon(self) -> None:
        libraries = f"{tools.CACHE.parent}/static"
        options = ["--layers", f"--volume={libraries}:/root/.cache/redmutexd/static"]
        options += [f"--file={EXAMPLES}/containers/Containerfile", world.SRCDIR]
        self.run_in(self.build("--target=worker", *options), *NESTED_COMMANDS)
        self.run_in(self.build("--target=daemon", *options), "/usr/bin/redmutex", "daemon", "-t")
