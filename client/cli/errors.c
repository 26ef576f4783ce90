/* SPDX-License-Identifier: MIT */
/* Reports the errors of the library and the daemon, with a hint where there is a remedy. */
#include "config.h"

#include "client/cli/errors.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/text.h"

/* ---- connecting ---- */

/* Is the user in the group, by the database? Processes started before the user joined lack it. */
static bool is_member(const struct group *group)
{
	const struct passwd *user = getpwuid(getuid());
	bool found = user != NULL && user->pw_gid == group->gr_gid;

	for (char **name = group->gr_mem; user != NULL && !found && *name != NULL; name++)
		found = strcmp(*name, user->pw_name) == 0;
	return found;
}

/* Return: why this process may not use the socket, and what to do. */
static struct text explain_denied(const char *path)
{
	const struct group *entry;
	struct text group;
	struct stat st;

	if (stat(path, &st) < 0)
		return text_of("you may not enter its folder");
	entry = getgrgid(st.st_gid);
	group = entry != NULL ? text_of("%s", entry->gr_name) : text_of("%ld", (long)st.st_gid);
	if (st.st_gid == 0)
		return text_of("you are not in the group %s of this socket; set socket_group in "
			       "redmutexd.ini to one for its users, and restart the daemon",
			       group.s);
	if (entry == NULL || !is_member(entry))
		return text_of("you are not in the group %s of this socket; try: sudo usermod -aG "
			       "%s $USER, and log in again",
			       group.s, group.s);
	/* Units of `systemd --user` have the groups of the user's first login. */
	if (getenv("MANAGERPID") != NULL)
		return text_of("you are in the group %s of this socket, but your service manager "
			       "began before you were; try, as root: systemctl restart user@%u",
			       group.s, (unsigned)getuid());
	return text_of("you are in the group %s of this socket, but this process began before you "
		       "were: log in again",
		       group.s);
}

int report_connect_error(bool user, const char *path, int error, int cause)
{
	const char *text = redmutex_error_text(NULL);

	if (user)
		print_error("--user: %s", text);
	else if (error == REDMUTEX_EDENIED)
		print_error("cannot connect to %s: permission denied: %s", path,
			    explain_denied(path).s);
	else if (error == REDMUTEX_ECONNECT && (cause == ENOENT || cause == ECONNREFUSED))
		print_error("%s; is redmutexd running? try: systemctl status redmutexd; for locks "
			    "of your own: redmutex --user",
			    text);
	else
		print_error("%s", text);
	return redmutex_exit_status(error);
}

/* ---- requests ---- */

/* Return: a hint how to fix the error, to be appended to its text. */
static const char *advice(bool user, int error)
{
	if (error == REDMUTEX_EUNKNOWN_MUTEX)
		return "; add a section for it to redmutexd.ini, or see: redmutex list";
	if (error != REDMUTEX_ECLOSED && error != REDMUTEX_ETIMEDOUT)
		return "";
	return user ? "; if your own redmutexd hangs, end it, and your jobs go on: "
		      "pkill -KILL -xu $USER redmutexd"
		    : "; try: systemctl status redmutexd";
}

const char *error_reason(const char *name, int error, const char *text)
{
	size_t len = name == NULL ? 0 : strlen(name);

	if (len > 0 && strncmp(text, name, len) == 0 && strncmp(text + len, ": ", 2) == 0)
		text += len + 2;
	return text[0] != '\0' ? text : redmutex_strerror(error);
}

/* Appends @digits, in ms, in an exact unit, such as 22h. Return: the text after the digits. */
static const char *add_time(struct text *words, const char *digits)
{
	char *end;
	const int64_t ms = strtoll(digits, &end, 10);

	if (ms % 3600000 == 0)
		text_add(words, "%jdh", ms / 3600000);
	else if (ms % 60000 == 0)
		text_add(words, "%jdm", ms / 60000);
	else
		text_add(words, ms % 1000 ? "%jdms" : "%jds", ms % 1000 ? ms : ms / 1000);
	return end;
}

/* Appends the next piece of an error text, translated for the command line: `ttl=2000` becomes
 * `-t 2s`, and `3600000 ms` becomes `1h`. Return: the rest of the text. */
static const char *add_typed(struct text *words, const char *text)
{
	static const char *const options[][2] = {{"mode=shared", "-s"},
						 {"owner=pid:", "--pid "},
						 {"owner=pid", "--pid"},
						 {"ttl=", "-t"},
						 {"hold=", "--hold"}};
	const size_t n_digits = strspn(text, "0123456789");

	if (n_digits > 0 && strncmp(text + n_digits, " ms", 3) == 0)
		return add_time(words, text) + strlen(" ms");
	for (size_t i = 0; i < COUNT(options); i++) {
		const char *rest = text + strnlen(text, strlen(options[i][0]));
		const bool is_time = rest[-1] == '=' && isdigit((unsigned char)*rest);

		if (strncmp(text, options[i][0], strlen(options[i][0])) != 0)
			continue;
		text_add(words, "%s%s", options[i][1], is_time ? " " : "");
		return is_time ? add_time(words, rest) : rest;
	}
	text_add(words, "%c", *text);
	return text + 1;
}

int report_error(bool user, const char *name, int error, const char *text)
{
	struct text words = name != NULL ? text_of("%.512s: ", name) : (struct text){""};

	/* The daemon has refused a verb or an option that it does not know yet. */
	if (error == REDMUTEX_EUNKNOWN_COMMAND ||
	    (error == REDMUTEX_ESYNTAX && strstr(text, "option not taken here") != NULL))
		text = "redmutexd is older than this redmutex, and lacks this command or one of "
		       "its options; see UPGRADE in redmutexd(8)";
	for (text = error_reason(name, error, text); *text != '\0';)
		text = add_typed(&words, text);
	fflush(stdout);
	print_error("%s%s", words.s,
		    strstr(words.s, "take another name") ? "" : advice(user, error));
	return redmutex_exit_status(error);
}
