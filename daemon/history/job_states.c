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

	for (struct job_node *node = victim; node; node = node->hh.next)
		if (node->user->n_jobs > victim->user->n_jobs)
			victim = node;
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
		node_free(states, next_to_drop(states));
		states->n_dropped++;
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
	{"due", offsetof(struct job_state, due_ms)},
	{"done", offsetof(struct job_state, done_ms)},
	{"forgotten", offsetof(struct job_state, forgotten_ms)},
};

size_t job_state_format(const struct job_state *state, char line[JOB_LINE_MAX])
{
	struct reply_writer w;

	reply_begin(&w, line, JOB_LINE_MAX, span_of(NULL), "JOB");
	reply_name(&w, span_of(state->name));
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		reply_pair_number(&w, fields[i].key,
				  *(const int64_t *)((const char *)state + fields[i].offset));
	return reply_end(&w);
}

static bool parse_field(struct span word, struct job_state *state)
{
	const struct span key = span_take_until(&word, '=');

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (span_equals(key, fields[i].key))
			return number_parse(word, 0, PROTO_TIME_MAX_MS,
					    (int64_t *)((char *)state + fields[i].offset));
	return true;
}

bool job_state_parse(struct span line, struct job_state *state)
{
	char decoded[PROTO_NAME_MAX + 1];
	struct job_state parsed = {0};
	struct span word;

	if (!span_equals(word_next(&line), "JOB"))
		return false;
	word = word_next(&line);
	if (!name_decode(&word, decoded))
		return false;
	memcpy(parsed.name, word.at, word.len);
	while ((word = word_next(&line)).len > 0)
		if (!parse_field(word, &parsed))
			return false;
	*state = parsed;
	return true;
}
