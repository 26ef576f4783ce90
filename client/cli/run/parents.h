/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_RUN_PARENTS_H
#define REDMUTEX_CLI_RUN_PARENTS_H
/*
 * Remembers how some processes of a job stood to their parents.
 *
 * Once a parent has been reaped, nothing shows whether it was killed or has left a server behind.
 * But a parent that waits for a child ends before that child only if it is interrupted.
 */
#include "common/process.h"

/*
 * parents_watch - look at the descendants of this process; in a large job, at the topmost ones
 * @command: the job's first process; 0 if it has ended
 * @is_exempt: true for a process to skip, with its descendants
 */
void parents_watch(pid_t command, bool (*is_exempt)(pid_t pid));

/* True for the shell of `su -c`, or one of its steps, whose parent has ended while it waited. */
bool parents_was_abandoned(const struct process *process);
/* True for the leader of a session that a shell or the command has started without waiting. */
bool parents_was_launched(const struct process *process);

#endif
