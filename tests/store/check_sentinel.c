/* SPDX-License-Identifier: MIT */
/*
 * The master that real sentinels name: at the start, after a failover, and while some of them are
 * down.
 */
#include "config.h"

#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fake_redis.h"
#include "proto/basics.h"
#include "store_fixture.h"
#include "tests/support/redis_server.h"
#include "tests/support/stopwatch.h"
#include "tests/support/suite.h"
#include "util/alloc.h"

enum { N_SENTINELS = 3 };

static struct store_fixture fixture;
static struct redis_server master, replica, sentinels[N_SENTINELS];
static struct store_key key;
static char url[256];
static char password_file[] = "/tmp/redmutexd-sentinel-XXXXXX";

enum { DOWN_NEVER_MS = 600000, DOWN_SOON_MS = 300 };

/*
 * After this time without an answer, the master counts as dead. So does any server that is slow
 * then.
 */
static void sentinels_set_down_after(int ms)
{
	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_ask(&sentinels[i], "SENTINEL SET mymaster down-after-milliseconds %d",
				 ms);
}

static void sentinel_watch(struct redis_server *sentinel)
{
	/*
	 * By default a sentinel takes seconds for each step, and pauses for half a minute if the
	 * machine was busy for two. Before Redis 7, sentinels can't change that.
	 */
	redis_server_ask(sentinel, "SENTINEL DEBUG tilt-trigger 600000 info-period 300 "
				   "publish-period 100 min-link-reconnect-period 300");
	redis_server_ask(sentinel, "SENTINEL MONITOR mymaster 127.0.0.1 %d 2", master.port);
	redis_server_ask(sentinel, "SENTINEL SET mymaster failover-timeout 2000");
}

/* Turns the loop until the answer to the command contains the text, for at most 30 s. */
static void await_word(struct redis_server *server, const char *command, const char *text)
{
	const char *answer;

	/* A sentinel that makes a server a replica closes its connections. */
	AWAIT(30000, (answer = redis_server_try(server, command)) && strstr(answer, text),
	      fixture_turn_for(&fixture, 20), "no %s in the answer to %s", text, command);
}

static void setup(void)
{
	size_t len = (size_t)snprintf(url, sizeof(url), "redis-sentinel://");

	store_key_init(&key, "k");
	fixture_init(&fixture);
	redis_server_start(&master, true, NULL);
	redis_server_start(&replica, true, NULL);
	redis_server_ask(&replica, "REPLICAOF 127.0.0.1 %d", master.port);
	for (int i = 0; i < N_SENTINELS; i++) {
		redis_server_start_sentinel(&sentinels[i], false, NULL);
		sentinel_watch(&sentinels[i]);
		len += (size_t)snprintf(url + len, sizeof(url) - len, "%s127.0.0.1:%d",
					i ? "," : "", sentinels[i].port);
	}
	snprintf(url + len, sizeof(url) - len, "/mymaster");
	sentinels_set_down_after(DOWN_NEVER_MS);
}

static void master_dies(void)
{
	redis_server_kill(&master);
	sentinels_set_down_after(DOWN_SOON_MS);
}

static void teardown(void)
{
	fixture_deinit(&fixture);
	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_stop(&sentinels[i]);
	redis_server_stop(&replica);
	redis_server_stop(&master);
	store_key_deinit(&key);
}

static enum store_status acquire(char value)
{
	return fixture_acquire(&fixture, &key, value, 60000)->op.status;
}

START_TEST(the_first_command_waits_until_the_master_is_named)
{
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_int_eq(redis_server_ask_integer(&master, "EXISTS k"), 1);
}
END_TEST

START_TEST(one_sentinel_of_three_is_enough)
{
	AWAIT(30000,
	      strstr(redis_server_ask(&sentinels[2], "SENTINEL MASTER mymaster"),
		     "num-other-sentinels 2"),
	      nap_ms(20), "the sentinels have not met");
	redis_server_kill(&sentinels[0]);
	redis_server_kill(&sentinels[1]);
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(acquire('a'), STORE_OK);
}
END_TEST

START_TEST(name_that_no_sentinel_knows_is_reported)
{
	const struct answer *answer;

	strcpy(strrchr(url, '/'), "/other");
	fixture_open(&fixture, url, NULL);
	answer = fixture_acquire(&fixture, &key, 'a', 60000);
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(strstr(answer->text, "cannot get the address of master other") &&
			      strstr(answer->text, "No such master"),
		      "%s", answer->text);
}
END_TEST

START_TEST(without_any_sentinel_the_master_is_not_known)
{
	const struct answer *answer;

	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_kill(&sentinels[i]);
	fixture_open(&fixture, url, NULL);
	answer = fixture_acquire(&fixture, &key, 'a', 60000);
	ck_assert_int_eq(answer->op.status, STORE_REFUSED);
	ck_assert_msg(strstr(answer->text, "Connection refused"), "%s", answer->text);
}
END_TEST

START_TEST(known_master_keeps_serving_without_sentinels)
{
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(acquire('a'), STORE_OK);
	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_kill(&sentinels[i]);
	fixture_turn_for(&fixture, 300);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
}
END_TEST

static void await_replication(void)
{
	await_word(&replica, "INFO replication", "master_link_status:up");
	for (int i = 0; i < N_SENTINELS; i++) {
		await_word(&sentinels[i], "SENTINEL MASTER mymaster", "num-slaves 1");
		await_word(&sentinels[i], "SENTINEL MASTER mymaster", "num-other-sentinels 2");
	}
}

/* Do most sentinels name the replica as the master? */
static bool is_failed_over(void)
{
	char port[16];
	int n = 0;

	snprintf(port, sizeof(port), " %d", replica.port);
	for (int i = 0; i < N_SENTINELS; i++) {
		const char *address = redis_server_try(&sentinels[i],
						       "SENTINEL GET-MASTER-ADDR-BY-NAME mymaster");

		n += address != NULL && strstr(address, port) != NULL;
	}
	return n > N_SENTINELS / 2;
}

static bool has_role(struct redis_server *server, const char *wanted)
{
	const char *role = redis_server_try(server, "ROLE");

	return role != NULL && strstr(role, wanted) != NULL;
}

static bool try_failover(void)
{
	redis_server_try(&sentinels[0], "SENTINEL FAILOVER mymaster");
	fixture_turn_for(&fixture, 100);
	return has_role(&replica, "master");
}

/* A sentinel gives a failover up that the machine was too busy for, and does not try again by
 * itself. */
static void order_failover(void)
{
	AWAIT(60000, try_failover(), nap_ms(0), "the sentinel does not follow the order");
}

/*
 * How long until an acquire works there, from the moment at which most sentinels say so: on a busy
 * machine they take seconds for it, in which the old master may continue serving.
 */
static int64_t service_resumes_in_ms(void)
{
	const int64_t give_up_ms = now_ms() + 60000;
	const struct answer *answer;
	int64_t named_ms = 0, took_ms;

	redis_server_hang_up(&replica);
	await_word(&replica, "ROLE", "master");
	redis_server_hang_up(&replica);
	do {
		/* Sentinels that heard of it too late, on a busy machine, have made it a replica
		 * of the old master again. */
		if (has_role(&replica, "slave")) {
			named_ms = 0;
			order_failover();
		}
		if (named_ms == 0 && is_failed_over())
			named_ms = now_ms();
		answer = fixture_acquire(&fixture, &key, 'b', 60000);
		ck_assert_msg(now_ms() < give_up_ms, "%s", answer->text);
		fixture_turn_for(&fixture, 5);
	} while (answer->op.status != STORE_OK ||
		 strcmp(redis_server_ask(&replica, "GET k"), "(nil)") == 0);
	took_ms = named_ms ? now_ms() - named_ms : 0;
	printf("service resumed %lld ms after the switch\n", (long long)took_ms);
	return took_ms;
}

START_TEST(a_failover_is_followed_when_the_master_dies)
{
	fixture_open(&fixture, url, NULL);
	await_replication();
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	/* A release is not confirmed. If the replica missed it, the lock would stay for its lease.
	 */
	redis_server_ask(&master, "SET released yes");
	await_word(&replica, "GET released", "yes");
	master_dies();
	ck_assert_int_le(service_resumes_in_ms(), 3000);
	ck_assert_uint_ge(fixture.n_changed, 1);
}
END_TEST

START_TEST(manual_failover_is_followed_while_the_old_master_lives)
{
	fixture_open(&fixture, url, NULL);
	await_replication();
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	order_failover();
	ck_assert_int_le(service_resumes_in_ms(), 3000);
}
END_TEST

static void with_sentinel_password(struct store_settings *settings)
{
	settings->sentinel_password_file = xstrdup(password_file);
}

static void give_sentinels_a_password(void)
{
	int fd = mkstemp(password_file);

	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(write(fd, "hush\n", 5), 5);
	close(fd);
	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_ask(&sentinels[i], "CONFIG SET requirepass hush");
	for (int i = 0; i < N_SENTINELS; i++)
		redis_server_ask(&sentinels[i], "ACL SETUSER default >hush");
}

START_TEST(sentinels_may_ask_for_a_password_of_their_own)
{
	give_sentinels_a_password();
	fixture_open(&fixture, url, NULL);
	ck_assert_int_eq(acquire('a'), STORE_REFUSED);
	fixture_close(&fixture);
	fixture_open(&fixture, url, with_sentinel_password);
	ck_assert_int_eq(acquire('a'), STORE_OK);
	unlink(password_file);
}
END_TEST

START_TEST(a_failover_is_followed_with_another_password_for_the_sentinels)
{
	fixture_open(&fixture, url, NULL);
	await_replication();
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'a')->op.status, STORE_OK);
	give_sentinels_a_password();
	fixture_log_in(&fixture, url, with_sentinel_password);
	for (int i = 0; i < N_SENTINELS; i++) {
		redis_server_ask(&sentinels[i], "CLIENT KILL TYPE normal");
		redis_server_ask(&sentinels[i], "CLIENT KILL TYPE pubsub");
	}
	order_failover();
	service_resumes_in_ms();
	unlink(password_file);
}
END_TEST

/* ------------------------------------------------------------------ wait_replicas */

static struct redis_server second; /* replica */

static void with_replicas(struct store_settings *settings)
{
	settings->wait_replicas = 1;
	settings->pool_size = 2;
}

static void setup_replicas(void)
{
	const int64_t end_ms = now_ms() + 20000;

	setup();
	redis_server_start(&second, true, NULL);
	redis_server_ask(&second, "REPLICAOF 127.0.0.1 %d", master.port);
	fixture_open(&fixture, url, with_replicas);
	/* Twice: what a replica says first may stand before the stream of commands has begun. */
	for (int i = 0; i < 2; i++)
		AWAIT_BY(end_ms, redis_server_ask_integer(&master, "WAIT 2 2000") == 2, nap_ms(0),
			 "the replicas do not come");
	for (int i = 0; i < N_SENTINELS; i++) {
		await_word(&sentinels[i], "SENTINEL MASTER mymaster", "num-slaves 2");
		await_word(&sentinels[i], "SENTINEL MASTER mymaster", "num-other-sentinels 2");
	}
}

static void teardown_replicas(void)
{
	fixture_close(&fixture);
	redis_server_stop(&second);
	teardown();
}

START_TEST(failover_keeps_replicated_locks_and_waits_for_the_remaining_replicas)
{
	struct redis_server *promoted, *left;
	const struct answer *answer;
	int64_t began_ms;

	ck_assert_int_eq(acquire('a'), STORE_OK);
	/* One has it for certain, and sentinels may choose either. */
	await_word(&replica, "GET k", "a");
	await_word(&second, "GET k", "a");
	master_dies();
	began_ms = now_ms();
	/* Renewed as soon as the new master has a replica, and never said to be gone. */
	do {
		answer = fixture_do(&fixture, STORE_EXTEND, &key, 'a');
		ck_assert_msg(answer->op.status == STORE_OK || answer->op.status == STORE_REFUSED ||
				      answer->op.status == STORE_UNKNOWN,
			      "%d", answer->op.status);
		ck_assert_msg(now_ms() < began_ms + 30000, "%s", answer->text);
		fixture_turn_for(&fixture, 10);
	} while (answer->op.status != STORE_OK);
	sentinels_set_down_after(DOWN_NEVER_MS);
	/* Sentinels have ended these, perhaps. */
	redis_server_hang_up(&replica);
	redis_server_hang_up(&second);
	promoted = strstr(redis_server_ask(&replica, "ROLE"), "master") ? &replica : &second;
	left = promoted == &replica ? &second : &replica;
	ck_assert_int_eq(redis_server_ask(promoted, "GET k")[0], 'a');
	ck_assert_int_eq(redis_server_ask(left, "GET k")[0], 'a');
	/* Handed over, released and granted there as well. */
	redis_server_pause(left);
	answer = fixture_do(&fixture, STORE_REPLACE, &key, 'a');
	ck_assert_int_eq(answer->op.status, STORE_UNKNOWN);
	ck_assert_msg(strstr(answer->text, "only 0 of 1 replicas confirmed the lock") != NULL, "%s",
		      answer->text);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'b')->op.status, STORE_OK);
	ck_assert_int_eq(acquire('c'), STORE_UNKNOWN);
	ck_assert_int_eq(fixture_do(&fixture, STORE_RELEASE, &key, 'c')->op.status, STORE_OK);
	ck_assert_str_eq(redis_server_ask(promoted, "GET k"), "(nil)");
	redis_server_resume(left);
	/* Sentinels may have taken it for dead, and tell it anew whom to follow. */
	began_ms = now_ms();
	do {
		answer = fixture_acquire(&fixture, &key, 'c', 60000);
		ck_assert_msg(now_ms() < began_ms + 15000, "%s", answer->text);
	} while (answer->op.status != STORE_OK);
	redis_server_hang_up(left);
	ck_assert_int_eq(redis_server_ask(left, "GET k")[0], 'c');
}
END_TEST

/* ------------------------------------------------------------------ that lie, lag and hang */

enum { N_FAKES = 3, AT_A = 0, AT_B = 1 };

/* The answers of a fake sentinel. */
static struct {
	int at;	     /* AT_A, AT_B: what it names as the master's address */
	int told_at; /* the address in all that it tells of the master; the same, usually */
	int epoch;
	unsigned n_asked;
	bool denies; /* to be listened to */
} says[N_FAKES];

static struct fake_redis fakes[N_FAKES];
static struct redis_server servers[2]; /* at A and B: neither knows of the other */
static int ports[2];

static const char *fake_answer(struct fake_redis *fake, const redisReply *command)
{
	static char text[256];
	const int i = (int)(fake - fakes);
	char port[2][8];

	for (int at = 0; at < 2; at++)
		snprintf(port[at], sizeof(port[at]), "%d", ports[at]);
	if (fake_is(command, "SUBSCRIBE") && says[i].denies)
		return "-NOPERM this user has no permissions to access the channel\r\n";
	if (!fake_is(command, "SENTINEL"))
		return fake_usual;
	if (strcmp(command->element[1]->str, "MASTER") != 0) {
		const char *named = port[says[i].at];

		snprintf(text, sizeof(text), "*2\r\n$9\r\n127.0.0.1\r\n$%zu\r\n%s\r\n",
			 strlen(named), named);
		return text;
	}
	says[i].n_asked++;
	snprintf(text, sizeof(text),
		 "*6\r\n$2\r\nip\r\n$9\r\n127.0.0.1\r\n$4\r\nport\r\n$%zu\r\n%s\r\n"
		 "$12\r\nconfig-epoch\r\n$1\r\n%d\r\n",
		 strlen(port[says[i].told_at]), port[says[i].told_at], says[i].epoch);
	return text;
}

static void fake_says(int i, int at, int epoch)
{
	says[i].at = says[i].told_at = at;
	says[i].epoch = epoch;
}

/* Sentinels of our own, the first n of which are there. */
static void open_fakes(int n, void (*more)(struct store_settings *))
{
	size_t len = (size_t)snprintf(url, sizeof(url), "redis-sentinel://");

	for (int i = 0; i < N_FAKES; i++) {
		fake_redis_start_tcp(&fakes[i], fixture.base);
		fakes[i].answer = fake_answer;
		len += (size_t)snprintf(url + len, sizeof(url) - len, "%s127.0.0.1:%d",
					i ? "," : "", fakes[i].port);
	}
	snprintf(url + len, sizeof(url) - len, "/mymaster");
	for (int i = n; i < N_FAKES; i++) {
		fake_redis_stop(&fakes[i]);
		fakes[i].base = NULL;
	}
	fixture_open(&fixture, url, more);
}

static void stop_fake(int i)
{
	fake_redis_stop(&fakes[i]);
	fakes[i].base = NULL;
}

static void setup_fakes(void)
{
	memset(says, 0, sizeof(says));
	store_key_init(&key, "k");
	fixture_init(&fixture);
	for (int at = 0; at < 2; at++) {
		redis_server_start(&servers[at], true, NULL);
		ports[at] = servers[at].port;
	}
}

static void teardown_fakes(void)
{
	fixture_close(&fixture);
	for (int i = 0; i < N_FAKES; i++) {
		if (fakes[i].base)
			fake_redis_stop(&fakes[i]);
	}
	fixture_deinit(&fixture);
	for (int at = 0; at < 2; at++)
		redis_server_stop(&servers[at]);
	store_key_deinit(&key);
}

/* Locks with that value until the server @at has it. */
static void await_service_at(int at, char value)
{
	AWAIT(15000,
	      acquire(value) == STORE_OK && redis_server_ask(&servers[at], "GET k")[0] == value,
	      fixture_turn_for(&fixture, 10), "no service at %d", at);
}

START_TEST(the_latest_failover_counts_when_sentinels_disagree)
{
	fake_says(0, AT_A, 1);
	fake_says(1, AT_B, 2);
	fake_says(2, AT_A, 1);
	open_fakes(3, NULL);
	await_service_at(AT_B, 'a');
	fixture_turn_for(&fixture, 2500);
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_str_eq(redis_server_ask(&servers[AT_A], "GET k"), "(nil)");
}
END_TEST

static void with_endless_patience(struct store_settings *settings)
{
	settings->connect_timeout_ms = settings->command_timeout_ms = 600000;
}

START_TEST(connection_attempt_is_abandoned_for_the_next_master)
{
	fake_says(0, AT_A, 1);
	redis_server_pause(&servers[AT_A]);
	open_fakes(1, with_endless_patience);
	/* It is being connected to as soon as it has been named. */
	fixture_await_count(&fixture, &says[0].n_asked, 1);
	fixture_turn_for(&fixture, 100);
	fake_says(0, AT_B, 2);
	await_service_at(AT_B, 'b');
	redis_server_resume(&servers[AT_A]);
}
END_TEST

START_TEST(lagging_sentinel_does_not_lead_back_to_the_old_master)
{
	unsigned n_asked;

	fake_says(0, AT_B, 2);
	fake_says(1, AT_A, 1);
	open_fakes(2, NULL);
	await_service_at(AT_B, 'a');
	stop_fake(0);
	n_asked = says[1].n_asked;
	fixture_await_count(&fixture, &says[1].n_asked, n_asked + 1);
	fixture_turn_for(&fixture, 200); /* in which the answer comes */
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_str_eq(redis_server_ask(&servers[AT_A], "GET k"), "(nil)");
}
END_TEST

START_TEST(majority_of_reset_sentinels_is_believed)
{
	for (int i = 0; i < 3; i++)
		fake_says(i, AT_B, 5);
	open_fakes(3, NULL);
	await_service_at(AT_B, 'a');
	for (int i = 0; i < 2; i++)
		fake_says(i, AT_A, 0);
	stop_fake(2);
	await_service_at(AT_A, 'a');
}
END_TEST

START_TEST(message_is_verified_before_it_is_believed)
{
	static const char message[] = "*3\r\n$7\r\nmessage\r\n$14\r\n+switch-master\r\n$43\r\n"
				      "mymaster 127.0.0.1 10001 127.0.0.1 10002 xx\r\n";
	unsigned n_asked;

	fake_says(0, AT_B, 2);
	open_fakes(1, NULL);
	await_service_at(AT_B, 'a');
	n_asked = says[0].n_asked;
	fake_redis_say(&fakes[0], message);
	fixture_await_count(&fixture, &says[0].n_asked, n_asked + 1);
	ck_assert_int_eq(acquire('a'), STORE_OK);
	ck_assert_str_eq(redis_server_ask(&servers[AT_A], "GET k"), "(nil)");
}
END_TEST

START_TEST(unannounced_failover_is_followed_within_3_s)
{
	struct stopwatch watch;

	for (int i = 0; i < 3; i++)
		fake_says(i, AT_A, 1);
	open_fakes(3, NULL);
	await_service_at(AT_A, 'a');
	/* The old master lives, and would continue. */
	fake_says(1, AT_B, 2);
	stopwatch_start(&watch, servers[AT_B].pid);
	await_service_at(AT_B, 'b');
	/* Each sentinel is asked every 2 s. */
	ck_assert_int_le(stopwatch_stop_us(&watch), 3 * SECOND_US);
	fake_says(1, AT_A, 3);
	stopwatch_start(&watch, servers[AT_A].pid);
	await_service_at(AT_A, 'a');
	ck_assert_int_le(stopwatch_stop_us(&watch), 3 * SECOND_US);
}
END_TEST

START_TEST(the_leader_of_a_failover_is_followed_before_it_ends)
{
	fake_says(0, AT_A, 1);
	open_fakes(1, NULL);
	await_service_at(AT_A, 'a');
	says[0].at = AT_B; /* promoted; the other replicas are still told */
	says[0].epoch = 2;
	await_service_at(AT_B, 'b');
}
END_TEST

START_TEST(a_sentinel_that_denies_subscriptions_is_not_retried_at_once)
{
	fake_says(0, AT_A, 1);
	says[0].denies = true;
	open_fakes(1, NULL);
	await_service_at(AT_A, 'a');
	fixture_turn_for(&fixture, 1500);
	ck_assert_uint_le(fakes[0].n_accepted, 4);
	fake_says(0, AT_B, 2);
	await_service_at(AT_B, 'b');
}
END_TEST

static const char *drop_all(struct fake_redis *, const redisReply *)
{
	return fake_drop;
}

START_TEST(a_sentinel_that_hangs_up_is_not_retried_at_once)
{
	fake_says(0, AT_A, 1);
	open_fakes(1, NULL);
	await_service_at(AT_A, 'a');
	fakes[0].answer = drop_all;
	fakes[0].n_accepted = 0;
	fixture_turn_for(&fixture, 1000);
	/* On two connections each: 50 ms, and twice as long each time, at least half of it.
	 */
	ck_assert_uint_le(fakes[0].n_accepted, 14);
	fakes[0].answer = fake_answer;
	fake_says(0, AT_B, 2);
	await_service_at(AT_B, 'b');
}
END_TEST

START_TEST(distant_sentinel_is_waited_for)
{
	fake_says(0, AT_A, 1);
	open_fakes(1, NULL);
	await_service_at(AT_A, 'a');
	fakes[0].delay_ms = 250;
	redis_server_kill(&servers[AT_A]);
	fixture_turn_for(&fixture, 300);
	fake_says(0, AT_B, 2);
	await_service_at(AT_B, 'b');
	ck_assert_uint_le(fakes[0].n_accepted, 2);
}
END_TEST

static void with_many_links(struct store_settings *settings)
{
	settings->pool_size = 64;
}

START_TEST(failing_connections_do_not_postpone_the_query_to_sentinels)
{
	unsigned n_asked;
	int64_t began_ms;

	fake_says(0, AT_A, 1);
	open_fakes(1, with_many_links);
	await_service_at(AT_A, 'a');
	redis_server_kill(&servers[AT_A]);
	n_asked = says[0].n_asked;
	began_ms = now_ms();
	fixture_turn_for(&fixture, 1500);
	ck_assert_uint_le(says[0].n_asked - n_asked, 20);
	fixture_await_count(&fixture, &says[0].n_asked, n_asked + 5);
	/* Without a need it is asked every 2 s. */
	ck_assert_int_lt(now_ms() - began_ms, 8000);
	fake_says(0, AT_B, 2);
	await_service_at(AT_B, 'b');
}
END_TEST

static const char *say_nothing(struct fake_redis *, const redisReply *)
{
	return fake_silence;
}

START_TEST(a_sentinel_that_hangs_costs_nothing)
{
	fake_says(1, AT_A, 1);
	open_fakes(2, NULL);
	fakes[0].answer = say_nothing;
	/* That one is given up after 20 s, which is more than is waited for here. */
	await_service_at(AT_A, 'a');
}
END_TEST

static Suite *sentinel_suite(void)
{
	Suite *suite = suite_create("store/sentinel");
	TCase *tc = tcase_create("sentinel"), *fake = tcase_create("fake"),
	      *replicas = tcase_create("replicas");

	tcase_set_timeout(tc, 90);
	tcase_add_checked_fixture(tc, setup, teardown);
	tcase_add_test(tc, the_first_command_waits_until_the_master_is_named);
	tcase_add_test(tc, one_sentinel_of_three_is_enough);
	tcase_add_test(tc, name_that_no_sentinel_knows_is_reported);
	tcase_add_test(tc, without_any_sentinel_the_master_is_not_known);
	tcase_add_test(tc, known_master_keeps_serving_without_sentinels);
	tcase_add_test(tc, a_failover_is_followed_when_the_master_dies);
	tcase_add_test(tc, manual_failover_is_followed_while_the_old_master_lives);
	tcase_add_test(tc, sentinels_may_ask_for_a_password_of_their_own);
	tcase_add_test(tc, a_failover_is_followed_with_another_password_for_the_sentinels);
	suite_add_tcase(suite, tc);
	tcase_set_timeout(replicas, 90);
	tcase_add_checked_fixture(replicas, setup_replicas, teardown_replicas);
	tcase_add_test(replicas,
		       failover_keeps_replicated_locks_and_waits_for_the_remaining_replicas);
	suite_add_tcase(suite, replicas);
	tcase_set_timeout(fake, 60);
	tcase_add_checked_fixture(fake, setup_fakes, teardown_fakes);
	tcase_add_test(fake, the_latest_failover_counts_when_sentinels_disagree);
	tcase_add_test(fake, connection_attempt_is_abandoned_for_the_next_master);
	tcase_add_test(fake, lagging_sentinel_does_not_lead_back_to_the_old_master);
	tcase_add_test(fake, majority_of_reset_sentinels_is_believed);
	tcase_add_test(fake, message_is_verified_before_it_is_believed);
	tcase_add_test(fake, unannounced_failover_is_followed_within_3_s);
	tcase_add_test(fake, the_leader_of_a_failover_is_followed_before_it_ends);
	tcase_add_test(fake, a_sentinel_that_denies_subscriptions_is_not_retried_at_once);
	tcase_add_test(fake, a_sentinel_that_hangs_up_is_not_retried_at_once);
	tcase_add_test(fake, distant_sentinel_is_waited_for);
	tcase_add_test(fake, failing_connections_do_not_postpone_the_query_to_sentinels);
	tcase_add_test(fake, a_sentinel_that_hangs_costs_nothing);
	suite_add_tcase(suite, fake);
	return suite;
}

int main(void)
{
	if (!redis_server_installed())
		return suite_skip_all("redis-server is not installed");
	return suite_run(sentinel_suite());
}
