/* SPDX-License-Identifier: MIT */
/* Time passes while the daemon works: leases end, and clients have used their time. */
#include "config.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/session.h"
#include "serve/state.h"
#include "server.h"
#include "server_stop.h"
#include "store/open.h"
#include "tests/support/harness.h"
#include "tests/support/suite.h"

static int64_t now_us;

/* Each look at the clock takes a while, as on a machine that pauses the daemon at any moment. */
static int64_t slow_now_us(struct clock *)
{
	return now_us += 200 + now_us % 97;
}

static void fill(struct entropy *, void *buf, size_t size)
{
	static unsigned char next;

	for (unsigned char *p = buf; size > 0; size--)
		*p++ = next++;
}

static struct clock slow_clock = {.now_us = slow_now_us};
static struct entropy entropy = {.fill = fill};

static struct server *new_server(struct event_base *base)
{
	static const char text[] = "[defaults]\nurl = local:\nkey = {name}\n"
				   "[mutex a]\n[mutex slots]\nslots = 2\n[mutex shared]\n";
	const struct server_env env = {.clock = &slow_clock,
				       .entropy = &entropy,
				       .open_store = store_open,
				       .listen_fd = -1};
	const int fd = memfd_create("conf", MFD_CLOEXEC);
	struct conf *conf;
	char path[32];

	ck_assert_int_eq(write(fd, text, strlen(text)), strlen(text));
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	conf = conf_load(path, NULL, NULL);
	close(fd);
	ck_assert_ptr_nonnull(conf);
	return server_new(&env, base, conf);
}

/* A client that sends the same requests again and again. */
struct asker {
	struct server *server;
	int fd;
	const char *requests;
	unsigned n_lines;   /* final replies that they get */
	unsigned n_missing; /* final replies that are to come */
	unsigned n_rounds;
	unsigned n_here, n_free; /* answers that found a lock of this daemon, or none */
	char bytes[65536];
	size_t len;
};

static void note_reply(struct asker *asker, const char *line)
{
	if (strncmp(line, "OK", 2) == 0 || strncmp(line, "ERR", 3) == 0) {
		ck_assert_uint_gt(asker->n_missing, 0);
		asker->n_missing--;
	}
	asker->n_here += strstr(line, "holder=here") != NULL;
	asker->n_free += strstr(line, "holder=none") != NULL;
	if (strstr(line, "holder=here") && !strstr(line, "slots="))
		ck_assert_msg(strstr(line, " ttl=") && strstr(line, " uid="), "%s", line);
}

/* Called in each tick. */
static void ask_cb(evutil_socket_t, short, void *arg)
{
	struct asker *asker = arg;
	char *end;
	ssize_t n;

	server_tick(asker->server);
	n = recv(asker->fd, asker->bytes + asker->len, sizeof(asker->bytes) - 1 - asker->len,
		 MSG_DONTWAIT);
	asker->len += n > 0 ? (size_t)n : 0;
	asker->bytes[asker->len] = '\0';
	while ((end = strchr(asker->bytes, '\n'))) {
		*end = '\0';
		note_reply(asker, asker->bytes);
		asker->len -= (size_t)(end + 1 - asker->bytes);
		memmove(asker->bytes, end + 1, asker->len + 1);
	}
	if (asker->n_missing > 0)
		return;
	if (asker->n_rounds-- == 0) {
		server_stop(asker->server);
		return;
	}
	asker->n_missing = asker->n_lines;
	ck_assert_int_eq(write(asker->fd, asker->requests, strlen(asker->requests)),
			 strlen(asker->requests));
}

/* Sends the requests 300 times. Each lease ends at another moment of their answers. */
static void ask(const char *requests, unsigned n_lines)
{
	struct event_base *base = server_base_new();
	struct server *server = new_server(base);
	struct asker asker = {
		.server = server, .requests = requests, .n_lines = n_lines, .n_rounds = 300};
	const struct peer peer = {.pid = getpid(), .uid = getuid()};
	const int ready_fd = eventfd(1, EFD_CLOEXEC | EFD_NONBLOCK);
	struct event event;
	int ends[2];

	now_us = INT64_C(1000000000);
	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	ck_assert_ptr_nonnull(session_open(server, ends[0], &peer, false));
	asker.fd = ends[1];
	event_assign(&event, base, ready_fd, EV_READ | EV_PERSIST, ask_cb, &asker);
	event_add(&event, NULL);
	server_run(server);
	event_del(&event);
	server_free(server);
	event_base_free(base);
	close(ready_fd);
	close(ends[1]);
	/* Otherwise no lease has ended between the requests. */
	ck_assert_uint_gt(asker.n_here, 300);
	ck_assert_uint_gt(asker.n_free, 300);
}

START_TEST(info_describes_the_lock_that_it_has_found)
{
	ask("ACQUIRE a ttl=12\n"
	    "INFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\n"
	    "INFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\nINFO a\n",
	    17);
}
END_TEST

START_TEST(list_describes_the_locks_that_it_has_found)
{
	ask("ACQUIRE a ttl=20\nACQUIRE slots ttl=21\nACQUIRE slots ttl=22\n"
	    "ACQUIRE shared mode=shared ttl=23\nACQUIRE shared mode=shared ttl=25\n"
	    "LIST\nINFO slots\nLIST\nINFO slots\nLIST\nLIST\nINFO shared\nLIST\nLIST\n",
	    14);
}
END_TEST

/* Sends the bytes one by one, each with a descriptor. So each of them has to be read alone. */
static void send_singly(int fd, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++)
		ck_assert_int_eq(send_with(fd, bytes + i, 1, &fd, 1), 1);
}

START_TEST(a_line_in_single_bytes_is_read_in_several_turns)
{
	static const char line[] = "PING                                        \n";
	struct event_base *base = server_base_new();
	struct server *server = new_server(base);
	const struct peer peer = {.pid = getpid(), .uid = getuid()};
	struct session *session;
	char bytes[64];
	unsigned n_turns = 0;
	int ends[2];

	ck_assert_int_eq(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
	ck_assert_ptr_nonnull(session_open(server, ends[0], &peer, false));
	send_singly(ends[1], line, strlen(line));
	session = TAILQ_FIRST(&server->sessions);
	session->readable = true;
	do {
		session_serve(session);
		session_settle(session);
		n_turns++;
	} while (session->run_queue && recv(ends[1], bytes, sizeof(bytes), MSG_DONTWAIT) < 0);
	ck_assert_uint_gt(n_turns, strlen(line) / 4);
	server_free(server);
	event_base_free(base);
	close(ends[1]);
}
END_TEST

int main(void)
{
	Suite *suite = suite_create("serve/clock");
	TCase *tcase = tcase_create("moments");

	tcase_add_test(tcase, info_describes_the_lock_that_it_has_found);
	tcase_add_test(tcase, list_describes_the_locks_that_it_has_found);
	tcase_add_test(tcase, a_line_in_single_bytes_is_read_in_several_turns);
	suite_add_tcase(suite, tcase);
	return suite_run(suite);
}
