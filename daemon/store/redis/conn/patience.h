/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_PATIENCE_H
#define REDMUTEXD_STORE_REDIS_CONN_PATIENCE_H
/*
 * What to do about a server that has accepted a connection, but is late with the handshake.
 *
 * The server may be busy with the handshakes of a whole fleet. It would compute an abandoned one
 * anyway, and a new connection would queue behind all others. Or the connection is dead, and a new
 * one would reach the server's successor. Silence does not tell which, however long it lasts.
 *
 * So the connection stays open, and a second one, the probe, sends a PING now and then. A busy
 * server answers the older connection first. Only if the probe overtakes it is that one closed.
 *
 * Each probe costs a busy server another handshake. This module decides when one is due. It does no
 * I/O, so that a test can simulate thousands of daemons.
 */
#include <stdint.h>

/* The most extra round trips in which a new connection waits for the server to become prompt. */
constexpr int PATIENCE_ROUND_TRIPS_MAX = 8;

/* What the owner of the connection knows. */
struct patience_facts {
	int64_t n_clients; /* connections that the server had; 0: not known */
	int64_t lease_ms;  /* the shortest lease that waits for its renewal; 0: none */
	bool expects_wave; /* the other clients are probably connecting, too */
};

/* All zero after a successful handshake. The times are sums of timeouts. */
struct patience {
	int64_t outage_ms;   /* silence since the last successful handshake */
	int64_t step_ms;     /* silence in the current step */
	int64_t unprobed_ms; /* the part of step_ms since the last probe */
	int64_t slowest_ms;  /* the longest step that the server has answered on this connection */
};

/* To be called for each new connection. */
void patience_note_attempt(struct patience *patience);
/* The server has answered a step of the handshake. */
void patience_note_answer(struct patience *patience);
/* The server has been silent for another @timeout_ms. Return: true if a probe is due. */
bool patience_note_timeout(struct patience *patience, int64_t timeout_ms,
			   const struct patience_facts *facts);

#endif
