# SPDX-License-Identifier: MIT
"""The log of the URL daemon, and what the commands for monitoring say with a URL."""

import os
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import quote

from url_case import CONTAINER, PASSWORD, URL, WAIT_MS, UrlCase, environment, key_of, world
from timeouts import default_timeouts
from versions import need_channel_rules


class LossChannel(UrlCase):
    WARNING = "can overlap after a flush"

    def warns(self, url: str) -> bool:
        return self.WARNING in self.command("status", "--json", url=url).stdout

    def test_status_says_if_a_rule_turns_the_protection_off(self) -> None:
        need_channel_rules()
        rules = {"+@all": False, "-pubsub": True, "resetchannels &*:free*": True}
        for db, (rule, is_off) in enumerate(rules.items()):
            with self.subTest(rule):
                self.redis.ask("ACL", "SETUSER", "app", "+@all", *rule.split())
                self.assertEqual(self.command("run", "a", "--", "true", url=f"{URL}/{db}").stderr, "")
                self.assertEqual(self.warns(f"{URL}/{db}"), is_off)
                self.assertFalse(self.warns(f"{URL}/{db}?listen_for_loss=no"))

    def test_service_knows_after_its_first_lock(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", "-pubsub")
        service = world.Daemon(f"[mutex a]\nurl = {URL}\n")
        self.command("-s", service.path, "run", "a", "--", "true")
        self.assertIn(self.WARNING, self.command("-s", service.path, "status", "--json").stdout)

    def test_refused_subscription_of_a_holder_counts_too(self) -> None:
        self.redis.ask("ACL", "SETUSER", "app", "-subscribe")
        self.holder().lock("a")
        world.until("the warning", lambda: self.warns(URL))


class LogFile(UrlCase):
    def test_loss_is_appended_with_its_time_and_cause(self) -> None:
        with tempfile.TemporaryDirectory() as directory:
            log = Path(directory, "log")
            log.write_text("earlier\n")
            holder = self.holder(f"{URL}?log_file=log&host_timeout_seconds=3", cwd=directory)
            holder.lock("a")
            self.redis.ask("SET", key_of("a"), "other")
            self.assertEqual(holder.ask("lost"), "lost")
            self.assertRegex(
                log.read_text(),
                r"^earlier\n(.*\n)*\d{4}-\S+Z redmutexd\[\d+\]: warning: a: .*replaced; .*another holder",
            )
            self.assertNotIn(PASSWORD, log.read_text())

    def test_log_reaches_the_output_of_a_container(self) -> None:
        done = self.command(
            "run", "a", "--", "redmutex", "break", "a", url=f"{URL}?log_file=/proc/1/fd/2", before=CONTAINER, status=76
        )
        self.assertRegex(done.stderr, r"redmutexd\[\d+\]: info: a: lock forcibly released")

    def test_name_that_looks_like_a_keyword_is_a_warning(self) -> None:
        for name, warns in {"stderr": True, "-": True, "no": True, "./stderr": False, "notes": False}.items():
            with self.subTest(name), tempfile.TemporaryDirectory() as directory:
                url = f"{URL}?log_file={name}"
                errors = self.command("run", "a", "--", "true", url=url, before=["env", "-C", directory]).stderr
                self.assertEqual(f"log_file={name} names the file" in errors, warns, errors)
                self.assertTrue(Path(directory, name).exists())

    def test_unusable_file_is_a_warning(self) -> None:
        for path, text in ("/nowhere/log", "No such file"), ("/dev/stderr", "log_file=/proc/1/fd/2"):
            self.assertIn(text, self.command("run", "a", "--", "true", url=f"{URL}?log_file={path}").stderr)


class Monitoring(UrlCase):
    @default_timeouts
    def test_outage_is_critical_for_check_with_or_without_a_daemon(self) -> None:
        self.command("check", "a")
        self.command("check", "a", url=f"{URL}?mistake=1", status=3)
        self.redis.kill()
        for url in URL, f"{URL}/0":
            self.assertRegex(self.command("check", "a", url=url, status=2).stdout, r"^CRITICAL: a: .*\n$")

    def test_check_counts_the_waiters_of_all_hosts_only_with_a_url(self) -> None:
        monitor = f"{URL}/0"
        service = world.Daemon(f"[mutex *]\nurl = {URL}\nannounce = yes\n")
        self.holder().lock("a")
        for url in URL, URL, f"{URL}?pool_size=1":
            self.holder(url).send(f"lock a {WAIT_MS}")
        world.until("all", lambda: '"waiters_elsewhere":3' in self.command("info", "--json", "a", url=monitor).stdout)
        for url in monitor, URL:
            self.assertIn("3 waiting;", self.command("check", "--max-waiters", "2", "a", url=url, status=1).stdout)
            self.command("check", "--max-waiters", "3", "a", url=url)
        self.assertIn("3 on other hosts", self.command("-s", service.path, "check", "--max-waiters", "2", "a").stdout)

    def test_warning_says_that_a_pattern_is_taken_literally(self) -> None:
        self.holder().lock("order-1")
        for subcommand in "log", "info", "queue":
            self.assertIn("literally", self.command(subcommand, "order-*").stderr)
        self.assertEqual(self.command("log", "*").stderr, "")

    def test_name_with_a_star_that_is_in_use_needs_no_warning(self) -> None:
        self.assertIn("1 matching lock", self.command("run", "a*", "--", "redmutex", "check", "a*").stdout)
        self.assertEqual(self.command("log", "a*").stderr, "")

    def test_usage_error_is_a_status_line(self) -> None:
        for words, problem in (
            ("--max-age a|b a", "'a/b'"),
            ("--leader", "missing lock name"),
            (f"a {URL}", "unexpected"),
        ):
            output = self.command("check", *words.split(), status=3).stdout
            self.assertRegex(output, rf"^UNKNOWN: .*{problem}.*\n$")
            self.assertNotIn(PASSWORD, output)

    def test_log_shows_the_result_and_the_whole_cause_at_any_width(self) -> None:
        cause = "its key has disappeared from the store"
        entry = "ITEM nightly-report-of-the-shop start=1000 host=shop-report-29976543-x7k2p user=app held=242000"
        entry += f" result=unavailable cause={quote(cause)} note=python3"
        self.redis.ask("ZADD", "{red_mutex_lock:\x1f}:jobs", 1, f"{1:016} {entry}")
        for columns in 80, 120:
            screen, terminal = os.openpty()
            self.addCleanup(os.close, screen)
            self.addCleanup(os.close, terminal)
            script = f"stty cols {columns} <&1 && redmutex log && echo END"
            subprocess.run(script, shell=True, env=environment(URL, NO_COLOR="1"), stdout=terminal, check=True)
            output = b""
            while b"END" not in output:
                output += os.read(screen, 4096)
            self.assertRegex(output.decode(), rf"x7k2p .* lost \(unavailable\).*\n  cause: {cause}\r")

    def test_status_warns_of_a_metrics_socket_that_the_unit_hides(self) -> None:
        for script, warns in ('SYSTEMD_EXEC_PID=$$ exec "$0" "$@"', True), ('exec "$0" "$@"', False):
            service = world.Daemon("", start=False, before=["sh", "-c", script])
            service.configure("[mutex a]\nurl = local:\n", "metrics_listen = /tmp/metrics.sock\n")
            service.start()
            self.assertEqual("PrivateTmp=" in self.command("-s", service.path, "status", "--json").stdout, warns)
            service.stop()

    def test_quiet_leaves_cron_no_warning_about_a_name_to_mail(self) -> None:
        for words in "run {} ./job -- true", "wait {} ./job", "wait {} a,b", "acquire {} --detach --shared ./job":
            self.assertIn("warning", self.command(*words.format("").split()).stderr)
            self.assertEqual(self.command(*words.format("--quiet").split()).stderr, "")

    def test_top_and_status_say_what_they_count(self) -> None:
        for subcommand in "top", "status":
            self.assertIn("0 waiting through this daemon", self.command(subcommand).stdout)
