/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_LINK_WARNINGS_H
#define REDMUTEXD_STORE_REDIS_LINK_WARNINGS_H
/* The warnings about a server, for the log and for store_warnings(). */
#include "core/data/store.h"

struct handshake;

/* Reports one warning, with the store's name before its text. */
void warning_report(const struct store *store, store_warning_fn *fn, void *arg,
		    enum store_warning kind, const char *format, ...)
	__attribute__((format(printf, 5, 6)));
/* Reports settings by which the server may lose locks, and commands that it refuses. */
void warnings_of_server(const struct store *store, const struct handshake *shake,
			store_warning_fn *fn, void *arg);

/* The order matters: a server that first sees this setting in redis.conf starts empty. */
#define HINT_APPENDONLY                                                                            \
	"hint: set appendonly to yes, first with CONFIG SET and then in redis.conf; see "          \
	"redmutexd(8)"
/* The text for STORE_WARNING_NO_PUBSUB. */
#define WARNING_NO_PUBSUB                                                                          \
	"Pub/Sub is not allowed, so hosts are not served in turn, and a busy host can starve the " \
	"others; hint: allow the channels in the ACL rule, see redmutexd(8)"
/* The text for STORE_WARNING_NO_LOSS_CHANNEL. */
#define WARNING_NO_LOSS_CHANNEL                                                                    \
	"PUBSUB NUMSUB or the channel {KEY}:lost is not allowed, so two jobs can overlap after a " \
	"flush; hint: allow both in the ACL rule, see redmutexd(8)"
/* The text for a store with tls_verify = no. */
#define WARNING_UNVERIFIED                                                                         \
	"the certificate is not verified, so anybody on the network can impersonate the server; "  \
	"hint: set tls_ca instead"

#endif
