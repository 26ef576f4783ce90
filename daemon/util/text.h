/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_UTIL_TEXT_H
#define REDMUTEXD_UTIL_TEXT_H
/* Helpers for error messages, and for text that people have typed. */
#include <stddef.h>

/* Writes the reason for a refusal into a buffer. Return: false, for the caller to return. */
bool refuse(char *why, size_t size, const char *format, ...) __attribute__((format(printf, 3, 4)));

/*
 * text_strip - skip a leading UTF-8 byte order mark, and drop trailing CRs and LFs
 * @len: in and out
 *
 * Return: where the text begins. It ends after *len bytes, and no NUL is written.
 */
const char *text_strip(const char *text, size_t *len);

/* Does the text begin with a byte order mark of UTF-16, which Windows calls "Unicode"? */
bool text_is_utf16(const char *text, size_t len);

/*
 * Finds a password that a wrong separator has made a part of another value, as in
 * `pool_size=5?password=X`.
 * Return: its first byte, or NULL if there is none before @end.
 */
const char *text_find_password(const char *text, const char *end);
/* Copies [text, end), with `***` for such a password and all that follows. Return: to be freed. */
[[nodiscard]] char *text_hide_password(const char *text, const char *end);

/* Is the text like 127.0.0.1:19121 or [::1]:19121? Host names are refused: they need a lookup. */
bool address_valid(const char *text);

#endif
