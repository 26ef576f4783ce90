# SPDX-License-Identifier: MIT
"""What coming-from.md says about advisory locks, beside a real PostgreSQL."""

from __future__ import annotations

from original_case import UNAVAILABLE, OriginalCase, Prompt, Row, rows
from postgres import POSTGRES, Database
from url_case import OTHER_HOST, URL, Holder, world


def select(call: str) -> str:
    return f"sql({'SELECT ' + call.replace('(key)', '(42)')!r}).fetchone()[0]"


LOCK = select("pg_advisory_lock(key)")
TRY = select("pg_try_advisory_lock(key)")


class AdvisoryLocks(OriginalCase):
    """A new server takes seconds, so each test covers several statements."""

    heading = "PostgreSQL"

    def start_database(self) -> None:
        if not POSTGRES:
            self.skipTest("postgresql is not installed")
        self.database = Database()

    def session(self, url: str = URL, database: str = "postgres") -> Prompt:
        prompt = self.python("psycopg", url)
        prompt(f"sql = psycopg.connect({self.database.url!r}, dbname={database!r}, autocommit=True).execute")
        prompt("import redmutex; name = 'a'")
        return prompt

    def await_blocked_statement(self) -> None:
        world.until("the statement", lambda: self.database.query("SELECT pid FROM pg_locks WHERE NOT granted"))

    def job(self, options: str, url: str = OTHER_HOST) -> Holder:
        return self.shell(f"redmutex run {options} a ./work", url)

    def test_each_row_has_a_test(self) -> None:
        self.assert_each_row_has_a_test()

    @rows("`pg_advisory_lock(", "`pg_try", "`SET", "`pg_locks", "`pg_terminate")
    def test_busy_lock_is_refused_listed_and_broken(
        self, lock: Row, attempt: Row, timeout: Row, listing: Row, terminate: Row
    ) -> None:
        self.start_database()
        first = self.session()
        second = self.session(OTHER_HOST)
        first(select(lock.old[0]))
        second(f"held = {lock.new[0]}; held.acquire(); held.release()")
        self.assert_page_says("don't exclude each other")
        first(f"held = {lock.new[0]}; held.acquire()")

        self.assertEqual(second(select(attempt.old[0])), "False")
        second(f"sql({timeout.old[0].replace('5', '0.1')!r})")
        self.assertEqual(second.error_of(LOCK), "LockNotAvailable")
        second("sql('RESET lock_timeout')")
        for argument, option in attempt.new, [code.replace("5", "0.1") for code in timeout.new]:
            self.assertEqual(second.error_of(f"redmutex.lock(name, {argument}).acquire()"), "AlreadyLocked")
            self.assert_runs_nothing(self.job(option), 1)
        self.assert_page_says("raises an exception")

        line = lock.new[1].replace("NAME", "a ./work")
        self.assert_runs_nothing(self.without_daemon(line), UNAVAILABLE)
        waiter = self.shell(line, OTHER_HOST)
        self.await_waiter("a", OTHER_HOST)
        holders = f"FROM {listing.old[0]} WHERE locktype = 'advisory'"
        self.assertEqual(second(select(f"objid {holders}")), "42")
        self.assertIn("'a'", second(f"[each.name for each in {listing.new[0]}]"))
        for command in listing.new[1:]:
            self.assertRegex(self.command(*command.split()[1:], url=OTHER_HOST).stdout, r"(?m)^a ")

        self.assert_exits(self.shell(terminate.new[0].replace("NAME", "a"), OTHER_HOST), 0)
        self.assert_works(waiter)
        first("sql('CREATE TABLE late ()')")
        self.assert_page_says("a write still succeeds after a loss")
        second(select(f"{terminate.old[0]} {holders}"))
        second(LOCK)
        first.error_of("sql('DROP TABLE late')")

    @rows("`pg_advisory_lock_shared", "a 64-bit key")
    def test_who_can_hold_a_lock_together(self, shared: Row, key: Row) -> None:
        self.start_database()
        first = self.session()
        second = self.session(OTHER_HOST)
        for session in first, second:
            session(select(shared.old[0]))
            session(f"held = redmutex.acquire(name, {shared.new[0]})")
        self.assert_works(self.job(shared.new[1]))
        self.assertEqual(second(TRY), "False")
        self.assert_runs_nothing(self.job("-n"), 1)

        try_name = select(f"pg_try_advisory_lock({key.old[0]})")
        self.assertEqual([first(try_name), second(try_name)], ["True", "False"])
        first("named = redmutex.acquire('name')")
        for session, words in (first, "not reentrant"), (self.session(database="template1"), "to one database"):
            self.assertEqual(session(try_name), "True")
            self.assertRegex(session.error_of("redmutex.acquire('name', wait=0)"), "AlreadyLocked|Deadlock")
            self.assert_page_says(words)

    def test_only_an_advisory_lock_covers_a_killed_clients_statement(self) -> None:
        self.start_database()
        killed = self.session()
        successor = self.session(OTHER_HOST)
        killed(f"{LOCK}; held = redmutex.acquire(name); sql('CREATE TABLE t (n int)')")
        successor(select("pg_advisory_lock(7)"))  # this makes the statement slow
        killed.holder.send("sql('INSERT INTO t SELECT 1 FROM pg_advisory_lock(7)')")
        self.await_blocked_statement()
        killed.kill()

        successor("held = redmutex.acquire(name)")
        self.assertEqual(successor(TRY), "False")
        self.assertEqual(successor(select("count(*) FROM t")), "0")
        successor(select("pg_advisory_unlock(7)"))
        successor(LOCK)
        self.assertEqual(successor(select("count(*) FROM t")), "1")
        self.assert_page_says("statement continues")
