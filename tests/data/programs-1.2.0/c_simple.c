/* SPDX-License-Identifier: MIT */
/* libredmutex(3): the simple interface, across an upgrade, a crash, a fork and a loss. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)

static void shell(const char *command)
{
	if (system(command) != 0)
		exit(1);
}

int main(void)
{
	redmutex_simple_t *lock, *second;
	int64_t fence;

	setvbuf(stdout, NULL, _IOLBF, 0);
	SHOW(redmutex_simple_lock(&lock, "deploy", 60 * 1000));
	fence = redmutex_simple_fence(lock);
	SHOW(redmutex_simple_lock(&second, "deploy", 0));
	printf("no handle %d, a fence %d\n", second == NULL, fence > 0);
	SHOW(redmutex_simple_check(second));
	SHOW(redmutex_simple_unlock(&second));
	SHOW(redmutex_simple_lock(&second, "", 0));

	if (fork() == 0) {
		SHOW(redmutex_simple_check(lock));
		_exit(0);
	}
	wait(NULL);

	/* The next daemon finds the proof that the first one has handed out. */
	shell("machine upgrade && machine crash && machine start");
	shell("redmutex exists deploy");
	SHOW(redmutex_simple_check(lock));
	errno = EDOM;
	printf("unlock: %d", redmutex_simple_unlock(&lock));
	printf(", errno kept %d, no handle %d\n", errno == EDOM, lock == NULL);

	SHOW(redmutex_simple_lock(&lock, "deploy", REDMUTEX_FOREVER));
	printf("a higher fence %d\n", redmutex_simple_fence(lock) > fence);
	shell("redmutex break deploy >/dev/null && redmutex ping >/dev/null");
	SHOW(redmutex_simple_check(lock));
	SHOW(redmutex_simple_unlock(&lock));

	shell("sh start-redis 6379");
	setenv("REDMUTEX_URL", "redis://127.0.0.1", 1);
	SHOW(redmutex_simple_lock(&lock, "deploy", 0));
	shell("redis-cli exists red_mutex_lock:deploy");
	SHOW(redmutex_simple_unlock(&lock));
	shell("redis-cli exists red_mutex_lock:deploy");

	unsetenv("REDMUTEX_URL");
	shell("machine stop");
	SHOW(redmutex_simple_lock(&lock, "deploy", REDMUTEX_FOREVER));
	return 0;
}
