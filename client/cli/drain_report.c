/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/drain_report.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "client/cli/unit.h"
#include "proto/basics.h"

/* ---- items ---- */

enum item_kind {
	ITEM_HOLDER,
	ITEM_WAITER,
	ITEM_RELEASED, /* its client may be about to take the next lock */
};

static enum item_kind kind_of(const struct redmutex_info *item)
{
	if (item->waited_ms >= 0)
		return ITEM_WAITER;
	return item->locked == REDMUTEX_LOCKED ? ITEM_HOLDER : ITEM_RELEASED;
}

static int64_t age_ms(const struct redmutex_info *item)
{
	return kind_of(item) == ITEM_WAITER ? item->waited_ms : item->held_ms;
}

static bool is_awaited(const struct redmutex_info *item)
{
	return !info_is_reserved(item) && item->blocker == REDMUTEX_BLOCKER_OTHER;
}

static struct text unit_of_item(const struct redmutex_info *item)
{
	const pid_t owner = process_of_owner(item->owner);

	if (info_is_reserved(item))
		return (struct text){""};
	return unit_of(owner > 0 ? owner : (pid_t)item->pid);
}

static void collect_item(redmutex_t *, const struct redmutex_info *item, void *arg)
{
	struct drain_report *report = arg;

	if (report->n_items < DRAIN_ITEMS_MAX)
		report->items[report->n_items++] = *item;
}

static int compare_items(const void *a, const void *b)
{
	if (kind_of(a) != kind_of(b))
		return kind_of(a) < kind_of(b) ? -1 : 1;
	return (age_ms(a) < age_ms(b)) - (age_ms(a) > age_ms(b));
}

int drain_report_fetch(struct drain_report *report, redmutex_t *rm)
{
	int error;

	report->drain = (struct redmutex_drain)REDMUTEX_DRAIN_INIT;
	report->n_items = 0;
	error = redmutex_drain_status(rm, &report->drain, collect_item, report);
	qsort(report->items, report->n_items, sizeof(*report->items), compare_items);
	return error;
}

/* ---- what the drain waits for ---- */

bool drain_report_is_done(const struct drain_report *report)
{
	const struct redmutex_drain *drain = &report->drain;

	return drain->left_ms > 0 && drain->locks == 0 && drain->pending == 0;
}

/*
 * The youngest item of the first kind that the drain waits for; NULL: there is none. A waiter whose
 * store is failing does not count, because stopping it would not help.
 */
static const struct redmutex_info *find_obstacle(const struct drain_report *report)
{
	const struct redmutex_info *found = NULL;

	for (size_t i = 0; i < report->n_items; i++) {
		const struct redmutex_info *item = &report->items[i];
		const bool waits_for_redis =
			kind_of(item) == ITEM_WAITER && item->failure[0] != '\0';

		if (found != NULL && kind_of(item) != kind_of(found))
			break;
		if (is_awaited(item) && !waits_for_redis)
			found = item;
	}
	return found;
}

bool drain_report_has_jobs(const struct drain_report *report)
{
	return report->drain.locks > 0 || find_obstacle(report) != NULL;
}

struct text drain_report_remainder(const struct drain_report *report)
{
	const struct redmutex_info *item = find_obstacle(report);
	const int64_t n_locks = report->drain.locks;

	if (n_locks > 0)
		return text_of("%jd lock%s", n_locks, n_locks == 1 ? "" : "s");
	if (item == NULL)
		return text_of("Redis to confirm the last requests");
	if (kind_of(item) == ITEM_WAITER)
		return text_of("jobs that have yet to get their lock");
	return text_of("a pause between locks");
}

void drain_report_print_advice(const struct drain_report *report)
{
	static const char *const verbs[] = {
		[ITEM_HOLDER] = "holds",
		[ITEM_WAITER] = "waits for",
		[ITEM_RELEASED] = "has just released",
	};
	const struct redmutex_info *item = find_obstacle(report);
	struct text unit;
	struct party party;

	if (item == NULL) {
		print_notice("waiting for %s", drain_report_remainder(report).s);
		return;
	}
	party_describe(&party, item, detail_for(STDERR_FILENO));
	unit = printable(unit_of_item(item).s);
	print_notice("%s%s%s %s '%s'; if it is a service that never finishes, stop it",
		     party_name(&party).s, unit.s[0] != '\0' ? " in " : "", unit.s,
		     verbs[kind_of(item)], visible(item->name).s);
}

void drain_report_show_progress(const struct drain_report *report, int64_t waited_ms)
{
	const int width = screen_width(STDERR_FILENO);
	struct text line = text_of("waiting for %s (%s)", drain_report_remainder(report).s,
				   time_text(waited_ms / 1000 * 1000).s);
	const enum item_kind kind = report->drain.locks > 0 ? ITEM_HOLDER : ITEM_WAITER;
	const char *separator = ": ";

	for (size_t i = 0; i < report->n_items; i++) {
		if (kind_of(&report->items[i]) != kind || !is_awaited(&report->items[i]))
			continue;
		text_add(&line, "%s%s", separator, visible(report->items[i].name).s);
		separator = ", ";
	}
	/* Leave the last column empty: some terminals wrap as soon as it is written. */
	print_live_line(fit_text(line.s, (width > 1 ? width : 80) - 1).s);
}

/* ---- the table ---- */

static struct text state_text(const struct redmutex_info *item)
{
	if (item->blocker == REDMUTEX_BLOCKER_ANCESTOR)
		return text_of("enclosing");
	if (item->blocker == REDMUTEX_BLOCKER_DRAIN)
		return text_of("held back");
	if (kind_of(item) == ITEM_HOLDER)
		return info_state(item);
	return text_of(kind_of(item) == ITEM_WAITER ? "waiting" : "released");
}

static struct text time_of(const struct redmutex_info *item)
{
	if (info_is_reserved(item))
		return text_of("%s left", time_text(item->ttl_ms).s);
	if (kind_of(item) == ITEM_RELEASED)
		return (struct text){""};
	return time_text(age_ms(item));
}

static void add_row(struct text_table *table, const struct redmutex_info *item)
{
	struct party party;

	party_describe(&party, item, detail_for(STDOUT_FILENO));
	table_append(table, is_awaited(item) ? ROW_PLAIN : ROW_DIM,
		     (const char *[]){visible(item->name).s, state_text(item).s, party.user.s,
				      party.pid > 0 ? text_of("%jd", party.pid).s : "",
				      printable(unit_of_item(item).s).s, time_of(item).s,
				      party_summary(&party).s});
}

void drain_report_print_table(const struct drain_report *report, const char *heading)
{
	static const struct table_column columns[] = {
		{"NAME", COLUMN_NAME},	   {"STATE", 0}, {"USER", 0},	 {"PID", 0},
		{"UNIT", COLUMN_OPTIONAL}, {"TIME", 0},	 {"COMMAND", 0},
	};
	const struct redmutex_drain *drain = &report->drain;
	intmax_t n_more = drain->locks + drain->detached + drain->enclosing;
	struct text_table table = {.columns = columns,
				   .n_columns = ARRAY_SIZE(columns),
				   .width = screen_width(STDOUT_FILENO)};

	if (report->n_items == 0 && n_more == 0)
		return;
	puts(heading);
	for (size_t i = 0; i < report->n_items; i++) {
		add_row(&table, &report->items[i]);
		n_more -= kind_of(&report->items[i]) == ITEM_HOLDER;
	}
	table_flush(&table);
	if (n_more > 0)
		printf("and %jd more lock%s\n", n_more, n_more == 1 ? "" : "s");
	else if (report->n_items == DRAIN_ITEMS_MAX)
		puts("and perhaps more waiters");
	fflush(stdout);
}

/* ---- JSON ---- */

static void print_json_items(const struct drain_report *report, const char *key,
			     enum item_kind kind)
{
	const char *separator = "";

	printf(",\"%s\":[", key);
	for (size_t i = 0; i < report->n_items; i++) {
		const struct redmutex_info *item = &report->items[i];

		if (kind_of(item) != kind)
			continue;
		fputs(separator, stdout);
		separator = ",";
		json_info(item);
		job_json(item);
		json_number("waited_ms", item->waited_ms);
		json_text("unit", unit_of_item(item).s);
		printf(",\"awaited\":%s}", is_awaited(item) ? "true" : "false");
	}
	putchar(']');
}

void drain_report_print_json(const struct drain_report *report)
{
	const struct redmutex_drain *drain = &report->drain;

	printf("{\"drained\":%s,\"done\":%s", drain->left_ms > 0 ? "true" : "false",
	       drain_report_is_done(report) ? "true" : "false");
	if (drain->left_ms > 0)
		json_text("phase", drain->is_waiting ? "waiting" : "done");
	json_number("left_ms", drain->left_ms);
	json_number("held", drain->locks);
	json_number("pending", drain->pending);
	json_number("detached", drain->detached);
	json_number("enclosing", drain->enclosing);
	print_json_items(report, "locks", ITEM_HOLDER);
	print_json_items(report, "waiters", ITEM_WAITER);
	print_json_items(report, "released", ITEM_RELEASED);
	puts("}");
}
