/* SPDX-License-Identifier: MIT */
/* A connection for commands that reconnects by itself. */
#include "config.h"

#include "store/redis/link/link_private.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "proto/basics.h"
#include "util/alloc.h"

/* After a failure such as a wrong password, the pause grows with the outage. */
constexpr int LASTING_PAUSE_MIN_MS = 2000;
constexpr int LASTING_PAUSE_MAX_MS = 10000;
/*
 * If an op waits, the link connects again after ASKED_PAUSE_US. After a long outage, the
 * pause is 1/ASKED_SHARE of the outage, so that many daemons don't keep the server busy.
 */
constexpr int ASKED_PAUSE_US = 100000;
constexpr int ASKED_SHARE = 10;
constexpr int WHERE_WAIT_MS = 5; /* pause before where() is called again */
constexpr int IDLE_AFTER_US = 1000000;
/* Upper limit of link_jitter_ms(), so that a waiting op usually does not time out. */
constexpr int JITTER_MAX_MS = 500;

static struct link *link_of(struct conn *conn)
{
	return container_of(conn, struct link, conn);
}

bool link_is_settled(struct link *link)
{
	if (link->doubt.open && link->doubt.over_us <= link_now_us(link))
		link->doubt.open = false;
	return !link->doubt.open;
}

void link_note_server_alive(struct link *link)
{
	if (link->state != LINK_UP && link->doubt.open && link->doubt.over_us == CLOCK_NEVER)
		link->doubt.over_us = link_now_us(link) + STORE_UNSETTLED_US;
}

/* ------------------------------------------------------------------ failures and retries */

static void link_retry_in(struct link *link, int64_t ms)
{
	link->retry_us = link_now_us(link) + ms * 1000;
	conn_wake_in(&link->conn, ms);
}

int64_t link_jitter_ms(const struct link_setup *setup)
{
	return backoff_random_ms(setup->env->entropy, min_i64(setup->n_clients, JITTER_MAX_MS));
}

static void link_add_facts(struct conn *conn, struct patience_facts *facts)
{
	const struct link *link = link_of(conn);

	facts->n_clients = link->setup->n_clients;
	facts->lease_ms = link->lease_ms;
	/* Containers often start together. */
	facts->expects_wave |= conn->env->is_logging_in;
}

void link_hurry(struct link *link)
{
	int64_t now_us, pause_us, due_us;

	if (link->state != LINK_DOWN || link->lasting)
		return;
	now_us = link_now_us(link);
	pause_us = (link->down_since_us - link->failing_since_us) / ASKED_SHARE;
	due_us = max_i64(link->down_since_us + max_i64(ASKED_PAUSE_US, pause_us) +
				 link->jitter_ms * 1000,
			 now_us);
	if (due_us < link->retry_us)
		link_retry_in(link, (due_us - now_us) / 1000);
}

static void link_retry_later(struct link *link)
{
	struct entropy *entropy = link->setup->env->entropy;
	const int64_t pause_ms = conn_next_pause_ms(&link->conn);
	const int64_t outage_ms = (link->down_since_us - link->failing_since_us) / MS_US;
	const int64_t lasting_ms = min_i64(max_i64(outage_ms / ASKED_SHARE, LASTING_PAUSE_MIN_MS),
					   LASTING_PAUSE_MAX_MS);

	link->jitter_ms = link_jitter_ms(link->setup);
	link_retry_in(link, link->lasting ? backoff_spread_ms(entropy, lasting_ms)
					  : pause_ms + link->jitter_ms);
}

/* Notes that the connection ended with commands in flight, which the server may still carry out. */
static void link_doubt(struct link *link)
{
	if (link->doubt.open) {
		/*
		 * Two lost connections have unsettled commands now. CLIENT KILL of one would not
		 * settle the commands of the other, so neither is killed.
		 */
		link->doubt.client_id = 0;
	} else {
		link->doubt.client_id = link->shake.client_id;
		memcpy(link->doubt.run_id, link->shake.run_id, sizeof(link->doubt.run_id));
	}
	link->doubt.open = true;
	link->doubt.over_us = CLOCK_NEVER;
}

/* Records a failure, and writes its message to @text. */
static void link_note_failure(struct link *link, const char *why, bool lasting,
			      char text[LINK_TEXT_SIZE])
{
	server_error_with_hint(link->conn.error.raw, why, text, LINK_TEXT_SIZE);
	memcpy(link->last_failure, text, LINK_TEXT_SIZE);
	link->down_since_us = link_now_us(link);
	if (!link->failed)
		link->failing_since_us = link->down_since_us;
	link->failed = true;
	link->has_left = link->state == LINK_DRAINING;
	link->attempt_failed = link->state == LINK_CONNECTING;
	link->lasting = lasting;
	link->hit_maxclients = server_error_is_about_connections(link->conn.error.raw);
	link->setup->stats->disconnects += link->state != LINK_CONNECTING || link->resumes;
	link->resumes = link->greets_briefly = false;
}

/* For the owner and the waiting ops, a late attempt to connect is a failed one. */
static void link_late(struct conn *conn, const char *why)
{
	struct link *link = link_of(conn);
	char text[LINK_TEXT_SIZE];

	link_note_failure(link, why, false, text);
	link->setup->class->down(link, text, false);
	link_answer_all(link, &link->waiting, STORE_REFUSED, false, text);
}

/* When the connection ends, the ops that wait for replicas fail like those without a reply. */
static void link_reclaim_unconfirmed(struct link *link)
{
	TAILQ_CONCAT(&link->unconfirmed, &link->sent, entry);
	TAILQ_CONCAT(&link->sent, &link->unconfirmed, entry);
}

/* Called after each lost or failed connection. Answers its ops, and plans the next attempt. */
static void link_set_down(struct link *link, const char *why, bool lasting)
{
	const bool was_up = link->state == LINK_UP || link->state == LINK_DRAINING;
	char text[LINK_TEXT_SIZE];

	assert(link->conn.state == CONN_CLOSED && link->state != LINK_DOWN);
	if (!TAILQ_EMPTY(&link->unconfirmed))
		confirmation_abandon(&link->confirmation, link->state == LINK_UP);
	link_reclaim_unconfirmed(link);
	lasting |= link->setup->has_no_valid_host;
	link_note_failure(link, why, lasting, text);
	link->state = LINK_DOWN;
	link_retry_later(link);
	if (was_up && link->doubt.open)
		link->doubt.over_us = CLOCK_NEVER;
	if (!TAILQ_EMPTY(&link->sent))
		link_doubt(link);
	link->phase = PHASE_COMMAND;
	link->confirmation.n_passed = 0;
	link->setup->class->down(link, text, lasting);
	link_answer_all(link, &link->sent, STORE_UNKNOWN, false, text);
	/* If an attempt to connect has failed, refuse the ops that waited for it. */
	if (!was_up)
		link_answer_all(link, &link->waiting, STORE_REFUSED, lasting, text);
}

void link_fail(struct link *link, const char *why, bool lasting)
{
	conn_close(&link->conn);
	link_set_down(link, why, lasting);
}

void link_drain(struct link *link, const char *why)
{
	if (link->state != LINK_UP)
		return;
	link->state = LINK_DRAINING;
	snprintf(link->last_failure, sizeof(link->last_failure), "%s", why);
}

void link_end_drained(struct link *link)
{
	if (link->state == LINK_DRAINING && link_nothing_in_flight(link))
		link_fail(link, link->last_failure, false);
}

void link_reconnect(struct link *link)
{
	link_drain(link, "reconnecting");
	link->lasting = link->greets_briefly = false;
	conn_reset_pause(&link->conn);
	if (link->state == LINK_CONNECTING) {
		/* Close at once: no op is in flight during the handshake. Waiting ops stay. */
		conn_close(&link->conn);
		link->state = LINK_DOWN;
	}
	if (link->state == LINK_DOWN)
		link_retry_in(link, link_jitter_ms(link->setup));
}

void link_postpone(struct link *link, int64_t ms)
{
	if (link->state == LINK_DOWN)
		link_retry_in(link, ms);
}

/* ------------------------------------------------------------------ connecting */

/* Makes the next attempt to connect. */
static void link_woken(struct conn *conn)
{
	struct link *link = link_of(conn);
	const char *why = NULL;
	bool lasting = false;
	const struct conn_address *address = link->setup->class->where(link->setup, &why, &lasting);

	assert(link->state == LINK_DOWN);
	if (!address && !why) {
		link_retry_in(link, WHERE_WAIT_MS);
		return;
	}
	link->state = LINK_CONNECTING;
	if (address)
		conn_open(&link->conn, address, link->setup->connect_timeout_ms);
	else
		link_set_down(link, why, lasting);
}

static void link_opened(struct conn *conn)
{
	struct link *link = link_of(conn);

	link->opened_us = link_now_us(link);
	link->round_trip_us = 0;
	link->n_pings = 0;
	if (link->greets_briefly)
		handshake_resume(&link->shake, link->setup->db, &conn->out);
	else
		handshake_begin(&link->shake, link->setup->db, link->setup->loaded, &conn->out);
}

static void link_set_up(struct link *link)
{
	conn_established(&link->conn);
	link->state = LINK_UP;
	link->lease_ms = 0;
	link->quickest_us = link->round_trip_us;
	link->origin_until_us = 0;
	link->probe_publish_us = 0;
	link->probe_loss_us = 0;
	link->lasting = false;
	link->setup->stats->connects += !link->resumes;
	/*
	 * The server has not confirmed the end of the lost connection. So its commands count as
	 * settled only after STORE_UNSETTLED_US.
	 */
	if (link->doubt.open)
		link->doubt.over_us = link->conn.established_us + STORE_UNSETTLED_US;
	link->setup->class->up(link);
	link->failed = link->resumes = link->greets_briefly = false;
}

/*
 * Would a command time out? That would close the connection, and the next handshake would make the
 * commands of other daemons time out in turn.
 */
static bool link_is_too_slow(const struct link *link)
{
	return link->round_trip_us >= link->setup->command_timeout_ms * MS_US;
}

/* Measures the round trip again. */
static void link_ping(struct link *link)
{
	link->n_pings++;
	link->opened_us = link_now_us(link);
	link->round_trip_us = 0;
	handshake_ping(&link->shake, &link->conn.out);
	conn_flush(&link->conn);
}

/*
 * Called after the handshake. If the lost connection (link->doubt) may still be open on the server,
 * sends a CLIENT KILL for it, so that its commands can't be carried out late. A node of a
 * cluster may be asked for its map. This function is called again after each of these replies.
 */
static void link_greeted(struct link *link)
{
	struct handshake *shake = &link->shake;
	const char *why;

	if (shake->is_stale) {
		handshake_begin(shake, link->setup->db, link->setup->loaded, &link->conn.out);
		conn_flush(&link->conn);
		return;
	}
	if (link->doubt.open && link->doubt.run_id[0] && shake->run_id[0]) {
		if (strcmp(link->doubt.run_id, shake->run_id) != 0) {
			link->doubt.open = false; /* a new server process has no late commands */
		} else if (link->doubt.client_id > 0 && !shake->kills) {
			handshake_kill(shake, link->doubt.client_id, &link->conn.out);
			conn_flush(&link->conn);
			return;
		}
	}
	if (link->setup->detects_cluster && shake->may_be_cluster && !shake->asks_map) {
		handshake_ask_map(shake, &link->conn.out);
		conn_flush(&link->conn);
	} else if (shake->is_replica && !handshake_needs_cluster(shake)) {
		link_fail(link, "the server is a replica, not a master", false);
	} else if (link->setup->class->check && (why = link->setup->class->check(link))) {
		link_fail(link, why, false);
	} else if (link_is_too_slow(link) && link->n_pings < PATIENCE_ROUND_TRIPS_MAX) {
		link_ping(link);
	} else {
		link_set_up(link);
	}
}

static void link_handshake_reply(struct link *link, const redisReply *reply)
{
	enum handshake_result result = handshake_take(&link->shake, reply, &link->conn.error);

	if (!link->round_trip_us)
		link->round_trip_us = link_now_us(link) - link->opened_us;
	if (link->shake.killed)
		link->doubt.open = false;
	if (result == HANDSHAKE_DONE)
		link_greeted(link);
	else if (result == HANDSHAKE_FAILED)
		link_fail(link, link->shake.why, link->shake.lasting);
}

static void link_reply(struct conn *conn, const redisReply *reply)
{
	struct link *link = link_of(conn);

	if (link->state == LINK_CONNECTING) {
		link_handshake_reply(link, reply);
	} else if (link_nothing_in_flight(link)) {
		link_fail(link, reply->type == REDIS_REPLY_ERROR ? reply->str : "unexpected reply",
			  false);
	} else {
		link_command_reply(link, reply);
		link_end_drained(link);
	}
}

/*
 * Servers and proxies close connections that have been idle for a while. That is not an error: the
 * link reconnects at once, since the server may have restarted and lost locks. It counts as
 * connected meanwhile. A connection that is closed within
 * its first second counts as a failure, so that the link backs off instead of reconnecting in a
 * loop.
 */
static bool link_was_idle(const struct link *link)
{
	return link->state == LINK_UP && link_has_no_ops(link) &&
	       link_now_us(link) - link->conn.established_us >= IDLE_AFTER_US;
}

static void link_resume(struct link *link)
{
	link->state = LINK_DOWN;
	link->resumes = true;
	link->greets_briefly = *link->shake.run_id;
	link->down_since_us = link_now_us(link);
	if (link->doubt.open)
		link->doubt.over_us = CLOCK_NEVER;
	link->jitter_ms = link_jitter_ms(link->setup);
	link_retry_in(link, link->jitter_ms);
	link->setup->class->idled(link);
}

static void link_closed(struct conn *conn, const char *why)
{
	struct link *link = link_of(conn);

	if (conn->was_overtaken) {
		/* The server answers again, so the waiting ops stay. */
		link->state = LINK_DOWN;
		link_retry_in(link, 0);
	} else if (link_was_idle(link)) {
		link_resume(link);
	} else {
		link_set_down(link, why, conn->lasting);
	}
}

static const struct conn_class link_conn_class = {
	.opened = link_opened,
	.reply = link_reply,
	.closed = link_closed,
	.woken = link_woken,
	.late = link_late,
	.add_facts = link_add_facts,
	.first_pause_ms = LINK_FIRST_PAUSE_MS,
	.max_pause_ms = LINK_MAX_PAUSE_MS,
};

/* ------------------------------------------------------------------ creation and end */

void link_init(struct link *link, const struct link_setup *setup, int64_t delay_ms)
{
	*link = (struct link){.setup = setup};
	TAILQ_INIT(&link->waiting);
	TAILQ_INIT(&link->sent);
	TAILQ_INIT(&link->unconfirmed);
	link->confirmation = (struct confirmation){
		.replicas = setup->replicas,
		.out = &link->conn.out,
		.stats = setup->stats,
	};
	conn_init(&link->conn, setup->env, &setup->login, &link_conn_class);
	link->conn.masks_host = setup->n_nodes != NULL;
	event_assign(&link->deadline_timer, setup->env->base, -1, 0, link_deadline_cb, link);
	link_retry_in(link, delay_ms);
}

void link_deinit(struct link *link)
{
	static const char why[] = "connection no longer in use";

	/* A cluster's counters outlive the links of a node that it no longer uses. */
	if (link->state == LINK_UP || link->state == LINK_DRAINING || link->resumes)
		link->setup->stats->closed_by_daemon++;
	conn_deinit(&link->conn);
	link_reclaim_unconfirmed(link);
	if (!TAILQ_EMPTY(&link->sent))
		link_doubt(link);
	link_answer_all(link, &link->sent, STORE_UNKNOWN, false, why);
	link_answer_all(link, &link->waiting, STORE_REFUSED, false, why);
	event_del(&link->deadline_timer); /* last, since done() may submit ops, which set it */
	assert(TAILQ_EMPTY(&link->waiting));
	script_room_deinit(&link->room);
}
