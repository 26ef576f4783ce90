/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/doorbell.h"

#include <errno.h>
#include <unistd.h>

#include "serve/closer.h"
#include "serve/fd_passing.h"
#include "serve/listener.h"
#include "serve/scheduler.h"
#include "serve/state.h"

static void restore_sockets(struct control *control)
{
	int control_fd, clients_fd;

	if (control->fd < 0 || socket_files_exist(&control->files) ||
	    !socket_files_restore(&control->files, &control_fd, &clients_fd))
		return;
	control_replace_socket(control, control_fd);
	listener_replace(control->server->listener, clients_fd);
}

static void ring_cb(evutil_socket_t listen_fd, short, void *arg)
{
	struct doorbell *doorbell = arg;
	int fd;

	server_tick(doorbell->control->server);
	/* Anybody can ring, and locks matter more than the doorbell. */
	if (closer_is_congested()) {
		doorbell_close(doorbell);
		return;
	}
	fd = accept4(listen_fd, NULL, NULL, SOCK_CLOEXEC);
	if (fd >= 0) {
		restore_sockets(doorbell->control);
		fd_passing_close(fd);
	} else if (errno == EMFILE || errno == ENFILE) {
		doorbell_close(doorbell);
	}
}

void doorbell_open(struct doorbell *doorbell, struct control *control)
{
	struct sockaddr_un address;
	const socklen_t size = url_doorbell_address(control->files.clients, &address);

	doorbell->control = control;
	doorbell->fd = socket_listen_at(&address, size, SOCK_STREAM);
	if (doorbell->fd < 0)
		return;
	fd_passing_forbid(doorbell->fd);
	event_assign(&doorbell->event, control->server->base, doorbell->fd, EV_READ | EV_PERSIST,
		     ring_cb, doorbell);
	event_add(&doorbell->event, NULL);
}

void doorbell_close(struct doorbell *doorbell)
{
	if (doorbell->fd < 0)
		return;
	event_del(&doorbell->event);
	closer_close_listener(doorbell->fd);
	doorbell->fd = -1;
}
