/* SPDX-License-Identifier: MIT */
/* Recovers from the state file of the last process: adopts locks, removes the others. */
#include "config.h"

#include <stdlib.h>
#include <string.h>

#include "core/adopt.h"
#include "core/backlog.h"
#include "core/fault.h"
#include "journal/journal.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"
#include "util/log.h"

/*
 * After a crash, locks of connections stay in the store for this time. So their clients notice the
 * loss before others get the locks.
 */
#define GRACE_US INT64_C(1000000)
/* About the number of bytes on the heap for a mutex with a lock or a cleanup. */
enum { MUTEX_SIZE = 3072 };
/* About the number of entries that are handled in a millisecond. */
enum { ENTRIES_A_MS = 256 };

/* A value that is being adopted or removed. Several entries of the file may have it. */
struct handled_value {
	char value[LOCK_STRING_SIZE];
	UT_hash_handle hh;
};

/* Exists until the table has taken all entries of `later`. */
struct recovery {
	struct backlog later; /* the cells whose removal can wait */
	void *later_memory;   /* owned; of its index */
	struct journal_file *file;
	struct table *table;
	journal_owner_fn *find_owner;
	void *arg;
	int64_t now_us;
	void (*pause)(void *arg);
	void *pause_arg;
	uint32_t *urgent, *adoptable; /* owned; all other cells, and those of them with a holder */
	uint32_t n_later, n_urgent, n_adoptable;
	uint64_t lasting_store; /* the hash for which is_lasting_store() was last true */
	struct handled_value *handled;
	unsigned n_adopted, n_removed, n_left, n_damaged;
};

/* The store that the entry names; NULL: the configuration does not have it any more. */
static const struct store *find_store(struct recovery *recovery, const struct mutex *mutex,
				      uint64_t hash)
{
	if (mutex && journal_hash(mutex_store(mutex)->name) == hash)
		return mutex_store(mutex);
	for (size_t i = 0; i < table_n_sections(recovery->table); i++) {
		const struct section *section = table_section_at(recovery->table, i);

		if (journal_hash(section->store->name) == hash)
			return section->store;
	}
	return NULL;
}

/* The entry's mutex, with the keys from before the crash; NULL: its store or key is not known. */
static struct mutex *recall(struct recovery *recovery, const struct journal_entry *entry)
{
	const size_t len = strlen(entry->name);
	struct mutex *mutex = table_find(recovery->table, entry->name, len);
	const struct store *store = find_store(recovery, mutex, entry->store_hash);
	const unsigned n_slots =
		entry->n_slots > entry->lock.slot_no ? entry->n_slots : entry->lock.slot_no;
	const char *key = entry->key;

	if (!store)
		return NULL;
	if (!*key) {
		/* The entry has only the hash of a long key. Get the key from the configuration. */
		if (!mutex || journal_hash(mutex_key(mutex)->key) != entry->key_hash)
			return NULL;
		key = mutex_key(mutex)->key;
	}
	return table_recall(recovery->table, entry->name, len, store, key, n_slots);
}

/* @why: NULL: logged already, or not worth a line for each lock */
static void leave(struct recovery *recovery, uint32_t cell, const struct journal_entry *entry,
		  const char *why)
{
	struct journal *journal = &recovery->file->journal;

	if (why)
		log_warning("%s: a lock of the last run is left to expire: %s", entry->name, why);
	journal->class->drop(journal, cell);
	recovery->n_left++;
}

static struct claim claim_of(const struct journal_entry *entry, uint32_t cell)
{
	struct claim claim = {
		.journal_cell = cell,
		.lease = entry->lease,
		.ttl_ms = entry->lease.ttl_us / 1000,
		.unsettled = entry->unsettled,
		.shared = entry->shared,
		.slot_no = entry->lock.slot_no,
		.hold_until_us = entry->lease_known ? entry->lock.hold_until_us : 0,
	};

	memcpy(claim.value, entry->value, sizeof(claim.value));
	return claim;
}

static void remove_entry(struct recovery *recovery, uint32_t cell,
			 const struct journal_entry *entry)
{
	const struct claim claim = claim_of(entry, cell);
	/*
	 * A shared lock may have had connections as holders, too, which the file does not list. So
	 * their clients get time to notice the loss.
	 */
	const bool grace = entry->shared ||
			   (entry->state == JOURNAL_GRANTED && entry->kind == HOLDER_CONNECTION);
	struct mutex *mutex;

	/*
	 * The machine that wrote a copied file may hold the lock. After a power cut, a claim may
	 * have been granted although the file does not say so yet.
	 */
	if (recovery->file->is_copy ||
	    (recovery->file->is_earlier_boot && entry->state == JOURNAL_CLAIMED)) {
		leave(recovery, cell, entry, NULL);
		return;
	}
	mutex = recall(recovery, entry);
	if (!mutex) {
		leave(recovery, cell, entry, "its store or key is not configured any more");
		return;
	}
	table_remove_claim(recovery->table, mutex, &claim, grace ? recovery->now_us + GRACE_US : 0);
	recovery->n_removed++;
}

static bool lease_is_over(const struct recovery *recovery, const struct journal_entry *entry)
{
	return lease_left_us(&entry->lock.lease, recovery->now_us) == 0 ||
	       lease_left_us(&entry->lease, recovery->now_us) == 0;
}

static void adopt_entry(struct recovery *recovery, uint32_t cell, struct journal_entry *entry)
{
	const struct claim claim = claim_of(entry, cell);
	struct holder *owner = recovery->find_owner(recovery->arg, entry);
	struct mutex *mutex;

	if (!owner || (entry->lease_known && lease_is_over(recovery, entry))) {
		remove_entry(recovery, cell, entry);
		return;
	}
	if (!entry->lease_known) {
		leave(recovery, cell, entry, "the clock was set back since");
		return;
	}
	mutex = recall(recovery, entry);
	if (!mutex) {
		leave(recovery, cell, entry, "its store or key is not configured any more");
		return;
	}
	entry->lock.owner = owner;
	entry->lock.note = *entry->note ? entry->note : NULL;
	if (table_adopt(recovery->table, mutex, &entry->lock, &claim))
		recovery->n_adopted++;
	else
		remove_entry(recovery, cell, entry);
}

static bool is_handled(const struct recovery *recovery, const char *value)
{
	const struct handled_value *handled;

	HASH_FIND_STR(recovery->handled, value, handled);
	return handled;
}

/* Notes that the value is being handled. Return: false when it was noted already. */
static bool note_handled(struct recovery *recovery, const char *value)
{
	struct handled_value *handled;

	if (is_handled(recovery, value))
		return false;
	handled = xcalloc(1, sizeof(*handled));
	strcpy(handled->value, value);
	HASH_ADD_STR(recovery->handled, value, handled);
	return true;
}

/*
 * Reads an entry. If its process can't be seen from here, the lock belongs to nobody from now on,
 * and ends by a release or with its lease. Return: false: it is damaged, or free
 */
static bool read_entry(const struct recovery *recovery, uint32_t cell, struct journal_entry *entry)
{
	const struct journal_file *file = recovery->file;

	if (!space_read(&file->space, cell, &file->now, entry))
		return false;
	if (file->hides_processes && entry->state == JOURNAL_GRANTED && entry->kind == HOLDER_PID) {
		entry->kind = HOLDER_NOBODY;
		entry->lock.renew = false;
	}
	return true;
}

/* Does the lock's holder still exist on this machine, and is the lease not over? */
static bool is_adoptable(const struct recovery *recovery, const struct journal_entry *entry)
{
	return entry->state == JOURNAL_GRANTED && recovery->find_owner(recovery->arg, entry) &&
	       (entry->kind == HOLDER_PID || !recovery->file->is_copy) &&
	       !(entry->lease_known && lease_is_over(recovery, entry));
}

static void pause_sometimes(const struct recovery *recovery, uint32_t n)
{
	if (recovery->pause && n % ENTRIES_A_MS == ENTRIES_A_MS - 1)
		recovery->pause(recovery->pause_arg);
}

static void find_adoptable(struct recovery *recovery)
{
	struct journal_entry entry;

	recovery->adoptable = xcalloc(recovery->n_urgent, sizeof(*recovery->adoptable));
	for (uint32_t i = 0; i < recovery->n_urgent; i++) {
		const uint32_t cell = recovery->urgent[i];

		pause_sometimes(recovery, i);
		if (!read_entry(recovery, cell, &entry) || !is_adoptable(recovery, &entry))
			continue;
		/*
		 * Only a shared value can be in two entries. Otherwise the file is damaged, and the
		 * second entry is not adopted.
		 */
		if (!note_handled(recovery, entry.value) && !entry.shared)
			continue;
		recovery->adoptable[recovery->n_adoptable++] = cell;
	}
}

static void remove_cell(struct recovery *recovery, uint32_t cell)
{
	struct journal *journal = &recovery->file->journal;
	struct journal_entry entry;

	if (!read_entry(recovery, cell, &entry)) {
		journal->class->drop(journal, cell);
		recovery->n_damaged++;
	} else if (DAEMON_FAULT(journal_attempt_unread) && entry.state == JOURNAL_CLAIMED) {
		return;
	} else if (entry.shared ? !note_handled(recovery, entry.value)
				: is_handled(recovery, entry.value)) {
		journal->class->drop(journal, cell);
	} else {
		remove_entry(recovery, cell, &entry);
	}
}

static void remove_others(struct recovery *recovery)
{
	uint32_t next = 0;

	for (uint32_t i = 0; i < recovery->n_urgent; i++) {
		const uint32_t cell = recovery->urgent[i];

		pause_sometimes(recovery, i);
		if (next < recovery->n_adoptable && recovery->adoptable[next] == cell)
			next++;
		else
			remove_cell(recovery, cell);
	}
}

/* ------------------------------------------------------------------ removals that can wait */

static void tell_damage(struct recovery *recovery)
{
	if (recovery->n_damaged > 0)
		log_error("%s: %u entries are damaged; what they stood for is left to expire",
			  recovery->file->path, recovery->n_damaged);
	recovery->n_damaged = 0;
}

static void remove_later(struct backlog *backlog, struct backlog_range range)
{
	struct recovery *recovery = container_of(backlog, struct recovery, later);

	recovery->n_later--;
	remove_cell(recovery, range.at);
}

static void recovery_free(struct backlog *backlog)
{
	struct recovery *recovery = container_of(backlog, struct recovery, later);
	struct handled_value *handled, *next;

	tell_damage(recovery);
	HASH_ITER (hh, recovery->handled, handled, next) {
		HASH_DEL(recovery->handled, handled);
		free(handled);
	}
	free(recovery->urgent);
	free(recovery->adoptable);
	free(recovery->later_memory);
	free(recovery);
}

/* Is the store configured, and has it kept its values over the crash? */
static bool is_lasting_store(struct recovery *recovery, uint64_t hash)
{
	const struct store *store;

	if (hash != 0 && hash == recovery->lasting_store)
		return true;
	store = find_store(recovery, NULL, hash);
	if (!store || store->in_process)
		return false;
	recovery->lasting_store = hash;
	return true;
}

/*
 * Most entries are locks of connections, which stay in the store for GRACE_US anyway. Only their
 * names are noted.
 */
static void sort_entries(struct recovery *recovery)
{
	const struct journal_space *space = &recovery->file->space;
	const uint32_t n_cells = space_n_cells(space);
	char buffer[JOURNAL_NAME_MAX];
	uint64_t store_hash;
	struct span name;

	recovery->urgent = xcalloc(n_cells, sizeof(*recovery->urgent));
	recovery->later_memory = xcalloc(1, backlog_bytes(n_cells));
	backlog_init(&recovery->later, recovery->later_memory, n_cells);
	for (uint32_t cell = 1; cell <= n_cells; cell++) {
		if (!space_has_entry(space, cell))
			continue;
		if (!recovery->file->is_copy &&
		    space_glance(space, cell, buffer, &name, &store_hash) &&
		    is_lasting_store(recovery, store_hash))
			recovery->n_later = backlog_add(&recovery->later, BACKLOG_MUTEX, name,
							(struct backlog_range){cell, 1});
		else
			recovery->urgent[recovery->n_urgent++] = cell;
	}
}

/* ------------------------------------------------------------------ the whole file */

static void recover_urgent(struct recovery *recovery)
{
	struct journal_entry entry;

	if (recovery->file->is_copy)
		log_warning("%s was written on another machine, or in another place, and copied: "
			    "its %u locks may still be held there, and are left alone until "
			    "their leases end",
			    recovery->file->path, recovery->n_urgent);
	heap_expect((size_t)recovery->n_urgent * MUTEX_SIZE);
	/*
	 * Remove values before adopting locks. Some values are at keys that their mutex had before
	 * the configuration changed. The mutex can use these keys again only while it has no lock.
	 */
	find_adoptable(recovery);
	remove_others(recovery);
	for (uint32_t i = 0; i < recovery->n_adoptable; i++) {
		pause_sometimes(recovery, i);
		if (read_entry(recovery, recovery->adoptable[i], &entry))
			adopt_entry(recovery, recovery->adoptable[i], &entry);
	}
	heap_settle();
	tell_damage(recovery);
}

void journal_recover(struct journal_file *file, struct table *table, journal_owner_fn *find_owner,
		     void *arg, void (*pause)(void *arg), void *pause_arg)
{
	struct recovery *recovery = xcalloc(1, sizeof(*recovery));
	bool is_put_off;

	*recovery = (struct recovery){
		.later = {.take_over = remove_later, .free = recovery_free},
		.file = file,
		.table = table,
		.find_owner = find_owner,
		.arg = arg,
		.now_us = clock_now_us(table_clock(table)),
		.pause = pause,
		.pause_arg = pause_arg,
	};
	sort_entries(recovery);
	is_put_off = recovery->n_later > 0;
	if (is_put_off)
		table_remove_later(table, &recovery->later, recovery->now_us + GRACE_US);
	if (recovery->n_urgent > 0)
		recover_urgent(recovery);
	if (recovery->n_adopted + recovery->n_removed + recovery->n_later + recovery->n_left > 0)
		log_info("of the last run: %u locks are still held, %u are being removed, %u are "
			 "left to expire",
			 recovery->n_adopted, recovery->n_removed + recovery->n_later,
			 recovery->n_left);
	if (!is_put_off)
		recovery_free(&recovery->later);
	file->is_copy = file->is_earlier_boot = file->hides_processes = false;
	/* Not before: a start that is killed must leave the locks of another machine to the next.
	 */
	space_put_origin(&file->space, &file->here);
}
