/* SPDX-License-Identifier: MIT */
/* Writes the members of the replies to INFO, LIST and QUEUE. */
#include "config.h"

#include "serve/report/describe.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/process.h"
#include "core/slot/cleanup.h"
#include "core/slot/grace.h"
#include "core/slot/placeholder.h"
#include "core/slot/take.h"
#include "core/state/view.h"
#include "proto/basics.h"
#include "proto/line.h"
#include "proto/number.h"
#include "proto/percent.h"
#include "serve/holders/enclosing.h"
#include "serve/report/elsewhere.h"
#include "serve/report/lock_log.h"
#include "serve/session_output.h"
#include "util/alloc.h"

constexpr int QUEUE_ITEMS_MAX = 200; /* the most waiters that one reply to QUEUE lists */

bool describe_in_use(const struct mutex *mutex)
{
	return !view_section(mutex)->family || view_state(mutex) != MUTEX_FREE ||
	       view_n_waiters(mutex) > 0 || view_is_cooling_down(mutex) ||
	       cleanup_has_cooldown(mutex);
}

static void write_head(struct reply_writer *w, const char *locked, const char *holder,
		       const struct mutex *mutex)
{
	const char *refuses = store_refusal(view_section(mutex)->store, view_key(mutex));

	reply_member(w, MEMBER_LOCKED, locked);
	reply_member(w, MEMBER_HOLDER, holder);
	reply_member_number(w, MEMBER_WAITERS, view_n_waiters(mutex));
	if (refuses)
		reply_member(w, MEMBER_STORE, refuses);
}

/* @reason: NULL or empty if the store works */
static void write_failure(struct reply_writer *w, const char *reason)
{
	if (reason && *reason)
		reply_member(w, MEMBER_FAILURE, reason);
}

void describe_store(struct reply_writer *w, const struct mutex *mutex)
{
	const struct store *store = view_store(mutex);

	reply_member(w, MEMBER_URL, store->name);
	if (!store->in_process)
		reply_member(w, MEMBER_KEY, view_key(mutex)->key);
}

/* True if enough slots are free for the waiter, but not for the first one in its queue. */
static bool is_behind_larger(const struct lock_request *waiter)
{
	const struct mutex *mutex = waiter->mutex;
	const unsigned n_held = take_n_held(mutex), n_slots = mutex_n_slots(mutex);

	return n_held + request_n_slots(waiter) <= n_slots &&
	       n_held + request_n_slots(order_first(&mutex->pending->queue)) > n_slots;
}

/* The client's oldest ACQUIRE that waits for the mutex; NULL: none. */
static const struct lock_request *find_own_waiter(const struct session *session,
						  const struct mutex *mutex)
{
	const struct call *call;

	if (session->n_waits == 0)
		return NULL;
	TAILQ_FOREACH (call, &session->calls, entry)
		if (call->verb == VERB_ACQUIRE && call->request.mutex == mutex &&
		    call->request.state == REQUEST_WAITING)
			return &call->request;
	return NULL;
}

/*
 * Writes place= and blocker= for the client's own waiter. Any other client is told if a drain holds
 * waiters back. With the other hosts that wait (see store_look.hosts), also counts their waiters.
 */
static void write_position(struct session *session, struct reply_writer *w,
			   const struct mutex *mutex, const char *hosts)
{
	const int64_t now_us = server_now_us(session->server);
	const struct lock_request *waiter = find_own_waiter(session, mutex);

	if (hosts)
		reply_member_number(w, MEMBER_WAITERS_ELSEWHERE,
				    elsewhere_count(span_of(hosts), 0));
	if (!waiter) {
		if (mutex->pending->queue.n_parked > 0)
			reply_member(w, MEMBER_BLOCKER, "drain");
		return;
	}
	if (!waiter->parent)
		reply_member_number(w, MEMBER_PLACE, order_number(waiter));
	if (hosts && !waiter->parent)
		reply_member_number(
			w, MEMBER_AHEAD_ELSEWHERE,
			elsewhere_count(span_of(hosts), (now_us - waiter->queued_us) / MS_US));
	if (waiter->is_parked)
		reply_member(w, MEMBER_BLOCKER, "drain");
	else if (session_has_holding_ancestor(session, mutex))
		reply_member(w, MEMBER_BLOCKER, "ancestor");
	else if (waiter->parent)
		reply_member(w, MEMBER_BLOCKER, "sibling");
	else if (is_behind_larger(waiter))
		reply_member(w, MEMBER_BLOCKER, "larger");
	else if (grace_has_begun(mutex))
		reply_member(w, MEMBER_BLOCKER, "grace");
}

static void write_owner(struct reply_writer *w, const struct holder *owner)
{
	static const char *const words[] = {[HOLDER_CONNECTION] = "connection",
					    [HOLDER_PID] = "pidfd",
					    [HOLDER_NOBODY] = "none"};
	char pid[32];

	snprintf(pid, sizeof(pid), "pid:%d", (int)owner->pid);
	reply_member(w, MEMBER_OWNER,
		     owner->kind == HOLDER_PID && owner->pid > 0 ? pid : words[owner->kind]);
}

/*
 * The command name of the client's process. It is read at most once a second, since a LIST may need
 * it for each of many locks.
 * Return: the name, borrowed, or NULL if it is not known.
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
		reply_member_number(w, MEMBER_PID, credentials->pid);
	reply_member_number(w, MEMBER_UID, credentials->uid);
	/* After the connection has ended, the pid may belong to another process. */
	if (acquirer)
		comm = comm_of(container_of(acquirer, struct session, holder));
	if (comm)
		reply_member(w, MEMBER_COMM, comm);
	if (note)
		reply_member(w, MEMBER_NOTE, note);
}

void describe_slot_list(struct reply_writer *w, const struct lock *lock)
{
	if (view_lock_n_slots(lock) > 1)
		reply_member_slots(w, MEMBER_SLOT_LIST, view_lock_slot_mask(lock));
}

/* Writes take= and slot_list= of a lock that holds several slots. */
static void write_take(struct reply_writer *w, const struct lock *lock)
{
	if (view_lock_n_slots(lock) > 1)
		reply_member_number(w, MEMBER_TAKE, view_lock_n_slots(lock));
	describe_slot_list(w, lock);
}

/* Writes away= for a kept position. Its command and directory are only for its user and root. */
static void write_kept(struct session *session, struct reply_writer *w,
		       const struct placeholder *placeholder, int64_t until_us)
{
	const int64_t left_us = until_us - server_now_us(session->server);

	reply_member_number(w, MEMBER_AWAY, max_i64(left_us, 0) / MS_US);
	if (session->peer.uid != 0 && session->peer.uid != placeholder->request.credentials.uid)
		return;
	if (placeholder->command)
		reply_member(w, MEMBER_COMMAND, placeholder->command);
	if (placeholder->dir)
		reply_member(w, MEMBER_DIR, placeholder->dir);
}

static void write_lease(struct reply_writer *w, const struct lock *lock)
{
	reply_member_number(w, MEMBER_TTL, view_lock_left_us(lock) / MS_US);
	if (lock->fence)
		reply_member_number(w, MEMBER_FENCE, lock->fence);
}

/*
 * Writes the members that every description of a lock has.
 * @with_lease: false if the reply has begun with write_lease()
 */
static void write_lock(const struct server *server, struct reply_writer *w, const struct lock *lock,
		       bool with_lease)
{
	const int64_t usual_ms = lock_log_usual_ms(server, lock);

	write_client(w, &lock->credentials, lock->acquirer, lock->note);
	reply_member_number(w, MEMBER_HELD, (server_now_us(server) - lock->granted_us) / MS_US);
	if (usual_ms >= 0)
		reply_member_number(w, MEMBER_USUAL, usual_ms);
	if (with_lease)
		write_lease(w, lock);
	write_owner(w, lock->owner);
	if (lock->is_forgotten)
		reply_member(w, MEMBER_LOST, "yes");
}

/* Describes the holder of a mutex or of a slot. If a parent has ended, that is its child. */
static void write_holder(struct session *session, struct reply_writer *w, const struct lock *lock)
{
	const unsigned n_children = view_lock_n_children(lock);

	if (n_children > 0)
		reply_member_number(w, MEMBER_CHILDREN, n_children);
	lock = view_lock_outermost_holder(lock);
	write_lock(session->server, w, lock, true);
	if (lock->placeholder)
		write_kept(session, w, lock->placeholder, lock->placeholder->timer.due_us);
}

void describe_lock(struct server *server, struct reply_writer *w, const struct lock *lock)
{
	write_lease(w, lock);
	write_lock(server, w, lock, false);
	if (describe_slot_of(lock))
		reply_member_number(w, MEMBER_SLOT, describe_slot_of(lock));
	write_take(w, lock);
	if (lock->shared)
		reply_member(w, MEMBER_MODE, "shared");
	if (lock->parent)
		reply_member_number(w, MEMBER_DEPTH, view_lock_depth(lock));
	/* Clients ask this often, so the store is named only when it matters. */
	if (view_failure(lock->mutex)) {
		write_failure(w, view_failure(lock->mutex));
		describe_store(w, lock->mutex);
	}
}

unsigned describe_slot_of(const struct lock *lock)
{
	const bool has_only_first = view_lock_slot_mask(lock) == 1;

	return has_only_first && view_section(lock->mutex)->settings.n_slots <= 1 ? 0
										  : lock->slot_no;
}

/*
 * Does the mutex have several slots? After a reload, that can differ from the configuration:
 * removed slots remain while a client holds one of them. If the reload has added slots and changed
 * the key, the slots exist only once the mutex uses the new key.
 */
static bool has_slots(const struct mutex *mutex)
{
	const struct lock *lock = view_first_lock(mutex);

	while (lock && lock->slot_no && !describe_slot_of(lock))
		lock = view_next_lock(mutex, lock);
	return (view_section(mutex)->settings.n_slots > 1 && view_n_keys(mutex) > 1) ||
	       (lock && lock->slot_no);
}

const struct lock *describe_local(const struct mutex *mutex)
{
	return has_slots(mutex) ? NULL : view_first_lock(mutex);
}

static void write_here(struct session *session, struct reply_writer *w, const struct lock *lock)
{
	write_head(w, "true", "here", lock->mutex);
	write_holder(session, w, lock);
	if (lock->shared) {
		reply_member(w, MEMBER_MODE, "shared");
		reply_member_number(w, MEMBER_HOLDERS, view_n_locks(lock->mutex));
	}
}

void describe_here(struct session *session, struct reply_writer *w, const struct lock *lock)
{
	write_here(session, w, lock);
	write_position(session, w, lock->mutex, NULL);
	write_failure(w, view_failure(lock->mutex));
}

bool describe_has_hosts(const struct mutex *mutex)
{
	return view_section(mutex)->settings.announce && view_store(mutex)->has_queue;
}

/* False if an announced member should be a number in a certain range, and is not. */
static bool is_in_range(enum member member, struct span value)
{
	int64_t number;

	if (member == MEMBER_PID)
		return number_parse(value, 1, INT32_MAX, &number);
	if (member == MEMBER_OWNER && !span_equals(value, "none"))
		return span_equals(span_take_until(&value, ':'), "pid") &&
		       number_parse(value, 1, INT32_MAX, &number);
	if (member == MEMBER_HELD || member == MEMBER_SILENT)
		return number_parse(value, 0, PROTO_TTL_MAX_MS, &number);
	return true;
}

/*
 * Copies host=, pid=, user=, owner=, comm=, note=, held=, lost= and silent= from the text in which
 * another daemon describes a client. Other members are dropped, since that text is not trusted.
 */
static void write_announced(struct reply_writer *w, struct span line)
{
	bool is_wanted[N_MEMBERS] = {
		[MEMBER_HOST] = true, [MEMBER_PID] = true,   [MEMBER_USER] = true,
		[MEMBER_NOTE] = true, [MEMBER_HELD] = true,  [MEMBER_SILENT] = true,
		[MEMBER_COMM] = true, [MEMBER_OWNER] = true, [MEMBER_LOST] = true,
	};
	struct span word;
	char value[PROTO_NOTE_MAX + 1];

	while ((word = word_next(&line)).len > 0) {
		const char *equals = memchr(word.at, '=', word.len);
		struct span key, encoded;
		int member;

		if (!equals)
			continue;
		key = (struct span){word.at, (size_t)(equals - word.at)};
		encoded = (struct span){equals + 1, word.len - key.len - 1};
		member = member_find(key);
		if (member < 0 || !is_wanted[member] ||
		    !is_in_range((enum member)member, encoded) ||
		    percent_decode(encoded, value, sizeof(value)) <= 0)
			continue;
		reply_member(w, (enum member)member, value);
		is_wanted[member] = false;
	}
}

static const struct lock *lock_of_slot(const struct mutex *mutex, unsigned slot)
{
	const struct lock *lock = view_first_lock(mutex);

	while (lock && !(view_lock_slot_mask(lock) >> (slot - 1) & 1))
		lock = view_next_lock(mutex, lock);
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
		return view_first_lock(mutex) ? "here" : holder;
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
	const unsigned n_slots = view_section(mutex)->settings.n_slots;
	const bool is_known =
		request->outcome == OUTCOME_OK || request->outcome == OUTCOME_ALREADY_LOCKED;
	const char *locked = !is_known ? "unknown" : request->locked ? "true" : "false";

	if (lock) {
		write_here(session, w, lock);
	} else if (has_slots(mutex)) { /* each slot has its own line: see describe_slots() */
		write_head(w, locked, slots_holder(mutex, request), mutex);
		reply_member_number(w, MEMBER_SLOTS, max_i64(n_slots, 1));
		if (is_known)
			reply_member_number(w, MEMBER_TAKEN, request->n_taken);
	} else if (!is_known || !request->locked) {
		write_head(w, locked, "none", mutex);
	} else if (request->cooldown_ms >= 0) {
		write_head(w, locked, "none", mutex);
		reply_member_number(w, MEMBER_RESTING, request->cooldown_ms);
		if (request->is_marked)
			reply_member(w, MEMBER_DONE, "yes");
	} else {
		write_head(w, locked, "elsewhere", mutex);
		write_announced(w, span_of(request->holder));
		if (request->ttl_left_ms >= 0)
			reply_member_number(w, MEMBER_TTL, request->ttl_left_ms);
		if (request->is_shared)
			reply_member(w, MEMBER_MODE, "shared");
	}
	write_position(session, w, mutex, request->found);
	write_failure(w, request->text[0] ? request->text : view_failure(mutex));
}

/* ------------------------------------------------------------------ slots */

static void slot_begin(struct session *session, struct reply_writer *w, struct span tag,
		       const struct mutex *mutex, unsigned slot, const char *holder)
{
	session_line_begin(session, w, tag, "ITEM");
	reply_name(w, span_of(view_name(mutex)));
	reply_member_number(w, MEMBER_SLOT, slot);
	reply_member(w, MEMBER_LOCKED, "true");
	reply_member(w, MEMBER_HOLDER, holder);
}

static void write_slot_here(struct session *session, struct span tag, const struct lock *lock,
			    unsigned slot)
{
	struct reply_writer w;

	slot_begin(session, &w, tag, lock->mutex, slot, "here");
	write_take(&w, lock);
	write_holder(session, &w, lock);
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
		reply_member_number(&w, look->cooling ? MEMBER_RESTING : MEMBER_TTL,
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
	for (lock = view_first_lock(mutex); lock; lock = view_next_lock(mutex, lock))
		write_slot_here(session, tag, lock, lock->slot_no);
}

/* ------------------------------------------------------------------ the queue */

void describe_waiter(struct session *session, struct reply_writer *w,
		     const struct lock_request *request)
{
	const int64_t now_us = server_now_us(session->server);
	const struct placeholder *placeholder =
		request->is_placeholder ? container_of(request, struct placeholder, request) : NULL;

	write_client(w, &request->credentials, request->acquirer,
		     placeholder ? placeholder->note : request->note);
	reply_member_number(w, MEMBER_WAITED, (now_us - request->queued_us) / MS_US);
	reply_member_number(w, MEMBER_PRIORITY, request->options.priority);
	if (request->options.shared)
		reply_member(w, MEMBER_MODE, "shared");
	if (request_n_slots(request) > 1)
		reply_member_number(w, MEMBER_TAKE, request_n_slots(request));
	if (placeholder)
		write_kept(session, w, placeholder, placeholder->until_us);
}

void describe_ended_lock(struct reply_writer *w, const struct ended_lock *lock)
{
	reply_member(w, MEMBER_LOCKED, "false");
	reply_member_number(w, MEMBER_UID, lock->uid);
	if (lock->pid > 0)
		write_owner(w, &(struct holder){.kind = HOLDER_PID, .pid = lock->pid});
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
			reply_name(&w, span_of(view_name(mutex)));
			write_announced(&w, i == 0 ? host.announced : host_only);
			reply_member_number(&w, MEMBER_WAITED, remote_host_waited_ms(&host, i));
			session_line_end(session, &w);
		}
	}
}

void describe_queue(struct session *session, struct span tag, const struct mutex *mutex,
		    unsigned first, const char *hosts)
{
	const unsigned n_waiters = view_n_waiters(mutex);
	struct reply_writer w;
	unsigned n = 0;

	for (; first + n <= n_waiters && n < QUEUE_ITEMS_MAX; n++) {
		session_line_begin(session, &w, tag, "ITEM");
		reply_name(&w, span_of(view_name(mutex)));
		reply_member_number(&w, MEMBER_PLACE, first + n);
		describe_waiter(session, &w, order_at_number(mutex, first + n));
		session_line_end(session, &w);
	}
	if (hosts)
		write_waiters_elsewhere(session, tag, mutex, span_of(hosts));
	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, n);
	reply_member_number(&w, MEMBER_WAITERS, n_waiters);
	if (hosts)
		reply_member_number(&w, MEMBER_WAITERS_ELSEWHERE,
				    elsewhere_count(span_of(hosts), 0));
	session_line_end(session, &w);
}

/* ------------------------------------------------------------------ for other hosts */

void describe_guard(const struct process *guard, char word[DESCRIBE_GUARD_SIZE])
{
	char boot[BOOT_ID_SIZE] = "";
	struct stat pid_namespace = {0};

	boot_id_read(boot);
	stat("/proc/self/ns/pid", &pid_namespace);
	snprintf(word, DESCRIBE_GUARD_SIZE, "guard=%s:%ju:%llu:%d:", boot,
		 (uintmax_t)pid_namespace.st_ino, guard->start, (int)guard->pid);
}

char *describe_announce(struct session *session, const struct mutex *mutex, const char *note,
			bool is_renewed, const struct holder *owner, pid_t guard)
{
	struct reply_writer w;
	char line[PROTO_REPLY_MAX], word[DESCRIBE_GUARD_SIZE];
	struct process process;

	reply_begin(&w, line, sizeof(line), NO_TAG, "");
	reply_member(&w, MEMBER_HOST, session->server->report.host);
	if (session->peer.pid > 0)
		reply_member_number(&w, MEMBER_PID, session->peer.pid);
	reply_member(&w, MEMBER_USER, account_name(session->account));
	if (owner)
		write_owner(&w, owner);
	if (guard > 0 && process_read(guard, &process)) {
		describe_guard(&process, word);
		reply_word(&w, word);
	}
	if (note)
		reply_member(&w, MEMBER_NOTE, note);
	else if (comm_of(session))
		reply_member(&w, MEMBER_COMM, session->comm);
	/* The store's scripts expect these members at the end. */
	reply_member_number(&w, MEMBER_SLOTS, mutex_n_slots(mutex));
	reply_member(&w, MEMBER_RENEW, is_renewed ? "yes" : "no");
	return xstrndup(line + 1, w.len - 1); /* without the space in front */
}
