/* SPDX-License-Identifier: MIT */
/* Timeouts of an attempt to connect, and the probes that tell a busy server from a dead one. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/backoff.h"
#include "store/redis/conn/conn_private.h"
#include "store/redis/conn/login.h"
#include "store/redis/conn/tls.h"
#include "util/alloc.h"

void conn_restart_timeout(struct conn *conn)
{
	timer_in_us(&conn->timer, conn->timeout_ms * MS_US);
	/* A probe is not replaced while it makes progress. */
	if (conn->probed)
		timer_in_us(&conn->probed->timer, conn->timeout_ms * MS_US);
}

/*
 * Return: a hint for a timeout, or "". Some TLS ports wait in silence for a handshake, and a plain
 * port takes a handshake for an unfinished command. A server that once replied just hangs.
 */
static const char *conn_scheme_hint(const struct conn *conn)
{
	if (conn->established_us)
		return "";
	if (conn->state == CONN_SECURING)
		return TLS_PLAIN_PORT_HINT;
	if (conn->state == CONN_OPEN && !conn->session &&
	    conn->context->connection_type == REDIS_CONN_TCP)
		return "; hint: if the server requires TLS, use rediss://";
	return "";
}

void conn_describe_timeout(const struct conn *conn, char *text, size_t size)
{
	static const char *const missing[] = {
		[CONN_RESOLVING] = "cannot resolve the host name",
		[CONN_CONNECTING] = "no connection",
		[CONN_SECURING] = "connected, but no TLS handshake",
		[CONN_OPEN] = "connected, but no reply",
	};

	snprintf(text, size, "%s within %lld ms%s", missing[conn->state],
		 (long long)conn->timeout_ms,
		 conn->state == CONN_RESOLVING ? ": no reply from the name server"
					       : conn_scheme_hint(conn));
}

static void conn_fail_by_timeout(struct conn *conn)
{
	char why[WHY_SIZE];

	conn_describe_timeout(conn, why, sizeof(why));
	conn_fail(conn, "%s", why);
}

/* The server has answered the probe. Closes the older connection, unless that has an answer too. */
static void probe_overtake(struct conn *probe)
{
	struct conn *conn = probe->probed;

	conn_poll(conn);
	if (!conn->is_probing)
		return;
	conn->was_overtaken = true;
	conn->peer = probe->peer;
	conn_reset_pause(conn);
	conn_fail_by_timeout(conn);
}

static void probe_opened(struct conn *probe)
{
	resp_command(&probe->out, "PING", 0);
}

static void probe_reply(struct conn *probe, const redisReply *)
{
	/* An error is an answer, too. */
	probe_overtake(probe);
}

static void probe_closed(struct conn *probe, const char *)
{
	/* The owner's next attempt runs into the same refusal, and reports it. */
	if (probe->lasting)
		probe_overtake(probe);
}

static const struct conn_class probe_class = {
	.opened = probe_opened,
	.reply = probe_reply,
	.closed = probe_closed,
};

static struct conn *probe_new(struct conn *owner, const struct login *login,
			      const struct conn_class *class)
{
	struct conn *probe = xcalloc(1, sizeof(*probe));

	conn_init(probe, owner->env, login, class);
	probe->probed = owner;
	return probe;
}

static void probe_free(struct conn **probe)
{
	if (*probe)
		conn_deinit(*probe);
	free(*probe);
	*probe = NULL;
}

void conn_free_probes(struct conn *conn)
{
	probe_free(&conn->probe);
	probe_free(&conn->plain_probe);
}

void conn_stop_probing(struct conn *conn)
{
	if (conn->is_probing)
		conn_close(conn->probe);
	conn->is_probing = false;
	if (conn->plain_probe)
		conn_close(conn->plain_probe);
}

/* Some TLS ports explain the mistake with an ERR. A busy one answers the older connection first. */
static void plain_probe_reply(struct conn *probe, const redisReply *reply)
{
	struct conn *conn = probe->probed;
	const bool is_redis =
		reply->type == REDIS_REPLY_STATUS ||
		(reply->type == REDIS_REPLY_ERROR && strncmp(reply->str, "ERR", 3) != 0);
	char byte;

	conn_close(probe);
	if (is_redis && recv(conn->context->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0)
		conn_fail_without_tls(conn);
}

static void plain_probe_closed(struct conn *, const char *)
{
}

/* A port that has begun a handshake has TLS, even if it also serves clients without it. */
static bool conn_may_be_at_plain_port(const struct conn *conn)
{
	return conn->state == CONN_SECURING && conn->host && !conn->established_us &&
	       tls_peer_is_silent(conn->session);
}

/*
 * Redis takes a TLS handshake for an unfinished command, and stays silent. Only a PING without TLS
 * tells it from a slow server. That connection never gets the password.
 */
static void conn_open_plain_probe(struct conn *conn)
{
	static const struct login no_login;
	static const struct conn_class class = {
		.opened = probe_opened,
		.reply = plain_probe_reply,
		.closed = plain_probe_closed,
	};
	const struct conn_address address = {
		.host = conn->host,
		.port = conn->port,
		.first = &conn->peer,
	};

	if (!conn->plain_probe)
		conn->plain_probe = probe_new(conn, &no_login, &class);
	conn->plain_probe->shun = false;
	conn_open(conn->plain_probe, &address, conn->timeout_ms);
}

/* Replaces the probe. Probes try the host's addresses in turn, starting after the silent one. */
static void conn_open_probe(struct conn *conn)
{
	struct conn_address address = {
		.path = conn->path,
		.host = conn->host,
		.port = conn->port,
		.tls = conn->tls,
	};

	if (conn->class->aim_probe)
		conn->class->aim_probe(conn, &address);
	if (!conn->probe)
		conn->probe = probe_new(conn, conn->login, &probe_class);
	conn_close(conn->probe);
	if (!conn->is_probing)
		conn->probe->peer = conn->peer;
	conn->probe->shun = true;
	conn->is_probing = true;
	conn_open(conn->probe, &address, conn->timeout_ms);
}

static bool conn_has_other_address(const struct conn *conn)
{
	return conn->addresses && conn->addresses->n > 1;
}

/* Counts a timeout. Return: true if a probe is due. */
static bool conn_note_timeout(struct conn *conn)
{
	struct patience_facts facts = {.expects_wave = conn->expects_wave};

	if (conn->class->add_facts)
		conn->class->add_facts(conn, &facts);
	if (conn_has_other_address(conn))
		facts.expects_wave = false; /* the first probe goes to another server */
	conn->is_overdue = true;
	if (patience_note_timeout(&conn->patience, conn->timeout_ms, &facts))
		return true;
	/* A probe that is not in the server's queue is cheap to repeat. */
	return conn->is_probing && conn->probe->state <= CONN_CONNECTING;
}

static void conn_report_and_probe(struct conn *conn)
{
	const unsigned generation = conn->generation;
	char why[WHY_SIZE];

	conn_describe_timeout(conn, why, sizeof(why));
	if (conn->class->late)
		conn->class->late(conn, why);
	if (conn->generation == generation)
		conn_open_probe(conn);
}

void conn_time_out(struct conn *conn)
{
	bool is_probe_due;

	if (conn->state <= CONN_CONNECTING) {
		conn_fail_by_timeout(conn);
		return;
	}
	if (conn->probed)
		return; /* a probe waits until it is replaced */
	conn_restart_timeout(conn);
	if (conn_may_be_at_plain_port(conn) && !conn->is_overdue)
		conn_open_plain_probe(conn);
	is_probe_due = conn_note_timeout(conn);
	if (conn->class->gives_up && conn->class->gives_up(conn))
		conn_fail_by_timeout(conn);
	else if (is_probe_due)
		conn_report_and_probe(conn);
}
