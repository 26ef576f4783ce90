/* SPDX-License-Identifier: MIT */
/* All keys of the INI file. */
#include "config.h"

#include "conf/conf_table.h"

#include <strings.h>

#include "proto/proto.h"

#include "conf/conf.h"

/* Bytes of a path that fit into a struct sockaddr_un, see unix(7). */
enum { SOCKET_PATH_MAX = 107 };

/* Words with all their spellings, the usual one first. */
static const char *const bool_words[] = {"no|off|false|n|0", "yes|on|true|y|1", NULL};
static const char *const handoff_words[] = {
	[HANDOFF_STORE] = "store",
	[HANDOFF_LOCAL] = "local",
	[HANDOFF_LOCAL + 1] = NULL,
};
static const char *const turns_words[] = {
	[TURNS_NONE] = "no|none|off",
	[TURNS_USERS] = "users",
	[TURNS_USERS + 1] = NULL,
};
static const char *const log_level_words[] = {
	[LOG_LEVEL_ERROR] = "error|err", [LOG_LEVEL_WARNING] = "warning|warn",
	[LOG_LEVEL_INFO] = "info",	 [LOG_LEVEL_DEBUG] = "debug",
	[LOG_LEVEL_DEBUG + 1] = NULL,
};

#define FIELD(type, member) .offset = offsetof(type, member), .size = sizeof(((type *)0)->member)
#define TOP(member) CONF_REDMUTEXD, FIELD(struct conf, member)
#define MUTEX(member) CONF_MUTEX, FIELD(struct conf_mutex, member)

/* The keys, in the order of a dump. redmutexd.ini(5) describes them. */
const struct conf_row conf_rows[] = {
	{TOP(socket_path), .key = "socket", .type = &conf_type_path, .max = SOCKET_PATH_MAX,
	 .default_text = "/run/redmutexd/redmutexd.sock", .frozen = true},
	{TOP(socket_mode), .key = "socket_mode", .type = &conf_type_mode, .default_text = "0660",
	 .frozen = true},
	{TOP(socket_group), .key = "socket_group", .type = &conf_type_group, .frozen = true},
	{TOP(admin_group), .key = "admin_group", .type = &conf_type_group},
	{TOP(log_level), .key = "log_level", .type = &conf_type_enum, .words = log_level_words,
	 .default_text = "info"},
	{TOP(max_clients), .key = "max_clients", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "10000"},
	{TOP(max_clients_per_user), .key = "max_clients_per_user", .type = &conf_type_number,
	 .max = 1000000, .default_text = "5000"},
	{TOP(max_locks_per_client), .key = "max_locks_per_client", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "1024"},
	{TOP(max_locks_per_user), .key = "max_locks_per_user", .type = &conf_type_number, .min = 1,
	 .max = 10000000, .default_text = "10000"},
	{TOP(max_pending_per_client), .key = "max_pending_per_client", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "1024"},
	{TOP(max_waiters), .key = "max_waiters", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "10000"},
	{TOP(max_waiters_per_user), .key = "max_waiters_per_user", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "2000"},
	{TOP(max_output_bytes), .key = "max_output_bytes", .type = &conf_type_number,
	 .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 30, .default_text = "1048576"},
	{TOP(max_output_bytes_per_user), .key = "max_output_bytes_per_user",
	 .type = &conf_type_number, .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 40,
	 .default_text = "16777216"},
	{TOP(busy_poll_us), .key = "busy_poll_us", .type = &conf_type_number, .max = 1000000,
	 .default_text = "0"},
	{TOP(state_file), .key = "state_file", .type = &conf_type_path, .max = 4096,
	 .frozen = true},
	{TOP(metrics_listen), .key = "metrics_listen", .type = &conf_type_listen,
	 .max = SOCKET_PATH_MAX},
	{TOP(include), .key = "include", .type = &conf_type_include, .max = 65536, .goes_on = true,
	 .included = true},

	{MUTEX(name_text), .key = "name", .type = &conf_type_text, .max = PROTO_NAME_MAX},
	{MUTEX(store.url), .key = "url", .type = &conf_type_url, .max = 65536, .goes_on = true},
	{MUTEX(key_text), .key = "key", .type = &conf_type_text, .max = 512},
	{MUTEX(settings.ttl_ms), .key = "expiration_in_seconds", .type = &conf_type_seconds,
	 .min = PROTO_TTL_MIN_MS, .max = PROTO_TTL_MAX_MS, .default_text = "3600"},
	{MUTEX(settings.renew), .key = "renew", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "no"},
	{MUTEX(settings.fence), .key = "fence", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "yes"},
	{MUTEX(settings.handoff), .key = "handoff", .type = &conf_type_enum, .words = handoff_words,
	 .default_text = "store"},
	{MUTEX(settings.handoff_limit), .key = "handoff_limit", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "100"},
	{MUTEX(settings.linger_ms), .key = "linger_ms", .type = &conf_type_ms,
	 .max = PROTO_TTL_MAX_MS, .default_text = "0"},
	{MUTEX(settings.hold_ms), .key = "hold_seconds", .type = &conf_type_seconds,
	 .max = PROTO_TTL_MAX_MS, .default_text = "0"},
	{MUTEX(settings.n_slots), .key = "slots", .type = &conf_type_number, .min = 1,
	 .max = STORE_SLOTS_MAX, .default_text = "1"},
	{MUTEX(settings.turns), .key = "turns", .type = &conf_type_enum, .words = turns_words,
	 .default_text = "no"},
	{MUTEX(access), .key = "allow_users", .type = &conf_type_users, .goes_on = true},
	{MUTEX(access), .key = "allow_groups", .type = &conf_type_groups, .goes_on = true},
	{MUTEX(priority_group), .key = "allow_priority", .type = &conf_type_group},
	{MUTEX(store.pool_size), .key = "pool_size", .type = &conf_type_number, .min = 1,
	 .max = 1024, .default_text = "2"},
	{MUTEX(store.connect_timeout_ms), .key = "connect_timeout_ms", .type = &conf_type_ms,
	 .min = 1, .max = 3600000, .default_text = "1000"},
	{MUTEX(store.command_timeout_ms), .key = "command_timeout_ms", .type = &conf_type_ms,
	 .min = 1, .max = 3600000, .default_text = "1000"},
	{MUTEX(store.wait_replicas), .key = "wait_replicas", .type = &conf_type_number, .max = 1000,
	 .default_text = "0"},
	{MUTEX(settings.announce), .key = "announce", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "no"},
	{MUTEX(store.username), .key = "username", .type = &conf_type_text, .max = 512},
	{MUTEX(store.password_file), .key = "password_file", .type = &conf_type_password,
	 .max = 4096},
	{MUTEX(store.sentinel_username), .key = "sentinel_username", .type = &conf_type_text,
	 .max = 512},
	{MUTEX(store.sentinel_password_file), .key = "sentinel_password_file",
	 .type = &conf_type_password, .max = 4096},
	{MUTEX(store.tls_ca), .key = "tls_ca", .type = &conf_type_file, .max = 4096},
	{MUTEX(store.tls_cert), .key = "tls_cert", .type = &conf_type_file, .max = 4096},
	{MUTEX(store.tls_key), .key = "tls_key", .type = &conf_type_file, .max = 4096},
	{MUTEX(store.tls_server_name), .key = "tls_server_name", .type = &conf_type_text,
	 .max = 253},
};
const size_t conf_n_rows = sizeof(conf_rows) / sizeof(conf_rows[0]);

const struct conf_row *conf_row_find(enum conf_kind kind, const char *key)
{
	for (size_t i = 0; i < conf_n_rows; i++) {
		if (conf_rows[i].kind == kind && strcasecmp(conf_rows[i].key, key) == 0)
			return &conf_rows[i];
	}
	return NULL;
}
