/* SPDX-License-Identifier: MIT */
/* The warnings about a server. */
#include "config.h"

#include "store/redis/link/warnings.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/redis/link/handshake.h"
#include "util/alloc.h"

#define UNLESS_CACHE ", or if this is a cache, move the locks as safety.md describes"

void warning_report(const struct store *store, store_warning_fn *fn, void *arg,
		    enum store_warning kind, const char *format, ...)
{
	char text[512], *line;
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof(text), format, ap);
	va_end(ap);
	line = xasprintf("%s: %s", store->name, text);
	fn(arg, kind, line);
	free(line);
}

void warnings_of_server(const struct store *store, const struct handshake *shake,
			store_warning_fn *fn, void *arg)
{
	const bool may_evict =
		!shake->has_no_memory_limit && strcmp(shake->maxmemory_policy, "noeviction") != 0;
	char missing[HANDSHAKE_TEXT_SIZE];

	if (may_evict && *shake->maxmemory_policy)
		warning_report(
			store, fn, arg, STORE_WARNING_EVICTION,
			"maxmemory-policy %s can evict held locks and the marks of finished work; "
			"hint: set it to noeviction" UNLESS_CACHE,
			shake->maxmemory_policy);
	else if (may_evict)
		warning_report(store, fn, arg, STORE_WARNING_OTHER,
			       "the eviction policy is unknown, so locks and marks may be evicted; "
			       "hint: make sure that it is noeviction" UNLESS_CACHE);
	if (!shake->has_log && !shake->has_snapshots)
		warning_report(store, fn, arg, STORE_WARNING_OTHER,
			       "persistence is off, so held locks will be lost if the server "
			       "restarts; " HINT_APPENDONLY);
	if (shake->version > 0 && shake->version < SERVER_VERSION(6, 0, 0))
		warning_report(store, fn, arg, STORE_WARNING_OTHER,
			       "the server is older than Redis 6.0, which is not supported");
	handshake_missing(shake, missing, sizeof(missing));
	if (*missing)
		warning_report(store, fn, arg, STORE_WARNING_OTHER,
			       "the server does not support or allow %s; locks work, but less "
			       "efficiently",
			       missing);
}
