/* SPDX-License-Identifier: MIT */
/*
 * Usage: holder simple|full NAME
 *
 * Runs `work NAME` under the lock NAME, with the defaults of either interface, and without a check
 * for a loss.
 */
#include <err.h>
#include <redmutex.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>

extern char **environ;

static void work(char *name)
{
	char program[] = "work";
	char *argv[] = {program, name, NULL};
	pid_t pid;

	if (posix_spawnp(&pid, program, NULL, NULL, argv, environ) != 0 ||
	    waitpid(pid, NULL, 0) < 0)
		errx(1, "cannot run the work");
}

static void with_simple_interface(char *name)
{
	redmutex_simple_t *lock;

	if (redmutex_simple_lock(&lock, name, 0) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	work(name);
	if (redmutex_simple_unlock(&lock) < 0)
		errx(76, "%s", redmutex_error_text(NULL));
}

static void with_full_interface(char *name)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	if (redmutex_connect(&rm, NULL, NULL) < 0)
		errx(1, "%s", redmutex_error_text(NULL));
	if (redmutex_acquire(rm, name, NULL, &lock) < 0)
		errx(1, "%s", redmutex_error_text(rm));
	work(name);
	if (redmutex_release(rm, name, lock.lock) < 0)
		errx(76, "%s", redmutex_error_text(rm));
	redmutex_close(rm);
}

int main(int argc, char **argv)
{
	if (argc != 3)
		errx(64, "usage: holder simple|full NAME");
	if (strcmp(argv[1], "simple") == 0)
		with_simple_interface(argv[2]);
	else
		with_full_interface(argv[2]);
}
