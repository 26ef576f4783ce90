# SPDX-License-Identifier: MIT
"""Nested jobs, and what works through another URL daemon than the one that has granted a lock."""

import json
import subprocess
import sys

from url_case import URL, WAIT_MS, UrlCase, daemons, environment, for_clients, not_with, url_only, world
from timeouts import patient_url

# The same locks through other daemons.
SECOND = f"{URL}/0"
THIRD = f"{SECOND}?announce=yes"
RUN = ["redmutex", "run", "a", "--"]
ELSEWHERE = ["env", f"REDMUTEX_URL={patient_url(SECOND)}"]


class AcrossCase(UrlCase):
    def waiters(self, url: str = THIRD) -> list:
        return list(json.loads(self.command("queue", "--json", "a", url=url).stdout))

    def start_waiter(self, *options: str, url: str = URL) -> subprocess.Popen:
        argv = ["redmutex", "run", *options, "a", "--", "true"]
        return subprocess.Popen(argv, env=environment(url), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)


@for_clients()
class Jobs(AcrossCase):
    @not_with("service", "sidecar", because="the service nests only on request")
    def test_call_inside_a_job_nests(self) -> None:
        holder = self.holder(before=RUN)
        holder.lock("a")
        holder.release()
        self.assertTrue(self.is_held("a"))

    @url_only("no other daemon is chosen by its namespaces")
    def test_job_keeps_its_daemon_in_other_namespaces(self) -> None:
        self.holder(before=[*RUN, "unshare", "--mount", "--cgroup", "--net"]).lock("a")
        self.assertEqual(len(daemons()), 1)

    @url_only("only URL daemons tell each other about their jobs")
    def test_other_daemon_reports_a_deadlock_inside_the_job(self) -> None:
        holder = self.holder(before=RUN + ELSEWHERE)
        self.assertEqual(holder.ask(f"lock a {10 * WAIT_MS}"), "error 64")
        self.assertEqual(holder.ask("lock a 0"), "error 1")

    def test_other_daemon_waits_inside_another_job(self) -> None:
        first = self.holder(client="command")
        first.lock("a")
        second = self.holder(before=["redmutex", "run", "b", "--", *ELSEWHERE])
        self.assertEqual(second.ask("lock a 500"), "error 1")
        second.send(f"lock a {WAIT_MS}")
        world.until("the waiter", self.waiters)
        first.release()
        second.expect("ok")

    @url_only("other daemons list only their own locks by default")
    def test_list_shows_the_locks_of_other_daemons(self) -> None:
        self.holder(SECOND, client="c").lock("a")
        self.assertEqual(self.holder().ask("list"), "ok a")

    def test_break_through_another_daemon_reaches_the_holder(self) -> None:
        holder = self.holder(f"{URL}?host_timeout_seconds=10")
        holder.lock("a")
        self.command("break", "a", url=SECOND)
        self.assertEqual(holder.ask("lost"), "lost")


class Nesting(AcrossCase):
    def test_variables_of_a_finished_job_do_not_select_its_daemon(self) -> None:
        held, socket = self.command("run", "a", "-c", 'echo "$REDMUTEX_HELD $REDMUTEX_SOCKET"').stdout.split()
        self.command("ping", before=["unshare", "--cgroup"], REDMUTEX_HELD=held, REDMUTEX_SOCKET=socket)
        self.assertEqual(len(daemons()), 2)

    def test_command_nests_without_the_variables_of_its_job(self) -> None:
        self.command(*RUN[1:], "env", "-u", "REDMUTEX_HELD", "-u", "REDMUTEX_SOCKET", *RUN, "true")

    def test_other_daemon_waits_for_a_slot_outside_the_job(self) -> None:
        url = f"{URL}?slots=2"
        second = ["env", "REDMUTEX_URL=" + patient_url(f"{SECOND}?slots=2")]
        other = self.holder(url)
        other.lock("a")
        inner = self.holder(url, before=RUN + second)
        self.assertEqual(inner.ask("lock a 500"), "error 1")
        inner.send(f"lock a {WAIT_MS}")
        other.release()
        inner.expect("ok")

    def test_service_of_the_job_waits_in_another_daemon(self) -> None:
        script = 'exec 3<&0; setsid -f "$@" <&3 && exec sleep 1000'
        service = self.holder(client="c", before=[*RUN, *ELSEWHERE, "sh", "-c", script, "-"])
        self.assertEqual(service.ask("lock a 500"), "error 1")
        service.send(f"lock a {WAIT_MS}")
        service.process.terminate()
        service.expect("ok")

    def test_guard_with_the_same_pid_in_another_container_is_no_ancestor(self) -> None:
        container = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"]
        self.holder(client="c", before=container + RUN).ask("ping")
        inner = self.holder(client="c", before=[*container, "redmutex", "run", "b", "--"])
        self.assertEqual(inner.ask("lock a 500"), "error 1")


class Commands(AcrossCase):
    def test_info_and_queue_show_other_daemons(self) -> None:
        holder = self.holder(client="c")
        holder.lock("a")
        waiter = self.start_waiter(url=SECOND)
        self.assertEqual(json.loads(self.command("info", "--json", "a", url=THIRD).stdout)["pid"], holder.process.pid)
        self.assertEqual([each["pid"] for each in world.until("the waiter", self.waiters)], [waiter.pid])
        self.assertRegex(self.command("queue", url=THIRD).stdout, rf"\na .* {waiter.pid} ")

    def test_another_daemon_can_release_but_refuses_to_extend(self) -> None:
        token = self.command("acquire", "--detach", "a").stdout.strip()
        self.command("extend", "-t", "2h", "a", token)
        self.assertIn("another daemon", self.command("extend", "a", token, url=SECOND, status=1).stderr)
        self.command("release", "a", token, url=SECOND)
        self.assertFalse(self.is_held("a"))

    def test_cancel_works_only_in_the_daemon_of_the_waiter(self) -> None:
        self.holder(THIRD).lock("a")
        waiter = self.start_waiter()
        world.until("the waiter", lambda: self.waiters(URL))
        self.assertIn("this daemon", self.command("cancel", "a", "1", url=SECOND, status=1).stderr)
        self.command("cancel", "a", "1")
        self.assertEqual(waiter.wait(world.WAIT_S), 75)

    def test_newest_keep_and_priority_work_within_a_daemon(self) -> None:
        self.holder(SECOND).lock("a")
        self.command("run", "-n", "--keep", "1h", "a", "--", "true", status=1)
        old = self.start_waiter("--newest")
        world.until("the old waiter", lambda: len(self.waiters(URL)) == 2)
        new = self.start_waiter("--newest")
        self.assertEqual(old.wait(world.WAIT_S), 1)
        urgent = self.start_waiter("--priority", "9")
        world.until("all waiters", lambda: len(self.waiters(URL)) == 3)
        first, kept, last = self.waiters(URL)
        self.assertEqual((first["pid"], last["pid"]), (urgent.pid, new.pid))
        self.assertIsNotNone(kept["away_ms"])

    def test_refusals_name_an_alternative(self) -> None:
        url = f"{URL}?slots.a=4"
        for words, hint in (
            (["slots", "a", "3"], "?slots.NAME=3"),
            (["run", "--take", "2", "a", "--", "true"], "--user"),
            (["run", "--take", "all", "a", "--", "true"], "--user"),
        ):
            self.assertIn(hint, self.command(*words, url=url, status=70).stderr.partition("\nhint: ")[2])

    def test_libraries_get_the_same_refusals(self) -> None:
        program = """if True:
            import redmutex
            for call in (lambda: redmutex.set_slots("a", 3), lambda: redmutex.acquire("a", take=2)):
                try:
                    call()
                except redmutex.Unsupported as error:
                    print(error)"""
        output = subprocess.check_output([sys.executable, "-c", program], env=environment(URL), text=True)
        self.assertRegex(output, r"(?s)hint: add \?slots.NAME=3.*requires a local lock")
