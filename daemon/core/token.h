/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_TOKEN_H
#define REDMUTEXD_CORE_TOKEN_H
/* A token names a lock and proves that a client holds it: 32 random bytes in base64. */
#include <stdbool.h>

#include "core/clock.h"

enum { TOKEN_LEN = 44, TOKEN_SIZE = TOKEN_LEN + 1 };

/* Writes a new random token. */
void token_make(struct entropy *entropy, char out[TOKEN_SIZE]);

/* Writes the value for the key of a mutex in cooldown: `~` and 43 characters of a new token. */
void token_make_cooldown(struct entropy *entropy, char out[TOKEN_SIZE]);

/* True if token_make() could have written this text. */
bool token_is_well_formed(const char *text);

/* Compares in constant time, so that a client cannot guess a token piece by piece. */
bool token_equal(const char *a, const char *b);

#endif
