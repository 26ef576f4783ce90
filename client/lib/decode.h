/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_DECODE_H
#define REDMUTEX_LIB_DECODE_H
/* Reads the members of replies into the structs of redmutex.h. */
#include "client/lib/internal.h"

/* Copies as many whole characters of UTF-8 as fit, terminated. */
void rm_span_copy(struct span span, char *out, size_t size);

/* The value of a member of a reply. rm_reply_ms() caps a time, so that sums don't overflow. */
int64_t rm_reply_number(const struct reply *reply, enum member member, int64_t otherwise);
int64_t rm_reply_ms(const struct reply *reply, enum member member, int64_t otherwise);

/* Decodes a member. @out is "" if the value is absent, malformed or too long. */
void rm_reply_text(const struct reply *reply, enum member member, char *out, size_t size);

/* The slots in slot_list=, or else the one in slot=. Bit 0 is slot 1. */
uint64_t rm_reply_slot_mask(const struct reply *reply);

/* Reads the description of a mutex, a lock or a waiter. */
void rm_reply_info(const struct reply *reply, const char *name, struct redmutex_info *info);

#endif
