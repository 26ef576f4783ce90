/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_PROCESS_CLOCK_H
#define REDMUTEXD_PROCESS_CLOCK_H
/* The kernel's clock. */
#include "core/data/clock.h"

/* CLOCK_BOOTTIME, on which leases are counted. */
struct clock *boot_clock(void);

#endif
