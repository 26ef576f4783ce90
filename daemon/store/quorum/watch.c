/* SPDX-License-Identifier: MIT */
/* Receives the messages of a channel through the members of a quorum. */
#include "config.h"

#include <stdlib.h>

#include "store/quorum/internal.h"

/* "Free" messages of different members within this time count as one release. */
constexpr int64_t HEARD_US = SECOND_US;

/* A member's subscription to a channel. */
struct ear {
	struct store_watch watch;
	struct channel *channel;
	bool ready;	  /* the subscription has been ready at least once */
	int64_t heard_us; /* time of a "free" message not yet passed on; CLOCK_NEVER: none */
};

/* A channel that the core watches through the quorum. */
struct channel {
	struct quorum *quorum;
	struct store_watch *watch; /* the subscription of the core */
	unsigned n_ready;
	struct ear ears[];
};

static bool is_advisor(const struct ear *ear)
{
	const struct channel *channel = ear->channel;

	return quorum_advisor(channel->quorum, ear->watch.key) == ear - channel->ears;
}

/*
 * The channel is ready when a majority of the members is ready: at least one of these members
 * publishes each release that frees the mutex. If the connection to one member is interrupted, the
 * others still deliver the messages, so the channel stays ready. If the advisor is ready later,
 * the core is told again, since it may have missed its turn.
 */
static void ear_ready(struct store_watch *watch)
{
	struct ear *ear = container_of(watch, struct ear, watch);
	struct channel *channel = ear->channel;
	const bool again = ear->ready;

	ear->ready = true;
	channel->n_ready += !again;
	channel->watch->hears_turns |= watch->hears_turns;
	if (channel->n_ready < majority(channel->quorum) ||
	    (channel->watch->is_ready && !again && !(watch->queues && is_advisor(ear))))
		return;
	channel->watch->is_ready = true;
	channel->watch->ready(channel->watch);
}

/*
 * When a lock is released, each member publishes a message. The core gets one message, when a
 * majority of the members has published theirs: nobody can acquire the lock before that. After a
 * failed attempt, only a few members publish a message. Such a message is forgotten after HEARD_US.
 */
static void ear_message(struct store_watch *watch, enum store_message message)
{
	struct ear *ear = container_of(watch, struct ear, watch);
	struct channel *channel = ear->channel;
	const struct quorum *quorum = channel->quorum;

	/* A host that uses another member's queue waits outside the queue of this host. */
	if (message == STORE_MESSAGE_ENTER && !is_advisor(ear))
		message = STORE_MESSAGE_WANT;
	if (message == STORE_MESSAGE_FREE || message == STORE_MESSAGE_GAP ||
	    message == STORE_MESSAGE_BROKEN || message == STORE_MESSAGE_FORGOTTEN) {
		const int64_t at_us = now_us(quorum);
		unsigned n_heard = 0;

		ear->heard_us = at_us;
		for (unsigned i = 0; i < quorum->n; i++)
			n_heard += channel->ears[i].heard_us != CLOCK_NEVER &&
				   at_us - channel->ears[i].heard_us < HEARD_US;
		if (n_heard < majority(quorum))
			return;
		for (unsigned i = 0; i < quorum->n; i++)
			channel->ears[i].heard_us = CLOCK_NEVER;
	}
	channel->watch->message(channel->watch, message);
}

void quorum_watch(struct store *store, struct store_watch *watch)
{
	struct quorum *quorum = quorum_of(store);
	struct channel *channel = xcalloc(1, sizeof(*channel) + quorum->n * sizeof(*channel->ears));

	channel->quorum = quorum;
	channel->watch = watch;
	watch->private = channel;
	watch->is_ready = watch->hears_turns = false;
	for (unsigned i = 0; i < quorum->n; i++) {
		struct ear *ear = &channel->ears[i];

		ear->channel = channel;
		ear->heard_us = CLOCK_NEVER;
		ear->watch.key = watch->key;
		ear->watch.is_for_loss = watch->is_for_loss;
		ear->watch.queues = watch->queues;
		ear->watch.ready = ear_ready;
		ear->watch.message = ear_message;
		store_watch(quorum->members[i], &ear->watch);
	}
}

void quorum_unwatch(struct store *store, struct store_watch *watch)
{
	struct quorum *quorum = quorum_of(store);
	struct channel *channel = watch->private;

	for (unsigned i = 0; i < quorum->n; i++)
		store_unwatch(quorum->members[i], &channel->ears[i].watch);
	free(channel);
	watch->private = NULL;
	watch->is_ready = false;
}
