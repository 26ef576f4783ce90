/* SPDX-License-Identifier: MIT */
/*
 * The kernel reports changes of the directory by a signal (F_NOTIFY). inotify(7) would add 10 to
 * 20 ms to each upgrade and exit, since closing it waits for a grace period of the kernel.
 */
#include "config.h"

#include "process/state_watch.h"

#include <event2/event.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include "journal/journal.h"
#include "util/alloc.h"

/* It is ignored by default, so one that is pending does no harm to the next program. */
#define CHANGE_SIGNAL SIGURG

/* Lets `rm -r` finish, which would fail if the file came back before its directory is removed. */
static const struct timeval restore_delay = {.tv_usec = 100000};
/* Between two checks while the file is missing, or the directory cannot be watched. */
static const struct timeval check_interval = {.tv_sec = 1};

static void unwatch_directory(struct state_watch *watch)
{
	if (watch->directory_fd >= 0)
		close(watch->directory_fd);
	watch->directory_fd = -1;
}

static void watch_directory(struct state_watch *watch)
{
	char *path = xstrdup(watch->journal->path);
	int fd;

	unwatch_directory(watch);
	fd = watch->changed ? open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	free(path);
	watch->directory_fd = fd;
	/* Renaming a file counts as its deletion, and as the creation of the new name. */
	if (fd >= 0 && (fcntl(fd, F_SETSIG, CHANGE_SIGNAL) < 0 ||
			fcntl(fd, F_NOTIFY, DN_CREATE | DN_DELETE | DN_MULTISHOT) < 0))
		unwatch_directory(watch);
}

/* Watches the directory, which may be a new one, or else plans the next check. */
static void continue_watching(struct state_watch *watch)
{
	watch_directory(watch);
	if (!journal_is_in_place(watch->journal) || watch->directory_fd < 0)
		evtimer_add(watch->timer, &check_interval);
}

static void timer_cb(evutil_socket_t, short, void *arg)
{
	struct state_watch *watch = arg;

	if (!journal_is_in_place(watch->journal) && !journal_is_empty(watch->journal))
		journal_restore(watch->journal);
	continue_watching(watch);
}

static void changed_cb(evutil_socket_t fd, short, void *arg)
{
	struct state_watch *watch = arg;
	struct signalfd_siginfo info;

	if (read(fd, &info, sizeof(info)) > 0 && !journal_is_in_place(watch->journal))
		evtimer_add(watch->timer, &restore_delay);
}

bool state_watch_ensure(struct state_watch *watch)
{
	bool is_restored;

	if (!watch->journal || journal_is_in_place(watch->journal))
		return true;
	is_restored = journal_restore(watch->journal);
	continue_watching(watch);
	return is_restored;
}

void state_watch_start(struct state_watch *watch, struct event_base *base,
		       struct journal_file *journal)
{
	sigset_t set;
	int fd;

	*watch = (struct state_watch){.journal = journal, .directory_fd = -1};
	if (!journal)
		return;
	sigemptyset(&set);
	sigaddset(&set, CHANGE_SIGNAL);
	sigprocmask(SIG_BLOCK, &set, NULL);
	fd = signalfd(-1, &set, SFD_NONBLOCK | SFD_CLOEXEC);
	if (fd >= 0) {
		watch->changed = event_new(base, fd, EV_READ | EV_PERSIST, changed_cb, watch);
		event_add(watch->changed, NULL);
	}
	watch->timer = evtimer_new(base, timer_cb, watch);
	continue_watching(watch);
}

void state_watch_stop(struct state_watch *watch)
{
	if (!watch->journal)
		return;
	unwatch_directory(watch);
	if (watch->changed) {
		const int fd = event_get_fd(watch->changed);

		event_free(watch->changed);
		close(fd);
	}
	event_free(watch->timer);
	watch->journal = NULL;
}
