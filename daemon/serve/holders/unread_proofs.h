/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_UNREAD_PROOFS_H
#define REDMUTEXD_SERVE_HOLDERS_UNREAD_PROOFS_H
/*
 * Connections that have ended while their client may not have read its proof of life.
 *
 * Linux charges a descriptor to its sender until it is received, and refuses to send more than
 * RLIMIT_NOFILE. One user could thus keep the daemon from sending proofs to anybody. So such a
 * connection counts towards its user's limit until the client has read or closed it.
 */
#include "serve/state.h"

/* Takes over the socket of a session that is being closed. Return: false if that is not needed. */
[[nodiscard]] bool unread_proof_keep(struct session *session);
void unread_proofs_close(struct server *server);

#endif
