/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_TOKEN_H
#define REDMUTEXD_CORE_DATA_TOKEN_H
/* A token names a lock and proves that a client holds it: 32 random bytes in base64. */

#include "core/data/clock.h"

constexpr int TOKEN_LEN = 44;
constexpr int TOKEN_SIZE = TOKEN_LEN + 1;

/* Writes a new random token. */
void token_make(struct entropy *entropy, char out[TOKEN_SIZE]);

#define TOKEN_MARK_PREFIX "~done."

/* Writes the value for the key of a mutex in cooldown: `~`, then random up to a token's length. */
void token_make_cooldown(struct entropy *entropy, char out[TOKEN_SIZE]);

/*
 * Writes a cooldown value that is a mark (once.h). It begins with TOKEN_MARK_PREFIX. Unless @period
 * is 0, that number and a dot follow.
 */
void token_make_mark(struct entropy *entropy, int64_t period, char out[TOKEN_SIZE]);

/* Return: the period in any value of a key, or 0 unless the value is a mark with a period. */
int64_t token_period(const char *value);

/* In Unix time. */
struct period_span {
	int64_t start_s, end_s;
};

/* Decodes the number that `redmutex run` gives a period. Return: false unless that is certain. */
bool token_period_span(int64_t period, struct period_span *span);

/* True if token_make() could have written this text. */
bool token_is_well_formed(const char *text);

/* Compares in constant time, so that a client cannot guess a token piece by piece. */
bool token_equal(const char *a, const char *b);

#endif
