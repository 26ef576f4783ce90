/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_HOLDERS_ENCLOSING_H
#define REDMUTEXD_SERVE_HOLDERS_ENCLOSING_H
/*
 * Finds the locks that a client runs inside of: those that its request names in parent=, and those
 * that its ancestors hold. The core decides what follows from them, see core/grants/nest.h.
 *
 * A library call from a detached process is not inside the lock of the job that started it.
 */
#include "proto/request.h"
#include "serve/state.h"

/*
 * enclosing_locks_find - tell the core's request of an ACQUIRE or WAIT which locks enclose its
 * client
 * @enclosing: room for them, which has to stay valid until the core has the request
 *
 * Return: the lock of a job from which the client has detached itself, or NULL if there is none.
 */
const struct lock *enclosing_locks_find(struct call *call, const struct request *request,
					struct enclosing_locks *enclosing);
/* True if an ancestor of the client holds the mutex, and could release it at any time. */
bool session_has_holding_ancestor(const struct session *session, const struct mutex *mutex);

/* Ends a forgotten lock (core/grants/forgotten.h) if this ACQUIRE or WAIT comes from its own
 * holder. */
void enclosing_end_forgotten(const struct call *call, const struct request *request);

#endif
