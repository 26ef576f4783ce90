/* SPDX-License-Identifier: MIT */
/*
 * Follows the master that Redis Sentinel names.
 *
 * There are two connections to each sentinel. One asks for the master's address every
 * ASK_INTERVAL_MS, and when the known master can't be used. The other subscribes to the messages of
 * a failover. A message may be late or about another master, so it only triggers new questions.
 *
 * Sentinels may disagree. The answer with the highest configuration epoch belongs to the latest
 * failover and is followed. A lower epoch is followed only if most sentinels answer it, since they
 * may have been set up anew. The link that connects to the named server checks that it is a master.
 *
 * A question has two commands. GET-MASTER-ADDR-BY-NAME answers the address, and MASTER the epoch.
 * MASTER has an address, too, but that is not used: during a failover, the leading sentinel
 * reports the old address there, together with the new epoch.
 */
#include "config.h"

#include "store/redis/sentinel.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/message.h"
#include "store/redis/log_throttle.h"
#include "store/redis/server_error.h"
#include "store/redis/topology.h"
#include "util/alloc.h"
#include "util/log.h"

enum {
	ASK_INTERVAL_MS = 2000, /* the questions also show whether the sentinel still answers */
	ASK_SOON_MS = 100,	/* the least time between two questions */
	RETRY_MIN_MS = 50,
	RETRY_MAX_MS = 2000,
	WHY_SIZE = 256,
};

/* A sentinel's answer about the master. */
struct opinion {
	bool valid;
	char host[TOPOLOGY_HOST_SIZE];
	int port;
	int64_t epoch;
};

/* One sentinel. */
struct sentinel_peer {
	struct sentinel *sentinel;
	struct conn_address address;
	struct conn ask;    /* asks for the master; its timer reconnects, asks, or times out */
	struct conn ear;    /* subscribes to the messages */
	unsigned n_answers; /* number of replies that are still to come */
	int64_t asked_us;   /* when the last question was sent */
	bool wanted;	    /* ask again after ASK_SOON_MS */
	bool tried;	    /* the sentinel has answered, or could not be reached */
	bool deaf_told;	    /* it was logged that the sentinel refuses SUBSCRIBE */
	struct log_throttle log_throttle;
	struct opinion answer;	/* the answer that is being read */
	struct opinion opinion; /* the last complete answer */
};

struct sentinel {
	struct sentinel_setup setup;
	const char *name;
	struct opinion current;	     /* the master that the daemon uses */
	struct conn_address address; /* of that master, for connecting to it */
	char why[WHY_SIZE];
	unsigned n_peers;
	struct sentinel_peer peers[];
};

static int64_t sentinel_now_us(const struct sentinel *sentinel)
{
	return clock_now_us(sentinel->setup.env->clock);
}

/* ------------------------------------------------------------------ opinions */

static bool opinion_same_address(const struct opinion *a, const struct opinion *b)
{
	return a->port == b->port && strcmp(a->host, b->host) == 0;
}

static unsigned sentinel_count_for(const struct sentinel *sentinel, const struct opinion *wanted)
{
	unsigned n = 0;

	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		const struct opinion *opinion = &sentinel->peers[i].opinion;

		n += opinion->valid && opinion_same_address(opinion, wanted);
	}
	return n;
}

/* May the best answer replace the current master? */
static bool sentinel_may_follow(const struct sentinel *sentinel, const struct opinion *best)
{
	const struct opinion *current = &sentinel->current;

	if (!current->valid || best->epoch > current->epoch)
		return true;
	/* With equal epochs, keep the current master as long as any sentinel still names it. */
	if (best->epoch == current->epoch)
		return sentinel_count_for(sentinel, current) == 0;
	return sentinel_count_for(sentinel, best) > sentinel->n_peers / 2;
}

/* Switches to the master named with the highest epoch, if sentinel_may_follow() allows it. */
static void sentinel_decide(struct sentinel *sentinel)
{
	const struct opinion *best = NULL;
	struct opinion *current = &sentinel->current;

	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		const struct opinion *opinion = &sentinel->peers[i].opinion;

		if (opinion->valid && (!best || opinion->epoch > best->epoch))
			best = opinion;
	}
	if (!best)
		return;
	if (current->valid && opinion_same_address(current, best)) {
		current->epoch = best->epoch;
		return;
	}
	if (!sentinel_may_follow(sentinel, best))
		return;
	if (current->valid)
		log_info("sentinel: the master %s moved to %s:%d from %s:%d", sentinel->name,
			 best->host, best->port, current->host, current->port);
	*current = *best;
	sentinel->address.port = current->port;
	sentinel->setup.moved(sentinel->setup.arg);
}

/* ------------------------------------------------------------------ asking */

/* Notes the reason for which a sentinel does not name the master, and logs it once. */
static void peer_log_failure(struct sentinel_peer *peer, const char *text)
{
	struct sentinel *sentinel = peer->sentinel;
	const char *hint =
		server_error_classify(peer->ask.error.raw) == SERVER_ERROR_LOGIN
			? "; hint: check sentinel_password in the URL, or sentinel_password_file"
			: "";

	peer->tried = true;
	message_format(sentinel->why, sizeof(sentinel->why),
		       "cannot get the address of master %s from any sentinel; %s:%d: %s%s",
		       sentinel->name, peer->address.host, peer->address.port, text, hint);
	if (log_throttle_note(&peer->log_throttle, text, sentinel_now_us(sentinel)))
		log_warning("sentinel %s:%d: %s", peer->address.host, peer->address.port, text);
}

static void peer_ask(struct sentinel_peer *peer)
{
	peer->wanted = false;
	peer->asked_us = sentinel_now_us(peer->sentinel);
	peer->answer = (struct opinion){0};
	resp_command(&peer->ask.out, "SENTINEL GET-MASTER-ADDR-BY-NAME", 1);
	resp_text(&peer->ask.out, peer->sentinel->name);
	resp_command(&peer->ask.out, "SENTINEL MASTER", 1);
	resp_text(&peer->ask.out, peer->sentinel->name);
	peer->n_answers = 2;
	if (peer->ask.established)
		conn_wake_in(&peer->ask, peer->sentinel->setup.connect_timeout_ms);
	conn_flush(&peer->ask);
}

/* Sets the timer for the next question: after ASK_SOON_MS if `wanted`, else ASK_INTERVAL_MS. */
static void peer_ask_later(struct sentinel_peer *peer)
{
	const int64_t past_ms = (sentinel_now_us(peer->sentinel) - peer->asked_us) / MS_US;

	conn_wake_in(&peer->ask, (peer->wanted ? ASK_SOON_MS : ASK_INTERVAL_MS) - past_ms);
}

void sentinel_ask(struct sentinel *sentinel)
{
	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		struct sentinel_peer *peer = &sentinel->peers[i];

		if (peer->wanted || peer->ask.state != CONN_OPEN)
			continue;
		peer->wanted = true;
		if (peer->n_answers == 0)
			peer_ask_later(peer);
	}
}

static bool is_loopback(const char *host)
{
	struct in_addr address;

	if (inet_pton(AF_INET, host, &address) == 1)
		return ntohl(address.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	return strcmp(host, "::1") == 0 || strcmp(host, "localhost") == 0;
}

/* Such an address is still followed, because it may lead into a tunnel to the master. */
static void peer_warn_of_loopback(const struct sentinel_peer *peer)
{
	if (is_loopback(peer->answer.host) && !is_loopback(peer->address.host))
		log_warning("sentinel %s:%d names the loopback address %s as the master, so hosts "
			    "may not share their locks; hint: in 'sentinel monitor', use an "
			    "address that the master listens on and all hosts can reach",
			    peer->address.host, peer->address.port, peer->answer.host);
}

static void peer_read_address(struct sentinel_peer *peer, const redisReply *reply)
{
	struct opinion *answer = &peer->answer;
	struct named_server master;

	if (!topology_read_master(reply, &master))
		return;
	strcpy(answer->host, master.host);
	answer->port = master.port;
	answer->valid = true;
	if (!opinion_same_address(answer, &peer->opinion))
		peer_warn_of_loopback(peer);
}

/*
 * Plans the next question after an answer. Until the sentinel has answered in time, the questions
 * count as steps of the handshake, whose timeouts don't close the connection.
 */
static void peer_continue(struct sentinel_peer *peer)
{
	const int64_t took_ms = (sentinel_now_us(peer->sentinel) - peer->asked_us) / MS_US;

	if (!peer->ask.established && took_ms < peer->sentinel->setup.connect_timeout_ms)
		conn_established(&peer->ask);
	if (peer->ask.established)
		peer_ask_later(peer);
	else
		peer_ask(peer);
}

static void ask_reply(struct conn *conn, const redisReply *reply)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	if (peer->n_answers == 0) {
		conn_fail(conn, "unexpected reply");
		return;
	}
	/* The sentinel may answer an error, such as "ERR No such master with that name". */
	if (reply->type == REDIS_REPLY_ERROR)
		peer_log_failure(peer, reply->str);
	if (--peer->n_answers > 0) {
		peer_read_address(peer, reply);
		return;
	}
	peer->answer.epoch = topology_read_epoch(reply);
	peer->tried = true;
	if (peer->answer.valid && *peer->log_throttle.text) {
		log_info("sentinel %s:%d: connection restored", peer->address.host,
			 peer->address.port);
		log_throttle_end(&peer->log_throttle);
	}
	peer->opinion = peer->answer;
	peer_continue(peer);
	sentinel_decide(peer->sentinel);
}

static void ask_opened(struct conn *conn)
{
	peer_ask(container_of(conn, struct sentinel_peer, ask));
}

/* To be called when `ask` is dead. Without traffic, a failure of `ear` would stay unnoticed. */
static void peer_close_ear(struct sentinel_peer *peer)
{
	if (peer->ear.established)
		conn_fail(&peer->ear, "not responding");
}

static void ask_late(struct conn *conn, const char *why)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	peer->opinion.valid = false;
	peer_log_failure(peer, why);
}

static void ask_closed(struct conn *conn, const char *why)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	peer->n_answers = 0;
	peer->wanted = false;
	peer->opinion.valid = false; /* not valid until the sentinel answers again */
	peer_log_failure(peer, why);
	conn_wake_in(conn, conn_next_pause_ms(conn));
	if (conn->was_overtaken)
		peer_close_ear(peer);
}

static void ask_woken(struct conn *conn)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	if (conn->state == CONN_CLOSED) {
		conn_open(conn, &peer->address, peer->sentinel->setup.connect_timeout_ms);
	} else if (peer->n_answers == 0) {
		peer_ask(peer);
	} else if (conn_poll(conn) && peer->n_answers > 0) {
		conn_fail(conn, "not responding");
		peer_close_ear(peer);
	}
}

static const struct conn_class ask_class = {
	.opened = ask_opened,
	.reply = ask_reply,
	.closed = ask_closed,
	.woken = ask_woken,
	.late = ask_late,
	.first_pause_ms = RETRY_MIN_MS,
	.max_pause_ms = RETRY_MAX_MS,
};

/* ------------------------------------------------------------------ listening */

/* Subscribes to the messages by which a sentinel announces another master. */
static void ear_subscribe(struct conn *conn)
{
	resp_command(&conn->out, "SUBSCRIBE +switch-master", 0);
	resp_command(&conn->out, "SUBSCRIBE +promoted-slave", 0);
}

static void ear_opened(struct conn *conn)
{
	conn_established(conn);
	ear_subscribe(conn);
}

/* The connection stays open. A new one would only repeat the refused SUBSCRIBE. */
static void ear_refused(struct sentinel_peer *peer, const struct error_reply *error)
{
	if (!server_error_is_lasting(error->raw)) {
		conn_wake_in(&peer->ear, conn_next_pause_ms(&peer->ear));
	} else if (!peer->deaf_told) {
		peer->deaf_told = true;
		log_warning("sentinel %s:%d rejected SUBSCRIBE; failover detection may be delayed "
			    "by up to %d s: %s",
			    peer->address.host, peer->address.port, ASK_INTERVAL_MS / 1000,
			    error->shown);
	}
}

/* On a failover message, asks all sentinels for the master's address. */
static void ear_reply(struct conn *conn, const redisReply *reply)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ear);

	if (reply->type == REDIS_REPLY_ERROR)
		ear_refused(peer, &conn->error);
	else if (topology_is_announcement(reply))
		sentinel_ask(peer->sentinel);
}

static void ear_closed(struct conn *conn, const char *why)
{
	(void)why; /* ask_closed() logs the reason */
	conn_wake_in(conn, conn_next_pause_ms(conn));
}

static void ear_woken(struct conn *conn)
{
	const struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ear);

	if (conn->established) {
		ear_subscribe(conn);
		conn_flush(conn);
	} else {
		conn_open(conn, &peer->address, peer->sentinel->setup.connect_timeout_ms);
	}
}

static const struct conn_class ear_class = {
	.opened = ear_opened,
	.reply = ear_reply,
	.closed = ear_closed,
	.woken = ear_woken,
	.first_pause_ms = RETRY_MIN_MS,
	.max_pause_ms = RETRY_MAX_MS,
};

/* ------------------------------------------------------------------ all sentinels */

const struct conn_address *sentinel_where(const struct sentinel *sentinel, const char **why)
{
	bool all_tried = true;

	if (sentinel->current.valid)
		return &sentinel->address;
	for (unsigned i = 0; i < sentinel->n_peers; i++)
		all_tried = all_tried && sentinel->peers[i].tried;
	*why = all_tried ? sentinel->why : NULL;
	return NULL;
}

struct sentinel *sentinel_new(const struct sentinel_setup *setup)
{
	const struct url *url = setup->url;
	struct sentinel *sentinel =
		xcalloc(1, sizeof(*sentinel) + url->n_hosts * sizeof(*sentinel->peers));

	sentinel->setup = *setup;
	sentinel->name = url->master;
	sentinel->address.host = sentinel->current.host;
	sentinel->address.tls = setup->tls;
	sentinel->n_peers = url->n_hosts;
	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		struct sentinel_peer *peer = &sentinel->peers[i];

		peer->sentinel = sentinel;
		peer->address = (struct conn_address){
			.host = url->hosts[i].host,
			.port = url->hosts[i].port,
			.tls = url->sentinel_tls ? setup->tls : NULL,
		};
		conn_init(&peer->ask, setup->env, setup->login, &ask_class);
		conn_init(&peer->ear, setup->env, setup->login, &ear_class);
		conn_wake_in(&peer->ask, 0);
		conn_wake_in(&peer->ear, 0);
	}
	return sentinel;
}

void sentinel_free(struct sentinel *sentinel)
{
	if (!sentinel)
		return;
	for (unsigned i = 0; i < sentinel->n_peers; i++) {
		conn_deinit(&sentinel->peers[i].ask);
		conn_deinit(&sentinel->peers[i].ear);
	}
	free(sentinel);
}
