/* SPDX-License-Identifier: MIT */
/* Lets a program keep a connection's locks alive from another process. */
#include "config.h"

#include "client/lib/await.h"
#include "client/lib/encode.h"
#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/request.h"
#include "client/lib/system.h"

constexpr int PROOF_WAIT_MS = 1000; /* in redmutex_can_resume() */

int redmutex_can_resume(redmutex_t *rm)
{
	const int64_t until_us = rm_time_after(PROOF_WAIT_MS);
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	/* PING is answered after HELLO. If another daemon answers it, that one is asked, too. */
	while (error == 0 && rm->resume.state != PROOF_ANSWERED) {
		struct rm_wait wait = {.done = false};
		struct rm_call *call;

		if (rm->fd >= 0)
			error = rm_ask_for_proof(rm);
		if (error == 0)
			error = rm_start(rm, &(struct rm_ask){.verb = VERB_PING}, &call);
		if (error == 0)
			error = rm_await(rm, call, &wait, until_us);
		if (wait.gone)
			return error;
	}
	if (error == 0)
		error = rm->resume.proof_fd >= 0;
	rm_leave(rm);
	return error;
}

int64_t redmutex_lifelines(redmutex_t *rm, int fds[2])
{
	int64_t version = fds == NULL ? rm_invalid(rm, "fds must not be NULL") : rm_enter(rm);

	if (version < 0 || fds == NULL)
		return version;
	if (rm->resume.proof_fd >= 0 && rm->resume.n_absent == 0) {
		fds[0] = rm->fd;
		fds[1] = rm->resume.proof_fd;
		version = rm->resume.n_proofs;
	}
	rm_leave(rm);
	return version;
}
