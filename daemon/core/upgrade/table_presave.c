/* SPDX-License-Identifier: MIT */
/* Writes quiet mutexes ahead of an upgrade, and keeps track of those that change. */
#include "config.h"

#include "core/upgrade/table_presave.h"

#include <assert.h>
#include <stdlib.h>

#include "core/state/state.h"
#include "core/state/view.h"
#include "util/alloc.h"

/*
 * A mutex with more locks than this is written ahead only while half of the index is free.
 * Otherwise one shared lock that changes all the time would fill the index.
 */
constexpr int CROWD = 64;

/* The lists of mutexes that have no up-to-date record, see mutex->presave_list. */
enum {
	PRESAVE_NO_LIST,
	PRESAVE_CHANGED, /* table_presave() has not looked at the mutex since its last event */
	PRESAVE_BUSY,	 /* the mutex is not quiet */
	N_PRESAVE_LISTS
};

/* Counts the locks with up-to-date records, for one holder or for one user and kind of charge. */
struct tally {
	uint64_t key; /* the number of the holder, or charge_key() */
	struct holder_backlog links;
	UT_hash_handle hh;
};

/*
 * One note for each number in the index. A number is either the entry of a mutex, or a link from a
 * holder to that entry. The links of a mutex directly follow its entry.
 */
struct note {
	const struct mutex *mutex; /* for an entry: its mutex; NULL: the records are outdated */
	struct tally *holder;	   /* for a link: the holder's tally */
	struct tally *charge;	   /* for the link of a lock's owner: the user's tally */
};

struct tracker {
	struct presave_watch watch;
	struct presave *presave;
	struct table_saver save;
	struct table_cursor cursor; /* of the first walk over all mutexes */
	struct mutex_list lists[N_PRESAVE_LISTS];
	size_t n_listed;
	unsigned n_fresh;		 /* mutexes that have changed since the last batch */
	struct note *notes;		 /* by the numbers of the entries */
	struct tally *holders, *charges; /* uthash */
};

static struct tracker *tracker_of(const struct table *table)
{
	return table->presave ? container_of(table->presave, struct tracker, watch) : NULL;
}

/* ------------------------------------------------------------------ changes */

/* The note of the mutex's up-to-date entry; NULL: none. A failed upgrade leaves stale presave_no.
 */
static struct note *note_of(const struct tracker *tracker, const struct mutex *mutex)
{
	if (mutex->presave_no > backlog_n_added(&tracker->presave->index))
		return NULL;
	return tracker->notes[mutex->presave_no].mutex == mutex ? &tracker->notes[mutex->presave_no]
								: NULL;
}

static void set_list(struct tracker *tracker, struct mutex *mutex, uint8_t list)
{
	if (mutex->presave_list == list)
		return;
	if (mutex->presave_list != PRESAVE_NO_LIST) {
		TAILQ_REMOVE(&tracker->lists[mutex->presave_list], mutex, presave_entry);
		tracker->n_listed--;
	}
	mutex->presave_list = list;
	if (list != PRESAVE_NO_LIST) {
		TAILQ_INSERT_TAIL(&tracker->lists[list], mutex, presave_entry);
		tracker->n_listed++;
	}
}

static void outdate(struct mutex *mutex, uint8_t list)
{
	struct tracker *tracker = tracker_of(mutex->table);
	struct note *note = note_of(tracker, mutex);

	set_list(tracker, mutex, list);
	if (!note)
		return;
	presave_outdate(tracker->presave, mutex->presave_no);
	note->mutex = NULL;
	while ((++note)->holder) {
		note->holder->links.n--;
		if (note->charge)
			note->charge->links.n--;
	}
}

static void note_changed(struct mutex *mutex)
{
	tracker_of(mutex->table)->n_fresh += mutex->presave_list != PRESAVE_CHANGED;
	outdate(mutex, PRESAVE_CHANGED);
}

static void note_freed(struct mutex *mutex)
{
	outdate(mutex, PRESAVE_NO_LIST);
}

void table_presave_rename(struct table *table, const struct holder *holder)
{
	const struct lock *lock;

	if (!table->presave)
		return;
	TAILQ_FOREACH (lock, &holder->owned, owned_entry)
		note_changed(lock->mutex);
	TAILQ_FOREACH (lock, &holder->acquired, acquired_entry)
		note_changed(lock->mutex);
}

size_t table_n_unsaved(const struct table *table)
{
	return table->presave ? tracker_of(table)->n_listed : table_n_mutexes(table);
}

/* ------------------------------------------------------------------ writing */

static struct tally *tally_of(struct tally **tallies, uint64_t key)
{
	struct tally *tally;

	HASH_FIND(hh, *tallies, &key, sizeof(key), tally);
	if (!tally) {
		tally = xcalloc(1, sizeof(*tally));
		tally->key = key;
		HASH_ADD(hh, *tallies, key, sizeof(key), tally);
	}
	return tally;
}

/* Twice the uid, plus 1 for a lock that can outlive its connection. */
static uint64_t charge_key(const struct lock *lock)
{
	return 2 * (uint64_t)lock->credentials.uid +
	       (holder_charge(lock->owner) == CHARGE_LASTING_LOCK);
}

static struct note *link_holder(struct tracker *tracker, const struct mutex *mutex,
				const struct holder *holder)
{
	struct table_namer *namer = tracker->save.namer;
	struct tally *tally = tally_of(&tracker->holders, namer->holder(namer, holder));
	const uint32_t number =
		backlog_link(&tracker->presave->index, mutex->presave_no, &tally->links);

	tracker->notes[number].holder = tally;
	return &tracker->notes[number];
}

/* Links the lock to its owner and acquirer, so the next process loads it before freeing them. */
static void link_lock(struct tracker *tracker, const struct lock *lock)
{
	struct note *note = link_holder(tracker, lock->mutex, lock->owner);

	note->charge = tally_of(&tracker->charges, charge_key(lock));
	note->charge->links.n++;
	if (lock->acquirer && lock->acquirer != lock->owner)
		link_holder(tracker, lock->mutex, lock->acquirer);
}

static bool has_room(const struct presave *presave, const struct mutex *mutex)
{
	const uint32_t n_unchanged = mutex->n_locks > CROWD ? backlog_n_added(&presave->index) : 0;

	return presave_has_room(presave, 1 + 2 * mutex->n_locks + n_unchanged);
}

/* Writes the mutex if it is quiet. Return: the cost, which is 1 for a mutex with one lock. */
static unsigned write_mutex(struct tracker *tracker, struct mutex *mutex)
{
	const size_t at = record_offset(tracker->save.w);

	if (!has_room(tracker->presave, mutex) || !mutex_is_quiet(mutex, true)) {
		set_list(tracker, mutex, PRESAVE_BUSY);
		return 1;
	}
	set_list(tracker, mutex, PRESAVE_NO_LIST);
	table_save_mutex(&tracker->save, mutex);
	mutex->presave_no = presave_add(tracker->presave, BACKLOG_MUTEX, mutex->name, at);
	tracker->notes[mutex->presave_no].mutex = mutex;
	for (const struct lock *lock = NULL; (lock = view_next_any_lock(mutex, lock));)
		link_lock(tracker, lock);
	return 1 + mutex->n_locks / 2;
}

bool table_presave(struct table *table)
{
	struct tracker *tracker = tracker_of(table);
	struct mutex_list *changed = &tracker->lists[PRESAVE_CHANGED];
	const size_t usual = table->env.batch_size;
	/* Under load, many mutexes change between two calls. The batch grows to catch up. */
	const size_t batch = usual + (tracker->n_fresh < 2 * usual ? tracker->n_fresh : 2 * usual);
	const bool has_outdated = presave_void(tracker->presave, 2 * batch);
	struct mutex *mutex;

	tracker->n_fresh = 0;
	/* Half a batch: this walk reads memory that has been unused for long, which is slow. */
	for (unsigned n = 0; n <= usual / 2 && (mutex = tracker->cursor.next);) {
		table_cursor_move(&tracker->cursor, TAILQ_NEXT(mutex, entry));
		n += note_of(tracker, mutex) ? 1 : write_mutex(tracker, mutex);
	}
	if (tracker->cursor.next)
		return true;
	for (size_t n = 0; n < batch && (mutex = TAILQ_FIRST(changed));)
		n += write_mutex(tracker, mutex);
	return has_outdated || !TAILQ_EMPTY(changed);
}

bool table_presave_has_all(const struct table *table)
{
	return !table->presave || !tracker_of(table)->cursor.next;
}

/* Writes what the index lacks: the links of each holder, and the charges of each user. */
static void save_tallies(const struct tracker *tracker)
{
	struct record_writer *w = tracker->save.w;
	const struct tally *tally;

	for (tally = tracker->holders; tally; tally = tally->hh.next) {
		if (tally->links.n == 0)
			continue;
		record_begin(w, "indexed");
		record_put_number(w, "holder", (int64_t)tally->key);
		record_put_number(w, "first", tally->links.first);
		record_put_number(w, "n", tally->links.n);
		record_end(w);
	}
	for (tally = tracker->charges; tally; tally = tally->hh.next) {
		if (tally->links.n == 0)
			continue;
		record_begin(w, "charged");
		record_put_number(w, "uid", (int64_t)(tally->key / 2));
		record_put_number(w, "lasting", (int64_t)(tally->key % 2));
		record_put_number(w, "n", tally->links.n);
		record_end(w);
	}
}

void table_presave_finish(struct table *table)
{
	struct tracker *tracker = tracker_of(table);
	const struct mutex *mutex;

	assert(!tracker->cursor.next);
	table_save_head(&tracker->save);
	presave_void(tracker->presave, SIZE_MAX);
	save_tallies(tracker);
	for (int i = PRESAVE_CHANGED; i < N_PRESAVE_LISTS; i++) {
		TAILQ_FOREACH (mutex, &tracker->lists[i], presave_entry)
			table_save_mutex(&tracker->save, mutex);
	}
}

/* ------------------------------------------------------------------ beginning and end */

void table_presave_begin(struct table *table, struct presave *presave, struct table_namer *namer)
{
	struct tracker *tracker = xcalloc(1, sizeof(*tracker));

	assert(!table->presave);
	tracker->watch = (struct presave_watch){.changed = note_changed, .freed = note_freed};
	tracker->presave = presave;
	tracker->save = (struct table_saver){table, presave->w, namer};
	for (int i = 0; i < N_PRESAVE_LISTS; i++)
		TAILQ_INIT(&tracker->lists[i]);
	/* Numbers begin with 1, and outdate() reads the note behind the last link. */
	tracker->notes =
		xcalloc((size_t)backlog_room(&presave->index) + 2, sizeof(*tracker->notes));
	table_cursor_open(table, &tracker->cursor);
	table->presave = &tracker->watch;
}

static void free_tallies(struct tally *tallies)
{
	struct tally *tally = tallies, *next;

	HASH_CLEAR(hh, tallies);
	for (; tally; tally = next) {
		next = tally->hh.next;
		free(tally);
	}
}

void table_presave_end(struct table *table)
{
	struct tracker *tracker = tracker_of(table);
	struct mutex *mutex;

	if (!tracker)
		return;
	table->presave = NULL;
	table_cursor_close(&tracker->cursor);
	for (int i = PRESAVE_CHANGED; i < N_PRESAVE_LISTS; i++) {
		TAILQ_FOREACH (mutex, &tracker->lists[i], presave_entry)
			mutex->presave_list = PRESAVE_NO_LIST;
	}
	free_tallies(tracker->holders);
	free_tallies(tracker->charges);
	free(tracker->notes);
	free(tracker);
}
