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

/* The keys, in the order of the manual, the sample and a dump. */
const struct conf_row conf_rows[] = {
	{TOP(socket_path), .key = "socket", .type = &conf_type_path, .max = SOCKET_PATH_MAX,
	 .default_text = "/run/redmutexd/redmutexd.sock", .frozen = true,
	 .help = "where clients connect; sockets from systemd come before it"},
	{TOP(socket_mode), .key = "socket_mode", .type = &conf_type_mode, .default_text = "0660",
	 .frozen = true, .help = "mode of the socket"},
	{TOP(socket_group), .key = "socket_group", .type = &conf_type_group, .frozen = true,
	 .help = "group of the socket; default: the daemon's own"},
	{TOP(admin_group), .key = "admin_group", .type = &conf_type_group,
	 .help = "may BREAK locks, beside root and the daemon's own user; default: none"},
	{TOP(log_level), .key = "log_level", .type = &conf_type_enum, .words = log_level_words,
	 .default_text = "info", .help = "error, warning, info or debug"},
	{TOP(max_clients), .key = "max_clients", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "10000", .help = "connections at a time"},
	{TOP(max_clients_per_user), .key = "max_clients_per_user", .type = &conf_type_number,
	 .max = 1000000, .default_text = "5000",
	 .help = "connections of one user; 0: no limit of its own; root is not counted"},
	{TOP(max_locks_per_client), .key = "max_locks_per_client", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "1024", .help = "locks of one connection"},
	{TOP(max_locks_per_user), .key = "max_locks_per_user", .type = &conf_type_number, .min = 1,
	 .max = 10000000, .default_text = "10000",
	 .help = "locks of one user, over all connections; root is not counted"},
	{TOP(max_pending_per_client), .key = "max_pending_per_client", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "1024",
	 .help = "requests of one connection that are started and not answered"},
	{TOP(max_waiters), .key = "max_waiters", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "10000", .help = "requests that wait for one mutex"},
	{TOP(max_waiters_per_user), .key = "max_waiters_per_user", .type = &conf_type_number,
	 .min = 1, .max = 1000000, .default_text = "2000",
	 .help = "requests of one user that wait, of all mutexes; root is not counted"},
	{TOP(max_output_bytes), .key = "max_output_bytes", .type = &conf_type_number,
	 .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 30, .default_text = "1048576",
	 .help = "unread by a client; above half of it no more of its requests are read"},
	{TOP(max_output_bytes_per_user), .key = "max_output_bytes_per_user",
	 .type = &conf_type_number, .min = PROTO_REPLY_MAX, .max = INT64_C(1) << 40,
	 .default_text = "16777216",
	 .help = "unread by a user's clients, above which no more of their requests are read"},
	{TOP(busy_poll_us), .key = "busy_poll_us", .type = &conf_type_number, .max = 1000000,
	 .default_text = "0", .help = "microseconds to look again before sleeping"},
	{TOP(state_file), .key = "state_file", .type = &conf_type_path, .max = 4096, .frozen = true,
	 .help = "what is held, for the start after a crash; default: the socket and .held"},
	{TOP(metrics_listen), .key = "metrics_listen", .type = &conf_type_listen,
	 .max = SOCKET_PATH_MAX,
	 .help = "numbers for Prometheus: an address, or the path of a socket; default: off"},
	{TOP(include), .key = "include", .type = &conf_type_include, .max = 65536, .goes_on = true,
	 .included = true, .help = "patterns of files with more [mutex] sections; default: none"},

	{MUTEX(store.url), .key = "url", .type = &conf_type_url, .max = 65536, .goes_on = true,
	 .help = "the store; required, here or in [defaults]"},
	{MUTEX(key_text), .key = "key", .type = &conf_type_text, .max = 512,
	 .help = "the key in the store; {name} stands for the name"},
	{MUTEX(settings.ttl_ms), .key = "expiration_in_seconds", .type = &conf_type_seconds,
	 .min = PROTO_TTL_MIN_MS, .max = PROTO_TTL_MAX_MS, .default_text = "3600",
	 .help = "the lease of a lock that asks for none; decimals allowed"},
	{MUTEX(settings.renew), .key = "renew", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "no",
	 .help = "yes: keep a lock while its owner lives; no: the expiry is final"},
	{MUTEX(settings.fence), .key = "fence", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "yes",
	 .help = "number the locks, so that what they protect can tell old from new"},
	{MUTEX(settings.handoff), .key = "handoff", .type = &conf_type_enum, .words = handoff_words,
	 .default_text = "store", .help = "where a pass to the next local waiter happens"},
	{MUTEX(settings.handoff_limit), .key = "handoff_limit", .type = &conf_type_number, .min = 1,
	 .max = 1000000, .default_text = "100",
	 .help = "local passes in a row while other daemons wait"},
	{MUTEX(settings.linger_ms), .key = "linger_ms", .type = &conf_type_ms,
	 .max = PROTO_TTL_MAX_MS, .default_text = "0",
	 .help = "keep a released lease so long for the next local client"},
	{MUTEX(settings.hold_ms), .key = "hold_seconds", .type = &conf_type_seconds,
	 .max = PROTO_TTL_MAX_MS, .default_text = "0",
	 .help = "once it is granted, others are kept out for so long at least"},
	{MUTEX(settings.n_slots), .key = "slots", .type = &conf_type_number, .min = 1,
	 .max = STORE_SLOTS_MAX, .default_text = "1", .help = "so many may hold it at once"},
	{MUTEX(settings.turns), .key = "turns", .type = &conf_type_enum, .words = turns_words,
	 .default_text = "no", .help = "users: users take turns; no: first come, first served"},
	{MUTEX(access), .key = "allow_users", .type = &conf_type_users, .goes_on = true,
	 .help = "who may use it, beside root; default: whoever can reach the socket"},
	{MUTEX(access), .key = "allow_groups", .type = &conf_type_groups, .goes_on = true,
	 .help = "whose members may use it, supplementary groups counted"},
	{MUTEX(priority_group), .key = "allow_priority", .type = &conf_type_group,
	 .help = "group whose priorities also pass other users; default: none"},
	{MUTEX(store.pool_size), .key = "pool_size", .type = &conf_type_number, .min = 1,
	 .max = 1024, .default_text = "2", .help = "connections to this url"},
	{MUTEX(store.connect_timeout_ms), .key = "connect_timeout_ms", .type = &conf_type_ms,
	 .min = 1, .max = 3600000, .default_text = "1000",
	 .help = "to look up, connect and authenticate"},
	{MUTEX(store.command_timeout_ms), .key = "command_timeout_ms", .type = &conf_type_ms,
	 .min = 1, .max = 3600000, .default_text = "1000",
	 .help = "for an answer, after which the store counts as unavailable"},
	{MUTEX(store.wait_replicas), .key = "wait_replicas", .type = &conf_type_number, .max = 1000,
	 .default_text = "0", .help = "replicas that must have a lock before it counts"},
	{MUTEX(settings.announce), .key = "announce", .type = &conf_type_enum, .words = bool_words,
	 .default_text = "no",
	 .help = "yes: write beside the lock who holds it, for INFO on other hosts"},
	{MUTEX(store.username), .key = "username", .type = &conf_type_text, .max = 512,
	 .help = "user to authenticate as; default: the store's default user"},
	{MUTEX(store.password_file), .key = "password_file", .type = &conf_type_password,
	 .max = 4096, .help = "file with the password, read at every connect"},
	{MUTEX(store.sentinel_username), .key = "sentinel_username", .type = &conf_type_text,
	 .max = 512, .help = "user to authenticate as to the sentinels"},
	{MUTEX(store.sentinel_password_file), .key = "sentinel_password_file",
	 .type = &conf_type_password, .max = 4096,
	 .help = "file with the password for the sentinels, read at every connect"},
	{MUTEX(store.tls_ca), .key = "tls_ca", .type = &conf_type_file, .max = 4096,
	 .help = "file with the certificates to trust; default: the system's"},
	{MUTEX(store.tls_cert), .key = "tls_cert", .type = &conf_type_file, .max = 4096,
	 .help = "file with the daemon's own certificate; needs tls_key"},
	{MUTEX(store.tls_key), .key = "tls_key", .type = &conf_type_file, .max = 4096,
	 .help = "file with the key of tls_cert"},
	{MUTEX(store.tls_server_name), .key = "tls_server_name", .type = &conf_type_text,
	 .max = 253, .help = "name in the server's certificate; default: the url's host"},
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
