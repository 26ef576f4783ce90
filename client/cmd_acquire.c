/* SPDX-License-Identifier: MIT */
/* redmutex acquire */
#include "config.h"

#include <unistd.h>

#include "client/cmd.h"

int cmd_prepare_acquire(struct cmd_line *line)
{
	const bool pid = line->lock.owner_pid != 0;

	if (pid == line->detach)
		return cmd_usage(
			line,
			"a lock can't outlive its owner, and this command ends at once: give %s "
			"of --pid PID (the lock ends with that process: --pid $$ in a script) "
			"and --detach (it ends by release or expiry), or use: redmutex run",
			pid ? "only one" : "one");
	/* Bash replaces the subshell of `$( )` by its last command. */
	if (line->lock.owner_pid == getpid())
		return cmd_usage(
			line,
			"--pid %d is this command itself, and the lock would end at once; in a "
			"subshell, write: me=$BASHPID; lock=$(redmutex acquire --pid $me %s)",
			(int)getpid(), line->words[0]);
	if (line->detach && line->lock.renew == REDMUTEX_RENEW_YES)
		return cmd_usage(line, "--renew needs a process whose end ends the renewals: --pid "
				       "PID, not --detach");
	line->lock.owner = pid ? REDMUTEX_OWNER_PID : REDMUTEX_OWNER_NONE;
	return 0;
}

static void print(const struct cmd_wait *wait)
{
	const struct redmutex_lock *lock = &wait->lock;

	if (!wait->line->json) {
		puts(lock->lock);
		return;
	}
	printf("{\"name\":");
	json_string(wait->name);
	printf(",\"lock\":\"%s\",\"ttl_ms\":%lld", lock->lock, (long long)lock->ttl_ms);
	json_fence(lock->fence);
	if (lock->slot > 0)
		printf(",\"slot\":%lld", (long long)lock->slot);
	puts("}");
}

int cmd_acquire(struct cmd_line *line)
{
	struct cmd_wait wait = {.line = line, .name = line->words[0]};
	int status = cmd_wait_here(&wait);

	if (!wait.held)
		return status;
	print(&wait);
	/* Nobody has got the lock string, so nobody could release the lock. */
	if (fflush(stdout) != 0 || ferror(stdout))
		cmd_give_back(&wait);
	return EXIT_DONE;
}
