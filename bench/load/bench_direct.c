/* SPDX-License-Identifier: MIT */
/*
 * The same load without the daemon. Each client is a thread with its own connection to Redis, as in
 * the usual libraries: SET NX PX to lock, and a script that compares and deletes to release. A
 * client that has to wait tries again each millisecond.
 *
 * With `-m wait`, a WAIT for one replica follows each SET, in the same write.
 *
 * A socket is a path, or a TCP port of 127.0.0.1.
 *
 * Several sockets, with commas between, make it Redlock: each command goes to all servers before
 * any reply is read, and a majority has to agree.
 */
#include "config.h"

#include "bench/load/bench.h"

#include <hiredis/hiredis.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

static const char release_script[] = "if redis.call('GET', KEYS[1]) == ARGV[1] then"
				     " return redis.call('DEL', KEYS[1]) end "
				     "return 0";
static const char ttl_ms[] = "3600000";
enum { POLL_US = 1000, SERVERS_MAX = 15 };

struct client {
	redisContext *servers[SERVERS_MAX];
	unsigned n_servers;
	const struct bench_options *options;
	char key[160];
	char lock[45];
	uint64_t seed, n; /* for tokens */
	char release_sha[41];
};

/* Makes a unique string cheaply, so that random numbers are not part of the measurement. */
static void lock_make(struct client *client)
{
	snprintf(client->lock, sizeof(client->lock), "%016llx%028llx",
		 (unsigned long long)client->seed, (unsigned long long)client->n++);
}

static redisReply *reply_get(redisContext *redis)
{
	void *reply = NULL;

	if (redisGetReply(redis, &reply) != REDIS_OK)
		bench_die("Redis: %s", redis->errstr);
	if (((redisReply *)reply)->type == REDIS_REPLY_ERROR)
		bench_die("Redis: %s", ((redisReply *)reply)->str);
	return reply;
}

static void script_load(redisContext *redis, const char *script, char sha[41])
{
	redisReply *reply;

	redisAppendCommand(redis, "SCRIPT LOAD %s", script);
	reply = reply_get(redis);
	snprintf(sha, 41, "%s", reply->str);
	freeReplyObject(reply);
}

static void client_open(struct client *client, const struct bench_options *options, unsigned id)
{
	const char *path = options->socket;

	client->options = options;
	while (*path) {
		const size_t len = strcspn(path, ",");
		char socket[108];
		redisContext *redis;

		if (client->n_servers == SERVERS_MAX || len >= sizeof(socket))
			bench_die("too many sockets, or one whose path is too long");
		snprintf(socket, sizeof(socket), "%.*s", (int)len, path);
		redis = strchr(socket, '/') ? redisConnectUnix(socket)
					    : redisConnect("127.0.0.1", atoi(socket));
		if (!redis || redis->err)
			bench_die("cannot connect to %s: %s", socket,
				  redis ? redis->errstr : "out of memory");
		script_load(redis, release_script, client->release_sha);
		client->servers[client->n_servers++] = redis;
		path += len + (path[len] == ',');
	}
	snprintf(client->key, sizeof(client->key), "%s-%u", options->prefix, options->one ? 0 : id);
	if (getrandom(&client->seed, sizeof(client->seed), 0) != sizeof(client->seed))
		bench_die("no random numbers");
}

/* Appends a command for all servers. A single server gets it when the reply is read. */
static void command_append(struct client *client, int argc, const char **argv)
{
	for (unsigned i = 0; i < client->n_servers; i++)
		redisAppendCommandArgv(client->servers[i], argc, argv, NULL);
}

static void commands_write(struct client *client)
{
	for (unsigned i = 0; client->n_servers > 1 && i < client->n_servers; i++) {
		int done = 0;

		while (!done)
			if (redisBufferWrite(client->servers[i], &done) != REDIS_OK)
				bench_die("Redis: %s", client->servers[i]->errstr);
	}
}

static void acquire_append(struct client *client)
{
	const char *argv[] = {"SET", client->key, client->lock, "NX", "PX", ttl_ms};

	lock_make(client);
	command_append(client, 6, argv);
}

static void release_append(struct client *client)
{
	const char *argv[] = {"EVALSHA", client->release_sha, "1", client->key, client->lock};

	command_append(client, 5, argv);
}

/* Reads the replies of all servers. Return: whether a majority succeeded. */
static bool command_worked(struct client *client)
{
	unsigned n = 0;

	commands_write(client);
	for (unsigned i = 0; i < client->n_servers; i++) {
		redisReply *reply = reply_get(client->servers[i]);

		n += reply->type == REDIS_REPLY_STATUS || reply->integer > 0;
		freeReplyObject(reply);
	}
	return n > client->n_servers / 2;
}

static void acquire(struct client *client)
{
	acquire_append(client);
	while (!command_worked(client)) {
		if (!client->options->one)
			bench_die("%s is locked by somebody else", client->key);
		/* Remove the values that a minority has stored. */
		if (client->n_servers > 1) {
			release_append(client);
			command_worked(client);
		}
		usleep(POLL_US);
		acquire_append(client);
	}
}

/* For one server, and a lock that nobody else wants. */
static void acquire_and_wait(struct client *client)
{
	const char *argv[] = {"WAIT", "1", "10000"};

	acquire_append(client);
	command_append(client, 3, argv);
	if (!command_worked(client))
		bench_die("%s is locked by somebody else", client->key);
	if (!command_worked(client))
		bench_die("no replica has confirmed %s", client->key);
}

static void release(struct client *client)
{
	release_append(client);
	if (!command_worked(client))
		bench_die("%s was not locked any more", client->key);
}

static void run(struct bench_thread *thread)
{
	const bool waits = strcmp(thread->options->calls, "wait") == 0;
	struct client client = {0};

	client_open(&client, thread->options, thread->index);
	bench_go();
	do {
		const uint64_t begin_ns = bench_now_ns();

		if (waits)
			acquire_and_wait(&client);
		else
			acquire(&client);
		release(&client);
		bench_count(thread, begin_ns);
	} while (bench_goes_on());
	for (unsigned i = 0; i < client.n_servers; i++)
		redisFree(client.servers[i]);
}

int main(int argc, char **argv)
{
	return bench_main(argc, argv, run);
}
