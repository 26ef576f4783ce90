/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "url/zombies.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/process.h"

constexpr int STAYING_MAX = 8;

static bool is_sibling_daemon(const struct process *other, const struct process *self)
{
	return other->parent == self->parent && strcmp(other->comm, self->comm) == 0;
}

bool zombies_prevent_exit(void)
{
	const struct dirent *entry;
	struct process self, other;
	bool has_zombie = false;
	unsigned n_newer = 0;
	DIR *proc = process_read(getpid(), &self) ? opendir("/proc") : NULL;

	if (!proc)
		return false;
	while ((entry = readdir(proc))) {
		const pid_t pid = atoi(entry->d_name);

		if (pid <= 0 || !process_read(pid, &other) || !is_sibling_daemon(&other, &self))
			continue;
		if (other.ended)
			has_zombie = true;
		else if (other.start > self.start || (other.start == self.start && pid > self.pid))
			n_newer++;
	}
	closedir(proc);
	return has_zombie && n_newer < STAYING_MAX;
}
