/* SPDX-License-Identifier: MIT */
/* Assumes that the clocks change at most once in two days, and by at most a day. */
#include "config.h"

#include "client/cli/run/calendar.h"

#include <stdlib.h>
#include <time.h>

#include "proto/basics.h"

/* ---- local time ---- */

static int64_t utc_offset_s(int64_t time_s)
{
	const time_t moment = (time_t)time_s;
	struct tm tm;

	return localtime_r(&moment, &tm) != NULL ? tm.tm_gmtoff : 0;
}

static int64_t wall_at(int64_t time_s)
{
	return time_s + utc_offset_s(time_s);
}

/* Return: when the clocks jump over @wall_s, which is after @before_s and not after @after_s. */
static int64_t time_of_jump(int64_t wall_s, int64_t before_s, int64_t after_s)
{
	while (after_s - before_s > 1) {
		const int64_t middle_s = before_s + (after_s - before_s) / 2;

		if (wall_at(middle_s) < wall_s)
			before_s = middle_s;
		else
			after_s = middle_s;
	}
	return after_s;
}

/* The Unix times at which a tick begins a period, in ascending order. */
struct starts {
	int64_t time_s[2];
	int n;
};

/* mktime(3) is of no use here: it leaves skipped and repeated times to the C library. */
static struct starts starts_of(const struct schedule *schedule, int64_t tick_s)
{
	const int64_t by_old_offset_s = tick_s - utc_offset_s(tick_s - DAY_S);
	const int64_t by_new_offset_s = tick_s - utc_offset_s(tick_s + DAY_S);
	struct starts starts = {0};

	if (wall_at(by_old_offset_s) == tick_s)
		starts.time_s[starts.n++] = by_old_offset_s;
	if (by_new_offset_s != by_old_offset_s && wall_at(by_new_offset_s) == tick_s)
		starts.time_s[starts.n++] = by_new_offset_s;
	if (!schedule_has_fixed_times(schedule))
		return starts;
	if (starts.n == 0)
		starts.time_s[0] = time_of_jump(tick_s, by_new_offset_s, by_old_offset_s);
	starts.n = 1;
	return starts;
}

/* ---- periods ---- */

/* Moves the start or the end of @period to @start_s, if that is nearer to @time_s. */
static void narrow(struct period *period, int64_t time_s, int64_t start_s)
{
	if (start_s <= time_s && start_s > period->start_s)
		period->start_s = start_s;
	if (start_s > time_s && start_s < period->end_s)
		period->end_s = start_s;
}

/* Narrows @period by the ticks from @wall_s on, until one of them is on that side of @time_s. */
static void search(const struct schedule *schedule, int64_t time_s, int64_t wall_s,
		   enum direction direction, struct period *period)
{
	bool has_found = false;

	while (!has_found && llabs(wall_s - time_s) < TICK_SEARCH_MAX_S) {
		struct starts starts;
		int64_t tick_s;

		if (!schedule_find_tick(schedule, wall_s, direction, &tick_s))
			return;
		starts = starts_of(schedule, tick_s);
		for (int i = 0; i < starts.n; i++) {
			const enum direction side =
				starts.time_s[i] > time_s ? AFTER : AT_OR_BEFORE;

			narrow(period, time_s, starts.time_s[i]);
			has_found |= side == direction;
		}
		wall_s = direction == AFTER ? tick_s : tick_s - 1;
	}
}

bool calendar_find(const struct schedule *schedule, int64_t time_s, struct period *period)
{
	/* Around a repeated hour, the nearest tick may be one of the old time or of the new. */
	const int64_t offsets_s[] = {utc_offset_s(time_s - DAY_S), utc_offset_s(time_s + DAY_S)};
	const size_t n_offsets = offsets_s[0] == offsets_s[1] ? 1 : 2;
	struct period found = {INT64_MIN, INT64_MAX};

	for (size_t i = 0; i < n_offsets; i++) {
		search(schedule, time_s, time_s + offsets_s[i], AT_OR_BEFORE, &found);
		search(schedule, time_s, time_s + offsets_s[i], AFTER, &found);
	}
	if (found.start_s == INT64_MIN || found.end_s == INT64_MAX)
		return false;
	*period = found;
	return true;
}

int64_t calendar_longest_s(const struct schedule *schedule, int64_t time_s)
{
	/* Each zone's clocks are less than this away from UTC, also before summer time changes. */
	const int64_t offset_max_s = 15 * HOUR_S;
	int64_t longest_s = 0, tick_s, next_s;

	if (!schedule_find_tick(schedule, time_s - offset_max_s, AT_OR_BEFORE, &tick_s))
		return TICK_SEARCH_MAX_S;
	for (; tick_s <= time_s + offset_max_s; tick_s = next_s) {
		if (!schedule_find_tick(schedule, tick_s, AFTER, &next_s))
			return TICK_SEARCH_MAX_S;
		longest_s = max_i64(longest_s, next_s - tick_s);
	}
	/* Summer time adds up to an hour, but nothing to ticks that come several times an hour. */
	return longest_s + min_i64(longest_s / 2, HOUR_S);
}
