/* SPDX-License-Identifier: MIT */
/* Work on many mutexes is done in batches, so that other clients get answers between them. */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>

#include "core/adopt.h"
#include "core/data/backlog.h"
#include "core/release_again.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/support/suite.h"

enum { MANY = 5 * TABLE_BATCH, OPEN_REMOVALS = TABLE_BATCH / 2 + 1 };

static struct call *calls; /* [MANY] */

static struct mutex *member(int i)
{
	char name[16];

	return table_find(table, name, (size_t)snprintf(name, sizeof(name), "n-%d", i));
}

static struct section *family(void)
{
	return world_section("n-*", "n:{name}", &world_settings);
}

static bool is_held(int i)
{
	return calls[i].request.lock != NULL;
}

/* Client `a` acquires MANY members of a family, with a lease of ten seconds. */
static void hold_many(enum holder_kind kind)
{
	struct section *section;

	world_begin();
	a.holder.kind = kind;
	section = family();
	table_configure(table, &section, 1);
	calls = calloc(MANY, sizeof(*calls));
	for (int i = 0; i < MANY; i++) {
		world_acquire_in(member(i), &calls[i], &a, (struct lock_request){0});
		world_answer_ok(STORE_ACQUIRE, i + 1);
		ck_assert(is_held(i));
	}
	ck_assert_uint_eq(a.holder.n_owned, MANY);
}

/* Answers all open RELEASEs. Return: their number. */
static unsigned answer_releases(void)
{
	unsigned n = 0;

	for (; world_n_open() > 0; n++)
		world_reply(STORE_RELEASE, STORE_OK);
	return n;
}

static void end(void)
{
	free(calls);
	world_forget();
	world_end();
}

START_TEST(many_locks_of_an_ended_holder_are_released_in_batches)
{
	unsigned n_released, n;

	hold_many(HOLDER_CONNECTION);
	ck_assert(!table_drop_holder(table, &a.holder));
	n_released = answer_releases();
	while (table_continue(table)) {
		n = answer_releases();
		ck_assert_uint_le(n, TABLE_BATCH);
		n_released += n;
	}
	ck_assert_uint_eq(n_released, MANY);
	ck_assert(table_drop_holder(table, &a.holder));
	ck_assert_int_eq(a.n_lost, 0);
	end();
}
END_TEST

START_TEST(lock_is_not_granted_to_an_owner_that_has_ended)
{
	struct call last = {0};

	hold_many(HOLDER_PID);
	last.request = (struct lock_request){
		.done = calls[0].request.done, .owner = &a.holder, .acquirer = &b.holder};
	mutex_request(member(MANY), &last.request, REQUEST_ACQUIRE);
	world_answer_undelivered(world_expect(STORE_ACQUIRE), STORE_OK);
	table_drop_holder(table, &a.holder);
	table_deliver(table);
	OUTCOME(last, OUTCOME_UNAVAILABLE);
	while (table_continue(table))
		answer_releases();
	ck_assert_int_eq(b.n_lost, 0);
	end();
}
END_TEST

START_TEST(a_lock_that_a_client_names_is_released_at_once)
{
	struct mutex *last;

	hold_many(HOLDER_CONNECTION);
	table_drop_holder(table, &a.holder);
	answer_releases();
	last = member(MANY - 1);
	ck_assert_ptr_null(view_first_lock(last));
	ck_assert_uint_eq(answer_releases(), 1);
	ck_assert_int_eq(view_state(last), MUTEX_FREE);
	ck_assert_uint_gt(a.holder.n_owned, 0);
	end();
}
END_TEST

START_TEST(the_table_has_not_stopped_while_releases_are_left)
{
	hold_many(HOLDER_PID); /* a stop keeps the locks of running processes */
	table_drop_holder(table, &a.holder);
	table_stop(table);
	answer_releases();
	ck_assert(!table_stopped(table));
	while (table_continue(table))
		answer_releases();
	ck_assert(table_stopped(table));
	end();
}
END_TEST

START_TEST(leases_that_expire_together_end_in_batches)
{
	unsigned n_lost = 0, n_turns = 0;

	hold_many(HOLDER_CONNECTION);
	world_now_us += 10 * SECOND_US;
	while (table_next_us(table) <= world_now_us) {
		table_tick(table);
		ck_assert_uint_le(a.n_lost - n_lost, 200);
		n_lost = a.n_lost;
		n_turns++;
		/* No lock counts as held because its timer has to wait. */
		for (int i = 0; i < MANY; i++)
			ck_assert_ptr_null(view_first_lock(member(i)));
	}
	ck_assert_uint_ge(n_turns, MANY / 200);
	ck_assert_uint_eq(n_lost, MANY);
	end();
}
END_TEST

START_TEST(try_waits_until_all_ended_shared_holders_are_released)
{
	unsigned n;

	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 1);
	calls = calloc(MANY, sizeof(*calls));
	for (int i = 0; i < MANY; i++)
		world_share(&calls[i], &a, 0, 0);
	ck_assert_uint_eq(a.holder.n_owned, MANY + 1);
	table_drop_holder(table, &a.holder);
	n = a.holder.n_owned;
	world_acquire(&acquire_b, &b, 0);
	/* The daemon does not release all of them for one request. */
	ck_assert_uint_ge(a.holder.n_owned + TABLE_BATCH, n);
	ck_assert(!acquire_b.done);
	while (table_continue(table))
		table_deliver(table);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 2);
	OUTCOME(acquire_b, OUTCOME_OK);
	end();
}
END_TEST

START_TEST(returning_store_gets_its_commands_in_batches)
{
	unsigned n;

	hold_many(HOLDER_CONNECTION);
	release_again_store_event(table, &world_store, STORE_EVENT_CHANGED);
	do {
		n = world_n_open();
		ck_assert_uint_le(n, TABLE_BATCH);
		for (unsigned i = 0; i < n; i++)
			world_reply(STORE_CHECK, STORE_OK);
	} while (table_continue(table));
	ck_assert_int_eq(a.n_lost, 0);
	end();
}
END_TEST

START_TEST(a_reload_reaches_a_mutex_when_a_client_names_it)
{
	struct section *section;

	hold_many(HOLDER_CONNECTION);
	world_settings.ttl_ms = 4711;
	section = family();
	table_configure(table, &section, 1);
	ck_assert_int_eq(view_section(member(MANY - 1))->settings.ttl_ms, 4711);
	ck_assert(table_continue(table));
	while (table_continue(table))
		;
	for (int i = 0; i < MANY; i++)
		ck_assert_ptr_eq(view_section(member(i)), section);
	end();
}
END_TEST

START_TEST(checks_of_idle_locks_are_sent_together)
{
	unsigned n_wakes = 0, n_checks = 0;

	world_settings.ttl_ms = 600000;
	hold_many(HOLDER_CONNECTION);
	for (int ms = 0; ms < 40000; ms += 10) {
		world_pass_ms(10);
		n_wakes += world_n_open() > 0;
		for (; world_n_open() > 0; n_checks++)
			world_reply(STORE_CHECK, STORE_OK);
	}
	ck_assert_uint_ge(n_checks, 4 * MANY); /* each lock at least every ten seconds */
	ck_assert_uint_le(n_wakes, 2 * 40);
	end();
}
END_TEST

/* ------------------------------------------------------------------ after a crash */

static struct backlog removals;
static struct holder_backlog urgent;
static void *removals_memory;
static int64_t grace_end_us;

static void remove_member(struct backlog *, struct backlog_range range)
{
	struct claim claim = {.ttl_ms = 10000};

	if (urgent.n > 0) /* these entries come first */
		urgent.n--;
	snprintf(claim.value, sizeof(claim.value), "%043u=", range.at);
	adopt_remove_claim(table, member((int)range.at), &claim, grace_end_us);
}

static void free_removals(struct backlog *)
{
	free(removals_memory);
	removals_memory = NULL;
}

/* A crashed process has left MANY claims, which are to be removed after a second. */
static void recover_many(uint32_t n_urgent)
{
	struct section *section;
	char name[16];

	world_begin();
	calls = NULL;
	section = family();
	table_configure(table, &section, 1);
	removals = (struct backlog){.take_over = remove_member, .free = free_removals};
	removals_memory = calloc(1, backlog_bytes(MANY + n_urgent));
	backlog_init(&removals, removals_memory, MANY + n_urgent);
	for (uint32_t i = 0; i < MANY; i++)
		backlog_add(&removals, BACKLOG_MUTEX,
			    (struct span){name, (size_t)snprintf(name, sizeof(name), "n-%u", i)},
			    (struct backlog_range){i, 1});
	urgent = (struct holder_backlog){0};
	for (uint32_t number = 1; number <= n_urgent; number++)
		backlog_link(&removals, number, &urgent);
	grace_end_us = world_now_us + SECOND_US;
	adopt_later(table, &removals, &urgent, grace_end_us);
}

/* Answers the removals, including those that are sent as a result. Return: their number. */
static unsigned answer_removals(void)
{
	unsigned n = 0;

	for (; world_n_open() > 0; world_pass_ms(0))
		n += answer_releases();
	return n;
}

START_TEST(removals_after_a_crash_are_spread)
{
	recover_many(0);
	world_pass_ms(999);
	ck_assert_uint_eq(table_n_mutexes(table), 0);
	world_pass_ms(1);
	for (int n = 0; n < MANY; n += TABLE_BATCH) {
		ck_assert_int_eq(table_recovered_us(table),
				 n + TABLE_BATCH < MANY ? CLOCK_NEVER : 0);
		ck_assert_uint_eq(answer_removals(), TABLE_BATCH);
		world_pass_ms(2);
	}
	ck_assert_ptr_null(removals_memory);
	ck_assert_uint_eq(world_n_open(), 0);
	end();
}
END_TEST

START_TEST(urgent_entries_do_not_wait_for_the_grace)
{
	recover_many(3);
	world_pass_ms(0);
	ck_assert(table_is_whole(table));
	world_pass_ms(999);
	ck_assert_uint_eq(table_n_mutexes(table), 3);
	end();
}
END_TEST

START_TEST(removal_for_a_requested_mutex_comes_first_but_not_early)
{
	recover_many(0);
	member(MANY - 1);
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1);
	ck_assert_uint_eq(answer_removals(), TABLE_BATCH + 1);
	member(MANY - 2);
	ck_assert_int_eq(atoi(world_expect(STORE_RELEASE)->value), MANY - 2);
	end();
	ck_assert_ptr_null(removals_memory);
}
END_TEST

START_TEST(claims_are_taken_more_slowly_while_many_commands_are_open)
{
	recover_many(0);
	world_pass_ms(999);
	calls = calloc(TABLE_BATCH, sizeof(*calls));
	for (int i = 0; i < TABLE_BATCH; i++)
		world_acquire_in(member(MANY + i), &calls[i], &a, (struct lock_request){0});
	world_pass_ms(20);
	ck_assert_uint_eq(table_n_mutexes(table), 2 * TABLE_BATCH);
	world_pass_ms(1);
	ck_assert_uint_eq(table_n_mutexes(table), 3 * TABLE_BATCH);
	for (int i = 0; i < TABLE_BATCH; i++)
		world_answer_ok(STORE_ACQUIRE, i + 1);
	end();
}
END_TEST

START_TEST(slow_store_gets_no_more_removals_than_it_answers)
{
	recover_many(MANY);
	world_pass_ms(1000);
	for (int n_left = MANY; n_left > 0; n_left--) {
		ck_assert_int_eq(world_n_open(), n_left < OPEN_REMOVALS ? n_left : OPEN_REMOVALS);
		world_reply(STORE_RELEASE, STORE_OK);
		world_pass_ms(19);
	}
	ck_assert_uint_eq(world_n_open(), 0);
	end();
}
END_TEST

/* In a cluster, the unanswered ones may all be for one master. */
START_TEST(unanswered_removals_hold_up_others_for_20_ms)
{
	recover_many(MANY);
	world_pass_ms(1019);
	ck_assert_uint_eq(world_n_open(), OPEN_REMOVALS);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 2 * OPEN_REMOVALS);
	for (int i = 0; i < OPEN_REMOVALS; i++)
		world_reply(STORE_RELEASE, STORE_OK);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), OPEN_REMOVALS);
	ck_assert_uint_eq(answer_removals(), MANY - OPEN_REMOVALS);
	end();
}
END_TEST

START_TEST(hung_store_holds_up_no_removal_at_another)
{
	struct claim claim = {.ttl_ms = 10000,
			      .value = "0000000000000000000000000000000000000000000="};
	struct section *sections[2];
	struct store other;

	recover_many(MANY);
	other = world_store;
	sections[0] = family();
	sections[1] = world_section("other", "other", &world_settings);
	sections[1]->store = &other;
	table_configure(table, sections, ARRAY_SIZE(sections));
	world_pass_ms(1000);
	adopt_remove_claim(table, table_find(table, "other", strlen("other")), &claim, 0);
	ck_assert_uint_eq(world_n_open(), OPEN_REMOVALS + 1);
	ck_assert_uint_eq(answer_removals(), MANY + 1);
	end();
}
END_TEST

START_TEST(request_sends_the_queued_removal_of_its_mutex)
{
	recover_many(MANY);
	world_pass_ms(1000);
	world_acquire_in(member(MANY / 2), &acquire_a, &a, (struct lock_request){0});
	for (int i = 0; i < OPEN_REMOVALS; i++)
		world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_int_eq(atoi(world_expect(STORE_RELEASE)->value), MANY / 2);
	world_reply(STORE_RELEASE, STORE_OK);
	world_answer_ok(STORE_ACQUIRE, 1);
	OUTCOME(acquire_a, OUTCOME_OK);
	world_pass_ms(0);
	ck_assert_uint_eq(answer_removals(), MANY - OPEN_REMOVALS - 1);
	end();
}
END_TEST

START_TEST(removal_that_a_client_waits_for_is_not_queued)
{
	recover_many(MANY);
	world_pass_ms(990);
	world_acquire_in(member(MANY / 2), &acquire_a, &a,
			 (struct lock_request){.wait_us = 60 * SECOND_US});
	world_expect(STORE_ACQUIRE)->pttl_ms = 10000;
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_pass_ms(10);
	ck_assert_uint_eq(world_n_open(), OPEN_REMOVALS + 1);
	request_cancel(&acquire_a.request);
	ck_assert_uint_eq(answer_removals(), MANY);
	end();
}
END_TEST

START_TEST(the_table_has_not_stopped_while_removals_are_left)
{
	recover_many(0);
	table_stop(table);
	ck_assert(!table_stopped(table));
	for (world_pass_ms(1000); answer_removals() > 0;)
		world_pass_ms(2);
	ck_assert(table_stopped(table));
	end();
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/batches");
	TCase *tc = tcase_create("many");

	suite_add_tcase(suite, tc);
	tcase_add_test(tc, many_locks_of_an_ended_holder_are_released_in_batches);
	tcase_add_test(tc, lock_is_not_granted_to_an_owner_that_has_ended);
	tcase_add_test(tc, a_lock_that_a_client_names_is_released_at_once);
	tcase_add_test(tc, the_table_has_not_stopped_while_releases_are_left);
	tcase_add_test(tc, leases_that_expire_together_end_in_batches);
	tcase_add_test(tc, try_waits_until_all_ended_shared_holders_are_released);
	tcase_add_test(tc, returning_store_gets_its_commands_in_batches);
	tcase_add_test(tc, a_reload_reaches_a_mutex_when_a_client_names_it);
	tcase_add_test(tc, checks_of_idle_locks_are_sent_together);
	tcase_add_test(tc, removals_after_a_crash_are_spread);
	tcase_add_test(tc, urgent_entries_do_not_wait_for_the_grace);
	tcase_add_test(tc, removal_for_a_requested_mutex_comes_first_but_not_early);
	tcase_add_test(tc, claims_are_taken_more_slowly_while_many_commands_are_open);
	tcase_add_test(tc, slow_store_gets_no_more_removals_than_it_answers);
	tcase_add_test(tc, unanswered_removals_hold_up_others_for_20_ms);
	tcase_add_test(tc, hung_store_holds_up_no_removal_at_another);
	tcase_add_test(tc, request_sends_the_queued_removal_of_its_mutex);
	tcase_add_test(tc, removal_that_a_client_waits_for_is_not_queued);
	tcase_add_test(tc, the_table_has_not_stopped_while_removals_are_left);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
