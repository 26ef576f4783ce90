/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_STATE_H
#define REDMUTEXD_USER_STATE_H
/*
 * The state file of the user daemon.
 *
 * The next daemon has to find the locks that are still held, even if it starts from another login,
 * or in a service with its own /tmp. So the file is in the home directory that passwd(5) names. If
 * there is none, or it is full or lacks flock(2), the file is in /dev/shm. A home that is merely
 * read-only or hidden belongs to a sandbox, in which no daemon starts.
 *
 * Every start reads all of these locations, and those of earlier releases.
 */

#include "common/user_files.h"
#include "conf/conf.h"
#include "journal/journal.h"

/* The user's directories, as they were at the first call. */
const struct user_files *user_state_files(void);

/* The state file, unless the configuration names another one. */
const char *user_state_file(void);
/* The file of `redmutex slots`, which stays in the home even if that is full. To be freed. */
[[nodiscard]] char *user_state_slots_file(const struct conf *conf);
/* The file to write the slots to, whose directory this creates. To be freed. */
[[nodiscard]] char *user_state_prepare_slots_file(const struct conf *conf);

/* True if an earlier daemon may have left locks. Only for use before user_state_open(). */
bool user_state_has_locks(const struct journal_now *now);

/* False if a sandbox keeps this process from writing the state file. */
bool user_state_is_writable(void);

/*
 * user_state_open - open the state file, and merge the files of all other locations into it
 * @conf: its state_file is updated
 * @warning: out: to be freed and shown to the user; NULL: none
 *
 * Return: NULL if the daemon must not start. The reason is logged.
 */
[[nodiscard]] struct journal_file *user_state_open(struct conf *conf, const struct journal_now *now,
						   char **warning);
/* After an upgrade: continues in the location of @journal. @conf, @warning: as above */
void user_state_inherit(struct conf *conf, const struct journal_file *journal, char **warning);

/* Lets the history follow a state file that has moved between the home and its fallback. */
void user_state_move_history(const struct journal_file *journal);

#endif
