/* SPDX-License-Identifier: MIT */
/*
 * A holder that uses redmutex_simple_lock(), and makes no call between two lines of input. It
 * answers `slot` and `left` with that number, and other lines with `ok FENCE` or `error NAME TEXT`.
 */
#include "config.h"

#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "client/lib/redmutex.h"

static int unlock(redmutex_simple_t **lock)
{
	int error;

	errno = EDOM;
	error = redmutex_simple_unlock(lock);
	if (errno != EDOM)
		errx(EXIT_FAILURE, "errno has changed");
	if (lock != NULL && *lock != NULL)
		errx(EXIT_FAILURE, "the handle is not NULL");
	return error;
}

static int lock_in_scope(const char *name)
{
	__attribute__((cleanup(redmutex_simple_unlock))) redmutex_simple_t *lock = NULL;

	return redmutex_simple_lock(&lock, name, 0);
}

static int await_result_of_child(void)
{
	int status;

	wait(&status);
	return WIFEXITED(status) ? -WEXITSTATUS(status) : REDMUTEX_EINTERNAL;
}

static int unlock_in_child(redmutex_simple_t **lock)
{
	if (fork() == 0)
		exit(-unlock(lock));
	return await_result_of_child();
}

static int lock_in_child(const char *name, int64_t wait_ms)
{
	redmutex_simple_t *lock;

	if (fork() == 0)
		exit(-redmutex_simple_lock(&lock, name, wait_ms));
	return await_result_of_child();
}

static void report_sigterm(int)
{
	static const char line[] = "sigterm\n";

	if (write(STDOUT_FILENO, line, strlen(line)) < 0)
		_exit(EXIT_FAILURE);
}

static void exit_at_once(int)
{
	_exit(EXIT_SUCCESS);
}

static int handle_sigterm(void (*handler)(int))
{
	return signal(SIGTERM, handler) == SIG_ERR ? REDMUTEX_EINTERNAL : 0;
}

static int handle_line(redmutex_simple_t **lock, const char *line)
{
	char word[REDMUTEX_NAME_SIZE], value[256];
	long long number;

	if (sscanf(line, "lock %255s %lld", word, &number) == 2)
		return redmutex_simple_lock(lock, word, number);
	if (sscanf(line, "child locks %255s %lld", word, &number) == 2)
		return lock_in_child(word, number);
	if (sscanf(line, "scope %255s", word) == 1)
		return lock_in_scope(word);
	if (sscanf(line, "setuid %lld", &number) == 1)
		return setuid((uid_t)number);
	if (sscanf(line, "setenv %255s %255s", word, value) == 2)
		return setenv(word, value, 1);
	if (sscanf(line, "chroot %255s", word) == 1)
		return chroot(word);
	if (sscanf(line, "open %255s", word) == 1)
		return open(word, O_RDWR) == STDERR_FILENO ? 0 : REDMUTEX_EINTERNAL;
	if (sscanf(line, "append %255s", word) == 1)
		return freopen(word, "a", stderr) != NULL ? 0 : REDMUTEX_EINTERNAL;
	if (strcmp(line, "close stderr\n") == 0)
		return close(STDERR_FILENO);
	if (strcmp(line, "on sigterm continue\n") == 0)
		return handle_sigterm(report_sigterm);
	if (strcmp(line, "on sigterm exit\n") == 0)
		return handle_sigterm(exit_at_once);
	if (strcmp(line, "check\n") == 0)
		return redmutex_simple_check(*lock);
	if (strcmp(line, "release\n") == 0)
		return unlock(lock);
	if (strcmp(line, "child unlocks\n") == 0)
		return unlock_in_child(lock);
	if (strcmp(line, "child exits\n") == 0)
		return unlock_in_child(NULL);
	errx(EXIT_FAILURE, "unknown line: %s", line);
}

static void print_outcome(const redmutex_simple_t *lock, int error)
{
	if (error < 0)
		printf("error %s %s\n", redmutex_error_name(error), redmutex_error_text(NULL));
	else
		printf("ok %lld\n", (long long)redmutex_simple_fence(lock));
}

int main(void)
{
	static redmutex_simple_t *lock;
	char line[512];

	while (fgets(line, sizeof(line), stdin) != NULL) {
		if (strcmp(line, "slot\n") == 0) {
			printf("%lld\n", (long long)redmutex_simple_slot(lock));
		} else if (strcmp(line, "left\n") == 0) {
			printf("%lld\n", (long long)redmutex_simple_left_ms(lock));
		} else {
			const int error = handle_line(&lock, line);

			print_outcome(lock, error);
		}
		fflush(stdout);
	}
	return EXIT_SUCCESS;
}
