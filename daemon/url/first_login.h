/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_FIRST_LOGIN_H
#define REDMUTEXD_URL_FIRST_LOGIN_H
/*
 * Finds out whether the store of a new URL daemon works. A wrong password then fails the first
 * call, instead of looking like an outage, which waiters would sit out.
 */
#include <event2/event_struct.h>

#include "common/url_control.h"
#include "core/data/store.h"

struct server;

struct first_login {
	/* Ends each login, from the event loop. @failure: the reason; NULL: the store works */
	void (*done)(struct first_login *login, const char *failure);

	struct store *store; /* set by first_login_start() */
	bool is_over;

	/* Private. */
	struct server *server;
	struct store_key key;
	struct store_op op;
	struct event retry, finish;
	int64_t usual_us;   /* how long a login may take */
	int64_t delayed_us; /* see struct store_env; 0: never */
	bool is_looking;    /* the store has `op` */
	char failure[900];  /* of the last attempt */
};

/* @login: its `done` is set; must outlive the server */
void first_login_start(struct first_login *login, struct server *server);
/* Starts over, after done() was called. */
void first_login_repeat(struct first_login *login);
/* Writes the notice for a starter that has been waiting since @since_us. */
void first_login_describe(const struct first_login *login, int64_t since_us,
			  struct url_daemon_reply *notice);
/* Has done() called soon, with the last failure. */
void first_login_give_up(struct first_login *login);
/* To be called before the server is freed, which may answer a command. done() is not called. */
void first_login_stop(struct first_login *login);
/* To be called after the server is freed. */
void first_login_deinit(struct first_login *login);

#endif
