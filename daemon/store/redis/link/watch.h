/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_WATCH_H
#define REDMUTEXD_STORE_REDIS_LINK_WATCH_H
/*
 * The messages of a store, on one connection that subscribes to the channels of all watched keys.
 * The connection opens with the first watch, and closes a while after the last one.
 *
 * Loss channels can be watched for months, and no client waits for them. So while there are no
 * others, the watcher sends no PING, and reconnects less and less often.
 *
 * A full, loading or busy server refuses to subscribe or unsubscribe only for now. Such commands
 * are postponed. The watcher repeats one of them every few seconds, and all once that has
 * succeeded.
 */
#include <stdint.h>

#include "store/redis/link/link.h"

struct watcher_channel;
struct watcher_reply;

TAILQ_HEAD(watcher_channels, watcher_channel);

struct watcher {
	const struct link_setup *setup;
	struct conn conn; /* its timer reconnects, or checks that data still arrive */
	bool heard;	  /* data have come since the last check */
	bool is_retrying; /* a postponed command was repeated, and the others wait for its reply */
	bool pinged;	  /* a PING is unanswered */
	int64_t idle_since_us; /* since when there is no watch; CLOCK_NEVER: there is one */
	int64_t long_pause_ms; /* the last pause before reconnecting for loss channels; 0: none */

	struct watcher_channel *channels;    /* a hash by name */
	struct watcher_channels dirty;	     /* channels for the next watcher_flush() */
	size_t n_watched;		     /* channels with a watch */
	size_t n_for_waiters;		     /* channels other than loss channels, watched or not */
	TAILQ_HEAD(, watcher_reply) replies; /* expected replies, in their order */
};

/* @setup: borrowed. With setup->class NULL, the watcher only holds watches: never flush it. */
void watcher_init(struct watcher *watcher, const struct link_setup *setup);
/* There must be no watch. */
void watcher_deinit(struct watcher *watcher);

void watcher_watch(struct watcher *watcher, struct store_watch *watch);
/* For store_class.unwatch. The watch knows its watcher, so @store is not used. */
void watcher_unwatch(struct store *store, struct store_watch *watch);
/*
 * watcher_hand_over - move watches to other watchers
 * @where: returns the right watcher for a watch
 *
 * ready() of a moved watch is called again once its new watcher has subscribed. This function must
 * not be called inside a callback of a watch.
 */
void watcher_hand_over(struct watcher *watcher,
		       struct watcher *(*where)(void *arg, const struct store_watch *watch),
		       void *arg);
/* Moves all watches to another store, and closes the connection. Not inside a callback, either. */
void watcher_pass_on(struct watcher *watcher, struct store *store);
/* Subscribes and unsubscribes as needed. Return: whether a callback of a watch was called. */
bool watcher_flush(struct watcher *watcher);

/* Does the server count this daemon among the subscribers of the key's channel? */
enum link_listens watcher_listens(const struct watcher *watcher, const struct store_key *key);
/* Connects anew, because the server or the login has changed. */
void watcher_reconnect(struct watcher *watcher);
/*
 * watcher_note_restored - a link is up again
 * @delay_ms: how much longer than usual its handshake took
 *
 * After a restart, the server is busy with the handshakes of all hosts. A second wave of them would
 * make commands time out. So the watcher pauses in proportion to the delay, while waiters poll.
 */
void watcher_note_restored(struct watcher *watcher, int64_t delay_ms);

#endif
