/* SPDX-License-Identifier: MIT */
/* Nested locks (promise 11). The simulation covers their interleavings: sim --nested. */
#include "config.h"

#include <string.h>

#include "core/grants/job.h"
#include "core/grants/nest.h"
#include "core/resume.h"
#include "core/state/view.h"
#include "core/verbs/goodbye.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

/* Request i of client i, from inside the lock of request `outer`. */
static void ask_inside(int i, int outer, enum nest_policy policy, struct lock_request request)
{
	const struct enclosing_locks enclosing = {
		.policy = policy,
		.n = 1,
		.locks = {{view_find_any_lock(world_mutex(), call_of(outer)->token), true}},
	};

	request.enclosing = &enclosing;
	world_acquire_as(call_of(i), client_of(i), request);
}

#define NEST(i, outer, ...)                                                                        \
	ask_inside(i, outer, NEST_ALWAYS,                                                          \
		   (struct lock_request){.wait_us = CLOCK_NEVER, __VA_ARGS__})

static void release_lock(int i)
{
	world_release(&release, call_of(i)->token);
}

START_TEST(the_claim_stays_until_the_last_child_has_ended)
{
	upgrade_hold(0);
	NEST(1, 0);
	expect_done(1, OUTCOME_OK);
	ck_assert_int_eq(call_of(1)->fence, call_of(0)->fence);
	release_lock(0);
	OUTCOME(release, OUTCOME_OK);
	if (_i)
		upgrade();
	release_lock(0);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_uint_gt(table->n_nests, 0);
	release_lock(1);
	ck_assert(!release.done);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(table->n_nests, 0);
}
END_TEST

START_TEST(a_child_expires_alone_but_a_parent_takes_its_children_along)
{
	upgrade_hold(0);
	NEST(1, 0, .options.ttl_ms = 100);
	NEST(2, 1, .options.renew = true);
	NEST(3, 1);
	NEST(4, 0);
	world_pass_ms(100);
	for (int i = 1; i <= 2; i++) {
		ck_assert_uint_eq(client_of(i)->n_expiring, 1);
		ck_assert_uint_eq(client_of(i)->n_lost, 1);
		ck_assert_int_eq(client_of(i)->reason, LOST_EXPIRED);
	}
	expect_done(3, OUTCOME_UNAVAILABLE);
	expect_done(4, OUTCOME_OK);
	ck_assert_uint_eq(client_of(0)->n_lost, 0);
}
END_TEST

START_TEST(the_newest_sibling_replaces_an_older_one)
{
	upgrade_hold(0);
	NEST(1, 0);
	NEST(2, 0, .options.newest = 5);
	NEST(3, 0);
	NEST(4, 0, .options.newest = 4);
	expect_done(4, OUTCOME_SUPERSEDED);
	NEST(5, 0, .options.newest = 6);
	expect_done(2, OUTCOME_SUPERSEDED);
	release_lock(1);
	expect_done(5, OUTCOME_OK);
	ck_assert(!call_of(3)->done);
}
END_TEST

START_TEST(a_sibling_whose_owner_has_ended_is_skipped)
{
	upgrade_hold(0);
	NEST(1, 0);
	NEST(2, 0);
	NEST(3, 0);
	client_of(2)->holder.gone = true;
	release_lock(1);
	expect_done(2, OUTCOME_CANCELLED);
	expect_done(3, OUTCOME_OK);
}
END_TEST

START_TEST(the_hold_of_a_child_makes_the_mutex_cool_down)
{
	upgrade_hold(0);
	NEST(1, 0, .options.hold_ms = 5000);
	release_lock(1);
	release_lock(0);
	world_reply(STORE_COOLDOWN, STORE_OK);
	ck_assert(view_is_cooling_down(world_mutex()));
}
END_TEST

START_TEST(a_child_cannot_skip_the_cooldown_of_its_parent)
{
	world_acquire_as(call_of(0), client_of(0), (struct lock_request){.options.hold_ms = 5000});
	world_answer_ok(STORE_ACQUIRE, 7);
	NEST(1, 0);
	release.request.no_cooldown = true;
	strcpy(release.request.token, call_of(1)->token);
	world_request(&release, REQUEST_RELEASE);
	OUTCOME(release, OUTCOME_OK);
	release_lock(0);
	world_reply(STORE_COOLDOWN, STORE_OK);
}
END_TEST

START_TEST(waiting_siblings_are_limited)
{
	world_settings.max_waiters = 1;
	world_reload("key");
	upgrade_hold(0);
	NEST(1, 0);
	NEST(2, 0);
	NEST(3, 0);
	ck_assert(!call_of(2)->done);
	expect_done(3, OUTCOME_LIMIT);
}
END_TEST

START_TEST(the_depth_is_limited)
{
	upgrade_hold(0);
	for (int depth = 1; depth <= NEST_DEPTH_MAX; depth++) {
		NEST(depth % 2, !(depth % 2));
		expect_done(depth % 2, OUTCOME_OK);
	}
	NEST(2, NEST_DEPTH_MAX % 2);
	expect_done(2, OUTCOME_LIMIT);
}
END_TEST

START_TEST(unnested_shared_request_deadlocks_only_behind_a_writer)
{
	const struct lock_request shared = {.wait_us = CLOCK_NEVER, .options.shared = true};

	world_share(call_of(0), client_of(0), 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	ask_inside(1, 0, NEST_NEVER, shared);
	expect_done(1, OUTCOME_OK);
	world_acquire(call_of(2), client_of(2), 60000);
	ask_inside(3, 0, NEST_NEVER, shared);
	expect_done(3, OUTCOME_DEADLOCK);
	ask_inside(4, 0, NEST_IN_JOBS, shared);
	expect_done(4, OUTCOME_OK);
}
END_TEST

START_TEST(remote_writer_ends_the_wait_of_an_enclosed_sharer)
{
	const struct lock_request longer = {.wait_us = CLOCK_NEVER,
					    .options = {.shared = true, .ttl_ms = 60000}};
	struct store_op *op;

	world_share(call_of(0), client_of(0), 0, 10000);
	world_answer_ok(STORE_ACQUIRE, 7);
	ask_inside(1, 0, NEST_NEVER, longer);
	world_share(call_of(2), client_of(2), 60000, 60000);
	op = world_expect(STORE_EXTEND);
	op->writer_waits = true;
	world_answer(op, STORE_OK);
	expect_done(1, OUTCOME_DEADLOCK);
	ck_assert(!call_of(2)->done);
}
END_TEST

/* Asks with a time limit of a second, and lets all but its last moment pass. */
static void wait_inside(int i, int outer, enum nest_policy policy, struct lock_request request)
{
	request.wait_us = SECOND_US;
	request.defers_deadlock = true;
	ask_inside(i, outer, policy, request);
	world_pass_ms(999);
	ck_assert(!call_of(i)->done);
}

START_TEST(a_deferred_deadlock_is_reported_when_the_time_is_up)
{
	const bool lacks_deadlock = _i & 1;

	upgrade_hold(0);
	wait_inside(1, 0, NEST_NEVER, (struct lock_request){.lacks_deadlock = lacks_deadlock});
	if (_i & 2)
		upgrade();
	world_pass_ms(1);
	expect_done(1, lacks_deadlock ? OUTCOME_ALREADY_LOCKED : OUTCOME_DEADLOCK);
}
END_TEST

START_TEST(a_deferred_deadlock_ends_with_the_enclosing_lock)
{
	upgrade_hold(0);
	world_acquire(call_of(2), client_of(2), 60000);
	wait_inside(1, 0, NEST_NEVER, (struct lock_request){0});
	release_lock(0);
	world_answer_ok(STORE_REPLACE, 8);
	expect_done(2, OUTCOME_OK);
	world_pass_ms(1);
	expect_done(1, OUTCOME_ALREADY_LOCKED);
}
END_TEST

START_TEST(a_deadlock_without_a_time_limit_is_never_deferred)
{
	upgrade_hold(0);
	ask_inside(1, 0, NEST_NEVER,
		   (struct lock_request){.wait_us = CLOCK_NEVER, .defers_deadlock = true});
	expect_done(1, OUTCOME_DEADLOCK);
}
END_TEST

START_TEST(enclosed_writer_and_the_next_sharer_defer_their_deadlocks)
{
	const struct lock_request sharer = {
		.wait_us = SECOND_US / 2, .options.shared = true, .defers_deadlock = true};

	world_share(call_of(0), client_of(0), 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	ask_inside(1, 0, NEST_IN_JOBS,
		   (struct lock_request){.wait_us = SECOND_US, .defers_deadlock = true});
	ask_inside(2, 0, NEST_NEVER, sharer);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert(!call_of(1)->done && !call_of(2)->done);
	world_pass_ms(500);
	expect_done(2, OUTCOME_DEADLOCK);
	world_pass_ms(500);
	expect_done(1, OUTCOME_DEADLOCK);
}
END_TEST

/* ------------------------------------------------------------------ jobs that want another slot */
#define ASK_BESIDE(i, outer)                                                                       \
	ask_inside(i, outer, NEST_NEVER, (struct lock_request){.wait_us = CLOCK_NEVER})

/* Jobs 0 to n_jobs - 1 hold a slot each. */
static void begin_with_slots(unsigned n_slots, unsigned n_jobs)
{
	world_store.in_process = true;
	world_settings.n_slots = n_slots;
	world_reload("key");
	for (unsigned i = 0; i < n_jobs; i++)
		world_hold_slot(call_of((int)i), client_of((int)i), i + 1, 7 + i);
	world_pass_ms(1);
}

static void ask_for_all_slots(int i, int64_t wait_us, int64_t priority)
{
	world_acquire_as(call_of(i), client_of(i),
			 (struct lock_request){
				 .wait_us = wait_us,
				 .options = {.take = LOCK_TAKE_ALL, .priority = priority},
			 });
}

START_TEST(job_behind_a_waiter_for_its_own_slot_deadlocks)
{
	begin_with_slots(2, 1);
	ask_for_all_slots(1, CLOCK_NEVER, 0);
	ASK_BESIDE(2, 0);
	expect_done(2, OUTCOME_DEADLOCK);
	ck_assert(!call_of(1)->done);
}
END_TEST

START_TEST(job_overtaken_by_a_waiter_for_its_own_slot_deadlocks)
{
	begin_with_slots(2, 2);
	ASK_BESIDE(2, 0);
	if (_i)
		upgrade();
	ck_assert(!call_of(2)->done);
	ask_for_all_slots(3, CLOCK_NEVER, 1);
	expect_done(2, OUTCOME_DEADLOCK);
}
END_TEST

START_TEST(a_job_outwaits_a_large_request_with_a_time_limit)
{
	begin_with_slots(2, 1);
	ask_for_all_slots(1, 100 * MS_US, 0);
	ASK_BESIDE(2, 0);
	world_pass_ms(100);
	ck_assert(!call_of(2)->done);
	request_cancel(&call_of(1)->request);
	world_give_slot(2, 9);
	expect_done(2, OUTCOME_OK);
}
END_TEST

START_TEST(later_of_two_mutually_waiting_jobs_deadlocks)
{
	begin_with_slots(2, 2);
	ASK_BESIDE(2, 0);
	ASK_BESIDE(3, 1);
	expect_done(3, OUTCOME_DEADLOCK);
	ck_assert(!call_of(2)->done);
}
END_TEST

/* ------------------------------------------------------------------ after a
 * restart */
START_TEST(siblings_return_from_a_restart_in_their_order)
{
	upgrade_hold(0);
	if (_i)
		NEST(1, 0);
	resume_expect_waiters(table);
	NEST(4, 0, .options.since_us = 30);
	NEST(5, 0);
	if (_i)
		release_lock(1);
	world_pass_ms(249);
	NEST(2, 0, .options.since_us = 10);
	NEST(3, 0, .options.since_us = 20);
	world_pass_ms(1);
	for (int i = 2; i <= 5; i++) {
		expect_done(i, OUTCOME_OK);
		release_lock(i);
	}
	ck_assert_uint_eq(table->n_nests, 0);
}
END_TEST

START_TEST(an_ended_parent_is_renewed_with_the_lease_of_its_children)
{
	struct store_op *op;

	world_acquire_as(call_of(0), client_of(0), (struct lock_request){.options.ttl_ms = 3000});
	world_answer_ok(STORE_ACQUIRE, 7);
	NEST(1, 0, .options.ttl_ms = 100000);
	NEST(2, 1, .options.ttl_ms = 60000);
	release_lock(1);
	release_lock(0);
	world_pass_ms(1000);
	op = world_expect(STORE_EXTEND);
	ck_assert_int_eq(op->ttl_ms, 60000);
	world_answer(op, STORE_OK);
	ck_assert_int_gt(view_lock_left_us(view_find_any_lock(world_mutex(), call_of(2)->token)),
			 50 * SECOND_US);
}
END_TEST

/* Client 0 holds a lock for an hour, and client 1 holds a child of it. */
static void nest_for_an_hour(void)
{
	world_hold_ttl(call_of(0), client_of(0), 3600000, true);
	NEST(1, 0, .options = {.ttl_ms = 3600000, .renew = true});
	expect_done(1, OUTCOME_OK);
}

START_TEST(shutdown_shortens_the_key_of_an_ended_parent)
{
	const bool ends_first = _i;

	nest_for_an_hour();
	if (ends_first)
		release_lock(0);
	table_expect_shutdown(table);
	if (!ends_first)
		release_lock(0);
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(world_expect(STORE_EXTEND)->ttl_ms, SHUTDOWN_TTL_MS);
		world_reply(STORE_EXTEND, STORE_OK);
		world_jump_ms(SHUTDOWN_TTL_MS / 3);
	}
	ck_assert_uint_eq(client_of(1)->n_lost, 0);
	world_forget();
}
END_TEST

START_TEST(shutdown_spares_the_parent_of_a_detached_lock)
{
	client_of(1)->holder.kind = HOLDER_NOBODY;
	nest_for_an_hour();
	if (_i)
		release_lock(0);
	table_expect_shutdown(table);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_int_gt(view_first_lock_left_us(world_mutex()), 3500 * SECOND_US);
}
END_TEST

/* Confirms the next renewal. Return: its ttl. */
static int64_t confirm_renewal_ms(void)
{
	const int64_t ttl_ms = world_expect(STORE_EXTEND)->ttl_ms;

	world_reply(STORE_EXTEND, STORE_OK);
	return ttl_ms;
}

START_TEST(shutdown_keeps_a_parent_only_for_the_lease_of_a_detached_lock)
{
	const bool ends_first = _i & 1;
	const int64_t ttl_ms = _i & 2 ? 30000 : 1200000;
	int64_t end_us;

	client_of(2)->holder.kind = HOLDER_NOBODY;
	nest_for_an_hour();
	NEST(2, 1, .options.ttl_ms = ttl_ms);
	end_us = view_lock_end_us(view_find_any_lock(world_mutex(), call_of(2)->token));
	if (ends_first)
		release_lock(0);
	table_expect_shutdown(table);
	ck_assert_int_eq(confirm_renewal_ms(), max_i64(ttl_ms, SHUTDOWN_TTL_MS));
	ck_assert_int_eq(view_lock_end_us(view_find_any_lock(world_mutex(), call_of(2)->token)),
			 end_us);
	world_forget();
}
END_TEST

START_TEST(parent_that_ends_during_a_shutdown_is_renewed_for_a_detached_lock)
{
	client_of(1)->holder.kind = HOLDER_NOBODY;
	world_hold_ttl(call_of(0), client_of(0), 3000, true);
	NEST(1, 0, .options.ttl_ms = 3600000);
	table_expect_shutdown(table);
	release_lock(0);
	world_pass_ms(1000);
	ck_assert_int_ge(confirm_renewal_ms(), 3599000);
	world_forget();
}
END_TEST

START_TEST(long_hold_keeps_a_lock_through_an_outage)
{
	const struct lock_options options = {.renew = true, .stoppable = true, .hold_ms = 20000};

	world_settings.host_timeout_ms = 3000;
	world_reload("key");
	world_acquire_as(call_of(0), client_of(0), (struct lock_request){.options = options});
	world_answer_ok(STORE_ACQUIRE, 7);
	for (int ms = 0; client_of(0)->n_lost == 0; ms += 100) {
		ck_assert_int_lt(ms, 20000);
		ck_assert(client_of(0)->n_expiring == 0 || ms > 15000);
		if (world_n_open() > 0)
			world_reply(world_first()->verb, STORE_REFUSED);
		world_pass_ms(100);
	}
	ck_assert_uint_eq(client_of(0)->n_expiring, 1);
}
END_TEST

static struct lock *lock_of(int i)
{
	return view_find_any_lock(world_mutex(), call_of(i)->token);
}

START_TEST(only_the_locks_of_a_job_remember_its_command)
{
	upgrade_hold(0);
	NEST(1, 0, .options.job = true);
	for (int i = 0; i < 4; i++)
		job_set_command(&client_of(i % 2)->holder, 4711);
	upgrade();
	ck_assert_int_eq(lock_of(0)->command_pid, 0);
	ck_assert_int_eq(lock_of(1)->command_pid, 4711);
	ck_assert(!table_has_absent(table));
}
END_TEST

START_TEST(child_expires_only_with_an_unrenewed_lease)
{
	const struct lock_request renewed = {.options = {.ttl_ms = 3000, .renew = true}};

	world_acquire_as(call_of(0), client_of(0), renewed);
	world_answer_ok(STORE_ACQUIRE, 7);
	NEST(1, 0, .options.ttl_ms = 60000);
	NEST(2, 1, .options.ttl_ms = 1000);
	NEST(3, 2, .options.renew = true);
	ck_assert_int_eq(lock_expiry_reason(lock_of(1)), LOST_UNAVAILABLE);
	ck_assert_int_eq(lock_expiry_reason(lock_of(3)), LOST_EXPIRED);
	release_lock(2);
	ck_assert_int_eq(lock_expiry_reason(lock_of(3)), LOST_UNAVAILABLE);
	job_count_loss(table, LOST_EXPIRED);
	ck_assert_uint_eq(table->stats.lost[LOST_EXPIRED], 1);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/nest");
	TCase *tc = tcase_create("nest");

	tcase_add_checked_fixture(tc, upgrade_begin, upgrade_end);
	tcase_add_loop_test(tc, the_claim_stays_until_the_last_child_has_ended, 0, 2);
	tcase_add_test(tc, a_child_expires_alone_but_a_parent_takes_its_children_along);
	tcase_add_test(tc, the_newest_sibling_replaces_an_older_one);
	tcase_add_test(tc, a_sibling_whose_owner_has_ended_is_skipped);
	tcase_add_test(tc, the_hold_of_a_child_makes_the_mutex_cool_down);
	tcase_add_test(tc, a_child_cannot_skip_the_cooldown_of_its_parent);
	tcase_add_test(tc, waiting_siblings_are_limited);
	tcase_add_test(tc, the_depth_is_limited);
	tcase_add_test(tc, unnested_shared_request_deadlocks_only_behind_a_writer);
	tcase_add_test(tc, remote_writer_ends_the_wait_of_an_enclosed_sharer);
	tcase_add_loop_test(tc, a_deferred_deadlock_is_reported_when_the_time_is_up, 0, 4);
	tcase_add_test(tc, a_deferred_deadlock_ends_with_the_enclosing_lock);
	tcase_add_test(tc, a_deadlock_without_a_time_limit_is_never_deferred);
	tcase_add_test(tc, enclosed_writer_and_the_next_sharer_defer_their_deadlocks);
	tcase_add_test(tc, job_behind_a_waiter_for_its_own_slot_deadlocks);
	tcase_add_loop_test(tc, job_overtaken_by_a_waiter_for_its_own_slot_deadlocks, 0, 2);
	tcase_add_test(tc, a_job_outwaits_a_large_request_with_a_time_limit);
	tcase_add_test(tc, later_of_two_mutually_waiting_jobs_deadlocks);
	tcase_add_loop_test(tc, siblings_return_from_a_restart_in_their_order, 0, 2);
	tcase_add_test(tc, an_ended_parent_is_renewed_with_the_lease_of_its_children);
	tcase_add_loop_test(tc, shutdown_shortens_the_key_of_an_ended_parent, 0, 2);
	tcase_add_loop_test(tc, shutdown_spares_the_parent_of_a_detached_lock, 0, 2);
	tcase_add_loop_test(tc, shutdown_keeps_a_parent_only_for_the_lease_of_a_detached_lock, 0,
			    4);
	tcase_add_test(tc, parent_that_ends_during_a_shutdown_is_renewed_for_a_detached_lock);
	tcase_add_test(tc, long_hold_keeps_a_lock_through_an_outage);
	tcase_add_test(tc, only_the_locks_of_a_job_remember_its_command);
	tcase_add_test(tc, child_expires_only_with_an_unrenewed_lease);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
