/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_OUTAGE_WARNING_H
#define REDMUTEXD_SERVE_REPORT_OUTAGE_WARNING_H
/*
 * Warns a client whose waiters have been held up by their store for 30 s, and again whenever that
 * time has doubled. A connection gets one warning, however many of its requests wait.
 */
#include <stdint.h>

struct server;

/* Checks the waiters, if that is due. To be called in each tick, before replies are written. */
void outage_warnings_send(struct server *server, int64_t now_us);
/* When the next check is due; CLOCK_NEVER: nobody waits. */
int64_t outage_warnings_due_us(const struct server *server);

#endif
