/* SPDX-License-Identifier: MIT */
/* A ring of the values that were most recently removed from the stores. */
#include "config.h"

#include "core/state/released.h"

#include <stdlib.h>
#include <string.h>

#include "util/alloc.h"

struct released *released_add(struct released_list *list, const char *mutex)
{
	const size_t size = strlen(mutex) + 1;
	struct released *released = xcalloc(1, sizeof(*released) + size), **at;

	memcpy(released->mutex, mutex, size);
	if (!list->ring)
		list->ring = xcalloc(RELEASED_MAX, sizeof(*list->ring));
	at = &list->ring[list->n++ % RELEASED_MAX];
	free(*at);
	*at = released;
	return released;
}

void released_note(struct released_list *list, const char *mutex, const struct claim *claim,
		   int64_t now_us)
{
	struct released *released = released_add(list, mutex);

	released->removed_us = now_us;
	released->gone_us = claim_gone_us(claim);
	released->hold_until_us = claim->hold_until_us;
	released->slot_no = claim->slot_no;
	released->shared = claim->shared;
	released->is_done = claim->is_done;
	released->period = claim->period;
	strcpy(released->value, claim->value);
}

const struct released *released_at(const struct released_list *list, uint64_t i)
{
	return i < list->n && i + RELEASED_MAX >= list->n ? list->ring[i % RELEASED_MAX] : NULL;
}

bool released_is_followed(const struct released_list *list, uint64_t i)
{
	const struct released *released = released_at(list, i);

	while (!released->shared && ++i < list->n) {
		const struct released *later = released_at(list, i);

		if (later->slot_no == released->slot_no &&
		    strcmp(later->mutex, released->mutex) == 0)
			return true;
	}
	return false;
}

void released_deinit(struct released_list *list)
{
	for (uint64_t i = 0; i < list->n && i < RELEASED_MAX; i++)
		free(list->ring[i]);
	free(list->ring);
}
