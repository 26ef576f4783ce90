/* SPDX-License-Identifier: MIT */
#ifndef TESTS_CHECK_PROTO_H
#define TESTS_CHECK_PROTO_H
/* For all tests of proto/: spans of string constants, and their comparison. */
#include <check.h>
#include <string.h>

#include "proto/proto.h"
#include "tests/support/suite.h"

/* A string constant as a span. It may contain NUL bytes. */
#define S(text) ((struct span){(text), sizeof(text) - 1})

#define ck_assert_span(got, expected) assert_span(got, expected, #got, __FILE__, __LINE__)

static inline void assert_span(struct span got, const char *expected, const char *what,
			       const char *file, int line)
{
	ck_assert_msg(got.len == strlen(expected) && memcmp(got.at, expected, got.len) == 0,
		      "%s:%d: %s is \"%.*s\", not \"%s\"", file, line, what, (int)got.len, got.at,
		      expected);
}

/* Tokens: 32 bytes in base64, one with letters only, one with all kinds of characters. */
#define LOCK_LOWER "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopk="
#define LOCK_MIXED "q9+/q9+/q9+/q9+/q9+/q9+/q9+/q9+/q9+/q9+/q98="

#endif
