/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "client/cli/run/parents.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "client/cli/run/sessions.h"
#include "client/cli/text.h"

constexpr int WATCHED_MAX = 64;
constexpr int THREADS_MAX = 64;
constexpr int NOTES_MAX = 32;
constexpr int CHILDREN_MAX = 16;

/* The children of a thread, oldest first. */
struct children {
	pid_t thread;
	pid_t pids[CHILDREN_MAX];
	size_t n;
};

enum relation {
	RELATION_AWAITED,  /* in a session of su */
	RELATION_LAUNCHED, /* a leader for which its parent has never been seen waiting */
	RELATION_WORKER,   /* any other leader */
};

static struct note {
	pid_t pid; /* 0: the note is unused */
	unsigned long long start;
	pid_t session; /* the note ends when the process makes a new one */
	pid_t parent;
	enum relation relation;
} notes[NOTES_MAX];

/* ---- notes ---- */

static struct note *find_note(const struct process *process)
{
	for (struct note *note = notes; note < notes + NOTES_MAX; note++)
		if (note->pid == process->pid && note->start == process->start &&
		    note->session == process->session)
			return note;
	return NULL;
}

static struct note *find_unused_note(void)
{
	for (struct note *note = notes; note < notes + NOTES_MAX; note++)
		if (note->pid == 0 || (kill(note->pid, 0) < 0 && errno == ESRCH))
			return note;
	return NULL;
}

static void add_note(const struct process *child, enum relation relation)
{
	struct note *note = find_note(child);

	if (note == NULL)
		note = find_unused_note();
	if (note != NULL)
		*note = (struct note){child->pid, child->start, child->session, child->parent,
				      relation};
}

static void drop_note(const struct process *process)
{
	struct note *note = find_note(process);

	if (note != NULL)
		*note = (struct note){0};
}

/*
 * The parent may have waited for an older child instead. Having reaped that child would not prove
 * it, since a shell that is killed by its watchdog can still reap the watchdog.
 */
bool parents_was_abandoned(const struct process *process)
{
	const struct note *note = find_note(process);

	return note != NULL && note->relation == RELATION_AWAITED &&
	       note->parent != process->parent;
}

bool parents_was_launched(const struct process *process)
{
	const struct note *note = find_note(process);

	return note != NULL && note->relation == RELATION_LAUNCHED;
}

/* ---- what a parent does ---- */

static struct children children_of(pid_t thread)
{
	struct children children = {.thread = thread};
	char list[CHILDREN_MAX * sizeof("4194304 ")], *at = list;
	pid_t child;

	process_file(thread, text_of("task/%d/children", (int)thread).s, list, sizeof(list));
	while (children.n < CHILDREN_MAX && (child = (pid_t)strtol(at, &at, 10)) > 0)
		children.pids[children.n++] = child;
	return children;
}

/* True if their thread sleeps in wait(2), and these are still all its children. */
static bool is_waiting(const struct children *children)
{
	char function[16];
	struct children now;

	process_file(children->thread, "wchan", function, sizeof(function));
	if (strcmp(function, "do_wait") != 0)
		return false;
	now = children_of(children->thread);
	return now.n < CHILDREN_MAX && now.n == children->n &&
	       memcmp(now.pids, children->pids, now.n * sizeof(*now.pids)) == 0;
}

/* A process that runs a script is named after the script, so check its executable instead. */
static bool is_shell(pid_t pid)
{
	char path[PATH_MAX] = "";
	const char *name;

	if (readlink(text_of("/proc/%d/exe", (int)pid).s, path, sizeof(path) - 1) < 0)
		return false;
	name = strrchr(path, '/');
	return name != NULL && (strcmp(name, "/dash") == 0 || strcmp(name, "/bash") == 0 ||
				strcmp(name, "/busybox") == 0);
}

/* ---- the search ---- */

struct watched {
	struct process process;
	bool is_in_session_of_su;
};

/* Takes a note if @child needs one. @siblings: all children of its thread in @parent */
static void watch_child(struct watched *child, const struct watched *parent,
			const struct children *siblings, pid_t command)
{
	const struct process *process = &child->process;
	const bool is_leader = process->session == process->pid;
	const bool is_youngest = process->pid == siblings->pids[siblings->n - 1];
	const bool is_shell_of_su = is_leader && session_is_su(&parent->process);

	child->is_in_session_of_su = is_leader ? is_shell_of_su : parent->is_in_session_of_su;
	if (is_shell_of_su) {
		add_note(process, RELATION_AWAITED);
	} else if (child->is_in_session_of_su) {
		if (!is_youngest) /* the parent has continued, as after a signal that it traps */
			drop_note(process);
		else if (is_waiting(siblings))
			add_note(process, RELATION_AWAITED);
	} else if (is_leader && (process->parent == command || is_shell(process->parent))) {
		if (is_youngest && is_waiting(siblings))
			add_note(process, RELATION_WORKER);
		else if (find_note(process) == NULL)
			add_note(process, RELATION_LAUNCHED);
	}
}

struct parents_search {
	pid_t command;
	bool (*is_exempt)(pid_t pid);
	struct watched watched[WATCHED_MAX];
	size_t n;
};

static void watch_thread(struct parents_search *search, const struct watched *parent, pid_t thread)
{
	const struct children children = children_of(thread);

	for (size_t i = 0; i < children.n && search->n < WATCHED_MAX; i++) {
		struct watched *child = &search->watched[search->n];

		if (search->is_exempt(children.pids[i]) ||
		    !process_read(children.pids[i], &child->process) ||
		    child->process.parent != parent->process.pid)
			continue;
		watch_child(child, parent, &children, search->command);
		search->n++;
	}
}

/* Java never starts a process in its first thread, and Go may not. */
static void watch_oldest_threads(struct parents_search *search, const struct watched *parent)
{
	DIR *threads = opendir(text_of("/proc/%d/task", (int)parent->process.pid).s);
	const struct dirent *entry;

	if (threads == NULL)
		return;
	for (int n = 0; n < THREADS_MAX && (entry = readdir(threads)) != NULL; n++)
		if (entry->d_name[0] != '.')
			watch_thread(search, parent, atoi(entry->d_name));
	closedir(threads);
}

void parents_watch(pid_t command, bool (*is_exempt)(pid_t pid))
{
	struct parents_search search = {command, is_exempt, .watched = {{.process.pid = getpid()}},
					.n = 1};

	for (size_t i = 0; i < search.n && search.n < WATCHED_MAX; i++) {
		const struct watched *parent = &search.watched[i];

		if (parent->process.pid == command)
			watch_oldest_threads(&search, parent);
		else
			watch_thread(&search, parent, parent->process.pid);
	}
}
