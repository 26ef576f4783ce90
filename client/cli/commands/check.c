/* SPDX-License-Identifier: MIT */
/* redmutex check: one status line about a lock, the locks of a pattern, or all scheduled jobs */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/holder.h"
#include "client/cli/job_state.h"
#include "client/cli/lock_table.h"
#include "client/cli/message.h"
#include "client/cli/time_zone.h"
#include "common/input.h"
#include "proto/basics.h"

/* A holder that has not lasted this long may be in a crash loop. */
constexpr int LEADER_MIN_MS = 60000;
constexpr int PROBLEMS_SHOWN = 3;

/* The exit statuses of monitoring plugins. */
enum check_status { CHECK_OK = 0, CHECK_WARNING = 1, CHECK_CRITICAL = 2, CHECK_UNKNOWN = 3 };

/* INT64_MAX: no limit */
struct check_limits {
	int64_t held_ms, waiters, age_ms;
	/* Otherwise each host checks its own waiters, and a holder that does not tell its age. */
	bool counts_all_hosts;
	bool needs_leader;
};

static bool is_pattern(const char *name)
{
	return name != NULL && strchr(name, '*') != NULL;
}

/* ---- verdicts ---- */

struct verdict {
	enum check_status status;
	struct text text;
};

static int severity_of(enum check_status status)
{
	static const int severities[] = {
		[CHECK_OK] = 0, [CHECK_WARNING] = 1, [CHECK_UNKNOWN] = 2, [CHECK_CRITICAL] = 3};

	return severities[status];
}

/* Appends @text unless it is empty, and keeps the worse status. */
static void verdict_add(struct verdict *verdict, enum check_status status, const char *text)
{
	if (severity_of(status) > severity_of(verdict->status))
		verdict->status = status;
	if (text[0] != '\0')
		text_add(&verdict->text, "%s%s", verdict->text.s[0] != '\0' ? "; " : "", text);
}

static struct verdict verdict_of_error(const char *name, int error)
{
	return (struct verdict){
		CHECK_UNKNOWN, text_of("%s", error_reason(name, error, redmutex_error_text(NULL)))};
}

/* The verdicts on many locks or jobs, of which the line has room for only a few. */
struct findings {
	const struct check_limits *limits;
	bool is_all_jobs; /* no lock is judged, so --max-held applies to the jobs */
	size_t n_listed;  /* the items of LIST, also idle locks and sections */
	size_t n_judged, n_problems;
	struct verdict worst[PROBLEMS_SHOWN]; /* the worst first */
	bool may_be_false_alarm;
	struct text a_job; /* the name of any one that was judged */
};

static bool is_shown_before(const struct verdict *a, const struct verdict *b)
{
	if (a->status != b->status)
		return severity_of(a->status) > severity_of(b->status);
	return strcmp(a->text.s, b->text.s) < 0;
}

static void findings_add(struct findings *findings, struct verdict problem)
{
	for (size_t i = 0; i < PROBLEMS_SHOWN; i++) {
		const struct verdict displaced = findings->worst[i];

		if (!is_shown_before(&problem, &displaced))
			continue;
		findings->worst[i] = problem;
		problem = displaced;
	}
	findings->n_problems++;
}

static void findings_report(const struct findings *findings, struct verdict *verdict)
{
	for (size_t i = 0; i < PROBLEMS_SHOWN; i++)
		verdict_add(verdict, findings->worst[i].status, findings->worst[i].text.s);
	if (findings->n_problems > PROBLEMS_SHOWN)
		text_add(&verdict->text, "; and %zu more", findings->n_problems - PROBLEMS_SHOWN);
	if (findings->may_be_false_alarm)
		verdict_add(verdict, CHECK_OK, JOB_REMOVED_HINT "; " JOB_SLOWER_HINT);
}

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

/* ---- locks ---- */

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
		return (struct verdict){limits->counts_all_hosts ? CHECK_UNKNOWN : CHECK_OK,
					text_of("%s; hold time unknown, since the holder's host "
						"lacks 'announce = yes'",
						text.s)};
	return (struct verdict){status, text};
}

static void judge_leader(const struct redmutex_info *info, struct verdict *verdict)
{
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return; /* judge_lock() has said why */
	if (info_has_slots(info))
		verdict_add(verdict, CHECK_UNKNOWN, "a lock with slots has no single leader");
	else if (!info_is_held(info))
		verdict_add(verdict, CHECK_CRITICAL, "there is no leader");
	else if (info->lost > 0)
		verdict_add(verdict, CHECK_CRITICAL, "the leader has lost its lock");
	else if (info->held_ms < 0)
		verdict_add(
			verdict, CHECK_UNKNOWN,
			"the leader's host needs 'announce = yes' to tell how long it has lasted");
	else if (info->held_ms < LEADER_MIN_MS)
		verdict_add(verdict, CHECK_CRITICAL, "the leader has not lasted a minute yet");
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

static void take_hold_time(redmutex_t *, const struct redmutex_job *job, void *arg)
{
	struct redmutex_info *info = arg;

	info->held_ms = job->held_ms;
}

static struct verdict check_lock(struct connection *conn, const char *name,
				 const struct check_limits *limits)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const int error = redmutex_info(conn->rm, name, &info);
	const struct redmutex_info *slots;
	struct verdict lock, age;
	int n_slots;

	if (error < 0)
		return verdict_of_error(name, error);
	n_slots = connection_list_slots(conn, &info, &slots);
	if (n_slots < 0)
		return verdict_of_error(name, n_slots);
	/* A scheduled job's record has the start of its run, even without `announce`. */
	if (limits->held_ms != INT64_MAX && info_is_held(&info) && info.held_ms < 0)
		redmutex_jobs(conn->rm, name, take_hold_time, &info);
	lock = judge_lock(limits, &info, slots, n_slots);
	if (limits->needs_leader)
		judge_leader(&info, &lock);
	if (limits->age_ms == INT64_MAX)
		return lock;
	age = judge_age(conn->rm, name, limits->age_ms);
	if (lock.status != CHECK_OK)
		verdict_add(&age, lock.status, lock.text.s);
	return age;
}

/* A slot is an item of its own, and has neither waiters nor a store. */
static void judge_listed_lock(redmutex_t *, const struct redmutex_info *item, void *arg)
{
	struct findings *findings = arg;
	struct verdict verdict;

	findings->n_listed++;
	if (item->members >= 0)
		return;
	if (item->slot <= 0 && !lock_is_idle(item) && !info_is_quiet_cooldown(item))
		findings->n_judged++;
	verdict = judge_lock(findings->limits, item, NULL, 0);
	if (verdict.status == CHECK_OK)
		return;
	verdict.text = text_of("%s: %.200s", item->name, verdict.text.s);
	findings_add(findings, verdict);
}

/* Finds the same locks as `redmutex list`. */
static struct verdict check_pattern(struct connection *conn, const char *pattern,
				    const struct check_limits *limits)
{
	const unsigned flags =
		REDMUTEX_LIST_COUNT_COOLDOWNS | (conn->url != NULL ? REDMUTEX_LIST_ALL_HOSTS : 0);
	struct findings findings = {.limits = limits};
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	struct verdict verdict = {.status = CHECK_OK};
	/* As a name, the pattern shows the state of the store, and of a lock that has this name. */
	const int name_error = redmutex_info(conn->rm, pattern, &info);
	const struct verdict literal = name_error < 0 ? verdict_of_error(pattern, name_error)
						      : judge_lock(limits, &info, NULL, 0);
	int error;

	if (literal.status == CHECK_CRITICAL)
		return literal;
	error = redmutex_list_with(conn->rm, pattern, flags, judge_listed_lock, &findings, NULL);
	if (error < 0)
		return verdict_of_error(pattern, error);
	if (name_error < 0 && findings.n_listed == 0)
		return literal;
	verdict.text = text_of("%zu matching %s in use%s", findings.n_judged,
			       findings.n_judged == 1 ? "lock" : "locks",
			       conn->url != NULL ? "" : " on this host");
	findings_report(&findings, &verdict);
	return verdict;
}

/* ---- scheduled jobs ---- */

static void judge_job(redmutex_t *, const struct redmutex_job *job, void *arg)
{
	struct findings *findings = arg;
	const enum job_severity severity = job_severity(job);
	struct verdict verdict = {.status = severity == JOB_HAS_MISSED ? CHECK_CRITICAL
								       : CHECK_WARNING};

	findings->n_judged++;
	findings->a_job = text_of("%s", job->name);
	findings->may_be_false_alarm |= job_may_be_false_alarm(job);
	if (findings->is_all_jobs && job->held_ms > findings->limits->held_ms)
		verdict = (struct verdict){CHECK_CRITICAL, text_of("%s: running for %s", job->name,
								   time_text(job->held_ms).s)};
	else if (severity != JOB_IS_FINE)
		verdict.text = text_of("%s: %.32s (due %s, %s)", job->name, job->state,
				       job_time_text(job->due_ms).s, job_problem(job).s);
	else
		return;
	findings_add(findings, verdict);
}

/* The records can still be read from a store that is full or read-only, where no job can start. */
static void add_store(redmutex_t *rm, const char *job_name, struct verdict *verdict)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;

	if (redmutex_info(rm, job_name, &info) == 0 && store_trouble(&info).s[0] != '\0')
		verdict_add(verdict, CHECK_CRITICAL, store_trouble(&info).s);
}

/*
 * Adds the verdicts on the jobs that match. @pattern: NULL for all
 * Return: why some jobs may be unchecked, and the status that this calls for.
 */
static struct verdict add_jobs(redmutex_t *rm, const char *pattern,
			       const struct check_limits *limits, struct verdict *verdict)
{
	struct findings findings = {.limits = limits, .is_all_jobs = pattern == NULL};
	const int result = jobs_find(rm, pattern, judge_job, &findings);
	const bool is_exact = pattern != NULL && !is_pattern(pattern);
	/* Most locks have no job, and their checks must not fail for as long as such a gap lasts.
	 */
	const enum check_status gap = pattern == NULL ? CHECK_UNKNOWN : CHECK_OK;

	if (pattern == NULL && findings.n_judged > 0) {
		verdict->text = text_of("%zu scheduled", findings.n_judged);
		add_store(rm, findings.a_job.s, verdict);
	}
	if (pattern == NULL && result == REDMUTEX_EUNAVAILABLE)
		verdict->status = CHECK_CRITICAL;
	findings_report(&findings, verdict);
	if (result == REDMUTEX_EUNKNOWN_COMMAND)
		return (struct verdict){gap,
					text_of("redmutexd is too old to check scheduled jobs")};
	/* A lock that is critical or unknown has usually failed for the same reason. */
	if (result < 0 && (pattern == NULL || verdict->status <= CHECK_WARNING))
		return (struct verdict){gap,
					verdict_of_error(is_exact ? pattern : "*", result).text};
	if (result > 0 && !(is_exact && findings.n_judged > 0))
		return (struct verdict){gap, text_of("there are too many jobs to check them all")};
	if (pattern == NULL && findings.n_judged == 0)
		return (struct verdict){CHECK_UNKNOWN,
					text_of("no job has been started with 'run --once-per'")};
	return (struct verdict){.status = CHECK_OK};
}

/* ---- the command ---- */

/* Whoever checks a host after its reboot must not take it for one that is back in service. */
static void note_drain(redmutex_t *, const char *key, const char *value, void *arg)
{
	struct verdict *verdict = arg;

	/* The daemon sends the phase after the time. */
	if (strcmp(key, "drain_phase") == 0 && strcmp(value, "waiting") == 0)
		text_add(&verdict->text, ", and is still waiting for jobs");
	if (strcmp(key, "drained") != 0)
		return;
	verdict_add(verdict, CHECK_WARNING,
		    text_of("a drain of this host lasts another %s",
			    duration_left(strtoll(value, NULL, 10)).s)
			    .s);
}

/* Not connection_open(), since every failure is a verdict on standard output. */
static struct verdict connect_and_check(struct connection *conn, const char *name,
					const struct check_limits *limits)
{
	const int error = connection_try(conn);
	struct verdict verdict = {.status = CHECK_OK};
	const struct exchange *ping;
	struct verdict unchecked;

	/* The daemon for a URL starts only if it can log in, so this is how an outage shows. */
	if (error == REDMUTEX_ECONNECT && conn->url != NULL)
		return (struct verdict){CHECK_CRITICAL, text_of("%s", redmutex_error_text(NULL))};
	if (error < 0)
		return verdict_of_error(name, error);
	ping = connection_ping(conn);
	if (ping->error < 0)
		return (struct verdict){CHECK_UNKNOWN,
					text_of("%s", error_reason(name, ping->error, ping->text))};
	if (is_pattern(name))
		verdict = check_pattern(conn, name, limits);
	else if (name != NULL)
		verdict = check_lock(conn, name, limits);
	unchecked = add_jobs(conn->rm, name, limits, &verdict);
	verdict_add(&verdict, CHECK_OK, unchecked.text.s);
	if (conn->url == NULL)
		redmutex_status(conn->rm, note_drain, &verdict);
	if (verdict.status == CHECK_OK)
		verdict.status = unchecked.status;
	return verdict;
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
		OPT_BOOL(0, "leader", &limits.needs_leader,
			 "Report CRITICAL unless the holder has lasted a minute"),
		OPT_TIME(0, "max-age", &limits.age_ms, 0, TIME_MAX_MS,
			 "Report CRITICAL if no job has succeeded within TIME"),
		OPT_TIME(0, "max-held", &limits.held_ms, 0, TIME_MAX_MS,
			 "Report CRITICAL if the lock is held for longer than TIME"),
		OPT_NUMBER(0, "max-waiters", &limits.waiters, "N", 0, INT32_MAX,
			   "Report WARNING if there are more than N waiters"),
	};
	struct verdict verdict;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (inv->name == NULL &&
	    (limits.needs_leader || limits.age_ms != INT64_MAX || limits.waiters != INT64_MAX))
		usage_error(inv, "missing lock name");
	/* These ask for something that is absent, so there may be nothing for a pattern to find. */
	if ((limits.needs_leader || limits.age_ms != INT64_MAX) && is_pattern(inv->name))
		usage_error(inv,
			    "%s cannot be used with a pattern" HINT "check each lock by its name",
			    limits.needs_leader ? "--leader" : "--max-age");
	/* With a URL, this command usually has a daemon of its own, where nobody waits. */
	limits.counts_all_hosts = inv->conn.url != NULL;
	time_zone_enter(NULL);
	verdict = connect_and_check(&inv->conn, inv->name, &limits);
	return print_verdict(verdict.status, inv->name != NULL ? inv->name : "jobs",
			     verdict.text.s);
}

const struct subcommand check_subcommand = {
	.name = "check",
	.main = check_main,
	.max_args = 1,
	.usage_failed = check_usage_failed,
	.usage = "[OPTIONS] [NAME | PATTERN]",
	.summary = "Check all scheduled jobs, or a lock, for Nagios or Icinga",
	.notes = "Exit status: 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN.\n",
	.examples = "  redmutex check                          Has every scheduled job run?\n"
		    "  redmutex check --leader scheduler\n"
		    "  redmutex check --max-held 2h 'order-*'\n",
};
