/* SPDX-License-Identifier: MIT */
/* Chooses the deliberate mistake of the daemon by $REDMUTEXD_FAULT. */
#include "config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "core/mistake.h"

enum daemon_mistake daemon_mistake_on = DAEMON_MISTAKE_none;

static const char *const names[] = {
	"none",
#define MISTAKE(name, text) #name,
#include "core/mistakes_outside.def"
#undef MISTAKE
};

__attribute__((constructor)) static void switch_fault_on(void)
{
	const char *name = getenv("REDMUTEXD_FAULT");

	for (int i = 0; name && i < N_DAEMON_MISTAKES; i++) {
		if (strcmp(names[i], name) == 0) {
			daemon_mistake_on = (enum daemon_mistake)i;
			return;
		}
	}
	fprintf(stderr, "REDMUTEXD_FAULT names no fault of daemon/core/mistakes_outside.def\n");
	exit(64);
}
