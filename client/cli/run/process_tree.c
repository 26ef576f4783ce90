/* SPDX-License-Identifier: MIT */
/* The descendants of this process, from /proc. */
#include "config.h"

#include "client/cli/run/process_tree.h"

#include <errno.h>
#include <glob.h>
#include <limits.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/cli/message.h"
#include "client/cli/run/parents.h"
#include "client/cli/run/servers.h"
#include "client/cli/run/sessions.h"
#include "client/cli/text.h"
#include "common/url_control.h"
#include "common/user_client.h"
#include "proto/basics.h"

constexpr int LEFT_MAX = 1024; /* the most processes that tree_leave() can exempt */
constexpr int DETACH_MS = 500; /* most processes that detach do so within this time */
constexpr int PAUSE_MAX_MS = 500;
/* From this many processes, finding and killing them takes a while. */
constexpr int LARGE_TREE = 100;
constexpr int PID_LIMIT = 1 << 22; /* PID_MAX_LIMIT of Linux */

/* The result of the last search. */
static struct process *members;
static size_t n_members, members_size;
/* A search misses what happens while it runs. Until this time, a new one would be no better. */
static int64_t fresh_until_us;
static unsigned char seen[PID_LIMIT / CHAR_BIT]; /* a bit for each pid in `members` */

/* The processes that searches skip; see tree_leave(). */
static struct exempt {
	pid_t pid;
	bool is_detached;
	pid_t session;	 /* if it is detached only because it is in this session; otherwise 0 */
	bool was_let_go; /* it became an orphan while the leader of that session was running */
} left[LEFT_MAX];
static size_t n_left;

static unsigned long long settled; /* detached processes older than this tick are known */
static bool has_failed;		   /* see tree_note_failure() */

unsigned long long tree_tick_ago(int64_t age_ms)
{
	const int64_t uptime_ms = max_i64(redmutex_now_us() / 1000 - age_ms, 0);

	return (unsigned long long)(uptime_ms * sysconf(_SC_CLK_TCK) / 1000);
}

/* Sets or clears the bit of a pid. Return: its previous value. */
static bool mark_seen(pid_t pid, bool value)
{
	unsigned char *byte = &seen[pid % PID_LIMIT / CHAR_BIT];
	const unsigned char bit = (unsigned char)(1U << pid % CHAR_BIT);
	const bool before = (*byte & bit) != 0;

	*byte = (unsigned char)(value ? *byte | bit : *byte & ~bit);
	return before;
}

static bool grow_members(void)
{
	const size_t size = members_size > 0 ? 2 * members_size : 16;
	struct process *grown = realloc(members, size * sizeof(*members));

	if (grown == NULL)
		return false;
	members = grown;
	members_size = size;
	return true;
}

/* True for the user daemon and the URL daemon. They serve other jobs too, even if this one
 * has started them. */
static bool is_shared_daemon(const struct process *process)
{
	static const char url_daemon_arguments[] = "redmutexd\0--" URL_DAEMON_OPTION;
	char arguments[sizeof(url_daemon_arguments) + 2];
	struct user_client client;
	bool is_serving;

	if (strcmp(process->comm, "redmutexd") != 0)
		return false;
	if (process_file(process->pid, "cmdline", arguments, sizeof(arguments)) ==
		    sizeof(url_daemon_arguments) &&
	    memcmp(arguments, url_daemon_arguments, sizeof(url_daemon_arguments)) == 0)
		return true;
	is_serving = user_client_open(&client, 0) == USER_FOUND && client.peer_pid == process->pid;
	user_client_close(&client);
	return is_serving;
}

static bool is_left(pid_t pid)
{
	for (size_t i = 0; i < n_left; i++)
		if (left[i].pid == pid)
			return true;
	return false;
}

static void add_member(pid_t pid, pid_t parent)
{
	struct process *process;

	if (is_left(pid))
		return;
	if (n_members == members_size && !grow_members())
		return; /* out of memory: a later search finds the process */
	if (mark_seen(pid, true))
		return;
	process = &members[n_members];
	/* With the option hidepid, /proc does not show the processes of other users. */
	if (!process_read(pid, process))
		*process = (struct process){.pid = pid,
					    .parent = parent,
					    .group = getpgid(pid),
					    .session = getsid(pid),
					    .uid = (uid_t)-1,
					    .comm = "a process"};
	if (process->session >= 0 && !is_shared_daemon(process))
		n_members++;
	else
		mark_seen(pid, false); /* it has ended, or is not part of the job */
}

/* Adds the children of a process, which are listed for each of its threads. A kernel without
 * CONFIG_PROC_CHILDREN has no such lists: then the parent of every process is checked. */
static void add_children(pid_t pid, bool has_lists)
{
	const struct text lists = text_of("/proc/%d/task/*/children", (int)pid);
	glob_t paths;

	if (glob(has_lists ? lists.s : "/proc/[0-9]*", GLOB_NOSORT, NULL, &paths) != 0)
		return;
	for (size_t i = 0; i < paths.gl_pathc; i++) {
		FILE *file = has_lists ? fopen(paths.gl_pathv[i], "re") : NULL;
		int child = atoi(paths.gl_pathv[i] + strlen("/proc/"));
		struct process process;

		if (!has_lists && process_read(child, &process) && process.parent == pid)
			add_member(child, pid);
		while (file != NULL && fscanf(file, "%d", &child) == 1)
			add_member(child, pid);
		if (file != NULL)
			fclose(file);
	}
	globfree(&paths);
}

/* Fills `members` with the children, or if @deep with all descendants; zombies included. */
static void search(bool deep)
{
	const bool has_lists = access("/proc/thread-self/children", F_OK) == 0;
	const int64_t begun_us = redmutex_now_us();
	size_t n = 0;

	for (size_t i = 0; i < n_left; i++)
		if (kill(left[i].pid, 0) == 0 || errno != ESRCH) /* a free pid may be used again */
			left[n++] = left[i];
	n_left = n;
	n_members = 0;
	for (size_t i = 0;; i++) {
		/* Read this process's children first and last: it may adopt orphans meanwhile. */
		if (i == n_members)
			add_children(getpid(), has_lists);
		if (i == n_members || !deep)
			break;
		add_children(members[i].pid, has_lists);
	}
	for (size_t i = 0; i < n_members; i++)
		mark_seen(members[i].pid, false);
	fresh_until_us = deep && n_members >= LARGE_TREE ? 2 * redmutex_now_us() - begun_us : 0;
}

/* Removes the zombies from `members`. */
static size_t living_members(const struct process **processes)
{
	size_t n = 0;

	for (size_t i = 0; i < n_members; i++)
		if (!members[i].ended)
			members[n++] = members[i];
	n_members = n;
	if (processes != NULL)
		*processes = members;
	return n;
}

size_t tree_find(const struct process **processes)
{
	search(true);
	return living_members(processes);
}

bool tree_is_empty(void)
{
	const pid_t self = getpid();
	struct process now;

	/* One child from the last search settles it, however many processes there are. */
	for (const struct process *process = members; process < members + n_members; process++)
		if (process->parent == self && !is_left(process->pid) &&
		    process_read(process->pid, &now) && now.parent == self && !now.ended)
			return false;
	return tree_find(NULL) == 0;
}

static void leave(struct exempt process)
{
	if (process.pid <= 0 || n_left == LEFT_MAX)
		return;
	fresh_until_us = 0;
	left[n_left++] = process;
}

void tree_leave(pid_t pid)
{
	leave((struct exempt){.pid = pid});
}

void tree_leave_children(void)
{
	/* Usually this process has no children yet, and /proc need not be searched. */
	if (waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD)
		return;
	search(true);
	for (size_t i = 0; i < n_members; i++)
		tree_leave(members[i].pid);
}

/* A leader that had detached itself is a server, and its end changes nothing. */
static void note_killed_leader(pid_t pid)
{
	if (!is_left(pid))
		session_note_killed(pid);
}

static bool is_interrupted_step(const struct exempt *process)
{
	return session_is_interrupted(process->session) && (has_failed || !process->was_let_go);
}

/*
 * Makes the steps of interrupted sessions part of the job again, from the next search on.
 * Return: true if there are any.
 */
static bool reclaim_interrupted_steps(void)
{
	const size_t n_before = n_left;

	/* A leader may still be dying, or be a zombie whose parent has not exited yet. */
	for (const struct process *process = members; process < members + n_members; process++)
		if (process->killed && process->session == process->pid)
			note_killed_leader(process->pid);
	n_left = 0;
	for (size_t i = 0; i < n_before; i++)
		if (!is_interrupted_step(&left[i]))
			left[n_left++] = left[i];
	if (n_left == n_before)
		return false;
	fresh_until_us = 0;
	return true;
}

static void leave_as_detached(pid_t pid)
{
	leave((struct exempt){.pid = pid, .is_detached = true});
}

/* @parent: the parent from the previous call, which siblings need not read again; or all zeros */
static void leave_if_detached(const struct process *process, struct process *parent)
{
	static bool had_terminal; /* background work outlives its terminal */

	if (parent->pid != process->parent && !process_read(process->parent, parent))
		return;
	/* The guard of an inner `redmutex run` adopts processes, too. */
	if (!parent->is_guard && parent->pid != getpid())
		return;
	had_terminal |= parent->has_terminal;
	parent->has_terminal = had_terminal;
	if (process_is_under_nohup(process, parent))
		leave_as_detached(process->pid);
	else if (process_is_detached(process, parent) && !parents_was_abandoned(process))
		leave((struct exempt){
			.pid = process->pid,
			.is_detached = true,
			.session = process->session,
			.was_let_go = session_inspect(process->session),
		});
}

/* Where leave_servers() searches. */
enum server_scope { IN_JOB, IN_INTERRUPTED_SESSIONS };

static bool may_be_spared(const struct process *process, pid_t command, enum server_scope scope)
{
	if (process->pid == command || is_left(process->pid))
		return false;
	return scope == IN_JOB || session_is_interrupted(process->session);
}

static void leave_helpers(pid_t server, pid_t command, enum server_scope scope)
{
	struct server_pipes of_server, of_helper;

	server_find_pipes(server, &of_server);
	for (size_t i = 0; i < n_members && of_server.n > 0; i++) {
		if (!may_be_spared(&members[i], command, scope))
			continue;
		server_find_pipes(members[i].pid, &of_helper);
		if (server_needs(&of_server, &of_helper))
			leave_as_detached(members[i].pid);
	}
}

/* Leaves the members that are servers, and those that a detached process needs. */
static void leave_servers(pid_t command, enum server_scope scope)
{
	struct process guard;

	if (!process_read(getpid(), &guard))
		return;
	for (const struct process *process = members; process < members + n_members; process++)
		if (!process->killed && may_be_spared(process, command, scope) &&
		    !parents_was_abandoned(process) && server_is_launched(process, &guard, command))
			leave_as_detached(process->pid);
	/* The list grows meanwhile, so this also finds the helpers of helpers. */
	for (size_t i = 0; i < n_left; i++)
		if (left[i].is_detached)
			leave_helpers(left[i].pid, command, scope);
}

/* True if a signal may have made this orphan, so that its own session proves nothing. */
static bool is_orphan_of_signal(const struct process *process, enum tree_look look)
{
	struct process guard;

	if (look == TREE_ALL || look == TREE_CHILDREN || process->parent != getpid() ||
	    process_ignores(process, SIGHUP) || process->start >= settled)
		return false;
	if (look == TREE_AFTER_SIGNAL || !process_read(getpid(), &guard))
		return true;
	return !parents_was_launched(process) && !server_is_launched(process, &guard, 0);
}

void tree_leave_detached(pid_t command, enum tree_look look)
{
	struct process parent = {0};

	if (look == TREE_CHILDREN)
		settled = tree_tick_ago(DETACH_MS);
	search(look != TREE_CHILDREN);
	for (const struct process *process = members; process < members + n_members; process++)
		if (process->pid != command && !process->killed &&
		    !is_orphan_of_signal(process, look))
			leave_if_detached(process, &parent);
	if (reclaim_interrupted_steps() || has_failed)
		leave_servers(command, has_failed ? IN_JOB : IN_INTERRUPTED_SESSIONS);
}

void tree_watch(pid_t command)
{
	parents_watch(command, is_left);
}

pid_t tree_reap(int *status)
{
	siginfo_t info = {0};

	if (waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) < 0)
		return -1;
	if (info.si_pid == 0)
		return 0;
	if (info.si_code != CLD_EXITED && getsid(info.si_pid) == info.si_pid)
		note_killed_leader(info.si_pid);
	session_note_reaped(info.si_pid);
	return waitpid(info.si_pid, status, 0);
}

void tree_note_failure(void)
{
	has_failed = true;
}

size_t tree_find_detached(struct process *first)
{
	struct process process;
	size_t n = 0;

	for (size_t i = 0; i < n_left; i++) {
		if (!left[i].is_detached || !process_read(left[i].pid, &process) || process.ended)
			continue;
		/* A detached `redmutex run` holds its own locks, and a daemon needs none. */
		if (process.is_redmutex || process.is_guard ||
		    strcmp(process.comm, "redmutexd") == 0)
			continue;
		if (n++ == 0)
			*first = process;
	}
	return n;
}

/* Reports the first process that may not be signalled. */
static void name_denied(const struct process *process)
{
	static bool told;
	const struct passwd *user = told ? NULL : getpwuid(process->uid);

	told = told ||
	       print_notice("cannot kill %s (pid %d), which belongs to %s; waiting for it to exit",
			    process->comm, (int)process->pid,
			    user != NULL ? user->pw_name : "another user");
}

/* True for the guard of an inner `run` whose job may still exist. Its locks end with it. */
static bool guards_a_job(const struct process *process)
{
	char children[8];

	if (!process->is_guard)
		return false;
	return access("/proc/thread-self/children", F_OK) != 0 ||
	       process_file(process->pid, text_of("task/%d/children", (int)process->pid).s,
			    children, sizeof(children)) > 0;
}

static void signal_process(const struct process *process, int signo)
{
	const bool is_spared = signo == SIGKILL && guards_a_job(process);

	if (kill(process->pid, is_spared ? SIGCONT : signo) < 0 && errno == EPERM)
		name_denied(process);
	else if (signo == SIGTERM || signo == SIGHUP)
		kill(process->pid, SIGCONT);
}

size_t tree_signal(int signo)
{
	const struct process *processes;
	const bool is_fresh = redmutex_now_us() < fresh_until_us;
	const size_t n = is_fresh ? living_members(&processes) : tree_find(&processes);
	/* Dying processes compete with this one for the CPU, while the rest of the job would keep
	 * working. Stopping a process costs far less. */
	const bool stops_first = signo == SIGKILL && n >= LARGE_TREE;

	/* Signal parents first: if its child ends before it, a shell starts its next step. */
	for (size_t i = 0; i < n; i++)
		signal_process(&processes[i], stops_first ? SIGSTOP : signo);
	/* Kill children first: a process group that is orphaned with a stopped member gets SIGHUP,
	 * and the caller of `run` may be in that group. */
	for (size_t i = n; stops_first && i > 0; i--)
		signal_process(&processes[i - 1], SIGKILL);
	return n;
}

static void terminate_children(const struct process *parent, const struct process *guard)
{
	if (process_survives(parent, SIGTERM))
		return;
	for (const struct process *child = members; child < members + n_members; child++) {
		if (child->parent == parent->pid && !is_left(child->pid) &&
		    !process_is_detached(child, guard)) {
			kill(child->pid, SIGTERM);
			terminate_children(child, guard);
		}
	}
}

void tree_terminate(pid_t command)
{
	struct process first, guard;
	const bool is_known = process_read(command, &first) && process_read(getpid(), &guard);

	search(true);
	if (is_known && !process_survives(&first, SIGTERM))
		leave_servers(command, IN_JOB);
	if (kill(command, SIGTERM) == 0 && is_known)
		terminate_children(&first, &guard);
}

bool tree_kill(void)
{
	int rounds = 0;

	for (bool any = true; any; rounds++) {
		any = tree_signal(SIGKILL) > 0;
		poll(NULL, 0, any ? (int)min_i64(rounds + 1, PAUSE_MAX_MS) : 0);
		while (waitpid(-1, NULL, WNOHANG) > 0) /* with hidepid, a zombie looks alive */
			continue;
	}
	return rounds > 1;
}
