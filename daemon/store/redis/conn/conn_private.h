/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_CONN_PRIVATE_H
#define REDMUTEXD_STORE_REDIS_CONN_CONN_PRIVATE_H
/* Shared by conn.c and conn_timeout.c. They call each other, since a probe is a connection too. */
#include "store/redis/conn/conn.h"

constexpr int WHY_SIZE = 256;

/* conn.c */
/* Closes the connection, because a server that should use TLS has replied without it. */
void conn_fail_without_tls(struct conn *conn);

/* conn_timeout.c */
void conn_restart_timeout(struct conn *conn);
/* Called when a step of conn_open() is late. Fails the attempt, opens a probe, or just waits. */
void conn_time_out(struct conn *conn);
void conn_stop_probing(struct conn *conn);
void conn_free_probes(struct conn *conn);

#endif
