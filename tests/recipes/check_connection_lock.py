# SPDX-License-Identifier: MIT
"""The Python example of doc/own-client.md stops whenever another client could get its lock."""

import signal
import sys

from url_case import OTHER_HOST, PASSWORD, URL, Holder, own_machine, world

from bad_days import CRASH, LEASE_S, RESTART, SHORT_LEASE, SHORT_TIMEOUT, UPGRADE, BadDayCase
from pages import examples_of

EXAMPLES = f"{world.SRCDIR}/examples/protocol"
LONG_LEASE = f"{URL}?host_timeout_seconds=3000"  # so that its end cannot be what stops the client


class ClientCase(BadDayCase):
    def start_client(self, url: str, **variables: str) -> Holder:
        return self.start(sys.executable, f"{EXAMPLES}/connection_lock.py", "backup", url=url, **variables)

    def working(self, url: str) -> Holder:
        client = self.start_client(url)
        client.expect("locked")
        return client

    def assert_stops(self, client: Holder) -> None:
        self.assertEqual(client.process.wait(world.WAIT_S), 1, client.errors())
        self.assertNotIn("Traceback", client.errors())


class WithService(ClientCase):
    def test_work_and_wait_outlast_a_lease_and_an_upgrade(self) -> None:
        first = self.working(SHORT_LEASE)
        second = self.start_client(SHORT_LEASE)
        self.await_waiter("backup")
        self.replace_daemon(UPGRADE)
        self.assert_held_for(LEASE_S, "backup")
        first.exit()
        second.expect("locked")
        second.exit()
        self.assertFalse(self.is_held("backup"))

    def start_worker(self, url: str = LONG_LEASE) -> Holder:
        """It lives on after each lock, and has more descriptors than select(2) can watch."""
        program = (
            "import os, resource, connection_lock\n"
            "resource.setrlimit(resource.RLIMIT_NOFILE, (2048, 2048))\n"
            "while os.dup(0) < 1024: pass\n"
            "while True:\n"
            "    try:\n"
            "        with connection_lock.locked('backup') as lock:\n"
            "            if input('working\\n') == 'watch':\n"
            "                try: lock.wait_for_input(0)\n"
            "                finally: print('stopped', flush=True)\n"
            "        input('released\\n')\n"
            "    except connection_lock.LockError:\n"
            "        input('failed\\n')\n"
        )
        return self.start(sys.executable, "-Bc", program, url=url, PYTHONPATH=EXAMPLES)

    def test_worker_stops_before_the_next_daemon_starts_and_leaves_no_lock(self) -> None:
        worker = self.start_worker()
        for how in (CRASH, RESTART, signal.SIGTERM):
            worker.expect("working")
            worker.send("watch")
            self.service.signal(how)
            worker.expect("stopped")
            self.service.wait()
            self.service.start()
            worker.expect("failed")
            self.assertFalse(self.is_held("backup"))
            worker.send("")

    def test_busy_worker_keeps_its_lock_and_repeats_its_release(self) -> None:
        worker = self.start_worker()
        for how in (CRASH, RESTART):
            worker.expect("working")
            self.replace_daemon(how)
            self.assertTrue(self.is_held("backup"))
            self.assertEqual(worker.ask(""), "released")
            self.assertFalse(self.is_held("backup"))
            worker.send("")

    def test_stops_after_a_break(self) -> None:
        client = self.working(LONG_LEASE)
        self.command("break", "backup")
        self.assert_stops(client)

    def test_stops_if_the_daemon_hangs(self) -> None:
        worker = self.start_worker(SHORT_LEASE)
        worker.expect("working")
        with self.paused(self.service.process.pid):
            self.assertEqual(worker.ask("watch"), "stopped")

    def test_stops_in_a_long_outage(self) -> None:
        client = self.working(SHORT_LEASE)
        with self.outage():
            self.assert_stops(client)

    def test_outage_at_the_release_is_no_failure(self) -> None:
        client = self.working(SHORT_TIMEOUT)
        with self.outage():
            client.exit()
        self.command("run", "backup", "--", "true", url=OTHER_HOST)

    def test_program_of_the_guide_stops_between_its_steps(self) -> None:
        [program] = [each.text for each in examples_of("doc/own-client.md") if each.kind == "python"]
        work = "chunks = range(3)\ndef copy(chunk): input(f'{chunk}\\n')\n"
        client = self.start(sys.executable, "-Bc", work + program, url=LONG_LEASE, PYTHONPATH=EXAMPLES)
        client.expect("0")
        self.assertEqual(client.ask(""), "1")
        self.command("break", "backup")
        self.assertEqual(client.ask(""), "")
        self.assertIn("LockError: the lock was lost: broken", client.errors())

    def after_a_long_step(self) -> Holder:
        """For the client, the lease has passed since its last check. The daemon has renewed it."""
        program = (
            "import connection_lock\n"
            "with connection_lock.locked('backup'):\n"
            "    later_s = connection_lock.now_s() + 3600\n"
            "    connection_lock.now_s = lambda: later_s\n"
            "    input('working\\n')\n"
        )
        client = self.start(sys.executable, "-Bc", program, url=LONG_LEASE, PYTHONPATH=EXAMPLES)
        client.expect("working")
        return client

    def test_release_after_a_long_step_waits_for_its_reply(self) -> None:
        client = self.after_a_long_step()
        self.redis.ask("CLIENT", "PAUSE", 500)
        client.send("")
        client.exit()
        self.assertFalse(self.is_held("backup"))

    def test_release_after_a_long_step_reports_a_loss(self) -> None:
        client = self.after_a_long_step()
        self.command("break", "backup")
        self.assertEqual(client.ask(""), "")
        self.assertIn("LockError: the lock was lost: broken", client.errors())

    def test_missing_daemon_is_named_with_its_socket(self) -> None:
        client = self.start_client(URL, REDMUTEX_SOCKET="/nonexistent")
        self.assert_stops(client)
        self.assertIn("cannot reach redmutexd at /nonexistent: ", client.errors())

    def test_user_daemon_is_refused(self) -> None:
        client = self.start_client(URL, REDMUTEX_SOCKET="user")
        self.assert_stops(client)
        self.assertIn("REDMUTEX_SOCKET=user", client.errors())


class WithUrl(ClientCase):
    daemon_kind = "url"

    def test_url_wins_over_a_service_with_local_locks(self) -> None:
        service = world.Daemon("[mutex *]\nurl = local:\n")
        client = self.start_client(URL, REDMUTEX_SOCKET=service.path)
        client.expect("locked")
        self.command("run", "-n", "backup", "--", "true", url=OTHER_HOST, status=1)
        client.exit()
        self.assertFalse(self.is_held("backup"))

    def test_unusable_url_takes_no_lock_from_the_service(self) -> None:
        service = world.Daemon("[mutex *]\nurl = local:\n")
        for url in ("", URL.replace(PASSWORD, "wrong")):
            client = self.start_client(url, REDMUTEX_SOCKET=service.path)
            self.assertEqual(client.reply(), "")
            self.assertEqual(client.process.wait(world.WAIT_S), 1)
            self.assertRegex(client.errors(), "^error (invalid|connect) ")

    def test_stops_if_the_daemon_is_killed(self) -> None:
        client = self.working(LONG_LEASE)
        own_machine.end_daemons()
        self.assert_stops(client)
