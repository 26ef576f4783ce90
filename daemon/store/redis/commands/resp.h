/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_COMMANDS_RESP_H
#define REDMUTEXD_STORE_REDIS_COMMANDS_RESP_H
/*
 * Writes commands in Redis's protocol (RESP2) into one buffer that is reused, so that a command
 * costs no allocation. hiredis reads the answers.
 */
#include <stddef.h>
#include <stdint.h>

/* The bytes from `start` to `end` in `data` are still to be written. */
struct resp {
	char *data;
	size_t start, end, size;
};

void resp_deinit(struct resp *resp);
/* Empties the buffer and wipes it, since it may contain a password. */
void resp_clear(struct resp *resp);
/* Wipes the bytes that were written, which may contain a password. Keeps the unwritten ones. */
void resp_wipe(struct resp *resp);
/* Drops the first n bytes, which were written. Frees a large buffer once it is empty. */
void resp_consume(struct resp *resp, size_t n);

static inline size_t resp_len(const struct resp *resp)
{
	return resp->end - resp->start;
}

/*
 * Begins a command with @words, which are separated by single spaces. @n_more further words must
 * follow, each by a call of one of the functions below.
 */
void resp_command(struct resp *resp, const char *words, size_t n_more);
/* Appends a command, or a part of one, that is already in RESP. This saves encoding it. */
void resp_encoded(struct resp *resp, const char *encoded);
void resp_bytes(struct resp *resp, const void *bytes, size_t len);
void resp_text(struct resp *resp, const char *text);
/* Appends one word: @text followed by @rest. */
void resp_joined(struct resp *resp, const char *text, const char *rest);
void resp_integer(struct resp *resp, int64_t number);

#endif
