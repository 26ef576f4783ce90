/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_METRICS_H
#define REDMUTEXD_SERVE_REPORT_METRICS_H
/*
 * Serves the numbers of stats.h to Prometheus over HTTP: GET /metrics, in text format 0.0.4, at
 * `metrics_listen`.
 */
struct metrics;
struct record_writer;
struct server;

/*
 * metrics_open - serve the metrics, if an address is configured
 * @old_address, @old_fd: after an upgrade, the address and socket from metrics_save(); else NULL,
 * -1
 *
 * If it can't listen, logs the reason and tries again later, since locks can be served without
 * metrics.
 * Return: never NULL.
 */
[[nodiscard]] struct metrics *metrics_open(struct server *server, const char *old_address,
					   int old_fd);
/* Serves the metrics at the address of the new configuration. */
void metrics_reload(struct metrics *metrics);
/* Return: the errno of the failure to listen at the configured address, or 0. Accepts NULL. */
int metrics_error(const struct metrics *metrics);
/* For an upgrade: adds the listening socket and its address to a record. */
void metrics_save(struct metrics *metrics, struct record_writer *w,
		  void (*put_fd)(void *arg, const char *key, int fd), void *arg);
void metrics_close(struct metrics *metrics); /* accepts NULL */

#endif
