/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "history/job_states.h"

#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "proto/line.h"
#include "proto/name.h"
#include "proto/number.h"
#include "proto/reply.h"

#include "util/alloc.h"
#include "util/keyed_hash.h"

struct job_user {
	int64_t uid;
	unsigned n_jobs;
	UT_hash_handle hh;
};

struct job_node {
	struct job_state state;
	struct job_user *user;
	UT_hash_handle hh;
};

int64_t job_state_forgotten_ms(const struct job_state *state)
{
	return job_record_is_watched(&state->record) ? 0 : state->record.facts[JOB_FORGOTTEN].at_ms;
}

/* ------------------------------------------------------------------ the table */

static struct job_node *node_find(const struct job_states *states, const char *name)
{
	struct job_node *node;

	HASH_FIND_STR(states->nodes, name, node);
	return node;
}

static void node_free(struct job_states *states, struct job_node *node)
{
	if (--node->user->n_jobs == 0) {
		HASH_DEL(states->users, node->user);
		free(node->user);
	}
	HASH_DEL(states->nodes, node);
	free(node);
}

static struct job_node *next_to_drop(const struct job_states *states)
{
	struct job_node *victim = states->nodes;

	for (struct job_node *node = victim; node; node = node->hh.next) {
		if (job_state_forgotten_ms(&node->state) != 0)
			return node;
		if (node->user->n_jobs > victim->user->n_jobs)
			victim = node;
	}
	return victim;
}

void job_states_put(struct job_states *states, const struct job_state *state)
{
	struct job_node *node = xcalloc(1, sizeof(*node)), *old = node_find(states, state->name);

	node->state = *state;
	if (old)
		node_free(states, old);
	HASH_ADD_STR(states->nodes, state.name, node);
	HASH_FIND(hh, states->users, &node->state.uid, sizeof(node->state.uid), node->user);
	if (!node->user) {
		node->user = xcalloc(1, sizeof(*node->user));
		node->user->uid = node->state.uid;
		HASH_ADD(hh, states->users, uid, sizeof(node->user->uid), node->user);
	}
	node->user->n_jobs++;
	if (job_states_count(states) > JOB_STATES_MAX) {
		old = next_to_drop(states);
		states->n_dropped += job_state_forgotten_ms(&old->state) == 0;
		node_free(states, old);
	}
}

void job_states_deinit(struct job_states *states)
{
	while (states->nodes)
		node_free(states, states->nodes);
}

const struct job_state *job_states_find(const struct job_states *states, const char *name)
{
	const struct job_node *node = node_find(states, name);

	return node ? &node->state : NULL;
}

size_t job_states_count(const struct job_states *states)
{
	return HASH_COUNT(states->nodes);
}

bool job_states_is_full(const struct job_states *states)
{
	return job_states_count(states) == JOB_STATES_MAX &&
	       job_state_forgotten_ms(&next_to_drop(states)->state) == 0;
}

const struct job_state *job_states_next(const struct job_states *states,
					const struct job_state *after)
{
	const struct job_node *node =
		after ? container_of(after, const struct job_node, state)->hh.next : states->nodes;

	return node ? &node->state : NULL;
}

/* ------------------------------------------------------------------ lines */

/* The keys are a stored format. A reader skips unknown keys, and takes a missing one for 0. */
static const struct {
	const char *key;
	size_t offset;
} fields[] = {
	{"uid", offsetof(struct job_state, uid)},
	{"succeeded", offsetof(struct job_state, succeeded_ms)},
	{"failed", offsetof(struct job_state, failed_ms)},
	{"start", offsetof(struct job_state, start_ms)},
	{"end", offsetof(struct job_state, end_ms)},
	{"next_end", offsetof(struct job_state, next_end_ms)},
	{"scope", offsetof(struct job_state, scope_hash)},
};

size_t job_state_format(const struct job_state *state, char line[JOB_LINE_MAX])
{
	char record[sizeof("record=") + JOB_RECORD_SIZE] = "record=";
	struct reply_writer w;

	reply_begin(&w, line, JOB_LINE_MAX, span_of(NULL), "JOB");
	reply_name(&w, span_of(state->name));
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		reply_pair_number(&w, fields[i].key,
				  *(const int64_t *)((const char *)state + fields[i].offset));
	job_record_format(&state->record, record + strlen(record));
	reply_word(&w, record);
	return reply_end(&w);
}

/* Release 1.2.0 has stored these times instead of a record. */
struct old_times {
	int64_t due_ms;	 /* the end of the first period without a success, before this one's */
	int64_t done_ms; /* when the period of the last call was found to be done */
	int64_t forgotten_ms;
};

static void convert(struct job_state *state, const struct old_times *old)
{
	struct job_fact *facts = state->record.facts;
	const int64_t length_ms = state->end_ms - state->start_ms;

	if (old->forgotten_ms != 0) {
		facts[JOB_FORGOTTEN] = job_fact_at(old->forgotten_ms);
		return;
	}
	if (state->end_ms == 0)
		return;
	facts[JOB_ID].at_ms = 1; /* the id is drawn later, since scope_hash does not match */
	if (old->done_ms != 0)
		facts[JOB_DONE] = (struct job_fact){
			old->done_ms, {state->start_ms}, state->end_ms, state->next_end_ms};
	else if (old->due_ms >= state->end_ms)
		facts[JOB_CALLED] = (struct job_fact){max_i64(state->start_ms, 1),
						      {state->start_ms},
						      state->end_ms,
						      state->next_end_ms};
	else
		facts[JOB_CALLED] =
			(struct job_fact){1,
					  {max_i64(old->due_ms - max_i64(length_ms, 0), 0)},
					  old->due_ms,
					  state->end_ms};
}

static bool parse_field(struct span word, struct job_state *state, struct old_times *old)
{
	const struct span key = span_take_until(&word, '=');

	if (span_equals(key, "record"))
		return job_record_parse(word, &state->record);
	if (span_equals(key, "due"))
		return number_parse(word, 0, PROTO_TIME_MAX_MS, &old->due_ms);
	if (span_equals(key, "done"))
		return number_parse(word, 0, PROTO_TIME_MAX_MS, &old->done_ms);
	if (span_equals(key, "forgotten"))
		return number_parse(word, 0, PROTO_TIME_MAX_MS, &old->forgotten_ms);
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (span_equals(key, fields[i].key))
			return number_parse(word, 0, PROTO_TIME_MAX_MS,
					    (int64_t *)((char *)state + fields[i].offset));
	return true;
}

/* Removes the name from the start of the line. */
static bool take_name(struct span *line, struct job_state *state)
{
	char decoded[PROTO_NAME_MAX + 1];
	struct span name = word_next(line);

	if (!name_decode(&name, decoded))
		return false;
	memcpy(state->name, name.at, name.len);
	return true;
}

bool job_state_parse(struct span line, struct job_state *state)
{
	struct job_state parsed = {0};
	struct old_times old = {0};
	struct span word;

	if (!span_equals(word_next(&line), "JOB") || !take_name(&line, &parsed))
		return false;
	while ((word = word_next(&line)).len > 0)
		if (!parse_field(word, &parsed, &old))
			return false;
	if (old.due_ms != 0 || old.forgotten_ms != 0)
		convert(&parsed, &old);
	*state = parsed;
	return true;
}

size_t job_state_format_shared(const struct job_state *state, char line[JOB_LINE_MAX])
{
	char record[JOB_RECORD_SIZE];
	struct reply_writer w;
	size_t len;

	job_record_format(&state->record, record);
	reply_begin(&w, line, JOB_LINE_MAX, span_of(NULL), "");
	reply_name(&w, span_of(state->name));
	reply_word(&w, record);
	len = reply_end(&w) - 1;
	memmove(line, line + 1, len); /* without the space in front */
	line[len] = '\0';
	return len;
}

bool job_state_parse_shared(struct span line, struct job_state *state)
{
	struct job_state parsed = {0};

	if (!take_name(&line, &parsed) || line.len == 0 ||
	    !job_record_parse(word_next(&line), &parsed.record))
		return false;
	*state = parsed;
	return true;
}
