/* SPDX-License-Identifier: MIT */
/* redmutex top: the busiest locks, updated periodically */
#include "config.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/json.h"
#include "client/cli/live_screen.h"
#include "client/cli/lock_table.h"
#include "client/cli/message.h"
#include "client/cli/terminal.h"
#include "proto/basics.h"

constexpr int WAITERS_SHOWN = 3; /* below each lock */

/* The counters whose rates are shown. */
static const struct {
	const char *metric, *word, *key;
} rates[] = {
	{"redmutexd_grants_total", "granted", "granted_per_s"},
	{"redmutexd_passes_total", "handed over", "passed_on_per_s"},
	{"redmutexd_releases_total", "released", "released_per_s"},
};

struct top {
	redmutex_t *rm;
	const char *scope; /* from connection_scope() */
	int64_t delay_ms;
	int64_t count; /* of updates; 0: no limit */
	bool json;
	bool is_live; /* `screen` is open */
	struct live_screen screen;

	/* The totals of the last LIST, including the locks that do not fit into the batch. */
	long n_seen, n_used, n_waiting;
	double counters[ARRAY_SIZE(rates)], per_second[ARRAY_SIZE(rates)];
	int64_t counted_us; /* when the counters were last read; 0: not yet */
	struct lock_batch batch;
};

/* ---- sampling ---- */

static bool in_use(const struct redmutex_info *info)
{
	return info->locked == REDMUTEX_LOCKED || info->waiters > 0 || info->taken > 0;
}

/* Sorts by waiters, then by the time for which the lock is held. */
static int compare(const void *a, const void *b)
{
	const struct redmutex_info *x = &((const struct lock_entry *)a)->lock;
	const struct redmutex_info *y = &((const struct lock_entry *)b)->lock;

	if (x->waiters != y->waiters)
		return x->waiters < y->waiters ? 1 : -1;
	if (in_use(x) != in_use(y))
		return in_use(x) ? -1 : 1;
	/* An unknown state may be a failure, so it comes before free locks. */
	if ((x->locked == REDMUTEX_LOCKED_UNKNOWN) != (y->locked == REDMUTEX_LOCKED_UNKNOWN))
		return x->locked == REDMUTEX_LOCKED_UNKNOWN ? -1 : 1;
	return (x->held_ms < y->held_ms) - (x->held_ms > y->held_ms);
}

static void sort_locks(struct lock_batch *batch)
{
	qsort(batch->entries, batch->n, sizeof(*batch->entries), compare);
}

static void collect_item(redmutex_t *, const struct redmutex_info *item, void *arg)
{
	struct top *top = arg;

	if (item->slot <= 0) {
		top->n_seen++;
		top->n_used += in_use(item);
		top->n_waiting += item->waiters > 0 ? (long)item->waiters : 0;
	}
	if (lock_batch_is_full(&top->batch, item)) { /* drop the least contended tenth */
		sort_locks(&top->batch);
		top->batch.n -= top->batch.n / 10;
	}
	lock_batch_add(&top->batch, item);
}

static void collect_counter(redmutex_t *, const char *metric, const char *text, void *arg)
{
	struct top *top = arg;
	const double value = strtod(text, NULL);
	const double seconds = (double)(redmutex_now_us() - top->counted_us) / 1e6;

	for (size_t i = 0; i < ARRAY_SIZE(rates); i++) {
		if (strcmp(metric, rates[i].metric) != 0)
			continue;
		/* After a restart, the daemon counts from 0. */
		if (top->counted_us != 0 && value > top->counters[i])
			top->per_second[i] = (value - top->counters[i]) / seconds;
		else
			top->per_second[i] = 0;
		top->counters[i] = value;
	}
}

static int sample_counters(struct top *top)
{
	const int error = redmutex_stats(top->rm, collect_counter, top);

	top->counted_us = redmutex_now_us();
	return error;
}

static int sample_locks(struct top *top)
{
	int error;

	top->batch.n = 0;
	top->n_seen = top->n_used = top->n_waiting = 0;
	error = redmutex_list(top->rm, NULL, collect_item, top);
	sort_locks(&top->batch);
	return error;
}

/* ---- output ---- */

static void show_json(const struct top *top)
{
	printf("{\"mutexes\":%ld,\"in_use\":%ld,\"waiting\":%ld", top->n_seen, top->n_used,
	       top->n_waiting);
	for (size_t i = 0; i < ARRAY_SIZE(rates); i++)
		printf(",\"%s\":%.1f", rates[i].key, top->per_second[i]);
	printf(",\"top\":[");
	for (size_t i = 0; i < top->batch.n; i++) {
		fputs(i > 0 ? "," : "", stdout);
		json_info(&top->batch.entries[i].lock);
		putchar('}');
	}
	puts("]}");
}

/* The rows of one update. */
struct top_rows {
	struct text_table table;
	size_t max; /* that fit on the screen */
};

static void add_waiter(redmutex_t *, const struct redmutex_info *waiter, void *arg)
{
	struct top_rows *rows = arg;

	if (waiter->place <= WAITERS_SHOWN && rows->table.n_rows < rows->max)
		lock_table_add_waiter(&rows->table, waiter);
}

/* Adds the locks in use, each with its first waiters. Return: how many of them do not fit. */
static long add_locks(struct top *top, struct top_rows *rows)
{
	long n_hidden = top->n_used;

	for (size_t i = 0; i < top->batch.n && rows->table.n_rows < rows->max; i++) {
		const struct lock_entry *entry = &top->batch.entries[i];

		if (lock_is_idle(&entry->lock))
			continue;
		lock_table_add_lock(&rows->table, entry, DETAIL_COMMAND);
		n_hidden -= in_use(&entry->lock);
		if (entry->lock.waiters > 0) /* after a failure, the count of waiters has to do */
			redmutex_queue(top->rm, entry->lock.name, add_waiter, rows);
	}
	return n_hidden;
}

/* On a live screen, each line is cleared as it is written: clearing the screen would flicker. */
static void print_line(const struct top *top, const char *text, int width)
{
	printf("%s%s\n", top->is_live ? "\033[K" : "", width > 0 ? fit_text(text, width).s : text);
}

static struct text rates_text(const struct top *top)
{
	struct text text = text_of("Rates: ");

	for (size_t i = 0; i < ARRAY_SIZE(rates); i++)
		text_add(&text, "%s%.1f/s %s", i > 0 ? ", " : "", top->per_second[i],
			 rates[i].word);
	return text;
}

/* Prints the table. On a live screen, it replaces the last one. */
static void show_text(struct top *top, bool first)
{
	constexpr int OTHER_LINES = 5; /* three above the table, its heading, and "and N more" */
	const int width = screen_width(STDOUT_FILENO);
	struct top_rows rows = {.table = lock_table_init(width), .max = SIZE_MAX};
	struct winsize window;
	long n_hidden;

	if (top->is_live && ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 &&
	    window.ws_row > OTHER_LINES)
		rows.max = (size_t)window.ws_row - OTHER_LINES;
	rows.table.erase_lines = top->is_live;
	n_hidden = add_locks(top, &rows);

	if (top->is_live)
		fputs("\033[H", stdout);
	else if (!first)
		putchar('\n');
	print_line(
		top,
		text_of("Locks: %ld in use, %ld waiting%s", top->n_used, top->n_waiting, top->scope)
			.s,
		width);
	if (top->is_live || !first)
		print_line(top, first ? "" : rates_text(top).s, width);
	if (rows.table.n_rows > 0)
		print_line(top, "", width);
	table_flush(&rows.table);
	if (top->is_live)
		fputs("\033[J", stdout);
	if (n_hidden > 0)
		printf("and %ld more%s", n_hidden, top->is_live ? "" : "\n");
}

static bool is_disconnect(int error)
{
	return error == REDMUTEX_ECLOSED || error == REDMUTEX_ECONNECT ||
	       error == REDMUTEX_ETIMEDOUT || error == REDMUTEX_ESHUTTING_DOWN;
}

/* Samples and prints once. A live screen survives a lost connection. Return: 0 or an error. */
static int update(struct top *top, bool first)
{
	int error = sample_locks(top);

	if (error == 0)
		error = sample_counters(top);
	if (top->is_live && is_disconnect(error)) {
		fputs("\033[H\033[KLost the connection to redmutexd; reconnecting\033[J", stdout);
		fflush(stdout);
		redmutex_reconnect(top->rm);
		return 0;
	}
	if (error == 0 && top->json)
		show_json(top);
	else if (error == 0)
		show_text(top, first);
	return error;
}

/* Return: the exit status, or an error. */
static int watch(struct top *top)
{
	/* A rate needs two samples. Text omits the rates at first; JSON takes an extra sample. */
	int status = top->json ? sample_counters(top) : 0;

	for (int64_t i = 0; status == 0 && (top->count == 0 || i < top->count); i++) {
		if (fflush(stdout) != 0)
			break;
		if (top->is_live && i > 0) {
			status = live_screen_sleep(&top->screen, top->delay_ms);
			if (status != LIVE_SCREEN_CONTINUE)
				break;
		} else if (top->counted_us != 0) {
			poll(NULL, 0, (int)top->delay_ms);
		}
		status = update(top, i == 0);
	}
	return status;
}

static int top_main(struct invocation *inv)
{
	static struct top top;
	const struct option_spec specs[] = {
		OPT_TIME('d', "delay", &top.delay_ms, 100, DAY_MS,
			 "Update every TIME (default: 1s)"),
		OPT_NUMBER('n', "count", &top.count, "COUNT", 1, 1000000000,
			   "Exit after COUNT updates (default without a terminal: 1)"),
		OPT_JSON(&top.json),
	};
	int status;

	top.delay_ms = 1000;
	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	connection_open_checked(&inv->conn);
	top.rm = inv->conn.rm;
	top.scope = connection_scope(&inv->conn);
	if (top.count == 0 && !isatty(STDOUT_FILENO))
		top.count = 1;
	top.is_live = !top.json && top.count == 0;
	if (top.is_live)
		live_screen_open(&top.screen);
	status = watch(&top);
	if (top.is_live)
		live_screen_close(&top.screen);
	return status;
}

const struct subcommand top_subcommand = {
	.name = "top",
	.main = top_main,
	.usage = "[OPTIONS]",
	.summary = "Watch the most contended locks",
	.notes = "On a terminal, the screen is updated until you press q.\n",
	.examples = "  redmutex top\n"
		    "  redmutex top -n 1     Print once\n",
};
