/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "serve/holders/unread_proofs.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "serve/scheduler.h"

struct unread_proof {
	struct server *server;
	struct account *account;
	struct event event; /* has the socket */
	LIST_ENTRY(unread_proof) entry;
};

static void unread_proof_close(struct unread_proof *unread)
{
	event_del(&unread->event);
	close(event_get_fd(&unread->event));
	LIST_REMOVE(unread, entry);
	account_credit(unread->account, ACCOUNT_CLIENTS, 1);
	unread->server->has_room = true;
	free(unread);
}

/* The socket becomes writable again each time that the client reads a buffer, or drops it. */
static void writable_cb(evutil_socket_t fd, short, void *arg)
{
	struct unread_proof *unread = arg;

	server_tick(unread->server);
	if (!socket_has_unread_output(fd))
		unread_proof_close(unread);
}

bool unread_proof_keep(struct session *session)
{
	struct server *server = session->server;
	struct unread_proof *unread;

	if (!session->holder.proof || !socket_has_unread_output(session->fd))
		return false;
	unread = calloc(1, sizeof(*unread));
	if (!unread)
		return false;
	event_assign(&unread->event, server->base, session->fd, EV_WRITE | EV_ET | EV_PERSIST,
		     writable_cb, unread);
	if (event_add(&unread->event, NULL) < 0 || !fd_passing_drain(session->fd)) {
		event_del(&unread->event);
		free(unread);
		return false;
	}
	/* To the client, this looks like close(2). */
	shutdown(session->fd, SHUT_WR);
	unread->server = server;
	unread->account = session->account;
	account_charge(unread->account, ACCOUNT_CLIENTS, 1);
	LIST_INSERT_HEAD(&server->holders.unread_proofs, unread, entry);
	return true;
}

void unread_proofs_close(struct server *server)
{
	struct unread_proof *unread, *next;

	for (unread = LIST_FIRST(&server->holders.unread_proofs); unread; unread = next) {
		next = LIST_NEXT(unread, entry);
		unread_proof_close(unread);
	}
}
