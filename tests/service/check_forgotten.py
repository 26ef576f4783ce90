# SPDX-License-Identifier: MIT
"""A lock that Redis forgets in a crash is reported as lost, but keeps others out until its holder has ended."""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import time
from pathlib import Path
from typing import Any, Callable

from once_case import WORK, OnceCase, crash, host, section, upgrade
from url_case import OTHER_HOST, PORT, PYTHON, URL, Holder, environment, for_clients, key_of, not_with, url_only, world
from connection import Connection
from table_daemons import Service
from versions import need_channel_rules
import own_machine
import releases
import resp

KEY = key_of("a")
COUNTER = f"{{{KEY}}}:fence"
OFFER = f"{{{KEY}}}:host-queue:offer"
OFFERS = f"{{{KEY}}}:host-queue:offers"
MEMBERS = f"{{{KEY}}}:shared"
BUSY = "^ERR already_locked"

# Each holder prints `held`, and works until it reads a line. If that is `again`, it asks for the lock once more.
# A block also takes `notice` and `close`: it awaits the loss, closes its client if told so, and works for another line.
# A holder prints how its lock has ended, and exits only at the end of its input.
SCRIPT = """
token=$(redmutex acquire --pid $$ a) && echo held && read -r line
[ "$line" != again ] || { redmutex run a true && echo granted; }
redmutex release a "$token" && echo released || echo lost; cat
"""
JOB = """
redmutex run --grace 1h a -- sh -c 'trap "" TERM; echo held; read -r line'
[ $? = 76 ] && echo lost || echo released; cat
"""
BLOCK = """
import os, sys, redmutex
client = redmutex.Client()
try:
    with client.lock("a") as lock:
        print("held", flush=True)
        line = input()
        if line == "again":
            with client.lock("a"):
                print("granted", flush=True)
        elif line == "wait":
            print(client.wait("a"), flush=True)
        elif line == "exec":
            os.execv(sys.executable, [sys.executable, "-c", sys.argv[1]])
        elif line:
            lock.lost.wait()
            if line == "close":
                client.close()
            print("noticed", flush=True)
            input()
    print("released", flush=True)
except redmutex.LockLost:
    print("lost", flush=True)
sys.stdin.read()
"""
ASYNC_BLOCK = """
import asyncio, sys, redmutex.aio
async def main():
    client = redmutex.aio.Client()
    try:
        async with client.lock("a") as lock:
            print("held", flush=True)
            if line := input():
                await lock.lost.wait()
                if line == "close":
                    await client.close()
                print("noticed", flush=True)
                await asyncio.to_thread(input)
        print("released", flush=True)
    except redmutex.LockLost:
        print("lost", flush=True)
    await asyncio.to_thread(sys.stdin.read)
asyncio.run(main())
"""
CALLBACK = """
const client = new (require("redmutex").Client)();
const lines = readline.createInterface({ input: process.stdin })[Symbol.asyncIterator]();
client.lock("a", async ({ signal }) => {
    console.log("held");
    const line = (await lines.next()).value;
    if (line && !signal.aborted) {
        await events.once(signal, "abort");
    }
    if (line === "again") {
        await client.lock("a", () => console.log("granted"));
    } else if (line) {
        if (line === "close") {
            await client.close();
        }
        console.log("noticed");
        await lines.next();
    }
}).then(() => console.log("released"), (error) => console.log(error.code));
"""
SIMPLE = """
{ echo lock a 60000; read -r line; echo release; cat; } | "$0" |
    sed -u '1s/^ok.*/held/; s/^ok.*/released/; s/^error unlock_fail.*/lost/'
"""
HOLDERS = {
    "script": ["sh", "-c", SCRIPT],
    "job": ["sh", "-c", JOB],
    "python": [PYTHON, "-c", BLOCK, BLOCK],
    "aio": [PYTHON, "-c", ASYNC_BLOCK],
    "node": ["node", "-e", CALLBACK],
    "c": ["sh", "-c", SIMPLE, f"{world.BUILD}/tests/table/simple_holder"],
}


def old_host() -> Any:
    return world.Daemon(section(), program=f"{releases.prefix(releases.last())}/sbin/redmutexd")


class ForgottenCase(OnceCase):
    def connect(self, daemon: Any) -> Connection:
        connection = Connection(daemon.path, skips_events=True)
        self.addCleanup(connection.close)
        connection.ok("EXISTS other")
        return connection

    def take(self, daemon: Any, options: str = "") -> Connection:
        holder = self.connect(daemon)
        self.token = holder.ok(f"ACQUIRE a wait=forever {options}".strip()).split()[1]
        return holder

    def start(self, kind: str, variables: dict[str, str]) -> Holder:
        self.holders.append(Holder(HOLDERS[kind], variables, start_new_session=True))
        self.holders[-1].expect("held")
        self.token = self.redis.ask("GET", KEY).decode()
        return self.holders[-1]

    def start_cluster(self) -> str:
        """Return the URL of one node. The other node becomes self.redis, and has the lock."""
        other, self.redis = (self.server(port, "--cluster-enabled", "yes") for port in (7002, 7003))
        other.ask("CLUSTER", "ADDSLOTS", 0)
        self.redis.ask("CLUSTER", "ADDSLOTS", *range(1, 16384))
        other.ask("CLUSTER", "MEET", "127.0.0.1", 7003)
        world.until("the cluster", lambda: all(b"state:ok" in n.ask("CLUSTER", "INFO") for n in (other, self.redis)))
        return "redis://127.0.0.1:7002"

    def await_armed(self) -> None:
        world.until("the armed counter", lambda: (self.redis.ask("GET", COUNTER) or b"").startswith(b"00"))

    def crash_redis(self) -> None:
        self.redis.kill()
        self.start_redis()

    def start_redis(self) -> None:
        with contextlib.suppress(resp.ServerError):  # it is loading its data
            self.redis.start()

    def await_restored(self) -> None:
        def is_restored() -> bool:
            with contextlib.suppress(resp.ServerError):  # it is loading its data, or its cluster is down
                return bool(self.redis.ask("GET", KEY) == self.token.encode())
            return False

        world.until("the restored key", is_restored)

    def lose(self) -> None:
        self.crash_redis()
        self.await_restored()

    def assert_kept_until_released(self, holder: Connection, rival: Connection) -> None:
        self.assertRegex(rival.ask("ACQUIRE a"), BUSY)
        self.assertRegex(holder.ask(f"RELEASE a {self.token}"), "^ERR unlock_fail")
        rival.ok("ACQUIRE a wait=forever")

    def assert_not_kept(self, daemon: Any) -> None:
        """A key that is restored would be back before the daemon's own lock ends."""
        with Connection(daemon.path) as observer:
            world.until("the end of the lock", lambda: " holder=here" not in observer.ask("INFO a"))
        self.assertNotEqual(self.redis.ask("GET", KEY), self.token.encode())


class HolderCase(ForgottenCase):
    def assert_others_stay_out_until_the_work_ends(self) -> None:
        holder = self.start(self.client, self.client_environment())
        self.lose()
        self.command("run", "-n", "a", "true", url=OTHER_HOST, status=1)
        self.assertEqual(holder.ask(""), "lost")
        self.command("run", "a", "true", url=OTHER_HOST)

    def assert_holder_can_ask_again(self) -> None:
        holder = self.start(self.client, self.client_environment())
        self.lose()
        self.assertEqual((holder.ask("again"), holder.reply()), ("granted", "lost"))


@for_clients([kind for kind in HOLDERS if kind != "script"])
class Holders(HolderCase):
    def test_others_stay_out_until_the_work_ends(self) -> None:
        self.assert_others_stay_out_until_the_work_ends()


@for_clients(["python", "node"])
class Repeats(HolderCase):
    def test_holder_that_asks_again_does_not_wait_for_itself(self) -> None:
        self.assert_holder_can_ask_again()


@for_clients(["c"])
class SimpleLocks(ForgottenCase):
    def holder_of_lost_lock(self) -> Holder:
        holder = Holder([f"{world.BUILD}/tests/table/simple_holder"], self.client_environment())
        self.holders.append(holder)
        self.assertRegex(holder.ask("lock a 60000"), "^ok")
        self.token = self.redis.ask("GET", KEY).decode()
        self.lose()
        world.until("the loss", lambda: holder.ask("check").startswith("error"))
        return holder

    def test_program_that_asks_again_without_unlocking_does_not_wait_for_itself(self) -> None:
        holder = self.holder_of_lost_lock()
        self.command("run", "-n", "a", "true", url=OTHER_HOST, status=1)
        self.assertRegex(holder.ask("lock a -1"), "^ok")

    def test_forked_child_does_not_release_the_lock_of_its_parent(self) -> None:
        holder = self.holder_of_lost_lock()
        self.assertRegex(holder.ask("child locks a 500"), "^error")
        self.command("run", "-n", "a", "true", url=OTHER_HOST, status=1)


@for_clients(["script"])
@not_with("sidecar", because="a daemon that sees no processes cannot tell this lock from a library's")
class Scripts(HolderCase):
    def test_others_stay_out_until_the_work_ends(self) -> None:
        self.assert_others_stay_out_until_the_work_ends()

    def test_script_that_asks_again_does_not_wait_for_itself(self) -> None:
        self.assert_holder_can_ask_again()


class BlockCase(ForgottenCase):
    def lost_block(self) -> Holder:
        holder = self.start(self.client, self.client_environment())
        self.lose()
        return holder

    def assert_freed_at_its_end(self, holder: Holder) -> None:
        self.assertEqual(holder.ask(""), "lost")
        world.until("the release", lambda: not self.is_held("a"))


@for_clients(["python", "aio", "node"])
class Blocks(BlockCase):
    def test_lock_ends_although_the_client_was_closed(self) -> None:
        holder = self.lost_block()
        self.assertEqual(holder.ask("close"), "noticed")
        self.assert_freed_at_its_end(holder)

    @not_with("sidecar", because="it restarts like the service")
    def test_lock_ends_although_its_daemon_has_crashed(self) -> None:
        holder = self.lost_block()
        self.assertEqual(holder.ask("notice"), "noticed")
        self.redis.ask("PERSIST", KEY)  # only a release can free it
        if isinstance(self.file_daemon, Service):
            crash(self.file_daemon.server)
        else:
            own_machine.end_daemons()
        self.assert_freed_at_its_end(holder)

    @url_only("the other daemons are restarted by somebody else, and have a state file")
    def test_lock_ends_although_its_daemon_crashes_before_it_reads_the_release(self) -> None:
        holder = self.lost_block()
        self.assertEqual(holder.ask("notice"), "noticed")
        self.redis.ask("PERSIST", KEY)
        with world.paused(*own_machine.daemons()):
            self.assertEqual(holder.ask(""), "lost")
            own_machine.end_daemons()
        world.until("the release", lambda: not self.is_held("a"))


class PythonBlocks(BlockCase):
    client = "python"
    daemon_kind = "user"  # with this daemon, the process owns the lock

    def test_block_that_waits_for_its_lock_does_not_wait_for_itself(self) -> None:
        self.assertEqual(self.lost_block().ask("wait"), "True")

    def test_program_that_restarts_itself_gets_a_new_lock(self) -> None:
        self.assertEqual(self.lost_block().ask("exec"), "held")
        self.assertNotEqual(self.redis.ask("GET", KEY), self.token.encode())


class Crashes(ForgottenCase):
    def test_plain_client_is_told_and_can_only_release(self) -> None:
        daemon, rival = host(), self.connect(host())
        holder = self.take(daemon)
        fence = int(self.redis.ask("GET", COUNTER))
        self.lose()
        self.assertRegex(holder.read_line(), "^EVENT CAUSE a .*restart")
        self.assertRegex(holder.read_line(), "^EVENT LOST a .* replaced")
        self.assertRegex(holder.ask(f"EXTEND a {self.token}"), "^ERR unlock_fail")
        self.assertGreater(int(self.redis.ask("GET", COUNTER)), fence)
        self.assert_kept_until_released(holder, rival)

    def test_waiter_that_reaches_the_server_first_gives_the_key_back(self) -> None:
        daemon, waiter = host(), self.connect(host())
        holder = self.take(daemon)
        waiter.say("ACQUIRE a wait=forever")
        self.await_waiting_hosts(1)
        with world.paused(daemon.process.pid):
            self.crash_redis()
            world.until("the offer", lambda: self.redis.ask("EXISTS", OFFER))
        self.await_restored()
        self.await_waiting_hosts(1)  # its grace period is over
        holder.close()
        self.assertRegex(waiter.hear(), "^OK")

    def test_readers_that_reach_the_server_together_give_the_key_back(self) -> None:
        daemon, others = host(), [host() for _ in range(3)]
        holder, readers = self.take(daemon), [self.connect(other) for other in others]
        with world.paused(daemon.process.pid):
            self.crash_redis()
            for reader in readers:
                world.until("the connection", lambda: reader.ask("EXISTS other").startswith("OK"))
            with world.paused(self.redis.process.pid):  # all ACQUIREs then come before the first offer
                for reader in readers:
                    reader.say("@t ACQUIRE a mode=shared wait=forever")
                    reader.ask("@p PING")
            world.until("the readers", lambda: self.redis.ask("ZCARD", MEMBERS) == len(readers))
        self.await_restored()
        self.await_waiting_hosts(len(readers))  # their grace periods are over
        holder.close()
        for reader in readers:
            self.assertRegex(reader.hear(), "^@t OK")

    def test_granted_reader_keeps_the_key_although_another_reader_offers_it(self) -> None:
        daemon, late, first = host(), host(), self.connect(host())
        second = self.connect(late)
        self.take(daemon)
        with world.paused(daemon.process.pid):
            with world.paused(late.process.pid):
                self.crash_redis()
                token = first.ok("ACQUIRE a mode=shared wait=forever").split()[1]
            second.say("ACQUIRE a mode=shared wait=forever")
            world.until("the second offer", lambda: self.redis.ask("ZCARD", OFFERS) == 2)
        self.assert_not_kept(daemon)
        first.ok(f"RELEASE a {token}")

    def test_granted_key_is_not_overwritten(self) -> None:
        for settings in ("", "fence = no"):
            daemon, waiter, rival = host(), self.connect(host()), self.connect(host(settings=settings))
            holder = self.take(daemon)
            with world.paused(daemon.process.pid):
                self.crash_redis()
                waiter.say("ACQUIRE a wait=forever")
                world.until("the offer", lambda: self.redis.ask("EXISTS", OFFER))
                waiter.close()
                token = rival.ok("ACQUIRE a wait=forever").split()[1]
            self.assert_not_kept(daemon)
            rival.ok(f"RELEASE a {token}")
            holder.close()

    def test_snapshot_in_which_the_key_has_expired(self) -> None:
        holder, rival = self.take(daemon := host()), self.connect(host())
        self.await_armed()
        with world.paused(daemon.process.pid):
            self.redis.ask("DEL", KEY)
            self.redis.ask("SAVE")
            self.crash_redis()
        self.await_restored()
        self.assert_kept_until_released(holder, rival)

    def test_snapshot_with_the_released_lock_of_an_earlier_holder(self) -> None:
        earlier = self.take(host())
        self.redis.ask("SAVE")
        earlier.ok(f"RELEASE a {self.token}")
        holder = self.take(host())
        self.lose()
        self.assert_kept_until_released(holder, earlier)

    def test_second_crash(self) -> None:
        holder, rival = self.take(host(settings="announce = yes")), self.connect(host())
        self.lose()
        self.lose()
        self.assertRegex(rival.ok("INFO a"), "holder=elsewhere .*host=")
        self.assert_kept_until_released(holder, rival)

    def test_full_server_with_the_rule_of_the_manual(self) -> None:
        need_channel_rules()
        manual = Path(world.SRCDIR, "doc/man/redmutexd.8.md").read_text(encoding="utf-8")
        rule = re.findall(r"^ACL SETUSER (.*?)(?=^```)", manual, re.M | re.S)[0].replace("orders:", key_of("")).split()
        self.redis.ask("ACL", "SETUSER", *rule)
        url = f"redis://locker:secret@127.0.0.1:{PORT}"
        holder, rival = self.take(host(url, "announce = yes")), self.connect(host(url))
        self.redis.arguments += ("--user", *rule, "--maxmemory", "1")
        self.lose()
        self.redis.ask("CONFIG", "SET", "maxmemory", 0)
        self.assert_kept_until_released(holder, rival)

    def test_cluster(self) -> None:
        url = self.start_cluster()
        holder, rival = self.take(host(url)), self.connect(host(url))
        self.lose()
        self.assert_kept_until_released(holder, rival)

    def test_master_of_sentinel(self) -> None:
        world.Sentinel("port 7002", f"sentinel monitor locks 127.0.0.1 {PORT} 1")
        url = "redis-sentinel://127.0.0.1:7002/locks"
        holder, rival = self.take(host(url)), self.connect(host(url))
        self.lose()
        self.assert_kept_until_released(holder, rival)


class LateReplicas(ForgottenCase):
    """With min-replicas-to-write, a restarted master refuses writes until its replica has synced."""

    def setUp(self) -> None:
        super().setUp()
        self.replica = self.server(7002, "--replicaof", "127.0.0.1", str(PORT))
        self.redis.arguments += ("--min-replicas-to-write", "1", "--repl-diskless-sync-delay", "0")
        self.daemon, self.rival = host(), self.connect(host())
        self.owner = self.take(self.daemon)

    def test_grace_period_begins_when_the_master_accepts_writes(self) -> None:
        with world.paused(self.daemon.process.pid):
            with world.paused(self.replica.process.pid):
                self.crash_redis()
                world.until("the refusal", lambda: "replicas" in self.rival.ask("ACQUIRE a"))
                time.sleep(3.1)  # longer than the grace period of a restart
            self.rival.say("ACQUIRE a wait=forever")
            world.until("the offer", lambda: self.redis.ask("EXISTS", OFFER))
        self.await_restored()
        self.await_waiting_hosts(1)  # its grace period is over
        self.owner.close()
        self.assertRegex(self.rival.hear(), "^OK")

    def test_holder_is_patient_when_the_master_accepts_writes(self) -> None:
        with world.paused(self.replica.process.pid):
            self.crash_redis()
            self.assertRegex(self.owner.read_line(), "^EVENT CAUSE a .*restart")
            time.sleep(3.1)  # longer than a daemon tries to restore a key
            self.daemon.signal(signal.SIGSTOP)
        self.redis.ask("CONFIG", "SET", "min-replicas-to-write", 0)  # a sync would use up the stopped daemon's patience
        self.redis.ask("SET", KEY, "a value that is not offered yet")
        self.redis.ask("CONFIG", "RESETSTAT")
        self.daemon.signal(signal.SIGCONT)
        world.until("an attempt", lambda: b"cmdstat_eval" in self.redis.ask("INFO", "commandstats"))
        self.redis.ask("DEL", KEY)
        self.await_restored()
        self.assert_kept_until_released(self.owner, self.rival)


class Readers(ForgottenCase):
    def share(self, daemon: Any, line: str = "ACQUIRE a mode=shared wait=forever") -> tuple[Connection, str]:
        reader = self.connect(daemon)
        return reader, reader.ask(line).partition("OK ")[2].split()[0]

    def await_members(self, count: int) -> None:
        def has_members() -> bool:
            marker, n_members = self.redis.ask("GET", KEY) or b"", self.redis.ask("ZCARD", MEMBERS)
            return bool(marker.startswith(b"~") and n_members == count)

        world.until("the restored members", has_members)

    def test_writer_stays_out_until_the_readers_of_all_hosts_have_ended(self) -> None:
        daemons, writer = [host(), host()], self.connect(host())
        readers = [self.share(daemon) for daemon in (*daemons, daemons[0])]
        self.share(daemons[0], "@t ACQUIRE a mode=shared")  # this one may never release a lost lock
        self.crash_redis()
        self.await_members(len(daemons))
        for reader, token in readers:
            self.assertRegex(writer.ask("ACQUIRE a"), BUSY)
            self.assertRegex(reader.ask(f"RELEASE a {token}"), "^ERR unlock_fail")
        writer.ok("ACQUIRE a wait=forever")

    def test_writer_that_reaches_the_server_first_gives_the_key_back(self) -> None:
        daemon, writer = host(), self.connect(host())
        reader, _ = self.share(daemon)
        with world.paused(daemon.process.pid):
            self.crash_redis()
            writer.say("ACQUIRE a wait=forever")
            world.until("the offer", lambda: self.redis.ask("EXISTS", OFFER))
        self.await_members(1)
        self.await_waiting_hosts(1)  # its grace period is over
        reader.close()
        self.assertRegex(writer.hear(), "^OK")

    def test_new_reader_joins_with_a_new_fence(self) -> None:
        self.share(daemon := host())
        fence = int(self.redis.ask("GET", COUNTER)) * 1024
        self.crash_redis()
        self.await_members(1)
        reader = self.connect(daemon)
        _, token, _, new_fence, *_ = reader.ok("ACQUIRE a mode=shared wait=forever").split()
        self.assertGreater(int(new_fence.removeprefix("fence=")), fence)
        reader.ok(f"RELEASE a {token}")

    def test_reader_of_another_host_joins_without_a_grace_period(self) -> None:
        other = self.connect(host())
        self.share(host())
        self.crash_redis()
        self.await_members(1)
        other.ok("ACQUIRE b wait=forever")  # the grace period of the restart is over
        world.until("the subscription", lambda: self.redis.ask("PUBSUB", "CHANNELS", f"*{KEY}*"))
        other.ok("ACQUIRE a mode=shared wait=forever")
        self.assertFalse(self.redis.ask("EXISTS", OFFER))  # each grace period begins with an offer

    def test_reader_that_asks_to_write_does_not_wait_for_itself(self) -> None:
        first, _ = self.share(daemon := host())
        second, _ = self.share(daemon)
        self.crash_redis()
        self.await_members(1)
        self.assertRegex(second.ask("ACQUIRE a"), BUSY)
        self.assertIn(" holders=1", first.ok("INFO a"))
        first.ok("ACQUIRE a wait=forever")

    def test_jobs_scripts_and_blocks_keep_a_writer_out(self) -> None:
        daemon, writer = host(), self.connect(host())
        variables = environment(None, REDMUTEX_SOCKET=daemon.path)
        programs = (
            ["sh", "-c", JOB.replace("run ", "run --shared ")],
            ["sh", "-c", SCRIPT.replace("acquire ", "acquire --shared ")],
            [PYTHON, "-c", BLOCK.replace('lock("a")', 'lock("a", shared=True)')],
            ["node", "-e", CALLBACK.replace('lock("a", ', 'lock("a", { shared: true }, ')],
        )
        for program in programs:
            self.holders.append(Holder(program, variables, start_new_session=True))
            self.holders[-1].expect("held")
        self.crash_redis()
        self.await_members(1)
        self.assertRegex(self.at(daemon, "list").stdout, r"\na +lost ")
        for holder in self.holders:
            self.assertRegex(writer.ask("ACQUIRE a"), BUSY)
            self.assertEqual(holder.ask(""), "lost")
        writer.ok("ACQUIRE a wait=forever")


class NewDaemons(ForgottenCase):
    """The holder's daemon is replaced, and the new one has never met the server that had the lock."""

    def assert_kept(self, kind: str, replace: Callable[[Any], None], url: str = URL) -> None:
        daemon, rival = host(url), self.connect(host(url))
        holder = self.start(kind, environment(None, REDMUTEX_SOCKET=daemon.path))
        self.redis.kill()
        replace(daemon)
        time.sleep(2.1)  # the server's uptime shows its start up to two seconds too early
        self.redis.start()
        self.await_restored()
        self.assertRegex(rival.ask("ACQUIRE a"), BUSY)
        self.assertEqual(holder.ask(""), "lost")
        rival.ok("ACQUIRE a wait=forever")

    def test_upgrade_while_the_server_is_down(self) -> None:
        self.assert_kept("job", upgrade)

    def test_restart_while_the_server_is_down(self) -> None:
        self.assert_kept("python", crash)

    def test_upgrade_while_the_node_of_a_cluster_is_down(self) -> None:
        self.assert_kept("script", upgrade, self.start_cluster())

    def test_restart_does_not_undo_the_flush_of_a_young_server(self) -> None:
        daemon = host()
        self.crash_redis()
        self.start("script", environment(None, REDMUTEX_SOCKET=daemon.path))
        daemon.stop()
        self.redis.ask("FLUSHALL")
        daemon.start()
        self.assert_not_kept(daemon)


class RevivedLocks(ForgottenCase):
    """A snapshot has a lock that its daemon has released before an upgrade."""

    def release_after_snapshot(self) -> Any:
        holder = self.take(daemon := host())
        self.redis.ask("SAVE")
        holder.ok(f"RELEASE a {self.token}")
        return daemon

    def test_upgrade_before_the_crash(self) -> None:
        upgrade(daemon := self.release_after_snapshot())
        self.connect(daemon)
        self.crash_redis()
        self.connect(host()).ok("ACQUIRE a wait=forever")

    def test_upgrade_while_the_server_is_down(self) -> None:
        daemon = self.release_after_snapshot()
        self.redis.kill()
        upgrade(daemon)
        world.until("a failed attempt to connect", lambda: "refused" in self.at(daemon, "status").stdout)
        self.start_redis()
        self.connect(host()).ok("ACQUIRE a wait=forever")


class LostRenewals(ForgottenCase):
    def test_script_joins_a_shared_lock_after_a_restart_during_an_outage(self) -> None:
        daemon = host(settings="host_timeout_seconds = 60")
        job = ["redmutex", "-s", daemon.path, "run", "--shared", "a", "--", *WORK]
        self.holders.append(Holder(job, environment(None), start_new_session=True))
        self.holders[-1].expect("started")
        reader = self.connect(daemon)
        with world.paused(self.redis.process.pid):
            reader.say("@t ACQUIRE a mode=shared ttl=90000")  # this takes a renewal
            reader.ask("@p PING")
            crash(daemon)
        self.at(daemon, "acquire", "-n", "--shared", "--pid", str(os.getpid()), "a")


class Ends(ForgottenCase):
    def test_lock_survives_an_upgrade_and_a_crash_of_its_daemon(self) -> None:
        daemon, rival = host(), self.connect(host())
        script = self.start("script", environment(None, REDMUTEX_SOCKET=daemon.path))
        for event in (upgrade, crash):
            self.lose()
            event(daemon)
            self.assertIn(" lost=yes", self.connect(daemon).ok("INFO a"))
            self.assertRegex(rival.ask("ACQUIRE a"), BUSY)
        self.lose()
        script.process.kill()
        rival.ok("ACQUIRE a wait=forever")

    def test_break_deletion_and_flush_free_it(self) -> None:
        daemon, other = host(), self.connect(host())
        for free in (
            lambda: other.ok("BREAK a"),
            lambda: self.redis.ask("DEL", KEY),
            lambda: self.redis.ask("FLUSHDB"),
        ):
            holder = self.take(daemon)
            self.lose()
            free()
            other.ok(f"RELEASE a {other.ok('ACQUIRE a wait=forever').split()[1]}")
            self.assert_not_kept(daemon)
            holder.close()

    def test_lease_is_not_prolonged(self) -> None:
        holder = self.take(host(), "ttl=600000")
        self.await_armed()
        left_ms = self.left_ms("a")
        self.lose()
        self.assertLessEqual(self.left_ms("a"), left_ms)
        holder.ok("ACQUIRE a wait=forever")  # its own request ends the lock

    def test_break_that_was_heard_is_not_undone(self) -> None:
        daemon, other = host(), self.connect(host())
        self.take(daemon)
        self.await_armed()
        with world.paused(daemon.process.pid):
            other.ok("BREAK a")
            self.redis.ask("PING")  # Redis sends its reply first, and the message only then
            self.crash_redis()
        self.assert_not_kept(daemon)

    def test_locks_whose_end_the_daemon_may_not_see_are_not_kept(self) -> None:
        daemon = host()
        holder = self.connect(daemon)
        requests = ("@t ACQUIRE a", "ACQUIRE b renew=yes", "ACQUIRE c owner=none", "@u ACQUIRE d mode=shared")
        for line in ("HELLO outlast=yes", "HELLO outlast=no", *requests):
            self.assertIn("OK ", holder.ask(line))
        self.crash_redis()
        for name in "abcd":
            world.until("the loss", lambda: " locked=false" in holder.ask(f"INFO {name}"))

    def test_commands_show_the_lock_as_lost(self) -> None:
        self.start("script", self.client_environment())
        self.lose()
        self.assertRegex(self.command("list").stdout, r"\na +lost ")
        self.assertRegex(self.command("info", "a").stdout, "(?s)^a: lost.*kept until its holder ends")
        self.assertIs(json.loads(self.command("info", "--json", "a").stdout)["lost"], True)
        world.until("the history", lambda: " lost " in self.command("log", "a").stdout)
        self.assertIn("keep others out", self.command("log", "--json", "a").stdout)


class LastRelease(ForgottenCase):
    def test_its_waiter_stays_out_of_a_restored_key(self) -> None:
        holder, rival = self.take(host()), self.connect(old_host())
        self.lose()
        self.assert_kept_until_released(holder, rival)

    def test_its_holder_keeps_a_waiter_out(self) -> None:
        holder, rival = self.take(old_host()), self.connect(host())
        self.lose()
        self.assert_kept_until_released(holder, rival)

    def start_old(self, kind: str, daemon: Any) -> Holder:
        prefix = releases.prefix(releases.last())
        paths = {"PATH": f"{prefix}/bin:{os.environ['PATH']}", "PYTHONPATH": f"{prefix}/python"}
        return self.start(
            kind, environment(None, REDMUTEX_SOCKET=daemon.path, LD_LIBRARY_PATH=f"{prefix}/lib", **paths)
        )

    def test_its_clients_keep_others_out_until_the_work_ends(self) -> None:
        daemon, rival = host(), self.connect(host())
        for kind in ("script", "job", "python"):
            holder = self.start_old(kind, daemon)
            self.lose()
            self.assertRegex(rival.ask("ACQUIRE a"), BUSY)
            self.assertEqual(holder.ask(""), "lost")
            rival.ok(f"RELEASE a {rival.ok('ACQUIRE a wait=forever').split()[1]}")
