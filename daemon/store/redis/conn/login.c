/* SPDX-License-Identifier: MIT */
/* The user and password for a server. */
#include "config.h"

#include "store/redis/conn/login.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "store/settings.h"
#include "store/url.h"
#include "util/text.h"

constexpr int PASSWORD_MAX = 4096;

struct login login_of(const struct url *url, const struct store_settings *settings)
{
	return (struct login){
		.user = url->user ? url->user : settings->username,
		.password = url->password,
		.password_file = settings->password_file,
	};
}

/*
 * Reads a password from a file, without a byte order mark and without line ends after it.
 * @password: out, without a final NUL. Return: the password's length, or -1.
 */
static ssize_t password_file_read(const char *path, char password[PASSWORD_MAX + 1], char *why,
				  size_t size)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY | O_NONBLOCK);
	ssize_t got = fd < 0 ? -1 : read(fd, password, PASSWORD_MAX + 1);
	const char *text;
	size_t len;
	int error = errno;

	if (fd >= 0)
		close(fd);
	if (got < 0) {
		snprintf(why, size, "cannot read password_file '%s': %s", path, strerror(error));
		return -1;
	}
	if (got > PASSWORD_MAX) {
		snprintf(why, size, "password_file '%s' is longer than %d bytes", path,
			 PASSWORD_MAX);
		return -1;
	}
	len = (size_t)got;
	text = text_strip(password, &len);
	memmove(password, text, len);
	return (ssize_t)len;
}

bool password_file_check(const char *path, char *why, size_t size)
{
	char password[PASSWORD_MAX + 1];
	const ssize_t len = password_file_read(path, password, why, size);
	const char *what = NULL;

	if (len == 0)
		snprintf(why, size, "the password file %s is empty", path);
	else if (len > 0 && text_is_utf16(password, (size_t)len))
		what = "is in UTF-16; save it as UTF-8";
	else if (len > 0 && memchr(password, '\n', (size_t)len))
		what = "contains multiple lines; all of them are used as the password";
	else if (len > 0 &&
		 (isspace((unsigned char)password[0]) || isspace((unsigned char)password[len - 1])))
		what = "has leading or trailing whitespace, which is used as part of the password";
	if (what)
		snprintf(why, size, "%s %s", path, what);
	explicit_bzero(password, sizeof(password));
	return len > 0;
}

/*
 * Finds the password. @from_file: room for a password from a file, which the caller wipes.
 * Return: the password's length, or -1 if there is none, or the file can't be read.
 */
static ssize_t login_password(const struct login *login, char from_file[PASSWORD_MAX + 1],
			      const char **password, char *why, size_t size)
{
	*password = login->password_file ? from_file : login->password;
	if (login->password_file)
		return password_file_read(login->password_file, from_file, why, size);
	return login->password ? (ssize_t)strlen(login->password) : -1;
}

void login_hide(const struct login *login, char *text)
{
	char from_file[PASSWORD_MAX + 1], why[256], *at = text;
	const char *password;
	const ssize_t len = login_password(login, from_file, &password, why, sizeof(why));

	while (len > 0 && (at = memmem(at, strlen(at), password, (size_t)len))) {
		memset(at, '*', (size_t)len);
		at += len;
	}
	explicit_bzero(from_file, sizeof(from_file));
}

bool login_write(const struct login *login, struct resp *out, char *why, size_t size)
{
	char from_file[PASSWORD_MAX + 1];
	const char *password;
	const ssize_t len = login_password(login, from_file, &password, why, size);

	if (len >= 0) {
		resp_command(out, "AUTH", login->user ? 2 : 1);
		if (login->user)
			resp_text(out, login->user);
		resp_bytes(out, password, (size_t)len);
	}
	explicit_bzero(from_file, sizeof(from_file));
	return len >= 0;
}
