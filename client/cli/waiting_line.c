/* SPDX-License-Identifier: MIT */
/* The line that reports a wait: redrawn in place on a terminal, or logged from time to time. */
#include "config.h"

#include "client/cli/waiting_line.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/holder.h"
#include "client/cli/message.h"
#include "client/cli/terminal.h"

enum { LOG_INTERVAL_MS = 30000 };

bool waiting_line_is_live(const struct waiting_line *line)
{
	/* Not under make(1) or a script, where other processes print, too. */
	return !line->quiet && is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == line->front;
}

void waiting_line_erase(struct waiting_line *line)
{
	if (line->shown)
		fputs("\r\033[K", stderr);
	line->shown = false;
}

/* @state: NULL: describe the holder. @columns: 0: no limit */
static struct text describe(const struct waiting_line *line, const char *state, int columns)
{
	struct redmutex_info info = line->oldest;
	struct text text = text_of("waiting for %s", line->name);
	int room;

	if (columns > 0)
		name_fit(text.s + strlen("waiting for "), columns / 3);
	if (line->info.place > 0)
		text_add(&text, ", place %jd of %jd", line->info.place, line->info.waiters);
	text_add(&text, ": ");
	if (state == NULL && info.slot > 0)
		text_add(&text, "%jd slots, one ", line->info.slots);
	if (info.held_ms >= 0)
		info.held_ms += (redmutex_now_us() - line->seen_us) / 1000;
	room = columns - (int)strlen(text.s) - 16;
	text_add(&text, "%s; waiting %s",
		 state != NULL ? state : info_holder(&info, columns > 0 && room < 1 ? 1 : room).s,
		 time_text((redmutex_now_us() - line->begun_us) / 1000).s);
	return text;
}

void waiting_line_show(struct waiting_line *line, const char *state, bool is_trouble)
{
	if (waiting_line_is_live(line)) {
		const int width = screen_width(STDERR_FILENO);
		/* Leave the last column empty: some terminals wrap as soon as it is written. */
		const int columns = (width > 1 ? width : 80) - 1;
		const struct text text = describe(line, state, columns);

		fprintf(stderr, "\r%.*s\033[K", (int)columns_cut(text.s, columns, 2), text.s);
		line->shown = true;
	} else if (redmutex_now_us() >= line->log_us || (is_trouble && !line->had_trouble)) {
		line->logged = !line->quiet && print_notice("%s", describe(line, state, 0).s);
		line->log_us = after_ms(LOG_INTERVAL_MS);
	}
	line->had_trouble = is_trouble;
}
