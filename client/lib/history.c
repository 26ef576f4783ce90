/* SPDX-License-Identifier: MIT */
/* The daemon's history: describing a job for it, and reading it. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/lib/await.h"
#include "client/lib/decode.h"
#include "client/lib/encode.h"
#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "proto/name.h"
#include "proto/percent.h"

/* ---- jobs ---- */

/* The length of the character at @text. A byte that is no UTF-8 counts as one. */
static size_t character_len(const char *text)
{
	long character;
	const size_t len = utf8_read(text, &character);

	return len > 0 ? len : 1;
}

static size_t encoded_len(const char *text, size_t len)
{
	size_t sum = 0;

	for (size_t i = 0; i < len; i++) {
		char encoded[4];

		sum += percent_encode(text + i, 1, encoded, sizeof(encoded));
	}
	return sum;
}

/*
 * Encodes a text for JOB. If it is too long, "..." replaces whole characters in its middle: the
 * beginning names the program, and the runs of a parameter sweep differ at the end.
 */
static struct span encode_text(const char *text, char out[PROTO_JOB_TEXT_MAX + 1])
{
	static const char dots[] = "...";
	size_t len = 0, left = text != NULL ? encoded_len(text, strlen(text)) : 0;
	bool is_cut = false;

	while (left > 0) {
		const size_t n = character_len(text), n_encoded = encoded_len(text, n);
		const bool rest_fits = len + left <= PROTO_JOB_TEXT_MAX;

		if (rest_fits || (!is_cut && len + n_encoded <= PROTO_JOB_TEXT_MAX / 2)) {
			len += percent_encode(text, n, out + len, PROTO_JOB_TEXT_MAX + 1 - len);
		} else if (!is_cut) {
			memcpy(out + len, dots, sizeof(dots));
			len += strlen(dots);
			is_cut = true;
		}
		text += n;
		left -= n_encoded;
	}
	return (struct span){out, len};
}

int redmutex_set_job(redmutex_t *rm, const char *command, const char *directory, int status)
{
	char command_text[PROTO_JOB_TEXT_MAX + 1], directory_text[PROTO_JOB_TEXT_MAX + 1];
	struct request request = {
		.verb = VERB_JOB,
		.tag = span_of(RM_JOB_TAG),
		.command = encode_text(command, command_text),
		.dir = encode_text(directory, directory_text),
		.status = status,
	};
	char line[PROTO_LINE_MAX], why[256];
	int len, error = rm_enter(rm);

	if (error < 0)
		return error;
	request.given = OPTION_BIT(OPTION_COMMAND) |
			(request.dir.len > 0 ? OPTION_BIT(OPTION_DIR) : 0) |
			(status >= 0 ? OPTION_BIT(OPTION_STATUS) : 0);
	len = request_format(&request, line, sizeof(line), why, sizeof(why));
	if (len < 0) {
		error = rm_invalid(rm, "%s", why);
	} else {
		free(rm->job_line);
		rm->job_line = strndup(line, (size_t)len);
		error = rm->job_line == NULL ? rm_error(rm, REDMUTEX_ENOMEM) : rm_send_job(rm);
	}
	rm_leave(rm);
	return error;
}

int redmutex_set_job_pid(redmutex_t *rm, int64_t pid)
{
	int error = pid < 0 || pid > INT32_MAX ? rm_invalid(rm, "invalid pid") : rm_enter(rm);

	if (error < 0)
		return error;
	rm->has_job_pid = true;
	rm->job_pid = pid;
	error = rm_send_job_state(rm);
	rm_leave(rm);
	return error;
}

int redmutex_set_job_background(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	rm->job_background = true;
	error = rm_send_job_background(rm);
	rm_leave(rm);
	return error;
}

int redmutex_set_job_stopped(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	rm->job_stopped = true;
	error = rm_send_job_state(rm);
	rm_leave(rm);
	return error;
}

int redmutex_set_job_timing(redmutex_t *rm, const char *name, int64_t start_ms, int64_t end_ms,
			    int64_t next_end_ms, int is_cron, int64_t late_ms)
{
	char ticks[N_TICKS * sizeof("-9223372036854775808")];
	const struct rm_ask plain = {.verb = VERB_SCHEDULE, .name = name, .token = ticks};
	struct rm_ask ask = plain;
	int error;

	snprintf(ticks, sizeof(ticks), "%jd,%jd,%jd", (intmax_t)start_ms, (intmax_t)end_ms,
		 (intmax_t)next_end_ms);
	error = rm_submit(rm, &ask, NULL);
	if (error < 0 || (!is_cron && late_ms == 0))
		return error;
	/* The options get a request of their own, since a daemon that lacks them refuses it all. */
	ask = plain;
	ask.is_cron = is_cron;
	ask.late_ms = late_ms;
	return rm_submit(rm, &ask, NULL);
}

int redmutex_set_job_schedule(redmutex_t *rm, const char *name, int64_t start_ms, int64_t end_ms,
			      int64_t next_end_ms)
{
	return redmutex_set_job_timing(rm, name, start_ms, end_ms, next_end_ms, false, 0);
}

struct job_reader {
	redmutex_job_fn *fn;
	void *arg;
};

/* Calls back. */
static void read_job(struct redmutex *rm, const struct reply *reply, void *arg)
{
	const struct job_reader *reader = arg;
	char name[REDMUTEX_NAME_SIZE] = "", state[32];
	const struct redmutex_job job = {
		.size = sizeof(job),
		.name = name,
		.state = state,
		.due_ms = rm_reply_number(reply, MEMBER_DUE, 0),
		.deadline_ms = rm_reply_number(reply, MEMBER_DEADLINE, 0),
		.success_age_ms = rm_reply_number(reply, MEMBER_SUCCEEDED, -1),
		.held_ms = rm_reply_number(reply, MEMBER_HELD, -1),
	};

	if (percent_decode(reply->words[0], name, sizeof(name)) < 0)
		return;
	rm_reply_text(reply, MEMBER_RESULT, state, sizeof(state));
	pthread_mutex_unlock(&rm->mutex);
	reader->fn(rm, &job, reader->arg);
	pthread_mutex_lock(&rm->mutex);
}

int redmutex_jobs(redmutex_t *rm, const char *name, redmutex_job_fn *fn, void *arg)
{
	struct job_reader reader = {fn, arg};
	struct rm_wait wait = {.done = false};
	struct rm_ask ask = {
		.verb = VERB_JOBS,
		.name = name != NULL ? name : "*",
		.reply_item = read_job,
		.arg = &reader,
		.wait = &wait,
	};
	const int error =
		fn != NULL ? rm_submit(rm, &ask, NULL) : rm_invalid(rm, "the callback is NULL");

	return error < 0 ? error : (int)wait.result.count;
}

int redmutex_forget_job(redmutex_t *rm, const char *name)
{
	struct rm_wait wait = {.done = false};

	return rm_submit(rm, &(struct rm_ask){.verb = VERB_FORGET, .name = name, .wait = &wait},
			 NULL);
}

/* ---- the log ---- */

struct log_reader {
	redmutex_log_fn *fn;
	void *arg;
	bool stopped; /* `fn` wants no more entries */
};

/* Calls back. */
static void read_entry(struct redmutex *rm, const struct reply *reply, void *arg)
{
	char name[REDMUTEX_NAME_SIZE] = "", result[32], note[PROTO_NOTE_MAX + 1];
	char command[PROTO_JOB_TEXT_MAX + 1], directory[PROTO_JOB_TEXT_MAX + 1];
	char host[PROTO_NOTE_MAX + 1], user[PROTO_NOTE_MAX + 1], comm[PROTO_NOTE_MAX + 1];
	char cause[PROTO_CAUSE_MAX + 1];
	struct log_reader *reader = arg;
	const int64_t start_ms = rm_reply_number(reply, MEMBER_START, 0);
	const struct redmutex_log_entry entry = {
		.size = sizeof(entry),
		.name = name,
		.result = result,
		.note = note,
		.command = command,
		.directory = directory,
		.start_ms = start_ms,
		.waited_ms = rm_reply_ms(reply, MEMBER_WAITED, 0),
		.held_ms = rm_reply_ms(reply, MEMBER_HELD, 0),
		.uid = rm_reply_number(reply, MEMBER_UID, -1),
		.pid = rm_reply_number(reply, MEMBER_PID, -1),
		.status = rm_reply_number(reply, MEMBER_STATUS, -1),
		.slot_mask = rm_reply_slot_mask(reply),
		.cause = cause,
		.host = host,
		.user = user,
		.comm = comm,
		.failed = span_equals(reply_find(reply, MEMBER_FAILED), "yes"),
		.depth = rm_reply_number(reply, MEMBER_DEPTH, 0),
		.tries = rm_reply_number(reply, MEMBER_TRIES, 1),
		.first_ms = rm_reply_number(reply, MEMBER_FIRST, start_ms),
	};

	if (reader->stopped || percent_decode(reply->words[0], name, sizeof(name)) < 0)
		return;
	rm_reply_text(reply, MEMBER_RESULT, result, sizeof(result));
	rm_reply_text(reply, MEMBER_NOTE, note, sizeof(note));
	rm_reply_text(reply, MEMBER_COMMAND, command, sizeof(command));
	rm_reply_text(reply, MEMBER_DIR, directory, sizeof(directory));
	rm_reply_text(reply, MEMBER_CAUSE, cause, sizeof(cause));
	rm_reply_text(reply, MEMBER_HOST, host, sizeof(host));
	rm_reply_text(reply, MEMBER_USER, user, sizeof(user));
	rm_reply_text(reply, MEMBER_COMM, comm, sizeof(comm));
	pthread_mutex_unlock(&rm->mutex);
	reader->stopped = reader->fn(rm, &entry, reader->arg) != 0;
	pthread_mutex_lock(&rm->mutex);
}

/* @ask: has the members that select the entries */
static int read_log(struct redmutex *rm, struct rm_ask ask, redmutex_log_fn *fn, void *arg,
		    int64_t *dropped_ms)
{
	struct log_reader reader = {.fn = fn, .arg = arg};
	int error;

	if (fn == NULL)
		return rm_invalid(rm, "the callback is NULL");
	if (ask.name == NULL)
		ask.name = "*";
	ask.verb = VERB_LOG;
	ask.wants_gaps = dropped_ms != NULL;
	ask.reply_item = read_entry;
	ask.arg = &reader;
	do {
		struct rm_wait wait = {.done = false};

		ask.wait = &wait;
		error = rm_submit(rm, &ask, NULL);
		ask.before = wait.result.count;
		if (error == 0 && dropped_ms != NULL)
			*dropped_ms = wait.dropped_ms;
	} while (error == 0 && ask.before > 0 && !reader.stopped);
	return error;
}

int redmutex_log_with_gaps(redmutex_t *rm, const char *name, int all_hosts, redmutex_log_fn *fn,
			   void *arg, int64_t *dropped_ms)
{
	const struct rm_ask ask = {.name = name, .all_hosts = all_hosts};

	return read_log(rm, ask, fn, arg, dropped_ms);
}

int redmutex_log_with_refusals(redmutex_t *rm, const char *name, int all_hosts, redmutex_log_fn *fn,
			       void *arg, int64_t *dropped_ms)
{
	const struct rm_ask ask = {.name = name, .all_hosts = all_hosts, .wants_refusals = true};

	return read_log(rm, ask, fn, arg, dropped_ms);
}

int redmutex_log(redmutex_t *rm, const char *name, redmutex_log_fn *fn, void *arg)
{
	return redmutex_log_with_gaps(rm, name, false, fn, arg, NULL);
}

int redmutex_log_all_hosts(redmutex_t *rm, const char *name, redmutex_log_fn *fn, void *arg)
{
	return redmutex_log_with_gaps(rm, name, true, fn, arg, NULL);
}

/* ---- the last success ---- */

struct success_reader {
	int64_t age_ms, covered_ms;
};

static void read_success(struct redmutex *, const struct reply *reply, void *arg)
{
	struct success_reader *reader = arg;

	reader->age_ms = rm_reply_number(reply, MEMBER_SUCCEEDED, INT64_MAX);
	reader->covered_ms = rm_reply_number(reply, MEMBER_COVERED, INT64_MAX);
}

int redmutex_last_success(redmutex_t *rm, const char *name, int64_t *age_ms, int64_t *covered_ms)
{
	struct success_reader reader = {.age_ms = INT64_MAX};
	struct rm_wait wait = {.done = false};
	struct rm_ask ask = {
		.verb = VERB_LOG,
		.name = name,
		.last_success = true,
		.reply_item = read_success,
		.arg = &reader,
		.wait = &wait,
	};
	int error;

	if (name == NULL || age_ms == NULL || covered_ms == NULL)
		return rm_invalid(rm, "an argument is NULL");
	error = rm_submit(rm, &ask, NULL);
	if (error < 0)
		return error;
	*age_ms = reader.age_ms;
	*covered_ms = reader.covered_ms;
	return 0;
}
