/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TABLE_H
#define REDMUTEX_CLI_TABLE_H
/* A table with one fact to a column, fitted to the terminal. */
#include <stddef.h>

constexpr int TABLE_COLUMNS_MAX = 12;

enum table_column_flags {
	COLUMN_NAME = 1,     /* if space is short, the middle of a long cell is cut out */
	COLUMN_OPTIONAL = 2, /* hidden if all its cells are empty */
	COLUMN_MINOR = 4,    /* hidden on a narrow terminal */
};

struct table_column {
	const char *heading;
	unsigned flags;
};

/* The parameters of ECMA-48 for the colour of a row. */
#define ROW_PLAIN ""
#define ROW_DIM "2"
#define ROW_RED "31"
#define ROW_YELLOW "33"

/* The last column gets the space that is left; longer cells are cut. */
struct text_table {
	/* Set by the caller. */
	const struct table_column *columns;
	size_t n_columns;
	int width;	  /* of the terminal; 0: nothing is cut or hidden for lack of space */
	bool erase_lines; /* clear each line before writing it, on a live screen */

	struct table_row *rows;
	size_t n_rows, rows_size;
	int widths[TABLE_COLUMNS_MAX]; /* 0: hidden */
	bool has_heading;	       /* the heading was printed, and the layout is fixed */
};

/* table_append - add a row. @cells: one for each column, without control characters; copied */
void table_append(struct text_table *table, const char *colour, const char *const *cells);

/* table_add_remark - add a line below the last row, which is never cut. Once for a row; copied */
void table_add_remark(struct text_table *table, const char *remark);

/*
 * table_flush - print and remove the rows
 *
 * The first call with rows chooses the layout and prints the heading. So a long table can be
 * printed in batches.
 */
void table_flush(struct text_table *table);

#endif
