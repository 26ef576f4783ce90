/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_METRICS_H
#define REDMUTEXD_SERVE_METRICS_H
/*
 * Serves the numbers of stats.h to Prometheus over HTTP: GET /metrics, in text format 0.0.4, at
 * `metrics_listen`.
 */
struct metrics;
struct record_writer;
struct server;

/*
 * metrics_open - serve the metrics, if an address is configured
 *
 * If that fails, logs the reason and tries again later, since locks can be served without metrics.
 * Return: never NULL.
 */
struct metrics *metrics_open(struct server *server);
/* Serves the metrics at the address of the new configuration. */
void metrics_reload(struct metrics *metrics);
/*
 * For an upgrade: metrics_save() writes the listening socket to a record, with which
 * metrics_inherit() continues in the new program.
 * @place: the previous program's metrics_listen
 */
void metrics_save(struct metrics *metrics, struct record_writer *w,
		  void (*put_fd)(void *arg, const char *key, int fd), void *arg);
struct metrics *metrics_inherit(struct server *server, const char *place, int fd);
void metrics_close(struct metrics *metrics); /* accepts NULL */

#endif
