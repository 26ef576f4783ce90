/* SPDX-License-Identifier: MIT */
/* The two connections to one sentinel. */
#include "config.h"

#include "store/redis/sentinel/sentinel_peer.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "store/redis/conn/server_error.h"
#include "util/alloc.h"
#include "util/log.h"

/* The questions also show whether the sentinel still answers. */
constexpr int ASK_INTERVAL_MS = 2000;
constexpr int ASK_SOON_MS = 100; /* the least time between two questions */
constexpr int RETRY_MIN_MS = 50;
constexpr int RETRY_MAX_MS = 2000;

static int64_t peer_now_us(const struct sentinel_peer *peer)
{
	return clock_now_us(peer->setup->env->clock);
}

/* ------------------------------------------------------------------ asking */

/* Reports the reason for which the sentinel does not name the master, and logs it once. */
static void peer_report_failure(struct sentinel_peer *peer, const char *why)
{
	peer->is_foreign = peer->ask.is_foreign && peer->ask.lasting;
	if (log_throttle_note(&peer->log_throttle, why, peer_now_us(peer)))
		log_warning("sentinel %s:%d: %s", peer->address.host, peer->address.port, why);
	peer->setup->class->failed(peer, why);
}

static void peer_lose_opinion(struct sentinel_peer *peer, const char *why)
{
	const bool is_vacant = peer->is_further && !peer->ask.established_us;

	opinion_lose(peer->opinion, is_vacant ? OPINION_VACANT : OPINION_MISSING,
		     peer_now_us(peer));
	peer_report_failure(peer, why);
}

static void peer_ask(struct sentinel_peer *peer)
{
	static const char *const commands[] = {
		[STEP_SENTINELS] = "SENTINEL SENTINELS",
		[STEP_REPLICAS] = "SENTINEL REPLICAS",
		[STEP_ADDRESS] = "SENTINEL GET-MASTER-ADDR-BY-NAME",
		[STEP_MASTER] = "SENTINEL MASTER",
	};
	const bool wants_view = peer->setup->class->wants_view(peer);

	peer->is_wanted = false;
	peer->asked_us = peer_now_us(peer);
	peer->answer = (struct opinion){.view.asked_us = wants_view ? peer->asked_us : 0};
	peer->step = wants_view ? STEP_SENTINELS : STEP_ADDRESS;
	for (unsigned step = peer->step; step < STEP_NONE; step++) {
		resp_command(&peer->ask.out, commands[step], 1);
		resp_text(&peer->ask.out, peer->setup->name);
	}
	if (peer->ask.established)
		conn_wake_in(&peer->ask, peer->setup->timeout_ms);
	conn_flush(&peer->ask);
}

/* Sets the timer for the next question. */
static void peer_ask_later(struct sentinel_peer *peer)
{
	const int64_t past_ms = (peer_now_us(peer) - peer->asked_us) / MS_US;

	conn_wake_in(&peer->ask, (peer->is_wanted ? ASK_SOON_MS : ASK_INTERVAL_MS) - past_ms);
}

void peer_ask_soon(struct sentinel_peer *peer)
{
	if (peer->is_wanted || peer->ask.state != CONN_OPEN)
		return;
	peer->is_wanted = true;
	if (peer->step == STEP_NONE)
		peer_ask_later(peer);
}

void peer_reconnect(struct sentinel_peer *peer)
{
	conn_close(&peer->ask);
	conn_wake_in(&peer->ask, 0);
}

/*
 * Plans the next question after an answer. Until the sentinel has answered in time, the questions
 * count as steps of the handshake, whose timeouts don't close the connection.
 */
static void peer_continue(struct sentinel_peer *peer)
{
	const int64_t took_ms = (peer_now_us(peer) - peer->asked_us) / MS_US;

	if (!peer->ask.established && took_ms < peer->setup->timeout_ms)
		conn_established(&peer->ask);
	if (peer->ask.established)
		peer_ask_later(peer);
	else
		peer_ask(peer);
}

static bool is_loopback(const char *host)
{
	struct in_addr address;

	if (inet_pton(AF_INET, host, &address) == 1)
		return ntohl(address.s_addr) >> IN_CLASSA_NSHIFT == IN_LOOPBACKNET;
	return strcmp(host, "::1") == 0 || strcmp(host, "localhost") == 0;
}

/*
 * A loopback address from a remote sentinel may lead into a tunnel to the master, or to another
 * Redis on this host. Only for such an address does the answer keep the id that the master must
 * have.
 */
static void peer_check_loopback(struct sentinel_peer *peer)
{
	struct opinion *answer = &peer->answer;

	if (!is_loopback(answer->master.host) || is_loopback(peer->address.host))
		*answer->run_id = '\0';
	else if (!named_server_equals(&answer->master, &peer->opinion->master))
		log_warning("sentinel %s:%d names the loopback address %s as the master, so hosts "
			    "may not share their locks; " HINT_MONITOR,
			    peer->address.host, peer->address.port, answer->master.host);
}

/* Connects again, since a load balancer may then choose another sentinel. */
static void peer_drop_answer(struct sentinel_peer *peer, const char *why)
{
	conn_close(&peer->ask);
	if (peer->opinion->state == OPINION_GIVEN)
		peer->opinion->state = OPINION_MISSING;
	if (why)
		peer_report_failure(peer, why);
	else
		conn_reset_pause(&peer->ask);
	conn_wake_in(&peer->ask, conn_next_pause_ms(&peer->ask));
}

static void peer_accept_answer(struct sentinel_peer *peer)
{
	if (*peer->log_throttle.text) {
		log_info("sentinel %s:%d: connection restored", peer->address.host,
			 peer->address.port);
		log_throttle_end(&peer->log_throttle);
	}
	if (peer->answer.view.asked_us)
		peer->denies_view = peer->answer.view.is_refused;
	peer_check_loopback(peer);
	opinion_update(peer->opinion, &peer->answer);
}

static void peer_finish_question(struct sentinel_peer *peer)
{
	const char *why;

	if (peer->answer.state != OPINION_GIVEN) {
		peer->opinion->state = OPINION_MISSING;
	} else if (peer->setup->class->doubts(peer, &peer->answer, &why)) {
		peer_drop_answer(peer, why);
		return;
	} else {
		peer_accept_answer(peer);
	}
	peer_continue(peer);
	peer->setup->class->changed(peer);
}

static void ask_reply(struct conn *conn, const redisReply *reply)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);
	const bool is_error = reply->type == REDIS_REPLY_ERROR;

	peer->is_foreign = false;
	/* The sentinel may answer an error, such as "ERR No such master with that name". */
	if (is_error && (peer->step == STEP_ADDRESS || peer->step == STEP_MASTER))
		peer_report_failure(peer, reply->str);
	switch (peer->step) {
	case STEP_SENTINELS:
		opinion_read_sentinels(&peer->answer, reply);
		peer->step = STEP_REPLICAS;
		break;
	case STEP_REPLICAS:
		opinion_read_replicas(&peer->answer, reply);
		peer->step = STEP_ADDRESS;
		break;
	case STEP_ADDRESS:
		opinion_read_address(&peer->answer, reply);
		peer->step = STEP_MASTER;
		break;
	case STEP_MASTER:
		opinion_read_master(&peer->answer, reply);
		peer->step = STEP_NONE;
		peer_finish_question(peer);
		break;
	case STEP_NONE:
		conn_fail(conn, "unexpected reply");
		break;
	}
}

static void ask_opened(struct conn *conn)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	peer->setup->class->opened(peer);
	if (peer->ear.state == CONN_CLOSED && !evtimer_pending(&peer->ear.timer, NULL))
		conn_wake_in(&peer->ear, 0);
	peer_ask(peer);
}

static bool ask_skips(struct conn *conn, const struct sockaddr_storage *address)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	return peer->setup->class->skips(peer, address);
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

	peer_lose_opinion(peer, why);
	peer->setup->class->changed(peer);
}

static void ask_closed(struct conn *conn, const char *why)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	peer->step = STEP_NONE;
	peer->is_wanted = false;
	if (conn->has_skipped_all)
		peer->opinion->state = OPINION_SPARE;
	else
		peer_lose_opinion(peer, why);
	conn_wake_in(conn, conn_next_pause_ms(conn));
	if (conn->was_overtaken || conn->has_skipped_all)
		peer_close_ear(peer);
	peer->setup->class->changed(peer);
}

static void ask_woken(struct conn *conn)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ask);

	if (conn->state == CONN_CLOSED) {
		conn_open(conn, &peer->address, peer->setup->timeout_ms);
	} else if (peer->step == STEP_NONE) {
		peer_ask(peer);
	} else if (conn_poll(conn) && peer->step != STEP_NONE) {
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
	.skips = ask_skips,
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

static void ear_reply(struct conn *conn, const redisReply *reply)
{
	struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ear);

	if (reply->type == REDIS_REPLY_ERROR)
		ear_refused(peer, &conn->error);
	else if (topology_is_announcement(reply))
		peer->setup->class->announced(peer);
}

static void ear_closed(struct conn *conn, const char *)
{
	/* ask_closed() logs the reason. */
	conn_wake_in(conn, conn_next_pause_ms(conn));
}

/* Listens to the sentinel that is asked. While `ask` is closed, ask_opened() will wake `ear`. */
static void ear_woken(struct conn *conn)
{
	const struct sentinel_peer *peer = container_of(conn, struct sentinel_peer, ear);
	struct conn_address address = peer->address;

	address.first = &peer->ask.peer;
	if (conn->established) {
		ear_subscribe(conn);
		conn_flush(conn);
	} else if (peer->ask.state == CONN_OPEN) {
		conn_open(conn, &address, peer->setup->timeout_ms);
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

/* ------------------------------------------------------------------ creation and end */

struct sentinel_peer *peer_new(const struct peer_setup *setup, const struct conn_address *address,
			       bool is_further, struct opinion *opinion)
{
	struct sentinel_peer *peer = xcalloc(1, sizeof(*peer));

	peer->setup = setup;
	peer->address = *address;
	peer->is_further = is_further;
	peer->opinion = opinion;
	peer->step = STEP_NONE;
	conn_init(&peer->ask, setup->env, setup->login, &ask_class);
	conn_init(&peer->ear, setup->env, setup->login, &ear_class);
	conn_wake_in(&peer->ask, 0);
	return peer;
}

void peer_free(struct sentinel_peer *peer)
{
	conn_deinit(&peer->ask);
	conn_deinit(&peer->ear);
	free(peer);
}
