/* SPDX-License-Identifier: MIT */
/* redmutex queue and cancel: list the waiters for one lock or for all, and remove some */
#include "config.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/holder.h"
#include "client/cli/job.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "proto/basics.h"

static const struct table_column columns[] = {
	{"NAME", COLUMN_NAME | COLUMN_OPTIONAL},
	{"POS", 0},
	{"USER", COLUMN_MINOR},
	{"PID", COLUMN_MINOR},
	{"WAITED", 0},
	{"SLOTS", COLUMN_OPTIONAL},
	{"PRIORITY", COLUMN_OPTIONAL},
	{"MODE", COLUMN_OPTIONAL},
	{"KEPT", COLUMN_OPTIONAL},
	{"COMMAND", 0},
};

struct queue_output {
	bool json;
	const char *name; /* shown with each waiter if several queues are listed; else "" */
	struct json_array array;
	struct text_table table;
};

/* ---- waiters ---- */

static void json_waiter(const char *name, const struct redmutex_info *waiter)
{
	/* A waiter on another host has no position here. */
	printf("{\"place\":%s", waiter->place > 0 ? text_of("%jd", waiter->place).s : "null");
	json_text("name", name);
	json_number("waited_ms", waiter->waited_ms);
	json_number("away_ms", waiter->away_ms);
	json_number("priority", waiter->priority);
	json_number("take", waiter->take);
	json_number("pid", waiter->pid);
	json_number("uid", waiter->uid);
	json_text("host", waiter->host);
	json_text("user", waiter->user);
	json_text("comm", waiter->comm);
	json_text("note", waiter->note);
	json_text("mode", waiter->mode == REDMUTEX_MODE_SHARED ? "shared" : "");
	job_json(waiter);
	putchar('}');
}

static struct text positive(int64_t number)
{
	return number > 0 ? text_of("%jd", number) : (struct text){""};
}

static void add_waiter(struct queue_output *output, const struct redmutex_info *waiter)
{
	struct text kept = {""};
	struct party party;

	party_describe(&party, waiter, DETAIL_COMMAND);
	if (waiter->place <= 0 && party.user.s[0] == '\0')
		party.user = text_of("(remote)");
	if (waiter->away_ms >= 0)
		kept = text_of("%s left", time_text(waiter->away_ms).s);
	table_append(&output->table, waiter->away_ms >= 0 ? ROW_DIM : ROW_PLAIN,
		     (const char *[]){visible(output->name).s, positive(waiter->place).s,
				      party.user.s, positive(party.pid).s,
				      time_text(waiter->waited_ms).s, positive(waiter->take).s,
				      positive(waiter->priority).s,
				      waiter->mode == REDMUTEX_MODE_SHARED ? "shared" : "", kept.s,
				      party_summary(&party).s});
}

static void on_waiter(redmutex_t *, const struct redmutex_info *waiter, void *arg)
{
	struct queue_output *output = arg;

	if (output->json) {
		json_array_next(&output->array);
		json_waiter(output->name, waiter);
	} else {
		add_waiter(output, waiter);
	}
}

/* ---- all queues ---- */

struct name_list {
	char **names;
	size_t n, size;
};

static void collect_name(redmutex_t *, const struct redmutex_info *item, void *arg)
{
	struct name_list *list = arg;

	if (item->members >= 0 || item->slot > 0)
		return;
	if (info_is_quiet_cooldown(item))
		return;
	if (list->n == list->size) {
		list->size = 2 * list->size + 16;
		list->names =
			check_allocation(realloc(list->names, list->size * sizeof(*list->names)));
	}
	list->names[list->n++] = check_allocation(strdup(item->name));
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

static int read_all_queues(const struct connection *conn, struct queue_output *output)
{
	redmutex_t *rm = conn->rm;
	struct name_list list = {NULL, 0, 0};
	const unsigned flags =
		REDMUTEX_LIST_CONTENDED | (conn->url != NULL ? REDMUTEX_LIST_ALL_HOSTS : 0);
	int error = redmutex_list_with(rm, NULL, flags, collect_name, &list, NULL);

	if (list.n > 0)
		qsort(list.names, list.n, sizeof(*list.names), compare_names);
	for (size_t i = 0; i < list.n && error == 0; i++) {
		if (i > 0 && strcmp(list.names[i], list.names[i - 1]) == 0)
			continue;
		output->name = list.names[i];
		error = redmutex_queue_all_hosts(rm, list.names[i], on_waiter, output);
		if (error == REDMUTEX_EUNKNOWN_MUTEX) /* a reload has removed it */
			error = 0;
	}
	output->name = "";
	for (size_t i = 0; i < list.n; i++)
		free(list.names[i]);
	free(list.names);
	return error;
}

static int queue_main(struct invocation *inv)
{
	struct queue_output output = {
		.name = "", .table = {.columns = columns, .n_columns = ARRAY_SIZE(columns)}};
	const struct option_spec specs[] = {OPT_JSON(&output.json)};
	bool is_empty_table;
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	connection_open_checked(&inv->conn);
	if (inv->name != NULL)
		error = redmutex_queue_all_hosts(inv->conn.rm, inv->name, on_waiter, &output);
	else
		error = read_all_queues(&inv->conn, &output);
	output.table.width = screen_width(STDOUT_FILENO);
	table_flush(&output.table);
	if (error == 0 && output.json)
		json_array_end(&output.array);
	is_empty_table = error == 0 && !output.json && !output.table.has_heading;
	if (is_empty_table && isatty(STDOUT_FILENO))
		puts("No waiters."); /* scripts test for empty output */
	if (is_empty_table && inv->name != NULL)
		names_warn_if_pattern(inv->name);
	return error;
}

const struct subcommand queue_subcommand = {
	.name = "queue",
	.main = queue_main,
	.max_args = 1,
	.usage = "[--json] [NAME]",
	.summary = "List the waiters for one lock or all locks",
	.examples = "  redmutex --user queue build\n",
};

/* ---- cancel ---- */

static int64_t parse_position(const struct invocation *inv, const char *word)
{
	char *end;
	const long long position = strtoll(word, &end, 10);

	if (*end != '\0' || position < 1 || position > INT32_MAX)
		usage_error(inv,
			    "invalid position '%s'" HINT
			    "use a number from the POS column of 'redmutex queue'",
			    word);
	return position;
}

/* Names what was removed, since the queue may have moved since the user saw it. */
static void print_cancelled(const struct redmutex_info *waiter)
{
	struct party party;

	party_describe(&party, waiter, detail_for(STDOUT_FILENO));
	printf("%s: cancelled %s %jd: %s%s%s\n", visible(waiter->name).s,
	       waiter->away_ms >= 0 ? "kept position" : "waiter", (intmax_t)waiter->place,
	       party_name(&party).s, party.note.s[0] != '\0' ? ": " : "", party.note.s);
}

/* A waiter to remove. */
struct target {
	int64_t position;
	int64_t pid; /* as the daemon reports it; 0: not known, as for a kept position */
	struct redmutex_info listed; /* the waiter exits once it is cancelled */
};

/* The waiters that the arguments select, from the front of the queue to its end. */
struct selection {
	const struct invocation *inv;
	int64_t pid; /* from --pid; 0: not given */
	struct target *targets;
	size_t n;
};

static bool has_position(const struct invocation *inv, int64_t position)
{
	for (int i = 1; i < inv->n_args; i++)
		if (parse_position(inv, inv->args[i]) == position)
			return true;
	return false;
}

/* After a restart, the daemon knows the guard of `run`, whereas the table shows its front. */
static bool has_pid(const struct redmutex_info *waiter, int64_t pid)
{
	struct party party;

	if (waiter->pid == pid)
		return true;
	party_describe(&party, waiter, DETAIL_PUBLIC);
	return party.pid == pid;
}

static void select_waiter(redmutex_t *, const struct redmutex_info *waiter, void *arg)
{
	struct selection *selection = arg;

	if (selection->pid > 0 ? !has_pid(waiter, selection->pid)
			       : !has_position(selection->inv, waiter->place))
		return;
	selection->targets = check_allocation(
		realloc(selection->targets, (selection->n + 1) * sizeof(*selection->targets)));
	selection->targets[selection->n] =
		(struct target){waiter->place, count_or_zero(waiter->pid), *waiter};
	job_remember(&selection->targets[selection->n++].listed);
}

/* Exits unless each argument has selected a waiter. */
static void check_selection(const struct selection *selection)
{
	const struct invocation *inv = selection->inv;
	const int status = redmutex_exit_status(REDMUTEX_EUNLOCK_FAIL);

	if (selection->pid > 0 && selection->n == 0)
		die(status, "'%s': no waiter with pid %jd", inv->name, selection->pid);
	for (int i = 1; i < inv->n_args; i++) {
		const int64_t position = parse_position(inv, inv->args[i]);
		size_t k = 0;

		while (k < selection->n && selection->targets[k].position != position)
			k++;
		if (k == selection->n)
			die(status, "'%s': no waiter at position %jd", inv->name, position);
	}
}

static int cancel_target(const struct invocation *inv, struct target target, bool json)
{
	struct redmutex_info removed = REDMUTEX_INFO_INIT;
	const int error = redmutex_dequeue_pid(inv->conn.rm, inv->name, target.position, target.pid,
					       &removed);

	if (error < 0)
		return error;
	if (json) {
		if (removed.command[0] == '\0' && removed.pid == target.listed.pid) {
			strcpy(removed.command, target.listed.command);
			strcpy(removed.directory, target.listed.directory);
		}
		json_waiter("", &removed);
		putchar('\n');
	} else {
		print_cancelled(&removed);
	}
	return EXIT_DONE;
}

static int cancel_main(struct invocation *inv)
{
	struct selection selection = {.inv = inv};
	bool json = false;
	const struct option_spec specs[] = {
		OPT_NUMBER(0, "pid", &selection.pid, "PID", 1, INT32_MAX,
			   "Remove the waiters of process PID instead"),
		OPT_JSON(&json),
	};
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (selection.pid > 0 && inv->n_args > 1)
		usage_error(inv, "cannot specify both --pid and a position");
	if (selection.pid == 0 && inv->n_args == 1)
		usage_error(inv, "missing position or --pid");
	for (int i = 1; i < inv->n_args; i++)
		parse_position(inv, inv->args[i]);
	connection_open_checked(&inv->conn);
	if (inv->n_args == 2 && !json)
		return cancel_target(
			inv, (struct target){.position = parse_position(inv, inv->args[1])}, json);
	error = redmutex_queue(inv->conn.rm, inv->name, select_waiter, &selection);
	if (error == 0)
		check_selection(&selection);
	/* The last one goes first, so that the positions of the others stay the same. */
	while (error == 0 && selection.n > 0)
		error = cancel_target(inv, selection.targets[--selection.n], json);
	free(selection.targets);
	return error;
}

const struct subcommand cancel_subcommand = {
	.name = "cancel",
	.main = cancel_main,
	.min_args = 1,
	.max_args = INT_MAX,
	.usage = "[OPTIONS] NAME [POSITION...]",
	.summary = "Remove waiters or kept positions from the queue",
	.notes = "'redmutex queue NAME' shows the positions. Only root, the daemon's user and\n"
		 "members of admin_group can cancel the waiters of other users.\n",
	.examples = "  redmutex --user cancel build 2 3\n"
		    "  redmutex --user cancel build --pid 21490\n",
};
