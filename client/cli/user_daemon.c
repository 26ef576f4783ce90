/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/user_daemon.h"

#include "client/cli/errors.h"
#include "client/cli/message.h"
#include "client/cli/text.h"
#include "client/lib/redmutex.h"

bool user_daemon_find(struct user_client *client)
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
	return text_of("pkill " PKILL_USER_DAEMON);
}

int user_daemon_report(const struct user_client *client, enum proto_error error, const char *why)
{
	if (error != PROTO_E_UNKNOWN_COMMAND)
		return report_error(true, NULL, -(int)error, why);
	print_error("the user daemon (%s) is too old for this command" HINT
		    "wait until it is idle, or stop the programs that hold locks, then run: %s",
		    client->version, kill_command(client).s);
	return redmutex_exit_status(REDMUTEX_EUNKNOWN_COMMAND);
}
