/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_COMMON_PROCESS_H
#define REDMUTEX_COMMON_PROCESS_H
/* Facts about processes, and about the boot within which their pids are valid, from /proc. */
#include <sys/types.h>

/* The name of the guard of `run` in ps(1). `pkill -9 redmutex` must not kill it with its front. */
#define GUARD_NAME "rmx-guard"

struct process {
	pid_t pid, parent, group, session;
	uid_t uid;
	unsigned long long start; /* in clock ticks since boot */
	/* Processor time in clock ticks: its own, and that of the children that it has reaped. */
	unsigned long long own_ticks, reaped_ticks;
	char state;   /* the letter of ps(1) */
	bool exiting; /* it has begun to exit */
	bool ended;   /* a zombie: ended, but not reaped yet */
	bool busy;    /* it runs, or waits for a processor or a disk */
	bool has_terminal;
	bool killed; /* a signal has ended it, or is about to */
	unsigned long long ignored_signals, caught_signals; /* a blocked signal counts as caught */
	bool is_redmutex, is_guard; /* see comm_is_redmutex(); `comm` is GUARD_NAME */
	char comm[64];
};

/*
 * True for the process names of redmutex(1). The static program is called redmutex-linux-ARCH in
 * the npm package, and redmutex-VERSION-linux-ARCH as a download. The kernel keeps 15 bytes.
 */
bool comm_is_redmutex(const char *comm);
/* Sets the name by which other processes recognize this one. Return: false if that is refused. */
bool process_set_name(const char *comm);

/*
 * process_file - read /proc/PID/@name, and add a NUL.
 * Return: the length, or 0 if the file is unreadable.
 */
size_t process_file(pid_t pid, const char *name, char *out, size_t size);

/* process_read - read /proc/PID/stat. Return: false if it can't be read. */
bool process_read(pid_t pid, struct process *process);

/* What the process does with a standard signal. It survives one that it ignores or catches. */
bool process_ignores(const struct process *process, int signo);
bool process_catches(const struct process *process, int signo);
bool process_survives(const struct process *process, int signo);
/* True if it ignores SIGINT and SIGQUIT, as the background jobs of a script do. */
bool process_ignores_keyboard(const struct process *process);

/*
 * process_getenv - read a variable of the environment with which a process has started
 * @out: receives the value, which may be truncated; "" if the variable is not set
 *
 * Return: false if the process may not be inspected.
 */
bool process_getenv(pid_t pid, const char *name, char *out, size_t size);

/* process_is_ancestor - true if the caller descends from @pid */
bool process_is_ancestor(pid_t pid);

/* process_is_under_nohup - true if the job of @guard has started the process with nohup(1) */
bool process_is_under_nohup(const struct process *process, const struct process *guard);

/*
 * process_is_detached - true if an orphan has detached itself from the job of a guard
 * @guard: the process's parent, which has adopted it
 *
 * A detached process has a session of its own, or was started by nohup(1). A job's lock does not
 * cover such processes. The job's command is never one, which the caller has to check.
 */
bool process_is_detached(const struct process *process, const struct process *guard);

/* process_open_pidfd - pidfd_open(2), which older C libraries lack. Return: -1 with errno set. */
int process_open_pidfd(pid_t pid);

#define BOOT_ID_PATH "/proc/sys/kernel/random/boot_id"
constexpr int BOOT_ID_SIZE = 37;

/* boot_id_read - read the UUID of this boot, as text. Return: false if it can't be read. */
bool boot_id_read(char id[BOOT_ID_SIZE]);

#endif
