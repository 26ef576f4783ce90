/* SPDX-License-Identifier: MIT */
/* TLS for connections, through hiredis_ssl. */
#include "config.h"

#include "store/redis/tls.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <hiredis/hiredis_ssl.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "store/settings.h"
#include "util/alloc.h"
#include "util/log.h"

enum { N_FILES = 3 };

/* Shows whether a file has changed since it was read. */
struct stamp {
	dev_t dev;
	ino_t ino;
	off_t size;
	struct timespec mtime;
};

struct tls {
	const struct store_settings *settings;
	SSL_CTX *ctx; /* NULL: not made yet */
	struct stamp stamps[N_FILES];
};

struct tls_session {
	SSL *ssl; /* owned by the redisContext */
	char *name;
};

struct tls *tls_new(const struct store_settings *settings)
{
	struct tls *tls = xcalloc(1, sizeof(*tls));

	tls->settings = settings;
	return tls;
}

void tls_free(struct tls *tls)
{
	SSL_CTX_free(tls->ctx);
	free(tls);
}

/* ------------------------------------------------------------------ files */

static void tls_look_at_files(const struct tls *tls, struct stamp stamps[N_FILES])
{
	const char *const paths[N_FILES] = {tls->settings->tls_ca, tls->settings->tls_cert,
					    tls->settings->tls_key};

	memset(stamps, 0, N_FILES * sizeof(*stamps));
	for (unsigned i = 0; i < N_FILES; i++) {
		struct stat st;

		if (!paths[i] || stat(paths[i], &st) < 0)
			continue;
		stamps[i].dev = st.st_dev;
		stamps[i].ino = st.st_ino;
		stamps[i].size = st.st_size;
		stamps[i].mtime = st.st_mtim;
	}
}

static const char *last_reason(void)
{
	unsigned long error = ERR_peek_last_error();
	const char *reason = NULL;

	/* OpenSSL has no text for errors of the system, so use strerror(). */
	if (error && ERR_GET_LIB(error) == ERR_LIB_SYS)
		return strerror(ERR_GET_REASON(error));
	if (error)
		reason = ERR_reason_error_string(error);
	return reason ? reason : "unknown error";
}

/* A key with a passphrase is an error, since a daemon can't ask for one. */
static int no_passphrase(char *buf, int size, int rwflag, void *arg)
{
	(void)buf;
	(void)size;
	(void)rwflag;
	(void)arg;
	return -1;
}

/* Return: the context; NULL on failure, with the name of the file and its error in @why. */
static SSL_CTX *tls_make_context(const struct tls *tls, char *why, size_t size)
{
	const char *ca = tls->settings->tls_ca, *cert = tls->settings->tls_cert;
	const char *key = tls->settings->tls_key;
	SSL_CTX *ctx;
	const char *what = NULL, *path = NULL;

	ERR_clear_error();
	ctx = SSL_CTX_new(TLS_client_method());
	if (!ctx) {
		snprintf(why, size, "cannot set up TLS: %s", last_reason());
		return NULL;
	}
	SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
	/* When a write is repeated, the buffer may have moved and grown. */
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
#ifdef SSL_OP_IGNORE_UNEXPECTED_EOF
	/* Many servers send no close_notify: accept that. The parser notices a cut-off reply. */
	SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF);
#endif
	SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER, NULL);
	SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
	if (ca) {
		if (!SSL_CTX_load_verify_locations(ctx, ca, NULL))
			what = "tls_ca", path = ca;
	} else if (!SSL_CTX_set_default_verify_paths(ctx)) {
		what = "the system's certificates", path = "";
	}
	if (!what && cert && SSL_CTX_use_certificate_chain_file(ctx, cert) != 1)
		what = "tls_cert", path = cert;
	if (!what && key && SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) != 1)
		what = "tls_key", path = key;
	if (!what && key && SSL_CTX_check_private_key(ctx) != 1)
		what = "tls_key", path = key;
	if (!what)
		return ctx;
	snprintf(why, size, "cannot use %s '%s': %s", what, path, last_reason());
	SSL_CTX_free(ctx);
	ERR_clear_error();
	return NULL;
}

/*
 * Makes the context, and makes it again after a file has changed. If the new files can't be used,
 * for example while they are being written, the last good context stays. Return: whether there is a
 * usable context.
 */
static bool tls_refresh(struct tls *tls, char *why, size_t size)
{
	struct stamp stamps[N_FILES];
	SSL_CTX *ctx;

	tls_look_at_files(tls, stamps);
	if (tls->ctx && memcmp(stamps, tls->stamps, sizeof(stamps)) == 0)
		return true;
	memcpy(tls->stamps, stamps, sizeof(stamps));
	ctx = tls_make_context(tls, why, size);
	if (ctx) {
		SSL_CTX_free(tls->ctx);
		tls->ctx = ctx;
	} else if (tls->ctx) {
		log_warning("%s; keeping the previous files", why);
	}
	return tls->ctx;
}

/* ------------------------------------------------------------------ sessions */

/*
 * Return: the name to expect in a server's certificate, to be freed. It is the host name without a
 * dot at the end. Only resolvers need this dot; certificates and SNI leave it out (RFC 6066,
 * section 3).
 */
static char *tls_name(const char *host)
{
	char *name = xstrdup(host);
	const size_t len = strlen(name);

	if (len > 1 && name[len - 1] == '.')
		name[len - 1] = '\0';
	return name;
}

/* Sets the name or address that the certificate must have. A name is also sent as SNI. */
static bool tls_expect(SSL *ssl, const char *name)
{
	unsigned char address[sizeof(struct in6_addr)];

	if (inet_pton(AF_INET, name, address) == 1 || inet_pton(AF_INET6, name, address) == 1)
		return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1;
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	return SSL_set1_host(ssl, name) == 1 && SSL_set_tlsext_host_name(ssl, name) == 1;
}

struct tls_session *tls_begin(struct tls *tls, redisContext *context, const char *host, char *why,
			      size_t size, bool *lasting)
{
	const char *server_name = tls->settings->tls_server_name;
	struct tls_session *session;
	char *name;
	SSL *ssl;

	*lasting = true;
	if (!tls_refresh(tls, why, size))
		return NULL;
	ERR_clear_error();
	ssl = SSL_new(tls->ctx);
	name = tls_name(server_name ? server_name : host);
	if (!ssl || !tls_expect(ssl, name)) {
		snprintf(why, size, "cannot set up TLS with '%s': %s", name, last_reason());
		SSL_free(ssl);
		free(name);
		return NULL;
	}
	session = xcalloc(1, sizeof(*session));
	session->ssl = ssl;
	session->name = name;
	errno = 0;
	*lasting = false;
	/*
	 * This call sends the first message of the handshake. If the server answers quickly, the
	 * handshake may even be complete, or have failed, when the call returns.
	 */
	if (redisInitiateSSL(context, ssl) != REDIS_OK) {
		if (!tls_failure(session, why, size, lasting))
			snprintf(why, size, "TLS connection to '%s' failed: %s", name,
				 context->errstr);
		tls_end(session);
		SSL_free(ssl);
		return NULL;
	}
	return session;
}

void tls_end(struct tls_session *session)
{
	free(session->name);
	free(session);
}

void tls_prepare(void)
{
	/* Otherwise SSL_get_error() in hiredis would report the error of an earlier call. */
	ERR_clear_error();
	errno = 0;
}

enum tls_progress tls_handshake(struct tls_session *session)
{
	int result;

	tls_prepare();
	result = SSL_do_handshake(session->ssl);
	if (result == 1)
		return TLS_DONE;
	switch (SSL_get_error(session->ssl, result)) {
	case SSL_ERROR_WANT_READ:
		return TLS_WANTS_READ;
	case SSL_ERROR_WANT_WRITE:
		return TLS_WANTS_WRITE;
	default:
		return TLS_FAILED;
	}
}

ssize_t tls_write(struct tls_session *session, const char *bytes, size_t len)
{
	size_t done = 0;

	/* SSL_write() writes one record at a time. */
	while (done < len) {
		size_t left = len - done;
		int n = SSL_write(session->ssl, bytes + done, left < INT_MAX ? (int)left : INT_MAX);

		if (n <= 0) {
			int error = SSL_get_error(session->ssl, n);

			if (error != SSL_ERROR_WANT_WRITE && error != SSL_ERROR_WANT_READ)
				return -1;
			break;
		}
		done += (size_t)n;
	}
	return (ssize_t)done;
}

bool tls_pending(const struct tls_session *session)
{
	return SSL_pending(session->ssl) > 0;
}

bool tls_failure(const struct tls_session *session, char *why, size_t size, bool *lasting)
{
	long verified = SSL_get_verify_result(session->ssl);
	int system_error = errno;

	if (verified != X509_V_OK) {
		*lasting = true;
		snprintf(why, size, "cannot verify the certificate of '%s': %s", session->name,
			 X509_verify_cert_error_string(verified));
		return true;
	}
	if (ERR_peek_last_error()) {
		int reason = ERR_GET_REASON(ERR_peek_last_error());

		/* Numbers above SSL_AD_REASON_OFFSET are alerts: a refusal by the server. */
		*lasting = reason > SSL_AD_REASON_OFFSET;
		snprintf(why, size, "TLS connection to '%s' failed: %s", session->name,
			 last_reason());
		return true;
	}
	if (SSL_is_init_finished(session->ssl))
		return false;
	snprintf(why, size, "TLS connection to '%s' failed: %s", session->name,
		 system_error ? strerror(system_error) : "the server closed the connection");
	return true;
}
