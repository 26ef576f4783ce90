/* SPDX-License-Identifier: MIT */
/* The line that reports a wait: redrawn in place on a terminal, or logged from time to time. */
#include "config.h"

#include "client/cli/waiting_line.h"

#include <unistd.h>

#include "client/cli/holder.h"
#include "client/cli/message.h"
#include "client/cli/terminal.h"

constexpr int LOG_INTERVAL_MS = 30000;

bool waiting_line_is_live(const struct waiting_line *line)
{
	/* Not under make(1) or a script, where other processes print, too. */
	return !line->quiet && is_screen(STDERR_FILENO) && tcgetpgrp(STDERR_FILENO) == line->front;
}

/* Return: `held for 6s by make test in ~/src/app`, or another state of the lock. */
static struct text describe_holder(const struct waiting_line *line)
{
	const struct redmutex_info *info = &line->oldest;
	struct text text = {""};
	struct party party;

	if (!info_is_held(info))
		return info_holder(info, DETAIL_PUBLIC);
	if (info_is_kept(info) || (info_is_reserved(info) && info->slot <= 0))
		return info_holder(info, detail_for(STDERR_FILENO));
	party_describe(&party, info, detail_for(STDERR_FILENO));
	if (info->take > 1)
		text_add(&text, "%jd slots, %jd ", line->info.slots, info->take);
	else if (info->slot > 0)
		text_add(&text, "%jd slots, one ", line->info.slots);
	text_add(&text, info->mode == REDMUTEX_MODE_SHARED ? "shared" : "held");
	if (info->held_ms >= 0)
		text_add(&text, " for %s",
			 time_text(info->held_ms + (redmutex_now_us() - line->seen_us) / 1000).s);
	if (party.directory.s[0] != '\0')
		text_add(&text, " by %s in %s", party.command.s, party.directory.s);
	else if (party_name(&party).s[0] != '\0')
		text_add(&text, " by %s", party_name(&party).s);
	else if (info->holder != REDMUTEX_HOLDER_HERE)
		text_add(&text, " elsewhere");
	if (info->holders > 1)
		text_add(&text, " and %jd more", info->holders - 1);
	if (info->usual_ms >= 1000)
		text_add(&text, ", usually %s", time_text(info->usual_ms).s);
	if (party.note.s[0] != '\0')
		text_add(&text, ": %s", party.note.s);
	return text;
}

/* @name: the lock's name as it is to be shown. @state: NULL: describe the holder */
static struct text describe(const struct waiting_line *line, const char *name, const char *state)
{
	const int64_t waited_s = (redmutex_now_us() - line->begun_us) / 1000000;
	struct text text = text_of("waiting for %s (", name);

	if (line->info.place > 0)
		text_add(&text, "%jd of %jd, ",
			 line->info.place + count_or_zero(line->info.ahead_elsewhere),
			 info_n_waiters(&line->info));
	text_add(&text, "%s): %s", time_text(waited_s * 1000).s,
		 state != NULL ? state : describe_holder(line).s);
	return text;
}

void waiting_line_show(struct waiting_line *line, const char *state, bool is_trouble)
{
	if (waiting_line_is_live(line)) {
		const int width = screen_width(STDERR_FILENO);
		/* Leave the last column empty: some terminals wrap as soon as it is written. */
		const int columns = (width > 1 ? width : 80) - 1;
		const struct text name = fit_name(visible(line->name).s, columns / 3);

		print_live_line(fit_text(describe(line, name.s, state).s, columns).s);
	} else if (redmutex_now_us() >= line->log_us || (is_trouble && !line->had_trouble)) {
		line->logged =
			!line->quiet && print_notice("%s", describe(line, line->name, state).s);
		line->log_us = after_ms(LOG_INTERVAL_MS);
	}
	line->had_trouble = is_trouble;
}
