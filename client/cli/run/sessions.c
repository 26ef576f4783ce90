/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/sessions.h"

#include <string.h>

constexpr int SESSIONS_MAX = 64;

/* The sessions that were added last. */
struct session_set {
	pid_t ids[SESSIONS_MAX];
	size_t n_added;
};

static struct session_set interrupted;
static struct session_set ended_below_su; /* their leaders were seen as zombies of su(1) */

static bool set_has(const struct session_set *set, pid_t session)
{
	for (size_t i = 0; i < set->n_added && i < SESSIONS_MAX; i++)
		if (set->ids[i] == session)
			return true;
	return false;
}

static void set_add(struct session_set *set, pid_t session)
{
	if (!set_has(set, session))
		set->ids[set->n_added++ % SESSIONS_MAX] = session;
}

bool session_is_su(const struct process *process)
{
	return strcmp(process->comm, "su") == 0 || strcmp(process->comm, "runuser") == 0;
}

bool session_inspect(pid_t session)
{
	struct process leader, parent;

	if (!process_read(session, &leader))
		return false;
	if (leader.exiting && process_read(leader.parent, &parent) && session_is_su(&parent))
		set_add(&ended_below_su, session);
	return !leader.exiting;
}

void session_note_killed(pid_t session)
{
	set_add(&interrupted, session);
}

void session_note_reaped(pid_t session)
{
	/* su reaps its shell unless it was interrupted. So this shell has exited from a trap. */
	if (set_has(&ended_below_su, session))
		set_add(&interrupted, session);
}

bool session_is_interrupted(pid_t session)
{
	return set_has(&interrupted, session);
}
