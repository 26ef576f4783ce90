/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TEXT_H
#define REDMUTEX_CLI_TEXT_H
/* Strings of bounded length that need no allocation. */
#include <stdint.h>

#include "client/cli/util.h"

/* Functions return it by value, as in puts(time_text(ms).s). A longer string is truncated. */
struct text {
	char s[2048];
};

PRINTF(1) struct text text_of(const char *format, ...);
PRINTF(2) void text_add(struct text *text, const char *format, ...);

/* visible - a copy of a name, with invisible and misleading characters spelled out: <U+00A0> */
struct text visible(const char *text);

/* printable - a copy of untrusted prose; like visible(), but keeps typographic quotes and dashes */
struct text printable(const char *text);

/* without_hint - a message of the daemon or the library, up to its hint */
struct text without_hint(const char *message);

/* hint_of - the hint at the end of such a message; NULL: it has none */
const char *hint_of(const char *message);

/* shell_word - @word, quoted if a shell would otherwise split or expand it */
struct text shell_word(const char *word);

/* without_secrets - @command without its secrets. By mistake, even a name may be PGPASSWORD=x. */
struct text without_secrets(const char *command);

/*
 * shell_argument - @word, quoted for a command line in which it follows @previous
 *
 * The text after -c is masked first. Once quoted, a secret at its start would seem to fill it.
 */
struct text shell_argument(const char *previous, const char *word);

/* is_shell_option - true if a whole command line follows this option of a shell: -c, -lc */
bool is_shell_option(const char *word);

/* time_text - a duration in at most two units, rounded down: 350ms, 41s, 2m3s, 3h59m, 2d */
struct text time_text(int64_t ms);

/* slots_text - `1,3` for the mask 0x5. @first: the number that bit 0 stands for */
struct text slots_text(uint64_t mask, int first);

#endif
