/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_SPAN_H
#define REDMUTEX_PROTO_SPAN_H
#include <stddef.h>
#include <string.h>

/* Borrowed bytes; not terminated. An absent value has len 0. */
struct span {
	const char *at;
	size_t len;
};

/* The bytes of a string; an empty span for NULL. */
static inline struct span span_of(const char *string)
{
	return (struct span){string, string != NULL ? strlen(string) : 0};
}

static inline bool span_equals(struct span span, const char *string)
{
	return span.len == strlen(string) && memcmp(span.at, string, span.len) == 0;
}

#endif
