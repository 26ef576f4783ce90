/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_UPGRADE_SAVED_FIELDS_H
#define REDMUTEXD_CORE_UPGRADE_SAVED_FIELDS_H
/*
 * Which values of the core survive an upgrade: one row for each member of a struct, see
 * util/record_row.h.
 */
#include "util/record_row.h"

/* Limits that keep sums of loaded values from overflowing. */
constexpr int64_t TIME_MAX = INT64_MAX / 8;
constexpr int64_t TTL_MAX_MS = 315360000000;

extern const struct record_row claim_rows[];
extern const struct record_row lock_rows[];
extern const struct record_row slot_rows[];
extern const struct record_row task_rows[];
extern const struct record_row waiter_rows[];
extern const struct record_row placeholder_rows[];
extern const struct record_row pending_rows[]; /* only of mutexes that have pending work */
extern const struct record_row mutex_rows[];
extern const struct record_row table_stats_rows[];
extern const struct record_row absent_rows[];
extern const struct record_row released_rows[];

#endif
