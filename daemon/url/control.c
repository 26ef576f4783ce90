/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/control.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/user_socket.h"
#include "core/state/view.h"
#include "serve/scheduler.h"
#include "serve/state.h"
#include "url/first_login.h"
#include "util/alloc.h"
#include "util/log.h"

/* A connection whose request has not come yet, or waits for control_decide(). */
struct starter {
	struct control *control;
	TAILQ_ENTRY(starter) entry;
	int fd;
	struct event event;
	bool is_waiting;
	int64_t since_us; /* if is_waiting */
};

/* Return: the next connection of this daemon's user, or -1 with errno set. */
static int accept_own(int listen_fd)
{
	const int fd = accept4(listen_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	struct peer peer;

	if (fd < 0 || (peer_init(&peer, fd) == 0 && user_socket_is_own(peer.uid)))
		return fd;
	close(fd);
	errno = EPERM;
	return -1;
}

static bool receive_request(int fd, struct url_daemon_request *request)
{
	struct url_target *target = &request->target;

	if (recv(fd, request, sizeof(*request), MSG_TRUNC) != sizeof(*request))
		return false;
	return !target->url[sizeof(target->url) - 1] &&
	       !target->cert_file[sizeof(target->cert_file) - 1] &&
	       !target->cert_dir[sizeof(target->cert_dir) - 1] &&
	       !request->held[sizeof(request->held) - 1];
}

static void send_reply(int fd, const struct url_daemon_reply *reply)
{
	if (send(fd, reply, sizeof(*reply), MSG_NOSIGNAL) < 0)
		log_debug("a starter has gone before its reply: %s", strerror(errno));
}

/* A starter that has got no reply asks another daemon. */
static void starter_free(struct starter *starter)
{
	TAILQ_REMOVE(&starter->control->starters, starter, entry);
	event_del(&starter->event);
	close(starter->fd);
	free(starter);
}

static void starter_answer(struct starter *starter)
{
	starter->control->n_served++;
	send_reply(starter->fd, &starter->control->reply);
	starter->control->reply.warnings[0] = '\0';
	starter_free(starter);
}

/* True if @held has the token of a job that this daemon serves. */
static bool is_in_job(struct server *server, const char *held)
{
	struct table_cursor cursor;
	const struct mutex *mutex;
	bool is_inside = false;

	table_cursor_open(server->table, &cursor);
	while (*held && !is_inside && (mutex = table_cursor_next(&cursor)))
		for (const struct lock *lock = view_first_lock(mutex); lock && !is_inside;
		     lock = view_next_lock(mutex, lock))
			is_inside = lock->job && strstr(held, lock->token);
	table_cursor_close(&cursor);
	return is_inside;
}

static bool has_same_authorities(const struct url_target *a, const struct url_target *b)
{
	return strcmp(a->cert_file, b->cert_file) == 0 && strcmp(a->cert_dir, b->cert_dir) == 0;
}

static bool serves(const struct control *control, const struct url_daemon_request *request)
{
	const struct url_daemon_request *first = &control->first;
	const bool is_like_first = request->scope == first->scope &&
				   has_same_authorities(&request->target, &first->target) &&
				   memcmp(request->target.release, first->target.release,
					  sizeof(first->target.release)) == 0;

	if (strcmp(request->target.url, first->target.url) != 0)
		return false;
	if (!is_like_first && !is_in_job(control->server, request->held))
		return false;
	return socket_files_exist(&control->files);
}

/* A starter may be stopped. Its notices must not fill the socket, or the reply would be lost. */
static bool has_unread_notice(const struct starter *starter)
{
	int n_bytes;

	return ioctl(starter->fd, TIOCOUTQ, &n_bytes) == 0 && n_bytes > 0;
}

static void notice_cb(evutil_socket_t fd, short what, void *arg)
{
	struct starter *starter = arg;
	const struct control *control = starter->control;
	struct url_daemon_reply notice = {0};

	server_tick(control->server);
	first_login_describe(control->login, starter->since_us, &notice);
	if (what & EV_READ) /* it has given up */
		starter_free(starter);
	else if (!has_unread_notice(starter))
		send_reply(fd, &notice);
}

static void starter_wait(struct starter *starter)
{
	const struct timeval interval = {.tv_usec = URL_DAEMON_NOTICE_MS * MS_US};
	struct server *server = starter->control->server;

	starter->is_waiting = true;
	starter->since_us = server_now_us(server);
	event_assign(&starter->event, server->base, starter->fd, EV_READ | EV_PERSIST, notice_cb,
		     starter);
	event_add(&starter->event, &interval);
}

static void starter_cb(evutil_socket_t fd, short what, void *arg)
{
	struct starter *starter = arg;
	const struct control *control = starter->control;
	struct url_daemon_request request;
	bool is_served;

	server_tick(control->server);
	is_served = (what & EV_READ) && receive_request(fd, &request) && serves(control, &request);
	explicit_bzero(&request, sizeof(request));
	if (!is_served)
		starter_free(starter);
	else if (control->reply.verdict != URL_DAEMON_OTHER)
		starter_answer(starter);
	else
		starter_wait(starter);
}

static struct starter *starter_new(struct control *control, int fd)
{
	struct starter *starter = xcalloc(1, sizeof(*starter));

	starter->control = control;
	starter->fd = fd;
	TAILQ_INSERT_TAIL(&control->starters, starter, entry);
	return starter;
}

static void accept_cb(evutil_socket_t listen_fd, short, void *arg)
{
	const struct timeval patience = {.tv_sec = 10};
	struct control *control = arg;
	struct starter *starter;
	int fd;

	server_tick(control->server);
	fd = accept_own(listen_fd);
	if (fd < 0 && (errno == EMFILE || errno == ENFILE)) {
		/* This daemon is full. Its clients stay, and further ones get a new daemon. */
		control_close(control);
	} else if (fd >= 0) {
		starter = starter_new(control, fd);
		event_assign(&starter->event, control->server->base, fd, EV_READ, starter_cb,
			     starter);
		event_add(&starter->event, &patience);
	}
}

bool control_init(struct control *control, int fd)
{
	control->fd = fd;
	control->first_fd = -1;
	control->reply.verdict = URL_DAEMON_OTHER;
	TAILQ_INIT(&control->starters);
	return socket_files_init(&control->files, fd);
}

/* The caller of a set-gid program can reach the socket too, but must not choose the URL. */
static bool may_choose_url(int fd)
{
	struct peer peer;

	if (!getauxval(AT_SECURE))
		return true;
	return peer_init(&peer, fd) == 0 && peer.gid == getegid();
}

bool control_read_first(struct control *control)
{
	control->first_fd = accept_own(control->fd);
	if (control->first_fd < 0 || !may_choose_url(control->first_fd))
		return false;
	return receive_request(control->first_fd, &control->first);
}

static void watch_socket(struct control *control)
{
	event_assign(&control->event, control->server->base, control->fd, EV_READ | EV_PERSIST,
		     accept_cb, control);
	event_add(&control->event, NULL);
}

void control_start(struct control *control, struct server *server, const struct first_login *login)
{
	control->server = server;
	control->login = login;
	starter_wait(starter_new(control, control->first_fd));
	control->first_fd = -1;
	watch_socket(control);
}

void control_replace_socket(struct control *control, int fd)
{
	event_del(&control->event);
	close(control->fd);
	control->fd = fd;
	watch_socket(control);
}

void control_decide(struct control *control, enum url_daemon_verdict verdict, const char *text,
		    const char *warnings)
{
	struct url_daemon_reply *reply = &control->reply;
	struct starter *starter, *next;

	reply->verdict = verdict;
	snprintf(reply->text, sizeof(reply->text), "%s", text);
	snprintf(reply->warnings, sizeof(reply->warnings), "%s", warnings);
	if (control->first_fd >= 0) {
		send_reply(control->first_fd, reply);
		close(control->first_fd);
		control->first_fd = -1;
	}
	for (starter = TAILQ_FIRST(&control->starters); starter; starter = next) {
		next = TAILQ_NEXT(starter, entry);
		if (starter->is_waiting)
			starter_answer(starter);
	}
}

void control_forget_verdict(struct control *control)
{
	control->reply.verdict = URL_DAEMON_OTHER;
}

bool control_has_waiting_starter(const struct control *control)
{
	const struct starter *starter;

	TAILQ_FOREACH (starter, &control->starters, entry) {
		if (starter->is_waiting)
			return true;
	}
	return false;
}

bool control_is_abandoned(const struct control *control)
{
	return control->reply.verdict == URL_DAEMON_OTHER && TAILQ_EMPTY(&control->starters);
}

void control_close(struct control *control)
{
	struct starter *starter, *next;

	if (control->fd < 0)
		return;
	socket_files_remove(&control->files);
	if (control->server)
		event_del(&control->event);
	close(control->fd);
	control->fd = -1;
	for (starter = TAILQ_FIRST(&control->starters); starter; starter = next) {
		next = TAILQ_NEXT(starter, entry);
		starter_free(starter);
	}
}
