/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_PERCENT_H
#define REDMUTEX_PROTO_PERCENT_H
/* Percent-encoding, which turns any text into one word of a line. Pure functions. */
#include "proto/proto.h"

/*
 * percent_encode - a text as the value of an option: the space, `%` and all bytes that are not
 * printable ASCII become %XX
 * @out, @size: the buffer for the value; always terminated when size > 0
 *
 * Whole characters only: an escape is never cut in half.
 * Return: bytes written without the terminator; characters that do not fit are left out.
 */
size_t percent_encode(const char *text, size_t len, char *out, size_t size);

/*
 * percent_decode - the text of a value; `out` is terminated
 *
 * Return: bytes written without the terminator, or -1 when an escape is malformed, the result
 * would hold a NUL byte, or it does not fit.
 */
int percent_decode(struct span value, char *out, size_t size);
/* percent_decode_bytes - percent_decode() for bytes, which may include NUL */
int percent_decode_bytes(struct span value, char *out, size_t size);

#endif
