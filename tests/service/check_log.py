# SPDX-License-Identifier: MIT
"""The history that hosts share through Redis."""

from __future__ import annotations

import contextlib
import json
import os
import signal
import subprocess
import time
from typing import Any

from url_case import CONTAINER, PORT, PYTHON, URL, UrlCase, daemons, environment, for_clients, key_of, not_with, world
from versions import need_channel_rules, version_of
from connection import Connection
import pages
import releases
from timeouts import default_timeouts

READER = f"{URL}/0"  # the same locks through another daemon
SHORT = f"{URL}?host_timeout_seconds=1"
JOBS = "{red_mutex_lock:\x1f}:jobs"
LOCKS = "{red_mutex_lock:\x1f}:locks"
# The rule in redmutexd(8) of 0.6.0.
ACL = """on >secret ~orders:* ~{orders:*}:* resetchannels &orders:* &{orders:*}:* +auth +select +client|setname
    +client|id +client|kill +info +script|load +evalsha +eval +multi +exec +get +set +incr +del +pttl +pexpire +time
    +type +wait +zadd +zrem +zremrangebyscore +zrevrange +zscore +publish +pubsub|numsub +subscribe
    +unsubscribe +ping""".split()
ACL_URL = f"redis://locker:secret@127.0.0.1:{PORT}?key=orders:{{name}}"


def container(host: str) -> list[str]:
    return [*CONTAINER, "--uts", "sh", "-c", f'hostname {host} && exec "$@"', "-"]


def kill_containers(*jobs: Any) -> None:
    """Their daemons are stopped first. One that outlives its job by a moment still records the end."""
    for pid in daemons():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has just exited
            if not os.path.samefile(f"/proc/{pid}/ns/pid", "/proc/self/ns/pid"):
                os.kill(pid, signal.SIGSTOP)
    for job in jobs:
        job.kill()


class Client(Connection):
    def send(self, *requests: str) -> list[str]:
        """Return as many lines as there are requests."""
        self.say("\n".join(requests))
        return [self.hear() for _ in requests]

    def cycle(self, names: list[str], options: str) -> None:
        grants = [line.split() for line in self.send(*(f"@{name} ACQUIRE {name} {options}" for name in names))]
        for grant in grants:
            assert grant[1] == "OK", " ".join(grant)
        replies = self.send(*(f"{tag} RELEASE {tag[1:]} {token}" for tag, _, token, *_ in grants))
        assert all(reply.endswith(" OK") for reply in replies), replies


class LogCase(UrlCase):
    def log(self, *words: str, url: str = READER) -> list[dict[str, Any]]:
        return list(json.loads(self.command("log", "--json", *words, url=url).stdout))

    def results(self, name: str, url: str = READER) -> list[str]:
        return [entry["result"] for entry in self.log(name, url=url)]

    def until_results(self, name: str, *results: str) -> None:
        """A lock that is already free has the result "unknown" until its daemon has written the end."""

        def are_written() -> bool:
            found = self.results(name)
            return len(found) >= len(results) and found.count("unknown") <= results.count("unknown")

        world.until(f"the entries of {name}", are_written)
        self.assertEqual(self.results(name), list(results))

    def connect(self, url: str = URL, **variables: Any) -> Client:
        return Client(json.loads(self.command("status", "--json", url=url, **variables).stdout)["sockets"][0])

    def fill(self, client: Client, prefix: str, options: str, n_names: int = 50) -> None:
        client.cycle([f"{prefix}-{n}" for n in range(n_names)], options)
        client.send("LOG none")  # sends the lines

    def start_job(self, *words: str, url: str = URL, host: str = "cron") -> Any:
        """Start a job in a container. It runs until the end of its input."""
        before = self.redis.ask("ZCARD", JOBS)
        argv = [*container(host), "redmutex", "run", *words, "--", "cat"]
        job = subprocess.Popen(argv, env=environment(url), stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        world.until("the entry of the grant", lambda: self.redis.ask("ZCARD", JOBS) > before)
        return job


class Jobs(LogCase):
    def test_entry_is_complete_when_the_container_has_ended(self) -> None:
        self.command("run", "nightly", "--", "true", before=container("one"))
        self.command("run", "nightly", "--", "false", before=container("two"), status=1)
        self.assertEqual(
            [(entry["host"], entry["result"], entry["status"], entry["note"]) for entry in self.log()],
            [("one", "released", 0, "true"), ("two", "released", 1, "false")],
        )
        self.assertRegex(
            self.command("log", "-n", "1", "--since", "1h").stdout,
            r"^START +NAME +HOST +USER +WAITED +HELD +RESULT +COMMAND\n" r".* nightly +two +me .* exit 1 +false\n$",
        )
        self.assertEqual(self.log("--since", "2999-01-01"), [])

    def test_entry_is_complete_after_a_burst_of_jobs(self) -> None:
        script = "for n in $(seq 30); do redmutex run job$n -- true; done"
        self.command("run", "outer", "-c", script, before=container("cron"))
        self.assertEqual([entry["result"] for entry in self.log()], ["released"] * 31)

    @default_timeouts
    def test_entry_is_complete_if_redis_is_away_when_the_job_ends(self) -> None:
        job = self.start_job("a")
        self.redis.ask("CLIENT", "PAUSE", 1500)
        job.communicate()
        self.assertEqual((job.returncode, self.results("a")), (0, ["released"]))

    def test_killed_container_is_unknown_once_its_lease_is_over(self) -> None:
        kinds = {"plain": [], "hold": ["--hold", "10m"], "shared": ["--shared"], "slot": []}
        url = f"{URL}?host_timeout_seconds=3&slots.slot=2"
        self.holder(url, client="c").lock("slot")
        jobs = [self.start_job(*options, name, url=url) for name, options in kinds.items()]
        self.assertEqual(self.log(), [])
        kill_containers(*jobs)
        for name in kinds:
            self.until_results(name, "unknown")
        self.assertTrue(self.is_held("hold"))

    def test_status_is_recorded_if_a_background_child_dies_with_the_container(self) -> None:
        self.command("run", "a,b", "-c", "sleep 600 & exit 4", before=CONTAINER, status=4)
        self.assertEqual([(entry["result"], entry["status"]) for entry in self.log()], [("owner_ended", 4)] * 2)
        self.assertIn(" exit 4 ", self.command("log", "a").stdout)

    def test_successes_with_background_children_do_not_displace_the_last_failure(self) -> None:
        self.command("run", "a", "--", "false", status=1)
        for _ in range(10):
            self.command("run", "a", "-c", "sleep 600 &", before=CONTAINER)
            self.redis.ask("DEL", key_of("a"))
        self.assertEqual([entry["status"] for entry in self.log("a")], [1] + [0] * 10)

    def test_job_whose_background_child_ends_has_one_entry(self) -> None:
        child = self.command("run", "a", "-c", "sleep 600 >&- 2>&- & echo $!; exit 4", status=4).stdout
        self.assertGreater(self.redis.ask("TTL", key_of("a")), 5)
        os.kill(int(child), signal.SIGTERM)
        world.until("the release", lambda: self.results("a") == ["released"])
        self.assertEqual(self.log()[0]["status"], 4)

    def test_job_that_an_outage_stops_is_recorded_after_the_idle_time(self) -> None:
        argv = ["redmutex", "run", "a", "--", "sleep", "600"]
        job = subprocess.Popen(argv, env=environment(SHORT), stderr=subprocess.DEVNULL)
        world.until("the entry of the grant", lambda: self.redis.ask("EXISTS", JOBS))
        bystander = self.holder(READER, client="c")
        bystander.lock("b")
        bystander.release()
        pid = json.loads(self.command("status", "--json", url=READER).stdout)["pid"]
        self.redis.ask("SAVE")
        self.redis.kill()
        self.assertEqual(job.wait(), 76)
        bystander.exit()
        world.until("the exit of a daemon that became idle later", lambda: pid not in daemons())
        self.redis.start()
        world.until("the end of the job", lambda: self.results("a") == ["unavailable"])

    def test_later_holder_is_not_mistaken_for_a_killed_job(self) -> None:
        kill_containers(self.start_job("a", url=SHORT))
        holder = self.holder(client="c")
        holder.lock("a")
        self.assertEqual(self.results("a"), ["unknown"])
        holder.release()
        self.start_job("a")  # with the host name and pid of the first job
        self.assertEqual(self.results("a"), ["unknown"])

    def test_info_names_the_last_job_unless_the_lock_is_held(self) -> None:
        for name, options in ("free", []), ("cooling", ["--hold", "10m"]):
            self.command("run", *options, name, "--", "false", before=container("cron"), status=1)
            self.assertRegex(
                self.command("info", name).stdout, r"(?s)Last job: me on cron, started .*Result: exit 1 after"
            )
            self.assertEqual([json.loads(self.command("info", "--json", name).stdout)["last_job"]], self.log(name))
        self.start_job("free")
        self.assertNotIn("Last job", self.command("info", "free").stdout)

    def test_entry_has_no_command_line_and_no_token(self) -> None:
        held = self.command("run", "a", "--", "sh", "-c", 'echo "$REDMUTEX_HELD"', "private").stdout
        grant, end = self.redis.ask("ZRANGE", JOBS, 0, -1)
        self.assertNotIn(b"private", grant + end)
        self.assertNotIn(held[-30:-10].encode(), grant + end)

    def test_any_name_is_found_and_a_nested_job_adds_nothing(self) -> None:
        name = "a=b %é result=unknown"
        self.command("run", name, "--", "redmutex", "run", name, "--", "true")
        self.command("run", "other", "--", "true")
        self.assertEqual([entry["name"] for entry in self.log(name)], [name])

    def test_loss_that_only_the_release_finds_is_recorded(self) -> None:
        job = self.start_job("a")
        self.redis.ask("DEL", key_of("a"))
        self.assertIn("lock 'a' was lost", job.communicate()[1])
        self.assertEqual((job.returncode, self.results("a")), (76, ["replaced"]))

    def test_break_through_another_daemon_is_named_as_the_cause(self) -> None:
        job = self.start_job("a")
        world.until("the listener", lambda: self.redis.ask("PUBSUB", "NUMSUB", f"{{{key_of('a')}}}:lost")[1])
        self.command("break", "a", url=READER)
        self.assertIn("(replaced): it was removed with 'redmutex break'", job.stderr.read())
        self.assertRegex(self.command("log").stdout, r"lost \(replaced\) .*'redmutex break'")

    def test_loss_is_shown_with_its_reason_and_cause(self) -> None:
        job = self.start_job("a", url=f"{URL}?host_timeout_seconds=3")
        self.redis.ask("DEL", key_of("a"))
        self.assertIn("was lost (replaced): its key has disappeared", job.stderr.read())
        self.assertRegex(self.command("log").stdout, r"lost \(replaced\) +cat +its key has disappeared")


class Unused(LogCase):
    """The first lock of a `run a,b` that does not get the second."""

    def setUp(self) -> None:
        super().setUp()
        self.redis.ask("SET", key_of("b"), "busy", "EX", 600)

    def test_refusals_neither_appear_nor_displace_a_job(self) -> None:
        self.command("run", "a", "--", "true")
        jobs = self.log("a")
        for _ in range(12):
            self.command("run", "-n", "-E", "0", "a,b", "--", "true", before=CONTAINER)
        self.assertEqual([json.loads(self.command("info", "--json", "a").stdout)["last_job"]], jobs)
        self.assertEqual((self.log("a"), self.log()), (jobs, jobs))

    def test_grant_is_removed_after_a_long_wait(self) -> None:
        job = subprocess.Popen(["redmutex", "run", "a,b", "--", "true"], env=environment(URL))
        world.until("the entry of the grant", lambda: self.redis.ask("EXISTS", JOBS))
        self.fill(self.connect(), "other", "job=yes", n_names=20)
        job.terminate()
        job.wait()
        self.assertNotIn(b" ITEM a ", b"".join(self.redis.ask("ZRANGE", JOBS, 0, -1)))

    def test_member_of_a_quorum_that_has_only_the_grant(self) -> None:
        second = self.server(7002)
        url = " ".join(f"redis://127.0.0.1:{port}" for port in (PORT, 7002, 7003))
        client = self.connect(url)
        token = client.send("ACQUIRE a job=yes", "LOG a")[0].split()[1]
        (grant,) = second.ask("ZRANGE", JOBS, 0, -1)
        client.send(f"RELEASE a {token} rest=no unused=yes", "LOG a")
        second.ask("DEL", JOBS)
        second.ask("ZADD", JOBS, 1, grant.decode())
        self.assertEqual(self.results("a", url), [])

    def test_command_that_cannot_start_is_a_job(self) -> None:
        with open("/tmp/script", "w", encoding="utf-8") as script:
            script.write("#!/no/such/shell\n")
        os.chmod(script.name, 0o755)
        self.command("run", "a,c", "--", script.name, status=127)
        self.assertEqual([entry["status"] for entry in self.log()], [127, 127])

    def test_local_history_omits_it_after_a_restart_too(self) -> None:
        daemon = world.Daemon(f"[mutex *]\nurl = {URL}\nkey = red_mutex_lock:{{name}}\n")
        self.command("-s", daemon.path, "run", "-n", "-E", "0", "a,b", "--", "true")
        daemon.stop()
        daemon.start()
        entries = json.loads(self.command("-s", daemon.path, "log", "--json").stdout)
        self.assertEqual([(entry["name"], entry["result"]) for entry in entries], [("b", "not_run")])


@for_clients(["c", "python", "node"])
class Libraries(LogCase):
    def test_loss_in_an_outage_is_recorded_when_redis_returns(self) -> None:
        holder = self.holder(f"{SHORT}&expiration_in_seconds=1")
        holder.lock("a")
        self.redis.kill()
        self.assertEqual(holder.ask("lost"), "lost")
        self.redis.start()
        self.until_results("a", "unavailable")
        self.assertIn(f":{PORT}: ", self.log()[0]["cause"])

    @not_with("sidecar", because="it cannot see the process")
    def test_other_hosts_see_the_name_of_the_program(self) -> None:
        holder = self.holder()
        holder.lock("a")
        with open(f"/proc/{holder.process.pid}/comm", encoding="utf-8") as file:
            program = file.read().strip().removesuffix("-MainThread")  # Node.js adds that
        self.assertEqual(self.command("list", url=READER).stdout.split()[-1], program)
        self.command("break", "a")
        self.until_results("a", "broken")
        self.assertEqual(self.command("log", url=READER).stdout.split()[-3:], ["lost", "(broken)", program])


@for_clients(["python", "node"])
class Blocks(LogCase):
    def run_failing(self, python: str, node: str) -> str:
        """Run the client's program in a container. Return its standard error."""
        if self.client == "python":
            argv = [PYTHON, "-c", f"from redmutex import lock, lock_all\n{python}"]
        else:
            argv = ["node", "-e", f"const {{ lock, lockAll }} = require('redmutex'); {node}"]
        done = subprocess.run(
            [*CONTAINER, *argv], env=self.client_environment(), capture_output=True, text=True, check=False
        )
        self.assertEqual(done.returncode, 1, done.stderr)
        self.command("log", "--all-hosts")  # a daemon that has outlived the container writes its entries first
        return done.stderr

    def test_block_that_raises_is_shown_as_failed(self) -> None:
        self.run_failing("with lock('a', hold=60): missing()", "lock('a', { hold: 60000 }, () => missing())")
        self.assertEqual([(entry["result"], entry["failed"]) for entry in self.log()], [("released", True)])
        self.assertIn("failed", self.command("log", url=READER).stdout.split())
        self.assertIn("Result: failed", self.command("info", "a", url=READER).stdout)

    def test_refused_group_leaves_no_entry(self) -> None:
        self.redis.ask("SET", key_of("b"), "busy", "EX", 600)
        self.run_failing(
            "with lock_all('a', 'b', hold=60, wait=0): pass", "lockAll(['a', 'b'], { hold: 60000, wait: 0 }, () => {})"
        )
        self.assertTrue(self.redis.ask("EXISTS", LOCKS))
        self.assertEqual(self.log(), [])

    def test_error_and_history_agree_on_a_loss_found_at_release(self) -> None:
        holder = self.holder()
        holder.lock("a")
        self.redis.ask("FLUSHALL")
        self.assertRegex(holder.ask("release"), "^error")
        self.assertIn("replaced", holder.errors())
        self.until_results("a", "replaced")


class Size(LogCase):
    def test_ordinary_lock_costs_no_command(self) -> None:
        client = self.connect()
        self.redis.ask("CONFIG", "RESETSTAT")
        client.cycle(["a"], "")
        self.assertEqual(client.send("EXISTS a"), ["OK false"])
        self.assertNotRegex(self.redis.ask("INFO", "commandstats"), b"cmdstat_(eval|zadd):")

    def test_frequent_job_and_many_names_do_not_displace_the_nightly_job(self) -> None:
        self.command("run", "nightly", "--", "true")
        client = self.connect()
        self.redis.ask("CONFIG", "RESETSTAT")
        begun = time.monotonic()
        for minute in range(24 * 60):
            client.cycle(["minutely"], f"job=yes note={minute}")
        for first in range(0, 10_000, 500):  # 25 times what the key has room for
            client.cycle([f"event-{n}" for n in range(first, first + 500)], "hold=1")
        self.assertEqual(self.results("event-9999", url=URL), ["released"])
        self.assertEqual(self.results("nightly"), ["released"])
        self.assertEqual(sorted(int(entry["note"]) for entry in self.log("minutely")), list(range(1430, 1440)))
        # Each write is one EVAL. After a burst, each of the two keys is written once a second.
        writes = int(self.redis.ask("INFO", "commandstats").split(b"cmdstat_eval:calls=")[1].split(b",")[0])
        writes -= 6  # the three queries have read both keys
        self.assertLess(writes, 2 * (25 + time.monotonic() - begun))

    def test_full_history_is_small_expires_and_is_listed_in_pages(self) -> None:
        client = self.connect()
        for batch in range(6):
            for options in "job=yes", f"hold=1 note={'x' * 250}":
                client.cycle([f"{options[0]}{batch}-{n}" for n in range(100)], options)
                names = [entry["name"] for entry in self.log(url=URL)]
        self.assertEqual(len(names), len(set(names)))
        stored = {line.split()[2].decode() for key in (JOBS, LOCKS) for line in self.redis.ask("ZRANGE", key, 0, -1)}
        self.assertEqual(set(names), stored - {"%"})
        for key in JOBS, LOCKS:
            self.assertIn(self.redis.ask("MEMORY", "USAGE", key, "SAMPLES", 0), range(64_000, 128_000))
            self.assertEqual(round(self.redis.ask("TTL", key) / 86400), 30)

    def test_older_entries_are_dropped_before_the_newest_of_any_name(self) -> None:
        self.command("run", "nightly", "--", "true")
        self.assertEqual(self.command("log", "--since", "1h").stderr, "")
        client = self.connect()
        for _ in range(10):
            self.fill(client, "other", "job=yes")
        self.assertEqual(self.results("nightly"), ["released"])
        self.assertIn("may be missing", self.command("log", "--since", "1h").stderr)
        self.assertEqual(self.command("log", "--since", "2999-01-01").stderr, "")

    def test_frequent_job_has_a_gap_of_its_own(self) -> None:
        client = self.connect()
        for _ in range(60):
            self.fill(client, "frequent", "job=yes", n_names=1)
        self.assertIn("may be missing", self.command("log", "--since", "1h", "frequent-0").stderr)
        self.assertEqual(self.command("log", "--since", "1h", "-n", "3", "frequent-0").stderr, "")
        self.assertEqual(self.command("log", "--since", "1h", "other").stderr, "")

    def test_last_release_reads_and_writes_the_same_history(self) -> None:
        path = f"{releases.prefix(releases.last())}/bin"
        old = self.connect(PATH=path)
        new = self.connect()
        self.assertIn(f"version={releases.last()}", old.send("HELLO")[0])
        for batch, client in enumerate([old] * 5 + [new, old] * 3):
            self.fill(client, f"job-{batch}", "job=yes", n_names=110)
            done = self.command("log", "--json", "--since", "1h")
            old_output = self.command("log", "--json", PATH=path).stdout
            self.assertEqual(json.loads(done.stdout), json.loads(old_output))
            self.assertEqual(done.stdout.count(f'"job-{batch}-'), 110)
            if batch >= 4:
                self.assertIn("may be missing", done.stderr)

    def test_failure_outlasts_a_burst_in_its_own_daemon(self) -> None:
        client = self.connect()
        for _ in range(30):  # later writes are paced
            client.cycle(["first"], "hold=1 wait=forever")
        token = client.send("ACQUIRE a hold=1")[0].split()[1]
        client.send(f"RELEASE a {token} failed=yes")
        self.fill(client, "event", f"hold=1 note={'x' * 250}", n_names=300)
        self.assertEqual([entry["failed"] for entry in self.log("a")], [True])
        self.assertIn("may be missing", self.command("log", "--since", "1h", "event-0").stderr)

    def test_loss_outlasts_ordinary_releases(self) -> None:
        self.holder(client="c").lock("a")
        self.command("break", "a")
        client = self.connect()
        for batch in range(12):
            self.fill(client, f"event-{batch}", "hold=1")
        self.assertEqual((self.results("a"), self.results("event-0-0")), (["broken"], []))

    def test_old_failures_leave_room_for_a_success(self) -> None:
        client = self.connect()
        client.send("JOB command=false status=1")
        for batch in range(12):
            if batch == 10:
                self.command("run", "nightly", "--", "true")
            self.fill(client, f"job-{batch}", "job=yes")
        self.assertEqual(self.results("nightly"), ["released"])

    def test_history_is_rarely_tidied_and_keeps_the_last_failure(self) -> None:
        for status in [1] + [0] * 12:
            self.command("run", "a", "-c", f"exit {status}", status=status)
        if version_of(world.REDIS) >= (7, 0):  # in Redis 6, each lock needs ZREM
            self.assertNotRegex(self.redis.ask("INFO", "commandstats"), b"cmdstat_zrem:")
        self.assertEqual([entry["status"] for entry in self.log("a")], [1] + [0] * 10)

    def test_url_turns_the_history_off(self) -> None:
        for parameter in "announce=no", "shared_history=no":
            self.command("run", "a", "--", "true", url=f"{URL}?{parameter}")
            self.assertIn(parameter, self.command("log", url=f"{URL}?{parameter}", status=70).stderr)
        self.assertEqual(self.log(), [])


class Stores(LogCase):
    def check_works(self, url: str, name: str = "a") -> None:
        running = self.command("run", name, "--", "redmutex", "log", "--json", name, url=url, before=CONTAINER)
        self.assertEqual(json.loads(running.stdout), [])
        self.assertEqual(self.results(name, url), ["released"])
        self.command("check", "--max-age", "1h", name, url=url)
        self.assertNotIn("history", self.command("status", url=url).stdout)

    def test_exact_name_is_listed_without_a_scan(self) -> None:
        self.holder(client="c").lock("a")
        for url in URL, READER:
            self.assertEqual(self.command("list", "--names", "a", url=url).stdout, "a\n")
            self.assertEqual(self.command("list", "--names", "b", url=url).stdout, "")
        self.assertNotIn(b"cmdstat_scan", self.redis.ask("INFO", "commandstats"))
        client = self.connect()
        self.redis.kill()
        self.assertRegex(client.send("LIST b hosts=all")[0], "^ERR unavailable")

    def test_documented_acl(self) -> None:
        need_channel_rules()
        self.redis.ask("ACL", "SETUSER", "locker", *ACL)
        self.check_works(ACL_URL)

    def test_rule_in_the_manual_allows_list_and_queue(self) -> None:
        need_channel_rules()
        (rule,) = [example for example in pages.examples_of("doc/man/redmutexd.8.md") if example.kind == "acl"]
        self.redis.ask(*rule.text.split())
        self.holder(ACL_URL, client="c").lock("a")
        self.assertEqual(self.command("list", "--names", url=ACL_URL).stdout, "a\n")
        self.assertEqual(json.loads(self.command("queue", "--json", url=ACL_URL).stdout), [])

    def test_cluster(self) -> None:
        nodes = [self.server(port, "--cluster-enabled", "yes") for port in (7002, 7003)]
        for i, node in enumerate(nodes):
            node.ask("CLUSTER", "ADDSLOTS", *range(8192 * i, 8192 * (i + 1)))
        nodes[0].ask("CLUSTER", "MEET", "127.0.0.1", 7003)
        world.until("the cluster", lambda: all(b"cluster_state:ok" in node.ask("CLUSTER", "INFO") for node in nodes))
        for name in "abc":
            self.check_works("redis://127.0.0.1:7002", name)

    @default_timeouts
    def test_quorum_with_changing_majorities(self) -> None:
        third = [self.server(port) for port in (7002, 7003)][1]
        url = " ".join(f"redis://127.0.0.1:{port}" for port in (PORT, 7002, 7003))
        third.kill()
        self.check_works(url)
        third.start()
        self.redis.signal(signal.SIGSTOP)
        self.assertEqual(self.results("a", f"{url}/0"), ["released"])

    def test_only_log_and_status_report_that_writing_fails(self) -> None:
        need_channel_rules()
        self.redis.ask("ACL", "SETUSER", "locker", *ACL, "-zadd")
        job = self.command("run", "a", "--", "true", url=f"{ACL_URL}&log_file=/proc/1/fd/2", before=CONTAINER)
        self.assertNotRegex(job.stderr, "history|error|redmutex:")
        self.assertIn("cannot write the shared history", self.command("log", url=ACL_URL, before=CONTAINER).stderr)
        self.assertIn("cannot write the shared history", self.command("status", url=ACL_URL, before=CONTAINER).stdout)

    @default_timeouts
    def test_log_fails_in_an_outage_and_can_be_cancelled(self) -> None:
        client = self.connect()
        self.redis.signal(signal.SIGSTOP)
        self.assertRegex("\n".join(client.send("@1 LOG", "@2 CANCEL 1")), "@1 ERR cancelled .*\n@2 OK")
        codes = [line.split()[2] for line in client.send(*(f"@{n} LOG" for n in range(20)))]
        self.assertEqual(set(codes), {"limit", "unavailable"})

    def test_history_is_not_listed_as_a_lock(self) -> None:
        url = f"{URL}?key={{name}}"
        self.command("run", "a", "--", "true", url=url)
        self.assertEqual(self.results("a", url), ["released"])
        self.assertEqual(self.command("list", "--names", url=url).stdout, "")

    def test_entries_that_tie_are_ordered_by_their_id_across_pages(self) -> None:
        numbers = range(1, 251)
        for number in numbers:
            self.redis.ask("ZADD", JOBS, number, f"{number:012x}0000 ITEM n{number} start=1000 held=0 result=released")
            self.redis.ask("ZADD", JOBS, number, f"{number:012x}0001 ITEM later start=2000 held=0 result=released")
        names = [entry["name"] for entry in self.log() if entry["name"] != "later"]
        self.assertEqual(names, [f"n{number}" for number in reversed(numbers)])

    def test_control_characters_are_shown_as_text_and_rubbish_is_skipped(self) -> None:
        good = "00000000000000a1 ITEM a start=1000 held=0 host=%1b[2J user=%07 result=%0d cause=%ff%9b note=x%0ay"
        for line in "", "\x00", "a1 ITEM a \x00", "a3 ITEM a \nOK", "00000000000000a5 ITEM a start=x", "x" * 500_000:
            self.redis.ask("ZADD", JOBS, len(line), line)
        self.redis.ask("ZADD", JOBS, -1, good)
        self.redis.ask("SET", LOCKS, "rubbish")
        self.assertEqual([entry["note"] for entry in self.log()], ["x\ny"])
        self.assertEqual([line.isprintable() for line in self.command("log").stdout.split("\n")], [True] * 3)
        self.assertTrue(self.command("info", "a").stdout.replace("\n", "").isprintable())
        self.command("run", "b", "--", "true")
        self.connect().cycle(["b"], "hold=1")
        self.until_results("b", "released", "released")
        self.fill(self.connect(), "other", "job=yes", n_names=60)  # enough for a write that tidies the key
        self.assertLess(self.redis.ask("MEMORY", "USAGE", JOBS, "SAMPLES", 0), 40_000)


class Service(LogCase):
    def setUp(self) -> None:
        super().setUp()
        self.daemon = world.Daemon(
            f"[defaults]\nurl = {URL}\nkey = red_mutex_lock:{{name}}\nshared_history = yes\n"
            "[mutex *]\n[mutex closed]\nallow_users = 0\n"
            "[mutex own]\nkey = own\n[mutex off]\nshared_history = no\n"
            "[mutex off-shared-*]\n[mutex off-*]\nshared_history = no\n",
            "socket_mode = 0666",
        )

    def names(self, *words: str, **options: Any) -> list[str]:
        done = self.command("-s", self.daemon.path, "log", "--json", *words, **options)
        return [entry["name"] for entry in json.loads(done.stdout)]

    def test_service_and_url_share_one_history(self) -> None:
        self.command("run", "remote", "--", "true")
        for name in "closed", "own", "off":
            self.command("-s", self.daemon.path, "run", name, "--", "true")
        self.assertEqual(self.names(), ["closed", "own", "off"])
        self.assertEqual(self.names("--all-hosts"), ["remote", "closed", "own"])
        self.assertEqual([entry["name"] for entry in self.log()], ["remote", "closed"])

    def test_own_history_names_all_hosts_if_there_is_more(self) -> None:
        def has_hint(*words: str) -> bool:
            screen, terminal = os.openpty()
            self.addCleanup(os.close, screen)
            self.addCleanup(os.close, terminal)
            on_terminal = ["sh", "-c", f'exec 2>{os.ttyname(terminal)}; "$@" && echo END >&2', "-"]
            self.command(*words, before=on_terminal)
            shown = b""
            while b"END" not in shown:
                shown += os.read(screen, 1000)
            return b"--all-hosts" in shown

        for words in [], ["*"], ["nightly"], ["own"], ["off-shared-1"]:
            self.assertTrue(has_hint("-s", self.daemon.path, "log", *words), words)
        for words in ["off"], ["off-1"], ["--all-hosts"], ["--json"]:
            self.assertFalse(has_hint("-s", self.daemon.path, "log", *words), words)
        self.assertFalse(has_hint("log", "nightly"))

    def test_history_has_no_hint_without_a_terminal(self) -> None:
        self.assertEqual(self.command("-s", self.daemon.path, "log", "nightly").stderr, "")
        self.assertEqual(self.command("log", "nightly").stderr, "")

    def test_loss_that_only_the_release_finds_is_counted_and_kept(self) -> None:
        client = Client(self.daemon.path)
        token = client.send("JOB command=report", "ACQUIRE off")[1].split()[1]
        self.redis.ask("DEL", key_of("off"))
        self.assertRegex(client.send(f"RELEASE off {token}")[0], "^ERR unlock_fail")
        self.assertIn('lost_total{reason="replaced"} 1', self.command("-s", self.daemon.path, "stats").stdout)
        self.daemon.stop()
        self.daemon.start()
        entries = json.loads(self.command("-s", self.daemon.path, "log", "--json").stdout)
        self.assertEqual([(entry["result"], entry["command"]) for entry in entries], [("replaced", "report")])

    def test_ordinary_loss_found_at_release_is_in_both_histories(self) -> None:
        client = Client(self.daemon.path)
        token = client.send("ACQUIRE a note=brief")[0].split()[1]
        self.redis.ask("DEL", key_of("a"))
        self.assertRegex(client.send(f"RELEASE a {token}")[0], "^ERR unlock_fail")
        self.until_results("a", "replaced")
        self.assertEqual((self.log()[0]["note"], self.names()), ("brief", ["a"]))

    def test_user_sees_only_the_locks_that_are_allowed(self) -> None:
        self.require_root()
        subprocess.run(["chmod", "a+x", self.daemon.directory], check=True)
        for name in "closed", "open":
            self.command("run", name, "--", "true")
        self.assertEqual(self.names("--all-hosts", before=["setpriv", "--reuid=4711"]), ["open"])

    def test_job_has_one_entry_across_a_crash(self) -> None:
        holder = self.holder(None, client="command", REDMUTEX_SOCKET=self.daemon.path)
        holder.lock("a")
        world.until("the entry of the grant", lambda: self.redis.ask("EXISTS", JOBS))
        self.daemon.kill()
        self.daemon.start()
        self.assertEqual(self.names("--all-hosts"), [])
        holder.release()
        self.until_results("a", "released")

    @default_timeouts
    def test_open_request_prevents_neither_an_upgrade_nor_a_stop(self) -> None:
        client = Client(self.daemon.path)
        self.names("--all-hosts")
        self.redis.signal(signal.SIGSTOP)
        self.assertEqual(client.send("@1 LOG * hosts=all\n@2 PING"), ["@2 OK"])
        self.daemon.signal(signal.SIGUSR2)
        self.assertRegex(client.hear(), "@1 ERR unavailable .*upgraded")
        self.assertEqual(client.send("@1 LOG * hosts=all\n@2 PING"), ["@2 OK"])
        self.assertEqual(self.daemon.stop(), 0)
