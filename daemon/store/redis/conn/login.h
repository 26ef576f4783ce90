/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_STORE_REDIS_CONN_LOGIN_H
#define REDMUTEXD_STORE_REDIS_CONN_LOGIN_H
/* The user and password for a server, and the AUTH command that begins a connection. */
#include <stddef.h>

#include "store/redis/commands/resp.h"

struct store_settings;
struct url;

/* Borrowed strings; NULL: not given. At most one of password and password_file is given. */
struct login {
	const char *user;
	const char *password;
	const char *password_file; /* read at each connect, so that the password can be changed */
};

/* Return: the login that a url and its settings give; borrows their strings. */
struct login login_of(const struct url *url, const struct store_settings *settings);

/* Writes the AUTH command. Return: false if the password file is unusable; see @why. */
bool login_write(const struct login *login, struct resp *out, char *why, size_t size);

/*
 * password_file_check - does the file have a usable password?
 * @why: on failure, what is wrong; on success, a warning if the content is doubtful. Never shows
 *	the password
 */
bool password_file_check(const char *path, char *why, size_t size);

/* Replaces the password with asterisks wherever a server's text repeats it. */
void login_hide(const struct login *login, char *text);

#endif
