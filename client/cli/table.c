/* SPDX-License-Identifier: MIT */
/* Locks as a table, for `list` and `top`. */
#include "config.h"

#include "client/cli/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/holder.h"
#include "client/cli/terminal.h"

enum {
	NAME_MIN = 10,	  /* the narrowest column of names */
	NAME_WIDE = 32,	  /* the column of names when the output is no terminal */
	NARROW = 60,	  /* terminals below this width get fewer columns */
	OTHERS_WIDE = 30, /* width of the columns between name and holder */
	OTHERS_NARROW = 16,
};

static const char *const holder_words[] = {"none", "here", "elsewhere"};

/* The columns before HOLDER. */
static struct text lay_out(const struct lock_table *table, const char *name, const char *locked,
			   const char *waiters, const char *time)
{
	const int bytes = table->name_width + (int)strlen(name) - name_columns(name);

	if (table->narrow)
		return text_of("%-*s %4s %7s  ", bytes, name, waiters, time);
	return text_of("%-*s %-9s %7s %8s  ", bytes, name, locked, waiters, time);
}

/* Prints as much of a line as fits, in a colour if standard output may have colours. */
static void put_line(const struct lock_table *table, const char *line, const char *colour)
{
	const int len = (int)(table->width > 0 ? columns_cut(line, table->width, 1) : strlen(line));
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

void table_head(struct lock_table *table, int width)
{
	struct text line;

	table->width = width;
	table->narrow = width > 0 && width < NARROW;
	table->name_width = width > 0 ? NAME_MIN : NAME_WIDE;
	for (size_t i = 0; i < table->n && width > 0; i++) {
		const int columns = name_columns(name_of(&table->rows[i]).s);

		if (columns > table->name_width)
			table->name_width = (int)least(columns, width * 3 / 10);
	}
	line = table->narrow ? lay_out(table, "NAME", "", "WAIT", "HELD")
			     : lay_out(table, "NAME", "LOCKED", "WAITING", "LEFT");
	text_add(&line, "HOLDER");
	put_line(table, line.s, "1");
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
static struct text holder_of(const struct lock_table *table, struct redmutex_info info)
{
	const int room =
		table->width - table->name_width - (table->narrow ? OTHERS_NARROW : OTHERS_WIDE);
	const char *const known[] = {"held", " elsewhere", " ", table->narrow ? "by " : ""};
	struct text text;
	const char *rest = text.s;

	if (info.members >= 0)
		return text_of("names that match: %jd in use", info.members);
	if (table->narrow)
		info.held_ms = -1;
	text = info_holder(&info, room > 0 ? room + (int)strlen("held ") : 0);
	for (size_t i = 0; i < COUNT(known); i++)
		if (strncmp(rest, known[i], strlen(known[i])) == 0)
			rest += strlen(known[i]);
	return text_of("%s", strcmp(rest, "free") == 0 ? "-" : rest);
}

void table_row(const struct lock_table *table, const struct redmutex_info *info, const char *job)
{
	const int64_t ms = table->narrow ? info->held_ms : info->ttl_ms;
	/* A lease of a year or more counts as endless: no time is shown. */
	const bool has_time = ms >= 0 && (table->narrow || ms < 365 * INT64_C(86400000));
	struct text name = name_of(info), line;

	if (table->width > 0)
		name_fit(name.s, table->name_width);
	line = lay_out(table, name.s, locked_word(info),
		       text_of("%jd", info->waiters > 0 ? info->waiters : 0).s,
		       has_time ? time_text(ms).s : "-");
	text_add(&line, "%s", holder_of(table, *info).s);
	/* Scripts expect one line for each mutex. */
	if (job != NULL && !isatty(STDOUT_FILENO)) {
		printf("%s; %s\n", line.s, job);
		return;
	}
	put_line(table, line.s, row_colour(info));
	if (job != NULL)
		printf("  %s\n", job);
}
