/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_USER_DAEMON_H
#define REDMUTEX_CLI_USER_DAEMON_H
/* Talks to the user daemon without the library, which would start or upgrade it. */
#include "common/user_client.h"

/* user_daemon_find - connect. Return: false if no daemon runs. Exits on any other failure. */
bool user_daemon_find(struct user_client *client);

#endif
