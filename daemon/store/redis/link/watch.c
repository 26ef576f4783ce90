/* SPDX-License-Identifier: MIT */
/* Receives the messages of a store on one connection. */
#include "config.h"

#include "store/redis/link/watch.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/name.h"

#include "proto/basics.h"
#include "store/redis/conn/server_error.h"
#include "util/alloc.h"
#include "util/keyed_hash.h"

/* After this much silence, send a PING; after twice as much, close the connection. */
constexpr int PING_INTERVAL_MS = 3000;
constexpr int IDLE_CLOSE_US = 30 * 1000000;
constexpr int LONG_PAUSE_MIN_MS = 500;
constexpr int LONG_PAUSE_MAX_MS = 120000;
/* A connection that has lasted this long resets the long pause. */
constexpr int LASTING_US = 600 * 1000000;
/* The pause of watcher_note_restored(), as a multiple of the link's delay. */
constexpr int RESTORED_PAUSE_FACTOR = 10;
constexpr int RESTORED_PAUSE_MAX_MS = 10000;

struct watcher_channel {
	UT_hash_handle hh;
	struct watcher *watcher;
	TAILQ_ENTRY(watcher_channel) dirty_entry;
	LIST_HEAD(, store_watch) watches;
	struct store_watch *cursor; /* the next watch to call, during watcher_call() */
	bool is_dirty;		    /* the channel is in watcher->dirty */
	bool this_round;	    /* the channel was already dirty when this flush began */
	bool asked;		    /* the last command was SUBSCRIBE, not UNSUBSCRIBE */
	bool confirmed;		    /* the subscription was confirmed */
	bool denied;	    /* the subscription is forbidden: not tried again on this connection */
	bool is_postponed;  /* the last command was refused for now, for one or both channels */
	bool is_for_loss;   /* see struct store_watch */
	bool with_own;	    /* also subscribes to the daemon's own channel, <name>:<daemon id> */
	bool own_denied;    /* the own channel is forbidden */
	unsigned n_pending; /* number of replies that are still to come */
	char name[];
};

enum watcher_request {
	REPLY_NONE,
	REPLY_SETNAME,
	REPLY_PING,
	REPLY_SUBSCRIBE,
	REPLY_UNSUBSCRIBE,
	REPLY_OWN, /* to SUBSCRIBE or UNSUBSCRIBE of the daemon's own channel */
};

struct watcher_reply {
	TAILQ_ENTRY(watcher_reply) entry;
	enum watcher_request kind;
	struct watcher_channel *channel; /* NULL for REPLY_SETNAME and REPLY_PING */
};

static struct watcher *watcher_of(struct conn *conn)
{
	return container_of(conn, struct watcher, conn);
}

/* ------------------------------------------------------------------ channels */

static struct watcher_channel *watcher_find(const struct watcher *watcher, const char *name)
{
	struct watcher_channel *channel;

	HASH_FIND_STR(watcher->channels, name, channel);
	return channel;
}

/* Has the server yet to carry out the last command for the channel? */
static bool channel_is_changing(const struct watcher_channel *channel)
{
	return channel->n_pending > 0 || channel->is_postponed;
}

/* Lets the next flush subscribe to the channel, unsubscribe, or free it. */
static void watcher_mark(struct watcher_channel *channel)
{
	if (channel->is_dirty)
		return;
	channel->is_dirty = true;
	TAILQ_INSERT_TAIL(&channel->watcher->dirty, channel, dirty_entry);
}

/*
 * Calls the watches of a channel. A callback may remove its own watch and others: then
 * watcher_unwatch() moves the cursor on.
 * @fresh: true: calls ready() of the watches that are not ready yet; false: calls message() of all
 */
static bool watcher_call(struct watcher_channel *channel, bool fresh, enum store_message message)
{
	struct store_watch *watch;
	bool any = false;

	channel->cursor = LIST_FIRST(&channel->watches);
	while ((watch = channel->cursor)) {
		channel->cursor = LIST_NEXT(watch, entry);
		if (fresh && watch->is_ready)
			continue;
		any = true;
		if (fresh) {
			watch->is_ready = true;
			watch->hears_turns = channel->with_own && !channel->own_denied;
			watch->ready(watch);
		} else {
			watch->message(watch, message);
		}
	}
	return any;
}

/* Ends the long pause. */
static void watcher_hurry(struct watcher *watcher)
{
	/* Without the timer, the next flush connects. */
	if (watcher->long_pause_ms && watcher->conn.state == CONN_CLOSED)
		event_del(&watcher->conn.timer);
	watcher->long_pause_ms = 0;
}

void watcher_watch(struct watcher *watcher, struct store_watch *watch)
{
	const int db = watcher->setup->db;
	char *name = watch->is_for_loss ? script_loss_channel(watch->key, db)
					: script_channel(watch->key, db);
	struct watcher_channel *channel = watcher_find(watcher, name);

	if (!channel) {
		channel = xcalloc(1, sizeof(*channel) + strlen(name) + 1);
		channel->watcher = watcher;
		channel->with_own = watch->queues;
		channel->is_for_loss = watch->is_for_loss;
		watcher->n_for_waiters += !watch->is_for_loss;
		strcpy(channel->name, name);
		HASH_ADD_STR(watcher->channels, name, channel);
	}
	free(name);
	if (!watch->is_for_loss)
		watcher_hurry(watcher);
	if (LIST_EMPTY(&channel->watches))
		watcher->n_watched++;
	watch->is_ready = false;
	watch->private = channel;
	LIST_INSERT_HEAD(&channel->watches, watch, entry);
	watcher_mark(channel);
}

void watcher_unwatch(struct store *, struct store_watch *watch)
{
	struct watcher_channel *channel = watch->private;

	if (channel->cursor == watch)
		channel->cursor = LIST_NEXT(watch, entry);
	LIST_REMOVE(watch, entry);
	watch->is_ready = false;
	watch->private = NULL;
	if (LIST_EMPTY(&channel->watches)) {
		channel->watcher->n_watched--;
		watcher_mark(channel);
	}
}

void watcher_hand_over(struct watcher *watcher,
		       struct watcher *(*where)(void *arg, const struct store_watch *watch),
		       void *arg)
{
	struct watcher_channel *channel, *next_channel;

	HASH_ITER (hh, watcher->channels, channel, next_channel) {
		struct store_watch *watch, *next;

		for (watch = LIST_FIRST(&channel->watches); watch; watch = next) {
			struct watcher *to = where(arg, watch);

			next = LIST_NEXT(watch, entry);
			if (to != watcher) {
				watcher_unwatch(NULL, watch);
				watcher_watch(to, watch);
			}
		}
	}
}

enum link_listens watcher_listens(const struct watcher *watcher, const struct store_key *key)
{
	const struct watcher_channel *channel;
	char *name;

	if (watcher->n_for_waiters == 0)
		return LINK_DEAF;
	name = script_channel(key, watcher->setup->db);
	channel = watcher_find(watcher, name);
	free(name);
	if (!channel)
		return LINK_DEAF;
	if (channel_is_changing(channel))
		return LINK_UNSURE;
	return channel->asked ? LINK_LISTENS : LINK_DEAF;
}

/* ------------------------------------------------------------------ asking */

static void watcher_expect(struct watcher *watcher, enum watcher_request kind,
			   struct watcher_channel *channel)
{
	struct watcher_reply *reply = xcalloc(1, sizeof(*reply));

	reply->kind = kind;
	reply->channel = channel;
	TAILQ_INSERT_TAIL(&watcher->replies, reply, entry);
}

/* Takes the next expected reply off the list. Its kind is REPLY_NONE if the list was empty. */
static struct watcher_reply watcher_next_reply(struct watcher *watcher)
{
	struct watcher_reply *first = TAILQ_FIRST(&watcher->replies), next = {.kind = REPLY_NONE};

	if (first) {
		next = *first;
		TAILQ_REMOVE(&watcher->replies, first, entry);
		free(first);
	}
	return next;
}

static void watcher_ask(struct watcher *watcher, enum watcher_request kind, const char *verb,
			struct watcher_channel *channel)
{
	/* The own channel goes first, so the reply for the key's channel confirms both. */
	if (channel && channel->with_own) {
		char suffix[sizeof(":") + sizeof(watcher->setup->env->daemon_id)];

		snprintf(suffix, sizeof(suffix), ":%s", watcher->setup->env->daemon_id);
		resp_command(&watcher->conn.out, verb, 1);
		resp_joined(&watcher->conn.out, channel->name, suffix);
		watcher_expect(watcher, REPLY_OWN, channel);
	}
	resp_command(&watcher->conn.out, verb, channel ? 1 : 0);
	if (channel) {
		resp_text(&watcher->conn.out, channel->name);
		channel->n_pending++;
		channel->confirmed = false;
		channel->is_postponed = false;
	}
	watcher_expect(watcher, kind, channel);
}

/* Subscribes or unsubscribes, as channel->asked says. */
static void watcher_ask_for(struct watcher *watcher, struct watcher_channel *channel)
{
	if (channel->asked)
		watcher_ask(watcher, REPLY_SUBSCRIBE, "SUBSCRIBE", channel);
	else
		watcher_ask(watcher, REPLY_UNSUBSCRIBE, "UNSUBSCRIBE", channel);
}

/* Repeats up to @n_max postponed commands. Return: whether there were any. */
static bool watcher_retry(struct watcher *watcher, size_t n_max)
{
	size_t n = 0;

	for (struct watcher_channel *each = watcher->channels; each; each = each->hh.next) {
		if (!each->is_postponed)
			continue;
		watcher_ask_for(watcher, each);
		if (++n == n_max)
			break;
	}
	return n > 0;
}

/*
 * Subscribes to a dirty channel, unsubscribes from it, or frees it, as its watches require. Each
 * channel has a command of its own, since a forbidden channel makes the whole command fail. Return:
 * whether a callback of a watch was called.
 */
static bool watcher_settle(struct watcher *watcher, struct watcher_channel *channel)
{
	bool wanted = !LIST_EMPTY(&channel->watches);

	TAILQ_REMOVE(&watcher->dirty, channel, dirty_entry);
	channel->is_dirty = channel->this_round = false;
	if (watcher->conn.established && wanted != channel->asked && !channel->denied) {
		channel->asked = wanted;
		watcher_ask_for(watcher, channel);
	}
	if (wanted && channel->confirmed)
		return watcher_call(channel, true, STORE_MESSAGE_FREE);
	if (!wanted && !channel->asked && !channel_is_changing(channel)) {
		watcher->n_for_waiters -= !channel->is_for_loss;
		HASH_DEL(watcher->channels, channel);
		free(channel);
	}
	return false;
}

static void watcher_connect(struct watcher *watcher)
{
	const char *why;
	bool lasting;
	const struct conn_address *address;

	/* Messages are useless without a link, whose handshake must not queue behind this one. */
	if (!watcher->setup->class->is_up(watcher->setup))
		return;
	address = watcher->setup->class->where(watcher->setup, &why, &lasting);
	if (address)
		conn_open(&watcher->conn, address, watcher->setup->connect_timeout_ms);
	else
		conn_wake_in(&watcher->conn, LINK_MAX_PAUSE_MS);
}

bool watcher_flush(struct watcher *watcher)
{
	struct watcher_channel *channel;
	bool any = false;

	if (watcher->idle_since_us != CLOCK_NEVER && TAILQ_EMPTY(&watcher->dirty))
		return false;
	if (watcher->n_watched > 0) {
		watcher->idle_since_us = CLOCK_NEVER;
		if (watcher->conn.state == CONN_CLOSED &&
		    !evtimer_pending(&watcher->conn.timer, NULL))
			watcher_connect(watcher);
	} else if (watcher->idle_since_us == CLOCK_NEVER) {
		watcher->idle_since_us = clock_now_us(watcher->setup->env->clock);
	}
	/* Callbacks may mark further channels. The next flush handles those. */
	TAILQ_FOREACH (channel, &watcher->dirty, dirty_entry)
		channel->this_round = true;
	while ((channel = TAILQ_FIRST(&watcher->dirty)) && channel->this_round)
		any = watcher_settle(watcher, channel) || any;
	conn_flush(&watcher->conn);
	return any;
}

/* ------------------------------------------------------------------ connecting */

static int64_t watcher_next_pause_ms(struct watcher *watcher)
{
	if (watcher->n_for_waiters > 0)
		return conn_next_pause_ms(&watcher->conn);
	watcher->long_pause_ms =
		min_i64(max_i64(2 * watcher->long_pause_ms, LONG_PAUSE_MIN_MS), LONG_PAUSE_MAX_MS);
	return backoff_spread_ms(watcher->setup->env->entropy, watcher->long_pause_ms);
}

static void watcher_set_down(struct watcher *watcher)
{
	struct watcher_channel *channel, *next;

	watcher->pinged = false;
	watcher->is_retrying = false;
	while (watcher_next_reply(watcher).kind != REPLY_NONE)
		continue;
	HASH_ITER (hh, watcher->channels, channel, next) {
		struct store_watch *watch;

		channel->asked = channel->confirmed = channel->denied = false;
		channel->is_postponed = false;
		channel->n_pending = 0;
		LIST_FOREACH (watch, &channel->watches, entry)
			watch->is_ready = false;
		watcher_mark(channel);
	}
	if (watcher->n_watched > 0)
		conn_wake_in(&watcher->conn,
			     watcher_next_pause_ms(watcher) + link_jitter_ms(watcher->setup));
}

static void watcher_close(struct watcher *watcher)
{
	conn_close(&watcher->conn);
	watcher_set_down(watcher);
}

void watcher_reconnect(struct watcher *watcher)
{
	conn_reset_pause(&watcher->conn);
	watcher_hurry(watcher);
	if (watcher->conn.state != CONN_CLOSED)
		watcher_close(watcher);
}

void watcher_note_restored(struct watcher *watcher, int64_t delay_ms)
{
	const int64_t max_ms = min_i64(RESTORED_PAUSE_FACTOR * delay_ms, RESTORED_PAUSE_MAX_MS);

	watcher_hurry(watcher);
	if (watcher->pinged)
		conn_wake_in(&watcher->conn, 0); /* the reply should have come by now */
	if (watcher->conn.state == CONN_CLOSED && max_ms > 0)
		conn_wake_in(&watcher->conn,
			     backoff_spread_ms(watcher->setup->env->entropy, max_ms));
}

void watcher_pass_on(struct watcher *watcher, struct store *store)
{
	struct store_watch *watch;

	for (struct watcher_channel *each = watcher->channels; each; each = each->hh.next) {
		while ((watch = LIST_FIRST(&each->watches))) {
			watcher_unwatch(NULL, watch);
			store_watch(store, watch);
		}
	}
	watcher_close(watcher);
}

static void watcher_set_up(struct watcher *watcher)
{
	conn_established(&watcher->conn);
	conn_wake_in(&watcher->conn, PING_INTERVAL_MS);
	/* The flush at the end of this loop iteration writes the subscriptions. */
	for (struct watcher_channel *each = watcher->channels; each; each = each->hh.next)
		watcher_mark(each);
}

static void watcher_opened(struct conn *conn)
{
	conn_probe_each_second(conn); /* a holder must hear of a restart within the grace period */
	watcher_ask(watcher_of(conn), REPLY_SETNAME, "CLIENT SETNAME redmutexd-watch", NULL);
}

/* Has there been no watch for IDLE_CLOSE_US? */
static bool watcher_is_idle(const struct watcher *watcher)
{
	return watcher->n_watched == 0 &&
	       watcher->idle_since_us <= clock_now_us(watcher->setup->env->clock) - IDLE_CLOSE_US;
}

static void watcher_woken(struct conn *conn)
{
	struct watcher *watcher = watcher_of(conn);

	if (conn->state == CONN_CLOSED) {
		if (watcher->n_watched > 0)
			watcher_connect(watcher);
		return;
	}
	if (watcher_is_idle(watcher)) {
		watcher_close(watcher);
	} else if (watcher->n_for_waiters == 0) {
		if (clock_now_us(watcher->setup->env->clock) - conn->established_us >= LASTING_US)
			watcher->long_pause_ms = 0;
	} else if (!watcher->heard && !watcher->pinged) {
		watcher->pinged = true;
		watcher_ask(watcher, REPLY_PING, "PING", NULL);
	} else if (!watcher->heard && watcher->setup->class->is_up(watcher->setup)) {
		/*
		 * The server answers a link, so it is not just busy. But the reply to the PING may
		 * have arrived without having been read.
		 */
		if (conn_poll(conn) && !watcher->heard)
			watcher_close(watcher);
	}
	if (!conn->established)
		return;
	watcher->heard = false;
	conn_wake_in(conn, PING_INTERVAL_MS);
	watcher->is_retrying = watcher_retry(watcher, 1);
	conn_flush(conn);
}

/* ------------------------------------------------------------------ listening */

/* Is @word in a message such as "free,want <id>"? @id: the space before the sender's id */
static bool message_says(const char *text, const char *id, const char *word)
{
	while (text < id) {
		const size_t n = strcspn(text, ", ");

		if (span_equals((struct span){text, n}, word))
			return true;
		text += n + 1;
	}
	return false;
}

/* Handles a message on the daemon's own channel, whose name ends with the daemon's id. */
static void watcher_own_message(struct watcher *watcher, const char *name,
				enum store_message message)
{
	const char *id = strrchr(name, ':');
	struct watcher_channel *channel = NULL;

	if (id && strcmp(id + 1, watcher->setup->env->daemon_id) == 0)
		HASH_FIND(hh, watcher->channels, name, (size_t)(id - name), channel);
	if (channel && channel->with_own)
		watcher_call(channel, false, message);
}

static void watcher_message(struct watcher *watcher, const redisReply *reply)
{
	const char *name = reply->element[1]->str, *text = reply->element[2]->str;
	const char *id = text ? strchr(text, ' ') : NULL;
	struct watcher_channel *channel;

	if (!name || !id)
		return;
	if (message_says(text, id, "turn"))
		watcher_own_message(watcher, name, STORE_MESSAGE_TURN);
	if (message_says(text, id, "first"))
		watcher_own_message(watcher, name, STORE_MESSAGE_FIRST);
	channel = watcher_find(watcher, name);
	if (!channel || strcmp(id + 1, watcher->setup->env->daemon_id) == 0)
		return;
	if (message_says(text, id, "forgotten"))
		watcher_call(channel, false, STORE_MESSAGE_FORGOTTEN);
	if (message_says(text, id, "broken"))
		watcher_call(channel, false, STORE_MESSAGE_BROKEN);
	if (message_says(text, id, "done"))
		watcher_call(channel, false, STORE_MESSAGE_DONE);
	/* Report "want" first: on "free" the core needs to know whether other daemons wait. */
	if (message_says(text, id, "want"))
		watcher_call(channel, false,
			     message_says(text, id, "enter") ? STORE_MESSAGE_ENTER
							     : STORE_MESSAGE_WANT);
	if (message_says(text, id, "free"))
		watcher_call(channel, false,
			     message_says(text, id, "gap") ? STORE_MESSAGE_GAP
							   : STORE_MESSAGE_FREE);
}

static bool is_refused_for_now(const struct watcher *watcher, const redisReply *reply)
{
	return reply->type == REDIS_REPLY_ERROR &&
	       !server_error_is_lasting(watcher->conn.error.raw);
}

/* Handles the reply for the daemon's own channel. The reply for the key's channel comes next. */
static void watcher_own_answered(const struct watcher *watcher, struct watcher_channel *channel,
				 const redisReply *reply)
{
	if (!is_refused_for_now(watcher, reply))
		channel->own_denied = reply->type == REDIS_REPLY_ERROR;
	else if (channel->n_pending == 1)
		channel->is_postponed = true;
}

/* Repeats all postponed commands if the server has accepted the first one. */
static void watcher_continue_retry(struct watcher *watcher, const struct watcher_channel *answered)
{
	if (watcher->is_retrying && !answered->is_postponed)
		watcher_retry(watcher, SIZE_MAX);
	watcher->is_retrying = false;
}

static void watcher_answered(struct watcher *watcher, struct watcher_channel *channel,
			     enum watcher_request kind, const redisReply *reply)
{
	const enum link_pubsub use = channel->is_for_loss ? LINK_LISTEN_FOR_LOSS : LINK_SUBSCRIBE;
	const char *error = reply->type == REDIS_REPLY_ERROR ? reply->str : NULL;

	if (kind == REPLY_SUBSCRIBE && !is_refused_for_now(watcher, reply))
		watcher->setup->class->tried_pubsub(watcher->setup, use, error);
	if (--channel->n_pending > 0)
		return; /* a later command decides */
	channel->is_postponed |= is_refused_for_now(watcher, reply);
	watcher_continue_retry(watcher, channel);
	if (channel->is_postponed)
		return;
	if (channel->asked && !error) {
		channel->confirmed = true;
		watcher_call(channel, true, STORE_MESSAGE_FREE);
		return;
	}
	channel->denied = channel->asked;
	channel->asked = false;
	watcher_mark(channel); /* the next flush frees the channel if it is not needed */
}

static void watcher_reply(struct conn *conn, const redisReply *reply)
{
	struct watcher *watcher = watcher_of(conn);
	struct watcher_reply next;

	watcher->heard = true;
	if (reply->type == REDIS_REPLY_ARRAY && reply->elements == 3 &&
	    reply->element[0]->type == REDIS_REPLY_STRING &&
	    strcmp(reply->element[0]->str, "message") == 0) {
		watcher_message(watcher, reply);
		return;
	}
	next = watcher_next_reply(watcher);
	switch (next.kind) {
	case REPLY_NONE:
		watcher_close(watcher);
		break;
	case REPLY_SETNAME: /* a refusal is ignored, unless the login is wrong */
		if (reply->type == REDIS_REPLY_ERROR &&
		    server_error_classify(conn->error.raw) == SERVER_ERROR_LOGIN)
			watcher_close(watcher);
		else
			watcher_set_up(watcher);
		break;
	case REPLY_PING:
		watcher->pinged = false;
		break;
	case REPLY_OWN:
		watcher_own_answered(watcher, next.channel, reply);
		break;
	case REPLY_SUBSCRIBE:
	case REPLY_UNSUBSCRIBE:
		watcher_answered(watcher, next.channel, next.kind, reply);
		break;
	}
}

static void watcher_closed(struct conn *conn, const char *)
{
	/* The links log the reason. */
	watcher_set_down(watcher_of(conn));
}

static void watcher_add_facts(struct conn *conn, struct patience_facts *facts)
{
	facts->n_clients = watcher_of(conn)->setup->n_clients;
}

static const struct conn_class watcher_conn_class = {
	.opened = watcher_opened,
	.reply = watcher_reply,
	.closed = watcher_closed,
	.woken = watcher_woken,
	.add_facts = watcher_add_facts,
	.first_pause_ms = LINK_FIRST_PAUSE_MS,
	.max_pause_ms = LINK_MAX_PAUSE_MS,
};

void watcher_init(struct watcher *watcher, const struct link_setup *setup)
{
	*watcher = (struct watcher){.setup = setup, .idle_since_us = CLOCK_NEVER};
	TAILQ_INIT(&watcher->dirty);
	TAILQ_INIT(&watcher->replies);
	conn_init(&watcher->conn, setup->env, &setup->login, &watcher_conn_class);
}

void watcher_deinit(struct watcher *watcher)
{
	struct watcher_channel *channel, *next;

	assert(watcher->n_watched == 0);
	conn_deinit(&watcher->conn);
	HASH_ITER (hh, watcher->channels, channel, next) {
		HASH_DEL(watcher->channels, channel);
		free(channel);
	}
	while (watcher_next_reply(watcher).kind != REPLY_NONE)
		continue;
}
