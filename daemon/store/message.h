/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_MESSAGE_H
#define REDMUTEXD_STORE_MESSAGE_H
/* The error messages of stores, which begin with a host or path and end with what matters. */
#include <stddef.h>

#include "util/log.h"

/* Logs a line that begins with the store's name. journald also gets the name as a field. */
#define store_log(subject, level, format, ...)                                                     \
	log_write(level, &(struct log_about){.store = (subject)->name}, "%s: " format,             \
		  (subject)->name, ##__VA_ARGS__)

/*
 * message_format - snprintf() that keeps the reason and the hint of a long message
 * @text: may also be among the arguments
 *
 * To make room, the middle of the longest words is replaced by "...", and then the end of the
 * reason.
 */
void message_format(char *text, size_t size, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

#endif
