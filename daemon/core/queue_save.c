/* SPDX-License-Identifier: MIT */
/* Saves and loads the turns and kept places of a queue, for upgrades. */
#include "config.h"

#include "core/queue_save.h"

#include "core/kept.h"
#include "core/stand_in.h"
#include "util/alloc.h"

void queue_save_stand_in(struct record_writer *w, const struct lock_request *request)
{
	const struct stand_in *stand_in = container_of(request, struct stand_in, request);

	record_begin(w, "stand_in");
	record_put_rows(w, stand_in_rows, stand_in);
	record_put_number(w, "uid", request->credentials.uid);
	record_put_number(w, "shared", request->options.shared);
	record_put_number(w, "queued", request->state == REQUEST_WAITING);
	record_put_number(w, "due_us", stand_in->timer.due_us);
	record_end(w);
}

void queue_save(struct record_writer *w, const struct queue *queue)
{
	const struct queue_user *user;
	const struct stand_in *stand_in;
	const struct lock_request *request;

	TAILQ_FOREACH (user, &queue->users, entry) {
		record_begin(w, "turn");
		record_put_number(w, "uid", user->uid);
		record_put_number(w, "served", user->was_served);
		record_end(w);
	}
	TAILQ_FOREACH (stand_in, &queue->stand_ins, entry)
		if (stand_in->string[0])
			queue_save_stand_in(w, &stand_in->request);
	TAILQ_FOREACH (request, &queue->passed, entry)
		queue_save_stand_in(w, request);
}

bool queue_load(struct mutex *mutex, const struct record *record)
{
	const uid_t uid = (uid_t)record_number_within(record, "uid", 0, UINT32_MAX, 0);
	struct stand_in saved = {.request.credentials.uid = uid};

	if (record_is(record, "turn")) {
		order_user(mutex, uid, record_number(record, "served") != 0);
		return true;
	}
	if (record_get_rows(record, stand_in_rows, &saved))
		return false;
	saved.request.options.shared = record_number(record, "shared") != 0;
	saved.request.state = record_number(record, "queued") ? REQUEST_WAITING : REQUEST_IDLE;
	stand_in_restore(mutex, &saved, record_number_within(record, "due_us", 0, INT64_MAX, 0));
	return true;
}
