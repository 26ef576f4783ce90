/* SPDX-License-Identifier: MIT */
/* redmutex jobs: the state of each scheduled job, with the problems first */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/job_state.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/names.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "client/cli/time_zone.h"
#include "proto/basics.h"

/* The daemon bounds the number of jobs. Their strings are owned. */
struct job_list {
	struct redmutex_job *jobs;
	size_t n, size;
};

static void collect_job(redmutex_t *, const struct redmutex_job *job, void *arg)
{
	struct job_list *list = arg;
	struct redmutex_job copy = *job;

	if (list->n == list->size) {
		list->size = 2 * list->size + 16;
		list->jobs = check_allocation(reallocarray(list->jobs, list->size, sizeof(copy)));
	}
	copy.name = check_allocation(strdup(job->name));
	copy.state = check_allocation(strdup(job->state));
	list->jobs[list->n++] = copy;
}

static void job_list_deinit(struct job_list *list)
{
	for (size_t i = 0; i < list->n; i++) {
		free((char *)list->jobs[i].name);
		free((char *)list->jobs[i].state);
	}
	free(list->jobs);
}

static int compare_jobs(const void *a, const void *b)
{
	const struct redmutex_job *x = a, *y = b;
	const int by_severity = (int)job_severity(y) - (int)job_severity(x);

	return by_severity != 0 ? by_severity : strcmp(x->name, y->name);
}

static void add_row(struct text_table *table, const struct redmutex_job *job)
{
	static const char *const colours[] = {[JOB_IS_FINE] = ROW_PLAIN,
					      [JOB_HAS_PROBLEM] = ROW_YELLOW,
					      [JOB_HAS_MISSED] = ROW_RED};
	struct text state = printable(job->state), success = text_of("none");

	if (job->held_ms >= 0)
		text_add(&state, " %s", time_text(job->held_ms).s);
	if (job->success_age_ms >= 0)
		success = text_of("%s ago", time_text(job->success_age_ms).s);
	table_append(table, colours[job_severity(job)],
		     (const char *[]){visible(job->name).s, state.s, success.s,
				      job_time_text(job->due_ms).s, job_problem(job).s});
}

static void print_table(const struct job_list *list)
{
	static const struct table_column columns[] = {
		{"NAME", COLUMN_NAME},		{"STATE", 0},
		{"LAST SUCCESS", COLUMN_MINOR}, {"DUE", 0},
		{"PROBLEM", COLUMN_OPTIONAL},
	};
	struct text_table table = {.columns = columns,
				   .n_columns = ARRAY_SIZE(columns),
				   .width = screen_width(STDOUT_FILENO)};
	bool needs_hint = false;

	for (size_t i = 0; i < list->n; i++) {
		add_row(&table, &list->jobs[i]);
		needs_hint |= job_may_be_false_alarm(&list->jobs[i]);
	}
	table_flush(&table);
	if (needs_hint && isatty(STDOUT_FILENO))
		puts("hint: " JOB_REMOVED_HINT ";\n      " JOB_SLOWER_HINT);
}

static void print_names(const struct job_list *list)
{
	for (size_t i = 0; i < list->n; i++)
		names_print(list->jobs[i].name);
}

static void print_json(const struct job_list *list)
{
	struct json_array array = {0};

	for (size_t i = 0; i < list->n; i++) {
		const struct redmutex_job *job = &list->jobs[i];

		json_array_next(&array);
		fputs("{\"name\":", stdout);
		json_string(job->name);
		json_text("state", job->state);
		json_text("problem", job_problem(job).s);
		json_number("due_ms", job->due_ms);
		json_number("deadline_ms", job->deadline_ms);
		json_number("success_age_ms", job->success_age_ms);
		json_number("held_ms", job->held_ms);
		putchar('}');
	}
	json_array_end(&array);
}

static int jobs_main(struct invocation *inv)
{
	bool json = false, names_only = false;
	const struct option_spec specs[] = {
		OPT_BOOL(0, "names", &names_only, "Print only the names"),
		OPT_JSON(&json),
	};
	struct job_list list = {0};
	int result;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (json && names_only)
		usage_error(inv, "--names and --json cannot be used together");
	connection_open_checked(&inv->conn);
	time_zone_enter(NULL);
	result = jobs_find(inv->conn.rm, inv->name, collect_job, &list);
	if (list.n > 0)
		qsort(list.jobs, list.n, sizeof(*list.jobs), compare_jobs);
	/* If one store has failed, people still get to see the jobs of the others. */
	if (names_only)
		print_names(&list);
	else if (!json && list.n > 0)
		print_table(&list);
	else if (json && result >= 0)
		print_json(&list);
	else if (result >= 0)
		printf("No %sjob has been started with 'run --once-per'.\n",
		       inv->name != NULL ? "matching " : "");
	job_list_deinit(&list);
	if (result > 0)
		print_notice("warning: there are too many jobs to record them all" HINT
			     "remove old ones with 'redmutex forget NAME'");
	if (result >= 0)
		return EXIT_DONE;
	/* The library calls all jobs `*`. */
	return report_error(inv->conn.user, NULL, result,
			    error_reason("*", result, redmutex_error_text(NULL)));
}

const struct subcommand jobs_subcommand = {
	.name = "jobs",
	.main = jobs_main,
	.max_args = 1,
	.usage = "[OPTIONS] [PATTERN]",
	.summary = "Show whether each scheduled job has run, on any host",
	.notes = "Lists the jobs of 'run --once-per', with the problems first. In PATTERN,\n"
		 "* matches any text. To get an alert, use 'redmutex check'.\n",
	.examples = "  redmutex jobs\n"
		    "  redmutex jobs --json 'backup-*'\n",
};
