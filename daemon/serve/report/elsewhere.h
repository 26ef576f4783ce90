/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_ELSEWHERE_H
#define REDMUTEXD_SERVE_REPORT_ELSEWHERE_H
/*
 * The waiters on other hosts, as the store reports them: see store_look.hosts. The text comes from
 * other daemons and is not trusted.
 */
#include "core/data/store.h"
#include "proto/span.h"

/* The waiters of one other host. */
struct remote_host {
	int64_t n_waiters;
	unsigned n_times; /* at least 1 */
	int64_t waited_ms[STORE_WAITERS_TIMED];
	struct span announced; /* describes its first waiter; may be empty */
};

/*
 * Reads the next host from @text, and advances it. Skips malformed lines.
 * Return: false at the end.
 */
bool remote_host_next(struct span *text, struct remote_host *host);
/* How long its waiter @index (from 0) has waited. Untimed ones count like the last timed one. */
int64_t remote_host_waited_ms(const struct remote_host *host, int64_t index);
/* The number of waiters on other hosts that have waited for at least @waited_ms. */
int64_t elsewhere_count(struct span text, int64_t waited_ms);

#endif
