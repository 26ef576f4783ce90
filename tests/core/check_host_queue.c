/* SPDX-License-Identifier: MIT */
/* The order of hosts (promise 7): in the store's queue, and at a quorum without one. */
#include "config.h"

#include <check.h>

#include "core/state/state.h"
#include "core_world.h"
#include "tests/support/suite.h"

enum { LONG_MS = 600000 };

/* ------------------------------------------------------------------ the queue */

/* Refuses the open attempt, which has to enter the queue. */
static void refuse_at(unsigned position)
{
	struct store_op *op = world_expect(STORE_ACQUIRE);

	ck_assert(op->queuing.enter);
	op->queued = (struct store_queued){.position = position, .others = position > 1};
	op->pttl_ms = LONG_MS;
	world_answer(op, STORE_HELD);
}

/* Refuses attempts until the daemon has subscribed. Its next attempt is open then. */
static void subscribe(void)
{
	while (world_first())
		world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch()->hears_turns = true;
	world_watch_ready();
}

/* Client a waits, and its daemon is in the queue. */
static void wait_at(unsigned position)
{
	world_store.has_queue = true;
	world_begin();
	world_acquire(&acquire_a, &a, LONG_MS);
	subscribe();
	refuse_at(position);
}

static void end(void)
{
	world_end();
	world_store.has_queue = false;
}

/* Return: the time until the next command is sent. */
static int ms_until_command(void)
{
	int ms = 0;

	for (; !world_first() && ms < 20000; ms++)
		world_pass_ms(1);
	return ms;
}

START_TEST(hosts_further_back_poll_less_often)
{
	static const unsigned positions[] = {1, 2, 5, STORE_POSITION_FAR};
	const int expected_ms = 1000 * (int)positions[_i];
	int ms;

	wait_at(positions[_i]);
	ms = ms_until_command();
	ck_assert_int_ge(ms, expected_ms);
	ck_assert_int_le(ms, expected_ms + 250);
	ck_assert_int_gt(world_first()->queuing.waited_us, (ms - 1) * MS_US);
	refuse_at(1);
	end();
}
END_TEST

/* After an upgrade, the first entry is that of the old process, which will not look. */
START_TEST(second_host_polls_after_any_expiry_except_a_turn)
{
	static const struct {
		enum store_kind kind;
		int64_t pttl_ms;
		int min_ms, max_ms;
		const char *value;
	} cases[] = {
		{STORE_KIND_SHARED, 46, 156, 156, "~shared."},
		{STORE_KIND_COOLDOWN, 46, 156, 156, "~AAAAAAA"},
		{STORE_KIND_COOLDOWN, -1, 2000, 2250, "~AAAAAAA"},
		{STORE_KIND_LOCK, 46, 156, 156, "AAAAAAAA"},
		{STORE_KIND_LOCK, 46, 156, 156, ""}, /* one of several slots */
		/* A turn watch sees to what follows a turn. */
		{STORE_KIND_LOCK, 46, 2000, 2000, "~turn.AA"},
		{STORE_KIND_LOCK, -2, 2000, 2250, "~turn."},
	};
	struct store_op *op;
	int ms;

	world_store.has_queue = true;
	world_begin();
	world_share(&acquire_a, &a, LONG_MS, 0);
	subscribe();
	op = world_expect(STORE_ACQUIRE);
	op->queued = (struct store_queued){.position = 2, .others = true};
	op->kind = cases[_i].kind;
	op->acquire.other = store_other(cases[_i].value);
	op->writer_waits = op->kind == STORE_KIND_SHARED;
	op->pttl_ms = cases[_i].pttl_ms;
	world_answer(op, STORE_HELD);
	ms = ms_until_command();
	ck_assert_int_ge(ms, cases[_i].min_ms);
	ck_assert_int_le(ms, cases[_i].max_ms);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(host_enters_with_the_position_that_its_first_waiter_inherited)
{
	struct lock_request options = {.wait_us = LONG_MS * MS_US};

	options.options.newest = _i ? 0 : 1;
	options.options.keep_ms = _i ? LONG_MS : 0;
	world_store.has_queue = true;
	world_begin();
	world_acquire_as(&acquire_a, &a, options);
	subscribe();
	refuse_at(1);
	world_pass_ms(500);
	if (_i)
		request_cancel(&acquire_a.request);
	world_acquire_as(&acquire_b, &b, options);
	world_message(STORE_MESSAGE_ENTER);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->queuing.waited_us, 500 * MS_US);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(overtaken_waiter_earns_its_host_only_one_turn)
{
	struct lock_request urgent = {.wait_us = LONG_MS * MS_US, .options.priority = 1};

	world_settings.handoff_limit = 0;
	wait_at(1);
	world_pass_ms(500);
	world_acquire_as(&acquire_b, &b, urgent);
	world_message(STORE_MESSAGE_TURN);
	world_first()->queued.others = true;
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_pass_ms(20);
	world_release(&release, acquire_b.token);
	ck_assert_int_eq(world_expect(STORE_RELEASE)->queuing.waited_us, 20 * MS_US);
	world_reply(STORE_RELEASE, STORE_OK);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(free_message_wakes_only_the_first_host)
{
	wait_at(3);
	world_message(STORE_MESSAGE_FREE);
	ck_assert_int_eq(ms_until_command(), 220);
	refuse_at(1);
	world_message(STORE_MESSAGE_FREE);
	ck_assert_int_eq(ms_until_command(), 0);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(stale_answer_does_not_delay_the_new_first_host)
{
	wait_at(2);
	ms_until_command();
	world_message(STORE_MESSAGE_FIRST);
	refuse_at(2);
	ck_assert_int_eq(ms_until_command(), 110);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(a_host_enters_again_when_another_finds_the_queue_empty)
{
	wait_at(STORE_POSITION_FAR);
	world_message(STORE_MESSAGE_ENTER);
	refuse_at(2);
	end();
}
END_TEST

START_TEST(host_without_waiters_leaves_and_passes_on_a_late_turn)
{
	wait_at(1);
	request_cancel(&acquire_a.request);
	ck_assert(world_expect(STORE_SERVE)->queuing.leave);
	world_reply(STORE_SERVE, STORE_OK);
	ck_assert_ptr_null(world_first());
	world_message(STORE_MESSAGE_TURN);
	ck_assert(world_expect(STORE_SERVE)->queuing.leave);
	world_reply(STORE_SERVE, STORE_OK);
	end();
}
END_TEST

START_TEST(a_daemon_outside_the_queue_gets_the_next_gap)
{
	wait_at(1);
	world_message(STORE_MESSAGE_WANT);
	/* An attempt asks for no gap, or this host would never get its turn. */
	ms_until_command();
	ck_assert(!world_first()->queuing.gap);
	refuse_at(1);
	/* The other daemon has had the lock, so this one need not wait for a gap. */
	world_message(STORE_MESSAGE_FREE);
	ck_assert(world_first()->queuing.freed);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release(&release, acquire_a.token);
	ck_assert(world_expect(STORE_RELEASE)->queuing.gap);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_host_announces_its_waiters_again_when_their_number_changes)
{
	const struct lock_request waiter = {.wait_us = CLOCK_NEVER, .announce = "host=here"};

	world_settings.announce = world_store.has_queue = true;
	world_begin();
	world_acquire_as(&acquire_a, &a, waiter);
	subscribe();
	ck_assert_uint_eq(world_first()->queuing.n_waiters, 1);
	refuse_at(5);
	world_pass_ms(100);
	world_acquire_as(&acquire_b, &b, waiter);
	ck_assert_int_eq(ms_until_command(), 250);
	ck_assert_uint_eq(world_first()->queuing.n_waiters, 2);
	ck_assert_uint_eq(world_first()->queuing.waited_ms[0], 350);
	ck_assert_uint_eq(world_first()->queuing.waited_ms[1], 250);
	refuse_at(5);
	ck_assert_int_ge(ms_until_command(), 1000);
	refuse_at(5);
	end();
}
END_TEST

/* Answers the commands of the holder. Return: the time until this host lists @n_waiters. */
static int ms_until_listed(unsigned n_waiters)
{
	int ms = 0;

	for (; !world_first() || world_first()->verb != STORE_SERVE; ms++) {
		ck_assert_int_lt(ms, 60000);
		if (world_first())
			world_answer(world_first(), STORE_OK);
		world_pass_ms(1);
	}
	ck_assert(world_first()->queuing.list && !world_first()->queuing.enter);
	ck_assert_uint_eq(world_first()->queuing.n_waiters, n_waiters);
	return ms;
}

START_TEST(holders_host_lists_its_waiters_until_they_are_gone)
{
	const struct lock_request waiter = {.wait_us = 40 * SECOND_US,
					    .announce = _i ? "host=here" : NULL};

	world_settings.ttl_ms = LONG_MS;
	world_settings.announce = world_store.has_queue = true;
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire_as(&acquire_b, &b, waiter);
	world_watch()->hears_turns = true;
	world_watch_ready();
	ck_assert_int_eq(ms_until_listed(1), 250);
	ck_assert_pstr_eq(world_first()->announce, waiter.announce);
	ck_assert_uint_eq(world_first()->queuing.waited_ms[0], 250);
	world_reply(STORE_SERVE, STORE_OK);
	ck_assert_int_eq(ms_until_listed(1), 30000);
	world_reply(STORE_SERVE, STORE_OK);
	ck_assert_int_eq(ms_until_listed(0), 10000);
	world_reply(STORE_SERVE, STORE_OK);
	world_release_ok(acquire_a.token);
	end();
}
END_TEST

START_TEST(info_asks_for_other_hosts_although_the_lock_is_held_here)
{
	world_begin();
	world_hold(&acquire_a, &a);
	info.request.lists_hosts = true;
	world_request(&info, REQUEST_INFO);
	ck_assert(world_expect(STORE_LOOK)->lists_hosts);
	world_first()->look.hosts = "0 1 0";
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(info, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_scan_advances_only_if_the_store_answers)
{
	world_begin();
	info.request.scans = true;
	info.request.scan_pattern = "*";
	info.request.scan.cursor = 7;
	world_request(&info, REQUEST_INFO);
	ck_assert_uint_eq(world_expect(STORE_SCAN)->scan.position.cursor, 7);
	world_first()->scan = (struct store_scan){.position.cursor = 9, .keys = "k"};
	world_reply(STORE_SCAN, _i ? STORE_OK : STORE_REFUSED);
	OUTCOME(info, _i ? OUTCOME_OK : OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(info.request.scan.cursor, _i ? 9 : 7);
	world_end();
}
END_TEST

START_TEST(distant_host_leaves_the_queue_unless_its_client_returns)
{
	wait_at(1);
	world_store.round_trip_us = 150 * MS_US;
	for (int returns = 1; returns >= 0; returns--) {
		struct store_op *op;

		if (returns)
			world_message(STORE_MESSAGE_TURN);
		ck_assert_int_eq(world_first()->queuing.turn_ms, 400);
		world_pass_ms(150);
		world_answer_ok(STORE_ACQUIRE, 7);
		world_release(&release, acquire_a.token);
		op = world_expect(STORE_RELEASE);
		ck_assert_int_eq(op->queuing.enter, !returns);
		op->queued = (struct store_queued){.position = !returns, .others = true};
		world_pass_ms(150);
		world_answer(op, STORE_OK);
		if (returns)
			world_acquire(&acquire_a, &a, LONG_MS);
	}
	ck_assert_int_eq(ms_until_command(), 50);
	ck_assert(world_expect(STORE_SERVE)->queuing.leave);
	world_reply(STORE_SERVE, STORE_OK);
	end();
}
END_TEST

START_TEST(daemon_keeps_giving_turns_while_hosts_are_silent)
{
	wait_at(1);
	world_message(STORE_MESSAGE_TURN);
	ck_assert(world_first()->queuing.called);
	world_first()->queued.others = true;
	world_answer_ok(STORE_ACQUIRE, 1);
	world_release(&release, acquire_a.token);
	ck_assert(world_first()->queuing.expected);
	for (int n_silent = 0; n_silent < 3; n_silent++) {
		const uint16_t turn_ms = n_silent == _i ? 400 : STORE_TURN_MS;

		world_first()->queued.served_ms = turn_ms;
		world_reply(n_silent ? STORE_SERVE : STORE_RELEASE, STORE_OK);
		ck_assert_int_eq(ms_until_command(), turn_ms + 10);
	}
	world_reply(STORE_SERVE, STORE_OK);
	world_pass_ms(20000);
	ck_assert_ptr_null(world_first());
	ck_assert_ptr_null(world_watch());
	end();
}
END_TEST

/* ------------------------------------------------------------------ a quorum */

static void refuse_among(int n_others)
{
	struct store_op *op = world_expect(STORE_ACQUIRE);

	op->receivers = n_others;
	op->pttl_ms = LONG_MS;
	world_answer(op, STORE_HELD);
}

static void wait_at_quorum(int n_others)
{
	world_begin();
	world_be_several(false);
	world_acquire(&acquire_a, &a, LONG_MS);
	while (world_first())
		refuse_among(n_others);
	world_watch_ready();
	refuse_among(n_others);
}

START_TEST(quorum_lets_possibly_older_hosts_go_first)
{
	wait_at_quorum(4);
	for (int n_before = 3; n_before >= 0; n_before--) {
		int ms;

		world_message(STORE_MESSAGE_FREE);
		ms = ms_until_command();
		ck_assert_int_ge(ms, 5 * n_before);
		ck_assert_int_le(ms, 10 * n_before);
		refuse_among(4);
	}
	world_end();
}
END_TEST

START_TEST(first_host_at_a_quorum_tries_once_the_mutex_frees)
{
	const unsigned position = _i ? 3 : 1;

	wait_at_quorum(4);
	world_store.has_queue = world_watch()->hears_turns = true;
	ms_until_command();
	refuse_at(position);
	world_message(STORE_MESSAGE_FREE);
	ck_assert_int_eq(ms_until_command(), 110 * (position - 1));
	ck_assert_int_eq(world_first()->queuing.freed, position == 1);
	refuse_at(1);
	end();
}
END_TEST

START_TEST(releasing_host_at_a_quorum_tries_last)
{
	world_begin();
	world_be_several(false);
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	world_first()->contenders = 4;
	world_reply(STORE_RELEASE, STORE_OK);
	world_acquire(&acquire_b, &b, LONG_MS);
	ck_assert_int_eq(ms_until_command(), 20);
	refuse_among(4);
	world_end();
}
END_TEST

START_TEST(the_removal_of_a_failed_attempt_wakes_nobody)
{
	wait_at_quorum(4);
	ms_until_command();
	world_first()->leftover = true;
	refuse_among(4);
	ck_assert(world_expect(STORE_RELEASE)->release.quiet);
	world_first()->settled = true;
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_ge(ms_until_command(), 1000);
	refuse_among(4);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core_host_queue");
	TCase *tc = tcase_create("queue");

	suite_add_tcase(suite, tc);
	tcase_add_loop_test(tc, hosts_further_back_poll_less_often, 0, 4);
	tcase_add_loop_test(tc, second_host_polls_after_any_expiry_except_a_turn, 0, 7);
	tcase_add_loop_test(tc, host_enters_with_the_position_that_its_first_waiter_inherited, 0,
			    2);
	tcase_add_test(tc, overtaken_waiter_earns_its_host_only_one_turn);
	tcase_add_test(tc, free_message_wakes_only_the_first_host);
	tcase_add_test(tc, stale_answer_does_not_delay_the_new_first_host);
	tcase_add_test(tc, a_host_enters_again_when_another_finds_the_queue_empty);
	tcase_add_test(tc, host_without_waiters_leaves_and_passes_on_a_late_turn);
	tcase_add_test(tc, a_daemon_outside_the_queue_gets_the_next_gap);
	tcase_add_test(tc, a_host_announces_its_waiters_again_when_their_number_changes);
	tcase_add_loop_test(tc, holders_host_lists_its_waiters_until_they_are_gone, 0, 2);
	tcase_add_test(tc, info_asks_for_other_hosts_although_the_lock_is_held_here);
	tcase_add_loop_test(tc, a_scan_advances_only_if_the_store_answers, 0, 2);
	tcase_add_test(tc, distant_host_leaves_the_queue_unless_its_client_returns);
	tcase_add_loop_test(tc, daemon_keeps_giving_turns_while_hosts_are_silent, 0, 3);

	tc = tcase_create("quorum");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, quorum_lets_possibly_older_hosts_go_first);
	tcase_add_loop_test(tc, first_host_at_a_quorum_tries_once_the_mutex_frees, 0, 2);
	tcase_add_test(tc, releasing_host_at_a_quorum_tries_last);
	tcase_add_test(tc, the_removal_of_a_failed_attempt_wakes_nobody);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
