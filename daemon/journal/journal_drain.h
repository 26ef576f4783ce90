/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_JOURNAL_JOURNAL_DRAIN_H
#define REDMUTEXD_JOURNAL_JOURNAL_DRAIN_H
/*
 * The end and the phase of a drain, kept for the next daemon of this boot. They lie in a part of
 * the state file's header that releases without drains neither read nor write.
 */
#include "journal/journal.h"

/* When the recorded drain ends; 0: there is none, or it is from another boot or machine. */
int64_t journal_drain_until_us(const struct journal_file *file);
/* True if the recorded drain is not done yet. */
bool journal_drain_is_waiting(const struct journal_file *file);
/*
 * Records a drain. @until_us: 0: there is no drain
 * Return: false if the next daemon might not find the record.
 */
bool journal_put_drain(struct journal_file *file, int64_t until_us, bool is_waiting);

#endif
