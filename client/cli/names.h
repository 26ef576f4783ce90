/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_NAMES_H
#define REDMUTEX_CLI_NAMES_H
/* Lock names on the command line and in the environment, where a comma separates them. */

#include "client/cli/text.h"

/*
 * names_take - split the first name off *@list, in place. `\,` stands for a comma.
 * @list: out: the remaining names, or NULL
 *
 * Return: the name, or NULL at the end of the list.
 */
char *names_take(char **list);

/* names_unescape - replace each `\,` in one name, in place. Return: true if it had a bare comma. */
bool names_unescape(char *name);

/* names_escape - @name with `\,` for each comma, as it has to be typed */
struct text names_escape(const char *name);

/* names_warn_if_misleading - warn of a name that looks like the name of another lock */
void names_warn_if_misleading(const char *name);

/* names_print - print @name on a line of its own, as the other subcommands read it */
void names_print(const char *name);

/* names_warn_if_pattern - explain why nothing was found, if @name looks like a pattern */
void names_warn_if_pattern(const char *name);

/*
 * names_outer_item - find a lock's item in a list that an outer `run` has exported
 *
 * Return: the start of the item, which ends at a comma or NUL; NULL if there is none.
 */
const char *names_outer_item(const char *variable, const char *name);

#endif
