/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "core/grants/job.h"

#include "core/slot/listen.h"
#include "core/slot/lock.h"
#include "core/state/view.h"

void job_set_command(const struct holder *session, pid_t pid)
{
	struct lock *lock;

	TAILQ_FOREACH (lock, &session->acquired, acquired_entry) {
		const struct presave_watch *presave = lock->mutex->table->presave;

		if (!lock->job || lock->command_pid == pid)
			continue;
		lock->command_pid = pid;
		lock_journal(lock);
		if (presave)
			presave->changed(lock->mutex);
	}
}

bool table_has_absent(const struct table *table)
{
	return table->absent != NULL;
}

enum lost_reason lock_expiry_reason(const struct lock *lock)
{
	const int64_t end_us = view_lock_end_us(lock);

	for (; lock; lock = lock->parent)
		if (!lock->renew && !lock->ended && lock->lease.end_us <= end_us)
			return LOST_EXPIRED;
	return LOST_UNAVAILABLE;
}

const char *lock_loss_cause(const struct lock *lock, enum lost_reason reason)
{
	if (reason == LOST_REPLACED && lock->slot->claim.missing_us)
		return "its key has disappeared in a restart or failover of the store, "
		       "so the daemon tries to keep others out until the holder ends";
	if (reason == LOST_REPLACED && listen_heard_break(lock->slot))
		return "it was removed with 'redmutex break'";
	if (reason == LOST_REPLACED)
		return lock->slot->key_is_gone ? "its key has disappeared from the store"
					       : "its key now belongs to another holder";
	return reason == LOST_UNAVAILABLE ? view_failure(lock->mutex) : NULL;
}

void job_count_loss(struct table *table, enum lost_reason reason)
{
	table->stats.lost[reason]++;
}
