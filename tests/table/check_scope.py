# SPDX-License-Identifier: MIT
"""A URL daemon shares the scope of its clients, and outlasts them."""

import base64
import contextlib
import glob
import os
import select
import signal
import socket
import subprocess
import sys
import threading

from url_case import ANY_UID, AS_ANY_USER, CONTAINER, LIBRARIES, PORT, TOOLS, URL
from url_case import UrlCase, daemons, for_clients, key_of, url_only, world


class Gateway:
    """Relays to the server. Like a NAT gateway, it may forget its connections, and resets each at its next packet."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", PORT + 1))
        self.peers: dict[socket.socket, socket.socket] = {}
        self.forgotten: set[socket.socket] = set()
        self.is_open = True
        self.thread = threading.Thread(target=self.relay)
        self.thread.start()

    def forget(self) -> None:
        self.forgotten = set(self.peers)

    def relay(self) -> None:
        while self.is_open:
            for ready in select.select([self.listener, *self.peers], [], [], 0.05)[0]:
                if ready is self.listener:
                    inner = ready.accept()[0]
                    outer = socket.create_connection(("127.0.0.1", PORT))
                    self.peers.update({inner: outer, outer: inner})
                elif ready in self.peers:
                    self.forward(ready)

    def forward(self, source: socket.socket) -> None:
        with contextlib.suppress(OSError):
            if source not in self.forgotten and (data := source.recv(65536)):
                self.peers[source].sendall(data)
                return
        for end in (source, self.peers[source]):
            del self.peers[end]
            end.close()  # with unread data, this sends a reset

    def close(self) -> None:
        self.is_open = False
        self.thread.join()
        for end in (self.listener, *self.peers):
            end.close()


@for_clients()
@url_only("no other daemon runs in its clients' container")
class Scope(UrlCase):
    def assert_undisturbed(self, holder, name: str) -> None:
        self.assertTrue(self.is_held(name))
        holder.release()
        self.assertFalse(self.is_held(name))
        self.assertEqual(holder.errors(), "")

    def test_end_of_a_container_spares_the_other_and_leaves_its_lease(self) -> None:
        first = self.holder(before=CONTAINER)
        second = self.holder(before=CONTAINER)
        first.lock("a")
        (doomed,) = daemons()
        second.lock("b")
        self.assertEqual(len(daemons()), 2)
        os.kill(doomed, signal.SIGSTOP)  # or it might release the lock in its last moment
        os.kill(world.family_of(first.process.pid)[1], signal.SIGKILL)
        first.process.wait()
        self.assertEqual(len(daemons()), 1)
        self.assertTrue(0 < self.redis.ask("PTTL", key_of("a")) <= 65_000)
        self.assert_undisturbed(second, "b")

    def test_killed_job_spares_the_daemon_that_it_has_started(self) -> None:
        service = world.Daemon("[mutex *]\nurl = local:\n")
        first = self.holder(before=["redmutex", "-s", service.path, "run", "--children", "job", "--"])
        first.lock("a")
        second = self.holder()
        second.lock("b")
        (daemon,) = daemons()
        self.assertIn(daemon, world.family_of(first.process.pid))
        first.process.kill()
        self.command("-s", service.path, "wait", "job")
        world.until("the release", lambda: not self.is_held("a"))
        self.assertEqual(daemons(), [daemon])
        self.assert_undisturbed(second, "b")

    def test_any_user_in_a_read_only_root(self) -> None:
        self.require_root()
        for writable in ("/tmp", "/dev/shm"):
            script = f"""for place in / /tmp /dev/shm /run/user /mnt; do mount -o remount,bind,ro $place; done
                mount -t tmpfs none {writable} && exec "$@" """
            container = [*CONTAINER, "sh", "-ec", script, "-", sys.executable, f"{TOOLS}/confine.py", "pidfd"]
            holder = self.holder(before=container + AS_ANY_USER)
            holder.lock("a")
            (daemon,) = daemons()
            self.assertTrue(glob.glob(f"/proc/{daemon}/root{writable}/redmutex-url-{ANY_UID}/*.sock"))
            self.assert_undisturbed(holder, "a")
            holder.exit()

    def test_sigterm_to_all_lets_the_program_finish(self) -> None:
        url = f"{URL}?host_timeout_seconds=10"
        holder = self.holder(url)
        holder.lock("a")
        (daemon,) = daemons()
        expiry = self.redis.ask("PTTL", key_of("a"))
        world.signal_all([daemon, *world.family_of(holder.process.pid)], signal.SIGTERM)
        self.command("run", "b", "--", "true", url=url)
        self.assertEqual(daemons(), [daemon], "it serves new clients too")

        def is_renewed() -> bool:
            nonlocal expiry
            before = expiry
            expiry = self.redis.ask("PTTL", key_of("a"))
            return bool(expiry > before)

        world.until("a renewal", is_renewed)
        self.command("acquire", "--detach", "reserved", url=url)  # keeps a daemon that is merely idle
        self.assert_undisturbed(holder, "a")
        holder.exit()
        world.until("the end of the daemon", lambda: not daemons())
        self.assertTrue(self.is_held("reserved"))

    def test_killed_daemon_means_a_loss_and_the_next_call_starts_another(self) -> None:
        holder = self.holder()
        holder.lock("a")
        (daemon,) = daemons()
        os.kill(daemon, signal.SIGKILL)
        self.assertEqual(holder.ask("lost"), "lost")
        self.assertTrue(0 < self.redis.ask("PTTL", key_of("a")) <= 65_000)
        holder.lock("b")
        self.assertEqual(len(daemons()), 1)
        self.assertEqual(len(glob.glob("/tmp/redmutex-url-*/*")), 2, "the old sockets are gone")

    def test_frozen_process_gets_its_next_lock(self) -> None:
        holder = self.holder()
        holder.lock("a")
        holder.release()
        frozen = [*daemons(), *world.family_of(holder.process.pid)]
        for pid in frozen:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGSTOP)
        self.redis.ask("CLIENT", "KILL", "USER", "app")
        holder.send("lock a 0")
        for pid in reversed(frozen):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
        holder.expect("ok")


@for_clients(LIBRARIES)
@url_only("no other daemon runs in its clients' container")
class Close(UrlCase):
    def test_pid_1_releases_its_lock_when_it_closes_the_client(self) -> None:
        holder = self.holder(before=CONTAINER)
        holder.lock("a")
        holder.send("close")
        holder.exit()
        self.assertFalse(self.is_held("a"))


class Daemon(UrlCase):
    def test_each_namespace_has_its_own_daemon(self) -> None:
        for number, namespace in enumerate([[], ["--mount"], ["--net"], ["--cgroup"], ["--pid", "--fork"]], 1):
            self.assertEqual(self.holder(self.redis.url, client="c", before=["unshare", *namespace]).ask("ping"), "ok")
            self.assertEqual(len(daemons()), number)

    def test_run_as_pid_1_exits_promptly_and_leaves_no_lock(self) -> None:
        self.command("run", "--children", "a", "--", "true", before=CONTAINER)
        self.assertFalse(self.is_held("a"))

    def test_run_sends_no_sighup_to_a_group_from_another_pid_namespace(self) -> None:
        """The kernel sends it if a group with a stopped member loses its last parent in the session."""
        script = """sleep 600 & kill -STOP $!; until grep -q stopped /proc/$!/status; do :; done
            "$@"; grep -q stopped /proc/$!/status"""
        job = "trap '' HUP; sleep 600 >/dev/null 2>&1 &"
        self.command("run", "a", "-c", job, before=["setsid", *CONTAINER, "sh", "-c", script, "-"])

    def test_job_does_not_wait_for_the_daemon_that_it_has_started(self) -> None:
        service = world.Daemon("[mutex *]\nurl = local:\n")
        done = self.command("-s", service.path, "run", "--children", "job", "-c", "redmutex acquire --detach a")
        self.assertEqual((done.stderr, len(daemons())), ("", 1))

    def test_lock_that_nothing_would_stop_keeps_its_whole_lease(self) -> None:
        self.command("acquire", "--pid", "1", "a", before=[*CONTAINER, "sh", "-c", '"$@"; true', "-"])
        self.assertGreater(self.redis.ask("PTTL", key_of("a")), 60_000)

    def test_signals_spare_the_lock_of_a_process(self) -> None:
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as owner:
            self.command("acquire", "--pid", str(owner.pid), "a")
            (daemon,) = daemons()
            for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGUSR1, signal.SIGUSR2):
                os.kill(daemon, number)
                self.command("exists", "a")
                self.assertEqual(daemons(), [daemon])
        world.until("the end of the daemon", lambda: not daemons())
        self.assertFalse(self.is_held("a"))

    def test_idle_daemon_exits_unless_it_has_a_detached_lock(self) -> None:
        token = self.command("acquire", "--detach", "a", url=f"{URL}/1").stdout.strip()
        busy = daemons()
        self.command("run", "--hold", "10m", "a", "--", "true")
        world.until("the end of the idle daemon", lambda: daemons() == busy)
        self.assertGreater(self.redis.ask("PTTL", key_of("a")), 60_000, "the cooldown needs no daemon")
        self.assertEqual(len(glob.glob("/tmp/redmutex-url-*/*")), 2)
        self.command("extend", "a", token, url=f"{URL}/1")

    def test_eight_newest_idle_daemons_stay_if_pid_1_does_not_reap(self) -> None:
        """This process is pid 1."""
        for database in range(10):
            self.command("ping", url=f"{URL}/{database}")
        first, _, *newest = sorted(daemons())
        os.kill(first, signal.SIGTERM)
        self.command("ping", url=f"{URL}/1")  # so the second daemon is the last one to become idle
        world.until("the end of the two oldest daemons", lambda: sorted(daemons()) == newest)
        self.command("run", "a", "--", "true", url=f"{URL}/9")
        self.assertEqual(sorted(daemons()), newest)
        world.signal_all(newest, signal.SIGTERM)
        world.until("the end of all daemons", lambda: not daemons())

    def test_waiter_gets_its_lock_after_a_gateway_has_forgotten_the_connection(self) -> None:
        with contextlib.closing(Gateway()) as gateway:
            holder = self.holder(URL.replace(str(PORT), str(PORT + 1)), client="c")
            for _ in range(2):
                holder.lock("a")
                holder.release()
                gateway.forget()

    def test_snapshot_of_the_daemon_lacks_its_next_token(self) -> None:
        self.command("run", "a", "--", "true")
        (daemon,) = daemons()
        snapshot = []
        with open(f"/proc/{daemon}/maps", encoding="utf-8") as maps, open(f"/proc/{daemon}/mem", "rb", 0) as memory:
            for addresses, mode, *_ in map(str.split, maps):
                start, end = (int(address, 16) for address in addresses.split("-"))
                if mode.startswith("rw") and end - start < 1 << 24:  # not a sanitizer's shadow memory
                    memory.seek(start)
                    snapshot.append(memory.read(end - start))
        self.assertTrue(any(URL.encode() in part for part in snapshot))
        token = base64.b64decode(self.command("acquire", "--detach", "a").stdout)
        self.assertFalse(any(token[:12] in part or token[-12:] in part for part in snapshot))

    def test_daemon_inherits_nothing_from_its_starter(self) -> None:
        script = 'cd "$0" && exec 7>file && exec "$@"'
        self.command("ping", before=["sh", "-c", script, self.redis.directory], SECRET="x")
        (daemon,) = daemons()
        self.assertEqual(os.readlink(f"/proc/{daemon}/cwd"), "/")
        self.assertEqual(os.getsid(daemon), daemon)
        for target in world.open_files(daemon):
            self.assertNotIn(self.redis.directory, target)
        with open(f"/proc/{daemon}/environ", "rb") as variables:
            self.assertNotIn(b"SECRET", variables.read())
