/* SPDX-License-Identifier: MIT */
/* redmutex check */
#include "config.h"

#include "client/cmd.h"

#include "common/input.h"

/* The exit statuses of monitoring plugins. */
enum { CHECK_FINE = 0, CHECK_WARNING = 1, CHECK_CRITICAL = 2, CHECK_UNKNOWN = 3 };

struct check {
	int64_t held_ms; /* of the slot that has been held for longest; -1: not known */
	bool unknown;	 /* the mutex, or a slot of it, is held for an unknown time */
};

/* Takes the longest time of all slots. */
static void take_slot(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	struct check *check = arg;

	(void)rm;
	if (info->slot <= 0 || info->resting_ms >= 0)
		return;
	if (info->held_ms > check->held_ms)
		check->held_ms = info->held_ms;
	check->unknown |= info->held_ms < 0;
}

/* Writes text without a |, behind which monitoring expects numbers. */
static void put_line(const char *text)
{
	char visible[2048];

	for (text = text_visible(text, visible, sizeof(visible)); *text != '\0'; text++)
		putchar(*text == '|' ? '/' : *text);
}

/* Prints the line. Return: the exit status. */
static int judge(const struct cmd_line *line, const struct redmutex_info *info,
		 const struct check *check)
{
	static const char *const words[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
	bool rests = info->resting_ms >= 0 && info->holder == REDMUTEX_HOLDER_NONE;
	char holder[512], limit[32];
	int status = CHECK_FINE;

	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		status = CHECK_UNKNOWN;
	else if (store_trouble(info) || (check->held_ms > line->max_held_ms && !rests))
		status = CHECK_CRITICAL;
	else if (info->waiters > line->max_waiters)
		status = CHECK_WARNING;
	info_holder(info, 0, holder, sizeof(holder));
	printf("%s: ", words[status]);
	put_line(info->name);
	printf(": ");
	put_line(holder);
	printf(", %lld waiting here", (long long)(info->waiters > 0 ? info->waiters : 0));
	if (store_trouble(info)) {
		printf("; %s", store_trouble(info));
	} else if (status == CHECK_CRITICAL) {
		time_text(line->max_held_ms, limit, sizeof(limit));
		printf("; held for more than %s", limit);
	} else if (status == CHECK_WARNING) {
		printf("; more than %lld wait", (long long)line->max_waiters);
	} else if (check->unknown && !rests && line->max_held_ms != INT64_MAX) {
		printf("; for how long is not known here");
	}
	putchar('\n');
	return status;
}

static int fail(const char *name, int error, const char *text)
{
	printf("UNKNOWN: ");
	put_line(name);
	printf(": ");
	put_line(cmd_reason(name, error, text));
	putchar('\n');
	return CHECK_UNKNOWN;
}

int cmd_check(struct cmd_line *line)
{
	const char *name = line->words[0], *text;
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	struct check check;
	int error = redmutex_connect(&line->rm, cmd_socket, NULL);

	if (error < 0)
		return fail(name, error, redmutex_error_text(NULL));
	if ((error = cmd_await_pong(line, &text)) < 0)
		return fail(name, error, text);
	error = redmutex_info(line->rm, name, &info);
	check.held_ms = info.held_ms;
	check.unknown = info.locked == REDMUTEX_LOCKED && info.held_ms < 0 && info.slots <= 1;
	if (error == 0 && info.slots > 1)
		error = cmd_list_one(line->rm, name, take_slot, &check);
	if (error < 0)
		return fail(name, error, redmutex_error_text(line->rm));
	return judge(line, &info, &check);
}
