/* SPDX-License-Identifier: MIT */
/* redmutex top */
#include "config.h"

#include "client/cmd.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <termios.h>
#include <unistd.h>

enum { ROWS_MAX = 1000 }; /* more are counted, and not shown */

/* The mutexes of one LIST. */
struct rows {
	struct redmutex_info *info;
	int n, used, waiting;
	long seen;
};

static bool in_use(const struct redmutex_info *info)
{
	return info->locked == REDMUTEX_LOCKED || info->waiters > 0 || info->taken > 0;
}

static void add(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	struct rows *rows = arg;

	(void)rm;
	/* Skip the slots: the row of their mutex counts them. */
	if (info->slot > 0)
		return;
	rows->seen++;
	rows->used += in_use(info);
	rows->waiting += info->waiters > 0 ? (int)info->waiters : 0;
	if (rows->n < ROWS_MAX && info->members < 0)
		rows->info[rows->n++] = *info;
}

/* Sorts by waiters, then by the time for which the lock is held. */
static int compare(const void *a, const void *b)
{
	const struct redmutex_info *x = a, *y = b;

	if (x->waiters != y->waiters)
		return x->waiters < y->waiters ? 1 : -1;
	if (in_use(x) != in_use(y))
		return in_use(x) ? -1 : 1;
	/* An unknown state may be a fault, so it comes before free mutexes. */
	if ((x->locked == REDMUTEX_LOCKED_UNKNOWN) != (y->locked == REDMUTEX_LOCKED_UNKNOWN))
		return x->locked == REDMUTEX_LOCKED_UNKNOWN ? -1 : 1;
	return (x->held_ms < y->held_ms) - (x->held_ms > y->held_ms);
}

/* ---- rates ---- */

/* The counters whose rates are shown. */
static const struct {
	const char *metric, *word;
} counters[] = {
	{"redmutexd_grants_total", "granted"},
	{"redmutexd_passes_total", "passed on"},
	{"redmutexd_releases_total", "released"},
};
enum { N_COUNTERS = sizeof(counters) / sizeof(*counters) };

struct rates {
	double value[N_COUNTERS], per_second[N_COUNTERS];
	int64_t at_us; /* 0: no values yet */
};

static void take_counter(redmutex_t *rm, const char *metric, const char *text, void *arg)
{
	struct rates *rates = arg;
	const double value = strtod(text, NULL);
	const double seconds = (double)(redmutex_now_us() - rates->at_us) / 1e6;

	(void)rm;
	for (int i = 0; i < N_COUNTERS; i++) {
		if (strcmp(metric, counters[i].metric) != 0)
			continue;
		/* After a restart, the daemon counts from 0. */
		rates->per_second[i] = rates->at_us != 0 && value > rates->value[i]
					       ? (value - rates->value[i]) / seconds
					       : 0;
		rates->value[i] = value;
	}
}

/* ---- the screen ---- */

/* The terminal while `top` fills it. Its settings are restored at the end. */
struct screen {
	bool live, keys;
	int signal_fd;
	struct termios before;
};

static void screen_take(struct screen *screen)
{
	struct termios raw;

	screen->keys = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &screen->before) == 0 &&
		       tcgetpgrp(STDIN_FILENO) == getpgrp();
	if (screen->keys) {
		raw = screen->before;
		raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
		tcsetattr(STDIN_FILENO, TCSADRAIN, &raw);
	}
	/* Switches to the alternate screen and hides the cursor. */
	fputs("\033[?1049h\033[?25l", stdout);
	fflush(stdout);
}

static void screen_give_back(struct screen *screen)
{
	fputs("\033[?25h\033[?1049l", stdout);
	fflush(stdout);
	if (screen->keys)
		tcsetattr(STDIN_FILENO, TCSADRAIN, &screen->before);
}

/* Sleeps until the time is over, a key is pressed, or a signal comes, such as SIGWINCH.
 * Return: -1 to go on, or the exit status. */
static int screen_sleep(struct screen *screen, int64_t delay_ms)
{
	struct pollfd fds[2] = {{.fd = screen->signal_fd, .events = POLLIN},
				{.fd = screen->keys ? STDIN_FILENO : -1, .events = POLLIN}};
	int signo;
	char key;

	if (poll(fds, 2, (int)delay_ms) <= 0)
		return -1;
	while (fds[0].revents != 0 && (signo = cmd_obey()) != 0) {
		if (signo > 0)
			return EXIT_SIGNAL + signo;
		screen_give_back(screen);
		cmd_stop();
		screen_take(screen);
	}
	if (fds[1].revents != 0 && (read(STDIN_FILENO, &key, 1) <= 0 || key == 'q' || key == 'Q'))
		return EXIT_DONE;
	return -1;
}

/* ---- output ---- */

static void show_json(const struct rows *rows, const struct rates *rates)
{
	printf("{\"mutexes\":%ld,\"in_use\":%d,\"waiting\":%d,\"granted_per_s\":%.1f,"
	       "\"passed_on_per_s\":%.1f,\"released_per_s\":%.1f,\"top\":[",
	       rows->seen, rows->used, rows->waiting, rates->per_second[0], rates->per_second[1],
	       rates->per_second[2]);
	for (int i = 0; i < rows->n; i++)
		json_info(i > 0 ? ",{" : "{", &rows->info[i], "}");
	puts("]}");
}

/* Prints the table. On a live screen, it replaces the last one. */
static void show_text(const struct rows *rows, const struct rates *rates, bool first, bool live)
{
	struct winsize window = {.ws_row = 0};
	struct columns columns;
	char line[256];
	int n = rows->n, len = 0, width = live ? screen_width(STDOUT_FILENO) : 0;
	/* Clears each line as it is written: clearing the screen first would flicker. */
	const char *clear = live ? "\033[K" : "";

	if (live && ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_row > 6 &&
	    n > window.ws_row - 5)
		n = window.ws_row - 6; /* one line says how many are not shown */
	printf("%s%s%ld mutexes, %d in use, %d waiting\n%s", live ? "\033[H" : "", clear,
	       rows->seen, rows->used, rows->waiting, clear);
	for (int i = 0; i < N_COUNTERS && !first; i++)
		len += snprintf(line + len, sizeof(line) - (size_t)len, "%s%.1f/s %s",
				i > 0 ? ", " : "", rates->per_second[i], counters[i].word);
	if (len > 0)
		printf("%.*s", width > 0 && len > width ? width : len, line);
	printf("%s%s\n%s", live || !first ? "\n" : "", clear, clear);
	table_fit(&columns, rows->info, (size_t)n, width);
	table_head(&columns);
	for (int i = 0; i < n; i++) {
		fputs(clear, stdout);
		table_row(&columns, &rows->info[i], NULL);
	}
	if (n < rows->n)
		printf("%sand %d more", clear, rows->n - n);
	fputs(live ? "\033[J" : "", stdout);
}

/* Was the connection lost on a live screen? Then says so and tries to connect again. */
static bool is_away(redmutex_t *rm, const struct screen *screen, int error)
{
	if (!screen->live || (error != REDMUTEX_ECLOSED && error != REDMUTEX_ECONNECT &&
			      error != REDMUTEX_ETIMEDOUT && error != REDMUTEX_ESHUTTING_DOWN))
		return false;
	fputs("\033[H\033[Kredmutexd is away; trying again\033[J", stdout);
	fflush(stdout);
	redmutex_reconnect(rm);
	return true;
}

/* Prints the table every delay_ms. Return: the exit status, or an error. */
static int watch(const struct cmd_line *line, struct screen *screen)
{
	struct rows rows = {.info = calloc(ROWS_MAX, sizeof(*rows.info))};
	struct rates rates = {.at_us = 0};
	int error = rows.info == NULL ? REDMUTEX_ENOMEM : 0, status = -1;

	/* A rate needs two samples. The first table of the text omits the rates; JSON has them. */
	if (error == 0 && line->json) {
		error = redmutex_stats(line->rm, take_counter, &rates);
		rates.at_us = redmutex_now_us();
	}
	for (int64_t i = 0; error == 0 && (line->count == 0 || i < line->count); i++) {
		if (rates.at_us != 0 && (status = screen_sleep(screen, line->delay_ms)) >= 0)
			break;
		rows = (struct rows){.info = rows.info};
		error = redmutex_list(line->rm, NULL, add, &rows);
		if (error == 0)
			error = redmutex_stats(line->rm, take_counter, &rates);
		rates.at_us = redmutex_now_us();
		if (error < 0 && is_away(line->rm, screen, error)) {
			error = 0;
			continue;
		}
		if (error < 0)
			break;
		qsort(rows.info, (size_t)rows.n, sizeof(*rows.info), compare);
		if (line->json)
			show_json(&rows, &rates);
		else
			show_text(&rows, &rates, i == 0, screen->live);
		if (fflush(stdout) != 0)
			break;
	}
	free(rows.info);
	return error < 0 ? error : status < 0 ? EXIT_DONE : status;
}

int cmd_top(struct cmd_line *line)
{
	struct screen screen = {.signal_fd = -1};
	int status;

	if (line->count == 0 && !isatty(STDOUT_FILENO))
		line->count = 1;
	screen.live = !line->json && line->count == 0;
	if (!screen.live)
		return watch(line, &screen);
	screen.signal_fd = cmd_signals_block(NULL);
	screen_take(&screen);
	status = watch(line, &screen);
	screen_give_back(&screen);
	return status;
}
