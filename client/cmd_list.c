/* SPDX-License-Identifier: MIT */
/* redmutex list */
#include "config.h"

#include "client/cmd.h"
#include "client/cmd_job.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { ROWS_MAX = 1000 }; /* sorted together; longer lists are printed in parts */

/* The state of the output. */
struct listing {
	int json;
	bool begun;
	struct columns columns;
	struct redmutex_info *rows;
	size_t n;
};

static int compare(const void *a, const void *b)
{
	const struct redmutex_info *x = a, *y = b;
	const int order = strcmp(x->name, y->name);

	/* Families come last. */
	if ((x->members >= 0) != (y->members >= 0))
		return x->members >= 0 ? 1 : -1;
	return order != 0 ? order : (x->slot > y->slot) - (x->slot < y->slot);
}

static void print_rows(struct listing *list)
{
	if (list->n == 0)
		return;
	qsort(list->rows, list->n, sizeof(*list->rows), compare);
	if (!list->begun) {
		table_fit(&list->columns, list->rows, list->n, screen_width(STDOUT_FILENO));
		table_head(&list->columns);
	}
	for (size_t i = 0; i < list->n; i++)
		table_row(&list->columns, &list->rows[i], job_of_holder(&list->rows[i]));
	list->begun = true;
	list->n = 0;
}

static void take(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	struct listing *list = arg;

	(void)rm;
	if (list->json) {
		json_info(list->begun ? ",\n {" : "[{", info, "");
		job_json(info);
		putchar('}');
		list->begun = true;
		return;
	}
	if (list->n == ROWS_MAX)
		print_rows(list);
	list->rows[list->n++] = *info;
}

int cmd_list(struct cmd_line *line)
{
	struct listing list = {.json = line->json, .rows = calloc(ROWS_MAX, sizeof(*list.rows))};
	int error;

	if (list.rows == NULL)
		return cmd_failed(NULL, REDMUTEX_ENOMEM, "");
	error = redmutex_list(line->rm, line->words[0], take, &list);
	if (error == 0) {
		print_rows(&list);
		if (list.json)
			puts(list.begun ? "]" : "[]");
	}
	free(list.rows);
	return error;
}
