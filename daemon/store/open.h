/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_OPEN_H
#define REDMUTEXD_STORE_OPEN_H
/* Makes a store from a url and its settings. */
#include <stddef.h>

#include "core/data/store.h"
#include "store/env.h"
#include "store/settings.h"

/*
 * store_settings_check - can a store be made of these settings?
 * @why: on failure, the error and what is expected, without any password
 *
 * Opens no file and no connection. Return: whether store_open() accepts the settings.
 */
bool store_settings_check(const struct store_settings *settings, char *why, size_t size);

/* Do the urls of both settings, which have passed that check, have the same TLS parameters? */
bool store_settings_same_tls_parameters(const struct store_settings *a,
					const struct store_settings *b);

/*
 * store_open - a store for these settings, which it copies
 * @env: borrowed
 * @settings: have passed store_settings_check()
 * @listener: borrowed; may be NULL
 *
 * Never fails: a store that can't be reached answers REFUSED and keeps trying.
 */
[[nodiscard]] struct store *store_open(const struct store_env *env,
				       const struct store_settings *settings,
				       struct store_listener *listener);

#endif
