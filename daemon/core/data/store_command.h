/* SPDX-License-Identifier: MIT */
#ifndef REDMUTEXD_CORE_DATA_STORE_COMMAND_H
#define REDMUTEXD_CORE_DATA_STORE_COMMAND_H
/* A store command that is repeated until it is answered. */
#include "core/data/clock.h"
#include "core/data/store.h"

struct store_command {
	struct store_op *op; /* in a slot: NULL while no command is open or planned */
	bool busy;	     /* it was sent and is not answered */
	bool repeated;	     /* an earlier send of it got no answer */
	int64_t sent_us;     /* when it was sent last */
	int64_t retry_us;    /* when to send it again; CLOCK_NEVER: not planned */
	int64_t backoff_us;  /* the pause before the next retry; 0: nothing has failed */
};

/* Sends a command that is not busy. The caller has set all of `op` except the answer. */
void store_command_submit(struct store_command *command, struct store *store, int64_t now_us);
/* Returns a random pause before the next retry, and doubles *backoff_us, up to 1 s. */
int64_t store_command_back_off_us(struct entropy *entropy, int64_t *backoff_us);
/* A random time up to range_us, so that daemons do not act at the same moment. */
int64_t store_command_jitter_us(struct entropy *entropy, int64_t range_us);

#endif
