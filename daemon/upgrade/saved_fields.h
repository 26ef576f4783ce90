/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UPGRADE_SAVED_FIELDS_H
#define REDMUTEXD_UPGRADE_SAVED_FIELDS_H
/*
 * The state of clients and requests that an upgrade keeps, as rows for util/record_row.h.
 * saved_fields.c lists each struct member without a row in a comment "No row:", with the reason.
 */
#include "util/record_row.h"

extern const struct record_row mutex_settings_rows[];
extern const struct record_row store_stats_rows[];
extern const struct record_row server_stats_rows[];
extern const struct record_row owner_rows[];
extern const struct record_row peer_rows[];
extern const struct record_row session_rows[];
extern const struct record_row call_rows[];

/* Record keys for the descriptors that a client has sent with requests still to be carried out. */
extern const char *const passed_keys[];

/*
 * Records refer to holders by numbers. Session n has the number 2n, and process n has 2n + 1.
 * HOLDER_NAME_NOBODY stands for no holder.
 */
constexpr int HOLDER_NAME_NOBODY = 1;

#endif
