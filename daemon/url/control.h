/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_URL_CONTROL_H
#define REDMUTEXD_URL_CONTROL_H
/* The daemon's end of the control socket: answers starters. See common/url_control.h. */
#include <event2/event_struct.h>
#include <sys/queue.h>

#include "url/socket_files.h"

struct first_login;
struct server;

struct control {
	int fd;
	struct socket_files files;
	struct url_daemon_request first; /* says what this daemon serves, and for whom */
	int first_fd; /* the connection that sent it; -1: answered, or in `starters` */
	/* The reply to requests like the first. URL_DAEMON_OTHER: not known yet, so they wait. */
	struct url_daemon_reply reply;
	uint64_t n_served; /* starters that have got URL_DAEMON_READY */

	struct server *server; /* NULL: control_start() was not called */
	const struct first_login *login;
	struct event event;
	TAILQ_HEAD(, starter) starters;
};

/* Takes over the listening socket. Return: false if @fd is not one. */
[[nodiscard]] bool control_init(struct control *control, int fd);
/* Reads the request that the starter has sent in advance. Return: false if there is none. */
bool control_read_first(struct control *control);
/* Begins to accept further starters, and to send them notices about @login. */
void control_start(struct control *control, struct server *server, const struct first_login *login);
/* True if all starters have left before control_decide(). */
bool control_is_abandoned(const struct control *control);
/* Accepts starters on another listening socket, and takes that over. */
void control_replace_socket(struct control *control, int fd);
/*
 * control_decide - answer the first request, and all like it from now on
 * @text: as in struct url_daemon_reply
 * @warnings: only for the starter that has waited longest
 */
void control_decide(struct control *control, enum url_daemon_verdict verdict, const char *text,
		    const char *warnings);
/* Makes further starters wait for another control_decide(). */
void control_forget_verdict(struct control *control);
/* True if a starter waits for control_decide(). */
bool control_has_waiting_starter(const struct control *control);
/* Removes the socket files, and sends remaining starters elsewhere. May be called again. */
void control_close(struct control *control);

#endif
