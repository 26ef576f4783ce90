/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_UPGRADE_TABLE_PRESAVE_H
#define REDMUTEXD_CORE_UPGRADE_TABLE_PRESAVE_H
/*
 * Most mutexes are quiet (see mutex_is_quiet()), and their records stay the same for seconds. An
 * upgrade writes these records ahead while clients are served, so that little is left to write when
 * the new process takes over. If a mutex changes, its record is marked void and written again.
 */
#include "core/upgrade/presave.h"
#include "core/upgrade/table_save.h"

/*
 * table_presave_begin - begin to write ahead
 * @presave, @namer: borrowed until table_presave_end(). The numbers of holders and sections have to
 * stay the same: see table_presave_rename()
 */
void table_presave_begin(struct table *table, struct presave *presave, struct table_namer *namer);
/* Writes the records of a batch of the mutexes. Return: whether more are left. */
bool table_presave(struct table *table);
/* Has table_presave() seen each mutex once? table_presave_finish() requires that. */
bool table_presave_has_all(const struct table *table);
/* Marks the records of a holder's locks as outdated. Call it before the holder's number changes. */
void table_presave_rename(struct table *table, const struct holder *holder);
/* Roughly the number of mutexes that have no up-to-date record. */
size_t table_n_unsaved(const struct table *table);
/* Like table_save(), but leaves out the records that were written ahead and are up to date. */
void table_presave_finish(struct table *table);
/* Stops keeping track of changes. Does nothing without table_presave_begin(). */
void table_presave_end(struct table *table);

#endif
