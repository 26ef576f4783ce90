/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_TERMINAL_H
#define REDMUTEX_CLI_TERMINAL_H
/* The terminal, and text that has to fit into its columns. */

#include "client/cli/text.h"

/* is_screen - true for a terminal that understands ECMA-48 */
bool is_screen(int fd);

/* screen_width - the width of a terminal; 0: @fd is not a terminal */
int screen_width(int fd);

/* display_width - the columns that UTF-8 text without control characters takes on a terminal */
int display_width(const char *text);

/* fit_text - @text, cut to @columns if it is wider; then it ends in an ellipsis */
struct text fit_text(const char *text, int columns);

/* fit_name - like fit_text(), but cuts out the middle: long names often differ at the end */
struct text fit_name(const char *name, int columns);

#endif
