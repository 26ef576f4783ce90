/* SPDX-License-Identifier: MIT */
/* Loading records that are damaged or of another release, and records with every field. */
#include "config.h"

#include <check.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/slot/cleanup.h"
#include "core/slot/task.h"
#include "core/state/view.h"
#include "core/upgrade/saved_fields.h"
#include "core_upgrade.h"
#include "proto/basics.h"
#include "tests/support/splitmix.h"
#include "tests/support/suite.h"
#include "tests/util/rows.h"
#include "util/alloc.h"

/* ------------------------------------------------------------------ invalid records */

/* Saves a state that has something of every kind. */
static void begin_with_much(struct record_writer *writer)
{
	world_settings.announce = true;
	upgrade_begin();
	upgrade_hold(0);
	world_acquire(call_of(1), client_of(1), 5000);
	world_acquire(call_of(2), client_of(2), 60000);
	call_of(2)->request.announce = "host=here";
	world_release(call_of(3), call_of(0)->token);
	world_request(call_of(4), REQUEST_EXISTS);
	world_release(call_of(5), "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=");
	upgrade_save(writer);
}

/* Loads records of another process. Return: false if they are invalid, with the reason in `why`. */
static bool load_records(const char *records, char *why, size_t size)
{
	int n = 1;
	char *text;
	bool loaded;

	for (const char *p = records; *p; p++)
		n += *p == '\n';
	text = xasprintf("redmutexd_state version=1\n%send records=%d\n", records, n);
	loaded = upgrade_load(text, strlen(text), why, size);
	free(text);
	return loaded;
}

START_TEST(invalid_records_are_refused)
{
	static const struct {
		const char *text, *why;
	} cases[] = {
		{"lock string=x\n", "lock is not associated with a mutex"},
		{"mutex name=m section=1 place=1 state=dancing\n", "m: unknown state"},
		{"mutex name=m section=1 place=1 state=acquiring\n", "m: unknown state"},
		{"mutex name=m section=1 place=7 state=free\n",
		 "missing name or section in mutex record"},
		{"mutex section=1 place=1 state=free\n", "missing name or section in mutex record"},
		{"mutex name=m section=1 place=1 state=held\n",
		 "m: state held is inconsistent with the other fields"},
		{"mutex name=m section=1 place=1 state=free value=short\n",
		 "m: invalid token in claim"},
		{"mutex name=m section=1 place=1 state=settling\n",
		 "m: state settling is inconsistent with the other fields"},
		{"mutex name=m section=1 place=1 state=elsewhere\nwaiter ask=77\n",
		 "m: waiter refers to an unknown client"},
		{"mutex name=m section=1 place=1 state=free\nlock string=short\n",
		 "m: lock record is inconsistent with the slot state"},
		{"mutex name=m section=1 place=1 state=free\nremoval place=1\n",
		 "m: missing section or value in cleanup record"},
		{"mutex name=m section=1 place=1 state=free\ndead value=short\n",
		 "m: invalid token in revocation record"},
	};

	for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
		char why[160] = "";

		upgrade_begin();
		ck_assert(!load_records(cases[i].text, why, sizeof(why)));
		ck_assert_str_eq(why, cases[i].why);
		upgrade_end();
	}
}
END_TEST

START_TEST(mutex_gets_the_highest_fence_of_its_section)
{
	static const char records[] = "fence_seen section=m fence=4711\n"
				      "fence_seen section=m fence=7\n"
				      "fence_seen section=n fence=9000\n"
				      "mutex name=m section=1 place=1 state=free fence_seen=8\n";
	char why[160] = "";

	upgrade_begin();
	ck_assert_msg(load_records(records, why, sizeof(why)), "%s", why);
	world_acquire(call_of(0), client_of(0), 0);
	ck_assert_int_eq(world_expect(STORE_ACQUIRE)->fence.floor, 4711);
	upgrade_end();
}
END_TEST

/* Repeats the saved state of the one held mutex @n times, each with a name of its own. */
static char *multiply(const char *saved, unsigned n)
{
	static const char begin[] = "\nmutex name=m";
	const char *rest = strstr(saved, begin) + strlen(begin), *end = strstr(saved, "\nend ");
	char *records;
	size_t size;
	FILE *stream = open_memstream(&records, &size);

	for (unsigned i = 0; i < n; i++)
		fprintf(stream, "%s%u%.*s\n", begin + 1, i, (int)(end - rest), rest);
	fclose(stream);
	return records;
}

START_TEST(many_held_locks_are_checked_one_after_another)
{
	struct record_writer writer;
	char *records, why[160] = "";

	upgrade_begin();
	upgrade_hold(0);
	upgrade_save(&writer);
	records = multiply(writer.data, 250);
	record_writer_deinit(&writer);
	upgrade_end_process();
	table = world_table("key");
	ck_assert_msg(load_records(records, why, sizeof(why)), "%s", why);
	free(records);
	table_deliver(table);
	world_pass_ms(0);
	ck_assert_uint_eq(world_n_open(), 100);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 200);
	world_pass_ms(1);
	ck_assert_uint_eq(world_n_open(), 250);
	upgrade_end();
}
END_TEST

START_TEST(unknown_records_and_fields_are_ignored)
{
	static const char text[] = "redmutexd_state version=1 colour=blue\n"
				   "weather rain=yes\n"
				   "mutex name=m section=1 place=1 state=free taste=sweet\n"
				   "end records=3 mood=good\n";
	char why[160] = "";

	upgrade_begin();
	ck_assert_msg(upgrade_load(text, strlen(text), why, sizeof(why)), "%s", why);
	upgrade_end();
}
END_TEST

/* Swaps bytes, numbers, lines: what is left is often well-formed and makes no sense. */
static void mutate(char *data, size_t *len, uint64_t *state)
{
	for (uint64_t n = 1 + splitmix_next(state) % 4; n > 0; n--) {
		const size_t at = splitmix_next(state) % *len;
		char *line = memchr(data + at, '\n', *len - at), *next;

		switch (splitmix_next(state) % 5) {
		case 0:
			data[at] = (char)splitmix_next(state);
			break;
		case 1:
			data[at] = (char)('0' + splitmix_next(state) % 10);
			break;
		case 2: /* a field that nobody knows */
			next = memchr(data + at, '=', *len - at);
			if (next)
				next[-1] = 'x';
			break;
		case 3: /* a line twice as long, or one less */
			if (line)
				*line = ' ';
			break;
		default: /* another record's type */
			if (line && line + 1 < data + *len)
				line[1] = "mlwrtf"[splitmix_next(state) % 6];
			break;
		}
	}
}

START_TEST(mutated_records_do_no_harm)
{
	struct record_writer writer;
	uint64_t state = 88172645463325252u;
	unsigned good = 0;
	char why[160];

	begin_with_much(&writer);
	upgrade_end_process();
	for (int i = 0; i < 20000; i++) {
		size_t len = writer.len;
		char *copy = malloc(len);

		memcpy(copy, writer.data, len);
		mutate(copy, &len, &state);
		for (int j = 0; j < UPGRADE_REQUESTS; j++) {
			call_of(j)->done = false;
			call_of(j)->request.state = REQUEST_IDLE;
		}
		table = world_table("key");
		if (upgrade_load(copy, len, why, sizeof(why))) {
			good++;
			world_pass_ms(i % 3);
		}
		table_abandon(table);
		world_forget();
		table_deliver(table);
		table_free(table);
		free(copy);
	}
	ck_assert_uint_gt(good, 100);
	record_writer_deinit(&writer);
	table = world_table("key");
	upgrade_end();
}
END_TEST

/* ------------------------------------------------------------------ records of releases */

static char *read_file(const char *path, size_t *len)
{
	FILE *file = fopen(path, "r");
	char *data = xcalloc(1, 65536);

	ck_assert_msg(file, "%s", path);
	*len = fread(data, 1, 65535, file);
	ck_assert(!ferror(file));
	fclose(file);
	return data;
}

static unsigned count(const char *text, const char *word)
{
	unsigned n = 0;

	for (text = strstr(text, word); text; text = strstr(text + 1, word))
		n++;
	return n;
}

/* A placeholder counts until a lock is kept for it. */
static unsigned count_waiters(const char *data)
{
	unsigned n = count(data, "\nwaiter ");

	for (const char *line = data; (line = strstr(line + 1, "\nstand_in "));) {
		const char *token = strstr(line, " string=");

		n += !token || token > strchr(line + 1, '\n');
	}
	return n;
}

/* Is the mutex in a state that the records have, or in the one that follows from it? */
static bool goes_on(const char *data, enum mutex_state state)
{
	char saved[64];

	/* Nobody has listened meanwhile for others that want what only lingered. */
	if (strstr(data, " state=lingering "))
		return state == MUTEX_RELEASING;
	/* With slots, one may be held while the queue waits for another. */
	snprintf(saved, sizeof(saved), "waiting=%s ", view_state_word(state));
	if (strstr(data, saved))
		return true;
	snprintf(saved, sizeof(saved), " state=%s ", view_state_word(state));
	if (strstr(data, saved))
		return true;
	/* A command that had not left is sent like a new one, and a waiter begins an attempt. */
	return (state == MUTEX_ACQUIRING || state == MUTEX_HANDING_ON) &&
	       (strstr(data, " state=settling ") || strstr(data, "\nwaiter "));
}

/* A process that knows all clients and requests that the records may name takes them over. */
static void check_saved(const char *path)
{
	size_t len;
	char *data = read_file(path, &len), why[160] = "";
	const bool is_local_mark = strstr(path, "mark-ahead.txt") != NULL;
	const struct lock *lock;

	world_store.in_process = is_local_mark;
	/* A job that waits for a second slot would get "deadlock" from a mutex that has only one.
	 */
	if (strstr(data, " enclosing_low="))
		world_settings.n_slots = 2;
	upgrade_begin();
	for (unsigned i = 0; i < UPGRADE_REQUESTS; i++) {
		struct client *client = client_of((int)i);

		world_release(call_of((int)i),
			      ""); /* which gives it a function to be answered by */
		call_of((int)i)->done = false;
		call_of((int)i)->request.owner = call_of((int)i)->request.acquirer =
			&client->holder;
	}
	ck_assert_msg(upgrade_load(data, len, why, sizeof(why)), "%s: %s", path, why);
	ck_assert_msg(goes_on(data, view_state(world_mutex())), "%s: is %s", path,
		      view_state_word(view_state(world_mutex())));
	ck_assert_msg(view_n_waiters(world_mutex()) == count_waiters(data), "%s: has %u waiters",
		      path, view_n_waiters(world_mutex()));
	lock = view_first_lock(world_mutex());
	ck_assert_msg((lock != NULL) == (count(data, "\nlock ") > 0), "%s", path);
	if (lock)
		ck_assert_msg(strstr(data, lock->token), "%s", path);
	ck_assert_msg(cleanup_has_cooldown(world_mutex()) == is_local_mark, "%s", path);
	table_deliver(table);
	upgrade_end();
	free(data);
}

START_TEST(records_of_the_last_release_are_loaded)
{
	const char *srcdir = getenv("srcdir");
	char pattern[512];
	glob_t found;

	snprintf(pattern, sizeof(pattern), "%s/tests/data/upgrade-*/*.txt", srcdir ? srcdir : ".");
	ck_assert_int_eq(glob(pattern, 0, NULL, &found), 0);
	ck_assert_uint_ge(found.gl_pathc, 37);
	for (size_t i = 0; i < found.gl_pathc; i++)
		check_saved(found.gl_pathv[i]);
	globfree(&found);
}
END_TEST

static const struct {
	const struct record_row *rows;
	size_t size;
} kept[] = {
	{claim_rows, sizeof(struct claim)},
	{lock_rows, sizeof(struct lock)},
	{slot_rows, sizeof(struct slot)},
	{task_rows, sizeof(struct task)},
	{mutex_rows, sizeof(struct mutex)},
	{waiter_rows, sizeof(struct lock_request)},
	{released_rows, sizeof(struct released)},
	{pending_rows, sizeof(struct pending)},
	{table_stats_rows, sizeof(struct table_stats)},
};

START_TEST(each_row_is_restored)
{
	rows_come_back(kept[_i].rows, kept[_i].size);
}
END_TEST

static Suite *suite(void)
{
	Suite *suite = suite_create("core/load");
	TCase *tcase;

	tcase = tcase_create("rows");
	tcase_add_loop_test(tcase, each_row_is_restored, 0, ARRAY_SIZE(kept));
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("releases");
	tcase_add_test(tcase, records_of_the_last_release_are_loaded);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("trust");
	tcase_set_timeout(tcase, 60);
	tcase_add_test(tcase, invalid_records_are_refused);
	tcase_add_test(tcase, unknown_records_and_fields_are_ignored);
	tcase_add_test(tcase, mutex_gets_the_highest_fence_of_its_section);
	tcase_add_test(tcase, many_held_locks_are_checked_one_after_another);
	tcase_add_test(tcase, mutated_records_do_no_harm);
	suite_add_tcase(suite, tcase);
	return suite;
}

int main(void)
{
	return suite_run(suite());
}
