/* SPDX-License-Identifier: MIT */
/* The terminal, and text that has to fit into its columns. */
#include "config.h"

#include "client/cli/terminal.h"

#include <locale.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>
#include <wchar.h>

#include "common/input.h"

#define ELLIPSIS "\xe2\x80\xa6"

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

/* Lock names are UTF-8 whatever the user's locale is. Return: 0 if the system has no such locale.
 */
static locale_t utf8_locale(void)
{
	static locale_t locale;
	static bool tried;

	if (!tried)
		locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
	tried = true;
	return locale;
}

static int character_width(const struct character *c)
{
	int width = -1;

	if (c->number < 0x80)
		return 1;
	if (utf8_locale() != (locale_t)0) {
		const locale_t previous = uselocale(utf8_locale());

		width = wcwidth((wchar_t)c->number);
		uselocale(previous);
	}
	if (width < 0) /* unknown to the C library; East Asian scripts and emoji are wide */
		width = c->number >= 0x2e80 ? 2 : 1;
	return width;
}

int display_width(const char *text)
{
	int width = 0;

	for (struct character c; *text != '\0'; text += c.len) {
		c = character_at(text);
		width += character_width(&c);
	}
	return width;
}

/* Return: the length in bytes of the longest beginning of @text that fits into @columns. */
static int prefix_length(const char *text, int columns)
{
	int len = 0;

	while (text[len] != '\0') {
		const struct character c = character_at(text + len);

		columns -= character_width(&c);
		if (columns < 0)
			break;
		len += (int)c.len;
	}
	return len;
}

struct text fit_text(const char *text, int columns)
{
	if (display_width(text) <= columns)
		return text_of("%s", text);
	return text_of("%.*s" ELLIPSIS, prefix_length(text, columns - 1), text);
}

struct text fit_name(const char *name, int columns)
{
	const int width = display_width(name);
	struct text text;
	const char *tail;
	int room;

	if (width <= columns || columns < 4)
		return fit_text(name, columns);
	text = text_of("%.*s" ELLIPSIS, prefix_length(name, columns / 3), name);
	room = columns - display_width(text.s);
	tail = name + prefix_length(name, width - room);
	if (display_width(tail) > room) /* the cut fell inside a wide character */
		tail += prefix_length(tail, 2);
	text_add(&text, "%s", tail);
	return text;
}
