# SPDX-License-Identifier: MIT
"""Each recipe of recipes.py meets each bad day, unless that row says why it does not apply.

Without TEST_EXHAUSTIVE=1, a row runs only with the recipes that it names.
"""

from __future__ import annotations

import fnmatch
import json
import os
import re
import signal
import unittest
from pathlib import Path
from typing import Any, Callable

from url_case import PORT, URL, Holder, key_of, own_machine, world

import recipes
from daemon_clock import CLIENT_VARIABLES, DaemonClock
from pages import examples_of
from recipe_case import DAY_S, HOUR_S, RecipeCase, processes_of
from recipes import INSTALLED_INI, RECIPES, TEN_HOSTS_INI, UNITS_INI, Recipe
from timeouts import default_timeouts

CRITICAL = 2
MARGIN_S = 5  # by which a key outlasts a renewed lease, unless the lock is that of `redmutex run`
TAKES_LOCK = r"redmutex\b.* (run|acquire)\b"

Test = Callable[[Any], None]
# Why a row may not apply to a recipe.
REASONS: dict[str, Callable[[Recipe], bool]] = {
    "it needs no Redis": lambda recipe: not recipe.uses_redis,
    "it needs no Redis, or has --quiet": lambda recipe: not recipe.uses_redis or "--quiet" in recipe.script,
    "it needs no REDMUTEX_URL": lambda recipe: recipe.daemon != "url",
    "a URL daemon never restarts": lambda recipe: recipe.daemon == "url",
    "it starts its own daemon": lambda recipe: recipe.daemon != "service" and "bwrap" not in recipe.script,
    "it shares nothing with other users": lambda recipe: recipe.daemon == "user" and not recipe.uses_redis,
    "it has no schedule": lambda recipe: recipe.lock != "nightly",
    "it has no schedule with a time limit": lambda recipe: recipe.lock != "nightly" or not recipe.has_time_limit,
    "it handles no stream of events": lambda recipe: not recipe.events,
}
names_by_row: dict[Test, list[str]] = {}


def row(*always: str, unless: str = "") -> Callable[[Test], Test]:
    """always: patterns for the recipes that run without TEST_EXHAUSTIVE=1. unless: one of REASONS."""
    names = [name for name, recipe in RECIPES.items() if not (unless and REASONS[unless](recipe))]
    assert all(fnmatch.filter(names, pattern) for pattern in always)
    if not world.TEST_EXHAUSTIVE:
        names = [name for pattern in always for name in fnmatch.filter(names, pattern)]

    def add(test: Test) -> Test:
        names_by_row[test] = names
        return test

    return add


class BadDays(RecipeCase):
    """Each recipe gets a subclass with its name, and with a test for each of its rows."""

    def fences(self) -> list[int]:
        user = "--user" if self.recipe.daemon == "user" else ""
        locks = json.loads(self.shell(f"redmutex {user} list --json {self.recipe.lock}"))
        return sorted(lock["fence"] for lock in locks if "fence" in lock)

    def assert_keeps_lock(self, job: Holder, how: signal.Signals) -> None:
        fences = self.fences()
        self.assertTrue(fences)
        own_machine.end_daemons(how)
        if self.service:
            self.service.start()
        self.assertEqual(self.fences(), fences)
        self.finish(job)

    def assert_alerts(self, status: int) -> None:
        for alert in recipes.ALERTS:
            self.shell(alert, status)

    @row("jobs_two_gpus", "service_cron", unless="a URL daemon never restarts")
    def daemon_restarts(self) -> None:
        self.boot()
        self.assert_keeps_lock(self.working(), signal.SIGUSR1)

    @row("readme_*", "application_*", "*_worker", "jobs_bwrap")
    def daemon_crashes(self) -> None:
        self.boot()
        job = self.working()
        if self.recipe.daemon != "url":
            self.assert_keeps_lock(job, signal.SIGKILL)
            return
        own_machine.end_daemons()
        if self.recipe.checks_between_steps:
            job.send("0")
        self.assert_fails(job)
        self.assertIn("lost", job.errors())

    @row("readme_ini", "jobs_colleague", "service_*", "unit_*", "compose_*", "kubernetes_*", "from_*", "man_*")
    def host_dies(self) -> None:
        self.boot()
        self.kill_host(self.working())
        if self.recipe.uses_redis:
            key = self.recipe.key or key_of(self.recipe.lock)
            self.assertTrue(self.redis.ask("EXISTS", key))
            is_job = re.search(r"redmutex.* run ", self.recipe.script + self.recipe.setup)
            self.age_redis(self.recipe.dead_host_s + (0 if is_job else MARGIN_S))
            self.assertFalse(self.redis.ask("EXISTS", key))
        self.boot()
        self.finish(self.working())

    @row("application_python", "service_cron", unless="it needs no Redis, or has --quiet")
    @default_timeouts
    def redis_is_away_at_the_start(self) -> None:
        clock = DaemonClock(self)
        client_times_login = self.recipe.daemon == "url" and "--once-per" in self.recipe.script
        with self.outage():
            self.boot()
            job = self.start(**(CLIENT_VARIABLES if client_times_login else {}))
            self.hurry_until(clock, "a message", lambda: f":{PORT}" in job.errors() or job.process.poll() is not None)
        self.assertIn(f":{PORT}", job.errors())
        if job.reply() == "working":
            self.finish(job)
        else:
            self.assert_fails(job)

    @row("application_cron", unless="it needs no Redis")
    def redis_is_away_at_the_end(self) -> None:
        clock = DaemonClock(self)
        self.boot()
        job = self.working()
        with self.outage():
            job.send("0")
            self.hurry_until(clock, "the exit", lambda: job.process.poll() is not None)
        if job.process.returncode == 0:
            job.expect("finished")
        else:
            self.assertRegex(job.errors(), f":{PORT}|lost")

    @row("jobs_makefile", "jobs_hook", "jobs_agent", "application_webhook")
    def job_fails_and_is_rerun(self) -> None:
        self.boot()
        job = self.working()
        job.send("1")
        self.assert_fails(job)
        self.finish(self.working())

    @row("jobs_one_gpu")
    def job_hangs_until_it_is_killed(self) -> None:
        self.boot()
        job = self.working()
        os.killpg(job.process.pid, signal.SIGKILL)
        self.assert_fails(job)
        self.finish(self.working())

    @row("*_cron", "unit_nightly", "shop_*", unless="it has no schedule with a time limit")
    def job_hangs_unattended(self) -> None:
        self.boot()
        job = self.working()
        pids = {name: pid for pid, name in reversed(processes_of(job).items())}  # the parent wins
        if self.recipe.deadline_s:
            self.assertLess(self.recipe.deadline_s, DAY_S)
            os.kill(pids["redmutex"], signal.SIGTERM)
        else:
            self.assertIn("timeout", pids, "nothing stops the job before the next night")
            [hours] = re.findall(r"timeout -v -k \w+ (\d+)h ", self.recipe.script)
            self.assertLess(int(hours) * HOUR_S, DAY_S)
            world.until("the timer of timeout(1)", lambda: world.state_of(pids["timeout"]) == "S")
            os.kill(pids["timeout"], signal.SIGALRM)  # as its timer would
            world.until("a message for cron to mail", lambda: "timeout: " in job.errors())
        self.assert_fails(job)
        self.assert_alerts(CRITICAL)
        self.pass_hours(24)
        self.finish(self.working())
        self.assert_alerts(0)

    @row("application_cron", "unit_nightly", unless="it has no schedule")
    def late_rerun_clears_the_alert_and_costs_no_tick(self) -> None:
        self.boot()
        job = self.working()
        job.send("1")
        self.assert_fails(job)
        self.assert_alerts(CRITICAL)
        self.pass_hours(23)
        self.finish(self.working())
        self.assertEqual(self.shell(self.recipe.script), "")
        self.assert_alerts(0)
        self.pass_hours(1)
        self.finish(self.working())
        self.age_redis(25 * HOUR_S)  # the longest day
        self.assert_alerts(0)
        self.age_redis(2 * HOUR_S)
        self.assert_alerts(CRITICAL)

    @row("application_cron", "unit_nightly_url", "shop_report", unless="it has no schedule with a time limit")
    def history_names_the_job(self) -> None:
        self.boot()
        self.finish(self.working())
        self.assertRegex(self.shell("redmutex log --all-hosts nightly"), r"exit 0 +(dump|(nightly-)?report)\n")

    @row("*_cron", "unit_nightly_url", unless="it needs no REDMUTEX_URL")
    def url_is_missing(self) -> None:
        self.url = None
        self.boot()
        self.assert_refused("empty|no-service")
        self.start_service(INSTALLED_INI)
        if not self.recipe.insists_on_url:
            self.url = ""  # as scheduled-jobs.md advises
        self.assert_refused("empty")

    @row("jobs_bwrap", "service_cron", unless="it starts its own daemon")
    def daemon_is_missing(self) -> None:
        self.boot()
        own_machine.end_daemons(signal.SIGTERM)
        self.assert_refused("redmutexd|daemon")

    @row("application_cron", "service_cron", unless="it shares nothing with other users")
    def permission_is_missing(self) -> None:
        self.boot()
        if self.service:
            self.require_root()
            os.chmod(self.service.path, 0o660)
        else:
            self.redis.ask("ACL", "SETUSER", "app", "resetpass", ">changed")
        self.assert_refused("(?i)permission|password")

    @row("application_webhook", unless="it handles no stream of events")
    def many_events(self) -> None:
        # The events exceed the limit of locks tenfold, as 100,000 do by default.
        limit = "max_locks_per_user=20"
        self.start_service(TEN_HOSTS_INI, limit)
        for self.url in (None, f"{URL}/1?{limit}"):
            self.shell(self.recipe.events, N_EVENTS="200")
            job = self.working("redmutex run other -- work")
            screen = self.shell("redmutex list")
            self.assertRegex(screen, r"other +held")
            self.assertLess(screen.count("\n"), 24)
            self.finish(job)


def define_tests() -> None:
    for name, recipe in RECIPES.items():
        tests = {f"test_{test.__name__}": test for test, names in names_by_row.items() if name in names}
        globals()[name] = type(name, (BadDays,), {"recipe": recipe, **tests})


define_tests()


class Reservation(RecipeCase):
    recipe = Recipe("user", "rig", recipes.RESERVE)

    def setUp(self) -> None:
        super().setUp()
        self.shell(recipes.RESERVE)

    def assert_lasts_until_its_release(self) -> None:
        self.shell("redmutex --user run -n rig -- true", 1)
        self.shell(recipes.EXTEND)
        self.shell(recipes.RELEASE)
        self.shell("redmutex --user run -n rig -- true")

    def test_daemon_crashes(self) -> None:
        own_machine.end_daemons()
        self.assert_lasts_until_its_release()

    def test_reservation_is_rerun_by_mistake(self) -> None:
        rerun = self.start()
        world.until("the waiter", lambda: self.shell("redmutex --user queue rig"))
        self.shell("redmutex --user cancel rig 1")
        self.assert_fails(rerun)
        self.assert_lasts_until_its_release()

    def test_daemon_is_removed_too_early(self) -> None:
        self.shell(recipes.REMOVE_DAEMON, 1)
        self.assert_lasts_until_its_release()
        self.shell(recipes.REMOVE_DAEMON)


class Colleague(RecipeCase):
    recipe = RECIPES["jobs_colleague"]

    def test_a_file_is_missing(self) -> None:
        for name in ("redmutexd.password", "redmutexd.ini"):
            self.boot()
            self.finish(self.working())
            own_machine.end_daemons(signal.SIGTERM)
            os.unlink(f"{self.home}/.config/{name}")
            self.assert_refused(name)

    def test_local_locks_work_while_redis_is_away(self) -> None:
        self.boot()
        with self.outage():
            self.finish(self.working(RECIPES["jobs_build"].script))


class Trial(RecipeCase):
    recipe = Recipe("service", "deploy", recipes.TRIAL, TEN_HOSTS_INI)

    def test_trial_finds_a_host_that_still_has_local_locks(self) -> None:
        self.boot()
        self.working()
        for ini, verdict in (TEN_HOSTS_INI, "^shared"), (INSTALLED_INI, "^NOT shared"):
            self.start_service(ini)
            self.assertRegex(self.shell(recipes.IS_SHARED), verdict)

    def test_trial_finds_a_section_with_its_own_url(self) -> None:
        self.boot()
        self.working()
        own_redis = world.Redis()
        section = f"[mutex deploy]\nurl = unix://{own_redis.path}\nkey = red_mutex_lock:deploy\n"
        edited = recipes.substitute(INSTALLED_INI, "url = local:", f"url = {URL}")
        self.start_service(edited, settings=section)  # there, the section keeps its own URL
        self.shell("redmutex run -n deploy true")
        self.assertRegex(self.shell(recipes.IS_SHARED), "^NOT shared")


class BackgroundJob(RecipeCase):
    recipe = recipes.RECIPES["application_cron"]

    def test_job_that_ends_in_an_ampersand_reports_its_failure(self) -> None:
        self.shell(recipes.substitute(self.recipe.script, "work'", "false &'"), 1)
        self.finish(self.working())


class Boot(RecipeCase):
    recipe = RECIPES["application_cron"]

    def assert_boot_skips(self) -> None:
        job = self.start(recipes.AT_BOOT)
        job.exit()
        self.assertEqual((job.reply(), job.errors()), ("", ""))

    def test_both_lines_run_the_same_job(self) -> None:
        self.assertEqual(recipes.AT_BOOT.replace(" --quiet", ""), self.recipe.script)

    def test_first_host_to_boot_repeats_a_job_that_was_cut_off(self) -> None:
        self.kill_host(self.working())
        self.pass_hours(1)
        self.finish(self.working(recipes.AT_BOOT))
        self.assert_boot_skips()

    def test_first_boot_runs_the_job_and_costs_no_tick(self) -> None:
        self.pass_hours(10)
        self.finish(self.working(recipes.AT_BOOT))
        self.pass_hours(14)
        self.finish(self.working())

    def test_recorded_success_makes_the_first_boot_skip(self) -> None:
        self.pass_hours(10)
        self.shell(recipes.RECORD_SUCCESS)
        self.assert_boot_skips()
        self.pass_hours(14)
        self.finish(self.working())


class Cleanup(RecipeCase):
    """systemd skips the unit on status 1, and fails it on 255."""

    recipe = Recipe("service", "deploy", recipes.CLEANUP_CONDITION, UNITS_INI)

    def test_deploying_host_dies(self) -> None:
        self.boot()
        self.kill_host(self.working("redmutex run deploy -- work"))
        self.boot()
        self.shell(self.recipe.script, 1)
        self.age_redis(self.recipe.dead_host_s)
        self.shell(self.recipe.script)

    def test_daemon_or_redis_is_missing(self) -> None:
        self.shell(self.recipe.script, 255)
        with self.outage():
            self.boot()
            self.shell(self.recipe.script, 255)


class Table(unittest.TestCase):
    """If this fails, add the new recipe to RECIPES in recipes.py, or say in EXEMPT why no row applies."""

    def test_no_recipe_is_left_out(self) -> None:
        top = Path(world.SRCDIR)
        generated = re.compile(r"/\.|\.(o|pyc)$|^examples/\w+$")
        files = {str(path.relative_to(top)) for path in top.glob("examples/**/*") if path.is_file()}
        files = {file for file in files if not generated.search(file)} - {*recipes.PAGES}
        for entry in (entry for entries in recipes.EXEMPT.values() for entry in entries):
            if isinstance(entry, str):
                self.assertTrue(fnmatch.filter(files, entry), entry)
                files -= {*fnmatch.filter(files, entry)}
            else:
                recipes.quote(*entry)

        texts = [(file, 1, (top / file).read_text("utf-8")) for file in sorted(files)]
        texts += [(page, each.line + 1, each.text) for page in recipes.PAGES for each in examples_of(page)]
        left_out = []
        for path, first, text in texts:
            lines = dict(enumerate(text.splitlines(), first))
            unquoted = [number for number in lines if (path, number) not in recipes.quoted_lines]
            if len(unquoted) == len(lines):
                left_out.append(f"{path}:{first}")
            left_out += [f"{path}:{number}" for number in unquoted if re.match(f"[^#`]*{TAKES_LOCK}", lines[number])]
        self.assertEqual(left_out, [])
