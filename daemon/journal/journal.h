/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_H
#define REDMUTEXD_JOURNAL_JOURNAL_H
/*
 * The state file lists the values that this daemon has in stores, and who holds their locks. After
 * a crash, the next start adopts or removes them (promise 8).
 *
 * The file is mapped into memory, so the daemon records a lock without a system call. What it has
 * written stays in the file even if the process is killed. journal_cell.h describes an entry,
 * journal_space.h finds a cell for it, and state_file.h opens the file.
 *
 * The file has mode 0600, and the daemon keeps it locked. Damaged entries are dropped. If the file
 * cannot be written, the daemon logs that and continues: see mapping.h.
 */

#include "core/adopt.h"
#include "core/state/env.h"
#include "core/table.h"
#include "journal/journal_space.h"

struct journal_file {
	struct journal journal; /* the interface for the core */
	char *path;		/* owned */
	int fd;			/* owned */
	struct journal_now now;
	struct journal_space space; /* the entries */
	struct journal_origin here;
	/* For journal_restore(). */
	bool is_missing;       /* the path no longer leads to the open file */
	mode_t directory_mode; /* of the file's directory, as it was at the start */
	int64_t restore_us;    /* writing it again has failed: do not retry before then; 0: no */
	/* The origin of the entries that the file had at the start. Reset by journal_recover(). */
	bool is_copy;	      /* another machine, which may still hold the locks */
	bool is_earlier_boot; /* an earlier boot of this machine */
	bool hides_processes; /* a daemon in another pid namespace */
};

enum {
	_JOURNAL_E_SUCCESS,
	JOURNAL_E_BUSY, /* another daemon has locked the file */
};

struct journal_env {
	const char *path;
	struct journal_now now;
};

/* Gets an id that differs after each boot: the kernel's or, if there is none, a random one. */
void journal_boot_id(struct entropy *entropy, unsigned char boot[JOURNAL_BOOT_SIZE]);

/*
 * journal_open - open the state file, or make one
 * @env: copied; its clock must outlive the journal
 * @out: set on success only
 *
 * Entries of an earlier process are kept until journal_recover(). A file that other users could
 * have changed is not used. A damaged file of this daemon is renamed to "<path>.bad" and replaced.
 * If another process has locked the file, that process gets half a second to end.
 *
 * Return: 0, JOURNAL_E_BUSY, or a negative errno after logging the reason.
 */
[[nodiscard]] int journal_open(const struct journal_env *env, struct journal_file **out);
/*
 * journal_inherit - continue with the state file of the previous program, after an upgrade
 * @env: has the path of that file
 * @fd: of the file, which is still locked; taken over
 *
 * The entries stay valid in their cells, so do not call journal_recover().
 * Return: 0, or a negative errno; the reason was logged.
 */
int journal_inherit(const struct journal_env *env, int fd, struct journal_file **out);
/*
 * Removes all entries. Used after an upgrade from a program that ran without a state file: an even
 * earlier process has written the entries, so they are out of date.
 */
void journal_clear(struct journal_file *file);
/* Updates file->is_missing. Return: true if the path still leads to the file. */
bool journal_is_in_place(struct journal_file *file);
/*
 * journal_restore - write a missing file again, and the directories that lead to it
 *
 * The next claim or grant calls this, too. A failure is logged, and not retried within a second.
 * Return: true if the file is in place.
 */
bool journal_restore(struct journal_file *file);
/*
 * Retries writes that have failed, as on a full disk, and restores a missing file that has entries.
 * Return: true if the next daemon would find all entries.
 */
bool journal_flush(struct journal_file *file);
/* Shows the next daemon that this one is about to exit. The mark ends with the process. */
void journal_mark_stopping(struct journal_file *file);
/* True if the daemon that has the file at @path open is about to exit. */
bool journal_is_stopping(const char *path);
bool journal_is_empty(const struct journal_file *file);
/*
 * Copies the entries of @from into @to, before journal_recover(). The caller then removes @from.
 * Entries of another machine are left out. Return: false if @to has no room for them.
 */
bool journal_merge(struct journal_file *to, const struct journal_file *from);
/* Closes the file. Its entries stay for the next start. Accepts NULL. */
void journal_close(struct journal_file *file);

/* Finds the holder of a lock from before the crash. Return: NULL if the holder has ended. */
typedef struct holder *journal_owner_fn(void *arg, const struct journal_entry *entry);

/*
 * journal_recover - adopt or remove the locks of the last process
 * @file, @table: the table is configured, and has this journal
 * @find_owner: called for each lock that was granted and not released
 *
 * Locks whose holder may still exist are adopted, including those of orphans. All other locks are
 * removed from the stores, once their holders have had time to stop. The table reads most entries
 * later, so @file and @arg have to outlive the table. To be called once, before the table takes
 * requests.
 */
void journal_recover(struct journal_file *file, struct table *table, journal_owner_fn *find_owner,
		     void *arg);

#endif
