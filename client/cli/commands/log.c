/* SPDX-License-Identifier: MIT */
/* redmutex log: finished locks */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/holder.h"
#include "client/cli/json.h"
#include "client/cli/log_entry.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "client/cli/time_zone.h"
#include "common/input.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

static const struct table_column columns[] = {
	{"START", 0},
	{"NAME", COLUMN_NAME},
	{"HOST", COLUMN_OPTIONAL | COLUMN_NAME},
	{"USER", COLUMN_MINOR},
	{"WAITED", COLUMN_MINOR},
	{"HELD", 0},
	{"SLOTS", COLUMN_OPTIONAL},
	{"RESULT", 0},
	{"COMMAND", COLUMN_OPTIONAL},
	{"CAUSE", 0},
};

/* The selected entries, newest first. Their strings are copies. */
struct log_selection {
	int64_t since_ms, max_entries;
	struct redmutex_log_entry *entries;
	size_t n, size;
};

/* ---- selecting ---- */

static struct tm midnight(time_t now)
{
	struct tm tm;

	localtime_r(&now, &tm);
	tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
	tm.tm_isdst = -1;
	return tm;
}

/*
 * Parses the value of --since.
 * Return: milliseconds since the Unix epoch, or -1 if the text is invalid.
 */
static int64_t parse_since(const char *text, time_t now)
{
	static const char *const formats[] = {
		"%Y-%m-%d %H:%M:%S",
		"%Y-%m-%d %H:%M",
		"%Y-%m-%dT%H:%M:%S",
		"%Y-%m-%dT%H:%M",
		"%Y-%m-%d",
		"%H:%M:%S",
		"%H:%M",
		"today",
		"yesterday",
	};
	struct text duration = text_of("%s", text);
	char *last_word = strrchr(duration.s, ' ');
	int64_t ago_us;

	for (size_t i = 0; i < ARRAY_SIZE(formats); i++) {
		struct tm tm = midnight(now), copy;
		const char *end = strptime(text, formats[i], &tm);

		if (end == NULL || *end != '\0')
			continue;
		/* A time of day that is still to come means yesterday's. */
		copy = tm;
		if (strcmp(formats[i], "yesterday") == 0 ||
		    (formats[i][1] == 'H' && mktime(&copy) > now))
			tm.tm_mday--;
		now = mktime(&tm);
		return now > 0 ? now * INT64_C(1000) : 0;
	}
	if (last_word != NULL && strcmp(last_word, " ago") == 0)
		*last_word = '\0';
	if (!duration_parse(duration.s, &ago_us))
		return -1;
	return ago_us / 1000000 < now ? now * INT64_C(1000) - ago_us / 1000 : 0;
}

static const char *copy_text(const char *text)
{
	return check_allocation(strdup(text));
}

static int select_entry(redmutex_t *, const struct redmutex_log_entry *entry, void *arg)
{
	struct log_selection *selection = arg;
	struct redmutex_log_entry *copy;

	/* Entries are ordered by their end, so all further ones are older, too. */
	if (entry->start_ms < selection->since_ms - entry->held_ms)
		return 1;
	if (selection->n == selection->size) {
		selection->size = 2 * selection->size + 64;
		selection->entries = check_allocation(
			realloc(selection->entries, selection->size * sizeof(*entry)));
	}
	copy = &selection->entries[selection->n++];
	*copy = *entry;
	copy->name = copy_text(entry->name);
	copy->result = copy_text(entry->result);
	copy->note = copy_text(entry->note);
	copy->command = copy_text(entry->command);
	copy->directory = copy_text(entry->directory);
	copy->host = copy_text(entry->host);
	copy->user = copy_text(entry->user);
	copy->comm = copy_text(entry->comm);
	copy->cause = copy_text(entry->cause);
	return (int64_t)selection->n == selection->max_entries;
}

static void selection_deinit(struct log_selection *selection)
{
	for (size_t i = 0; i < selection->n; i++) {
		const struct redmutex_log_entry *entry = &selection->entries[i];

		free((char *)entry->name);
		free((char *)entry->result);
		free((char *)entry->note);
		free((char *)entry->command);
		free((char *)entry->directory);
		free((char *)entry->host);
		free((char *)entry->user);
		free((char *)entry->comm);
		free((char *)entry->cause);
	}
	free(selection->entries);
}

/* ---- printing ---- */

static void print_json(const struct log_selection *selection)
{
	struct json_array array = {false};

	for (size_t i = selection->n; i-- > 0;) {
		json_array_next(&array);
		log_entry_json(&selection->entries[i]);
	}
	json_array_end(&array);
}

static void print_table(const struct log_selection *selection)
{
	struct text_table table = {
		.columns = columns,
		.n_columns = ARRAY_SIZE(columns) - 1, /* without causes, COMMAND gets the rest */
		.width = screen_width(STDOUT_FILENO),
	};
	struct tm today = midnight(time(NULL));
	const int64_t today_ms = mktime(&today) * INT64_C(1000);
	/* A terminal would cut off the last column, so there a cause gets a line of its own. */
	const bool has_cause_lines = table.width > 0;
	bool with_date = false;

	for (size_t i = 0; i < selection->n; i++) {
		with_date |= selection->entries[i].start_ms < today_ms;
		if (!has_cause_lines && selection->entries[i].cause[0] != '\0')
			table.n_columns = ARRAY_SIZE(columns);
	}
	for (size_t i = selection->n; i-- > 0;) {
		const struct redmutex_log_entry *entry = &selection->entries[i];

		table_append(
			&table, ROW_PLAIN,
			(const char *[]){
				log_entry_start(entry, with_date).s, visible(entry->name).s,
				printable(entry->host).s, log_entry_user(entry).s,
				time_text(entry->waited_ms).s,
				log_entry_has_held_time(entry) ? time_text(entry->held_ms).s : "",
				slots_text(entry->slot_mask, 1).s, log_entry_result(entry).s,
				log_entry_command(entry).s, log_entry_cause(entry).s});
		if (has_cause_lines && entry->cause[0] != '\0')
			table_add_remark(&table, text_of("cause: %s", log_entry_cause(entry).s).s);
	}
	table_flush(&table);
	if (selection->n == 0 && isatty(STDOUT_FILENO))
		puts("No entries.");
}

/* A history that cannot be written would suggest that nothing has run. */
static void warn_if_unwritable(redmutex_t *, const char *key, const char *value, void *)
{
	if (strcmp(key, "warning") == 0 && strstr(value, PROTO_TEXT_NO_HISTORY) == value)
		print_error("warning: %s", printable(value).s);
}

static void warn_of_gaps(const struct log_selection *selection, int64_t dropped_ms)
{
	const struct redmutex_log_entry gap = {.start_ms = dropped_ms};
	int64_t from_ms = selection->since_ms;

	if (selection->n > 0 && (int64_t)selection->n == selection->max_entries) {
		const struct redmutex_log_entry *oldest = &selection->entries[selection->n - 1];

		from_ms = oldest->start_ms + oldest->held_ms;
	}
	/* A script that asks for no particular time expects the history to end somewhere. */
	if (selection->since_ms == 0 && selection->n > 0 && !isatty(STDERR_FILENO))
		return;
	if (dropped_ms > from_ms)
		print_error(
			"warning: the history has a limited size; entries up to %s may be missing",
			log_entry_start(&gap, true).s);
}

static bool means_all(const char *name)
{
	return name == NULL || strcmp(name, "*") == 0;
}

/* ---- other hosts ---- */

/* Searches the daemon's sections for a shared history. */
struct history_search {
	const char *name; /* of the lock; NULL: any */
	int best_fit;	  /* of the sections so far */
	bool is_relevant; /* the current section */
	bool is_found;
};

static void search_section(struct history_search *search, const char *section)
{
	const int fit = section_fit(section, search->name);

	search->is_relevant = fit > search->best_fit;
	if (!search->is_relevant)
		return;
	search->best_fit = fit;
	search->is_found = false;
}

static void search_item(redmutex_t *, const char *key, const char *value, void *arg)
{
	struct history_search *search = arg;

	if (strcmp(key, "section") == 0 && search->name != NULL)
		search_section(search, value);
	else if (strcmp(key, "shared_history") == 0 && search->is_relevant)
		search->is_found = true;
}

/* A job that has last failed here may have succeeded on another host since. */
static void suggest_all_hosts(redmutex_t *rm, const char *name)
{
	struct history_search search = {.name = means_all(name) ? NULL : name, .is_relevant = true};

	if (redmutex_status(rm, search_item, &search) < 0 || !search.is_found)
		return;
	fflush(stdout);
	print_notice("this is only this host's history" HINT
		     "add --all-hosts to include other hosts");
}

static int log_main(struct invocation *inv)
{
	struct log_selection selection = {0};
	char *since = NULL;
	int64_t dropped_ms = 0;
	bool json = false, all_hosts = false;
	const struct option_spec specs[] = {
		OPT_STRING(0, "since", &since, "WHEN", "Show only entries newer than WHEN"),
		OPT_NUMBER('n', "lines", &selection.max_entries, "N", 1, INT32_MAX,
			   "Show only the last N entries"),
		OPT_BOOL(0, "all-hosts", &all_hosts,
			 "Show the shared history (default with a URL)"),
		OPT_JSON(&json),
	};
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	time_zone_enter(NULL);
	selection.since_ms = since != NULL ? parse_since(since, time(NULL)) : 0;
	if (selection.since_ms < 0)
		usage_error(inv,
			    "invalid time '%s'" HINT
			    "use a duration such as 12h, a time such as 03:00, a date such as "
			    "2026-12-24, or 'yesterday'",
			    visible(since).s);
	connection_open_checked(&inv->conn);
	error = redmutex_log_with_refusals(inv->conn.rm, inv->name, all_hosts, select_entry,
					   &selection, &dropped_ms);
	if (error == 0 && json)
		print_json(&selection);
	else if (error == 0)
		print_table(&selection);
	if (error == 0 && selection.n == 0 && !means_all(inv->name))
		names_warn_if_pattern(inv->name);
	if (error == 0)
		warn_of_gaps(&selection, dropped_ms);
	if (error == 0 && (all_hosts || inv->conn.url != NULL))
		redmutex_status(inv->conn.rm, warn_if_unwritable, NULL);
	else if (error == 0 && !json && isatty(STDERR_FILENO))
		suggest_all_hosts(inv->conn.rm, inv->name);
	selection_deinit(&selection);
	return error;
}

const struct subcommand log_subcommand = {
	.name = "log",
	.main = log_main,
	.max_args = 1,
	.usage = "[OPTIONS] [NAME]",
	.summary = "Show the lock history",
	.notes = "WHEN is a duration (12h, '1 hour ago'), a time (03:00), a date (2026-12-24),\n"
		 "both (2026-12-24T03:00), 'today' or 'yesterday'.\n",
	.examples = "  redmutex --user log build --since yesterday\n",
};
