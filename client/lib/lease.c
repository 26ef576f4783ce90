/* SPDX-License-Identifier: MIT */
/*
 * The locks that a connection acquired: their leases, and how their loss is reported.
 *
 * The daemon reports a loss by an event. If it hangs, only this machine's clock tells that a lease
 * is over. So the library asks the daemon for the end of a lease when half of it is left. If the
 * lease ends without an answer, the lock is lost. The library still sends a RELEASE, since the
 * daemon may wake up and renew the lock. The same holds while no daemon runs: a resumable lock
 * lasts as long as its lease.
 */
#include "config.h"

#include "client/lib/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/name.h"

enum {
	CHECK_WAIT_MS = 1000, /* how long to wait for the daemon's answer when a lease is over */
	NOTICE_MS = 5000,     /* the daemon warns of the end of a lease this long before */
	ASK_MIN_US = 10000,   /* don't ask again if there is less time than this */
	/* If the end of a lease is handled more than this late, the program was paused or
	 * made no call. The daemon may have renewed the lease meanwhile. */
	LATE_US = 100000,
	POLL_US = 1000000, /* between two queries for a lock with rm_lease.polled set */
	LOST_MAX = 1000,   /* lost locks whose reason is remembered */
};

/* ---- the leases of a connection ---- */

/* Tokens are random: a few of their characters are a good hash. */
static struct rm_lease_list *bucket(struct redmutex *rm, const char *token)
{
	unsigned hash = (unsigned char)token[0];

	if (hash != '\0')
		hash = hash * 31 + (unsigned char)token[1];
	return &rm->leases[hash % RM_BUCKETS];
}

/* Finds a lock that is held or lost. */
static struct rm_lease *find(struct redmutex *rm, const char *token)
{
	struct rm_lease *lease;

	LIST_FOREACH (lease, bucket(rm, token), entry)
		if (strcmp(lease->token, token) == 0)
			return lease;
	return NULL;
}

static bool is_lost(const struct rm_lease *lease)
{
	return lease->reason[0] != '\0';
}

static struct rm_lease *find_held(struct redmutex *rm, const char *token)
{
	struct rm_lease *lease = find(rm, token);

	return lease != NULL && is_lost(lease) ? NULL : lease;
}

static void unschedule(struct redmutex *rm, struct rm_lease *lease)
{
	if (lease->due_us != 0)
		TAILQ_REMOVE(&rm->held, lease, turn);
	lease->due_us = 0;
}

/* Sets the next step of a lease, and sorts the lease into rm->held by due_us. The search starts
 * at the tail, which is quick since most leases of a program are equally long. */
static void schedule(struct redmutex *rm, struct rm_lease *lease, enum rm_lease_step step,
		     int64_t due_us)
{
	struct rm_lease *before;

	if (step == LEASE_ASK && lease->polled)
		due_us = rm_min(due_us, redmutex_now_us() + POLL_US);
	unschedule(rm, lease);
	lease->step = step;
	lease->due_us = due_us;
	TAILQ_FOREACH_REVERSE (before, &rm->held, rm_lease_queue, turn)
		if (before->due_us <= due_us)
			break;
	if (before != NULL)
		TAILQ_INSERT_AFTER(&rm->held, before, lease, turn);
	else
		TAILQ_INSERT_HEAD(&rm->held, lease, turn);
}

/* The lock no longer waits for a daemon. */
static void end_absence(struct redmutex *rm, struct rm_lease *lease)
{
	if (!lease->absent)
		return;
	lease->absent = false;
	rm->resume.n_absent--;
	rm_resume_settle(rm);
}

static void forget(struct redmutex *rm, struct rm_lease *lease)
{
	if (is_lost(lease)) {
		TAILQ_REMOVE(&rm->lost, lease, turn);
		rm->n_lost--;
	}
	end_absence(rm, lease);
	unschedule(rm, lease);
	LIST_REMOVE(lease, entry);
	free(lease);
}

/* Sets the end of a lease, and schedules a query for the time when half of it is left. */
static void prolong(struct redmutex *rm, struct rm_lease *lease, int64_t until_us)
{
	/* A renewed lease gets a new warning. A slightly later end is only jitter, no renewal. */
	if (until_us > lease->until_us + lease->ttl_us / 8)
		lease->warning = WARNED_NOT;
	lease->until_us = until_us;
	lease->guessed = false;
	schedule(rm, lease, LEASE_ASK, until_us - lease->ttl_us / 2);
}

/*
 * A lease counts from the moment before the request was sent. The lease of a request that waited in
 * a queue began later, and the reply may have waited to be read. So its end is a guess, and the
 * daemon is asked when half of the lease may be over, or by redmutex_check().
 */
void rm_lease_granted(struct redmutex *rm, struct rm_call *call, const struct redmutex_lock *lock,
		      bool resumable)
{
	struct rm_lease *lease = call->lease, *old = find(rm, lock->lock);
	const int64_t now_us = redmutex_now_us();

	if (old != NULL)
		forget(rm, old);
	call->lease = NULL;
	strcpy(lease->name, call->name);
	strcpy(lease->token, lock->lock);
	lease->data = call->ask.options.data;
	lease->bound = call->ask.options.owner == REDMUTEX_OWNER_CONNECTION;
	lease->resumable = resumable;
	lease->fence = lock->fence;
	lease->ttl_us = lock->ttl_ms * 1000;
	LIST_INSERT_HEAD(bucket(rm, lease->token), lease, entry);
	if (now_us - call->sent_us <= lease->ttl_us / 16) {
		prolong(rm, lease, call->sent_us + lease->ttl_us);
	} else {
		lease->until_us = now_us + lease->ttl_us - lease->ttl_us / 16;
		lease->guessed = true;
		lease->certain_us = call->sent_us + lease->ttl_us;
		schedule(rm, lease, LEASE_ASK, call->sent_us + lease->ttl_us / 2);
	}
}

/*
 * The earliest possible end of a lease, given the answer to a request that can't shorten it.
 * The daemon measured @ttl_ms between @sent_us and now, so sent_us + ttl_ms may be too early.
 * The end that was certain before therefore stays valid, but no later than now + ttl_ms.
 */
static int64_t earliest_end_us(const struct rm_lease *lease, int64_t sent_us, int64_t ttl_ms)
{
	const int64_t certain_us = lease->guessed ? lease->certain_us : lease->until_us;

	return rm_max(sent_us + ttl_ms * 1000,
		      rm_min(certain_us, redmutex_now_us() + ttl_ms * 1000));
}

void rm_lease_extended(struct redmutex *rm, const struct rm_call *call, int64_t ttl_ms)
{
	struct rm_lease *lease = find_held(rm, call->token);
	const bool may_shorten = call->ask.options.ttl_ms != 0;

	if (lease == NULL || lease->releasing)
		return;
	lease->ttl_us = ttl_ms * 1000;
	lease->warning = WARNED_NOT;
	prolong(rm, lease,
		may_shorten ? call->sent_us + lease->ttl_us
			    : earliest_end_us(lease, call->sent_us, ttl_ms));
}

const char *rm_lease_loss(struct redmutex *rm, const char *token)
{
	const struct rm_lease *lease = find(rm, token);

	return lease != NULL && is_lost(lease) ? lease->reason : NULL;
}

void rm_lease_releasing(struct redmutex *rm, const char *token)
{
	struct rm_lease *lease = find_held(rm, token);

	if (lease == NULL)
		return;
	lease->releasing = true;
	unschedule(rm, lease);
}

/* Forgets the lock, unless the daemon has refused the RELEASE: then the lock is still held. */
void rm_lease_released(struct redmutex *rm, const char *token, int error)
{
	struct rm_lease *lease = find_held(rm, token);

	if (lease == NULL)
		return;
	if (error == 0 || error == REDMUTEX_EUNLOCK_FAIL || error == REDMUTEX_EUNAVAILABLE ||
	    lease->absent) {
		forget(rm, lease);
	} else {
		lease->releasing = false;
		schedule(rm, lease, LEASE_ASK, redmutex_now_us());
	}
}

bool rm_lease_is_bound(struct redmutex *rm, const char *token)
{
	const struct rm_lease *lease = find(rm, token);

	return lease != NULL && lease->bound && !lease->absent;
}

bool rm_lease_is_absent(struct redmutex *rm, const char *token)
{
	const struct rm_lease *lease = find(rm, token);

	return lease != NULL && lease->absent;
}

bool rm_lease_abandon(struct redmutex *rm, const char *token)
{
	struct rm_lease *lease = find(rm, token);
	bool has_lasted;

	if (lease == NULL || !lease->absent)
		return false;
	has_lasted = redmutex_now_us() < (lease->guessed ? lease->certain_us : lease->until_us);
	forget(rm, lease);
	return has_lasted;
}

void rm_lease_resumed(struct redmutex *rm, const char *token, bool resumable)
{
	struct rm_lease *lease = find_held(rm, token);

	if (lease == NULL)
		return;
	lease->resumable = resumable;
	end_absence(rm, lease);
}

/* ---- losses ---- */

/* Calls the user's callback for an event, with a copy: the lease may be freed meanwhile. */
static void tell(struct redmutex *rm, const struct rm_lease *given, int64_t left_ms)
{
	const struct rm_lease lease = *given;
	struct redmutex_event event = {sizeof(event), lease.name, lease.token,
				       lease.reason,  left_ms,	  lease.data};
	redmutex_event_fn *fn = is_lost(&lease) ? rm->on_lost : rm->on_expiring;
	void *arg = is_lost(&lease) ? rm->on_lost_arg : rm->on_expiring_arg;

	if (fn == NULL || lease.releasing)
		return;
	pthread_mutex_unlock(&rm->mutex);
	fn(rm, &event, arg);
	pthread_mutex_lock(&rm->mutex);
}

/* Ends the lease of a lost lock, and reports the loss. Calls back, so unlocks rm->mutex. */
static void lose(struct redmutex *rm, struct rm_lease *lease, const char *reason)
{
	end_absence(rm, lease);
	unschedule(rm, lease);
	snprintf(lease->reason, sizeof(lease->reason), "%s", reason);
	/* Keep the struct in rm->lost, so that redmutex_check() can tell the reason. */
	TAILQ_INSERT_TAIL(&rm->lost, lease, turn);
	if (++rm->n_lost > LOST_MAX)
		forget(rm, TAILQ_FIRST(&rm->lost));
	tell(rm, lease, 0);
}

/* Treats a lock as lost. The daemon may still renew it, so it is released. Calls back. */
static void expire(struct redmutex *rm, struct rm_lease *lease)
{
	const struct rm_ask ask = {
		.verb = VERB_RELEASE, .name = lease->name, .token = lease->token};

	if (rm_start(rm, &ask, NULL) == 0)
		rm_flush(rm);
	/* `releasing` suppresses the callback: set it if redmutex_check() reports the loss. */
	lease->releasing = lease->checked;
	lose(rm, lease, "expired");
}

void rm_leases_disconnected(struct redmutex *rm, bool by_daemon)
{
	struct rm_lease *lease;

	for (unsigned i = 0; i < RM_BUCKETS; i++) {
		LIST_FOREACH (lease, &rm->leases[i], entry) {
			if (is_lost(lease) || !lease->resumable || lease->absent)
				continue;
			lease->resumable = lease->absent = by_daemon;
			rm->resume.n_absent += by_daemon;
		}
	}
}

/*
 * Moves the lost leases to a local list first: a callback may reconnect and acquire new locks.
 * Locks that do not end with the connection are kept: the next daemon is asked about them.
 */
void rm_leases_lost(struct redmutex *rm)
{
	struct rm_lease_list gone = LIST_HEAD_INITIALIZER(gone);
	struct rm_lease *lease, *next;

	for (unsigned i = 0; i < RM_BUCKETS; i++) {
		for (lease = LIST_FIRST(&rm->leases[i]); lease != NULL; lease = next) {
			next = LIST_NEXT(lease, entry);
			/* A callback of an open call may have reconnected, and resumed the lock. */
			if (is_lost(lease) || lease->absent || (lease->resumable && rm->fd >= 0))
				continue;
			if (!lease->bound) {
				schedule(rm, lease, LEASE_ASK, redmutex_now_us());
				continue;
			}
			unschedule(rm, lease);
			LIST_REMOVE(lease, entry);
			LIST_INSERT_HEAD(&gone, lease, entry);
		}
	}
	while ((lease = LIST_FIRST(&gone)) != NULL) {
		LIST_REMOVE(lease, entry);
		LIST_INSERT_HEAD(bucket(rm, lease->token), lease, entry);
		lose(rm, lease, "disconnected");
	}
}

/* ---- the end of a lease by this machine's clock ---- */

/* When to warn the user of the end of the lease; INT64_MAX: the user has been warned. */
static int64_t warning_due_us(const struct rm_lease *lease)
{
	if (lease->warning != WARNED_NOT)
		return INT64_MAX;
	return lease->until_us - rm_min(lease->ttl_us / 3, NOTICE_MS * 1000);
}

/* Calls on_expiring without an event from the daemon, if the warning is due. Calls back. */
static void warn_by_clock(struct redmutex *rm, struct rm_lease *lease, int64_t now_us)
{
	if (now_us < warning_due_us(lease) || now_us >= lease->until_us)
		return;
	lease->warning = WARNED_BY_CLOCK;
	tell(rm, lease, (lease->until_us - now_us) / 1000);
}

/* When to ask again about a lease that was not renewed. At the latest when the warning is due: the
 * daemon may hang by then, and send no warning itself. */
static int64_t next_query_us(const struct rm_lease *lease, int64_t now_us)
{
	const int64_t half_us = now_us + (lease->until_us - now_us) / 2;

	return now_us < warning_due_us(lease) ? rm_min(half_us, warning_due_us(lease)) : half_us;
}

/* Daemon 0.1.0 describes the mutex, not one lock. Is this lock the one that it describes? */
static bool is_about(const struct redmutex *rm, const struct redmutex_info *info,
		     const struct rm_lease *lease)
{
	if (info->holder != REDMUTEX_HOLDER_HERE)
		return false;
	/* Without fences to compare, a holder with our process id counts as this connection. */
	return lease->fence > 0 ? info->fence == lease->fence
				: info->fence <= 0 && info->pid == rm->client;
}

void rm_lease_answered(struct redmutex *rm, const struct rm_call *call,
		       const struct redmutex_result *result)
{
	struct rm_lease *lease = find_held(rm, call->token);
	const int64_t sent_us = call->sent_us;
	const struct redmutex_info *info = result->info;
	const int64_t now_us = redmutex_now_us();
	int64_t left_us, ttl_ms;

	if (lease == NULL || lease->releasing)
		return;
	lease->query_id = 0;
	ttl_ms = info != NULL && (!rm->old || is_about(rm, info, lease)) ? info->ttl_ms : -1;
	if (ttl_ms < 0 && (result->error == 0 || result->error == REDMUTEX_EUNLOCK_FAIL))
		lease->certain_us = 0; /* the daemon does not have the lock */
	left_us = lease->until_us - now_us;
	if (call->ask.verb == VERB_RESUME
		    ? result->error < 0 && result->error != REDMUTEX_ESHUTTING_DOWN
		    : result->error == REDMUTEX_EUNLOCK_FAIL && !lease->bound) {
		lose(rm, lease, "disconnected"); /* the next daemon does not have the lock */
		return;
	}
	if (ttl_ms >= 0 && (lease->guessed || sent_us + ttl_ms * 1000 > lease->until_us))
		prolong(rm, lease, earliest_end_us(lease, sent_us, ttl_ms));
	else if (left_us > 2 * ASK_MIN_US)
		schedule(rm, lease, LEASE_ASK, next_query_us(lease, now_us));
	else if (ttl_ms > 0 && now_us > sent_us + 2 * ASK_MIN_US)
		/* The answer is old: the daemon may have renewed the lease since. */
		schedule(rm, lease, LEASE_ASK, now_us);
	else if (left_us > 0)
		/* The daemon answers: let it end the lease, since it knows the reason. The store
		 * keeps the lock for 1 % longer than the lease. */
		schedule(rm, lease, LEASE_END,
			 lease->until_us + rm_min(lease->ttl_us / 200, LATE_US));
	else
		schedule(rm, lease, LEASE_END, now_us);
	if (lease->polled)
		warn_by_clock(rm, lease, now_us);
}

/* The lease's INFO or RESUME request; NULL: none is open. */
static struct rm_call *open_query(struct redmutex *rm, const struct rm_lease *lease)
{
	return lease->query_id != 0 ? rm_call_find(rm, lease->query_id) : NULL;
}

/* Asks how long the lease is now; rm_lease_answered() gets the answer. Return: NULL on failure. */
static struct rm_call *query(struct redmutex *rm, struct rm_lease *lease)
{
	const struct rm_ask ask = {.verb = lease->absent && rm->fd >= 0 ? VERB_RESUME : VERB_INFO,
				   .name = lease->name,
				   .token = lease->token};
	struct rm_call *call;

	if (rm_start(rm, &ask, &call) < 0)
		return NULL;
	lease->query_id = call->id;
	rm_flush(rm);
	return call;
}

/* Asks the daemon whether it has renewed a lease. Calls back. */
static void ask_for_renewal(struct redmutex *rm, struct rm_lease *lease, int64_t now_us)
{
	const bool asked = open_query(rm, lease) != NULL || query(rm, lease) != NULL;
	/* The daemon gets a moment to report a renewal before the user is warned. */
	const int64_t silent_us = now_us + rm_min((lease->until_us - now_us) / 8, LATE_US);

	if (now_us < lease->until_us && lease->warning == WARNED_NOT)
		schedule(rm, lease, LEASE_WARN, rm_max(warning_due_us(lease), silent_us));
	else if (now_us < lease->until_us)
		schedule(rm, lease, LEASE_END, lease->until_us);
	else if (asked)
		schedule(rm, lease, LEASE_END, now_us + CHECK_WAIT_MS * 1000);
	else
		expire(rm, lease);
}

void rm_leases_due(struct redmutex *rm)
{
	struct rm_lease *lease;
	int64_t now_us;

	while ((lease = TAILQ_FIRST(&rm->held)) != NULL &&
	       (now_us = redmutex_now_us()) >= lease->due_us) {
		if (lease->step == LEASE_ASK ||
		    (lease->step == LEASE_END && open_query(rm, lease) == NULL &&
		     now_us > lease->due_us + LATE_US)) {
			ask_for_renewal(rm, lease, now_us);
		} else if (lease->step == LEASE_END) {
			expire(rm, lease);
		} else {
			schedule(rm, lease, LEASE_END, lease->until_us);
			warn_by_clock(rm, lease, now_us);
		}
	}
}

int64_t rm_leases_due_us(const struct redmutex *rm)
{
	const struct rm_lease *first = TAILQ_FIRST(&rm->held);

	return first != NULL ? first->due_us : INT64_MAX;
}

bool rm_leases_in_doubt(const struct redmutex *rm)
{
	const int64_t now_us = redmutex_now_us();
	const struct rm_lease *lease;

	TAILQ_FOREACH (lease, &rm->held, turn) {
		if (lease->due_us > now_us + CHECK_WAIT_MS * 1000)
			return false;
		if (lease->until_us <= now_us && lease->query_id != 0)
			return true;
	}
	return false;
}

void rm_leases_connected(struct redmutex *rm)
{
	const int64_t now_us = redmutex_now_us();
	struct rm_lease *lease;

	TAILQ_FOREACH (lease, &rm->held, turn) {
		lease->polled = !lease->absent;
		lease->step = LEASE_ASK;
		lease->due_us = now_us;
		if (lease->absent)
			query(rm, lease);
	}
}

/* ---- redmutex_check() ---- */

static int64_t ms_until(int64_t end_us)
{
	return rm_max(end_us - redmutex_now_us(), 0) / 1000;
}

/* Return: the rest of a lease in ms; 0: the lock is not held any more, or this is not known. */
static int64_t left_of(const struct rm_lease *lease)
{
	return lease == NULL || lease->releasing || lease->guessed ? 0 : ms_until(lease->until_us);
}

/*
 * Asks the daemon how much time is left of a lease that seems to be over, and waits for the answer.
 * If the answer comes so late that the time it reports has passed too, asks again.
 * If the daemon hangs, this wait happens only once, and not for each lock. Return: false when a
 * callback closed the connection.
 */
static bool ask_at_last(struct redmutex *rm, const char *token)
{
	int64_t until_us = INT64_MAX;
	struct rm_lease *lease;

	while ((lease = find_held(rm, token)) != NULL && !lease->releasing && left_of(lease) == 0 &&
	       !rm->silent) {
		struct rm_wait wait = {.done = false};
		struct rm_call *call = open_query(rm, lease);

		/* Another thread may wait for the answer to the open query. */
		if (call == NULL || call->ask.wait != NULL)
			call = query(rm, lease);
		if (call == NULL)
			break;
		until_us = rm_min(until_us, call->sent_us + CHECK_WAIT_MS * 1000);
		/* The answer of daemon 0.1.0 may be about another lock: don't ask it again. */
		if (rm_await(rm, call, &wait, until_us) < 0 || wait.info.ttl_ms <= 0 || rm->old)
			return !wait.gone;
	}
	return true;
}

int redmutex_check(redmutex_t *rm, const char *token, int64_t *left_ms)
{
	char name[REDMUTEX_NAME_SIZE] = "";
	struct rm_lease *lease;
	int64_t left;
	int error = rm_enter(rm);

	if (left_ms != NULL)
		*left_ms = 0;
	if (error < 0)
		return error;
	if (token == NULL) {
		rm_leave(rm);
		return rm_invalid(rm, "the token must not be NULL");
	}
	lease = find_held(rm, token);
	if (lease != NULL)
		lease->checked = true;
	if (!rm_read(rm) || !ask_at_last(rm, token))
		return REDMUTEX_ECLOSED;

	lease = find_held(rm, token);
	left = left_of(lease);
	/* The daemon did not say when the lease began, but it was not before the request. */
	if (lease != NULL && lease->guessed && !lease->releasing)
		left = ms_until(lease->certain_us);
	if (left == 0 && lease != NULL && !lease->releasing)
		expire(rm, lease);
	lease = find(rm, token);
	if (lease != NULL) {
		lease->checked = false;
		strcpy(name, lease->name);
	}
	if (left == 0 && lease != NULL && is_lost(lease))
		error = rm_error_note(rm, REDMUTEX_EUNLOCK_FAIL, "the lock was lost: %s",
				      lease->reason);
	else if (left == 0)
		error = rm_error_note(rm, REDMUTEX_EUNLOCK_FAIL,
				      "the lock is not held by this connection");
	rm_leave(rm);
	if (left_ms != NULL)
		*left_ms = left;
	return error < 0 ? rm_error_about(name, error) : 0;
}

/* ---- events ---- */

int rm_lease_event(struct redmutex *rm, const struct reply *reply)
{
	struct rm_lease *lease;
	char token[sizeof(lease->token)], reason[sizeof(lease->reason)];
	const bool is_loss = span_equals(reply->words[0], "LOST");
	const bool is_expiring = span_equals(reply->words[0], "EXPIRING");
	int64_t left_ms;
	bool is_repeat;

	if (!is_loss && !is_expiring)
		return 0; /* an event that only later versions know */
	if (reply->n_words < 4 || reply->words[2].len >= sizeof(token) ||
	    reply->words[3].len >= sizeof(reason) || reply->words[3].len == 0)
		return -1;
	snprintf(token, sizeof(token), "%.*s", (int)reply->words[2].len, reply->words[2].at);
	snprintf(reason, sizeof(reason), "%.*s", (int)reply->words[3].len, reply->words[3].at);

	if (is_loss && strcmp(reason, "shutdown") == 0) {
		rm_resume_expect_no_restart(rm);
		rm->ending = rm->reconnect_ms != 0;
	}
	if (is_expiring && !number_parse(reply->words[3], 0, INT64_MAX / 1000000, &left_ms))
		return -1;
	lease = find_held(rm, token);
	if (lease == NULL)
		return 0; /* the lock was released before the event arrived */
	if (is_loss) {
		lose(rm, lease, reason);
		return 0;
	}
	is_repeat = lease->warning == WARNED_BY_CLOCK;
	lease->warning = WARNED_BY_DAEMON;
	if (!is_repeat)
		tell(rm, lease, left_ms);
	return 0;
}
