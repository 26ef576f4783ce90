/* SPDX-License-Identifier: MIT */
/* Plays a Redis server for tests. */
#include "config.h"

#include "fake_redis.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/failure.h"
#include "util/alloc.h"

const char fake_usual[] = "usual";
const char fake_silence[] = "";
const char fake_drop[] = "drop";

struct fake_client {
	LIST_ENTRY(fake_client) entry;
	struct fake_redis *fake;
	int fd;
	unsigned id;
	struct event *event;
	/* Reads commands. They have the format of a reply that is an array of strings. */
	redisReader *reader;
	char *held; /* the text to send after the delay; NULL: none */
	struct event *timer;
	/* After MULTI: the replies for EXEC, one after the other. NULL: no transaction is open. */
	char *queued;
	unsigned n_queued;
	bool aborted;
};

bool fake_is(const redisReply *command, const char *verb)
{
	return strcasecmp(command->element[0]->str, verb) == 0;
}

static void fake_client_free(struct fake_client *client)
{
	LIST_REMOVE(client, entry);
	event_free(client->event);
	event_free(client->timer);
	close(client->fd);
	redisReaderFree(client->reader);
	free(client->held);
	free(client->queued);
	free(client);
}

static void fake_say_now(struct fake_client *client, const char *text)
{
	size_t len = strlen(text);
	ssize_t n = send(client->fd, text, len, MSG_NOSIGNAL);

	/* The client may have closed the connection. */
	ck_assert(n == (ssize_t)len || (n < 0 && (errno == EPIPE || errno == ECONNRESET)));
}

static void fake_timer_cb(evutil_socket_t, short, void *arg)
{
	struct fake_client *client = arg;
	char *held = client->held;

	client->held = NULL;
	fake_say_now(client, held);
	free(held);
}

static void fake_say(struct fake_client *client, const char *text)
{
	const int delay_ms = client->fake->delay_ms;
	struct timeval delay = {.tv_sec = delay_ms / 1000, .tv_usec = delay_ms % 1000 * 1000};
	char *held = client->held;

	if (delay_ms == 0) {
		fake_say_now(client, text);
		return;
	}
	client->held = xasprintf("%s%s", held ? held : "", text);
	if (!held)
		event_add(client->timer, &delay);
	free(held);
}

void fake_redis_say(struct fake_redis *fake, const char *text)
{
	struct fake_client *client;

	LIST_FOREACH (client, &fake->clients, entry)
		fake_say(client, text);
}

static void fake_say_bulk(struct fake_client *client, const char *text)
{
	char head[32];

	snprintf(head, sizeof(head), "$%zu\r\n", strlen(text));
	fake_say(client, head);
	fake_say(client, text);
	fake_say(client, "\r\n");
}

static void fake_say_usual(struct fake_client *client, const redisReply *command)
{
	struct fake_redis *fake = client->fake;
	const char *second = command->elements > 1 ? command->element[1]->str : "";
	char text[256];

	if (fake_is(command, "CLIENT") && strcasecmp(second, "ID") == 0) {
		snprintf(text, sizeof(text), ":%u\r\n", client->id);
		fake_say(client, text);
	} else if (fake_is(command, "CLIENT") && strcasecmp(second, "KILL") == 0) {
		fake_say(client, ":1\r\n");
	} else if (fake_is(command, "INFO")) {
		snprintf(text, sizeof(text),
			 "# %s\r\nredis_version:%s\r\nrun_id:%s\r\nrole:%s\r\nmaxmemory:0\r\n"
			 "connected_clients:%u\r\n%s",
			 second, fake->version, fake->run_id, fake->role, fake->n_clients,
			 fake->needs_replicas ? "min_slaves_good_slaves:0\r\n" : "");
		fake_say_bulk(client, text);
	} else if (fake_is(command, "SCRIPT")) {
		fake_say_bulk(client, "0123456789012345678901234567890123456789");
	} else if (fake_is(command, "EVALSHA") || fake_is(command, "EVAL")) {
		fake_say(client, ":0\r\n");
	} else if (fake_is(command, "GET")) {
		fake_say(client, "$-1\r\n");
	} else {
		fake_say(client, "+OK\r\n");
	}
}

/* Does the server refuse this command instead of queueing it? EXEC then aborts the transaction. */
static bool fake_declines(const char *answer)
{
	static const char *const words[] = {"-ASK ",	     "-MOVED ",	     "-TRYAGAIN ",
					    "-CLUSTERDOWN ", "-NOREPLICAS ", "-NOPERM ",
					    "-OOM "};

	for (size_t i = 0; i < ARRAY_SIZE(words); i++) {
		if (strncmp(answer, words[i], strlen(words[i])) == 0)
			return true;
	}
	return false;
}

static void fake_begin_transaction(struct fake_client *client)
{
	client->queued = xstrdup("");
	client->n_queued = 0;
	client->aborted = false;
	fake_say(client, "+OK\r\n");
}

/* @answer: exactly one RESP reply */
static void fake_queue(struct fake_client *client, const char *answer)
{
	char *longer;

	if (fake_declines(answer)) {
		client->aborted = true;
		fake_say(client, answer);
		return;
	}
	longer = xasprintf("%s%s", client->queued, answer == fake_usual ? ":0\r\n" : answer);
	free(client->queued);
	client->queued = longer;
	client->n_queued++;
	fake_say(client, "+QUEUED\r\n");
}

/* @answer: the reply to EXEC; fake_usual: the replies to the queued commands */
static void fake_end_transaction(struct fake_client *client, const char *answer)
{
	char head[16], *queued = client->queued;

	client->queued = NULL;
	snprintf(head, sizeof(head), "*%u\r\n", client->n_queued);
	if (answer != fake_usual) {
		fake_say(client, answer);
	} else if (client->aborted) {
		fake_say(client,
			 "-EXECABORT Transaction discarded because of previous errors.\r\n");
	} else {
		fake_say(client, head);
		fake_say(client, queued);
	}
	free(queued);
}

static void fake_count(struct fake_redis *fake, const redisReply *command)
{
	fake->n_commands++;
	fake->n_evalsha += fake_is(command, "EVALSHA");
	fake->n_eval += fake_is(command, "EVAL");
	if (fake_is(command, "CLIENT") && strcasecmp(command->element[1]->str, "KILL") == 0) {
		fake->n_kill++;
		snprintf(fake->killed, sizeof(fake->killed), "%s", command->element[3]->str);
	}
}

static bool fake_is_probe(const redisReply *command)
{
	return command->elements == 4 && strcmp(command->element[3]->str, "redmutexd") == 0 &&
	       (fake_is(command, "EVAL") || fake_is(command, "EVALSHA"));
}

/* Return: false if the connection was closed. */
static bool fake_command(struct fake_client *client, const redisReply *command)
{
	struct fake_redis *fake = client->fake;
	const char *answer = fake_usual;

	if (fake_is_probe(command) && !fake->answers_probes) {
		fake_say(client, ":0\r\n");
		return true;
	}
	fake_count(fake, command);
	if (fake->answer)
		answer = fake->answer(fake, command);
	if (answer == fake_drop) {
		fake_client_free(client);
		return false;
	}
	if (answer == fake_usual && fake_is(command, "MULTI"))
		fake_begin_transaction(client);
	else if (client->queued && fake_is(command, "EXEC"))
		fake_end_transaction(client, answer);
	else if (client->queued)
		fake_queue(client, answer);
	else if (answer == fake_usual)
		fake_say_usual(client, command);
	else
		fake_say(client, answer);
	return true;
}

static void fake_read_cb(evutil_socket_t fd, short, void *arg)
{
	static char bytes[1 << 20];
	struct fake_client *client = arg;
	ssize_t n = recv(fd, bytes, sizeof(bytes), 0);
	void *command = NULL;

	if (n <= 0) {
		fake_client_free(client);
		return;
	}
	client->fake->n_reads++;
	ck_assert_int_eq(redisReaderFeed(client->reader, bytes, (size_t)n), REDIS_OK);
	for (;;) {
		bool open;

		ck_assert_int_eq(redisReaderGetReply(client->reader, &command), REDIS_OK);
		if (!command)
			return;
		open = fake_command(client, command);
		freeReplyObject(command);
		if (!open)
			return;
	}
}

static void fake_accept_cb(evutil_socket_t fd, short, void *arg)
{
	struct fake_redis *fake = arg;
	struct fake_client *client = calloc(1, sizeof(*client));

	client->fake = fake;
	client->fd = accept4(fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	ck_assert_int_ge(client->fd, 0);
	client->id = ++fake->n_accepted;
	client->reader = redisReaderCreate();
	client->event =
		event_new(fake->base, client->fd, EV_READ | EV_PERSIST, fake_read_cb, client);
	event_add(client->event, NULL);
	client->timer = evtimer_new(fake->base, fake_timer_cb, client);
	LIST_INSERT_HEAD(&fake->clients, client, entry);
}

static void fake_init(struct fake_redis *fake, struct event_base *base)
{
	*fake = (struct fake_redis){
		.base = base,
		.run_id = "1111111111111111111111111111111111111111",
		.role = "master",
		.version = "7.2.4",
	};
	LIST_INIT(&fake->clients);
}

static void fake_listen(struct fake_redis *fake, const struct sockaddr *address, socklen_t len)
{
	const int yes = 1;

	fake->fd = socket(address->sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	ck_assert_int_ge(fake->fd, 0);
	/* fake_redis_come_back() binds the same port again. */
	ck_assert_int_eq(setsockopt(fake->fd, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof(yes)), 0);
	ck_assert_int_eq(bind(fake->fd, address, len), 0);
	ck_assert_int_eq(listen(fake->fd, 64), 0);
	fake->event = event_new(fake->base, fake->fd, EV_READ | EV_PERSIST, fake_accept_cb, fake);
	event_add(fake->event, NULL);
}

void fake_redis_come_back(struct fake_redis *fake)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(fake->port)};

	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	fake_listen(fake, (struct sockaddr *)&address, sizeof(address));
}

void fake_redis_start_tcp(struct fake_redis *fake, struct event_base *base)
{
	struct sockaddr_in address;
	socklen_t len = sizeof(address);

	fake_init(fake, base);
	fake_redis_come_back(fake);
	ck_assert_int_eq(getsockname(fake->fd, (struct sockaddr *)&address, &len), 0);
	fake->port = ntohs(address.sin_port);
	snprintf(fake->url, sizeof(fake->url), "redis://127.0.0.1:%d", fake->port);
}

void fake_redis_start_beside(struct fake_redis *fake, struct event_base *base, int port)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};

	fake_init(fake, base);
	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
	fake_listen(fake, (struct sockaddr *)&address, sizeof(address));
}

void fake_redis_start(struct fake_redis *fake, struct event_base *base)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};

	fake_init(fake, base);
	strcpy(fake->dir, "/tmp/redmutexd-fake-XXXXXX");
	ck_assert_ptr_nonnull(mkdtemp(fake->dir));
	snprintf(fake->path, sizeof(fake->path), "%s/sock", fake->dir);
	snprintf(fake->url, sizeof(fake->url), "unix://%s", fake->path);
	strcpy(address.sun_path, fake->path);
	fake_listen(fake, (struct sockaddr *)&address, sizeof(address));
}

void fake_redis_hang_up(struct fake_redis *fake)
{
	while (!LIST_EMPTY(&fake->clients))
		fake_client_free(LIST_FIRST(&fake->clients));
}

void fake_redis_go_away(struct fake_redis *fake)
{
	fake_redis_hang_up(fake);
	event_free(fake->event);
	close(fake->fd);
}

void fake_redis_stop(struct fake_redis *fake)
{
	fake_redis_go_away(fake);
	if (*fake->dir) {
		unlink(fake->path);
		rmdir(fake->dir);
	}
}
