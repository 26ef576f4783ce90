/* SPDX-License-Identifier: MIT */
/* A new daemon recovers the locks of one that was killed, with a Redis (promise 8). */
#include "config.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "journal/journal_cell.h"
#include "journal/state_file.h"
#include "proto/basics.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

static struct redis_server server;
static char sections[1024];

static void setup(void)
{
	redis_server_start(&server, false, NULL);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\nexpiration_in_seconds = 60\n"
		 "[mutex a]\nkey = a\n[mutex b]\nkey = b\n"
		 "[mutex local]\nkey = l\nhandoff = local\n"
		 "[mutex memory]\nurl = local:\nkey = m\n[mutex fam-*]\nfence = no\n",
		 server.unix_url);
}

static void teardown(void)
{
	redis_server_stop(&server);
}

/* Number of locks in the Redis: all keys except fence counters. */
static unsigned n_keys(void)
{
	const char *keys = redis_server_ask(&server, "KEYS *");
	unsigned n = 0;

	for (size_t len; *keys; keys += len + (keys[len] == ' ')) {
		len = strcspn(keys, " ");
		n += !memmem(keys, len, ":fence", 6) && !memmem(keys, len, ":host-queue", 11);
	}
	return n;
}

static void expect_no_keys_by(long long until_ms)
{
	AWAIT_BY(until_ms, n_keys() == 0, nap_ms(5), "%u keys are left", n_keys());
}

static void crash(struct daemon *daemon)
{
	daemon_kill(daemon);
	daemon_start(daemon);
}

/* ------------------------------------------------------------------ held locks */

/* One mutex for each kind of store and of handoff. */
static const char *const mutexes[] = {"a", "local", "memory"};
enum { N_MUTEXES = ARRAY_SIZE(mutexes) };

START_TEST(detached_lock_survives_with_its_token)
{
	const char *name = mutexes[_i];
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	char *lock = acquire(client1, "%s owner=none note=mine", name);

	client_close(client1);
	crash(daemon);
	client1 = client_connect(daemon);
	say(client1, "ACQUIRE %s", name);
	expect(client1, "ERR already_locked*");
	say(client1, "EXISTS %s", name);
	expect(client1, "OK true");
	say(client1, "INFO %s", name);
	expect(client1, "OK locked=true holder=here * note=mine * owner=none*");
	crash(daemon); /* again, from the state that the first restart saved */
	client_close(client1);
	client1 = client_connect(daemon);
	say(client1, "EXTEND %s %s ttl=30000", name, lock);
	expect(client1, "OK ttl=2*");
	say(client1, "RELEASE %s %s", name, lock);
	expect(client1, "OK");
	say(client1, "ACQUIRE %s", name);
	expect(client1, "OK *");
	say(client1, "QUIT");
	expect(client1, "OK");
	expect_no_keys_by(now_ms() + 5000);
	client_close(client1);
	free(lock);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(process_lock_survives_until_the_process_ends)
{
	const char *name = mutexes[_i];
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	pid_t pid = sleeper_start();
	char *lock = acquire(client1, "%s owner=pid:%d renew=yes ttl=10000", name, (int)pid);

	client_close(client1);
	crash(daemon);
	client1 = client_connect(daemon);
	say(client1, "ACQUIRE %s", name);
	expect(client1, "ERR already_locked*");
	say(client1, "EXTEND %s %s ttl=10000", name, lock);
	expect(client1, "OK ttl=*");
	say(client1, "@w ACQUIRE %s wait=forever", name);
	say(client1, "@p PING");
	expect(client1, "@p OK");
	test_clock_stop();
	sleeper_kill(pid);
	expect(client1, "@w OK *");
	client_close(client1);
	free(lock);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* A process that /proc hides from the daemon (hidepid=2) may still run. */
START_TEST(lock_of_an_invisible_process_survives)
{
	static const char hidden[] = "#!/bin/sh\nexec unshare -m sh -c 'mount -t proc -o "
				     "hidepid=2 proc /proc && "
				     "exec setpriv --reuid=12345 --regid=12345 --clear-groups "
				     "--pdeathsig KILL %s/redmutexd \"$@\"' "
				     "sh \"$@\"\n";
	struct daemon *daemon;
	char command[512], script[128];
	struct client *client1;
	FILE *file;
	pid_t pid;

	/* This needs root. Some containers also mount their own boot id over the one in /proc. */
	if (system("boot=$(cat /proc/sys/kernel/random/boot_id) && unshare -m sh -c '"
		   "mount -t proc -o hidepid=2 proc /proc && "
		   "grep -q \"$0\" /proc/sys/kernel/random/boot_id' \"$boot\" "
		   "2>/dev/null") != 0)
		test_skip("cannot mount a private /proc");
	daemon = daemon_spawn("", "[mutex m]\nkey = m\n");
	client1 = client_connect(daemon);
	pid = sleeper_start();
	free(acquire(client1, "m owner=pid:%d", (int)pid));
	client_close(client1);
	daemon_kill(daemon);

	snprintf(script, sizeof(script), "%s/script", daemon->dir);
	file = fopen(script, "we");
	fprintf(file, hidden, daemon->dir); /* NOLINT: the format is the one above */
	ck_assert_int_eq(fclose(file), 0);
	snprintf(command, sizeof(command),
		 "cp daemon/redmutexd %s/redmutexd && chmod 755 %s && chown -R 12345 %s",
		 daemon->dir, script, daemon->dir);
	ck_assert_int_eq(system(command), 0);
	setenv("REDMUTEXD", script, 1);
	daemon_start(daemon);
	snprintf(command, sizeof(command), "rm %s %s/redmutexd", script, daemon->dir);
	ck_assert_int_eq(system(command), 0);
	client1 = client_connect(daemon);
	say(client1, "INFO m");
	expect(client1, "OK locked=true holder=here * owner=pid:*");
	say(client1, "ACQUIRE m wait=forever");
	sleeper_kill(pid);
	expect(client1, "OK *");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(lock_of_a_process_that_ended_meanwhile_is_released_promptly)
{
	const char *name = mutexes[_i];
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	pid_t pid = sleeper_start();

	free(acquire(client1, "%s wait=10000 owner=pid:%d", name, (int)pid));
	client_close(client1);
	daemon_kill(daemon);
	sleeper_kill(pid);
	test_clock_stop();
	daemon_start(daemon);
	client1 = client_connect(daemon);
	say(client1, "ACQUIRE %s wait=forever", name);
	expect(client1, "OK *");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(lock_of_a_dead_connection_stays_for_a_second)
{
	const char *name = mutexes[_i];
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect_mortal(daemon);

	free(acquire(client1, "%s", name));
	test_clock_stop();
	client_die(client1);
	crash(daemon);
	client_close(client1);
	client1 = client_connect(daemon);
	test_clock_advance_ms(daemon, 999);
	say(client1, "ACQUIRE %s", name);
	expect(client1, "ERR already_locked *");
	say(client1, "ACQUIRE %s wait=forever", name);
	test_clock_advance_ms(daemon, 1);
	expect(client1, "OK *");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* They are removed after a second. Another crash, or an upgrade, may come before. */
START_TEST(many_locks_of_a_dead_client_are_removed_and_others_stay)
{
	enum { N = 1000 };
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect_mortal(daemon);
	char *kept = acquire(client1, "a owner=none");
	long long killed;

	for (int i = 0; i < N; i++)
		free(acquire(client1, "fam-%d", i));
	killed = now_ms();
	client_die(client1);
	crash(daemon);
	daemon_expect_log(daemon, "1 still held, 1000 being removed");
	if (_i == 1)
		crash(daemon);
	if (_i == 2)
		kill(daemon->pid, SIGUSR2);
	client_close(client1);
	client1 = client_connect(daemon);
	say(client1, "ACQUIRE fam-%d wait=forever", N - 1);
	expect(client1, "OK *");
	ck_assert_int_ge(now_ms() - killed, 1000);
	if (_i == 2)
		daemon_expect_log(daemon, "after a pause of ");
	say(client1, "EXTEND a %s", kept);
	expect(client1, "OK *");
	say(client1, "RELEASE a %s", kept);
	expect(client1, "OK");
	client_close(client1);
	expect_no_keys_by(now_ms() + 10000);
	free(kept);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(stop_leaves_surviving_locks_to_the_next_start)
{
	const char *name = mutexes[_i];
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	char *lock = acquire(client1, "%s owner=none", name);

	client_close(client1);
	kill(daemon->pid, SIGTERM);
	ck_assert_int_eq(waitpid(daemon->pid, NULL, 0), daemon->pid);
	daemon_start(daemon);
	client1 = client_connect(daemon);
	say(client1, "ACQUIRE %s", name);
	expect(client1, "ERR already_locked*");
	say(client1, "RELEASE %s %s", name, lock);
	expect(client1, "OK");
	client_close(client1);
	free(lock);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(key_from_an_earlier_configuration_is_removed)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect_mortal(daemon);
	char changed[512];

	free(acquire(client1, "a"));
	free(acquire(client1, "b"));
	free(acquire(client1, "fam-1"));
	ck_assert_uint_eq(n_keys(), 3);
	snprintf(changed, sizeof(changed), "[defaults]\nurl = %s\n[mutex a]\nkey = other\n",
		 server.unix_url);
	daemon_write_conf(daemon, "", changed);
	client_die(client1);
	crash(daemon);
	expect_no_keys_by(now_ms() + 5000);
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(an_acquire_pending_at_a_silent_store_is_removed)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	char *lock = acquire(client1, "a"); /* so that there is a connection */

	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
	redis_server_pause(&server);
	say(client1, "ACQUIRE b");
	daemon_await_idle(daemon);
	crash(daemon);
	client_close(client1);
	client1 = client_connect(daemon);
	say(client1, "PING");
	expect(client1, "OK"); /* it answers meanwhile */
	redis_server_resume(&server);
	/* The late ACQUIRE leaves its fence, which shows that it has been carried out. */
	while (redis_server_ask_integer(&server, "EXISTS {b}:fence") == 0)
		usleep(5000);
	expect_no_keys_by(now_ms() + HARNESS_WAIT_MS);
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* A mutex with slots, and the configurations that replace it after a crash. */
static const char with_slots[] = "[mutex s]\nkey = s\nslots = 3\n";
static const char *const without_slots[] = {
	"[mutex s]\nkey = s\n",
	"[mutex s]\nkey = s\nslots = 2\n",
	"[mutex s]\nkey = other\n",
	"[mutex another]\nkey = s\n",
};
enum { N_WITHOUT_SLOTS = ARRAY_SIZE(without_slots) };

static void write_slots(struct daemon *daemon, const char *section)
{
	char text[512];

	snprintf(text, sizeof(text), "[defaults]\nurl = %s\nexpiration_in_seconds = 60\n%s",
		 server.unix_url, section);
	daemon_write_conf(daemon, "", text);
}

START_TEST(an_acquire_pending_at_a_removed_slot_is_removed)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1;

	daemon_kill(daemon);
	write_slots(daemon, with_slots);
	daemon_start(daemon);
	client1 = client_connect(daemon);
	for (unsigned i = 0; i < 2; i++)
		free(acquire(client1, "s owner=none"));
	redis_server_pause(&server);
	say(client1, "@a ACQUIRE s");
	say(client1, "@p PING");
	expect(client1, "@p OK"); /* the command is written before this */
	daemon_kill(daemon);
	client_close(client1);
	redis_server_resume(&server);
	AWAIT(HARNESS_WAIT_MS, n_keys() >= 3, nap_ms(0), "timed out");
	write_slots(daemon, without_slots[_i]);
	daemon_start(daemon);
	AWAIT(HARNESS_WAIT_MS, n_keys() <= 2, nap_ms(0), "timed out");
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* ------------------------------------------------------------------ the file */

START_TEST(a_second_daemon_with_the_same_file_does_not_start)
{
	char settings[128];
	struct daemon *first = daemon_spawn("", sections), *second;
	int status;

	snprintf(settings, sizeof(settings), "state_file = %s.held", first->socket_path);
	second = daemon_spawn("", sections);
	daemon_write_conf(second, settings, sections);
	status = daemon_spawn_second(second);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) != 0);
	daemon_expect_log(second, "is in use by another daemon");
	ck_assert_int_eq(daemon_stop(second), 0);
	ck_assert_int_eq(daemon_stop(first), 0);
}
END_TEST

START_TEST(a_damaged_file_does_not_keep_the_daemon_from_starting)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1;
	char command[256];

	daemon_kill(daemon);
	snprintf(command, sizeof(command), "echo damaged >%s.held", daemon->socket_path);
	ck_assert_int_eq(system(command), 0);
	daemon_start(daemon);
	daemon_expect_log(daemon, "held.bad");
	client1 = client_connect_mortal(daemon);
	free(acquire(client1, "a"));
	client_die(client1);
	crash(daemon); /* and the new file is good */
	expect_no_keys_by(now_ms() + 5000);
	client_close(client1);
	snprintf(command, sizeof(command), "%s.held.bad", daemon->socket_path);
	ck_assert_int_eq(unlink(command), 0);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* Copies the first cell of a state file to the second. */
static void repeat_cell(const struct daemon *daemon)
{
	struct journal_cell cell;
	char path[256];
	int fd;

	snprintf(path, sizeof(path), "%s.held", daemon->socket_path);
	fd = open(path, O_RDWR);
	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(pread(fd, &cell, sizeof(cell), STATE_FILE_HEADER_SIZE), sizeof(cell));
	ck_assert_uint_ne(cell.claim_commit, 0);
	ck_assert_int_eq(pwrite(fd, &cell, sizeof(cell), STATE_FILE_HEADER_SIZE + sizeof(cell)),
			 sizeof(cell));
	close(fd);
}

START_TEST(lock_recorded_twice_in_a_damaged_file_is_still_held)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect(daemon);
	char *lock = acquire(client1, "a owner=none");

	client_close(client1);
	daemon_kill(daemon);
	repeat_cell(daemon);
	daemon_start(daemon);
	daemon_expect_log(daemon, "1 still held");
	client1 = client_connect(daemon);
	/* If the daemon removes the key by mistake, it has done so by then. */
	say(client1, "ACQUIRE b");
	expect(client1, "OK *");
	say(client1, "INFO a %s", lock);
	expect(client1, "OK *");
	ck_assert_str_eq(redis_server_ask(&server, "GET a"), lock);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	free(lock);
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(lock_with_an_unreadable_holder_is_left_alone)
{
	struct daemon *daemon = daemon_spawn("", sections);
	struct client *client1 = client_connect_mortal(daemon);
	char *lock = acquire(client1, "a owner=none"), path[256], byte;
	const off_t at = STATE_FILE_HEADER_SIZE + offsetof(struct journal_cell, grant.fence);
	int fd;

	free(acquire(client1, "b"));
	client_close(client1);
	daemon_kill(daemon);
	snprintf(path, sizeof(path), "%s.held", daemon->socket_path);
	fd = open(path, O_RDWR);
	ck_assert_int_eq(pread(fd, &byte, 1, at), 1);
	byte ^= 1;
	ck_assert_int_eq(pwrite(fd, &byte, 1, at), 1);
	close(fd);
	daemon_start(daemon);
	daemon_expect_log(daemon, "skipped 1 corrupt entries");
	client1 = client_connect(daemon);
	/* If the daemon removes the key by mistake, it has done so by then. */
	say(client1, "ACQUIRE b wait=5000");
	expect(client1, "OK *");
	ck_assert_str_eq(redis_server_ask(&server, "GET a"), lock);
	free(lock);
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* As when the disk of a host is copied, and the copy starts as another host. */
START_TEST(copied_file_does_not_take_locks_from_their_host)
{
	struct daemon *daemon = daemon_spawn("", sections), *other;
	struct client *client1 = client_connect(daemon), *client2;
	char *locks[] = {acquire(client1, "a"), acquire(client1, "b owner=none")}, command[512];

	other = daemon_spawn("", sections);
	daemon_kill(other);
	snprintf(command, sizeof(command), "cp %s.held %s.held", daemon->socket_path,
		 other->socket_path);
	ck_assert_int_eq(system(command), 0);
	/* The second start finds what the first one has left. */
	for (int i = 0; i < 2; i++) {
		daemon_start(other);
		if (i == 0)
			daemon_expect_log(other, "not recovering its 2 locks, which may "
						 "still be held there");
		client2 = client_connect(other);
		say(client2, "ACQUIRE a wait=1500");
		expect(client2, "ERR already_locked*");
		say(client2, "ACQUIRE b wait=0");
		expect(client2, "ERR already_locked*");
		client_close(client2);
		daemon_kill(other);
	}
	say(client1, "RELEASE a %s", locks[0]);
	expect(client1, "OK");
	say(client1, "RELEASE b %s", locks[1]);
	expect(client1, "OK");
	free(locks[0]);
	free(locks[1]);
	client_close(client1);
	daemon_start(other);
	ck_assert_int_eq(daemon_stop(other), 0);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

START_TEST(daemon_serves_without_a_state_file_and_warns)
{
	struct daemon *daemon = daemon_spawn("state_file = /nonexistent/held", sections);
	struct client *client1 = client_connect(daemon);

	daemon_expect_log(daemon, "/nonexistent/held: No such file or directory");
	daemon_expect_log(daemon, "without a state file");
	free(acquire(client1, "a"));
	say(client1, "QUIT");
	expect(client1, "OK");
	client_close(client1);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

/* ------------------------------------------------------------------ under load */

enum { N_LOADERS = 32, N_NAMES = 40 };

static int loader_connect(const char *path)
{
	struct sockaddr_un address = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);

	strcpy(address.sun_path, path);
	while (connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
		usleep(2000);
	return fd;
}

/* Acquires some locks, waits for others, and disconnects, in a loop. */
static void load(const char *path, unsigned seed)
{
	char text[4096];

	signal(SIGPIPE, SIG_IGN);
	for (;;) {
		int fd = loader_connect(path);
		size_t len = 0;

		for (unsigned i = 0; i < 30; i++)
			len += (size_t)snprintf(text + len, sizeof(text) - len,
						"@%u ACQUIRE %s-%u wait=%u\n", i,
						i % 3 ? "fam" : "fam-x",
						(unsigned)rand_r(&seed) % N_NAMES, i % 5 * 10);
		if (write(fd, text, len) == (ssize_t)len)
			for (unsigned i = 0; i < 5; i++)
				if (read(fd, text, sizeof(text)) <= 0)
					break;
		usleep((unsigned)rand_r(&seed) % 5000);
		close(fd);
	}
}

static pid_t loader_start(const char *path, unsigned seed)
{
	pid_t pid = fork();

	if (pid == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		load(path, seed);
	}
	return pid;
}

/* CRASH_KILLS in the environment: how many rounds. */
START_TEST(repeated_kills_leave_no_key)
{
	const char *often = getenv("CRASH_KILLS");
	const int n = often ? atoi(often) : 2;
	struct daemon *daemon = daemon_spawn("", sections);
	long long started, slowest_ms = 0;
	pid_t pids[N_LOADERS];
	unsigned n_left = 0;

	for (int round = 0; round < n; round++) {
		for (unsigned i = 0; i < N_LOADERS; i++)
			pids[i] = loader_start(daemon->socket_path,
					       (unsigned)(round * N_LOADERS) + i);
		/* Crash twice more while the load continues. */
		for (int i = 0; i < 3; i++) {
			usleep(50000 + round * 1003 % 20000);
			if (i < 2)
				crash(daemon);
		}
		daemon_kill(daemon);
		for (unsigned i = 0; i < N_LOADERS; i++)
			sleeper_kill(pids[i]);
		n_left += n_keys();
		started = now_ms();
		daemon_start(daemon);
		expect_no_keys_by(started + 5000);
		if (now_ms() - started > slowest_ms)
			slowest_ms = now_ms() - started;
	}
	printf("%d kills and twice as many in between: %u keys were left, the last was "
	       "gone after %lld ms\n",
	       n, n_left, slowest_ms);
	ck_assert_uint_gt(n_left, 0);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

static Suite *crash_suite(void)
{
	Suite *suite = suite_create("serve/crash");
	TCase *tc;

#define CASE(name)                                                                                 \
	tc = tcase_create(name);                                                                   \
	tcase_add_checked_fixture(tc, setup, teardown);                                            \
	tcase_set_timeout(tc, 600);                                                                \
	suite_add_tcase(suite, tc)

	CASE("held");
	tcase_add_loop_test(tc, detached_lock_survives_with_its_token, 0, N_MUTEXES);
	tcase_add_loop_test(tc, process_lock_survives_until_the_process_ends, 0, N_MUTEXES);
	tcase_add_test(tc, lock_of_an_invisible_process_survives);
	tcase_add_loop_test(tc, lock_of_a_process_that_ended_meanwhile_is_released_promptly, 0,
			    N_MUTEXES);
	tcase_add_loop_test(tc, many_locks_of_a_dead_client_are_removed_and_others_stay, 0, 3);
	tcase_add_loop_test(tc, lock_of_a_dead_connection_stays_for_a_second, 0, N_MUTEXES);
	tcase_add_loop_test(tc, stop_leaves_surviving_locks_to_the_next_start, 0, N_MUTEXES);
	tcase_add_test(tc, key_from_an_earlier_configuration_is_removed);
	tcase_add_test(tc, an_acquire_pending_at_a_silent_store_is_removed);
	tcase_add_loop_test(tc, an_acquire_pending_at_a_removed_slot_is_removed, 0,
			    N_WITHOUT_SLOTS);
	CASE("file");
	tcase_add_test(tc, a_second_daemon_with_the_same_file_does_not_start);
	tcase_add_test(tc, a_damaged_file_does_not_keep_the_daemon_from_starting);
	tcase_add_test(tc, lock_recorded_twice_in_a_damaged_file_is_still_held);
	tcase_add_test(tc, lock_with_an_unreadable_holder_is_left_alone);
	tcase_add_test(tc, copied_file_does_not_take_locks_from_their_host);
	tcase_add_test(tc, daemon_serves_without_a_state_file_and_warns);
	CASE("load");
	tcase_add_test(tc, repeated_kills_leave_no_key);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	test_clock_enable();
	return suite_run(crash_suite());
}
