/* SPDX-License-Identifier: MIT */
/* Records that are written ahead, and their index. */
#include "config.h"

#include "core/upgrade/presave.h"

#include <stdlib.h>

#include "util/alloc.h"

void presave_init(struct presave *presave, struct record_writer *w, void *index, uint32_t n_entries)
{
	*presave = (struct presave){.w = w};
	backlog_init(&presave->index, index, n_entries);
}

void presave_deinit(struct presave *presave)
{
	free(presave->outdated);
}

bool presave_has_room(const struct presave *presave, uint32_t n_entries)
{
	/* Void records take space, too. Keep half of the size limit for the switch of processes. */
	return backlog_room(&presave->index) >= n_entries && !presave->w->failed &&
	       record_offset(presave->w) < RECORD_SIZE_MAX / 2;
}

uint32_t presave_add(struct presave *presave, enum backlog_kind kind, const char *name, size_t at)
{
	/* After a write error the upgrade fails anyway, but backlog_add() needs a len above 0. */
	const size_t len = presave->w->failed ? 1 : record_offset(presave->w) - at;

	return backlog_add(&presave->index, kind, span_of(name),
			   (struct backlog_range){(uint32_t)at, (uint32_t)len});
}

void presave_outdate(struct presave *presave, uint32_t number)
{
	if (presave->n_outdated == presave->outdated_size) {
		presave->outdated_size = 2 * presave->outdated_size + 64;
		presave->outdated = xrealloc(presave->outdated, presave->outdated_size,
					     sizeof(*presave->outdated));
	}
	presave->outdated[presave->n_outdated++] = backlog_remove(&presave->index, number);
}

bool presave_void(struct presave *presave, size_t n)
{
	for (; presave->n_outdated > 0 && n > 0; n--) {
		const struct backlog_range range = presave->outdated[--presave->n_outdated];

		record_void(presave->w, range.at, range.len);
	}
	return presave->n_outdated > 0;
}
