/* SPDX-License-Identifier: MIT */
/* The commands for monitoring: check, stats, ping */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/holder.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "common/input.h"
#include "proto/basics.h"

/* ---- check ---- */

/* The exit statuses of monitoring plugins. */
enum check_status { CHECK_OK = 0, CHECK_WARNING = 1, CHECK_CRITICAL = 2, CHECK_UNKNOWN = 3 };

/* INT64_MAX: no limit */
struct check_limits {
	int64_t held_ms, waiters, age_ms;
	bool counts_all_hosts; /* for `waiters` */
};

struct verdict {
	enum check_status status;
	struct text text;
};

/*
 * Prints the status line, with / for each |: monitoring expects numbers after |.
 * Return: @status.
 */
static int print_verdict(enum check_status status, const char *name, const char *text)
{
	static const char *const words[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
	struct text line = visible(text_of("%s: %.512s: %s", words[status], name, text).s);

	for (char *bar = strchr(line.s, '|'); bar != NULL; bar = strchr(bar, '|'))
		*bar = '/';
	puts(line.s);
	return (int)status;
}

static struct verdict judge_lock(const struct check_limits *limits,
				 const struct redmutex_info *info,
				 const struct redmutex_info *slots, int n_slots)
{
	int64_t held_ms = info->held_ms; /* of the slot that has been held longest */
	bool untimed = info->locked == REDMUTEX_LOCKED && held_ms < 0 && info->slots <= 1;
	struct text text = info_holder(info, DETAIL_PUBLIC);
	const struct text trouble = store_trouble(info);
	struct text silent = silent_trouble(info);
	const int64_t n_waiters =
		limits->counts_all_hosts ? info_n_waiters(info) : count_or_zero(info->waiters);
	enum check_status status = CHECK_OK;

	for (int i = 0; i < n_slots; i++) {
		if (slots[i].resting_ms >= 0)
			continue;
		if (slots[i].silent_ms >= 0)
			silent = silent_trouble(&slots[i]);
		if (slots[i].held_ms > held_ms)
			held_ms = slots[i].held_ms;
		if (slots[i].held_ms < 0)
			untimed = true;
	}
	if (trouble.s[0] != '\0' || silent.s[0] != '\0' ||
	    (held_ms > limits->held_ms && !info_in_cooldown(info)))
		status = CHECK_CRITICAL;
	else if (n_waiters > limits->waiters)
		status = CHECK_WARNING;

	text_add(&text, ", %jd waiting", n_waiters);
	if (!limits->counts_all_hosts && info->waiters_elsewhere > 0)
		text_add(&text, " on this host and %jd on other hosts", info->waiters_elsewhere);
	if (trouble.s[0] != '\0')
		text_add(&text, "; %s", trouble.s);
	else if (silent.s[0] != '\0')
		text_add(&text, "; %s", silent.s);
	else if (status == CHECK_CRITICAL)
		text_add(&text, "; held longer than %s", time_text(limits->held_ms).s);
	else if (status == CHECK_WARNING)
		text_add(&text, "; more than %jd waiting", limits->waiters);
	else if (untimed && !info_in_cooldown(info) && limits->held_ms != INT64_MAX)
		text_add(&text, "; hold time unknown");
	return (struct verdict){status, text};
}

static struct verdict judge_age(redmutex_t *rm, const char *name, int64_t max_age_ms)
{
	int64_t age_ms = 0, covered_ms = 0;
	const int error = redmutex_last_success(rm, name, &age_ms, &covered_ms);
	struct verdict verdict = {.status = CHECK_UNKNOWN};

	if (error < 0) {
		verdict.text = text_of("%s", error_reason(name, error, redmutex_error_text(NULL)));
	} else if (age_ms > max_age_ms && covered_ms == 0) {
		verdict.text = text_of("a recorded success lies in the future; check the clock");
	} else if (age_ms > max_age_ms && covered_ms < max_age_ms) {
		verdict.text =
			text_of("no success in the last %s, and the history goes back no further",
				time_text(covered_ms).s);
	} else if (age_ms == INT64_MAX) {
		verdict.status = CHECK_CRITICAL;
		verdict.text = text_of("no success recorded");
	} else {
		verdict.status = age_ms > max_age_ms ? CHECK_CRITICAL : CHECK_OK;
		verdict.text = text_of("last success %s ago", time_text(age_ms).s);
	}
	return verdict;
}

/* Mentions the state of the lock only if that is a problem, too. */
static struct verdict combine(struct verdict age, struct verdict lock)
{
	if (lock.status == CHECK_OK)
		return age;
	if (lock.status == CHECK_CRITICAL || age.status == CHECK_OK)
		age.status = lock.status;
	text_add(&age.text, "; %s", lock.text.s);
	return age;
}

/* Whoever checks a host after its reboot must not take it for one that is back in service. */
static void note_drain(redmutex_t *, const char *key, const char *value, void *arg)
{
	struct verdict *verdict = arg;

	/* The daemon sends the phase after the time. */
	if (strcmp(key, "drain_phase") == 0 && strcmp(value, "waiting") == 0)
		text_add(&verdict->text, ", and is still waiting for jobs");
	if (strcmp(key, "drained") != 0)
		return;
	text_add(&verdict->text, "; a drain of this host lasts another %s",
		 duration_left(strtoll(value, NULL, 10)).s);
	if (verdict->status == CHECK_OK)
		verdict->status = CHECK_WARNING;
}

static int print_unknown(const char *name, int error, const char *text)
{
	return print_verdict(CHECK_UNKNOWN, name, error_reason(name, error, text));
}

/* NRPE and most other monitors show only standard output. */
static int check_usage_failed(const char *problem)
{
	if (!isatty(STDOUT_FILENO))
		print_verdict(CHECK_UNKNOWN, "redmutex check", problem);
	return CHECK_UNKNOWN;
}

static int check_main(struct invocation *inv)
{
	struct check_limits limits = {
		.held_ms = INT64_MAX, .waiters = INT64_MAX, .age_ms = INT64_MAX};
	const struct option_spec specs[] = {
		OPT_TIME(0, "max-age", &limits.age_ms, 0, TIME_MAX_MS,
			 "Report CRITICAL if no job has succeeded within TIME"),
		OPT_TIME(0, "max-held", &limits.held_ms, 0, TIME_MAX_MS,
			 "Report CRITICAL if the lock is held for longer than TIME"),
		OPT_NUMBER(0, "max-waiters", &limits.waiters, "N", 0, INT32_MAX,
			   "Report WARNING if there are more than N waiters"),
	};
	struct connection *conn = &inv->conn;
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const struct redmutex_info *slots;
	const struct exchange *ping;
	struct verdict verdict;
	int n_slots, error;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	/* Not connection_open(): every failure is a verdict on standard output. */
	error = connection_try(conn);
	/* The daemon for a URL starts only if it can log in, so this is how an outage shows. */
	if (error == REDMUTEX_ECONNECT && conn->url != NULL)
		return print_verdict(CHECK_CRITICAL, inv->name, redmutex_error_text(NULL));
	if (error < 0)
		return print_unknown(inv->name, error, redmutex_error_text(NULL));
	ping = connection_ping(conn);
	if (ping->error < 0)
		return print_unknown(inv->name, ping->error, ping->text);
	error = redmutex_info(conn->rm, inv->name, &info);
	if (error < 0)
		return print_unknown(inv->name, error, redmutex_error_text(NULL));
	n_slots = connection_list_slots(conn, &info, &slots);
	if (n_slots < 0)
		return print_unknown(inv->name, n_slots, redmutex_error_text(NULL));
	/* With a URL, this command usually has a daemon of its own, where nobody waits. */
	limits.counts_all_hosts = conn->url != NULL;
	verdict = judge_lock(&limits, &info, slots, n_slots);
	if (limits.age_ms != INT64_MAX)
		verdict = combine(judge_age(conn->rm, inv->name, limits.age_ms), verdict);
	if (conn->url == NULL)
		redmutex_status(conn->rm, note_drain, &verdict);
	if (info.locked != REDMUTEX_LOCKED && strchr(inv->name, '*') != NULL)
		text_add(&verdict.text, "; the name was taken literally, not as a pattern");
	return print_verdict(verdict.status, inv->name, verdict.text.s);
}

const struct subcommand check_subcommand = {
	.name = "check",
	.main = check_main,
	.min_args = 1,
	.max_args = 1,
	.usage_failed = check_usage_failed,
	.usage = "[OPTIONS] NAME",
	.summary = "Check the health of a lock, for Nagios or Icinga",
	.notes = "Exit status: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.\n",
	.examples = "  redmutex check --max-held 2h --max-waiters 5 backup\n",
};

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
