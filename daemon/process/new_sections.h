/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_NEW_SECTIONS_H
#define REDMUTEXD_PROCESS_NEW_SECTIONS_H
/*
 * A section inherits nothing from the pattern that has covered its name so far. So a section that
 * is added for another setting can move the lock to another key or store, and give it two holders.
 */
#include "conf/conf.h"
#include "core/table.h"

/*
 * new_sections_check - find the first section that would move locks only because it lacks key or
 * url
 * @table: has the sections that are in use
 * @report: gets @arg and an error that names the missing lines
 *
 * Locks that are free on this host count too, so that all hosts decide alike.
 * Return: false after an error.
 */
bool new_sections_check(const struct conf *conf, const struct table *table, conf_error_fn *report,
			void *arg);

#endif
