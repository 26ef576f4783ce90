/* SPDX-License-Identifier: MIT */
/*
 * Upgrades under load, with many clients, and over many servers: nothing is lost, and no lock is
 * granted twice (promise 8).
 */
#include "config.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "proto/basics.h"
#include "tests/support/suite.h"
#include "upgrades.h"

/* ------------------------------------------------------------------ under load */

enum { N_LOADERS = 64, N_MUTEXES = 16, N_UPGRADES = 8, N_QUEUE = N_UPGRADES };

static struct load {
	atomic_bool stop;
	atomic_int holders[N_MUTEXES];
	atomic_llong fences[N_MUTEXES];
	atomic_ulong n_pairs, n_connects;
	atomic_long most_us; /* the longest that an answer took which nobody had to wait for */
	pthread_mutex_t lock;
	char failure[256]; /* the first */
} load;

static void load_fail(const char *what, const char *line)
{
	pthread_mutex_lock(&load.lock);
	if (!*load.failure)
		snprintf(load.failure, sizeof(load.failure), "%s: %.150s", what, line);
	pthread_mutex_unlock(&load.lock);
	load.stop = true;
}

static int load_connect(void)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	strcpy(address.sun_path, daemon_->socket_path);
	if (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0) {
		load_fail("connect", strerror(errno));
		close(fd);
		return -1;
	}
	return fd;
}

/* Says a line and hears one. Return: false when the connection has ended. */
static bool load_ask(int fd, const char *request, char *reply, size_t size)
{
	struct pollfd poll_fd = {.fd = fd, .events = POLLIN};
	const size_t len = strlen(request);
	size_t n = 0;

	if (send(fd, request, len, MSG_NOSIGNAL) != (ssize_t)len)
		return false;
	while (n == 0 || reply[n - 1] != '\n') {
		ssize_t got = poll(&poll_fd, 1, 20000) > 0 ? read(fd, reply + n, size - 1 - n) : -1;

		if (got <= 0)
			return false;
		n += (size_t)got;
	}
	reply[n - 1] = '\0';
	return true;
}

static long long now_us(void)
{
	struct timespec now;

	clock_gettime(CLOCK_MONOTONIC, &now);
	return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

static bool load_pair(int fd, int mutex)
{
	char request[128], reply[512], lock[64];
	long long fence;
	long us;

	snprintf(request, sizeof(request), "ACQUIRE fam-%d wait=20000\n", mutex);
	if (!load_ask(fd, request, reply, sizeof(reply)) ||
	    sscanf(reply, "OK %63s ttl=%*d fence=%lld", lock, &fence) != 2) {
		load_fail("ACQUIRE", reply);
		return false;
	}
	if (atomic_fetch_add(&load.holders[mutex], 1) != 0)
		load_fail("two hold it", reply);
	if (fence <= load.fences[mutex])
		load_fail("the fence does not grow", reply);
	load.fences[mutex] = fence;
	atomic_fetch_sub(&load.holders[mutex], 1);
	snprintf(request, sizeof(request), "RELEASE fam-%d %s\n", mutex, lock);
	us = -(long)now_us();
	if (!load_ask(fd, request, reply, sizeof(reply)) || strcmp(reply, "OK") != 0) {
		load_fail("RELEASE", reply);
		return false;
	}
	us += (long)now_us();
	if (us > load.most_us)
		load.most_us = us;
	load.n_pairs++;
	return true;
}

static void *loader(void *arg)
{
	const int mutex = (int)(intptr_t)arg % N_MUTEXES, fd = load_connect();

	while (!load.stop && fd >= 0 && load_pair(fd, mutex))
		;
	close(fd);
	return NULL;
}

/* Comes anew again and again. */
static void *connector(void *arg)
{
	char reply[512];

	while (!load.stop) {
		int fd = load_connect();

		if (fd >= 0 &&
		    (!load_ask(fd, "PING\n", reply, sizeof(reply)) || strcmp(reply, "OK") != 0))
			load_fail("PING", "no answer");
		close(fd);
		load.n_connects++;
		poll(NULL, 0, 1);
	}
	return arg;
}

static void upgrade_under_load(void)
{
	struct client *queue[N_QUEUE + 1];
	pthread_t threads[N_LOADERS + 1];
	char *lock;
	long most_us;

	memset(&load, 0, sizeof(load));
	pthread_mutex_init(&load.lock, NULL);
	for (int i = 0; i <= N_QUEUE; i++) {
		queue[i] = client_connect(daemon_);
		say(queue[i], "ACQUIRE q wait=forever");
		if (i > 0)
			await_waiters(client1, "q", (unsigned)i);
	}
	for (int i = 0; i < N_LOADERS; i++)
		ck_assert_int_eq(pthread_create(&threads[i], NULL, loader, (void *)(intptr_t)i), 0);
	ck_assert_int_eq(pthread_create(&threads[N_LOADERS], NULL, connector, NULL), 0);
	for (int i = 0; i < N_UPGRADES && !load.stop; i++) {
		const char *reply = expect(queue[i], "OK * ttl=*");

		/* The next in the queue gets it while the program is replaced. */
		lock = strndup(reply + 3, strcspn(reply + 3, " "));
		kill(daemon_->pid, SIGUSR2);
		poll(NULL, 0, i * 3);
		say(queue[i], "RELEASE q %s", lock);
		expect(queue[i], "OK");
		free(lock);
		await_log_count(pause_text, (unsigned)i + 1);
	}
	load.stop = true;
	for (int i = 0; i <= N_LOADERS; i++)
		pthread_join(threads[i], NULL);
	ck_assert_msg(!*load.failure, "%s", load.failure);
	expect(queue[N_QUEUE], "OK * ttl=*");
	for (int i = 0; i <= N_QUEUE; i++)
		client_close(queue[i]);
	ck_assert_uint_eq(count_log(pause_text, &most_us), N_UPGRADES);
	fprintf(stderr,
		"%d upgrades: %lu pairs, %lu new connections; the longest pause %ld us, the "
		"slowest RELEASE %ld us\n",
		N_UPGRADES, load.n_pairs, load.n_connects, most_us, load.most_us);
	ck_assert_uint_gt(load.n_pairs, 100);
}

START_TEST(upgrades_under_load_lose_nothing)
{
	upgrade_under_load();
}
END_TEST

START_TEST(upgrades_under_load_lose_nothing_in_memory)
{
	begin_upgrades("local:");
	upgrade_under_load();
	end_upgrades();
}
END_TEST

/* ------------------------------------------------------------------ with many clients */

/* REDMUTEX_TEST_CLIENTS asks for more: 9900 are the default of max_clients, less some. */
static int many_clients(void)
{
	const char *asked = getenv("REDMUTEX_TEST_CLIENTS");
	const int n = asked ? atoi(asked) : 600;
	struct rlimit limit;

	ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &limit), 0);
	limit.rlim_cur = limit.rlim_max;
	ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &limit), 0);
	ck_assert_uint_ge(limit.rlim_max, (rlim_t)n + 300);
	return n;
}

/* Reads that many lines, each of which has to begin so. */
static void hear_lines(struct client *client, unsigned n, const char *begin)
{
	while (n-- > 0) {
		if (strncmp(hear(client), begin, strlen(begin)) != 0)
			ck_abort_msg("heard \"%s\"", client->line);
	}
}

/* The unread replies are much larger than the daemon's own state. */
START_TEST(clients_that_read_nothing_do_not_block_an_upgrade)
{
	enum { N = 100, ROUNDS = 20, LINES = 100, UNREAD_KIB = 300 };
	static const char line[] = "INFO a\n";
	struct client *clients[N];
	char lines[LINES * (sizeof(line) - 1)];
	const long long until_ms = now_ms() + 10LL * HARNESS_WAIT_MS;
	long most_us;

	for (size_t i = 0; i < sizeof(lines); i++)
		lines[i] = line[i % (sizeof(line) - 1)];
	begin_upgrades("local:");
	free(acquire(client1, "a note=%0200d", 0));
	for (int i = 0; i < N; i++)
		clients[i] = client_connect(daemon_);
	for (int round = 0; round < ROUNDS; round++) {
		for (int i = 0; i < N; i++)
			say_bytes(clients[i], lines, sizeof(lines));
	}
	AWAIT_BY(until_ms, process_rss_kib(daemon_->pid) >= N * UNREAD_KIB, nap_ms(10),
		 "timed out");
	upgrade();
	upgrade();
	for (int i = 0; i < N; i++) {
		hear_lines(clients[i], ROUNDS * LINES, "OK locked=true ");
		client_close(clients[i]);
	}
	count_log(pause_text, &most_us);
	fprintf(stderr, "an upgrade with %d KiB unread: a pause of %ld us\n", N * UNREAD_KIB,
		most_us);
	end_upgrades();
}
END_TEST

START_TEST(many_clients_keep_their_locks_and_requests)
{
	const int n = many_clients();
	char **locks = calloc((size_t)n, sizeof(*locks));
	struct client **clients = calloc((size_t)n, sizeof(*clients));
	long most_us;

	begin_upgrades("local:");
	for (int i = 0; i < n; i++) {
		clients[i] = client_connect(daemon_);
		/* For as long as all of it may take on a busy machine. */
		locks[i] = acquire(clients[i], "fam-%d ttl=600000", i);
	}
	/* One waits for another, and of the third half a line is there. */
	for (int i = 0; i + 2 < n; i += 3) {
		say(clients[i + 1], "ACQUIRE fam-%d wait=forever ttl=600000", i);
		say_bytes(clients[i + 2], "EXIST", 5);
	}
	await_waiters(client1, "fam-0", 1);
	upgrade();
	for (int i = 0; i + 2 < n; i += 3) {
		say(clients[i + 2], "S fam-%d", i + 2);
		expect(clients[i + 2], "OK true");
		say(clients[i], "RELEASE fam-%d %s", i, locks[i]);
		expect(clients[i], "OK");
		expect(clients[i + 1], "OK * ttl=*");
		say(clients[i + 2], "RELEASE fam-%d %s", i + 2, locks[i + 2]);
		expect(clients[i + 2], "OK");
	}
	count_log(pause_text, &most_us);
	fprintf(stderr, "an upgrade with %d clients: a pause of %ld us\n", n, most_us);
	for (int i = 0; i < n; i++) {
		client_close(clients[i]);
		free(locks[i]);
	}
	free(clients);
	free(locks);
	end_upgrades();
}
END_TEST

/* Locks to which nothing happens are taken over after the others: see core/data/backlog.h. */
START_TEST(many_holders_keep_their_locks_until_they_release_or_exit)
{
	const int n = many_clients() / 3 * 3;
	char **locks = calloc((size_t)n, sizeof(*locks));
	struct client **clients = calloc((size_t)n, sizeof(*clients));

	begin_upgrades("local:");
	for (int i = 0; i < n; i++) {
		clients[i] = client_connect(daemon_);
		locks[i] = acquire(clients[i], "fam-%d ttl=600000", i);
	}
	upgrade();
	upgrade();
	for (int i = 0; i < n; i += 3)
		client_close(clients[i]);
	for (int i = 0; i < n; i += 3) {
		say(client1, "ACQUIRE fam-%d wait=10000", i);
		expect(client1, "OK * ttl=*");
		say(clients[i + 1], "RELEASE fam-%d %s", i + 1, locks[i + 1]);
		expect(clients[i + 1], "OK");
		say(client1, "ACQUIRE fam-%d", i + 2);
		expect(client1, "ERR already_locked *");
	}
	for (int i = 0; i < n; i++) {
		if (i % 3 != 0)
			client_close(clients[i]);
		free(locks[i]);
	}
	free(clients);
	free(locks);
	end_upgrades();
}
END_TEST

/* ------------------------------------------------------------------ over stores of many servers */

enum { N_SERVERS = 3 };

static struct redis_server servers[N_SERVERS], sentinel;
static char url[256];

static void servers_start(const char *const *args)
{
	for (int i = 0; i < N_SERVERS; i++)
		redis_server_start(&servers[i], args != NULL, args);
}

static void start_quorum(void)
{
	servers_start(NULL);
	snprintf(url, sizeof(url), "%s\n\t%s\n\t%s", servers[0].unix_url, servers[1].unix_url,
		 servers[2].unix_url);
}

static void start_sentinel(void)
{
	servers_start((const char *[]){NULL});
	redis_server_start_sentinel(&sentinel, false, NULL);
	redis_server_ask(&sentinel, "SENTINEL MONITOR mymaster 127.0.0.1 %d 1", servers[0].port);
	snprintf(url, sizeof(url), "redis-sentinel://127.0.0.1:%d/mymaster", sentinel.port);
}

static void start_cluster(void)
{
	char command[256];

	servers_start((const char *[]){"--cluster-enabled", "yes", NULL});
	snprintf(command, sizeof(command),
		 "redis-cli --cluster create 127.0.0.1:%d 127.0.0.1:%d 127.0.0.1:%d --cluster-yes "
		 ">/dev/null",
		 servers[0].port, servers[1].port, servers[2].port);
	ck_assert_int_eq(system(command), 0);
	snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,127.0.0.1:%d", servers[0].port,
		 servers[1].port);
}

static void (*const starts[])(void) = {start_quorum, start_sentinel, start_cluster};

START_TEST(upgrades_under_load_lose_nothing_over_many_servers)
{
	starts[_i]();
	begin_upgrades(url);
	/* It may have to find out who is there. */
	free(acquire(client1, "a wait=10000"));
	upgrade_under_load();
	end_upgrades();
	for (int i = 0; i < N_SERVERS; i++)
		redis_server_stop(&servers[i]);
	if (*sentinel.dir)
		redis_server_stop(&sentinel);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve upgrade load");
	TCase *tcase;

	tcase = tcase_create("memory");
	tcase_set_timeout(tcase, 300);
	tcase_add_test(tcase, upgrades_under_load_lose_nothing_in_memory);
	tcase_add_test(tcase, clients_that_read_nothing_do_not_block_an_upgrade);
	tcase_add_test(tcase, many_clients_keep_their_locks_and_requests);
	tcase_add_test(tcase, many_holders_keep_their_locks_until_they_release_or_exit);
	suite_add_tcase(suite, tcase);
	if (!redis_server_installed()) {
		suite_skip("with Redis", "redis-server is not installed");
		return suite_run(suite);
	}

	tcase = tcase_create("load");
	tcase_set_timeout(tcase, 180);
	tcase_add_checked_fixture(tcase, setup_upgrades, teardown_upgrades);
	tcase_add_test(tcase, upgrades_under_load_lose_nothing);
	suite_add_tcase(suite, tcase);

	tcase = tcase_create("many servers");
	tcase_set_timeout(tcase, 180);
	tcase_add_loop_test(tcase, upgrades_under_load_lose_nothing_over_many_servers, 0,
			    ARRAY_SIZE(starts));
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
