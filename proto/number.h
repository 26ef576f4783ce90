/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_NUMBER_H
#define REDMUTEX_PROTO_NUMBER_H
/* Parses and prints decimal numbers. Pure functions. */
#include "proto/proto.h"

/*
 * number_parse - an unsigned decimal number, digits only, no sign, no space
 * @word: the digits
 * @min, @max: inclusive range
 * @out: set only on success
 *
 * Return: true when word is such a number in the range.
 */
bool number_parse(struct span word, int64_t min, int64_t max, int64_t *out);

constexpr int NUMBER_LEN_MAX = 20; /* a sign and 19 digits */

/* Writes a number in decimal, not terminated. Return: its length. */
size_t number_print(int64_t number, char out[NUMBER_LEN_MAX]);

#endif
