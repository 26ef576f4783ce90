/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_LIB_LEASE_H
#define REDMUTEX_LIB_LEASE_H
/* The locks that a connection acquired, and their leases. */
#include "client/lib/internal.h"

/*
 * If the end of a lease is handled more than this late, the program was paused or made no call.
 * The daemon may have renewed the lease meanwhile.
 */
constexpr int RM_LATE_US = 100000;

/* Finds a lock that is held or lost. */
struct rm_lease *rm_lease_find(struct redmutex *rm, const char *token);
bool rm_lease_is_lost(const struct rm_lease *lease);

/* Finds a lock that is not lost. */
struct rm_lease *rm_lease_find_held(struct redmutex *rm, const char *token);

/* Sets the next step of a lease, and sorts the lease into rm->held by due_us. */
void rm_lease_schedule(struct redmutex *rm, struct rm_lease *lease, enum rm_lease_step step,
		       int64_t due_us);

/* When rm_leases_due() has something to do; INT64_MAX: never. */
int64_t rm_leases_due_us(const struct redmutex *rm);

/* Begins the lease of a lock that a call has acquired. */
void rm_lease_granted(struct redmutex *rm, struct rm_call *call, const struct redmutex_lock *lock,
		      bool resumable);

/* Notes the new lease after an EXTEND. */
void rm_lease_extended(struct redmutex *rm, const struct rm_call *call, int64_t ttl_ms);

/* Return: the lost lease, or NULL if the connection does not know of a loss. */
const struct rm_lease *rm_lease_find_lost(struct redmutex *rm, const char *token);

/* Describes a loss, with its reason and cause. Return: @text. */
const char *rm_lease_loss_text(const struct rm_lease *lease, char text[RM_TEXT_SIZE]);

/* Notes the loss as the error of the current call. Return: REDMUTEX_EUNLOCK_FAIL. */
int rm_lease_loss_error(const struct redmutex *rm, const struct rm_lease *lease);

/*
 * Takes the lease to be over at @end_us at the latest, unless a daemon confirms it again. A daemon
 * gets until @restart_by_us for that, if the real lease lasts that long.
 */
void rm_lease_end_by(struct redmutex *rm, struct rm_lease *lease, int64_t end_us,
		     int64_t restart_by_us);

/* A lease that seems to be over is not given up before this time. 0: there is no such time. */
int64_t rm_lease_answer_by_us(const struct rm_lease *lease);

/* True if no loss is known, and the lease has certainly not ended. */
bool rm_lease_is_running(struct redmutex *rm, const char *token);

/* Notes that a RELEASE was started. */
void rm_lease_releasing(struct redmutex *rm, const char *token);

/* True if a RELEASE was started, and the lease had certainly not ended by then. */
bool rm_lease_has_lasted(struct redmutex *rm, const char *token);

/* Notes the outcome of a RELEASE. */
void rm_lease_released(struct redmutex *rm, const char *token, int error);

/* Does this lock end with the connection? */
bool rm_lease_is_bound(struct redmutex *rm, const char *token);

/* True if the lock has outlived its daemon, and is not resumed yet. */
bool rm_lease_is_absent(struct redmutex *rm, const char *token);

/*
 * Gives up an absent lock that no daemon could be asked to release. The next daemon releases it
 * when its proof is closed, which is not before all other absent locks are resumed or gone.
 * @error: why no daemon could be asked
 *
 * Return: the result of the release, which is 0 if the proof is closed, REDMUTEX_EUNLOCK_FAIL if
 * the lease may have ended before the release, and otherwise @error.
 */
int rm_lease_abandon(struct redmutex *rm, const char *token, int error);

/* Notes that RESUME has succeeded. rm_lease_answered() follows. */
void rm_lease_resumed(struct redmutex *rm, const char *token, bool resumable);

/* Ends the lease of a lost lock, and reports the loss. Calls back, so unlocks rm->mutex. */
void rm_lease_lose(struct redmutex *rm, struct rm_lease *lease, const char *reason);

/* Notes that the daemon is stopping or gone, which may make the program's calls fail. */
void rm_leases_note_stop(struct redmutex *rm);

/*
 * True if a blocking ACQUIRE would wait for a lock that its own thread has kept through a stop of
 * the daemon. A program may take a failed call for the loss of all its locks, and start over.
 */
bool rm_lease_blocks_caller(struct redmutex *rm, const struct rm_call *call);

/*
 * Marks each lock as absent if it waits for the next daemon, and otherwise as stale.
 * @by_daemon: the daemon has closed the connection; otherwise it releases the locks now
 */
void rm_leases_disconnected(struct redmutex *rm, bool by_daemon);

/* Reports the locks that ended with the connection. Calls back. */
void rm_leases_lost(struct redmutex *rm);

/* When to warn the user of the end of the lease; INT64_MAX: the user has been warned. */
int64_t rm_lease_warning_due_us(const struct rm_lease *lease);

/* Calls on_expiring without an event from the daemon, if the warning is due. Calls back. */
void rm_lease_warn_by_clock(struct redmutex *rm, struct rm_lease *lease, int64_t now_us);

/* Notes why connecting has failed, as the cause for leases that end now. "": it has succeeded. */
void rm_leases_note_unreachable(struct redmutex *rm, const char *text);

/* Notes the result of a RESUME, or of an INFO of one lock. Calls back. */
void rm_lease_answered(struct redmutex *rm, const struct rm_call *call,
		       const struct redmutex_result *result);

/* Handles an EVENT line. Calls back. Return: 0, or -1 if the line is malformed. */
int rm_lease_event(struct redmutex *rm, const struct reply *reply);

#endif
