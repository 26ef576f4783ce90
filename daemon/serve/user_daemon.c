/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/user_daemon.h"

#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "core/view.h"
#include "serve/session_output.h"
#include "serve/socket_path.h"

#ifndef SO_PEERPIDFD
#define SO_PEERPIDFD 77
#endif

enum { WARNINGS_MAX = 20 }; /* of the configuration, in one reply */

/* ------------------------------------------------------------------ admission */

/* The kernel permits signals by the true uid, whatever a user namespace shows. Needs Linux 6.5. */
static bool may_signal_peer(int fd)
{
	int pidfd;
	socklen_t size = sizeof(pidfd);
	bool is_permitted;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERPIDFD, &pidfd, &size) < 0)
		return false;
	is_permitted = syscall(SYS_pidfd_send_signal, pidfd, 0, NULL, 0) == 0;
	close(pidfd);
	return is_permitted;
}

bool user_daemon_admits(const struct peer *peer, int fd)
{
	static int is_ambiguous = -1; /* this process's own uid */

	if (peer->uid == 0)
		return true;
	if (!user_socket_is_own(peer->uid))
		return false;
	if (is_ambiguous < 0)
		is_ambiguous = user_uid_is_ambiguous(peer->uid);
	/* Only this user can enter the directory of the socket file. */
	return !is_ambiguous || socket_has_path(fd) || may_signal_peer(fd);
}

/* ------------------------------------------------------------------ HELLO */

void user_daemon_greet(const struct server *server, struct reply_writer *w)
{
	const struct server_user *user = server->env.user;
	size_t n_new = 0;

	if (!user)
		return;
	if (user->state_warning && !user->is_state_warning_shown)
		n_new++;
	if (!user->are_conf_warnings_shown)
		n_new += server->conf->n_warnings;
	reply_member(w, MEMBER_CONFIG_ID, user->config_id);
	if (n_new > 0)
		reply_member_number(w, MEMBER_WARNINGS, (int64_t)n_new);
	if (user->config_path)
		reply_member(w, MEMBER_CONFIG, user->config_path);
}

/* ------------------------------------------------------------------ DAEMON */

__attribute__((format(printf, 4, 5))) static void put_item(struct session *session, struct span tag,
							   const char *key, const char *format, ...)
{
	struct reply_writer w;
	char value[1024];
	va_list args;

	va_start(args, format);
	vsnprintf(value, sizeof(value), format, args);
	va_end(args);
	session_line_begin(session, &w, tag, "ITEM");
	reply_word(&w, key);
	reply_name(&w, span_of(value));
	session_line_end(session, &w);
}

/* @all: also those that a client has fetched before */
static void put_warnings(struct session *session, struct span tag, bool all)
{
	struct server_user *user = session->server->env.user;
	const struct conf *conf = session->server->conf;
	const size_t n = all || !user->are_conf_warnings_shown ? conf->n_warnings : 0;

	if (user->state_warning && (all || !user->is_state_warning_shown))
		put_item(session, tag, "warning", "%s", user->state_warning);
	for (size_t i = 0; i < n && i < WARNINGS_MAX; i++) {
		const struct conf_warning *warning = &conf->warnings[i];

		put_item(session, tag, "warning", warning->line > 0 ? "%s:%d: %s" : "%s%.0d: %s",
			 warning->file, warning->line, warning->text);
	}
	if (n > WARNINGS_MAX)
		put_item(session, tag, "warning",
			 "%zu more not shown" PROTO_TEXT_HINT "see 'redmutexd --user -t'",
			 n - WARNINGS_MAX);
	user->is_state_warning_shown = user->are_conf_warnings_shown = true;
}

/* Return: the number of mutexes that are held or waited for. */
static unsigned count_busy(struct server *server)
{
	struct table_cursor cursor;
	const struct mutex *mutex;
	unsigned n = 0;

	table_cursor_open(server->table, &cursor);
	while ((mutex = table_cursor_next(&cursor)))
		n += mutex_n_locks(mutex) > 0 || mutex_n_waiters(mutex) > 0;
	table_cursor_close(&cursor);
	return n;
}

static void put_status(struct session *session, struct span tag)
{
	const struct server *server = session->server;
	const struct server_user *user = server->env.user;

	put_item(session, tag, "socket", "@redmutexd-%lu", user_socket_uid());
	if (access(server->conf->socket_path, F_OK) == 0)
		put_item(session, tag, "socket", "%s", server->conf->socket_path);
	if (user->state_file)
		put_item(session, tag, "state_file", "%s", user->state_file);
	put_item(session, tag, "exit_idle", "%lld", user->exit_idle_s * 1000LL);
	put_item(session, tag, "locks", "%u", count_busy(session->server));
	put_warnings(session, tag, true);
}

static void stop_unless_busy(struct session *session, struct span tag)
{
	const unsigned n = count_busy(session->server);
	char text[64];

	if (n > 0) {
		snprintf(text, sizeof(text), n == 1 ? "%u lock is in use" : "%u locks are in use",
			 n);
		session_error(session, tag, PROTO_E_ALREADY_LOCKED, text);
		return;
	}
	/* A signal, since the server cannot stop in the middle of a request. */
	kill(getpid(), SIGTERM);
	session_ok(session, tag);
}

void command_daemon(struct session *session, const struct request *request)
{
	struct server_user *user = session->server->env.user;

	if (!user) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED,
			      "only supported by a per-user daemon (--user)");
		return;
	}
	if (span_equals(request->action, "stop")) {
		stop_unless_busy(session, request->tag);
		return;
	}
	if (span_equals(request->action, "stay"))
		user->exit_idle_s = 0;
	else if (span_equals(request->action, "warnings"))
		put_warnings(session, request->tag, false);
	else
		put_status(session, request->tag);
	session_ok(session, request->tag);
}
