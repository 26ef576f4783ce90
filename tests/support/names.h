/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_SUPPORT_NAMES_H
#define REDMUTEXD_TESTS_SUPPORT_NAMES_H
/* Names of the stores' verbs and statuses, for failure messages. -Wswitch finds a missing one. */
#include "core/data/store.h"

#define NAME_CASE(name)                                                                            \
	case STORE_##name:                                                                         \
		return #name

static inline const char *store_verb_name(enum store_verb verb)
{
	switch (verb) {
		NAME_CASE(ACQUIRE);
		NAME_CASE(REPLACE);
		NAME_CASE(RELEASE);
		NAME_CASE(EXTEND);
		NAME_CASE(CHECK);
		NAME_CASE(LOOK);
		NAME_CASE(BREAK);
		NAME_CASE(RAISE);
		NAME_CASE(COOLDOWN);
		NAME_CASE(SERVE);
		NAME_CASE(SCAN);
		NAME_CASE(HISTORY);
		NAME_CASE(OFFER);
	}
	return "?";
}

static inline const char *store_status_name(enum store_status status)
{
	switch (status) {
		NAME_CASE(OK);
		NAME_CASE(HELD);
		NAME_CASE(GONE);
		NAME_CASE(REFUSED);
		NAME_CASE(UNKNOWN);
	}
	return "?";
}

#undef NAME_CASE

#endif
