# SPDX-License-Identifier: MIT
"""Nobody waits through an outage in silence, and a lock survives one that ends within its lease."""

from __future__ import annotations

import re
import signal

from url_case import (
    HOLDERS,
    OTHER_HOST,
    PASSWORD,
    URL,
    Holder,
    UrlCase,
    daemons,
    for_clients,
    key_of,
    own_machine,
    world,
)

from connection import Connection
from daemon_clock import CLIENT_VARIABLES, DaemonClock
from table_daemons import Service
from terminal import Terminal
from timeouts import default_timeouts, patient_url
from versions import has_node

DAY_MS = 86_400_000
STEP_S = 5  # how often the daemon checks its waiters
WARNING = "still waiting"
ONCE = ("run", "--once", "1h", "a", "--", "echo", "ok")


class OutageCase(UrlCase):
    def setUp(self) -> None:
        super().setUp()
        self.clock = DaemonClock(self)

    def pass_time(self, seconds: int) -> None:
        for _ in range(seconds // STEP_S):
            self.clock.advance(STEP_S)
            self.command("ping")

    def until_failure(self, cause: str) -> None:
        world.until("the waiter", lambda: self.command("queue", "a").stdout)
        world.until("the failure", lambda: cause in self.command("info", "--json", "a").stdout)

    def assert_warns(self, holder: Holder, cause: str) -> None:
        self.pass_time(40)
        world.until("the warning", lambda: WARNING in holder.errors())
        self.assertRegex(holder.errors(), f"'a': {WARNING}.*{cause}")
        self.assertNotIn(PASSWORD, holder.errors())


@for_clients()
class Waiter(OutageCase):
    def test_lasting_outage_is_reported_and_waited_out(self) -> None:
        holder = self.holder()
        holder.ask("ping")
        with self.outage():
            holder.send(f"lock a {DAY_MS}")
            self.until_failure("refused")
            self.assert_warns(holder, "refused")
        holder.expect("ok")

    def test_full_server_is_reported(self) -> None:
        self.redis.ask("CONFIG", "SET", "maxmemory", 1)
        holder = self.holder()
        holder.send(f"lock a {DAY_MS}")
        self.until_failure("memory")
        self.assert_warns(holder, "memory")


@for_clients(["command"])
class Command(OutageCase):
    def start(self, *words: str) -> Holder:
        self.holders.append(Holder(["redmutex", *words], self.client_environment()))
        return self.holders[-1]

    def wait_behind_another_host(self, *words: str) -> Holder:
        self.redis.ask("SET", key_of("a"), "other", "PX", DAY_MS)
        job = self.start(*words)
        world.until("the waiter", lambda: self.command("queue", "a").stdout)
        return job

    def assert_runs_silently(self, job: Holder) -> None:
        self.redis.ask("DEL", key_of("a"))
        job.expect("ok")
        job.exit()
        self.assertEqual(job.errors(), "")

    def test_once_reports_an_outage_that_begins_during_its_wait(self) -> None:
        job = self.wait_behind_another_host(*ONCE)
        with self.outage():
            self.pass_time(10)
            self.assert_warns(job, "refused")

    def test_once_reports_data_at_its_key(self) -> None:
        self.redis.ask("RPUSH", key_of("a"), "task")
        job = self.start(*ONCE)
        self.until_failure("holds a list")
        self.assert_warns(job, "holds a list")

    def test_once_is_silent_in_a_long_wait_with_a_brief_outage(self) -> None:
        job = self.wait_behind_another_host(*ONCE)
        self.pass_time(40)
        with self.outage():
            self.pass_time(10)
        self.assert_runs_silently(job)

    def test_quiet_hides_the_warning(self) -> None:
        job = self.wait_behind_another_host("run", "--quiet", *ONCE[1:])
        with self.outage():
            self.pass_time(50)
        self.assert_runs_silently(job)


class Screen(OutageCase):
    def test_warning_replaces_the_waiting_line(self) -> None:
        self.redis.ask("CONFIG", "SET", "maxmemory", 1)
        terminal = Terminal("env", "TERM=xterm", f"REDMUTEX_URL={patient_url(URL)}", "redmutex", *ONCE)
        self.addCleanup(terminal.end)
        terminal.see("waiting for a .* memory")
        self.pass_time(40)
        terminal.see(WARNING)
        self.assertIn("\r\033[Kredmutex: warning: ", terminal.seen)


class Rule(OutageCase):
    """What any client gets from the daemon."""

    daemon_kind = "service"

    def connect(self, *requests: str) -> Connection:
        client = Connection(self.client_environment()["REDMUTEX_SOCKET"])
        client.say("\n".join(f"@{tag} {request} wait=forever" for tag, request in enumerate(requests)))
        return client

    def count_warnings(self, client: Connection, seconds: int) -> int:
        self.pass_time(seconds)
        client.say("@ping PING")
        return sum(line.startswith("EVENT WARNING") for line in iter(client.hear, "@ping OK"))

    def test_crowd_gets_one_warning_whenever_the_outage_has_doubled(self) -> None:
        with self.outage():
            client = self.connect("ACQUIRE a", "ACQUIRE a", "ACQUIRE b")
            counts = [self.count_warnings(client, seconds) for seconds in (15, 30, 45, 90)]
        self.assertEqual(counts, [0, 1, 1, 1])

    def test_wait_is_warned_only_while_the_outage_lasts(self) -> None:
        self.redis.ask("SET", key_of("a"), "other", "PX", DAY_MS)
        with self.outage():
            client = self.connect("WAIT a")
            self.assertEqual(self.count_warnings(client, 45), 1)
        world.until("the recovery", lambda: "failure" not in self.command("info", "--json", "a").stdout)
        self.command("wait", "-w", "0.2", "a", status=1)
        self.assertEqual(self.count_warnings(client, 90), 0)

    def test_waiter_is_warned_after_an_upgrade(self) -> None:
        with self.outage():
            client = self.connect("ACQUIRE a")
            self.until_failure("refused")
            self.file_daemon.server.signal(signal.SIGUSR2)
            self.file_daemon.server.until_it_logs("took over")
            self.assertEqual(self.count_warnings(client, 45), 1)


class Survival(OutageCase):
    """The margin in which a holder can stop is added to the key, and not taken from the lease of 60 s."""

    def test_lock_survives_an_outage_of_almost_its_lease(self) -> None:
        on_test_clock = ["env", *(f"{name}={value}" for name, value in CLIENT_VARIABLES.items())]
        client = Connection(Service(URL, on_test_clock, world.DAEMON).server.path, skips_events=True)
        self.addCleanup(client.close)

        def pass_tenths(n_tenths: int) -> None:
            for _ in range(n_tenths):
                self.clock.advance(0.1)
                client.ok("PING")

        def is_renewed() -> bool:
            return any(int(ttl_ms) > 50_000 for ttl_ms in re.findall(r"holder=here.* ttl=(\d+)", client.ask("INFO a")))

        client.ok(f"RELEASE other {client.ok('ACQUIRE other wait=forever').split()[1]}")  # it has connected
        self.clock.stop()
        token = client.ok("ACQUIRE a renew=yes").split()[1]
        with self.outage():
            pass_tenths(570)
        pass_tenths(20)  # the longest pause before the daemon reconnects
        world.until("the renewal", is_renewed)
        pass_tenths(100)
        client.ok(f"RELEASE a {token}")


@default_timeouts
class IdleDaemon(OutageCase):
    """A URL daemon that stays beyond its idle time treats the next client as a new daemon would."""

    def stay_idle(self, seconds: int) -> None:
        """Wakes the daemon without becoming its client."""
        (daemon,) = daemons()
        for _ in range(seconds // STEP_S):
            self.clock.advance(STEP_S)
            with self.paused(daemon):
                world.until("the pause", lambda: world.state_of(daemon) == "T")
            world.until("the daemon's timers", lambda: world.state_of(daemon) == "S")

    def assert_first_calls_fail(self) -> None:
        holders = [self.holder(client=client) for client in HOLDERS if client != "node" or has_node()]
        for holder in holders:
            holder.send("lock a 0")
        for holder in holders:
            holder.expect("error 69")
            self.assertRegex(holder.errors(), r"refused\W+hint: to wait longer")  # as only a login says

    def test_daemon_that_stays_for_its_history(self) -> None:
        job = self.holder()
        job.lock("job")
        staying = daemons()
        with self.outage():
            job.exit()
            self.stay_idle(180)
            self.assert_first_calls_fail()
            self.assertEqual(daemons(), staying)
        self.command("run", "a", "--", "true")
        world.until("the entry", lambda: "exit 0" in self.command("log", "job", url=OTHER_HOST).stdout)

    def test_daemon_that_stays_because_pid_1_does_not_reap(self) -> None:
        """This process is pid 1."""
        self.command("ping")
        own_machine.end_daemons()
        self.command("ping")
        staying = daemons()
        self.stay_idle(20)
        with self.outage():
            self.assert_first_calls_fail()
        self.command("run", "a", "--", "true")
        self.assertEqual(daemons(), staying)
