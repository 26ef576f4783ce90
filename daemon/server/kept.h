/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVER_KEPT_H
#define REDMUTEXD_SERVER_KEPT_H
/*
 * The state of clients and requests that an upgrade keeps, as rows for util/record_row.h. A member
 * without a row is in a comment "No row:", with the reason.
 */
#include "util/record_row.h"

extern const struct record_row mutex_settings_rows[];
extern const struct record_row store_stats_rows[];
extern const struct record_row server_stats_rows[];
extern const struct record_row owner_rows[];
extern const struct record_row peer_rows[];
extern const struct record_row session_rows[];
extern const struct record_row call_rows[];

/* Keys of the fields for descriptors that came with requests that are not carried out yet. */
extern const char *const passed_keys[];

/*
 * Records refer to holders by numbers. Session n has the number 2n, process n has 2n + 1, and
 * this one stands for no holder.
 */
enum { HOLDER_NAME_NOBODY = 1 };

#endif
