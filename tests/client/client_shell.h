/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_TESTS_CLIENT_SHELL_H
#define REDMUTEX_TESTS_CLIENT_SHELL_H
/* Runs shell commands that use a daemon through redmutex(1). */
#include <sys/types.h>

#include "tests/support/harness.h"

#define REDMUTEX "client/redmutex"

extern struct daemon *daemon_;

/*
 * Starts a daemon with the mutexes m, other, renewed, short, job-*, two (with two slots), private
 * and broken. Shell commands find it through $REDMUTEX_SOCKET, and its directory is $D.
 */
void shell_spawn(const char *settings);
void shell_setup(void);
void shell_teardown(void);

/* Replaces this process by a shell. In the text, $X is redmutex, and $R is `exec` redmutex. */
[[noreturn]] void exec_shell(const char *text);
pid_t start(const char *text);
/* Waits for the end of the process. Return: the exit status; 1000 + N after signal N. */
int status_of(pid_t pid);
int sh(const char *text);
/* Return: all output of a shell command, without the last LF; valid until the next call. */
const char *output_of(const char *text);

/* The beginning of a shell command that waits until the test creates the file $D/go. */
#define AWAIT_GO "while ! test -e $D/go; do sleep 0.01; done; "

/* Waits until INFO has locked=@locked and this number of waiters. */
void await_state(const char *name, const char *locked, int waiters);
/* Waits until a shell command has written a pid to this file in $D. Removes the file. */
pid_t await_pid(const char *file);
/* The first child of the process; 0: none. */
pid_t child_of(pid_t pid);
/* Waits for the guard process of a `redmutex run`. */
pid_t guard_of(pid_t run);
/* The size of a file in $D; 0: there is none. */
long size_of(const char *file);
/* The process state as in ps(1); 'X': there is no such process. */
char state_of(pid_t pid);
/* Does the process exist, and is it no zombie? */
bool is_alive(pid_t pid);

#endif
