/* SPDX-License-Identifier: MIT */
/* redmutex queue: the waiters for a lock */
#include "config.h"

#include <pwd.h>
#include <stdio.h>

#include "client/cli/commands/commands.h"
#include "client/cli/job.h"
#include "client/cli/json.h"

static void json_waiter(redmutex_t *rm, const struct redmutex_info *waiter, void *arg)
{
	(void)rm;
	json_array_next(arg);
	printf("{\"place\":%jd", (intmax_t)waiter->place);
	json_number("waited_ms", waiter->waited_ms);
	json_number("away_ms", waiter->away_ms);
	json_number("priority", waiter->priority);
	json_number("pid", waiter->pid);
	json_number("uid", waiter->uid);
	json_text("comm", waiter->comm);
	json_text("note", waiter->note);
	json_text("mode", waiter->mode == REDMUTEX_MODE_SHARED ? "shared" : "");
	job_json(waiter);
	putchar('}');
}

static void print_waiter(redmutex_t *rm, const struct redmutex_info *waiter, void *arg)
{
	const struct passwd *user = getpwuid((uid_t)waiter->uid);
	bool *has_heading = arg;
	const char *job;

	(void)rm;
	if (!*has_heading)
		puts("PLACE USER        WAITING PRIO     PID  COMMAND");
	*has_heading = true;
	printf("%5jd %-10s %8s %4jd %7s  %s", (intmax_t)waiter->place,
	       user != NULL ? user->pw_name : text_of("%jd", waiter->uid).s,
	       time_text(waiter->waited_ms).s, (intmax_t)waiter->priority,
	       waiter->pid > 0 ? text_of("%jd", waiter->pid).s : "-",
	       waiter->mode == REDMUTEX_MODE_SHARED ? "(shared) " : "");
	if (waiter->away_ms >= 0)
		printf("(away; the place is kept for %s more)\n", time_text(waiter->away_ms).s);
	else if ((job = job_text(waiter)) != NULL)
		puts(job);
	else /* other users see the program, or the note */
		puts(visible(waiter->note[0] != '\0' ? waiter->note : waiter->comm).s);
}

static int queue_main(struct invocation *inv)
{
	bool json = false, has_heading = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	struct json_array array = {0};
	int error;

	subcommand_parse(inv, specs, COUNT(specs));
	connection_open_checked(&inv->conn);
	if (!json)
		return redmutex_queue(inv->conn.rm, inv->name, print_waiter, &has_heading);
	error = redmutex_queue(inv->conn.rm, inv->name, json_waiter, &array);
	if (error == 0)
		json_array_end(&array);
	return error;
}

const struct subcommand queue_subcommand = {
	.name = "queue",
	.main = queue_main,
	.min_args = 1,
	.max_args = 1,
	.usage = "[--json] [NAME]",
	.summary = "List the waiters for one lock, or for all",
	.examples = "  redmutex --user queue build\n",
};
