/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CONF_CONF_H
#define REDMUTEXD_CONF_CONF_H
/* The INI file as a struct, which never changes: a reload makes a new one. */
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/types.h>

#include "core/mutex.h"
#include "store/settings.h"
#include "util/log.h"

/* Users or groups. A name that the system does not know matches nobody. That is not an error: a
 * directory service, such as LDAP, may not be reachable yet. */
struct conf_ids {
	uint32_t *list; /* uid_t or gid_t */
	size_t n;
	char *unknown; /* the names that are not known yet, separated by commas; NULL: none */
	size_t unknown_len;
};

/* The users and groups that may use a mutex; without either list, everybody who can connect. */
struct conf_access {
	struct conf_ids users, groups;
	bool restricted; /* allow_users or allow_groups was given */
};

struct conf_group {
	bool is_known; /* false: not given, or not known yet */
	gid_t id;
	char *unknown; /* its name, if that is not known yet; or NULL */
};

/* One [mutex ...] section, with the values from [defaults] filled in. */
struct conf_mutex {
	char *name;
	char *name_text; /* value of the key `name`; NULL: the section header has the name */
	char *label;	 /* the name in the section header, if name_text replaces it */
	bool family;
	char *key_text; /* as written, or its default */
	char *key;	/* with {name} replaced, except in a family */
	bool has_default_key;
	bool has_own_key,
		has_own_url; /* the section sets them itself, and not through [defaults] */
	/* Does the section or [defaults] set these keys, even if only to their defaults? */
	bool sets_lease; /* expiration_in_seconds or host_timeout_seconds */
	bool sets_wait_replicas;
	bool shared_history;
	bool is_leader;
	struct mutex_settings settings;
	struct store_settings store;
	char *keyspace; /* urls_keyspace(); NULL: the url has an error */
	struct conf_access access;
	struct conf_group priority_group; /* the group of the key allow_priority */
	int line;			  /* of the section header */
	const char *file;		  /* borrowed from the conf; NULL: added by user/slots.c */
};

/* True if the section's locks exist on this host only. */
static inline bool conf_mutex_is_local(const struct conf_mutex *mutex)
{
	return strncmp(mutex->store.url, "local:", strlen("local:")) == 0;
}

/* True if the section can never grant a lock, because its url lacks valid hosts. */
bool conf_mutex_is_unusable(const struct conf_mutex *mutex);

/* A warning about a doubtful value, which is used nevertheless. */
struct conf_warning {
	const char *file; /* borrowed from the conf */
	int line;	  /* 0: the file as a whole */
	char *text;
};

struct conf {
	char *path;
	char *socket_path;
	mode_t socket_mode;
	struct conf_group socket_group;
	struct conf_group admin_group;
	enum log_level log_level;
	unsigned max_clients;
	unsigned max_clients_per_user; /* 0: only max_clients counts */
	unsigned max_locks_per_client;
	unsigned max_locks_per_user;
	unsigned max_pending_per_client;
	unsigned max_waiters;
	unsigned max_waiters_per_user;
	size_t max_output_bytes;
	size_t max_output_bytes_per_user;
	int64_t busy_poll_us;
	char *log_file; /* only a URL sets it; NULL: none */
	char *state_file;
	bool has_state_file; /* the file sets state_file; false: that is the default */
	bool history;
	char *metrics_listen;	    /* NULL: off */
	char *include;		    /* the patterns as written; NULL: none */
	struct conf_mutex *mutexes; /* in the order of the file */
	size_t n_mutexes;
	char **files; /* the paths of all files that were read, the main file first */
	size_t n_files;
	struct conf_warning *warnings; /* in the order of the files */
	size_t n_warnings;
	size_t n_advisories; /* how many of the warnings --strict ignores */
};

/* --background saves a variable that a path may refer to under its name with this prefix. */
#define CONF_SAVED_VARIABLE "REDMUTEXD_SAVED_"

#define CONF_WARNING "warning: "

/*
 * Called for each error in a configuration. If there are errors, it is also called for each
 * warning, with a text that begins with CONF_WARNING.
 * @line: 0: the file as a whole
 * @text: what is wrong, and what is expected
 */
typedef void conf_error_fn(void *arg, const char *file, int line, const char *text);

/*
 * conf_load - read a whole file, and report its errors, up to a screenful
 *
 * Return: the configuration, to be freed; NULL when there was any error.
 */
[[nodiscard]] struct conf *conf_load(const char *path, conf_error_fn *on_error, void *arg);
/*
 * As conf_load(), but a password or TLS file that can't be read is only a warning: its disk may be
 * mounted later, and stores read these files at each connect.
 */
struct conf *conf_load_early(const char *path, conf_error_fn *on_error, void *arg);
/* As conf_load(), but refuses files that a stranger could have placed: see trusted_file.h. */
struct conf *conf_load_trusted(const char *path, conf_error_fn *on_error, void *arg);
/* As conf_load_early(), from a text. */
struct conf *conf_load_text(const char *text, conf_error_fn *on_error);
/* The configuration of a URL daemon: every name, in the store at @url, with its parameters. */
struct conf *conf_load_url(const char *url, conf_error_fn *on_error, void *arg);
/* Do the two paths lead to the same file? */
bool conf_same_file(const char *a, const char *b);
/*
 * conf_find_unread - find a redmutexd.ini in another usual directory, which may be edited in vain
 * @path: the file that is read. Nothing is found unless it is some etc/redmutexd.ini.
 * @conf: for its included files; may be NULL
 *
 * Return: its path as a constant string, or NULL if there is none.
 */
const char *conf_find_unread(const char *path, const struct conf *conf);
/* Adds a warning that --strict ignores. @file: must outlive @conf. @text: taken over */
void conf_advise(struct conf *conf, const char *file, int line, char *text);
void conf_free(struct conf *conf); /* accepts NULL */
/* Sets the socket's path. Also sets the state file's path, unless the configuration names one. */
void conf_set_socket(struct conf *conf, const char *path, const char *state_file);

/*
 * conf_dump - write the effective configuration as an INI file, defaults filled in
 *
 * The output loads to an equal configuration, but passwords in urls are replaced by `***`, and the
 * sections of included files replace the key `include`.
 */
void conf_dump(const struct conf *conf, FILE *out);
/* True if a store has a password, in its url or in a file, or has tls_key. */
bool conf_has_secrets(const struct conf *conf);
/* Return: a line such as "3 sections; stores local:, redis://cache", to be freed. */
[[nodiscard]] char *conf_summary(const struct conf *conf);
/*
 * The text of conf_dump(), for loading it again: with passwords, and without the defaults that
 * would set `sets_lease` or `sets_wait_replicas`.
 * Return: the text, to be wiped and freed, or NULL if memory runs out.
 */
char *conf_text(const struct conf *conf);

/*
 * conf_frozen_changes - find the changed keys that take effect only after a restart
 * @changed: called with each such key
 */
void conf_frozen_changes(const struct conf *old, const struct conf *new,
			 void (*changed)(void *arg, const char *key), void *arg);

/*
 * conf_unknown_names - names of users and groups that the system did not know
 *
 * Return: lines such as "group ops", to be freed, or NULL if there are none.
 */
[[nodiscard]] char *conf_unknown_names(const struct conf *conf);

void conf_access_deinit(struct conf_access *access);
/*
 * conf_access_allows - may this peer use the mutex?
 * @groups: all of the peer's groups, the primary one among them
 *
 * Root always may.
 */
bool conf_access_allows(const struct conf_access *access, uid_t uid, const gid_t *groups,
			size_t n_groups);

#endif
