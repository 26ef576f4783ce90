/* SPDX-License-Identifier: MIT */
/* Connecting to the daemon, and error messages. */
#include "config.h"

#include "client/cmd.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/input.h"
#include "common/user_socket.h"

enum {
	SILENCE_MS = 1000, /* until the user is told that the daemon does not answer */
	GIVE_UP_MS = 10000,
};

const char *cmd_socket, *cmd_outcome = "";

/* Writes a line to standard error, with control characters made visible. */
__attribute__((format(printf, 1, 0))) static void put_line(const char *format, va_list args,
							   const char *end)
{
	char text[2048], visible[2 * sizeof(text)];

	vsnprintf(text, sizeof(text), format, args);
	fprintf(stderr, "redmutex: %s\n%s", text_visible(text, visible, sizeof(visible)), end);
}

bool cmd_tell(const char *format, ...)
{
	struct pollfd fd = {.fd = STDERR_FILENO, .events = POLLOUT};
	va_list args;

	if (poll(&fd, 1, 0) == 0)
		return false;
	va_start(args, format);
	put_line(format, args, "");
	va_end(args);
	return true;
}

void cmd_complain(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	put_line(format, args, cmd_outcome);
	va_end(args);
}

void cmd_fatal(const char *what)
{
	cmd_complain("%s: %s", what, strerror(errno));
	exit(EXIT_OS);
}

bool cmd_is_user(void)
{
	const char *path = getenv("REDMUTEX_SOCKET");

	return cmd_socket == NULL && path != NULL && strcmp(path, "user") == 0;
}

const char *cmd_socket_path(void)
{
	static char own[USER_SOCKET_SIZE];
	const char *path = cmd_socket != NULL ? cmd_socket : getenv("REDMUTEX_SOCKET");

	if (cmd_is_user()) {
		user_socket_name(USER_SOCKET_ABSTRACT, own);
		own[0] = '@'; /* as ss(8) shows it */
		return own;
	}
	return path != NULL && path[0] != '\0' ? path : REDMUTEX_DEFAULT_SOCKET;
}

/* Is the user in the group by now? This process may have begun earlier, and lack the group. */
static bool is_member(const struct group *group)
{
	const struct passwd *user = getpwuid(getuid());
	bool found = user != NULL && user->pw_gid == group->gr_gid;

	for (char **name = group->gr_mem; user != NULL && !found && *name != NULL; name++)
		found = strcmp(*name, user->pw_name) == 0;
	return found;
}

/* Return: why this process may not use the socket, and what to do. */
static const char *explain_denied(const char *path, char *out, size_t size)
{
	const struct group *entry;
	const char *group;
	char number[24];
	struct stat st;

	if (stat(path, &st) < 0)
		return "you may not enter its folder";
	entry = getgrgid(st.st_gid);
	snprintf(number, sizeof(number), "%ld", (long)st.st_gid);
	group = entry != NULL ? entry->gr_name : number;
	if (st.st_gid == 0)
		snprintf(out, size,
			 "you are not in the group %s of this socket; set socket_group in "
			 "redmutexd.ini to one for its users, and restart the daemon",
			 group);
	else if (entry == NULL || !is_member(entry))
		snprintf(out, size,
			 "you are not in the group %s of this socket; try: sudo usermod -aG %s "
			 "$USER, and log in again",
			 group, group);
	else if (getenv("MANAGERPID") != NULL)
		/* Units of `systemd --user` have the groups of the user's first login. */
		snprintf(out, size,
			 "you are in the group %s of this socket, but your service manager began "
			 "before you were; try, as root: systemctl restart user@%u",
			 group, (unsigned)getuid());
	else
		snprintf(out, size,
			 "you are in the group %s of this socket, but this process began before "
			 "you were: log in again",
			 group);
	return out;
}

int cmd_timeout(int64_t until_us)
{
	const int64_t left_us = until_us - redmutex_now_us();

	if (until_us == INT64_MAX)
		return -1;
	return left_us > 0 ? (int)least((left_us + 999) / 1000, 3600000) : 0;
}

void cmd_on_answer(redmutex_t *rm, const struct redmutex_result *result, void *arg)
{
	struct cmd_wait *wait = arg;

	(void)rm;
	wait->done = true;
	wait->error = result->error;
	snprintf(wait->text, sizeof(wait->text), "%s", result->text);
	wait->held = result->lock != NULL;
	wait->lock = wait->held ? *result->lock : (struct redmutex_lock){.ttl_ms = result->ttl_ms};
}

void cmd_sent(struct cmd_wait *wait, int error)
{
	wait->done = error < 0;
	wait->error = error;
	snprintf(wait->text, sizeof(wait->text), "%s",
		 error < 0 ? redmutex_error_text(wait->line->rm) : "");
}

int cmd_await(struct cmd_wait *wait)
{
	redmutex_t *rm = wait->line->rm;
	struct pollfd fds[2] = {{redmutex_fd(rm), POLLIN, 0}, {.events = POLLIN}};
	const int64_t tell_us = after_ms(SILENCE_MS), due_us = after_ms(GIVE_UP_MS);
	bool told = wait->line->quiet;

	redmutex_flush(rm);
	while (!wait->done && redmutex_now_us() < (wait->signo > 0 ? tell_us : due_us)) {
		if (!told && redmutex_now_us() >= tell_us) {
			cmd_tell("redmutexd or its store does not answer; waiting %d s at most",
				 GIVE_UP_MS / 1000);
			told = true;
		}
		fds[1].fd = wait->obey != NULL && wait->signo == 0 ? wait->fd : -1;
		poll(fds, 2, cmd_timeout(told && wait->signo <= 0 ? due_us : tell_us));
		if (fds[1].revents != 0 && wait->obey != NULL && (wait->signo = wait->obey()) < 0)
			break;
		redmutex_dispatch(rm);
	}
	return wait->error = wait->done ? wait->error : REDMUTEX_ETIMEDOUT;
}

int cmd_await_pong(struct cmd_line *line, const char **text)
{
	static struct cmd_wait wait;

	wait.line = line;
	*text = wait.text;
	cmd_sent(&wait, redmutex_ping_async(line->rm, cmd_on_answer, &wait, NULL));
	return cmd_await(&wait);
}

/* Prints why there is no connection. Return: the exit status. */
static int connect_failed(int error, int os_error)
{
	char why[512];

	if (cmd_is_user())
		cmd_complain("--user: %s", redmutex_error_text(NULL));
	else if (error == REDMUTEX_EDENIED)
		cmd_complain("cannot connect to %s: permission denied: %s", cmd_socket_path(),
			     explain_denied(cmd_socket_path(), why, sizeof(why)));
	else if (error == REDMUTEX_ECONNECT && (os_error == ENOENT || os_error == ECONNREFUSED))
		cmd_complain("cannot connect to %s: %s; is redmutexd running? try: systemctl "
			     "status redmutexd; for locks of your own: redmutex --user",
			     cmd_socket_path(), strerror(os_error));
	else
		cmd_complain("%s", redmutex_error_text(NULL));
	return redmutex_exit_status(error);
}

int cmd_connect(struct cmd_line *line)
{
	const char *text;
	struct redmutex_connect_options options = REDMUTEX_CONNECT_OPTIONS_INIT;
	int error;

	if (line->cmd->connection == CMD_WAITS)
		options.timeout_ms = GIVE_UP_MS;
	/* The user's own daemon may end at any time: the library starts the next one. */
	if (cmd_is_user())
		options.reconnect_ms = REDMUTEX_FOREVER;
	error = redmutex_connect(&line->rm, cmd_socket, &options);
	if (error < 0)
		return connect_failed(error, errno);
	if (line->cmd->connection == CMD_ASKS && (error = cmd_await_pong(line, &text)) < 0)
		return cmd_failed(NULL, error, text);
	return 0;
}

/* Return: a hint how to mend the error, to be appended to its text. */
static const char *advice(int error)
{
	switch (error) {
	case REDMUTEX_EUNKNOWN_MUTEX:
		return "; add a section for it to redmutexd.ini, or see: redmutex list";
	case REDMUTEX_ECLOSED:
	case REDMUTEX_ETIMEDOUT:
		return cmd_is_user()
			       ? "; if your own redmutexd hangs, end it, and your jobs go on: "
				 "pkill -KILL -xu $USER redmutexd"
			       : "; try: systemctl status redmutexd";
	default:
		return "";
	}
}

const char *cmd_reason(const char *subject, int error, const char *text)
{
	size_t len = subject == NULL ? 0 : strlen(subject);

	if (len > 0 && strncmp(text, subject, len) == 0 && strncmp(text + len, ": ", 2) == 0)
		text += len + 2;
	return text[0] != '\0' ? text : redmutex_strerror(error);
}

/* Writes a time as people type it, such as 22h, and never rounds it. */
static void put_time(FILE *to, long long ms)
{
	if (ms % 3600000 == 0)
		fprintf(to, "%lldh", ms / 3600000);
	else if (ms % 60000 == 0)
		fprintf(to, "%lldm", ms / 60000);
	else
		fprintf(to, ms % 1000 == 0 ? "%llds" : "%lldms", ms % 1000 == 0 ? ms / 1000 : ms);
}

/* Writes the beginning of an error text in the words of the command line: `ttl=2000` becomes
 * `-t 2s`, and `3600000 ms` becomes `1h`. Return: the rest of the text. */
static const char *put_typed(FILE *to, const char *text)
{
	static const char *const options[][2] = {{"mode=shared", "-s"},
						 {"owner=pid:", "--pid "},
						 {"owner=pid", "--pid"},
						 {"ttl=", "-t"},
						 {"hold=", "--hold"}};
	char *end;

	if (isdigit((unsigned char)*text) &&
	    strncmp(text + strspn(text, "0123456789"), " ms", 3) == 0) {
		put_time(to, strtoll(text, &end, 10));
		return end + strlen(" ms");
	}
	for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++) {
		if (strncmp(text, options[i][0], strlen(options[i][0])) != 0)
			continue;
		text += strlen(options[i][0]);
		fputs(options[i][1], to);
		if (text[-1] != '=' || !isdigit((unsigned char)*text))
			return text;
		fputc(' ', to);
		put_time(to, strtoll(text, &end, 10));
		return end;
	}
	fputc(*text, to);
	return text + 1;
}

/* Did the daemon refuse a verb or an option that it does not know yet? */
static bool is_daemon_older(int error, const char *text)
{
	return error == REDMUTEX_EUNKNOWN_COMMAND ||
	       (error == REDMUTEX_ESYNTAX && strstr(text, "option not taken here") != NULL);
}

int cmd_failed(const char *subject, int error, const char *text)
{
	char words[1024] = "";
	FILE *to = fmemopen(words, sizeof(words) - 1, "w");

	if (to == NULL)
		cmd_fatal("fmemopen");
	if (is_daemon_older(error, text))
		text = "redmutexd is older than this redmutex, and lacks this command or one of "
		       "its options; see UPGRADE in redmutexd(8)";
	if (subject != NULL)
		fprintf(to, "%s: ", subject);
	for (text = cmd_reason(subject, error, text); *text != '\0';)
		text = put_typed(to, text);
	fclose(to);
	fflush(stdout);
	cmd_complain("%s%s", words, strstr(words, "take another name") ? "" : advice(error));
	return redmutex_exit_status(error);
}
