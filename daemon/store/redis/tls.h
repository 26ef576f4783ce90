/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_TLS_H
#define REDMUTEXD_STORE_REDIS_TLS_H
/*
 * TLS for connections, through hiredis_ssl. A build without TLS has only tls_supported(). The other
 * functions are never called then.
 *
 * hiredis_ssl checks who signed a server's certificate, but not the name in it. So this file makes
 * the contexts and sessions of OpenSSL itself, with a check of the name or address, and gives
 * hiredis the session.
 */
#include <hiredis/hiredis.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct store_settings;

/* The TLS settings of a store. */
struct tls;
/* The TLS state of one connection. */
struct tls_session;

#ifdef HAVE_TLS
#define TLS_FUNCTION
#else
#define TLS_FUNCTION __attribute__((weak)) /* a build without TLS lacks the function */
#endif

static inline bool tls_supported(void)
{
#ifdef HAVE_TLS
	return true;
#else
	return false;
#endif
}

/*
 * tls_new - settings for connections; reads no file yet
 * @settings: borrowed. The files of its tls_ members are read at the first connection, and again
 *	after a change.
 */
TLS_FUNCTION struct tls *tls_new(const struct store_settings *settings);
TLS_FUNCTION void tls_free(struct tls *tls);

/*
 * tls_begin - begin the handshake on a new connection
 * @host: name or numeric address of the server
 * @why: on failure, the reason
 * @lasting: on failure, set to whether trying again will not help
 *
 * Return: NULL on failure.
 */
TLS_FUNCTION struct tls_session *tls_begin(struct tls *tls, redisContext *context, const char *host,
					   char *why, size_t size, bool *lasting);
/* To be called before the redisContext is freed. */
TLS_FUNCTION void tls_end(struct tls_session *session);

enum tls_progress { TLS_DONE, TLS_WANTS_READ, TLS_WANTS_WRITE, TLS_FAILED };

TLS_FUNCTION enum tls_progress tls_handshake(struct tls_session *session);

/* To be called before each read and write of a redisContext that has a session. */
TLS_FUNCTION void tls_prepare(void);
/* Return: how many bytes were written, perhaps 0, or -1. */
TLS_FUNCTION ssize_t tls_write(struct tls_session *session, const char *bytes, size_t len);
/* Are there decrypted bytes that were not read? */
TLS_FUNCTION bool tls_pending(const struct tls_session *session);

/*
 * tls_failure - the reason of a failed handshake, read or write
 * @lasting: set to whether trying again will not help
 *
 * Return: false if TLS was not the reason.
 */
TLS_FUNCTION bool tls_failure(const struct tls_session *session, char *why, size_t size,
			      bool *lasting);

#endif
