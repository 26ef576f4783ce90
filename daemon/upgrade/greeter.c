/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "upgrade/greeter.h"

#include <sys/epoll.h>
#include <unistd.h>

#include "serve/listener.h"
#include "serve/session.h"
#include "util/alloc.h"

struct greeter {
	struct server *server;
	int fd; /* the epoll set of the clients' sockets */
	/* The last session in the epoll set. No session is freed while a greeter exists. */
	const struct session *last;
};

struct greeter *greeter_new(struct server *server, size_t n_mutexes)
{
	struct greeter *greeter;

	if (n_mutexes < GREETER_MUTEXES_MIN)
		return NULL;
	greeter = xcalloc(1, sizeof(*greeter));
	greeter->server = server;
	greeter->fd = epoll_create1(EPOLL_CLOEXEC);
	return greeter;
}

void greeter_free(struct greeter *greeter)
{
	if (greeter && greeter->fd >= 0)
		close(greeter->fd);
	free(greeter);
}

void greeter_work(void *arg)
{
	struct greeter *greeter = arg;
	struct epoll_event events[64];
	struct session *session;

	if (greeter->server->listener)
		listener_accept(greeter->server->listener);
	while ((session = greeter->last ? TAILQ_NEXT(greeter->last, entry)
					: TAILQ_FIRST(&greeter->server->sessions))) {
		/*
		 * Edge-triggered: a request that the greeter leaves in the socket is reported only
		 * once.
		 */
		struct epoll_event event = {.events = EPOLLIN | EPOLLET, .data.ptr = session};

		epoll_ctl(greeter->fd, EPOLL_CTL_ADD, session->fd, &event);
		greeter->last = session;
	}
	for (int i = epoll_wait(greeter->fd, events, 64, 0); i-- > 0;)
		session_greet(events[i].data.ptr);
}
