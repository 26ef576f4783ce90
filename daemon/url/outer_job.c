/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/outer_job.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/state/view.h"
#include "serve/call.h"
#include "serve/holders/lineage.h"
#include "serve/report/describe.h"
#include "serve/scheduler.h"
#include "serve/session_end.h"
#include "util/alloc.h"

constexpr int CHECK_AFTER_US = 50000;
constexpr int RETRY_S = 1;

/* An INFO of the daemon's own, which asks the store who holds a mutex. */
struct inquiry {
	struct outer_jobs *jobs;
	const struct mutex *mutex;
	struct lock_request request;
};

static bool waits_for_other_daemon(const struct call *call)
{
	return call->open && verb_may_wait(call->verb) && call->request.wait_us != 0 &&
	       call->request.state == REQUEST_WAITING && view_n_locks(call->mutex) == 0;
}

/* A job's command may look like a service, as under nohup(1). It is its guard's oldest child. */
static bool is_detached(const struct process *process, const struct process *guard)
{
	char path[64], children[32];

	if (!process_is_detached(process, guard))
		return false;
	snprintf(path, sizeof(path), "task/%d/children", (int)guard->pid);
	return process_file(guard->pid, path, children, sizeof(children)) == 0 ||
	       atoi(children) != process->pid;
}

/* True if ancestor @i is a guard whose job the client is part of. As with nesting, a library call
 * from a service is not. */
static bool is_enclosing_guard(const struct lineage *lineage, unsigned i)
{
	const struct process *client = &lineage->processes[0], *guard = &lineage->processes[i];
	const bool is_library = !client->is_redmutex && !client->is_guard;

	return guard->is_guard && !(is_library && is_detached(&lineage->processes[i - 1], guard));
}

/* True if the client runs inside the job of an announcement. @announcement: NULL: any job */
static bool is_inside(const struct lineage *lineage, const char *announcement)
{
	char word[DESCRIBE_GUARD_SIZE];

	for (unsigned i = 1; i < lineage->n; i++) {
		if (!is_enclosing_guard(lineage, i))
			continue;
		describe_guard(&lineage->processes[i], word);
		if (!announcement || strstr(announcement, word))
			return true;
	}
	return false;
}

/* @found: the answer to the inquiry */
static bool is_deadlocked(const struct call *call, const struct lock_request *found)
{
	const unsigned n_slots = view_section(call->mutex)->settings.n_slots;
	struct lineage lineage;
	unsigned n_inside = 0;

	if (found->is_shared && call->request.options.shared)
		return false;
	lineage_read(&lineage, call->session->peer.pid);
	if (n_slots <= 1)
		return found->holder && is_inside(&lineage, found->holder);
	for (unsigned i = 0; i < found->n_slot_infos; i++)
		n_inside += found->slots[i].holder && is_inside(&lineage, found->slots[i].holder);
	return n_inside >= n_slots;
}

/* The call that caused an inquiry may have ended meanwhile, so this checks all waiters. */
static void refuse_deadlocked(const struct inquiry *inquiry)
{
	struct session *session;
	struct call *call, *next;

	TAILQ_FOREACH (session, &inquiry->jobs->server->sessions, entry) {
		for (call = TAILQ_FIRST(&session->calls); call; call = next) {
			next = TAILQ_NEXT(call, entry);
			if (call->mutex == inquiry->mutex && waits_for_other_daemon(call) &&
			    is_deadlocked(call, &inquiry->request))
				call_refuse(call, PROTO_E_DEADLOCK,
					    "an enclosing 'redmutex run' holds this lock through "
					    "another daemon; hint: to nest, use the job's "
					    "REDMUTEX_URL, as the same user");
		}
	}
}

static void inquiry_done(struct lock_request *request)
{
	struct inquiry *inquiry = container_of(request, struct inquiry, request);
	struct outer_jobs *jobs = inquiry->jobs;

	if (request->outcome == OUTCOME_OK) {
		refuse_deadlocked(inquiry);
	} else if (jobs->server->phase == SERVER_RUNNING) {
		jobs->checked_us = 0;
		evtimer_add(&jobs->timer, &(struct timeval){.tv_sec = RETRY_S});
	}
	free(inquiry);
}

static void inquire(struct outer_jobs *jobs, const struct call *call)
{
	struct inquiry *inquiry = xcalloc(1, sizeof(*inquiry));

	inquiry->jobs = jobs;
	inquiry->mutex = call->mutex;
	inquiry->request.done = inquiry_done;
	inquiry->request.credentials = call->request.credentials;
	mutex_request(call->mutex, &inquiry->request, REQUEST_INFO);
}

static void check_session(struct outer_jobs *jobs, const struct session *session)
{
	struct lineage lineage;
	const struct call *call;
	bool has_lineage = false;

	TAILQ_FOREACH (call, &session->calls, entry) {
		if (!waits_for_other_daemon(call) || call->request.arrived_us < jobs->checked_us)
			continue;
		if (!has_lineage)
			lineage_read(&lineage, session->peer.pid);
		has_lineage = true;
		if (is_inside(&lineage, NULL))
			inquire(jobs, call);
	}
}

static void check_cb(evutil_socket_t, short, void *arg)
{
	struct outer_jobs *jobs = arg;
	const struct session *session;

	server_tick(jobs->server);
	TAILQ_FOREACH (session, &jobs->server->sessions, entry)
		check_session(jobs, session);
	jobs->checked_us = server_now_us(jobs->server);
}

void outer_jobs_plan(struct outer_jobs *jobs)
{
	const uint64_t *requests = jobs->server->report.stats.requests;
	const uint64_t n_requests = requests[VERB_ACQUIRE] + requests[VERB_WAIT];
	const struct timeval delay = {.tv_usec = CHECK_AFTER_US};

	if (n_requests != jobs->n_requests && !evtimer_pending(&jobs->timer, NULL))
		evtimer_add(&jobs->timer, &delay);
	jobs->n_requests = n_requests;
}

void outer_jobs_init(struct outer_jobs *jobs, struct server *server)
{
	*jobs = (struct outer_jobs){.server = server};
	evtimer_assign(&jobs->timer, server->base, check_cb, jobs);
}

void outer_jobs_deinit(struct outer_jobs *jobs)
{
	evtimer_del(&jobs->timer);
}
