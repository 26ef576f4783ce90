# SPDX-License-Identifier: MIT
"""The rules of the torture test find broken promises, and a short torture test breaks none."""

import json
import os
import random
import re
import subprocess
import tempfile
import unittest

import releases
import world

import at_rest
import operations
import rules
import table
from history import SECOND, Grant, History, Look, Loss, Refusal
from rows import Update
from timeline import Timeline

SECONDS = os.environ.get("TORTURE_SECONDS", "8")
world.limit(600 + 3 * int(SECONDS))


def grant(fence, begun, ended, **more):
    """All times are in seconds. The request was sent a second before the grant."""
    fields = {
        "name": "m",
        "who": f"c{fence}",
        "daemon": 0,
        "asked": begun - 1,
        "begun": begun,
        "ended": ended,
        "let_go": ended,
        "ttl": 1000,
        "hold": 0,
        "spent": 0,
        **more,
    }
    for key in ("asked", "begun", "ended", "let_go", "ttl", "hold", "spent"):
        fields[key] = int(fields[key] * SECOND)
    return Grant(fence=fence, lock=f"lock {fence} {begun}", **{"outcome": "released", **fields})


def refusal(asked, answered, wait, **more):
    fields = {"who": "r", "name": "m", "daemon": 0, "queued": True, "refused": "already_locked", **more}
    return Refusal(asked=asked * SECOND, answered=answered * SECOND, wait=wait * SECOND, **fields)


def loss(name, before, after):
    return Loss(name, before * SECOND, after * SECOND)


class Checker(unittest.TestCase):
    def finds(self, n, rule, *grants, losses=(), refusals=(), looks=(), **more):
        found = rule(History(grants, refusals, losses, looks), **more)
        self.assertEqual(len(found), n, found)

    def test_history_without_fault_breaks_no_rule(self):
        grants = [grant(1, 10, 20), grant(2, 20, 30), grant(1, 12, 22, name="n"), grant(3, 31, 32, queued=True)]
        looks = [Look("b", 0, 1, slowest=50, echo=40)]
        self.finds(0, rules.judge, *grants, refusals=[refusal(12, 15, 3)], looks=looks, slots={})

    # ---- holders at one time

    def test_two_holders_at_once_are_found(self):
        self.finds(1, rules.overlaps, grant(1, 10, 20), grant(2, 19, 30))
        self.finds(2, rules.overlaps, grant(1, 10, 100), grant(2, 20, 30), grant(3, 40, 50))

    def test_program_without_a_daemon_is_a_holder_too(self):
        self.finds(1, rules.overlaps, grant(1, 10, 20), grant(None, 19, 30, daemon=None))

    def test_grant_that_was_lost_counts_at_its_moment(self):
        for outcome in ("broken", "replaced", "disconnected", None):
            lost = grant(2, 15, 90, outcome=outcome, asked=14.9, queued=True)
            self.finds(1, rules.overlaps, grant(1, 10, 20), lost)
            self.finds(0, rules.overlaps, lost, grant(3, 16, 20))

    def test_lost_grant_does_not_count_if_possibly_read_late(self):
        for late in ({"asked": 14, "queued": True}, {"asked": 14.9, "queued": False}):
            self.finds(0, rules.overlaps, grant(1, 10, 20), grant(2, 15, 90, outcome="broken", **late))

    def test_lock_that_expired_was_held_until_its_lease_was_over(self):
        expired = grant(1, 10, 90, outcome="expired", ttl=20, asked=9.9, queued=True)
        self.finds(1, rules.overlaps, expired, grant(2, 15, 20))
        self.finds(0, rules.overlaps, expired, grant(2, 31, 32))

    def test_holders_at_a_loss_of_data_are_excused(self):
        grants = [grant(1, 10, 90), grant(2, 50, 60)]
        for forgiven in (loss("m", 40, 41), loss(None, 40, 41)):
            self.finds(0, rules.overlaps, *grants, losses=[forgiven])
        for other in (loss("m", 5, 6), loss("m", 70, 71), loss("n", 40, 41)):
            self.finds(1, rules.overlaps, *grants, losses=[other])

    def test_shared_holders_exclude_exclusive_ones_only(self):
        shared = [grant(1, 10, 50, mode="shared"), grant(1, 20, 40, mode="shared", who="other")]
        self.finds(0, rules.overlaps, *shared)
        self.finds(2, rules.overlaps, *shared, grant(2, 30, 35))
        self.finds(1, rules.overlaps, grant(1, 10, 50), grant(2, 20, 40, mode="shared"))

    def test_slot_excludes_only_holders_of_the_same_slot(self):
        self.finds(0, rules.overlaps, grant(1, 10, 50, slot=1), grant(2, 20, 40, slot=2))
        self.finds(1, rules.overlaps, grant(1, 10, 50, slot=1), grant(2, 20, 40, slot=1))

    def test_slot_that_does_not_exist_is_found(self):
        self.finds(0, rules.places, grant(1, 10, 20, slot=3), grant(1, 10, 20, name="n"), slots={"m": 3})
        self.finds(1, rules.places, grant(1, 10, 20, slot=4), slots={"m": 3})
        self.finds(1, rules.places, grant(1, 10, 20), slots={"m": 3})
        self.finds(1, rules.places, grant(1, 10, 20, slot=1), slots={})

    def test_holder_before_a_hold_was_over_is_found(self):
        for outcome in ("released", "disconnected", None):
            held = grant(1, 10, 11, hold=20, outcome=outcome, asked=9.9, queued=True)
            self.finds(1, rules.overlaps, held, grant(2, 28, 30))
            self.finds(0, rules.overlaps, held, grant(2, 30, 31))
        self.finds(0, rules.overlaps, grant(1, 10, 11, hold=20, outcome="broken", queued=True), grant(2, 28, 30))
        early = grant(1, 10, 11, hold=20, spent=3, asked=9.9)  # the lease began with an earlier request
        self.finds(1, rules.overlaps, early, grant(2, 26, 30))
        self.finds(0, rules.overlaps, early, grant(2, 28, 30))

    def test_lock_that_was_lost_without_a_reason_is_found(self):
        for outcome in ("broken", "replaced", "expired", "unlock_fail"):
            lost = grant(1, 10, 20, outcome=outcome)
            self.finds(1, rules.vanished, lost, losses=[loss("m", 21, 22), loss("n", 15, 16)])
            self.finds(0, rules.vanished, lost, losses=[loss("m", 15, 16)])
            self.finds(0, rules.vanished, grant(1, 10, 20, outcome=outcome, ttl=11))
        self.finds(0, rules.vanished, grant(1, 10, 20, outcome="disconnected"))

    def test_lock_that_was_granted_twice_is_found(self):
        one = grant(1, 10, 20)
        self.finds(0, rules.doubled, one, grant(2, 10, 20))
        self.finds(1, rules.doubled, one, grant(1, 10, 20))

    # ---- fences

    def test_fence_that_went_back_is_found(self):
        self.finds(1, rules.fences, grant(5, 10, 20), grant(4, 30, 40))
        self.finds(0, rules.fences, grant(5, 10, 20), grant(4, 30, 40, asked=9))
        self.finds(0, rules.fences, grant(5, 10, 20), grant(4, 30, 40), losses=[loss("m", 15, 16)])
        self.finds(1, rules.fences, grant(5, 10, 20), grant(4, 30, 40), losses=[loss("n", 15, 16)])

    def test_fence_of_an_exclusive_lock_is_compared_across_shared_ones(self):
        shared = [grant(6, 21, 22, mode="shared"), grant(6, 21, 22, mode="shared", who="other")]
        self.finds(0, rules.fences, grant(5, 10, 20), *shared, grant(7, 30, 31))
        self.finds(1, rules.fences, grant(8, 10, 20), shared[0], grant(9, 30, 31))
        self.finds(1, rules.fences, grant(4, 10, 20), shared[0], grant(5, 30, 31))

    def test_fence_that_was_given_twice_is_found(self):
        self.finds(1, rules.fences, grant(5, 10, 20), grant(5, 30, 40))

    def test_update_that_was_lost_is_never_forgiven(self) -> None:
        first = grant(1, 10, 20, wrote=7)
        self.finds(1, rules.lost_updates, first, grant(2, 15, 30, wrote=7), losses=[loss("m", 12, 13)])
        self.finds(0, rules.lost_updates, first, grant(2, 15, 30, wrote=8), grant(3, 40, 50), grant(4, 60, 70))
        self.finds(0, rules.lost_updates, first, grant(2, 15, 30, wrote=7, slot=2), grant(3, 9, 30, wrote=7, name="n"))

    # ---- waiters

    def test_waiter_that_was_overtaken_is_found(self):
        first = grant(2, 40, 41, asked=10, queued=True)
        second = grant(1, 30, 31, asked=20, queued=True)
        self.finds(1, rules.overtaken, first, second)
        self.finds(0, rules.overtaken, first, grant(1, 30, 31, asked=20, queued=True, daemon=1))
        self.finds(0, rules.overtaken, first, grant(1, 30, 31, asked=11, queued=True))
        self.finds(0, rules.overtaken, grant(2, 40, 41, asked=10), second)
        self.finds(1, rules.overtaken, second, refusals=[refusal(10, 40, 30)])
        self.finds(0, rules.overtaken, second, refusals=[refusal(10, 40, 30, refused="closed")])

    def test_waiter_for_a_free_lock_is_found(self):
        self.finds(1, rules.forgotten, grant(1, 10, 20), grant(2, 41, 42, asked=15))
        self.finds(0, rules.forgotten, grant(1, 10, 20), grant(2, 39, 41, asked=15))
        self.finds(0, rules.forgotten, grant(1, 10, 20), grant(2, 41, 42, asked=15), losses=[loss("m", 25, 30)])
        self.finds(1, rules.forgotten, grant(1, 10, 20), refusals=[refusal(15, 45, 30)])
        self.finds(0, rules.forgotten, grant(1, 10, 20, hold=40), refusals=[refusal(15, 45, 30)])

    def test_starved_waiter_is_found(self):
        others = [grant(i, 10 + i / 10, 10 + i / 10) for i in range(1, 500)]
        self.finds(1, rules.starved, *others, grant(999, 70, 71, asked=9))
        self.finds(0, rules.starved, *others[:200], grant(999, 70, 71, asked=9))

    def test_answer_that_comes_late_is_found(self):
        self.finds(0, rules.unanswered, refusals=[refusal(10, 40, 29)])
        self.finds(1, rules.unanswered, refusals=[refusal(10, 40, 1)])

    def test_delay_of_bystanders_is_found(self):
        slow, slower = (Look("b", 0, 1, slowest=ms * 10**6, echo=40 * 10**6) for ms in (130, 150))
        self.finds(2, rules.delayed, looks=[slower, slower, slow])
        self.finds(0, rules.delayed, looks=[slower, slow])
        self.finds(0, rules.delayed, looks=[slower, slower, Look("b", 0, 1, slowest=0, echo=60 * 10**6)])

    def test_key_that_is_left_is_found(self):
        self.assertEqual(rules.left([("m", 500000)]), ["m is left in the store for 500000 ms"])
        self.assertEqual(rules.left([]), [])

    # ---- histories

    def test_killed_client_leaves_its_records(self):
        lines = [
            json.dumps({"who": "a", "n": 1, "name": "m", "asked": 1, "begun": 2}),
            json.dumps({"n": 1, "ended": 3, "let_go": 4, "outcome": "released"}),
            json.dumps({"who": "a", "n": 2, "name": "m", "asked": 5, "begun": 6}),
            '{"n": 2, "en',
        ]
        with tempfile.NamedTemporaryFile("w") as file:
            file.write("\n".join(lines))
            file.flush()
            seen = History()
            seen.read([file.name])
        seen.died("a", 7)
        self.assertEqual([(g.outcome, g.ended) for g in seen.grants], [("released", 3), (None, 7)])

    def test_broken_promise_is_explained_by_the_events_around_it(self):
        seen = History([grant(1, 10, 11, outcome="expired"), grant(1, 10, 11, name="n"), grant(2, 50, 60)])
        with tempfile.NamedTemporaryFile("w") as log:
            timeline = Timeline([log.name])
            for fault, line, begun in (("early", "m: old", 1), ("daemon_paused", "m: lost\nn: too", 9)):
                print(line, file=log, flush=True)
                timeline.note(fault, begun * SECOND, (begun + 3) * SECOND)
        self.assertEqual(
            timeline.explain(*rules.vanished(seen), seen),
            [
                "   -1000 ms  fault begins: daemon_paused",
                "      +0 ms  c1 at daemon 0 gets exclusive fence 1 for 1000000 ms",
                "   +1000 ms  c1 at daemon 0: expired",
                "   +2000 ms  fault ends: daemon_paused",
                "   +2000 ms  daemon 0: m: lost",
            ],
        )

    def test_public_checkers_get_what_is_certain(self):
        seen = History(
            [
                grant(1, 10, 20, let_go=21),
                grant(2, 22, 40, slot=2, hold=30),
                grant(3, 50, 60, outcome="broken"),
                grant(4, 70, 80),
            ],
            losses=[loss("m", 65, 75)],
        )
        self.assertEqual(
            [
                (one["do"], one["lock"], one["call"] / SECOND, one["return"] / SECOND)
                for one in operations.operations(seen)
            ],
            [
                ("acquire", "m slot 1 after 0 losses", 9, 10),
                ("release", "m slot 1 after 0 losses", 20, 21),
                ("acquire", "m slot 2 after 0 losses", 21, 22),
                ("release", "m slot 2 after 0 losses", 51, 80),
            ],
        )


class Claims(unittest.TestCase):
    def test_each_cell_of_the_page_says_what_its_rounds_show(self) -> None:
        with open(os.path.join(world.SRCDIR, "doc", "safety.md"), encoding="utf-8") as file:
            section = file.read().partition("## Several servers")[2]
        lines = re.search(r"(^\|.*\n)+", section, re.MULTILINE)[0].splitlines()[2:]
        phrases = {1: "one holder", 2: "two holders"}
        said = {}
        for line in lines:
            label, *cells = line.strip("| ").split(" | ")
            said[label] = [{n for n, phrase in phrases.items() if phrase in cell.lower()} for cell in cells]
        shown = {label: [{claim.n_holders for claim in cell} for cell in row] for label, row in table.ROWS.items()}
        self.assertEqual(said, shown)

    def test_claim_fails_with_the_other_number_of_holders(self) -> None:
        for second_begun, n_holders in ((21, 1), (19, 2)):
            seen = History(
                grant(fence, begun, begun + 10, name="contest-1", outcome="confirmed")
                for fence, begun in ((1, 10), (2, second_begun))
            )
            kept = {claim.n_holders for claim in table.CLAIMS.values() if not claim.judge(seen, {})}
            self.assertEqual(kept, {n_holders})


class Rows(unittest.TestCase):
    def test_only_the_holder_with_the_greatest_fence_writes(self) -> None:
        for second_fence, written in ((6, [None, 1]), (5, [1, None]), (4, [1, None])):
            with self.subTest(second_fence=second_fence), tempfile.TemporaryDirectory() as directory:
                updates = [Update(directory, "m", None, fence) for fence in (5, second_fence)]
                self.assertEqual([update.write() for update in updates], written)
                self.assertEqual(Update(directory, "m", None, 7).write(), 2)


class AtRest(unittest.TestCase):
    def start(self, program: str = world.DAEMON) -> None:
        url = "local:"
        if world.REDIS:
            redis = world.Redis()
            self.addCleanup(redis.end)
            url = redis.url
        sections = f"[defaults]\nurl = {url}\n{at_rest.SECTIONS}"
        daemon = world.Daemon(sections, start=False)
        self.addCleanup(daemon.end)
        self.program = os.path.join(daemon.directory, "redmutexd")
        os.symlink(os.path.abspath(program), self.program)
        daemon.process = world.spawn([self.program, "-c", daemon.ini], daemon.log)
        daemon.until_it_listens()
        self.stock = at_rest.Stock(daemon, random.Random(1))
        self.addCleanup(self.stock.close)

    def test_locks_of_all_kinds_are_written_ahead_and_kept(self) -> None:
        self.start()
        for _ in range(2):
            self.assertGreater(self.stock.upgrade(), at_rest.N_MUTEXES * 0.7)
        self.stock.check()

    def test_locks_of_all_kinds_come_from_the_last_release(self) -> None:
        self.start(f"{releases.prefix(releases.last())}/sbin/redmutexd")
        os.unlink(self.program)
        os.symlink(os.path.abspath(world.DAEMON), self.program)
        self.stock.upgrade()
        self.assertIn(f"took over from redmutexd {releases.last()}", self.stock.daemon.log_text())
        self.stock.check()

    def test_locks_of_all_kinds_are_adopted_or_removed_after_a_crash(self) -> None:
        self.start()
        self.stock.upgrade()
        self.stock.crash()
        self.stock.check()


class Torture(unittest.TestCase):
    @unittest.skipIf(world.REDIS is None, "redis-server is not installed")
    def test_promises_are_kept_for_a_while(self):
        program = os.path.join(world.SRCDIR, "tests", "torture", "run")
        # Delays depend on the load of this machine, so only longer runs check them strictly.
        argv = [program, "--seconds", SECONDS, "--daemons", "2", "--clients", "8", "--bystander-ms", "10000"]
        done = subprocess.run(argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        print(done.stdout)
        self.assertEqual(done.returncode, 0, done.stdout)
