/* SPDX-License-Identifier: MIT */
/* The terminal, and text that has to fit into its columns. */
#include "config.h"

#include "client/cli/terminal.h"

#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/input.h"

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

int name_columns(const char *name)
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
