/* SPDX-License-Identifier: MIT */
/* libredmutex(3): a connection with default options keeps its lock through a crash of the daemon. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include <redmutex.h>

#define SHOW(call) printf("%.*s: %d\n", (int)strcspn(#call, "("), #call, call)

static int other_try(void)
{
	return WEXITSTATUS(system("redmutex run -n deploy -- true"));
}

int main(void)
{
	struct redmutex_lock lock = REDMUTEX_LOCK_INIT;
	redmutex_t *rm;

	setvbuf(stdout, NULL, _IOLBF, 0);
	SHOW(redmutex_connect(&rm, NULL, NULL));
	SHOW(redmutex_acquire(rm, "deploy", NULL, &lock));
	if (system("machine upgrade && machine crash && machine start") != 0)
		return 1;
	SHOW(other_try());
	SHOW(redmutex_check(rm, lock.lock, NULL));
	SHOW(redmutex_release(rm, "deploy", lock.lock));
	SHOW(other_try());
	redmutex_close(rm);
	return 0;
}
