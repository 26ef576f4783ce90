/* SPDX-License-Identifier: MIT */
/*
 * Saves the state of a server as records. Stores, sections, owners, sessions and calls have
 * numbers, from 1 on in the order of their records, by which other records refer to them. The calls
 * of a session follow the session, and the content of a store follows the store.
 */
#include "config.h"

#include "serve/handover_state.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "core/fault.h"
#include "core/table_save.h"
#include "serve/answer.h"
#include "serve/call.h"
#include "serve/journal.h"
#include "serve/kept.h"
#include "serve/list.h"
#include "serve/listener.h"
#include "serve/metrics.h"
#include "serve/owner.h"
#include "serve/session_output.h"
#include "util/alloc.h"
#include "util/record.h"

/* Unread output of at least this many bytes goes to a separate file, not into the record. */
enum { OUTPUT_FILED = 1025 };

struct save {
	struct table_namer namer;
	struct server *server;
	struct record_writer *w;
	struct handover_fds *fds;
	bool rehearse;
	/* Sections that have a number. Some are not configured any more, but still in use. */
	const struct section **sections;
	size_t n_sections;
};

static void keep_fd(void *arg, int fd)
{
	struct handover_fds *fds = arg;

	if (fds->n == fds->size) {
		fds->size = fds->size ? 2 * fds->size : 64;
		fds->fds = xrealloc(fds->fds, fds->size, sizeof(*fds->fds));
	}
	fds->fds[fds->n++] = fd;
}

static uint64_t name_holder(struct table_namer *namer, const struct holder *holder)
{
	(void)namer;
	switch (holder->kind) {
	case HOLDER_CONNECTION:
		return 2 * container_of(holder, const struct session, holder)->save_id;
	case HOLDER_PID:
		return 2 * container_of(holder, const struct owner, holder)->save_id + 1;
	case HOLDER_NOBODY:
		break;
	}
	return HOLDER_NAME_NOBODY;
}

/* Return: the number of the request's call; 0: it belongs to a LIST, which will repeat it. */
static uint64_t name_request(struct table_namer *namer, const struct lock_request *request)
{
	(void)namer;
	return request->done == answer_request
		       ? container_of(request, const struct call, request)->save_id
		       : 0;
}

static uint64_t name_section(struct table_namer *namer, const struct section *section)
{
	struct save *save = container_of(namer, struct save, namer);
	struct section_access *mine = section->access;

	if (mine->save_id == 0) {
		save->sections =
			xrealloc(save->sections, save->n_sections + 1, sizeof(*save->sections));
		save->sections[save->n_sections++] = section;
		mine->save_id = save->n_sections;
	}
	return mine->save_id;
}

static void save_store(struct save *save, struct server_store *store, uint64_t id)
{
	struct record_writer *w = save->w;

	store->save_id = id;
	record_begin(w, "store");
	record_put_number(w, "id", (int64_t)id);
	record_put_rows(w, store_settings_rows, &store->settings);
	record_put_rows(w, store_stats_rows, &store->store->stats);
	record_end(w);
	if (store->next) {
		record_begin(w, "login");
		record_put_rows(w, store_settings_rows, &store->before);
		record_end(w);
	}
	if (store->store->class->save)
		store->store->class->save(store->store, w);
}

/* Writes each id plus 1: record_put_numbers() leaves out zeros at the end, and root's id is 0. */
static void put_ids(struct record_writer *w, const char *key, const struct conf_ids *ids)
{
	uint64_t *numbers = xcalloc(ids->n, sizeof(*numbers));

	for (size_t i = 0; i < ids->n; i++)
		numbers[i] = UINT64_C(1) + ids->list[i];
	record_put_numbers(w, key, numbers, ids->n);
	free(numbers);
}

/* Saves all settings: the configuration of the next program may lack this section. */
static void save_section(struct save *save, const struct section *section)
{
	struct record_writer *w = save->w;
	const struct section_access *mine = section->access;

	record_begin(w, "section");
	record_put_number(w, "id", (int64_t)mine->save_id);
	record_put_number(w, "store", (int64_t)mine->store->save_id);
	record_put_text(w, "name", section->name);
	record_put_number(w, "family", section->family);
	record_put_text(w, "key", section->key);
	record_put_rows(w, mutex_settings_rows, &section->settings);
	record_put_number(w, "restricted", mine->access.restricted);
	put_ids(w, "users", &mine->access.users);
	put_ids(w, "groups", &mine->access.groups);
	record_end(w);
}

static void save_sections(struct save *save)
{
	for (size_t i = 0; i < save->n_sections; i++)
		save_section(save, save->sections[i]);
	for (size_t i = 0; i < save->n_sections; i++)
		((struct section_access *)save->sections[i]->access)->save_id = 0;
	free(save->sections);
}

/* Numbers the watched processes. Call it before table_save(), which writes these numbers. */
static void name_owners(const struct server *server)
{
	struct owner *owner, *next;
	uint64_t id = 0;

	HASH_ITER (hh, server->owners, owner, next)
		owner->save_id = ++id;
}

static void save_owners(struct save *save)
{
	struct record_writer *w = save->w;
	struct owner *owner, *next;

	HASH_ITER (hh, save->server->owners, owner, next) {
		record_begin(w, "owner");
		record_put_rows(w, owner_rows, owner);
		record_put_number(w, "fd", owner->pidfd);
		record_end(w);
		keep_fd(save->fds, owner->pidfd);
	}
}

/*
 * Is the call saved? Only open calls are, and RELEASEs that a QUIT waits for. The check gets no
 * WAIT, for which release 0.2.0 would refuse the whole state: see end_waits() in handover.c.
 */
static bool call_travels(const struct call *call, bool rehearse)
{
	if (rehearse && call->verb == VERB_WAIT)
		return false;
	if (DAEMON_FAULT(upgrade_waiter_dropped) && call->verb == VERB_ACQUIRE)
		return false;
	return call->open || (call->verb == VERB_RELEASE && call->session->quit);
}

static void save_call(struct save *save, struct call *call)
{
	struct record_writer *w = save->w;

	record_begin(w, "call");
	record_put_rows(w, call_rows, call);
	record_put_text(w, "verb", verb_word(call->verb));
	record_put_number(w, "open", call->open);
	record_put_bytes(w, "tag", call->tag, call->tag_len);
	if (call->verb == VERB_ACQUIRE)
		record_put_number(w, "owner",
				  (int64_t)name_holder(&save->namer, call->request.owner));
	record_end(w);
	if (call->list)
		list_save(call, w);
}

/* Appends the output to the file of unread output. Return: its offset there; -1: failure */
static int64_t file_output(struct handover_fds *fds, const struct buffer *out)
{
	int64_t at;

	if (fds->unread_fd == 0) {
		fds->unread_fd = memfd_create("redmutexd_unread", MFD_CLOEXEC);
		keep_fd(fds, fds->unread_fd);
	}
	at = lseek(fds->unread_fd, 0, SEEK_END);
	for (size_t done = 0; done < out->len;) {
		const ssize_t n = pwrite(fds->unread_fd, buffer_bytes(out) + done, out->len - done,
					 (off_t)(at + (int64_t)done));

		if (n < 0 && errno != EINTR)
			return -1;
		done += n > 0 ? (size_t)n : 0;
	}
	return at;
}

static void save_output(struct save *save, const struct session *session)
{
	const struct buffer *out = &session->out;
	struct record_writer *w = save->w;
	int64_t at = -1;

	if (out->len == 0 || save->rehearse)
		return;
	if (out->len >= OUTPUT_FILED) {
		at = file_output(save->fds, out);
		if (w->pause)
			w->pause(w->arg);
	}
	if (at < 0) {
		record_put_bytes(w, "out", buffer_bytes(out), out->len);
		return;
	}
	record_put_number(w, "out_fd", save->fds->unread_fd);
	record_put_number(w, "out_at", at);
	record_put_number(w, "out_len", (int64_t)out->len);
}

static void save_session(struct save *save, struct session *session, uint64_t id)
{
	struct record_writer *w = save->w;
	struct call *call;

	if (!save->rehearse && !session_consume(session))
		session->broken = true;
	record_begin(w, "session");
	record_put_number(w, "id", (int64_t)id);
	record_put_rows(w, session_rows, session);
	record_put_number(w, "fd", session->fd);
	if (session->in.len > 0)
		record_put_bytes(w, "in", buffer_bytes(&session->in), session->in.len);
	save_output(save, session);
	for (unsigned i = 0; i < session->passed.n; i++) {
		record_put_number(w, passed_keys[i], session->passed.list[i].fd);
		keep_fd(save->fds, session->passed.list[i].fd);
	}
	record_end(w);
	keep_fd(save->fds, session->fd);
	TAILQ_FOREACH (call, &session->calls, entry) {
		if (call->save_id != 0)
			save_call(save, call);
	}
}

/* Will another record refer to the session? */
static bool is_named(const struct session *session)
{
	return session->holder.n_owned > 0 || session->holder.n_acquired > 0 ||
	       !TAILQ_EMPTY(&session->calls);
}

/*
 * Numbers the open sessions and their calls. Writes only to sessions to which other records refer:
 * clients wait meanwhile, and after a fork the first write to each page is slow.
 */
static void name_sessions(struct server *server, bool rehearse)
{
	uint64_t session_id = 0, call_id = 0;
	struct session *session;
	struct call *call;

	TAILQ_FOREACH (session, &server->sessions, entry) {
		session_id++;
		if (!is_named(session))
			continue;
		session->save_id = session_id;
		TAILQ_FOREACH (call, &session->calls, entry)
			call->save_id = call_travels(call, rehearse) ? ++call_id : 0;
	}
	TAILQ_FOREACH (session, &server->dead, entry) {
		session->save_id = 0;
		TAILQ_FOREACH (call, &session->calls, entry)
			call->save_id = 0;
	}
}

static void save_count(struct record_writer *w, const char *type, const char *word, uint64_t n)
{
	if (n == 0)
		return;
	record_begin(w, type);
	record_put_text(w, "word", word);
	record_put_number(w, "n", (int64_t)n);
	record_end(w);
}

static void save_counters(struct save *save)
{
	struct record_writer *w = save->w;
	const struct server_stats *stats = &save->server->stats;

	record_begin(w, "server");
	record_put_rows(w, server_stats_rows, stats);
	record_end(w);
	for (int i = 0; i < N_VERBS; i++)
		save_count(w, "requests", verb_word((enum verb)i), stats->requests[i]);
	for (int i = 1; i < N_PROTO_ERRORS; i++)
		save_count(w, "errors", proto_error_word((enum proto_error)i), stats->errors[i]);
}

void server_save(struct server *server, struct record_writer *w, bool rehearse,
		 struct handover_fds *fds)
{
	struct save save = {
		.namer = {.holder = name_holder, .request = name_request, .section = name_section},
		.server = server,
		.w = w,
		.fds = fds,
		.rehearse = rehearse,
	};
	struct server_store *store;
	struct session *session;
	uint64_t id = 0, table_at, rest_at;

	/* find_record() of the new program stops at the first store. This record precedes it. */
	if (server->env.journal) {
		record_begin(w, "journal");
		record_put_number(w, "fd", server->env.journal->fd);
		record_put_text(w, "path", server->env.journal->path);
		record_end(w);
		keep_fd(fds, server->env.journal->fd);
	}
	LIST_FOREACH (store, &server->stores, entry)
		save_store(&save, store, ++id);
	name_owners(server);
	name_sessions(server, rehearse);
	table_at = w->n_filed + w->len;
	table_save(server->table, w, &save.namer);

	rest_at = w->n_filed + w->len;
	save_sections(&save);
	save_counters(&save);
	record_begin(w, "listener");
	listener_save(server->listener, w, keep_fd, fds);
	record_end(w);
	record_begin(w, "metrics");
	metrics_save(server->metrics, w, keep_fd, fds);
	record_end(w);
	save_owners(&save);
	accounts_save(&server->accounts, w);
	/* The greeter may accept clients during this loop, which then saves them, too. */
	id = 0;
	TAILQ_FOREACH (session, &server->sessions, entry)
		save_session(&save, session, ++id);
	w->pause = NULL; /* a client that is accepted from now on would not be saved */

	record_begin(w, "layout");
	record_put_number(w, "table_at", (int64_t)table_at);
	record_put_number(w, "rest_at", (int64_t)rest_at);
	record_end(w);
}
