/* SPDX-License-Identifier: MIT */
/* Mutexes whose loading is put off after an upgrade (core/data/backlog.h). */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <string.h>

#include "core/data/backlog.h"
#include "core/state/view.h"
#include "core_upgrade.h"
#include "tests/support/suite.h"

/* ------------------------------------------------------------------ the backlog alone */

enum { MANY = 100 };

static char taken[MANY * 4 + 1];
static uint64_t memory[1000];
static struct holder_backlog holders[30];

/* Entry i has the name "i" with two digits, its range is at i, and its holder is i % 30. */
static void note(struct backlog *backlog, struct backlog_range range)
{
	sprintf(taken + strlen(taken), "%02u\n", range.at);
	holders[range.at % 30].n--;
	backlog_take_name(backlog, BACKLOG_MUTEX, span_of("99")); /* does nothing in here */
}

static void fill(struct backlog *backlog)
{
	*taken = '\0';
	*backlog = (struct backlog){.take_over = note};
	memset(memory, 0, sizeof(memory));
	memset(holders, 0, sizeof(holders));
	ck_assert_uint_le(backlog_bytes(2 * MANY), sizeof(memory));
	backlog_init(backlog, memory, 2 * MANY);
	for (unsigned i = 0; i < MANY; i++) {
		char name[4];
		uint32_t number;

		snprintf(name, sizeof(name), "%02u", i);
		number = backlog_add(backlog, BACKLOG_MUTEX, span_of(name),
				     (struct backlog_range){i, 1});
		backlog_link(backlog, number, &holders[i % 30]);
	}
	ck_assert_uint_eq(backlog_room(backlog), 0);
}

START_TEST(each_entry_is_taken_once_by_name_holder_or_order)
{
	struct backlog backlog;

	fill(&backlog);
	backlog_take_name(&backlog, BACKLOG_MUTEX, span_of("31"));
	backlog_take_name(&backlog, BACKLOG_MUTEX, span_of("31"));
	backlog_take_name(&backlog, BACKLOG_MUTEX, span_of("3"));
	backlog_take_name(&backlog, BACKLOG_MUTEX, span_of("100"));
	backlog_take_name(&backlog, BACKLOG_KEY, span_of("32"));
	ck_assert_str_eq(taken, "31\n");
	while (backlog_take_linked(&backlog, &holders[1]))
		;
	ck_assert_str_eq(taken, "31\n91\n61\n01\n");
	ck_assert(backlog_take(&backlog, 2));
	ck_assert_str_eq(taken, "31\n91\n61\n01\n00\n02\n");
	ck_assert(!backlog_take(&backlog, SIZE_MAX));
	ck_assert_uint_eq(strlen(taken), 3 * MANY);
}
END_TEST

START_TEST(index_works_in_a_process_with_another_hash_key)
{
	static const unsigned char zeros[KEYED_HASH_KEY], other[KEYED_HASH_KEY] = {1};
	struct backlog before, after = {.take_over = note};

	fill(&before);
	ck_assert_uint_eq(backlog_remove(&before, 15).at, 7);
	keyed_hash_seed(other);
	ck_assert(!backlog_open(&after, memory, 1));
	ck_assert(!backlog_open(&after, memory, backlog_bytes(2 * MANY) - 1));
	ck_assert(backlog_open(&after, memory, backlog_bytes(2 * MANY)));
	backlog_take_name(&after, BACKLOG_MUTEX, span_of("07"));
	backlog_take_name(&after, BACKLOG_MUTEX, span_of("42"));
	ck_assert_str_eq(taken, "42\n");
	memory[0] ^= UINT64_C(0x100000001); /* its format */
	ck_assert(!backlog_open(&after, memory, backlog_bytes(2 * MANY)));
	keyed_hash_seed(zeros);
}
END_TEST

/* ------------------------------------------------------------------ in a table */

static struct record_writer writer;

/* A client holds "m" for so long; then the process is replaced. */
static void replace_holding(int64_t ttl_ms)
{
	upgrade_begin();
	world_hold_ttl(call_of(0), client_of(0), ttl_ms, true);
	upgrade_save(&writer);
	upgrade_end_process();
	table = world_table("key");
	upgrade_load_later(writer.data, writer.len);
}

static void end(void)
{
	table_take_over(table, SIZE_MAX);
	ck_assert_str_eq(upgrade_fault, "");
	ck_assert_uint_eq(upgrade_n_released, 1);
	record_writer_deinit(&writer);
	while (world_n_open())
		world_reply(world_first()->verb, STORE_OK);
	upgrade_end();
}

static bool is_held(void)
{
	const struct lock *lock = view_first_lock(world_mutex());

	return lock && lock->owner == &client_of(0)->holder &&
	       strcmp(lock->token, call_of(0)->token) == 0;
}

START_TEST(quiet_lock_is_loaded_when_its_mutex_is_requested)
{
	replace_holding(60000);
	ck_assert_uint_eq(client_of(0)->holder.n_owned, 0);
	ck_assert_uint_eq(upgrade_n_released, 0);
	ck_assert_uint_gt(upgrade_n_pauses, 1); /* one a mutex, and one at the end */
	world_acquire(call_of(1), client_of(1), 0);
	expect_done(1, OUTCOME_ALREADY_LOCKED);
	ck_assert(is_held());
	ck_assert(!table_take_over(table, 1));
	end();
}
END_TEST

START_TEST(quiet_lock_is_loaded_after_some_turns)
{
	replace_holding(60000);
	ck_assert(table_take_over(table, 0));
	ck_assert_uint_eq(client_of(0)->holder.n_owned, 0);
	table_take_over(table, 1);
	ck_assert_uint_eq(client_of(0)->holder.n_owned, 1);
	ck_assert(is_held());
	world_pass_ms(0);
	world_reply(STORE_CHECK, STORE_GONE);
	ck_assert_int_eq(client_of(0)->reason, LOST_REPLACED);
	end();
}
END_TEST

START_TEST(quiet_lock_is_released_when_its_holder_ends)
{
	replace_holding(60000);
	table_drop_holder(table, &client_of(0)->holder);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	end();
}
END_TEST

START_TEST(a_walk_sees_mutexes_that_are_not_loaded_yet)
{
	struct table_cursor cursor;
	struct mutex *mutex;

	replace_holding(60000);
	table_cursor_open(table, &cursor);
	mutex = table_cursor_next(&cursor);
	ck_assert_ptr_nonnull(mutex);
	ck_assert_ptr_nonnull(view_first_lock(mutex));
	table_cursor_close(&cursor);
	end();
}
END_TEST

START_TEST(reload_finds_a_quiet_lock)
{
	replace_holding(60000);
	world_reload("other");
	ck_assert(is_held());
	world_reply(STORE_CHECK, STORE_OK);
	world_release(call_of(1), call_of(0)->token);
	ck_assert_str_eq(world_expect(STORE_RELEASE)->key->key, "key");
	world_reply(STORE_RELEASE, STORE_OK);
	end();
}
END_TEST

START_TEST(holder_of_a_quiet_lock_is_notified_of_its_end)
{
	replace_holding(60000);
	table_stop(table);
	ck_assert_uint_eq(client_of(0)->n_lost, 1);
	ck_assert_int_eq(client_of(0)->reason, LOST_SHUTDOWN);
	ck_assert(table_drop_holder(table, &client_of(0)->holder));
	world_reply(STORE_RELEASE, STORE_OK);
	end();
}
END_TEST

START_TEST(quiet_lock_survives_the_next_upgrade)
{
	struct record_writer first;

	replace_holding(60000);
	first = writer;
	upgrade_save(&writer);
	ck_assert_uint_eq(upgrade_n_released, 1);
	record_writer_deinit(&first);
	upgrade_end_process();
	table = world_table("key");
	upgrade_load_later(writer.data, writer.len);
	ck_assert(is_held());
	end();
}
END_TEST

START_TEST(abandoned_table_keeps_no_charge_for_a_quiet_lock)
{
	replace_holding(60000);
	table_abandon(table);
	ck_assert_uint_eq(client_of(0)->holder.backlog.n, 0);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 0);
	end();
}
END_TEST

START_TEST(a_lock_that_expires_soon_is_loaded_at_once)
{
	replace_holding(9000);
	ck_assert_uint_eq(client_of(0)->holder.n_owned, 1);
	end();
}
END_TEST

START_TEST(a_mutex_with_waiters_is_loaded_at_once)
{
	upgrade_begin();
	world_hold_ttl(call_of(0), client_of(0), 60000, true);
	world_acquire(call_of(1), client_of(1), 5000);
	upgrade();
	ck_assert(is_held());
	upgrade_save(&writer);
	ck_assert_ptr_null(upgrade_find(&writer, " quiet="));
	record_writer_deinit(&writer);
	world_release(call_of(2), call_of(0)->token);
	world_reply(STORE_REPLACE, STORE_OK);
	expect_done(1, OUTCOME_OK);
	world_release_ok(call_of(1)->token);
	upgrade_end();
}
END_TEST

START_TEST(invalid_records_are_reported)
{
	char *state;

	upgrade_begin();
	world_hold_ttl(call_of(0), client_of(0), 60000, true);
	upgrade_save(&writer);
	upgrade_end_process();
	state = upgrade_find(&writer, "state=held");
	ck_assert_ptr_nonnull(state);
	memcpy(state, "state=hold", strlen("state=hold"));
	table = world_table("key");
	upgrade_load_later(writer.data, writer.len);
	ck_assert_str_eq(upgrade_fault, "");
	table_take_over(table, SIZE_MAX);
	ck_assert_str_eq(upgrade_fault, "m: unknown state");
	ck_assert_uint_eq(upgrade_n_released, 1);
	world_charged[CHARGE_LOCK] = 0; /* the daemon ends here */
	record_writer_deinit(&writer);
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ written ahead */

/* A mutex with one lock needs room for three entries, and takes two. */
enum { N_ENTRIES = 5 };

static size_t rest_at;

static void write_ahead_holding(int64_t ttl_ms)
{
	upgrade_begin();
	world_hold_ttl(call_of(0), client_of(0), ttl_ms, true);
	memset(memory, 0, sizeof(memory));
	upgrade_save_ahead(&writer, memory, N_ENTRIES);
}

static void end_process(void)
{
	rest_at = upgrade_save_rest(&writer);
	upgrade_end_process();
	table = world_table("key");
}

static bool load_indexed(void)
{
	return upgrade_load_indexed(
		&(struct table_presave){
			{writer.data, writer.len}, memory, backlog_bytes(N_ENTRIES), NULL},
		rest_at);
}

static void replace_indexed(void)
{
	end_process();
	ck_assert_msg(load_indexed(), "%s", upgrade_fault);
}

static bool is_written_ahead(void)
{
	return upgrade_find(&writer, "\nmutex ") < writer.data + rest_at;
}

/* A comparison with the store is an event like any other. */
static void compare(void)
{
	world_pass_ms(10000);
	world_reply(STORE_CHECK, STORE_OK);
}

static void hand_acquirer(struct lock *lock, struct holder *acquirer)
{
	struct holder *owner = lock->owner;

	holder_untie_lock(lock);
	holder_tie_lock(lock, owner, acquirer);
}

START_TEST(a_quiet_lock_is_not_touched_at_the_switch)
{
	write_ahead_holding(60000);
	ck_assert_uint_eq(table_n_unsaved(table), 0);
	replace_indexed();
	ck_assert(is_written_ahead());
	ck_assert_uint_eq(client_of(0)->holder.n_owned, 0);
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	if (_i) {
		ck_assert(is_held());
	} else {
		table_drop_holder(table, &client_of(0)->holder);
		world_reply(STORE_RELEASE, STORE_OK);
	}
	end();
}
END_TEST

/* The lock belongs to client 0, a process. Client 1 has acquired it. */
START_TEST(process_lock_stays_unloaded_until_its_owner_or_acquirer_ends)
{
	upgrade_begin();
	client_of(0)->holder.kind = HOLDER_PID;
	world_hold_ttl(call_of(0), client_of(0), 60000, true);
	hand_acquirer(TAILQ_FIRST(&client_of(0)->holder.owned), &client_of(1)->holder);
	memset(memory, 0, sizeof(memory));
	upgrade_save_ahead(&writer, memory, N_ENTRIES);
	if (_i == 2)
		table_drop_holder(table, &client_of(1)->holder);
	end_process();
	client_of(0)->holder.kind = HOLDER_PID;
	ck_assert_msg(load_indexed(), "%s", upgrade_fault);
	ck_assert(is_written_ahead() == (_i != 2));
	ck_assert_int_eq(world_charged[CHARGE_LASTING_LOCK], 1);
	ck_assert(table_drop_holder(table, &client_of(_i ? 1 : 0)->holder));
	ck_assert_uint_eq(client_of(0)->holder.backlog.n + client_of(1)->holder.backlog.n, 0);
	ck_assert_uint_eq(client_of(1)->holder.n_acquired, 0);
	ck_assert(is_held() == (_i != 0));
	ck_assert_int_eq(world_charged[CHARGE_LASTING_LOCK], _i != 0);
	end();
}
END_TEST

START_TEST(released_lock_is_gone_with_or_without_the_index)
{
	write_ahead_holding(60000);
	world_release_ok(call_of(0)->token);
	ck_assert_ptr_nonnull(upgrade_find(&writer, "\nlock ")); /* the trial may be reading */
	end_process();
	if (_i)
		ck_assert(load_indexed());
	else
		upgrade_load_later(writer.data, writer.len);
	ck_assert_ptr_null(view_first_lock(world_mutex()));
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 0);
	end();
}
END_TEST

START_TEST(waiter_that_arrived_after_the_index_is_kept)
{
	write_ahead_holding(60000);
	world_acquire(call_of(1), client_of(1), 5000);
	ck_assert(!table_presave(table));
	end_process();
	call_of(1)->done = false; /* the old table has answered it when it was abandoned */
	ck_assert(load_indexed());
	ck_assert(!is_written_ahead());
	ck_assert_uint_eq(view_n_waiters(world_mutex()), 1);
	ck_assert(is_held());
	request_cancel(&call_of(1)->request);
	end();
}
END_TEST

START_TEST(a_changed_lock_is_written_again_until_the_index_is_full)
{
	write_ahead_holding(600000);
	for (int i = 0; i <= _i; i++) {
		compare();
		ck_assert_uint_eq(table_n_unsaved(table), 1);
		ck_assert(!table_presave(table));
	}
	replace_indexed();
	ck_assert(is_written_ahead() == (_i == 0));
	ck_assert(is_held());
	ck_assert_int_eq(world_charged[CHARGE_LOCK], 1);
	end();
}
END_TEST

START_TEST(lock_that_expires_soon_is_not_written_ahead)
{
	write_ahead_holding(14000);
	replace_indexed();
	ck_assert(!is_written_ahead());
	ck_assert(is_held());
	end();
}
END_TEST

START_TEST(locks_of_a_renumbered_holder_are_written_again)
{
	write_ahead_holding(60000);
	table_presave_rename(table, &client_of(0)->holder);
	replace_indexed();
	ck_assert(!is_written_ahead());
	ck_assert(is_held());
	end();
}
END_TEST

START_TEST(abandoned_upgrade_leaves_nothing_for_the_next_one)
{
	write_ahead_holding(600000);
	if (_i)
		compare();
	upgrade_give_up();
	record_writer_deinit(&writer);
	memset(memory, 0, sizeof(memory));
	upgrade_save_ahead(&writer, memory, N_ENTRIES);
	replace_indexed();
	ck_assert(is_written_ahead());
	ck_assert(is_held());
	end();
}
END_TEST

START_TEST(index_that_does_not_match_the_records_is_reported)
{
	write_ahead_holding(60000);
	end_process();
	if (_i) {
		memcpy(upgrade_find(&writer, "holder=100"), "holder=999", strlen("holder=999"));
		ck_assert(!load_indexed());
		ck_assert_str_eq(upgrade_fault, "lock index refers to an unknown holder");
	} else {
		upgrade_find(&writer, "\nmutex ")[1] = '_';
		ck_assert(load_indexed());
		table_take_over(table, 1);
		ck_assert_str_eq(upgrade_fault, "index is inconsistent with the records");
		world_charged[CHARGE_LOCK] = 0; /* the daemon ends here */
	}
	upgrade_end();
	record_writer_deinit(&writer);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/backlog");
	TCase *tcase;

	tcase = tcase_create("backlog");
	tcase_add_test(tcase, each_entry_is_taken_once_by_name_holder_or_order);
	tcase_add_test(tcase, index_works_in_a_process_with_another_hash_key);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("table");
	tcase_add_test(tcase, quiet_lock_is_loaded_when_its_mutex_is_requested);
	tcase_add_test(tcase, quiet_lock_is_loaded_after_some_turns);
	tcase_add_test(tcase, quiet_lock_is_released_when_its_holder_ends);
	tcase_add_test(tcase, a_walk_sees_mutexes_that_are_not_loaded_yet);
	tcase_add_test(tcase, reload_finds_a_quiet_lock);
	tcase_add_test(tcase, holder_of_a_quiet_lock_is_notified_of_its_end);
	tcase_add_test(tcase, quiet_lock_survives_the_next_upgrade);
	tcase_add_test(tcase, abandoned_table_keeps_no_charge_for_a_quiet_lock);
	tcase_add_test(tcase, a_lock_that_expires_soon_is_loaded_at_once);
	tcase_add_test(tcase, a_mutex_with_waiters_is_loaded_at_once);
	tcase_add_test(tcase, invalid_records_are_reported);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("ahead");
	tcase_add_loop_test(tcase, a_quiet_lock_is_not_touched_at_the_switch, 0, 2);
	tcase_add_loop_test(tcase, released_lock_is_gone_with_or_without_the_index, 0, 2);
	tcase_add_loop_test(tcase, process_lock_stays_unloaded_until_its_owner_or_acquirer_ends, 0,
			    3);
	tcase_add_test(tcase, waiter_that_arrived_after_the_index_is_kept);
	tcase_add_loop_test(tcase, a_changed_lock_is_written_again_until_the_index_is_full, 0, 2);
	tcase_add_test(tcase, lock_that_expires_soon_is_not_written_ahead);
	tcase_add_test(tcase, locks_of_a_renumbered_holder_are_written_again);
	tcase_add_loop_test(tcase, abandoned_upgrade_leaves_nothing_for_the_next_one, 0, 2);
	tcase_add_loop_test(tcase, index_that_does_not_match_the_records_is_reported, 0, 2);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
