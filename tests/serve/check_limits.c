/* SPDX-License-Identifier: MIT */
/*
 * Each limit is reached by a hostile client. Meanwhile another client acquires and releases its own
 * mutex, and must be served within 100 ms (promise 10).
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/serve/bystander.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"

enum {
	SERVED_MS = 100,
	MANY = 1000,
	N_USING = 4, /* clients that hold MANY names each */
};

static struct redis_server redis; /* for limits that need it */

/* ------------------------------------------------------------------ reaching limits */
/* Sends n lines at once. `format` may contain the number of the line twice. */
static void say_many(struct client *client, const char *format, int from, int n)
{
	char *text = malloc((size_t)n * 600), *end = text;

	for (int i = from; i < from + n; i++) {
		end += sprintf(end, format, i, i); /* NOLINT: the formats are constants */
		*end++ = '\n';
	}
	say_bytes(client, text, (size_t)(end - text));
	free(text);
}

/* Reads n replies. Return: how many refuse a request for this limit. */
static int hear_many(struct client *client, int n, const char *limit)
{
	int n_refused = 0;

	while (n-- > 0) {
		const char *line = hear(client);

		if (strstr(line, "ERR limit ") && strstr(line, limit))
			n_refused++;
	}
	return n_refused;
}

/* Sends the same bytes again and again for this time. Ends early if the connection is closed. */
static void flood(struct client *client, const char *bytes, size_t len, int ms)
{
	const long long until_ms = now_ms() + ms;

	while (now_ms() < until_ms) {
		if (send(client->fd, bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL) >= 0)
			continue;
		if (errno != EAGAIN)
			return;
		usleep(1000);
	}
}

/* Connects for this time, and asserts that each connection is refused. @connect: as which user */
static void knock(struct daemon *daemon, struct client *(*connect)(struct daemon *),
		  const char *limit, int ms)
{
	const long long until_ms = now_ms() + ms;
	char pattern[80];

	snprintf(pattern, sizeof(pattern), "ERR limit %s*", limit);
	while (now_ms() < until_ms) {
		struct client *client1 = connect(daemon);

		expect(client1, pattern);
		expect_eof(client1);
		client_close(client1);
	}
}

static struct client *connect_many(struct daemon *daemon, struct client **clients, int n)
{
	for (int i = 0; i < n; i++) {
		clients[i] = client_connect(daemon);
		say(clients[i], "PING");
		expect(clients[i], "OK");
	}
	return clients[0];
}

static void close_many(struct client **clients, int n)
{
	while (n > 0)
		client_close(clients[--n]);
}

static void fill_clients(struct daemon *daemon)
{
	struct client *clients[20], *root;

	for (int i = 0; i < 19; i++) /* the 20th is the bystander */
		clients[i] = client_connect_limited(daemon);
	free(acquire(clients[0], "fam-0"));
	knock(daemon, client_connect_limited, "max_clients: 20", 200);
	/* Root may connect, to break their locks. */
	if (geteuid() == 0) {
		root = client_connect(daemon);
		say(root, "BREAK fam-0");
		expect(root, "OK");
		client_close(root);
	}
	close_many(clients, 19);
}

static void fill_clients_of_user(struct daemon *daemon)
{
	struct client *client1, *client2;

	client1 = client_connect_limited(daemon);
	say(client1, "PING");
	expect(client1, "OK");
	knock(daemon, client_connect_limited, "max_clients_per_user", 200);
	/* Another user may connect. */
	client2 = client_connect_as(daemon, ANOTHER_USER, A_USER, A_GROUP);
	say(client2, "PING");
	expect(client2, "OK");
	client_close(client1);
	client_close(client2);
}

static void fill_locks(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon);

	say_many(client1, "@%d ACQUIRE fam-%d", 0, 2 * MANY);
	ck_assert_int_eq(hear_many(client1, 2 * MANY, "max_locks_per_client"), 2 * MANY - 1024);
	client_close(client1);
}

/* Such locks count for the user, since they outlive the connection. */
static void fill_locks_of_nobody(struct daemon *daemon)
{
	int n_refused = 0;

	for (int i = 0; i < 4; i++) {
		struct client *client1 = client_connect_limited(daemon);

		say_many(client1, "@%d ACQUIRE fam-%d owner=none ttl=5000", i * MANY, MANY);
		n_refused += hear_many(client1, MANY, "max_locks_per_client");
		client_close(client1);
	}
	/* On a slow machine the first leases end before the last requests. */
	ck_assert_int_gt(n_refused, 0);
	ck_assert_int_le(n_refused, 4 * MANY - 1024);
}

static void fill_notes(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon);
	char format[400], note[257];

	memset(note, 'n', 256);
	note[256] = '\0';
	snprintf(format, sizeof(format), "@%%d ACQUIRE fam-%%d note=%s", note);
	say_many(client1, format, 0, 2 * MANY);
	ck_assert_int_eq(hear_many(client1, 2 * MANY, "max_locks_per_client"), 2 * MANY - 1024);
	client_close(client1);
}

static void fill_pending(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon), *client2 = client_connect(daemon);

	free(acquire(client1, "fam-0"));
	say_many(client2, "@%d ACQUIRE fam-0 wait=forever", 0, 2 * MANY);
	ck_assert_int_eq(hear_many(client2, 2 * MANY - 500, "max_pending_per_client"),
			 2 * MANY - 500);
	client_close(client2);
	client_close(client1);
}

static void fill_waiters(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon), *waiters[10],
		      *late = client_connect(daemon);

	free(acquire(client1, "fam-0"));
	connect_many(daemon, waiters, 10);
	for (int i = 0; i < 10; i++) {
		/* EXTEND is refused at once: all requests before it are in the queue. */
		say_many(waiters[i], "@%d ACQUIRE fam-0 wait=forever", 0, MANY);
		say(waiters[i], "@x EXTEND fam-0 x");
		expect(waiters[i], "@x ERR *");
	}
	say_many(late, "@%d ACQUIRE fam-0 wait=forever", 0, MANY);
	ck_assert_int_eq(hear_many(late, MANY, "max_waiters"), MANY);
	/* All of these waiters leave at once. */
	close_many(waiters, 10);
	client_close(late);
	client_close(client1);
}

static void fill_output(struct daemon *daemon)
{
	static const char line[] = "INFO fam-0\n";
	char batch[100 * (sizeof(line) - 1)];

	for (size_t i = 0; i < sizeof(batch); i++)
		batch[i] = line[i % (sizeof(line) - 1)];
	for (int i = 0; i < 2; i++) {
		struct client *client1 = client_connect(daemon);

		free(acquire(client1, "fam-%d", i));
		flood(client1, batch, sizeof(batch), 500);
		client_close(client1);
	}
}

static void fill_line(struct daemon *daemon)
{
	static char much[1 << 20];

	memset(much, 'x', sizeof(much));
	for (int i = 0; i < 20; i++) {
		struct client *client1 = client_connect(daemon);

		flood(client1, much, sizeof(much), 100);
		client_close(client1);
	}
}

/* The daemon reads nothing behind a waiting request, so only the socket buffers fill up. */
static void fill_input(struct daemon *daemon)
{
	static char much[1 << 16];
	struct client *client1 = client_connect(daemon), *client2 = client_connect(daemon);

	for (size_t i = 0; i + 5 < sizeof(much); i += 5)
		memcpy(much + i, "PING\n", 5);
	free(acquire(client1, "fam-0"));
	say(client2, "ACQUIRE fam-0 wait=forever");
	flood(client2, much, sizeof(much) / 5 * 5, 300);
	client_close(client2);
	client_close(client1);
}

static void fill_descriptors(struct daemon *daemon)
{
	struct client *clients[64], *client3;
	struct rlimit few;
	int n = 0;

	ck_assert_int_eq(prlimit(daemon->pid, RLIMIT_NOFILE, NULL, &few), 0);
	few.rlim_cur = 40;
	ck_assert_int_eq(prlimit(daemon->pid, RLIMIT_NOFILE, &few, NULL), 0);
	for (n = 0; n < 64; n++) {
		clients[n] = client_connect(daemon);
		/* The daemon may refuse the connection before it reads this. */
		send(clients[n]->fd, "PING\n", 5, MSG_NOSIGNAL);
		if (strncmp(hear(clients[n]), "OK", 2) != 0)
			break;
	}
	ck_assert_int_lt(n, 64);
	/* Each further connection is refused at once with the reason. */
	knock(daemon, client_connect, "RLIMIT_NOFILE", 200);
	/* Some descriptors are reserved for stores, which connect when they are needed. */
	say(clients[0], "ACQUIRE redis");
	expect(clients[0], "OK *");
	client_close(clients[n]);
	say(clients[--n], "QUIT");
	expect(clients[n], "OK");
	expect_eof(clients[n]);
	client_close(clients[n]);
	client3 = client_connect(daemon);
	say(client3, "PING");
	expect(client3, "OK");
	client_close(client3);
	close_many(clients, n);
}

/* Each process that owns locks needs a descriptor. */
static void fill_processes(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon);
	struct rlimit few;
	pid_t pids[64];
	int n;

	ck_assert_int_eq(prlimit(daemon->pid, RLIMIT_NOFILE, NULL, &few), 0);
	few.rlim_cur = 40;
	ck_assert_int_eq(prlimit(daemon->pid, RLIMIT_NOFILE, &few, NULL), 0);
	for (n = 0; n < 64; n++) {
		pids[n] = fork();
		if (pids[n] == 0) {
			for (;;)
				pause();
		}
		say(client1, "ACQUIRE fam-%d owner=pid:%d", n, (int)pids[n]);
		if (strncmp(hear(client1), "OK", 2) != 0)
			break;
	}
	ck_assert_int_lt(n, 64);
	ck_assert_msg(strncmp(client1->line, "ERR limit RLIMIT_NOFILE", 23) == 0, "%s",
		      client1->line);
	say(client1, "ACQUIRE redis");
	expect(client1, "OK *");
	for (; n >= 0; n--) {
		kill(pids[n], SIGKILL);
		waitpid(pids[n], NULL, 0);
	}
	client_close(client1);
}

/* Makes LIST long: each client acquires MANY names. */
static void use_names(struct daemon *daemon, struct client **clients, int n)
{
	connect_many(daemon, clients, n);
	for (int i = 0; i < n; i++) {
		say_many(clients[i], "@%d ACQUIRE fam-%d", i * MANY, MANY);
		ck_assert_int_eq(hear_many(clients[i], MANY, "x"), 0);
	}
}

static void list_without_reading(struct daemon *daemon)
{
	struct client *clients[N_USING], *client1 = client_connect(daemon);

	use_names(daemon, clients, N_USING);
	say_many(client1, "@%d LIST", 0, MANY);
	daemon_await_idle(daemon); /* some replies wait in the daemon meanwhile */
	client_close(client1);
	close_many(clients, N_USING);
}

/* LIST finds nothing, so no output limit ends the search. */
static void list_what_is_not_there(struct daemon *daemon)
{
	struct client *clients[N_USING], *client1 = client_connect(daemon);

	use_names(daemon, clients, N_USING);
	say_many(client1, "@%d LIST *x", 0, MANY / 10);
	for (int i = 0; i < MANY / 10; i++)
		expect(client1, "@* OK 0");
	client_close(client1);
	close_many(clients, N_USING);
}

/* The daemon forgets names that are not in use. */
static void ask_for_many_names(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon);

	for (int i = 0; i < 40; i++) {
		say_many(client1, "@%d EXISTS fam-%d", i * MANY, MANY);
		ck_assert_int_eq(hear_many(client1, MANY, "x"), 0);
	}
	client_close(client1);
}

/* Commands without an answer leave cleanups behind. There is a limit for them. */
static void leave_tasks(struct daemon *daemon)
{
	struct client *client1 = client_connect(daemon);
	const long long until_ms = now_ms() + 2000;
	int n = 0;

	free(acquire(client1, "redis"));
	redis_server_pause(&redis);
	while (now_ms() < until_ms) {
		say_many(client1, "@%d ACQUIRE hung-%d", n, MANY);
		for (int i = 0; i < MANY; i++)
			expect(client1, "@* ERR unavailable *");
		n += MANY;
	}
	redis_server_resume(&redis);
	client_close(client1);
	/* All cleanups are done in the end. */
	while (redis_server_ask_integer(&redis, "EVAL %s 0",
					"return #redis.call('KEYS', 'red_mutex_lock*[0-9]')") > 0)
		usleep(10000);
}

static void come_and_go(struct daemon *daemon)
{
	const long long until_ms = now_ms() + 300;

	while (now_ms() < until_ms) {
		struct client *client1 = client_connect(daemon);

		say(client1, "ACQUIRE fam-0 wait=forever");
		client_close(client1);
	}
}

static void ask_for_stats(struct daemon *daemon)
{
	static const char line[] = "STATS\n";
	char batch[100 * (sizeof(line) - 1)];
	struct client *clients[N_USING], *client1 = client_connect(daemon);

	use_names(daemon, clients, N_USING);
	for (size_t i = 0; i < sizeof(batch); i++)
		batch[i] = line[i % (sizeof(line) - 1)];
	flood(client1, batch, sizeof(batch), 300);
	client_close(client1);
	close_many(clients, N_USING);
}

/* ------------------------------------------------------------------ connections of one user */
/* The connections send the same request again and again, and most read the replies. */
enum { CROWD = 300, CROWD_MS = 400, CROWD_LINES = 100 };

struct member {
	struct client *client;
	char *text; /* what it sends; owned */
	size_t len, said;
};

/* Prepares the lines that a connection sends, each with a tag. @format: gets `number` and `lock` */
static void member_prepare(struct member *member, const char *format, int number, const char *lock)
{
	char *end;

	member->text = malloc(CROWD_LINES * 160);
	end = member->text;
	for (int i = 0; i < CROWD_LINES; i++) {
		end += sprintf(end, "@%d ", i);
		end += sprintf(end, format, number, lock); /* NOLINT: the formats are constants */
		*end++ = '\n';
	}
	member->len = (size_t)(end - member->text);
}

static void member_go_on(struct member *member, bool reads)
{
	static char heard[65536];
	ssize_t n;

	do {
		n = send(member->client->fd, member->text + member->said,
			 member->len - member->said, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (n > 0)
			member->said = (member->said + (size_t)n) % member->len;
	} while (n > 0);
	while (reads && recv(member->client->fd, heard, sizeof(heard), MSG_DONTWAIT) > 0)
		;
}

static void crowd(struct daemon *daemon, const char *format, bool reads)
{
	static struct member members[CROWD];
	long long until_ms;

	for (int i = 0; i < CROWD; i++) {
		struct client *client1 = client_connect_as(daemon, A_USER, A_USER, A_GROUP);
		char *lock = acquire(client1, "fam-x%d", i);

		members[i] = (struct member){.client = client1};
		member_prepare(&members[i], format, i, lock);
		free(lock);
	}
	until_ms = now_ms() + CROWD_MS;
	while (now_ms() < until_ms) {
		for (int i = 0; i < CROWD; i++)
			member_go_on(&members[i], reads);
		usleep(1000);
	}
	for (int i = 0; i < CROWD; i++) {
		client_close(members[i].client);
		free(members[i].text);
	}
}

static void crowd_pings(struct daemon *daemon)
{
	crowd(daemon, "PING", true);
}

static void crowd_tries(struct daemon *daemon)
{
	crowd(daemon, "ACQUIRE fam-x%d", true);
}

static void crowd_extends(struct daemon *daemon)
{
	crowd(daemon, "EXTEND fam-x%d %s", true);
}

static void crowd_infos_unread(struct daemon *daemon)
{
	crowd(daemon, "INFO fam-x%d", false);
}

static void crowd_stats(struct daemon *daemon)
{
	struct client *clients[N_USING];

	use_names(daemon, clients, N_USING);
	crowd(daemon, "STATS", true);
	close_many(clients, N_USING);
}

static void crowd_lists(struct daemon *daemon)
{
	struct client *clients[N_USING];

	use_names(daemon, clients, N_USING);
	crowd(daemon, "LIST", true);
	close_many(clients, N_USING);
}

/* Releases unknown strings at a store that does not answer. */
static void crowd_releases(struct daemon *daemon)
{
	redis_server_pause(&redis);
	crowd(daemon, "RELEASE hung-%d AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=", true);
	redis_server_resume(&redis);
}

static const struct limit {
	const char *name, *settings;
	void (*fill)(struct daemon *daemon);
	long grows_kib; /* how much the daemon may grow */
	bool redis;	/* needs a Redis */
} limits[] = {
	{"max_clients", "max_clients = 20\nsocket_mode = 0666", fill_clients, 1000, false},
	{"max_clients_per_user", "max_clients_per_user = 1\nsocket_mode = 0666",
	 fill_clients_of_user, 1000, false},
	{"max_locks_per_client", "", fill_locks, 8000, false},
	{"max_locks_per_client, owner=none", "socket_mode = 0666", fill_locks_of_nobody, 8000,
	 false},
	{"max_locks_per_client, notes", "", fill_notes, 8000, false},
	{"max_pending_per_client", "max_pending_per_client = 500", fill_pending, 4000, false},
	{"max_waiters", "max_waiters_per_user = 10000\nmax_locks_per_user = 30000", fill_waiters,
	 16000, false},
	{"max_output_bytes", "", fill_output, 4000, false},
	{"line length", "", fill_line, 1000, false},
	{"lines unread", "", fill_input, 1000, false},
	{"descriptors", "", fill_descriptors, 1000, true},
	{"descriptors, owner=pid", "", fill_processes, 1000, true},
	{"LIST unread", "", list_without_reading, 64000, false},
	{"LIST of nothing", "", list_what_is_not_there, 64000, false},
	{"STATS", "", ask_for_stats, 64000, false},
	{"names", "", ask_for_many_names, 9000, false},
	{"errands", "", leave_tasks, 64000, true},
	{"connections that come and go", "", come_and_go, 4000, false},
	{"a crowd, PING", "socket_mode = 0666", crowd_pings, 64000, false},
	{"a crowd, ACQUIRE", "socket_mode = 0666", crowd_tries, 64000, false},
	{"a crowd, EXTEND", "socket_mode = 0666", crowd_extends, 64000, false},
	{"a crowd, INFO unread", "socket_mode = 0666", crowd_infos_unread, 160000, false},
	{"a crowd, STATS", "socket_mode = 0666", crowd_stats, 64000, false},
	/* max_output_bytes_per_user, and the part that each connection is writing. */
	{"a crowd, LIST", "socket_mode = 0666", crowd_lists, 160000, false},
	{"a crowd, RELEASE", "socket_mode = 0666", crowd_releases, 64000, true},
};

enum { FIRST_CROWD = 18 };

/* ------------------------------------------------------------------ the tests */
/* Reaches a limit. Return: the longest time that the bystander had to wait. */
static long long longest_wait_us(const struct limit *limit, const char *sections)
{
	struct daemon *daemon = daemon_spawn(limit->settings, sections);
	struct client *mine = client_connect(daemon), *late;
	struct bystander other;
	long before_kib, grown_kib;

	say(mine, "PING");
	expect(mine, "OK");
	before_kib = process_rss_kib(daemon->pid);
	bystander_start(&other, daemon, mine);
	limit->fill(daemon);
	/* Closing the connections also takes time. A new one is answered after that. Unless it is
	 * root's, a limit may refuse it before it can send. */
	late = client_connect(daemon);
	send(late->fd, "PING\n", strlen("PING\n"), MSG_NOSIGNAL);
	hear(late);
	client_close(late);
	bystander_stop(&other);
	grown_kib = process_rss_kib(daemon->pid) - before_kib;
	ck_assert_msg(!IS_MEASURED || grown_kib <= limit->grows_kib,
		      "%s: the daemon grew by %ld KiB", limit->name, grown_kib);
	client_close(mine);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	return other.worst_us;
}

START_TEST(filling_a_limit_costs_others_nothing)
{
	const struct limit *limit = &limits[_i];
	char sections[400] = "[mutex other]\nkey = o\n[mutex fam-*]\nfence = no\n";
	long long worst_us;

	if (limit->fill == fill_clients_of_user)
		test_skip_unless_root();
	if (limit->redis) {
		if (!redis_server_installed())
			test_skip("redis-server is not installed");
		redis_server_start(&redis, false, NULL);
		snprintf(sections + strlen(sections), sizeof(sections) - strlen(sections),
			 "[mutex redis]\nurl = %s\nkey = {name}\n[mutex hung-*]\n"
			 "url = %s\nconnect_timeout_ms = 1000\ncommand_timeout_ms = 1000\n",
			 redis.unix_url, redis.unix_url);
	}
	worst_us = longest_wait_us(limit, sections);
	printf("%s: %lld us\n", limit->name, worst_us);
	if (limit->redis)
		redis_server_stop(&redis);
	ck_assert_msg(!IS_MEASURED || worst_us < SERVED_MS * 1000,
		      "%s: the other client waited for %lld us", limit->name, worst_us);
}
END_TEST

/* The limit covers every verb, so that one user cannot fill the daemon's memory. */
START_TEST(unanswered_commands_are_limited_for_each_user)
{
	static const char *const lines[] = {
		"@%d EXISTS hung-%d",
		"@%d INFO hung-%d",
		"@%d RELEASE hung-%d AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=",
	};
	struct client *clients[3], *root;
	struct daemon *daemon;
	char sections[300];

	test_skip_unless_root();
	if (!redis_server_installed())
		test_skip("redis-server is not installed");
	redis_server_start(&redis, false, NULL);
	snprintf(sections, sizeof(sections), "[mutex hung-*]\nurl = %s\n", redis.unix_url);
	daemon = daemon_spawn("socket_mode = 0666", sections);
	root = client_connect(daemon);
	say(root, "EXISTS hung-0");
	expect(root, "OK false");
	redis_server_pause(&redis);
	for (int i = 0; i < 3; i++) {
		clients[i] = client_connect_as(daemon, A_USER, A_USER, A_GROUP);
		say_many(clients[i], lines[_i], i * MANY, MANY);
		if (i == 2) /* all are refused, since those of the others are open */
			ck_assert_int_eq(hear_many(clients[i], MANY, "max_waiters_per_user"), MANY);
		say(clients[i], "@p PING");
		expect(clients[i], "@p OK");
	}
	say(root, "@x EXISTS hung-x");
	expect_silence(root, 20);
	redis_server_resume(&redis);
	expect(root, "@x OK false");
	close_many(clients, 3);
	client_close(root);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&redis);
}
END_TEST

/* Nobody would read the answers. */
START_TEST(nothing_is_looked_up_for_a_departed_client)
{
	struct daemon *daemon = daemon_spawn("", "[mutex fam-*]\nfence = no\n");
	struct client *clients[N_USING], *client1 = client_connect(daemon);
	long long before_us;

	use_names(daemon, clients, N_USING);
	say_many(client1, "@%d LIST", 0, MANY);
	say_many(client1, _i ? "@s%d STATS" : "LIST", 0, MANY);
	expect(client1, "@* ITEM *");
	/* Stopped, the daemon uses no time before it can see that the client is gone. */
	kill(daemon->pid, SIGSTOP);
	daemon_await_state(daemon, "T");
	client_close(client1);
	before_us = process_cpu_us(daemon->pid);
	kill(daemon->pid, SIGCONT);
	daemon_await_idle(daemon);
	/* Answering the open requests would take seconds. */
	ck_assert_int_lt(process_cpu_us(daemon->pid) - before_us, 300000);
	close_many(clients, N_USING);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_limits");
	TCase *tc = tcase_create("limits"), *crowds = tcase_create("crowds");

	suite_become_root();
	tcase_add_loop_test(tc, filling_a_limit_costs_others_nothing, 0, FIRST_CROWD);
	tcase_add_loop_test(tc, unanswered_commands_are_limited_for_each_user, 0, 3);
	tcase_add_loop_test(tc, nothing_is_looked_up_for_a_departed_client, 0, 2);
	tcase_set_timeout(tc, 60);
	suite_add_tcase(suite, tc);
	tcase_set_timeout(crowds, 60);
	/* The crowd needs another uid, and so root, since one user's connections share a budget. */
	if (geteuid() == 0)
		tcase_add_loop_test(crowds, filling_a_limit_costs_others_nothing, FIRST_CROWD,
				    ARRAY_SIZE(limits));
	else
		suite_skip("crowds", "needs root");
	suite_add_tcase(suite, crowds);
	return suite_run(suite);
}
