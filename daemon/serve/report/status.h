/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_STATUS_H
#define REDMUTEXD_SERVE_REPORT_STATUS_H
/* The items that every daemon sends in its reply to DAEMON status. */
#include "proto/span.h"

struct session;

/* Writes the line `ITEM key value`. */
__attribute__((format(printf, 4, 5))) void status_put_item(struct session *session, struct span tag,
							   const char *key, const char *format,
							   ...);

/* Writes an item for each warning about the configuration. */
void status_put_conf_warnings(struct session *session, struct span tag);

/* Writes the items about the process, its locks, the client's sections, and current warnings. */
void status_put(struct session *session, struct span tag);

#endif
