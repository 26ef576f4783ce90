/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_CONN_H
#define REDMUTEXD_STORE_REDIS_CONN_CONN_H
/*
 * One connection to one Redis server: connects, logs in, writes commands and reads replies. link.h
 * and watch.h decide which commands are sent.
 *
 * The connection is a non-blocking redisContext of hiredis, which owns the socket and the
 * parser. libevent tells when the socket can be read or written. hiredis gets numeric
 * addresses only: it would resolve a name at once, and block the loop.
 *
 * The asynchronous API of hiredis is not used, because it keeps the queue of open commands itself.
 * The link needs this queue: it writes once per iteration of the event loop, has a deadline for
 * each answer, and has to know which commands were written when a connection ends.
 *
 * Commands are written from a buffer of this file. hiredis would copy them, passwords included,
 * into memory that it frees without wiping it. OpenSSL's writes may raise SIGPIPE, so the process
 * has to ignore that signal.
 */
#include <event2/event.h>
#include <event2/event_struct.h>
#include <hiredis/hiredis.h>
#include <stdint.h>
#include <sys/socket.h>

#include "store/env.h"
#include "store/redis/commands/resp.h"
#include "store/redis/conn/error_reply.h"
#include "store/redis/conn/patience.h"
#include "store/redis/conn/resolve.h"

struct conn;
struct login;
struct tls;
struct tls_session;

/* Where a server listens: the path of a Unix socket, or a host (name or address) and a port. */
struct conn_address {
	const char *path; /* NULL: connect by TCP */
	const char *host;
	int port;
	/* The IP address to try first, if the host name still resolves to it; NULL: any. */
	const struct sockaddr_storage *first;
	struct tls *tls; /* settings for TLS, which outlive the connection; NULL: no TLS */
};

/* Callbacks for the owner. Each may call all functions of this header except conn_deinit(). */
struct conn_class {
	/* The connection is open. Commands appended to conn->out here are written on return. */
	void (*opened)(struct conn *conn);
	/* A reply has come. It is freed when this function returns. See conn->error. */
	void (*reply)(struct conn *conn, const redisReply *reply);
	/* The connection has failed, or the server closed it. See conn->lasting. */
	void (*closed)(struct conn *conn, const char *why);
	/* The time that was given to conn_wake_in() is over. */
	void (*woken)(struct conn *conn);
	/*
	 * The server has accepted the connection, but is late with a step of the handshake. The
	 * attempt continues. Called before each probe. May be NULL.
	 */
	void (*late)(struct conn *conn, const char *why);
	/* Called at each timeout of such a step. Return: true to fail the attempt. May be NULL. */
	bool (*gives_up)(struct conn *conn);
	/* May change the address of the next probe, to try another server. May be NULL. */
	void (*aim_probe)(struct conn *conn, struct conn_address *address);
	/* Return: true if this IP address of the host must not be tried. May be NULL. */
	bool (*skips)(struct conn *conn, const struct sockaddr_storage *address);
	/* Adds what the owner knows to @facts. May be NULL. */
	void (*add_facts)(struct conn *conn, struct patience_facts *facts);
	int64_t first_pause_ms, max_pause_ms; /* for conn_next_pause_ms() */
};

enum conn_state {
	CONN_CLOSED,
	CONN_RESOLVING,
	CONN_CONNECTING,
	CONN_SECURING, /* in the TLS handshake */
	CONN_OPEN,
};

struct conn {
	const struct conn_class *class;
	const struct store_env *env;
	const struct login *login; /* borrowed */
	enum conn_state state;
	redisContext *context; /* NULL while there is no socket */
	struct tls *tls;
	struct tls_session *session; /* owned; NULL: no TLS, or no handshake yet */
	char *path, *host;	     /* copied from the address of conn_open() */
	int port;
	unsigned generation; /* changed by conn_close(), so that callers can detect a close */
	bool established;    /* conn_established() was called, and the connection is still open */
	bool logs_in;	     /* the next reply answers AUTH */
	int64_t timeout_ms, established_us, pause_ms;
	int64_t attempt_us; /* when conn_open() was last called */
	unsigned n_steps;   /* how often the server has sent something since its last whole reply */
	struct patience patience;
	struct conn *probe;	  /* see patience.h; owned; NULL until the first probe */
	struct conn *probed;	  /* in a probe: the connection that owns it */
	struct conn *plain_probe; /* asks a silent TLS port without TLS; owned; may be NULL */
	bool is_probing;	  /* a probe was opened during the current step */
	bool was_overtaken; /* the attempt was closed because its probe got a reply, from `peer` */
	bool expects_wave;  /* see struct patience_facts */
	bool is_overdue;    /* a step of this attempt has taken longer than timeout_ms */
	struct resolver resolver;
	struct addresses *addresses; /* the host's IP addresses; owned */
	size_t next_address;	     /* index of the next address to try; it wraps around */
	size_t n_untried;
	int connect_error; /* the most telling errno of the addresses tried so far; 0: none */
	/*
	 * `peer` is the address that was tried last. If that attempt ended before
	 * conn_established(), `shun` is set, and the next attempt begins with the address after
	 * `peer`. Otherwise it begins with `first`, if the host has this address.
	 */
	struct sockaddr_storage peer, first;
	bool shun;
	struct event read_event, write_event;
	struct event timer; /* for conn_wake_in(), or the timeout of conn_open() */
	/* Output buffer. The owner appends commands, and conn_flush() sends them. */
	struct resp out;
	size_t n_elements, n_bytes; /* size of the reply that is being read */
	/* The error that reply() or closed() is called for. At other times, its texts are empty. */
	struct error_reply error;
	/* How many attempts in a row have met another protocol, and whether this one has. */
	size_t n_foreign;
	bool is_foreign;
	int64_t first_foreign_us; /* when a reply was first not in Redis's protocol; 0: never */
	size_t n_hosts;		  /* set by the owner if it tries several hosts in turn */
	bool masks_host; /* set by the owner: a server has named the host, so it may be a secret */
	bool lasting;	 /* read in closed(): the failure lasts until an administrator acts */
	bool has_skipped_all; /* read in closed(): skips() has left no address to try */
};

/* @login: borrowed; its members may change */
void conn_init(struct conn *conn, const struct store_env *env, const struct login *login,
	       const struct conn_class *class);
/* Closes the connection without calling closed(). */
void conn_deinit(struct conn *conn);

/*
 * conn_open - connect
 * @timeout_ms: the time for each round trip until conn_established(). After that time, the attempt
 * fails if the server has not accepted the connection. Otherwise see patience.h.
 *
 * Calls opened() or closed(), perhaps before it returns. Does not keep @address.
 */
void conn_open(struct conn *conn, const struct conn_address *address, int64_t timeout_ms);
/* To be called when the owner's handshake is over. Stops the timeout of conn_open(). */
void conn_established(struct conn *conn);
/* Does the open connection lead to a TCP address other than loopback? */
bool conn_is_remote(const struct conn *conn);
/* Makes the open connection fail within a second if another machine takes the server's address. */
void conn_probe_each_second(struct conn *conn);
/* Says which step of an open attempt to connect has exceeded the timeout. */
void conn_describe_timeout(const struct conn *conn, char *text, size_t size);
/* Writes conn->out, with one write(2) if the kernel takes all of it. May call closed(). */
void conn_flush(struct conn *conn);
/* Leaves conn_flush() to the event loop, so that no callback runs now. */
void conn_flush_later(struct conn *conn);
/*
 * Reads the replies that have arrived, and may call reply() and closed(). Call it before a timeout
 * is reported: if this process was held up, the reply may have arrived in time.
 * Return: false if the connection was closed meanwhile.
 */
bool conn_poll(struct conn *conn);
/*
 * Closes the connection without calling closed(). Bytes that are not written yet are dropped. The
 * server may still carry out commands that it has received.
 */
void conn_close(struct conn *conn);
/* Closes the connection and calls closed(). */
void conn_fail(struct conn *conn, const char *format, ...) __attribute__((format(printf, 2, 3)));

/*
 * Schedules a call of woken() in @ms, and cancels any call scheduled before. The connection must be
 * closed or established. Opening or closing the connection cancels the call.
 */
void conn_wake_in(struct conn *conn, int64_t ms);
/*
 * Return: how long to wait before the next attempt to connect. The pause doubles with each call,
 * and is reset to first_pause_ms after a connection that has lasted for at least a second.
 */
int64_t conn_next_pause_ms(struct conn *conn);

/* Restarts the backoff of conn_next_pause_ms(). */
static inline void conn_reset_pause(struct conn *conn)
{
	conn->pause_ms = conn->class->first_pause_ms;
}

#endif
