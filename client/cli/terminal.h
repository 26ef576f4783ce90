/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TERMINAL_H
#define REDMUTEX_CLI_TERMINAL_H
/* The terminal, and text that has to fit into its columns. */
#include <stdbool.h>
#include <stddef.h>

/* is_screen - true for a terminal that understands ECMA-48 */
bool is_screen(int fd);

/* screen_width - the width of a terminal; 0: @fd is not a terminal */
int screen_width(int fd);

/*
 * columns_cut - how many bytes of UTF-8 text fit into @columns
 * @wide: the columns of a character that is not ASCII; 2 is always enough
 */
size_t columns_cut(const char *text, int columns, int wide);

/* name_columns - the width of a name on a terminal */
int name_columns(const char *name);

/* name_fit - cut out the middle of a name to fit @columns: long names often differ at the end */
void name_fit(char *name, int columns);

#endif
