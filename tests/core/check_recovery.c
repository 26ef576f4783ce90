/* SPDX-License-Identifier: MIT */
/* What a holder is still owed after the daemon has been restarted, with a real state file. */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "core_world.h"
#include "tests/sim/sim_journal.h"
#include "tests/support/suite.h"
#include "util/log.h"

static struct journal_file *file;
static char survivor[TOKEN_SIZE]; /* the lock of client b, which outlives each daemon */

static int64_t now_us(struct clock *)
{
	return world_now_us;
}

static void setup(void)
{
	static struct clock clock = {.now_us = now_us};

	log_set_level(LOG_LEVEL_WARNING);
	file = sim_journal_open(&clock);
	world_journal = &file->journal;
	*survivor = '\0';
	world_begin();
}

static void teardown(void)
{
	world_forget();
	world_end();
	journal_close(file);
}

static struct holder *find_owner(void *, const struct journal_entry *entry)
{
	return strcmp(entry->lock.token, survivor) == 0 ? &b.holder : NULL;
}

/* The open commands never arrive. */
static void replace_table(void)
{
	const int64_t crashed_us = world_now_us;

	world_forget();
	world_end();
	world_begin();
	world_now_us = crashed_us;
}

static void crash(void)
{
	replace_table();
	journal_recover(file, table, find_owner, NULL);
	ck_assert_int_eq(view_find_any_lock(world_mutex(), survivor) != NULL, *survivor != '\0');
}

/* Confirms each renewal. Return: when the key becomes free. */
static int64_t await_removal_us(void)
{
	for (int ms = 0; ms < 60000; ms++) {
		for (struct store_op *op; (op = world_first()); world_answer(op, STORE_OK)) {
			if (op->verb == STORE_RELEASE)
				return world_now_us;
			if (op->verb == STORE_COOLDOWN)
				return world_now_us + op->ttl_ms * MS_US;
		}
		world_pass_ms(1);
	}
	return CLOCK_NEVER;
}

enum company { ALONE, SHARER, CHILD };

static const struct loss {
	bool shared;
	enum handoff handoff;
	enum company company;
	bool by_lease; /* the daemon finds the lease over; otherwise the holder reports it */
} losses[] = {
	{.shared = true},
	{.shared = true, .company = SHARER},
	{.shared = true, .company = SHARER, .by_lease = true},
	{.shared = true, .company = CHILD},
	{.handoff = HANDOFF_STORE},
	{.handoff = HANDOFF_STORE, .company = CHILD},
	{.handoff = HANDOFF_LOCAL},
	{.handoff = HANDOFF_LOCAL, .company = CHILD},
};

static void add_company(const struct loss *loss)
{
	const struct enclosing_locks enclosing = {
		.policy = NEST_ALWAYS,
		.n = 1,
		.locks = {{view_find_any_lock(world_mutex(), acquire_a.token), true}},
	};

	world_acquire_as(
		&acquire_b, &b,
		(struct lock_request){
			.enclosing = loss->company == CHILD ? &enclosing : NULL,
			.options = {.ttl_ms = 60000, .renew = true, .shared = loss->shared},
		});
	if (!acquire_b.done) {
		world_pass_ms(0);
		world_reply(STORE_EXTEND, STORE_OK);
	}
	OUTCOME(acquire_b, OUTCOME_OK);
	strcpy(survivor, acquire_b.token);
}

START_TEST(restarts_do_not_cut_a_margin)
{
	const struct loss *loss = &losses[_i / 2];
	const int n_restarts = 1 + _i % 2;
	int64_t lost_us, free_us;

	world_settings.handoff = loss->handoff;
	world_reload("key");
	world_acquire_as(
		&acquire_a, &a,
		(struct lock_request){
			.options = {.ttl_ms = 30000, .renew = true, .shared = loss->shared}});
	world_answer_ok(STORE_ACQUIRE, 7);
	if (loss->company != ALONE)
		add_company(loss);
	if (loss->by_lease) {
		world_jump_ms(30000);
	} else {
		release.request = (struct lock_request){.is_lost = true};
		strcpy(release.request.token, acquire_a.token);
		world_request(&release, REQUEST_RELEASE);
	}
	ck_assert_uint_eq(a.n_lost, 1);
	lost_us = world_now_us;
	for (int i = 0; i < n_restarts; i++)
		crash();
	table_drop_holder(table, &b.holder);
	free_us = await_removal_us();
	ck_assert_int_ge(free_us - lost_us, 5000 * MS_US);
	ck_assert_int_le(free_us - lost_us, 5100 * MS_US);
}
END_TEST

/* The holder has ended without a word, and may have left work behind that is stopping. */
START_TEST(second_restart_keeps_the_margin_that_the_first_has_found)
{
	const struct loss loss = {.shared = true, .company = _i ? SHARER : ALONE};
	const int64_t granted_us = world_now_us;

	world_acquire_as(
		&acquire_a, &a,
		(struct lock_request){.options = {.ttl_ms = 30000, .renew = true, .shared = true}});
	world_answer_ok(STORE_ACQUIRE, 7);
	if (loss.company != ALONE)
		add_company(&loss);
	world_now_us += 30 * SECOND_US;
	crash();
	crash();
	table_drop_holder(table, &b.holder);
	ck_assert_int_eq(await_removal_us() - granted_us, (29698 + 5000) * MS_US);
}
END_TEST

START_TEST(released_lock_gets_no_margin_from_a_restart)
{
	world_hold_ttl(&acquire_a, &a, 30000, true);
	world_release(&release, acquire_a.token);
	world_now_us += 29 * SECOND_US;
	crash();
	world_expect(STORE_RELEASE);
}
END_TEST

/* An EXTEND of a lock with a lease of 30 s comes before the crash, and one for 90 s after it. */
static const struct open_extension {
	int64_t ttl_ms; /* 0: the first one is a renewal */
	bool is_fixed, is_answered;
	enum store_status status;
	int64_t granted_ms;
} open_extensions[] = {
	{.granted_ms = 30000},
	{.is_answered = true, .status = STORE_UNKNOWN, .granted_ms = 30000},
	{.is_answered = true, .status = STORE_REFUSED, .granted_ms = 90000},
	{.is_answered = true, .status = STORE_OK, .granted_ms = 90000},
	{.ttl_ms = 60000, .granted_ms = 60000},
	{.ttl_ms = 90000, .granted_ms = 90000},
	/* No renewal would add the rest later. */
	{.ttl_ms = 30000, .is_fixed = true, .granted_ms = 90000},
};

START_TEST(next_daemon_promises_no_lease_that_a_late_command_could_undo)
{
	const struct open_extension *row = &open_extensions[_i];

	world_hold_ttl(&acquire_b, &b, 30000, !row->is_fixed);
	strcpy(survivor, acquire_b.token);
	if (row->ttl_ms)
		world_extend(&second_extend, survivor, row->ttl_ms);
	else
		world_jump_ms(10000);
	world_expect(STORE_EXTEND);
	if (row->is_answered)
		world_reply(STORE_EXTEND, row->status);
	crash();
	world_pass_ms(0);
	world_answer(world_first(), STORE_OK);
	world_extend(&extend, survivor, 90000);
	world_reply(STORE_EXTEND, STORE_OK);
	OUTCOME(extend, OUTCOME_OK);
	ck_assert_int_eq(extend.request.ttl_left_ms,
			 lease_make(0, row->granted_ms * MS_US).end_us / MS_US);
}
END_TEST

static void configure_family(void)
{
	struct section *family = world_section("n-*", "n:{name}", &world_settings);

	table_configure(table, &family, 1);
}

/* Client a, which has no proof, takes n locks with different names. */
static void hold_many(unsigned n, bool shared)
{
	const struct lock_request request = {.options = {.ttl_ms = 30000, .shared = shared}};

	for (unsigned i = 0; i < n; i++) {
		char name[16];
		const size_t len = (size_t)snprintf(name, sizeof(name), "n-%u", i);

		world_acquire_in(table_find(table, name, len), &acquire_a, &a, request);
		world_answer_ok(STORE_ACQUIRE, 7);
		OUTCOME(acquire_a, OUTCOME_OK);
	}
}

/* Commands of clients would wait behind all removals that are due at the same time. */
START_TEST(many_locks_of_an_ended_client_are_removed_in_batches)
{
	const unsigned n_locks = 20 * TABLE_BATCH;
	unsigned n_removed = 0;

	configure_family();
	hold_many(n_locks, _i);
	replace_table();
	configure_family();
	journal_recover(file, table, find_owner, NULL);
	world_pass_ms(999);
	ck_assert_uint_eq(world_n_open(), 0);
	for (int ms = 0; ms < 1000; ms++) {
		world_pass_ms(1);
		ck_assert_uint_le(world_n_open(), 4 * TABLE_BATCH);
		for (; world_first(); n_removed++)
			world_reply(STORE_RELEASE, STORE_OK);
	}
	ck_assert_uint_eq(n_removed, n_locks);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("core/recovery");
	TCase *tc = tcase_create("recovery");

	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_loop_test(tc, restarts_do_not_cut_a_margin, 0, 2 * ARRAY_SIZE(losses));
	tcase_add_loop_test(tc, second_restart_keeps_the_margin_that_the_first_has_found, 0, 2);
	tcase_add_test(tc, released_lock_gets_no_margin_from_a_restart);
	tcase_add_loop_test(tc, next_daemon_promises_no_lease_that_a_late_command_could_undo, 0,
			    ARRAY_SIZE(open_extensions));
	tcase_add_loop_test(tc, many_locks_of_an_ended_client_are_removed_in_batches, 0, 2);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
