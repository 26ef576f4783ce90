/* SPDX-License-Identifier: MIT */
/* The commands for the user's own daemon: start, status, stop */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "common/user_client.h"

enum {
	EXIT_NOT_RUNNING = 3, /* as from systemctl status */
	SOCKETS_MAX = 2,
	WARNINGS_MAX = 32,
};

/* The items of the reply to DAEMON status. */
struct status {
	struct text sockets[SOCKETS_MAX], state_file, warnings[WARNINGS_MAX];
	size_t n_sockets, n_warnings;
	int64_t exit_idle_ms, n_locks;
};

static void require_user(const struct invocation *inv, const char *for_service)
{
	if (!inv->conn.user)
		usage_error(inv, "'%s' requires --user" HINT "for the service, use: %s",
			    inv->subcommand->name, for_service);
}

/* Connects without starting a daemon. Return: false if none runs. Exits on any other failure. */
static bool find_daemon(struct user_client *client)
{
	const enum user_search result = user_client_open(client, USER_HELLO_MS);
	const bool is_denied = result == USER_FORBIDDEN || result == USER_IMPOSTOR;
	char text[1024];

	if (result == USER_FOUND || result == USER_NOT_RUNNING)
		return result == USER_FOUND;
	user_client_explain(client, result, text, sizeof(text));
	finish(report_error(true, NULL, is_denied ? REDMUTEX_EDENIED : REDMUTEX_ECONNECT, text));
}

/* The command that stops the daemon in any case, for a hint. */
static struct text kill_command(const struct user_client *client)
{
	if (client->peer_pid > 0 && (client->pid == 0 || client->pid == client->peer_pid))
		return text_of("kill %d", (int)client->peer_pid);
	return text_of("pkill -xu \"$USER\" redmutexd");
}

static int request_failed(const struct user_client *client, enum proto_error error, const char *why)
{
	if (error != PROTO_E_UNKNOWN_COMMAND)
		return report_error(true, NULL, -(int)error, why);
	print_error("your redmutexd (%s) is too old for this command" HINT
		    "wait until it is idle, or stop it: %s",
		    client->version, kill_command(client).s);
	return redmutex_exit_status(REDMUTEX_EUNKNOWN_COMMAND);
}

/* ---- start ---- */

static int start_main(struct invocation *inv)
{
	enum proto_error error = PROTO_E_UNAVAILABLE;
	char why[1024] = "your redmutexd has exited";
	struct user_client client;

	subcommand_parse(inv, NULL, 0);
	require_user(inv, "systemctl start redmutexd");
	connection_open_checked(&inv->conn);
	if (find_daemon(&client))
		error = user_client_ask(&client, "DAEMON stay", NULL, NULL, why, sizeof(why));
	if (error != PROTO_OK)
		return request_failed(&client, error, why);
	printf("redmutexd is running (pid %d) with no idle timeout.\n", (int)client.pid);
	return EXIT_DONE;
}

const struct subcommand start_subcommand = {
	.name = "start",
	.main = start_main,
	.usage = "",
	.summary = "Start your own daemon and keep it running",
	.notes = "A daemon started on demand exits after five minutes of inactivity.\n"
		 "Use this for sandboxes that can connect to the daemon but cannot start it.\n",
	.examples = "  redmutex --user start\n",
};

/* ---- status ---- */

static void collect_item(void *arg, const char *key, const char *value)
{
	struct status *status = arg;

	if (strcmp(key, "socket") == 0 && status->n_sockets < SOCKETS_MAX)
		status->sockets[status->n_sockets++] = text_of("%s", value);
	else if (strcmp(key, "warning") == 0 && status->n_warnings < WARNINGS_MAX)
		status->warnings[status->n_warnings++] = text_of("%s", value);
	else if (strcmp(key, "state_file") == 0)
		status->state_file = text_of("%s", value);
	else if (strcmp(key, "exit_idle") == 0)
		status->exit_idle_ms = strtoll(value, NULL, 10);
	else if (strcmp(key, "locks") == 0)
		status->n_locks = strtoll(value, NULL, 10);
}

static void print_field(const char *label, const char *value)
{
	printf("%14s: %s\n", label, visible(value).s);
}

static void print_status(const struct user_client *client, const struct status *status)
{
	puts("redmutexd: running");
	print_field("PID", text_of("%d", (int)client->pid).s);
	print_field("Version", client->version);
	for (size_t i = 0; i < status->n_sockets; i++)
		print_field("Socket", status->sockets[i].s);
	print_field("Configuration",
		    client->config_path[0] ? client->config_path : "none (all locks are local)");
	print_field("State file", status->state_file.s[0] ? status->state_file.s : "none");
	print_field("Idle timeout",
		    status->exit_idle_ms > 0 ? time_text(status->exit_idle_ms).s : "none");
	print_field("Locks in use", text_of("%jd", (intmax_t)status->n_locks).s);
	for (size_t i = 0; i < status->n_warnings; i++)
		print_field("Warning", status->warnings[i].s);
}

static int status_main(struct invocation *inv)
{
	static struct status status;
	struct user_client client;
	enum proto_error error;
	char why[1024];

	subcommand_parse(inv, NULL, 0);
	require_user(inv, "systemctl status redmutexd");
	if (!find_daemon(&client)) {
		puts("redmutexd: not running");
		return EXIT_NOT_RUNNING;
	}
	error = user_client_ask(&client, "DAEMON status", collect_item, &status, why, sizeof(why));
	if (error == PROTO_OK) {
		print_status(&client, &status);
		return EXIT_DONE;
	}
	puts("redmutexd: running");
	if (client.pid > 0 || client.peer_pid > 0)
		print_field("PID",
			    text_of("%d", (int)(client.pid ? client.pid : client.peer_pid)).s);
	if (error != PROTO_E_UNKNOWN_COMMAND)
		return request_failed(&client, error, why);
	print_field("Version",
		    text_of("%s (details not available in this version)", client.version).s);
	return EXIT_DONE;
}

const struct subcommand status_subcommand = {
	.name = "status",
	.main = status_main,
	.usage = "",
	.summary = "Show your own daemon's pid, files and warnings",
	.notes = "Never starts the daemon. Exits with status 3 if it is not running.\n",
	.examples = "  redmutex --user status\n",
};

/* ---- stop ---- */

/* Waits for the end of the process, which closes its listening sockets last. */
static void await_exit(struct user_client *client)
{
	const bool has_own_sockets = client->peer_pid == client->pid; /* and not systemd's */

	user_client_await_close(client);
	user_client_close(client);
	if (has_own_sockets && user_client_open(client, USER_HELLO_MS) == USER_FOUND)
		user_client_close(client);
}

static int stop_main(struct invocation *inv)
{
	struct user_client client;
	enum proto_error error;
	char why[1024];

	subcommand_parse(inv, NULL, 0);
	require_user(inv, "systemctl stop redmutexd");
	if (!find_daemon(&client)) {
		puts("redmutexd is not running.");
		return EXIT_DONE;
	}
	error = user_client_ask(&client, "DAEMON stop", NULL, NULL, why, sizeof(why));
	if (error == PROTO_E_ALREADY_LOCKED) {
		print_error("cannot stop your redmutexd: %s" HINT "see 'redmutex --user list'",
			    why);
		return redmutex_exit_status(REDMUTEX_EALREADY_LOCKED);
	}
	if (error != PROTO_OK)
		return request_failed(&client, error, why);
	await_exit(&client);
	puts("redmutexd has stopped.");
	return EXIT_DONE;
}

const struct subcommand stop_subcommand = {
	.name = "stop",
	.main = stop_main,
	.usage = "",
	.summary = "Stop your own daemon, unless locks are in use",
	.notes = "Exits with status 1 if any lock is held or has waiters.\n",
	.examples = "  redmutex --user stop\n",
};
