/* SPDX-License-Identifier: MIT */
/* The commands that show the state of the daemon once: info, list, queue, stats, check */
#include "config.h"

#include "client/cli/cmd.h"

#include <pwd.h>

static bool begun; /* the first item of a list has been printed */

/* Return: the text to print before a list item: @first for the first item, else @later. */
static const char *before_item(const char *first, const char *later)
{
	const char *text = begun ? later : first;

	begun = true;
	return text;
}

/* Ends the JSON of a complete list. @empty: `[]` or `{}`. Return: @error */
static int end_list(int error, const char *empty)
{
	if (error == 0 && cmd.json)
		puts(begun ? empty + 1 : empty);
	return error;
}

static void json_with_job(const char *before, const struct redmutex_info *info, const char *after)
{
	json_info(before, info);
	job_json(info);
	fputs(after, stdout);
}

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

int cmd_info(void)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const struct redmutex_info *slots;
	int n, error = redmutex_info(cmd.rm, cmd.name, &info);

	if (error < 0)
		return error;
	if (cmd.json)
		json_with_job("", &info, info.slots > 1 ? ",\"taken_slots\":[" : "");
	else
		print_info(&info);
	n = cmd_list_slots(&info, &slots);
	for (int i = 0; i < n; i++)
		if (cmd.json)
			json_with_job(i > 0 ? "," : "", &slots[i], "}");
		else
			print_holder(text_of("slot %jd", slots[i].slot).s, &slots[i]);
	if (cmd.json)
		puts(info.slots > 1 ? "]}" : "}");
	return n < 0 ? n : EXIT_DONE;
}

/* ---- list ---- */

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
static void print_rows(void)
{
	qsort(table.rows, table.n, sizeof(*table.rows), compare_rows);
	if (!begun)
		table_head(screen_width(STDOUT_FILENO));
	for (size_t i = 0; i < table.n; i++)
		table_row(&table.rows[i], job_of_holder(&table.rows[i]));
	begun = true;
	table.n = 0;
}

static void take_row(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	(void)rm, (void)arg;
	if (table.n == COUNT(table.rows))
		print_rows();
	if (cmd.json)
		json_with_job(before_item("[", ",\n "), info, "}");
	else
		table.rows[table.n++] = *info;
}

int cmd_list(void)
{
	const int error = redmutex_list(cmd.rm, cmd.name, take_row, NULL);

	if (error == 0 && table.n > 0)
		print_rows();
	return end_list(error, "[]");
}

/* ---- queue ---- */

static void json_waiter(redmutex_t *rm, const struct redmutex_info *waiter, void *arg)
{
	(void)rm, (void)arg;
	printf("%s{\"place\":%jd", before_item("[", ",\n "), (intmax_t)waiter->place);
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
	const char *job;

	(void)rm, (void)arg;
	printf("%s%5jd %-10s %8s %4jd %7s  %s",
	       before_item("PLACE USER        WAITING PRIO     PID  COMMAND\n", ""),
	       (intmax_t)waiter->place,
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

int cmd_queue(void)
{
	redmutex_info_fn *print = cmd.json ? json_waiter : print_waiter;

	return end_list(redmutex_queue(cmd.rm, cmd.name, print, NULL), "[]");
}

/* ---- stats ---- */

/* Is the text a valid number in JSON? A version such as 0.4.0 is not. */
static bool is_number(const char *value)
{
	const char *rest = value + (value[0] == '0' ? 1 : strspn(value, "0123456789"));

	if (rest > value && rest[0] == '.' && rest[1] != '\0')
		rest += 1 + strspn(rest + 1, "0123456789");
	return rest > value && *rest == '\0';
}

static void print_metric(redmutex_t *rm, const char *metric, const char *value, void *arg)
{
	(void)rm, (void)arg;
	if (!cmd.json) {
		printf("%s %s\n", metric, value);
		return;
	}
	fputs(before_item("{", ","), stdout);
	json_string(metric);
	printf(":%s", is_number(value) ? value : "");
	if (!is_number(value))
		json_string(value);
}

int cmd_stats(void)
{
	return end_list(redmutex_stats(cmd.rm, print_metric, NULL), "{}");
}

/* ---- check ---- */

/* The exit statuses of monitoring plugins. */
enum { CHECK_FINE = 0, CHECK_WARNING = 1, CHECK_CRITICAL = 2, CHECK_UNKNOWN = 3 };

/* Prints the status line, with / for each |: monitoring expects numbers after |. Return: @status */
static int verdict(int status, const char *text)
{
	static const char *const words[] = {"OK", "WARNING", "CRITICAL", "UNKNOWN"};
	struct text line = visible(text_of("%s: %.512s: %s", words[status], cmd.name, text).s);

	for (char *bar = line.s; (bar = strchr(bar, '|')) != NULL;)
		*bar = '/';
	puts(line.s);
	return status;
}

static int judge(const struct redmutex_info *info, const struct redmutex_info *slots, int n_slots)
{
	int64_t held_ms = info->held_ms; /* of the slot that has been held for longest */
	bool untimed = info->locked == REDMUTEX_LOCKED && held_ms < 0 && info->slots <= 1;
	struct text text = info_holder(info, 0);
	int status = CHECK_FINE;

	for (int i = 0; i < n_slots; i++) {
		if (slots[i].resting_ms < 0 && slots[i].held_ms > held_ms)
			held_ms = slots[i].held_ms;
		untimed |= slots[i].resting_ms < 0 && slots[i].held_ms < 0;
	}
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		status = CHECK_UNKNOWN;
	else if (store_trouble(info) || (held_ms > cmd.max_held_ms && !info_rests(info)))
		status = CHECK_CRITICAL;
	else if (info->waiters > cmd.max_waiters)
		status = CHECK_WARNING;
	text_add(&text, ", %jd waiting here", info->waiters > 0 ? info->waiters : 0);
	if (store_trouble(info))
		text_add(&text, "; %s", store_trouble(info));
	else if (status == CHECK_CRITICAL)
		text_add(&text, "; held for more than %s", time_text(cmd.max_held_ms).s);
	else if (status == CHECK_WARNING)
		text_add(&text, "; more than %jd wait", cmd.max_waiters);
	else if (untimed && !info_rests(info) && cmd.max_held_ms != INT64_MAX)
		text_add(&text, "; for how long is not known here");
	return verdict(status, text.s);
}

int cmd_check(void)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	const struct redmutex_info *slots;
	const struct cmd_wait *pong;
	int n, error = redmutex_connect(&cmd.rm, cmd.socket, NULL);

	if (error == 0 && (pong = cmd_await_pong())->error < 0)
		return verdict(CHECK_UNKNOWN, cmd_reason(cmd.name, pong->error, pong->text));
	if (error == 0 && (error = redmutex_info(cmd.rm, cmd.name, &info)) == 0 &&
	    (error = n = cmd_list_slots(&info, &slots)) >= 0)
		return judge(&info, slots, n);
	return verdict(CHECK_UNKNOWN, cmd_reason(cmd.name, error, redmutex_error_text(NULL)));
}
