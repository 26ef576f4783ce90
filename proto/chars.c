/* SPDX-License-Identifier: MIT */
/* The classes of each character. */
#include "config.h"

#include "proto/chars.h"

#define PRINTABLE CHAR_PRINTABLE
#define WORD (PRINTABLE | CHAR_WORD)
#define PLAIN (WORD | CHAR_PLAIN)
#define NAME (PLAIN | CHAR_NAME)

const uint8_t char_classes[256] = {
	[' '] = PRINTABLE,
	['!' ... '$'] = PLAIN,
	['%'] = WORD,
	['&' ... '*'] = PLAIN,
	['+'] = PLAIN | CHAR_BASE64,
	[','] = PLAIN,
	['-' ... '.'] = NAME | CHAR_TAG,
	['/'] = NAME | CHAR_BASE64,
	['0' ... '9'] = NAME | CHAR_TAG | CHAR_BASE64,
	[':'] = NAME,
	[';' ... '@'] = PLAIN,
	['A' ... 'Z'] = NAME | CHAR_TAG | CHAR_BASE64,
	['[' ... '^'] = PLAIN,
	['_'] = NAME | CHAR_TAG | CHAR_KEY,
	['`'] = PLAIN,
	['a' ... 'z'] = NAME | CHAR_TAG | CHAR_BASE64 | CHAR_KEY,
	['{' ... '~'] = PLAIN,
};
