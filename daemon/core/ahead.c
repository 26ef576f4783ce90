/* SPDX-License-Identifier: MIT */
/* Records that are written ahead, and their index. */
#include "config.h"

#include "core/ahead.h"

#include <stdlib.h>

#include "util/alloc.h"

void ahead_init(struct ahead *ahead, struct record_writer *w, void *index, uint32_t n_entries)
{
	*ahead = (struct ahead){.w = w};
	backlog_init(&ahead->index, index, n_entries);
}

void ahead_deinit(struct ahead *ahead)
{
	free(ahead->outdated);
}

bool ahead_has_room(const struct ahead *ahead, uint32_t n_entries)
{
	/* Void records take space, too. Keep half of the size limit for the switch of processes. */
	return backlog_room(&ahead->index) >= n_entries && !ahead->w->failed &&
	       record_offset(ahead->w) < RECORD_SIZE_MAX / 2;
}

uint32_t ahead_add(struct ahead *ahead, enum backlog_kind kind, const char *name, size_t at)
{
	/* After a write error the upgrade fails anyway, but backlog_add() needs a len above 0. */
	const size_t len = ahead->w->failed ? 1 : record_offset(ahead->w) - at;

	return backlog_add(&ahead->index, kind, span_of(name),
			   (struct backlog_range){(uint32_t)at, (uint32_t)len});
}

void ahead_outdate(struct ahead *ahead, uint32_t number)
{
	if (ahead->n_outdated == ahead->outdated_size) {
		ahead->outdated_size = 2 * ahead->outdated_size + 64;
		ahead->outdated =
			xrealloc(ahead->outdated, ahead->outdated_size, sizeof(*ahead->outdated));
	}
	ahead->outdated[ahead->n_outdated++] = backlog_remove(&ahead->index, number);
}

bool ahead_void(struct ahead *ahead, size_t n)
{
	for (; ahead->n_outdated > 0 && n > 0; n--) {
		const struct backlog_range range = ahead->outdated[--ahead->n_outdated];

		record_void(ahead->w, range.at, range.len);
	}
	return ahead->n_outdated > 0;
}
