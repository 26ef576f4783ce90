/* SPDX-License-Identifier: MIT */
/* Mutexes with slots. */
#include "config.h"

#include <check.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

static void setup(void)
{
	world_settings.n_slots = 2;
}

static void reload_with(unsigned n_slots)
{
	world_settings.n_slots = n_slots;
	world_reload("key");
}

static unsigned slot_of(const struct call *call)
{
	return view_find_lock(world_mutex(), call->token)->slot_no;
}

START_TEST(each_slot_is_a_lock_of_its_own)
{
	struct store_op *op;

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	op = world_expect(STORE_ACQUIRE);
	ck_assert_uint_eq(op->slots.n, 2);
	ck_assert_uint_eq(op->slots.limit, 2);
	ck_assert_uint_eq(op->slots.selected, 3);
	world_give_slot(2, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_hold_slot(&acquire_b, &b, 1, 8);
	ck_assert_uint_eq(slot_of(&acquire_a), 2);
	ck_assert_uint_eq(slot_of(&acquire_b), 1);
	/* Both are held here: nobody need be asked. */
	world_acquire(&acquire_c, &c, 0);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release(&release, acquire_a.token);
	ck_assert_str_eq(world_expect(STORE_REPLACE)->key->key, "{key}:slot:2");
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(slot_of(&acquire_c), 2);
	world_release_ok(acquire_b.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(waiters_get_slots_in_the_order_in_which_they_came)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_give_slot(1, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert(!acquire_b.done);
	world_give_slot(2, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	ck_assert(!acquire_c.done);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release(&release, acquire_b.token);
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(remote_release_wakes_one_waiter_for_each_slot)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_watch_ready();
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 0);
	world_message(STORE_MESSAGE_FREE);
	ck_assert_uint_eq(world_n_open(), 1);
	world_give_slot(1, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	/* There may be more: one command tells that, and one that somebody waits. */
	ck_assert_uint_eq(world_n_open(), 1);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 1);
	ck_assert(world_expect(STORE_ACQUIRE)->want);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(!acquire_b.done && !acquire_c.done);
	ck_assert(request_cancel(&acquire_b.request) && request_cancel(&acquire_c.request));
	table_deliver(table);
	world_release_ok(acquire_a.token);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(try_asks_the_store_unless_all_slots_are_held_here)
{
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_acquire(&acquire_b, &b, 0);
	ck_assert(!acquire_b.done);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(unanswered_acquire_is_removed_from_all_slots)
{
	struct store_op *op;

	world_begin();
	world_acquire(&acquire_a, &a, 1000);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	ck_assert(request_cancel(&acquire_a.request));
	table_deliver(table);
	world_pass_ms(100);
	op = world_expect(STORE_RELEASE);
	ck_assert_uint_eq(op->slots.n, 2);
	ck_assert_str_eq(op->key->key, "key");
	world_answer(op, STORE_OK);
	world_end();
}
END_TEST

/* The lost one may have been carried out late, and have found the other slot free. */
START_TEST(slot_requested_twice_is_released_everywhere)
{
	struct store_op *op;

	world_settings.command_timeout_ms = 50;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE)->settled = false;
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	world_pass_ms(50);
	world_expect(STORE_ACQUIRE)->settled = false;
	world_give_slot(2, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	/* The end of the dead connection is certain by now, but only one slot was looked at
	 * for that token, and all for who holds them. */
	while (!world_n_open())
		world_pass_ms(1000);
	world_reply(STORE_CHECK, STORE_OK);
	world_request(&info, REQUEST_INFO);
	op = world_expect(STORE_LOOK);
	ck_assert_uint_eq(op->slots.n, 2);
	op->look.taken = 2;
	world_answer(op, STORE_HELD);
	world_release(&release, acquire_a.token);
	op = world_expect(STORE_RELEASE);
	ck_assert_uint_eq(op->slots.n, 2);
	world_answer(op, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(each_slot_is_lost_and_renewed_by_itself)
{
	world_settings.renew = true;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_pass_ms(4000);
	ck_assert_uint_eq(world_n_open(), 2);
	for (int i = 0; i < 2; i++) {
		struct store_op *op = world_expect(STORE_EXTEND);

		world_answer(op, strcmp(op->key->key, "key") ? STORE_OK : STORE_GONE);
	}
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_uint_eq(b.n_lost, 0);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(one_slot_or_all_are_broken)
{
	struct call broken = {.request = {.slot_no = 2}};

	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_request(&broken, REQUEST_BREAK);
	ck_assert_uint_eq(world_expect(STORE_BREAK)->slots.selected, 2);
	world_reply(STORE_BREAK, STORE_OK);
	OUTCOME(broken, OUTCOME_OK);
	ck_assert_uint_eq(a.n_lost, 0);
	ck_assert_uint_eq(b.n_lost, 1);
	world_reply(STORE_RELEASE, STORE_GONE);
	broken.request.slot_no = 0;
	world_request(&broken, REQUEST_BREAK);
	ck_assert_uint_eq(world_expect(STORE_BREAK)->slots.selected, 3);
	world_reply(STORE_BREAK, STORE_OK);
	ck_assert_uint_eq(a.n_lost, 1);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(exists_verifies_the_slots_held_here)
{
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_pass_ms(1100);
	exists = (struct call){0};
	world_request(&exists, REQUEST_EXISTS);
	world_reply(STORE_LOOK, STORE_GONE);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(!exists.request.locked);
	/* Somebody released it through another daemon. */
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_uint_eq(a.n_lost, 1);
	world_end();
}
END_TEST

START_TEST(slots_that_linger_here_are_free)
{
	struct store_op *op;

	world_settings.linger_ms = 200;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_watch_ready();
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	world_release(&release, acquire_b.token);
	OUTCOME(release, OUTCOME_OK);
	info = (struct call){0};
	world_request(&info, REQUEST_INFO);
	op = world_expect(STORE_LOOK);
	op->look.taken = 3;
	op->receivers = 1;
	world_answer(op, STORE_HELD);
	OUTCOME(info, OUTCOME_OK);
	ck_assert(!info.request.locked);
	ck_assert_uint_eq(info.request.n_taken, 0);
	world_acquire(&acquire_a, &a, 0);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_end();
}
END_TEST

START_TEST(slot_that_a_query_does_not_find_is_checked)
{
	struct store_op *op;

	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_pass_ms(1);
	world_request(&info, REQUEST_INFO);
	op = world_expect(STORE_LOOK);
	op->look.taken = 2;
	world_answer(op, STORE_GONE);
	OUTCOME(info, OUTCOME_OK);
	ck_assert_uint_eq(info.request.n_taken, 1);
	op = world_expect(STORE_CHECK);
	ck_assert_str_eq(op->value, acquire_a.token);
	world_answer(op, STORE_GONE);
	ck_assert_uint_eq(a.n_lost, 1);
	ck_assert_uint_eq(b.n_lost, 0);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(each_slot_has_its_own_cooldown)
{
	struct store_op *op;

	world_settings.hold_ms = 500;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	acquire_a.request.options.hold_ms = -1;
	world_give_slot(2, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release(&release, acquire_a.token);
	op = world_expect(STORE_COOLDOWN);
	ck_assert_str_eq(op->key->key, "{key}:slot:2");
	ck_assert_int_ge(op->ttl_ms, 500);
	world_answer(op, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ reloads */

START_TEST(more_slots_are_used_at_once)
{
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 0);
	reload_with(3);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 3);
	world_give_slot(3, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_release_ok(acquire_b.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

/* The mutex still has the key of the second slot, so the reload adds no key. */
START_TEST(returning_slot_is_requested_at_once)
{
	for (int is_answered = false; is_answered <= true; is_answered++) {
		world_settings.n_slots = 2;
		world_begin();
		reload_with(1);
		world_acquire(&acquire_a, &a, CLOCK_NEVER);
		ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.limit, 1);
		if (is_answered)
			world_reply(STORE_ACQUIRE, STORE_HELD);
		reload_with(2);
		if (!is_answered)
			world_reply(STORE_ACQUIRE, STORE_HELD);
		world_pass_ms(0);
		ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.limit, 2);
		world_give_slot(2, 7);
		OUTCOME(acquire_a, OUTCOME_OK);
		world_release_ok(acquire_a.token);
		world_end();
	}
}
END_TEST

START_TEST(slots_added_by_a_reload_are_requested_at_once)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 2);
	reload_with(3);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(0);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 3);
	world_give_slot(3, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(with_fewer_slots_nobody_gets_one_until_fewer_are_taken)
{
	struct store_op *op;

	world_settings.n_slots = 3;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_hold_slot(&acquire_c, &c, 3, 9);
	world_acquire(&acquire_d, &d, CLOCK_NEVER);
	reload_with(2);
	/* It is not passed on: two are taken still. */
	world_release_ok(acquire_a.token);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(!acquire_d.done);
	world_release_ok(acquire_b.token);
	op = world_expect(STORE_ACQUIRE);
	/* All that may be taken are counted, and the third is not given out. */
	ck_assert_uint_eq(op->slots.n, 3);
	ck_assert_uint_eq(op->slots.limit, 2);
	ck_assert_uint_eq(op->slots.selected, 3);
	world_give_slot(1, 10);
	OUTCOME(acquire_d, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_release_ok(acquire_d.token);
	world_end();
}
END_TEST

START_TEST(lock_from_before_the_slots_gets_no_handoff_after_lowering)
{
	world_settings.n_slots = 1;
	world_begin();
	world_hold(&acquire_a, &a);
	reload_with(2);
	world_hold_slot(&acquire_b, &b, 2, 8);
	reload_with(1);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release_ok(acquire_a.token);
	ck_assert_uint_eq(world_n_open(), 0);
	ck_assert(!acquire_c.done);
	world_release_ok(acquire_b.token);
	world_give_slot(1, 9);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(a_pending_acquire_of_a_removed_slot_is_released)
{
	world_settings.n_slots = 3;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_expect(STORE_ACQUIRE);
	reload_with(2);
	world_give_slot(3, 9);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(!acquire_c.done);
	world_release(&release, acquire_b.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_give_slot(2, 10);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(pending_handoff_is_released_when_the_slots_are_lowered)
{
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 8);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release(&release, acquire_b.token);
	world_expect(STORE_REPLACE);
	reload_with(1);
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(release, OUTCOME_OK);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert(!acquire_c.done);
	world_release_ok(acquire_a.token);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.limit, 1);
	world_give_slot(1, 10);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

/* The LOOK at the slots that are there no more. @taken: a bit each */
static void look_at_others(uint64_t taken)
{
	struct store_op *op = world_expect(STORE_LOOK);

	ck_assert_uint_eq(op->slots.n, 3);
	ck_assert_uint_eq(op->slots.selected, 6);
	op->look.taken = taken;
	world_answer(op, taken ? STORE_HELD : STORE_GONE);
}

START_TEST(lock_held_at_a_former_slot_cannot_be_shared)
{
	struct store_op *op;

	world_settings.n_slots = 3;
	world_begin();
	reload_with(1);
	world_share(&acquire_a, &a, 0, 0);
	look_at_others(4);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	look_at_others(2);
	world_watch_ready();
	look_at_others(2);
	world_message(STORE_MESSAGE_FREE);
	/* Somebody has the first slot, alone. */
	look_at_others(1);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(world_n_open(), 0);
	world_message(STORE_MESSAGE_FREE);
	/* Others share it: one may join them. */
	look_at_others(1);
	op = world_expect(STORE_ACQUIRE);
	ck_assert(op->shared);
	ck_assert_uint_eq(op->slots.n, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(failed_query_of_former_slots_leaves_nothing)
{
	world_settings.n_slots = 3;
	world_begin();
	reload_with(1);
	world_share(&acquire_a, &a, 0, 0);
	world_reply(STORE_LOOK, STORE_UNKNOWN);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	world_pass_ms(2000);
	ck_assert_uint_eq(world_n_open(), 0);
	world_share(&acquire_a, &a, CLOCK_NEVER, 0);
	ck_assert(request_cancel(&acquire_a.request));
	/* The next request may be for an exclusive lock. */
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	look_at_others(0);
	ck_assert(!world_expect(STORE_ACQUIRE)->shared);
	world_give_slot(1, 7);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ found by the simulation */

START_TEST(two_handoffs_for_one_waiter_do_not_chase_each_other)
{
	world_settings.n_slots = 2;
	world_settings.announce = true;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 7);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	world_release(&second_release, acquire_b.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_answer_ok(STORE_REPLACE, 9);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(try_is_refused_while_every_slot_is_being_handed_off)
{
	struct call try = {0};

	world_settings.n_slots = 2;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 7);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_acquire(&acquire_d, &d, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	world_release(&second_release, acquire_b.token);
	world_acquire(&try, &a, 0);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	OUTCOME(try, OUTCOME_ALREADY_LOCKED);
	world_answer_ok(STORE_REPLACE, 9);
	world_release_ok(acquire_c.token);
	world_release_ok(acquire_d.token);
	world_end();
}
END_TEST

START_TEST(single_lock_becomes_the_first_slot_when_slots_are_added)
{
	world_settings.n_slots = 1;
	world_begin();
	world_hold(&acquire_a, &a);
	world_settings.n_slots = 2;
	world_reload("key");
	world_hold_slot(&acquire_b, &b, 2, 7);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	ck_assert_uint_eq(view_find_lock(world_mutex(), acquire_c.token)->slot_no, 1);
	world_release_ok(acquire_b.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(breaking_another_slot_spares_the_former_single_lock)
{
	struct call broken = {.request = {.slot_no = 2}};

	world_settings.n_slots = 1;
	world_begin();
	world_hold(&acquire_a, &a);
	reload_with(2);
	world_hold_slot(&acquire_b, &b, 2, 7);
	ck_assert_uint_eq(slot_of(&acquire_a), 1);
	world_request(&broken, REQUEST_BREAK);
	world_reply(STORE_BREAK, STORE_OK);
	OUTCOME(broken, OUTCOME_OK);
	ck_assert_uint_eq(b.n_lost, 1);
	ck_assert_uint_eq(a.n_lost, 0);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(slots_at_a_new_key_wait_for_the_old_key)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_settings.n_slots = 2;
	world_reload("another");
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release_ok(acquire_a.token);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "another");
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(busy_slot_is_paused_although_another_is_held_elsewhere)
{
	world_settings.n_slots = 2;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_pass_ms(900);
	world_acquire(&acquire_b, &b, 0);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	world_pass_ms(200);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(120);
	world_answer_ok(STORE_ACQUIRE, 8);
	world_release_ok(acquire_b.token);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(busy_slot_is_paused_although_another_was_released)
{
	world_settings.n_slots = 2;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 7);
	world_release_ok(acquire_b.token);
	world_pass_ms(1000);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(120);
	world_answer_ok(STORE_ACQUIRE, 9);
	world_release_ok(acquire_c.token);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(slot_granted_after_the_slots_were_lowered_is_released)
{
	world_settings.n_slots = 2;
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	world_settings.n_slots = 1;
	world_reload("key");
	while (!world_first())
		world_pass_ms(10);
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 2;
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert(!acquire_a.done);
	world_reply(STORE_RELEASE, STORE_OK);
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 1;
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(remote_release_brings_the_check_of_local_slots_forward)
{
	world_settings.n_slots = 2;
	world_settings.linger_ms = 5;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_watch_ready();
	world_pass_ms(200);
	ck_assert_uint_eq(world_n_open(), 0);
	world_message(STORE_MESSAGE_FREE);
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_OK);
	table_drop_holder(table, &a.holder);
	world_pass_ms(5);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(scheduled_check_of_a_slot_can_move_earlier)
{
	world_settings.n_slots = 2;
	world_settings.linger_ms = 5;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_watch_ready();
	world_message(STORE_MESSAGE_FREE);
	world_extend(&extend, acquire_a.token, 150);
	OUTCOME(extend, OUTCOME_OK);
	world_pass_ms(50);
	world_reply(STORE_CHECK, STORE_OK);
	table_drop_holder(table, &a.holder);
	world_pass_ms(5);
	world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(2000);
	world_end();
}
END_TEST

START_TEST(a_slot_that_is_being_released_is_not_locked)
{
	world_settings.n_slots = 2;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_hold_slot(&acquire_b, &b, 2, 7);
	world_release(&release, acquire_a.token);
	world_acquire(&acquire_d, &d, 1);
	world_pass_ms(1);
	ck_assert(!acquire_d.done);
	world_reply(STORE_RELEASE, STORE_OK);
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 1;
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_d, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_release_ok(acquire_d.token);
	world_end();
}
END_TEST

START_TEST(a_shared_claim_is_not_one_of_the_former_slots)
{
	world_settings.n_slots = 2;
	world_begin();
	world_settings.n_slots = 1;
	world_reload("key");
	world_share(&acquire_a, &a, 0, 0);
	world_reply(STORE_LOOK, STORE_GONE);
	ck_assert_uint_eq(world_expect(STORE_ACQUIRE)->slots.n, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_release(&release, acquire_a.token);
	ck_assert_uint_eq(world_expect(STORE_RELEASE)->slots.n, 0);
	world_expect(STORE_RELEASE)->leftover = true;
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(world_expect(STORE_RELEASE)->slots.n, 0);
	world_reply(STORE_RELEASE, STORE_GONE);
	world_end();
}
END_TEST

START_TEST(repeated_command_respects_the_fence_of_another_slot)
{
	world_settings.n_slots = 2;
	world_begin();
	world_hold_slot(&acquire_a, &a, 1, 7);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 9);
	OUTCOME(acquire_b, OUTCOME_OK);
	while (!world_first())
		world_pass_ms(10);
	ck_assert_int_ge(world_expect(STORE_ACQUIRE)->fence.floor, 9);
	world_first()->acquire.slot_no = 2;
	world_answer_ok(STORE_ACQUIRE, 10);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_b.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/slots");
	TCase *tc = tcase_create("slots");

	tcase_add_checked_fixture(tc, setup, NULL);
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, each_slot_is_a_lock_of_its_own);
	tcase_add_test(tc, waiters_get_slots_in_the_order_in_which_they_came);
	tcase_add_test(tc, remote_release_wakes_one_waiter_for_each_slot);
	tcase_add_test(tc, try_asks_the_store_unless_all_slots_are_held_here);
	tcase_add_test(tc, unanswered_acquire_is_removed_from_all_slots);
	tcase_add_test(tc, slot_requested_twice_is_released_everywhere);
	tcase_add_test(tc, each_slot_is_lost_and_renewed_by_itself);
	tcase_add_test(tc, one_slot_or_all_are_broken);
	tcase_add_test(tc, exists_verifies_the_slots_held_here);
	tcase_add_test(tc, slots_that_linger_here_are_free);
	tcase_add_test(tc, slot_that_a_query_does_not_find_is_checked);
	tcase_add_test(tc, each_slot_has_its_own_cooldown);

	tc = tcase_create("reloads");
	tcase_add_checked_fixture(tc, setup, NULL);
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, more_slots_are_used_at_once);
	tcase_add_test(tc, returning_slot_is_requested_at_once);
	tcase_add_test(tc, slots_added_by_a_reload_are_requested_at_once);
	tcase_add_test(tc, with_fewer_slots_nobody_gets_one_until_fewer_are_taken);
	tcase_add_test(tc, lock_from_before_the_slots_gets_no_handoff_after_lowering);
	tcase_add_test(tc, a_pending_acquire_of_a_removed_slot_is_released);
	tcase_add_test(tc, pending_handoff_is_released_when_the_slots_are_lowered);
	tcase_add_test(tc, lock_held_at_a_former_slot_cannot_be_shared);
	tcase_add_test(tc, failed_query_of_former_slots_leaves_nothing);

	tc = tcase_create("found");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, two_handoffs_for_one_waiter_do_not_chase_each_other);
	tcase_add_test(tc, try_is_refused_while_every_slot_is_being_handed_off);
	tcase_add_test(tc, single_lock_becomes_the_first_slot_when_slots_are_added);
	tcase_add_test(tc, breaking_another_slot_spares_the_former_single_lock);
	tcase_add_test(tc, slots_at_a_new_key_wait_for_the_old_key);
	tcase_add_test(tc, busy_slot_is_paused_although_another_is_held_elsewhere);
	tcase_add_test(tc, busy_slot_is_paused_although_another_was_released);
	tcase_add_test(tc, slot_granted_after_the_slots_were_lowered_is_released);
	tcase_add_test(tc, remote_release_brings_the_check_of_local_slots_forward);
	tcase_add_test(tc, scheduled_check_of_a_slot_can_move_earlier);
	tcase_add_test(tc, a_slot_that_is_being_released_is_not_locked);
	tcase_add_test(tc, a_shared_claim_is_not_one_of_the_former_slots);
	tcase_add_test(tc, repeated_command_respects_the_fence_of_another_slot);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
