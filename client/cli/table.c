/* SPDX-License-Identifier: MIT */
/* A table with one fact to a column, fitted to the terminal. */
#include "config.h"

#include "client/cli/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/terminal.h"
#include "proto/basics.h"

constexpr int GAP = 2;	      /* between two columns */
constexpr int NAME_SHARE = 5; /* a name may always take this fraction of the terminal */
constexpr int LAST_WISH = 24; /* names are cut to give the last column this width */
constexpr int LAST_MIN = 12;  /* minor columns are hidden to give the last column this width */

#define ROW_BOLD "1"

struct table_row {
	const char *colour;
	char *cells[TABLE_COLUMNS_MAX];
	char *remark; /* NULL: none */
};

void table_append(struct text_table *table, const char *colour, const char *const *cells)
{
	struct table_row *row;

	if (table->n_rows == table->rows_size) {
		table->rows_size = 2 * table->rows_size + 16;
		table->rows =
			check_allocation(realloc(table->rows, table->rows_size * sizeof(*row)));
	}
	row = &table->rows[table->n_rows++];
	row->colour = colour;
	row->remark = NULL;
	for (size_t i = 0; i < table->n_columns; i++)
		row->cells[i] = check_allocation(strdup(cells[i]));
}

void table_add_remark(struct text_table *table, const char *remark)
{
	table->rows[table->n_rows - 1].remark = check_allocation(strdup(remark));
}

/* ---- the layout ---- */

/* Return: the width of the widest cell or the heading, or 0 if the column is hidden. */
static int natural_width(const struct text_table *table, size_t column)
{
	const int heading = display_width(table->columns[column].heading);
	int widest = 0;

	for (size_t i = 0; i < table->n_rows; i++) {
		const int width = display_width(table->rows[i].cells[column]);

		if (width > widest)
			widest = width;
	}
	if (widest == 0 && (table->columns[column].flags & COLUMN_OPTIONAL))
		return 0;
	return max_i64(widest, heading);
}

/* Return: how many columns are missing to give the last column up to @wish. */
static int shortage(const struct text_table *table, int wish)
{
	int used = (int)min_i64(table->widths[table->n_columns - 1], wish);

	for (size_t i = 0; i + 1 < table->n_columns; i++)
		if (table->widths[i] > 0)
			used += table->widths[i] + GAP;
	return used - table->width;
}

static void lay_out(struct text_table *table)
{
	const int name_min = table->width > NAME_SHARE ? table->width / NAME_SHARE : 1;

	for (size_t i = 0; i < table->n_columns; i++)
		table->widths[i] = natural_width(table, i);
	if (table->width == 0)
		return;
	for (size_t i = 0; i < table->n_columns; i++) {
		const int cut =
			(int)min_i64(shortage(table, LAST_WISH), table->widths[i] - name_min);

		if ((table->columns[i].flags & COLUMN_NAME) && cut > 0)
			table->widths[i] -= cut;
	}
	for (size_t i = table->n_columns; i-- > 0;)
		if ((table->columns[i].flags & COLUMN_MINOR) && shortage(table, LAST_MIN) > 0)
			table->widths[i] = 0;
}

/* ---- printing ---- */

static bool uses_colour(void)
{
	const char *no_color = getenv("NO_COLOR");

	return is_screen(STDOUT_FILENO) && (no_color == NULL || no_color[0] == '\0');
}

static void print_line(const struct text_table *table, const char *colour, const char *const *cells)
{
	struct text line = {""};
	int padding = 0; /* written only if text follows */

	for (size_t i = 0; i < table->n_columns; i++) {
		const bool is_cut = table->width > 0 && (table->columns[i].flags & COLUMN_NAME);
		const struct text cell =
			is_cut ? fit_name(cells[i], table->widths[i]) : text_of("%s", cells[i]);
		const int spare = table->widths[i] - display_width(cell.s);

		if (table->widths[i] == 0)
			continue;
		if (cell.s[0] != '\0') {
			text_add(&line, "%*s%s", padding, "", cell.s);
			padding = 0;
		}
		padding += max_i64(spare, 0) + GAP;
	}
	if (table->width > 0)
		line = fit_text(line.s, table->width);
	if (table->erase_lines)
		fputs("\033[K", stdout);
	if (colour[0] != '\0' && uses_colour())
		printf("\033[%sm%s\033[m\n", colour, line.s);
	else
		puts(line.s);
}

void table_flush(struct text_table *table)
{
	if (table->n_rows > 0 && !table->has_heading) {
		const char *headings[TABLE_COLUMNS_MAX] = {NULL};

		lay_out(table);
		for (size_t i = 0; i < table->n_columns; i++)
			headings[i] = table->columns[i].heading;
		print_line(table, ROW_BOLD, headings);
		table->has_heading = true;
	}
	for (size_t i = 0; i < table->n_rows; i++) {
		struct table_row *row = &table->rows[i];

		print_line(table, row->colour, (const char *const *)row->cells);
		if (row->remark != NULL)
			printf("%*s%s\n", GAP, "", row->remark);
		free(row->remark);
		for (size_t k = 0; k < table->n_columns; k++)
			free(row->cells[k]);
	}
	free(table->rows);
	table->rows = NULL;
	table->n_rows = table->rows_size = 0;
}
