/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/user_daemon.h"

#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "core/state/view.h"
#include "serve/report/gauges.h"
#include "serve/report/status.h"
#include "serve/session_output.h"
#include "serve/socket_path.h"

#ifndef SO_PEERPIDFD
#define SO_PEERPIDFD 77
#endif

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

static bool is_new(const struct proof_warning *warning)
{
	return *warning->text && !warning->is_shown;
}

void user_daemon_greet(const struct server *server, struct reply_writer *w)
{
	const struct server_user *user = server->env.user;
	size_t n_new = 0;

	if (!user)
		return;
	if (user->state_warning && !user->is_state_warning_shown)
		n_new++;
	if (is_new(&server->holders.proof_warning))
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

/* Writes the warnings that no client has fetched yet. */
static void put_new_warnings(struct session *session, struct span tag)
{
	struct server_user *user = session->server->env.user;
	struct proof_warning *proof_warning = &session->server->holders.proof_warning;

	if (is_new(proof_warning)) {
		status_put_item(session, tag, "warning", "%s", proof_warning->text);
		proof_warning->is_shown = true;
	}
	if (user->state_warning && !user->is_state_warning_shown)
		status_put_item(session, tag, "warning", "%s", user->state_warning);
	if (!user->are_conf_warnings_shown)
		status_put_conf_warnings(session, tag);
	user->is_state_warning_shown = user->are_conf_warnings_shown = true;
}

/* The uses that keep the daemon from stopping. */
struct usage {
	unsigned n_in_use;    /* mutexes that a client holds or waits for */
	unsigned n_only_kept; /* mutexes that have nothing but kept positions */
	unsigned n_kept;      /* kept positions */
};

static struct usage count_usage(struct server *server)
{
	struct usage usage = {0};
	struct table_cursor cursor;
	const struct mutex *mutex;

	table_cursor_open(server->table, &cursor);
	while ((mutex = table_cursor_next(&cursor))) {
		struct gauges gauges = {0};
		unsigned n_kept;

		gauges_count_kept(&gauges, mutex);
		n_kept = gauges.kept_locks + gauges.kept_waiters;
		usage.n_kept += n_kept;
		if (view_n_locks(mutex) + view_n_waiters(mutex) > n_kept)
			usage.n_in_use++;
		else if (n_kept > 0)
			usage.n_only_kept++;
	}
	table_cursor_close(&cursor);
	return usage;
}

static void put_status(struct session *session, struct span tag)
{
	struct server_user *user = session->server->env.user;
	const struct usage usage = count_usage(session->server);

	status_put_item(session, tag, "socket", "@redmutexd-%lu", user_socket_uid());
	if (user->state_file)
		status_put_item(session, tag, "state_file", "%s", user->state_file);
	status_put_item(session, tag, "exit_idle", "%lld", user->exit_idle_s * 1000LL);
	status_put_item(session, tag, "locks", "%u", usage.n_in_use + usage.n_only_kept);
	if (user->state_warning)
		status_put_item(session, tag, "warning", "%s", user->state_warning);
	status_put(session, tag);
	user->is_state_warning_shown = user->are_conf_warnings_shown = true;
}

static void stop_unless_busy(struct session *session, struct span tag)
{
	const struct usage usage = count_usage(session->server);
	char text[128];

	if (usage.n_in_use + usage.n_kept == 0) {
		/* A signal, since the server cannot stop in the middle of a request. */
		kill(getpid(), SIGTERM);
		session_ok(session, tag);
		return;
	}
	if (usage.n_in_use > 0)
		snprintf(text, sizeof(text), "%u %s in use", usage.n_in_use,
			 usage.n_in_use == 1 ? "lock is" : "locks are");
	else
		snprintf(text, sizeof(text), "%u %s kept for waiters that are away", usage.n_kept,
			 usage.n_kept == 1 ? "position is" : "positions are");
	session_error(session, tag, PROTO_E_ALREADY_LOCKED, text);
}

void command_daemon(struct session *session, const struct request *request)
{
	struct server_user *user = session->server->env.user;

	if (!user && span_equals(request->action, "status")) {
		status_put(session, request->tag);
		session_ok(session, request->tag);
		return;
	}
	if (!user) {
		session_error(session, request->tag, PROTO_E_UNSUPPORTED,
			      "only supported by the user daemon (--user)");
		return;
	}
	if (span_equals(request->action, "stop")) {
		stop_unless_busy(session, request->tag);
		return;
	}
	if (span_equals(request->action, "stay"))
		user->exit_idle_s = 0;
	else if (span_equals(request->action, "warnings"))
		put_new_warnings(session, request->tag);
	else
		put_status(session, request->tag);
	session_ok(session, request->tag);
}
