/* SPDX-License-Identifier: MIT */
/* Locks that the store forgets in a crash, and that keep others out until their holders end. */
#include "config.h"

#include "core/release_again.h"
#include "core/slot/listen.h"
#include "core/state/view.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

static void begin(void)
{
	upgrade_begin();
	world_settings.listen_for_loss = true;
	world_settings.renew = false;
	world_store.changed_us = 0;
	world_reload("key");
}

static void hold(bool outlasts_loss)
{
	world_acquire_as(call_of(0), client_of(0),
			 (struct lock_request){.options.outlasts_loss = outlasts_loss});
	world_answer_ok(STORE_ACQUIRE, 7);
	world_pass_ms(1000);
}

static void lose_key(bool in_crash)
{
	struct store_watch *watch = &world_mutex()->listener->watch;

	if (in_crash)
		release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	else
		watch->message(watch, STORE_MESSAGE_FORGOTTEN);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	ck_assert_int_eq(client_of(0)->reason, LOST_REPLACED);
	world_pass_ms(0);
}

static void answer_restore(enum store_status status)
{
	struct store_op *op = world_expect(STORE_EXTEND);

	ck_assert(op->extend.restores);
	ck_assert_int_eq(op->fence.floor, 7);
	world_answer(op, status);
}

static void forget_and_restore(void)
{
	hold(true);
	lose_key(true);
	answer_restore(STORE_OK);
}

START_TEST(restored_lock_keeps_a_waiter_out_until_its_release)
{
	forget_and_restore();
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_pass_ms(5000);
	world_reply(STORE_CHECK, STORE_OK);
	ck_assert(!call_of(1)->done);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	request_cancel(&call_of(1)->request);
	world_release(call_of(2), call_of(0)->token);
	expect_done(2, OUTCOME_UNLOCK_FAIL);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
}
END_TEST

START_TEST(restored_lock_cannot_be_extended_even_after_an_upgrade)
{
	forget_and_restore();
	upgrade();
	ck_assert(view_first_lock(world_mutex())->is_forgotten);
	world_extend(call_of(1), call_of(0)->token, 5000);
	expect_done(1, OUTCOME_UNLOCK_FAIL);
}
END_TEST

/* 0: the holder may never release a lost lock; 1: no crash explains the loss */
START_TEST(other_losses_end_the_lock)
{
	hold(_i == 1);
	lose_key(_i == 0);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
}
END_TEST

START_TEST(taken_key_is_tried_for_three_seconds)
{
	hold(true);
	lose_key(true);
	for (int ms = 0; ms < 3000; ms += 100) {
		answer_restore(STORE_HELD);
		world_pass_ms(100);
	}
	answer_restore(STORE_HELD);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
}
END_TEST

START_TEST(time_in_which_the_store_refuses_does_not_count)
{
	hold(true);
	lose_key(true);
	world_pass_ms(5000);
	answer_restore(STORE_REFUSED);
	world_pass_ms(100);
	answer_restore(STORE_HELD);
	world_pass_ms(100);
	answer_restore(STORE_OK);
}
END_TEST

/* 0: the server may have started before the lock's last confirmation; 1: it has started later */
START_TEST(start_of_the_server_explains_a_loss)
{
	struct store_watch *watch;

	hold(true);
	watch = &world_mutex()->listener->watch;
	watch->message(watch, STORE_MESSAGE_FORGOTTEN);
	world_pass_ms(0);
	world_expect(STORE_CHECK)->started_us = world_mutex()->first_slot.claim.confirmed_us + _i;
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_int_eq(view_first_lock(world_mutex()) != NULL, _i);
}
END_TEST

/* The daemon listens because of an earlier loss, whose grace period then ends. */
START_TEST(young_lock_is_not_restored_after_its_removal_was_heard)
{
	struct store_watch *watch;

	hold(true);
	watch = &world_mutex()->listener->watch;
	watch->message(watch, STORE_MESSAGE_FREE);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	world_pass_ms(GRACE_US / MS_US - 200);
	world_acquire_as(call_of(1), client_of(1),
			 (struct lock_request){.options.outlasts_loss = true});
	world_answer_ok(STORE_ACQUIRE, 8);
	expect_done(1, OUTCOME_OK);
	world_pass_ms(100);
	watch->message(watch, STORE_MESSAGE_FREE);
	world_pass_ms(200);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	world_pass_ms(0);
	while (world_n_open() > 0)
		world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
}
END_TEST

START_TEST(restore_without_an_answer_is_not_repeated_after_a_break)
{
	struct store_watch *watch;

	hold(true);
	lose_key(true);
	answer_restore(STORE_UNKNOWN);
	watch = &world_mutex()->listener->watch;
	watch->message(watch, STORE_MESSAGE_BROKEN);
	world_pass_ms(1000);
	ck_assert(!world_expect(STORE_EXTEND)->extend.restores);
	world_reply(STORE_EXTEND, STORE_GONE);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
}
END_TEST

START_TEST(waiter_offers_the_key_only_during_a_grace_period)
{
	world_acquire(call_of(1), client_of(1), CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->acquire.doubt_until_us = world_now_us + 2500 * MS_US;
	world_answer_ok(STORE_ACQUIRE, 8);
	ck_assert_int_eq(world_offered_fence, 8);
	world_pass_ms(2500);
	world_answer_ok(STORE_ACQUIRE, 9);
	expect_done(1, OUTCOME_OK);
	ck_assert_int_eq(world_offered_fence, 8);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/forgotten");
	TCase *tc = tcase_create("forgotten");

	tcase_add_checked_fixture(tc, begin, upgrade_end);
	tcase_add_test(tc, restored_lock_keeps_a_waiter_out_until_its_release);
	tcase_add_test(tc, restored_lock_cannot_be_extended_even_after_an_upgrade);
	tcase_add_loop_test(tc, other_losses_end_the_lock, 0, 2);
	tcase_add_test(tc, taken_key_is_tried_for_three_seconds);
	tcase_add_test(tc, time_in_which_the_store_refuses_does_not_count);
	tcase_add_loop_test(tc, start_of_the_server_explains_a_loss, 0, 2);
	tcase_add_test(tc, young_lock_is_not_restored_after_its_removal_was_heard);
	tcase_add_test(tc, restore_without_an_answer_is_not_repeated_after_a_break);
	tcase_add_test(tc, waiter_offers_the_key_only_during_a_grace_period);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
