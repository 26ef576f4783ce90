/* SPDX-License-Identifier: MIT */
/* The public calls for event loops. */
#include "config.h"

#include <poll.h>

#include "client/lib/entry.h"
#include "client/lib/error.h"
#include "client/lib/input.h"
#include "client/lib/loop.h"
#include "client/lib/output.h"
#include "client/lib/threads.h"
#include "client/lib/watch.h"

int redmutex_fd(redmutex_t *rm)
{
	int fd = rm_enter(rm);

	if (fd < 0)
		return fd;
	if (rm_is_closed(rm))
		fd = rm_error(rm, REDMUTEX_ECLOSED);
	else if (rm->loop_fd < 0)
		fd = rm_loop_open(rm);
	if (fd == 0)
		fd = rm->loop_fd;
	rm_leave(rm);
	return fd;
}

int redmutex_events(redmutex_t *rm)
{
	int events = rm_enter(rm);

	if (events < 0)
		return events;
	if (rm_is_closed(rm))
		events = rm_error(rm, REDMUTEX_ECLOSED);
	else
		events = rm_loop_has_output(rm) ? POLLIN | POLLOUT : POLLIN;
	rm_leave(rm);
	return events;
}

int redmutex_flush(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	rm_flush(rm);
	if (rm->fd < 0)
		error = rm_error(rm, REDMUTEX_ECLOSED);
	rm_leave(rm);
	return error;
}

int redmutex_dispatch(redmutex_t *rm)
{
	int error = rm_enter(rm);

	if (error < 0)
		return error;
	if (!rm_read(rm))
		return REDMUTEX_ECLOSED;
	/* A lease may seem to be over after a long time without a call. The program must not go
	 * on working before the daemon has confirmed the renewal. */
	while (rm_may_read(rm) && rm_leases_in_doubt(rm)) {
		rm_reader_enter(rm);
		rm_receive(rm, true, INT64_MAX);
		if (!rm_reader_leave(rm))
			return REDMUTEX_ECLOSED;
	}
	if (rm->fd < 0)
		error = rm_error(rm, REDMUTEX_ECLOSED);
	rm_leave(rm);
	return error;
}
