/* SPDX-License-Identifier: MIT */
/* A changed configuration, with holders and waiters. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

/* Waits with the hold that is configured for the mutex. */
static void wait_with_hold(struct call *call, struct client *client, int64_t ttl_ms)
{
	world_acquire_ttl(call, client, CLOCK_NEVER, ttl_ms, false);
	call->request.options.hold_ms = -1;
}

/* ------------------------------------------------------------------ names and keys */

/* Grants the ACQUIRE at the key that world_reload("other") has configured. */
static void grant_at_other(struct call *call, int64_t fence)
{
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "other");
	world_answer_ok(STORE_ACQUIRE, fence);
	OUTCOME(*call, OUTCOME_OK);
}

START_TEST(a_changed_key_takes_effect_at_the_next_release)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_reload("other");
	ck_assert_str_eq(view_key(world_mutex())->key, "key");
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK); /* no local pass */
	grant_at_other(&acquire_b, 8);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(reload_to_linger_does_not_reuse_the_previous_token)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_settings.linger_ms = 1000;
	world_reload("key");
	world_watch_ready();
	if (world_n_open())
		world_reply(STORE_CHECK, STORE_OK);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_hold(&acquire_b, &b);
	ck_assert_str_ne(acquire_b.token, acquire_a.token);
	world_release(&second_release, acquire_b.token); /* this one lingers */
	world_pass_ms(1000);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_waiter_moves_from_an_unreachable_store_to_the_new_one)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_REFUSED);
	world_reload("other");
	grant_at_other(&acquire_a, 7);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(unanswered_command_does_not_keep_waiters_from_moving)
{
	struct store_op *removal;

	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reload("other");
	world_reply(STORE_ACQUIRE, STORE_UNKNOWN);
	/* It is removed where it may stand, for as long as that takes. */
	removal = world_expect(STORE_RELEASE);
	ck_assert_str_eq(removal->key->key, "key");
	world_answer(removal, STORE_REFUSED);
	grant_at_other(&acquire_a, 7);
	world_pass_ms(100);
	removal = world_expect(STORE_RELEASE);
	ck_assert_str_eq(removal->key->key, "key");
	world_answer(removal, STORE_OK);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(unanswered_release_does_not_keep_waiters_from_moving)
{
	struct store_op *removal;

	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_reload("other");
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_REFUSED);
	OUTCOME(release, OUTCOME_UNAVAILABLE);
	removal = world_expect(STORE_RELEASE);
	ck_assert_str_eq(removal->key->key, "key");
	ck_assert_str_eq(removal->value, acquire_a.token);
	world_answer(removal, STORE_OK);
	grant_at_other(&acquire_b, 8);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(a_waiter_moves_once_the_holders_have_released)
{
	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_reload("other");
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1500);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "key");
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert(!acquire_a.done);
	world_reply(STORE_RELEASE, STORE_OK);
	grant_at_other(&acquire_a, 8);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

/* "m" and "n" at these keys. */
static void configure_two(const char *m, const char *n)
{
	struct section *sections[] = {
		world_section("m", m, &world_settings),
		world_section("n", n, &world_settings),
	};

	table_configure(table, sections, 2);
	table_deliver(table);
}

/* Its lock is given back there, and who waits there hears of it. */
static void release_at(const char *key, struct call *call, const char *token)
{
	struct store_op *op;

	world_release(call, token);
	op = world_expect(STORE_RELEASE);
	ck_assert_str_eq(op->key->key, key);
	world_answer(op, STORE_OK);
}

START_TEST(a_waiter_gets_a_key_once_its_former_mutex_has_left)
{
	world_begin();
	configure_two("key", "other");
	world_hold(&acquire_a, &a);
	configure_two("other", "key");
	acquire_b = (struct call){.request = {.done = acquire_a.request.done,
					      .owner = &b.holder,
					      .acquirer = &b.holder,
					      .wait_us = CLOCK_NEVER}};
	mutex_request(table_find(table, "n", 1), &acquire_b.request, REQUEST_ACQUIRE);
	table_deliver(table);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "key");
	world_reply(STORE_ACQUIRE, STORE_HELD);
	release_at("key", &release, acquire_a.token);
	ck_assert_str_eq(world_expect(STORE_ACQUIRE)->key->key, "key");
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_b, OUTCOME_OK);
	table_drop_holder(table, &b.holder);
	world_reply(STORE_RELEASE, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_removed_mutex_ends_at_its_release)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	table_configure(table, NULL, 0);
	table_deliver(table);
	OUTCOME(acquire_b, OUTCOME_UNKNOWN_MUTEX);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_ptr_null(table_peek(table, "m", 1));
	ck_assert_ptr_null(table_find(table, "m", 1));
	world_end();
}
END_TEST

START_TEST(removed_mutex_that_is_held_elsewhere_stops_listening)
{
	struct section *section;

	world_begin();
	world_acquire(&acquire_a, &a, CLOCK_NEVER);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_ptr_nonnull(world_watch());
	section = world_section("n", "other", &world_settings);
	table_configure(table, &section, 1);
	table_deliver(table);
	OUTCOME(acquire_a, OUTCOME_UNKNOWN_MUTEX);
	ck_assert_ptr_null(world_watch());
	ck_assert_ptr_null(table_peek(table, "m", 1));
	world_end();
}
END_TEST

START_TEST(members_of_a_family_end_when_nobody_needs_them)
{
	struct section *sections[3];
	struct table_cursor cursor;
	struct mutex *mutex;

	world_begin();
	sections[0] = world_section("order-*", "orders:{name}", &world_settings);
	sections[1] = world_section("*", "any:{name}:{name}", &world_settings);
	sections[2] = world_section("order-7", "seven", &world_settings);
	table_configure(table, sections, 3);
	table_deliver(table);
	mutex = table_find(table, "order-12", 8);
	ck_assert_str_eq(view_key(mutex)->key, "orders:order-12");
	ck_assert_str_eq(view_key(mutex)->stem, "{orders:order-12}");
	ck_assert_str_eq(view_key(table_find(table, "x", 1))->key, "any:x:x");
	ck_assert_str_eq(view_key(table_find(table, "order-7", 7))->key, "seven");
	table_deliver(table);
	/* A cursor skips mutexes that are only kept for later. */
	table_cursor_open(table, &cursor);
	ck_assert_str_eq(view_name(table_cursor_next(&cursor)), "order-7");
	ck_assert_ptr_null(table_cursor_next(&cursor));
	table_cursor_close(&cursor);
	/* Many others push it out. */
	for (unsigned i = 0; i < TABLE_IDLE_MAX + 1000; i++) {
		char name[16];

		snprintf(name, sizeof(name), "other-%u", i);
		table_find(table, name, strlen(name));
		table_deliver(table);
	}
	ck_assert_ptr_null(table_peek(table, "order-12", 8));
	ck_assert_ptr_null(table_peek(table, "other-500", 9));
	ck_assert_ptr_nonnull(table_peek(table, "order-7", 7));
	world_end();
}
END_TEST

START_TEST(a_member_that_no_section_covers_any_more_ends_at_once)
{
	struct section *sections[2];

	world_begin();
	sections[0] = world_section("order-*", "orders:{name}", &world_settings);
	sections[1] = world_section("order-7", "seven", &world_settings);
	table_configure(table, sections, 2);
	table_find(table, "order-12", 8);
	table_deliver(table);
	sections[0] = world_section("order-7", "seven", &world_settings);
	table_configure(table, sections, 1);
	table_deliver(table);
	ck_assert_ptr_null(table_peek(table, "order-12", 8));
	ck_assert_ptr_null(table_find(table, "order-12", 8));
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ terms */

START_TEST(a_waiter_whose_ttl_is_below_the_new_hold_is_refused)
{
	world_begin();
	world_hold(&acquire_a, &a);
	wait_with_hold(&acquire_b, &b, 1000);
	wait_with_hold(&acquire_c, &c, 6000);
	world_settings.hold_ms = 5000;
	world_reload("key");
	OUTCOME(acquire_b, OUTCOME_UNSUPPORTED);
	ck_assert_ptr_nonnull(strstr(acquire_b.request.text, "5000 ms"));
	ck_assert_ptr_nonnull(strstr(acquire_b.request.text, "1000 ms"));
	ck_assert(!acquire_c.done);
	world_release(&release, acquire_a.token);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release(&release, acquire_c.token);
	ck_assert_int_ge(world_expect(STORE_COOLDOWN)->ttl_ms, 5000);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_waiter_whose_hold_exceeds_the_new_expiration_is_refused)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	acquire_b.request.options.hold_ms = 8000;
	world_settings.ttl_ms = 5000;
	world_reload("key");
	OUTCOME(acquire_b, OUTCOME_UNSUPPORTED);
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(request_from_before_a_reload_lasts_for_its_hold)
{
	world_begin();
	wait_with_hold(&acquire_a, &a, 0);
	world_expect(STORE_ACQUIRE);
	world_settings.ttl_ms = 60000;
	world_settings.hold_ms = 30000;
	world_reload("key");
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert(!acquire_a.done);
	ck_assert_int_eq(world_expect(STORE_REPLACE)->ttl_ms, 60000);
	world_answer_ok(STORE_REPLACE, 8);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_int_gt(view_first_lock_left_us(world_mutex()), 30000000);
	world_release(&release, acquire_a.token);
	world_reply(STORE_COOLDOWN, STORE_OK);
	world_end();
}
END_TEST

START_TEST(a_shared_waiter_is_refused_when_the_mutex_gets_slots)
{
	world_begin();
	world_hold(&acquire_a, &a);
	world_share(&acquire_b, &b, CLOCK_NEVER, 0);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_settings.n_slots = 2;
	world_reload("key");
	OUTCOME(acquire_b, OUTCOME_UNSUPPORTED);
	ck_assert_ptr_nonnull(strstr(acquire_b.request.text, "slots"));
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 2;
	world_answer_ok(STORE_ACQUIRE, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_a.token);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(a_shared_lock_takes_all_slots_that_a_reload_adds)
{
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_share(&acquire_b, &b, 0, 0);
	OUTCOME(acquire_b, OUTCOME_OK);
	world_settings.n_slots = 2;
	world_reload("key");
	world_acquire(&acquire_c, &c, 0);
	OUTCOME(acquire_c, OUTCOME_ALREADY_LOCKED);
	world_acquire(&acquire_c, &c, CLOCK_NEVER);
	world_reply(STORE_CHECK, STORE_OK); /* it announces the writer */
	world_release(&release, acquire_a.token);
	OUTCOME(release, OUTCOME_OK);
	ck_assert_uint_eq(world_n_open(), 0);
	world_release_ok(acquire_b.token);
	world_give_slot(1, 8);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

START_TEST(try_is_answered_when_a_reload_removes_the_free_slots)
{
	struct store_op *op;

	world_settings.linger_ms = 500;
	world_begin();
	world_hold(&acquire_a, &a);
	world_settings.n_slots = 2;
	world_reload("key");
	world_acquire(&acquire_b, &b, 0);
	op = world_expect(STORE_ACQUIRE);
	op->receivers = 1; /* it may only linger at another daemon */
	world_answer(op, STORE_HELD);
	ck_assert(!acquire_b.done);
	world_settings.n_slots = 1;
	world_reload("key");
	OUTCOME(acquire_b, OUTCOME_ALREADY_LOCKED);
	table_drop_holder(table, &a.holder);
	while (world_n_open())
		world_answer(world_first(), STORE_OK);
	world_end();
}
END_TEST

START_TEST(an_answer_about_fewer_slots_does_not_count_for_more)
{
	world_settings.n_slots = 2;
	world_begin();
	world_settings.n_slots = 1;
	world_reload("key");
	world_acquire(&acquire_a, &a, 0);
	exists = (struct call){0};
	world_request(&exists, REQUEST_EXISTS);
	world_settings.n_slots = 2;
	world_reload("key");
	world_acquire(&acquire_c, &c, 0);
	release = (struct call){0};
	world_request(&release, REQUEST_EXISTS);
	/* One is taken. */
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(exists, OUTCOME_OK);
	ck_assert(exists.request.locked && !acquire_c.done && !release.done);
	world_reply(STORE_LOOK, STORE_GONE);
	ck_assert(!release.request.locked);
	world_expect(STORE_ACQUIRE)->acquire.slot_no = 2;
	world_answer_ok(STORE_ACQUIRE, 7);
	OUTCOME(acquire_c, OUTCOME_OK);
	world_release_ok(acquire_c.token);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/reload");
	TCase *tc;

	tc = tcase_create("names and keys");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, a_changed_key_takes_effect_at_the_next_release);
	tcase_add_test(tc, reload_to_linger_does_not_reuse_the_previous_token);
	tcase_add_test(tc, a_waiter_moves_from_an_unreachable_store_to_the_new_one);
	tcase_add_test(tc, unanswered_command_does_not_keep_waiters_from_moving);
	tcase_add_test(tc, unanswered_release_does_not_keep_waiters_from_moving);
	tcase_add_test(tc, a_waiter_moves_once_the_holders_have_released);
	tcase_add_test(tc, a_waiter_gets_a_key_once_its_former_mutex_has_left);
	tcase_add_test(tc, a_removed_mutex_ends_at_its_release);
	tcase_add_test(tc, removed_mutex_that_is_held_elsewhere_stops_listening);
	tcase_add_test(tc, members_of_a_family_end_when_nobody_needs_them);
	tcase_add_test(tc, a_member_that_no_section_covers_any_more_ends_at_once);

	tc = tcase_create("terms");
	suite_add_tcase(suite, tc);
	tcase_add_test(tc, a_waiter_whose_ttl_is_below_the_new_hold_is_refused);
	tcase_add_test(tc, a_waiter_whose_hold_exceeds_the_new_expiration_is_refused);
	tcase_add_test(tc, request_from_before_a_reload_lasts_for_its_hold);
	tcase_add_test(tc, a_shared_waiter_is_refused_when_the_mutex_gets_slots);
	tcase_add_test(tc, a_shared_lock_takes_all_slots_that_a_reload_adds);
	tcase_add_test(tc, try_is_answered_when_a_reload_removes_the_free_slots);
	tcase_add_test(tc, an_answer_about_fewer_slots_does_not_count_for_more);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
