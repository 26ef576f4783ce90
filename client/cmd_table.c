/* SPDX-License-Identifier: MIT */
/* Mutexes as a table, which fits into the terminal. */
#include "config.h"

#include "client/cmd.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/input.h"

enum {
	NAME_MIN = 10,	  /* the narrowest column of names */
	NAME_WIDE = 32,	  /* the column of names when the output is no terminal */
	NARROW = 60,	  /* terminals below this width get fewer columns */
	OTHERS_WIDE = 30, /* width of the columns between name and holder */
	OTHERS_NARROW = 16,
};

bool is_screen(int fd)
{
	const char *term = getenv("TERM");

	return isatty(fd) && term != NULL && term[0] != '\0' && strcmp(term, "dumb") != 0;
}

/* May standard output have colours? */
static bool has_colours(void)
{
	const char *no_color = getenv("NO_COLOR");

	return is_screen(STDOUT_FILENO) && (no_color == NULL || no_color[0] == '\0');
}

size_t columns_cut(const char *text, int columns, int wide)
{
	size_t len = 0;

	for (; text[len] != '\0'; len++) {
		if (((unsigned char)text[len] & 0xc0) == 0x80)
			continue;
		columns -= (unsigned char)text[len] < 0x80 ? 1 : wide;
		if (columns < 0)
			break;
	}
	return len;
}

int screen_width(int fd)
{
	struct winsize window;

	return isatty(fd) && ioctl(fd, TIOCGWINSZ, &window) == 0 ? window.ws_col : 0;
}

/* Prints a line in a colour. @width: columns at most; 0: no limit */
static void put_line(const char *line, const char *colour, int width)
{
	int len = (int)(width > 0 ? columns_cut(line, width, 1) : strlen(line));

	if (colour[0] == '\0' || !has_colours())
		printf("%.*s", len, line);
	else
		printf("\033[%sm%.*s\033[m", colour, len, line);
	putchar('\n');
}

/* Writes the name of a mutex or slot. Return: its columns. */
static int name_of(const struct redmutex_info *info, char *out, size_t size)
{
	const size_t len = strlen(text_visible(info->name, out, size));

	if (info->slot > 0)
		snprintf(out + len, size - len, " #%lld", (long long)info->slot);
	return name_columns(out);
}

void table_fit(struct columns *columns, const struct redmutex_info *rows, size_t n, int width)
{
	const int most = width * 3 / 10;
	char name[NAME_SHOWN_SIZE + 16];

	columns->width = width;
	columns->name_width = width > 0 ? NAME_MIN : NAME_WIDE;
	for (size_t i = 0; i < n && width > 0; i++) {
		const int len = name_of(&rows[i], name, sizeof(name));

		if (len > columns->name_width)
			columns->name_width = len < most ? len : most;
	}
}

void table_head(const struct columns *columns)
{
	char line[256];

	if (columns->width > 0 && columns->width < NARROW)
		snprintf(line, sizeof(line), "%-*s %4s %7s  %s", columns->name_width, "NAME",
			 "WAIT", "HELD", "HOLDER");
	else
		snprintf(line, sizeof(line), "%-*s %-9s %7s %8s  %s", columns->name_width, "NAME",
			 "LOCKED", "WAITING", "LEFT", "HOLDER");
	put_line(line, "1", columns->width);
}

/* Yellow: somebody waits. Red: the state is not known. Dim: not in use. */
static const char *row_colour(const struct redmutex_info *info)
{
	if (info->members >= 0)
		return "2";
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return "31";
	if (info->waiters > 0)
		return "33";
	return info->locked == REDMUTEX_FREE && info->slot < 0 ? "2" : "";
}

/* The text of the column LOCKED. */
static const char *locked_word(const struct redmutex_info *info)
{
	if (info->members >= 0)
		return "-";
	if (info->resting_ms >= 0 && info->holder == REDMUTEX_HOLDER_NONE)
		return "rests";
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return "unknown";
	return info->locked == REDMUTEX_LOCKED || info->slot > 0 ? holder_word(info->holder) : "no";
}

/* Writes the column HOLDER, without what other columns show. */
static void write_holder(const struct redmutex_info *given, int columns, bool narrow, char *out,
			 size_t size)
{
	struct redmutex_info info = *given;
	char *by = out;

	if (info.members >= 0) {
		snprintf(out, size, "names that match: %lld in use", (long long)info.members);
		return;
	}
	if (narrow)
		info.held_ms = -1;
	info_holder(&info, columns > 0 ? columns + (int)strlen("held ") : 0, out, size);
	if (strncmp(by, "held", 4) == 0)
		by += 4;
	if (strncmp(by, " elsewhere", 10) == 0)
		by += 10;
	by += *by == ' ';
	if (narrow && strncmp(by, "by ", 3) == 0)
		by += 3;
	memmove(out, by, strlen(by) + 1);
	if (strcmp(out, "free") == 0)
		strcpy(out, "-");
}

void table_row(const struct columns *columns, const struct redmutex_info *info, const char *job)
{
	const bool narrow = columns->width > 0 && columns->width < NARROW;
	const int64_t ms = narrow ? info->held_ms : info->ttl_ms;
	char holder[512], time[32] = "-", line[2048], name[NAME_SHOWN_SIZE + 16];
	int name_bytes; /* of the name, padded to its column */
	const int others = columns->name_width + (narrow ? OTHERS_NARROW : OTHERS_WIDE);
	const long long waiters = info->waiters < 0 ? 0 : info->waiters;

	/* A lease of years stands for one without an end. */
	if (ms >= 0 && (narrow || ms < 365 * INT64_C(86400000)))
		time_text(ms, time, sizeof(time));
	name_of(info, name, sizeof(name));
	if (columns->width > 0)
		name_fit(name, columns->name_width);
	name_bytes = columns->name_width + (int)strlen(name) - name_columns(name);
	write_holder(info, columns->width > 0 ? columns->width - others : 0, narrow, holder,
		     sizeof(holder));
	if (narrow)
		snprintf(line, sizeof(line), "%-*s %4lld %7s  %s", name_bytes, name, waiters, time,
			 holder);
	else
		snprintf(line, sizeof(line), "%-*s %-9s %7lld %8s  %s", name_bytes, name,
			 locked_word(info), waiters, time, holder);
	/* Scripts expect one line for each mutex. */
	if (job != NULL && !isatty(STDOUT_FILENO)) {
		printf("%s; %s\n", line, job);
		return;
	}
	put_line(line, row_colour(info), columns->width);
	if (job != NULL)
		printf("  %s\n", job);
}
