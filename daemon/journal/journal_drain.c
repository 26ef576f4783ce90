/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "journal/journal_drain.h"

#include <stdatomic.h>
#include <string.h>

#include "journal/state_file.h"
#include "proto/proto.h"

/* A kill between any two writes leaves a valid record, so it needs no checksum. */
struct journal_drain {
	unsigned char boot[JOURNAL_BOOT_SIZE];
	alignas(8) _Atomic int64_t until_us;
	/* 1.1.0 left this 0. Its drains refused locks from the start, so they count as done. */
	_Atomic int64_t is_waiting;
};

static_assert(STATE_FILE_ORIGIN_AT + sizeof(struct journal_origin) <= STATE_FILE_DRAIN_AT,
	      "the origin overlaps the drain");

static struct journal_drain *record_of(const struct journal_file *file)
{
	return (struct journal_drain *)(file->space.mapping.parts[0] + STATE_FILE_DRAIN_AT);
}

static bool is_of_this_boot(const struct journal_file *file)
{
	return memcmp(record_of(file)->boot, file->now.boot, JOURNAL_BOOT_SIZE) == 0;
}

int64_t journal_drain_until_us(const struct journal_file *file)
{
	const int64_t until_us = record_of(file)->until_us;
	const int64_t latest_us = clock_now_us(file->now.clock) + PROTO_TTL_MAX_MS * MS_US;

	if (file->is_copy || !is_of_this_boot(file) || until_us > latest_us)
		return 0;
	return until_us;
}

bool journal_drain_is_waiting(const struct journal_file *file)
{
	return record_of(file)->is_waiting;
}

bool journal_put_drain(struct journal_file *file, int64_t until_us, bool is_waiting)
{
	struct journal_drain *record = record_of(file);

	if (until_us == 0 && record->until_us == 0)
		return true;
	if (!is_of_this_boot(file)) {
		record->until_us = 0;
		memcpy(record->boot, file->now.boot, JOURNAL_BOOT_SIZE);
	}
	/* A drain must never look done by mistake, so set the flag first and clear it last. */
	record->is_waiting |= is_waiting;
	record->until_us = until_us;
	record->is_waiting = is_waiting;
	return journal_restore(file) && journal_flush(file);
}
