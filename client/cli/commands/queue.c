/* SPDX-License-Identifier: MIT */
/* redmutex queue and cancel: list the waiters for one lock or for all, and remove one */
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

static void on_waiter(redmutex_t *rm, const struct redmutex_info *waiter, void *arg)
{
	struct queue_output *output = arg;

	(void)rm;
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

static void collect_name(redmutex_t *rm, const struct redmutex_info *item, void *arg)
{
	struct name_list *list = arg;

	(void)rm;
	if (item->members >= 0 || item->slot > 0)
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

/* Asks for the queue of every lock, since one without waiters may still have kept positions. */
static int read_all_queues(const struct connection *conn, struct queue_output *output)
{
	redmutex_t *rm = conn->rm;
	struct name_list list = {NULL, 0, 0};
	int error = conn->url != NULL ? redmutex_list_all_hosts(rm, NULL, collect_name, &list)
				      : redmutex_list(rm, NULL, collect_name, &list);

	if (list.n > 0)
		qsort(list.names, list.n, sizeof(*list.names), compare_names);
	for (size_t i = 0; i < list.n; i++) {
		output->name = list.names[i];
		if (error == 0)
			error = redmutex_queue_all_hosts(rm, list.names[i], on_waiter, output);
		if (error == REDMUTEX_EUNKNOWN_MUTEX) /* a reload has removed it */
			error = 0;
		free(list.names[i]);
	}
	output->name = "";
	free(list.names);
	return error;
}

static int queue_main(struct invocation *inv)
{
	struct queue_output output = {.name = "",
				      .table = {.columns = columns, .n_columns = COUNT(columns)}};
	const struct option_spec specs[] = {OPT_JSON(&output.json)};
	int error;

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	if (inv->name != NULL)
		error = redmutex_queue_all_hosts(inv->conn.rm, inv->name, on_waiter, &output);
	else
		error = read_all_queues(&inv->conn, &output);
	output.table.width = screen_width(STDOUT_FILENO);
	table_flush(&output.table);
	if (error == 0 && output.json)
		json_array_end(&output.array);
	else if (error == 0 && !output.table.has_heading && isatty(STDOUT_FILENO))
		puts("No waiters."); /* scripts test for empty output */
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

static int cancel_main(struct invocation *inv)
{
	struct redmutex_info removed = REDMUTEX_INFO_INIT;
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	int64_t position;
	int error;

	subcommand_parse(inv, specs, COUNT(specs));
	position = parse_position(inv, inv->args[1]);
	connection_open_checked(&inv->conn);
	error = redmutex_dequeue(inv->conn.rm, inv->name, position, &removed);
	if (error < 0)
		return error;
	if (json) {
		json_waiter("", &removed);
		putchar('\n');
	} else {
		print_cancelled(&removed);
	}
	return EXIT_DONE;
}

const struct subcommand cancel_subcommand = {
	.name = "cancel",
	.main = cancel_main,
	.min_args = 2,
	.max_args = 2,
	.usage = "[--json] NAME POSITION",
	.summary = "Remove a waiter or a kept position from the queue",
	.notes = "'redmutex queue NAME' shows the positions. Only root, the daemon's user and\n"
		 "members of admin_group can cancel the waiters of other users.\n",
	.examples = "  redmutex --user cancel build 2\n",
};
