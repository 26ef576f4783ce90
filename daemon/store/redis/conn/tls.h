/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_TLS_H
#define REDMUTEXD_STORE_REDIS_CONN_TLS_H
/*
 * TLS for connections, through OpenSSL. A build without TLS has only tls_supported(). The other
 * functions are never called then.
 *
 * hiredis_ssl is not used: hiredis 0.14 lacks it, and it does not check the name in a certificate.
 */
#include <stddef.h>
#include <sys/types.h>

struct store_settings;
struct url;

/* The TLS settings of a store. */
struct tls;
/* The TLS state of one connection. */
struct tls_session;

#define TLS_PLAIN_PORT_HINT "; hint: if the port has no TLS, use redis://"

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
 * tls_settings_new - settings for connections; reads no file yet
 * @url, @settings: borrowed. A TLS parameter of the url overrides the setting.
 *
 * The files are read at the first connection, and again after a change.
 */
TLS_FUNCTION struct tls *tls_settings_new(const struct url *url,
					  const struct store_settings *settings);
TLS_FUNCTION void tls_settings_free(struct tls *tls);

/*
 * tls_begin - set up TLS on a new connection; tls_handshake() comes next
 * @fd: the connected socket, which the caller still owns
 * @host: name or numeric address of the server
 * @why: on failure, the reason, which lasts until an administrator acts
 *
 * Return: NULL on failure.
 */
TLS_FUNCTION struct tls_session *tls_begin(struct tls *tls, int fd, const char *host, char *why,
					   size_t size);
TLS_FUNCTION void tls_end(struct tls_session *session);

enum tls_progress { TLS_DONE, TLS_WANTS_READ, TLS_WANTS_WRITE, TLS_FAILED };

TLS_FUNCTION enum tls_progress tls_handshake(struct tls_session *session);

/* The most bytes in a TLS record (RFC 8446, section 5.1). */
constexpr int TLS_RECORD_MAX = 16384;

/*
 * Reads one whole record, so that OpenSSL keeps no data that the event loop can't see.
 * Return: how many bytes were read, perhaps 0; -1 on failure, and at the end of the connection.
 */
TLS_FUNCTION ssize_t tls_read(struct tls_session *session, char bytes[TLS_RECORD_MAX]);
/* Return: how many bytes were written, perhaps 0, or -1. */
TLS_FUNCTION ssize_t tls_write(struct tls_session *session, const char *bytes, size_t len);

/*
 * tls_failure - the reason of a failed handshake, read or write
 * @lasting: set to whether trying again will not help
 *
 * Return: false if TLS was not the reason. Then errno has it, or is 0 at the end of the connection.
 */
TLS_FUNCTION bool tls_failure(const struct tls_session *session, char *why, size_t size,
			      bool *lasting);
/* tls_peer_is_plain - true if the handshake has failed since the server replied without TLS */
TLS_FUNCTION bool tls_peer_is_plain(const struct tls_session *session);
/* tls_peer_is_silent - true if no byte of the server's has been read yet */
TLS_FUNCTION bool tls_peer_is_silent(const struct tls_session *session);

#endif
