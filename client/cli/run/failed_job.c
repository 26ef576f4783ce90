/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/failed_job.h"

#include "client/cli/run/leftovers.h"
#include "client/cli/run/process_tree.h"

constexpr int CLEANUP_MS = 60000;
/* By how much a signal to the group may reach the job before the guard. */
constexpr int RELAY_MS = 500;

static bool is_shielded_from(const struct process *process, int signo)
{
	return (signo == SIGINT || signo == SIGQUIT) && process_ignores_keyboard(process);
}

/* True if the process has got the signal, or would survive if its parent passed the signal on. */
static bool may_handle(const struct process *process, const struct run *run, int signo,
		       bool to_group)
{
	const bool is_in_group = process->group == run->group || process->group == run->command;

	if (to_group && is_in_group && !is_shielded_from(process, signo))
		return true;
	return process_catches(process, signo) || process_survives(process, SIGTERM);
}

void failed_job_note_interrupt(struct failed_job *job, const struct run *run, int signo,
			       bool to_group)
{
	const struct process *processes;
	size_t n;

	if (job->is_interrupted)
		return;
	job->is_interrupted = true;
	job->interrupt_tick = tree_tick_ago(RELAY_MS);
	n = tree_find(&processes);
	for (size_t i = 0; i < n; i++) {
		if (!may_handle(&processes[i], run, signo, to_group))
			continue;
		if (job->n_handlers < FAILED_JOB_HANDLERS_MAX)
			job->handlers[job->n_handlers] = processes[i].pid;
		job->n_handlers++;
	}
}

static bool may_be_cleaning_up(const struct failed_job *job, const struct run *run,
			       const struct process *process)
{
	if (job->n_handlers > FAILED_JOB_HANDLERS_MAX)
		return true;
	for (size_t i = 0; i < job->n_handlers; i++)
		if (job->handlers[i] == process->pid)
			return true;
	/* A new process whose parent lives does what that parent does. */
	return process->parent == run->guard && process->start >= job->interrupt_tick;
}

/* All processes get the same time, since a cleanup may need any of the others. */
static int64_t allowed_ms(const struct failed_job *job, const struct run *run)
{
	const struct process *processes;
	size_t n;

	if (!job->is_interrupted || run->grace_ms >= CLEANUP_MS)
		return CLEANUP_MS;
	n = tree_find(&processes);
	for (size_t i = 0; i < n; i++)
		if (may_be_cleaning_up(job, run, &processes[i]))
			return CLEANUP_MS;
	return run->grace_ms;
}

bool failed_job_must_stop(struct failed_job *job, const struct run *run)
{
	const int64_t wait_ms = allowed_ms(job, run);

	if (job->begun_us == 0) {
		job->begun_us = redmutex_now_us();
		leftovers_report_wait(run, wait_ms);
	}
	if (redmutex_now_us() < job->begun_us + wait_ms * 1000)
		return false;
	leftovers_report_stop(run);
	return true;
}
