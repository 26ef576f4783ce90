/* SPDX-License-Identifier: MIT */
/*
 * A user with a thousand connections uses every request of the protocol as much as the limits
 * allow, and reads no replies. Others must not notice: the daemon needs little memory and answers
 * other clients, root can break the user's locks, and upgrades work.
 */
#include "config.h"

#include <dirent.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/serve/bystander.h"
#include "tests/support/harness.h"
#include "tests/support/stopwatch.h"
#include "tests/support/suite.h"

enum {
	N_CLIENTS = 1000,
	/* Five such users must need less than half of the unit's MemoryMax=, which is 1 GiB. */
	MEMORY_MAX_KIB = 512 * 1024 / 5,
	SERVED_MS = 100,
	BROKEN_MS = 1000,
	PAUSE_MS = 1000,
	SCRIPT_SIZE = 128 * 1024,
	PART = 16384,
	BATCH = 40,
	/* Connections, owners of locks, descriptors that came with requests, and some more. */
	DESCRIPTORS_MAX = N_CLIENTS + 2 * 1024 + 50,
};

static const char sections[] = "[mutex other]\nkey = o\n"
			       "[mutex held]\nkey = h\n"
			       "[mutex slots]\nkey = s\nslots = 64\n"
			       "[mutex shared]\nkey = r\n"
			       "[mutex fam-*]\nhold_seconds = 0\n";

/* A connection of the user, and what it sends. */
struct greedy {
	int fd;
	size_t len, said;
	size_t lasting; /* the part of `script` whose effects last */
	char *script;
};

static void add(struct greedy *greedy, const char *format, ...)
	__attribute__((format(printf, 2, 3)));

static void add(struct greedy *greedy, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	greedy->len += (size_t)vsnprintf(greedy->script + greedy->len, SCRIPT_SIZE - greedy->len,
					 format, args);
	va_end(args);
	greedy->script[greedy->len++] = '\n';
}

/* Writes all kinds of requests: first those that last, then those with long replies. */
static void write_script(struct greedy *greedy, int number)
{
	static const char lock[] = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";
	char note[251];

	memset(note, 'n', 250);
	note[250] = '\0';
	greedy->script = malloc(SCRIPT_SIZE);
	add(greedy, "@h HELLO protocol=1");
	for (int i = 0; i < BATCH; i++) {
		add(greedy, "@a%d ACQUIRE fam-%d-%d note=%s", i, number, i, note);
		add(greedy, "@s%d ACQUIRE shared mode=shared note=%s", i, note);
		add(greedy, "@n%d ACQUIRE fam-n%d-%d owner=none hold=3600000", i, number, i);
		add(greedy, "@w%d ACQUIRE held wait=forever note=%s", i, note);
		add(greedy, "@c%d ACQUIRE held wait=forever", i);
		add(greedy, "CANCEL c%d", i);
		add(greedy, "@e%d EXTEND fam-%d-%d %s ttl=60000", i, number, i, lock);
		add(greedy, "@r%d RELEASE fam-%d-%d %s", i, number, i, lock);
		add(greedy, "@x%d EXISTS fam-x%d-%d", i, number, i);
	}
	add(greedy, "@s ACQUIRE slots wait=forever");
	add(greedy, "@f ACQUIRE fam-fd%d owner=pidfd", number);
	add(greedy, "@b BREAK held");
	greedy->lasting = greedy->len;
	for (int i = 0; i < BATCH; i++) {
		add(greedy, "@l%d LIST", i);
		add(greedy, "@i%d INFO slots", i);
		add(greedy, "@t%d STATS", i);
	}
	add(greedy, "ACQUIRE held wait=forever");
	while (greedy->len < SCRIPT_SIZE - 100)
		add(greedy, "PING");
}

/* Sends the next part, with as many descriptors as a connection may pass. */
static bool go_on(struct greedy *greedy, size_t end, int pidfd)
{
	const int fds[] = {pidfd, pidfd, pidfd, pidfd, pidfd, pidfd, pidfd, pidfd};
	const size_t left = end - greedy->said, len = left < PART ? left : PART;
	const ssize_t n = send_with(greedy->fd, greedy->script + greedy->said, len, fds, 8);

	if (n > 0)
		greedy->said += (size_t)n;
	return n > 0;
}

static struct greedy user[N_CLIENTS];

/*
 * Sends all requests that the daemon reads, until nothing moves on any connection for a while.
 * @lasting: send only those that last, and read the replies
 */
static void speak(bool lasting, int pidfd)
{
	long long quiet_ms = now_ms();
	static char replies[65536];

	while (now_ms() - quiet_ms < 500) {
		for (int i = 0; i < N_CLIENTS; i++) {
			const size_t end = lasting ? user[i].lasting : user[i].len;

			if ((user[i].said < end && go_on(&user[i], end, pidfd)) ||
			    (lasting &&
			     recv(user[i].fd, replies, sizeof(replies), MSG_DONTWAIT) > 0))
				quiet_ms = now_ms();
		}
		usleep(1000);
	}
}

static void be_greedy(struct daemon *daemon)
{
	const int pidfd = (int)syscall(SYS_pidfd_open, getpid(), 0);

	for (int i = 0; i < N_CLIENTS; i++) {
		struct client *client = client_connect_limited(daemon);

		user[i] = (struct greedy){.fd = dup(client->fd)};
		client_close(client);
		write_script(&user[i], i);
	}
	speak(true, pidfd);
	speak(false, pidfd);
	close(pidfd);
}

static void leave(void)
{
	for (int i = 0; i < N_CLIENTS; i++) {
		close(user[i].fd);
		free(user[i].script);
	}
}

/* Root connects and breaks a lock of the user. Return: how long that took. */
static long long break_ms(struct daemon *daemon, const char *name)
{
	struct stopwatch watch;
	struct client *root;

	stopwatch_start(&watch, daemon->pid);
	root = client_connect(daemon);
	say(root, "BREAK %s", name);
	expect(root, "OK");
	client_close(root);
	return stopwatch_stop_us(&watch) / 1000;
}

/* The value of a counter in STATS. */
static long stat_of(struct client *client, const char *name)
{
	long value = -1;

	say(client, "STATS");
	while (strncmp(hear(client), "OK", 2) != 0) {
		const char *at = strstr(client->line, name);

		if (at && at[strlen(name)] == ' ')
			value = atol(at + strlen(name));
	}
	return value;
}

static unsigned n_descriptors(const struct daemon *daemon)
{
	char path[64];
	unsigned n = 0;
	DIR *directory;

	snprintf(path, sizeof(path), "/proc/%d/fd", (int)daemon->pid);
	directory = opendir(path);
	ck_assert_ptr_nonnull(directory);
	while (readdir(directory))
		n++;
	closedir(directory);
	return n;
}

static long long upgrade(struct daemon *daemon, struct bystander *other)
{
	static const char text[] = "after a pause of ";

	other->worst_us = 0;
	kill(daemon->pid, SIGUSR2);
	daemon_expect_log(daemon, text);
	usleep(100000);
	return other->worst_us;
}

/* What others notice of it. */
struct costs {
	long memory_kib;
	long long slowest_us, slowest_in_upgrade_us, first_break_ms, second_break_ms;
};

static struct costs measure(void)
{
	struct daemon *daemon = daemon_spawn("socket_mode = 0666", sections);
	struct client *mine = client_connect(daemon), *holder = client_connect(daemon);
	const long before_kib = process_rss_kib(daemon->pid);
	struct bystander other;
	struct costs costs;

	free(acquire(holder, "held"));
	bystander_start(&other, daemon, mine);
	be_greedy(daemon);
	costs.slowest_us = other.worst_us;
	costs.memory_kib = process_rss_kib(daemon->pid) - before_kib;
	ck_assert_uint_le(n_descriptors(daemon), DESCRIPTORS_MAX);
	/* The limits are reached, which STATS says after a moment. */
	while (stat_of(holder, "redmutexd_held") + stat_of(holder, "redmutexd_waiters") < 10000)
		usleep(10000);
	costs.first_break_ms = break_ms(daemon, "fam-0-0");
	costs.slowest_in_upgrade_us = upgrade(daemon, &other);
	costs.second_break_ms = break_ms(daemon, "fam-0-1");
	bystander_stop(&other);
	leave();
	client_close(holder);
	client_close(mine);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	printf("%ld KiB; the slowest request %lld us, in the upgrade %lld us; BREAK %lld ms and "
	       "%lld ms\n",
	       costs.memory_kib, costs.slowest_us, costs.slowest_in_upgrade_us,
	       costs.first_break_ms, costs.second_break_ms);
	return costs;
}

START_TEST(a_thousand_greedy_connections_of_a_user_cost_others_nothing)
{
	struct rlimit limit;
	struct costs costs;

	test_skip_unless_root();
	getrlimit(RLIMIT_NOFILE, &limit);
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_NOFILE, &limit);
	costs = measure();
	if (!IS_MEASURED)
		test_skip("sanitizers distort time and memory");
	ck_assert_int_le(costs.memory_kib, MEMORY_MAX_KIB);
	ck_assert_int_lt(costs.slowest_us, SERVED_MS * 1000);
	ck_assert_int_lt(costs.slowest_in_upgrade_us, PAUSE_MS * 1000);
	ck_assert_int_lt(costs.first_break_ms, BROKEN_MS);
	ck_assert_int_lt(costs.second_break_ms, BROKEN_MS);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve_greedy_user");
	TCase *tc = tcase_create("many");

	suite_become_root();
	tcase_add_test(tc, a_thousand_greedy_connections_of_a_user_cost_others_nothing);
	tcase_set_timeout(tc, 200);
	suite_add_tcase(suite, tc);
	return suite_run(suite);
}
