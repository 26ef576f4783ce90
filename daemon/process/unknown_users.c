/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/unknown_users.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "util/alloc.h"
#include "util/log.h"
#include "util/thread.h"

constexpr int PERIOD_MS = 5000;
constexpr int ENTRY_MIN = 1 << 16;
constexpr int ENTRY_MAX = 1 << 26;

/* The thread's data. */
struct search {
	int fd;	     /* a pipe to the event loop; each side closes its end when it is done */
	char *names; /* as from conf_unknown_names() */
};

/* ------------------------------------------------------------------ in the thread */

static void search_free(struct search *search)
{
	close(search->fd);
	free(search->names);
	free(search);
}

/* @line: "user NAME" or "group NAME" */
static bool is_known(const char *line)
{
	const char *name = strchr(line, ' ') + 1;
	struct passwd user, *found_user = NULL;
	struct group group, *found_group = NULL;
	int error = ERANGE;

	/* Retry with larger buffers: a group's entry lists all its members, and may be huge. */
	for (size_t size = ENTRY_MIN; error == ERANGE && size <= ENTRY_MAX; size *= 4) {
		char *entry = xcalloc(1, size);

		error = *line == 'u' ? getpwnam_r(name, &user, entry, size, &found_user)
				     : getgrnam_r(name, &group, entry, size, &found_group);
		free(entry);
	}
	return found_user || found_group;
}

static bool any_is_known(const char *names)
{
	char *copy = xstrdup(names), *rest = copy, *line;
	bool found = false;

	while (!found && (line = strsep(&rest, "\n")))
		found = *line && is_known(line);
	free(copy);
	return found;
}

static void *search_run(void *arg)
{
	struct search *search = arg;
	struct pollfd end = {.fd = search->fd};

	while (poll(&end, 1, PERIOD_MS) == 0 && !any_is_known(search->names))
		continue;
	search_free(search);
	return NULL;
}

/* ------------------------------------------------------------------ in the loop */

void unknown_users_stop(struct unknown_users *users)
{
	if (!users->event)
		return;
	event_del(users->event);
	close(event_get_fd(users->event));
	event_free(users->event);
	users->event = NULL;
	secret_free(users->conf_text);
}

static void found_cb(evutil_socket_t, short, void *arg)
{
	const struct unknown_users *users = arg;

	users->known(users->arg, users->conf_text);
}

void unknown_users_watch(struct unknown_users *users, const struct conf *conf)
{
	char *unknown = conf_unknown_names(conf), *text = unknown ? conf_text(conf) : NULL;
	struct search *search;
	int ends[2] = {-1, -1}, error;

	unknown_users_stop(users);
	if (!text) {
		free(unknown);
		return;
	}
	search = xcalloc(1, sizeof(*search));
	error = pipe2(ends, O_CLOEXEC) < 0 ? errno : 0;
	*search = (struct search){.fd = ends[1], .names = unknown};
	if (!error)
		error = thread_start(search_run, search);
	if (error) {
		log_error("cannot watch for new users and groups: %s; retrying at the next reload",
			  strerror(error));
		search_free(search);
		close(ends[0]);
		secret_free(text);
		return;
	}
	users->conf_text = text;
	users->event = event_new(users->base, ends[0], EV_READ, found_cb, users);
	event_add(users->event, NULL);
}
