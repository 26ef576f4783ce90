/* SPDX-License-Identifier: MIT */
/* The daemon's description of itself. */
#include "config.h"

#include "client/lib/await.h"
#include "client/lib/error.h"
#include "proto/percent.h"

struct status_reader {
	redmutex_stat_fn *fn;
	void *arg;
};

/* Calls back. */
static void read_item(struct redmutex *rm, const struct reply *reply, void *arg)
{
	const struct status_reader *reader = arg;
	char key[64], value[PROTO_REPLY_MAX];

	if (reply->n_words < 2 || percent_decode(reply->words[0], key, sizeof(key)) < 0 ||
	    percent_decode(reply->words[1], value, sizeof(value)) < 0)
		return;
	pthread_mutex_unlock(&rm->mutex);
	reader->fn(rm, key, value, reader->arg);
	pthread_mutex_lock(&rm->mutex);
}

int redmutex_status(redmutex_t *rm, redmutex_stat_fn *fn, void *arg)
{
	struct status_reader reader = {fn, arg};
	struct rm_wait wait = {.done = false};
	const struct rm_ask ask = {
		.verb = VERB_DAEMON,
		.action = "status",
		.wait = &wait,
		.reply_item = read_item,
		.arg = &reader,
	};

	return fn != NULL ? rm_submit(rm, &ask, NULL) : rm_invalid(rm, "the callback is NULL");
}
