/* SPDX-License-Identifier: MIT */
/* Upgrades: a table is saved, and a new process loads it. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "core/adopt.h"
#include "core/state/view.h"
#include "core/upgrade/table_save.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ held locks */

START_TEST(a_held_lock_stays_held_with_its_lease_and_fence)
{
	char token[TOKEN_SIZE];
	int64_t left_us;

	upgrade_begin();
	upgrade_hold(0);
	strcpy(token, call_of(0)->token);
	world_pass_ms(1000);
	left_us = view_first_lock_left_us(world_mutex());
	upgrade();
	ck_assert_ptr_nonnull(view_first_lock(world_mutex()));
	ck_assert_str_eq(view_first_lock(world_mutex())->token, token);
	ck_assert_int_eq(view_first_lock(world_mutex())->fence, 7 * 1024);
	ck_assert_int_eq(view_first_lock_left_us(world_mutex()), left_us);
	ck_assert_ptr_eq(view_first_lock(world_mutex())->owner, &client_of(0)->holder);
	ck_assert_ptr_eq(view_first_lock(world_mutex())->acquirer, &client_of(0)->holder);
	world_release(call_of(1), token);
	world_reply(STORE_RELEASE, STORE_OK);
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(a_late_answer_still_lengthens_the_cleanup_after_an_upgrade)
{
	int64_t answered_us;

	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	world_pass_ms(100);
	answered_us = world_now_us;
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(100);
	upgrade();
	ck_assert_int_eq(view_lock_claim(view_first_lock(world_mutex()))->lease.by_us, answered_us);
	upgrade_end();
}
END_TEST

START_TEST(renewal_continues)
{
	world_settings.renew = true;
	upgrade_begin();
	upgrade_hold(0);
	world_pass_ms(2000);
	upgrade();
	for (int i = 0; i < 3; i++) {
		while (!world_n_open())
			world_pass_ms(100);
		world_reply(STORE_EXTEND, STORE_OK);
	}
	ck_assert_int_ge(view_first_lock_left_us(world_mutex()), 9000000);
	ck_assert_uint_eq(client_of(0)->n_lost, 0);
	upgrade_end();
}
END_TEST

START_TEST(pending_renewal_is_sent_again)
{
	world_settings.renew = true;
	upgrade_begin();
	upgrade_hold(0);
	while (!world_n_open())
		world_pass_ms(10);
	world_expect(STORE_EXTEND);
	upgrade();
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex()));
	upgrade_end();
}
END_TEST

START_TEST(held_locks_are_verified_at_once)
{
	struct record_writer writer;
	char why[160];

	upgrade_begin();
	upgrade_hold(0);
	upgrade_save(&writer);
	upgrade_end_process();
	table = world_table("key");
	ck_assert(upgrade_load(writer.data, writer.len, why, sizeof(why)));
	record_writer_deinit(&writer);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	ck_assert_int_eq(client_of(0)->reason, LOST_REPLACED);
	upgrade_end();
}
END_TEST

START_TEST(expiry_warning_is_sent_once)
{
	upgrade_begin();
	upgrade_hold(0);
	while (!client_of(0)->n_expiring) {
		world_pass_ms(10);
		while (world_n_open())
			world_reply(STORE_CHECK, STORE_OK);
	}
	upgrade();
	for (int i = 0; i < 100; i++) {
		world_pass_ms(10);
		while (world_n_open())
			world_reply(STORE_CHECK, STORE_OK);
	}
	ck_assert_uint_eq(client_of(0)->n_expiring, 1);
	upgrade_end();
}
END_TEST

START_TEST(unsent_expiry_warning_is_sent_after_the_upgrade)
{
	upgrade_begin();
	upgrade_hold(0);
	upgrade();
	for (int i = 0; i < 700; i++) {
		world_pass_ms(10);
		while (world_n_open())
			world_reply(STORE_CHECK, STORE_OK);
	}
	ck_assert_uint_eq(client_of(0)->n_expiring, 1);
	upgrade_end();
}
END_TEST

START_TEST(a_lease_that_ends_meanwhile_is_lost)
{
	struct record_writer writer;
	char why[160];

	upgrade_begin();
	upgrade_hold(0);
	upgrade_save(&writer);
	upgrade_end_process();
	world_now_us += INT64_C(11000000);
	table = world_table("key");
	ck_assert(upgrade_load(writer.data, writer.len, why, sizeof(why)));
	record_writer_deinit(&writer);
	world_pass_ms(0);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	ck_assert_int_eq(client_of(0)->reason, LOST_EXPIRED);
	upgrade_end();
}
END_TEST

START_TEST(lost_lock_stays_dead_while_its_key_may_exist)
{
	upgrade_begin();
	upgrade_hold(0);
	while (!client_of(0)->n_lost) {
		world_pass_ms(10);
		while (world_n_open())
			world_reply(STORE_CHECK, STORE_OK);
	}
	upgrade();
	world_release(call_of(1), call_of(0)->token);
	expect_done(1, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_open(), 0);
	upgrade_end();
}
END_TEST

START_TEST(local_handoffs_continue_within_the_lease_of_the_claim)
{
	int64_t fence;

	world_settings.handoff = HANDOFF_LOCAL;
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 5000);
	fence = call_of(0)->fence;
	upgrade();
	world_release(call_of(2), call_of(0)->token);
	expect_done(2, OUTCOME_OK);
	expect_done(1, OUTCOME_OK);
	ck_assert_int_eq(call_of(1)->fence, fence + 1);
	upgrade_end();
}
END_TEST

START_TEST(detached_lock_stays)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	/* As if it had been asked for so. */
	world_release(call_of(1), call_of(0)->token);
	world_reply(STORE_RELEASE, STORE_OK);
	*call_of(0) = (struct call){
		.request = {.owner = table_nobody(table), .acquirer = &client_of(0)->holder}};
	call_of(0)->request.done = call_of(1)->request.done;
	mutex_request(world_mutex(), &call_of(0)->request, REQUEST_ACQUIRE);
	world_answer_ok(STORE_ACQUIRE, 8);
	call_of(0)->request.owner = NULL;
	upgrade();
	ck_assert_ptr_eq(view_first_lock(world_mutex())->owner, table_nobody(table));
	table_drop_holder(table, &client_of(0)->holder);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex()));
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ who waits */

START_TEST(waiters_keep_their_order)
{
	upgrade_begin();
	upgrade_hold(0);
	for (int i = 1; i < 5; i++)
		world_acquire(call_of(i), client_of(i), i == 3 ? CLOCK_NEVER : 60000);
	upgrade();
	ck_assert_uint_eq(view_n_waiters(world_mutex()), 4);
	for (int i = 1; i < 5; i++) {
		world_release(call_of(7), call_of(i - 1)->token);
		world_answer_ok(STORE_REPLACE, 10 + i);
		expect_done(7, OUTCOME_OK);
		expect_done(i, OUTCOME_OK);
		for (int j = i + 1; j < 5; j++)
			ck_assert(!call_of(j)->done);
		if (i == 2)
			upgrade();
	}
	upgrade_end();
}
END_TEST

START_TEST(waiter_excludes_others_for_the_time_it_announced)
{
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	call_of(1)->request.options.hold_ms = 5000;
	upgrade();
	table_drop_holder(table, &client_of(0)->holder);
	world_answer_ok(STORE_REPLACE, 8);
	expect_done(1, OUTCOME_OK);
	table_drop_holder(table, &client_of(1)->holder);
	world_reply(STORE_COOLDOWN, STORE_OK);
	upgrade_end();
}
END_TEST

START_TEST(waiter_keeps_its_waiting_time)
{
	int64_t arrived_us;

	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	arrived_us = world_now_us;
	world_pass_ms(500);
	upgrade();
	ck_assert_int_eq(view_waiting_since_us(world_mutex()), arrived_us);
	upgrade_end();
}
END_TEST

START_TEST(wait_keeps_its_deadline)
{
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 2000);
	world_pass_ms(1500);
	upgrade();
	world_pass_ms(499);
	ck_assert(!call_of(1)->done);
	world_pass_ms(1);
	expect_done(1, OUTCOME_ALREADY_LOCKED);
	upgrade_end();
}
END_TEST

START_TEST(long_pause_is_not_reported_as_a_silent_store)
{
	struct record_writer writer;
	char why[160];

	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	world_expect(STORE_ACQUIRE);
	upgrade_save(&writer);
	upgrade_end_process();
	call_of(0)->done = false;
	world_now_us += 2 * world_settings.command_timeout_ms * 1000;
	table = world_table("key");
	ck_assert(upgrade_load(writer.data, writer.len, why, sizeof(why)));
	record_writer_deinit(&writer);
	world_pass_ms(0);
	ck_assert(!call_of(0)->done);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(a_waiter_for_a_slot_beside_shared_holders_continues)
{
	upgrade_begin();
	world_share(call_of(0), client_of(0), 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_settings.n_slots = 2;
	world_reload("key");
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_reply(STORE_CHECK, STORE_OK);
	upgrade();
	ck_assert(!call_of(1)->done);
	upgrade_end();
}
END_TEST

START_TEST(waiters_for_a_foreign_lock_poll_after_subscribing)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 60000);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	upgrade();
	ck_assert_uint_eq(world_n_open(), 0);
	world_watch_ready();
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(waiters_for_a_foreign_lock_poll_at_its_expiry)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 60000);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	upgrade();
	world_pass_ms(1500);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(open_release_of_a_foreign_token_does_not_refuse_another)
{
	static const char foreign[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

	upgrade_begin();
	world_release(call_of(0), foreign);
	upgrade();
	world_pass_ms(0);
	world_release(call_of(1), foreign);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	world_reply(STORE_RELEASE, STORE_OK);
	expect_done(0, OUTCOME_UNAVAILABLE);
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(daemon_that_yields_to_others_keeps_yielding)
{
	world_settings.handoff_limit = 1;
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 60000);
	world_release(call_of(2), call_of(0)->token);
	world_expect(STORE_REPLACE)->contenders = 1;
	world_answer_ok(STORE_REPLACE, 8);
	world_acquire(call_of(3), client_of(3), 60000);
	world_release(call_of(2), call_of(1)->token);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	upgrade();
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_YIELDING);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(100);
	world_answer_ok(STORE_ACQUIRE, 9);
	expect_done(3, OUTCOME_OK);
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ what is under way */

START_TEST(pending_acquire_is_settled_with_its_own_value)
{
	char token[TOKEN_SIZE];

	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 5000);
	strcpy(token, world_expect(STORE_ACQUIRE)->value);
	upgrade();
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->value, token);
	ck_assert(!world_first()->acquire.plain);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	ck_assert_str_eq(call_of(0)->token, token);
	upgrade_end();
}
END_TEST

START_TEST(an_open_acquire_is_granted_on_its_terms_after_the_upgrade)
{
	world_settings.handoff = HANDOFF_LOCAL;
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 5000);
	world_expect(STORE_ACQUIRE);
	upgrade();
	world_expect(STORE_ACQUIRE);
	world_pass_ms(100);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	/* Its time counts from the command, so that the store needs no more of it. */
	ck_assert_int_eq(view_first_lock(world_mutex())->lease.from_us, world_now_us - 100 * MS_US);
	upgrade_end();
}
END_TEST

START_TEST(value_that_may_arrive_late_is_removed_repeatedly)
{
	char token[TOKEN_SIZE];

	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	strcpy(token, world_expect(STORE_ACQUIRE)->value);
	upgrade();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	expect_done(0, OUTCOME_ALREADY_LOCKED);
	/* The command of before may be carried out later, whatever the store says of its
	 * own. */
	for (int i = 0; i < 3; i++) {
		world_pass_ms(1000);
		ck_assert_str_eq(world_expect(STORE_RELEASE)->value, token);
		world_reply(STORE_RELEASE, STORE_HELD);
		if (i == 1)
			upgrade();
	}
	upgrade_end();
}
END_TEST

START_TEST(a_lost_command_may_arrive_late_although_none_is_open)
{
	char token[TOKEN_SIZE];
	struct store_op *op;

	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	op = world_expect(STORE_ACQUIRE);
	strcpy(token, op->value);
	op->settled = false;
	world_answer(op, STORE_UNKNOWN);
	expect_done(0, OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(world_n_open(), 0);
	upgrade();
	/* The stores of this process know of no lost connection. */
	for (int i = 0; i < 3; i++) {
		world_pass_ms(1100);
		ck_assert_str_eq(world_expect(STORE_RELEASE)->value, token);
		world_reply(STORE_RELEASE, STORE_GONE);
	}
	upgrade_end();
}
END_TEST

START_TEST(a_waiter_gets_the_lock_when_a_late_value_is_removed)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	world_expect(STORE_ACQUIRE)->settled = false;
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	expect_done(0, OUTCOME_UNAVAILABLE);
	world_pass_ms(30);
	world_expect(STORE_RELEASE)->settled = false;
	world_reply(STORE_RELEASE, STORE_GONE);
	upgrade();
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_OK);
	/* Nobody else tells of what we release. */
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(unsent_acquire_is_not_in_doubt)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	ck_assert(!world_first()->written);
	upgrade();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	expect_done(0, OUTCOME_ALREADY_LOCKED);
	world_pass_ms(5000);
	ck_assert_uint_eq(world_n_open(), 0);
	upgrade_end();
}
END_TEST

START_TEST(pending_handoff_is_settled_with_the_same_values)
{
	char value[TOKEN_SIZE], next[TOKEN_SIZE];

	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 5000);
	world_release(call_of(2), call_of(0)->token);
	strcpy(value, world_expect(STORE_REPLACE)->value);
	strcpy(next, world_first()->next);
	upgrade();
	ck_assert_str_eq(world_expect(STORE_REPLACE)->value, value);
	ck_assert_str_eq(world_first()->next, next);
	ck_assert(!call_of(2)->done);
	world_answer_ok(STORE_REPLACE, 8);
	expect_done(2, OUTCOME_OK);
	expect_done(1, OUTCOME_OK);
	ck_assert_str_eq(call_of(1)->token, next);
	upgrade_end();
}
END_TEST

START_TEST(a_partial_acquire_is_released_on_all_servers)
{
	char token[TOKEN_SIZE];

	upgrade_begin();
	world_be_several(false);
	world_acquire(call_of(0), client_of(0), 5000);
	strcpy(token, world_expect(STORE_ACQUIRE)->value);
	/* Some have got it, of which this process knows, and the next one does not. */
	world_first()->leftover = true;
	world_reply(STORE_ACQUIRE, STORE_REFUSED);
	ck_assert_uint_eq(world_n_open(), 0);
	upgrade();
	world_pass_ms(20);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, token);
	world_reply(STORE_RELEASE, STORE_GONE);
	ck_assert_str_ne(world_expect(STORE_ACQUIRE)->value, token);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(quorum_handoff_is_abandoned_for_both_values)
{
	char value[TOKEN_SIZE], next[TOKEN_SIZE];

	upgrade_begin();
	world_be_several(false);
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 5000);
	world_release(call_of(2), call_of(0)->token);
	strcpy(value, world_expect(STORE_REPLACE)->value);
	strcpy(next, world_first()->next);
	upgrade();
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, next);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, value);
	ck_assert(!call_of(2)->done);
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_done(2, OUTCOME_OK);
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(stale_handoff_is_abandoned_and_its_release_answered)
{
	struct record_writer writer;
	char why[160];

	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 500000);
	world_release(call_of(2), call_of(0)->token);
	world_expect(STORE_REPLACE);
	upgrade_save(&writer);
	upgrade_end_process();
	call_of(1)->done = call_of(2)->done = false;
	world_now_us += INT64_C(80000000); /* the machine slept */
	table = world_table("key");
	ck_assert(upgrade_load(writer.data, writer.len, why, sizeof(why)));
	record_writer_deinit(&writer);
	world_pass_ms(0);
	expect_done(2, OUTCOME_UNAVAILABLE);
	while (!call_of(1)->done) {
		if (world_first()->verb == STORE_ACQUIRE)
			world_answer_ok(STORE_ACQUIRE, 9);
		else
			world_reply(STORE_RELEASE, STORE_GONE);
	}
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(pending_release_is_sent_again_and_may_have_happened)
{
	upgrade_begin();
	upgrade_hold(0);
	world_release(call_of(1), call_of(0)->token);
	world_expect(STORE_RELEASE);
	upgrade();
	ck_assert(!call_of(1)->done);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, call_of(0)->token);
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_done(1, OUTCOME_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	upgrade_end();
}
END_TEST

START_TEST(unsent_release_cannot_have_happened)
{
	upgrade_begin();
	world_release(call_of(0), "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	upgrade();
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_done(0, OUTCOME_UNLOCK_FAIL);
	upgrade_end();
}
END_TEST

/* One field marks an ACQUIRE that is to be settled, and another a release. */
START_TEST(pending_commands_are_saved_as_repeats)
{
	struct record_writer writer;

	upgrade_begin();
	upgrade_hold(0);
	world_release(call_of(1), call_of(0)->token);
	world_expect(STORE_RELEASE);
	upgrade_save(&writer);
	ck_assert_ptr_nonnull(upgrade_find(&writer, " release_repeated=1"));
	ck_assert_ptr_null(upgrade_find(&writer, " settling="));
	record_writer_deinit(&writer);
	world_reply(STORE_RELEASE, STORE_OK);
	world_acquire(call_of(2), client_of(2), 0);
	world_expect(STORE_ACQUIRE);
	upgrade_save(&writer);
	ck_assert_ptr_nonnull(upgrade_find(&writer, " settling=1"));
	record_writer_deinit(&writer);
	upgrade_end();
}
END_TEST

START_TEST(a_release_behind_an_extension_is_sent_until_it_is_answered)
{
	upgrade_begin();
	upgrade_hold(0);
	strcpy(call_of(1)->request.token, call_of(0)->token);
	call_of(1)->request.options.ttl_ms = 100000;
	world_request(call_of(1), REQUEST_EXTEND);
	world_expect(STORE_EXTEND);
	world_release(call_of(2), call_of(0)->token);
	upgrade();
	/* The extension may have been carried out: 10 s were the lock's own time. */
	for (int i = 0; i < 20; i++) {
		world_reply(STORE_RELEASE, STORE_UNKNOWN);
		world_pass_ms(1000);
	}
	world_reply(STORE_RELEASE, STORE_OK);
	upgrade_end();
}
END_TEST

START_TEST(release_without_a_client_continues)
{
	upgrade_begin();
	upgrade_hold(0);
	table_drop_holder(table, &client_of(0)->holder);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	upgrade();
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	upgrade_end();
}
END_TEST

START_TEST(a_release_of_another_daemons_lock_is_sent_again)
{
	static const char foreign[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

	upgrade_begin();
	world_release(call_of(0), foreign);
	world_expect(STORE_RELEASE);
	upgrade();
	ck_assert(!call_of(0)->done);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->value, foreign);
	world_reply(STORE_RELEASE, STORE_GONE);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(settling_continues_on_schedule)
{
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 60000);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_SETTLING);
	upgrade();
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_SETTLING);
	world_pass_ms(100);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	ck_assert_uint_eq(table_stats(table)->settled, 1);
	upgrade_end();
}
END_TEST

START_TEST(queries_and_extensions_are_sent_again)
{
	upgrade_begin();
	world_request(call_of(0), REQUEST_EXISTS);
	world_expect(STORE_LOOK);
	upgrade();
	world_reply(STORE_LOOK, STORE_HELD);
	expect_done(0, OUTCOME_OK);
	ck_assert(call_of(0)->request.locked);
	upgrade_hold(1);
	strcpy(call_of(2)->request.token, call_of(1)->token);
	call_of(2)->request.options.ttl_ms = 30000;
	world_request(call_of(2), REQUEST_EXTEND);
	world_expect(STORE_EXTEND);
	upgrade();
	ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, 30000);
	world_reply(STORE_EXTEND, STORE_OK);
	expect_done(2, OUTCOME_OK);
	ck_assert_int_ge(view_first_lock_left_us(world_mutex()), 29000000);
	upgrade_end();
}
END_TEST

START_TEST(break_is_not_sent_twice)
{
	unsigned n_breaks;

	upgrade_begin();
	world_request(call_of(0), REQUEST_BREAK);
	world_expect(STORE_BREAK);
	ck_assert_uint_eq(table_n_commands(table, &n_breaks), 1);
	ck_assert_uint_eq(n_breaks, 1);
	upgrade();
	expect_done(0, OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(world_n_open(), 0);
	upgrade_end();
}
END_TEST

START_TEST(lingering_claim_is_released)
{
	world_settings.linger_ms = 1000;
	upgrade_begin();
	world_acquire(call_of(0), client_of(0), 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_watch_ready();
	world_release(call_of(1), call_of(0)->token);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_LINGERING);
	upgrade();
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
	upgrade_end();
}
END_TEST

START_TEST(fences_keep_growing)
{
	upgrade_begin();
	upgrade_hold(0);
	world_release(call_of(1), call_of(0)->token);
	world_reply(STORE_RELEASE, STORE_OK);
	upgrade();
	world_acquire(call_of(2), client_of(2), 0);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->fence.floor, 7);
	upgrade_end();
}
END_TEST

START_TEST(counters_continue)
{
	upgrade_begin();
	upgrade_hold(0);
	upgrade();
	ck_assert_uint_eq(table_stats(table)->grants, 1);
	world_release(call_of(1), call_of(0)->token);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(table_stats(table)->releases, 1);
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ another configuration */

START_TEST(a_changed_key_takes_effect_at_the_release)
{
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 60000);
	upgrade_to("other");
	ck_assert_str_eq(view_key(world_mutex())->key, "key");
	world_release(call_of(2), call_of(0)->token);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "key");
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "other");
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(abandoned_key_gets_no_request_while_slots_are_pending)
{
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_release(call_of(2), call_of(0)->token);
	world_expect(STORE_REPLACE);
	world_request(call_of(3), REQUEST_EXISTS);
	ck_assert_uint_eq(world_n_open(), 2);
	world_settings.n_slots = 2;
	upgrade_to("other");
	ck_assert_uint_eq(world_n_open(), 2);
	world_reply(STORE_LOOK, STORE_GONE);
	world_reply(STORE_REPLACE, STORE_GONE);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "other");
	upgrade_end();
}
END_TEST

START_TEST(changed_key_waits_for_any_held_slot)
{
	world_settings.n_slots = 2;
	upgrade_begin();
	for (unsigned slot = 1; slot <= 2; slot++) {
		world_acquire(call_of((int)slot), client_of((int)slot), 0);
		world_expect(STORE_ACQUIRE)->acquire.slot_no = slot;
		world_answer_ok(STORE_ACQUIRE, 7);
	}
	world_release_ok(call_of(1)->token);
	upgrade_to("other");
	ck_assert_str_eq(view_key(world_mutex())->key, "key");
	world_release_ok(call_of(2)->token);
	ck_assert_str_eq(view_key(world_mutex())->key, "other");
	upgrade_end();
}
END_TEST

START_TEST(a_lock_adopted_at_a_former_key_stays_there)
{
	static const char left[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct lease lease = lease_make(1000000000, 10000000);
	struct claim claim = {.lease = lease, .slot_no = 3};
	struct lock lock = {.lease = lease, .slot_no = 3};
	struct mutex *mutex;

	upgrade_begin();
	mutex = adopt_recall_mutex(table, "m", 1, &world_store, "former", 3);
	strcpy(claim.value, left);
	strcpy(lock.token, left);
	lock.owner = &client_of(0)->holder;
	ck_assert_ptr_nonnull(adopt_lock(table, mutex, &lock, &claim));
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	upgrade();
	upgrade();
	world_release(call_of(0), left);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "{former}:slot:3");
	world_reply(STORE_RELEASE, STORE_OK);
	expect_done(0, OUTCOME_OK);
	world_acquire(call_of(1), client_of(1), 0);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "key");
	upgrade_end();
}
END_TEST

START_TEST(slots_added_while_the_lock_was_held_stay)
{
	upgrade_begin();
	upgrade_hold(0);
	world_settings.n_slots = 3;
	world_reload("key");
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 3);
	world_settings.n_slots = 1;
	upgrade_to("another");
	/* It may have got whichever slot. */
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 3);
	upgrade_end();
}
END_TEST

START_TEST(former_slots_are_queried_again)
{
	struct section *section;

	world_settings.n_slots = 3;
	upgrade_begin();
	world_settings.n_slots = 1;
	section = world_section("m", "key", &world_settings);
	table_configure(table, &section, 1);
	world_share(call_of(0), client_of(0), 5000, 0);
	world_expect(STORE_LOOK);
	upgrade();
	ck_assert_uint_eq(world_expect(STORE_LOOK)->slots.n, 3);
	world_reply(STORE_LOOK, STORE_GONE);
	world_answer_ok(STORE_ACQUIRE, 7);
	expect_done(0, OUTCOME_OK);
	upgrade_end();
}
END_TEST

START_TEST(unconfigured_mutex_ends_with_its_lock)
{
	struct record_writer writer;
	char why[160];

	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 60000);
	upgrade_save(&writer);
	upgrade_end_process();
	call_of(1)->done = false;
	table = world_table("key");
	table_configure(table, NULL, 0);
	table_deliver(table);
	ck_assert_ptr_null(table_peek(table, "m", 1));
	ck_assert(upgrade_load(writer.data, writer.len, why, sizeof(why)));
	record_writer_deinit(&writer);
	table_deliver(table);
	expect_done(1, OUTCOME_UNKNOWN_MUTEX);
	ck_assert_ptr_nonnull(view_first_lock(world_mutex()));
	world_reply(STORE_CHECK, STORE_OK);
	world_release(call_of(2), call_of(0)->token);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_ptr_null(table_peek(table, "m", 1));
	upgrade_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core save");
	TCase *tcase;

	tcase = tcase_create("held");
	tcase_add_test(tcase, a_held_lock_stays_held_with_its_lease_and_fence);
	tcase_add_test(tcase, a_late_answer_still_lengthens_the_cleanup_after_an_upgrade);
	tcase_add_test(tcase, renewal_continues);
	tcase_add_test(tcase, pending_renewal_is_sent_again);
	tcase_add_test(tcase, held_locks_are_verified_at_once);
	tcase_add_test(tcase, expiry_warning_is_sent_once);
	tcase_add_test(tcase, unsent_expiry_warning_is_sent_after_the_upgrade);
	tcase_add_test(tcase, a_lease_that_ends_meanwhile_is_lost);
	tcase_add_test(tcase, lost_lock_stays_dead_while_its_key_may_exist);
	tcase_add_test(tcase, local_handoffs_continue_within_the_lease_of_the_claim);
	tcase_add_test(tcase, detached_lock_stays);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("waiters");
	tcase_add_test(tcase, waiters_keep_their_order);
	tcase_add_test(tcase, waiter_excludes_others_for_the_time_it_announced);
	tcase_add_test(tcase, waiter_keeps_its_waiting_time);
	tcase_add_test(tcase, wait_keeps_its_deadline);
	tcase_add_test(tcase, long_pause_is_not_reported_as_a_silent_store);
	tcase_add_test(tcase, a_waiter_for_a_slot_beside_shared_holders_continues);
	tcase_add_test(tcase, waiters_for_a_foreign_lock_poll_after_subscribing);
	tcase_add_test(tcase, waiters_for_a_foreign_lock_poll_at_its_expiry);
	tcase_add_test(tcase, open_release_of_a_foreign_token_does_not_refuse_another);
	tcase_add_test(tcase, daemon_that_yields_to_others_keeps_yielding);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("under way");
	tcase_add_test(tcase, pending_acquire_is_settled_with_its_own_value);
	tcase_add_test(tcase, an_open_acquire_is_granted_on_its_terms_after_the_upgrade);
	tcase_add_test(tcase, value_that_may_arrive_late_is_removed_repeatedly);
	tcase_add_test(tcase, a_lost_command_may_arrive_late_although_none_is_open);
	tcase_add_test(tcase, a_waiter_gets_the_lock_when_a_late_value_is_removed);
	tcase_add_test(tcase, unsent_acquire_is_not_in_doubt);
	tcase_add_test(tcase, pending_handoff_is_settled_with_the_same_values);
	tcase_add_test(tcase, a_partial_acquire_is_released_on_all_servers);
	tcase_add_test(tcase, quorum_handoff_is_abandoned_for_both_values);
	tcase_add_test(tcase, stale_handoff_is_abandoned_and_its_release_answered);
	tcase_add_test(tcase, pending_release_is_sent_again_and_may_have_happened);
	tcase_add_test(tcase, unsent_release_cannot_have_happened);
	tcase_add_test(tcase, pending_commands_are_saved_as_repeats);
	tcase_add_test(tcase, a_release_behind_an_extension_is_sent_until_it_is_answered);
	tcase_add_test(tcase, release_without_a_client_continues);
	tcase_add_test(tcase, a_release_of_another_daemons_lock_is_sent_again);
	tcase_add_test(tcase, settling_continues_on_schedule);
	tcase_add_test(tcase, queries_and_extensions_are_sent_again);
	tcase_add_test(tcase, break_is_not_sent_twice);
	tcase_add_test(tcase, lingering_claim_is_released);
	tcase_add_test(tcase, fences_keep_growing);
	tcase_add_test(tcase, counters_continue);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("configuration");
	tcase_add_test(tcase, a_changed_key_takes_effect_at_the_release);
	tcase_add_test(tcase, abandoned_key_gets_no_request_while_slots_are_pending);
	tcase_add_test(tcase, changed_key_waits_for_any_held_slot);
	tcase_add_test(tcase, a_lock_adopted_at_a_former_key_stays_there);
	tcase_add_test(tcase, slots_added_while_the_lock_was_held_stay);
	tcase_add_test(tcase, former_slots_are_queried_again);
	tcase_add_test(tcase, unconfigured_mutex_ends_with_its_lock);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
