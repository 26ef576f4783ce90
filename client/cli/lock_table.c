/* SPDX-License-Identifier: MIT */
/* Collects the answer to LIST, and shows locks and their waiters as rows; for `list` and `top`. */
#include "config.h"

#include "client/cli/lock_table.h"

#include "proto/basics.h"

static const struct table_column columns[] = {
	{"NAME", COLUMN_NAME},	    {"STATE", 0},	   {"WAITING", 0},
	{"USER", COLUMN_MINOR},	    {"PID", COLUMN_MINOR}, {"TIME", 0},
	{"SLOTS", COLUMN_OPTIONAL}, {"COMMAND", 0},
};

bool lock_batch_is_full(const struct lock_batch *batch, const struct redmutex_info *item)
{
	return batch->n == ARRAY_SIZE(batch->entries) && item->slot <= 0;
}

void lock_batch_add(struct lock_batch *batch, const struct redmutex_info *item)
{
	struct redmutex_info *holder;

	if (item->members >= 0)
		return;
	if (item->slot <= 0) {
		batch->entries[batch->n++] = (struct lock_entry){*item, *item};
		return;
	}
	if (batch->n == 0)
		return;
	/* The items of slots follow the item of their lock. */
	holder = &batch->entries[batch->n - 1].holder;
	if (holder->slot <= 0 || info_in_cooldown(holder) || item->held_ms > holder->held_ms)
		*holder = *item;
}

bool lock_is_idle(const struct redmutex_info *lock)
{
	return lock->locked == REDMUTEX_FREE && info_n_waiters(lock) == 0 && lock->taken <= 0;
}

struct text_table lock_table_init(int width)
{
	return (struct text_table){
		.columns = columns, .n_columns = ARRAY_SIZE(columns), .width = width};
}

static const char *colour_of(const struct redmutex_info *lock)
{
	if (lock->locked == REDMUTEX_LOCKED_UNKNOWN || lock->silent_ms >= 0)
		return ROW_RED;
	if (info_n_waiters(lock) > 0)
		return ROW_YELLOW;
	return lock_is_idle(lock) ? ROW_DIM : ROW_PLAIN;
}

/* How long a job has held the lock; for anything else, how much longer it lasts. */
static struct text time_of(const struct redmutex_info *holder)
{
	if (info_in_cooldown(holder))
		return text_of("%s left", time_text(holder->resting_ms).s);
	if (info_is_kept(holder))
		return text_of("%s left", time_text(holder->away_ms).s);
	if (holder->held_ms >= 0 && !info_is_reserved(holder))
		return time_text(holder->held_ms);
	if (info_expires(holder))
		return text_of("%s left", time_text(holder->ttl_ms).s);
	return (struct text){""};
}

static struct text pid_of(const struct party *party)
{
	return party->pid > 0 ? text_of("%jd", party->pid) : (struct text){""};
}

/* How many slots a holder has or a waiter wants, if more than one. */
static struct text take_of(const struct redmutex_info *info)
{
	return info->take > 1 ? text_of("%jd", info->take) : (struct text){""};
}

void lock_table_add_lock(struct text_table *table, const struct lock_entry *entry,
			 enum detail detail)
{
	const struct redmutex_info *lock = &entry->lock, *holder = &entry->holder;
	struct party party = {.pid = 0};

	if (info_is_held(holder)) {
		party_describe(&party, holder, detail);
		if (party.user.s[0] == '\0' && holder->holder != REDMUTEX_HOLDER_HERE)
			party.user = text_of("(remote)");
	} else {
		party.note = text_of("%s", info_drain_remark(lock));
	}
	table_append(table, colour_of(lock),
		     (const char *[]){visible(lock->name).s, info_state(lock).s,
				      text_of("%jd", info_n_waiters(lock)).s, party.user.s,
				      pid_of(&party).s, time_of(holder).s, take_of(holder).s,
				      party_summary(&party).s});
}

void lock_table_add_waiter(struct text_table *table, const struct redmutex_info *waiter)
{
	struct party party;

	party_describe(&party, waiter, DETAIL_COMMAND);
	table_append(table, ROW_DIM,
		     (const char *[]){"", waiter->away_ms >= 0 ? "kept" : "waiting",
				      text_of("#%jd", waiter->place).s, party.user.s,
				      pid_of(&party).s, time_text(waiter->waited_ms).s,
				      take_of(waiter).s, party_summary(&party).s});
}
