/* SPDX-License-Identifier: MIT */
/* Work with once= is skipped after a success, and only then (promise 12). */
#include "config.h"

#include <stdio.h>
#include <string.h>

#include "drain.h"
#include "oracle.h"
#include "proto/basics.h"
#include "proto/error_texts.h"

/* An entry of world->succeeded. */
struct period_name {
	char s[TOKEN_SIZE];
};

static struct period_name period_name(int at_key, int64_t period)
{
	struct period_name name = {""};

	snprintf(name.s, sizeof(name.s), "period %jd of k%d", (intmax_t)period, at_key);
	return name;
}

/* ------------------------------------------------------------------ several schedules */
static int64_t start_of(int64_t period)
{
	return period / 10000000;
}

static int64_t length_of(int64_t period)
{
	return period % 10000000;
}

static bool contains(int64_t outer, int64_t inner)
{
	return start_of(outer) <= start_of(inner) &&
	       start_of(inner) + length_of(inner) <= start_of(outer) + length_of(outer);
}

/* True if the mark is of another period that has its tick within the request's. */
static bool mark_refuses(int64_t mark, struct sim_period own)
{
	if (!own.has_schedule || !mark || mark == own.number)
		return false;
	return contains(own.number, mark) || start_of(mark) == start_of(own.number);
}

/* Only the slow schedule's marks ever are: the fast one's are the same job's, in another zone. */
static bool mark_is_outdated(int64_t mark, struct sim_period own)
{
	if (!own.has_schedule || length_of(mark) != SLOW_SCHEDULE_MINUTES * 60)
		return false;
	return contains(mark, own.number) && start_of(mark) < start_of(own.number);
}

/* An entry of world->succeeded, which says that a request has outdated this period's mark. */
static struct period_name outdated_name(int64_t period)
{
	return period_name(-1, period);
}

void oracle_once_asked(const struct sim_request *request)
{
	const int64_t start_s = start_of(request->period.number);
	const int64_t slow_s = SLOW_SCHEDULE_MINUTES * 60;
	const int64_t slow = (start_s - start_s % slow_s) * 10000000 + slow_s;

	if (mark_is_outdated(slow, request->period))
		strings_add(&request->daemon->world->succeeded, outdated_name(slow).s);
}

void oracle_removing_mark(struct sim_server *server, int at_key)
{
	struct world *world = server->world;
	const struct sim_key *key = &server->keys[at_key];

	if (!strings_have(&world->succeeded, outdated_name(token_period(key->value)).s))
		world_fail(world, "the mark of k%d was removed, and was not outdated", at_key);
	if (world->traits.faultless && world->now_us < key->since_us + 1500 * MS &&
	    key->last_vanished_us < world->now_us - 3 * SECOND)
		world_fail(world, "the mark of k%d was removed before all waiters saw it", at_key);
}

/* ------------------------------------------------------------------ successes */
static void note_period_done(struct sim_request *release, const struct sim_lock *held)
{
	const int64_t left_us = held->period.end_us - local_now(held->daemon);
	struct sim_mark *mark = &held->daemon->world->server.keys[held->at_key].mark;

	if (held->live) {
		strcpy(mark->reported.value, held->value);
		mark->reported.period = held->period.number;
		mark->reported.left_us = left_us;
	}
	strings_add(&held->daemon->world->succeeded,
		    period_name(held->at_key, held->period.number).s);
	/* If the store's clock is fast, the mark ends early. */
	if (left_us > 0)
		release->done_until_us =
			daemon_true_us(held->daemon, held->period.end_us - lease_drift_us(left_us));
}

void oracle_once_released(struct sim_request *release, const struct sim_lock *held)
{
	struct world *world = release->daemon->world;

	if (!release->request.is_done || !held->once_ms || held->daemon != release->daemon)
		return;
	/* Work that has lost its lock does not count as a success. */
	if (release->request.is_lost)
		return;
	strings_add(&world->succeeded, held->value);
	if (held->period.number) {
		note_period_done(release, held);
		return;
	}
	release->done_until_us = daemon_true_us(
		held->daemon,
		max_i64(daemon_local_us(held->daemon, held->granted_us) + held->once_ms * MS,
			local_now(held->daemon) + 5 * SECOND));
}

/* A mark has the period of its success, and does not delay the next period. */
static void check_period_mark(struct world *world, const struct sim_mark *mark, int64_t ttl_ms)
{
	if (mark->period != mark->reported.period)
		world_fail(world, "the mark of %.6s has the wrong period", mark->reported.value);
	if (ttl_ms * MS > max_i64(mark->reported.left_us, 0) + 2 * MS)
		world_fail(world, "the mark of %.6s outlasts its period", mark->reported.value);
}

void oracle_marked(struct world *world, int at_key, const char *value, int64_t ttl_ms,
		   int64_t period)
{
	struct sim_mark *mark = &world->server.keys[at_key].mark;

	if (!strings_have(&world->succeeded, value))
		world_fail(world, "k%d is marked as done, but %.6s reported no success", at_key,
			   value);
	mark->period = period;
	if (strcmp(mark->reported.value, value) == 0)
		check_period_mark(world, mark, ttl_ms);
	mark->written_us = world->now_us;
	mark->gone_us = world->now_us + ttl_ms * MS + lease_drift_us(ttl_ms * MS);
}

/* A request is answered "done" only if a mark existed at some time after its arrival. */
static void check_done(const struct sim_request *request, const struct sim_mark *mark)
{
	struct world *world = request->daemon->world;
	const struct period_name period = period_name(request->at_key, request->period.number);
	/* A node may get the mark late, and so keep it for longer. */
	const bool was_marked =
		world->traits.n_nodes ? mark->written_us > 0 : mark->gone_us >= request->arrived_us;

	if (!request->request.options.once_ms || !was_marked)
		world_fail(world, "d%d: %s was refused as done and was not", request->daemon->index,
			   mutex_word(request->mutex));
	if (request->period.number && !strings_have(&world->succeeded, period.s))
		world_fail(world, "d%d: %s was refused as done and had no success",
			   request->daemon->index, period.s);
}

/* Has the store promised to keep the mark until now? */
static bool mark_lasts(const struct world *world, int at_key)
{
	const struct traits *traits = &world->traits;
	const struct sim_key *key = &world->server.keys[at_key];

	if (traits->failovers || (traits->n_nodes && (traits->data_loss || traits->breaks)))
		return false;
	return world->now_us < key->mark.until_us && key->last_vanished_us < key->mark.written_us;
}

/* Is there a mark that has to end this request's wait? */
static bool is_done_for(const struct sim_request *request)
{
	const struct world *world = request->daemon->world;
	const int64_t period = request->period.number;

	if (!request->request.options.once_ms || !mark_lasts(world, request->key))
		return false;
	return !period || period == world->server.keys[request->key].mark.period;
}

/*
 * A quorum refuses as soon as a grant is impossible, so one server without the mark can hide it. So
 * can another host's turn, during which the advisor does not look at the key.
 */
static bool must_see_mark(const struct sim_request *request)
{
	const struct world *world = request->daemon->world;

	if (world->traits.n_nodes &&
	    world->server.keys[request->key].last_deferred_us >= request->arrived_us)
		return false;
	for (int i = 0; i < world->traits.n_nodes; i++) {
		const struct sim_key *key = &world->nodes[i].keys[request->key];

		if (!key->stands || store_kind(key->value) != STORE_KIND_DONE ||
		    key->since_us >= request->arrived_us)
			return false;
	}
	return true;
}

void oracle_once_answered(const struct sim_request *request)
{
	struct world *world = request->daemon->world;
	struct sim_mark *mark = &world->server.keys[request->at_key].mark;
	const enum outcome outcome = request->request.outcome;
	const bool is_later_try = !request->wait_us && request->arrived_us > mark->written_us;

	if (outcome == OUTCOME_ALREADY_DONE)
		check_done(request, mark);
	if (strcmp(request->request.text, PROTO_TEXT_OTHER_SCHEDULE) == 0 &&
	    world->traits.faultless && mark->written_us < request->arrived_us &&
	    !mark_refuses(mark->period, request->period))
		world_fail(world, "d%d: %s was refused for a mark outside its period",
			   request->daemon->index, mutex_word(request->mutex));
	/* A RELEASE that an upgrade has repeated is also answered OK if the lock was gone. */
	if (outcome == OUTCOME_OK && request->done_until_us && !request->was)
		mark->until_us = request->done_until_us;
	if (outcome == OUTCOME_ALREADY_LOCKED && is_later_try && world->traits.faultless &&
	    is_done_for(request) && must_see_mark(request))
		world_fail(world, "d%d: %s was refused as locked and was done",
			   request->daemon->index, mutex_word(request->mutex));
}

void oracle_once_granted(const struct sim_lock *held)
{
	struct world *world = held->daemon->world;

	/* An internal claim keeps its value for the next holder. */
	world->server.keys[held->at_key].mark.reported.value[0] = '\0';
	if (held->vanished && mark_lasts(world, held->at_key))
		return; /* the answer is older than the mark */
	if (mark_lasts(world, held->at_key))
		world_fail(world, "d%d: k%d was granted while it is marked as done",
			   held->daemon->index, held->at_key);
	world->server.keys[held->at_key].mark.until_us = 0;
}

/* @waited_us: since the request has met the mark */
static void check_other_schedule(const struct sim_request *request, int64_t waited_us)
{
	struct world *world = request->daemon->world;
	const int64_t mark = world->server.keys[request->key].mark.period;

	if (!world->traits.faultless || request->met_drain || !mark_lasts(world, request->key))
		return;
	if ((mark_refuses(mark, request->period) && waited_us > 1500 * MS) ||
	    (mark_is_outdated(mark, request->period) && waited_us > 4500 * MS))
		world_fail(world, "d%d: a client still waits for another schedule's mark of %s",
			   request->daemon->index, mutex_word(request->mutex));
}

void oracle_check_once_waiters(struct daemon *daemon)
{
	struct world *world = daemon->world;
	const struct sim_request *request;

	TAILQ_FOREACH (request, &daemon->requests, entry) {
		const struct sim_key *key = &world->server.keys[request->key];
		/* A drain that ends between two looks puts off the next. It counts as trouble. */
		const int64_t asked_us =
			max_i64(request->arrived_us, request->met_drain ? daemon->trouble_us : 0);
		const int64_t since_us = max_i64(asked_us, key->mark.written_us);
		/*
		 * During another host's turn, a quorum's advisor does not report the mark. A
		 * drained daemon looks for it once a second, and one that leaves a gap only
		 * afterwards.
		 */
		const bool is_late = key->last_deferred_us >= since_us || request->met_drain ||
				     daemon->yielded_us[request->mutex] >= since_us;
		const int64_t bound_us = is_late ? 1500 * MS : 100 * MS;

		if (world->traits.faultless && is_done_for(request) &&
		    world->now_us > since_us + bound_us)
			world_fail(world, "d%d: a client still waits for %s, which is done",
				   daemon->index, mutex_word(request->mutex));
		check_other_schedule(request, world->now_us - since_us);
	}
}
