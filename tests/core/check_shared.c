/* SPDX-License-Identifier: MIT */
/* Shared locks: the daemon is one member in the store, for any number of its clients. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "core/adopt.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* Acquires the first shared lock of the daemon, which becomes a member in the store. */
static void join(struct call *call, struct client *client, int64_t ttl_ms)
{
	world_share(call, client, 0, ttl_ms);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(*call, OUTCOME_OK);
}

/* Releases the last shared lock of the daemon, which leaves the lock in the store. */
static void leave(const char *token)
{
	world_release(&release, token);
	ck_assert(world_expect(STORE_RELEASE)->shared);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
}

static void let_go_beside_others(const char *token)
{
	world_release(&release, token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
}

/* Time passes until the client is notified of the loss. Meanwhile the store confirms the member. */
static void pass_until_lost(const struct client *client)
{
	while (!client->n_lost) {
		world_pass_ms(1);
		while (world_n_open())
			world_reply(STORE_CHECK, STORE_OK);
	}
}

/* The lease of `a` ends. `b` sends a shared request while the daemon is still a member. */
static void share_after_loss(int64_t wait_ms)
{
	world_begin();
	join(&acquire_a, &a, 500);
	pass_until_lost(&a);
	world_share(&acquire_b, &b, wait_ms, 0);
}

/* ------------------------------------------------------------------ on this host */

START_TEST(an_exclusive_grant_after_shared_ones_deletes_the_wish)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_expect(STORE_ACQUIRE)->fence.origin = 1;
	world_answer_ok(STORE_ACQUIRE, 7);
	leave(acquire_a.token);
	/* The bare SET would leave it. */
	world_acquire(&acquire_b, &b, 1000);
	ck_assert(!world_expect(STORE_ACQUIRE)->acquire.plain);
	ck_assert_int_gt(world_expect(STORE_ACQUIRE)->writer_ms, 0);
	world_answer_ok(STORE_ACQUIRE, 8);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(joining_a_local_shared_claim_costs_no_command)
{
	char member[TOKEN_SIZE];

	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	strcpy(member, world_expect(STORE_ACQUIRE)->value);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_share(&acquire_b, &b, 0, 0);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_uint_eq(world_n_commands, 1);
	/* The member's token is nobody's lock. */
	ck_assert_str_ne(acquire_a.token, acquire_b.token);
	ck_assert_str_ne(acquire_a.token, member);
	ck_assert_str_ne(acquire_b.token, member);
	ck_assert_int_eq(acquire_a.fence, 7 * 1024);
	ck_assert_int_eq(acquire_b.fence, 7 * 1024);
	let_go_beside_others(acquire_a.token);
	ck_assert_ptr_nonnull(view_find_lock(world_mutex(), acquire_b.token));
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(a_longer_shared_request_extends_the_claim_first)
{
	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 60000);
	ck_assert(!acquire_b.done);
	ck_assert_int_ge(world_expect(STORE_EXTEND)->ttl_ms, 60000);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

/* The store answers, but cannot rule out that the lost renewal still arrives. */
static void confirm_unsettled(void)
{
	struct store_op *op = world_expect(STORE_EXTEND);

	op->settled = false;
	world_answer(op, STORE_OK);
}

START_TEST(a_lost_shorter_extension_causes_no_busy_loop)
{
	struct store_op *op;

	world_begin();
	join(&acquire_a, &a, 10000);
	world_extend(&extend, acquire_a.token, 20000);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	world_share(&acquire_b, &b, 5000, 60000);
	for (int i = 0; i < 3; i++) {
		world_pass_ms(100);
		confirm_unsettled();
		world_pass_ms(0);
		ck_assert_uint_eq(world_n_open(), 0);
	}
	ck_assert(!acquire_b.done);
	world_pass_ms(100);
	op = world_expect(STORE_EXTEND);
	op->settled = true;
	world_answer(op, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(lost_renewal_keeps_no_reader_out)
{
	const int64_t late_ms = 1000 * _i;

	world_settings.renew = true;
	world_begin();
	join(&acquire_a, &a, 60000);
	world_jump_ms(21000);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	world_pass_ms(100);
	confirm_unsettled();
	world_pass_ms(late_ms);
	world_share(&acquire_b, &b, 0, 60000);
	if (late_ms > 0) {
		world_pass_ms(1);
		confirm_unsettled();
	}
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_ge(view_lock_left_us(acquire_b.request.lock), 58800 * MS_US);
	ck_assert_int_le(view_lock_left_us(acquire_b.request.lock), 59398 * MS_US);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

/* 0: the lost renewal had the lease of the host timeout; 1: it had a shorter one */
START_TEST(renewed_reader_joins_with_the_host_timeout_after_a_lost_renewal)
{
	world_settings.renew = true;
	world_settings.host_timeout_ms = _i ? 61000 : 60000;
	world_begin();
	join(&acquire_a, &a, 60000);
	world_jump_ms(21000);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	world_pass_ms(100);
	confirm_unsettled();
	world_share(&acquire_b, &b, 5000, 3600000);
	ck_assert_int_eq(acquire_b.done, _i == 0);
	if (acquire_b.done)
		ck_assert_int_le(view_lock_left_us(acquire_b.request.lock), 60000 * MS_US);
	for (int ms = 0; ms < 45000; ms += 100) {
		world_pass_ms(100);
		while (world_n_open()) {
			world_first()->settled = true;
			world_answer(world_first(), STORE_OK);
		}
	}
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_ge(view_lock_left_us(acquire_b.request.lock), 3500000 * MS_US);
	let_go_beside_others(acquire_b.token);
	while (world_n_open())
		world_answer(world_first(), STORE_OK);
	leave(acquire_a.token);
	world_end();
}
END_TEST

/* The store says yes to all that is asked meanwhile. */
static void pass_answered_ms(int ms)
{
	for (int i = 0; i < ms; i++) {
		world_pass_ms(1);
		while (world_n_open())
			world_answer(world_first(), STORE_OK);
	}
}

START_TEST(expiring_claim_is_waited_out_while_its_holder_may_work)
{
	/* For some of these the lease ends within the drift of the lock that was lost. */
	for (int joined_ms = 15; joined_ms < 30; joined_ms++) {
		acquire_a.done = acquire_b.done = acquire_c.done = release.done = false;
		world_begin();
		join(&acquire_a, &a, 50);
		pass_answered_ms(joined_ms);
		world_share(&acquire_b, &b, 0, 50);
		pass_answered_ms(1);
		world_share(&acquire_c, &c, 0, 50);
		world_release(&release, acquire_a.token);
		pass_answered_ms(47);
		world_release(&release, acquire_c.token);
		pass_answered_ms(10);
		ck_assert_int_eq(view_state(world_mutex()), MUTEX_FREE);
		world_end();
	}
}
END_TEST

START_TEST(a_try_that_cannot_extend_the_claim_is_unavailable)
{
	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 60000);
	world_reply(STORE_EXTEND, STORE_UNKNOWN);
	if (!acquire_b.done)
		world_pass_ms(1000);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
	ck_assert_uint_eq(a.n_lost, 0);
	world_forget();
	leave(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_shareable_lock_is_not_locked_while_the_store_is_silent)
{
	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 60000);
	world_expect(STORE_EXTEND);
	world_pass_ms(world_settings.command_timeout_ms);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
	world_reply(STORE_EXTEND, STORE_OK);
	leave(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(each_holder_expires_alone_and_membership_lasts_for_the_longest)
{
	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 1000);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_pass_ms(700);
	ck_assert_uint_eq(b.n_expiring, 1);
	ck_assert_uint_eq(a.n_expiring, 0);
	world_pass_ms(300);
	ck_assert_uint_eq(b.n_lost, 1);
	ck_assert_int_eq(b.reason, LOST_EXPIRED);
	ck_assert_uint_eq(a.n_lost, 0);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_pass_ms(100);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	leave(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_try_before_the_last_shared_release_finds_it_locked)
{
	world_settings.command_timeout_ms = 1;
	share_after_loss(0);
	world_pass_ms(1);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_pass_ms(10);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(try_during_the_last_shared_release_does_not_blame_redis)
{
	world_settings.command_timeout_ms = 8;
	share_after_loss(0);
	world_pass_ms(7);
	world_expect(STORE_RELEASE);
	ck_assert(!acquire_b.done);
	world_pass_ms(1);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_short_wait_during_the_last_shared_release_gets_a_try)
{
	share_after_loss(1);
	world_pass_ms(1);
	ck_assert(!acquire_b.done);
	world_pass_ms(10);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(nobody_enters_before_an_expired_holder_must_have_stopped)
{
	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 500);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	/* He is told so much before his time is over. */
	world_pass_ms(495);
	ck_assert_uint_eq(b.n_lost, 1);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(5);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(extension_costs_a_command_only_beyond_the_membership)
{
	struct call extension = {0};

	world_begin();
	join(&acquire_a, &a, 10000);
	world_share(&acquire_b, &b, 0, 0);
	strcpy(extension.request.token, acquire_b.token);
	extension.request.options.ttl_ms = 10400;
	world_request(&extension, REQUEST_EXTEND);
	OUTCOME(extension, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	extension.request.options.ttl_ms = 100000;
	world_request(&extension, REQUEST_EXTEND);
	ck_assert_int_ge(world_expect(STORE_EXTEND)->ttl_ms, 100000);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extension, OUTCOME_OK);
	ck_assert_int_gt(extension.request.ttl_left_ms, 90000);
	/* The other one has the time that he had. */
	ck_assert_int_le(view_lock_left_us(view_find_lock(world_mutex(), acquire_a.token)),
			 10000000);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(ended_holder_leaves_the_other_shared_locks_alone)
{
	world_begin();
	join(&acquire_a, &a, 0);
	world_share(&acquire_b, &b, 0, 0);
	table_drop_holder(table, &a.holder);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_ptr_nonnull(view_find_lock(world_mutex(), acquire_b.token));
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_second_release_fails_whatever_the_store_says)
{
	struct call twice;

	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_release(&release, acquire_a.token);
	world_release(&twice, acquire_a.token);
	OUTCOME(twice, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(world_n_open(), 1);
	world_reply(STORE_RELEASE, STORE_UNKNOWN);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	/* It will be carried out as soon as it can be. */
	world_release(&twice, acquire_a.token);
	OUTCOME(twice, OUTCOME_UNLOCK_FAIL);
	world_pass_ms(100);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(membership_is_renewed_while_any_holder_wants_renewal)
{
	world_settings.renew = true;
	world_begin();
	join(&acquire_a, &a, 9000);
	world_share(&acquire_b, &b, 0, 1000);
	for (int i = 0; i < 60; i++) {
		world_pass_ms(1000);
		while (world_n_open())
			world_answer(world_first(), STORE_OK);
	}
	ck_assert_uint_eq(a.n_lost + b.n_lost, 0);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ with exclusive ones */

/* The other hosts that share it are told that somebody waits to have it alone. */
static void answer_writer(void)
{
	struct store_op *op = world_expect(STORE_CHECK);

	ck_assert_int_ge(op->writer_ms, 1000);
	op->writer_waits = true;
	world_answer(op, STORE_OK);
}

START_TEST(sharers_behind_an_exclusive_waiter_are_granted_together_after_it)
{
	world_begin();
	join(&acquire_a, &a, 0);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	answer_writer();
	world_share(&acquire_c, &c, CLOCK_NEVER, 0);
	world_share(&acquire_d, &d, CLOCK_NEVER, 0);
	world_acquire(&acquire_e, &e, CLOCK_NEVER);
	ck_assert(!acquire_b.done && !acquire_c.done && !acquire_d.done);
	leave(acquire_a.token);
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert(!acquire_c.done && !acquire_d.done && !acquire_e.done);
	world_release_ok(acquire_b.token);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	OUTCOME(acquire_d, OUTCOME_OK);
	ck_assert(!acquire_e.done);
	answer_writer();
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	ck_assert(!acquire_a.done);
	let_go_beside_others(acquire_c.token);
	leave(acquire_d.token);
	world_answer_ok(STORE_ACQUIRE, 10);
	OUTCOME(acquire_e, OUTCOME_OK);
	ck_assert(!acquire_a.done);
	world_release_ok(acquire_e.token);
	world_answer_ok(STORE_ACQUIRE, 11);
	OUTCOME(acquire_a, OUTCOME_OK);
	leave(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(sharers_proceed_at_once_when_an_exclusive_waiter_leaves)
{
	world_begin();
	join(&acquire_a, &a, 0);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	answer_writer();
	world_share(&acquire_c, &c, CLOCK_NEVER, 0);
	ck_assert(!acquire_c.done);
	ck_assert(request_cancel(&acquire_b.request));
	table_deliver(table);
	OUTCOME(acquire_b, OUTCOME_CANCELLED);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	let_go_beside_others(acquire_a.token);
	leave(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(try_is_refused_while_the_other_mode_holds_or_waits)
{
	world_begin();
	join(&acquire_a, &a, 0);
	world_acquire(&acquire_b, &b, 0);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	answer_writer();
	world_share(&acquire_c, &c, 0, 0);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	ck_assert_uint_eq(world_n_open(), 0);
	leave(acquire_a.token);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_share(&acquire_c, &c, 0, 0);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

/* A key that is held elsewhere, as that store says. */
static void refuse(enum store_kind kind, bool writer_waits)
{
	struct store_op *op = world_expect(STORE_ACQUIRE);

	op->kind = kind;
	op->writer_waits = writer_waits;
	op->pttl_ms = 60000;
	world_answer(op, STORE_HELD);
}

START_TEST(an_exclusive_try_is_refused_while_a_shared_claim_is_extended)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 10000);
	world_share(&acquire_b, &b, 0, 60000);
	world_acquire(&acquire_c, &c, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	ck_assert(!acquire_b.done);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(a_refusal_of_one_mode_does_not_answer_the_other)
{
	world_begin();
	/* All of them come before the first command is written. */
	world_acquire(&acquire_a, &a, 0);
	world_share(&acquire_b, &b, 0, 0);
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	refuse(STORE_KIND_SHARED, false);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert(!acquire_b.done);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	leave(acquire_b.token);
	/* A foreign exclusive lock is one to both. */
	world_share(&acquire_a, &a, 0, 0);
	world_acquire(&acquire_b, &b, 0);
	refuse(STORE_KIND_LOCK, false);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(refusal_of_one_mode_spares_short_waits_for_the_other)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_acquire(&acquire_b, &b, 5);
	refuse(STORE_KIND_LOCK, true);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	/* His wait is over: he gets an answer of his own. */
	world_pass_ms(6);
	ck_assert(!acquire_b.done && !world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(later_waiter_does_not_change_the_answer_to_a_try)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_acquire(&acquire_b, &b, 0);
	world_share(&acquire_c, &c, CLOCK_NEVER, 0);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	refuse(STORE_KIND_SHARED, true);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert(!acquire_b.done);
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert(request_cancel(&acquire_c.request));
	table_deliver(table);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(an_exclusive_waiter_leaves_a_wish_and_a_try_does_not)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->writer_ms, 0);
	refuse(STORE_KIND_SHARED, false);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	/* Behind who shares it here, and again while that lasts. */
	answer_writer();
	world_pass_ms(1000);
	answer_writer();
	leave(acquire_b.token);
	/* By now those who poll for it get their chance first. */
	world_pass_ms(120);
	ck_assert_int_ge(world_expect(STORE_ACQUIRE)->writer_ms, 1000);
	world_answer_ok(STORE_ACQUIRE, 8);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(remote_wish_keeps_new_sharers_out_until_it_ends)
{
	struct store_op *op;

	world_begin();
	join(&acquire_a, &a, 60000);
	world_pass_ms(1000);
	op = world_expect(STORE_CHECK);
	op->writer_waits = true;
	world_answer(op, STORE_OK);
	world_share(&acquire_b, &b, 0, 0);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	ck_assert(!acquire_b.done);
	/* The waiting writer may have given up, so the table checks again. */
	world_pass_ms(1000);
	op = world_expect(STORE_CHECK);
	op->writer_waits = true;
	world_answer(op, STORE_OK);
	ck_assert(!acquire_b.done);
	world_pass_ms(1000);
	world_reply(STORE_CHECK, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

/* Otherwise such requests could keep a writer of another host out for ever. */
START_TEST(sharer_passes_a_local_writer_only_without_a_remote_writer)
{
	struct store_op *op;

	world_begin();
	join(&acquire_a, &a, 60000);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_pass_ms(1);
	op = world_expect(STORE_CHECK);
	ck_assert_int_gt(op->writer_ms, 0);
	op->writer_waits = true;
	world_answer(op, STORE_OK);
	world_acquire_as(&acquire_b, &b,
			 (struct lock_request){.wait_us = CLOCK_NEVER,
					       .options.shared = true,
					       .options.priority = 1});
	for (int n_left = 1; n_left >= 0; n_left--) {
		world_pass_ms(1000);
		op = world_expect(STORE_CHECK);
		ck_assert_int_eq(op->writer_ms, 0);
		ck_assert(!acquire_b.done);
		op->writer_waits = n_left > 0;
		world_answer(op, STORE_OK);
	}
	OUTCOME(acquire_b, OUTCOME_OK);
	world_reply(STORE_CHECK, STORE_OK); /* announces the writer again */
	request_cancel(&acquire_c.request);
	table_deliver(table);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(an_exclusive_waiter_tries_when_a_blocked_shared_one_leaves)
{
	struct store_op *op;

	world_begin();
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	op = world_expect(STORE_ACQUIRE);
	op->kind = STORE_KIND_SHARED;
	op->writer_waits = true;
	world_answer(op, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(request_cancel(&acquire_a.request));
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(a_shared_waiter_behind_one_that_gave_up_tries_at_once)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	refuse(STORE_KIND_SHARED, false);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(shared_waiter_tries_at_once_after_an_abandoned_try)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	refuse(STORE_KIND_SHARED, false);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(long_holder_does_not_keep_others_from_sharing)
{
	world_begin();
	join(&acquire_a, &a, 0);
	/* By then programs that poll for it alone are to get their chance. */
	world_pass_ms(2000);
	while (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_share(&acquire_b, &b, 0, 0);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	/* After a grant to a reader, the table checks for waiting writers. */
	world_pass_ms(1000);
	world_reply(STORE_CHECK, STORE_OK);
	let_go_beside_others(acquire_b.token);
	leave(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_shared_claim_is_shortened_after_its_longest_lock)
{
	world_begin();
	join(&acquire_a, &a, 3600000);
	world_share(&acquire_b, &b, 0, 60000);
	let_go_beside_others(acquire_a.token);
	world_pass_ms(1000);
	ck_assert_int_le(world_expect(STORE_EXTEND)->ttl_ms, 59100);
	world_reply(STORE_EXTEND, STORE_OK);
	ck_assert_int_gt(view_lock_left_us(view_find_lock(world_mutex(), acquire_b.token)),
			 58000000);
	leave(acquire_b.token);
	world_end();
}
END_TEST

/* One after the other, so that somebody always has it. */
START_TEST(alternating_sharers_leave_the_lock_free_now_and_then)
{
	struct call *now = &acquire_a, *next = &acquire_b;
	int64_t ms = 0;

	world_begin();
	join(now, &a, 0);
	for (; now->done; ms += 40) {
		struct call *old = now;

		world_pass_ms(20);
		world_share(next, &b, CLOCK_NEVER, 0);
		world_pass_ms(20);
		while (world_n_open())
			world_answer(world_first(), STORE_OK);
		world_release(&release, old->token);
		now = next;
		next = old;
	}
	ck_assert_int_ge(ms, 1000);
	ck_assert_int_lt(ms, 1500);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(100);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(20);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(*now, OUTCOME_OK);
	leave(now->token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ memberships */

START_TEST(loss_of_the_membership_is_reported_to_all_sharers)
{
	world_begin();
	join(&acquire_a, &a, 0);
	world_share(&acquire_b, &b, 0, 0);
	world_pass_ms(4000);
	while (world_n_open() && !a.n_lost)
		world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_uint_eq(b.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_REPLACED);
	ck_assert_int_eq(b.reason, LOST_REPLACED);
	ck_assert_str_eq(a.lost, acquire_a.token);
	ck_assert_str_eq(b.lost, acquire_b.token);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_GONE);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	world_end();
}
END_TEST

START_TEST(break_is_reported_to_all_sharers)
{
	struct call broken = {0};

	world_begin();
	join(&acquire_a, &a, 0);
	world_share(&acquire_b, &b, 0, 0);
	world_request(&broken, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	OUTCOME(broken, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_uint_eq(b.n_lost, 1);
	ck_assert_int_eq(a.reason, LOST_BROKEN);
	/* Its token is removed, wherever it may still be a member. */
	while (world_n_open())
		world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(a_request_during_the_release_of_the_membership_joins_anew)
{
	char member[TOKEN_SIZE];

	world_begin();
	join(&acquire_a, &a, 0);
	world_release(&release, acquire_a.token);
	strcpy(member, world_expect(STORE_RELEASE)->value);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	ck_assert(!acquire_b.done);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_str_ne(world_expect(STORE_ACQUIRE)->value, member);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert_int_eq(acquire_b.fence, 8 * 1024);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(unanswered_join_is_repeated_with_the_same_value)
{
	char member[TOKEN_SIZE];

	world_begin();
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	strcpy(member, world_expect(STORE_ACQUIRE)->value);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	world_pass_ms(100);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->value, member);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_a.token);
	leave(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(pending_join_is_undone_when_the_last_sharer_leaves)
{
	world_begin();
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert(!acquire_b.done);
	ck_assert(world_expect(STORE_RELEASE)->shared);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(a_claim_lingering_in_one_mode_is_released_for_the_other)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_watch_ready();
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_share(&acquire_b, &b, 0, 0);
	ck_assert(!world_expect(STORE_RELEASE)->shared);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(world_expect(STORE_ACQUIRE)->shared);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_b.token);
	/* Shared again: without a command. */
	world_share(&acquire_b, &b, 0, 0);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_b.token);
	world_acquire(&acquire_a, &a, 0);
	ck_assert(world_expect(STORE_RELEASE)->shared);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 9);
	OUTCOME(acquire_a, OUTCOME_OK);
	table_drop_holder(table, &a.holder);
	world_pass_ms(600);
	world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(next_start_removes_the_shared_locks_of_a_dead_process)
{
	struct claim claim = {.shared = true,
			      .value = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="};

	world_begin();
	adopt_remove_claim(table, world_mutex(), &claim, 0);
	ck_assert(world_expect(STORE_RELEASE)->shared);
	ck_assert_str_eq(world_first()->value, claim.value);
	world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(61000);
	while (world_n_open()) {
		world_reply(STORE_RELEASE, STORE_GONE);
		world_pass_ms(1000);
	}
	world_end();
}
END_TEST

START_TEST(departed_short_holder_causes_no_frequent_checks)
{
	unsigned n = 0;

	world_begin();
	join(&acquire_a, &a, 600000);
	world_share(&acquire_b, &b, 0, 300);
	OUTCOME(acquire_b, OUTCOME_OK);
	let_go_beside_others(acquire_b.token);
	for (int i = 0; i < 1000; i++) {
		world_pass_ms(10);
		while (world_n_open()) {
			world_reply(STORE_CHECK, STORE_OK);
			n++;
		}
	}
	ck_assert_uint_le(n, 4);
	leave(acquire_a.token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ found by the simulation */

START_TEST(leaving_a_lingering_claim_reveals_other_sharers)
{
	world_settings.linger_ms = 500;
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_watch_ready();
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	world_request(&exists, REQUEST_EXISTS);
	world_reply(STORE_RELEASE, STORE_OK);
	world_expect(STORE_LOOK)->receivers = 0;
	world_first()->kind = STORE_KIND_SHARED;
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked);
	world_pass_ms(2000);
	world_end();
}
END_TEST

/* The keys of slots are still known, of which one has the marker of what is shared. */
START_TEST(others_may_share_a_lingering_claim_from_former_slots)
{
	struct store_op *op;

	world_settings.n_slots = 2;
	world_begin();
	world_settings.n_slots = 1;
	world_reload("key");
	world_share(&acquire_a, &a, 0, 500);
	world_reply(STORE_LOOK, STORE_GONE);
	world_answer_ok(STORE_ACQUIRE, 7);
	/* He was told of its end, and has the rest of the time for letting go. */
	pass_until_lost(&a);
	world_request(&exists, REQUEST_EXISTS);
	op = world_expect(STORE_LOOK);
	op->kind = STORE_KIND_SHARED;
	op->look.taken = 1;
	world_answer(op, STORE_HELD);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked);
	world_pass_ms(10);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_wait_shorter_than_the_extension_gets_a_try)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_share(&acquire_b, &b, 1, 60000);
	world_pass_ms(1);
	ck_assert(!acquire_b.done);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	table_drop_holder(table, &a.holder);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_later_exclusive_waiter_does_not_change_a_short_wait)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_share(&acquire_b, &b, 2, 60000);
	world_pass_ms(1);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_pass_ms(1);
	ck_assert(!acquire_b.done);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_reply(STORE_CHECK, STORE_OK);
	table_drop_holder(table, &a.holder);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(shared_try_during_another_hosts_turn_finds_it_locked)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 5000);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(900);
	world_share(&acquire_b, &b, 0, 4000);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release(&release, acquire_a.token);
	world_pass_ms(100);
	world_reply(STORE_CHECK, STORE_OK);
	world_share(&acquire_c, &c, 0, 4000);
	ck_assert(!acquire_c.done);
	world_pass_ms(1);
	world_release(&release, acquire_b.token);
	world_expect(STORE_RELEASE);
	world_pass_ms(world_settings.command_timeout_ms);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(try_blocked_until_its_deadline_finds_it_locked)
{
	struct store_op *op;

	world_settings.command_timeout_ms = 200;
	world_begin();
	world_share(&acquire_a, &a, 0, 5000);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(900);
	world_share(&acquire_b, &b, 0, 4000);
	world_release(&release, acquire_a.token);
	world_pass_ms(100);
	world_reply(STORE_CHECK, STORE_OK);
	world_share(&acquire_c, &c, 0, 4000);
	world_pass_ms(199);
	ck_assert(!acquire_c.done);
	world_release(&release, acquire_b.token);
	op = world_expect(STORE_RELEASE);
	op->queued.served_ms = STORE_TURN_MS;
	world_answer(op, STORE_OK);
	world_expect(STORE_ACQUIRE);
	world_pass_ms(1);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_end();
}
END_TEST

START_TEST(try_after_the_last_release_finds_a_hung_store_unavailable)
{
	world_settings.linger_ms = 10;
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(1000);
	world_reply(STORE_CHECK, STORE_OK);
	world_release(&release, acquire_a.token);
	world_expect(STORE_RELEASE);
	world_share(&acquire_c, &c, 0, 5000);
	world_pass_ms(world_settings.command_timeout_ms);
	OUTCOME(acquire_c, OUTCOME_UNAVAILABLE);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(late_extension_does_not_shorten_a_newer_shared_lease)
{
	struct store_op *late;

	world_settings.renew = true;
	world_begin();
	world_share(&acquire_a, &a, 0, 3000);
	world_answer_ok(STORE_ACQUIRE, 7);
	while (!world_first() || world_first()->verb == STORE_CHECK) {
		if (world_first())
			world_reply(STORE_CHECK, STORE_OK);
		world_pass_ms(100);
	}
	world_extend(&extend, acquire_a.token, 3000);
	world_reply(STORE_EXTEND, STORE_OK);
	late = world_expect(STORE_EXTEND);
	world_pass_ms(2900);
	ck_assert(!extend.done);
	world_answer(late, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	ck_assert_int_gt(extend.request.ttl_left_ms, 500);
	table_drop_holder(table, &a.holder);
	while (world_first()->verb != STORE_RELEASE)
		world_answer(world_first(), STORE_OK);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(marker_of_a_broken_shared_lock_spares_the_next_one)
{
	struct call broken = {0};
	struct store_op *op;

	world_be_several(false);
	world_begin();
	world_request(&broken, REQUEST_BREAK);
	op = world_expect(STORE_BREAK);
	op->broken = STORE_MARKER;
	op->leftover = true;
	world_answer(op, STORE_OK);
	OUTCOME(broken, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/shared");
	TCase *tc = tcase_create("here");

	suite_add_tcase(suite, tc);
	tcase_add_test(tc, joining_a_local_shared_claim_costs_no_command);
	tcase_add_test(tc, an_exclusive_grant_after_shared_ones_deletes_the_wish);
	tcase_add_test(tc, a_longer_shared_request_extends_the_claim_first);
	tcase_add_test(tc, expiring_claim_is_waited_out_while_its_holder_may_work);
	tcase_add_test(tc, a_try_that_cannot_extend_the_claim_is_unavailable);
	tcase_add_test(tc, a_shareable_lock_is_not_locked_while_the_store_is_silent);
	tcase_add_test(tc, each_holder_expires_alone_and_membership_lasts_for_the_longest);
	tcase_add_test(tc, a_try_before_the_last_shared_release_finds_it_locked);
	tcase_add_test(tc, try_during_the_last_shared_release_does_not_blame_redis);
	tcase_add_test(tc, a_short_wait_during_the_last_shared_release_gets_a_try);
	tcase_add_test(tc, nobody_enters_before_an_expired_holder_must_have_stopped);
	tcase_add_test(tc, extension_costs_a_command_only_beyond_the_membership);
	tcase_add_test(tc, ended_holder_leaves_the_other_shared_locks_alone);
	tcase_add_test(tc, a_second_release_fails_whatever_the_store_says);
	tcase_add_test(tc, membership_is_renewed_while_any_holder_wants_renewal);

	tc = tcase_create("modes");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, sharers_behind_an_exclusive_waiter_are_granted_together_after_it);
	tcase_add_test(tc, sharers_proceed_at_once_when_an_exclusive_waiter_leaves);
	tcase_add_test(tc, try_is_refused_while_the_other_mode_holds_or_waits);
	tcase_add_test(tc, an_exclusive_try_is_refused_while_a_shared_claim_is_extended);
	tcase_add_test(tc, a_refusal_of_one_mode_does_not_answer_the_other);
	tcase_add_test(tc, refusal_of_one_mode_spares_short_waits_for_the_other);
	tcase_add_test(tc, later_waiter_does_not_change_the_answer_to_a_try);
	tcase_add_test(tc, an_exclusive_waiter_leaves_a_wish_and_a_try_does_not);
	tcase_add_test(tc, remote_wish_keeps_new_sharers_out_until_it_ends);
	tcase_add_test(tc, sharer_passes_a_local_writer_only_without_a_remote_writer);
	tcase_add_test(tc, an_exclusive_waiter_tries_when_a_blocked_shared_one_leaves);
	tcase_add_test(tc, a_shared_waiter_behind_one_that_gave_up_tries_at_once);
	tcase_add_test(tc, shared_waiter_tries_at_once_after_an_abandoned_try);
	tcase_add_test(tc, long_holder_does_not_keep_others_from_sharing);
	tcase_add_test(tc, a_shared_claim_is_shortened_after_its_longest_lock);
	tcase_add_test(tc, alternating_sharers_leave_the_lock_free_now_and_then);

	tc = tcase_create("memberships");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, loss_of_the_membership_is_reported_to_all_sharers);
	tcase_add_test(tc, break_is_reported_to_all_sharers);
	tcase_add_test(tc, a_request_during_the_release_of_the_membership_joins_anew);
	tcase_add_test(tc, unanswered_join_is_repeated_with_the_same_value);
	tcase_add_test(tc, pending_join_is_undone_when_the_last_sharer_leaves);
	tcase_add_test(tc, a_claim_lingering_in_one_mode_is_released_for_the_other);
	tcase_add_test(tc, next_start_removes_the_shared_locks_of_a_dead_process);
	tcase_add_test(tc, departed_short_holder_causes_no_frequent_checks);

	tc = tcase_create("found");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, leaving_a_lingering_claim_reveals_other_sharers);
	tcase_add_test(tc, others_may_share_a_lingering_claim_from_former_slots);
	tcase_add_test(tc, a_wait_shorter_than_the_extension_gets_a_try);
	tcase_add_test(tc, a_later_exclusive_waiter_does_not_change_a_short_wait);
	tcase_add_test(tc, shared_try_during_another_hosts_turn_finds_it_locked);
	tcase_add_test(tc, try_blocked_until_its_deadline_finds_it_locked);
	tcase_add_test(tc, try_after_the_last_release_finds_a_hung_store_unavailable);
	tcase_add_test(tc, a_lost_shorter_extension_causes_no_busy_loop);
	tcase_add_loop_test(tc, lost_renewal_keeps_no_reader_out, 0, 2);
	tcase_add_loop_test(tc, renewed_reader_joins_with_the_host_timeout_after_a_lost_renewal, 0,
			    2);
	tcase_add_test(tc, late_extension_does_not_shorten_a_newer_shared_lease);
	tcase_add_test(tc, marker_of_a_broken_shared_lock_spares_the_next_one);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
