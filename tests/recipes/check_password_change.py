# SPDX-License-Identifier: MIT
"""Follows password.md while a job holds a lock."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
from pathlib import Path
from typing import Callable

from url_case import UrlCase, own_machine, world

from live_redis import Passage, Server
from versions import need_channel_rules

PORT = 6379
SENTINEL_PORT = 26379
DURABLE = "appendonly yes\nappendfsync always"
WITH_MASTERAUTH = f"{DURABLE}\nrequirepass OLD\nmasterauth OLD"
REPLICA = f"replicaof 127.0.0.1 {PORT}"
INSTEAD_OF_STEP_4 = (
    "Instead of step 4, replace the old password in its command line, `redis.conf` and ACL file, and restart Redis"
)


class ContainerServer(Server):
    """Has all its settings on the command line."""

    password = "OLD"

    def command_line(self) -> list[str]:
        settings = f"--port {self.port} --bind 127.0.0.1 --dir {self.directory} --appendonly yes --appendfsync always"
        return [*settings.split(), "--requirepass", self.password]


class ReadOnlyServer(Server):
    """Reads its files through a read-only mount, which stops root too. The test can still edit them."""

    @property
    def read_only(self) -> Path:
        return Path("/mnt", Path(self.directory).name)

    def command_line(self) -> list[str]:
        if not self.read_only.exists():
            own_machine.mount("--bind", "-o", "ro,X-mount.mkdir", self.directory, str(self.read_only))
        return [str(self.read_only / self.conf.name)]


class Sentinel(world.Sentinel):
    """Its own password is the same as Redis's old one."""

    def __init__(self, port: int) -> None:
        self.port = port
        super().__init__()

    def configuration(self) -> list[str]:
        watch = f"sentinel monitor main 127.0.0.1 {PORT} 2", "sentinel auth-pass main OLD"
        return [f"port {self.port}", "bind 127.0.0.1", "requirepass OLD", *watch]

    def is_ready(self) -> bool:
        return self.cli("ping") == "PONG"

    def restart(self) -> None:
        self.kill()
        self.start()

    def cli(self, *words: str) -> str:
        return redis_cli(self.port, "OLD", *words)


def restart(server: Server) -> None:
    """A replica refuses SIGTERM while it writes its first AOF after a full copy."""
    server.crash()
    server.start()


def replace_in(file: Path, old: str, new: str) -> None:
    text = file.read_text("utf-8")
    assert old in text, text
    file.write_text(text.replace(old, new), "utf-8")


def redis_cli(port: int, password: str, *words: str) -> str:
    command = ["redis-cli", "-p", str(port), *words]
    variables = {**os.environ, "REDISCLI_AUTH": password}
    return subprocess.run(command, env=variables, capture_output=True, text=True, timeout=world.WAIT_S).stdout.strip()


class PasswordCase(UrlCase):
    """The job's daemon has to log in again after each step."""

    def setUp(self) -> None:
        super().setUp()
        need_channel_rules()
        self.steps = Passage("doc/password.md", "# Changing the password", "\nIf `config rewrite`")
        self.user = "default"
        self.admin_password = "OLD"
        self.address = "redis://{login}@127.0.0.1"
        self.settings = ""
        self.servers: list[Server] = []
        self.daemon = world.Daemon("", start=False)

    def add_server(self, settings: str) -> Server:
        self.servers.append(Server(PORT + len(self.servers), settings))
        return self.servers[-1]

    def use_aclfile(self, server: Server) -> None:
        aclfile = Path(server.directory, "users.acl")
        aclfile.write_text("user default on >OLD ~* &* +@all\nuser locker on >OLD ~* &* +@all\n", "utf-8")
        server.append(f"aclfile {aclfile}")
        restart(server)

    def cli(self, server: Server, *words: str) -> str:
        return redis_cli(server.port, self.admin_password, *words)

    def ask_daemon(self, *words: str) -> str:
        return self.command(*words, url=None, REDMUTEX_SOCKET=self.daemon.path).stdout

    def password_file(self, password: str) -> Path:
        file = Path(self.daemon.directory, password)
        if not file.exists():  # the daemon may be reading it
            file.write_text(password, "utf-8")
        return file

    def login_from_file(self, password: str) -> str:
        return f"url = {self.address.format(login=self.user)}\npassword_file = {self.password_file(password)}"

    def login_from_url(self, password: str) -> str:
        return "url = " + self.address.format(login=f"{self.user}:{password}")

    def start_job(self, login: str) -> None:
        self.daemon.configure(f"[mutex *]\n{login}\n{self.settings}")
        self.daemon.start()
        self.job = self.holder(None, REDMUTEX_SOCKET=self.daemon.path)
        self.job.lock("deploy")

    def reload(self, login: str, message: str) -> None:
        self.daemon.configure(f"[mutex *]\n{login}\n{self.settings}")
        self.daemon.signal(signal.SIGHUP)
        self.daemon.until_it_logs(message)

    def command_with(self, start: str) -> list[str]:
        [command] = self.steps.find(f"`({start}[^`]*)`", start)
        return str(command).replace("default", self.user).replace("NAME", "main").split()

    def change_and_save(self, change: str, expected: str = "OK") -> None:
        self.steps.must_say("on the master and on every replica")
        self.steps.must_say("`acl save`, or with `config rewrite` if Redis replies that it has no ACL file")
        for server in self.servers:
            self.assertEqual(self.cli(server, *self.command_with(f"acl setuser default {change}")), "OK")
        self.admin_password = "NEW" if self.user == "default" else "OLD"
        for server in self.servers:
            reply = self.cli(server, "acl", "save")
            self.assertIn(expected, self.cli(server, "config", "rewrite") if "ACL file" in reply else reply)

    def switch_daemon(self, login: str) -> None:
        self.reload(login, *self.steps.find(r'logs\s+"(.*?)"', "the daemon's message"))

    def update_other_clients(self) -> None:
        """Step 3."""

    def reconnect_daemons(self) -> None:
        with socket.create_connection(("127.0.0.1", PORT), world.WAIT_S) as application:
            script = ["bash", "-c", self.steps.text_block()]
            self.assertIn("1", subprocess.check_output(script, input=f"{self.admin_password}\n", text=True).split())
            application.sendall(f"AUTH {self.admin_password}\r\n".encode())
            self.assertEqual(application.recv(5), b"+OK\r\n")

    def has_failed_login(self) -> bool:
        self.steps.must_say("`redis-cli acl log` must show no new entry with the reason `auth`")
        return any("auth" in self.cli(server, "acl", "log").split() for server in self.servers)

    def until_connected(self) -> None:
        world.until("the login", lambda: "connected" in self.ask_daemon("status"))

    def assert_lock_is_granted(self) -> None:
        self.ask_daemon("run", "other", "--", "true")

    def assert_daemon_can_log_in(self) -> None:
        self.reconnect_daemons()
        self.assert_lock_is_granted()

    def assert_check_passes(self) -> None:
        self.assert_daemon_can_log_in()
        self.until_connected()
        self.assertFalse(self.has_failed_login())

    def follow_steps(self, login: Callable[[str], str]) -> None:
        self.start_job(login("OLD"))
        self.change_and_save(">NEW")
        self.assert_daemon_can_log_in()
        self.switch_daemon(login("NEW"))
        self.assert_daemon_can_log_in()
        self.update_other_clients()
        self.change_and_save("<OLD")
        self.assert_check_passes()

    def assert_restart_breaks_nothing(self) -> None:
        for server in self.servers:
            restart(server)
            self.assertIn("WRONGPASS", self.cli(server, "auth", self.user, "OLD"))
            self.assert_lock_is_granted()


class OneServer(PasswordCase):
    def setUp(self) -> None:
        super().setUp()
        self.master = self.add_server(f"{DURABLE}\nrequirepass OLD")

    def follow_steps_and_restart(self, login: Callable[[str], str]) -> None:
        self.follow_steps(login)
        self.assert_restart_breaks_nothing()
        self.job.release()

    def test_server_with_requirepass(self) -> None:
        self.follow_steps_and_restart(self.login_from_file)

    def test_rewritten_configuration(self) -> None:
        self.cli(self.master, "config", "rewrite")
        self.master.restart()
        self.follow_steps_and_restart(self.login_from_file)

    def test_named_user_in_an_aclfile(self) -> None:
        self.use_aclfile(self.master)
        self.user = "locker"
        self.follow_steps_and_restart(self.login_from_file)

    def check_requirepass_is_ignored(self) -> None:
        self.steps.must_say("`requirepass` in `redis.conf` does not change, but Redis ignores that line from now on")
        self.follow_steps(self.login_from_file)
        replace_in(self.master.conf, "OLD", "EDITED")
        self.assert_restart_breaks_nothing()
        self.assertIn("WRONGPASS", self.cli(self.master, "auth", "default", "EDITED"))
        self.job.release()

    def test_requirepass_is_ignored_after_a_rewrite(self) -> None:
        self.check_requirepass_is_ignored()

    def test_requirepass_is_ignored_with_an_aclfile(self) -> None:
        self.use_aclfile(self.master)
        self.check_requirepass_is_ignored()

    def test_requirepass_is_ignored_after_changing_a_named_user(self) -> None:
        self.cli(self.master, *"acl setuser locker on >OLD ~* &* +@all".split())
        self.user = "locker"
        self.check_requirepass_is_ignored()

    def test_password_in_the_url(self) -> None:
        self.follow_steps_and_restart(self.login_from_url)

    def test_password_file_of_a_url(self) -> None:
        self.steps.must_say("For a URL with `?password_file=`, edit that file")
        file = self.password_file("OLD")
        url = f"redis://127.0.0.1?password_file={file}"
        job = self.holder(url)
        job.lock("deploy")
        self.change_and_save(">NEW")
        self.password_file("NEW").replace(file)
        self.change_and_save("<OLD")
        self.reconnect_daemons()
        job.release()
        self.command("run", "deploy", "--", "true", url=url)
        self.assertFalse(self.has_failed_login())

    def test_typo_does_no_harm(self) -> None:
        self.start_job(self.login_from_file("OLD"))
        self.change_and_save(">NEW")
        self.reload(self.login_from_file("TYPO"), "WRONGPASS")
        self.assert_daemon_can_log_in()
        self.assertNotIn("switched", self.daemon.log_text())
        self.job.release()

    def test_check_reveals_daemons_that_were_left_out(self) -> None:
        self.start_job(self.login_from_file("OLD"))
        self.change_and_save(">NEW")
        self.change_and_save("<OLD")
        self.assertIn("connected", self.ask_daemon("status"))
        self.reconnect_daemons()
        world.until("the failed login", self.has_failed_login)
        self.assertNotIn("connected", self.ask_daemon("status"))
        self.cli(self.master, "acl", "setuser", "default", ">OLD")
        self.until_connected()
        self.job.release()


class WithoutRedisConf(PasswordCase):
    def setUp(self) -> None:
        super().setUp()
        self.master = ContainerServer(PORT)
        self.servers = [self.master]
        self.start_job(self.login_from_file("OLD"))
        self.add_password()
        self.switch_daemon(self.login_from_file("NEW"))

    def add_password(self) -> None:
        self.change_and_save(">NEW", expected="without a config file")

    def test_new_command_line_replaces_step_4(self) -> None:
        self.steps.must_say(INSTEAD_OF_STEP_4)
        self.master.password = "NEW"
        self.master.restart()
        self.assert_lock_is_granted()
        self.assert_check_passes()
        self.assert_restart_breaks_nothing()
        self.job.release()

    def test_step_1_repairs_an_early_restart(self) -> None:
        self.steps.must_say("If Redis restarts before you get that far, repeat step 1")
        self.master.restart()
        self.admin_password = "OLD"
        world.until("the failed login", self.has_failed_login)
        self.add_password()
        self.until_connected()
        self.assert_lock_is_granted()
        self.job.release()


class ReadOnlyRedisConf(PasswordCase):
    def setUp(self) -> None:
        super().setUp()
        self.steps.must_say("If step 1 cannot save the new password")
        self.master = ReadOnlyServer(PORT, f"{DURABLE}\nrequirepass OLD")
        self.servers = [self.master]

    def follow_steps_with_edits(self, error: str, *files: Path) -> None:
        self.steps.must_say(INSTEAD_OF_STEP_4)
        self.start_job(self.login_from_file("OLD"))
        self.change_and_save(">NEW", expected=error)
        self.switch_daemon(self.login_from_file("NEW"))
        for file in files:
            replace_in(file, "OLD", "NEW")
        self.master.restart()
        self.assert_lock_is_granted()
        self.assert_check_passes()
        self.assert_restart_breaks_nothing()
        self.job.release()

    def test_edited_file_replaces_step_4(self) -> None:
        self.follow_steps_with_edits("Read-only file system", self.master.conf)

    def test_read_only_aclfile_is_edited_too(self) -> None:
        aclfile = Path(self.master.directory, "users.acl")
        aclfile.write_text("user default on >OLD ~* &* +@all\n", "utf-8")
        self.master.append(f"aclfile {self.master.read_only / aclfile.name}")
        self.master.restart()
        self.follow_steps_with_edits("error trying to save the ACLs", self.master.conf, aclfile)

    def test_writable_aclfile_takes_the_usual_steps(self) -> None:
        self.use_aclfile(self.master)
        self.follow_steps(self.login_from_file)
        self.assert_restart_breaks_nothing()
        self.job.release()


class ReplicaCase(PasswordCase):
    def setUp(self) -> None:
        super().setUp()
        self.master = self.add_server(WITH_MASTERAUTH)
        self.replica = self.add_server(f"{WITH_MASTERAUTH}\n{REPLICA}")
        self.until_it_follows(self.replica, self.master)

    def until_it_follows(self, replica: Server, master: Server) -> None:
        fields = {f"master_port:{master.port}", "master_link_status:up"}
        world.until("the replica", lambda: fields <= set(self.cli(replica, "info", "replication").split()))

    def update_other_clients(self) -> None:
        self.steps.must_say("change `masterauth` in `redis.conf` too. Do the same on the master")
        for server in self.servers:
            self.assertEqual(self.cli(server, *self.command_with("config set masterauth")), "OK")
            server.append("masterauth NEW")

    def servers_with_old_masterauth(self) -> list[Server]:
        _, *words = self.command_with("redis-cli config get")
        return [server for server in self.servers if "OLD" in self.cli(server, *words)]

    def assert_check_passes(self) -> None:
        super().assert_check_passes()
        self.assertEqual(self.servers_with_old_masterauth(), [])


class WithReplica(ReplicaCase):
    def follow_steps_and_restart(self) -> None:
        self.follow_steps(self.login_from_file)
        self.assert_restart_breaks_nothing()
        self.until_it_follows(self.replica, self.master)
        self.job.release()

    def test_servers_with_requirepass(self) -> None:
        self.follow_steps_and_restart()

    def test_wait_replicas(self) -> None:
        self.settings = "wait_replicas = 1"
        self.follow_steps_and_restart()

    def test_wait_replicas_and_an_aclfile(self) -> None:
        # Here no step rewrites redis.conf, and `acl save` does not save masterauth.
        for server in self.servers:
            self.use_aclfile(server)
        self.settings = "wait_replicas = 1"
        self.follow_steps_and_restart()

    def test_check_reveals_servers_that_were_left_out(self) -> None:
        self.change_and_save(">NEW")
        self.change_and_save("<OLD")
        self.assertEqual(self.servers_with_old_masterauth(), self.servers)


class WithSentinel(ReplicaCase):
    def setUp(self) -> None:
        super().setUp()
        self.sentinels = [Sentinel(SENTINEL_PORT + i) for i in range(2)]
        addresses = ",".join(f"127.0.0.1:{sentinel.port}" for sentinel in self.sentinels)
        self.address = f"redis-sentinel://{{login}}@{addresses}/main"
        self.settings = f"wait_replicas = 1\nsentinel_password_file = {self.password_file('OLD')}"

    def update_other_clients(self) -> None:
        super().update_other_clients()
        self.steps.must_say("The sentinels' own password stays the same")
        for sentinel in self.sentinels:
            self.assertEqual(sentinel.cli(*self.command_with("sentinel set")), "OK")

    def test_failover_breaks_nothing(self) -> None:
        self.follow_steps(self.login_from_file)
        for sentinel in self.sentinels:
            sentinel.restart()
        leader = self.sentinels[0]
        world.until("the quorum", lambda: leader.cli("sentinel", "ckquorum", "main").startswith("OK"))
        world.until("the failover", lambda: leader.cli("sentinel", "failover", "main") == "OK")
        self.until_it_follows(self.master, self.replica)
        self.assert_lock_is_granted()
        self.job.release()
