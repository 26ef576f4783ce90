/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_ERRORS_H
#define REDMUTEX_CLI_ERRORS_H
/* Reports the errors of the library and the daemon, with a hint where there is a remedy. */

/* Arguments for pkill(1) that match the user daemon. URL daemons have the same process name. */
#define PKILL_USER_DAEMON "-u \"$USER\" -f '^[^ ]*redmutex(d| daemon) (.* )?--user'"

/* error_reason - the text of an error without the lock's name, which the library puts first */
const char *error_reason(const char *name, int error, const char *text);

/*
 * report_error - print the error of a request
 * @user: the request went to the user daemon
 * @name: the lock, or NULL
 * @text: from the library; "": redmutex_strerror()
 *
 * Return: the exit status.
 */
int report_error(bool user, const char *name, int error, const char *text);

/*
 * report_connect_error - print why redmutex_connect() has failed
 * @cause: errno after that call
 *
 * Return: the exit status.
 */
int report_connect_error(bool user, const char *path, int error, int cause);

/* errors_note_url - the daemon was chosen by a URL, so hints about the service don't apply */
void errors_note_url(void);

#endif
