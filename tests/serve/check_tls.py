# SPDX-License-Identifier: MIT
"""The daemon with real servers that speak TLS. tests/machines/single.sh runs this with the static binary, too."""

import os
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

import world
from certificates import TlsRedis, make_certificate, make_signed

COMMAND = os.path.join(world.BUILD, "client", "redmutex")


def sections(url: str, keys: str = "") -> str:
    return f"[mutex *]\nurl = {url}\nkey = lock:{{name}}\nannounce = yes\n{keys}\n"


def command(daemon: world.Daemon, *words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([COMMAND, "-s", daemon.path, *words], capture_output=True, text=True, timeout=world.WAIT_S)


def setUpModule() -> None:
    if not world.REDIS or not has_tls():
        raise unittest.SkipTest("this needs redis-server, and a daemon with TLS")


class Tls(unittest.TestCase):
    def setUp(self) -> None:
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.addCleanup(world.clean_up)
        self.directory = Path(directory.name)
        self.ca = make_certificate(self.directory, "ca")
        self.certificate = make_signed(self.ca, "server")

    def assert_locks(self, daemon: world.Daemon, redis: TlsRedis) -> None:
        result = command(daemon, "run", "-n", "a", "--", "redis-cli", "-s", redis.path, "EXISTS", "lock:a")
        self.assertEqual((result.returncode, result.stdout), (0, "1\n"), result.stderr)
        self.assertEqual(redis.ask("EXISTS", "lock:a"), 0)

    def assert_refused(self, daemon: world.Daemon, text: str) -> None:
        result = command(daemon, "run", "a", "--", "echo", "ran")
        self.assertEqual((result.returncode, result.stdout), (os.EX_UNAVAILABLE, ""))
        self.assertIn(text, result.stderr)

    def test_the_usual_keys_versions_and_ciphers_work(self) -> None:
        certificates = {"ec": self.certificate, "rsa": make_signed(self.ca, "rsa", "rsa")}
        for kind, version, option, cipher in (
            ("ec", "TLSv1.3", "--tls-ciphersuites", "TLS_AES_256_GCM_SHA384"),
            ("rsa", "TLSv1.3", "--tls-ciphersuites", "TLS_CHACHA20_POLY1305_SHA256"),
            ("ec", "TLSv1.2", "--tls-ciphers", "ECDHE-ECDSA-AES128-GCM-SHA256"),
            ("rsa", "TLSv1.2", "--tls-ciphers", "ECDHE-RSA-AES256-SHA384"),
        ):
            with self.subTest(cipher):
                redis = TlsRedis(certificates[kind], "--tls-protocols", version, option, cipher)
                self.assert_locks(world.Daemon(sections(f"valkeys://{redis.address}?ssl_ca_certs={self.ca}")), redis)

    def test_a_client_certificate_may_contain_its_key(self) -> None:
        redis = TlsRedis(self.certificate, "--tls-auth-clients", "yes", "--tls-ca-cert-file", str(self.ca))
        url = f"rediss://{redis.address}?tls_ca={self.ca}"
        self.assert_refused(world.Daemon(sections(url)), "certificate required")
        self.assert_locks(world.Daemon(sections(f"{url}&ssl_certfile={make_signed(self.ca, 'client')}")), redis)

    def test_a_wrong_authority_name_or_password_gives_no_lock(self) -> None:
        redis = TlsRedis(self.certificate)
        redis.ask("ACL", "SETUSER", "locker", "on", ">right")
        other = make_certificate(self.directory, "other")
        for login, keys, text in (
            ("", "", "hint: set tls_ca"),
            ("", f"tls_ca = {other}", "its issuer is not in tls_ca"),
            ("", f"tls_ca = {self.ca}\ntls_server_name = other.test", "hostname mismatch"),
            ("locker:wrong@", f"tls_ca = {self.ca}", "WRONGPASS"),
        ):
            with self.subTest(keys):
                self.assert_refused(world.Daemon(sections(f"rediss://{login}{redis.address}", keys)), text)
        self.assertEqual(redis.ask("DBSIZE"), 0)

    def test_url_overrides_each_setting_in_both_directions(self) -> None:
        redis = TlsRedis(self.certificate, "--tls-auth-clients", "yes", "--tls-ca-cert-file", str(self.ca))
        client, other = make_signed(self.ca, "client"), make_certificate(self.directory, "other")
        valid = {"tls_ca": self.ca, "tls_cert": client, "tls_key": client}

        def start(in_file: dict[str, object], in_url: dict[str, object]) -> world.Daemon:
            keys = "\n".join(f"{key} = {value}" for key, value in {**valid, **in_file}.items())
            query = "&".join(f"{key}={value}" for key, value in in_url.items())
            return world.Daemon(sections(f"rediss://{redis.address}?{query}", keys))

        for right, wrong, text in (
            ({"tls_ca": self.ca}, {"tls_ca": other}, "issuer"),
            ({"tls_cert": client, "tls_key": client}, {"tls_cert": other, "tls_key": other}, "unknown ca"),
            ({"tls_server_name": "127.0.0.1"}, {"tls_server_name": "other.test"}, "hostname mismatch"),
            ({"tls_ca": other, "tls_verify": "no"}, {"tls_ca": other, "tls_verify": "yes"}, "issuer"),
        ):
            with self.subTest(wrong):
                self.assert_locks(start(in_file=wrong, in_url=right), redis)
                self.assert_refused(start(in_file=right, in_url=wrong), text)

    def test_unusable_files_get_their_reason(self) -> None:
        intermediate = make_signed(self.ca, "intermediate")
        redis = TlsRedis(make_signed(intermediate, "leaf"))
        missing = self.directory / "missing"
        locked = self.directory / "locked"
        encrypt = ["openssl", "pkey", "-aes256", "-passout", "pass:secret"]
        subprocess.run([*encrypt, "-in", self.certificate, "-out", locked], check=True)
        for parameters, text in (
            (f"tls_ca={missing}", "No such file"),
            (f"tls_ca={self.ca}/file", "Not a directory"),
            (f"tls_ca={intermediate}", "hint: add its root CA"),
            (f"tls_cert={missing}", "No such file"),
            (f"tls_cert={locked}", "no valid PEM data"),
            (f"tls_cert={self.certificate}&tls_key={locked}", "has a passphrase"),
        ):
            with self.subTest(parameters):
                self.assert_refused(world.Daemon(sections(f"rediss://{redis.address}?{parameters}")), text)

    def reconnect(self, redis: TlsRedis) -> None:
        redis.kill()
        redis.start()

    def await_lock(self, daemon: world.Daemon) -> None:
        """After a refusal, the daemon pauses before it connects again."""
        world.until("a lock", lambda: command(daemon, "run", "-n", "a", "--", "true").returncode == 0)

    def test_a_key_is_used_once_it_is_readable(self) -> None:
        new_ca = make_certificate(self.directory, "new-ca")
        client, renewed = make_signed(self.ca, "client"), make_signed(new_ca, "renewed")
        trusted = Path(shutil.copy(self.ca, self.directory / "trusted"))
        redis = TlsRedis(self.certificate, "--tls-auth-clients", "yes", "--tls-ca-cert-file", str(trusted))
        without_privileges = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.getuid() == 0 else []
        if without_privileges:
            world.need_sandbox(without_privileges)
        url = f"rediss://{redis.address}?tls_ca={self.ca}&tls_cert={client}"
        daemon = world.Daemon(sections(url), before=without_privileges)
        self.assert_locks(daemon, redis)

        renewed.chmod(0)
        renewed.replace(client)
        shutil.copy(new_ca, trusted)
        self.reconnect(redis)
        daemon.until_it_logs("Permission denied; keeping the previous files")
        client.chmod(0o600)
        self.await_lock(daemon)

    def test_an_authority_that_is_added_to_the_bundle_is_trusted(self) -> None:
        redis = TlsRedis(self.certificate)
        bundle = make_certificate(self.directory, "other")
        daemon = world.Daemon(sections(f"rediss://{redis.address}"), before=["env", f"SSL_CERT_FILE={bundle}"])
        self.assert_refused(daemon, "unknown issuer")
        bundle.write_text(bundle.read_text() + self.ca.read_text())
        self.await_lock(daemon)

    def test_a_bundle_that_is_emptied_or_deleted_stops_no_lock(self) -> None:
        redis = TlsRedis(self.certificate)
        bundle = Path(shutil.copy(self.ca, self.directory / "bundle"))
        url = f"rediss://{redis.address}"
        daemons = [
            world.Daemon(sections(url), before=["env", f"SSL_CERT_FILE={bundle}"]),
            world.Daemon(sections(url, f"tls_ca = {bundle}")),
        ]
        for daemon in daemons:
            self.assert_locks(daemon, redis)
        for damage in (lambda: os.truncate(bundle, 100), lambda: os.truncate(bundle, 0), bundle.unlink):
            damage()
            self.reconnect(redis)
            for daemon in daemons:
                result = command(daemon, "run", "-w", "50", "a", "--", "true")
                self.assertEqual(result.returncode, 0, result.stderr)

    def test_the_minimum_version_of_openssl_cnf_is_kept(self) -> None:
        redis = TlsRedis(self.certificate, "--tls-protocols", "TLSv1.2")
        conf = self.directory / "openssl.cnf"
        conf.write_text("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMinProtocol = TLSv1.3\n")
        url = f"rediss://{redis.address}?tls_ca={self.ca}"
        daemon = world.Daemon(sections(url), before=["env", f"OPENSSL_CONF={conf}"])
        if os.path.samefile(COMMAND, world.DAEMON):  # the static binary does not read that file
            self.assert_locks(daemon, redis)
        else:
            self.assert_refused(daemon, "protocol version")

    def test_verification_stays_off_in_an_upgrade_and_is_warned_about(self) -> None:
        redis = TlsRedis(make_certificate(self.directory, "self-signed"))
        daemon = world.Daemon(sections(f"rediss://{redis.address}", "tls_verify = no"))
        token = command(daemon, "acquire", "--detach", "b").stdout.strip()
        daemon.signal(signal.SIGUSR2)
        daemon.until_it_logs("the certificate is not verified", times=2)
        self.assertEqual(command(daemon, "release", "b", token).returncode, 0)
        self.assert_locks(daemon, redis)

    def test_a_reload_turns_verification_on_again(self) -> None:
        redis = TlsRedis(make_certificate(self.directory, "self-signed"))
        daemon = world.Daemon(sections(f"rediss://{redis.address}?ssl_cert_reqs=none"))
        self.assert_locks(daemon, redis)
        daemon.configure(sections(f"rediss://{redis.address}"))
        daemon.signal(signal.SIGHUP)
        daemon.until_it_logs("cannot verify the certificate")
        self.assert_refused(daemon, "self-signed")

    def test_a_waiter_on_another_host_gets_the_lock(self) -> None:
        redis = TlsRedis(self.certificate)
        first, second = (world.Daemon(sections(f"rediss://{redis.address}?tls_ca={self.ca}")) for _ in range(2))
        token = command(first, "acquire", "--detach", "a").stdout.strip()
        with subprocess.Popen([COMMAND, "-s", second.path, "run", "-w", "60", "a", "--", "true"]) as waiter:
            world.until("the queue of hosts", lambda: redis.ask("EXISTS", "{lock:a}:host-queue"))
            self.assertEqual(command(first, "release", "a", token).returncode, 0)
        self.assertEqual(waiter.returncode, 0)


def has_tls() -> bool:
    with world.Daemon(sections("rediss://127.0.0.1"), start=False) as daemon:
        result = subprocess.run([world.DAEMON, "-t", "-c", daemon.ini], capture_output=True, text=True)
    return "built without TLS" not in result.stderr
