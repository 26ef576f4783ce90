/* SPDX-License-Identifier: MIT */
/* safety.md: after a crash of Redis, a simple lock keeps other hosts out until it is unlocked. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

#include <redmutex.h>

#define ELSEWHERE "redmutex --url redis://127.0.0.1 run "

static int shell(const char *command)
{
	const int status = system(command);

	return WEXITSTATUS(status);
}

int main(void)
{
	struct redmutex_info info = REDMUTEX_INFO_INIT;
	redmutex_simple_t *lock;
	redmutex_t *rm;

	setvbuf(stdout, NULL, _IOLBF, 0);
	shell("machine stop; sh start-redis 6379; machine start");
	if (redmutex_simple_lock(&lock, "work", 30000) < 0)
		return 1;
	shell("machine upgrade; sh restart-redis work");
	if (redmutex_connect(&rm, NULL, NULL) < 0 || redmutex_info(rm, "work", &info) < 0)
		return 1;
	printf("lost %d\n", (int)info.lost);
	printf("another host: %d\n", shell(ELSEWHERE "-n work true"));
	printf("unlock: %d\n", redmutex_simple_unlock(&lock));
	printf("afterwards: %d\n", shell(ELSEWHERE "-w 30 work true"));
	redmutex_close(rm);
	return 0;
}
