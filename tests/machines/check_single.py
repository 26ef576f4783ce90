# SPDX-License-Identifier: MIT
"""The file of scripts/static, in a root that has only /proc and /dev. Needs root."""

import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import own_machine
import world
from certificates import TlsRedis, make_certificate, make_signed
from mocks import NameServer
from world import WAIT_S, until

TESTS = Path(__file__).resolve().parent.parent
FILE = f"{world.BUILD}/client/redmutex"  # single.sh mounts the file there
STRANGER = 7007  # not in /etc/passwd, like a user of LDAP


class Single(unittest.TestCase):
    def setUp(self) -> None:
        own_machine.require()
        self.root = Path(tempfile.mkdtemp(dir="/mnt"))
        self.root.chmod(0o755)
        self.env = {"REDIS_URL": "redis://redis:6379"}  # as in the Containerfile
        shutil.copy(FILE, self.root / "redmutex")
        for name in ("proc", "dev"):
            (self.root / name).mkdir()
            subprocess.run(["mount", "--rbind", f"/{name}", self.root / name], check=True)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def start(self, *argv: str, uid: int = 0) -> "subprocess.Popen[str]":
        def enter() -> None:
            os.chroot(self.root)
            os.chdir("/")
            os.setgid(uid)
            os.setuid(uid)

        process = subprocess.Popen(
            ["/redmutex", *argv],
            env=self.env,
            preexec_fn=enter,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def ask(self, *argv: str, uid: int = 0) -> tuple[int, str]:
        process = self.start(*argv, uid=uid)
        said, _ = process.communicate(timeout=WAIT_S)
        return process.returncode, said

    def start_daemon(self, uid: int = 0) -> "subprocess.Popen[str]":
        (self.root / "run/redmutexd").mkdir(parents=True)
        os.chown(self.root / "run/redmutexd", uid, uid)
        daemon = self.start("daemon", uid=uid)
        until("the daemon", lambda: self.ask("ping")[0] == 0)
        return daemon

    def check_own_daemon(self, uid: int) -> None:
        status, said = self.ask("--user", "run", "gpu", "--", "/redmutex", "info", "gpu", uid=uid)
        self.assertEqual(status, 0, said)
        self.assertIn("gpu: held", said)
        self.assertEqual(self.ask("--user", "exists", "gpu", uid=uid)[0], 1)

    def test_root_starts_a_user_daemon(self) -> None:
        self.check_own_daemon(0)

    def test_user_without_a_name_starts_a_user_daemon(self) -> None:
        (self.root / "tmp").mkdir()
        (self.root / "tmp").chmod(0o1777)
        self.check_own_daemon(STRANGER)

    def test_containerfiles_daemon_keeps_a_redis_lock_across_an_upgrade(self) -> None:
        self.write("etc/redmutexd.ini", (TESTS.parent / "examples/containers/redmutexd.ini").read_text())
        self.write("etc/hosts", "127.0.0.1 redis\n")
        with world.Redis("--port", "6379") as redis:
            daemon = self.start_daemon(STRANGER)
            status, lock = self.ask("acquire", "-w", "30", "--detach", "gpu")
            self.assertEqual(status, 0, lock)
            shutil.copy(FILE, self.root / "new")
            (self.root / "new").rename(self.root / "redmutex")
            daemon.send_signal(signal.SIGUSR2)
            until("the upgrade", lambda: os.path.samefile(f"/proc/{daemon.pid}/exe", self.root / "redmutex"))
            self.assertEqual(redis.ask("EXISTS", "red_mutex_lock:gpu"), 1)
            self.assertEqual(self.ask("release", "gpu", lock.strip()), (0, ""))
            self.assertEqual(redis.ask("EXISTS", "red_mutex_lock:gpu"), 0)
            daemon.terminate()
            self.assertEqual(daemon.wait(WAIT_S), 0)

    def test_unknown_host_is_named_with_the_cause(self) -> None:
        name_server = NameServer({})
        self.addCleanup(name_server.end)
        self.write("etc/resolv.conf", f"{name_server.line}\n")
        self.write("etc/redmutexd.ini", "[mutex a]\nurl = redis://printer.local\n")
        self.start_daemon()
        until("the cause", lambda: "no NSS plugins" in self.ask("acquire", "-n", "--detach", "a")[1])

    def start_tls_redis(self) -> tuple[str, str]:
        """Return: a configuration for a new server, and the certificate of its authority."""
        ca = make_certificate(self.root, "ca")
        redis = TlsRedis(make_signed(ca, "server"))
        self.addCleanup(redis.end)
        timeouts = "connect_timeout_ms = 20000\ncommand_timeout_ms = 20000"
        return f"[mutex a]\nurl = rediss://{redis.address}\n{timeouts}\n", ca.read_text()

    def test_ca_bundle_of_each_distribution_is_found(self) -> None:
        configuration, ca = self.start_tls_redis()
        self.write("etc/redmutexd.ini", configuration)
        for bundle in (
            "etc/ssl/certs/ca-certificates.crt",
            "etc/pki/tls/certs/ca-bundle.crt",
            "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
            "etc/ssl/ca-bundle.pem",
            "etc/ssl/cert.pem",
        ):
            self.write(bundle, ca)
            daemon = self.start_daemon()
            self.assertEqual(self.ask("exists", "a")[0], 1, bundle)
            daemon.terminate()
            daemon.wait(WAIT_S)
            (self.root / bundle).unlink()
            shutil.rmtree(self.root / "run")

    def test_missing_ca_bundle_is_reported_until_it_is_installed(self) -> None:
        configuration, ca = self.start_tls_redis()
        self.write("etc/redmutexd.ini", configuration)
        self.start_daemon()
        self.assertIn("no CA bundle found", self.ask("exists", "a")[1])
        self.write("etc/ssl/cert.pem", ca)
        until("the connection", lambda: self.ask("exists", "a")[0] == 1)

    def test_background_daemon_keeps_ssl_cert_file(self) -> None:
        configuration, _ = self.start_tls_redis()
        uid = STRANGER + 1  # the daemon outlives the test, so no other test may have this user
        (self.root / "ca.pem").chmod(0o644)
        self.write("etc/passwd", f"alice:x:{uid}:{uid}::/home:/bin/sh\n")
        self.write("home/.config/redmutexd.ini", configuration)
        os.chown(self.root / "home", uid, uid)
        self.env = {"HOME": "/home", "SSL_CERT_FILE": "/ca.pem"}
        self.assertEqual(self.ask("--user", "exists", "a", uid=uid)[0], 1)
        self.assertIn("rediss://", self.ask("--user", "info", "--json", "a", uid=uid)[1])

    def test_configuration_error_names_what_the_static_file_lacks(self) -> None:
        for text, status, cause in (
            ("[mutex a]\nurl = local:\nallow_users = alice\n", 0, "no NSS plugins such as LDAP"),
            ("[redmutexd]\ninclude = {a,b}.ini\n", os.EX_CONFIG, "does not support {a,b}"),
        ):
            with self.subTest(cause):
                self.write("etc/redmutexd.ini", text)
                got, said = self.ask("daemon", "-t")
                self.assertEqual(got, status, said)
                self.assertIn(cause, said)

    def start_activated(self, **env: str) -> world.Daemon:
        daemon = world.Daemon("[mutex a]\nurl = local:\n", start=False)
        self.addCleanup(world.clean_up)
        argv = ["/bin/sh", "-c", 'LISTEN_FDS=1 LISTEN_PID=$$ exec "$@"', "-", FILE, "daemon", "-c", daemon.ini]
        with open(daemon.log, "wb") as log:
            daemon.process = subprocess.Popen(argv, env=env, stderr=log)
        return daemon

    def test_installed_unit_fails_and_names_the_missing_library(self) -> None:
        daemon = self.start_activated(NOTIFY_SOCKET=f"{self.root}/notify")
        self.assertEqual(daemon.wait(), os.EX_CONFIG)
        self.assertIn("built without libsystemd", daemon.log_text())

    def test_unit_that_awaits_no_notification_gets_only_a_warning(self) -> None:
        daemon = self.start_activated()
        daemon.until_ready("the daemon", lambda: " is listening on " in daemon.log_text())
        self.assertIn("built without libsystemd", daemon.log_text())

    def test_relocations_are_read_only_and_the_stack_is_not_executable(self) -> None:
        headers = subprocess.check_output(["readelf", "--segments", "--wide", FILE], text=True)
        (relro,) = re.findall(r"GNU_RELRO +\S+ (\S+)", headers)
        self.write("etc/redmutexd.ini", "[mutex a]\nurl = local:\n")
        maps = Path(f"/proc/{self.start_daemon().pid}/maps").read_text()
        modes = {int(start, 16): mode for start, mode in re.findall(r"^(\w+)-\w+ (\S+) .*/redmutex$", maps, re.M)}
        address = min(modes) + int(relro, 16)
        self.assertEqual(modes[max(start for start in modes if start <= address)], "r--p")
        self.assertNotIn(" rwx", maps)

    @unittest.skipUnless(os.uname().machine == "x86_64", "the test reads machine code of x86_64")
    def test_libraries_have_a_stack_protector(self) -> None:
        load_canary = rb"\x64[\x48\x4c]\x8b.\x25\x28\0\0\0"  # mov %fs:0x28, REGISTER
        # OpenSSL has about half of the 2,500 protected functions.
        self.assertGreater(len(re.findall(load_canary, Path(FILE).read_bytes(), re.S)), 2000)

    def test_help_and_version_mention_the_static_file(self) -> None:
        self.assertIn("redmutex daemon", self.ask("--help")[1])
        self.assertIn("Usage: redmutexd", self.ask("help", "daemon")[1])
        self.assertRegex(self.ask("--version")[1], "without libsystemd\nTLS: OpenSSL 3")
