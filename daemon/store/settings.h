/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_SETTINGS_H
#define REDMUTEXD_STORE_SETTINGS_H
/* The settings of a store, from a section of the configuration. */
#include <stdint.h>

#include "util/record_row.h"

/* Strings are owned; NULL: not given. */
struct store_settings {
	char *url;
	unsigned pool_size;	    /* connections to a server, at least 1 */
	int64_t connect_timeout_ms; /* at least 1 */
	int64_t command_timeout_ms; /* at least 1 */
	char *username;
	char *password_file;	      /* read at each connect; final line ends are ignored */
	char *sentinel_username;      /* for the sentinels, which have their own users */
	char *sentinel_password_file; /* as password_file */
	/*
	 * The replicas that must have a lock before it is granted. 0 stands for "auto" unless
	 * never_waits is set, so that settings which are all zeros have the default.
	 */
	unsigned wait_replicas;
	bool never_waits;
	/*
	 * Settings for TLS, which rediss urls use. With sentinels or a cluster, any of these
	 * settings turns on TLS, too (with sentinels, only for the master). The files are read at
	 * the first connection, and again after a change.
	 */
	char *tls_ca;		  /* trusted authorities; default: those of the system */
	char *tls_cert, *tls_key; /* certificate and key of this client; both or none */
	char *tls_server_name;	  /* name in the server's certificate; default: the url's host */
	bool tls_skip_verify;	  /* accept any certificate */
};

/* The members as fields of a record. The value of `url` may contain a password. */
extern const struct record_row store_settings_rows[];

/* Is wait_replicas "auto"? Then the store finds the number, see redis/replicas/replica_rule.h. */
static inline bool store_settings_is_auto(const struct store_settings *settings)
{
	return settings->wait_replicas == 0 && !settings->never_waits;
}

/* Do both settings lead to the same store? */
bool store_settings_equal(const struct store_settings *a, const struct store_settings *b);
/* Do both settings have the same servers, user and password? */
bool store_settings_same_login(const struct store_settings *a, const struct store_settings *b);
/* Copies the url, the users and the password files. @from must have the same servers. */
void store_settings_take_login(struct store_settings *to, const struct store_settings *from);
/* Makes a deep copy. @to is overwritten without being freed. */
void store_settings_copy(struct store_settings *to, const struct store_settings *from);
void store_settings_deinit(struct store_settings *settings);

#endif
