/* SPDX-License-Identifier: MIT */
/*
 * The state file: what it contains after any end of the daemon, and what happens with damaged
 * files.
 */
#include "config.h"

#include <check.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "journal/journal.h"
#include "journal/journal_space.h"
#include "journal/state_file.h"
#include "tests/core/core_world.h"
#include "tests/support/splitmix.h"
#include "tests/support/suite.h"

static char dir[] = "/tmp/redmutexd-journal-XXXXXX";
static char path[64], aside[64];
static struct journal_file *file;
static unsigned char boot = 1; /* the first byte of the boot id */

static int64_t now_us(struct clock *)
{
	return world_now_us;
}

static struct clock clock_by_hand = {.now_us = now_us};

static int try_open(void)
{
	struct journal_env env = {
		.path = path,
		.now = {.clock = &clock_by_hand, .boot = {boot}},
	};

	file = NULL;
	return journal_open(&env, &file);
}

/* Opens the state file for the table of core_world.h. */
static void open_file(void)
{
	ck_assert_int_eq(try_open(), 0);
	world_journal = &file->journal;
}

/* Reopens the state file, as the new program does after an upgrade. */
static void inherit_file(void)
{
	struct journal_env env = {
		.path = path,
		.now = {.clock = &clock_by_hand, .boot = {boot}},
	};
	const int fd = dup(file->fd);

	journal_close(file);
	ck_assert_int_eq(journal_inherit(&env, fd, &file), 0);
	world_journal = &file->journal;
}

static void close_file(void)
{
	journal_close(file);
	file = NULL;
}

static void setup(void)
{
	strcpy(dir + strlen(dir) - 6, "XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/held", dir);
	snprintf(aside, sizeof(aside), "%s/held.bad", dir);

	world_now_us = INT64_C(1000000000);
}

static void teardown(void)
{
	close_file();
	unlink(path);
	unlink(aside);
	ck_assert_int_eq(rmdir(dir), 0);
}

/* Asserts that there is one entry. Return: that entry. */
static struct journal_entry only_entry(void)
{
	struct journal_entry entry, found = {0};
	unsigned n = 0;

	for (uint32_t cell = 1; cell <= space_n_cells(&file->space); cell++) {
		if (space_read(&file->space, cell, &file->now, &entry)) {
			found = entry;
			n++;
		}
	}
	ck_assert_uint_eq(n, 1);
	return found;
}

static unsigned n_entries(void)
{
	struct journal_entry entry;
	unsigned n = 0;

	for (uint32_t cell = 1; cell <= space_n_cells(&file->space); cell++)
		n += space_read(&file->space, cell, &file->now, &entry);
	return n;
}

static void hold(struct call *call, struct client *client)
{
	world_acquire(call, client, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	ck_assert_int_eq(call->request.outcome, OUTCOME_OK);
}

/* The process ends without cleaning up, and the next one opens the file. */
static void crash(void)
{
	world_end();
	close_file();
	open_file();
}

/* ------------------------------------------------------------------ entries */

START_TEST(a_new_file_is_private_and_empty)
{
	struct stat status;

	open_file();
	ck_assert_int_eq(stat(path, &status), 0);
	ck_assert_uint_eq(status.st_mode & 07777, 0600);
	ck_assert_uint_eq(n_entries(), 0);
	ck_assert_uint_eq(space_n_cells(&file->space), STATE_FILE_CHUNK_CELLS);
}
END_TEST

START_TEST(a_claim_that_was_never_granted_is_read_as_such)
{
	struct journal_entry entry;
	char value[TOKEN_SIZE];

	open_file();
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	strcpy(value, world_first()->value);
	entry = only_entry();
	ck_assert_int_eq(entry.state, JOURNAL_CLAIMED);
	ck_assert_str_eq(entry.name, "m");
	ck_assert_str_eq(entry.key, "key");
	ck_assert_uint_eq(entry.store_hash, journal_hash("scripted:"));
	ck_assert_str_eq(entry.value, value);
	ck_assert(entry.unsettled);
	world_reply(STORE_ACQUIRE, STORE_HELD);
	ck_assert_uint_eq(n_entries(), 0);
	world_end();
}
END_TEST

START_TEST(entry_records_how_many_slots_a_value_may_have_reached)
{
	struct journal_entry entry;

	world_settings.n_slots = STORE_SLOTS_MAX;
	open_file();
	world_begin();
	world_acquire(&acquire_a, &a, 0);
	entry = only_entry();
	ck_assert_uint_eq(entry.n_slots, STORE_SLOTS_MAX);
	ck_assert(!entry.shared);
	ck_assert_str_eq(entry.name, "m");
	ck_assert_str_eq(entry.key, "key");
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_end();
}
END_TEST

START_TEST(a_lock_is_read_as_it_was_granted)
{
	struct journal_entry entry;

	open_file();
	world_begin();
	a.holder.kind = HOLDER_PID;
	a.holder.pid = 4711;
	a.holder.born = 12;
	acquire_a = (struct call){0};
	world_acquire_ttl(&acquire_a, &a, 0, 5000, true);
	world_answer_ok(STORE_ACQUIRE, 7);
	world_now_us += 1000;
	crash();
	entry = only_entry();
	ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
	ck_assert(entry.same_boot && entry.lease_known && !entry.unsettled);
	ck_assert_str_eq(entry.value, acquire_a.token);
	ck_assert_str_eq(entry.lock.token, acquire_a.token);
	ck_assert_int_eq(entry.kind, HOLDER_PID);
	ck_assert_int_eq(entry.pid, 4711);
	ck_assert_uint_eq(entry.born, 12);
	ck_assert_int_eq(entry.lock.fence, 7 * 1024);
	ck_assert(entry.lock.renew);
	ck_assert_int_eq(entry.lock.lease.ttl_us, 5000000);
	ck_assert_int_eq(entry.lock.lease.from_us, world_now_us - 1000);
	ck_assert_int_eq(entry.lease.end_us, entry.lock.lease.end_us);
	ck_assert_str_eq(entry.note, "");
}
END_TEST

START_TEST(a_released_lock_has_no_holder)
{
	open_file();
	world_begin();
	hold(&acquire_a, &a);
	ck_assert_int_eq(only_entry().state, JOURNAL_GRANTED);
	world_release(&release, acquire_a.token);
	ck_assert_int_eq(only_entry().state, JOURNAL_REVOKED);
	world_reply(STORE_RELEASE, STORE_OK);
	ck_assert_uint_eq(n_entries(), 0);
	world_end();
}
END_TEST

START_TEST(local_handoff_keeps_the_value_and_changes_the_holder)
{
	struct journal_entry before, after;

	world_settings.handoff = HANDOFF_LOCAL;
	open_file();
	world_begin();
	hold(&acquire_a, &a);
	before = only_entry();
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	after = only_entry();
	ck_assert_int_eq(after.state, JOURNAL_GRANTED);
	ck_assert_str_eq(after.value, before.value);
	ck_assert_str_eq(after.lock.token, acquire_b.token);
	ck_assert_str_ne(acquire_b.token, acquire_a.token);
	world_end();
}
END_TEST

START_TEST(detached_locks_are_known_after_a_reboot)
{
	struct journal_entry entry;

	open_file();
	world_begin();
	a.holder.kind = HOLDER_NOBODY;
	hold(&acquire_a, &a);
	world_end();
	a.holder.kind = HOLDER_CONNECTION;
	close_file();
	boot++;
	world_now_us = 5000000; /* its clock has started anew */
	open_file();
	entry = only_entry();
	ck_assert(!entry.same_boot && entry.lease_known);
	/* It was noted less than a minute ago by the clock on the wall. */
	ck_assert_int_le(entry.lease.from_us, world_now_us);
	ck_assert_int_ge(entry.lease.from_us, world_now_us - 60000000);
	ck_assert_int_eq(entry.lease.ttl_us, 10000000);
}
END_TEST

START_TEST(file_grows_and_frees_its_cells)
{
	enum { N = 3 * STATE_FILE_CHUNK_CELLS - 5 };
	static uint32_t cells[N];
	char value[TOKEN_SIZE] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct journal_class *class;

	open_file();
	class = world_journal->class;
	world_begin();
	for (unsigned i = 0; i < N; i++) {
		value[0] = (char)('A' + i % 26);
		cells[i] = class->claim(world_journal, world_mutex(), value, false);
		ck_assert_uint_eq(cells[i], i + 1);
	}
	ck_assert_uint_eq(n_entries(), N);
	close_file();
	open_file();
	ck_assert_uint_eq(space_n_cells(&file->space), 3 * STATE_FILE_CHUNK_CELLS);
	ck_assert_uint_eq(n_entries(), N);
	for (unsigned i = 0; i < N; i++)
		class->drop(world_journal, cells[i]);
	ck_assert_uint_eq(n_entries(), 0);
	ck_assert_uint_eq(class->claim(world_journal, world_mutex(), value, false), cells[0]);
	world_journal = NULL;
	world_end();
}
END_TEST

START_TEST(after_an_upgrade_each_free_cell_is_found_once)
{
	enum { N = 3 * STATE_FILE_CHUNK_CELLS };
	static bool taken[N + 1];
	char value[TOKEN_SIZE] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct journal_class *class;
	unsigned n = 0;

	open_file();
	class = world_journal->class;
	world_begin();
	hold(&acquire_a, &a);
	taken[1] = true;
	for (unsigned i = 2; i <= N; i++)
		ck_assert_uint_eq(class->claim(world_journal, world_mutex(), value, false), i);
	/* Some are free before it, and some get free before they are looked for. */
	for (unsigned i = 2; i <= N; i++) {
		taken[i] = i % 3 != 0;
		if (i % 3 == 0)
			class->drop(world_journal, i);
	}
	inherit_file();
	for (unsigned i = 2; i <= N; i += 3) {
		taken[i] = false;
		class->drop(world_journal, i);
	}
	for (unsigned i = 1; i <= N; i++)
		n += !taken[i];
	for (; n > 0; n--) {
		const uint32_t cell = class->claim(world_journal, world_mutex(), value, false);

		ck_assert_uint_le(cell, N);
		ck_assert(!taken[cell]);
		taken[cell] = true;
	}
	ck_assert_uint_eq(class->claim(world_journal, world_mutex(), value, false), N + 1);
	world_journal = NULL;
	world_end();
}
END_TEST

START_TEST(entries_older_than_an_upgrade_can_be_forgotten)
{
	open_file();
	world_begin();
	hold(&acquire_a, &a);
	crash();
	ck_assert_uint_eq(n_entries(), 1);
	journal_clear(file);
	ck_assert_uint_eq(n_entries(), 0);
}
END_TEST

/* It often lies in memory: what was needed once is given back by the next start. */
START_TEST(an_empty_tail_is_truncated_at_the_next_start)
{
	enum { N = 3 * STATE_FILE_CHUNK_CELLS };
	static uint32_t cells[N];
	const char value[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct journal_class *class;
	struct stat status;

	open_file();
	class = world_journal->class;
	world_begin();
	for (unsigned i = 0; i < N; i++)
		cells[i] = class->claim(world_journal, world_mutex(), value, false);
	/* The first cell of the second chunk stays, so that only the third can go. */
	for (unsigned i = 0; i < N; i++) {
		if (i != STATE_FILE_CHUNK_CELLS)
			class->drop(world_journal, cells[i]);
	}
	close_file();
	open_file();
	ck_assert_uint_eq(space_n_cells(&file->space), 2 * STATE_FILE_CHUNK_CELLS);
	ck_assert_int_eq(stat(path, &status), 0);
	ck_assert_int_eq(status.st_size,
			 STATE_FILE_HEADER_SIZE + 2 * STATE_FILE_CHUNK_CELLS * JOURNAL_CELL_SIZE);
	ck_assert_uint_eq(n_entries(), 1);
	/* The remaining entry is whole, and the journal can grow again. */
	for (unsigned i = 0; i < N - 1; i++)
		ck_assert_uint_gt(class->claim(world_journal, world_mutex(), value, false), 0);
	ck_assert_uint_eq(n_entries(), N);
	world_journal = NULL;
	world_end();
}
END_TEST

/*
 * A limit on the size of files stands for a disk that is full. Assert nothing while it applies:
 * Check appends the path of each assertion to a file, even if the assertion holds.
 */
static void set_room(rlim_t bytes)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_FSIZE, &limit) < 0)
		ck_abort_msg("cannot read the limit");
	limit.rlim_cur = bytes;
	if (setrlimit(RLIMIT_FSIZE, &limit) < 0)
		ck_abort_msg("cannot set the limit");
}

START_TEST(full_file_keeps_its_entries)
{
	const char value[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct journal_class *class;
	struct mutex *mutex;
	struct stat status;
	unsigned n_claimed = 0;
	int error;

	signal(SIGXFSZ, SIG_IGN);
	set_room(1000);
	error = try_open();
	set_room(RLIM_INFINITY);
	ck_assert_int_lt(error, 0);
	open_file();
	class = world_journal->class;
	world_begin();
	ck_assert_int_eq(stat(path, &status), 0);
	mutex = world_mutex();
	set_room((rlim_t)status.st_size);
	for (unsigned i = 0; i < STATE_FILE_CHUNK_CELLS + 1; i++)
		n_claimed += class->claim(world_journal, mutex, value, false) > 0;
	set_room(RLIM_INFINITY);
	ck_assert_uint_eq(n_claimed, STATE_FILE_CHUNK_CELLS);
	ck_assert_uint_eq(n_entries(), STATE_FILE_CHUNK_CELLS);
	/* It tries again after a while. */
	ck_assert_uint_eq(class->claim(world_journal, world_mutex(), value, false), 0);
	world_now_us += 11000000;
	ck_assert_uint_gt(class->claim(world_journal, world_mutex(), value, false), 0);
	close_file();
	open_file();
	ck_assert_uint_eq(n_entries(), STATE_FILE_CHUNK_CELLS + 1);
	world_journal = NULL;
	world_end();
}
END_TEST

START_TEST(overlong_key_is_stored_as_its_hash)
{
	struct section *section;
	struct journal_entry entry;
	char key[JOURNAL_KEY_MAX + 2];

	memset(key, 'k', sizeof(key) - 1);
	key[sizeof(key) - 1] = '\0';
	open_file();
	world_begin();
	section = world_section("m", key, &world_settings);
	table_configure(table, &section, 1);
	world_acquire(&acquire_a, &a, 0);
	entry = only_entry();
	ck_assert_str_eq(entry.key, "");
	ck_assert_uint_eq(entry.key_hash, journal_hash(key));
	world_reply(STORE_ACQUIRE, STORE_HELD);
	world_end();
}
END_TEST

/* A section whose name and key are as long as can be written down, and the mutex of it. */
static struct mutex *longest_mutex(void)
{
	static char name[JOURNAL_NAME_MAX + 1], key[JOURNAL_KEY_MAX + 1];
	struct section *sections[2] = {world_section("m", "key", &world_settings)};

	memset(name, 'n', JOURNAL_NAME_MAX);
	memset(key, 'k', JOURNAL_CLAIM_TEXT_MAX - JOURNAL_NAME_MAX);
	sections[1] = world_section(name, key, &world_settings);
	table_configure(table, sections, 2);
	return table_find(table, name, JOURNAL_NAME_MAX);
}

START_TEST(long_texts_use_extra_cells_that_are_freed_with_them)
{
	const char value[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	char note[JOURNAL_NOTE_MAX + 1];
	const struct journal_class *class;
	struct journal_entry entry;
	struct lock lock;
	uint32_t cell;

	memset(note, 't', JOURNAL_NOTE_MAX);
	note[JOURNAL_NOTE_MAX] = '\0';
	open_file();
	class = world_journal->class;
	world_begin();
	hold(&acquire_a, &a);
	lock = *TAILQ_FIRST(&a.holder.owned);
	/* More often than there are cells: all that it took comes back. */
	for (unsigned i = 0; i < 2 * STATE_FILE_CHUNK_CELLS; i++) {
		cell = class->claim(world_journal, longest_mutex(), value, false);
		ck_assert_uint_gt(cell, 1);
		lock.note = NULL;
		class->grant(world_journal, cell, &lock);
		lock.note = note;
		class->grant(world_journal, cell, &lock);
		ck_assert(space_read(&file->space, cell, &file->now, &entry));
		ck_assert_uint_eq(strlen(entry.name), JOURNAL_NAME_MAX);
		ck_assert_uint_eq(strspn(entry.name, "n"), JOURNAL_NAME_MAX);
		ck_assert_str_eq(entry.key, view_key(longest_mutex())->key);
		ck_assert_str_eq(entry.note, note);
		class->drop(world_journal, cell);
	}
	ck_assert_uint_eq(space_n_cells(&file->space), STATE_FILE_CHUNK_CELLS);
	/* It is all there for the next process too. */
	cell = class->claim(world_journal, longest_mutex(), value, false);
	class->grant(world_journal, cell, &lock);
	crash();
	ck_assert(space_read(&file->space, cell, &file->now, &entry));
	ck_assert_str_eq(entry.note, note);
	ck_assert_uint_eq(n_entries(), 2);
}
END_TEST

/* A process that ended between taking a cell for a text and writing the entry. */
START_TEST(a_text_without_an_entry_is_free_at_the_next_start)
{
	const char value[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	const struct journal_class *class;
	const uint64_t gone = 0;
	uint32_t cell;
	int fd;

	open_file();
	class = world_journal->class;
	world_begin();
	cell = class->claim(world_journal, longest_mutex(), value, false);
	ck_assert_uint_eq(cell, 1);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	ck_assert_int_eq(pwrite(fd, &gone, sizeof(gone), STATE_FILE_HEADER_SIZE), sizeof(gone));
	close(fd);
	close_file();
	open_file();
	for (unsigned i = 1; i <= STATE_FILE_CHUNK_CELLS; i++)
		ck_assert_uint_eq(class->claim(world_journal, world_mutex(), value, false), i);
	world_journal = NULL;
	world_end();
}
END_TEST

/* ------------------------------------------------------------------ torn and damaged */

/* The bytes that one entry changes: the latest grant in the header, and the first cell. */
enum { LAST_SIZE = 640, SNAPSHOT_SIZE = LAST_SIZE + JOURNAL_CELL_SIZE };

struct snapshot {
	unsigned char bytes[SNAPSHOT_SIZE];
	struct journal_entry entry;
	bool valid;
};

static void snap(struct snapshot *snapshot)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	ck_assert_int_eq(pread(fd, snapshot->bytes, LAST_SIZE, STATE_FILE_LAST_AT), LAST_SIZE);
	ck_assert_int_eq(
		pread(fd, snapshot->bytes + LAST_SIZE, JOURNAL_CELL_SIZE, STATE_FILE_HEADER_SIZE),
		JOURNAL_CELL_SIZE);
	close(fd);
	snapshot->valid = space_read(&file->space, 1, &file->now, &snapshot->entry);
}

/* The next process finds these bytes. Return: whether it has an entry. */
static bool read_torn(struct journal_space *space, const unsigned char *bytes,
		      struct journal_entry *entry)
{
	const struct journal_now now = {.clock = &clock_by_hand, .boot = {boot}};

	memcpy(space->last, bytes, LAST_SIZE);
	memcpy(space->mapping.parts[1], bytes + LAST_SIZE, JOURNAL_CELL_SIZE);
	space_complete(space);
	return space_read(space, 1, &now, entry);
}

static bool entries_equal(const struct journal_entry *x, const struct journal_entry *y)
{
	return x->state == y->state && strcmp(x->name, y->name) == 0 &&
	       strcmp(x->value, y->value) == 0 && strcmp(x->lock.token, y->lock.token) == 0 &&
	       x->lock.fence == y->lock.fence && x->lock.lease.from_us == y->lock.lease.from_us &&
	       x->lock.lease.ttl_us == y->lock.lease.ttl_us && x->kind == y->kind;
}

static bool comes_from(const struct journal_entry *torn, const struct journal_entry *whole)
{
	return entries_equal(torn, whole) ||
	       (torn->state != JOURNAL_GRANTED && strcmp(torn->value, whole->value) == 0);
}

/*
 * Half of one state and half of the next, cut at each word, since a word is written at once: it is
 * the one or the other, or held by nobody as one of them might be. @stands: the token must be
 * known in any case.
 */
static void tear(const struct snapshot *before, const struct snapshot *after, bool stands)
{
	struct journal_space space;
	struct journal_entry entry;
	unsigned char torn[SNAPSHOT_SIZE];

	ck_assert_int_eq(space_open(&space, path, file->fd, &clock_by_hand), 0);
	for (size_t cut = 0; cut <= 2 * sizeof(torn); cut += sizeof(uint64_t)) {
		const struct snapshot *first = cut <= sizeof(torn) ? after : before;
		const struct snapshot *rest = first == after ? before : after;
		const size_t at = cut <= sizeof(torn) ? cut : cut - sizeof(torn);

		memcpy(torn, first->bytes, at);
		memcpy(torn + at, rest->bytes + at, sizeof(torn) - at);
		if (!read_torn(&space, torn, &entry)) {
			ck_assert_msg(!stands, "the string is forgotten when it is cut at %zu", at);
			continue;
		}
		ck_assert_msg(!stands || before->entry.state == JOURNAL_CLAIMED ||
				      entry.state != JOURNAL_CLAIMED,
			      "cut at %zu its holder is forgotten", at);
		ck_assert_msg((before->valid && comes_from(&entry, &before->entry)) ||
				      (after->valid && comes_from(&entry, &after->entry)),
			      "cut at %zu it is neither the one nor the other", at);
	}
	space_close(&space);
}

START_TEST(interrupted_write_leaves_the_old_or_the_new_entry)
{
	struct snapshot shots[7] = {0};
	size_t n = 0;

	/* One write from each to the next: that is what a kill can cut in two. */
	world_settings.handoff = HANDOFF_LOCAL;
	world_settings.renew = true;
	world_settings.ttl_ms = 2000;
	open_file();
	world_begin();
	snap(&shots[n++]);
	world_acquire(&acquire_a, &a, 0);
	snap(&shots[n++]); /* claimed */
	world_answer_ok(STORE_ACQUIRE, 7);
	snap(&shots[n++]);  /* granted */
	world_pass_ms(680); /* an open renewal takes a second cell: see the next test */
	world_reply(STORE_EXTEND, STORE_OK);
	snap(&shots[n++]); /* renewed */
	world_acquire(&acquire_b, &b, CLOCK_NEVER);
	world_release(&release, acquire_a.token);
	snap(&shots[n++]); /* granted to the next */
	table_drop_holder(table, &b.holder);
	snap(&shots[n++]); /* let go of */
	world_reply(STORE_RELEASE, STORE_OK);
	snap(&shots[n++]); /* gone */
	world_journal = NULL;
	world_end();
	ck_assert_int_eq(shots[1].entry.state, JOURNAL_CLAIMED);
	ck_assert_int_eq(shots[2].entry.state, JOURNAL_GRANTED);
	ck_assert_str_eq(shots[4].entry.lock.token, acquire_b.token);
	ck_assert_int_eq(shots[5].entry.state, JOURNAL_REVOKED);
	ck_assert(!shots[6].valid);
	for (size_t i = 0; i + 1 < n; i++)
		tear(&shots[i], &shots[i + 1], shots[i].valid && shots[i + 1].valid);
}
END_TEST

START_TEST(interrupted_write_to_a_second_cell_is_completed)
{
	struct journal_cell *cells;
	struct journal_entry entry;

	open_file();
	world_begin();
	world_hold_ttl(&acquire_a, &a, 3000, true);
	world_pass_ms(1000);
	world_expect(STORE_EXTEND);
	cells = (struct journal_cell *)file->space.mapping.parts[1];
	ck_assert_uint_eq(cells[0].more[0], 2);
	cells[0].grant_commit = 0;
	memset(&cells[1].claim, 'x', sizeof(cells[1].claim));
	space_complete(&file->space);
	ck_assert(space_read(&file->space, 1, &file->now, &entry));
	ck_assert_str_eq(entry.lock.token, acquire_a.token);
	ck_assert_int_eq(entry.late_ttl_ms, 3000);
	world_reply(STORE_EXTEND, STORE_OK);
	world_journal = NULL;
	world_end();
}
END_TEST

START_TEST(open_renewal_does_not_push_the_proof_out_of_a_full_file)
{
	struct journal_entry entry;
	struct rlimit size, no_growth;

	open_file();
	world_begin();
	world_hold_ttl(&acquire_a, &a, 3000, true);
	TAILQ_FIRST(&a.holder.owned)->proof = 7;
	for (unsigned i = 1; i < STATE_FILE_CHUNK_CELLS; i++)
		world_journal->class->claim(world_journal, world_mutex(), acquire_a.token, false);
	getrlimit(RLIMIT_FSIZE, &size);
	no_growth = (struct rlimit){STATE_FILE_HEADER_SIZE + STATE_FILE_CHUNK_SIZE, size.rlim_max};
	signal(SIGXFSZ, SIG_IGN);
	setrlimit(RLIMIT_FSIZE, &no_growth);
	world_pass_ms(1000);
	setrlimit(RLIMIT_FSIZE, &size);
	ck_assert(space_read(&file->space, 1, &file->now, &entry));
	ck_assert_int_eq(entry.late_ttl_ms, 0);
	ck_assert_uint_eq(entry.lock.proof, 7);
	world_reply(STORE_EXTEND, STORE_OK);
	world_journal = NULL;
	world_end();
}
END_TEST

/* A grant that can't be read may be anybody's, so the entry is damaged, not without a grant. */
START_TEST(flipped_bit_does_not_make_a_grant_look_ungranted)
{
	struct journal_entry entry;
	unsigned char *bytes;

	open_file();
	world_begin();
	hold(&acquire_a, &a);
	world_journal = NULL;
	world_end();
	memset(file->space.last, 0, LAST_SIZE); /* or that repairs it */
	bytes = (unsigned char *)file->space.mapping.parts[1];
	for (size_t at = offsetof(struct journal_cell, grant_commit); at < JOURNAL_CELL_SIZE;
	     at++) {
		const bool in_grant = at < offsetof(struct journal_cell, revoked) ||
				      (at >= offsetof(struct journal_cell, grant) &&
				       at < offsetof(struct journal_cell, text));

		bytes[at] ^= 1U << at % 8;
		if (in_grant)
			ck_assert_msg(!space_read(&file->space, 1, &file->now, &entry), "byte %zu",
				      at);
		else if (space_read(&file->space, 1, &file->now, &entry))
			ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
		bytes[at] ^= 1U << at % 8;
	}
	ck_assert(space_read(&file->space, 1, &file->now, &entry));
}
END_TEST

/* After a power cut, each page of the file is as it was at one time or another. */
START_TEST(mixed_page_versions_do_not_make_a_lock_look_ungranted)
{
	enum { N = 100, PAGE = 4096, SIZE = N * JOURNAL_CELL_SIZE };
	static unsigned char ages[2][SIZE];
	unsigned char *bytes;
	struct journal_entry entry;
	unsigned n_read = 0;

	open_file();
	world_begin();
	hold(&acquire_a, &a);
	bytes = (unsigned char *)file->space.mapping.parts[1];
	for (int age = 0; age < 2; age++) {
		for (uint32_t i = 2; i <= N; i++) {
			if (age == 0)
				world_journal->class->claim(world_journal, world_mutex(),
							    acquire_a.token, false);
			world_journal->class->grant(
				world_journal, i,
				view_find_any_lock(world_mutex(), acquire_a.token));
		}
		memcpy(ages[age], bytes, SIZE);
		world_extend(&extend, acquire_a.token, 20000);
		world_reply(STORE_EXTEND, STORE_OK);
	}
	for (size_t page = 0; page < SIZE; page += PAGE)
		memcpy(bytes + page, ages[page / PAGE % 2] + page,
		       SIZE - page < PAGE ? SIZE - page : PAGE);
	for (uint32_t i = 1; i <= N; i++) {
		if (!space_read(&file->space, i, &file->now, &entry))
			continue;
		ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
		n_read++;
	}
	ck_assert_uint_ge(n_read, N - SIZE / PAGE);
	ck_assert_uint_lt(n_read, N);
	memcpy(bytes, ages[1], SIZE);
	world_journal = NULL;
	world_end();
}
END_TEST

START_TEST(a_cell_that_is_used_again_never_shows_its_former_holder)
{
	struct snapshot before = {0}, after = {0};

	open_file();
	world_begin();
	hold(&acquire_a, &a);
	snap(&before);
	world_release(&release, acquire_a.token);
	world_reply(STORE_RELEASE, STORE_OK);
	world_acquire(&acquire_b, &b, 0);
	snap(&after);
	world_answer_ok(STORE_ACQUIRE, 8);
	world_end();
	ck_assert_int_eq(before.entry.state, JOURNAL_GRANTED);
	ck_assert_int_eq(after.entry.state, JOURNAL_CLAIMED);
	tear(&before, &after, false);
}
END_TEST

static uint64_t random_state;

static uint32_t random_below(uint32_t limit)
{
	return (uint32_t)(splitmix_next(&random_state) >> 32) % limit;
}

static struct holder *owner_at_random(void *, const struct journal_entry *entry)
{
	ck_assert_uint_eq(strlen(entry->lock.token), TOKEN_LEN);
	return entry->kind == HOLDER_NOBODY ? table_nobody(table) : NULL;
}

static struct holder *no_owner(void *, const struct journal_entry *)
{
	return NULL;
}

START_TEST(sharer_of_a_dead_process_gets_time_to_release)
{

	open_file();
	world_begin();
	world_share(&acquire_a, &a, 0, 0);
	world_answer_ok(STORE_ACQUIRE, 7);
	b.holder.kind = HOLDER_PID;
	world_share(&acquire_b, &b, 0, 0);
	ck_assert(acquire_b.done && acquire_b.request.outcome == OUTCOME_OK);
	world_journal = NULL;
	world_end();
	close_file();
	open_file();
	world_begin();
	journal_recover(file, table, no_owner, NULL);
	ck_assert_uint_eq(world_n_open(), 0);
	world_pass_ms(1000);
	ck_assert_uint_eq(world_n_open(), 1);
	world_answer(world_expect(STORE_RELEASE), STORE_OK);
	world_pass_ms(61000);
	while (world_n_open() > 0) {
		world_reply(STORE_RELEASE, STORE_GONE);
		world_pass_ms(1000);
	}
	world_end();
	ck_assert_uint_eq(n_entries(), 0);
}
END_TEST

/* Overwrites some bytes at random; more often than not where entries are. */
static void mutate(int fd)
{
	struct stat status;
	unsigned n = 1 + random_below(20);

	ck_assert_int_eq(fstat(fd, &status), 0);
	while (n-- > 0) {
		off_t at = random_below(10) ? STATE_FILE_HEADER_SIZE + random_below(4000)
					    : random_below((uint32_t)status.st_size);
		unsigned char bytes[8];
		unsigned size = 1 + random_below(sizeof(bytes));

		for (unsigned i = 0; i < size; i++)
			bytes[i] = random_below(3) ? (unsigned char)random_below(256)
						   : (unsigned char)-random_below(2);
		if (random_below(30) == 0)
			at = random_below(16);
		ck_assert_int_eq(pwrite(fd, bytes, size, at), size);
	}
	if (random_below(20) == 0)
		ck_assert_int_eq(ftruncate(fd, random_below((uint32_t)status.st_size)), 0);
}

START_TEST(the_daemon_starts_with_any_content_in_the_file)
{
	const char *seed = getenv("JOURNAL_SEED");
	struct store_op *op;
	int fd;

	random_state = seed ? strtoull(seed, NULL, 10) : 1;
	for (int round = 0; round < 300; round++) {
		open_file();
		world_begin();
		a.holder.kind = round % 2 ? HOLDER_NOBODY : HOLDER_CONNECTION;
		hold(&acquire_a, &a);
		world_journal = NULL;
		world_end();
		close_file();
		fd = open(path, O_RDWR | O_CLOEXEC);
		mutate(fd);
		close(fd);
		open_file();
		world_begin();
		journal_recover(file, table, owner_at_random, NULL);
		for (int i = 0; i < 200; i++) {
			world_pass_ms(1000);
			while ((op = world_first()))
				world_answer(op, STORE_GONE);
		}
		world_end();
		ck_assert_uint_eq(n_entries(), 0);
		close_file();
		client_init(&a);
	}
}
END_TEST

/* ------------------------------------------------------------------ files that are not ours */

static void write_file(const char *text, mode_t mode)
{
	int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

	ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	ck_assert_int_eq(fchmod(fd, mode), 0);
	close(fd);
}

START_TEST(a_damaged_file_is_set_aside)
{
	struct stat status;

	write_file("this is no state file", 0600);
	open_file();
	ck_assert_uint_eq(n_entries(), 0);
	ck_assert_int_eq(stat(aside, &status), 0);
	ck_assert_int_eq(status.st_size, 21);
}
END_TEST

START_TEST(a_file_of_another_version_is_set_aside)
{
	const uint32_t version = 99;
	int fd;

	open_file();
	close_file();
	fd = open(path, O_RDWR | O_CLOEXEC);
	ck_assert_int_eq(pwrite(fd, &version, sizeof(version), 8), sizeof(version));
	close(fd);
	open_file();
	ck_assert_int_eq(access(aside, F_OK), 0);
}
END_TEST

/* Cells that a daemon with version 1 of the file has written, behind a header like its own. */
static void write_v1_file(void)
{
	const struct {
		char magic[8];
		uint32_t version, cell_size;
	} header = {{'R', 'M', 'T', 'X', 'H', 'E', 'L', 'D'}, 1, STATE_FILE_V1_CELL_SIZE};
	const char *srcdir = getenv("srcdir");
	char cells[5 * STATE_FILE_V1_CELL_SIZE], from[512];
	int fd;

	snprintf(from, sizeof(from), "%s/tests/data/state-v1/slots", srcdir ? srcdir : ".");
	fd = open(from, O_RDONLY | O_CLOEXEC);
	ck_assert_int_eq(read(fd, cells, sizeof(cells)), sizeof(cells));
	close(fd);
	fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	ck_assert_int_eq(write(fd, &header, sizeof(header)), sizeof(header));
	ck_assert_int_eq(pwrite(fd, cells, sizeof(cells), STATE_FILE_HEADER_SIZE), sizeof(cells));
	ck_assert_int_eq(ftruncate(fd, STATE_FILE_HEADER_SIZE + 512 * STATE_FILE_V1_CELL_SIZE), 0);
	close(fd);
}

/* After a crash, or with _i while locks are held: their cells keep their numbers. */
START_TEST(file_of_the_previous_version_is_adopted)
{
	struct journal_env env = {
		.path = path,
		.now = {.clock = &clock_by_hand, .boot = {1}},
	};
	struct journal_entry entry;

	write_v1_file();
	boot = 1;
	if (_i)
		ck_assert_int_eq(journal_inherit(&env, open(path, O_RDWR), &file), 0);
	else
		ck_assert_int_eq(try_open(), 0);
	ck_assert_int_ne(access(aside, F_OK), 0);
	ck_assert(space_read(&file->space, 1, &file->now, &entry));
	ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
	ck_assert(entry.same_boot && entry.lease_known);
	ck_assert_str_eq(entry.name, "m");
	ck_assert_str_eq(entry.key, "key");
	ck_assert_str_eq(entry.value, "20DeILD82hy9H++YFa9dL0+3Lm3QeBzGivtN3IrTFM0=");
	ck_assert_str_eq(entry.lock.token, entry.value);
	ck_assert_uint_eq(entry.store_hash, journal_hash("scripted:"));
	ck_assert_int_eq(entry.kind, HOLDER_PID);
	ck_assert_int_eq(entry.pid, 4711);
	ck_assert_uint_eq(entry.born, 12);
	ck_assert_int_eq(entry.lock.fence, 7 * 1024);
	ck_assert_int_eq(entry.lease.ttl_us, 5000000);
	ck_assert_int_eq(entry.lock.hold_until_us, 0);

	ck_assert(space_read(&file->space, 2, &file->now, &entry));
	ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
	ck_assert_int_eq(entry.kind, HOLDER_NOBODY);
	ck_assert_uint_eq(strspn(entry.name, "n"), 100);
	ck_assert_uint_eq(strspn(entry.key, "k"), 240);
	ck_assert_uint_eq(strspn(entry.note, "t"), 200);
	ck_assert_int_eq(entry.lock.hold_until_us, world_now_us + 60000000);

	ck_assert(space_read(&file->space, 3, &file->now, &entry));
	ck_assert_int_eq(entry.state, JOURNAL_REVOKED);
	ck_assert(!space_has_entry(&file->space, 4));
	ck_assert(space_read(&file->space, 5, &file->now, &entry));
	ck_assert_int_eq(entry.state, JOURNAL_CLAIMED);
	ck_assert(entry.shared);
	ck_assert_uint_eq(n_entries(), 4);
	/* And the next process finds the new one. */
	close_file();
	open_file();
	ck_assert_uint_eq(n_entries(), 4);
}
END_TEST

START_TEST(flipped_bit_in_the_previous_version_loses_no_grant)
{
	struct journal_entry entry;
	unsigned char byte;
	const off_t at = STATE_FILE_HEADER_SIZE + 512 + 64; /* in the first cell's first grant */
	int fd;

	write_v1_file();
	fd = open(path, O_RDWR | O_CLOEXEC);
	ck_assert_int_eq(pread(fd, &byte, 1, at), 1);
	byte ^= 4;
	ck_assert_int_eq(pwrite(fd, &byte, 1, at), 1);
	close(fd);
	open_file();
	ck_assert(!space_read(&file->space, 1, &file->now, &entry));
	ck_assert_uint_eq(n_entries(), 3);
}
END_TEST

START_TEST(foreign_file_is_left_alone)
{
	struct stat status;

	write_file("root:x:0:0:", 0644);
	ck_assert_int_lt(try_open(), 0);
	ck_assert_int_ne(access(aside, F_OK), 0);
	ck_assert_int_eq(stat(path, &status), 0);
	ck_assert_int_eq(status.st_size, 11);
	ck_assert_uint_eq(status.st_mode & 07777, 0644);
}
END_TEST

START_TEST(a_file_that_others_may_write_is_not_trusted)
{
	open_file();
	close_file();
	ck_assert_int_eq(chmod(path, 0620), 0);
	ck_assert_int_lt(try_open(), 0);
	ck_assert_int_eq(chmod(path, 0602), 0);
	ck_assert_int_lt(try_open(), 0);
}
END_TEST

START_TEST(a_file_that_others_may_read_is_made_private)
{
	struct stat status;

	open_file();
	close_file();
	ck_assert_int_eq(chmod(path, 0644), 0);
	open_file();
	ck_assert_int_eq(stat(path, &status), 0);
	ck_assert_uint_eq(status.st_mode & 07777, 0600);
}
END_TEST

START_TEST(a_file_of_another_user_is_not_trusted)
{
	test_skip_unless_root();
	open_file();
	close_file();
	ck_assert_int_eq(chown(path, 12345, 12345), 0);
	ck_assert_int_lt(try_open(), 0);
}
END_TEST

START_TEST(links_and_special_files_are_not_followed)
{
	char target[64];

	snprintf(target, sizeof(target), "%s/target", dir);
	ck_assert_int_eq(symlink(target, path), 0);
	ck_assert_int_lt(try_open(), 0);
	ck_assert_int_ne(access(target, F_OK), 0);
	unlink(path);

	ck_assert_int_eq(mkfifo(path, 0600), 0);
	ck_assert_int_lt(try_open(), 0);
	unlink(path);

	open_file();
	close_file();
	ck_assert_int_eq(link(path, target), 0);
	ck_assert_int_lt(try_open(), 0);
	unlink(target);

	unlink(path);
	ck_assert_int_eq(mkdir(path, 0700), 0);
	ck_assert_int_lt(try_open(), 0);
	ck_assert_int_eq(rmdir(path), 0);
}
END_TEST

START_TEST(a_file_that_is_in_use_is_refused)
{
	struct journal_file *first;

	open_file();
	first = file;
	ck_assert_int_eq(try_open(), JOURNAL_E_BUSY);
	ck_assert_ptr_null(file);
	journal_close(first);
	open_file();
}
END_TEST

/* ------------------------------------------------------------------ SIGKILL at any instant */

/* A record of the killed process, in memory that it shares with the test. */
struct witness {
	char held[TOKEN_SIZE];
	uint64_t n;
};

static void commit_text(char *to, const char *from)
{
	strcpy(to + 1, from + 1);
	__atomic_store_n(to, from[0], __ATOMIC_RELEASE);
}

static void work_done(struct lock_request *request)
{
	if (request->kind == REQUEST_ACQUIRE)
		strcpy(acquire_a.token, request->lock->token);
}

static struct lock_request work_ask(void)
{
	struct lock_request request = {
		.done = work_done, .owner = &a.holder, .acquirer = &a.holder};

	strcpy(request.token, acquire_a.token);
	return request;
}

/*
 * Check hears of each assertion through a file that this process shares with the test. One that is
 * killed half-way through a message would spoil it, so here they go nowhere.
 */
static void leave_check(void)
{
	const int nowhere = open("/dev/null", O_WRONLY | O_CLOEXEC);

	for (int fd = STDERR_FILENO + 1; fd < nowhere; fd++)
		dup2(nowhere, fd);
}

/* Locks and unlocks as fast as it can. */
static void work(struct witness *witness)
{
	leave_check();
	if (try_open() != 0)
		_exit(1);
	world_journal = &file->journal;
	world_begin();
	for (;;) {
		struct lock_request request = work_ask();

		mutex_request(world_mutex(), &request, REQUEST_ACQUIRE);
		world_answer(world_first(), STORE_OK);
		commit_text(witness->held, acquire_a.token);
		request = work_ask();
		request.options.ttl_ms = 5000;
		mutex_request(world_mutex(), &request, REQUEST_EXTEND);
		world_answer(world_first(), STORE_OK);
		world_now_us++;
		__atomic_store_n(witness->held, '\0', __ATOMIC_RELEASE);
		request = work_ask();
		mutex_request(world_mutex(), &request, REQUEST_RELEASE);
		world_answer(world_first(), STORE_OK);
		witness->n++;
	}
}

START_TEST(sigkill_at_any_instant_leaves_held_locks_recorded)
{
	struct witness *witness = mmap(NULL, sizeof(*witness), PROT_READ | PROT_WRITE,
				       MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	unsigned n_held = 0;

	random_state = 1;
	/* Until it has been killed with a lock in its hands, too. */
	for (int round = 0; round < 60 || n_held < 4; round++) {
		const uint64_t before = witness->n;
		struct journal_entry entry;
		pid_t pid = fork();

		if (pid == 0)
			work(witness);
		while (__atomic_load_n(&witness->n, __ATOMIC_ACQUIRE) == before)
			usleep(100);
		usleep(random_below(300));
		kill(pid, SIGKILL);
		ck_assert_int_eq(waitpid(pid, NULL, 0), pid);
		world_now_us += 60000000; /* later than anything that was written */
		open_file();
		if (witness->held[0]) {
			entry = only_entry();
			ck_assert_int_eq(entry.state, JOURNAL_GRANTED);
			ck_assert_str_eq(entry.value, witness->held);
			ck_assert_str_eq(entry.lock.token, witness->held);
			n_held++;
		} else {
			ck_assert_uint_le(n_entries(), 1);
		}
		witness->held[0] = '\0';
		close_file();
		unlink(path);
	}
	munmap(witness, sizeof(*witness));
}
END_TEST

static Suite *journal_suite(void)
{
	Suite *suite = suite_create("serve/journal");
	TCase *tc;

#define CASE(name)                                                                                 \
	tc = tcase_create(name);                                                                   \
	tcase_add_checked_fixture(tc, setup, teardown);                                            \
	tcase_set_timeout(tc, 60);                                                                 \
	suite_add_tcase(suite, tc)

	CASE("notes");
	tcase_add_test(tc, a_new_file_is_private_and_empty);
	tcase_add_test(tc, a_claim_that_was_never_granted_is_read_as_such);
	tcase_add_test(tc, entry_records_how_many_slots_a_value_may_have_reached);
	tcase_add_test(tc, a_lock_is_read_as_it_was_granted);
	tcase_add_test(tc, a_released_lock_has_no_holder);
	tcase_add_test(tc, local_handoff_keeps_the_value_and_changes_the_holder);
	tcase_add_test(tc, detached_locks_are_known_after_a_reboot);
	tcase_add_test(tc, file_grows_and_frees_its_cells);
	tcase_add_test(tc, after_an_upgrade_each_free_cell_is_found_once);
	tcase_add_test(tc, entries_older_than_an_upgrade_can_be_forgotten);
	tcase_add_test(tc, full_file_keeps_its_entries);
	tcase_add_test(tc, an_empty_tail_is_truncated_at_the_next_start);
	tcase_add_test(tc, overlong_key_is_stored_as_its_hash);
	tcase_add_test(tc, long_texts_use_extra_cells_that_are_freed_with_them);
	tcase_add_test(tc, a_text_without_an_entry_is_free_at_the_next_start);
	CASE("damage");
	tcase_add_test(tc, interrupted_write_leaves_the_old_or_the_new_entry);
	tcase_add_test(tc, interrupted_write_to_a_second_cell_is_completed);
	tcase_add_test(tc, open_renewal_does_not_push_the_proof_out_of_a_full_file);
	tcase_add_test(tc, flipped_bit_does_not_make_a_grant_look_ungranted);
	tcase_add_test(tc, mixed_page_versions_do_not_make_a_lock_look_ungranted);
	tcase_add_test(tc, a_cell_that_is_used_again_never_shows_its_former_holder);
	tcase_add_test(tc, sharer_of_a_dead_process_gets_time_to_release);
	tcase_add_test(tc, the_daemon_starts_with_any_content_in_the_file);
	CASE("foreign files");
	tcase_add_test(tc, a_damaged_file_is_set_aside);
	tcase_add_test(tc, a_file_of_another_version_is_set_aside);
	tcase_add_loop_test(tc, file_of_the_previous_version_is_adopted, 0, 2);
	tcase_add_test(tc, flipped_bit_in_the_previous_version_loses_no_grant);
	tcase_add_test(tc, foreign_file_is_left_alone);
	tcase_add_test(tc, a_file_that_others_may_write_is_not_trusted);
	tcase_add_test(tc, a_file_that_others_may_read_is_made_private);
	tcase_add_test(tc, a_file_of_another_user_is_not_trusted);
	tcase_add_test(tc, links_and_special_files_are_not_followed);
	tcase_add_test(tc, a_file_that_is_in_use_is_refused);
	CASE("sigkill");
	tcase_add_test(tc, sigkill_at_any_instant_leaves_held_locks_recorded);
	return suite;
}

int main(void)
{
	suite_become_root();
	return suite_run(journal_suite());
}
