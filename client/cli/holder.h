/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_HOLDER_H
#define REDMUTEX_CLI_HOLDER_H
/* The state of a lock, and its holders and waiters, in words. */

#include "client/cli/text.h"
#include "proto/basics.h"

/* How much to show of a job on this machine. Other users never see more than DETAIL_PUBLIC. */
enum detail {
	DETAIL_PUBLIC,	/* the name of its program: for logs, and pipes that did not ask for more */
	DETAIL_COMMAND, /* its command line and directory */
	DETAIL_ACTIVITY, /* also whether it is idle, which takes 200 ms to find out */
};

/* A holder or a waiter. All texts are safe to print; "": not known. */
struct party {
	struct text user; /* with @host if it is on another host */
	int64_t pid;	  /* of the process that the user has started; 0: none */
	struct text command, directory;
	struct text note; /* "" if it only repeats the command */
	bool is_idle;
};

void party_describe(struct party *party, const struct redmutex_info *info, enum detail detail);

/* party_command - `make test (~/src/app, idle)` */
struct text party_command(const struct party *party);

/* party_summary - party_command() and the note, for the last column of a table */
struct text party_summary(const struct party *party);

/* party_name - `alice (make, pid 21)`; "" if nothing is known */
struct text party_name(const struct party *party);

/* user_name - the name of a user, or `uid N` */
struct text user_name(int64_t uid);

/* detail_for - DETAIL_COMMAND if @fd is a terminal, else DETAIL_PUBLIC */
enum detail detail_for(int fd);

/* info_holder - the state of a lock, to follow "is": `held by alice (make, pid 21) for 5s` */
struct text info_holder(const struct redmutex_info *info, enum detail detail);

/* info_state - the state of a lock or slot in one word: free, held, shared, 2/4, ... */
struct text info_state(const struct redmutex_info *info);

/* info_drain_remark - why the waiters don't get the lock, if a drain is the reason; else "" */
static inline const char *info_drain_remark(const struct redmutex_info *info)
{
	return info->blocker == REDMUTEX_BLOCKER_DRAIN ? "a drain holds the waiters back" : "";
}

/* count_or_zero - a number of struct redmutex_info, with 0 for "not known" */
static inline int64_t count_or_zero(int64_t number)
{
	return max_i64(number, 0);
}

/* info_n_waiters - the number of waiters on all hosts, as far as they are known */
static inline int64_t info_n_waiters(const struct redmutex_info *info)
{
	return count_or_zero(info->waiters) + count_or_zero(info->waiters_elsewhere);
}

/* silent_trouble - reports that the holder's host has stopped renewing; "" if it has not */
struct text silent_trouble(const struct redmutex_info *info);

/* info_has_slots - true for a lock with slots as a whole; false for one of its slots */
bool info_has_slots(const struct redmutex_info *info);

/* info_is_held - true if the lock or slot has a holder, here or elsewhere */
bool info_is_held(const struct redmutex_info *info);

/* info_is_reserved - true for a lock that belongs to no process, as from `acquire --detach` */
bool info_is_reserved(const struct redmutex_info *info);

/* info_is_kept - true if the lock is reserved for a kept position, whose waiter is away */
bool info_is_kept(const struct redmutex_info *info);

/* info_in_cooldown - true if the lock or slot is cooling down, without a holder */
bool info_in_cooldown(const struct redmutex_info *info);

/* info_is_quiet_cooldown - true for a lock that is cooling down, and that nobody waits for */
static inline bool info_is_quiet_cooldown(const struct redmutex_info *info)
{
	return info->slot <= 0 && info_in_cooldown(info) && info_n_waiters(info) == 0;
}

/* info_expires - true if the end of the lease is known, and means something to the user */
bool info_expires(const struct redmutex_info *info);

/* store_trouble - which store fails for the lock, and why; "": nothing is known to be wrong */
struct text store_trouble(const struct redmutex_info *info);
/* Describes info->store, which must not be empty, as in "is read-only". */
const char *store_refusal_text(const struct redmutex_info *info);

#endif
