/* SPDX-License-Identifier: MIT */
/* Texts that fit into the terminal, and mutexes as a table. */
#include "config.h"

#include "client/cli/cmd.h"

#include <sys/ioctl.h>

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

int screen_width(int fd)
{
	struct winsize window;

	return isatty(fd) && ioctl(fd, TIOCGWINSZ, &window) == 0 ? window.ws_col : 0;
}

size_t columns_cut(const char *text, int columns, int wide)
{
	size_t len = 0;

	while (text[len] != '\0' && (columns -= (unsigned char)text[len] < 0x80 ? 1 : wide) >= 0)
		len += character_at(text + len).len;
	return len;
}

/* Terminals show the scripts of East Asia and emoji in two columns. */
static int columns_of(const char *at)
{
	return character_at(at).number >= 0x2e80 ? 2 : 1;
}

static int name_columns(const char *name)
{
	int columns = 0;

	for (; *name != '\0'; name += character_at(name).len)
		columns += columns_of(name);
	return columns;
}

void name_fit(char *name, int columns)
{
	int left = name_columns(name), head = 0;
	char *cut = name, *tail;

	if (left <= columns || left <= 1)
		return;
	for (; head + columns_of(cut) <= columns / 3; cut += character_at(cut).len)
		head += columns_of(cut);
	for (tail = cut; *tail != '\0' && left + 1 > columns; tail += character_at(tail).len)
		left -= columns_of(tail);
	memmove(cut + 1, tail, strlen(tail) + 1);
	*cut = '~';
}

/* ---- the table ---- */

struct mutex_table table;

/* The columns before HOLDER. */
static struct text lay_out(const char *name, const char *locked, const char *waiters,
			   const char *time)
{
	const int bytes = table.name_width + (int)strlen(name) - name_columns(name);

	if (table.narrow)
		return text_of("%-*s %4s %7s  ", bytes, name, waiters, time);
	return text_of("%-*s %-9s %7s %8s  ", bytes, name, locked, waiters, time);
}

/* Prints as much of a line as fits, in a colour if standard output may have colours. */
static void put_line(const char *line, const char *colour)
{
	const int len = (int)(table.width > 0 ? columns_cut(line, table.width, 1) : strlen(line));
	const char *no_color = getenv("NO_COLOR");

	if (colour[0] != '\0' && is_screen(STDOUT_FILENO) && (no_color == NULL || !no_color[0]))
		printf("\033[%sm%.*s\033[m\n", colour, len, line);
	else
		printf("%.*s\n", len, line);
}

/* The name of a mutex or slot. */
static struct text name_of(const struct redmutex_info *info)
{
	return text_of(info->slot > 0 ? "%.1023s #%jd" : "%.1023s", visible(info->name).s,
		       info->slot);
}

void table_head(int width)
{
	struct text line;

	table.width = width;
	table.narrow = width > 0 && width < NARROW;
	table.name_width = width > 0 ? NAME_MIN : NAME_WIDE;
	for (size_t i = 0; i < table.n && width > 0; i++) {
		const int columns = name_columns(name_of(&table.rows[i]).s);

		if (columns > table.name_width)
			table.name_width = (int)least(columns, width * 3 / 10);
	}
	line = table.narrow ? lay_out("NAME", "", "WAIT", "HELD")
			    : lay_out("NAME", "LOCKED", "WAITING", "LEFT");
	text_add(&line, "HOLDER");
	put_line(line.s, "1");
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
	if (info_rests(info))
		return "rests";
	if (info->locked == REDMUTEX_LOCKED_UNKNOWN)
		return "unknown";
	return info->locked == REDMUTEX_LOCKED || info->slot > 0 ? holder_words[info->holder]
								 : "no";
}

/* The text of the column HOLDER, without the words that other columns already show. */
static struct text holder_of(struct redmutex_info info)
{
	const int room =
		table.width - table.name_width - (table.narrow ? OTHERS_NARROW : OTHERS_WIDE);
	const char *const known[] = {"held", " elsewhere", " ", table.narrow ? "by " : ""};
	struct text text;
	const char *rest = text.s;

	if (info.members >= 0)
		return text_of("names that match: %jd in use", info.members);
	if (table.narrow)
		info.held_ms = -1;
	text = info_holder(&info, room > 0 ? room + (int)strlen("held ") : 0);
	for (size_t i = 0; i < COUNT(known); i++)
		if (strncmp(rest, known[i], strlen(known[i])) == 0)
			rest += strlen(known[i]);
	return text_of("%s", strcmp(rest, "free") == 0 ? "-" : rest);
}

void table_row(const struct redmutex_info *info, const char *job)
{
	const int64_t ms = table.narrow ? info->held_ms : info->ttl_ms;
	/* A lease of a year or more counts as endless: no time is shown. */
	const bool has_time = ms >= 0 && (table.narrow || ms < 365 * INT64_C(86400000));
	struct text name = name_of(info), line;

	if (table.width > 0)
		name_fit(name.s, table.name_width);
	line = lay_out(name.s, locked_word(info),
		       text_of("%jd", info->waiters > 0 ? info->waiters : 0).s,
		       has_time ? time_text(ms).s : "-");
	text_add(&line, "%s", holder_of(*info).s);
	/* Scripts expect one line for each mutex. */
	if (job != NULL && !isatty(STDOUT_FILENO)) {
		printf("%s; %s\n", line.s, job);
		return;
	}
	put_line(line.s, row_colour(info));
	if (job != NULL)
		printf("  %s\n", job);
}
