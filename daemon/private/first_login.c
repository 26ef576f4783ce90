/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "private/first_login.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/private_control.h"
#include "serve/scheduler.h"
#include "serve/state.h"
#include "util/alloc.h"

enum { RETRY_MS = 100 };

static void start_timer(struct event *timer, int ms)
{
	evtimer_add(timer, (&(struct timeval){ms / 1000, (suseconds_t)(ms % 1000) * 1000}));
}

void first_login_stop(struct first_login *login)
{
	login->is_over = true;
	evtimer_del(&login->retry);
	evtimer_del(&login->deadline);
}

static void finish_cb(evutil_socket_t fd, short what, void *arg)
{
	struct first_login *login = arg;

	(void)fd;
	(void)what;
	server_tick(login->server);
	first_login_stop(login);
	login->done(login, login->failure[0] ? login->failure : NULL);
}

static void looked(struct store_op *op)
{
	struct first_login *login = container_of(op, struct first_login, op);
	const bool is_lasting = op->status == STORE_REFUSED && op->lasting;
	/* An ACL may allow only the keys of certain locks, and this one is not among them. */
	const bool is_key_denied = is_lasting && login->store->stats.connects > 0;
	const bool works = op_is_answered(op) || is_key_denied;

	if (login->is_over)
		return;
	snprintf(login->failure, sizeof(login->failure), "%s", works ? "" : op->text);
	if (works || is_lasting)
		start_timer(&login->deadline, 0);
	else
		start_timer(&login->retry, RETRY_MS);
}

/* Reads a key. Unlike a login, that also needs a master, a cluster's map, or a majority. */
static void look(struct first_login *login)
{
	login->op = (struct store_op){.verb = STORE_LOOK, .key = &login->key, .done = looked};
	store_submit(login->store, &login->op);
}

static void retry_cb(evutil_socket_t fd, short what, void *arg)
{
	struct first_login *login = arg;

	(void)fd;
	(void)what;
	server_tick(login->server);
	look(login);
}

void first_login_start(struct first_login *login, struct server *server)
{
	char *key = store_key_expand(server->conf->mutexes[0].key, "redmutexd");

	login->server = server;
	login->store = LIST_FIRST(&server->stores)->store;
	store_key_init(&login->key, key);
	free(key);
	snprintf(login->failure, sizeof(login->failure), "%s: no reply within %d s",
		 login->store->name, PRIVATE_LOGIN_MS / 1000);
	evtimer_assign(&login->retry, server->base, retry_cb, login);
	evtimer_assign(&login->deadline, server->base, finish_cb, login);
	start_timer(&login->deadline, PRIVATE_LOGIN_MS);
	look(login);
}

void first_login_deinit(struct first_login *login)
{
	store_key_deinit(&login->key);
}
