/* SPDX-License-Identifier: MIT */
/* The commands that find locks in use: exists, list */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/lock_table.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/terminal.h"
#include "proto/basics.h"

/* ---- exists ---- */

static int exists_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	int is_locked, error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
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
	.summary = "Check whether a lock is held on any host",
	.notes = "Exits with status 0 if the lock is held, or 1 if it is not.\n",
	.examples = "  redmutex exists backup && echo \"a backup is running\"\n",
};

/* ---- list ---- */

constexpr int COOLDOWNS_SHOWN = 10;

struct listing {
	bool all;	    /* also locks that are free, and every cooldown */
	bool all_hosts;	    /* also locks that only other hosts use */
	bool names_only;    /* for scripts and completion */
	size_t n_cooldowns; /* without waiters; only the first ones get a row */
	struct text_table table;
	struct lock_batch batch;
};

static int compare_names(const void *a, const void *b)
{
	const struct lock_entry *x = a, *y = b;

	return strcmp(x->lock.name, y->lock.name);
}

/* Sorts, prints and empties the batch. */
static void print_batch(struct listing *listing)
{
	struct lock_batch *batch = &listing->batch;

	qsort(batch->entries, batch->n, sizeof(*batch->entries), compare_names);
	for (size_t i = 0; i < batch->n; i++) {
		if (listing->names_only)
			names_print(batch->entries[i].lock.name);
		else
			lock_table_add_lock(&listing->table, &batch->entries[i], DETAIL_ACTIVITY);
	}
	table_flush(&listing->table);
	batch->n = 0;
}

static bool shows_all_cooldowns(const struct listing *listing)
{
	return listing->all || listing->names_only;
}

/* Counts cooldowns, which could bury the held locks. Return: true if the item gets no row. */
static bool omit_cooldown(struct listing *listing, const struct redmutex_info *item)
{
	if (shows_all_cooldowns(listing) || !info_is_quiet_cooldown(item))
		return false;
	listing->n_cooldowns++;
	return listing->n_cooldowns > COOLDOWNS_SHOWN;
}

static void collect_item(redmutex_t *, const struct redmutex_info *item, void *arg)
{
	struct listing *listing = arg;

	if (!listing->all && item->slot <= 0 && lock_is_idle(item))
		return;
	if (omit_cooldown(listing, item))
		return;
	if (lock_batch_is_full(&listing->batch, item))
		print_batch(listing);
	lock_batch_add(&listing->batch, item);
}

/* The settings of the daemon's sections that affect the result of a LIST. */
struct list_scope {
	bool is_pattern, is_any_name; /* the current section */
	bool has_shared_pattern; /* other hosts may hold locks that this daemon does not know */
	bool has_bare_keys;	 /* every key of a database has the name of a lock */
};

static void note_section(redmutex_t *, const char *key, const char *value, void *arg)
{
	struct list_scope *scope = arg;

	if (strcmp(key, "section") == 0) {
		scope->is_pattern = strchr(value, '*') != NULL;
		scope->is_any_name = strcmp(value, "*") == 0;
	} else if (strcmp(key, "key") == 0) {
		scope->has_shared_pattern |= scope->is_pattern;
		scope->has_bare_keys |= scope->is_any_name && strcmp(value, "{name}") == 0;
	}
}

static struct list_scope read_scope(redmutex_t *rm)
{
	struct list_scope scope = {0};

	return redmutex_status(rm, note_section, &scope) == 0 ? scope : (struct list_scope){0};
}

/* True if Redis may have locks and cooldowns that the daemon has not listed. */
static bool listing_is_partial(redmutex_t *rm, const struct listing *listing)
{
	return !listing->all_hosts && read_scope(rm).has_shared_pattern;
}

static void print_omitted(size_t n, bool is_partial)
{
	printf("%s%zu more %s done or cooling down; use --all%s to list %s.\n",
	       is_partial ? "At least " : "", n, n == 1 ? "lock is" : "locks are",
	       is_partial ? " --all-hosts" : "", n == 1 ? "it" : "them");
}

static int list_as_text(redmutex_t *rm, const char *pattern, struct listing *listing)
{
	const unsigned flags = (listing->all_hosts ? REDMUTEX_LIST_ALL_HOSTS : 0) |
			       (shows_all_cooldowns(listing) ? 0 : REDMUTEX_LIST_COUNT_COOLDOWNS);
	int64_t n_omitted;
	bool is_partial;
	int error;

	listing->table = lock_table_init(screen_width(STDOUT_FILENO));
	error = redmutex_list_with(rm, pattern, flags, collect_item, listing, &n_omitted);
	if (error < 0)
		return error;
	print_batch(listing);
	listing->n_cooldowns += (size_t)n_omitted;
	if (listing->n_cooldowns > COOLDOWNS_SHOWN)
		print_omitted(listing->n_cooldowns - COOLDOWNS_SHOWN,
			      listing_is_partial(rm, listing));
	if (listing->table.has_heading || listing->names_only)
		return EXIT_DONE;
	is_partial = listing_is_partial(rm, listing);
	printf("No %slocks are %s%s.\n", pattern != NULL ? "matching " : "",
	       listing->all ? "configured or held" : "held", is_partial ? " on this host" : "");
	if (is_partial && isatty(STDOUT_FILENO))
		puts("hint: add --all-hosts to include other hosts");
	return EXIT_DONE;
}

static void json_row(redmutex_t *, const struct redmutex_info *info, void *arg)
{
	json_array_next(arg);
	json_info(info);
	job_json(info);
	putchar('}');
}

static int list_as_json(redmutex_t *rm, const char *pattern, bool all_hosts)
{
	struct json_array array = {0};
	const unsigned flags = all_hosts ? REDMUTEX_LIST_ALL_HOSTS : 0;
	const int error = redmutex_list_with(rm, pattern, flags, json_row, &array, NULL);

	if (error == 0)
		json_array_end(&array);
	return error;
}

static int list_main(struct invocation *inv)
{
	static struct listing listing;
	bool json = false;
	const struct option_spec specs[] = {
		OPT_BOOL('a', "all", &listing.all,
			 "Include free configured locks, and all cooldowns"),
		OPT_BOOL(0, "all-hosts", &listing.all_hosts,
			 "Include locks used only on other hosts"),
		OPT_BOOL(0, "names", &listing.names_only, "Print only the names"),
		OPT_JSON(&json),
	};

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (json && listing.names_only)
		usage_error(inv, "--names and --json cannot be used together");
	/* The daemon of a URL serves only one unit or terminal, which is too narrow a view. */
	listing.all_hosts |= inv->conn.url != NULL;
	connection_open_checked(&inv->conn);
	if (listing.all_hosts && read_scope(inv->conn.rm).has_bare_keys)
		print_notice("warning: the locks' keys have no prefix, so an entry without a known "
			     "holder may be other data, which 'break' would delete");
	if (json)
		return list_as_json(inv->conn.rm, inv->name, listing.all_hosts);
	return list_as_text(inv->conn.rm, inv->name, &listing);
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
