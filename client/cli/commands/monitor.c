/* SPDX-License-Identifier: MIT */
/* The commands for monitoring: stats, ping */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "proto/basics.h"

/* ---- stats ---- */

/* True if the text is a valid number in JSON. A version such as 0.4.0 is not. */
static bool is_number(const char *value)
{
	const char *rest = value + (value[0] == '0' ? 1 : strspn(value, "0123456789"));

	if (rest > value && rest[0] == '.' && rest[1] != '\0')
		rest += 1 + strspn(rest + 1, "0123456789");
	return rest > value && *rest == '\0';
}

static void print_metric(redmutex_t *, const char *metric, const char *value, void *)
{
	printf("%s %s\n", metric, value);
}

static void json_metric(redmutex_t *, const char *metric, const char *value, void *arg)
{
	bool *begun = arg;

	putchar(*begun ? ',' : '{');
	*begun = true;
	json_string(metric);
	putchar(':');
	if (is_number(value))
		fputs(value, stdout);
	else
		json_string(value);
}

static int stats_main(struct invocation *inv)
{
	bool json = false, begun = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	connection_open_checked(&inv->conn);
	error = redmutex_stats_with_jobs(inv->conn.rm, json ? json_metric : print_metric, &begun);
	if (error == 0 && json)
		puts(begun ? "}" : "{}");
	return error;
}

const struct subcommand stats_subcommand = {
	.name = "stats",
	.main = stats_main,
	.usage = "[--json]",
	.summary = "Print the daemon's metrics",
	.examples = "  redmutex stats | grep grants\n",
};

/* ---- ping ---- */

static int ping_main(struct invocation *inv)
{
	bool json = false;
	const struct option_spec specs[] = {
		OPT_TIME('w', "wait", &inv->conn.start_wait_ms, 0, TIME_MAX_MS,
			 "Wait up to TIME for the daemon to start"),
		OPT_JSON(&json),
	};
	int64_t begun_us, took_us;
	int error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	connection_open_checked(&inv->conn);
	begun_us = redmutex_now_us();
	error = redmutex_ping(inv->conn.rm);
	took_us = redmutex_now_us() - begun_us;
	if (error < 0)
		return error;
	if (json)
		printf("{\"ok\":true,\"us\":%jd}\n", (intmax_t)took_us);
	else
		printf("redmutexd replied in %.2f ms\n", (double)took_us / 1000);
	return EXIT_DONE;
}

const struct subcommand ping_subcommand = {
	.name = "ping",
	.main = ping_main,
	.usage = "[-w TIME] [--json]",
	.summary = "Check that the daemon responds",
	.examples = "  redmutex --user ping\n"
		    "  redmutex ping -w 60 && exec ./worker\n",
};
