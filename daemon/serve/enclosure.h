/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_ENCLOSURE_H
#define REDMUTEXD_SERVE_ENCLOSURE_H
/*
 * Finds the locks that a client runs inside of: those that its request names in parent=, and those
 * that its ancestors hold. The core decides what follows from them, see core/nest.h.
 */
#include "proto/request.h"
#include "serve/state.h"

/* Fills @enclosure for an ACQUIRE or WAIT. Return: @enclosure; NULL: no lock encloses the client */
const struct enclosure *enclosure_find(const struct session *session, const struct request *request,
				       const struct mutex *mutex, struct enclosure *enclosure);
/* True if an ancestor of the client holds the mutex, and could release it at any time. */
bool enclosure_has_holding_ancestor(const struct session *session, const struct mutex *mutex);

#endif
