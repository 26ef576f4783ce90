/* SPDX-License-Identifier: MIT */
/* redmutex status: the daemon, where it keeps each lock, and whether that store works */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/holder.h"
#include "client/cli/json.h"
#include "client/cli/message.h"
#include "client/cli/table.h"
#include "client/cli/terminal.h"
#include "client/cli/user_daemon.h"
#include "common/input.h"
#include "common/old_daemon.h"
#include "proto/basics.h"

constexpr int EXIT_NOT_RUNNING = 3; /* as from systemctl status */

/* Copies of strings, without duplicates. */
struct string_set {
	char **items;
	size_t n;
};

enum store_state { STATE_UNKNOWN, STATE_LOCAL, STATE_CONNECTED, STATE_FAILING };

struct section_status {
	char *name, *url, *key; /* url and key: NULL if not sent */
	enum store_state state;
	char *failure;	       /* with STATE_FAILING */
	int64_t latency_us;    /* with STATE_CONNECTED; -1: the store was not asked */
	int64_t wait_replicas; /* the replicas that confirm each lock; -1: the store has none */
	int64_t asked_us;
	struct exchange exchange;
};

/* The reply to DAEMON status. A number that it omits is -1, and such a text is empty. */
struct status {
	struct text version, config, state_file, drain_phase;
	int64_t pid, uptime_ms, exit_idle_ms, n_held, n_waiting, n_kept, drained_ms;
	int64_t n_all_sections; /* may exceed n_sections */
	struct string_set sockets, warnings;
	struct section_status *sections;
	size_t n_sections;
};

/* ---- asking the daemon ---- */

static char *copy_text(const char *text)
{
	return check_allocation(strdup(text));
}

/* Return: false if the set has the text already. */
static bool set_add(struct string_set *set, const char *text)
{
	for (size_t i = 0; i < set->n; i++)
		if (strcmp(set->items[i], text) == 0)
			return false;
	set->items = check_allocation(realloc(set->items, (set->n + 1) * sizeof(*set->items)));
	set->items[set->n++] = copy_text(text);
	return true;
}

static void set_deinit(struct string_set *set)
{
	while (set->n > 0)
		free(set->items[--set->n]);
	free(set->items);
}

static void status_init(struct status *status)
{
	*status = (struct status){
		.pid = -1,
		.uptime_ms = -1,
		.exit_idle_ms = -1,
		.n_held = -1,
		.n_waiting = -1,
		.n_kept = -1,
		.drained_ms = -1,
	};
}

static void status_deinit(struct status *status)
{
	for (size_t i = 0; i < status->n_sections; i++) {
		free(status->sections[i].name);
		free(status->sections[i].url);
		free(status->sections[i].key);
		free(status->sections[i].failure);
	}
	free(status->sections);
	set_deinit(&status->sockets);
	set_deinit(&status->warnings);
}

/* The items `url`, `key` and `wait_replicas` describe the `section` before them. */
static void collect_section(struct status *status, const char *key, const char *value)
{
	struct section_status *last;

	if (strcmp(key, "section") == 0) {
		status->sections = check_allocation(
			realloc(status->sections, (status->n_sections + 1) * sizeof(*last)));
		status->sections[status->n_sections++] = (struct section_status){
			.name = copy_text(value),
			.latency_us = -1,
			.wait_replicas = -1,
		};
	}
	if (status->n_sections == 0)
		return;
	last = &status->sections[status->n_sections - 1];
	if (strcmp(key, "url") == 0 && last->url == NULL)
		last->url = copy_text(value);
	else if (strcmp(key, "key") == 0 && last->key == NULL)
		last->key = copy_text(value);
	else if (strcmp(key, "wait_replicas") == 0)
		last->wait_replicas = strtoll(value, NULL, 10);
}

static void collect_item(void *arg, const char *key, const char *value)
{
	struct status *status = arg;
	const struct {
		const char *key;
		struct text *text;
		int64_t *number;
		struct string_set *set;
	} fields[] = {
		{"version", .text = &status->version},
		{"config", .text = &status->config},
		{"state_file", .text = &status->state_file},
		{"pid", .number = &status->pid},
		{"uptime", .number = &status->uptime_ms},
		{"exit_idle", .number = &status->exit_idle_ms},
		{"held", .number = &status->n_held},
		{"waiting", .number = &status->n_waiting},
		{"kept", .number = &status->n_kept},
		{"drained", .number = &status->drained_ms},
		{"drain_phase", .text = &status->drain_phase},
		{"sections", .number = &status->n_all_sections},
		{"socket", .set = &status->sockets},
		{"warning", .set = &status->warnings},
	};

	for (size_t i = 0; i < ARRAY_SIZE(fields); i++) {
		if (strcmp(key, fields[i].key) != 0)
			continue;
		if (fields[i].text != NULL)
			*fields[i].text = text_of("%s", value);
		else if (fields[i].number != NULL)
			*fields[i].number = strtoll(value, NULL, 10);
		else
			set_add(fields[i].set, value);
	}
	collect_section(status, key, value);
}

static void on_item(redmutex_t *, const char *key, const char *value, void *arg)
{
	collect_item(arg, key, value);
}

static void print_heading(const struct status *status)
{
	printf("redmutexd%s%s", status->version.s[0] != '\0' ? " " : "",
	       visible(status->version.s).s);
	if (status->pid > 0)
		printf(", pid %jd", (intmax_t)status->pid);
	if (status->uptime_ms >= 0)
		printf(", running for %s\n", time_text(status->uptime_ms).s);
	else
		puts(", running");
}

/* Return: the exit status. */
static int ask_user_daemon(struct status *status, struct user_client *client, bool json)
{
	char why[1024];
	enum proto_error error = PROTO_E_UNSUPPORTED;

	if (old_daemon_is_refused(client->version))
		old_daemon_explain(client->version, client->pid, why, sizeof(why));
	else
		error = user_client_ask(client, "DAEMON status", collect_item, status, why,
					sizeof(why));
	if (error == PROTO_OK)
		return EXIT_DONE;
	/* It runs, but refuses clients, as with an error in its configuration. */
	status->version = text_of("%s", client->version);
	status->pid = client->pid > 0 ? client->pid : client->peer_pid;
	if (!json)
		print_heading(status);
	return report_error(true, NULL, -(int)error, why);
}

/* Return: the exit status, or an error of the library. */
static int ask_daemon(struct status *status, struct connection *conn)
{
	int error;

	set_failure_status(EXIT_NOT_RUNNING);
	connection_open_checked(conn);
	error = redmutex_status(conn->rm, on_item, status);
	if (status->sockets.n == 0)
		set_add(&status->sockets, connection_path(conn));
	return error;
}

/* ---- asking the stores ---- */

static void on_info(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct section_status *section = arg;
	const struct redmutex_info *info = result->info;

	exchange_on_answer(rm, result, &section->exchange);
	/* A pattern with a higher rank may cover the name, and have another store. */
	if (info == NULL || strncmp(info->url, section->url, strlen(info->url)) != 0)
		return;
	if (info->failure[0] != '\0') {
		section->state = STATE_FAILING;
		section->failure = copy_text(info->failure);
	} else if (info->store[0] != '\0') {
		section->state = STATE_FAILING;
		section->failure = copy_text(
			text_of("%s: the store %s", section->url, store_refusal_text(info)).s);
	} else if (info->locked != REDMUTEX_LOCKED_UNKNOWN) {
		section->state = STATE_CONNECTED;
		if (info->holder != REDMUTEX_HOLDER_HERE)
			section->latency_us = redmutex_now_us() - section->asked_us;
	}
}

static int stop_reading(redmutex_t *, const struct redmutex_log_entry *, void *)
{
	return 1;
}

static bool is_remote(const struct section_status *section)
{
	return section->url != NULL && section->key != NULL;
}

/*
 * A store's warnings and its number of replicas change when it connects. The old ones stay if the
 * daemon does not reply.
 */
static void refresh_stores(struct status *status, struct connection *conn)
{
	struct status current;

	status_init(&current);
	if (redmutex_status(conn->rm, on_item, &current) >= 0) {
		set_deinit(&status->warnings);
		status->warnings = current.warnings;
		current.warnings = (struct string_set){NULL, 0};
		for (size_t i = 0; i < current.n_sections && i < status->n_sections; i++)
			status->sections[i].wait_replicas = current.sections[i].wait_replicas;
	}
	status_deinit(&current);
}

/*
 * Sends INFO for each section in Redis, since only a command shows that a store works for a key. A
 * pattern serves as a name that it covers.
 */
static void ask_stores(struct status *status, struct connection *conn)
{
	bool has_asked = false;

	conn->quiet = true;
	for (size_t i = 0; i < status->n_sections; i++) {
		struct section_status *section = &status->sections[i];

		if (!is_remote(section)) {
			section->state = STATE_LOCAL;
			continue;
		}
		if (conn->rm == NULL)
			connection_open(conn);
		section->asked_us = redmutex_now_us();
		exchange_begin(
			conn, &section->exchange,
			redmutex_info_async(conn->rm, section->name, on_info, section, NULL));
		has_asked = true;
	}
	for (size_t i = 0; i < status->n_sections; i++)
		if (is_remote(&status->sections[i]) &&
		    exchange_await(conn, &status->sections[i].exchange) == REDMUTEX_ETIMEDOUT)
			return;
	/* A daemon for a URL may be new. By reading the history, it learns if it could write it. */
	if (conn->url != NULL && has_asked && status->sections[0].state == STATE_CONNECTED)
		redmutex_log(conn->rm, NULL, stop_reading, NULL);
	if (has_asked)
		refresh_stores(status, conn);
}

/* ---- text ---- */

static void print_field(const char *label, const char *value)
{
	printf("%13s: %s\n", label, visible(value).s);
}

static struct text locks_text(const struct status *status)
{
	struct text text = text_of("%jd held, %jd waiting", status->n_held, status->n_waiting);

	if (status->n_kept > 0)
		text_add(&text, ", %jd kept position%s", status->n_kept,
			 status->n_kept == 1 ? "" : "s");
	return text;
}

static void print_daemon(const struct status *status, const struct connection *conn)
{
	print_heading(status);
	for (size_t i = 0; i < status->sockets.n; i++)
		print_field("Socket", status->sockets.items[i]);
	if (status->config.s[0] != '\0' || conn->user)
		print_field("Configuration", status->config.s[0] != '\0'
						     ? status->config.s
						     : "none (all locks are local)");
	if (conn->user) {
		print_field("State file",
			    status->state_file.s[0] != '\0' ? status->state_file.s : "none");
		print_field("Idle timeout",
			    status->exit_idle_ms > 0 ? time_text(status->exit_idle_ms).s : "none");
	}
	print_field("Locks", text_of("%s%s", locks_text(status).s, connection_scope(conn)).s);
	if (strcmp(status->drain_phase.s, "waiting") == 0)
		print_field("Drained", "not yet: waiting for jobs to finish");
	else if (status->drained_ms > 0)
		print_field("Drained", text_of("no new locks in Redis for another %s",
					       duration_left(status->drained_ms).s)
					       .s);
}

static struct text connected_text(const struct section_status *section)
{
	struct text text = text_of("connected");

	if (section->latency_us >= 0)
		text_add(&text, ", %.1f ms", (double)section->latency_us / 1000);
	if (section->wait_replicas >= 0)
		text_add(&text, ", waits for %jd replica%s", (intmax_t)section->wait_replicas,
			 section->wait_replicas == 1 ? "" : "s");
	return text;
}

static struct text state_text(const struct section_status *section)
{
	switch (section->state) {
	case STATE_LOCAL:
		return text_of("this host only");
	case STATE_CONNECTED:
		return connected_text(section);
	case STATE_FAILING:
		return text_of("failing: %s",
			       without_hint(error_reason(section->url, 0, section->failure)).s);
	default:
		return text_of("unknown");
	}
}

static void print_sections(const struct status *status)
{
	static const struct table_column columns[] = {
		{"LOCKS", 0}, {"STORE", 0}, {"KEY", COLUMN_OPTIONAL}, {"STATE", 0}};
	/* No width: a line that wraps is better than a store or key that is cut. */
	struct text_table table = {.columns = columns, .n_columns = ARRAY_SIZE(columns)};

	for (size_t i = 0; i < status->n_sections; i++) {
		const struct section_status *section = &status->sections[i];

		table_append(&table, section->state == STATE_FAILING ? ROW_RED : ROW_PLAIN,
			     (const char *[]){visible(section->name).s,
					      visible(section->url != NULL ? section->url : "").s,
					      visible(section->key != NULL ? section->key : "").s,
					      printable(state_text(section).s).s});
	}
	putchar('\n');
	table_flush(&table);
	if (status->n_all_sections > (int64_t)status->n_sections)
		printf("and %jd more\n",
		       (intmax_t)status->n_all_sections - (intmax_t)status->n_sections);
}

/* Prints the hints of failing stores, and then the warnings with their hints. */
static void print_advice(const struct status *status)
{
	struct string_set hints = {NULL, 0};

	for (size_t i = 0; i < status->n_sections; i++)
		if (status->sections[i].failure != NULL &&
		    hint_of(status->sections[i].failure) != NULL)
			set_add(&hints, hint_of(status->sections[i].failure));
	if (hints.n + status->warnings.n > 0)
		putchar('\n');
	for (size_t i = 0; i < hints.n; i++)
		printf("hint: %s\n", printable(hints.items[i]).s);
	for (size_t i = 0; i < status->warnings.n; i++) {
		const char *warning = status->warnings.items[i];

		printf("warning: %s\n", printable(without_hint(warning).s).s);
		if (hint_of(warning) != NULL)
			printf("hint: %s\n", printable(hint_of(warning)).s);
	}
	set_deinit(&hints);
}

static void print_status(const struct status *status, const struct connection *conn)
{
	print_daemon(status, conn);
	if (status->n_sections > 0)
		print_sections(status);
	print_advice(status);
}

/* ---- JSON ---- */

static void json_set(const struct string_set *set)
{
	for (size_t i = 0; i < set->n; i++) {
		fputs(i > 0 ? "," : "", stdout);
		json_string(set->items[i]);
	}
}

static void json_section(const struct section_status *section)
{
	static const char *const states[] = {
		[STATE_UNKNOWN] = "unknown",
		[STATE_LOCAL] = "local",
		[STATE_CONNECTED] = "connected",
		[STATE_FAILING] = "failing",
	};

	fputs("{\"name\":", stdout);
	json_string(section->name);
	json_text("url", section->url != NULL ? section->url : "");
	json_text("key", section->key != NULL ? section->key : "");
	json_text("state", states[section->state]);
	json_number("latency_us", section->latency_us);
	json_number("wait_replicas", section->wait_replicas);
	json_text("failure", section->failure != NULL ? section->failure : "");
	putchar('}');
}

static void json_status(const struct status *status)
{
	fputs("{\"sockets\":[", stdout);
	json_set(&status->sockets);
	putchar(']');
	json_text("version", status->version.s);
	json_number("pid", status->pid);
	json_number("uptime_ms", status->uptime_ms);
	json_text("config", status->config.s);
	json_text("state_file", status->state_file.s);
	json_number("exit_idle_ms", status->exit_idle_ms);
	json_number("held", status->n_held);
	json_number("waiting", status->n_waiting);
	json_number("kept", status->n_kept);
	json_number("drained_ms", status->drained_ms);
	json_text("drain_phase", status->drain_phase.s);
	fputs(",\"sections\":[", stdout);
	for (size_t i = 0; i < status->n_sections; i++) {
		fputs(i > 0 ? "," : "", stdout);
		json_section(&status->sections[i]);
	}
	putchar(']');
	json_number("more_sections", status->n_all_sections - (int64_t)status->n_sections);
	fputs(",\"warnings\":[", stdout);
	json_set(&status->warnings);
	puts("]}");
}

static int status_main(struct invocation *inv)
{
	struct connection *conn = &inv->conn;
	bool json = false;
	const struct option_spec specs[] = {OPT_JSON(&json)};
	struct user_client client;
	struct status status;
	int result;

	subcommand_parse(inv, specs, ARRAY_SIZE(specs));
	if (conn->user && !user_daemon_find(&client)) {
		fputs("redmutexd: not running\n", json ? stderr : stdout);
		return EXIT_NOT_RUNNING;
	}
	status_init(&status);
	result = conn->user ? ask_user_daemon(&status, &client, json) : ask_daemon(&status, conn);
	if (result == EXIT_DONE) {
		ask_stores(&status, conn);
		if (json)
			json_status(&status);
		else
			print_status(&status, conn);
	}
	status_deinit(&status);
	return result;
}

const struct subcommand status_subcommand = {
	.name = "status",
	.main = status_main,
	.usage = "[--json]",
	.summary = "Show the daemon's configuration, stores and warnings",
	.notes = "Exits with status 3 if the daemon does not respond.\n"
		 "Never starts the user daemon.\n",
	.examples = "  redmutex status\n",
};
