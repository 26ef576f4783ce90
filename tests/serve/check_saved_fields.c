/* SPDX-License-Identifier: MIT */
/* Upgrades write each member of the kept structs, and read the same value again. */
#include "config.h"

#include <event2/event.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "core/data/store.h"
#include "core/table.h"
#include "serve/holders/owner.h"
#include "serve/report/metrics.h"
#include "serve/session.h"
#include "serve/state.h"
#include "server.h"
#include "store/open.h"
#include "tests/support/suite.h"
#include "tests/util/rows.h"
#include "upgrade/greeter.h"
#include "upgrade/saved_fields.h"
#include "upgrade/upgrade_state.h"

START_TEST(settings_and_statistics_are_restored)
{
	rows_come_back(mutex_settings_rows, sizeof(struct mutex_settings));
	rows_come_back(store_settings_rows, sizeof(struct store_settings));
	rows_come_back(store_stats_rows, sizeof(struct store_stats));
	rows_come_back(server_stats_rows, sizeof(struct server_stats));
}
END_TEST

START_TEST(clients_and_their_requests_are_restored)
{
	rows_come_back(owner_rows, sizeof(struct owner));
	rows_come_back(peer_rows, sizeof(struct peer));
	rows_come_back(session_rows, sizeof(struct session));
	rows_come_back(call_rows, sizeof(struct call));
}
END_TEST

/* ------------------------------------------------------------------ the release before */

/* A moment after the records of 1.2.0 were written. */
static int64_t then_us(struct clock *)
{
	return 694200000;
}

static void fill(struct entropy *, void *buf, size_t size)
{
	memset(buf, 7, size);
}

static struct clock clock_ = {.now_us = then_us};
static struct entropy entropy = {.fill = fill};

static struct server *new_server(void)
{
	static const char text[] = "[mutex a]\nurl = local:\nkey = a\n";
	const struct server_env env = {.clock = &clock_,
				       .entropy = &entropy,
				       .open_store = store_open,
				       .listen_fd = -1,
				       .user_fd = -1};
	const int fd = memfd_create("conf", MFD_CLOEXEC);
	struct conf *conf;
	char path[32];

	ck_assert_int_eq(write(fd, text, strlen(text)), strlen(text));
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	conf = conf_load(path, NULL, NULL);
	close(fd);
	ck_assert_ptr_nonnull(conf);
	return server_new(&env, server_base_new(), conf);
}

/* Descriptors are others in each process. Those that release 1.2.0 wrote are all known still. */
static void compare(const struct record *before, const struct record *after)
{
	for (size_t i = 0; i < before->n_fields; i++) {
		char key[32], *mine, *other;

		snprintf(key, sizeof(key), "%.*s", (int)before->keys[i].len, before->keys[i].at);
		if (strcmp(key, "fd") == 0)
			continue;
		mine = record_text(before, key);
		other = record_text(after, key);
		ck_assert_msg(other && strcmp(mine, other) == 0, "%.*s: %s was %s, is %s",
			      (int)before->type.len, before->type.at, key, mine,
			      other ? other : "missing");
		free(mine);
		free(other);
	}
}

START_TEST(clients_saved_by_the_last_release_are_restored)
{
	static const char *const types[] = {"store", "owner", "session", "call", NULL};
	const char *srcdir = getenv("srcdir");
	struct record_reader before, after;
	struct saver *saver;
	struct record_writer writer = {0};
	struct record record, again;
	char path[512], why[256], *data;
	unsigned n = 0;
	size_t len;
	int fd;
	struct server *server = new_server();
	struct event_base *base = server->base;

	snprintf(path, sizeof(path), "%s/tests/data/upgrade-1.2.0/server.records",
		 srcdir ? srcdir : ".");
	fd = open(path, O_RDONLY | O_CLOEXEC);
	ck_assert_msg(fd >= 0, "%s", path);
	ck_assert_msg(server_load(server, fd, true, why, sizeof(why)), "%s", why);
	data = records_map(fd, &len);
	close(fd);
	server->report.metrics = metrics_open(server, NULL, -1);
	record_open(&writer, "test");
	saver = saver_new(server, &writer);
	saver_finish(saver, 0);
	saver_free(saver);
	ck_assert(record_reader_init(&before, data, len));
	ck_assert(record_reader_init(&after, writer.data, writer.len));
	for (; record_next_of(&before, types, &record); n++) {
		char type[16];
		const char *const only[] = {type, NULL};

		snprintf(type, sizeof(type), "%.*s", (int)record.type.len, record.type.at);
		ck_assert_msg(record_next_of(&after, only, &again), "no more %s", type);
		compare(&record, &again);
	}
	ck_assert_uint_eq(n, 7);
	record_writer_deinit(&writer);
	records_unmap(data, len);
	server_free(server);
	event_base_free(base);
}
END_TEST

/* ------------------------------------------------------------------ meanwhile */

static void expect_read(int fd, const char *text)
{
	char bytes[256];
	const ssize_t n = recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT);

	ck_assert_int_eq(n, strlen(text));
	ck_assert_mem_eq(bytes, text, strlen(text));
}

START_TEST(a_ping_is_answered_while_other_requests_wait)
{
	static const char pings[] = "PING\n@a ping\n", rest[] = "EXISTS a\nPING\n";
	struct server *server = new_server();
	struct event_base *base = server->base;
	struct greeter *greeter = greeter_new(server, GREETER_MUTEXES_MIN);
	const struct peer peer = {.pid = getpid(), .uid = getuid()};
	char bytes[64];
	int ends[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	ck_assert_ptr_nonnull(session_open(server, ends[0], &peer, true));
	ck_assert_int_eq(write(ends[1], pings, strlen(pings)), strlen(pings));
	greeter_work(greeter);
	expect_read(ends[1], "OK\n@a OK\n");
	ck_assert_int_eq(write(ends[1], rest, strlen(rest)), strlen(rest));
	greeter_work(greeter);
	ck_assert_int_eq(recv(ends[1], bytes, sizeof(bytes), MSG_DONTWAIT), -1);
	/* All of it is there for the session's next turn. */
	ck_assert_int_eq(recv(ends[0], bytes, sizeof(bytes), MSG_PEEK), strlen(rest));
	ck_assert_mem_eq(bytes, rest, strlen(rest));
	greeter_free(greeter);
	server_free(server);
	event_base_free(base);
	close(ends[1]);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve/saved_fields");
	TCase *tcase = tcase_create("rows");

	tcase_add_test(tcase, settings_and_statistics_are_restored);
	tcase_add_test(tcase, clients_and_their_requests_are_restored);
	tcase_add_test(tcase, clients_saved_by_the_last_release_are_restored);
	tcase_add_test(tcase, a_ping_is_answered_while_other_requests_wait);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
