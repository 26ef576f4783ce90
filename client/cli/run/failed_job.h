/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_FAILED_JOB_H
#define REDMUTEX_CLI_RUN_FAILED_JOB_H
/*
 * Decides when to stop the processes that a failed --once-per job has left. The next host repeats
 * the job, so they keep the lock until they have exited.
 *
 * They get a minute, since a signal could cut a checkpoint or a cleanup short. After an interrupt,
 * they get only --grace, unless one of them may be handling that interrupt.
 */
#include "client/cli/run/state.h"

constexpr int FAILED_JOB_HANDLERS_MAX = 256;

/* All zeros at first. */
struct failed_job {
	int64_t begun_us; /* when the wait began; 0: it has not */

	bool is_interrupted;
	unsigned long long interrupt_tick; /* a younger process may be the interrupt's cleanup */
	pid_t handlers[FAILED_JOB_HANDLERS_MAX]; /* the processes that may be handling it */
	size_t n_handlers;			 /* may exceed the size of `handlers` */
};

/*
 * failed_job_note_interrupt - note which processes can handle a signal that is to end the job
 * @to_group: the job's whole process group has got the signal
 *
 * Call this before the signal is forwarded, since a handler may uninstall itself.
 */
void failed_job_note_interrupt(struct failed_job *job, const struct run *run, int signo,
			       bool to_group);

/* failed_job_must_stop - true if the wait is over. Reports its beginning and its end. */
bool failed_job_must_stop(struct failed_job *job, const struct run *run);

#endif
