/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_HOSTS_H
#define REDMUTEXD_TESTS_HOSTS_H
/*
 * Starts several daemons on one Redis, as if each had its own host, with a client at each:
 *
 *	static struct hosts hosts;
 *
 *	hosts_start(&hosts, 10, "[mutex a]\nkey = a\n");
 *	say(hosts.clients[3], "ACQUIRE a wait=1000");
 *	hosts_stop(&hosts);
 */
#include "harness.h"
#include "redis_server.h"

enum { HOSTS_MAX = 16 };

struct hosts {
	struct redis_server redis;
	int n;
	struct daemon *daemons[HOSTS_MAX];
	struct client *clients[HOSTS_MAX];
};

/* @sections: for each daemon; their configuration begins with [defaults] and the Redis url */
void hosts_start(struct hosts *hosts, int n, const char *sections);
/* Stops all daemons, and asserts that they left only fence counters and queues in the Redis. */
void hosts_stop(struct hosts *hosts);
/* Waits until a client has a line to read. Return: the index of that client. */
int hosts_await_any(struct hosts *hosts);
/* Like hosts_await_any(), but returns -1 after @timeout_ms. */
int hosts_poll(struct hosts *hosts, int timeout_ms);

#endif
