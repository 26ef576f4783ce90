/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_JSON_H
#define REDMUTEX_CLI_JSON_H
/* Writes JSON to standard output. */
#include <stdint.h>

#include "client/lib/redmutex.h"

void json_string(const char *text);

/* json_text, json_number - write `,"key":value`; skip an empty text or a negative number */
void json_text(const char *key, const char *text);
void json_number(const char *key, int64_t number);

/* json_fence - write a fence as number and as string: JavaScript and jq 1.6 keep only 53 bits */
void json_fence(int64_t fence);

/* json_slots - write "take" and "slot_list" if the mask has several slots */
void json_slots(uint64_t mask);

/* json_info - write the state of a lock as an object without its closing brace */
void json_info(const struct redmutex_info *info);

/* An array that is written while its items arrive. */
struct json_array {
	bool begun;
};

/* json_array_next - write the bracket or the comma that precedes an item */
void json_array_next(struct json_array *array);

/* json_array_end - close the array and the line */
void json_array_end(const struct json_array *array);

#endif
