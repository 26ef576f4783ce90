/* SPDX-License-Identifier: MIT */
/* libredmutex(3): the slot and the time that is left, in the simple interface. */
#include <stdio.h>
#include <stdlib.h>

#include <redmutex.h>

int main(void)
{
	redmutex_simple_t *first, *second, *plain;

	if (redmutex_simple_lock(&first, "pool", 0) < 0 || redmutex_simple_lock(&second, "pool", 0) < 0 ||
	    redmutex_simple_lock(&plain, "deploy", 0) < 0 || system("machine upgrade") != 0)
		return 1;
	printf("slots %d and %d, none %d\n", (int)redmutex_simple_slot(first),
	       (int)redmutex_simple_slot(second), (int)redmutex_simple_slot(plain));
	printf("time left %d\n", redmutex_simple_left_ms(plain) > 0);
	if (system("redmutex break deploy >/dev/null && redmutex ping >/dev/null") != 0)
		return 1;
	printf("after a loss %d\n", (int)redmutex_simple_left_ms(plain));
	redmutex_simple_unlock(&plain);
	printf("for NULL %d %d %d\n", (int)redmutex_simple_slot(plain), (int)redmutex_simple_left_ms(plain),
	       (int)redmutex_simple_fence(plain));
	return redmutex_simple_unlock(&first) < 0 || redmutex_simple_unlock(&second) < 0;
}
