/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_TESTS_FAKE_REDIS_H
#define REDMUTEXD_TESTS_FAKE_REDIS_H
/*
 * Plays a Redis server that gives the answers that a test wants. It runs in the event loop of the
 * test, and listens on a Unix socket in a temporary directory or on a port. It stores no data.
 */
#include <event2/event.h>
#include <hiredis/hiredis.h>
#include <sys/queue.h>

struct fake_client;
struct fake_redis;

/* Special results of fake_answer_fn: */
extern const char fake_usual[];	  /* the answer of a new, empty server */
extern const char fake_silence[]; /* no answer */
extern const char fake_drop[];	  /* close the connection */

/* Return: the answer to a command in RESP, or one of the above. */
typedef const char *fake_answer_fn(struct fake_redis *fake, const redisReply *command);

struct fake_redis {
	struct event_base *base;
	char dir[40], path[64], url[80];
	int port; /* on 127.0.0.1; 0: it listens on a Unix socket */
	int fd;
	int delay_ms; /* before each answer */
	struct event *event;
	LIST_HEAD(, fake_client) clients;
	fake_answer_fn *answer; /* NULL: always fake_usual */
	/*
	 * The daemon asks at each connect whether it may run scripts. If this is false, the answer
	 * is yes, the command is not counted, and answer() is not called for it.
	 */
	bool answers_probes;
	const char *run_id, *role, *version;
	bool needs_replicas; /* as with min-replicas-to-write */
	unsigned n_clients;  /* connected_clients in INFO */
	unsigned n_accepted, n_reads, n_commands, n_evalsha, n_eval, n_kill;
	char killed[32]; /* the argument of the last CLIENT KILL ID */
};

void fake_redis_start(struct fake_redis *fake, struct event_base *base);
/* Like fake_redis_start(), but listens on a free port of 127.0.0.1. */
void fake_redis_start_tcp(struct fake_redis *fake, struct event_base *base);
/* Like fake_redis_start(), but listens on this port of 127.0.0.2. */
void fake_redis_start_beside(struct fake_redis *fake, struct event_base *base, int port);
/* Sends this text to all clients. */
void fake_redis_say(struct fake_redis *fake, const char *text);
void fake_redis_stop(struct fake_redis *fake);
/* Closes all connections. */
void fake_redis_hang_up(struct fake_redis *fake);
/* Closes all connections, and refuses new ones until fake_redis_come_back(). Needs a port. */
void fake_redis_go_away(struct fake_redis *fake);
void fake_redis_come_back(struct fake_redis *fake);

/* Is this the name of the command, in any case? */
bool fake_is(const redisReply *command, const char *verb);

#endif
