/* SPDX-License-Identifier: MIT */
/* Store commands that are repeated until they are answered. */
#include "config.h"

#include "core/data/store_command.h"

#include <assert.h>

#include "proto/basics.h"

constexpr int64_t BACK_OFF_MIN_US = 20000;
constexpr int64_t BACK_OFF_MAX_US = 1000000;

void store_command_submit(struct store_command *command, struct store *store, int64_t now_us)
{
	assert(!command->busy);
	command->busy = true;
	command->retry_us = CLOCK_NEVER;
	command->sent_us = now_us;
	command->op->repeated = command->repeated;
	store_submit(store, command->op);
}

int64_t store_command_jitter_us(struct entropy *entropy, int64_t range_us)
{
	uint32_t random;

	entropy->fill(entropy, &random, sizeof(random));
	return (int64_t)((uint64_t)range_us * random >> 32);
}

int64_t store_command_back_off_us(struct entropy *entropy, int64_t *backoff_us)
{
	int64_t wait_us = *backoff_us ? *backoff_us : BACK_OFF_MIN_US;

	*backoff_us = min_i64(2 * wait_us, BACK_OFF_MAX_US);
	return wait_us / 2 + store_command_jitter_us(entropy, wait_us / 2 + 1);
}
