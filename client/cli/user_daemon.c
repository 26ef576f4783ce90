/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/user_daemon.h"

#include "client/cli/errors.h"
#include "client/cli/message.h"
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
