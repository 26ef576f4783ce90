/* SPDX-License-Identifier: MIT */
/* The first commands on a connection. */
#include "config.h"

#include "store/redis/link/handshake.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "store/message.h"
#include "store/redis/conn/server_error.h"

/*
 * EVAL and EVALSHA are tried once to learn whether the user may run scripts. They have a key
 * because some proxies choose a server by it. The user needs no right to that key. PROBE_SHA is the
 * digest of no script.
 */
#define PROBE_KEY "redmutexd"
#define PROBE_SHA "0000000000000000000000000000000000000000"

enum handshake_step {
	STEP_KILL,   /* sent only by handshake_kill() */
	STEP_MAP,    /* sent only by handshake_ask_map() */
	STEP_PING,   /* sent only by handshake_ping() */
	STEP_SELECT, /* only for a database other than 0 */
	STEP_SETNAME,
	STEP_ID,
	STEP_INFO,
	STEP_SAVE,
	STEP_EVAL,
	STEP_EVALSHA,
	STEP_MULTI,
	STEP_EXEC,
	STEP_SCRIPT, /* the first of N_LOADED_SCRIPTS steps, each a SCRIPT LOAD */
};

static const struct {
	const char *name;
	const char *command; /* NULL: built at run time, since its arguments vary */
} steps[] = {
	[STEP_KILL] = {"CLIENT KILL", NULL},
	[STEP_MAP] = {"CLUSTER SLOTS", "CLUSTER SLOTS"},
	[STEP_PING] = {"PING", "PING"},
	[STEP_SELECT] = {"SELECT", NULL},
	[STEP_SETNAME] = {"CLIENT SETNAME", "CLIENT SETNAME redmutexd"},
	[STEP_ID] = {"CLIENT ID", "CLIENT ID"},
	[STEP_INFO] = {"INFO", "INFO"},
	[STEP_SAVE] = {"CONFIG GET", "CONFIG GET save"},
	[STEP_EVAL] = {"EVAL", "EVAL return 1 " PROBE_KEY},
	[STEP_EVALSHA] = {"EVALSHA", "EVALSHA " PROBE_SHA " 1 " PROBE_KEY},
	[STEP_MULTI] = {"MULTI", "MULTI"},
	[STEP_EXEC] = {"EXEC", "EXEC"},
	[STEP_SCRIPT] = {"SCRIPT LOAD", NULL},
};

static uint32_t step_bit(unsigned step)
{
	return UINT32_C(1) << (step < STEP_SCRIPT ? step : STEP_SCRIPT);
}

/* Writes the commands from the first step up to @last_step, which is no SCRIPT LOAD. */
static void write_steps(struct handshake *shake, int db, unsigned last_step, struct resp *out)
{
	shake->step = db > 0 ? STEP_SELECT : STEP_SETNAME;
	if (db > 0) {
		resp_command(out, "SELECT", 1);
		resp_integer(out, db);
	}
	for (unsigned step = STEP_SETNAME; step <= last_step; step++)
		resp_command(out, steps[step].command, 0);
}

void handshake_begin(struct handshake *shake, int db, const struct script_names *loaded,
		     struct resp *out)
{
	const unsigned n_scripts = loaded ? 0 : N_LOADED_SCRIPTS;

	*shake = (struct handshake){
		.last_step = STEP_SCRIPT + n_scripts - 1,
		.uptime_s = -1,
		.may_be_cluster = true,
		.has_log = true,
		.has_snapshots = true,
	};
	if (loaded)
		shake->names = *loaded;
	write_steps(shake, db, STEP_SCRIPT - 1, out);
	for (unsigned id = 0; id < n_scripts; id++) {
		resp_command(out, "SCRIPT LOAD", 1);
		resp_text(out, script_texts[id]);
	}
}

void handshake_resume(struct handshake *shake, int db, struct resp *out)
{
	shake->is_stale = true;
	shake->kills = shake->killed = shake->asks_map = false;
	shake->client_id = 0;
	shake->last_step = STEP_INFO;
	write_steps(shake, db, STEP_INFO, out);
}

void handshake_kill(struct handshake *shake, int64_t client_id, struct resp *out)
{
	resp_command(out, "CLIENT KILL ID", 1);
	resp_integer(out, client_id);
	shake->kills = true;
	shake->step = shake->last_step = STEP_KILL;
}

void handshake_ask_map(struct handshake *shake, struct resp *out)
{
	resp_command(out, steps[STEP_MAP].command, 0);
	shake->asks_map = true;
	shake->step = shake->last_step = STEP_MAP;
}

void handshake_ping(struct handshake *shake, struct resp *out)
{
	resp_command(out, steps[STEP_PING].command, 0);
	shake->step = shake->last_step = STEP_PING;
}

/* ------------------------------------------------------------------ replies */

/* Copies the value of the line "field:value" from a text of INFO; empty: no such line. */
static void info_field(const char *info, const char *field, char *value, size_t size)
{
	size_t len = strlen(field);
	const char *line = info;

	value[0] = '\0';
	while (line && !(strncmp(line, field, len) == 0 && line[len] == ':')) {
		line = strchr(line, '\n');
		if (line)
			line++;
	}
	if (line)
		snprintf(value, size, "%.*s", (int)strcspn(line + len + 1, "\r\n"), line + len + 1);
}

static int version_of(const char *text)
{
	int major = 0, minor = 0, patch = 0;

	sscanf(text, "%4d.%2d.%2d", &major, &minor, &patch);
	return SERVER_VERSION(major, minor, patch);
}

static void handshake_read_info(struct handshake *shake, const char *info)
{
	char value[32], run_id[SERVER_ID_SIZE];

	info_field(info, "run_id", run_id, sizeof(run_id));
	if (strcmp(run_id, shake->run_id) == 0)
		shake->is_stale = false;
	strcpy(shake->run_id, run_id);
	info_field(info, "redis_version", value, sizeof(value));
	shake->version = version_of(value);
	info_field(info, "connected_clients", value, sizeof(value));
	shake->n_clients = strtoll(value, NULL, 10);
	info_field(info, "uptime_in_seconds", value, sizeof(value));
	shake->uptime_s = *value ? strtoll(value, NULL, 10) : -1;
	info_field(info, "rdb_last_load_keys_loaded", value, sizeof(value));
	shake->has_loaded = strtoll(value, NULL, 10) > 0;
	info_field(info, "rdb_last_load_keys_expired", value, sizeof(value));
	shake->has_loaded |= strtoll(value, NULL, 10) > 0;
	info_field(info, "second_repl_offset", value, sizeof(value));
	shake->has_taken_over = strtoll(value, NULL, 10) > 0;
	info_field(info, "role", value, sizeof(value));
	shake->is_replica = strcmp(value, "slave") == 0;
	census_read(&shake->census, info);
	info_field(info, "master_replid", shake->history, sizeof(shake->history));
	/* INFO has min_slaves_good_slaves if min-replicas-to-write is set (server.c). */
	shake->needs_replicas = strstr(info, "min_slaves_good_slaves:");
	info_field(info, "maxmemory", value, sizeof(value));
	shake->has_no_memory_limit = strcmp(value, "0") == 0;
	info_field(info, "maxmemory_policy", shake->maxmemory_policy,
		   sizeof(shake->maxmemory_policy));
	info_field(info, "cluster_enabled", value, sizeof(value));
	shake->may_be_cluster = strcmp(value, "1") == 0;
	info_field(info, "aof_enabled", value, sizeof(value));
	shake->has_log = strcmp(value, "0") != 0;
}

/* Reads the reply to CONFIG GET save. The setting is empty if the server makes no snapshots. */
static void handshake_read_save(struct handshake *shake, const redisReply *reply)
{
	if (reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 &&
	    reply->element[1]->type == REDIS_REPLY_STRING)
		shake->has_snapshots = reply->element[1]->len > 0;
}

/* Return: the id of the master of a range in CLUSTER SLOTS, or NULL if the range is malformed. */
static const char *master_id(const redisReply *range)
{
	const redisReply *master =
		range->type == REDIS_REPLY_ARRAY && range->elements >= 3 ? range->element[2] : NULL;

	if (!master || master->type != REDIS_REPLY_ARRAY || master->elements < 3)
		return NULL;
	return master->element[2]->type == REDIS_REPLY_STRING ? master->element[2]->str : NULL;
}

static unsigned count_masters(const redisReply *map)
{
	const char *first = NULL;

	if (map->type != REDIS_REPLY_ARRAY)
		return 0;
	for (size_t i = 0; i < map->elements; i++) {
		const char *id = master_id(map->element[i]);

		if (first && id && strcmp(first, id) != 0)
			return 2;
		first = first ? first : id;
	}
	return 1;
}

static enum handshake_result handshake_fail(struct handshake *shake, bool lasting,
					    const char *before, const char *text)
{
	snprintf(shake->why, sizeof(shake->why), "%s%s", before, text);
	shake->lasting = lasting;
	return HANDSHAKE_FAILED;
}

/*
 * Handles an error reply. Most errors are tolerated: locks work without the command, with less
 * certainty or speed. The handshake fails if SELECT is refused, or if the server refuses all
 * commands because it is busy or wants a login.
 */
static enum handshake_result handshake_take_error(struct handshake *shake, unsigned step,
						  const struct error_reply *error)
{
	enum server_error class = server_error_classify(error->raw);

	if (step == STEP_SELECT)
		return handshake_fail(shake, server_error_is_lasting(error->raw),
				      class == SERVER_ERROR_OTHER ? "while connecting: " : "",
				      error->shown);
	if (class == SERVER_ERROR_LOGIN || strncmp(error->raw, "DENIED", 6) == 0)
		return handshake_fail(shake, true, "", error->shown);
	if (class == SERVER_ERROR_BUSY || class == SERVER_ERROR_REPLICA)
		return handshake_fail(shake, false, "", error->shown);
	switch (step) {
	case STEP_MAP:	/* a server outside a cluster refuses it */
	case STEP_PING: /* only the time of the reply matters */
	case STEP_SAVE: /* few users have the right to CONFIG, and only a warning needs it */
		break;
	case STEP_KILL:
		if (strstr(error->raw, "No such client"))
			shake->killed = true;
		else
			shake->missing |= step_bit(step);
		break;
	case STEP_EVAL:
	case STEP_EVALSHA:
		/* Errors about the unknown digest, or the right to PROBE_KEY, are expected. */
		if (server_error_is_about_scripts(error->raw)) {
			shake->missing |= step_bit(step);
			message_format(shake->why, sizeof(shake->why), "%s", error->shown);
		}
		break;
	default:
		shake->missing |= step_bit(step);
		break;
	}
	return HANDSHAKE_CONTINUES;
}

/* Scripts need EVAL, or SCRIPT LOAD and EVALSHA. Without scripts, no lock could be released. */
static bool handshake_may_run_scripts(const struct handshake *shake)
{
	return !(shake->missing & step_bit(STEP_EVAL)) ||
	       !(shake->missing & (step_bit(STEP_EVALSHA) | step_bit(STEP_SCRIPT)));
}

enum handshake_result handshake_take(struct handshake *shake, const redisReply *reply,
				     const struct error_reply *error)
{
	const unsigned step = shake->step++;
	const bool is_text = reply->type == REDIS_REPLY_STRING || reply->type == REDIS_REPLY_STATUS;
	char refusal[HANDSHAKE_TEXT_SIZE];

	if (reply->type == REDIS_REPLY_ERROR) {
		if (handshake_take_error(shake, step, error) == HANDSHAKE_FAILED)
			return HANDSHAKE_FAILED;
	} else if (step == STEP_ID && reply->type == REDIS_REPLY_INTEGER) {
		shake->client_id = reply->integer;
	} else if (step == STEP_SAVE) {
		handshake_read_save(shake, reply);
	} else if (step == STEP_MAP) {
		shake->n_masters = count_masters(reply);
	} else if (step == STEP_KILL) {
		shake->killed = true; /* the old connection has ended, now or earlier */
	} else if (step >= STEP_SCRIPT && is_text && reply->len == SCRIPT_SHA_LEN) {
		memcpy(shake->names.sha[step - STEP_SCRIPT], reply->str, SCRIPT_SHA_LEN);
	} else if (step == STEP_INFO && is_text) {
		handshake_read_info(shake, reply->str);
	}
	if (step < shake->last_step)
		return HANDSHAKE_CONTINUES;
	if (shake->needs_replicas && handshake_scripts_evade_replicas(shake) &&
	    !handshake_allows_transactions(shake))
		return handshake_fail(
			shake, true, "",
			"the server ignores min-replicas-to-write for scripts unless MULTI and "
			"EXEC are allowed; allow them, or use Redis 6.2.7 or later");
	if (handshake_may_run_scripts(shake))
		return HANDSHAKE_DONE;
	memcpy(refusal, shake->why, sizeof(refusal));
	return handshake_fail(
		shake, true,
		"the server rejected EVAL, which is required to release locks: ", refusal);
}

bool handshake_needs_cluster(const struct handshake *shake)
{
	return shake->n_masters > 1 || (shake->n_masters == 1 && shake->is_replica);
}

bool handshake_allows_transactions(const struct handshake *shake)
{
	return !(shake->missing & (step_bit(STEP_MULTI) | step_bit(STEP_EXEC)));
}

/*
 * Redis checks min-replicas-to-write for commands of scripts since 6.0.17, 6.2.7 and 7.0. See
 * luaRedisGenericCommand() in src/scripting.c, and later scriptCall() in src/script.c.
 */
bool handshake_scripts_evade_replicas(const struct handshake *shake)
{
	const int version = shake->version;

	return version < SERVER_VERSION(6, 0, 17) ||
	       (version >= SERVER_VERSION(6, 1, 0) && version < SERVER_VERSION(6, 2, 7)) ||
	       (version >= SERVER_VERSION(6, 3, 0) && version < SERVER_VERSION(7, 0, 0));
}

void handshake_missing(const struct handshake *shake, char *text, size_t size)
{
	text[0] = '\0';
	for (unsigned step = 0; step <= STEP_SCRIPT; step++) {
		const size_t len = strlen(text);

		if (shake->missing & step_bit(step))
			snprintf(text + len, size - len, "%s%s", len ? ", " : "", steps[step].name);
	}
}
