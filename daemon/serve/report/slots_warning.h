/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_SERVE_REPORT_SLOTS_WARNING_H
#define REDMUTEXD_SERVE_REPORT_SLOTS_WARNING_H
/* Hosts that disagree about a lock's slots each admit as many holders as they think right. */
#include "serve/state.h"

/*
 * Warns the call's client if an answered ACQUIRE or INFO has seen a holder with another number of
 * slots. A session gets at most one warning for each mutex.
 */
void slots_warning_send(const struct call *call, const struct mutex *mutex,
			const struct lock_request *request);

#endif
