/* SPDX-License-Identifier: MIT */
/*
 * Bugs that the simulation has found, each in its shortest form. Those with slots and shared locks
 * are in check_slots.c and check_shared.c, those of quorums in tests/store/check_quorum.c.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/release_again.h"
#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* Another host holds "m", and `request` waits for it. */
static void wait_elsewhere(struct call *call, struct client *client)
{
	world_acquire(call, client, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_ELSEWHERE);
}

/* ------------------------------------------------------------------ leases */

START_TEST(claim_is_not_shortened_to_one_holders_lease)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_hold_ttl(&acquire_a, &a, 10000, true);
	world_acquire_ttl(&acquire_b, &b, CLOCK_NEVER, 100, true);
	world_release(&release, acquire_a.token);
	OUTCOME(acquire_b, OUTCOME_OK);
	/* The next may come before this is answered, and counts on the whole claim. */
	while (!world_first())
		world_pass_ms(10);
	if (world_first()->verb == STORE_CHECK)
		world_reply(STORE_CHECK, STORE_OK);
	while (!world_first() || world_first()->verb == STORE_CHECK) {
		if (world_first())
			world_reply(STORE_CHECK, STORE_OK);
		world_pass_ms(10);
	}
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 10000);
	world_reply(STORE_EXTEND, STORE_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(short_lock_in_a_long_claim_renews_without_a_command)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_hold_ttl(&acquire_a, &a, 10000, false);
	world_acquire_ttl(&acquire_b, &b, CLOCK_NEVER, 300, true);
	world_release(&release, acquire_a.token);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_pass_ms(0);
	world_reply(STORE_EXTEND, STORE_OK); /* gives the claim its margin */
	for (int i = 0; i < 200; i++) {
		world_pass_ms(10);
		if (world_first())
			world_reply(STORE_CHECK, STORE_OK);
		ck_assert_int_gt(view_first_lock_left_us(world_mutex()), 100 * MS_US);
	}
	ck_assert_uint_eq(b.n_lost + b.n_expiring, 0);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(later_of_two_open_extensions_wins_even_if_shorter)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 10000, false);
	world_extend(&extend, acquire_a.token, 60000);
	world_extend(&second_extend, acquire_a.token, 500);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	ck_assert_int_le(extend.request.ttl_left_ms, 500);
	ck_assert_int_le(view_first_lock_left_us(world_mutex()), 500 * MS_US);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(second_extend, OUTCOME_OK);
	ck_assert_int_le(view_first_lock_left_us(world_mutex()), 500 * MS_US);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(extension_does_not_wait_for_the_previous_holders_extension)
{
	struct store_op *late, *replace;

	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_extend(&extend, acquire_a.token, 60000);
	late = world_expect(STORE_EXTEND);
	world_release(&release, acquire_a.token);
	replace = TAILQ_NEXT(late, entry);
	ck_assert_int_eq(replace->verb, STORE_REPLACE);
	replace->fence.value = 8;
	world_answer(replace, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_extend(&second_extend, acquire_b.token, 60000);
	world_answer(late, STORE_HELD);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(second_extend, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(shortened_lock_is_checked_within_a_third_of_its_lease)
{
	world_settings.ttl_ms = 3600000;
	world_begin();
	world_hold(&acquire_a, &a);
	world_extend(&extend, acquire_a.token, 3000);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	world_pass_ms(1000);
	world_reply(STORE_CHECK, STORE_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_lease_renewed_at_the_last_moment_is_announced_again)
{
	world_settings.renew = true;
	world_begin();
	world_hold_ttl(&acquire_a, &a, 10000, true);
	for (unsigned i = 1; i <= 2; i++) {
		while (a.n_expiring < i) {
			world_pass_ms(10);
			if (world_first())
				world_reply(STORE_EXTEND, STORE_UNKNOWN);
		}
		ck_assert_uint_eq(a.n_lost, 0);
		while (!world_first())
			world_pass_ms(10);
		world_reply(STORE_EXTEND, STORE_OK);
		world_pass_ms(3000);
		ck_assert_uint_eq(a.n_expiring, i);
	}
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_late_extension_is_removed_however_long_that_takes)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 1000, false);
	while (view_first_lock_left_us(world_mutex()) > 5 * MS_US) {
		world_pass_ms(1);
		if (world_first())
			world_reply(STORE_CHECK, STORE_OK);
	}
	world_extend(&extend, acquire_a.token, 100000);
	world_pass_ms(6);
	ck_assert_int_eq(a.reason, LOST_EXPIRED);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_UNLOCK_FAIL);
	for (int i = 0; i < 20; i++) {
		world_pass_ms(1000);
		world_reply(STORE_RELEASE, STORE_UNKNOWN);
	}
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(release_of_a_foreign_token_is_sent_once)
{
	char token[TOKEN_SIZE];

	world_settings.ttl_ms = 100;
	world_begin();
	world_hold(&acquire_a, &a);
	strcpy(token, acquire_a.token);
	world_release_ok(acquire_a.token);
	/* Nobody remembers it: there is no end of what clients can make up. */
	token[0] = token[0] == 'x' ? 'y' : 'x';
	world_release(&release, token);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	world_pass_ms(10000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

/* The key stands for 100 s then, by a renewal, and its holder was given the 2 s he asked for. */
static void cross_extensions(void)
{
	world_hold_ttl(&acquire_a, &a, 1000, true);
	world_pass_ms(340);
	world_reply(STORE_EXTEND, STORE_OK);
	world_pass_ms(260);
	world_extend(&extend, acquire_a.token, 100000);
	world_pass_ms(600);
	world_extend(&second_extend, acquire_a.token, 2000);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	/* One renewal was asked for before that answer, the other behind it. */
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 1000);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 2000);
	world_pass_ms(1);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(second_extend, OUTCOME_OK);
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 100000);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_lt(view_first_lock_left_us(world_mutex()), 2000 * MS_US);
	ck_assert_uint_eq(world_n_open(), 0);
}

START_TEST(short_lease_on_a_longer_key_is_renewed_in_time)
{
	world_begin();
	cross_extensions();
	world_pass_ms(700);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_gt(view_first_lock_left_us(world_mutex()), 1500 * MS_US);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_key_that_outlasts_its_holder_is_removed)
{
	world_begin();
	cross_extensions();
	while (!a.n_lost)
		world_pass_ms(10);
	ck_assert_int_eq(a.reason, LOST_UNAVAILABLE);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	world_pass_ms(1200); /* the margin, and the drift */
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(claim_shorter_than_the_next_hold_gets_no_local_handoff)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_settings.ttl_ms = 1000;
	world_settings.hold_ms = 400;
	world_begin();
	world_hold(&acquire_a, &a);
	world_pass_ms(340);
	world_reply(STORE_CHECK, STORE_OK);
	world_pass_ms(280);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	acquire_b.request.options.hold_ms = -1;
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert(!acquire_b.done);
	world_reply(STORE_EXTEND, STORE_REFUSED);
	ck_assert_int_eq(world_expect(STORE_REPLACE)->ttl_ms, 1000);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release(&release, acquire_b.token);
	world_reply(STORE_COOLDOWN, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(shortened_lock_is_renewed_in_time_after_a_failed_renewal)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 30000, true);
	/* Each time it waits for longer until it tries again. */
	for (int i = 0; i < 8; i++) {
		while (!world_first())
			world_pass_ms(1);
		world_reply(world_first()->verb, STORE_REFUSED);
	}
	world_extend(&extend, acquire_a.token, 60);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	world_pass_ms(20);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 0);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* Each failure doubles the pause, and an outage may end several commands in the same moment. */
START_TEST(renewal_of_a_short_lease_is_retried_before_it_expires)
{
	int n = 0;

	world_begin();
	world_hold_ttl(&acquire_a, &a, 300, true);
	while (a.n_lost == 0) {
		if (world_first()) {
			world_reply(world_first()->verb, STORE_REFUSED);
			n++;
		}
		world_pass_ms(1);
	}
	/* From a third of the lease on: 200 ms, of which a quarter passes each time at
	 * most. */
	ck_assert_int_ge(n, 8);
	while (world_n_open())
		world_reply(world_first()->verb, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(extension_does_not_wait_for_a_check)
{
	world_settings.handoff = HANDOFF_LOCAL;
	world_begin();
	world_hold_ttl(&acquire_a, &a, 1000, false);
	world_pass_ms(340);
	world_expect(STORE_CHECK);
	/* The next request relies on the claim. */
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 2);
	ck_assert_int_eq(TAILQ_NEXT(world_first(), entry)->verb, STORE_EXTEND);
	world_reply(STORE_CHECK, STORE_OK);
	world_reply(STORE_EXTEND, STORE_OK);
	request_cancel(&acquire_b.request);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ waiters and tries */

START_TEST(request_at_a_reused_address_gets_its_own_terms)
{
	world_begin();
	world_acquire_ttl(&acquire_a, &a, CLOCK_NEVER, 1000, false);
	world_expect(STORE_ACQUIRE);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	OUTCOME(acquire_a, OUTCOME_CANCELLED);
	world_acquire_ttl(&acquire_a, &b, CLOCK_NEVER, 60000, false);
	world_answer_ok(STORE_ACQUIRE, 1);
	ck_assert(!acquire_a.done);
	ck_assert_int_eq(world_expect(STORE_REPLACE)->ttl_ms, 60000);
	world_answer_ok(STORE_REPLACE, 2);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_int_gt(view_first_lock_left_us(world_mutex()), 50 * SECOND_US);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(waiter_gets_at_least_one_poll_before_it_times_out)
{
	world_begin();
	wait_elsewhere(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 5);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(5);
	ck_assert(!acquire_b.done);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(try_during_another_hosts_turn_is_refused_as_locked)
{
	world_settings.handoff_limit = 1;
	world_settings.command_timeout_ms = 50;
	world_begin();
	world_hold(&acquire_a, &a);
	for (unsigned i = 0;; i++) {
		ck_assert_uint_lt(i, 5);
		world_acquire(&acquire_b, &b, CLOCK_NEVER);
		world_release(&release, acquire_a.token);
		if (world_first()->verb == STORE_RELEASE)
			break;
		world_first()->contenders = 1;
		world_answer_ok(STORE_REPLACE, 8 + i);
		OUTCOME(acquire_b, OUTCOME_OK);
		acquire_a = acquire_b;
	}
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	world_acquire(&acquire_c, &c, 0);
	world_pass_ms(50);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(try_that_times_out_behind_contenders_is_refused_as_locked)
{
	world_settings.command_timeout_ms = 50;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->acquire.contested = true;
	/* That attempt is not for it, and the next one begins late. */
	world_acquire(&acquire_b, &b, 0);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(49);
	ck_assert(!acquire_b.done);
	world_expect(STORE_ACQUIRE);
	world_pass_ms(1);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* Both in the moment in which a daemon went on that had been stopped. */
START_TEST(try_is_not_refused_because_of_earlier_contenders)
{
	world_settings.command_timeout_ms = 50;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->acquire.contested = true;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_acquire(&acquire_b, &b, 0);
	world_pass_ms(50);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(try_times_out_as_locked_behind_a_lingering_claim)
{
	world_settings.linger_ms = 200;
	world_settings.command_timeout_ms = 10;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	for (int i = 0; i < 10; i++) {
		ck_assert(!acquire_a.done);
		if (world_first()) {
			world_expect(STORE_ACQUIRE)->receivers = 1;
			world_reply(STORE_ACQUIRE, STORE_HELD);
		}
		world_pass_ms(1);
	}
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(waiter_that_met_only_contenders_polls_again_at_its_timeout)
{
	world_begin();
	world_acquire(&acquire_a, &a, 1);
	world_expect(STORE_ACQUIRE)->acquire.contested = true;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(1);
	ck_assert(!acquire_a.done);
	world_pass_ms(40);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_claim_for_a_departed_client_does_not_refuse_the_next)
{
	world_settings.announce = true;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_acquire(&acquire_b, &b, 1);
	acquire_b.request.announce = "pid=2";
	request_cancel(&acquire_a.request);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(1);
	ck_assert(!acquire_b.done);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(foreign_cooldown_is_not_reported_as_a_local_release)
{
	world_settings.hold_ms = 100;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	acquire_a.request.options.hold_ms = -1;
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release(&release, acquire_a.token);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_acquire(&acquire_b, &b, 0);
	world_reply_resting(STORE_ACQUIRE, 99);
	ck_assert_ptr_nonnull(strstr(acquire_b.request.text, "released 0.0 s ago"));
	world_pass_ms(150);
	world_acquire(&acquire_b, &b, 0);
	world_reply_resting(STORE_ACQUIRE, 90);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	ck_assert_ptr_null(strstr(acquire_b.request.text, " ago"));
	world_end();
}
END_TEST

START_TEST(waiters_for_a_lingering_lock_listen_instead_of_polling)
{
	struct store_op *op;

	world_settings.linger_ms = 50;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	op = world_expect(STORE_ACQUIRE);
	ck_assert(op->want);
	op->receivers = 1;
	world_answer(op, STORE_HELD);
	world_watch_ready();
	op = world_expect(STORE_ACQUIRE);
	op->receivers = 1;
	world_answer(op, STORE_HELD);
	world_pass_ms(900);
	ck_assert_uint_eq(world_n_open(), 0);
	world_message(STORE_MESSAGE_FREE);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK); /* it lingers here now */
	world_pass_ms(50);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(query_about_a_lingering_lock_always_ends_in_20_ms)
{
	struct store_op *op;

	world_settings.linger_ms = 50;
	world_begin();
	exists = second_exists = (struct call){0};
	world_request(&exists, REQUEST_EXISTS);
	op = world_expect(STORE_LOOK);
	op->receivers = 1;
	world_answer(op, STORE_HELD);
	ck_assert(!exists.done);
	/* A later request does not get the answer of a look that began before it. */
	world_request(&second_exists, REQUEST_EXISTS);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(second_exists, OUTCOME_OK);
	ck_assert(!second_exists.request.locked);
	world_pass_ms(20);
	world_expect(STORE_LOOK);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked);
	world_reply(STORE_LOOK, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(a_break_does_not_wait_for_its_own_message)
{
	world_begin();
	wait_elsewhere(&acquire_a, &a);
	breaking = (struct call){0};
	world_request(&breaking, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	OUTCOME(breaking, OUTCOME_OK);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(waiter_notifies_a_quicker_daemon_at_once)
{
	world_settings.fence = false;
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_watch_ready();
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert(world_expect(STORE_ACQUIRE)->acquire.plain);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	/* No watch will become ready on which it would ask again. */
	ck_assert(world_expect(STORE_ACQUIRE)->want);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ fences */

static void configure_family(void)
{
	struct section *sections[] = {
		world_section("order-*", "orders:{name}", &world_settings),
		world_section("other-*", "others:{name}", &world_settings),
	};

	table_configure(table, sections, 2);
	table_deliver(table);
}

static void acquire_member(struct call *call, struct client *client)
{
	*call = (struct call){.request = {.owner = &client->holder, .acquirer = &client->holder}};
	call->request.done = acquire_a.request.done;
	mutex_request(table_find(table, "order-1", 7), &call->request, REQUEST_ACQUIRE);
	table_deliver(table);
}

START_TEST(a_fence_seen_by_a_member_outlives_it_and_a_reload)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0); /* for its done() */
	world_reply(STORE_ACQUIRE, STORE_HELD);
	configure_family();
	acquire_member(&acquire_b, &b);
	world_answer_ok(STORE_ACQUIRE, 4711);
	OUTCOME(acquire_b, OUTCOME_OK);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	for (unsigned i = 0; i < TABLE_IDLE_MAX + 1000; i++) {
		char name[20];

		snprintf(name, sizeof(name), "other-%u", i);
		table_find(table, name, strlen(name));
		table_deliver(table);
	}
	ck_assert_ptr_null(table_peek(table, "order-1", 7));
	configure_family();
	acquire_member(&acquire_c, &c);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->fence.floor, 4711);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ tokens that come back */

/*
 * `old` is held, and an ACQUIRE of it may run yet; as may a REPLACE by `next`, which was lost on
 * the way to client b and has just been sent again.
 */
static void lose_acquire_and_replace(char *old, char *next)
{
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	world_pass_ms(20);
	strcpy(old, world_expect(STORE_ACQUIRE)->value);
	world_first()->settled = false;
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	strcpy(next, world_expect(STORE_REPLACE)->next);
	world_first()->settled = false;
	world_reply(STORE_REPLACE, STORE_UNKNOWN);
	world_pass_ms(20);
	world_expect(STORE_REPLACE)->settled = false;
}

/* Within the next two seconds both tokens are removed, for the last time. */
static void expect_removals(const char *old, const char *next)
{
	unsigned n_old = 0, n_next = 0;

	for (int i = 0; i < 200; i++) {
		world_pass_ms(10);
		while (world_first()) {
			n_old += !strcmp(world_expect(STORE_RELEASE)->value, old);
			n_next += !strcmp(world_first()->value, next);
			world_reply(STORE_RELEASE, STORE_GONE);
		}
	}
	ck_assert_uint_eq(n_old, 1);
	ck_assert_uint_eq(n_next, 1);
}

START_TEST(lost_replace_may_arrive_after_its_value_returns)
{
	char old[TOKEN_SIZE], next[TOKEN_SIZE];

	world_begin();
	lose_acquire_and_replace(old, next);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release(&release, acquire_b.token);
	world_expect(STORE_RELEASE)->settled = false;
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	expect_removals(old, next);
	world_end();
}
END_TEST

START_TEST(unmatched_replace_may_arrive_after_its_value_returns)
{
	char old[TOKEN_SIZE], next[TOKEN_SIZE];

	world_begin();
	lose_acquire_and_replace(old, next);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_REPLACE, STORE_GONE);
	OUTCOME(acquire_b, OUTCOME_CANCELLED);
	expect_removals(old, next);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ unknown outcomes */

START_TEST(a_partial_acquire_is_removed_again)
{
	char token[TOKEN_SIZE];
	struct store_op *op;

	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	strcpy(token, world_expect(STORE_ACQUIRE)->value);
	for (int i = 0; i < 3; i++) {
		op = world_expect(STORE_ACQUIRE);
		ck_assert_str_eq(op->value, token);
		op->leftover = true;
		world_answer(op, STORE_REFUSED);
		ck_assert_uint_eq(world_n_open(), 0);
		world_pass_ms(20 << (i + 1));
	}
	world_answer_ok(STORE_ACQUIRE, 5);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_str_eq(acquire_a.token, token);
	world_end();
}
END_TEST

/* Answers the removal that is open: some servers may have it still, or none has. */
static void answer_removal(const char *token, enum store_status status, bool left)
{
	struct store_op *op = world_expect(STORE_RELEASE);

	ck_assert_str_eq(op->value, token);
	ck_assert(op->release.thorough);
	op->leftover = left;
	world_answer(op, status);
}

START_TEST(value_is_removed_until_no_server_may_have_it)
{
	struct store_op *op;

	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	op = world_expect(STORE_RELEASE);
	ck_assert(!op->release.thorough);
	op->leftover = true;
	world_answer(op, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	answer_removal(acquire_a.token, STORE_GONE, true);
	for (int i = 0; i < 4; i++) {
		world_pass_ms((50 << i) - 1);
		ck_assert_uint_eq(world_n_open(), 0);
		world_pass_ms(1);
		answer_removal(acquire_a.token, STORE_GONE, true);
	}
	release_again_store_event(table, &world_store, STORE_EVENT_UP);
	world_pass_ms(0);
	answer_removal(acquire_a.token, STORE_GONE, false);
	world_pass_ms(60000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

START_TEST(value_on_some_servers_is_removed_until_it_expires)
{
	struct store_op *op;
	unsigned n = 0;

	world_begin();
	world_hold(&acquire_a, &a);
	world_release(&release, acquire_a.token);
	op = world_expect(STORE_RELEASE);
	op->leftover = true;
	world_answer(op, STORE_OK);
	while (world_n_open() > 0) {
		answer_removal(acquire_a.token, STORE_GONE, true);
		world_pass_ms(8000);
		n++;
	}
	ck_assert_uint_ge(n, 2);
	ck_assert_uint_le(n, 12);
	world_end();
}
END_TEST

START_TEST(removals_speed_up_once_late_commands_are_ruled_out)
{
	char value[TOKEN_SIZE];
	int64_t until_us;

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	strcpy(value, world_first()->value);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	while (!world_first())
		world_pass_ms(1);
	until_us = world_now_us + STORE_UNSETTLED_US;
	world_first()->settled = false;
	world_answer(world_first(), STORE_HELD);
	while (world_now_us < until_us) {
		world_pass_ms(10);
		if (world_first())
			answer_removal(value, STORE_GONE, true);
	}
	world_pass_ms(100);
	answer_removal(value, STORE_GONE, false);
	world_pass_ms(60000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

START_TEST(value_that_no_server_knew_is_forgotten)
{
	struct store_op *op;

	world_begin();
	world_release(&release, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	op = world_expect(STORE_RELEASE);
	op->leftover = true;
	world_answer(op, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_pass_ms(60000);
	ck_assert_uint_eq(world_n_open(), 0);
	/* Another daemon's is, once one had it. */
	world_release(&second_release, "BAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	op = world_expect(STORE_RELEASE);
	op->leftover = true;
	world_answer(op, STORE_OK);
	OUTCOME(second_release, OUTCOME_OK);
	world_pass_ms(50);
	answer_removal(second_release.request.token, STORE_GONE, false);
	world_end();
}
END_TEST

START_TEST(handoff_removes_the_old_value_from_all_possible_servers)
{
	struct store_op *op;

	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	op = world_expect(STORE_REPLACE);
	op->leftover = true;
	world_answer(op, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	answer_removal(acquire_a.token, STORE_GONE, false);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(lock_lost_on_most_servers_is_removed_from_the_others)
{
	world_be_several(false);
	world_begin();
	world_hold(&acquire_a, &a);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(a.n_lost, 1);
	answer_removal(acquire_a.token, STORE_OK, false);
	world_end();
}
END_TEST

static void expect_removal(const char *token, enum store_status status)
{
	struct store_op *op = world_expect(STORE_RELEASE);

	ck_assert_str_eq(op->value, token);
	world_answer(op, status);
}

START_TEST(a_claim_whose_release_is_not_answered_counts_as_a_lock)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	for (int i = 0; i < 3; i++) {
		world_pass_ms(1000);
		world_reply(STORE_RELEASE, STORE_UNKNOWN);
	}
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	ck_assert_uint_eq(world_store.n_unreleased, 1);
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_GONE);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 0);
	ck_assert_uint_eq(world_store.n_unreleased, 0);
	world_end();
}
END_TEST

START_TEST(a_store_that_releases_nothing_gets_no_new_claims)
{
	world_begin();
	world_store.n_unreleased = UNRELEASED_MAX;
	world_acquire(&acquire_a, &a, 1000);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(world_n_open(), 0);
	world_store.n_unreleased--;
	world_hold(&acquire_a, &a);
	world_release_ok(acquire_a.token);
	world_store.n_unreleased = 0;
	world_end();
}
END_TEST

START_TEST(failover_repeats_the_release_of_released_and_replaced_values)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 1000);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(99);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 2);
	expect_removal(acquire_b.token, STORE_GONE);
	expect_removal(acquire_a.token, STORE_OK);
	world_pass_ms(1000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

START_TEST(failover_restores_a_slots_cooldown_at_its_own_key)
{
	char key[64];

	world_settings.n_slots = 3;
	world_settings.hold_ms = 900;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	acquire_a.request.options.hold_ms = -1;
	world_give_slot(2, 7);
	world_release(&release, acquire_a.token);
	snprintf(key, sizeof(key), "%s", world_expect(STORE_COOLDOWN)->key->key);
	world_reply(STORE_COOLDOWN, STORE_OK);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(100);
	ck_assert_str_eq(world_expect(STORE_COOLDOWN)->key->key, key);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_end();
}
END_TEST

START_TEST(failover_repeats_the_release_after_a_failed_replace)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, 1000);
	world_release(&release, acquire_a.token);
	request_cancel(&acquire_b.request);
	world_reply(STORE_REPLACE, STORE_HELD);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(100);
	expect_removal(acquire_a.token, STORE_OK);
	world_end();
}
END_TEST

START_TEST(several_failovers_share_the_cleanup_of_a_value)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release_ok(acquire_a.token);
	for (int i = 0; i < 5; i++) {
		release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
		world_pass_ms(100);
		ck_assert_uint_le(world_n_open(), 1);
		if (world_first())
			expect_removal(acquire_a.token, STORE_REFUSED);
	}
	while (!world_first())
		world_pass_ms(1);
	expect_removal(acquire_a.token, STORE_OK);
	world_pass_ms(10000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

START_TEST(cleanup_from_before_a_failover_is_sent_again)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release_ok(acquire_a.token);
	for (int i = 0; i < 3; i++) {
		release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
		world_pass_ms(150);
		ck_assert_uint_eq(world_n_open(), 1);
	}
	expect_removal(acquire_a.token, STORE_GONE);
	world_pass_ms(1);
	expect_removal(acquire_a.token, STORE_OK);
	world_pass_ms(10000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

START_TEST(waiter_gets_a_lock_that_a_failover_had_restored)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_release_ok(acquire_a.token);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_acquire(&acquire_b, &b, 60000);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(100);
	expect_removal(acquire_a.token, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 9);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

/* A server that has missed the EXTEND keeps the value for an hour. */
static void hold_shortened_lock_at_quorum(void)
{
	world_begin();
	world_be_several(false);
	world_hold_ttl(&acquire_a, &a, 3600000, false);
	world_extend(&extend, acquire_a.token, 300);
	world_reply(STORE_EXTEND, STORE_OK);
}

START_TEST(the_release_of_a_shortened_lock_is_retried_after_its_lease)
{
	hold_shortened_lock_at_quorum();
	world_release(&release, acquire_a.token);
	world_pass_ms(400);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	world_pass_ms(100);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(a_shortened_lock_that_expires_is_removed_from_all_servers)
{
	hold_shortened_lock_at_quorum();
	world_jump_ms(400);
	ck_assert_uint_eq(a.n_lost, 1);
	answer_removal(acquire_a.token, STORE_GONE, false);
	world_end();
}
END_TEST

START_TEST(a_broken_lock_is_removed_from_servers_that_did_not_confirm)
{
	static const char token[] = "CAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	struct store_op *op;

	world_begin();
	world_request(&breaking, REQUEST_BREAK);
	op = world_expect(STORE_BREAK);
	op->leftover = true;
	op->broken = token;
	world_answer(op, STORE_OK);
	OUTCOME(breaking, OUTCOME_OK);
	answer_removal(token, STORE_GONE, true);
	world_pass_ms(50);
	answer_removal(token, STORE_OK, false);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/regressions");
	TCase *tc;

	tc = tcase_create("leases");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, claim_is_not_shortened_to_one_holders_lease);
	tcase_add_test(tc, short_lock_in_a_long_claim_renews_without_a_command);
	tcase_add_test(tc, later_of_two_open_extensions_wins_even_if_shorter);
	tcase_add_test(tc, extension_does_not_wait_for_the_previous_holders_extension);
	tcase_add_test(tc, shortened_lock_is_checked_within_a_third_of_its_lease);
	tcase_add_test(tc, a_lease_renewed_at_the_last_moment_is_announced_again);
	tcase_add_test(tc, a_late_extension_is_removed_however_long_that_takes);
	tcase_add_test(tc, release_of_a_foreign_token_is_sent_once);
	tcase_add_test(tc, short_lease_on_a_longer_key_is_renewed_in_time);
	tcase_add_test(tc, a_key_that_outlasts_its_holder_is_removed);
	tcase_add_test(tc, claim_shorter_than_the_next_hold_gets_no_local_handoff);
	tcase_add_test(tc, shortened_lock_is_renewed_in_time_after_a_failed_renewal);
	tcase_add_test(tc, renewal_of_a_short_lease_is_retried_before_it_expires);
	tcase_add_test(tc, extension_does_not_wait_for_a_check);

	tc = tcase_create("waiters and tries");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, request_at_a_reused_address_gets_its_own_terms);
	tcase_add_test(tc, waiter_gets_at_least_one_poll_before_it_times_out);
	tcase_add_test(tc, try_during_another_hosts_turn_is_refused_as_locked);
	tcase_add_test(tc, try_that_times_out_behind_contenders_is_refused_as_locked);
	tcase_add_test(tc, try_is_not_refused_because_of_earlier_contenders);
	tcase_add_test(tc, try_times_out_as_locked_behind_a_lingering_claim);
	tcase_add_test(tc, waiter_that_met_only_contenders_polls_again_at_its_timeout);
	tcase_add_test(tc, a_claim_for_a_departed_client_does_not_refuse_the_next);
	tcase_add_test(tc, foreign_cooldown_is_not_reported_as_a_local_release);
	tcase_add_test(tc, waiters_for_a_lingering_lock_listen_instead_of_polling);
	tcase_add_test(tc, query_about_a_lingering_lock_always_ends_in_20_ms);
	tcase_add_test(tc, a_break_does_not_wait_for_its_own_message);
	tcase_add_test(tc, waiter_notifies_a_quicker_daemon_at_once);

	tc = tcase_create("fences");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, a_fence_seen_by_a_member_outlives_it_and_a_reload);

	tc = tcase_create("strings that come back");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, lost_replace_may_arrive_after_its_value_returns);
	tcase_add_test(tc, unmatched_replace_may_arrive_after_its_value_returns);

	tc = tcase_create("unknown outcomes");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, a_partial_acquire_is_removed_again);
	tcase_add_test(tc, value_is_removed_until_no_server_may_have_it);
	tcase_add_test(tc, value_on_some_servers_is_removed_until_it_expires);
	tcase_add_test(tc, removals_speed_up_once_late_commands_are_ruled_out);
	tcase_add_test(tc, value_that_no_server_knew_is_forgotten);
	tcase_add_test(tc, handoff_removes_the_old_value_from_all_possible_servers);
	tcase_add_test(tc, lock_lost_on_most_servers_is_removed_from_the_others);
	tcase_add_test(tc, the_release_of_a_shortened_lock_is_retried_after_its_lease);
	tcase_add_test(tc, a_shortened_lock_that_expires_is_removed_from_all_servers);
	tcase_add_test(tc, a_broken_lock_is_removed_from_servers_that_did_not_confirm);
	tcase_add_test(tc, a_claim_whose_release_is_not_answered_counts_as_a_lock);
	tcase_add_test(tc, a_store_that_releases_nothing_gets_no_new_claims);
	tcase_add_test(tc, failover_repeats_the_release_of_released_and_replaced_values);
	tcase_add_test(tc, failover_restores_a_slots_cooldown_at_its_own_key);
	tcase_add_test(tc, failover_repeats_the_release_after_a_failed_replace);
	tcase_add_test(tc, several_failovers_share_the_cleanup_of_a_value);
	tcase_add_test(tc, cleanup_from_before_a_failover_is_sent_again);
	tcase_add_test(tc, waiter_gets_a_lock_that_a_failover_had_restored);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
