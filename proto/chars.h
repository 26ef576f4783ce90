/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_CHARS_H
#define REDMUTEX_PROTO_CHARS_H
/*
 * Classes of characters, as a table with a byte for each. Every byte of every request is looked up,
 * so that has to be fast. Only files of proto/ include this header.
 */
#include "proto/proto.h"

enum {
	CHAR_PRINTABLE = 1 << 0, /* 0x20 to 0x7e: may stand in a line */
	CHAR_WORD = 1 << 1,	 /* printable, and not the space */
	CHAR_PLAIN = 1 << 2,	 /* stands for itself in an option value: CHAR_WORD without `%` */
	CHAR_TAG = 1 << 3,
	CHAR_NAME = 1 << 4,   /* of a simple name, see name_is_simple() */
	CHAR_BASE64 = 1 << 6, /* the standard alphabet without `=` */
	CHAR_KEY = 1 << 7,    /* the key of an option */
};

extern const uint8_t char_classes[256];

static inline bool char_is(char c, unsigned classes)
{
	return char_classes[(unsigned char)c] & classes;
}

/* Is each byte of the span, which may be empty, of this class? */
static inline bool span_is(struct span span, unsigned class)
{
#pragma GCC unroll 8
	for (size_t i = 0; i < span.len; i++)
		class &= char_classes[(unsigned char)span.at[i]];
	return class != 0;
}

#endif
