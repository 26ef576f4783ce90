/* SPDX-License-Identifier: MIT */
/* redmutex top */
#include "config.h"

#include "client/cli/cmd.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <termios.h>

/* ---- mutexes and rates ---- */

/* Totals of the last LIST, including the mutexes that do not fit into the table. */
static long n_seen, n_used, n_waiting;

/* The counters whose rates are shown. */
static struct counter {
	const char *metric, *word, *key;
	double value, per_second;
} counters[] = {
	{"redmutexd_grants_total", "granted", "granted_per_s", 0, 0},
	{"redmutexd_passes_total", "passed on", "passed_on_per_s", 0, 0},
	{"redmutexd_releases_total", "released", "released_per_s", 0, 0},
};
static int64_t counted_us; /* when the counters were last read; 0: not yet */

static bool in_use(const struct redmutex_info *info)
{
	return info->locked == REDMUTEX_LOCKED || info->waiters > 0 || info->taken > 0;
}

static void take_row(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	(void)rm, (void)arg;
	/* Skip the slots: the row of their mutex counts them. */
	if (info->slot > 0)
		return;
	n_seen++;
	n_used += in_use(info);
	n_waiting += info->waiters > 0 ? (long)info->waiters : 0;
	if (table.n < COUNT(table.rows) && info->members < 0)
		table.rows[table.n++] = *info;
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

static void take_counter(redmutex_t *rm, const char *metric, const char *text, void *arg)
{
	const double value = strtod(text, NULL);
	const double seconds = (double)(redmutex_now_us() - counted_us) / 1e6;

	(void)rm, (void)arg;
	for (struct counter *c = counters; c < counters + COUNT(counters); c++) {
		if (strcmp(metric, c->metric) != 0)
			continue;
		/* After a restart, the daemon counts from 0. */
		c->per_second = counted_us && value > c->value ? (value - c->value) / seconds : 0;
		c->value = value;
	}
}

/* Reads the counters, and the mutexes if they are to be shown. Return: 0 or an error. */
static int sample(bool with_mutexes)
{
	int error;

	table.n = n_seen = n_used = n_waiting = 0;
	error = with_mutexes ? redmutex_list(cmd.rm, NULL, take_row, NULL) : 0;
	if (error == 0)
		error = redmutex_stats(cmd.rm, take_counter, NULL);
	counted_us = redmutex_now_us();
	qsort(table.rows, table.n, sizeof(*table.rows), compare);
	return error;
}

/* ---- the screen ---- */

/* The terminal while `top` fills it. Its settings are restored at the end. */
static struct {
	bool live, keys;
	int signal_fd;
	struct termios before;
} screen = {.signal_fd = -1};

static void screen_take(void)
{
	struct termios raw;

	screen.keys = isatty(STDIN_FILENO) && tcgetattr(STDIN_FILENO, &screen.before) == 0 &&
		      tcgetpgrp(STDIN_FILENO) == getpgrp();
	raw = screen.before;
	raw.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
	raw.c_cc[VMIN] = raw.c_cc[VTIME] = 0; /* Ctrl-Z discards a key that poll(2) has seen */
	if (screen.keys)
		tcsetattr(STDIN_FILENO, TCSADRAIN, &raw);
	fputs("\033[?1049h\033[?25l", stdout); /* the alternate screen, without a cursor */
	fflush(stdout);
}

static void screen_give_back(void)
{
	fputs("\033[?25h\033[?1049l", stdout);
	fflush(stdout);
	if (screen.keys)
		tcsetattr(STDIN_FILENO, TCSADRAIN, &screen.before);
}

/* Sleeps until the time is over, a key is pressed, or a signal comes, such as SIGWINCH.
 * Return: -1 to go on, or the exit status. */
static int screen_sleep(void)
{
	struct pollfd fds[2] = {{.fd = screen.signal_fd, .events = POLLIN},
				{.fd = screen.keys ? STDIN_FILENO : -1, .events = POLLIN}};
	int signo;
	char key;

	poll(fds, 2, (int)cmd.delay_ms);
	while (fds[0].revents != 0 && (signo = cmd_obey(cmd_signal_next)) != 0) {
		if (signo > 0)
			return EXIT_SIGNAL + signo;
		screen_give_back();
		cmd_stop();
		screen_take();
	}
	if (fds[1].revents != POLLIN) /* no key, or the terminal has hung up */
		return fds[1].revents == 0 ? -1 : EXIT_DONE;
	return read(STDIN_FILENO, &key, 1) > 0 && (key == 'q' || key == 'Q') ? EXIT_DONE : -1;
}

/* ---- output ---- */

static void show_json(void)
{
	printf("{\"mutexes\":%ld,\"in_use\":%ld,\"waiting\":%ld", n_seen, n_used, n_waiting);
	for (size_t i = 0; i < COUNT(counters); i++)
		printf(",\"%s\":%.1f", counters[i].key, counters[i].per_second);
	printf(",\"top\":[");
	for (size_t i = 0; i < table.n; i++)
		json_info(i > 0 ? "}," : "", &table.rows[i]);
	puts(table.n > 0 ? "}]}" : "]}");
}

/* Prints the table. On a live screen, it replaces the last one. */
static void show_text(bool first)
{
	/* Clears each line as it is written: clearing the screen first would flicker. */
	const char *clear = screen.live ? "\033[K" : "";
	const size_t n = table.n;
	struct winsize window = {.ws_row = 0};
	struct text rates = {""};

	if (screen.live && ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_row > 6 &&
	    n > window.ws_row - 5U)
		table.n = window.ws_row - 6U; /* one line says how many are not shown */
	printf("%s%s%ld mutexes, %ld in use, %ld waiting\n%s", screen.live ? "\033[H" : "", clear,
	       n_seen, n_used, n_waiting, clear);
	for (size_t i = 0; i < COUNT(counters) && !first; i++)
		text_add(&rates, "%s%.1f/s %s", i > 0 ? ", " : "", counters[i].per_second,
			 counters[i].word);
	printf("%.*s%s%s\n%s", window.ws_col > 0 ? window.ws_col : (int)sizeof(rates.s), rates.s,
	       screen.live || !first ? "\n" : "", clear, clear);
	table_head(window.ws_col);
	for (size_t i = 0; i < table.n; i++) {
		fputs(clear, stdout);
		table_row(&table.rows[i], NULL);
	}
	if (table.n < n)
		printf("%sand %zu more", clear, n - table.n);
	fputs(screen.live ? "\033[J" : "", stdout);
}

/* Was the connection lost on a live screen? Then says so and tries to connect again. */
static bool is_away(int error)
{
	if (!screen.live || (error != REDMUTEX_ECLOSED && error != REDMUTEX_ECONNECT &&
			     error != REDMUTEX_ETIMEDOUT && error != REDMUTEX_ESHUTTING_DOWN))
		return false;
	fputs("\033[H\033[Kredmutexd is away; trying again\033[J", stdout);
	fflush(stdout);
	redmutex_reconnect(cmd.rm);
	return true;
}

/* Prints the table every delay_ms. Return: the exit status, or an error. */
static int watch(void)
{
	int status;

	/* A rate needs two samples. Text omits the rates at first; JSON takes an extra sample. */
	if (cmd.json && (status = sample(false)) < 0)
		return status;
	for (int64_t i = 0; (cmd.count == 0 || i < cmd.count) && fflush(stdout) == 0; i++) {
		if (counted_us != 0 && (status = screen_sleep()) >= 0)
			return status;
		if ((status = sample(true)) < 0 && !is_away(status))
			return status;
		if (status == 0 && cmd.json)
			show_json();
		else if (status == 0)
			show_text(i == 0);
	}
	return EXIT_DONE;
}

int cmd_top(void)
{
	int status;

	if (cmd.count == 0 && !isatty(STDOUT_FILENO))
		cmd.count = 1;
	screen.live = !cmd.json && cmd.count == 0;
	if (!screen.live)
		return watch();
	screen.signal_fd = cmd_signals_block(NULL);
	screen_take();
	status = watch();
	screen_give_back();
	return status;
}
