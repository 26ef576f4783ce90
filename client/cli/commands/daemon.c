/* SPDX-License-Identifier: MIT */
/* The commands for the user daemon: start, stop */
#include "config.h"

#include <stdio.h>

#include "client/cli/commands/commands.h"
#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "client/cli/user_daemon.h"

static void require_user(const struct invocation *inv, const char *for_service)
{
	if (inv->conn.url != NULL)
		usage_error(inv,
			    "'%s' requires --user" HINT
			    "the daemon of a URL starts and stops by itself",
			    inv->subcommand->name);
	if (!inv->conn.user)
		usage_error(inv, "'%s' requires --user" HINT "for the system service, %s",
			    inv->subcommand->name, for_service);
}

/* ---- start ---- */

static int start_main(struct invocation *inv)
{
	enum proto_error error = PROTO_E_UNAVAILABLE;
	char why[1024] = "the user daemon has exited";
	struct user_client client;

	subcommand_parse(inv, NULL, 0);
	require_user(inv, "run: systemctl start redmutexd");
	connection_open_checked(&inv->conn);
	if (user_daemon_find(&client))
		error = user_client_ask(&client, "DAEMON stay", NULL, NULL, why, sizeof(why));
	if (error != PROTO_OK)
		return report_error(true, NULL, -(int)error, why);
	printf("redmutexd is running (pid %d) with no idle timeout.\n", (int)client.pid);
	return EXIT_DONE;
}

const struct subcommand start_subcommand = {
	.name = "start",
	.main = start_main,
	.usage = "",
	.summary = "Start the user daemon and keep it running",
	.notes = "A daemon started on demand exits after five minutes of inactivity.\n"
		 "Use this for sandboxes that can connect to the daemon but cannot start it.\n",
	.examples = "  redmutex --user start\n",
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
	require_user(inv, "stop the programs that hold locks, then run: systemctl stop redmutexd");
	if (!user_daemon_find(&client)) {
		puts("redmutexd is not running.");
		return EXIT_DONE;
	}
	error = user_client_ask(&client, "DAEMON stop", NULL, NULL, why, sizeof(why));
	if (error == PROTO_E_ALREADY_LOCKED) {
		print_error("cannot stop the user daemon: %s" HINT "see 'redmutex --user list'",
			    why);
		return redmutex_exit_status(REDMUTEX_EALREADY_LOCKED);
	}
	if (error != PROTO_OK)
		return report_error(true, NULL, -(int)error, why);
	await_exit(&client);
	puts("redmutexd has stopped.");
	return EXIT_DONE;
}

const struct subcommand stop_subcommand = {
	.name = "stop",
	.main = stop_main,
	.usage = "",
	.summary = "Stop the user daemon, unless locks are in use",
	.notes = "Exits with status 1 if any lock is held or has waiters.\n",
	.examples = "  redmutex --user stop\n",
};
