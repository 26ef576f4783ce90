/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_USER_CONFIG_CHOICE_H
#define REDMUTEXD_USER_CONFIG_CHOICE_H
/*
 * Chooses between the user's usual configuration file and the one that the daemon's environment
 * names. The choice is recorded in the links of common/user_files.h, so it holds for every reload.
 *
 * Two rules decide. The environment never turns locks in Redis into local ones in silence. And the
 * file of a temporary HOME, as a test has it, lasts only as long as the daemon that it has started.
 */

#include "journal/journal.h"

/*
 * To be called once, by a daemon that starts. @now: for a look at the state file
 * Return: false if the environment names a stranger's file, which was logged.
 */
bool config_choose_at_start(const struct journal_now *now);

/* The file with Redis that the previous daemon read, and this one has given up; NULL: none. */
const char *config_dropped(void);

/* To be called for a file that has been loaded, before it is recorded as using Redis. */
void config_mark_if_temporary(const char *path);

/* True if the environment's file @own takes the place of @usual. Otherwise clients report both. */
bool config_overrides(const char *own, const char *usual);

/* Forgets a file that has been removed with its temporary HOME. Return: true if there was one. */
bool config_forget_vanished(void);

#endif
