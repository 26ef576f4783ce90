/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TABLE_H
#define REDMUTEX_CLI_TABLE_H
/* Locks as a table, for `list` and `top`. */
#include <stdbool.h>
#include <stddef.h>

#include "client/lib/redmutex.h"

struct lock_table {
	int width; /* of the terminal; 0: no limit */
	int name_width;
	bool narrow; /* a narrow terminal: the table has fewer columns */
	size_t n;
	struct redmutex_info rows[1000];
};

/* table_head - fit the columns to the rows and the terminal's @width, and print the heading */
void table_head(struct lock_table *table, int width);

/* table_row - print a row. @job: text after the row, on a terminal in its own line; may be NULL */
void table_row(const struct lock_table *table, const struct redmutex_info *info, const char *job);

#endif
