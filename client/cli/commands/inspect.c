/* SPDX-License-Identifier: MIT */
/* The commands that show the state of locks: exists, info, list */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"

/* ---- exists ---- */

static int exists_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	int is_locked, error;

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	error = redmutex_exists(inv->conn.rm, inv->name, &is_locked);
	if (error < 0)
		return error;
	if (json)
		printf("{\"exists\":%s}\n", is_locked ? "true" : "false");
	return is_locked ? EXIT_DONE : EXIT_FREE;
}

const struct subcommand exists_subcommand = {
	.name = "exists",
	.main = exists_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[--json] NAME",
	.summary = "Exit with 0 if a lock is held on any host, or with 1 if not",
	.examples = "  redmutex exists backup && echo \"a backup is running\"\n",
};

/* ---- info ---- */

static void print_holder(const char *title, const struct redmutex_info *info)
{
	const char *job = job_of_holder(info);

	printf("%s: %s\n", title, info_holder(info, 0).s);
	if (job != NULL)
		printf("  %s\n", job);
}

static void print_info(const struct redmutex_info *info)
{
	print_holder(info->name, info);
	if (info->waiters >= 0)
		printf("waiting here: %jd\n", (intmax_t)info->waiters);
	if (info->ttl_ms >= 0)
		printf("left of its lease: %s\n", time_text(info->ttl_ms).s);
	if (info->fence >= 0)
		printf("fence: %jd\n", (intmax_t)info->fence);
	if (info->owner[0] != '\0')
		printf("owner: %s\n", info->owner);
	if (store_trouble(info))
		printf("trouble: %s\n", store_trouble(info));
}

static void json_info_with_slots(const struct redmutex_info *info,
				 const struct redmutex_info *slots, int n_slots)
{
	json_info(info);
	job_json(info);
	if (info->slots > 1) {
		fputs(",\"taken_slots\":[", stdout);
		for (int i = 0; i < n_slots; i++) {
			fputs(i > 0 ? "," : "", stdout);
			json_info(&slots[i]);
			job_json(&slots[i]);
			putchar('}');
		}
		putchar(']');
	}
	puts("}");
}

static int info_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const struct redmutex_info *slots;
	int n_slots, error;

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	error = redmutex_info(inv->conn.rm, inv->name, &info);
	if (error < 0)
		return error;
	n_slots = connection_list_slots(&inv->conn, &info, &slots);
	if (json) {
		json_info_with_slots(&info, slots, n_slots);
	} else {
		print_info(&info);
		for (int i = 0; i < n_slots; i++)
			print_holder(text_of("slot %jd", slots[i].slot).s, &slots[i]);
	}
	return n_slots < 0 ? n_slots : EXIT_DONE;
}

const struct subcommand info_subcommand = {
	.name = "info",
	.main = info_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[--json] NAME",
	.summary = "Show a lock's holder and waiters",
	.examples = "  redmutex --user info build\n",
};

/* ---- list ---- */

struct listing {
	bool has_heading;
	struct lock_table table;
};

static int compare_rows(const void *a, const void *b)
{
	const struct redmutex_info *x = a, *y = b;
	const int order = strcmp(x->name, y->name);

	/* Families come last. */
	if ((x->members >= 0) != (y->members >= 0))
		return x->members >= 0 ? 1 : -1;
	return order != 0 ? order : (x->slot > y->slot) - (x->slot < y->slot);
}

/* Sorts, prints and empties the table. A list that exceeds the table is printed in parts. */
static void print_rows(struct listing *listing)
{
	struct lock_table *table = &listing->table;

	qsort(table->rows, table->n, sizeof(*table->rows), compare_rows);
	if (!listing->has_heading)
		table_head(table, screen_width(STDOUT_FILENO));
	for (size_t i = 0; i < table->n; i++)
		table_row(table, &table->rows[i], job_of_holder(&table->rows[i]));
	listing->has_heading = true;
	table->n = 0;
}

static void collect_row(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	struct listing *listing = arg;

	(void)rm;
	if (listing->table.n == COUNT(listing->table.rows))
		print_rows(listing);
	listing->table.rows[listing->table.n++] = *info;
}

static int list_as_table(redmutex_t *rm, const char *pattern)
{
	static struct listing listing;
	const int error = redmutex_list(rm, pattern, collect_row, &listing);

	if (error == 0 && listing.table.n > 0)
		print_rows(&listing);
	return error;
}

static void json_row(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	(void)rm;
	json_array_next(arg);
	json_info(info);
	job_json(info);
	putchar('}');
}

static int list_as_json(redmutex_t *rm, const char *pattern)
{
	struct json_array array = {0};
	const int error = redmutex_list(rm, pattern, json_row, &array);

	if (error == 0)
		json_array_end(&array);
	return error;
}

static int list_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	return json ? list_as_json(inv->conn.rm, inv->name)
		    : list_as_table(inv->conn.rm, inv->name);
}

const struct subcommand list_subcommand = {
	.name = "list",
	.main = list_main,
	.max_args = 1,
	.usage = "[OPTIONS] [PATTERN]",
	.summary = "List held locks and their holders",
	.notes = "In PATTERN, * matches any text. 'ls' is short for 'list'.\n",
	.examples = "  redmutex --user list\n"
		    "  redmutex list --all 'job-*'\n",
};
