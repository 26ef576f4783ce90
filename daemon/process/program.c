/* SPDX-License-Identifier: MIT */
#include "config.h"

#include "process/program.h"

struct event *program_repeat(struct program *program, event_callback_fn function,
			     uint64_t period_us)
{
	const struct timeval period = {(time_t)(period_us / 1000000),
				       (suseconds_t)(period_us % 1000000)};
	struct event *timer = event_new(program->base, -1, EV_PERSIST, function, program);

	event_add(timer, &period);
	return timer;
}
