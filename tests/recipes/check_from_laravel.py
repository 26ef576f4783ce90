# SPDX-License-Identifier: MIT
"""The rows for users of Laravel's scheduler, beside Laravel. originals.sh runs this file."""

from __future__ import annotations

import os
import re
import signal
import time
from pathlib import Path

from original_case import UNAVAILABLE, OriginalCase, Row, rows
from url_case import OTHER_HOST, URL, Holder, world

AUTOLOAD = "/usr/share/php/Illuminate/autoload.php"
# An application with one job, at 03:00. Its hosts share a cache. The job gets our input and output as 7 and 8.
ARTISAN = r"""<?php
require getenv('AUTOLOAD');
use Illuminate\Console\Scheduling;

Illuminate\Support\Carbon::setTestNow('2037-01-05 03:00');
$app = new Illuminate\Foundation\Application(getcwd());
$app['config'] = new Illuminate\Config\Repository([
    'app' => ['timezone' => 'UTC'],
    'cache' => ['default' => 'file', 'stores' => ['file' => ['driver' => 'file', 'path' => 'cache']]],
]);
$app['env'] = 'production';
$app->register(Illuminate\Filesystem\FilesystemServiceProvider::class);
$app->register(Illuminate\Cache\CacheServiceProvider::class);
$app->bind(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
$app->bind('Illuminate\Contracts\Foundation\MaintenanceMode', 'Illuminate\Foundation\FileBasedMaintenanceMode');
Illuminate\Support\Facades\Facade::setFacadeApplication($app);
$app->instance(Scheduling\Schedule::class, new Scheduling\Schedule())->exec('(./work <&7 >&8)')->METHODS;

$console = new Illuminate\Console\Application($app, $app['events'], '');
$console->add(new Scheduling\ScheduleRunCommand());
$console->add(new Scheduling\ScheduleListCommand());
exit($console->run());
"""


class Laravel(OriginalCase):
    heading = "ShedLock"

    def setUp(self) -> None:
        if not os.path.exists(AUTOLOAD):
            self.skipTest("php-laravel-framework is not installed")
        super().setUp()
        self.zone_at_3 = time.strftime("TEST+%H:%M:%S", time.gmtime(time.time() - 3 * 3600))

    def old(self, methods: str, command: str = "artisan schedule:run 7<&0 8>&1 >&2") -> Holder:
        self.save("artisan", ARTISAN.replace("METHODS", methods))
        return self.shell(f"env AUTOLOAD={AUTOLOAD} php {command}")

    def new(self, options: str, url: str = URL) -> Holder:
        return self.shell(f"env TZ={self.zone_at_3} redmutex run {options} a -c ./work", url)

    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test("ShedLock")  # neither Debian nor npm has it

    @rows("Laravel `onOneServer")
    def test_laravel_lists_the_same_fields(self, row: Row) -> None:
        *pairs, command = row.new
        for option, method in zip(pairs[::2], pairs[1::2]):
            listing = self.old(method, command).process.stdout.read().decode()
            self.assertIn(option.split("'")[1], " ".join(listing.split()))

    @rows("Laravel `onOneServer")
    def test_second_host_skips_a_success(self, row: Row) -> None:
        methods = f"{row.new[1]}->{row.old[0]}"
        self.assert_works(self.old(methods))
        self.assert_runs_nothing(self.old(methods), 0)
        self.assert_works(self.new(row.new[0]))
        self.assert_runs_nothing(self.new(row.new[0], OTHER_HOST), 0)
        self.assert_runs_nothing(self.without_daemon(f"redmutex run {row.new[0]} a -c ./work"), UNAVAILABLE)

    @rows("Laravel `onOneServer")
    def test_only_redmutex_repeats_a_killed_job(self, row: Row) -> None:
        methods = f"{row.new[1]}->{row.old[0]}"
        for job in self.old(methods), self.new(row.new[0]):
            os.kill(self.await_work(job), signal.SIGKILL)
            job.process.wait(world.WAIT_S)
        self.assert_runs_nothing(self.old(methods), 0)
        self.assert_works(self.new(row.new[0], OTHER_HOST))
        self.assert_page_says("another host takes over a failed job")

    @rows("Laravel `withoutOverlapping")
    def test_job_is_skipped_while_it_runs(self, row: Row) -> None:
        for start, [code] in zip((self.old, self.new), row):
            self.assert_works(start(code))
            job = start(code)
            self.await_work(job)
            self.assert_runs_nothing(start(code), 0)
            os.killpg(job.process.pid, signal.SIGKILL)
        self.assert_runs_nothing(self.old(row.old[0]), 0)
        world.until("the release", lambda: not self.is_held("a"))
        self.assert_page_says("A killed job does not block")

    @rows("a lock inside")
    def test_lock_with_a_date_succeeds_once_for_that_date(self, _: Row) -> None:
        self.assert_page_says("(python.md#a-scheduler-in-each-process)")
        guide = Path(world.SRCDIR, "doc/python.md").read_text("utf-8")
        [call] = re.findall(r"redmutex\.lock\(.*\{due\}.*\)", guide)
        first, second = (self.python("redmutex", url) for url in (URL, OTHER_HOST))
        job = f"for due in [DAY]: exec({f'with {call}: pass'!r})"
        first(job.replace("DAY", "1"))
        self.assertEqual(second.error_of(job.replace("DAY", "1")), "AlreadyDone")
        second(job.replace("DAY", "2"))
