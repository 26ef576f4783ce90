/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/clock.h"

#include <time.h>

static int64_t boottime_now_us(struct clock *)
{
	struct timespec now;

	clock_gettime(CLOCK_BOOTTIME, &now);
	return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

struct clock *boot_clock(void)
{
	static struct clock clock = {.now_us = boottime_now_us};

	return &clock;
}
