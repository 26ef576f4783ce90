/* SPDX-License-Identifier: MIT */
/*
 * Runs a whole daemon in simulated time. The input is what several clients send, and one that reads
 * the metrics. Each request has to be answered once, and no lock may be left when its holder has
 * gone. Each line of the input is an event:
 *
 *	aTEXT to dTEXT	this client sends TEXT and an LF; $ is the last lock that was granted
 *	A to D		it closes its connection; with more text in the line only for writing
 *	hTEXT, H	the same for the reader of the metrics
 *	0 to 9		time passes: 1 ms for 0, and four times as much for each higher digit
 *	< and >		the store begins to delay its answers, and stops that
 *	=		the configuration is reloaded
 *
 * The event ticks after each line, unless the line begins with +.
 */
#include "config.h"

#include "fuzz.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/event_struct.h>
#include <signal.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#include "conf/conf.h"
#include "proto/basics.h"
#include "proto/line.h"
#include "proto/reply.h"
#include "proto/request.h"
#include "server.h"
#include "server_stop.h"
#include "store/memory.h"
#include "tests/support/directory.h"
#include "util/alloc.h"

enum {
	N_CLIENTS = 4,
	HTTP = N_CLIENTS, /* index of the reader of the metrics */
	LATE = HTTP + 1,  /* index of the client that looks for locks at the end */
	N_VISITORS,
	TIMEOUT_MS = 1000, /* of store commands */
	SETTLE_TURNS = 15,
	SETTLE_MS = 6000, /* in each of these turns */
};

/* The limits are small, so that inputs reach them. */
static const char sections[] = "[redmutexd]\n"
			       "max_clients = 5\n"
			       "max_locks_per_client = 4\n"
			       "max_pending_per_client = 4\n"
			       "max_waiters = 3\n"
			       "max_output_bytes = 16384\n"
			       "metrics_listen = %s/metrics\n"
			       "[defaults]\n"
			       "url = local:\n"
			       "[mutex m]\n"
			       "key = m\n"
			       "[mutex own]\n"
			       "key = own\n"
			       "handoff = local\n"
			       "linger_ms = 100\n"
			       "[mutex rests]\n"
			       "key = rests\n"
			       "hold_seconds = 3\n"
			       "[mutex slots]\n"
			       "key = slots\n"
			       "slots = 2\n"
			       "[mutex f-*]\n"
			       "key = {name}\n";
static const char *const names[] = {"m", "own", "rests", "slots", "f-1"};

enum { N_NAMES = ARRAY_SIZE(names) };

/* ------------------------------------------------------------------ time and entropy */

static int64_t now_us;
static bool time_is_ours; /* clock_gettime() returns now_us; false: the real time, for libFuzzer */
static uint64_t random_state;

/* Replaces the function of libc, for the timers of libevent. */
int clock_gettime(clockid_t id, struct timespec *now)
{
	if (!time_is_ours || id == CLOCK_REALTIME)
		return (int)syscall(SYS_clock_gettime, id, now);
	now->tv_sec = now_us / 1000000;
	now->tv_nsec = now_us % 1000000 * 1000;
	return 0;
}

static int64_t clock_now(struct clock *)
{
	return now_us;
}

static void fill(struct entropy *, void *buf, size_t size)
{
	for (uint8_t *p = buf; size > 0; size--) {
		random_state = random_state * UINT64_C(6364136223846793005) + 1;
		*p++ = (uint8_t)(random_state >> 56);
	}
}

static struct clock our_clock = {.now_us = clock_now};
static struct entropy entropy = {fill};

/* ------------------------------------------------------------------ a slow store */

/* Delays commands for the store in memory. After the timeout they are refused. */
struct slow_store {
	struct store store;
	struct store *memory;
	TAILQ_HEAD(, store_op) kept;
};

static bool store_keeps;

static struct slow_store *slow_of(struct store *store)
{
	return container_of(store, struct slow_store, store);
}

static void slow_submit(struct store *store, struct store_op *op)
{
	op->submitted_us = now_us;
	TAILQ_INSERT_TAIL(&slow_of(store)->kept, op, entry);
}

static void slow_watch(struct store *store, struct store_watch *watch)
{
	store_watch(slow_of(store)->memory, watch);
}

static void slow_unwatch(struct store *store, struct store_watch *watch)
{
	store_unwatch(slow_of(store)->memory, watch);
}

static void refuse(struct slow_store *slow, struct store_op *op)
{
	TAILQ_REMOVE(&slow->kept, op, entry);
	op->status = STORE_REFUSED;
	op->lasting = false;
	op->settled = true;
	op->text = "fuzz: it does not answer";
	op->done(op);
}

static bool slow_flush(struct store *store)
{
	struct slow_store *slow = slow_of(store);
	struct store_op *op;
	bool any = false;

	while ((op = TAILQ_FIRST(&slow->kept)) && !store_keeps) {
		TAILQ_REMOVE(&slow->kept, op, entry);
		slow->memory->class->submit(slow->memory, op);
	}
	while ((op = TAILQ_FIRST(&slow->kept)) && now_us - op->submitted_us >= TIMEOUT_MS * 1000) {
		refuse(slow, op);
		any = true;
	}
	return store_flush(slow->memory) || any;
}

static void slow_free(struct store *store)
{
	struct slow_store *slow = slow_of(store);

	while (!TAILQ_EMPTY(&slow->kept))
		refuse(slow, TAILQ_FIRST(&slow->kept));
	store_free(slow->memory);
	free(slow);
}

static const struct store_class slow_class = {
	.submit = slow_submit,
	.watch = slow_watch,
	.unwatch = slow_unwatch,
	.flush = slow_flush,
	.free = slow_free,
};

static struct store *slow_open(const struct store_env *env, const struct store_settings *,
			       struct store_listener *listener)
{
	struct slow_store *slow = xcalloc(1, sizeof(*slow));

	slow->memory = memory_open(env, listener);
	slow->store = (struct store){.class = &slow_class,
				     .listener = listener,
				     .name = slow->memory->name,
				     .in_process = true};
	TAILQ_INIT(&slow->kept);
	return &slow->store;
}

/* ------------------------------------------------------------------ clients */

struct visitor {
	int fd; /* -1: not connected */
	char said[8192], heard[2 * PROTO_REPLY_MAX];
	size_t n_said, n_heard; /* bytes of an incomplete line */
	unsigned n_asked, n_answered;
	/* The daemon ignores what it sends: after QUIT, a line that is too long, or the end. */
	bool is_over;
	bool waits;	 /* it sent a request that may have to wait for ever */
	bool has_locked; /* a reply said that a mutex is locked */
};

static struct visitor visitors[N_VISITORS];
static char directory[] = "/tmp/redmutexd-fuzz-XXXXXX";
static struct sockaddr_un socket_address = {.sun_family = AF_UNIX};
static struct sockaddr_un metrics_address = {.sun_family = AF_UNIX};
static char last_lock[PROTO_TOKEN_LEN + 1];
static unsigned n_settled; /* ticks of the loop after the end of the input */

static void visitor_close(struct visitor *visitor)
{
	if (visitor->fd >= 0)
		close(visitor->fd);
	visitor->fd = -1;
}

static void visitor_connect(struct visitor *visitor, const struct sockaddr_un *address)
{
	*visitor = (struct visitor){0};
	visitor->fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	CHECK(visitor->fd >= 0);
	if (connect(visitor->fd, (const struct sockaddr *)address, sizeof(*address)) < 0)
		visitor_close(visitor); /* the daemon may accept no connections for a while */
}

/* Counts the requests, as the daemon has to. */
static void note_said(struct visitor *visitor, const char *text, size_t len)
{
	struct span bytes, line;
	struct request request;
	enum line_status status;
	char why[256];

	if (visitor->is_over)
		return;
	CHECK(visitor->n_said + len <= sizeof(visitor->said));
	memcpy(visitor->said + visitor->n_said, text, len);
	bytes = (struct span){visitor->said, visitor->n_said + len};
	while ((status = line_next(&bytes, PROTO_LINE_MAX, &line)) == LINE_READY) {
		if (line.len == 0)
			continue;
		visitor->n_asked++;
		if (request_parse(line, &request, why, sizeof(why)) != PROTO_OK)
			continue;
		if (request.verb == VERB_QUIT) {
			visitor->is_over = true;
			return;
		}
		visitor->waits |= request.verb == VERB_ACQUIRE && request.wait_ms > 0;
	}
	if (status == LINE_TOO_LONG) {
		visitor->n_asked++;
		visitor->is_over = true;
		return;
	}
	memmove(visitor->said, bytes.at, bytes.len);
	visitor->n_said = bytes.len;
}

static void note_answer(struct visitor *visitor, struct span line)
{
	struct reply reply;

	CHECK(reply_parse(line, &reply));
	if (reply.kind == REPLY_OK || reply.kind == REPLY_ERR)
		visitor->n_answered++;
	if (reply.kind == REPLY_OK && reply.n_words == 1 && reply.words[0].len == PROTO_TOKEN_LEN)
		memcpy(last_lock, reply.words[0].at, PROTO_TOKEN_LEN);
	/* The connection was one too many. Closed ones count until their requests are done. */
	visitor->is_over |= memmem(line.at, line.len, "ERR limit max_clients", 21) != NULL;
	visitor->has_locked |= reply.n_words == 1 && reply.words[0].len == 4 &&
			       memcmp(reply.words[0].at, "true", 4) == 0;
}

static void client_listen(struct visitor *visitor)
{
	struct span bytes, line;
	ssize_t n;

	if (visitor->fd < 0)
		return;
	while ((n = recv(visitor->fd, visitor->heard + visitor->n_heard,
			 sizeof(visitor->heard) - visitor->n_heard, 0)) > 0) {
		bytes = (struct span){visitor->heard, visitor->n_heard + (size_t)n};
		while (line_next(&bytes, PROTO_REPLY_MAX, &line) == LINE_READY)
			note_answer(visitor, line);
		CHECK(bytes.len < PROTO_REPLY_MAX);
		memmove(visitor->heard, bytes.at, bytes.len);
		visitor->n_heard = bytes.len;
	}
	CHECK(visitor->n_answered <= visitor->n_asked);
	if (n == 0 || errno != EAGAIN) {
		CHECK(visitor->is_over || n_settled >= 3 * SETTLE_TURNS);
		visitor_close(visitor);
	}
}

static void http_listen(struct visitor *visitor)
{
	while (visitor->fd >= 0 && recv(visitor->fd, visitor->heard, sizeof(visitor->heard), 0) > 0)
		;
}

static void visitor_say(struct visitor *visitor, const char *text, size_t len)
{
	char out[4096];
	size_t n = 0;

	for (size_t i = 0; i < len && n + PROTO_TOKEN_LEN + 1 < sizeof(out); i++) {
		if (text[i] == '$' && visitor != &visitors[HTTP]) {
			memcpy(out + n, last_lock, strlen(last_lock));
			n += strlen(last_lock);
		} else {
			out[n++] = text[i];
		}
	}
	out[n++] = '\n';
	if (visitor->fd < 0)
		visitor_connect(visitor,
				visitor == &visitors[HTTP] ? &metrics_address : &socket_address);
	if (visitor->fd < 0 || send(visitor->fd, out, n, MSG_NOSIGNAL) != (ssize_t)n)
		/* The daemon has closed the connection, or does not read. */
		visitor->is_over = true;
	else if (visitor != &visitors[HTTP])
		note_said(visitor, out, n);
}

/* ------------------------------------------------------------------ events */

static struct event_base *base;
static struct server *server;
static struct span input;
static bool leaves_nothing; /* all locks end with their connections */

static void conf_is_bad(void *, const char *file, int line, const char *text)
{
	fprintf(stderr, "%s:%d: %s\n", file, line, text);
}

static struct conf *load_conf(void)
{
	char path[32];
	struct conf *conf;
	int fd = memfd_create("fuzz.ini", MFD_CLOEXEC);

	CHECK(fd >= 0 && dprintf(fd, sections, directory) > 0);
	snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
	conf = conf_load(path, conf_is_bad, NULL);
	CHECK(conf != NULL);
	close(fd);
	return conf;
}

static void act(char what, const char *text, size_t len)
{
	if (what >= 'a' && what < 'a' + N_CLIENTS) {
		leaves_nothing &= !memmem(text, len, "owner", 5) && !memmem(text, len, "hold", 4);
		visitor_say(&visitors[what - 'a'], text, len);
	} else if (what == 'h') {
		visitor_say(&visitors[HTTP], text, len);
	} else if ((what >= 'A' && what < 'A' + N_CLIENTS) || what == 'H') {
		struct visitor *visitor = &visitors[what == 'H' ? HTTP : what - 'A'];

		visitor->is_over = true;
		if (len == 0)
			visitor_close(visitor);
		else if (visitor->fd >= 0)
			shutdown(visitor->fd, SHUT_WR);
	} else if (what >= '0' && what <= '9') {
		now_us += INT64_C(1000) << 2 * (what - '0');
	} else if (what == '<' || what == '>') {
		store_keeps = what == '<';
	} else if (what == '=') {
		server_reload(server, load_conf());
	}
}

/* Handles the next line. Return: whether the ticks before the one after it. */
static bool next_line(void)
{
	const char *end = memchr(input.at, '\n', input.len);
	size_t len = end ? (size_t)(end - input.at) : input.len;
	const char *line = input.at;
	bool at_once = len > 0 && *line == '+';

	input.at += end ? len + 1 : len;
	input.len -= end ? len + 1 : len;
	if (at_once) {
		line++;
		len--;
	}
	if (len > 0)
		act(*line, line + 1, len - 1);
	return !at_once;
}

/* Asserts that all requests are answered, unless they may wait for a lock. */
static void check_answered(void)
{
	for (int i = 0; i < N_CLIENTS; i++) {
		const struct visitor *visitor = &visitors[i];

		if (visitor->fd >= 0 && !visitor->is_over && !visitor->waits)
			CHECK(visitor->n_answered == visitor->n_asked);
	}
}

static void ask_what_is_left(void)
{
	char text[64];

	for (int i = 0; i < N_NAMES; i++) {
		snprintf(text, sizeof(text), "EXISTS %s", names[i]);
		visitor_say(&visitors[LATE], text, strlen(text));
	}
}

/* After the end of the input: waits, closes all clients, looks for locks, and stops the daemon. */
static void settle(void)
{
	now_us += SETTLE_MS * INT64_C(1000);
	store_keeps = false;
	switch (++n_settled) {
	case SETTLE_TURNS:
		check_answered();
		for (int i = 0; i < LATE; i++)
			visitor_close(&visitors[i]);
		break;
	case 2 * SETTLE_TURNS:
		ask_what_is_left();
		break;
	case 3 * SETTLE_TURNS:
		CHECK(visitors[LATE].n_answered == N_NAMES);
		CHECK(!visitors[LATE].has_locked || !leaves_nothing);
		server_stop(server);
		break;
	}
}

/* Called in each tick, which never sleeps. */
static void happen_cb(evutil_socket_t, short, void *)
{
	for (int i = 0; i < N_VISITORS; i++)
		i == HTTP ? http_listen(&visitors[i]) : client_listen(&visitors[i]);
	while (input.len > 0 && !next_line())
		;
	if (input.len == 0)
		settle();
	server_tick(server);
}

static void remove_directory(void)
{
	directory_remove(directory);
}

static void begin(void)
{
	CHECK(mkdtemp(directory) != NULL);
	atexit(remove_directory);
	signal(SIGPIPE, SIG_IGN); /* as in the daemon */
	snprintf(socket_address.sun_path, sizeof(socket_address.sun_path), "%s/socket", directory);
	snprintf(metrics_address.sun_path, sizeof(metrics_address.sun_path), "%s/metrics",
		 directory);
}

static int listen_for_clients(void)
{
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	unlink(socket_address.sun_path);
	CHECK(fd >= 0 &&
	      bind(fd, (struct sockaddr *)&socket_address, sizeof(socket_address)) == 0 &&
	      listen(fd, 16) == 0);
	return fd;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct server_env env = {.clock = &our_clock, .entropy = &entropy, .open_store = slow_open};
	struct event happen;
	int ready_fd = eventfd(1, EFD_CLOEXEC | EFD_NONBLOCK);

	if (!*socket_address.sun_path)
		begin();
	time_is_ours = true;
	now_us = INT64_C(1000000000);
	random_state = size;
	strcpy(last_lock, "none");
	input = (struct span){(const char *)data, size};
	n_settled = 0;
	store_keeps = false;
	leaves_nothing = true;
	for (int i = 0; i < N_VISITORS; i++)
		visitors[i].fd = -1;

	env.listen_fd = listen_for_clients();
	env.user_fd = -1;
	base = server_base_new();
	server = server_new(&env, base, load_conf());
	CHECK(server_listen(server) == 0);
	event_assign(&happen, base, ready_fd, EV_READ | EV_PERSIST, happen_cb, NULL);
	event_add(&happen, NULL);
	server_run(server);

	event_del(&happen);
	server_free(server);
	event_base_free(base);
	close(ready_fd);
	for (int i = 0; i < N_VISITORS; i++)
		visitor_close(&visitors[i]);
	time_is_ours = false;
	return 0;
}
