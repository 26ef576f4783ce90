/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_MEMORY_H
#define REDMUTEXD_STORE_MEMORY_H
/* The store of the url `local:`: locks of one host, in the daemon's memory. */
#include "core/data/store.h"
#include "store/env.h"

/* Uses only the clock of @env. */
[[nodiscard]] struct store *memory_open(const struct store_env *env,
					struct store_listener *listener);

#endif
