/* SPDX-License-Identifier: MIT */
/* Connecting to the daemon, and error messages. */
#include "config.h"

#include "client/cli/cmd.h"

#include <ctype.h>
#include <errno.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <stdarg.h>
#include <sys/stat.h>

#include "common/user_socket.h"

enum {
	SILENCE_MS = 1000, /* until the user is told that the daemon does not answer */
	GIVE_UP_MS = 10000,
};

bool cmd_say(bool is_error, const char *format, ...)
{
	char text[2048], shown[2 * sizeof(text)];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	if (!is_error && poll(&(struct pollfd){STDERR_FILENO, POLLOUT, 0}, 1, 0) == 0)
		return false;
	fprintf(stderr, "redmutex: %s\n%s", text_visible(text, shown, sizeof(shown)),
		is_error && cmd.nothing_ran ? "redmutex: nothing ran\n" : "");
	return true;
}

const char *cmd_socket_path(void)
{
	static char own[USER_SOCKET_SIZE];
	const char *path = cmd.socket != NULL ? cmd.socket : getenv("REDMUTEX_SOCKET");

	if (cmd.user) {
		user_socket_name(USER_SOCKET_ABSTRACT, own);
		own[0] = '@'; /* as ss(8) shows it */
		return own;
	}
	return path != NULL && path[0] != '\0' ? path : REDMUTEX_DEFAULT_SOCKET;
}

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

int cmd_timeout(int64_t until_us)
{
	const int64_t left_us = until_us - redmutex_now_us();

	return left_us > 0 ? (int)least((left_us - 1) / 1000 + 1, 3600000) : 0;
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
	wait->text[0] = '\0';
	if (error < 0)
		snprintf(wait->text, sizeof(wait->text), "%s", redmutex_error_text(cmd.rm));
}

int cmd_await(struct cmd_wait *wait)
{
	struct pollfd fds[2] = {{redmutex_fd(cmd.rm), POLLIN, 0}, {.events = POLLIN}};
	const int64_t tell_us = after_ms(SILENCE_MS), due_us = after_ms(GIVE_UP_MS);
	bool told = cmd.quiet;

	redmutex_flush(cmd.rm);
	while (!wait->done && redmutex_now_us() < (wait->signo > 0 ? tell_us : due_us)) {
		if (!told && redmutex_now_us() >= tell_us) {
			cmd_tell("redmutexd or its store does not answer; waiting %d s at most",
				 GIVE_UP_MS / 1000);
			told = true;
		}
		fds[1].fd = wait->next_signal != NULL && wait->signo == 0 ? wait->fd : -1;
		poll(fds, 2, cmd_timeout(told && wait->signo <= 0 ? due_us : tell_us));
		if (fds[1].revents != 0 && (wait->signo = cmd_obey(wait->next_signal)) < 0)
			break;
		redmutex_dispatch(cmd.rm);
	}
	return wait->error = wait->done ? wait->error : REDMUTEX_ETIMEDOUT;
}

const struct cmd_wait *cmd_await_pong(void)
{
	static struct cmd_wait wait;

	cmd_sent(&wait, redmutex_ping_async(cmd.rm, cmd_on_answer, &wait, NULL));
	cmd_await(&wait);
	return &wait;
}

void cmd_connect(bool ping)
{
	const struct redmutex_connect_options options = {
		.size = sizeof(options),
		.timeout_ms = ping ? 0 : GIVE_UP_MS,
		/* The user's own daemon may end at any time: the library starts the next one. */
		.reconnect_ms = cmd.user ? REDMUTEX_FOREVER : 0};
	const int error = redmutex_connect(&cmd.rm, cmd.socket, &options);
	const bool is_absent = errno == ENOENT || errno == ECONNREFUSED;
	const int status = redmutex_exit_status(error);
	const struct cmd_wait *pong;

	if (error < 0 && cmd.user)
		cmd_die(status, "--user: %s", redmutex_error_text(NULL));
	if (error == REDMUTEX_EDENIED)
		cmd_die(status, "cannot connect to %s: permission denied: %s", cmd_socket_path(),
			explain_denied(cmd_socket_path()).s);
	if (error == REDMUTEX_ECONNECT && is_absent)
		cmd_die(status,
			"%s; is redmutexd running? try: systemctl status redmutexd; for locks "
			"of your own: redmutex --user",
			redmutex_error_text(NULL));
	if (error < 0)
		cmd_die(status, "%s", redmutex_error_text(NULL));
	if (ping && (pong = cmd_await_pong())->error < 0)
		cmd_exit(cmd_failed(NULL, pong->error, pong->text));
}

static struct redmutex_info listed[REDMUTEX_SLOTS_MAX];
static int n_listed;

/* @arg: the name of the mutex. If it contains a `*`, LIST returns other mutexes, too. */
static void take_slot(redmutex_t *rm, const struct redmutex_info *info, void *arg)
{
	(void)rm;
	if (info->slot > 0 && strcmp(info->name, arg) == 0 && n_listed < REDMUTEX_SLOTS_MAX)
		listed[n_listed++] = *info;
}

int cmd_list_slots(const struct redmutex_info *mutex, const struct redmutex_info **slots)
{
	int error = 0;

	*slots = listed;
	n_listed = 0;
	if (mutex->slots > 1)
		error = redmutex_list(cmd.rm, mutex->name, take_slot, (char *)mutex->name);
	return error < 0 ? error : n_listed;
}

/* ---- errors ---- */

/* Return: a hint how to fix the error, to be appended to its text. */
static const char *advice(int error)
{
	if (error == REDMUTEX_EUNKNOWN_MUTEX)
		return "; add a section for it to redmutexd.ini, or see: redmutex list";
	if (error != REDMUTEX_ECLOSED && error != REDMUTEX_ETIMEDOUT)
		return "";
	return cmd.user ? "; if your own redmutexd hangs, end it, and your jobs go on: "
			  "pkill -KILL -xu $USER redmutexd"
			: "; try: systemctl status redmutexd";
}

const char *cmd_reason(const char *subject, int error, const char *text)
{
	size_t len = subject == NULL ? 0 : strlen(subject);

	if (len > 0 && strncmp(text, subject, len) == 0 && strncmp(text + len, ": ", 2) == 0)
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

int cmd_failed(const char *subject, int error, const char *text)
{
	struct text words = subject != NULL ? text_of("%.512s: ", subject) : (struct text){""};

	/* The daemon has refused a verb or an option that it does not know yet. */
	if (error == REDMUTEX_EUNKNOWN_COMMAND ||
	    (error == REDMUTEX_ESYNTAX && strstr(text, "option not taken here") != NULL))
		text = "redmutexd is older than this redmutex, and lacks this command or one of "
		       "its options; see UPGRADE in redmutexd(8)";
	for (text = cmd_reason(subject, error, text); *text != '\0';)
		text = add_typed(&words, text);
	fflush(stdout);
	cmd_complain("%s%s", words.s, strstr(words.s, "take another name") ? "" : advice(error));
	return redmutex_exit_status(error);
}
