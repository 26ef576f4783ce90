/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_STATS_H
#define REDMUTEXD_SERVE_REPORT_STATS_H
/* The metrics of the daemon, for STATS and for Prometheus. */
#include <stddef.h>

#include "core/data/lock_request.h"
#include "proto/proto.h"

struct job_query;
struct server;
struct session;

/* Receives the metrics. The units are seconds and bytes. Only names of counters end in _total. */
struct stats_reader {
	/* Called before each metric's numbers; may be NULL. @help: one line, no backslash */
	void (*metric)(void *arg, const char *name, const char *type, const char *help);
	/* @name: with labels, as Prometheus writes it */
	void (*number)(void *arg, const char *name, const char *value);
	void *arg;
	/*
	 * The client of a STATS; NULL: the metrics port. A client gets no metrics of sections, only
	 * the names that it may use, and no spaces.
	 */
	struct session *session;
	const struct job_query *jobs; /* NULL: leave out the metrics of jobs and leaders */
};

/* Passes all metrics to the reader. Return: how many numbers they have. */
size_t stats_walk(struct server *server, const struct stats_reader *reader);

/* The protocol's error for an outcome. */
enum proto_error outcome_error(enum outcome outcome);

#endif
