/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_GRANTS_JOB_H
#define REDMUTEXD_CORE_GRANTS_JOB_H
/* Reports from the guard of a job: its command's pid, and that it is stopping the job. */
#include "core/data/holder.h"

struct table;

/* Sets lock.command_pid in the locks that a session has acquired as a job. */
void job_set_command(const struct holder *session, pid_t pid);
/* True while a holder of the previous daemon has not come back for its locks. */
bool table_has_absent(const struct table *table);

/* The reason for which the lock would be lost if its present lease ran out. */
enum lost_reason lock_expiry_reason(const struct lock *lock);
/* Details of a loss, for people, while the daemon reports it; NULL: none. */
const char *lock_loss_cause(const struct lock *lock, enum lost_reason reason);
/* Counts a lock that its holder has given up shortly before the loss. Callbacks may call this. */
void job_count_loss(struct table *table, enum lost_reason reason);

#endif
