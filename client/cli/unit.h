/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEX_CLI_UNIT_H
#define REDMUTEX_CLI_UNIT_H
/* The systemd unit of a process on this machine. */
#include <sys/types.h>

#include "client/cli/text.h"

/* unit_of - the innermost service or scope of a process; "" if it has none, or has ended */
struct text unit_of(pid_t pid);

#endif
