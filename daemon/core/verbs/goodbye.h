/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_VERBS_GOODBYE_H
#define REDMUTEXD_CORE_VERBS_GOODBYE_H
/*
 * For a client that is about to exit, perhaps together with the daemon: ends its locks or cuts
 * their leases, and shows which values would stay in the store if the daemon died now.
 */
#include "core/data/lock_request.h"

/* The lease of a lock whose holder is about to exit. */
constexpr int64_t GOODBYE_TTL_MS = 5000;
/* Outlasts a shutdown, in which systemd gives 90 s to units, and then 90 s to other processes. */
constexpr int64_t SHUTDOWN_TTL_MS = 300000;

/* Releases the lock as if its owner had ended. */
void goodbye_give_up_lock(struct lock *lock);
/*
 * Cuts the lease to GOODBYE_TTL_MS, in the store too, and renews it from now on. A hold stays. So
 * do the leases of nested locks, on which other clients rely.
 */
void goodbye_cut_lease(struct lock *lock);
/* Cuts all but detached locks to SHUTDOWN_TTL_MS, or to what a detached lock in them needs. */
void goodbye_expect_shutdown(struct mutex *mutex);
/* Does what goodbye_cut_lease() does to the lock that an ACQUIRE is about to ask for. */
void goodbye_cut_request(const struct mutex *mutex, struct lock_request *request);

/* An estimate of when the lock's value expires, if the store gets no further command. */
int64_t goodbye_stays_until_us(const struct lock *lock);

/* A value is unconfirmed if the store may have it, although no client holds a lock under it. */
typedef void unconfirmed_fn(void *arg, const struct mutex *mutex, const char *value,
			    int64_t until_us);
/* Calls @fn for each unconfirmed value of the mutex. */
void goodbye_list_unconfirmed(const struct mutex *mutex, unconfirmed_fn *fn, void *arg);
bool goodbye_has_unconfirmed(const struct mutex *mutex);
/* Also true for a value that is held, and may stay for longer than its lease. */
bool goodbye_is_unconfirmed(const struct mutex *mutex, const char *value);

#endif
