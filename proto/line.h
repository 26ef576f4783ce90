/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_PROTO_LINE_H
#define REDMUTEX_PROTO_LINE_H
/*
 * Splits bytes into lines, and lines into words. The caller owns the bytes: it keeps those of an
 * incomplete line, and passes them again with the next ones.
 */
#include "proto/proto.h"

enum line_status {
	LINE_READY,    /* *line is a line, without its LF, CR and outer spaces; it may be empty */
	LINE_PARTIAL,  /* no LF yet: read more */
	LINE_TOO_LONG, /* the line exceeds the limit: nothing more can be read from the bytes */
};

/*
 * line_next - take the first line off some bytes
 * @bytes: in: all that is unread; out: what follows the line (untouched unless LINE_READY)
 * @limit: the longest line allowed, its LF counted: PROTO_LINE_MAX or PROTO_REPLY_MAX
 * @line: out: borrowed from bytes
 */
enum line_status line_next(struct span *bytes, size_t limit, struct span *line);

/*
 * word_next - take the first space-separated word off a line
 * @line: in and out
 *
 * Return: the word, which is empty if none is left.
 */
struct span word_next(struct span *line);

/* Takes the text before the next @separator off @text. */
struct span span_take_until(struct span *text, char separator);

#endif
