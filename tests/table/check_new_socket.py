# SPDX-License-Identifier: MIT
"""A restarted daemon's socket denies its clients for a moment, until it has got its group."""

import signal

from url_case import LIBRARIES, UrlCase, for_clients, not_with, world

# The first connect(2) works, and the next two are denied.
DENY = ["strace", "-f", "-qq", "-e", "trace=connect", "-e", "inject=connect:error=EACCES:when=2..3"]


@for_clients(LIBRARIES)
@not_with("url", "user", "sidecar", because="only the service's socket gets a group")
class NewSocket(UrlCase):
    def test_lock_and_release_outlast_the_denials(self) -> None:
        world.need_sandbox(["strace", "-o", "/dev/null"])
        holder = self.holder(before=DENY, ASAN_OPTIONS="detect_leaks=0")  # that check needs ptrace(2)
        holder.lock("a")
        service = self.file_daemon.server
        with self.paused(*world.children_of(holder.process.pid)):
            service.signal(signal.SIGUSR1)
            service.wait()
            service.start()
        holder.release()
        self.assertIn("INJECTED", holder.errors())
        world.until("the release", lambda: not self.is_held("a"))
