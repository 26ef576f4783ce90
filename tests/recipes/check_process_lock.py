# SPDX-License-Identifier: MIT
"""The PHP example avoids each trap that doc/own-client.md names. check_counting.py runs it through real faults."""

import contextlib
import re
import shutil
import unittest
from pathlib import Path

import world
from holders import WAIT_MS, Holder
from pages import examples_of
from shared_clock import PRELOAD, SharedClock

from relay import SHUTTING_DOWN, Relay
from restart_case import RestartCase, ask

EXAMPLES = f"{world.SRCDIR}/examples/protocol"
PRELUDE = """
function say(mixed $value): void { echo json_encode($value), "\\n"; }
function pause(): void { echo "paused\\n"; fgets(STDIN); }
set_exception_handler(fn ($error) => print($error::class . " {$error->getMessage()}\\n"));
"""
REQUIRE = "require 'ProcessLock.php';"
TAKE = "$lock = ProcessLock::acquire('job');"
[GUIDE_SCRIPT] = [each.text for each in examples_of("doc/own-client.md") if each.kind == "php"]


def option(request: str, key: str) -> int:
    return int(request.split(f" {key}=")[1].split()[0])


@unittest.skipUnless(shutil.which("php"), "php is not installed")
class PhpCase(RestartCase):
    def start_script(self, code: str, **variables: str) -> Holder:
        script = Path(self.host.directory, "script.php")
        script.write_text(f"<?php {PRELUDE} {code}")
        settings = {
            "include_path": EXAMPLES,
            "open_basedir": f"{EXAMPLES}:{self.host.directory}",  # which hides /proc/uptime
            "default_socket_timeout": 1,
            "display_errors": "stderr",
            "session.save_path": self.host.directory,
        }
        options = [f'-d{key}="{value}"' for key, value in settings.items()]
        return self.start_program("php", "-n", *options, str(script), **variables)

    def php(self, code: str, **variables: str) -> Holder:
        return self.start_script(REQUIRE + code, **variables)

    def holding(self, then: str, **variables: str) -> Holder:
        client = self.php(f"{TAKE} pause(); {then}", **variables)
        client.expect("paused")
        return client

    def stopped_clock(self) -> SharedClock:
        clock = SharedClock(self.host.directory)
        clock.stop()
        if self.php("say(hrtime(true));", **clock.variables).reply() != str(clock.now_ns()):
            self.skipTest("this PHP does not follow the test clock")
        return clock


class Calls(PhpCase):
    def test_name_is_encoded(self) -> None:
        client = self.php("$name = 'é +%='; ProcessLock::acquire($name)->check(); pause();")
        client.expect("paused")
        self.assert_kept("%C3%A9%20+%25%3D")

    def test_exists_sees_another_host(self) -> None:
        self.take("a%20b")
        code = "say([ProcessLock::exists('a b'), ProcessLock::exists('free')]);"
        self.php(code, REDMUTEX_SOCKET=self.other.path).expect("[true,false]")

    def test_busy_lock_is_no_error(self) -> None:
        self.take("job")
        self.php(f"{TAKE} say($lock);").expect("null")

    def test_other_refusal_is_an_error(self) -> None:
        self.php("ProcessLock::acquire(str_repeat('n', 256));").expect("LockError ERR syntax")

    def test_check_and_release_report_a_loss(self) -> None:
        for call in ("check", "release"):
            client = self.holding(f"$lock->{call}();")
            self.assertEqual(ask(self.host, "BREAK job"), "OK")
            self.assertRegex(client.ask(""), "^LockError ERR unlock_fail")

    def test_second_release_does_nothing(self) -> None:
        self.php(f"{TAKE} $lock->release(); $lock->release(); say(ProcessLock::exists('job'));").expect("false")

    def test_release_without_a_reply_can_be_repeated(self) -> None:
        clock = self.stopped_clock()
        code = "try { $lock->release(); } catch (LockError) { pause(); $lock->release(); pause(); }"
        client = self.holding(code, **clock.variables)
        self.host.kill()
        client.send("")
        world.until("the error", lambda: clock.advance(1) or client.has_output())
        client.expect("paused")
        self.host.start()
        self.assertEqual(client.ask(""), "paused")
        self.assert_freed("job")

    def test_check_refuses_a_step_beyond_the_lease(self) -> None:
        self.php(f"{TAKE} $lock->check(stepMs: 3_600_000);").expect("LockError the lease would end")

    def test_url_takes_no_lock_from_the_service(self) -> None:
        for url in (self.redis.url, ""):
            self.php(TAKE, REDMUTEX_URL=url).expect("LockError REDMUTEX_URL is set")
            self.php(f"$_ENV['REDMUTEX_URL'] = '{url}'; {TAKE}").expect("LockError REDMUTEX_URL is set")

    def test_user_daemon_is_refused(self) -> None:
        self.php(TAKE, REDMUTEX_SOCKET="user").expect("LockError this client does not support")

    def test_gives_up_if_no_daemon_returns(self) -> None:
        clock = self.stopped_clock()
        calls = (TAKE, "$lock->check();", "$lock->release();", "ProcessLock::exists('job');")
        for call in calls:
            client = self.holding(call, **clock.variables)
            self.host.kill()
            client.send("")
            world.until("the error", lambda: clock.advance(1) or client.has_output())
            client.expect(f"LockError cannot reach redmutexd at {self.host.path}: ")
            self.host.start()
            self.assertEqual(ask(self.host, "WAIT job wait=forever"), "OK")


class Repeats(PhpCase):
    def setUp(self) -> None:
        super().setUp()
        self.relay = Relay(self.host)
        self.addCleanup(self.relay.close)

    def relayed(self, code: str, **variables: str) -> Holder:
        return self.php(code, REDMUTEX_SOCKET=self.relay.path, **variables)

    def test_wait_ends_on_time_however_often_it_is_repeated(self) -> None:
        self.take("job")
        clock = self.stopped_clock()
        client = self.relayed("say(ProcessLock::acquire('job', 90_000));", **clock.variables)
        for left_ms in (90_000, 59_000, 28_000):
            self.assertEqual(option(self.relay.receive(), "wait"), left_ms)
            clock.advance(31)
            self.relay.answer("")
        request = self.relay.receive()
        self.assertEqual(option(request, "wait"), 0)
        self.relay.answer(self.relay.forward(request))
        client.expect("null")

    def test_wait_outlasts_the_default_socket_timeout(self) -> None:
        self.take("job")
        client = self.relayed("say(ProcessLock::acquire('job', 2000));")
        self.relay.serve()
        client.expect("null")

    def test_gives_up_if_the_daemon_hangs(self) -> None:
        clock = self.stopped_clock()
        client = self.relayed(TAKE, **clock.variables)
        self.relay.receive()
        clock.advance(10)
        with self.relay.client as connection:
            # An event makes the client look at the clock, unless it has already done so and left.
            with contextlib.suppress(BrokenPipeError):
                connection.sendall(b"EVENT UNKNOWN job\n")
            self.assertRegex(client.reply(), "^LockError cannot reach redmutexd .*: no reply")

    def test_ids_are_valid_and_differ_despite_a_seed(self) -> None:
        n_processes, n_each = 2, 20
        ids = set()
        for _ in range(n_processes):
            self.relayed(f"mt_srand(1); for ($i = 0; $i < {n_each}; $i++) {TAKE}")
            for _ in range(n_each):
                ids.add(option(self.relay.receive(), "id"))
                self.relay.answer("ERR already_locked busy\n")
        self.assertEqual(len(ids), n_processes * n_each)
        self.assertEqual([each for each in ids if not 0 < each < 2**63], [])

    def test_repeated_acquire_gets_its_lock_without_proc_uptime(self) -> None:
        self.relayed(TAKE)
        grant = self.relay.forward(self.relay.receive())
        self.host.kill()
        self.host.start()
        self.relay.answer("")
        repeated_grant = self.relay.forward(self.relay.receive())
        self.relay.answer(repeated_grant)
        self.assertEqual(repeated_grant.split()[:2], ["OK", grant.split()[1]])

    def test_shutting_down_is_no_loss(self) -> None:
        client = self.relayed(f"{TAKE} $lock->check(); pause();")
        self.relay.serve()
        self.assertRegex(self.relay.receive(), "^INFO ")
        self.relay.answer(SHUTTING_DOWN)
        self.relay.serve()
        client.expect("paused")

    def test_outage_at_the_release_is_no_failure(self) -> None:
        client = self.relayed(f"{TAKE} $lock->release(); pause();")
        self.relay.serve()
        self.relay.receive()
        self.relay.answer("ERR unavailable no reply from Redis\n")
        client.expect("paused")


class EndOfRequest(PhpCase):
    """The guide's script saves its session under the lock. The process then lives on, as a PHP-FPM worker does."""

    SESSIONS = """
    session_set_save_handler(new class extends SessionHandler {
        public function write(string $id, string $data): bool {
            echo "saving\\n";
            fgets(STDIN);
            return parent::write($id, $data);
        }
    }, false);
    """

    def check_end(self, work: str) -> None:
        add_to_cart = f"function add_to_cart() {{ register_shutdown_function('pause'); $_SESSION['n'] = 1; {work} }}"
        setup = f"{self.SESSIONS} {add_to_cart} set_exception_handler(null); $userId = 7;"
        client = self.start_script(setup + GUIDE_SCRIPT)
        client.expect("saving")
        self.assert_kept("cart-7")
        self.assertEqual(client.ask(""), "paused")
        self.assertEqual(ask(self.other, "EXISTS cart-7"), "OK false")

    def test_success(self) -> None:
        self.check_end("")

    def test_exception(self) -> None:
        self.check_end("throw new Exception();")

    def test_exit(self) -> None:
        self.check_end("exit;")

    def test_fatal_error(self) -> None:
        self.check_end("str_repeat('x', 1 << 30);")

    def test_forked_child_releases_nothing(self) -> None:
        if self.php("say(function_exists('pcntl_fork'));").reply() != "true":
            self.skipTest("this PHP cannot fork")
        children = "if (pcntl_fork() === 0) exit; if (pcntl_fork() === 0) { $lock->release(); exit; }"
        self.php(f"{TAKE} {children} while (pcntl_wait($status) > 0); pause();").expect("paused")
        self.assert_kept("job")


class ForgottenLock(PhpCase):
    """The worker lives on without releasing, as after a request that has run out of memory."""

    def forget(self, script: str) -> SharedClock:
        self.host.configure("[mutex *]\nurl = local:\nrenew = yes\n")
        clock = self.control_clock()
        if PRELOAD not in Path(f"/proc/{self.host.process.pid}/maps").read_text():  # the static file
            self.skipTest("the daemon is not on the test clock")
        clock.stop()
        self.start_script(f"function add_to_cart() {{ pause(); }} $userId = 7; {script}").expect("paused")
        return clock

    def test_lock_of_the_guide_ends_after_a_minute(self) -> None:
        clock = self.forget(GUIDE_SCRIPT)
        clock.advance(55)
        self.assertRegex(ask(self.host, "EXISTS cart-7"), "^OK true")
        clock.advance(6)
        world.until("the end of the lock", lambda: ask(self.host, "EXISTS cart-7") == "OK false")

    def test_lock_without_a_ttl_stays(self) -> None:
        self.forget(f"{REQUIRE} {TAKE} pause();").advance(7200)
        self.assertRegex(ask(self.host, "EXISTS job"), "^OK true")


class NameFromSession(PhpCase):
    def count_saved_changes(self, read_session: str) -> int:
        """Two requests read the session, and then wait for the lock. Like Redis's, this handler locks no session."""
        setup = """
        define('SESSION', session_save_path() . '/session');
        $yes = fn () => true;
        $read = fn () => file_get_contents(SESSION);
        $write = fn ($id, $data) => (bool) file_put_contents(SESSION, $data);
        session_set_save_handler($yes, $yes, $read, $write, $yes, $yes);
        function add_to_cart() { $_SESSION['items']++; }
        """
        session = Path(self.host.directory, "session")
        session.write_text("user|i:7;items|i:0;")
        holder = self.take("cart-7")
        patient = GUIDE_SCRIPT.replace("waitMs: 5000", f"waitMs: {WAIT_MS}")
        requests = []
        for n_waiters in (1, 2):
            requests.append(self.start_script(f"{setup} {read_session}; $userId = $_SESSION['user']; {patient}"))
            world.until("the waiter", lambda: option(ask(self.host, "INFO cart-7"), "waiters") == n_waiters)
        holder.close()
        for request in requests:
            request.exit()
        return int(session.read_text().split(":")[-1].rstrip(";"))

    def test_call_of_the_guide_saves_every_change(self) -> None:
        guide = Path(world.SRCDIR, "doc/own-client.md").read_text("utf-8")
        [call] = re.findall(r"read it first with `(.*?)`", guide)
        self.assertEqual(self.count_saved_changes(call), 2)

    def test_session_that_stays_open_loses_a_change(self) -> None:
        self.assertEqual(self.count_saved_changes("session_start()"), 1)
