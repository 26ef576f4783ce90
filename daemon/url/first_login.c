/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/first_login.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "proto/error_texts.h"
#include "serve/scheduler.h"
#include "serve/state.h"
#include "store/env.h"
#include "util/alloc.h"

constexpr int USUAL_MS = 4000;
constexpr int AFTER_CONNECT_MS = 3000; /* the time beyond a longer connect_timeout_ms */
constexpr int RETRY_MS = 100;

static void start_timer(struct event *timer, int ms)
{
	evtimer_add(timer, (&(struct timeval){ms / 1000, (suseconds_t)(ms % 1000) * 1000}));
}

void first_login_stop(struct first_login *login)
{
	login->is_over = true;
	login->server->store_env.is_logging_in = false;
	evtimer_del(&login->retry);
	evtimer_del(&login->finish);
}

static void finish_cb(evutil_socket_t, short, void *arg)
{
	struct first_login *login = arg;

	server_tick(login->server);
	first_login_stop(login);
	login->done(login, login->failure[0] ? login->failure : NULL);
}

static void looked(struct store_op *op)
{
	struct first_login *login = container_of(op, struct first_login, op);
	const struct store_stats *stats = &login->store->stats;
	const bool is_lasting = op->status == STORE_REFUSED && op->lasting;
	/* An ACL may allow only the keys of certain locks, and this one is not among them. */
	const bool is_key_denied = is_lasting && stats->connects > 0;
	/* The shard of this key may be down, while the client's locks are on others. */
	const bool has_other_shard =
		login->store->has_hash_slots && store_stats_open_connections(stats) > 0;
	const bool works = op_is_answered(op) || is_key_denied || has_other_shard;

	login->is_looking = false;
	if (login->is_over)
		return;
	snprintf(login->failure, sizeof(login->failure), "%s", works ? "" : op->text);
	if (works || is_lasting)
		start_timer(&login->finish, 0);
	else
		start_timer(&login->retry, RETRY_MS);
}

/* Reads a key. Unlike a login, that also needs a master, a cluster's map, or a majority. */
static void look(struct first_login *login)
{
	login->is_looking = true;
	login->op = (struct store_op){.verb = STORE_LOOK, .key = &login->key, .done = looked};
	store_submit(login->store, &login->op);
}

static void retry_cb(evutil_socket_t, short, void *arg)
{
	struct first_login *login = arg;

	server_tick(login->server);
	look(login);
}

static void begin(struct first_login *login)
{
	login->is_over = false;
	login->server->store_env.is_logging_in = true;
	snprintf(login->failure, sizeof(login->failure), "%s: no reply", login->store->name);
}

void first_login_start(struct first_login *login, struct server *server)
{
	const struct conf_mutex *mutex = &server->conf->mutexes[0];
	char *key = store_key_expand(mutex->key, "redmutexd");

	login->server = server;
	login->store = LIST_FIRST(&server->stores)->store;
	store_key_init(&login->key, key);
	free(key);
	login->usual_us =
		max_i64(USUAL_MS, mutex->store.connect_timeout_ms + AFTER_CONNECT_MS) * MS_US;
	server->store_env.delayed_us = &login->delayed_us;
	evtimer_assign(&login->retry, server->base, retry_cb, login);
	evtimer_assign(&login->finish, server->base, finish_cb, login);
	begin(login);
	look(login);
}

void first_login_repeat(struct first_login *login)
{
	begin(login);
	if (!login->is_looking)
		start_timer(&login->retry, 0);
}

void first_login_describe(const struct first_login *login, int64_t since_us,
			  struct url_daemon_reply *notice)
{
	const int64_t recent_us = server_now_us(login->server) - login->usual_us;

	if (since_us > recent_us || evtimer_pending(&login->finish, NULL))
		notice->verdict = URL_DAEMON_TRYING;
	else
		notice->verdict =
			login->delayed_us > recent_us ? URL_DAEMON_DELAYED : URL_DAEMON_FAILING;
	if (strstr(login->failure, STORE_HINT_MAXCLIENTS)) {
		snprintf(notice->text, sizeof(notice->text), "%s", login->failure);
		return;
	}
	snprintf(notice->text, sizeof(notice->text),
		 "%s%s" PROTO_TEXT_WAIT_LONGER ", set connect_timeout_ms in the URL, or run "
		 "'redmutex ping --wait 60' first",
		 login->failure, strstr(login->failure, PROTO_TEXT_HINT) ? "; " : PROTO_TEXT_HINT);
}

void first_login_give_up(struct first_login *login)
{
	start_timer(&login->finish, 0);
}

void first_login_deinit(struct first_login *login)
{
	store_key_deinit(&login->key);
}
