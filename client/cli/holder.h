/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_HOLDER_H
#define REDMUTEX_CLI_HOLDER_H
/* The state of a lock and its holder, in words. */
#include <stdbool.h>

#include "client/cli/text.h"

/*
 * info_holder - the state and the holder of a lock
 * @columns: the pid is left out if the text is longer; 0: no limit
 */
struct text info_holder(const struct redmutex_info *info, int columns);

/* info_rests - true if the lock or slot is cooling down, without a holder */
bool info_rests(const struct redmutex_info *info);

/* store_trouble - why the store grants no locks; NULL: nothing is known to be wrong */
const char *store_trouble(const struct redmutex_info *info);

#endif
