/* SPDX-License-Identifier: MIT */
/* A binary heap of timers. Position 0 is unused, so the parent of position n is n / 2. */
#include "config.h"

#include "core/data/timer.h"

#include <assert.h>
#include <stdlib.h>

#include "util/alloc.h"

void timers_init(struct timers *timers)
{
	*timers = (struct timers){0};
}

void timers_deinit(struct timers *timers)
{
	assert(timers->n == 0);
	free(timers->heap);
	timers_init(timers);
}

void timer_init(struct timer *timer, timer_fn *fire)
{
	*timer = (struct timer){.fire = fire, .due_us = CLOCK_NEVER};
}

static void put(struct timers *timers, size_t position, struct timer *timer)
{
	timers->heap[position] = timer;
	timer->position = position;
}

static void sift_up(struct timers *timers, struct timer *timer, size_t position)
{
	while (position > 1 && timers->heap[position / 2]->due_us > timer->due_us) {
		put(timers, position, timers->heap[position / 2]);
		position /= 2;
	}
	put(timers, position, timer);
}

static void sift_down(struct timers *timers, struct timer *timer, size_t position)
{
	size_t child;

	while ((child = 2 * position) <= timers->n) {
		if (child < timers->n &&
		    timers->heap[child + 1]->due_us < timers->heap[child]->due_us)
			child++;
		if (timers->heap[child]->due_us >= timer->due_us)
			break;
		put(timers, position, timers->heap[child]);
		position = child;
	}
	put(timers, position, timer);
}

void timer_stop(struct timers *timers, struct timer *timer)
{
	size_t position = timer->position;
	struct timer *last;

	timer->due_us = CLOCK_NEVER;
	if (!position)
		return;
	timer->position = 0;
	last = timers->heap[timers->n--];
	if (last == timer)
		return;
	if (position > 1 && timers->heap[position / 2]->due_us > last->due_us)
		sift_up(timers, last, position);
	else
		sift_down(timers, last, position);
}

void timer_set(struct timers *timers, struct timer *timer, int64_t due_us)
{
	if (due_us == CLOCK_NEVER) {
		timer_stop(timers, timer);
		return;
	}
	if (timer->position) {
		int64_t was_us = timer->due_us;

		timer->due_us = due_us;
		if (due_us < was_us)
			sift_up(timers, timer, timer->position);
		else if (due_us > was_us)
			sift_down(timers, timer, timer->position);
		return;
	}
	if (timers->n + 1 >= timers->size) {
		timers->size = timers->size ? 2 * timers->size : 64;
		timers->heap = xrealloc(timers->heap, timers->size, sizeof(*timers->heap));
	}
	timer->due_us = due_us;
	timers->n++;
	sift_up(timers, timer, timers->n);
}

int64_t timers_next_us(const struct timers *timers)
{
	return timers->n ? timers->heap[1]->due_us : CLOCK_NEVER;
}

void timers_run(struct timers *timers, int64_t now_us, size_t max)
{
	while (max-- > 0 && timers->n && timers->heap[1]->due_us <= now_us) {
		struct timer *timer = timers->heap[1];

		timer_stop(timers, timer);
		timer->fire(timer);
	}
}
