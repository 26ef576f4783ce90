/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_DRAIN_REPORT_H
#define REDMUTEX_CLI_DRAIN_REPORT_H
/* What is left of a drain, as the daemon reports it, and the ways to show that. */
#include "client/cli/text.h"
#include "client/lib/redmutex.h"

constexpr int DRAIN_ITEMS_MAX = 200; /* as many as the daemon lists */

struct drain_report {
	struct redmutex_drain drain;
	/* Holders, then waiters, and then a lock that has just ended. The oldest come first. */
	struct redmutex_info items[DRAIN_ITEMS_MAX];
	size_t n_items;
};

/* drain_report_fetch - replace the report by a new one. Return: 0 or an error. */
int drain_report_fetch(struct drain_report *report, redmutex_t *rm);

bool drain_report_is_done(const struct drain_report *report);

/* drain_report_has_jobs - true if the drain waits for a client, and not merely for Redis */
bool drain_report_has_jobs(const struct drain_report *report);

/* drain_report_remainder - what the drain waits for, such as `2 locks` */
struct text drain_report_remainder(const struct drain_report *report);

/* drain_report_print_table - print the heading and the items, unless there are none */
void drain_report_print_table(const struct drain_report *report, const char *heading);

void drain_report_print_json(const struct drain_report *report);

/* drain_report_print_advice - name a client that the drain waits for, or else blame Redis */
void drain_report_print_advice(const struct drain_report *report);

/* drain_report_show_progress - draw `waiting for 2 locks (5s): backup, nightly` */
void drain_report_show_progress(const struct drain_report *report, int64_t waited_ms);

#endif
