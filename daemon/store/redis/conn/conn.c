/* SPDX-License-Identifier: MIT */
/* One connection to one Redis server: connecting, logging in, bytes out, replies in. */
#include "config.h"

#include "store/redis/conn/conn.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "proto/basics.h"
#include "store/backoff.h"
#include "store/redis/conn/conn_private.h"
#include "store/redis/conn/login.h"
#include "store/redis/conn/server_error.h"
#include "store/redis/conn/tls.h"
#include "util/alloc.h"
#include "util/path_error.h"

constexpr int ADDRESS_SIZE = 64; /* room for the longest IPv6 address with its interface */
/* Limits for replies. Replies to this daemon's commands are much smaller. */
constexpr int REPLY_MAX = 1 << 24;	    /* bytes */
constexpr int REPLY_LINE_MAX = 1 << 16;	    /* bytes of a line that has not ended yet */
constexpr int REPLY_ELEMENTS_MAX = 1 << 18; /* array members in one reply */

/* hiredis allocates as many members as a server announces, so their number is checked first. */
#if HIREDIS_MAJOR >= 1
typedef size_t reply_count;
#else
typedef int reply_count;
#endif
/* How often parts of a reply restart the timeout of conn_open(). A trickling server is late. */
constexpr int STEPS_MAX = 8;

static redisReplyObjectFunctions of_hiredis;

static void *conn_make_array(const redisReadTask *task, reply_count n)
{
	struct conn *conn = task->privdata;

	if (n > REPLY_ELEMENTS_MAX || conn->n_elements + (size_t)n > REPLY_ELEMENTS_MAX) {
		conn->n_elements = REPLY_ELEMENTS_MAX + 1;
		return NULL;
	}
	conn->n_elements += (size_t)n;
	return of_hiredis.createArray(task, n);
}

/* A lock with a fence gets QUEUED twice. A static reply saves 3 % of the lock's cost. */
static redisReply queued = {.type = REDIS_REPLY_STATUS, .str = (char[]){"QUEUED"}, .len = 6};

static void *conn_make_string(const redisReadTask *task, char *text, size_t len)
{
	if (task->type == REDIS_REPLY_STATUS && !task->parent && len == strlen("QUEUED") &&
	    memcmp(text, "QUEUED", len) == 0)
		return &queued;
	return of_hiredis.createString(task, text, len);
}

static void conn_prepare_reader(struct conn *conn)
{
	static redisReplyObjectFunctions functions;
	redisReader *reader = conn->context->reader;

	if (!functions.createArray) {
		functions = of_hiredis = *reader->fn;
		functions.createArray = conn_make_array;
		functions.createString = conn_make_string;
	}
	reader->fn = &functions;
	reader->privdata = conn;
	conn->n_elements = conn->n_bytes = 0;
}

static void conn_read_cb(evutil_socket_t fd, short what, void *arg);
static void conn_write_cb(evutil_socket_t fd, short what, void *arg);

void conn_deinit(struct conn *conn)
{
	conn_close(conn);
	conn_free_probes(conn);
	resolver_deinit(&conn->resolver);
	resp_deinit(&conn->out);
}

static void conn_free_context(struct conn *conn)
{
	/* Reset a TCP connection. Otherwise the kernel would still send buffered commands. */
	static const struct linger abortive = {.l_onoff = 1, .l_linger = 0};

	if (!conn->context)
		return;
	if (event_initialized(&conn->read_event)) {
		event_del(&conn->read_event);
		event_del(&conn->write_event);
	}
	if (conn->context->fd >= 0)
		setsockopt(conn->context->fd, SOL_SOCKET, SO_LINGER, &abortive, sizeof(abortive));
	if (conn->session)
		tls_end(conn->session);
	conn->session = NULL;
	redisFree(conn->context);
	conn->context = NULL;
}

void conn_close(struct conn *conn)
{
	if (conn->state > CONN_RESOLVING && !conn->established)
		conn->shun = true;
	if (conn->established && clock_now_us(conn->env->clock) - conn->established_us >= SECOND_US)
		conn_reset_pause(conn);
	conn->established = false;
	conn_stop_probing(conn);
	conn_free_context(conn);
	event_del(&conn->timer);
	resolver_cancel(&conn->resolver);
	free(conn->addresses);
	conn->addresses = NULL;
	free(conn->path);
	conn->path = NULL;
	free(conn->host);
	conn->host = NULL;
	conn->tls = NULL;
	resp_clear(&conn->out);
	conn->state = CONN_CLOSED;
	conn->generation++;
}

void conn_fail(struct conn *conn, const char *format, ...)
{
	char why[WHY_SIZE];
	va_list ap;

	assert(conn->state != CONN_CLOSED);
	va_start(ap, format);
	vsnprintf(why, sizeof(why), format, ap);
	va_end(ap);
	/* Only the messages of these two steps name the host. */
	if (conn->masks_host && (conn->state == CONN_RESOLVING || conn->state == CONN_SECURING))
		login_hide(conn->login, why);
	conn_close(conn);
	conn->class->closed(conn, why);
}

/*
 * Return: the message for a connection that the server has closed. A new one is closed without a
 * reason by a proxy that does not know a command, as twemproxy does, and by a port that needs TLS.
 */
static const char *conn_closed_text(const struct conn *conn)
{
	if (conn->established)
		return "the server closed the connection";
	if (conn->session || conn->context->connection_type != REDIS_CONN_TCP)
		return "connection closed immediately; hint: connect without a proxy";
	return "connection closed immediately; hint: connect without a proxy, or use rediss:// for "
	       "TLS";
}

/* Return: whether this errno means that the server closed the connection with input unread. */
static bool is_reset(int error)
{
	return error == ECONNRESET || error == EPIPE;
}

/*
 * Notes that the server has answered in another protocol. That will not get better once every
 * address has done so. But a port that has served before may be a proxy whose server is away.
 */
static void conn_note_foreign(struct conn *conn)
{
	const size_t n_addresses = conn->addresses ? conn->addresses->n : 1;

	conn->is_foreign = true;
	conn->n_foreign++;
	conn->lasting = !conn->established_us && conn->n_foreign >= n_addresses * conn->n_hosts;
}

/* Some proxies answer in HTTP until their Redis has started, so give that some time. */
static void conn_note_protocol_error(struct conn *conn)
{
	constexpr int64_t N_TIMEOUTS = 30;
	const int64_t now_us = clock_now_us(conn->env->clock);

	conn_note_foreign(conn);
	if (!conn->first_foreign_us)
		conn->first_foreign_us = now_us;
	if (now_us - conn->first_foreign_us < N_TIMEOUTS * conn->timeout_ms * MS_US)
		conn->lasting = false;
}

void conn_fail_without_tls(struct conn *conn)
{
	conn_note_foreign(conn);
	conn_fail(conn, "the server replied without TLS" TLS_PLAIN_PORT_HINT);
}

/* Closes the connection, with the reason that hiredis gives. */
static void conn_fail_by_context(struct conn *conn)
{
	const redisContext *context = conn->context;
	const bool reset = context->err == REDIS_ERR_IO && is_reset(errno);

	if (context->err == REDIS_ERR_PROTOCOL)
		conn_note_protocol_error(conn);
	if (conn->n_elements > REPLY_ELEMENTS_MAX)
		conn_fail(conn, "reply too large (over %d elements)", REPLY_ELEMENTS_MAX);
	else if (context->err == REDIS_ERR_EOF || reset)
		conn_fail(conn, "%s", conn_closed_text(conn));
	else if (context->err == REDIS_ERR_PROTOCOL)
		conn_fail(conn, "not a Redis server: %s", context->errstr);
	else
		conn_fail(conn, "%s", context->errstr);
}

/* Return: the message for the errno of a failed read or write; 0 means the end of the connection.
 */
static const char *conn_error_text(const struct conn *conn, int error)
{
	return !error || is_reset(error) ? conn_closed_text(conn) : strerror(error);
}

/* Closes the connection after a failed TLS handshake or read. */
static void conn_fail_by_tls(struct conn *conn)
{
	const int error = errno;
	char why[WHY_SIZE];

	/* If the server is restarting, it will get the handshakes of all its clients at once. */
	if (conn->established)
		conn->expects_wave = true;
	if (tls_peer_is_plain(conn->session))
		conn_fail_without_tls(conn);
	else if (tls_failure(conn->session, why, sizeof(why), &conn->lasting))
		conn_fail(conn, "%s", why);
	else
		conn_fail(conn, "%s", conn_error_text(conn, error));
}

/* ------------------------------------------------------------------ connecting */

/*
 * Restarts the timeout of conn_open(), since the server has answered one step. A distant server
 * needs several round trips: for TCP, for TLS, and for scripts that exceed TCP's first window.
 */
static void conn_note_progress(struct conn *conn)
{
	if (conn->established || conn->n_steps++ >= STEPS_MAX)
		return;
	if (conn->is_overdue)
		store_env_note_delay(conn->env);
	patience_note_answer(&conn->patience);
	conn_stop_probing(conn);
	conn_restart_timeout(conn);
}

static void conn_set_open(struct conn *conn)
{
	char why[WHY_SIZE];

	conn->state = CONN_OPEN;
	event_add(&conn->read_event, NULL);
	conn->logs_in = conn->login->password || conn->login->password_file;
	if (conn->logs_in && !login_write(conn->login, &conn->out, why, sizeof(why))) {
		conn->lasting = true;
		conn_fail(conn, "%s", why);
		return;
	}
	conn->class->opened(conn);
	conn_flush(conn);
}

/* Continues the TLS handshake until it has to wait for the socket. */
static void conn_secure(struct conn *conn)
{
	switch (tls_handshake(conn->session)) {
	case TLS_DONE:
		conn_note_progress(conn);
		event_del(&conn->read_event);
		event_del(&conn->write_event);
		conn_set_open(conn);
		break;
	case TLS_WANTS_READ:
		conn_note_progress(conn);
		event_add(&conn->read_event, NULL);
		break;
	case TLS_WANTS_WRITE:
		conn_note_progress(conn);
		event_add(&conn->write_event, NULL);
		break;
	case TLS_FAILED:
		conn_fail_by_tls(conn);
		break;
	}
}

/* Called when the socket is connected. Starts the TLS handshake, or logs in if there is no TLS. */
static void conn_connected(struct conn *conn)
{
	char why[WHY_SIZE];

	if (!conn->tls) {
		conn_note_progress(conn);
		conn_set_open(conn);
		return;
	}
	conn->state = CONN_SECURING;
	conn->session = tls_begin(conn->tls, conn->context->fd, conn->host, why, sizeof(why));
	if (conn->session) {
		conn_secure(conn);
	} else {
		conn->lasting = true;
		conn_fail(conn, "%s", why);
	}
}

static void set_socket_option(int fd, int level, int option, int value)
{
	setsockopt(fd, level, option, &value, sizeof(value));
}

/*
 * Probes keep an idle connection in the table of a NAT, and find a dead peer after 15 + 3 * 5 s.
 * redisEnableKeepAlive() is no substitute, because it sets these times only with glibc.
 */
static void set_tcp_options(int fd)
{
	set_socket_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_socket_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, 15);
	set_socket_option(fd, IPPROTO_TCP, TCP_KEEPCNT, 3);
	set_socket_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, 5);
	set_socket_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
}

bool conn_is_remote(const struct conn *conn)
{
	const struct in_addr *v4 = &((const struct sockaddr_in *)&conn->peer)->sin_addr;
	const struct in6_addr *v6 = &((const struct sockaddr_in6 *)&conn->peer)->sin6_addr;

	if (conn->context->connection_type != REDIS_CONN_TCP)
		return false;
	if (conn->peer.ss_family == AF_INET)
		return ntohl(v4->s_addr) >> IN_CLASSA_NSHIFT != IN_LOOPBACKNET;
	return !IN6_IS_ADDR_LOOPBACK(v6);
}

/* A dead peer is still found after 30 s, as with set_tcp_options(). */
void conn_probe_each_second(struct conn *conn)
{
	if (!conn_is_remote(conn))
		return;
	set_socket_option(conn->context->fd, IPPROTO_TCP, TCP_KEEPIDLE, 1);
	set_socket_option(conn->context->fd, IPPROTO_TCP, TCP_KEEPCNT, 29);
	set_socket_option(conn->context->fd, IPPROTO_TCP, TCP_KEEPINTVL, 1);
}

/* Keeps the hiredis context of a new socket, and sets up its events. Return: 0, or an errno. */
static int conn_take_context(struct conn *conn, redisContext *context)
{
	const int error = context && context->err ? errno : 0;

	if (!context)
		return ENOMEM;
	conn->context = context;
	if (context->err)
		return error ? error : EIO;
	conn_prepare_reader(conn);
	/* hiredis does not set close-on-exec. Without it, an upgrade would pass the socket on. */
	if (fcntl(context->fd, F_SETFD, FD_CLOEXEC) < 0)
		return errno;
	event_assign(&conn->read_event, conn->env->base, context->fd, EV_READ | EV_PERSIST,
		     conn_read_cb, conn);
	event_assign(&conn->write_event, conn->env->base, context->fd, EV_WRITE, conn_write_cb,
		     conn);
	if (context->connection_type == REDIS_CONN_TCP)
		set_tcp_options(context->fd);
	return 0;
}

/* Many hosts have no IPv6. An address that they cannot use at all says nothing about the server. */
static void conn_note_error(struct conn *conn, int error)
{
	const bool is_unusable =
		error == ENETUNREACH || error == EADDRNOTAVAIL || error == EAFNOSUPPORT;

	if (!conn->connect_error || (!is_unusable && conn->connect_error != ECONNREFUSED))
		conn->connect_error = error;
}

/* A probe skips the same addresses as the connection that owns it. */
static bool conn_skips(struct conn *conn, const struct sockaddr_storage *address)
{
	struct conn *owner = conn->probed ? conn->probed : conn;

	return owner->class->skips && owner->class->skips(owner, address);
}

/* Tries the host's remaining addresses one after the other. */
static void conn_connect_next(struct conn *conn)
{
	conn->state = CONN_CONNECTING;
	while (conn->n_untried > 0) {
		const struct sockaddr_storage *next =
			&conn->addresses->at[conn->next_address++ % conn->addresses->n];
		const struct sockaddr *peer = (struct sockaddr *)&conn->peer;
		char number[ADDRESS_SIZE], port[8];
		int error;

		conn->n_untried--;
		if (conn_skips(conn, next))
			continue;
		conn->peer = *next;
		if (getnameinfo(peer, sizeof(conn->peer), number, sizeof(number), port,
				sizeof(port), NI_NUMERICHOST | NI_NUMERICSERV) != 0) {
			conn_note_error(conn, EAFNOSUPPORT);
			continue;
		}
		errno = 0;
		error = conn_take_context(conn, redisConnectNonBlock(number, atoi(port)));
		if (error == 0) {
			event_add(&conn->write_event, NULL);
			return;
		}
		conn_note_error(conn, error);
		conn_free_context(conn);
	}
	conn->has_skipped_all = !conn->connect_error;
	conn_fail(conn, "%s",
		  conn->has_skipped_all ? "no address to try" : strerror(conn->connect_error));
}

static void conn_resolved(struct resolver *resolver, struct addresses *all, const char *error)
{
	struct conn *conn = container_of(resolver, struct conn, resolver);
	const struct sockaddr_storage *known = conn->shun ? &conn->peer : &conn->first;
	size_t i = 0;

	if (error) {
		conn_fail(conn, "%s", error);
		return;
	}
	while (i < all->n && memcmp(&all->at[i], known, sizeof(*known)) != 0)
		i++;
	i += conn->shun;
	conn->addresses = all;
	conn->next_address = i < all->n ? i : 0;
	conn->n_untried = all->n;
	conn->connect_error = 0;
	conn_restart_timeout(conn); /* the look-up may have used it up */
	conn_connect_next(conn);
}

static void conn_connect_unix(struct conn *conn, const char *path)
{
	struct sockaddr_storage peer;
	socklen_t len = sizeof(peer);
	char text[WHY_SIZE];
	int error;

	conn->state = CONN_CONNECTING;
	errno = 0;
	error = conn_take_context(conn, redisConnectUnixNonBlock(path));
	/*
	 * A Unix socket is connected at once or not at all. But hiredis 1.x takes EAGAIN, which
	 * says that the backlog is full, for a connection in progress.
	 */
	if (!error && getpeername(conn->context->fd, (struct sockaddr *)&peer, &len) < 0)
		error = errno == ENOTCONN ? EAGAIN : errno;
	if (error)
		conn_fail(conn, "%s", path_error(path, error, text, sizeof(text)));
	else
		conn_connected(conn);
}

void conn_open(struct conn *conn, const struct conn_address *address, int64_t timeout_ms)
{
	assert(conn->state == CONN_CLOSED);
	conn->timeout_ms = timeout_ms;
	conn->attempt_us = clock_now_us(conn->env->clock);
	conn->n_steps = 0;
	conn->is_overdue = false;
	conn->lasting = false;
	if (!conn->is_foreign)
		conn->n_foreign = 0;
	conn->is_foreign = false;
	conn->has_skipped_all = false;
	conn->first = address->first ? *address->first : (struct sockaddr_storage){0};
	if (conn->was_overtaken) {
		conn->first = conn->peer;
		conn->shun = false;
		conn->was_overtaken = false;
	}
	conn->tls = address->tls;
	conn->path = address->path ? xstrdup(address->path) : NULL;
	conn->host = address->host ? xstrdup(address->host) : NULL;
	conn->port = address->port;
	patience_note_attempt(&conn->patience);
	timer_in_us(&conn->timer, timeout_ms * MS_US);
	if (address->path) {
		conn_connect_unix(conn, address->path);
		return;
	}
	conn->state = CONN_RESOLVING;
	resolver_start(&conn->resolver, address->host, address->port);
}

void conn_established(struct conn *conn)
{
	conn->established = true;
	conn->established_us = clock_now_us(conn->env->clock);
	conn->shun = false;
	if (!conn->is_overdue)
		conn->expects_wave = false;
	conn->patience = (struct patience){0};
	conn_stop_probing(conn);
	event_del(&conn->timer);
}

int64_t conn_next_pause_ms(struct conn *conn)
{
	const int64_t pause_ms = conn->pause_ms;

	conn->pause_ms = min_i64(2 * pause_ms, conn->class->max_pause_ms);
	return backoff_spread_ms(conn->env->entropy, pause_ms);
}

void conn_wake_in(struct conn *conn, int64_t ms)
{
	assert(conn->state == CONN_CLOSED || conn->established);
	timer_in_us(&conn->timer, ms * MS_US);
}

static void conn_timer_cb(evutil_socket_t, short, void *arg)
{
	struct conn *conn = arg;

	store_env_tick(conn->env);
	if (conn->state == CONN_CLOSED || conn->established)
		conn->class->woken(conn);
	else if (conn_poll(conn) && !conn->established && !evtimer_pending(&conn->timer, NULL))
		conn_time_out(conn);
}

void conn_init(struct conn *conn, const struct store_env *env, const struct login *login,
	       const struct conn_class *class)
{
	*conn = (struct conn){.class = class, .env = env, .login = login, .n_hosts = 1};
	conn_reset_pause(conn);
	resolver_init(&conn->resolver, env, conn_resolved);
	event_assign(&conn->timer, env->base, -1, 0, conn_timer_cb, conn);
}

/* ------------------------------------------------------------------ bytes */

/* Return: how many bytes were written, or -1 with the reason in @why. */
static ssize_t conn_write(struct conn *conn, char *why, size_t size)
{
	const char *bytes = conn->out.data + conn->out.start;
	size_t len = resp_len(&conn->out);
	bool lasting;
	ssize_t n;

	if (conn->session)
		n = tls_write(conn->session, bytes, len);
	else
		n = send(conn->context->fd, bytes, len, MSG_NOSIGNAL);
	if (n >= 0)
		return n;
	if (!conn->session && (errno == EAGAIN || errno == EINTR))
		return 0;
	snprintf(why, size, "%s", conn_error_text(conn, errno));
	if (conn->session)
		tls_failure(conn->session, why, size, &lasting);
	return -1;
}

void conn_flush(struct conn *conn)
{
	char why[WHY_SIZE];
	ssize_t n;

	if (conn->state != CONN_OPEN || resp_len(&conn->out) == 0 ||
	    event_pending(&conn->write_event, EV_WRITE, NULL))
		return;
	n = conn_write(conn, why, sizeof(why));
	if (n < 0) {
		/* The server may have sent the reason before it closed. Read that first. */
		if (conn_poll(conn))
			conn_fail(conn, "%s", why);
		return;
	}
	resp_consume(&conn->out, (size_t)n);
	if (resp_len(&conn->out) > 0)
		event_add(&conn->write_event, NULL);
}

void conn_flush_later(struct conn *conn)
{
	event_add(&conn->write_event, NULL);
}

static void conn_write_cb(evutil_socket_t fd, short, void *arg)
{
	struct conn *conn = arg;
	int error = 0;
	socklen_t len = sizeof(error);

	store_env_tick(conn->env);
	if (conn->state == CONN_OPEN) {
		conn_flush(conn);
	} else if (conn->state == CONN_SECURING) {
		conn_secure(conn);
	} else if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &len) == 0 && error) {
		conn_note_error(conn, error);
		conn_free_context(conn);
		conn_connect_next(conn);
	} else {
		conn_connected(conn);
	}
}

/* Return: how many received bytes are not parsed yet. */
static size_t reader_has(const redisReader *reader)
{
	return reader->len - reader->pos;
}

/*
 * Does an incomplete reply exceed the limits? Long lines are refused because hiredis searches an
 * incomplete line from its start with each new piece, which takes quadratic time.
 */
static bool conn_has_too_much(const struct conn *conn)
{
	const redisReader *reader = conn->context->reader;

	return conn->n_bytes > REPLY_MAX ||
	       (reader_has(reader) > REPLY_LINE_MAX &&
		!memchr(reader->buf + reader->pos, '\n', REPLY_LINE_MAX));
}

/* Handles the reply to AUTH. An error closes the connection. */
static void conn_logged_in(struct conn *conn, const redisReply *reply)
{
	conn->logs_in = false;
	resp_wipe(&conn->out); /* it contains the password */
	if (reply->type != REDIS_REPLY_ERROR)
		return;
	conn->lasting = server_error_is_lasting(conn->error.raw);
	conn_fail(conn, "%s", reply->str);
}

/* Passes one TLS record to the parser. Return: false if the connection was closed. */
static bool conn_receive_tls(struct conn *conn)
{
	char bytes[TLS_RECORD_MAX];
	const ssize_t n = tls_read(conn->session, bytes);

	if (n < 0) {
		conn_fail_by_tls(conn);
		return false;
	}
	if (redisReaderFeed(conn->context->reader, bytes, (size_t)n) != REDIS_OK) {
		conn_fail(conn, "%s", conn->context->reader->errstr);
		return false;
	}
	return true;
}

/* Reads once. Return: whether the connection is still open, and there may be more to read. */
static bool conn_read(struct conn *conn)
{
	unsigned generation = conn->generation;
	redisContext *context = conn->context;
	const size_t before = context->reader->len;
	bool any;
	redisReply *reply;

	if (conn->session) {
		if (!conn_receive_tls(conn))
			return false;
	} else if (redisBufferRead(context) != REDIS_OK) {
		conn_fail_by_context(conn);
		return false;
	}
	any = context->reader->len != before;
	conn->n_bytes += context->reader->len - before;
	if (any)
		conn_note_progress(conn);
	/* If the generation has changed, the connection was closed and its context freed. */
	while (any && generation == conn->generation) {
		if (redisGetReplyFromReader(context, (void **)&reply) != REDIS_OK) {
			conn_fail_by_context(conn);
			return false;
		}
		if (!reply && conn_has_too_much(conn))
			conn_fail(conn, "reply too large (over %d bytes)",
				  conn->n_bytes > REPLY_MAX ? REPLY_MAX : REPLY_LINE_MAX);
		if (!reply)
			return generation == conn->generation;
		conn->n_steps = 0;
		conn->n_elements = 0;
		conn->n_bytes = reader_has(context->reader);
		if (reply->type == REDIS_REPLY_ERROR) {
			error_reply_read(&conn->error, reply->str, conn->login);
			if (server_error_is_delay(conn->error.raw))
				store_env_note_delay(conn->env);
		}
		if (conn->logs_in)
			conn_logged_in(conn, reply);
		else
			conn->class->reply(conn, reply);
		if (reply->type == REDIS_REPLY_ERROR)
			explicit_bzero(&conn->error, sizeof(conn->error));
		if (reply != &queued)
			freeReplyObject(reply);
	}
	return false;
}

bool conn_poll(struct conn *conn)
{
	const unsigned generation = conn->generation;

	while (conn->state == CONN_OPEN && conn_read(conn))
		continue;
	return generation == conn->generation;
}

static void conn_read_cb(evutil_socket_t, short, void *arg)
{
	struct conn *conn = arg;

	store_env_tick(conn->env);
	/* Read only once, so that other connections don't starve. The loop calls again for more. */
	if (conn->state == CONN_SECURING)
		conn_secure(conn);
	else
		conn_read(conn);
}
