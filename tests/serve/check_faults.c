/* SPDX-License-Identifier: MIT */
/* The daemon with a Redis that can't be reached, hangs, dies, loses data or refuses commands. */
#include "config.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <net/if.h>
#include <netinet/in.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "proto/basics.h"
#include "proxy.h"
#include "tests/store/fake_redis.h"
#include "tests/support/harness.h"
#include "tests/support/redis_server.h"
#include "tests/support/suite.h"
#include "tests/support/test_clock.h"

/* The command timeout of the tests that wait for it. */
enum { COMMAND_MS = 1200 };

static struct redis_server redis;
static struct proxy proxy;
static struct daemon *daemon_;
static struct client *client1, *client2;

static void setup_with(const char *const *args, int command_ms)
{
	char sections[400];

	redis_server_start(&redis, false, args);
	proxy_start(&proxy, redis.path);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\ncommand_timeout_ms = %d\n"
		 "[mutex a]\nkey = a\n[mutex kept]\nkey = kept\nrenew = yes\n"
		 "[mutex bare]\nkey = bare\nfence = no\n"
		 "[mutex local]\nkey = local\nhandoff = local\n",
		 proxy.url, command_ms);
	daemon_ = daemon_spawn("", sections);
	client1 = client_connect(daemon_);
	client2 = client_connect(daemon_);
}

static void setup(void)
{
	setup_with(NULL, HARNESS_STORE_TIMEOUT_MS);
}

static void setup_short_timeout(void)
{
	setup_with(NULL, COMMAND_MS);
}

/* The server refuses CLIENT KILL, so commands of a lost connection may arrive late. */
static void setup_without_kill(void)
{
	static const char *const args[] = {"--rename-command", "CLIENT", "", NULL};

	setup_with(args, COMMAND_MS);
}

static void teardown(void)
{
	client_close(client1);
	client_close(client2);
	ck_assert_int_eq(daemon_stop(daemon_), 0);
	proxy_stop(&proxy);
	redis_server_stop(&redis);
}

/* Waits until the key has no value. */
static void await_free(const char *key)
{
	AWAIT(HARNESS_WAIT_MS, !redis_server_ask_integer(&redis, "EXISTS %s", key), nap_ms(5),
	      "%s is left in the store", key);
}

/* Reads the reply to an ACQUIRE: OK, and the lock is released, or `unavailable`. */
static void expect_lock_or_unavailable(struct client *client, const char *name)
{
	const char *line = expect(client, "*");

	if (strncmp(line, "OK ", 3) == 0) {
		say(client, "RELEASE %s %.*s", name, (int)strcspn(line + 3, " "), line + 3);
		expect(client, "OK");
	} else {
		ck_assert_ptr_eq(strstr(line, "ERR unavailable "), line);
	}
}

static long long fence_of(const char *line)
{
	const char *fence = strstr(line, " fence=");

	ck_assert_msg(fence != NULL, "no fence in \"%s\"", line);
	return atoll(fence + strlen(" fence="));
}

/* ------------------------------------------------------------------ broken connections */

static const enum proxy_fault cuts[] = {PROXY_CUT_BEFORE, PROXY_CUT_AFTER};
static const char *const names[] = {"a", "bare", "local"};

enum { N_CUTS = 2, N_NAMES = 3 };

START_TEST(a_try_that_is_cut_off_leaves_no_key)
{
	const char *name = names[_i / N_CUTS];

	for (int i = 0; i < 3; i++) {
		proxy_arm(&proxy, cuts[_i % N_CUTS], name, 0);
		say(client1, "ACQUIRE %s", name);
		expect_lock_or_unavailable(client1, name);
		proxy_await(&proxy);
		await_free(name);
	}
}
END_TEST

START_TEST(a_waiter_whose_command_is_cut_off_gets_the_lock)
{
	const char *name = names[_i / N_CUTS];
	char *lock;

	proxy_arm(&proxy, cuts[_i % N_CUTS], name, 0);
	lock = acquire(client1, "%s wait=10000", name);
	proxy_await(&proxy);
	say(client2, "ACQUIRE %s", name);
	expect(client2, "ERR already_locked *");
	say(client1, "RELEASE %s %s", name, lock);
	expect(client1, "OK");
	await_free(name);
	free(lock);
}
END_TEST

START_TEST(handoff_that_is_cut_off_reaches_the_next_waiter)
{
	char *lock = acquire(client1, "a");
	const char *line;

	say(client2, "@w ACQUIRE a wait=10000");
	say(client2, "@p PING");
	expect(client2, "@p OK");
	proxy_arm(&proxy, cuts[_i], "a", 0);
	say(client1, "RELEASE a %s", lock);
	expect(client2, "@w OK *");
	proxy_await(&proxy);
	/* The store names the new holder. */
	ck_assert_ptr_eq(strstr(client2->line, redis_server_ask(&redis, "GET a")),
			 client2->line + 6);
	ck_assert_ptr_null(strstr(client2->line, lock));
	/* The RELEASE takes effect even if its reply is an error. */
	line = hear(client1);
	ck_assert(strcmp(line, "OK") == 0 || strncmp(line, "ERR unavailable ", 16) == 0);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unlock_fail *");
	free(lock);
}
END_TEST

START_TEST(release_that_is_cut_off_still_happens)
{
	char *lock = acquire(client1, "a");

	proxy_arm(&proxy, cuts[_i], "a", 0);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "*");
	ck_assert(strcmp(client1->line, "OK") == 0 ||
		  strncmp(client1->line, "ERR unavailable ", 16) == 0);
	proxy_await(&proxy);
	await_free("a");
	free(lock);
}
END_TEST

START_TEST(a_renewal_that_is_cut_off_is_repeated)
{
	char *lock = acquire(client1, "kept ttl=4500");

	proxy_arm(&proxy, cuts[_i], "kept", 0);
	proxy_await(&proxy);
	expect_renewal(client1, "kept", lock);
	ck_assert_str_eq(redis_server_ask(&redis, "GET kept"), lock);
	free(lock);
}
END_TEST

START_TEST(a_delayed_acquire_is_unavailable_in_time_and_leaves_no_key)
{
	/* First connect, and load the scripts. */
	free(acquire(client1, "kept"));
	proxy_arm(&proxy, PROXY_DELAY, "a", 2 * COMMAND_MS);
	test_clock_stop();
	say(client1, "ACQUIRE a");
	test_clock_advance_ms(daemon_, COMMAND_MS);
	expect(client1, "ERR unavailable *");
	test_clock_resume();
	proxy_await(&proxy);
	await_free("a");
	say(client1, "ACQUIRE a wait=10000");
	expect_lock_or_unavailable(client1, "a");
	await_free("a");
}
END_TEST

/* ------------------------------------------------------------------ the server's life */

START_TEST(a_waiter_keeps_its_place_until_its_wait_is_over)
{
	enum { SHORT_MS = COMMAND_MS + 300 };

	say(client1, "EXISTS a");
	expect(client1, "OK false");
	redis_server_pause(&redis);
	test_clock_stop();
	say(client1, "@short ACQUIRE a wait=%d", SHORT_MS);
	say(client1, "@long ACQUIRE a wait=20000");
	test_clock_advance_ms(daemon_, SHORT_MS - 1);
	expect_nothing_yet(daemon_, client1);
	test_clock_advance_ms(daemon_, 1);
	expect(client1, "@short ERR unavailable *");
	test_clock_resume();
	redis_server_resume(&redis);
	expect(client1, "@long OK *");
}
END_TEST

START_TEST(dead_store_gives_holders_a_warning_and_then_a_loss)
{
	free(acquire(client1, "a ttl=3000"));
	free(acquire(client2, "kept ttl=3000"));
	redis_server_kill(&redis);
	expect(client1, "EVENT EXPIRING a *");
	expect(client1, "EVENT LOST a * expired");
	expect(client2, "EVENT EXPIRING kept *");
	expect(client2, "EVENT CAUSE kept * *://*:%20*");
	expect(client2, "EVENT LOST kept * unavailable");
	redis_server_restart(&redis);
	say(client1, "ACQUIRE a wait=10000");
	expect(client1, "OK *");
}
END_TEST

START_TEST(a_lock_that_a_server_forgot_is_reported_as_replaced)
{
	char *lock = acquire(client1, "a");
	const long long fence = fence_of(client1->line);

	test_clock_stop();
	redis_server_restart(&redis);
	/* That is time to reconnect, but the regular check of the lock would come only
	 * after 10 s. */
	test_clock_advance_for(daemon_, client1, 4000);
	expect(client1, "EVENT LOST a * replaced");
	test_clock_resume();
	say(client1, "RELEASE a %s", lock);
	expect(client1, "ERR unlock_fail *");
	free(lock);
	free(acquire(client2, "a"));
	ck_assert_int_gt(fence_of(client2->line), fence);
}
END_TEST

START_TEST(a_lock_that_a_server_kept_stays_held)
{
	char *lock = acquire(client1, "a"), *kept = acquire(client2, "kept ttl=7500");

	ck_assert_str_eq(redis_server_ask(&redis, "SAVE"), "OK");
	redis_server_restart(&redis);
	expect_renewal(client2, "kept", kept);
	ck_assert_str_eq(redis_server_ask(&redis, "GET kept"), kept);
	expect_silence(client1, 0);
	say(client1, "RELEASE a %s", lock);
	expect(client1, "OK");
	await_free("a");
	say(client2, "RELEASE kept %s", kept);
	expect(client2, "OK");
	free(lock);
	free(kept);
}
END_TEST

START_TEST(scripts_may_be_flushed_between_any_two_commands)
{
	char *lock, *next;

	for (int i = 0; i < 5; i++) {
		redis_server_ask(&redis, "SCRIPT FLUSH");
		lock = acquire(client1, "a");
		say(client2, "@w ACQUIRE a wait=10000");
		say(client2, "@p PING");
		expect(client2, "@p OK");
		redis_server_ask(&redis, "SCRIPT FLUSH");
		say(client1, "RELEASE a %s", lock);
		expect(client1, "OK");
		expect(client2, "@w OK *");
		next = strndup(client2->line + 6, strcspn(client2->line + 6, " "));
		redis_server_ask(&redis, "SCRIPT FLUSH");
		say(client2, "EXTEND a %s", next);
		expect(client2, "OK ttl=*");
		redis_server_ask(&redis, "SCRIPT FLUSH");
		say(client2, "RELEASE a %s", next);
		expect(client2, "OK");
		await_free("a");
		free(lock);
		free(next);
	}
	lock = acquire(client1, "kept ttl=3000");
	redis_server_ask(&redis, "SCRIPT FLUSH");
	expect_renewal(client1, "kept", lock);
	free(lock);
}
END_TEST

START_TEST(suspended_daemon_does_not_touch_the_new_holders_lock)
{
	char *lock = acquire(client1, "a ttl=1500");

	say(client1, "PING");
	expect(client1, "OK");
	kill(daemon_->pid, SIGSTOP);
	say(client1, "PING");
	say(client1, "RELEASE a %s", lock);
	await_free("a");
	redis_server_ask(&redis, "SET a foreign");
	kill(daemon_->pid, SIGCONT);
	expect(client1, "EVENT LOST a * expired");
	expect(client1, "OK");
	expect(client1, "ERR unlock_fail *");
	/* The daemon has sent any cleanup to Redis by now. */
	say(client1, "EXISTS a");
	expect(client1, "OK true");
	ck_assert_str_eq(redis_server_ask(&redis, "GET a"), "foreign");
	redis_server_ask(&redis, "DEL a");
	free(lock);
}
END_TEST

/* ------------------------------------------------------------------ what it says it can't do */

struct complaint {
	const char *word, *line;
	bool lasting; /* waiting is of no use */
};

static const struct complaint complaints[] = {
	{"LOADING", "-LOADING Redis is loading the dataset in memory\r\n", false},
	{"READONLY", "-READONLY You can't write against a read only replica.\r\n", false},
	{"OOM", "-OOM command not allowed when used memory > 'maxmemory'.\r\n", false},
	{"BUSY", "-BUSY Redis is busy running a script.\r\n", false},
	{"MISCONF", "-MISCONF Redis is configured to save RDB snapshots.\r\n", false},
	{"NOAUTH", "-NOAUTH Authentication required.\r\n", true},
	{"NOPERM", "-NOPERM this user has no permissions.\r\n", true},
};

enum { N_COMPLAINTS = ARRAY_SIZE(complaints) };

/* A server that answers each lock command with an error, while the test asks for that. */
struct complainer {
	pid_t pid;
	char url[80], path[64], dir[40];
	atomic_int complains;
	const struct complaint *complaint;
};

static struct complainer *complainer;

static const char *complain(struct fake_redis *, const redisReply *command)
{
	/* This reply serves as a fence, and as a number of subscribers. */
	static const char granted[] = ":1\r\n";

	if (!fake_is(command, "EVALSHA") && !fake_is(command, "EVAL"))
		return fake_usual;
	return complainer->complains ? complainer->complaint->line : granted;
}

static void complainer_start(const struct complaint *complaint)
{
	pid_t parent = getpid(), pid;
	int ready[2];
	char byte;

	complainer = mmap(NULL, sizeof(*complainer), PROT_READ | PROT_WRITE,
			  MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	ck_assert_ptr_ne(complainer, MAP_FAILED);
	complainer->complaint = complaint;
	complainer->complains = 1;
	ck_assert_int_eq(pipe2(ready, O_CLOEXEC), 0);
	pid = fork();
	ck_assert_int_ge(pid, 0);
	if (pid == 0) {
		struct event_base *base;
		struct fake_redis fake;

		if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent)
			_exit(127);
		base = event_base_new();
		fake_redis_start(&fake, base);
		fake.answer = complain;
		strcpy(complainer->url, fake.url);
		strcpy(complainer->path, fake.path);
		strcpy(complainer->dir, fake.dir);
		if (write(ready[1], "", 1) == 1)
			event_base_dispatch(base);
		_exit(1);
	}
	complainer->pid = pid;
	ck_assert_int_eq(read(ready[0], &byte, 1), 1);
	close(ready[0]);
	close(ready[1]);
}

static void complainer_stop(void)
{
	kill(complainer->pid, SIGKILL);
	ck_assert_int_eq(waitpid(complainer->pid, NULL, 0), complainer->pid);
	unlink(complainer->path);
	rmdir(complainer->dir);
	munmap(complainer, sizeof(*complainer));
}

START_TEST(server_error_means_unavailable_instead_of_locked)
{
	const struct complaint *complaint = &complaints[_i];
	char sections[300], pattern[64];
	struct daemon *daemon;
	struct client *client;

	complainer_start(complaint);
	snprintf(sections, sizeof(sections),
		 "[defaults]\nurl = %s\ncommand_timeout_ms = %d\n[mutex a]\nkey = a\n",
		 complainer->url, COMMAND_MS);
	daemon = daemon_spawn("", sections);
	client = client_connect(daemon);
	snprintf(pattern, sizeof(pattern), "*ERR unavailable *%s*", complaint->word);
	say(client, "ACQUIRE a");
	expect(client, pattern);
	say(client, "@w ACQUIRE a wait=20000");
	if (complaint->lasting) {
		/* At once, as waiting would not help. */
		expect(client, pattern);
	} else {
		say(client, "@s ACQUIRE a wait=200");
		expect(client, "@s ERR unavailable *");
		complainer->complains = 0;
		expect(client, "@w OK *");
	}
	client_close(client);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	complainer_stop();
}
END_TEST

/* ------------------------------------------------------------------ one store and another */

/* Takes locks of the second store while the first one hangs. */
static void expect_second_store_serves(struct client *client)
{
	for (int i = 0; i < 20; i++) {
		char *lock = acquire(client, "well");

		say(client, "RELEASE well %s", lock);
		expect(client, "OK");
		free(lock);
	}
}

START_TEST(a_store_that_hangs_does_not_delay_another)
{
	struct redis_server other;
	struct daemon *daemon;
	struct client *client, *client3;
	char sections[300];

	redis_server_start(&other, false, NULL);
	snprintf(sections, sizeof(sections),
		 "[defaults]\n[mutex ill]\nurl = %s\n"
		 "[mutex well]\nurl = %s\n",
		 redis.unix_url, other.unix_url);
	daemon = daemon_spawn("", sections);
	client = client_connect(daemon);
	client3 = client_connect(daemon);
	say(client, "EXISTS ill");
	expect(client, "OK false");
	expect_second_store_serves(client);
	/* No timeout ends now, so a request that waited for the first store would hang. */
	test_clock_stop();
	redis_server_pause(&redis);
	for (int i = 0; i < 100; i++)
		say(client3, "@%d ACQUIRE ill wait=%d", i, i % 2 ? 0 : 10000);
	expect_second_store_serves(client);
	expect_nothing_yet(daemon, client3);
	redis_server_resume(&redis);
	client_close(client);
	client_close(client3);
	ck_assert_int_eq(daemon_stop(daemon), 0);
	redis_server_stop(&other);
}
END_TEST

/*
 * Enters namespaces in which the name server never answers: nobody reads its socket. Return: false
 * if that is not permitted.
 */
static bool enter_a_world_without_names(void)
{
	struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(53)};
	struct ifreq loopback = {.ifr_name = "lo", .ifr_flags = IFF_UP};
	static const char conf[] = "nameserver 127.0.0.1\noptions timeout:5 attempts:5\n";
	char path[] = "/tmp/redmutexd-resolv-XXXXXX";
	bool good;
	int fd;

	if (unshare(CLONE_NEWNS | CLONE_NEWNET) < 0)
		return false;
	fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	if (ioctl(fd, SIOCSIFFLAGS, &loopback) < 0) {
		close(fd);
		return false;
	}
	ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
	/* Both stay until the test's process ends. */
	fd = mkstemp(path);
	ck_assert_int_eq(write(fd, conf, sizeof(conf) - 1), sizeof(conf) - 1);
	close(fd);
	/* In a chroot, / is not a mount point, and the file may be missing. */
	good = mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
	       mount(path, "/etc/resolv.conf", NULL, MS_BIND, NULL) == 0;
	unlink(path);
	return good;
}

START_TEST(a_name_server_that_hangs_does_not_delay_another_store)
{
	struct daemon *daemon;
	struct client *client, *client3;
	char sections[400];

	if (!enter_a_world_without_names())
		test_skip("cannot create network and mount namespaces");
	snprintf(sections, sizeof(sections),
		 "[mutex ill]\nurl = redis://nowhere.example.com\nconnect_timeout_ms = %d\n"
		 "command_timeout_ms = %d\n[mutex well]\n"
		 "url = %s\n",
		 COMMAND_MS, COMMAND_MS, redis.unix_url);
	daemon = daemon_spawn("", sections);
	client = client_connect(daemon);
	client3 = client_connect(daemon);
	say(client3, "@w ACQUIRE ill wait=forever");
	test_clock_stop();
	say(client3, "@t ACQUIRE ill");
	expect_second_store_serves(client);
	expect_nothing_yet(daemon, client3);
	test_clock_advance_ms(daemon, COMMAND_MS);
	expect(client3, "@t ERR unavailable *");
	expect_second_store_serves(client);
	client_close(client);
	client_close(client3);
	ck_assert_int_eq(daemon_stop(daemon), 0);
}
END_TEST

static Suite *faults_suite(void)
{
	Suite *suite = suite_create("serve_faults");
	TCase *cuts_case = tcase_create("cuts"), *delays = tcase_create("delays"),
	      *late = tcase_create("late commands"), *life = tcase_create("the server's life"),
	      *says = tcase_create("complaints"), *stores = tcase_create("stores");

	tcase_add_checked_fixture(cuts_case, setup, teardown);
	tcase_add_loop_test(cuts_case, a_try_that_is_cut_off_leaves_no_key, 0, N_NAMES * N_CUTS);
	tcase_add_loop_test(cuts_case, a_waiter_whose_command_is_cut_off_gets_the_lock, 0,
			    N_NAMES * N_CUTS);
	tcase_add_loop_test(cuts_case, handoff_that_is_cut_off_reaches_the_next_waiter, 0, N_CUTS);
	tcase_add_loop_test(cuts_case, release_that_is_cut_off_still_happens, 0, N_CUTS);
	tcase_add_loop_test(cuts_case, a_renewal_that_is_cut_off_is_repeated, 0, N_CUTS);
	suite_add_tcase(suite, cuts_case);

	tcase_add_checked_fixture(delays, setup_short_timeout, teardown);
	tcase_add_test(delays, a_delayed_acquire_is_unavailable_in_time_and_leaves_no_key);
	tcase_add_test(delays, a_waiter_keeps_its_place_until_its_wait_is_over);
	suite_add_tcase(suite, delays);

	tcase_add_checked_fixture(late, setup_without_kill, teardown);
	tcase_add_test(late, a_delayed_acquire_is_unavailable_in_time_and_leaves_no_key);
	suite_add_tcase(suite, late);

	tcase_add_checked_fixture(life, setup, teardown);
	tcase_add_test(life, dead_store_gives_holders_a_warning_and_then_a_loss);
	tcase_add_test(life, a_lock_that_a_server_forgot_is_reported_as_replaced);
	tcase_add_test(life, a_lock_that_a_server_kept_stays_held);
	tcase_add_test(life, scripts_may_be_flushed_between_any_two_commands);
	tcase_add_test(life, suspended_daemon_does_not_touch_the_new_holders_lock);
	suite_add_tcase(suite, life);

	tcase_add_loop_test(says, server_error_means_unavailable_instead_of_locked, 0,
			    N_COMPLAINTS);
	suite_add_tcase(suite, says);

	tcase_add_checked_fixture(stores, setup, teardown);
	tcase_add_test(stores, a_store_that_hangs_does_not_delay_another);
	tcase_add_test(stores, a_name_server_that_hangs_does_not_delay_another_store);
	suite_add_tcase(suite, stores);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	test_clock_enable();
	return suite_run(faults_suite());
}
