/* SPDX-License-Identifier: MIT */
/* Writes the key=value options in the replies to INFO, LIST and QUEUE. */
#include "config.h"

#include "serve/describe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/placeholder.h"
#include "proto/line.h"
#include "proto/name.h"
#include "serve/elsewhere.h"
#include "serve/enclosure.h"
#include "serve/lock_log.h"
#include "serve/session_output.h"
#include "util/alloc.h"

enum { QUEUE_ITEMS_MAX = 200 }; /* the most waiters that one reply to QUEUE lists */

bool describe_in_use(const struct mutex *mutex)
{
	return !mutex_section(mutex)->family || mutex_state(mutex) != MUTEX_FREE ||
	       mutex_n_waiters(mutex) > 0 || mutex_is_cooling_down(mutex);
}

static void write_head(struct reply_writer *w, const char *locked, const char *holder,
		       const struct mutex *mutex)
{
	const char *refuses = mutex_section(mutex)->store->refuses;

	reply_option(w, OPTION_LOCKED, locked);
	reply_option(w, OPTION_HOLDER, holder);
	reply_option_number(w, OPTION_WAITERS, mutex_n_waiters(mutex));
	if (refuses)
		reply_option(w, OPTION_STORE, refuses);
}

/*
 * Writes place= and blocker= for the client's oldest ACQUIRE that waits for the mutex. With the
 * other hosts that wait (see store_look.hosts), also counts their waiters.
 */
static void write_position(struct session *session, struct reply_writer *w,
			   const struct mutex *mutex, const char *hosts)
{
	const int64_t now_us = server_now_us(session->server);
	const struct call *call;

	if (hosts)
		reply_option_number(w, OPTION_WAITERS_ELSEWHERE,
				    elsewhere_count(span_of(hosts), 0));
	if (session->n_waits == 0)
		return;
	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call->verb != VERB_ACQUIRE || call->request.mutex != mutex ||
		    call->request.state != REQUEST_WAITING)
			continue;
		if (!call->request.parent)
			reply_option_number(w, OPTION_PLACE, order_number(&call->request));
		if (hosts && !call->request.parent)
			reply_option_number(
				w, OPTION_AHEAD_ELSEWHERE,
				elsewhere_count(span_of(hosts),
						(now_us - call->request.queued_us) / MS_US));
		if (enclosure_has_holding_ancestor(session, mutex))
			reply_option(w, OPTION_BLOCKER, "ancestor");
		else if (call->request.parent)
			reply_option(w, OPTION_BLOCKER, "sibling");
		return;
	}
}

static void write_owner(struct reply_writer *w, const struct holder *owner)
{
	static const char *const words[] = {[HOLDER_CONNECTION] = "connection",
					    [HOLDER_PID] = "pidfd",
					    [HOLDER_NOBODY] = "none"};
	char pid[32];

	snprintf(pid, sizeof(pid), "pid:%d", (int)owner->pid);
	reply_option(w, OPTION_OWNER,
		     owner->kind == HOLDER_PID && owner->pid > 0 ? pid : words[owner->kind]);
}

/*
 * The command name of the client's process. It is read at most once a second, since a LIST may need
 * it for each of many locks. Return: borrowed; NULL: not known.
 */
static const char *comm_of(struct session *session)
{
	const int64_t now_us = server_now_us(session->server);

	if (!session->comm_us || now_us - session->comm_us > SECOND_US) {
		session->comm_us = now_us;
		if (!process_comm(session->peer.pid, session->comm, sizeof(session->comm)))
			session->comm[0] = '\0';
	}
	return session->comm[0] ? session->comm : NULL;
}

/* Describes a client. @acquirer: of its session; NULL: it has disconnected. @note: may be NULL */
static void write_client(struct reply_writer *w, const struct credentials *credentials,
			 struct holder *acquirer, const char *note)
{
	const char *comm = NULL;

	if (credentials->pid > 0) /* 0: the daemon can't see the client's pid namespace */
		reply_option_number(w, OPTION_PID, credentials->pid);
	reply_option_number(w, OPTION_UID, credentials->uid);
	/* After the connection has ended, the pid may belong to another process. */
	if (acquirer)
		comm = comm_of(container_of(acquirer, struct session, holder));
	if (comm)
		reply_option(w, OPTION_COMM, comm);
	if (note)
		reply_option(w, OPTION_NOTE, note);
}

void describe_slot_list(struct reply_writer *w, const struct lock *lock)
{
	if (lock_n_slots(lock) > 1)
		reply_option_slots(w, OPTION_SLOT_LIST, lock_slot_mask(lock));
}

/* Writes take= and slot_list= of a lock that holds several slots. */
static void write_take(struct reply_writer *w, const struct lock *lock)
{
	if (lock_n_slots(lock) > 1)
		reply_option_number(w, OPTION_TAKE, lock_n_slots(lock));
	describe_slot_list(w, lock);
}

/* Writes the client that has acquired a lock, and the lock's age, ttl, fence and owner. */
static void write_holder(struct server *server, struct reply_writer *w, const struct lock *lock)
{
	const int64_t usual_ms = lock_log_usual_ms(server, lock);

	const unsigned n_children = lock_n_children(lock);

	if (n_children > 0)
		reply_option_number(w, OPTION_CHILDREN, n_children);
	lock = lock_outermost_holder(lock);
	write_client(w, &lock->credentials, lock->acquirer, lock->note);
	reply_option_number(w, OPTION_HELD, (server_now_us(server) - lock->granted_us) / MS_US);
	if (usual_ms >= 0)
		reply_option_number(w, OPTION_USUAL, usual_ms);
	reply_option_number(w, OPTION_TTL, lock_left_us(lock) / MS_US);
	if (lock->fence)
		reply_option_number(w, OPTION_FENCE, lock->fence);
	write_owner(w, lock->owner);
}

void describe_lock(struct server *server, struct reply_writer *w, const struct lock *lock)
{
	reply_option_number(w, OPTION_TTL, lock_left_us(lock) / MS_US);
	if (lock->fence)
		reply_option_number(w, OPTION_FENCE, lock->fence);
	write_client(w, &lock->credentials, lock->acquirer, lock->note);
	reply_option_number(w, OPTION_HELD, (server_now_us(server) - lock->granted_us) / MS_US);
	write_owner(w, lock->owner);
	if (describe_slot_of(lock))
		reply_option_number(w, OPTION_SLOT, describe_slot_of(lock));
	write_take(w, lock);
	if (lock->shared)
		reply_option(w, OPTION_MODE, "shared");
	if (lock->parent)
		reply_option_number(w, OPTION_DEPTH, lock_depth(lock));
}

unsigned describe_slot_of(const struct lock *lock)
{
	const bool has_only_first = lock_slot_mask(lock) == 1;

	return has_only_first && mutex_section(lock->mutex)->settings.n_slots <= 1 ? 0
										   : lock->slot_no;
}

/*
 * Does the mutex have several slots? After a reload, that can differ from the configuration:
 * removed slots remain while a client holds one of them. If the reload has added slots and changed
 * the key, the slots exist only once the mutex uses the new key.
 */
static bool has_slots(const struct mutex *mutex)
{
	const struct lock *lock = mutex_lock(mutex);

	while (lock && lock->slot_no && !describe_slot_of(lock))
		lock = mutex_next_lock(mutex, lock);
	return (mutex_section(mutex)->settings.n_slots > 1 && mutex_n_keys(mutex) > 1) ||
	       (lock && lock->slot_no);
}

const struct lock *describe_local(const struct mutex *mutex)
{
	return has_slots(mutex) ? NULL : mutex_lock(mutex);
}

static void write_here(struct session *session, struct reply_writer *w, const struct lock *lock)
{
	write_head(w, "true", "here", lock->mutex);
	write_holder(session->server, w, lock);
	if (lock->shared) {
		reply_option(w, OPTION_MODE, "shared");
		reply_option_number(w, OPTION_HOLDERS, mutex_n_locks(lock->mutex));
	}
}

void describe_here(struct session *session, struct reply_writer *w, const struct lock *lock)
{
	write_here(session, w, lock);
	write_position(session, w, lock->mutex, NULL);
}

bool describe_has_hosts(const struct mutex *mutex)
{
	return mutex_section(mutex)->settings.announce && mutex_store(mutex)->has_queue;
}

/*
 * Copies host=, pid=, user=, note=, held= and silent= from the text in which another daemon
 * describes a client. Other options are dropped, since that text is not trusted.
 */
static void write_announced(struct reply_writer *w, struct span line)
{
	uint64_t wanted = OPTION_BIT(OPTION_HOST) | OPTION_BIT(OPTION_PID) |
			  OPTION_BIT(OPTION_USER) | OPTION_BIT(OPTION_NOTE) |
			  OPTION_BIT(OPTION_HELD) | OPTION_BIT(OPTION_SILENT);
	struct span word;
	char value[PROTO_NOTE_MAX + 1];
	int64_t number;

	while ((word = word_next(&line)).len > 0) {
		const char *equals = memchr(word.at, '=', word.len);
		struct span key, encoded;
		int option;

		if (!equals)
			continue;
		key = (struct span){word.at, (size_t)(equals - word.at)};
		encoded = (struct span){equals + 1, word.len - key.len - 1};
		option = option_find(key);
		if (option < 0 || !(wanted & OPTION_BIT(option)) ||
		    percent_decode(encoded, value, sizeof(value)) <= 0 ||
		    (option == OPTION_PID && !number_parse(encoded, 1, INT32_MAX, &number)) ||
		    ((option == OPTION_HELD || option == OPTION_SILENT) &&
		     !number_parse(encoded, 0, PROTO_TTL_MAX_MS, &number)))
			continue;
		reply_option(w, (enum option)option, value);
		wanted &= ~OPTION_BIT(option);
	}
}

static const struct lock *lock_of_slot(const struct mutex *mutex, unsigned slot)
{
	const struct lock *lock = mutex_lock(mutex);

	while (lock && !(lock_slot_mask(lock) >> (slot - 1) & 1))
		lock = mutex_next_lock(mutex, lock);
	return lock;
}

/*
 * The value of holder= for a mutex with slots: `here` if this daemon holds any slot. If the store
 * has not answered, slots of other daemons are not known.
 */
static const char *slots_holder(const struct mutex *mutex, const struct lock_request *request)
{
	const char *holder = "none";

	if (request->outcome != OUTCOME_OK)
		return mutex_lock(mutex) ? "here" : holder;
	for (unsigned i = 0; i < request->n_slot_infos; i++) {
		if (lock_of_slot(mutex, request->slots[i].slot_no))
			return "here";
		if (!request->slots[i].cooling)
			holder = "elsewhere";
	}
	return holder;
}

void describe_answer(struct session *session, struct reply_writer *w, const struct mutex *mutex,
		     const struct lock_request *request)
{
	const struct lock *lock = describe_local(mutex);
	const unsigned n_slots = mutex_section(mutex)->settings.n_slots;
	const bool is_known = request->outcome == OUTCOME_OK;
	const char *locked = !is_known ? "unknown" : request->locked ? "true" : "false";

	if (lock) {
		write_here(session, w, lock);
	} else if (has_slots(mutex)) { /* each slot has its own line: see describe_slots() */
		write_head(w, locked, slots_holder(mutex, request), mutex);
		reply_option_number(w, OPTION_SLOTS, n_slots > 1 ? n_slots : 1);
		if (is_known)
			reply_option_number(w, OPTION_TAKEN, request->n_taken);
	} else if (!is_known || !request->locked) {
		write_head(w, locked, "none", mutex);
	} else if (request->cooldown_ms >= 0) {
		write_head(w, locked, "none", mutex);
		reply_option_number(w, OPTION_RESTING, request->cooldown_ms);
	} else {
		write_head(w, locked, "elsewhere", mutex);
		write_announced(w, span_of(request->holder));
		if (request->ttl_left_ms >= 0)
			reply_option_number(w, OPTION_TTL, request->ttl_left_ms);
		if (request->is_shared)
			reply_option(w, OPTION_MODE, "shared");
	}
	write_position(session, w, mutex, request->found);
}

/* ------------------------------------------------------------------ slots */

static void slot_begin(struct session *session, struct reply_writer *w, struct span tag,
		       const struct mutex *mutex, unsigned slot, const char *holder)
{
	session_line_begin(session, w, tag, "ITEM");
	reply_name(w, span_of(mutex_name(mutex)));
	reply_option_number(w, OPTION_SLOT, slot);
	reply_option(w, OPTION_LOCKED, "true");
	reply_option(w, OPTION_HOLDER, holder);
}

static void write_slot_here(struct session *session, struct span tag, const struct lock *lock,
			    unsigned slot)
{
	struct reply_writer w;

	slot_begin(session, &w, tag, lock->mutex, slot, "here");
	write_take(&w, lock);
	write_holder(session->server, &w, lock);
	session_line_end(session, &w);
}

static void write_slot(struct session *session, struct span tag, const struct mutex *mutex,
		       const struct slot_info *look)
{
	const struct lock *lock = lock_of_slot(mutex, look->slot_no);
	struct reply_writer w;

	if (lock) {
		write_slot_here(session, tag, lock, look->slot_no);
		return;
	}
	slot_begin(session, &w, tag, mutex, look->slot_no, look->cooling ? "none" : "elsewhere");
	write_announced(&w, span_of(look->holder));
	if (look->ttl_left_ms >= 0)
		reply_option_number(&w, look->cooling ? OPTION_RESTING : OPTION_TTL,
				    look->ttl_left_ms);
	session_line_end(session, &w);
}

void describe_slots(struct session *session, struct span tag, const struct mutex *mutex,
		    const struct lock_request *request)
{
	const struct lock *lock;

	if (!has_slots(mutex))
		return;
	if (request->outcome == OUTCOME_OK) {
		for (unsigned i = 0; i < request->n_slot_infos; i++)
			write_slot(session, tag, mutex, &request->slots[i]);
		return;
	}
	/* The store has not answered, so only slots that are held here are known. */
	for (lock = mutex_lock(mutex); lock; lock = mutex_next_lock(mutex, lock))
		write_slot_here(session, tag, lock, lock->slot_no);
}

/* ------------------------------------------------------------------ the queue */

/* Command lines and directories are only for their own user, and for root. */
static void write_kept_job(struct session *session, struct reply_writer *w,
			   const struct placeholder *placeholder)
{
	if (session->peer.uid != 0 && session->peer.uid != placeholder->request.credentials.uid)
		return;
	if (placeholder->command)
		reply_option(w, OPTION_COMMAND, placeholder->command);
	if (placeholder->dir)
		reply_option(w, OPTION_DIR, placeholder->dir);
}

void describe_waiter(struct session *session, struct reply_writer *w,
		     const struct lock_request *request)
{
	const int64_t now_us = server_now_us(session->server);
	const struct placeholder *placeholder =
		request->is_placeholder ? container_of(request, struct placeholder, request) : NULL;

	write_client(w, &request->credentials, request->acquirer,
		     placeholder ? placeholder->note : request->note);
	reply_option_number(w, OPTION_WAITED, (now_us - request->queued_us) / MS_US);
	reply_option_number(w, OPTION_PRIORITY, request->options.priority);
	if (request->options.shared)
		reply_option(w, OPTION_MODE, "shared");
	if (request_n_slots(request) > 1)
		reply_option_number(w, OPTION_TAKE, request_n_slots(request));
	if (!placeholder)
		return;
	reply_option_number(w, OPTION_AWAY, max_us(placeholder->until_us - now_us, 0) / MS_US);
	write_kept_job(session, w, placeholder);
}

/* Lists the waiters of other hosts. Only the first of each host is described. */
static void write_waiters_elsewhere(struct session *session, struct span tag,
				    const struct mutex *mutex, struct span hosts)
{
	struct remote_host host;
	struct reply_writer w;
	unsigned n = 0;

	while (remote_host_next(&hosts, &host)) {
		struct span rest = host.announced;
		const struct span host_only = word_next(&rest);

		for (int64_t i = 0; i < host.n_waiters && n < QUEUE_ITEMS_MAX; i++, n++) {
			session_line_begin(session, &w, tag, "ITEM");
			reply_name(&w, span_of(mutex_name(mutex)));
			write_announced(&w, i == 0 ? host.announced : host_only);
			reply_option_number(&w, OPTION_WAITED, remote_host_waited_ms(&host, i));
			session_line_end(session, &w);
		}
	}
}

void describe_queue(struct session *session, struct span tag, const struct mutex *mutex,
		    unsigned first, const char *hosts)
{
	const unsigned n_waiters = mutex_n_waiters(mutex);
	struct reply_writer w;
	unsigned n = 0;

	for (; first + n <= n_waiters && n < QUEUE_ITEMS_MAX; n++) {
		session_line_begin(session, &w, tag, "ITEM");
		reply_name(&w, span_of(mutex_name(mutex)));
		reply_option_number(&w, OPTION_PLACE, first + n);
		describe_waiter(session, &w, order_at_number(mutex, first + n));
		session_line_end(session, &w);
	}
	if (hosts)
		write_waiters_elsewhere(session, tag, mutex, span_of(hosts));
	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, n);
	reply_option_number(&w, OPTION_WAITERS, n_waiters);
	if (hosts)
		reply_option_number(&w, OPTION_WAITERS_ELSEWHERE,
				    elsewhere_count(span_of(hosts), 0));
	session_line_end(session, &w);
}

/* ------------------------------------------------------------------ for other hosts */

char *describe_announce(struct session *session, const char *note, bool is_renewed)
{
	struct reply_writer w;
	char line[PROTO_REPLY_MAX];

	reply_begin(&w, line, sizeof(line), NO_TAG, "");
	reply_option(&w, OPTION_HOST, session->server->host);
	if (session->peer.pid > 0)
		reply_option_number(&w, OPTION_PID, session->peer.pid);
	reply_option(&w, OPTION_USER, account_name(session->account));
	if (note)
		reply_option(&w, OPTION_NOTE, note);
	/* The store's scripts expect this option at the end. */
	reply_option(&w, OPTION_RENEW, is_renewed ? "yes" : "no");
	return xstrndup(line + 1, w.len - 1); /* without the space in front */
}
