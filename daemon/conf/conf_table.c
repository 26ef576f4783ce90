/* SPDX-License-Identifier: MIT */
/* All keys of the INI file. */
#include "config.h"

#include "conf/conf_table.h"

#include <ctype.h>
#include <strings.h>

#include "proto/proto.h"

#include "conf/conf.h"
#include "proto/basics.h"

/* Bytes of a path that fit into a struct sockaddr_un, see unix(7). */
constexpr int SOCKET_PATH_MAX = 107;

/* The values of enums. Each string lists the spellings of one value, the usual one first. */
static const char *const bool_words[] = {"no|off|false|n|0", "yes|on|true|y|1", NULL};
static const char *const negated_bool_words[] = {"yes|on|true|y|1", "no|off|false|n|0", NULL};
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

/* Field, key, type and default, in the order of a dump. redmutexd.ini(5) describes the keys. */
const struct conf_row conf_rows[] = {
	{TOP(socket_path), "socket", &conf_type_path, "/run/redmutexd/redmutexd.sock",
	 .max = SOCKET_PATH_MAX, .frozen = true},
	{TOP(socket_mode), "socket_mode", &conf_type_mode, "0660", .frozen = true},
	{TOP(socket_group), "socket_group", &conf_type_group, .frozen = true},
	{TOP(admin_group), "admin_group", &conf_type_group},
	{TOP(log_level), "log_level", &conf_type_enum, "info", .words = log_level_words},
	{TOP(max_clients), "max_clients", &conf_type_number, "10000", .min = 1, .max = 1000000},
	{TOP(max_clients_per_user), "max_clients_per_user", &conf_type_number, "5000",
	 .max = 1000000},
	{TOP(max_locks_per_client), "max_locks_per_client", &conf_type_number, "1024", .min = 1,
	 .max = 1000000},
	{TOP(max_locks_per_user), "max_locks_per_user", &conf_type_number, "10000", .min = 1,
	 .max = 10000000},
	{TOP(max_pending_per_client), "max_pending_per_client", &conf_type_number, "1024", .min = 1,
	 .max = 1000000},
	{TOP(max_waiters), "max_waiters", &conf_type_number, "10000", .min = 1, .max = 1000000},
	{TOP(max_waiters_per_user), "max_waiters_per_user", &conf_type_number, "2000", .min = 1,
	 .max = 1000000},
	{TOP(max_output_bytes), "max_output_bytes", &conf_type_number, "1048576",
	 .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 30},
	{TOP(max_output_bytes_per_user), "max_output_bytes_per_user", &conf_type_number, "16777216",
	 .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 40},
	{TOP(busy_poll_us), "busy_poll_us", &conf_type_number, "0", .max = 1000000},
	{TOP(state_file), "state_file", &conf_type_path, .max = 4096, .frozen = true},
	{TOP(history), "history", &conf_type_enum, "yes", .words = bool_words},
	{TOP(metrics_listen), "metrics_listen", &conf_type_listen, .max = SOCKET_PATH_MAX},
	{TOP(include), "include", &conf_type_include, .max = 65536},

	{MUTEX(name_text), "name", &conf_type_name, .max = PROTO_NAME_MAX},
	{MUTEX(store.url), "url", &conf_type_url, .max = 65536},
	{MUTEX(key_text), "key", &conf_type_text, .max = 512},
	{MUTEX(settings.ttl_ms), "expiration_in_seconds", &conf_type_seconds, "3600",
	 .min = PROTO_TTL_MIN_MS, .max = PROTO_TTL_MAX_MS},
	{MUTEX(settings.host_timeout_ms), "host_timeout_seconds", &conf_type_optional_seconds, "0",
	 .max = PROTO_TTL_MAX_MS},
	{MUTEX(settings.renew), "renew", &conf_type_enum, "no", .words = bool_words},
	{MUTEX(settings.fence), "fence", &conf_type_enum, "yes", .words = bool_words},
	{MUTEX(settings.handoff), "handoff", &conf_type_enum, "store", .words = handoff_words},
	{MUTEX(settings.handoff_limit), "handoff_limit", &conf_type_number, "100", .min = 1,
	 .max = 1000000},
	{MUTEX(settings.linger_ms), "linger_ms", &conf_type_ms, "0", .max = PROTO_TTL_MAX_MS},
	{MUTEX(settings.hold_ms), "hold_seconds", &conf_type_seconds, "0", .max = PROTO_TTL_MAX_MS},
	{MUTEX(settings.n_slots), "slots", &conf_type_number, "1", .min = 1,
	 .max = STORE_SLOTS_MAX},
	{MUTEX(settings.turns), "turns", &conf_type_enum, "no", .words = turns_words},
	{MUTEX(access.users), "allow_users", &conf_type_users},
	{MUTEX(access.groups), "allow_groups", &conf_type_groups},
	{MUTEX(priority_group), "allow_priority", &conf_type_group},
	{MUTEX(store.pool_size), "pool_size", &conf_type_number, "2", .min = 1, .max = 1024},
	{MUTEX(store.connect_timeout_ms), "connect_timeout_ms", &conf_type_ms, "1000", .min = 1,
	 .max = 3600000},
	{MUTEX(store.command_timeout_ms), "command_timeout_ms", &conf_type_ms, "1000", .min = 1,
	 .max = 3600000},
	{MUTEX(store.wait_replicas), "wait_replicas", &conf_type_replicas, "auto", .max = 1000},
	{MUTEX(settings.announce), "announce", &conf_type_enum, "no", .words = bool_words},
	{MUTEX(shared_history), "shared_history", &conf_type_enum, "no", .words = bool_words},
	{MUTEX(is_leader), "leader", &conf_type_enum, "no", .words = bool_words},
	{MUTEX(settings.listen_for_loss), "listen_for_loss", &conf_type_enum, "yes",
	 .words = bool_words},
	{MUTEX(store.username), "username", &conf_type_text, .max = 512},
	{MUTEX(store.password_file), "password_file", &conf_type_password, .max = 4096},
	{MUTEX(store.sentinel_username), "sentinel_username", &conf_type_text, .max = 512},
	{MUTEX(store.sentinel_password_file), "sentinel_password_file", &conf_type_password,
	 .max = 4096},
	{MUTEX(store.tls_ca), "tls_ca", &conf_type_file, .max = 4096},
	{MUTEX(store.tls_cert), "tls_cert", &conf_type_file, .max = 4096},
	{MUTEX(store.tls_key), "tls_key", &conf_type_file, .max = 4096},
	{MUTEX(store.tls_server_name), "tls_server_name", &conf_type_text, .max = 253},
	{MUTEX(store.tls_skip_verify), "tls_verify", &conf_type_enum, "yes",
	 .words = negated_bool_words},
};
const size_t conf_n_rows = ARRAY_SIZE(conf_rows);

const struct conf_row *conf_row_find(enum conf_kind kind, const char *key)
{
	const int first = tolower((unsigned char)*key);

	for (size_t i = 0; i < conf_n_rows; i++) {
		/* The checks of each section look up many keys, so most rows must fail quickly. */
		if (*conf_rows[i].key == first && conf_rows[i].kind == kind &&
		    strcasecmp(conf_rows[i].key, key) == 0)
			return &conf_rows[i];
	}
	return NULL;
}

char *conf_row_format(const struct conf_row *row, const void *base)
{
	return row->type->format(row, (const char *)base + row->offset);
}
