/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_LOG_THROTTLE_H
#define REDMUTEXD_STORE_REDIS_CONN_LOG_THROTTLE_H
/*
 * The reason why a server can't be used. A changed reason is logged, but not too often: while a
 * host is down, timeouts and "no route to host" may alternate for hours.
 */
#include <stdint.h>

struct log_throttle {
	char text[256]; /* the reason that was logged last; empty: the server can be used */
	unsigned n;	/* number of reasons that were logged since the server was last usable */
	int64_t told_us;
};

/*
 * Return: true if the reason should be logged, because it is new and not too many were logged
 * lately.
 */
bool log_throttle_note(struct log_throttle *log_throttle, const char *text, int64_t now_us);
/* Notes that the server can be used. If it fails again, the reason is logged in any case. */
void log_throttle_end(struct log_throttle *log_throttle);

#endif
