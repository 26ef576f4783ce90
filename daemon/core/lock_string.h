/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_LOCK_STRING_H
#define REDMUTEXD_CORE_LOCK_STRING_H
/* A lock string names a lock and proves that a client holds it: 32 random bytes in base64. */
#include <stdbool.h>

#include "core/clock.h"

enum { LOCK_STRING_LEN = 44, LOCK_STRING_SIZE = LOCK_STRING_LEN + 1 };

/* Writes a new random lock string. */
void lock_string_make(struct entropy *entropy, char out[LOCK_STRING_SIZE]);

/* Writes the value for the key of a resting mutex: `~` and 43 characters of a new lock string. */
void lock_string_make_rest(struct entropy *entropy, char out[LOCK_STRING_SIZE]);

/* Compares in constant time, so that a client cannot guess a string piece by piece. */
bool lock_string_equal(const char *a, const char *b);

#endif
