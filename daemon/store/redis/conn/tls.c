/* SPDX-License-Identifier: MIT */
/* TLS for connections, through OpenSSL. */
#include "config.h"

#include "store/redis/conn/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "proto/basics.h"
#include "store/message.h"
#include "store/settings.h"
#include "store/url.h"
#include "util/alloc.h"
#include "util/log.h"

constexpr int N_FILES = 3;

/* Shows whether a file has changed since it was read. */
struct stamp {
	dev_t dev;
	ino_t ino;
	off_t size;
	struct timespec ctime; /* unlike mtime, it shows that chown(1) has made a file readable */
};

struct tls {
	/* Borrowed from the url or the settings; NULL: not given. */
	const char *ca, *cert, *key, *server_name;
	bool verifies, checks_name;
	/* The hosts in the url of a cluster, for which any node may have its certificate. */
	const struct url_host *seeds;
	unsigned n_seeds;

	SSL_CTX *ctx; /* NULL: not made yet */
	bool key_has_passphrase;
	struct stamp stamps[N_FILES];
	/* The system's bundle in `ctx`, which is loaded on demand if there is no `ca`. */
	enum { BUNDLE_UNUSED, BUNDLE_LOADED, BUNDLE_MISSING } bundle;
	const char *bundle_path; /* if it is loaded */
	struct stamp bundle_stamp;
};

struct tls_session {
	const struct tls *tls;
	SSL *ssl;
	char *name; /* to expect in the certificate */
};

struct tls *tls_settings_new(const struct url *url, const struct store_settings *settings)
{
	const struct url_tls *given = &url->tls_parameters;
	struct tls *tls = xcalloc(1, sizeof(*tls));

	tls->ca = given->ca ? given->ca : settings->tls_ca;
	tls->cert = given->cert ? given->cert : settings->tls_cert;
	/* As in redis-py, the certificate's file may contain the key, too. */
	tls->key = given->key ? given->key : given->cert ? given->cert : settings->tls_key;
	tls->server_name = given->server_name ? given->server_name : settings->tls_server_name;
	tls->verifies = url_verifies(url, settings->tls_skip_verify);
	tls->checks_name = given->check_name != URL_NO;
	if (url->scheme == URL_CLUSTER && !tls->server_name) {
		tls->seeds = url->hosts;
		tls->n_seeds = url->n_hosts;
	}
	return tls;
}

void tls_settings_free(struct tls *tls)
{
	SSL_CTX_free(tls->ctx);
	free(tls);
}

/* ------------------------------------------------------------------ files */

static void look_at_file(const char *path, struct stamp *stamp)
{
	struct stat st;

	memset(stamp, 0, sizeof(*stamp));
	if (!path || stat(path, &st) < 0)
		return;
	stamp->dev = st.st_dev;
	stamp->ino = st.st_ino;
	stamp->size = st.st_size;
	stamp->ctime = st.st_ctim;
}

static void tls_look_at_files(const struct tls *tls, struct stamp stamps[N_FILES])
{
	const char *const paths[N_FILES] = {tls->ca, tls->cert, tls->key};

	for (unsigned i = 0; i < N_FILES; i++)
		look_at_file(paths[i], &stamps[i]);
}

static const char *last_reason(void)
{
	const unsigned long first = ERR_peek_error(), error = ERR_peek_last_error();
	const char *reason = NULL;

	/* OpenSSL has no text for errors of the system, so use strerror(). */
	if (first && ERR_GET_LIB(first) == ERR_LIB_SYS)
		return strerror(ERR_GET_REASON(first));
	if (ERR_GET_REASON(error) == ERR_R_PEM_LIB)
		return "the file has no valid PEM data of that kind";
	if (error)
		reason = ERR_reason_error_string(error);
	return reason ? reason : "unknown error";
}

/* A key with a passphrase is an error, since a daemon can't ask for one. */
static int no_passphrase(char *, int, int, void *arg)
{
	struct tls *tls = arg;

	tls->key_has_passphrase = true;
	return -1;
}

/* Return: SSL_CERT_FILE, or NULL if it is not set. */
static const char *bundle_of_environment(void)
{
	const char *path = getenv(X509_get_default_cert_file_env());

	return path && *path ? path : NULL;
}

static bool load_file(struct tls *tls, X509_STORE *store, const char *path)
{
	X509_LOOKUP *lookup = X509_STORE_add_lookup(store, X509_LOOKUP_file());

	tls->bundle_path = path;
	look_at_file(path, &tls->bundle_stamp);
	return lookup && X509_LOOKUP_load_file(lookup, path, X509_FILETYPE_PEM) == 1;
}

/*
 * Adds the system's bundle of certificates to the store. OpenSSL knows only its place in the
 * distribution that it was built for, but a static binary runs on all of them.
 */
static bool load_bundle(struct tls *tls, X509_STORE *store)
{
	const char *const bundles[] = {
		X509_get_default_cert_file(),
		"/etc/ssl/certs/ca-certificates.crt", /* Debian, Ubuntu, Arch, distroless images */
		"/etc/pki/tls/certs/ca-bundle.crt",   /* RHEL, Amazon Linux */
		"/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", /* Fedora */
		"/etc/ssl/ca-bundle.pem",			     /* SUSE */
		"/etc/ssl/cert.pem",				     /* Alpine */
	};

	if (bundle_of_environment())
		return load_file(tls, store, bundle_of_environment());
	for (size_t i = 0; i < ARRAY_SIZE(bundles); i++) {
		if (load_file(tls, store, bundles[i]))
			return true;
	}
	return false;
}

static bool is_bundle_up_to_date(const struct tls *tls)
{
	struct stamp stamp;

	if (tls->bundle != BUNDLE_LOADED)
		return false;
	look_at_file(tls->bundle_path, &stamp);
	return memcmp(&stamp, &tls->bundle_stamp, sizeof(stamp)) == 0;
}

/* Does the chain of the verification @check lead to a certificate that is trusted already? */
static bool is_anchored(X509_STORE_CTX *check)
{
	X509_STORE_CTX *trial = X509_STORE_CTX_new();
	const bool anchored = trial &&
			      X509_STORE_CTX_init(trial, X509_STORE_CTX_get0_store(check),
						  X509_STORE_CTX_get0_cert(check),
						  X509_STORE_CTX_get0_untrusted(check)) &&
			      X509_verify_cert(trial) == 1;

	X509_STORE_CTX_free(trial);
	return anchored;
}

/*
 * Verifies a certificate against those of the system. Parsing a bundle takes tens of milliseconds,
 * so it is loaded only if the directory of certificates, which is read on demand, is not enough.
 * A changed bundle only adds certificates, so that a half-written or deleted file stops no lock.
 */
static int verify_with_system_cb(X509_STORE_CTX *check, void *arg)
{
	struct tls *tls = arg;

	ERR_set_mark();
	if (!is_bundle_up_to_date(tls) && !is_anchored(check))
		tls->bundle = load_bundle(tls, X509_STORE_CTX_get0_store(check)) ? BUNDLE_LOADED
										 : BUNDLE_MISSING;
	ERR_pop_to_mark();
	return X509_verify_cert(check);
}

/*
 * A new context, as after any change of `cert` or `key`, reads the system's bundle again. If that
 * fails, so do new connections: the old bundle may have authorities that the system has removed.
 *
 * Return: the context; NULL on failure, with the name of the file and its error in @why.
 */
static SSL_CTX *tls_make_context(struct tls *tls, char *why, size_t size)
{
	const char *ca = tls->ca, *cert = tls->cert, *key = tls->key;
	SSL_CTX *ctx;
	const char *what = NULL, *path = NULL;

	ERR_clear_error();
	ctx = SSL_CTX_new(TLS_client_method());
	if (!ctx) {
		message_format(why, size, "cannot set up TLS: %s", last_reason());
		return NULL;
	}
	if (SSL_CTX_get_min_proto_version(ctx) < TLS1_2_VERSION) /* openssl.cnf may demand more */
		SSL_CTX_set_min_proto_version(ctx, TLS1_2_VERSION);
	SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION);
	/* When a write is repeated, the buffer may have moved and grown. */
	SSL_CTX_set_mode(ctx, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
#ifdef SSL_OP_IGNORE_UNEXPECTED_EOF
	/* Many servers send no close_notify: accept that. The parser notices a cut-off reply. */
	SSL_CTX_set_options(ctx, SSL_OP_IGNORE_UNEXPECTED_EOF);
#endif
	SSL_CTX_set_default_passwd_cb(ctx, no_passphrase);
	SSL_CTX_set_default_passwd_cb_userdata(ctx, tls);
	tls->key_has_passphrase = false;
	if (tls->verifies && !ca) {
		SSL_CTX_set_default_verify_dir(ctx); /* SSL_CERT_DIR, if that is set */
		SSL_CTX_set_cert_verify_callback(ctx, verify_with_system_cb, tls);
	} else if (tls->verifies && !SSL_CTX_load_verify_locations(ctx, ca, NULL)) {
		what = "tls_ca";
		path = ca;
	}
	if (!what && cert && SSL_CTX_use_certificate_chain_file(ctx, cert) != 1) {
		what = "tls_cert";
		path = cert;
	}
	if (!what && key && SSL_CTX_use_PrivateKey_file(ctx, key, SSL_FILETYPE_PEM) != 1) {
		what = "tls_key";
		path = key;
	}
	if (!what && key && SSL_CTX_check_private_key(ctx) != 1) {
		what = "tls_key";
		path = key;
	}
	if (!what)
		return ctx;
	message_format(why, size, "cannot use %s '%s': %s", what, path,
		       tls->key_has_passphrase ? "the key has a passphrase; hint: use a copy from "
						 "'openssl pkey -in KEY -out COPY'"
					       : last_reason());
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
		tls->bundle = BUNDLE_UNUSED;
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

static bool is_address(const char *host)
{
	unsigned char address[sizeof(struct in6_addr)];

	return inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
}

static bool certificate_is_for(X509 *certificate, const char *host)
{
	char *name = tls_name(host);
	const int result = is_address(name)
				   ? X509_check_ip_asc(certificate, name, 0)
				   : X509_check_host(certificate, name, 0,
						     X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL);

	free(name);
	return result == 1;
}

/*
 * OpenSSL calls this with the result of each check. Hosted clusters name their nodes by addresses
 * that their certificates lack. So a certificate for one of the url's hosts is accepted, too.
 */
static int verify_cb(int passed, X509_STORE_CTX *check)
{
	const SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
	const struct tls *tls = SSL_get_app_data(ssl);

	if (passed || X509_STORE_CTX_get_error(check) != X509_V_ERR_IP_ADDRESS_MISMATCH)
		return passed;
	for (unsigned i = 0; i < tls->n_seeds; i++) {
		if (certificate_is_for(X509_STORE_CTX_get0_cert(check), tls->seeds[i].host)) {
			X509_STORE_CTX_set_error(check, X509_V_OK);
			return 1;
		}
	}
	return 0;
}

/* Sets the name or address that the certificate must have. */
static bool tls_expect(SSL *ssl, const char *name)
{
	if (is_address(name))
		return X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), name) == 1;
	SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
	return X509_VERIFY_PARAM_set1_host(SSL_get0_param(ssl), name, 0) == 1;
}

/* Sets the server's name for SNI, which allows no address. A cluster's node gets the url's host. */
static bool tls_indicate(const struct tls_session *session)
{
	const struct tls *tls = session->tls;
	const bool is_node = is_address(session->name) && tls->n_seeds > 0;
	char *name = tls_name(is_node ? tls->seeds[0].host : session->name);
	const bool done = is_address(name) || SSL_set_tlsext_host_name(session->ssl, name) == 1;

	free(name);
	return done;
}

struct tls_session *tls_begin(struct tls *tls, int fd, const char *host, char *why, size_t size)
{
	struct tls_session *session;

	if (!tls_refresh(tls, why, size))
		return NULL;
	ERR_clear_error();
	session = xcalloc(1, sizeof(*session));
	session->tls = tls;
	session->name = tls_name(tls->server_name ? tls->server_name : host);
	session->ssl = SSL_new(tls->ctx);
	if (!session->ssl || !SSL_set_fd(session->ssl, fd) ||
	    !SSL_set_app_data(session->ssl, tls) || !tls_indicate(session) ||
	    (tls->checks_name && !tls_expect(session->ssl, session->name))) {
		message_format(why, size, "cannot set up TLS with '%s': %s", session->name,
			       last_reason());
		tls_end(session);
		return NULL;
	}
	SSL_set_verify(session->ssl, tls->verifies ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, verify_cb);
	SSL_set_connect_state(session->ssl);
	return session;
}

void tls_end(struct tls_session *session)
{
	SSL_free(session->ssl);
	free(session->name);
	free(session);
}

/* Without this, SSL_get_error() and tls_failure() would report the error of an earlier call. */
static void clear_errors(void)
{
	ERR_clear_error();
	errno = 0;
}

/* Did a read or write with this result only have to wait for the socket? */
static bool would_block(const struct tls_session *session, int result)
{
	const int error = SSL_get_error(session->ssl, result);

	return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
}

enum tls_progress tls_handshake(struct tls_session *session)
{
	int result;

	clear_errors();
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

ssize_t tls_read(struct tls_session *session, char bytes[TLS_RECORD_MAX])
{
	int n;

	clear_errors();
	n = SSL_read(session->ssl, bytes, TLS_RECORD_MAX);
	if (n > 0)
		return n;
	return would_block(session, n) ? 0 : -1;
}

ssize_t tls_write(struct tls_session *session, const char *bytes, size_t len)
{
	size_t done = 0;

	clear_errors();
	/* SSL_write() writes one record at a time. */
	while (done < len) {
		size_t left = len - done;
		int n = SSL_write(session->ssl, bytes + done, left < INT_MAX ? (int)left : INT_MAX);

		if (n <= 0)
			return would_block(session, n) ? (ssize_t)done : -1;
		done += (size_t)n;
	}
	return (ssize_t)done;
}

/* ------------------------------------------------------------------ failures */

/* Does this result of a verification mean that no trusted authority has signed the certificate? */
static bool is_unknown_issuer(long result)
{
	return result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT ||
	       result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY ||
	       result == X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE ||
	       result == X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN ||
	       result == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT;
}

static void explain_rejection(const struct tls_session *session, long result, char *why,
			      size_t size)
{
	const bool is_self_signed = result == X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT;
	const char *reason = is_self_signed ? "self-signed" : "unknown issuer";
	const char *hint = "set tls_ca, or as a last resort tls_verify=no";

	if (!is_unknown_issuer(result)) {
		message_format(why, size, "cannot verify the certificate of '%s': %s",
			       session->name, X509_verify_cert_error_string(result));
		return;
	}
	if (session->tls->ca && result == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT) {
		reason = "tls_ca has only an intermediate CA";
		hint = "add its root CA to the file";
	} else if (session->tls->ca) {
		reason = is_self_signed ? "self-signed, and not in tls_ca"
					: "its issuer is not in tls_ca";
		hint = "get this server's CA file, with any intermediate CAs";
	} else if (session->tls->bundle == BUNDLE_MISSING && bundle_of_environment()) {
		reason = "cannot load SSL_CERT_FILE";
		hint = "set tls_ca, or fix the variable";
	} else if (session->tls->bundle == BUNDLE_MISSING && !is_self_signed) {
		reason = "no CA bundle found";
		hint = "set tls_ca, or install ca-certificates";
	}
	message_format(why, size, "cannot verify the certificate: %s; hint: %s", reason, hint);
}

/* Is this error of OpenSSL an alert by which the server refuses the client? */
static bool is_refusal(int reason)
{
	const int alert = reason - SSL_AD_REASON_OFFSET;

	/* These report trouble in the server or on the way, which may pass (RFC 8446, 6.2). */
	if (alert == SSL_AD_INTERNAL_ERROR || alert == SSL_AD_USER_CANCELLED ||
	    alert == SSL_AD_BAD_RECORD_MAC)
		return false;
	return alert > 0;
}

bool tls_peer_is_plain(const struct tls_session *session)
{
	const unsigned long error = ERR_peek_error();
	const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;

	/* Some releases of OpenSSL check the length of a record before its version. */
	return !SSL_is_init_finished(session->ssl) &&
	       (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG);
}

bool tls_peer_is_silent(const struct tls_session *session)
{
	return BIO_number_read(SSL_get_rbio(session->ssl)) == 0;
}

bool tls_failure(const struct tls_session *session, char *why, size_t size, bool *lasting)
{
	const int system_error = errno;
	const long verified = SSL_get_verify_result(session->ssl);

	if (session->tls->verifies && verified != X509_V_OK) {
		*lasting = true;
		explain_rejection(session, verified, why, size);
		return true;
	}
	if (ERR_peek_last_error()) {
		*lasting = is_refusal(ERR_GET_REASON(ERR_peek_last_error()));
		message_format(why, size, "TLS connection to '%s' failed: %s", session->name,
			       last_reason());
		return true;
	}
	if (SSL_is_init_finished(session->ssl))
		return false;
	/* A Redis that exits looks like one at its limit, which hangs up before the handshake. */
	message_format(why, size,
		       "TLS connection to '%s' failed: %s; hint: the server may be restarting; "
		       "if this persists, check its maxclients",
		       session->name,
		       system_error ? strerror(system_error) : "the server closed the connection");
	return true;
}
