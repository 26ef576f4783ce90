/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/report/job_verbs.h"

#include <stdlib.h>
#include <string.h>

#include "proto/error_texts.h"
#include "serve/call.h"
#include "serve/report/job_query.h"
#include "serve/report/job_watch.h"
#include "serve/report/stats.h"
#include "serve/session_output.h"
#include "util/alloc.h"
#include "util/log.h"

/* Limits the open calls of a user. A call about one job counts 1, and a call about all more. */
constexpr int USER_LOAD_MAX = 64;
constexpr int ALL_JOBS_LOAD = 8;

struct job_call {
	LIST_ENTRY(job_call) entry;
	struct call *call;
	struct job_query *query;
	unsigned n_watched;
	char name[PROTO_NAME_MAX + 1]; /* "": all */
};

/* ------------------------------------------------------------------ calls */

/* Return: NULL if the request was refused. */
static struct job_call *job_call_new(struct session *session, const struct request *request,
				     struct span name)
{
	struct job_call *job_call;
	struct call *call;
	unsigned load = 0;

	LIST_FOREACH (job_call, &session->server->report.job_calls, entry)
		if (job_call->call->session->peer.uid == session->peer.uid)
			load += *job_call->name ? 1 : ALL_JOBS_LOAD;
	if (load >= USER_LOAD_MAX) {
		session_error(session, request->tag, PROTO_E_LIMIT,
			      "too many of your requests are reading the records of jobs");
		return NULL;
	}
	call = call_new(session, request);
	job_call = call->job_call = xcalloc(1, sizeof(*job_call));
	job_call->call = call;
	if (name.len > 0)
		memcpy(job_call->name, name.at, name.len);
	LIST_INSERT_HEAD(&session->server->report.job_calls, job_call, entry);
	return job_call;
}

void job_call_free(struct call *call)
{
	LIST_REMOVE(call->job_call, entry);
	job_query_release(call->job_call->query);
	free(call->job_call);
	call_free(call);
}

static void finish(struct call *call)
{
	call_answered(call);
	job_call_free(call);
}

static void fail(struct call *call, const char *why)
{
	char *text = xasprintf("cannot read the records of jobs: %s", why);

	session_error(call->session, call_tag(call), PROTO_E_UNAVAILABLE, text);
	free(text);
	finish(call);
}

void job_calls_refuse(struct server *server)
{
	struct job_call *job_call, *next;

	for (job_call = LIST_FIRST(&server->report.job_calls); job_call; job_call = next) {
		next = LIST_NEXT(job_call, entry);
		fail(job_call->call, "the daemon is being upgraded" PROTO_TEXT_HINT "try again");
	}
}

/* ------------------------------------------------------------------ JOBS */

static void write_job(void *arg, const struct job_state *job)
{
	static const char *const words[] = {
		[JOB_OK] = "ok",
		[JOB_RUNNING] = "running",
		[JOB_IS_LATE] = "late",
		[JOB_HAS_FAILED] = "failed",
		[JOB_OVERRUNNING] = "overrunning",
		[JOB_MISSED] = "missed",
	};
	struct job_call *job_call = arg;
	const struct call *call = job_call->call;
	const int64_t now_ms = history_now_ms();
	const struct job_verdict verdict = job_record_judge(
		&job->record, job_query_is_held(job_call->query, job->name), now_ms);
	struct reply_writer w;

	if (verdict.deadline_ms == 0)
		return;
	session_line_begin(call->session, &w, call_tag(call), "ITEM");
	reply_name(&w, span_of(job->name));
	reply_member(&w, MEMBER_RESULT, words[verdict.health]);
	reply_member_number(&w, MEMBER_DUE, verdict.due_ms);
	reply_member_number(&w, MEMBER_DEADLINE, verdict.deadline_ms);
	if (verdict.succeeded_ms != 0)
		reply_member_number(&w, MEMBER_SUCCEEDED,
				    max_i64(now_ms - verdict.succeeded_ms, 0));
	if (verdict.began_ms != 0)
		reply_member_number(&w, MEMBER_HELD, max_i64(now_ms - verdict.began_ms, 0));
	session_line_end(call->session, &w);
	job_call->n_watched++;
}

static void answer_jobs(void *arg)
{
	struct job_call *job_call = arg;
	struct call *call = job_call->call;
	struct reply_writer w;

	if (job_query_failure(job_call->query)) {
		fail(call, job_query_failure(job_call->query));
		return;
	}
	job_query_visit(job_call->query, write_job, job_call);
	session_line_begin(call->session, &w, call_tag(call), "OK");
	reply_number(&w, job_call->n_watched);
	if (job_query_is_full(job_call->query))
		reply_member(&w, MEMBER_FULL, "yes");
	session_line_end(call->session, &w);
	finish(call);
}

void command_jobs(struct session *session, const struct request *request)
{
	const struct span name = span_equals(request->name, "*") ? span_of(NULL) : request->name;
	struct job_call *job_call;

	if ((job_call = job_call_new(session, request, name)))
		job_call->query = job_query_all(session, name, answer_jobs, job_call);
}

/* ------------------------------------------------------------------ FORGET */

static void forget(struct session *session, struct span tag, const char *name)
{
	char who[PEER_TEXT_SIZE];

	job_watch_forget(session, name);
	log_info("%s: job forgotten by %s", name, peer_text(&session->peer, who));
	session_ok(session, tag);
}

static void count_job(void *arg, const struct job_state *)
{
	((struct job_call *)arg)->n_watched++;
}

static void answer_forget(void *arg)
{
	struct job_call *job_call = arg;
	struct call *call = job_call->call;

	if (job_query_failure(job_call->query)) {
		fail(call, job_query_failure(job_call->query));
		return;
	}
	job_query_visit(job_call->query, count_job, job_call);
	if (job_call->n_watched > 0)
		forget(call->session, call_tag(call), job_call->name);
	else
		session_error(call->session, call_tag(call), PROTO_E_UNSUPPORTED,
			      "there is no such job" PROTO_TEXT_HINT "see 'redmutex jobs'");
	finish(call);
}

void command_forget(struct session *session, const struct request *request, const char *name)
{
	struct job_call *job_call;

	if (job_states_find(job_watch_states(session->server), name)) {
		forget(session, request->tag, name);
	} else if ((job_call = job_call_new(session, request, request->name))) {
		job_call->query = job_query_all(session, request->name, answer_forget, job_call);
	}
}

/* ------------------------------------------------------------------ STATS */

struct stats_reply {
	struct session *session;
	struct span tag;
};

static void write_metric(void *arg, const char *name, const char *value)
{
	const struct stats_reply *reply = arg;
	struct reply_writer w;

	session_line_begin(reply->session, &w, reply->tag, "ITEM");
	reply_word(&w, name);
	reply_word(&w, value);
	session_line_end(reply->session, &w);
}

/* @jobs: may be NULL */
static void write_stats(struct session *session, struct span tag, const struct job_query *jobs)
{
	struct stats_reply reply = {session, tag};
	const struct stats_reader reader = {
		.number = write_metric, .arg = &reply, .session = session, .jobs = jobs};
	const size_t n = stats_walk(session->server, &reader);
	struct reply_writer w;

	session_line_begin(session, &w, tag, "OK");
	reply_number(&w, (int64_t)n);
	session_line_end(session, &w);
}

static void answer_stats(void *arg)
{
	const struct job_call *job_call = arg;

	write_stats(job_call->call->session, call_tag(job_call->call), job_call->query);
	finish(job_call->call);
}

void command_stats(struct session *session, const struct request *request)
{
	struct job_call *job_call;

	if (!request->wants_jobs)
		write_stats(session, request->tag, NULL);
	else if ((job_call = job_call_new(session, request, span_of(NULL))))
		job_call->query = job_query_own(session->server, answer_stats, job_call);
}
