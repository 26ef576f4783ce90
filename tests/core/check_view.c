/* SPDX-License-Identifier: MIT */
/* EXISTS, INFO, and the reasons of refusals. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

/* A copy of the answer, whose pointers are only valid in done(). */
static struct {
	char holder[32];
	unsigned n_slot_infos;
	struct slot_info slots[4];
	char holders[4][32];
} told;

static void copy(char *to, const char *from)
{
	snprintf(to, sizeof(told.holder), "%s", from ? from : "nobody");
}

static void looked(struct lock_request *request)
{
	container_of(request, struct call, request)->done = true;
	copy(told.holder, request->holder);
	told.n_slot_infos = request->n_slot_infos;
	for (unsigned i = 0; i < request->n_slot_infos; i++) {
		told.slots[i] = request->slots[i];
		copy(told.holders[i], request->slots[i].holder);
	}
}

static void look(enum request_kind kind)
{
	acquire_a = (struct call){.request = {.done = looked}};
	mutex_request(world_mutex(), &acquire_a.request, kind);
	table_deliver(table);
}

START_TEST(info_names_the_holder_and_exists_does_not)
{
	static char host[] = "host=there";
	const struct store_slot found = {.taken = true, .pttl_ms = 500, .holder = host};

	world_begin();
	look(REQUEST_INFO);
	world_expect(STORE_LOOK)->look.found = &found;
	world_first()->look.taken = 1;
	world_first()->pttl_ms = 500;
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert(acquire_a.request.locked);
	ck_assert_int_eq(acquire_a.request.ttl_left_ms, 500);
	ck_assert_str_eq(told.holder, host);
	look(REQUEST_EXISTS);
	world_expect(STORE_LOOK)->look.found = &found;
	world_first()->look.taken = 1;
	world_reply(STORE_LOOK, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert(acquire_a.request.locked);
	ck_assert_str_eq(told.holder, "nobody");
	world_end();
}
END_TEST

/* The first of three slots is held here, the last by that host. */
static void answer_slots(const char *host)
{
	struct store_op *op = world_expect(STORE_LOOK);
	const struct store_slot found[] = {
		{true, STORE_KIND_LOCK, 900, "host=here", 0},
		{.taken = false},
		{true, STORE_KIND_COOLDOWN, 300, host, 0},
	};

	op->look.taken = 5;
	op->look.cooling = 4;
	op->look.found = found;
	world_answer(op, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_uint_eq(acquire_a.request.n_taken, 2);
}

START_TEST(info_lists_each_slot_that_is_taken)
{
	static char host[] = "host=there";

	world_settings.n_slots = 3;
	world_begin();
	world_hold_slot(&acquire_b, &b, 1, 7);
	look(REQUEST_INFO);
	answer_slots(host);
	/* There is not one who holds it. */
	ck_assert_str_eq(told.holder, "nobody");
	ck_assert_uint_eq(told.n_slot_infos, 2);
	ck_assert_uint_eq(told.slots[0].slot_no, 1);
	ck_assert(told.slots[0].here && !told.slots[0].cooling);
	ck_assert_int_eq(told.slots[0].ttl_left_ms, 900);
	ck_assert_str_eq(told.holders[0], "host=here");
	ck_assert_uint_eq(told.slots[1].slot_no, 3);
	ck_assert(!told.slots[1].here && told.slots[1].cooling);
	ck_assert_int_eq(told.slots[1].ttl_left_ms, 300);
	ck_assert_str_eq(told.holders[1], host);
	look(REQUEST_EXISTS);
	answer_slots(host);
	ck_assert_uint_eq(told.n_slot_infos, 0);
	world_release_ok(acquire_b.token);
	world_end();
}
END_TEST

START_TEST(expired_lock_is_no_longer_shown)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 1000, false);
	ck_assert_str_eq(view_first_lock(world_mutex())->token, acquire_a.token);
	/* Before a timer has run. */
	world_now_us += SECOND_US;
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	ck_assert_ptr_null(view_find_lock(world_mutex(), acquire_a.token));
	ck_assert_int_eq(view_first_lock_left_us(world_mutex()), 0);
	world_forget();
	world_end();
}
END_TEST

START_TEST(a_refusal_reports_a_cooldown_only_while_it_lasts)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_reply_resting(STORE_ACQUIRE, 2000);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert_int_eq(acquire_a.request.cooldown_ms, 2000);
	ck_assert_str_eq(acquire_a.request.text, "released; cooling down for another 2.0 s");
	world_acquire(&acquire_a, &a, 0);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	ck_assert_int_eq(acquire_a.request.cooldown_ms, -1);
	ck_assert_str_eq(acquire_a.request.text, "");
	world_end();
}
END_TEST

START_TEST(cooldown_is_not_mistaken_for_a_lingering_claim)
{
	world_settings.linger_ms = 200;
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_expect(STORE_ACQUIRE)->receivers = 1;
	world_reply_resting(STORE_ACQUIRE, 1000);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_end();
}
END_TEST

START_TEST(info_reports_a_cooldown_only_while_it_lasts)
{
	world_begin();
	look(REQUEST_EXISTS);
	world_reply_resting(STORE_LOOK, 2000);
	ck_assert_int_eq(acquire_a.request.cooldown_ms, 2000);
	look(REQUEST_EXISTS);
	world_expect(STORE_LOOK)->pttl_ms = 2000;
	world_reply(STORE_LOOK, STORE_HELD);
	ck_assert_int_eq(acquire_a.request.cooldown_ms, -1);
	world_end();
}
END_TEST

START_TEST(earlier_store_error_is_not_blamed_for_a_later_silence)
{
	static char why[] = "NOAUTH";

	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_expect(STORE_ACQUIRE)->text = why;
	world_reply(STORE_ACQUIRE, STORE_REFUSED);
	OUTCOME(acquire_a, OUTCOME_UNAVAILABLE);
	ck_assert_ptr_nonnull(strstr(acquire_a.request.text, why));
	world_acquire(&acquire_b, &b, 0);
	world_pass_ms(world_settings.command_timeout_ms);
	OUTCOME(acquire_b, OUTCOME_UNAVAILABLE);
	ck_assert_ptr_nonnull(strstr(acquire_b.request.text, "timed out"));
	world_forget();
	world_end();
}
END_TEST

START_TEST(each_loss_is_counted_once)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 1000, false);
	while (!a.n_lost) {
		world_pass_ms(10);
		if (world_first())
			world_reply(world_first()->verb, STORE_UNKNOWN);
	}
	world_forget();
	ck_assert_uint_eq(table_stats(table)->lost[a.reason], 1);
	world_end();
}
END_TEST

START_TEST(each_refusal_of_a_lock_is_counted)
{
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	OUTCOME(acquire_a, OUTCOME_ALREADY_LOCKED);
	world_release(&release, "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	world_reply(STORE_RELEASE, STORE_HELD);
	OUTCOME(release, OUTCOME_UNLOCK_FAIL);
	ck_assert_uint_eq(table_stats(table)->refused[OUTCOME_ALREADY_LOCKED], 1);
	ck_assert_uint_eq(table_stats(table)->refused[OUTCOME_UNLOCK_FAIL], 0);
	world_end();
}
END_TEST

START_TEST(a_quiet_lock_keeps_no_command_in_memory)
{
	world_begin();
	world_hold(&acquire_a, &a);
	ck_assert_ptr_null(world_mutex()->first_slot.main.op);
	world_release_ok(acquire_a.token);
	ck_assert_ptr_null(world_mutex()->first_slot.main.op);
	world_end();
}
END_TEST

START_TEST(a_failure_is_reported_until_a_renewal_succeeds)
{
	world_begin();
	world_hold_ttl(&acquire_a, &a, 30000, true);
	ck_assert_ptr_null(view_failure(world_mutex()));
	while (!world_first())
		world_pass_ms(100);
	world_reply(world_first()->verb, STORE_REFUSED);
	ck_assert_str_eq(view_failure(world_mutex()), "scripted: no");
	while (!world_first())
		world_pass_ms(10);
	world_reply(world_first()->verb, STORE_OK);
	ck_assert_ptr_null(view_failure(world_mutex()));
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

START_TEST(a_failure_is_reported_until_a_waiter_is_served)
{
	world_begin();
	world_acquire(&acquire_a, &a, 60000);
	world_reply(STORE_ACQUIRE, STORE_REFUSED);
	ck_assert_str_eq(view_failure(world_mutex()), "scripted: no");
	while (!world_first())
		world_pass_ms(10);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	ck_assert_ptr_null(view_failure(world_mutex()));
	world_release_ok(acquire_a.token);
	world_end();
}
END_TEST

static void ignore_answer(struct lock_request *)
{
}

/* Acquires the mutex with a hold, and releases it. */
static void start_cooldown(const char *name)
{
	struct mutex *mutex = table_find(table, name, strlen(name));
	struct lock_request request = {
		.done = ignore_answer, .owner = &a.holder, .options.hold_ms = 5000};

	client_init(&a);
	mutex_request(mutex, &request, REQUEST_ACQUIRE);
	world_answer_ok(STORE_ACQUIRE, 7);
	table_drop_holder(table, &a.holder);
	world_reply(STORE_COOLDOWN, STORE_OK);
}

START_TEST(a_table_that_forgets_cooldowns_lists_only_the_latest)
{
	struct section *family = world_section("*", "{name}", &world_settings);
	struct table_cursor cursor;
	char name[16];

	world_begin();
	world_forgets_cooldowns = true;
	table_configure(table, &family, 1);
	for (int i = 0; i < TABLE_IDLE_MAX + 100; i++) {
		snprintf(name, sizeof(name), "%d", i);
		start_cooldown(name);
	}
	ck_assert_uint_eq(table_n_mutexes(table), TABLE_IDLE_MAX);
	table_cursor_open(table, &cursor);
	ck_assert_str_eq(view_name(table_cursor_next(&cursor)), "100");
	table_cursor_close(&cursor);
	world_end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/view");
	TCase *tc = tcase_create("told");

	tcase_add_test(tc, info_names_the_holder_and_exists_does_not);
	tcase_add_test(tc, info_lists_each_slot_that_is_taken);
	tcase_add_test(tc, expired_lock_is_no_longer_shown);
	tcase_add_test(tc, a_refusal_reports_a_cooldown_only_while_it_lasts);
	tcase_add_test(tc, cooldown_is_not_mistaken_for_a_lingering_claim);
	tcase_add_test(tc, info_reports_a_cooldown_only_while_it_lasts);
	tcase_add_test(tc, earlier_store_error_is_not_blamed_for_a_later_silence);
	tcase_add_test(tc, each_loss_is_counted_once);
	tcase_add_test(tc, each_refusal_of_a_lock_is_counted);
	tcase_add_test(tc, a_quiet_lock_keeps_no_command_in_memory);
	tcase_add_test(tc, a_failure_is_reported_until_a_renewal_succeeds);
	tcase_add_test(tc, a_failure_is_reported_until_a_waiter_is_served);
	tcase_add_test(tc, a_table_that_forgets_cooldowns_lists_only_the_latest);
	suite_add_tcase(suite, tc);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
